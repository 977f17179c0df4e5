/*
 * Changes of a key-value table, and how to undo them. See kv_table.h.
 *
 * If a value has the same size as before, it is overwritten, and the old content of the row is
 * copied to `before`. Otherwise the row gets another block, and the old one stays until the write
 * batch ends. A deleted row stays, too, until kv_table_clear_changes.
 */
#include "processors/state/tables/kv_table.h"

#include <errno.h>

#include "processors/state/tables/kv_row.h"
#include "protocol/base/mem.h"

struct kv_place {
    block_ref row;       /* if unused: 1 + index of the next unused entry, or 0 */
    uint32_t generation; /* incremented when the row is removed */
};

/* ---- rows in memory -------------------------------------------------------------------------- */

/* Return the value of a row; data is NULL if it is deleted or if its time to live has ended. */
static struct bytes value_at(const struct kv_table *table, block_ref ref, int64_t now)
{
    const struct kv_row *row = kv_row_at(table, ref);
    return kv_row_is_gone(table, row, now) ? (struct bytes){ NULL, 0 } : kv_row_value(row);
}

block_ref kv_write_row(struct kv_table *table, const struct store_row *row)
{
    size_t home_size = row->home == HOME_ROW_KEY ? 0 : sizeof(row->home);
    size_t value_len = row->value.data ? row->value.len : 0;
    size_t size = sizeof(struct kv_row) + home_size + value_len + row->key.len;
    size_t bytes = table->rows.bytes;
    block_ref block = blocks_alloc(&table->rows, size);
    table->store.bytes += table->rows.bytes - bytes;
    struct kv_row *to = kv_row_at(table, block);
    *to = (struct kv_row){ .time = row->time,
        .value_len = (uint32_t)value_len & KV_TABLE_VALUE_MAX,
        .unused = (uint32_t)(block_size(to) - size) & 15,
        .has_home = home_size != 0 };
    if (home_size)
        memcpy(to->data, &row->home, home_size);
    if (value_len)
        memcpy(to->data + home_size, row->value.data, value_len);
    if (row->key.len)
        memcpy(to->data + home_size + value_len, row->key.data, row->key.len);
    if (table->ttl_ms)
        kv_note_time(table, block, row->time);
    return block;
}

void kv_free_row(struct kv_table *table, block_ref row)
{
    size_t before = table->rows.bytes;
    blocks_free(&table->rows, row);
    table->store.bytes += table->rows.bytes - before;
}

static bool find_in_memory(
    struct kv_table *table, struct bytes key, uint32_t hash, struct kv_slot **ret)
{
    kv_finish_restore(table);
    return kv_index_find(table, key, hash, ret);
}

static bool find(struct kv_table *table, struct bytes key, uint32_t hash, struct kv_slot **ret)
{
    return find_in_memory(table, key, hash, ret) ||
           (table->spill && kv_spill_load(table, key, hash, ret));
}

/* ---- handles --------------------------------------------------------------------------------- */

static void add_place(struct kv_table *table, block_ref row)
{
    uint32_t place = table->free_place;
    if (place) {
        CHECK(table->places);
        table->free_place = table->places[--place].row;
    } else {
        place = (uint32_t)table->place_count++;
        size_t before = table->place_capacity;
        mem_grow(table->places, &table->place_capacity, table->place_count);
        table->store.bytes += (table->place_capacity - before) * sizeof(struct kv_place);
        table->places[place].generation = 0;
    }
    table->places[place].row = row;
    kv_row_at(table, row)->place = place & ((1u << 28) - 1);
}

static void remove_place(struct kv_table *table, block_ref row)
{
    uint32_t place = kv_row_at(table, row)->place;
    table->places[place].generation++;
    table->places[place].row = table->free_place;
    table->free_place = place + 1;
}

struct kv_handle kv_table_handle(struct kv_table *table, struct bytes key)
{
    struct kv_slot *slot;
    CHECK(find(table, key, kv_hash(key), &slot));
    const struct kv_row *row = kv_row_at(table, slot->row);
    CHECK(!row->deleted);
    if (!table->places) {
        const struct kv_index *index = &table->index;
        for (size_t i = 0; i < index->size + index->spare; i++) {
            if (index->slots[i].row)
                add_place(table, index->slots[i].row);
        }
        CHECK(table->places); /* `row` has an entry */
    }
    return (struct kv_handle){ row->place, table->places[row->place].generation };
}

bool kv_table_row(const struct kv_table *table, struct kv_handle handle, struct store_row *ret)
{
    const struct kv_place *place = &table->places[handle.index];
    if (place->generation != handle.generation || kv_row_at(table, place->row)->deleted)
        return false;
    *ret = kv_row_read(kv_row_at(table, place->row));
    return true;
}

void kv_table_prefetch_handle(const struct kv_table *table, struct kv_handle handle, bool row)
{
    const struct kv_place *place = &table->places[handle.index];
    if (!row)
        __builtin_prefetch(place);
    else if (place->generation == handle.generation)
        __builtin_prefetch(kv_row_at(table, place->row));
}

/* ---- rows ------------------------------------------------------------------------------------ */

void kv_add_row(struct kv_table *table, struct kv_slot *at, uint32_t hash, block_ref row)
{
    kv_index_add(table, at, hash, row);
    if (table->leaves)
        kv_order_add(table, row);
    if (table->places)
        add_place(table, row);
    table->count++;
    table->row_bytes += kv_record_size(kv_row_at(table, row));
    table->generation++;
}

void kv_remove_row(struct kv_table *table, block_ref row)
{
    const struct kv_row *removed = kv_row_at(table, row);
    table->log.parts[removed->part].rows -= removed->part && !table->spill;
    table->row_bytes -= kv_record_size(removed);
    if (table->leaves)
        kv_order_remove(table, row);
    kv_index_remove(table, kv_index_slot(table, row));
    if (table->places)
        remove_place(table, row);
    kv_free_row(table, row);
    table->count--;
    table->generation++;
}

/* ---- undo ------------------------------------------------------------------------------------ */

/* Mark a row as dirty. Call it after the change. */
static void note_change(struct kv_table *table, block_ref ref)
{
    struct kv_row *row = kv_row_at(table, ref);
    /* A key that changes twice is counted twice, so dirty_bytes is an upper bound. */
    table->store.dirty_bytes += kv_record_size(row);
    table->generation++;
    if (table->gap.exists)
        kv_gap_note_row(table, row);
    if (row->dirty)
        return;
    row->dirty = 1;
    mem_grow(table->dirty, &table->dirty_capacity, table->dirty_count + 1);
    table->dirty[table->dirty_count++] = ref;
}

/* Undo note_change, before the change itself is undone. Later changes are undone already, so a row
 * that changed for the first time is the last one in `dirty`. */
static void undo_note(struct kv_table *table, const struct kv_row *row, bool was_dirty)
{
    table->store.dirty_bytes -= kv_record_size(row);
    table->generation++;
    table->dirty_count -= !was_dirty;
}

static void undo_add(struct undo_entry *undo)
{
    struct kv_table *table = undo->object;
    block_ref row = (block_ref)undo->a.number;
    undo_note(table, kv_row_at(table, row), false);
    kv_remove_row(table, row);
}

static void undo_overwrite(struct undo_entry *undo)
{
    struct kv_table *table = undo->object;
    struct kv_row *row = kv_row_at(table, (block_ref)undo->a.number), before;
    size_t at = (size_t)undo->b.number;
    memcpy(&before, table->before.data + at, sizeof(before));
    before.successor = row->successor; /* `place` and `part` have not changed */
    undo_note(table, row, before.dirty);
    table->row_bytes -= kv_record_size(row);
    memcpy(row, table->before.data + at, table->before.len - at);
    *row = before;
    table->row_bytes += kv_record_size(row);
    table->before.len = at;
    kv_gap_note_row(table, row);
}

/* Redirect all references from block `from` to block `to`. */
static void move_row(struct kv_table *table, struct kv_slot *slot, block_ref from, block_ref to)
{
    struct kv_row *old = kv_row_at(table, from), *row = kv_row_at(table, to);
    table->row_bytes += kv_record_size(row) - kv_record_size(old);
    row->successor = old->successor; /* copies `place` and `part` */
    row->replaced = 0;
    slot->row = to;
    if (table->places)
        table->places[row->place].row = to;
    if (table->leaves)
        kv_order_replace(table, from, to);
}

static void undo_replace(struct undo_entry *undo)
{
    struct kv_table *table = undo->object;
    block_ref old = (block_ref)undo->a.number, row = (block_ref)undo->b.number;
    undo_note(table, kv_row_at(table, row), kv_row_at(table, old)->dirty);
    move_row(table, kv_index_slot(table, row), row, old);
    kv_free_row(table, row);
    kv_gap_note_row(table, kv_row_at(table, old));
}

static void discard_replace(struct undo_entry *undo)
{
    kv_free_row(undo->object, (block_ref)undo->a.number);
}

static const struct undo_kind add_kind = { undo_add, NULL };
static const struct undo_kind overwrite_kind = { undo_overwrite, NULL };
static const struct undo_kind replace_kind = { undo_replace, discard_replace };

static void log_undo(
    struct kv_table *table, const struct undo_kind *kind, block_ref row, size_t second)
{
    undo_log_add(table->store.undo_log, kind, table, (union undo_value){ .number = row },
        (union undo_value){ .number = (int64_t)second });
}

/* ---- changes --------------------------------------------------------------------------------- */

void kv_overwrite(struct kv_table *table, block_ref ref, const struct store_row *with)
{
    struct kv_row *row = kv_row_at(table, ref);
    row->time = with->time;
    row->deleted = 0;
    if (with->value.len)
        memmove(row->data + kv_row_home_size(row), with->value.data, with->value.len);
    memcpy(row->data, &with->home, kv_row_home_size(row));
    if (table->ttl_ms)
        kv_note_time(table, ref, with->time);
}

void kv_replace_row(struct kv_table *table, struct kv_slot *slot, block_ref by)
{
    struct kv_row *old = kv_row_at(table, slot->row);
    kv_row_at(table, by)->dirty = old->dirty;
    move_row(table, slot, slot->row, by);
    old->replaced = 1;
    old->successor = by;
}

/* Keep the first `size` bytes of a row for an undo. */
static void keep_content(struct kv_table *table, block_ref row, size_t size)
{
    log_undo(table, &overwrite_kind, row, table->before.len);
    out_bytes(&table->before, kv_row_at(table, row), size);
}

static void delete_row(struct kv_table *table, block_ref ref, int64_t time)
{
    struct kv_row *row = kv_row_at(table, ref);
    keep_content(table, ref, sizeof(*row));
    table->row_bytes -= row->value_len;
    row->deleted = 1;
    row->time = time;
    note_change(table, ref);
}

static void add_row(
    struct kv_table *table, struct kv_slot *at, uint32_t hash, const struct store_row *row)
{
    block_ref added = kv_write_row(table, row);
    kv_add_row(table, at, hash, added);
    log_undo(table, &add_kind, added, 0);
    note_change(table, added);
}

static void change_row(struct kv_table *table, struct kv_slot *slot, const struct store_row *with)
{
    block_ref ref = slot->row;
    struct kv_row *row = kv_row_at(table, ref);
    if (kv_has_size(row, with)) {
        keep_content(table, ref, sizeof(*row) + kv_row_home_size(row) + row->value_len);
        table->row_bytes += row->deleted ? row->value_len : 0;
        kv_overwrite(table, ref, with);
    } else {
        kv_replace_row(table, slot, kv_write_row(table, with));
        log_undo(table, &replace_kind, ref, slot->row);
    }
    note_change(table, slot->row);
}

struct bytes kv_table_find(struct kv_table *table, struct bytes key, struct kv_slot **ret)
{
    *ret = NULL;
    bool exists = key.data && find(table, key, kv_hash(key), ret);
    return exists ? value_at(table, (*ret)->row, 0) : (struct bytes){ NULL, 0 };
}

void kv_table_change(struct kv_table *table, struct kv_slot *slot, const struct store_row *row)
{
    change_row(table, slot, row);
}

int kv_table_put(struct kv_table *table, const struct store_row *row)
{
    struct kv_slot *slot;
    if (!kv_row_is_valid(row))
        return -EINVAL;
    uint32_t hash = kv_hash(row->key);
    /* A new value need not know the old one on disk. */
    if (!(row->value.data ? find_in_memory(table, row->key, hash, &slot)
                          : find(table, row->key, hash, &slot))) {
        if (row->value.data)
            add_row(table, slot, hash, row);
    } else if (row->value.data) {
        change_row(table, slot, row);
    } else if (!kv_row_at(table, slot->row)->deleted) {
        delete_row(table, slot->row, row->time);
    }
    return 0;
}

int kv_table_add(
    struct kv_table *table, const struct store_row *at, int64_t delta, int64_t now, int64_t *ret)
{
    uint8_t value[sizeof(int64_t)] = { 0 };
    struct store_row row = { at->key, bytes_of(value, sizeof(value)), at->time, at->home };
    struct kv_slot *slot;
    if (!kv_row_is_valid(&row))
        return -EINVAL;
    uint32_t hash = kv_hash(row.key);
    bool exists = find(table, row.key, hash, &slot);
    struct bytes was = exists ? value_at(table, slot->row, now) : (struct bytes){ NULL, 0 };
    int64_t count = was.len == sizeof(value) ? (int64_t)be_get64(was.data) : 0;
    if (__builtin_add_overflow(count, delta, ret))
        return -ERANGE;
    be_put64(value, (uint64_t)*ret);
    if (exists)
        change_row(table, slot, &row);
    else
        add_row(table, slot, hash, &row);
    return 0;
}

/* ---- the table ------------------------------------------------------------------------------- */

static const struct store_ops store_ops;

void kv_table_init(struct kv_table *table, struct undo_log *undo_log)
{
    *table = (struct kv_table){ .store = { .ops = &store_ops, .undo_log = undo_log },
        .log = KV_LOG_NEW };
}

void kv_table_done(struct kv_table *table)
{
    kv_index_done(table);
    kv_order_done(table);
    blocks_done(&table->rows);
    out_done(&table->before);
    mem_free(table->places);
    mem_free(table->dirty);
    mem_free(table->ages);
    mem_free(table->log.again);
    spill_close(table->spill);
    out_done(&table->gap.low);
    out_done(&table->gap.high);
    *table = (struct kv_table){ 0 };
}

struct bytes kv_table_get(struct kv_table *table, struct bytes key, int64_t now)
{
    struct kv_slot *slot;
    if (!key.data)
        return (struct bytes){ NULL, 0 };
    uint32_t hash = kv_hash(key);
    block_ref row = kv_find_restoring(table, key, hash);
    if (!row && kv_index_find(table, key, hash, &slot))
        row = slot->row;
    if (!row && table->spill && find(table, key, hash, &slot))
        row = slot->row;
    return row ? value_at(table, row, now) : (struct bytes){ NULL, 0 };
}

static struct kv_table *table_of(struct state_store *store)
{
    return container_of(store, struct kv_table, store);
}

static void ops_destroy(struct state_store *store)
{
    kv_table_done(table_of(store));
    mem_free(store);
}

static void ops_each_change(struct state_store *store, store_row_fn *each, void *context)
{
    kv_table_each_change(table_of(store), each, context);
}

static void ops_clear_changes(struct state_store *store)
{
    kv_table_clear_changes(table_of(store));
}

static int ops_restore(struct state_store *store, const struct store_row *row, int64_t offset)
{
    return kv_restore(table_of(store), row, offset);
}

static int64_t ops_changelog_start(const struct state_store *store)
{
    return kv_table_changelog_start(container_of_const(store, struct kv_table, store));
}

static void ops_expire(struct state_store *store, int64_t time)
{
    kv_table_expire(table_of(store), time);
}

static void ops_prefetch(const struct state_store *store, const struct bytes *keys, size_t count)
{
    kv_table_prefetch(container_of_const(store, struct kv_table, store), keys, count);
}

static const struct store_ops store_ops = {
    .destroy = ops_destroy,
    .each_change = ops_each_change,
    .clear_changes = ops_clear_changes,
    .restore = ops_restore,
    .changelog_start = ops_changelog_start,
    .expire = ops_expire,
    .read = kv_read_rows,
    .prefetch = ops_prefetch,
    .attach = kv_spill_attach,
    .flush = kv_spill_flush,
    .evict = kv_spill_evict,
};

struct kv_table *kv_table_create(int64_t ttl_ms, struct undo_log *undo_log)
{
    struct kv_table *table = mem_alloc(sizeof(*table));
    kv_table_init(table, undo_log);
    table->ttl_ms = ttl_ms;
    return table;
}
