/*
 * http.h - the server's side of one HTTP/1.1 connection, for a thread that may block.
 *
 * Sizes and waits have limits. http_next itself responds to a request that is malformed or beyond a
 * limit, and ends the connection.
 */
#ifndef TOOLS_HTTP_HTTP_H
#define TOOLS_HTTP_HTTP_H

#include <stdbool.h>

#include "protocol/http/message.h"
#include "protocol/http/url.h"

enum {
    HTTP_BODY_MAX = 8 * 1024 * 1024, /* body of a request, in bytes */
    HTTP_IDLE_MS = 30 * 1000,        /* wait for the next request of a connection */
    HTTP_RECEIVE_MS = 10 * 1000,     /* time to receive a whole request */
    HTTP_SEND_MS = 30 * 1000,        /* time to send a whole response */
    HTTP_READ_SIZE = 16 * 1024,
};

struct http {
    int fd;
    bool closing; /* the connection ends after this response */
    /* The current request. */
    const char *method; /* HEAD becomes GET */
    struct url url;
    struct http_message request;
    bool without_body; /* HEAD: the response has only its head */
    bool broken;       /* nothing more can be sent */
    char data[HTTP_READ_SIZE];
    struct bytes unread; /* the received bytes in `data` that are not parsed yet */
};

/* Start to use the connection `fd`, which must be non-blocking; http_done closes it. */
void http_init(struct http *http, int fd);
void http_done(struct http *http);
/* Wait for the next request. Returns false if the connection has ended. */
bool http_next(struct http *http);

/* Send a response. `more` has further header lines, each with its \r\n. */
void http_respond(
    struct http *http, int status, const char *type, const char *more, struct bytes content);
/* Send {"error": TEXT}. */
void http_error(struct http *http, int status, const char *format, ...) PRINTF_LIKE(3, 4);

/* Send the head of a response without a length. The connection ends after this response. */
void http_start_stream(struct http *http, const char *type);
/* Send as much as the connection takes at once. Returns the number of bytes, or -errno if the
 * connection has ended. */
int64_t http_send_some(struct http *http, struct bytes data);
/* Wait until the client closes the connection or `timeout_ms` has passed. With `sending`, the wait
 * also ends when more can be sent. Returns false if the client has closed the connection. */
bool http_wait(struct http *http, bool sending, int timeout_ms);
/* Wait until another socket, `fd`, is readable. Returns false if the client disconnects first. */
bool http_wait_for(const struct http *http, int fd);

#endif
