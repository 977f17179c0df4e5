/*
 * cluster_version.c - reads the feature levels in the response of ApiVersions (KIP-584).
 *
 * No response of Kafka names the version of the broker's software. The feature level of the cluster
 * is nearest to it: an administrator raises it after an upgrade. librdkafka does not pass it on, so
 * this file sends the request itself.
 */
#include "tools/kafka/cluster_version.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/header.h"

enum {
    API_VERSIONS_KEY = 18,
    API_VERSION = 3, /* the first one with feature levels */
    RESPONSE_MAX = 1 << 20,
    PORT_SIZE = 8,
};

const char *cluster_release(int level)
{
    /* The first level of each release, from the class MetadataVersion of Apache Kafka. */
    static const struct {
        int level;
        const char *release;
    } releases[] = { { 30, "4.3" }, { 28, "4.2" }, { 26, "4.1" }, { 22, "4.0" }, { 21, "3.9" },
        { 20, "3.8" }, { 15, "3.7" }, { 12, "3.6" }, { 9, "3.5" }, { 8, "3.4" }, { 4, "3.3" } };

    if (level > releases[0].level)
        return NULL; /* newer than this table */
    for (size_t i = 0; i < ARRAY_COUNT(releases); i++)
        if (level >= releases[i].level)
            return releases[i].release;
    return NULL;
}

static int connect_to(const char *host, uint16_t port, int timeout_ms)
{
    const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
    const struct timeval limit = { timeout_ms / 1000, timeout_ms % 1000 * 1000 };
    struct addrinfo *addresses;
    char port_text[PORT_SIZE];
    int fd = -1;

    (void)snprintf(port_text, sizeof(port_text), "%u", (unsigned)port);
    if (getaddrinfo(host, port_text, &hints, &addresses) != 0)
        return -1;
    for (const struct addrinfo *one = addresses; one && fd < 0; one = one->ai_next) {
        fd = socket(one->ai_family, one->ai_socktype | SOCK_CLOEXEC, one->ai_protocol);
        if (fd < 0)
            continue;
        /* SO_SNDTIMEO also limits connect. */
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
        if (connect(fd, one->ai_addr, one->ai_addrlen) < 0) {
            (void)close(fd);
            fd = -1;
        }
    }
    freeaddrinfo(addresses);
    return fd;
}

static bool send_request(int fd, const struct api_schema *api)
{
    struct api_versions_request body;
    struct bytes name = bytes_of("millrace-client", strlen("millrace-client"));
    struct out out = { 0 };

    codec_defaults(api->request, &body);
    body.client_software_name = name;
    body.client_software_version = bytes_of(MILLRACE_VERSION, strlen(MILLRACE_VERSION));
    bool sent = request_encode(api, API_VERSION, 1, name, &body, &out) == 0 &&
                send(fd, out.data, out.len, MSG_NOSIGNAL) == (ssize_t)out.len;
    out_done(&out);
    return sent;
}

static int level_in_response(const struct api_schema *api, struct bytes response)
{
    struct reader reader = reader_of(response);
    struct response_header header;
    struct api_versions_response body;
    struct arena arena;
    int level = 0;

    arena_init(&arena, codec_arena_max(response.len));
    if (response_header_decode(api, API_VERSION, &reader, &header) == 0 &&
        codec_decode(api->response, API_VERSION, &reader, &arena, &body) == 0)
        for (int32_t i = 0; i < body.finalized_features_count; i++)
            if (bytes_equal_text(body.finalized_features[i].name, "metadata.version"))
                level = body.finalized_features[i].max_version_level;
    arena_done(&arena);
    return level;
}

int cluster_feature_level(const char *host, uint16_t port, int timeout_ms)
{
    const struct api_schema *api = api_schema_find(API_VERSIONS_KEY);
    uint8_t size_bytes[4];
    int level = -1;

    int fd = connect_to(host, port, timeout_ms);
    if (fd < 0)
        return -1;
    if (send_request(fd, api) &&
        recv(fd, size_bytes, sizeof(size_bytes), MSG_WAITALL) == (ssize_t)sizeof(size_bytes)) {
        uint32_t size = be_get32(size_bytes);
        uint8_t *response = size <= RESPONSE_MAX ? mem_alloc(size + 1) : NULL;
        if (response && recv(fd, response, size, MSG_WAITALL) == (ssize_t)size)
            level = level_in_response(api, bytes_of(response, size));
        mem_free(response);
    }
    (void)close(fd);
    return level;
}
