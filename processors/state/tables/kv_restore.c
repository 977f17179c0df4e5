/*
 * Restores a key-value table from its changelog.
 *
 * The row of a record is stored at once, but it gets into the index later, when RESTORE_AHEAD other
 * records have come. Meanwhile the CPU prefetches the part of the index that belongs to the key.
 * Without this, waiting for memory would take most of the time of a restart.
 */
#include <errno.h>

#include "processors/state/tables/kv_row.h"

/* Replace the content of an existing row by that of a new block. */
static void restore_again(struct kv_table *table, struct kv_slot *slot, block_ref ref)
{
    block_ref old = slot->row;
    struct store_row row = kv_row_read(kv_row_at(table, ref));
    if (row.value.data && kv_has_size(kv_row_at(table, old), &row)) {
        kv_overwrite(table, old, &row);
        kv_free_row(table, ref);
    } else {
        kv_replace_row(table, slot, ref);
        kv_free_row(table, old);
    }
}

/* Put the row of the oldest waiting record into the index. */
static void apply_oldest(struct kv_table *table)
{
    struct kv_restoring next = table->restoring[table->restoring_first];
    table->restoring_first = (table->restoring_first + 1) % KV_RESTORING;
    table->restoring_count--;
    const struct kv_row *row = kv_row_at(table, next.row);
    struct kv_slot *slot;
    bool exists = kv_index_find(table, kv_row_key(row), next.hash, &slot);
    table->gap.exists = false;
    if (row->deleted && !table->spill) { /* otherwise the row stays as a tombstone */
        if (exists)
            kv_remove_row(table, slot->row);
        kv_free_row(table, next.row);
    } else if (exists) {
        restore_again(table, slot, next.row);
        kv_log_add(table, slot->row, next.offset);
    } else {
        kv_add_row(table, slot, next.hash, next.row);
        kv_log_add(table, next.row, next.offset);
    }
    kv_log_drop_parts(&table->log);
}

void kv_apply_restoring(struct kv_table *table)
{
    while (table->restoring_count)
        apply_oldest(table);
}

block_ref kv_find_restoring(const struct kv_table *table, struct bytes key, uint32_t hash)
{
    for (size_t i = table->restoring_count; i-- > 0;) {
        const struct kv_restoring *restoring =
            &table->restoring[(table->restoring_first + i) % KV_RESTORING];
        if (restoring->hash == hash &&
            bytes_equal(kv_row_key(kv_row_at(table, restoring->row)), key))
            return restoring->row;
    }
    return 0;
}

int kv_restore(struct kv_table *table, const struct store_row *row, int64_t offset)
{
    if (!kv_row_is_valid(row))
        return -EBADMSG;
    if (table->restoring_count == KV_RESTORING)
        apply_oldest(table);
    uint32_t hash = kv_hash(row->key);
    kv_index_prefetch(table, hash);
    block_ref ref = kv_write_row(table, row);
    kv_row_at(table, ref)->deleted = !row->value.data;
    size_t at = (table->restoring_first + table->restoring_count++) % KV_RESTORING;
    table->restoring[at] = (struct kv_restoring){ offset, hash, ref };
    kv_index_prefetch_row(table, table->restoring[(at + KV_RESTORING / 2) % KV_RESTORING].hash);
    if (table->places) /* a handle must find the new content of its row */
        kv_apply_restoring(table);
    return 0;
}

int kv_table_restore(struct kv_table *table, const struct store_row *row)
{
    return kv_restore(table, row, 0);
}
