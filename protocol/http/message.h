/* message.h - reads one request or response of HTTP/1.1, which arrives in parts of any size. */
#ifndef PROTOCOL_HTTP_MESSAGE_H
#define PROTOCOL_HTTP_MESSAGE_H

#include "protocol/base/bytes.h"

enum { HTTP_HEAD_MAX = 64 * 1024 }; /* maximum size of the first line plus the headers */

enum http_kind { HTTP_READ_REQUEST, HTTP_READ_RESPONSE };

struct http_message {
    /* These members are set once the first line and the headers have been read. */
    const char *method;      /* only for a request */
    struct out target;       /* only for a request: path and query, not decoded, NUL-terminated */
    int status;              /* only for a response */
    struct out headers;      /* names and values; search them with http_header */
    uint64_t content_length; /* 0 if there is no Content-Length header */
    bool keep_alive;         /* another message can follow on the connection */

    struct out body;
    const char *problem; /* after -EPROTO: what is malformed */
    struct http_reader *reader;
};

void http_message_init(struct http_message *message, enum http_kind kind, size_t body_max);
/* Free the memory. Does nothing if the struct is zeroed. */
void http_message_done(struct http_message *message);

/* Consume bytes of the message from `input`. Returns:
 * - 0: the message is complete. The rest of `input` belongs to the next message.
 * - -EAGAIN: more input is needed. Call the function again only after this result.
 * - -EPROTO: the message is malformed.
 * - -ENAMETOOLONG: the first line exceeds HTTP_HEAD_MAX.
 * - -E2BIG: the head, the bytes between two body chunks, or the trailers exceed HTTP_HEAD_MAX.
 * - -EFBIG: the body exceeds body_max. */
int http_message_read(struct http_message *message, struct bytes *input) MUST_CHECK;
/* Report that the connection was closed. Returns true if that completes the message, as it does for
 * a response without a length. */
bool http_message_end(struct http_message *message);

/* Return the value of a header, or NULL. To get the next header with the same name, pass the
 * previous result as `after`. Call this only after all headers have been read. */
const char *http_header(const struct http_message *message, const char *name, const char *after);

#endif
