/*
 * http_server.h - HTTP/1.1 connections on the event loop, for control.h and metrics_listener.h.
 *
 * Each connection has one request. A request that is too large gets status 413, and a malformed one
 * gets 400. A client is disconnected if it needs more than `timeout_ms` to send the request or to
 * read the response.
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
    size_t client_size; /* size of the service's struct, which begins with http_connection */
    size_t clients_max, request_max, body_max;
    int64_t timeout_ms;
    /* Handle client->request, which is complete. It must call http_server_respond exactly once,
     * immediately or later, even if the client has disconnected. */
    void (*handle)(struct http_connection *client);
    /* Is called when the client disconnects before the response. The service must still call
     * http_server_respond. May be NULL. */
    void (*gone)(struct http_connection *client);
    /* Send a response with an error message. */
    void (*refuse)(struct http_connection *client, int status, const char *text);
    /* Free the members that the service's struct adds to struct http_connection. May be NULL. */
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
