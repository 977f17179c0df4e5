/* message.c - see message.h. */
#include "tools/kafka/message.h"

#include "protocol/base/mem.h"

static void read_headers(
    const rd_kafka_message_t *message, struct message_headers *headers, struct record *record)
{
    rd_kafka_headers_t *list;

    if (rd_kafka_message_headers(message, &list))
        return;
    size_t count = rd_kafka_header_cnt(list);
    mem_grow(headers->items, &headers->capacity, count);
    for (size_t i = 0; i < count; i++) {
        struct client_header *header = &headers->items[i];
        const void *value;
        size_t len;
        if (rd_kafka_header_get_all(list, i, &header->name, &value, &len))
            break;
        header->value = bytes_of(value, len);
        record->header_count++;
    }
    record->headers = headers->items;
}

/* In librdkafka, a null key or value has a NULL pointer; an empty one has a pointer and the
 * length 0. */
struct record message_record(const rd_kafka_message_t *message, struct message_headers *headers)
{
    rd_kafka_timestamp_type_t kind;
    struct record record = {
        .topic = rd_kafka_topic_name(message->rkt),
        .partition = message->partition,
        .offset = message->offset,
        .timestamp_ms = rd_kafka_message_timestamp(message, &kind),
        .key = bytes_of(message->key, message->key_len),
        .value = bytes_of(message->payload, message->len),
    };

    record.appended = kind == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME;
    read_headers(message, headers, &record);
    return record;
}

struct record_view message_view(const rd_kafka_message_t *message, struct out *headers)
{
    rd_kafka_timestamp_type_t kind;
    rd_kafka_headers_t *list;
    const char *name;
    const void *value;
    size_t len;
    int32_t count = 0;

    headers->len = 0;
    if (!rd_kafka_message_headers(message, &list)) {
        while (!rd_kafka_header_get_all(list, (size_t)count, &name, &value, &len)) {
            record_header_add(headers, bytes_text(name), bytes_of(value, len));
            count++;
        }
    }
    return (struct record_view){
        .timestamp = rd_kafka_message_timestamp(message, &kind),
        .key = bytes_of(message->key, message->key_len),
        .value = bytes_of(message->payload, message->len),
        .headers = bytes_of(headers->data, headers->len),
        .header_count = count,
    };
}

static rd_kafka_headers_t *make_headers(struct bytes encoded, int32_t count)
{
    rd_kafka_headers_t *headers = rd_kafka_headers_new((size_t)count);
    struct record_header header;

    while (record_header_next(&encoded, &header))
        (void)rd_kafka_header_add(headers, (const char *)header.key.data, (ssize_t)header.key.len,
            header.value.data, (ssize_t)header.value.len);
    return headers;
}

rd_kafka_error_t *message_send(rd_kafka_t *rk, rd_kafka_topic_t *topic, int32_t partition,
    const struct record_view *record, void *context)
{
    rd_kafka_headers_t *headers =
        record->header_count ? make_headers(record->headers, record->header_count) : NULL;
    rd_kafka_vu_t arguments[] = {
        { .vtype = RD_KAFKA_VTYPE_RKT, .u.rkt = topic },
        { .vtype = RD_KAFKA_VTYPE_PARTITION, .u.i32 = partition },
        { .vtype = RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY },
        /* librdkafka declares these pointers as void * but only copies the data. */
        { .vtype = RD_KAFKA_VTYPE_KEY,
            .u.mem = { (void *)(uintptr_t)record->key.data, record->key.len } },
        { .vtype = RD_KAFKA_VTYPE_VALUE,
            .u.mem = { (void *)(uintptr_t)record->value.data, record->value.len } },
        { .vtype = RD_KAFKA_VTYPE_TIMESTAMP, .u.i64 = record->timestamp ? record->timestamp : 1 },
        { .vtype = RD_KAFKA_VTYPE_OPAQUE, .u.ptr = context },
        { .vtype = RD_KAFKA_VTYPE_HEADERS, .u.headers = headers },
    };
    rd_kafka_error_t *error =
        rd_kafka_produceva(rk, arguments, ARRAY_COUNT(arguments) - (headers ? 0 : 1));

    if (error && headers)
        rd_kafka_headers_destroy(headers);
    return error;
}
