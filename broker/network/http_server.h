/*
 * http_server.h - HTTP/1.1 connections on the event loop, for control.h and metrics_listener.h.
 *
 * Each connection has one request. If it is too large, it gets status 413; if it is malformed, 400.
 * A client that needs more than `timeout_ms` to send the request is disconnected, and so is one
 * that needs more to read the response.
 */
#ifndef BROKER_NETWORK_HTTP_SERVER_H
#define BROKER_NETWORK_HTTP_SERVER_H

#include <uv.h>

#include "protocol/base/bytes.h"
#include "protocol/base/list.h"
#include "protocol/http/message.h"
#include "storage/platform/platform.h"

union http_socket {
    uv_handle_t handle;
    uv_stream_t stream;
    uv_pipe_t pipe;
    uv_tcp_t tcp;
};

struct http_connection {
    struct list link; /* in server->clients */
    struct http_server *server;
    union http_socket socket;
    uv_write_t write;
    struct timer timer;
    struct http_message request;
    size_t received; /* bytes */
    struct out response_head, response_body;
    bool handling; /* service->handle has not responded yet */
    bool answered, closing, closed;
};

struct http_service {
    size_t client_size; /* of a struct that begins with struct http_connection */
    size_t clients_max, request_max, body_max;
    int64_t timeout_ms;
    /* Handle client->request, which is complete. Calls http_server_respond exactly
     * once, immediately or later, also if the client has disconnected. */
    void (*handle)(struct http_connection *client);
    /* The client has disconnected, and its response is not wanted any more. `handle` still calls
     * http_server_respond. May be NULL. */
    void (*gone)(struct http_connection *client);
    /* Send a response with an error message. */
    void (*refuse)(struct http_connection *client, int status, const char *text);
    /* Free the members after struct http_connection. May be NULL. */
    void (*done)(struct http_connection *client);
};

/* A zeroed struct is closed. */
struct http_server {
    const struct http_service *service;
    const struct platform *platform;
    union http_socket socket;
    struct list clients;
    size_t client_count;
    bool opened; /* `socket` is open */
};

/* Open a server with a socket of this type: UV_NAMED_PIPE or UV_TCP. The caller binds it. */
void http_server_open(struct http_server *server, const struct http_service *service,
    const struct platform *platform, uv_loop_t *loop, uv_handle_type type);
/* Accept connections. Returns 0 or -errno. */
int http_server_listen(struct http_server *server) MUST_CHECK;
/* Send the response to a request. Takes over the memory of `body`. The client may be freed. */
void http_server_respond(
    struct http_connection *client, int status, const char *type, struct out *body);
/* Close the socket and all connections. The event loop frees their memory later. */
void http_server_close(struct http_server *server);

#endif
