/* Records failures, and sends the blocking requests before and after the load. See bench.h. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/bench/bench.h"
#include "tools/bench/sasl.h"
#include "tools/bench/tls.h"
#include "tools/link/link_request.h"

int64_t bench_clock(clockid_t clock)
{
    struct timespec now;
    return clock_gettime(clock, &now) < 0 ? -1 : now.tv_sec * NS_PER_S + now.tv_nsec;
}

bool bench_fail(struct bench *bench, int exit_code, const char *format, ...)
{
    va_list arguments;
    if (bench->exit_code)
        return false;
    bench->exit_code = exit_code;
    va_start(arguments, format);
    (void)vsnprintf(bench->failure, sizeof(bench->failure), format, arguments);
    va_end(arguments);
    return false;
}

bool bench_fail_link(struct bench *bench, const char *address, int error)
{
    switch (-error) {
    case EINTR: return bench_fail(bench, EXIT_INTERRUPTED, "interrupted");
    case ETIMEDOUT:
        return bench_fail(bench, EXIT_UNREACHABLE, "%s did not answer within %" PRId64 " s",
            address, bench->settings->timeout_s);
    case ENXIO: return bench_fail(bench, EXIT_UNREACHABLE, "cannot find the host of %s", address);
    case EKEYREJECTED:
        return bench_fail(bench, EXIT_FAILED, "TLS with %s failed: %s", address, tls_reason(bench));
    case ENOKEY:
        return bench_fail(
            bench, EXIT_FAILED, "the login at %s failed: %s", address, sasl_reason(bench));
    case EPROTO:
    case EBADMSG:
        return bench_fail(bench, EXIT_FAILED, "%s sent no valid Kafka response%s", address,
            bench->tls ? "" : "; it may need -X security.protocol=ssl");
    case EPIPE:
    case ECONNRESET:
        return bench_fail(bench, EXIT_FAILED, "%s closed the connection%s", address,
            bench->start ? "" : "; it may limit connections, or need another -X security.protocol");
    case EMFILE:
    case ENOMEM:
        return bench_fail(bench, EXIT_FAILED, "connection to %s: %s", address, strerror(-error));
    default:
        return bench_fail(
            bench, EXIT_UNREACHABLE, "cannot reach %s: %s", address, strerror(-error));
    }
}

void bench_count_error(struct bench *bench, int16_t code)
{
    size_t i = 0;
    while (i < bench->error_count && bench->errors[i].code != code)
        i++;
    if (i == ERROR_CODES_MAX)
        return; /* the run has failed already */
    bench->error_count += i == bench->error_count;
    bench->errors[i].code = code;
    bench->errors[i].count++;
}

void call_encode(enum api_key key, uint32_t correlation_id, const void *request, struct out *out)
{
    link_request_encode(key, correlation_id, "millrace-bench", request, out);
}

int call_decode(struct bench *bench, enum api_key key, uint32_t correlation_id, struct bytes frame,
    void *response)
{
    return link_response_decode(key, correlation_id, frame, &bench->arena, response);
}

/* Wait until the socket is ready. Returns 0, -ETIMEDOUT or -EINTR. */
static int wait_for(struct bench *bench, const struct link *link, int events, int64_t deadline)
{
    struct pollfd polls[] = { { link->fd, (short)events, 0 }, { bench->interrupt.fd, POLLIN, 0 } };
    int64_t left_ms = (deadline - bench_clock(CLOCK_MONOTONIC)) / 1000000;
    if (left_ms < 0 || poll(polls, ARRAY_COUNT(polls), (int)left_ms) == 0)
        return -ETIMEDOUT;
    return polls[1].revents && interrupt_happened(&bench->interrupt) ? -EINTR : 0;
}

int call(
    struct bench *bench, struct link *link, enum api_key key, const void *request, void *response)
{
    int64_t deadline = bench_clock(CLOCK_MONOTONIC) + bench->settings->timeout_s * NS_PER_S;
    struct out out = { 0 };
    struct bytes frame;
    call_encode(key, 0, request, &out);
    (void)link_queue(link, bytes_of(out.data, out.len));
    out_done(&out);
    while (!link_next(link, &frame)) {
        int error = wait_for(bench, link, link_is_sending(link) ? POLLOUT : POLLIN, deadline);
        if (!error)
            error = link_is_sending(link) ? link_send(link) : link_receive(link);
        if (error)
            return error;
    }
    return call_decode(bench, key, 0, frame, response);
}

char *address_split(const char *address, const char **ret_port)
{
    const char *colon = strrchr(address, ':');
    char *end;
    if (!colon || colon == address || strchr(address, '/') || colon[1] < '0' || colon[1] > '9')
        return NULL;
    long port = strtol(colon + 1, &end, 10);
    if (*end || port < 1 || port > UINT16_MAX)
        return NULL;
    size_t brackets = address[0] == '[' && colon[-1] == ']';
    *ret_port = colon + 1;
    return mem_strndup(address + brackets, (size_t)(colon - address) - 2 * brackets);
}

/* Do the TLS handshake on a link that has started to connect. Returns 0 or an error for
 * bench_fail_link. */
static int shake_hands(struct bench *bench, struct link *link, const char *host)
{
    int64_t deadline = bench_clock(CLOCK_MONOTONIC) + bench->settings->timeout_s * NS_PER_S;
    int next = POLLOUT;
    tls_begin(bench, link, host);
    while (next > 0) {
        int error = wait_for(bench, link, next, deadline);
        next = error ? error : tls_handshake(link);
    }
    return next;
}

int call_connect(struct bench *bench, struct link *link, const char *address)
{
    struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
    struct addrinfo *found = NULL;
    struct api_versions_request request;
    struct api_versions_response response;
    const char *port = NULL;
    char *host = address_split(address, &port);
    int error = -ENXIO;
    if (!host || getaddrinfo(host, port, &hints, &found) != 0) {
        mem_free(host);
        return error;
    }
    codec_defaults(&api_versions_request_message, &request);
    for (const struct addrinfo *one = found;
         one && error && error != -EINTR && error != -EKEYREJECTED; one = one->ai_next) {
        link_close(link);
        error = link_open(link, one);
        if (!error && bench->tls)
            error = shake_hands(bench, link, host);
        if (!error)
            error = call(bench, link, API_API_VERSIONS, &request, &response);
    }
    freeaddrinfo(found);
    mem_free(host);
    return error || !bench->sasl ? error : sasl_login(bench, link);
}
