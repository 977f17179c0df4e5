/* response.h - writes the head of a response of HTTP/1.1. */
#ifndef PROTOCOL_HTTP_RESPONSE_H
#define PROTOCOL_HTTP_RESPONSE_H

#include "protocol/base/bytes.h"

struct http_head {
    int status;
    const char *type; /* Content-Type */
    const char *more; /* further header lines, each with its \r\n; or NULL */
    size_t length;    /* size of the body in bytes */
    bool closing;     /* the connection ends after this response */
    bool streaming;   /* the body has no length, and ends with the connection */
};

void http_head_write(struct out *out, const struct http_head *head);

#endif
