/*
 * kv_query.c - reads the rows of a key-value table for a query (store_read.h).
 *
 * The slots of the index are sorted by the hashes of the keys, whatever its size is. So the cursor
 * is the lowest hash that has not been read, and rows with equal hashes come in one call. A
 * table with rows on disk is read in the order of its keys.
 */
#include "processors/state/store_read.h"
#include "processors/state/tables/kv_row.h"

enum { EMPTY_SLOTS = 16 }; /* this many empty slots cost as much effort as one row */

static void read_slot(const struct kv_table *table, const struct kv_slot *slot,
    struct store_read *read, kv_query_fn *each, void *context)
{
    const struct kv_row *row = kv_row_at(table, slot->row);
    if (row->deleted || (read->key.data && !bytes_equal(kv_row_key(row), read->key)))
        return;
    const struct store_row found = kv_row_read(row);
    each(read, &found, context);
}

/* Read the row of read->key in a table with rows on disk, without loading it. */
static void read_spilled_key(
    struct kv_table *table, struct store_read *read, kv_query_fn *each, void *context)
{
    struct kv_slot *slot;
    struct store_row row = { 0 };
    if (kv_index_find(table, read->key, kv_hash(read->key), &slot))
        row = kv_row_read(kv_row_at(table, slot->row));
    else
        (void)spill_get(table->spill, read->key, &row);
    if (row.value.data && !kv_time_is_gone(table, row.time, table->now))
        each(read, &row, context);
    read->done = true;
}

static void read_spilled_rows(
    struct kv_table *table, struct store_read *read, kv_query_fn *each, void *context)
{
    struct spill_position position = spill_query_resume(table->spill, read);
    struct kv_scan scan;
    struct store_row row;
    kv_scan_begin(&scan, table, position.key, bytes_of(NULL, 0), table->now);
    while (!(read->done = !kv_scan_next(&scan, &row))) {
        if (position.key.data && bytes_equal(row.key, position.key))
            continue;
        if (kv_hash(row.key) >= position.origin.at[0])
            each(read, &row, context);
        if (--read->effort <= 0) {
            position.key = row.key;
            spill_query_pause(table->spill, read, &position);
            break;
        }
    }
    kv_scan_end(&scan);
}

void kv_table_query(
    struct kv_table *table, struct store_read *read, kv_query_fn *each, void *context)
{
    const struct kv_index *index = &table->index;
    kv_finish_restore(table);
    if (table->spill) {
        (read->key.data ? read_spilled_key : read_spilled_rows)(table, read, each, context);
        return;
    }
    uint64_t from = read->key.data ? kv_hash(read->key) : read->cursor.at[0];
    uint64_t to = read->key.data ? from : UINT32_MAX, last = from;
    read->done = true;
    if (!index->size || from > to)
        return;
    const struct kv_slot *slot = kv_index_from(table, (uint32_t)from);
    int empty = 0;
    for (; slot < index->slots + index->size + index->spare; slot++) {
        if (!slot->row) {
            read->effort -= ++empty % EMPTY_SLOTS == 0;
            continue;
        }
        if (slot->hash > to)
            return;
        if (read->effort <= 0 && slot->hash != last) {
            read->cursor.at[0] = slot->hash;
            read->done = false;
            return;
        }
        last = slot->hash;
        read->effort--;
        read_slot(table, slot, read, each, context);
    }
}

static void return_row(struct store_read *read, const struct store_row *row, void *context)
{
    const struct state_row found = { .key = row->key, .value = row->value };
    read->each(read, &found);
}

void kv_read_rows(struct state_store *store, struct store_read *read)
{
    kv_table_query(container_of(store, struct kv_table, store), read, return_row, NULL);
}
