/*
 * See http_server.h.
 *
 * If a client disconnects while its request is processed, its struct is kept until the service has
 * responded.
 */
#include "broker/network/http_server.h"

#include <errno.h>

#include "broker/network/watch.h"
#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/http/response.h"

enum { READ_SIZE = 16 * 1024 };

/* ---- close and free ---- */

static void client_free(struct http_connection *client)
{
    struct http_server *server = client->server;
    list_remove(&client->link);
    server->client_count--;
    if (server->service->done)
        server->service->done(client);
    http_message_done(&client->request);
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
    http_head_write(&client->response_head,
        &(struct http_head){
            .status = status, .type = type, .length = client->response_body.len, .closing = true });
    if (client->closed)
        client_free(client);
    else if (!client->closing)
        client_send(client);
}

/* ---- request ---- */

static void client_parse(struct http_connection *client, struct bytes data)
{
    const struct http_service *service = client->server->service;
    char text[128];
    client->received += data.len;
    int status = http_message_read(&client->request, &data);
    if (status == 0) {
        client->handling = true;
        timer_cancel(client->server->platform->timers, &client->timer);
        service->handle(client);
    } else if (status == -EPROTO) {
        (void)snprintf(text, sizeof(text), "not an HTTP request: %s", client->request.problem);
        service->refuse(client, 400, text);
    } else if (status != -EAGAIN || client->received > service->request_max) {
        service->refuse(client, 413, "the request is too large");
    }
}

/* Allocate memory for one read; on_read frees it. */
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    char *memory = mem_try_alloc(READ_SIZE);
    *buf = uv_buf_init(memory, memory ? READ_SIZE : 0); /* without memory, on_read gets an error */
}

struct input {
    struct http_connection *client;
    ssize_t len; /* bytes read, or a negative error */
    char *data;
};

static void handle_input(void *context)
{
    const struct input *input = context;
    struct http_connection *client = input->client;
    if (input->len < 0)
        client_close(client);
    else if (input->len > 0 && !client->answered && !client->handling)
        client_parse(client, bytes_of(input->data, (size_t)input->len));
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
    http_message_init(&client->request, HTTP_READ_REQUEST, server->service->body_max);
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
