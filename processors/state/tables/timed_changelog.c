/*
 * The changelog of a timed table. See timed_table.h.
 *
 * A restart reads the changelog from the oldest row on. So a row that lives for long would keep
 * everything that was written after it. If the records from the oldest row on are much larger than
 * all rows together, each write batch writes old rows again, but not more bytes than it changes.
 * When the write batch is committed, these rows move to the end of the log. For a table with rows
 * on disk see spill_log.c.
 */
#include <errno.h>

#include "processors/state/partition_clock.h"
#include "processors/state/tables/row_tree.h"
#include "processors/state/tables/timed_spill.h"

enum {
    LOG_FACTOR = 2,
    AGAIN_BYTES_MAX = 256 << 10, /* for one write batch, unless a single row is larger */
};

void timed_write_record(struct timed_table *table, const struct store_row *row, uint32_t number,
    store_row_fn *each, void *context)
{
    struct store_row record = *row;
    struct out *key = &table->record_key, *value = &table->record_value;
    key->len = value->len = 0;
    out_bytes(key, record.key.data, record.key.len);
    be_put64(out_add(key, 8), (uint64_t)record.time);
    be_put32(out_add(key, 4), number);
    *out_add(value, 1) = record.value.data != NULL;
    if (record.value.len)
        out_bytes(value, record.value.data, record.value.len);
    record.key = bytes_of(key->data, key->len);
    record.value = bytes_of(value->data, value->len);
    each(context, &record);
}

static void write_row(struct timed_table *table, row_ref ref, store_row_fn *each, void *context)
{
    const struct timed_version version = timed_version_at(table, ref);
    timed_write_record(table, &version.row, version.number, each, context);
}

static void undo_again(struct undo_entry *undo)
{
    struct timed_table *table = undo->object;
    table->again_count = 0;
}

static const struct undo_kind again_kind = { undo_again, NULL };

/* Write a row to the changelog again. If the store is a table and the key's newest value is null,
 * also write all later rows of the key, so that the null stays last: see timed_table_put. */
static void write_again(struct timed_table *table, row_ref ref, store_row_fn *each, void *context)
{
    const struct row_log *log = &table->log;
    row_ref next, root = timed_find(table, row_key(row_at(log, ref)))->root;
    row_ref last = row_tree_floor(log, root, INT64_MAX, &next);
    bool all = table->table && row_at(log, last)->flags & ROW_NULL;
    for (; ref; ref = all ? row_tree_next(log, root, ref) : ROW_NONE) {
        write_row(table, ref, each, context);
        mem_grow(table->again, &table->again_capacity, table->again_count + 1);
        table->again[table->again_count++] = ref;
    }
}

static void write_old_rows(struct timed_table *table, store_row_fn *each, void *context)
{
    const struct row_log *log = &table->log;
    size_t written = 0, length = log->written - log->segments[log->first].begin;
    if (length <= table->short_bytes + LOG_FACTOR * log->row_bytes) {
        table->again_bytes = 0;
        return;
    }
    undo_log_add(table->store.undo_log, &again_kind, table, (union undo_value){ 0 },
        (union undo_value){ 0 });
    table->again_bytes += table->store.dirty_bytes;
    row_ref ref = row_log_first(log, log->first);
    for (; ref && row_segment_of(log, ref) != row_segment_of(log, table->dirty);
         ref = row_log_next(log, ref)) {
        size_t size = row_size(row_at(log, ref));
        if (row_at(log, ref)->flags & ROW_REMOVED)
            continue;
        if (size > table->again_bytes || (written && written + size > AGAIN_BYTES_MAX))
            break;
        table->again_bytes -= size;
        written += size;
        write_again(table, ref, each, context);
    }
}

void timed_each_change(struct state_store *store, store_row_fn *each, void *context)
{
    struct timed_table *table = timed_table_of(store);
    for (row_ref ref = table->dirty; ref; ref = row_log_next(&table->log, ref))
        write_row(table, ref, each, context);
    if (table->spill)
        timed_spill_rewrite(table, each, context);
    else if (table->dirty)
        write_old_rows(table, each, context);
}

/* Replace a row by one with the same time and number at the end of the log. `offset` is the first
 * changelog offset that it can have. */
static int replace_row(struct timed_table *table, struct timed_slot *slot, row_ref old,
    const struct store_row *row, int64_t offset)
{
    struct row_log *log = &table->log;
    row_ref added = row_log_add(log, row, row_number(row_at(log, old)), offset);
    if (!added)
        return -ENOSPC;
    row_tree_replace(log, &slot->root, old, added);
    row_log_remove(log, old);
    return 0;
}

/* Note that a row of a table with rows on disk has a changelog record at `offset` or later. */
static void note_record(struct timed_table *table, const struct store_row *row, int64_t offset)
{
    enum { SUFFIX_SIZE = 14 }; /* about what a key of the map has in addition */
    spill_note_records(table->spill, offset, spill_record_size(row) + SUFFIX_SIZE, row->time);
}

void timed_clear_changes(struct state_store *store)
{
    struct timed_table *table = timed_table_of(store);
    for (size_t i = 0; i < table->again_count; i++) {
        const struct row *old = row_at(&table->log, table->again[i]);
        struct store_row row = row_read(old);
        /* If the log is full, the row stays where it is. */
        if (!(old->flags & ROW_REMOVED))
            (void)replace_row(
                table, timed_find(table, row.key), table->again[i], &row, store->log_next);
    }
    for (row_ref ref = table->dirty; ref && table->spill; ref = row_log_next(&table->log, ref)) {
        const struct store_row row = row_read(row_at(&table->log, ref));
        note_record(table, &row, store->log_next);
    }
    if (table->spill)
        spill_clear_changes(table->spill);
    table->again_count = 0;
    table->dirty = ROW_NONE;
    store->dirty_bytes = 0;
    row_log_trim(&table->log);
    timed_changed(table);
}

int timed_restore(struct state_store *store, const struct store_row *record, int64_t offset)
{
    enum { TIME_AND_NUMBER = 12 };
    struct timed_table *table = timed_table_of(store);
    size_t key_len = record->key.len - TIME_AND_NUMBER, value_len = record->value.len - 1;
    if (record->key.len < TIME_AND_NUMBER || key_len > STORE_KEY_MAX || !record->value.len ||
        value_len > INT32_MAX || record->value.data[0] > 1 || (!record->value.data[0] && value_len))
        return -EBADMSG;
    struct store_row row = { .key = bytes_of(record->key.data, key_len),
        .value = bytes_of(record->value.data[0] ? record->value.data + 1 : NULL, value_len),
        .time = (int64_t)be_get64(record->key.data + key_len),
        .home = record->home };
    uint32_t number = be_get32(record->key.data + key_len + 8);
    if (!partition_time_valid(row.time))
        return -EBADMSG;
    if (table->spill)
        note_record(table, &row, offset);
    struct timed_slot *slot = timed_find_or_add(table, row.key);
    row_ref old = row_tree_find(&table->log, slot->root, row.time, number);
    int r = 0;
    if (old)
        r = replace_row(table, slot, old, &row, offset);
    else if (!timed_add_row(table, slot, &row, number, offset))
        r = -ENOSPC;
    row_log_trim(&table->log);
    timed_changed(table);
    return r;
}

int64_t timed_changelog_start(const struct state_store *store)
{
    const struct timed_table *table = container_of_const(store, struct timed_table, store);
    const struct row_log *log = &table->log;
    if (table->spill && spill_changelog_start(table->spill) != INT64_MAX)
        return spill_changelog_start(table->spill);
    if (table->spill)
        return table->dirty ? store->log_next : INT64_MAX;
    return log->row_count ? log->segments[log->first].offset : INT64_MAX;
}
