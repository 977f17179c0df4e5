/* post_body.h - a record to produce, as the page sends it in JSON. */
#ifndef TOOLS_CONSOLE_ROUTES_POST_BODY_H
#define TOOLS_CONSOLE_ROUTES_POST_BODY_H

#include <jansson.h>

#include "tools/cli/record.h"

enum { POST_ERROR_SIZE = 256, POST_HEADERS_MAX = 1000 };

struct post_body {
    const char *topic;
    int32_t partition; /* -1: the partitioner chooses it */
    struct bytes key, value;
    struct client_header *headers;
    size_t header_count;
    /* memory that the record uses */
    json_t *json;
    struct out *decoded; /* one for each value that was base64 */
    size_t decoded_count;
};

/* Parse {"topic", "partition", "key", "value", "headers": [[name, value]]}. Keys and values are
 * null, strings or {"base64": TEXT}. Returns 0, or -EINVAL with a message in `error`. Call
 * post_body_done in any case. */
int post_body_read(
    struct bytes text, struct post_body *ret, char *error, size_t error_size) MUST_CHECK;
void post_body_done(struct post_body *body);

#endif
