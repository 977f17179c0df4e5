/* Converts framed records. See registry.h. */
#include <errno.h>
#include <stdio.h>

#include "processors/remote/registry.h"
#include "protocol/base/varint.h"
#include "protocol/formats/avro/avro.h"
#include "protocol/formats/output.h"
#include "protocol/formats/protobuf/protobuf.h"

enum { FRAME_SIZE = 5 };

bool registry_frame(struct bytes data, uint32_t *ret_id, struct bytes *ret_rest)
{
    if (data.len < FRAME_SIZE || data.data[0] != 0)
        return false;
    *ret_id = be_get32(data.data + 1);
    *ret_rest = bytes_of(data.data + FRAME_SIZE, data.len - FRAME_SIZE);
    return true;
}

/* The encoding is a count and that many indexes. A count of 0 means the first message. */
const struct protobuf_message *registry_read_place(
    const struct protobuf_schema *schema, struct bytes *data)
{
    const uint8_t *at = data->data, *end = bytes_end(*data);
    int32_t count, indexes[FORMATS_DEPTH_MAX] = { 0 };
    if (!varint_read(&at, end, &count) || count < 0 || count > FORMATS_DEPTH_MAX)
        return NULL;
    for (int32_t i = 0; i < count; i++) {
        if (!varint_read(&at, end, &indexes[i]))
            return NULL;
    }
    *data = bytes_of(at, (size_t)(end - at));
    return protobuf_message_by_indexes(schema, indexes, count ? (size_t)count : 1);
}

int registry_to_json(
    struct registry *registry, struct bytes data, struct out *json, char *error, size_t error_size)
{
    const struct registry_schema *schema;
    uint32_t id;
    if (!registry_frame(data, &id, &data)) {
        (void)snprintf(error, error_size, "the record does not begin with a schema id");
        return -EBADMSG;
    }
    int status = registry_schema(registry, id, &schema, error, error_size);
    if (status)
        return status;
    if (schema->format == REGISTRY_AVRO) {
        status = avro_to_json(schema->avro, data, json);
    } else if (schema->format == REGISTRY_PROTOBUF) {
        const struct protobuf_message *message = registry_read_place(schema->protobuf, &data);
        status = message ? protobuf_to_json(message, data, json) : -EBADMSG;
    } else {
        struct output to = output_to(json);
        status = output_bytes(&to, data) ? 0 : output_status(&to);
    }
    if (status == -EBADMSG)
        (void)snprintf(error, error_size, "the record does not fit the schema %u", id);
    return status;
}

/* Append the message indexes, as registry_read_place reads them. */
static void write_place(struct out *data, const struct protobuf_message *message)
{
    int32_t indexes[FORMATS_DEPTH_MAX];
    uint8_t place[(FORMATS_DEPTH_MAX + 1) * VARINT_SIZE_MAX], *at = place;
    size_t count = protobuf_message_indexes(message, indexes);
    if (count == 1 && indexes[0] == 0)
        count = 0;
    at = varint_write(at, (int64_t)count);
    for (size_t i = 0; i < count; i++)
        at = varint_write(at, indexes[i]);
    out_bytes(data, place, (size_t)(at - place));
}

void registry_write_frame(struct out *data, uint32_t id, const struct protobuf_message *message)
{
    uint8_t *frame = out_add(data, FRAME_SIZE);
    frame[0] = 0;
    be_put32(frame + 1, id);
    if (message)
        write_place(data, message);
}
