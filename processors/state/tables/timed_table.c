/*
 * The store MR_STORE_TIMED. See timed_table.h.
 *
 * The rows are in a log (row_log.h), in the order of their records in the changelog. A hash table
 * finds the rows of a key, which form a tree (row_tree.h). So a value costs its bytes, its key and
 * 24 bytes in the log, and a key 11 to 21 bytes in the hash table. The rows of the write batch are
 * the last ones of the log. Undoing an addition removes the last row.
 *
 * Rows come almost in the order of time, so all rows of a segment of the log expire at nearly the
 * same time. Then `expire` looks at them and frees the segment. A segment can have a few rows with
 * later times. They don't delay the others for long: see check_time.
 */
#include "processors/state/tables/timed_table.h"

#include <errno.h>
#include <xxhash.h>

#include "processors/state/partition_clock.h"
#include "processors/state/tables/row_tree.h"
#include "processors/state/tables/timed_spill.h"
#include "protocol/base/mem.h"

enum { SLOTS_SMALLEST = 64, CHANGE_OVERHEAD = 24, SHORT_BYTES = 1 << 20 };

/* ---- the hash table -------------------------------------------------------------------------- */

static struct timed_slot *find_slot(
    const struct timed_table *table, struct bytes key, uint32_t hash)
{
    size_t mask = table->slot_count - 1, at = hash & mask;
    for (; table->slots[at].root; at = (at + 1) & mask) {
        if (table->slots[at].hash == hash &&
            bytes_equal(row_key(row_at(&table->log, table->slots[at].root)), key))
            break;
    }
    return &table->slots[at];
}

static uint32_t hash_of(struct bytes key)
{
    return (uint32_t)XXH3_64bits(key.data, key.len);
}

struct timed_slot *timed_find(const struct timed_table *table, struct bytes key)
{
    return find_slot(table, key, hash_of(key));
}

static void resize(struct timed_table *table, size_t count)
{
    struct timed_slot *slots = mem_zalloc(count, sizeof(*slots));
    for (size_t i = 0; i < table->slot_count; i++) {
        size_t at = table->slots[i].hash & (count - 1);
        if (!table->slots[i].root)
            continue;
        while (slots[at].root)
            at = (at + 1) & (count - 1);
        slots[at] = table->slots[i];
    }
    mem_free(table->slots);
    table->slots = slots;
    table->slot_count = count;
}

/* Make a slot empty, and move slots after it so that probing still finds them. */
static void remove_slot(struct timed_table *table, struct timed_slot *slot)
{
    size_t mask = table->slot_count - 1, hole = (size_t)(slot - table->slots);
    for (size_t at = (hole + 1) & mask; table->slots[at].root; at = (at + 1) & mask) {
        size_t wanted = table->slots[at].hash & mask;
        if (((at - wanted) & mask) < ((at - hole) & mask))
            continue;
        table->slots[hole] = table->slots[at];
        hole = at;
    }
    table->slots[hole] = (struct timed_slot){ 0 };
    table->key_count--;
}

/* ---- rows ------------------------------------------------------------------------------------ */

void timed_changed(struct timed_table *table)
{
    table->generation++;
    table->store.bytes = table->log.bytes + table->slot_count * sizeof(struct timed_slot) +
                         table->again_capacity * sizeof(row_ref) + table->keys_bytes +
                         table->copy_bytes;
}

struct timed_slot *timed_find_or_add(struct timed_table *table, struct bytes key)
{
    if ((table->key_count + 1) * 4 > table->slot_count * 3)
        resize(table, table->slot_count * 2);
    uint32_t hash = hash_of(key);
    struct timed_slot *slot = find_slot(table, key, hash);
    slot->hash = hash;
    return slot;
}

row_ref timed_add_row(struct timed_table *table, struct timed_slot *slot,
    const struct store_row *row, uint32_t number, int64_t offset)
{
    row_ref ref = row_log_add(&table->log, row, number, offset);
    if (!ref)
        return ROW_NONE;
    if (!slot->root) {
        table->key_count++;
        if (table->ordered)
            timed_keys_add(table, row->key);
    }
    row_tree_insert(&table->log, &slot->root, ref);
    if (row->time + table->ttl_ms < table->next_check)
        table->next_check = row->time + table->ttl_ms;
    return ref;
}

/* Remove a row from the rows of its key, but not from the log. */
static void remove_from_key(struct timed_table *table, struct timed_slot *slot, row_ref ref)
{
    row_tree_remove(&table->log, &slot->root, ref);
    if (slot->root)
        return;
    if (table->ordered)
        timed_keys_remove(table, row_key(row_at(&table->log, ref)));
    remove_slot(table, slot);
}

void timed_remove_all(struct timed_table *table)
{
    timed_keys_done(table);
    row_log_done(&table->log);
    table->slot_count = table->key_count = 0;
    resize(table, SLOTS_SMALLEST);
    timed_changed(table);
}

/* ---- changes --------------------------------------------------------------------------------- */

static size_t record_size(const struct store_row *row)
{
    return CHANGE_OVERHEAD + row->key.len + row->value.len;
}

static void undo_put(struct undo_entry *undo)
{
    struct timed_table *table = undo->object;
    row_ref ref = (row_ref)undo->a.number;
    struct store_row row = row_read(row_at(&table->log, ref));
    table->store.dirty_bytes -= record_size(&row);
    remove_from_key(table, timed_find(table, row.key), ref);
    row_log_undo_add(&table->log, ref);
    if (table->dirty == ref)
        table->dirty = ROW_NONE;
    timed_changed(table);
}

static const struct undo_kind put_kind = { undo_put, NULL };

static int put(struct timed_table *table, struct timed_slot *slot, const struct store_row *row,
    uint32_t number)
{
    row_ref ref = timed_add_row(table, slot, row, number, table->store.log_next);
    if (!ref)
        return -ENOSPC;
    undo_log_add(table->store.undo_log, &put_kind, table, (union undo_value){ .number = ref },
        (union undo_value){ 0 });
    table->store.dirty_bytes += record_size(row);
    if (!table->dirty)
        table->dirty = ref;
    timed_changed(table);
    return 0;
}

/* Do what timed_table_put does, for a row that need not come after all rows on disk. */
static int put_among_stored(struct timed_table *table, const struct store_row *row)
{
    struct timed_version before, newest;
    bool same_time =
        timed_spill_floor(table, row->key, row->time, &before) && before.row.time == row->time;
    int r = put(table, timed_find_or_add(table, row->key), row, same_time ? before.number + 1 : 0);
    if (r || !table->table || !timed_spill_floor(table, row->key, INT64_MAX, &newest) ||
        newest.row.value.data || newest.row.time == row->time)
        return r;
    return put(table, timed_find(table, row->key), &newest.row, newest.number + 1);
}

int timed_table_put(struct timed_table *table, const struct store_row *row)
{
    if (!row->key.data || row->key.len > STORE_KEY_MAX || row->value.len > INT32_MAX ||
        !partition_time_valid(row->time))
        return -EINVAL;
    if (table->spill && row->time <= spill_newest(table->spill))
        return put_among_stored(table, row);
    const struct row_log *log = &table->log;
    struct timed_slot *slot = timed_find_or_add(table, row->key);
    row_ref next, before = row_tree_floor(log, slot->root, row->time, &next);
    bool same_time = before && row_at(log, before)->time == row->time;
    int r = put(table, slot, row, same_time ? row_number(row_at(log, before)) + 1 : 0);
    if (r || !next || !table->table)
        return r;
    /* If the newest value of a table's key is null, the key disappears after some time. To ensure
     * that no older value is restored then, the null value must be the last one in the changelog.
     */
    const struct row *newest = row_at(log, row_tree_floor(log, slot->root, INT64_MAX, &next));
    struct store_row again = row_read(newest);
    return newest->flags & ROW_NULL ? put(table, slot, &again, row_number(newest) + 1) : 0;
}

/* ---- lookups --------------------------------------------------------------------------------- */

bool timed_is_gone(const struct timed_table *table, row_ref row, row_ref next, int64_t now)
{
    if (!table->table)
        return row_at(&table->log, row)->time + table->ttl_ms <= now;
    return next && row_at(&table->log, next)->time + table->ttl_ms <= now;
}

row_ref timed_find_row(const struct timed_table *table, struct bytes key, int64_t time, int64_t now)
{
    row_ref next, row = row_tree_floor(&table->log, timed_find(table, key)->root, time, &next);
    if (!row || row_at(&table->log, row)->flags & ROW_NULL || timed_is_gone(table, row, next, now))
        return ROW_NONE;
    return row;
}

struct bytes timed_table_get(struct timed_table *table, struct bytes key, int64_t time, int64_t now)
{
    struct timed_version found;
    if (table->spill && key.data) {
        bool exists =
            timed_spill_floor(table, key, time, &found) && !timed_spill_is_gone(table, &found, now);
        return exists ? found.row.value : (struct bytes){ NULL, 0 };
    }
    row_ref row = key.data ? timed_find_row(table, key, time, now) : ROW_NONE;
    return row ? row_read(row_at(&table->log, row)).value : (struct bytes){ NULL, 0 };
}

/* ---- time to live ---------------------------------------------------------------------------- */

/* Remove the rows of a key that have expired at `time`. */
static void expire_key(struct timed_table *table, struct bytes key, int64_t time)
{
    struct row_log *log = &table->log;
    struct timed_slot *slot = timed_find(table, key);
    for (bool more = slot->root; more;) {
        row_ref first, next;
        (void)row_tree_floor(log, slot->root, INT64_MIN, &first);
        next = row_tree_next(log, slot->root, first);
        const struct row *row = row_at(log, first);
        bool last_null = !next && row->flags & ROW_NULL && row->time + table->ttl_ms <= time;
        if (!last_null && !timed_is_gone(table, first, next, time))
            break;
        more = next;
        remove_from_key(table, slot, first);
        row_log_remove(log, first);
    }
}

/* Return when to check a segment for expired rows. This is when its newest row expires, but no
 * later than 9/8 of the time to live after the previous check. */
static int64_t check_time(const struct timed_table *table, const struct row_segment *segment)
{
    int64_t latest = segment->checked + table->ttl_ms + table->ttl_ms / 8;
    if (segment->newest == ROWS_NO_TIME)
        return INT64_MAX;
    return segment->newest + table->ttl_ms < latest ? segment->newest + table->ttl_ms : latest;
}

static void check_segment(struct timed_table *table, uint32_t index, int64_t time)
{
    struct row_log *log = &table->log;
    struct row_segment *segment = &log->segments[index];
    segment->newest = ROWS_NO_TIME;
    segment->checked = time;
    row_ref ref = segment->rows ? row_log_first(log, index) : ROW_NONE;
    for (; ref && row_segment_of(log, ref) == segment; ref = row_log_next(log, ref)) {
        const struct row *row = row_at(log, ref);
        if (row->flags & ROW_REMOVED)
            continue;
        if (row->time + table->ttl_ms <= time)
            expire_key(table, row_key(row), time);
        else if (row->time > segment->newest)
            segment->newest = row->time;
    }
}

static void ops_expire(struct state_store *store, int64_t time)
{
    struct timed_table *table = timed_table_of(store);
    struct row_log *log = &table->log;
    log->now = time;
    if (table->spill) /* the next flush drops the rows in memory */
        spill_expire(table->spill, time);
    if (table->spill || time < table->next_check)
        return;
    table->next_check = INT64_MAX;
    for (uint32_t i = log->first; i; i = log->segments[i].next) {
        if (check_time(table, &log->segments[i]) <= time)
            check_segment(table, i, time);
        int64_t next = check_time(table, &log->segments[i]);
        table->next_check = next < table->next_check ? next : table->next_check;
    }
    row_log_free_segments(log);
    size_t slots = table->slot_count;
    while (slots > SLOTS_SMALLEST && table->key_count < slots / 8)
        slots /= 2;
    if (slots < table->slot_count)
        resize(table, slots);
    timed_changed(table);
}

/* ---- the interface for tasks ----------------------------------------------------------------- */

static void ops_destroy(struct state_store *store)
{
    struct timed_table *table = timed_table_of(store);
    timed_spill_done(table);
    timed_keys_done(table);
    row_log_done(&table->log);
    mem_free(table->slots);
    mem_free(table->again);
    out_done(&table->record_key);
    out_done(&table->record_value);
    mem_free(table);
}

static struct bytes ops_own_key(struct bytes changelog_key)
{
    size_t rest = sizeof(int64_t) + sizeof(uint32_t); /* time and number */
    return bytes_of(changelog_key.data, changelog_key.len < rest ? 0 : changelog_key.len - rest);
}

static const struct store_ops store_ops = {
    .own_key = ops_own_key,
    .destroy = ops_destroy,
    .each_change = timed_each_change,
    .clear_changes = timed_clear_changes,
    .restore = timed_restore,
    .changelog_start = timed_changelog_start,
    .expire = ops_expire,
    .read = timed_query,
    .attach = timed_spill_attach,
    .flush = timed_spill_flush,
    .evict = timed_spill_evict,
};

struct timed_table *timed_table_create(int64_t ttl_ms, bool table, struct undo_log *undo_log)
{
    CHECK(ttl_ms > 0);
    struct timed_table *created = mem_alloc(sizeof(*created));
    *created = (struct timed_table){ .store = { .ops = &store_ops, .undo_log = undo_log },
        .ttl_ms = ttl_ms,
        .table = table,
        .short_bytes = SHORT_BYTES,
        .next_check = INT64_MAX };
    resize(created, SLOTS_SMALLEST);
    timed_changed(created);
    return created;
}

struct state_store *timed_table_store(struct timed_table *table)
{
    return &table->store;
}
