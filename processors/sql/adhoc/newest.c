/* newest.c - see newest.h. */
#include "processors/sql/adhoc/newest.h"

#include <xxhash.h>

#include "protocol/base/mem.h"

enum {
    FIRST_CAPACITY = 1024,
    JUMP_MAX_MS = 3600000, /* the default of the setting time.jump.max */
};

/* ---- the hash table -------------------------------------------------------------------------- */

static uint64_t key_hash(struct bytes key)
{
    return XXH3_64bits(key.data ? key.data : (const uint8_t *)"", key.len) | 1;
}

static size_t slot_of(const struct newest_slot *slots, size_t capacity, uint64_t hash)
{
    size_t at = hash & (capacity - 1);
    while (slots[at].hash && slots[at].hash != hash)
        at = (at + 1) & (capacity - 1);
    return at;
}

static void grow(struct sql_newest *newest)
{
    size_t capacity = newest->capacity ? 2 * newest->capacity : FIRST_CAPACITY;
    struct newest_slot *slots = mem_zalloc(capacity, sizeof(*slots));
    struct newest_order *orders = newest->ordered ? mem_zalloc(capacity, sizeof(*orders)) : NULL;
    for (size_t i = 0; i < newest->capacity; i++) {
        if (!newest->slots[i].hash)
            continue;
        size_t at = slot_of(slots, capacity, newest->slots[i].hash);
        slots[at] = newest->slots[i];
        if (orders)
            orders[at] = newest->orders[i];
    }
    mem_free(newest->slots);
    mem_free(newest->orders);
    newest->slots = slots;
    newest->orders = orders;
    newest->capacity = capacity;
}

/* Return the slot for a key, which the caller must fill if it is free. */
static size_t take_slot(struct sql_newest *newest, uint64_t hash)
{
    if (newest->count * 4 >= newest->capacity * 3)
        grow(newest);
    size_t at = slot_of(newest->slots, newest->capacity, hash);
    newest->count += !newest->slots[at].hash;
    return at;
}

static bool has_earlier_partition(const struct sql_newest *newest, size_t at)
{
    return newest->slots[at].hash && newest->slots[at].number < newest->first_number;
}

/* ---- the order of the records ---------------------------------------------------------------- */

/* Give the next record of the partition its time, and keep it unless its key has a later one. */
static void place(struct sql_newest *newest, struct newest_slot record, int64_t time)
{
    struct newest_order *order = &newest->order;
    *order = (struct newest_order){ time, time == order->time ? order->count + 1 : 0 };
    size_t at = take_slot(newest, record.hash);
    CHECK(newest->orders);
    struct newest_order other = newest->orders[at];
    if (has_earlier_partition(newest, at) &&
        (other.time != time ? other.time > time : other.count > order->count))
        return;
    newest->slots[at] = record;
    newest->orders[at] = *order;
}

static void add_in_order(struct sql_newest *newest, struct newest_slot record, int64_t timestamp)
{
    struct partition_clock *clock = &newest->clock;
    int64_t before = clock->unconfirmed;
    (void)partition_clock_add(clock, timestamp, JUMP_MAX_MS);
    if (newest->unconfirmed.hash)
        place(newest, newest->unconfirmed, before < clock->time ? before : clock->time);
    newest->unconfirmed.hash = 0;
    if (clock->unconfirmed != TASK_NO_TIME && clock->unconfirmed == timestamp)
        newest->unconfirmed = record;
    else
        place(newest, record, clock->time);
}

void sql_newest_finish(struct sql_newest *newest)
{
    if (newest->unconfirmed.hash)
        place(newest, newest->unconfirmed,
            partition_clock_newest(newest->clock, newest->now_ms + JUMP_MAX_MS));
    newest->unconfirmed.hash = 0;
}

/* ---- records --------------------------------------------------------------------------------- */

void sql_newest_init(struct sql_newest *newest, const struct sql_offsets *partitions, size_t count,
    bool ordered, int64_t now_ms)
{
    *newest = (struct sql_newest){ .ordered = ordered, .now_ms = now_ms, .partition = SIZE_MAX };
    newest->bases = mem_zalloc(count + 1, sizeof(*newest->bases));
    uint64_t number = 0;
    for (size_t i = 0; i < count; i++) {
        newest->bases[i] = number - (uint64_t)partitions[i].start;
        if (partitions[i].end > partitions[i].start)
            number += (uint64_t)(partitions[i].end - partitions[i].start);
    }
}

void sql_newest_done(struct sql_newest *newest)
{
    mem_free(newest->bases);
    mem_free(newest->slots);
    mem_free(newest->orders);
}

bool sql_newest_add(
    struct sql_newest *newest, struct bytes key, size_t partition, const struct record_view *record)
{
    struct newest_slot added = { key_hash(key),
        newest->bases[partition] + (uint64_t)record->offset };
    if (partition != newest->partition) {
        sql_newest_finish(newest);
        newest->partition = partition;
        newest->first_number = added.number;
        newest->clock = (struct partition_clock){ TASK_NO_TIME, TASK_NO_TIME };
        newest->order = (struct newest_order){ TASK_NO_TIME, 0 };
    }
    if (newest->ordered) {
        add_in_order(newest, added, record->timestamp);
        return true;
    }
    size_t at = take_slot(newest, added.hash);
    if (has_earlier_partition(newest, at))
        return false;
    newest->slots[at] = added;
    return true;
}

size_t sql_newest_size(const struct sql_newest *newest)
{
    return newest->capacity *
           (sizeof(*newest->slots) + (newest->ordered ? sizeof(*newest->orders) : 0));
}

bool sql_newest_is(
    const struct sql_newest *newest, struct bytes key, size_t partition, int64_t offset)
{
    if (!newest->capacity)
        return false;
    struct newest_slot slot =
        newest->slots[slot_of(newest->slots, newest->capacity, key_hash(key))];
    return slot.hash && slot.number == newest->bases[partition] + (uint64_t)offset;
}
