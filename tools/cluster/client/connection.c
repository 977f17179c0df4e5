/* See connection.h. */
#include "tools/cluster/client/connection.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "tools/cluster/job.h"
#include "tools/link/link_request.h"

enum { PORT_SIZE = 16 };

/* ---- all connections ------------------------------------------------------------------------- */

const char *connections_property(
    const struct connections *connections, const char *key, char text[CONNECTION_TEXT_SIZE])
{
    size_t size = CONNECTION_TEXT_SIZE;
    if (rd_kafka_conf_get(rd_kafka_conf(connections->rk), key, text, &size) ||
        size > CONNECTION_TEXT_SIZE)
        *text = '\0';
    return text;
}

int32_t connections_number(const struct connections *connections, const char *key)
{
    char text[CONNECTION_TEXT_SIZE];
    return (int32_t)strtol(connections_property(connections, key, text), NULL, 10);
}

void connections_init(
    struct connections *connections, rd_kafka_t *rk, const enum api_key *apis, size_t api_count)
{
    char text[CONNECTION_TEXT_SIZE];
    *connections = (struct connections){ .rk = rk, .apis = apis, .api_count = api_count };
    (void)connections_property(connections, "broker.address.family", text);
    connections->family = strcmp(text, "v4") == 0   ? AF_INET
                          : strcmp(text, "v6") == 0 ? AF_INET6
                                                    : AF_UNSPEC;
    connections->timeout_ms = connections_number(connections, "socket.timeout.ms");
    connections->setup_timeout_ms =
        connections_number(connections, "socket.connection.setup.timeout.ms");
    list_init(&connections->all);
    arena_init(&connections->arena, LINK_FRAME_MAX);
    (void)connections_property(connections, "client.id", connections->client_id);
}

bool connections_are_usable(const struct connections *connections)
{
    char text[CONNECTION_TEXT_SIZE];
    return *connections->client_id &&
           strcmp(connections_property(connections, "security.protocol", text), "plaintext") == 0 &&
           !*connections_property(connections, "plugin.library.paths", text);
}

void connections_done(struct connections *connections)
{
    for (struct list *node; connections->rk && (node = list_pop(&connections->all));) {
        struct own_connection *connection = list_entry(node, struct own_connection, node);
        connection_close(connection);
        mem_free(connection->host);
        mem_free(connection);
    }
    arena_done(&connections->arena);
    mem_free(connections->polls);
}

struct own_connection *connections_at(struct connections *connections, struct bytes host, int port)
{
    list_foreach (node, &connections->all) {
        struct own_connection *known = list_entry(node, struct own_connection, node);
        if (known->port == port && bytes_equal_text(host, known->host))
            return known;
    }
    struct own_connection *connection = mem_zalloc(1, sizeof(*connection));
    connection->host = mem_printf("%.*s", (int)host.len, (const char *)host.data);
    connection->port = port;
    list_append(&connections->all, &connection->node);
    return connection;
}

/* Return the leader of a partition, or -1. The search begins where a sorted list has it. */
static int32_t leader_id(const struct rd_kafka_metadata_topic *topic, int32_t partition)
{
    for (int i = 0; i < topic->partition_cnt; i++) {
        size_t at = ((size_t)partition + (size_t)i) % (size_t)topic->partition_cnt;
        if (topic->partitions[at].id == partition)
            return topic->partitions[at].leader;
    }
    return -1;
}

struct own_connection *connections_leader(
    struct connections *connections, const struct rd_kafka_metadata *metadata, int32_t partition)
{
    int32_t id = leader_id(&metadata->topics[0], partition);
    for (int i = 0; id >= 0 && i < metadata->broker_cnt; i++) {
        const struct rd_kafka_metadata_broker *broker = &metadata->brokers[i];
        if (broker->id == id)
            return connections_at(connections, bytes_text(broker->host), broker->port);
    }
    return NULL;
}

bool connections_poll(struct connections *connections, int wake_fd, int64_t until_ns)
{
    size_t count = 0, next = 1;
    mem_grow(connections->polls, &connections->poll_capacity, 1);
    connections->polls[count++] = (struct pollfd){ .fd = wake_fd, .events = POLLIN };
    list_foreach (node, &connections->all) {
        const struct own_connection *one = list_entry(node, struct own_connection, node);
        mem_grow(connections->polls, &connections->poll_capacity, count + 1);
        connections->polls[count++] = (struct pollfd){ .fd = one->call ? one->link.fd : -1,
            .events = link_is_sending(&one->link) ? POLLOUT : POLLIN };
    }
    int64_t now = job_now_ns();
    int64_t ms = until_ns > now ? (until_ns - now - 1) / CLOCK_NS_PER_MS + 1 : 0;
    (void)poll(connections->polls, count, (int)int64_min(ms, INT32_MAX)); /* EINTR: no events */
    list_foreach (node, &connections->all)
        list_entry(node, struct own_connection, node)->ready = connections->polls[next++].revents;
    return connections->polls[0].revents;
}

/* ---- one connection -------------------------------------------------------------------------- */

void connection_close(struct own_connection *connection)
{
    connection->call = CONNECTION_IDLE;
    connection->ready = false;
    link_close(&connection->link);
    out_done(&connection->request);
}

/* Close a connection, and return `error`. If it has never worked, try the next address later. */
static rd_kafka_resp_err_t fail(struct own_connection *connection, rd_kafka_resp_err_t error)
{
    connection->address += connection->call != CONNECTION_REQUEST;
    connection_close(connection);
    return error;
}

rd_kafka_resp_err_t connection_send(struct connections *connections,
    struct own_connection *connection, enum api_key key, const void *request)
{
    struct out *out = &connection->request;
    CHECK(connection->link.open && !connection->call);
    connection->call = key == API_API_VERSIONS ? CONNECTION_VERSIONS : CONNECTION_REQUEST;
    connection->key = key;
    connection->sent_ns = job_now_ns();
    out->len = 0;
    link_request_encode(key, ++connection->correlation_id, connections->client_id, request, out);
    link_queue_shared(&connection->link, bytes_of(out->data, out->len));
    return link_send(&connection->link) ? fail(connection, RD_KAFKA_RESP_ERR__TRANSPORT)
                                        : RD_KAFKA_RESP_ERR_NO_ERROR;
}

rd_kafka_resp_err_t connection_open(
    struct connections *connections, struct own_connection *connection)
{
    const struct addrinfo hints = {
        .ai_family = connections->family, .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV
    };
    struct api_versions_request request;
    struct addrinfo *all;
    char port[PORT_SIZE];
    (void)snprintf(port, sizeof(port), "%d", connection->port);
    if (getaddrinfo(connection->host, port, &hints, &all))
        return RD_KAFKA_RESP_ERR__RESOLVE;
    const struct addrinfo *one = all;
    for (unsigned i = 0; one && i < connection->address; i++)
        one = one->ai_next;
    connection->address = one ? connection->address : 0;
    int r = link_open(&connection->link, one ? one : all);
    freeaddrinfo(all);
    codec_defaults(&api_versions_request_message, &request);
    return r ? fail(connection, RD_KAFKA_RESP_ERR__TRANSPORT)
             : connection_send(connections, connection, API_API_VERSIONS, &request);
}

/* Send and receive until the socket blocks. Returns -EAGAIN if the response is not complete. */
static int transfer(struct link *link, struct bytes *ret_frame)
{
    int r = link_send(link);
    for (size_t had = SIZE_MAX; r == 0 && !link_next(link, ret_frame);) {
        size_t has = link->in.len - link->taken;
        r = has == had ? -EAGAIN : link_receive(link);
        had = has;
    }
    link_await_rest(link);
    return r == 0 && link_is_sending(link) ? -EPROTO : r;
}

static bool has_apis(
    const struct connections *connections, const struct api_versions_response *response)
{
    for (size_t i = 0; i < connections->api_count; i++) {
        bool found = false;
        for (int32_t j = 0; j < response->api_keys_count; j++) {
            const struct api_versions_response_api_version *api = &response->api_keys[j];
            found |= api->api_key == (int16_t)connections->apis[i] &&
                     versions_have((struct versions){ api->min_version, api->max_version },
                         link_request_version(connections->apis[i]));
        }
        if (!found)
            return false;
    }
    return true;
}

rd_kafka_resp_err_t connection_receive(struct connections *connections,
    struct own_connection *connection, int32_t wait_ms, void *response)
{
    struct api_versions_response versions;
    struct bytes frame;
    bool is_new = connection->call == CONNECTION_VERSIONS;
    int64_t ms =
        is_new ? connections->setup_timeout_ms : (int64_t)connections->timeout_ms + wait_ms;
    if (!connection->ready && job_now_ns() >= clock_after_ms(connection->sent_ns, ms))
        return fail(connection, RD_KAFKA_RESP_ERR__TIMED_OUT);
    int r = connection->ready ? transfer(&connection->link, &frame) : -EAGAIN;
    connection->ready = false;
    if (r == -EAGAIN)
        return RD_KAFKA_RESP_ERR__IN_PROGRESS;
    if (r == 0)
        r = link_response_decode(connection->key, connection->correlation_id, frame,
            &connections->arena, is_new ? &versions : response);
    if (r)
        return fail(connection, r == -EBADMSG || r == -EPROTO ? RD_KAFKA_RESP_ERR__BAD_MSG
                                                              : RD_KAFKA_RESP_ERR__TRANSPORT);
    if (is_new && !has_apis(connections, &versions))
        return fail(connection, RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE);
    connection->call = CONNECTION_IDLE;
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}
