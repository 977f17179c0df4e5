/*
 * kv_query.c - reads the rows of a key-value table for a query (store_read.h).
 *
 * The slots of the index are sorted by the hashes of the keys, whatever its size is. So the cursor
 * is the lowest hash that has not been read, and rows with equal hashes come in one call.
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

void kv_table_query(
    struct kv_table *table, struct store_read *read, kv_query_fn *each, void *context)
{
    const struct kv_index *index = &table->index;
    kv_finish_restore(table);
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
