/*
 * Writes the changelog of a key-value table, and keeps it short.
 *
 * A restart must read the latest record of every row, so it starts at the oldest of these records.
 * So a row that never changes would keep everything that was written since. To prevent this, write
 * batches also write old rows again.
 *
 * The table divides the changelog into parts, and each row has the number of its part. If all parts
 * together exceed the limit, each write batch looks for rows of the oldest part and writes them
 * again, but not more bytes than it changes. The search visits the rows in the order of memory, and
 * continues where the previous one has ended. When the oldest part has no rows left, a restart
 * begins at the next part.
 *
 * LOG_FACTOR weighs the time of a restart against additional records. Measured with 100,000 rows,
 * after changes of all rows or only of 1 % of them:
 *
 *     LOG_FACTOR                          2             3             4
 *     records that a restart reads   2.1 to 2.3    3.0 to 3.5    3.4 to 4.6   for each row
 *     additional records             24 to 84 %    6 to 41 %     2 to 27 %    of the changed rows
 *
 * If only few rows change after all rows were written in one run, a restart can temporarily need up
 * to LOG_FACTOR + 2 records for each row.
 *
 * A table with rows on disk has no parts: see spill_log.c.
 */
#include "processors/state/tables/kv_row.h"
#include "protocol/base/mem.h"

enum {
    LOG_FACTOR = 2,       /* limit of the changelog, as a multiple of the size of all rows */
    LOG_PARTS_WANTED = 8, /* less than KV_LOG_PARTS, because a growing table needs more parts */
    LOG_VISITS = 16,      /* rows that a write batch visits for each row that it changes */
    DIRTY_AHEAD = 8,
    BEFORE_KEEP_MAX = 64 << 10, /* kv_table.before is freed if it has grown larger */
};

static size_t log_limit(const struct kv_table *table)
{
    return table->log.short_bytes + LOG_FACTOR * table->row_bytes;
}

static uint8_t part_after(uint8_t part)
{
    return (uint8_t)(part % (KV_LOG_PARTS - 1) + 1);
}

void kv_log_drop_parts(struct kv_log *log)
{
    struct kv_log_part *part;
    while ((part = &log->parts[log->first])->rows == 0 && part->bytes) {
        log->bytes -= part->bytes;
        part->bytes = 0;
        if (log->first != log->last)
            log->first = part_after(log->first);
    }
}

void kv_log_add(struct kv_table *table, block_ref ref, int64_t offset)
{
    struct kv_log *log = &table->log;
    struct kv_row *row = kv_row_at(table, ref);
    if (table->spill) {
        kv_spill_log(table, row, offset);
        return;
    }
    size_t size = kv_record_size(row);
    if (log->parts[log->last].bytes > log_limit(table) / LOG_PARTS_WANTED &&
        part_after(log->last) != log->first)
        log->last = part_after(log->last);
    struct kv_log_part *part = &log->parts[log->last];
    if (!part->bytes)
        part->begin = offset;
    part->bytes += size;
    log->bytes += size;
    log->parts[row->part].rows -= row->part != 0;
    row->part = log->last & (KV_LOG_PARTS - 1u);
    part->rows++;
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Write a row again if it belongs to the oldest part. Returns false if it needs more than *room. */
static bool write_old_row(
    struct kv_table *table, block_ref ref, size_t *room, store_row_fn *each, void *context)
{
    struct kv_log *log = &table->log;
    const struct kv_row *row = kv_row_at(table, ref);
    if (row->replaced || row->dirty || row->part != log->first)
        return true;
    if (kv_record_size(row) > *room)
        return false;
    *room -= kv_record_size(row);
    struct store_row read = kv_row_read(row);
    each(context, &read);
    mem_grow(log->again, &log->again_capacity, log->again_count + 1);
    log->again[log->again_count++] = ref;
    return true;
}

/* Write rows of the oldest part again, if the changelog is too long. */
static void write_old_rows(struct kv_table *table, store_row_fn *each, void *context)
{
    struct kv_log *log = &table->log;
    size_t room = log->saved + table->store.dirty_bytes, visits = table->dirty_count * LOG_VISITS;
    log->again_count = log->saved_next = 0;
    if (log->bytes <= log_limit(table) || log->first == log->last)
        return;
    for (visits = visits < table->count ? visits : table->count; visits > 0; visits--) {
        block_ref next = blocks_next(&table->rows, table->rows.cursor);
        if (next && !write_old_row(table, next, &room, each, context)) {
            log->saved_next = room;
            return;
        }
        table->rows.cursor = next;
    }
}

/* Return the current block of the row dirty[index], and prefetch a later dirty row. */
static block_ref changed_row(const struct kv_table *table, size_t index)
{
    block_ref row = table->dirty[index];
    if (index + DIRTY_AHEAD < table->dirty_count)
        __builtin_prefetch(kv_row_at(table, table->dirty[index + DIRTY_AHEAD]));
    while (kv_row_at(table, row)->replaced)
        row = kv_row_at(table, row)->successor;
    return row;
}

/* Return whether a dirty row needs a record. A deleted one does if the changelog has its key. */
static bool needs_record(struct kv_table *table, const struct kv_row *row)
{
    return !row->deleted || row->part || (table->spill && kv_spill_has_key(table, row));
}

void kv_table_each_change(struct kv_table *table, store_row_fn *each, void *context)
{
    kv_finish_restore(table);
    for (size_t i = 0; i < table->dirty_count; i++) {
        const struct kv_row *row = kv_row_at(table, changed_row(table, i));
        struct store_row read = kv_row_read(row);
        if (needs_record(table, row))
            each(context, &read);
    }
    if (table->spill)
        kv_spill_rewrite(table, each, context);
    else
        write_old_rows(table, each, context);
}

void kv_table_clear_changes(struct kv_table *table)
{
    struct kv_log *log = &table->log;
    /* No dirty rows: either nothing changed or the write batch was undone. */
    for (size_t i = 0; table->dirty_count && i < log->again_count; i++)
        kv_log_add(table, log->again[i], table->store.log_next);
    if (table->dirty_count)
        log->saved = log->saved_next;
    for (size_t i = 0; i < table->dirty_count; i++) {
        block_ref ref = changed_row(table, i);
        struct kv_row *row = kv_row_at(table, ref);
        row->dirty = 0;
        bool logged = needs_record(table, row);
        if (logged)
            kv_log_add(table, ref, table->store.log_next);
        if (row->deleted && !(table->spill && logged && kv_spill_has_key(table, row)))
            kv_remove_row(table, ref);
    }
    if (table->spill)
        spill_clear_changes(table->spill);
    kv_log_drop_parts(log);
    log->again_count = 0;
    table->before.len = 0;
    if (table->before.capacity > BEFORE_KEEP_MAX)
        out_done(&table->before);
    table->dirty_count = 0;
    table->store.dirty_bytes = 0;
}

int64_t kv_table_changelog_start(const struct kv_table *table)
{
    const struct kv_log_part *part = &table->log.parts[table->log.first];
    if (table->spill && spill_changelog_start(table->spill) != INT64_MAX)
        return spill_changelog_start(table->spill);
    if (!table->spill && part->rows)
        return part->begin;
    return table->restoring_count ? table->restoring[table->restoring_first].offset : INT64_MAX;
}
