/*
 * store.c - see store.h.
 *
 * The entries in memory are sorted or hashed only when a cursor needs that. Once a store has
 * spilled, they are a write buffer, which goes into the B-tree in the order of the keys.
 */
#include "processors/sql/adhoc/operators/store.h"

#include <stdlib.h>
#include <xxhash.h>

#include "protocol/base/mem.h"

enum {
    ENTRY_OVERHEAD = 48, /* an entry's padding, and its share of `entries` and `slots` */
    KEPT_MAX = 16 << 10, /* an emptied store keeps its memory if its entries took no more */
    SLOTS_MIN = 16,
};

struct entry {
    struct entry *same; /* the next one with this key; after the newest comes the oldest */
    uint64_t number;
    size_t row_len;
    uint32_t key_len, hash;
    uint8_t data[]; /* the key, then the row */
};

struct row_store {
    struct executor *executor;
    uint64_t count, size;
    uint64_t table; /* in the temporary file; 0: none */
    struct sql_scratch memory;
    size_t taken; /* counted in the query's memory */
    struct entry **entries;
    size_t entry_count, entry_capacity;
    bool unsorted;
    struct entry **slots; /* the newest entry of each key; NULL until the first row_cursor_find */
    size_t slot_count, key_count;
    struct row_cursor *probe; /* for row_store_add_new */
};

struct row_cursor {
    struct executor *executor;
    struct row_store *store;
    enum { CURSOR_ENDED, CURSOR_CHAIN, CURSOR_RANGE, CURSOR_FILE } state;
    const struct entry *next, *last; /* CURSOR_CHAIN */
    size_t at, end;                  /* CURSOR_RANGE */
    struct spill_cursor file;        /* CURSOR_FILE */
    uint64_t table;                  /* in which row_cursor_at has found `row`; or 0 */
    struct out key;
    struct stored_row row;
};

static struct bytes key_of(const struct entry *entry)
{
    return bytes_of(entry->data, entry->key_len);
}

static struct stored_row row_of(const struct entry *entry)
{
    return (struct stored_row){ key_of(entry),
        bytes_of(entry->data + entry->key_len, entry->row_len), entry->number };
}

/* ---- order ----------------------------------------------------------------------------------- */

static int compare_entries(const void *a, const void *b)
{
    const struct entry *x = *(struct entry *const *)a, *y = *(struct entry *const *)b;
    int order = bytes_compare(key_of(x), key_of(y));
    return order ? order : (x->number > y->number) - (x->number < y->number);
}

static void sort_entries(struct row_store *store)
{
    if (store->unsorted)
        qsort(store->entries, store->entry_count, sizeof(*store->entries), compare_entries);
    store->unsorted = false;
}

/* Return the index of the first sorted entry whose key is not less than `key`. */
static size_t lower_bound(const struct row_store *store, struct bytes key)
{
    size_t low = 0, high = store->entry_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(key_of(store->entries[middle]), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* ---- hashes ---------------------------------------------------------------------------------- */

static uint32_t hash_of(struct bytes key)
{
    return (uint32_t)XXH3_64bits(key.data, key.len);
}

static struct entry **slot_of(const struct row_store *store, struct bytes key, uint32_t hash)
{
    size_t mask = store->slot_count - 1, at = hash & mask;
    while (store->slots[at] &&
           (store->slots[at]->hash != hash || !bytes_equal(key_of(store->slots[at]), key)))
        at = (at + 1) & mask;
    return &store->slots[at];
}

static void link_entry(struct row_store *store, struct entry *entry)
{
    entry->hash = hash_of(key_of(entry));
    struct entry **slot = slot_of(store, key_of(entry), entry->hash), *newest = *slot;
    entry->same = newest ? newest->same : entry;
    if (newest)
        newest->same = entry;
    store->key_count += !newest;
    *slot = entry;
}

static void hash_entries(struct row_store *store)
{
    mem_free(store->slots);
    for (store->slot_count = SLOTS_MIN; store->slot_count < 2 * store->entry_count;)
        store->slot_count *= 2;
    store->slots = mem_zalloc(store->slot_count, sizeof(*store->slots));
    store->key_count = 0;
    for (size_t i = 0; i < store->entry_count; i++)
        link_entry(store, store->entries[i]);
}

/* ---- stores ---------------------------------------------------------------------------------- */

static void store_done(void *object)
{
    struct row_store *store = object;
    sql_scratch_done(&store->memory);
    mem_free(store->entries);
    mem_free(store->slots);
}

struct row_store *row_store_new(struct executor *executor)
{
    struct row_store *store = executor_own(executor, sizeof(*store), store_done);
    store->executor = executor;
    return store;
}

static void drop_entries(struct row_store *store)
{
    sql_scratch_reset(&store->memory);
    if (store->taken > KEPT_MAX) {
        sql_scratch_done(&store->memory);
        mem_free(store->entries);
        store->entries = NULL;
        store->entry_capacity = 0;
    }
    mem_free(store->slots);
    store->slots = NULL;
    atomic_fetch_sub(&store->executor->run->memory, store->taken);
    store->taken = store->entry_count = 0;
    store->unsorted = false;
}

/* Move the entries to the temporary file. */
static void flush(struct row_store *store)
{
    if (!store->table)
        store->table = spill_create(store->executor);
    sort_entries(store);
    for (size_t i = 0; i < store->entry_count && executor_continues(store->executor); i++) {
        struct stored_row row = row_of(store->entries[i]);
        spill_add(store->executor, store->table, &row);
    }
    drop_entries(store);
}

void row_store_add(struct row_store *store, struct bytes key, struct bytes row)
{
    if (key.len > UINT32_MAX) {
        executor_lacks_memory(store->executor, bytes_text("a row"));
        return;
    }
    size_t size = sizeof(struct entry) + key.len + row.len;
    struct entry *entry = sql_scratch_alloc(&store->memory, size);
    *entry = (struct entry){
        .number = store->count++, .row_len = row.len, .key_len = (uint32_t)key.len
    };
    memcpy(entry->data, bytes_or_empty(key).data, key.len);
    memcpy(entry->data + key.len, bytes_or_empty(row).data, row.len);
    if (store->entry_count && !store->unsorted)
        store->unsorted = bytes_compare(key_of(store->entries[store->entry_count - 1]), key) > 0;
    mem_grow(store->entries, &store->entry_capacity, store->entry_count + 1);
    store->entries[store->entry_count++] = entry;
    if (store->slots && 4 * store->key_count >= 3 * store->slot_count)
        hash_entries(store);
    else if (store->slots)
        link_entry(store, entry);
    size += ENTRY_OVERHEAD;
    store->size += size;
    store->taken += size;
    (void)sql_run_takes_memory(store->executor->run, size);
    if (executor_is_full(store->executor, store->taken))
        flush(store);
}

void row_store_append(struct row_store *store, struct bytes row)
{
    row_store_add(store, bytes_text(""), row);
}

bool row_store_add_new(struct row_store *store, struct bytes key)
{
    if (!store->probe)
        store->probe = row_cursor_new(store->executor);
    row_cursor_find(store->probe, store, key);
    if (row_cursor_next(store->probe))
        return false;
    row_store_add(store, key, bytes_text(""));
    return true;
}

void row_store_clear(struct row_store *store)
{
    drop_entries(store);
    if (store->table)
        spill_drop(store->executor, store->table);
    store->table = store->count = store->size = 0;
}

uint64_t row_store_count(const struct row_store *store)
{
    return store->count;
}

uint64_t row_store_size(const struct row_store *store)
{
    return store->size;
}

/* ---- cursors --------------------------------------------------------------------------------- */

static void cursor_done(void *object)
{
    struct row_cursor *cursor = object;
    spill_cursor_done(&cursor->file);
    out_done(&cursor->key);
}

struct row_cursor *row_cursor_new(struct executor *executor)
{
    struct row_cursor *cursor = executor_own(executor, sizeof(*cursor), cursor_done);
    cursor->executor = executor;
    return cursor;
}

static void seek_file(struct row_cursor *cursor, struct row_store *store,
    const struct stored_row *first, struct bytes end)
{
    if (store->entry_count)
        flush(store);
    cursor->state = CURSOR_FILE;
    cursor->table = 0;
    spill_seek(cursor->executor, &cursor->file, store->table, first, end);
}

void row_cursor_find(struct row_cursor *cursor, struct row_store *store, struct bytes key)
{
    if (store->table) {
        cursor->key.len = 0;
        out_bytes(&cursor->key, key.data, key.len);
        *out_add(&cursor->key, 1) = 0;
        row_cursor_seek(cursor, store, key, buffer_bytes(&cursor->key));
        return;
    }
    if (!store->slots)
        hash_entries(store);
    cursor->last = *slot_of(store, key, hash_of(key));
    cursor->next = cursor->last ? cursor->last->same : NULL;
    cursor->state = cursor->last ? CURSOR_CHAIN : CURSOR_ENDED;
}

void row_cursor_seek(
    struct row_cursor *cursor, struct row_store *store, struct bytes low, struct bytes end)
{
    if (store->table) {
        seek_file(cursor, store, &(struct stored_row){ .key = low }, end);
        return;
    }
    sort_entries(store);
    cursor->state = CURSOR_RANGE;
    cursor->store = store;
    cursor->at = low.len ? lower_bound(store, low) : 0;
    cursor->end = end.data ? lower_bound(store, end) : store->entry_count;
}

void row_cursor_scan(struct row_cursor *cursor, struct row_store *store)
{
    row_cursor_seek(cursor, store, bytes_text(""), bytes_of(NULL, 0));
}

const struct stored_row *row_cursor_next(struct row_cursor *cursor)
{
    if (!executor_continues(cursor->executor))
        return NULL;
    if (cursor->state == CURSOR_CHAIN) {
        cursor->row = row_of(cursor->next);
        cursor->state = cursor->next == cursor->last ? CURSOR_ENDED : CURSOR_CHAIN;
        cursor->next = cursor->next->same;
        return &cursor->row;
    }
    if (cursor->state == CURSOR_RANGE && cursor->at < cursor->end) {
        cursor->row = row_of(cursor->store->entries[cursor->at++]);
        return &cursor->row;
    }
    if (cursor->state == CURSOR_FILE && spill_next(cursor->executor, &cursor->file, &cursor->row))
        return &cursor->row;
    cursor->state = CURSOR_ENDED;
    return NULL;
}

const struct stored_row *row_cursor_at(
    struct row_cursor *cursor, struct row_store *list, uint64_t number)
{
    if (number >= list->count || !executor_continues(cursor->executor))
        return NULL;
    if (!list->table) {
        cursor->state = CURSOR_ENDED;
        cursor->row = row_of(list->entries[number]);
        return &cursor->row;
    }
    bool near = cursor->state == CURSOR_FILE && cursor->table == list->table && !list->entry_count;
    if (near && number == cursor->row.number)
        return &cursor->row;
    if (!near || number != cursor->row.number + 1)
        seek_file(cursor, list, &(struct stored_row){ .number = number }, bytes_of(NULL, 0));
    cursor->table = list->table;
    return row_cursor_next(cursor);
}
