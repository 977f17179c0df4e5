/*
 * http.c - see http.h.
 *
 * The socket is non-blocking, and each wait uses poll with the time that is left. So a client that
 * sends or reads slowly cannot keep a thread for longer than the limits allow.
 */
#include "tools/http/http.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/http/response.h"
#include "tools/cli/text.h"
#include "tools/kafka/session.h"

enum {
    ERROR_SIZE = 2048,
    DISCARD_MS = 1000,               /* how long to read the rest of a refused request */
    DISCARD_MAX = 4 * HTTP_BODY_MAX, /* how much of it, in bytes */
};

void http_init(struct http *http, int fd)
{
    memset(http, 0, sizeof(*http));
    http->fd = fd;
}

/* Free the current request. */
static void forget_request(struct http *http)
{
    url_done(&http->url);
    http_message_done(&http->request);
    http->without_body = false;
}

void http_done(struct http *http)
{
    forget_request(http);
    (void)close(http->fd);
}

/* ---- waiting -------------------------------------------------------------------------------- */

/* Wait until the socket is ready for `events` or end_ms is over. Returns whether it is ready. */
static bool wait_ready(int fd, short events, int64_t end_ms)
{
    struct pollfd one = { .fd = fd, .events = events };
    int ready;

    do {
        int64_t left = end_ms - session_now_ms();
        ready = poll(&one, 1, left > 0 ? (int)left : 0);
    } while (ready < 0 && errno == EINTR);
    return ready > 0;
}

bool http_wait(struct http *http, bool sending, int timeout_ms)
{
    struct pollfd one = { .fd = http->fd, .events = (short)(POLLRDHUP | (sending ? POLLOUT : 0)) };

    return poll(&one, 1, timeout_ms) <= 0 || !(one.revents & (POLLRDHUP | POLLHUP | POLLERR));
}

bool http_wait_for(const struct http *http, int fd)
{
    struct pollfd both[] = { { .fd = fd, .events = POLLIN },
        { .fd = http->fd, .events = POLLRDHUP } };

    while (poll(both, ARRAY_COUNT(both), -1) < 0 && errno == EINTR) {
    }
    return !both[1].revents;
}

/* ---- requests ------------------------------------------------------------------------------- */

/* Read the rest of a refused request for a short time. If the socket were closed with unread data,
 * the client could lose the response. */
static void discard_rest(struct http *http)
{
    int64_t end_ms = session_now_ms() + DISCARD_MS, size = 0;
    ssize_t n = 1;

    (void)shutdown(http->fd, SHUT_WR);
    while (n > 0 && size < DISCARD_MAX && wait_ready(http->fd, POLLIN, end_ms)) {
        n = recv(http->fd, http->data, sizeof(http->data), 0);
        size += n;
    }
}

/* Respond to a request that cannot be read, and end the connection. Returns false. */
static bool refuse_request(struct http *http, int error)
{
    http->closing = true;
    switch (error) {
    case -ETIMEDOUT: http_error(http, 408, "the request did not arrive in time"); break;
    case -EFBIG: http_error(http, 413, "the body is larger than 8 MiB"); break;
    case -ENAMETOOLONG: http_error(http, 414, "the URL is longer than 64 KiB"); break;
    case -E2BIG: http_error(http, 431, "the headers are larger than 64 KiB"); break;
    default: http_error(http, 400, "the request is malformed");
    }
    discard_rest(http);
    return false;
}

/* Receive more data. Returns false if the connection has ended or the time is over. */
static bool receive(struct http *http, int64_t end_ms)
{
    ssize_t n;

    do {
        if (!wait_ready(http->fd, POLLIN, end_ms))
            return false;
        n = recv(http->fd, http->data, sizeof(http->data), 0);
    } while (n < 0 && (errno == EINTR || errno == EAGAIN));
    http->unread = bytes_of(http->data, n > 0 ? (size_t)n : 0);
    return n > 0;
}

/* Return whether a header that the console checks occurs twice, which could bypass the check. */
static bool is_ambiguous(const struct http_message *request)
{
    static const char *const names[] = { "Host", "Origin", "Content-Type", "X-Millrace",
        "If-None-Match" };

    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        const char *first = http_header(request, names[i], NULL);
        if (first && http_header(request, names[i], first))
            return true;
    }
    return false;
}

bool http_next(struct http *http)
{
    struct http_message *request = &http->request;
    int error;

    if (http->closing)
        return false;
    forget_request(http);
    if (!http->unread.len && !receive(http, session_now_ms() + HTTP_IDLE_MS))
        return false;
    http_message_init(request, HTTP_READ_REQUEST, HTTP_BODY_MAX);
    int64_t end_ms = session_now_ms() + HTTP_RECEIVE_MS;
    while ((error = http_message_read(request, &http->unread)) == -EAGAIN) {
        if (request->content_length > HTTP_BODY_MAX)
            return refuse_request(http, -EFBIG);
        if (!receive(http, end_ms))
            return session_now_ms() >= end_ms && refuse_request(http, -ETIMEDOUT);
    }
    if (error)
        return refuse_request(http, error);
    if (is_ambiguous(request) ||
        url_parse(bytes_of(request->target.data, request->target.len), &http->url))
        return refuse_request(http, -EPROTO);
    http->closing = !request->keep_alive;
    http->without_body = strcmp(request->method, "HEAD") == 0;
    http->method = http->without_body ? "GET" : request->method;
    return true;
}

/* ---- responses ------------------------------------------------------------------------------ */

int64_t http_send_some(struct http *http, struct bytes data)
{
    for (;;) {
        ssize_t n = send(http->fd, data.data, data.len, MSG_NOSIGNAL);
        if (n >= 0)
            return n;
        if (errno != EINTR)
            return errno == EAGAIN ? 0 : -errno;
    }
}

static void send_all(struct http *http, struct bytes data, int64_t end_ms)
{
    while (data.len > 0 && !http->broken) {
        int64_t sent = http_send_some(http, data);
        if (sent < 0 || (sent == 0 && !wait_ready(http->fd, POLLOUT, end_ms)))
            http->broken = http->closing = true;
        else
            data = bytes_of(data.data + sent, data.len - (size_t)sent);
    }
}

/* Write a head, with the headers that every response to a browser has. */
static void write_head(struct out *out, struct http_head head)
{
    char *more =
        mem_printf("Content-Security-Policy: default-src 'self'; frame-ancestors 'none'\r\n"
                   "Cross-Origin-Resource-Policy: same-origin\r\n"
                   "Referrer-Policy: no-referrer\r\n"
                   "X-Content-Type-Options: nosniff\r\n%s",
            head.more);

    head.more = more;
    http_head_write(out, &head);
    mem_free(more);
}

void http_respond(
    struct http *http, int status, const char *type, const char *more, struct bytes content)
{
    int64_t end_ms = session_now_ms() + HTTP_SEND_MS;
    struct out head = { 0 };

    write_head(&head, (struct http_head){ status, type, more, content.len, http->closing });
    if (!http->without_body && content.len <= HTTP_READ_SIZE) /* one packet for a small response */
        out_bytes(&head, content.data, content.len);
    send_all(http, bytes_of(head.data, head.len), end_ms);
    if (!http->without_body && content.len > HTTP_READ_SIZE)
        send_all(http, content, end_ms);
    out_done(&head);
}

void http_error(struct http *http, int status, const char *format, ...)
{
    char text[ERROR_SIZE];
    struct out out = { 0 };
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    out_text(&out, "{\"error\":");
    /* The text may have been cut within a character. */
    size_t len = strlen(text);
    while (len > 0 && !bytes_utf8(bytes_of(text, len)))
        len--;
    text_json_string(&out, bytes_of(text, len));
    out_text(&out, "}\n");
    http_respond(http, status, "application/json", "Cache-Control: no-store\r\n",
        bytes_of(out.data, out.len));
    out_done(&out);
}

void http_start_stream(struct http *http, const char *type)
{
    struct out head = { 0 };

    http->closing = true;
    write_head(
        &head, (struct http_head){ 200, type, "Cache-Control: no-store\r\n", .streaming = true });
    send_all(http, bytes_of(head.data, head.len), session_now_ms() + HTTP_SEND_MS);
    out_done(&head);
}
