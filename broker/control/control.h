/*
 * control.h - the control API: HTTP/1.1 with JSON on the Unix socket DIR/control.sock (mode 0600).
 * tools/manual/control-api.md describes its requests and responses. See also http_server.h.
 */
#ifndef BROKER_CONTROL_CONTROL_H
#define BROKER_CONTROL_CONTROL_H

#include <jansson.h>

#include "broker/metrics/metrics.h"
#include "broker/network/http_server.h"
#include "broker/network/listener.h"
#include "broker/request/broker.h"

enum {
    CONTROL_CLIENTS_MAX = 32,
    CONTROL_HEAD_MAX = 16 * 1024,
    CONTROL_BODY_MAX = 1280 * 1024, /* the longest SQL statement, with escapes */
    CONTROL_TIMEOUT_MS = 10000, /* for sending the request, and again for reading the response */
};

struct sql_service;

/* A callback that runs when the broker is idle, with no work due at the current time. */
struct quiet_waiter {
    struct list link;
    void (*quiet)(struct quiet_waiter *waiter);
};

/* What the control API needs of the server that runs it. */
struct control_options {
    struct broker *broker;
    const struct broker_config *config; /* the configuration at the start */
    struct metrics_source source;
    struct sql_service *sql;
    uv_loop_t *loop;
    void *context; /* for the functions below */
    /* Advance the clock by `ms`, and then call the waiter. NULL without clock=manual. */
    void (*pass)(void *context, int64_t ms, struct quiet_waiter *waiter);
    /* End the server abruptly. This simulates kill -9, or a power cut if `power` is set. */
    void (*end)(void *context, bool power);
};

struct control {
    struct control_options options;
    struct http_server http;
    struct broker *broker;
    char *path;
};

/* Start to listen on the control socket. Deletes an old socket file in the data directory, so this
 * process must already have locked the directory. If listening fails, logs a warning, and the
 * broker runs without the control API. */
void control_open(struct control *control, const struct control_options *options);
/* Delete the socket file and close the connections of all clients. The event loop frees the memory
 * of these connections later. */
void control_close(struct control *control);
/* Free the memory of the control API. Call it after the event loop has ended. Does nothing if the
 * struct is zeroed. */
void control_done(struct control *control);

/* ---- requests ---- */

struct control_request {
    const char *method, *path; /* such as "GET" and "/v1/status"; %XX is decoded */
    const char *query;         /* the text after '?' in the URL, or empty */
    const json_t *body;        /* NULL if the request has no body */
    bool logged;               /* set by control_handle: write a success to the audit log */
    /* The handler may set this callback to end its work early when the client disconnects. The
     * handler must still respond, in the callback or later. */
    void (*gone)(struct control_request *request);
    void *context; /* for `gone` */
    /* Send a response: an HTTP status and JSON as text. Takes over the memory of `body`. */
    void (*send)(struct control_request *request, int status, struct out *body);
};

/* Pass a request to its route. Calls request->send exactly once, immediately or later. */
void control_handle(struct control *control, struct control_request *request);
/* Send a response. Takes over the reference to `response`. */
void control_respond(struct control_request *request, int status, json_t *response);
/* Convert a text to a JSON string, and NULL to null. Invalid UTF-8 bytes become '?'. */
json_t *control_text(const char *text);
/* Send the response {"error": text}. The text is formatted as by printf. */
void control_refuse(struct control_request *request, int status, const char *format, ...)
    PRINTF_LIKE(3, 4);

#endif
