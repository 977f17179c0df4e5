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
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "protocol/base/mem.h"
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
    for (size_t i = 0; i < HTTP_HEADERS; i++) {
        mem_free(http->headers[i]);
        http->headers[i] = NULL;
    }
    out_done(&http->body);
    out_done(&http->target);
    out_done(&http->name);
    out_done(&http->value);
    http->head_size = 0;
    http->in_value = http->complete = http->without_body = false;
    http->refused = 0;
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

/* ---- the parser's callbacks ----------------------------------------------------------------- */

static int refuse(struct http *http, int status)
{
    http->refused = status;
    return 1;
}

static int add_to_head(struct http *http, struct out *out, const char *at, size_t len, int status)
{
    http->head_size += len;
    if (http->head_size > HTTP_HEAD_MAX)
        return refuse(http, status);
    out_bytes(out, at, len);
    return 0;
}

static int on_url(http_parser *parser, const char *at, size_t len)
{
    struct http *http = parser->data;

    return add_to_head(http, &http->target, at, len, 414);
}

/* Keep the header that has been read, if the console uses it. */
static int header_complete(struct http *http)
{
    static const char *const names[HTTP_HEADERS] = { [HTTP_HOST] = "Host",
        [HTTP_ORIGIN] = "Origin",
        [HTTP_CONTENT_TYPE] = "Content-Type",
        [HTTP_MILLRACE] = "X-Millrace",
        [HTTP_IF_NONE_MATCH] = "If-None-Match" };
    int refused = 0;

    out_bytes(&http->name, "", 1);
    for (size_t i = 0; i < HTTP_HEADERS; i++) {
        if (strcasecmp((const char *)http->name.data, names[i]) != 0)
            continue;
        if (http->headers[i]) /* two values of one header could deceive the checks */
            refused = refuse(http, 400);
        else
            http->headers[i] =
                mem_strndup(http->value.len ? (const char *)http->value.data : "", http->value.len);
    }
    http->name.len = http->value.len = 0;
    return refused;
}

static int on_name(http_parser *parser, const char *at, size_t len)
{
    struct http *http = parser->data;

    if (http->in_value && header_complete(http))
        return 1;
    http->in_value = false;
    return add_to_head(http, &http->name, at, len, 431);
}

static int on_value(http_parser *parser, const char *at, size_t len)
{
    struct http *http = parser->data;

    http->in_value = true;
    return add_to_head(http, &http->value, at, len, 431);
}

static int on_head_complete(http_parser *parser)
{
    struct http *http = parser->data;

    if (http->in_value && header_complete(http))
        return 1;
    http->in_value = false;
    if (parser->content_length != UINT64_MAX && parser->content_length > HTTP_BODY_MAX)
        return refuse(http, 413);
    return 0;
}

static int on_body(http_parser *parser, const char *at, size_t len)
{
    struct http *http = parser->data;

    if (http->body.len + len > HTTP_BODY_MAX)
        return refuse(http, 413);
    out_bytes(&http->body, at, len);
    return 0;
}

static int on_complete(http_parser *parser)
{
    struct http *http = parser->data;

    http->complete = true;
    http->closing = !http_should_keep_alive(parser) || parser->upgrade;
    http_parser_pause(parser, 1); /* the next request stays in `data` */
    return 0;
}

/* ---- requests ------------------------------------------------------------------------------- */

/* Parse what is in `data`. */
static void parse(struct http *http)
{
    http_parser_settings settings;

    http_parser_settings_init(&settings);
    settings.on_url = on_url;
    settings.on_header_field = on_name;
    settings.on_header_value = on_value;
    settings.on_headers_complete = on_head_complete;
    settings.on_body = on_body;
    settings.on_message_complete = on_complete;
    http->from += http_parser_execute(
        &http->parser, &settings, http->data + http->from, http->to - http->from);
    enum http_errno error = HTTP_PARSER_ERRNO(&http->parser);
    if (http->complete || http->refused)
        return;
    if (error != HPE_OK || http->parser.upgrade)
        http->refused = error == HPE_HEADER_OVERFLOW ? 431 : 400;
}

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

static bool refuse_request(struct http *http, int status)
{
    static const struct {
        int status;
        const char *text;
    } reasons[] = {
        { 400, "the request is malformed" },
        { 408, "the request did not arrive in time" },
        { 413, "the body is larger than 8 MiB" },
        { 414, "the URL is longer than 64 KiB" },
        { 431, "the headers are larger than 64 KiB" },
    };
    size_t i = 0;

    while (i + 1 < ARRAY_COUNT(reasons) && reasons[i].status != status)
        i++;
    http->closing = true;
    http->without_body = false;
    http_error(http, status, "%s", reasons[i].text);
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
    http->from = 0;
    http->to = n > 0 ? (size_t)n : 0;
    return n > 0;
}

bool http_next(struct http *http)
{
    if (http->closing)
        return false;
    forget_request(http);
    if (http->from == http->to && !receive(http, session_now_ms() + HTTP_IDLE_MS))
        return false;
    http_parser_init(&http->parser, HTTP_REQUEST);
    http->parser.data = http;
    int64_t end_ms = session_now_ms() + HTTP_RECEIVE_MS;
    for (;;) {
        parse(http);
        if (http->refused)
            return refuse_request(http, http->refused);
        if (http->complete)
            break;
        if (!receive(http, end_ms))
            return session_now_ms() >= end_ms && refuse_request(http, 408);
    }
    http->without_body = http->parser.method == HTTP_HEAD;
    http->method =
        http->without_body ? "GET" : http_method_str((enum http_method)http->parser.method);
    if (url_parse(bytes_of(http->target.data, http->target.len), &http->url))
        return refuse_request(http, 400);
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

static const char *status_text(int status)
{
    static const struct {
        int status;
        const char *text;
    } texts[] = {
#define STATUS(number, name, text) { number, #text },
        HTTP_STATUS_MAP(STATUS)
#undef STATUS
    };

    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if (texts[i].status == status)
            return texts[i].text;
    return "Error";
}

static void write_head(struct http *http, struct out *out, int status, const char *type)
{
    out_printf(out,
        "HTTP/1.1 %d %s\r\n"
        "Content-Type: %s\r\n"
        "Content-Security-Policy: default-src 'self'; frame-ancestors 'none'\r\n"
        "Cross-Origin-Resource-Policy: same-origin\r\n"
        "Referrer-Policy: no-referrer\r\n"
        "X-Content-Type-Options: nosniff\r\n"
        "%s",
        status, status_text(status), type, http->closing ? "Connection: close\r\n" : "");
}

void http_respond(
    struct http *http, int status, const char *type, const char *more, struct bytes content)
{
    int64_t end_ms = session_now_ms() + HTTP_SEND_MS;
    struct out head = { 0 };

    write_head(http, &head, status, type);
    out_text(&head, more);
    if (status != HTTP_STATUS_NOT_MODIFIED)
        out_printf(&head, "Content-Length: %zu\r\n", content.len);
    out_text(&head, "\r\n");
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
    write_head(http, &head, 200, type);
    out_text(&head, "Cache-Control: no-store\r\n\r\n");
    send_all(http, bytes_of(head.data, head.len), session_now_ms() + HTTP_SEND_MS);
    out_done(&head);
}
