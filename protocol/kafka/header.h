/*
 * header.h - encodes and decodes whole requests and responses: length, header and body.
 *
 * The API and its version determine the version of the header (KIP-482). A flexible request has
 * header v2, others v1. A flexible response has header v1, others v0. The response of ApiVersions
 * always has header v0, because the client does not yet know which versions the broker supports
 * (KIP-511).
 */
#ifndef PROTOCOL_KAFKA_HEADER_H
#define PROTOCOL_KAFKA_HEADER_H

#include "protocol/kafka/messages.h"

/* Return the version of the header for a version of the API. An API version that is newer than all
 * known ones has the same header as the newest known one. */
int16_t request_header_version(const struct api_schema *api, int16_t version);
int16_t response_header_version(const struct api_schema *api, int16_t version);

/*
 * Decode the header and move `reader` to the body. client_id points into the input. Returns 0, or
 *   -EBADMSG  malformed; reader->reason says how
 *   -ENOTSUP  the schema has no such API; key, version and correlation id are set for the log
 * Does not check whether the broker supports the version of the request, because an ApiVersions
 * request must be answered even if its version is not supported.
 */
int request_header_decode(struct reader *reader, struct request_header *ret_header) MUST_CHECK;

/* Append a whole frame to `out`: length, header, body. The length includes the bytes of `externals`
 * (see codec_encode). Returns 0, an error of codec_encode, or -EMSGSIZE (more than 2^31 - 1 bytes).
 * After an error `out` and `externals` are unchanged. */
int response_encode(const struct api_schema *api, int16_t version, int32_t correlation_id,
    const void *body, struct out *out, struct externals *externals) MUST_CHECK;

/* Encode a whole request, and decode the header of a response. Only the clients in tests and tools
 * need these two functions. `client_id` may be null. */
int request_encode(const struct api_schema *api, int16_t version, int32_t correlation_id,
    struct bytes client_id, const void *body, struct out *out) MUST_CHECK;
int response_header_decode(const struct api_schema *api, int16_t version, struct reader *reader,
    struct response_header *ret_header) MUST_CHECK;

#endif
