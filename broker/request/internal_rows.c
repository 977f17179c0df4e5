/* See internal_rows.h. */
#include "broker/request/internal_rows.h"

#include "broker/request/broker.h"

void internal_row_delete(
    struct broker *broker, struct write_batch *writes, uint16_t kind, struct bytes key)
{
    broker->internal_rows.delete_row(broker->internal_topics, writes, kind, key);
}

bool internal_topic_show(struct broker *broker, struct bytes name)
{
    return broker->internal_rows.show(broker->internal_topics, name);
}

/* Remove the first code point from a UTF-8 text, and return the code point. A byte that is not
 * valid UTF-8 counts as one code point. */
static uint32_t point_take(struct bytes *text)
{
    uint8_t first = text->data[0];
    size_t len = first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    static const uint8_t masks[] = { 0xff, 0xff, 0x1f, 0x0f, 0x07 };
    if (len > text->len)
        len = 1;
    uint32_t point = first & masks[len];
    for (size_t i = 1; i < len; i++)
        point = (point << 6) | (text->data[i] & 0x3f);
    text->data += len;
    text->len -= len;
    return point;
}

int32_t internal_topic_partition(struct bytes id, int32_t partitions)
{
    uint32_t hash = 0;
    while (id.len) {
        uint32_t point = point_take(&id);
        if (point >= 0x10000) { /* Java hashes it as two UTF-16 surrogates */
            hash = 31 * hash + (0xd800 + ((point - 0x10000) >> 10));
            point = 0xdc00 + ((point - 0x10000) & 0x3ff);
        }
        hash = 31 * hash + point;
    }
    uint32_t positive = hash >> 31 ? 0 - hash : hash;
    if (positive >> 31) /* the hash is INT32_MIN, for which Kafka uses 0 */
        positive = 0;
    return (int32_t)(positive % (uint32_t)partitions);
}
