/*
 * See traffic.h.
 *
 * The ids of topics are random, so their first bytes are the hash. When the table is half full, the
 * entries of deleted topics are removed, and the table grows if that is not enough. So its size
 * follows the number of topics that exist.
 */
#include "broker/request/traffic.h"

#include "broker/request/broker.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/codec.h"

enum { TOPICS_MIN = 16 };

/* ---- errors ---- */

static void count_struct(struct traffic *traffic, const struct struct_table *table, int16_t version,
    const uint8_t *from);

/* Count the codes in a field that contains structs. */
static void count_child(
    struct traffic *traffic, const struct field *field, int16_t version, const uint8_t *from)
{
    const uint8_t *child = from + field->offset;
    int32_t count = 1;
    if (field->array)
        memcpy(&count, from + field->count_offset, sizeof(count));
    if (field->array || field->nullable.min <= field->nullable.max)
        memcpy(&child, from + field->offset, sizeof(child));
    for (int32_t i = 0; child && i < count; i++)
        count_struct(traffic, field->child, version, child + (size_t)i * field->child->size);
}

static void count_struct(
    struct traffic *traffic, const struct struct_table *table, int16_t version, const uint8_t *from)
{
    for (size_t i = 0; i < table->field_count; i++) {
        const struct field *field = &table->fields[i];
        int16_t code;
        if (!versions_have(field->versions, version))
            continue;
        if (field->type == FIELD_STRUCT) {
            count_child(traffic, field, version, from);
        } else if (field->type == FIELD_INT16 && !field->array &&
                   strcmp(field->name, "ErrorCode") == 0) {
            memcpy(&code, from + field->offset, sizeof(code));
            traffic_count_error(traffic, code);
        }
    }
}

void traffic_count_errors(
    struct traffic *traffic, const struct message *message, int16_t version, const void *response)
{
    count_struct(traffic, message->body, version, response);
}

/* ---- topics ---- */

static bool is_free(const struct topic_traffic *entry)
{
    return (le_get64(entry->topic.b) | le_get64(entry->topic.b + 8)) == 0;
}

/* Return the entry of the topic, or the free entry where it belongs. */
static struct topic_traffic *find_entry(
    struct topic_traffic *topics, size_t capacity, const struct uuid *topic)
{
    size_t at = le_get64(topic->b) & (capacity - 1);
    while (!uuid_equal(topics[at].topic, *topic) && !is_free(&topics[at]))
        at = (at + 1) & (capacity - 1);
    return &topics[at];
}

/* Remove the entries of deleted topics, and make the table at most a quarter full. */
static void rebuild_table(struct broker *broker)
{
    struct traffic *traffic = &broker->traffic;
    struct topic_traffic *old = traffic->topics;
    size_t capacity = TOPICS_MIN, count = 0;
    for (size_t i = 0; i < traffic->topic_capacity; i++) {
        if (!is_free(&old[i]) && !storage_topic_by_id(broker->storage, &old[i].topic))
            old[i].topic = (struct uuid){ 0 };
        count += !is_free(&old[i]);
    }
    while (capacity < count * 4)
        capacity *= 2;
    struct topic_traffic *topics = mem_zalloc(capacity, sizeof(*topics));
    for (size_t i = 0; i < traffic->topic_capacity; i++) {
        if (!is_free(&old[i]))
            *find_entry(topics, capacity, &old[i].topic) = old[i];
    }
    mem_free(old);
    traffic->topics = topics;
    traffic->topic_capacity = capacity;
    traffic->topic_count = count;
}

struct topic_traffic *traffic_topic(struct broker *broker, const struct uuid *topic)
{
    struct traffic *traffic = &broker->traffic;
    if (traffic->topic_count * 2 >= traffic->topic_capacity)
        rebuild_table(broker);
    struct topic_traffic *entry = find_entry(traffic->topics, traffic->topic_capacity, topic);
    if (is_free(entry)) {
        entry->topic = *topic;
        traffic->topic_count++;
    }
    return entry;
}

const struct topic_traffic *traffic_find_topic(
    const struct traffic *traffic, const struct uuid *topic)
{
    if (!traffic->topics)
        return NULL;
    const struct topic_traffic *entry = find_entry(traffic->topics, traffic->topic_capacity, topic);
    return is_free(entry) ? NULL : entry;
}

struct topic_traffic traffic_total(const struct traffic *traffic)
{
    struct topic_traffic total = { 0 };
    for (size_t i = 0; i < traffic->topic_capacity; i++) {
        total.records_in += traffic->topics[i].records_in;
        total.bytes_in += traffic->topics[i].bytes_in;
        total.bytes_out += traffic->topics[i].bytes_out;
    }
    return total;
}

void traffic_done(struct traffic *traffic)
{
    mem_free(traffic->topics);
    traffic->topics = NULL;
    traffic->topic_count = traffic->topic_capacity = 0;
}
