/*
 * link_request.h - encodes the requests for a link (link.h), and decodes their responses.
 *
 * Each API is used in one version, which Apache Kafka has since 2.4.
 */
#ifndef TOOLS_LINK_LINK_REQUEST_H
#define TOOLS_LINK_LINK_REQUEST_H

#include "protocol/kafka/header.h"

/* Return the version in which an API is used. */
int16_t link_request_version(enum api_key key);
/* Append the frame of a request to `out`. */
void link_request_encode(enum api_key key, uint32_t correlation_id, const char *client_id,
    const void *request, struct out *out);
/* Decode a response into `arena`, which is reset first. Returns 0 or -EBADMSG. */
int link_response_decode(enum api_key key, uint32_t correlation_id, struct bytes frame,
    struct arena *arena, void *response) MUST_CHECK;

#endif
