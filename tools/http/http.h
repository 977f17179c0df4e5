/*
 * http.h - the server's side of one HTTP/1.1 connection: reads requests and writes responses.
 *
 * Sizes and waits have limits. http_next itself responds to a request that is malformed or beyond a
 * limit, and ends the connection.
 */
#ifndef TOOLS_HTTP_HTTP_H
#define TOOLS_HTTP_HTTP_H

#include <http_parser.h>
#include <stdbool.h>

#include "tools/http/url.h"

enum {
    HTTP_HEAD_MAX = 64 * 1024,       /* URL and headers, in bytes */
    HTTP_BODY_MAX = 8 * 1024 * 1024, /* body of a request, in bytes */
    HTTP_IDLE_MS = 30 * 1000,        /* wait for the next request of a connection */
    HTTP_RECEIVE_MS = 10 * 1000,     /* time to receive a whole request */
    HTTP_SEND_MS = 30 * 1000,        /* time to send a whole response */
    HTTP_READ_SIZE = 16 * 1024,
};

/* The headers that the console reads. */
enum http_header {
    HTTP_HOST,
    HTTP_ORIGIN,
    HTTP_CONTENT_TYPE,
    HTTP_MILLRACE, /* X-Millrace */
    HTTP_IF_NONE_MATCH,
    HTTP_HEADERS,
};

struct http {
    int fd;
    bool closing; /* the connection ends after this response */
    /* The current request. */
    const char *method; /* HEAD becomes GET */
    struct url url;
    char *headers[HTTP_HEADERS]; /* NULL: missing */
    struct out body;
    /* The parser. */
    http_parser parser;
    struct out target, name, value; /* the URL, and the header being read */
    size_t head_size;
    int refused;               /* the status of the refusal, or 0 */
    bool in_value;             /* the value of a header is being read */
    bool complete;             /* the whole request has been read */
    bool without_body;         /* HEAD: the response has only its head */
    bool broken;               /* nothing more can be sent */
    char data[HTTP_READ_SIZE]; /* data[from..to) is not parsed yet */
    size_t from, to;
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
/* Wait until the client closes the connection, until more can be sent if `sending` is set, or until
 * the time is over. Returns false if the client has closed the connection. */
bool http_wait(struct http *http, bool sending, int timeout_ms);
/* Wait until another socket is readable. Returns false if the client closes the connection before.
 */
bool http_wait_for(const struct http *http, int fd);

#endif
