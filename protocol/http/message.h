/* message.h - reads one request or response of HTTP/1.1, which arrives in parts of any size. */
#ifndef PROTOCOL_HTTP_MESSAGE_H
#define PROTOCOL_HTTP_MESSAGE_H

#include "protocol/base/bytes.h"

enum { HTTP_HEAD_MAX = 64 * 1024 }; /* bytes of the first line and the headers */

enum http_kind { HTTP_READ_REQUEST, HTTP_READ_RESPONSE };

struct http_message {
    /* These are set when the head has been read. */
    const char *method;      /* of a request */
    struct out target;       /* of a request: path and query, not decoded; a NUL follows it */
    int status;              /* of a response */
    struct out headers;      /* for http_header */
    uint64_t content_length; /* 0 without this header */
    bool keep_alive;         /* another message can follow on the connection */

    struct out body;
    const char *problem; /* the reason of -EPROTO */
    struct http_reader *reader;
};

void http_message_init(struct http_message *message, enum http_kind kind, size_t body_max);
/* Free the memory. Does nothing if the struct is zeroed. */
void http_message_done(struct http_message *message);

/* Read bytes of the message, and remove them from `input`. Returns
 *   0              the message is complete; the rest of `input` belongs to the next one
 *   -EAGAIN        more input is needed; only then may the function be called again
 *   -EPROTO        the message is malformed
 *   -ENAMETOOLONG  the first line is beyond HTTP_HEAD_MAX
 *   -E2BIG         the head is, or what stands between two chunks of the body, or the trailers
 *   -EFBIG         the body is beyond body_max */
int http_message_read(struct http_message *message, struct bytes *input) MUST_CHECK;
/* Handle the end of the connection. Returns whether this completes the message, as it does for a
 * response without a length. */
bool http_message_end(struct http_message *message);

/* Return the value of a header, or NULL. If `after` is a former result, finds the next header with
 * this name. The head must have been read. */
const char *http_header(const struct http_message *message, const char *name, const char *after);

#endif
