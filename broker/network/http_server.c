/*
 * See http_server.h.
 *
 * If a client disconnects while its request is processed, its struct is kept until the service has
 * responded.
 */
#include "broker/network/http_server.h"

#include "broker/network/watch.h"
#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/text/c_locale.h"

enum { READ_SIZE = 16 * 1024 };

/* ---- close and free ---- */

static void client_free(struct http_connection *client)
{
    struct http_server *server = client->server;
    list_remove(&client->link);
    server->client_count--;
    if (server->service->done)
        server->service->done(client);
    out_done(&client->url);
    out_done(&client->accept);
    out_done(&client->body);
    out_done(&client->response_head);
    out_done(&client->response_body);
    mem_free(client);
}

static void end_client(void *context)
{
    struct http_connection *client = context;
    client->closed = true;
    if (!client->handling)
        client_free(client);
}

static void client_closed(uv_handle_t *handle)
{
    (void)scope_call(end_client, handle->data);
}

static void client_close(void *context)
{
    struct http_connection *client = context;
    if (client->closing)
        return;
    client->closing = true;
    timer_cancel(client->server->platform->timers, &client->timer);
    uv_close(&client->socket.handle, client_closed);
    if (client->handling && client->server->service->gone)
        client->server->service->gone(client);
}

static void client_timeout(struct timer *timer)
{
    client_close(container_of(timer, struct http_connection, timer));
}

static void client_set_timeout(struct http_connection *client)
{
    const struct http_server *server = client->server;
    timer_set(server->platform->timers, &client->timer,
        clock_monotonic_ns(server->platform->clock) +
            server->service->timeout_ms * CLOCK_NS_PER_MS);
}

/* ---- response ---- */

static const char *status_text(int status)
{
    switch (status) {
    case 200: return "OK";
    case 201: return "Created";
    case 400: return "Bad Request";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 409: return "Conflict";
    case 413: return "Payload Too Large";
    case 503: return "Service Unavailable";
    default: return "Internal Server Error";
    }
}

static void client_written(uv_write_t *write, int status)
{
    (void)scope_call(client_close, write->data);
}

static void client_send(struct http_connection *client)
{
    const struct out *head = &client->response_head, *body = &client->response_body;
    const uv_buf_t parts[] = { uv_buf_init((char *)head->data, (unsigned)head->len),
        uv_buf_init((char *)body->data, (unsigned)body->len) };
    client->write.data = client;
    client_set_timeout(client);
    if (uv_write(&client->write, &client->socket.stream, parts, 2, client_written))
        client_close(client);
}

void http_server_respond(
    struct http_connection *client, int status, const char *type, struct out *body)
{
    client->handling = false;
    client->answered = true;
    client->response_body = *body;
    *body = (struct out){ 0 };
    out_printf(&client->response_head,
        "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n",
        status, status_text(status), type, client->response_body.len);
    if (client->closed)
        client_free(client);
    else if (!client->closing)
        client_send(client);
}

/* ---- request ---- */

static int on_url(http_parser *parser, const char *at, size_t len)
{
    struct http_connection *client = parser->data;
    out_bytes(&client->url, at, len);
    return 0;
}

static int on_field(http_parser *parser, const char *at, size_t len)
{
    struct http_connection *client = parser->data;
    if (client->in_value)
        client->field_len = 0;
    client->in_value = false;
    for (size_t i = 0; i < len && client->field_len < HTTP_FIELD_SIZE; i++)
        client->field[client->field_len++] = at[i];
    return 0;
}

static int on_value(http_parser *parser, const char *at, size_t len)
{
    static const char accept[] = "accept";
    struct http_connection *client = parser->data;
    client->in_value = true;
    if (client->field_len == sizeof(accept) - 1 &&
        c_strncasecmp(client->field, accept, client->field_len) == 0)
        out_bytes(&client->accept, at, len);
    return 0;
}

static int on_body(http_parser *parser, const char *at, size_t len)
{
    struct http_connection *client = parser->data;
    if (client->body.len + len > client->server->service->body_max)
        return 1;
    out_bytes(&client->body, at, len);
    return 0;
}

static int on_complete(http_parser *parser)
{
    struct http_connection *client = parser->data;
    http_parser_pause(parser, 1); /* ignore further input: a connection has one request */
    client->handling = true;
    timer_cancel(client->server->platform->timers, &client->timer);
    client->server->service->handle(client);
    return 0;
}

static void client_parse(struct http_connection *client, const char *data, size_t len)
{
    static const http_parser_settings settings = { .on_url = on_url,
        .on_header_field = on_field,
        .on_header_value = on_value,
        .on_body = on_body,
        .on_message_complete = on_complete };
    const struct http_service *service = client->server->service;
    char text[128];
    client->received += len;
    (void)http_parser_execute(&client->parser, &settings, data, len);
    if (client->answered || client->handling)
        return;
    enum http_errno error = (enum http_errno)client->parser.http_errno;
    if (client->received > service->request_max || error == HPE_CB_body) {
        service->refuse(client, 413, "the request is too large");
    } else if (error != HPE_OK) {
        (void)snprintf(
            text, sizeof(text), "not an HTTP request: %s", http_errno_description(error));
        service->refuse(client, 400, text);
    }
}

/* Allocate memory for one read; on_read frees it. */
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    char *memory = mem_try_alloc(READ_SIZE);
    *buf = uv_buf_init(memory, memory ? READ_SIZE : 0); /* on_read gets an error */
}

struct input {
    struct http_connection *client;
    ssize_t len; /* or an error */
    char *data;
};

static void handle_input(void *context)
{
    const struct input *input = context;
    struct http_connection *client = input->client;
    if (input->len < 0)
        client_close(client);
    else if (input->len > 0 && !client->answered && !client->handling)
        client_parse(client, input->data, (size_t)input->len);
    mem_free(input->data);
}

static void on_read(uv_stream_t *stream, ssize_t len, const uv_buf_t *buf)
{
    struct input input = { stream->data, len, buf->base };
    (void)scope_call(handle_input, &input);
}

/* ---- connections ---- */

static void open_socket(
    union http_socket *socket, uv_loop_t *loop, uv_handle_type type, void *context)
{
    CHECK(type == UV_TCP || type == UV_NAMED_PIPE);
    CHECK((type == UV_TCP ? uv_tcp_init(loop, &socket->tcp)
                          : uv_pipe_init(loop, &socket->pipe, 0)) == 0);
    socket->handle.data = context;
}

static void accept_client(void *context)
{
    struct http_server *server = context;
    struct http_connection *client = mem_zalloc(1, server->service->client_size);
    client->server = server;
    client->timer.fire = client_timeout;
    http_parser_init(&client->parser, HTTP_REQUEST);
    client->parser.data = client;
    open_socket(&client->socket, server->socket.handle.loop, server->socket.handle.type, client);
    list_append(&server->clients, &client->link);
    server->client_count++;
    if (uv_accept(&server->socket.stream, &client->socket.stream) ||
        server->client_count > server->service->clients_max ||
        watch_check(&client->socket.handle) ||
        uv_read_start(&client->socket.stream, on_alloc, on_read)) {
        client_close(client);
        return;
    }
    client_set_timeout(client);
}

static void on_connection(uv_stream_t *stream, int status)
{
    if (!status)
        (void)scope_call(accept_client, stream->data);
}

void http_server_open(struct http_server *server, const struct http_service *service,
    const struct platform *platform, uv_loop_t *loop, uv_handle_type type)
{
    *server = (struct http_server){ .service = service, .platform = platform, .opened = true };
    list_init(&server->clients);
    open_socket(&server->socket, loop, type, server);
}

int http_server_listen(struct http_server *server)
{
    int status = watch_check(&server->socket.handle);
    return status ? status
                  : uv_listen(
                        &server->socket.stream, (int)server->service->clients_max, on_connection);
}

void http_server_close(struct http_server *server)
{
    if (!server->opened)
        return;
    server->opened = false;
    uv_close(&server->socket.handle, NULL); /* libuv removes the file of a pipe */
    list_foreach_safe (node, following, &server->clients)
        client_close(list_entry(node, struct http_connection, link));
}
