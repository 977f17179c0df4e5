/*
 * A key-value table with rows on disk. See STATE ON DISK in store.h, and spill.h.
 *
 * A row in memory hides the row with its key in the map. A lookup that finds a row only in the map
 * loads it; a put does not look there. A deleted row stays in memory as a tombstone if the map has
 * its key. No row leaves memory for another reason, until all are evicted at once.
 */
#include "processors/state/tables/kv_row.h"
#include "protocol/base/numbers.h"

/* ---- rows ------------------------------------------------------------------------------------ */

block_ref kv_spill_cache(struct kv_table *table, const struct store_row *row)
{
    uint32_t hash = kv_hash(row->key);
    struct kv_slot *slot;
    if (kv_index_find(table, row->key, hash, &slot))
        return slot->row;
    block_ref ref = kv_write_row(table, row);
    kv_row_at(table, ref)->part = KV_SAVED;
    kv_add_row(table, slot, hash, ref);
    return ref;
}

void kv_table_pin(struct kv_table *table, struct store_row *row)
{
    if (table->spill)
        *row = kv_row_read(kv_row_at(table, kv_spill_cache(table, row)));
}

bool kv_spill_load(struct kv_table *table, struct bytes key, uint32_t hash, struct kv_slot **ret)
{
    struct store_row row;
    if (!spill_get(table->spill, key, &row))
        return false;
    (void)kv_spill_cache(table, &row);
    return kv_index_find(table, key, hash, ret);
}

bool kv_spill_has_key(struct kv_table *table, const struct kv_row *row)
{
    struct store_row stored;
    return row->part == KV_SAVED || row->part == KV_REPLACED ||
           spill_get(table->spill, kv_row_key(row), &stored);
}

/* ---- the changelog --------------------------------------------------------------------------- */

void kv_spill_log(struct kv_table *table, struct kv_row *row, int64_t offset)
{
    const struct store_row record = kv_row_read(row);
    spill_note_records(
        table->spill, offset, spill_record_size(&record), row->deleted ? INT64_MIN : row->time);
    table->unsaved += row->part == KV_UNLOGGED || row->part == KV_SAVED;
    row->part = row->part == KV_SAVED || row->part == KV_REPLACED ? KV_REPLACED : KV_CHANGED;
}

struct rewriting {
    const struct kv_table *table;
    store_row_fn *each;
    void *context;
};

static bool rewrite_row(void *context, const struct store_row *row)
{
    const struct rewriting *rewriting = context;
    struct kv_slot *slot;
    if (kv_index_find(rewriting->table, row->key, kv_hash(row->key), &slot)) {
        const struct kv_row *cached = kv_row_at(rewriting->table, slot->row);
        if (cached->dirty || cached->part != KV_SAVED)
            return false;
    }
    rewriting->each(rewriting->context, row);
    return true;
}

void kv_spill_rewrite(struct kv_table *table, store_row_fn *each, void *context)
{
    spill_rewrite(table->spill, rewrite_row, &(struct rewriting){ table, each, context });
}

/* ---- the interface for tasks ----------------------------------------------------------------- */

static struct kv_table *table_of(struct state_store *store)
{
    struct kv_table *table = container_of(store, struct kv_table, store);
    kv_finish_restore(table);
    return table;
}

int kv_spill_attach(struct state_store *store, struct disk_map *map)
{
    struct kv_table *table = table_of(store);
    const struct spill_spec spec = { .ttl_ms = table->ttl_ms,
        .group_suffix = table->grouped ? KV_GROUP_SUFFIX : 0,
        .short_bytes = table->log.short_bytes };
    int64_t start = kv_table_changelog_start(table), newest = INT64_MIN;
    int r = spill_open(store, map, &spec, &table->spill);
    if (r)
        return r;
    for (block_ref ref = 0; (ref = blocks_next(&table->rows, ref));) {
        kv_row_at(table, ref)->part = KV_CHANGED;
        newest = int64_max(newest, kv_row_at(table, ref)->time);
    }
    if (table->count)
        spill_note_records(table->spill, start, table->log.bytes, newest);
    table->unsaved = table->count;
    memset(table->log.parts, 0, sizeof(table->log.parts));
    return 0;
}

void kv_spill_flush_with(struct kv_table *table, store_row_fn *each, void *context)
{
    kv_finish_restore(table);
    spill_begin_flush(table->spill, table->unsaved);
    for (block_ref ref = 0; (ref = blocks_next(&table->rows, ref));) {
        struct kv_row *row = kv_row_at(table, ref);
        if (row->part == KV_SAVED)
            continue;
        const struct store_row changed = kv_row_read(row);
        if (each)
            each(context, &changed);
        if (row->deleted)
            spill_delete(table->spill, changed.key);
        else
            spill_put(table->spill, &changed);
        row->part = KV_SAVED;
    }
    table->unsaved = 0;
    spill_end_flush(table->spill);
}

void kv_spill_flush(struct state_store *store)
{
    kv_spill_flush_with(table_of(store), NULL, NULL);
}

void kv_spill_evict(struct state_store *store, size_t keep)
{
    struct kv_table *table = table_of(store);
    if (store->bytes <= keep)
        return;
    const struct kv_table kept = { .store = *store,
        .ttl_ms = table->ttl_ms,
        .grouped = table->grouped,
        .now = table->now,
        .log = KV_LOG_NEW,
        .spill = table->spill,
        .gap = table->gap };
    table->spill = NULL;
    table->gap = (struct kv_gap){ 0 };
    kv_table_done(table);
    *table = kept;
    store->bytes = 0;
}
