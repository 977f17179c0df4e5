/* See link_request.h. */
#include "tools/link/link_request.h"

#include <errno.h>

int16_t link_request_version(enum api_key key)
{
    /* bench relies on the records being the last field in this version of Produce. */
    static const int16_t versions[] = { [API_PRODUCE] = 8,
        [API_FETCH] = 11,
        [API_LIST_OFFSETS] = 2,
        [API_METADATA] = 4,
        [API_FIND_COORDINATOR] = 2,
        [API_SASL_HANDSHAKE] = 1,
        [API_API_VERSIONS] = 0,
        [API_CREATE_TOPICS] = 4,
        [API_DELETE_TOPICS] = 3,
        [API_INIT_PRODUCER_ID] = 1,
        [API_ADD_PARTITIONS_TO_TXN] = 1,
        [API_ADD_OFFSETS_TO_TXN] = 1,
        [API_END_TXN] = 1,
        [API_TXN_OFFSET_COMMIT] = 2,
        [API_SASL_AUTHENTICATE] = 1 };
    CHECK((size_t)key < ARRAY_COUNT(versions));
    return versions[key];
}

void link_request_encode(enum api_key key, uint32_t correlation_id, const char *client_id,
    const void *request, struct out *out)
{
    CHECK(request_encode(api_schema_find((int16_t)key), link_request_version(key),
              (int32_t)correlation_id, bytes_text(client_id), request, out) == 0);
}

int link_response_decode(enum api_key key, uint32_t correlation_id, struct bytes frame,
    struct arena *arena, void *response)
{
    const struct api_schema *api = api_schema_find((int16_t)key);
    int16_t version = link_request_version(key);
    struct reader reader = reader_of(frame);
    struct response_header header;
    arena_reset(arena);
    if (response_header_decode(api, version, &reader, &header) < 0 ||
        header.correlation_id != (int32_t)correlation_id ||
        codec_decode(api->response, version, &reader, arena, response) < 0)
        return -EBADMSG;
    return 0;
}
