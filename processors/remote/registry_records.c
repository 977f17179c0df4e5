/* Reads and writes the frames of records. See registry.h. */
#include "processors/remote/registry.h"
#include "protocol/base/varint.h"
#include "protocol/formats/output.h"
#include "protocol/formats/protobuf/protobuf.h"

enum { FRAME_SIZE = 5 };

bool registry_split(struct bytes data, struct bytes *ret_tag, struct bytes *ret_rest)
{
    size_t size = data.len && data.data[0] ? REGISTRY_TAG_MAX : FRAME_SIZE;
    if (data.len < size || data.data[0] > 1)
        return false;
    *ret_tag = bytes_of(data.data, size);
    *ret_rest = bytes_of(data.data + size, data.len - size);
    return true;
}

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
