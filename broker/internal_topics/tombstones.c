/*
 * See tombstones.h.
 *
 * A timer removes old rows every TOMBSTONES_CHECK_MS. It fires after only TOMBSTONES_PAUSE_MS if
 * the rows take too much memory, or if the last removal may have left old rows. The rows are sorted
 * by age. So a removal visits only the rows that it removes, and rows that stay because they are
 * the newest of their partition.
 */
#include "broker/internal_topics/tombstones.h"

#include <errno.h>

#include "broker/config/config.h"
#include "broker/groups/group_coordinator.h"
#include "broker/internal_topics/virtual_topic.h"
#include "broker/persistence/commit.h"
#include "broker/request/broker.h"
#include "protocol/base/cursor.h"
#include "protocol/base/mem.h"
#include "storage/storage.h"

enum { MARK = 'T', KEY_SIZE = 1 + 8 + 1 + 2 };

struct tombstones {
    struct broker *broker;
    struct tombstones_topics topics;
    struct timer timer;
    uint64_t next_number;   /* number in the key of the next row */
    bool removal_scheduled; /* the timer will fire earlier than the regular check */
};

/* ---- rows ---------------------------------------------------------------------------------- */

static struct bytes tombstone_key_prefix(void)
{
    static const uint8_t prefix[] = { MARK };
    return bytes_of(prefix, sizeof(prefix));
}

bool tombstone_key_parse(struct bytes key, uint8_t *ret_topic, int32_t *ret_partition)
{
    if (key.len != KEY_SIZE || key.data[0] != MARK)
        return false;
    *ret_topic = key.data[9];
    *ret_partition = be_get16(key.data + 10);
    return true;
}

int64_t tombstone_time_ms(struct bytes value)
{
    struct cursor cursor = cursor_of(value);
    return cursor_i64(&cursor);
}

void tombstone_write(struct bytes value, struct virtual_records *to)
{
    struct cursor cursor = cursor_of(value);
    (void)cursor_i64(&cursor);
    while (cursor.left && to->count < VIRTUAL_TOPIC_RECORDS_MAX) {
        struct bytes key = cursor_bytes(&cursor, cursor_u32(&cursor));
        if (cursor.bad)
            return;
        virtual_record_add(to, key, (struct bytes){ 0 });
    }
}

void tombstones_put(struct tombstones *tombstones, struct write_batch *writes, uint8_t topic,
    int32_t partition, const struct virtual_records *records)
{
    uint8_t key[KEY_SIZE] = { MARK };
    struct out value = { 0 };
    be_put64(key + 1, tombstones->next_number++);
    key[9] = topic;
    be_put16(key + 10, (uint16_t)partition);
    out_u64(&value, (uint64_t)clock_wall_ms(tombstones->broker->platform->clock));
    for (size_t i = 0; i < records->count; i++) {
        const struct virtual_record *record = &records->records[i];
        out_u32(&value, (uint32_t)record->key_len);
        out_bytes(&value, records->bytes.data + record->key_at, record->key_len);
    }
    write_batch_put(
        writes, STORE_INTERNAL_TOPIC, bytes_of(key, sizeof(key)), bytes_of(value.data, value.len));
    out_done(&value);
}

/* ---- removal ------------------------------------------------------------------------------- */

static bool tombstones_exceed_memory(const struct tombstones *tombstones, size_t removed)
{
    const struct broker *broker = tombstones->broker;
    size_t bytes = store_size(broker->storage, STORE_INTERNAL_TOPIC).bytes;
    return bytes > removed + (size_t)(broker->config->memory_limit / TOMBSTONES_SHARE);
}

struct removal {
    struct tombstones *tombstones;
    struct write_batch *writes;
    size_t visits, bytes;
};

static bool removal_visit(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct removal *removal = context;
    const struct broker *broker = removal->tombstones->broker;
    const struct tombstones_topics *topics = &removal->tombstones->topics;
    uint8_t topic;
    int32_t partition;
    if (removal->visits++ >= TOMBSTONES_VISITS_MAX ||
        (storage_age_ms(broker->storage, tombstone_time_ms(value)) <=
                broker->config->topic_defaults.delete_retention_ms &&
            !tombstones_exceed_memory(removal->tombstones, removal->bytes)))
        return false;
    if (tombstone_key_parse(key, &topic, &partition) &&
        topics->is_last(topics->context, topic, partition, lsn))
        return true;
    removal->bytes += key.len + value.len + STORE_ENTRY_COST;
    write_batch_put(removal->writes, STORE_INTERNAL_TOPIC, key, (struct bytes){ 0 });
    return true;
}

static void tombstones_arm(struct tombstones *tombstones, int64_t after_ms)
{
    struct platform *platform = tombstones->broker->platform;
    tombstones->removal_scheduled = after_ms < TOMBSTONES_CHECK_MS;
    timer_set(platform->timers, &tombstones->timer,
        clock_after_ms(clock_monotonic_ns(platform->clock), after_ms));
}

static void tombstones_timer_fired(struct timer *timer)
{
    struct tombstones *tombstones = container_of(timer, struct tombstones, timer);
    struct broker *broker = tombstones->broker;
    struct commit *commit = commit_create_background(broker);
    struct removal removal = { .tombstones = tombstones, .writes = &commit->writes };
    store_each(
        broker->storage, STORE_INTERNAL_TOPIC, tombstone_key_prefix(), removal_visit, &removal);
    bool any = removal.writes->put_count > 0;
    int status = any ? commit_run(commit) : -EAGAIN;
    if (!any)
        commit_drop(commit);
    tombstones_arm(
        tombstones, any && status != -ESHUTDOWN ? TOMBSTONES_PAUSE_MS : TOMBSTONES_CHECK_MS);
}

void tombstones_changed(struct tombstones *tombstones)
{
    if (!tombstones->removal_scheduled && tombstones_exceed_memory(tombstones, 0))
        tombstones_arm(tombstones, TOMBSTONES_PAUSE_MS);
}

/* ---- create and destroy -------------------------------------------------------------------- */

static bool tombstone_number_load(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct tombstones *tombstones = context;
    if (key.len == KEY_SIZE)
        tombstones->next_number = be_get64(key.data + 1) + 1;
    return true;
}

struct tombstones *tombstones_create(struct broker *broker, const struct tombstones_topics *topics)
{
    struct tombstones *tombstones = mem_zalloc(1, sizeof(*tombstones));
    tombstones->broker = broker;
    tombstones->topics = *topics;
    tombstones->timer.fire = tombstones_timer_fired;
    store_each(broker->storage, STORE_INTERNAL_TOPIC, tombstone_key_prefix(), tombstone_number_load,
        tombstones);
    tombstones_arm(tombstones, 0);
    return tombstones;
}

void tombstones_destroy(struct tombstones *tombstones)
{
    if (!tombstones)
        return;
    timer_cancel(tombstones->broker->platform->timers, &tombstones->timer);
    mem_free(tombstones);
}
