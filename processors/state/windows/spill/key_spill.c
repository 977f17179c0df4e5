/*
 * Moves keys between memory and a map on disk. See key_spill.h.
 *
 *     a row           u64 flush | u64 home | i64 time | i64 start | u8 flags | content
 *     the meta data   u64 flushes | u64 rows | the store's own
 */
#include "processors/state/windows/spill/key_spill.h"

#include "processors/state/windows/spill/ordered.h"
#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"

enum { FLAG_OPEN = 1, FLAG_UNREPORTED = 2 };
enum {
    TAKE_KEYS = 256,          /* a queue gives this many keys at a time, */
    TAKE_BYTES = 64 << 10,    /* or about this many bytes */
    COPY_BYTES_MAX = 512,     /* queues have copies of rows up to this size, which saves a lookup */
    EXPIRE_KEYS_MIN = 100000, /* a flush deletes this many expired keys, plus two for each that
 * the last one wrote */
};

/* ---- the format ------------------------------------------------------------------------------ */

static struct bytes entry_key(
    struct key_spill *spill, uint8_t tag, int64_t time, int64_t start, struct bytes key)
{
    ordered_begin(&spill->key, tag, time);
    if (tag == KEYS_CLOSING)
        ordered_put(&spill->key, start);
    out_bytes(&spill->key, key.data, key.len);
    return ordered_bytes(&spill->key);
}

struct bytes key_spill_row_key(struct key_spill *spill, struct bytes key)
{
    return entry_key(spill, KEYS_ROWS, key_spill_order(key), 0, key);
}

static size_t prefix_size(uint8_t tag)
{
    return 1 + (size_t)ORDERED_SIZE * (tag == KEYS_CLOSING ? 2 : 1);
}

bool key_spill_read_row(
    struct key_spill *spill, struct bytes key, struct bytes row, struct spilled_key *ret)
{
    if (!row.data)
        return false;
    struct cursor from = cursor_of(row);
    uint64_t flush = cursor_u64(&from);
    *ret = (struct spilled_key){ .key = key, .home = cursor_u64(&from) };
    ret->times.time = cursor_i64(&from);
    ret->times.start = cursor_i64(&from);
    uint8_t flags = cursor_u8(&from);
    ret->times.open = flags & FLAG_OPEN;
    ret->times.unreported = flags & FLAG_UNREPORTED;
    ret->report = flush <= spill->marked      ? REPORT_ALL
                  : flush <= spill->restarted ? REPORT_NONE
                                              : REPORT_AS_STORED;
    if (from.bad) {
        disk_map_fail(spill->map);
        return false;
    }
    ordered_copy(&spill->value, cursor_rest(&from));
    ret->content = ordered_bytes(&spill->value);
    return true;
}

/* ---- queues ---------------------------------------------------------------------------------- */

/* Move a queue to the start of its order, or past its end. */
static void queue_reset(struct spill_queue *queue, bool at_end)
{
    queue->from.len = 0;
    out_u8(&queue->from, (uint8_t)(queue->tag + at_end));
    queue->known = false;
}

static struct disk_cursor *queue_open(
    const struct key_spill *spill, const struct spill_queue *queue)
{
    const uint8_t after = (uint8_t)(queue->tag + 1);
    const struct disk_range range = { ordered_bytes(&queue->from), bytes_of(&after, 1) };
    return queue->from.data[0] == after ? NULL : disk_cursor_open(spill->map, range, false);
}

/* Move a queue to the next entry of its cursor, and return the entry's own key. Its data is NULL at
 * the end. */
static struct bytes queue_next(const struct key_spill *spill, struct spill_queue *queue,
    struct disk_cursor *cursor, struct bytes *ret_value)
{
    struct bytes key;
    size_t prefix = prefix_size(queue->tag);
    bool found = cursor && disk_cursor_next(cursor, &key, ret_value);
    if (found && key.len >= prefix) {
        ordered_copy(&queue->from, key);
        queue->known = true;
        queue->first = ordered_get(key.data + 1);
        return bytes_of(key.data + prefix, key.len - prefix);
    }
    if (found)
        disk_map_fail(spill->map);
    queue_reset(queue, true);
    queue->known = true;
    queue->first = INT64_MAX;
    return bytes_of(NULL, 0);
}

static bool queue_is_empty(const struct key_spill *spill, struct spill_queue *queue)
{
    if (!queue->known) {
        struct bytes value;
        struct disk_cursor *cursor = queue_open(spill, queue);
        (void)queue_next(spill, queue, cursor, &value);
        disk_cursor_close(cursor);
    }
    return queue->from.data[0] != queue->tag;
}

static void discard_move(struct undo_entry *undo)
{
    mem_free(undo->a.pointer);
}

static void undo_move(struct undo_entry *undo)
{
    struct spill_queue *queue = undo->object;
    ordered_copy(&queue->from, bytes_of(undo->a.pointer, (size_t)undo->b.number));
    queue->known = false;
    discard_move(undo);
}

static const struct undo_kind move_kind = { undo_move, discard_move };

/* Arrange for an undo to move a queue back to where it is now. */
static void queue_keep(const struct key_spill *spill, struct spill_queue *queue)
{
    void *from = memcpy(mem_alloc(queue->from.len), queue->from.data, queue->from.len);
    undo_log_add(spill->store->store.undo_log, &move_kind, queue,
        (union undo_value){ .pointer = from },
        (union undo_value){ .number = (int64_t)queue->from.len });
}

/* ---- taking keys ----------------------------------------------------------------------------- */

bool key_spill_is_taken(const struct key_spill *spill, struct bytes key)
{
    return slice_find(spill->taken, key, XXH3_64bits(key.data, key.len), 0) >= 0;
}

static void undo_take(struct undo_entry *undo)
{
    slice_remove_last(undo->object);
}

static const struct undo_kind take_kind = { undo_take, NULL };

/* Add a key to `taken`, unless it is there. */
static struct taken_row *get_taken(struct key_spill *spill, const struct spilled_key *key)
{
    bool created;
    uint32_t slot = slice_get_entry(
        spill->taken, key->key, XXH3_64bits(key->key.data, key->key.len), 0, &created);
    mem_grow(spill->taken_rows, &spill->taken_capacity, spill->taken->count);
    if (created)
        spill->taken_rows[slot] = (struct taken_row){ 0 };
    slice_set_home(spill->taken, slot, key->home);
    return &spill->taken_rows[slot];
}

static uint64_t hash_row(const struct spilled_key *key)
{
    const struct key_times *times = &key->times;
    const uint64_t fields[] = { key->home, (uint64_t)times->time, (uint64_t)times->start,
        times->open, times->unreported };
    return XXH3_64bits_withSeed(
               key->content.data, key->content.len, XXH3_64bits(fields, sizeof(fields))) |
           1;
}

static void take(struct key_spill *spill, const struct spilled_key *row, bool restoring)
{
    *get_taken(spill, row) = (struct taken_row){ .times = row->times,
        .hash = row->report == REPORT_AS_STORED ? hash_row(row) : 0,
        .exists = true };
    if (spill->ops->logs_loads && restoring)
        return;
    if (spill->ops->logs_loads)
        undo_log_add(spill->store->store.undo_log, &take_kind, spill->taken,
            (union undo_value){ 0 }, (union undo_value){ 0 });
    if (!spill->ops->load(spill->store, row))
        disk_map_fail(spill->map);
}

bool key_spill_take(struct key_spill *spill, struct bytes key, bool restoring)
{
    struct spilled_key row;
    if (!spill->rows || key_spill_is_taken(spill, key) ||
        !key_spill_read_row(
            spill, key, disk_map_get(spill->map, key_spill_row_key(spill, key)), &row))
        return false;
    take(spill, &row, restoring);
    return true;
}

/* What to take from a queue. */
struct taking {
    int64_t until; /* the latest time */
    size_t keys, bytes;
    spilled_key_fn *each; /* gets each key; may be NULL */
    void *context;
};

/* Take the key of an entry of a queue. Returns the size of its row. */
static size_t take_entry(
    struct key_spill *spill, const struct spill_queue *queue, struct bytes key, struct bytes value)
{
    struct spilled_key row;
    if (key_spill_is_taken(spill, key))
        return key.len + value.len;
    if (!value.len)
        value = disk_map_get(spill->map, key_spill_row_key(spill, key));
    if (!key_spill_read_row(spill, key, value, &row))
        disk_map_fail(spill->map);
    else if (queue != &spill->marking || row.report == REPORT_ALL)
        take(spill, &row, false);
    return key.len + value.len;
}

static void take_next(struct key_spill *spill, struct spill_queue *queue, struct taking taking)
{
    struct bytes key, value;
    queue_keep(spill, queue);
    struct disk_cursor *cursor = queue_open(spill, queue);
    for (size_t bytes = 0; (key = queue_next(spill, queue, cursor, &value)).data; taking.keys--) {
        bool later = queue->first > taking.until && !key_spill_is_taken(spill, key);
        if (later || !taking.keys || bytes >= taking.bytes)
            break;
        bytes += take_entry(spill, queue, key, value);
        if (taking.each)
            taking.each(taking.context, &(struct spilled_key){ .key = key });
    }
    disk_cursor_close(cursor);
}

/* Take some keys, if one may have a window that is due and comes before `first`, which is the first
 * due window in memory or NULL. Returns false if there is none. */
static bool take_due(struct key_spill *spill, int64_t watermark, const struct key_window *first)
{
    struct spill_queue *queue = &spill->closing;
    if (queue_is_empty(spill, queue))
        return false;
    size_t prefix = prefix_size(KEYS_CLOSING);
    bool outdated =
        key_spill_is_taken(spill, bytes_of(queue->from.data + prefix, queue->from.len - prefix));
    if (!outdated && queue->first > watermark)
        return false;
    if (!outdated && first &&
        bytes_compare(entry_key(spill, KEYS_CLOSING, first->closes, first->start, first->key),
            ordered_bytes(&queue->from)) < 0)
        return false;
    take_next(spill, queue, (struct taking){ watermark, TAKE_KEYS, TAKE_BYTES });
    return true;
}

bool key_spill_find_due(
    struct key_spill *spill, struct key_queue *memory, int64_t watermark, struct key_window *ret)
{
    bool found = key_queue_due(memory, watermark, ret);
    while (spill && take_due(spill, watermark, found ? ret : NULL))
        found = key_queue_due(memory, watermark, ret);
    return found;
}

bool key_spill_take_unreported(struct key_spill *spill, struct row_queue *memory)
{
    if (!spill)
        return false;
    const struct due_item *item = row_queue_first(memory);
    int64_t first = item ? item->at : INT64_MAX;
    struct spill_queue *const queues[] = { &spill->unreported, &spill->marking };
    bool taken = false;
    for (size_t i = 0; i < ARRAY_COUNT(queues); i++) {
        if (queue_is_empty(spill, queues[i]) || queues[i]->first > first)
            continue;
        take_next(spill, queues[i], (struct taking){ INT64_MAX, TAKE_KEYS, TAKE_BYTES });
        taken = true;
    }
    return taken;
}

int64_t key_spill_next_due(struct key_spill *spill, struct key_queue *memory, int64_t until)
{
    int64_t next = key_queue_next(memory, until);
    if (!spill || queue_is_empty(spill, &spill->closing))
        return next;
    return spill->closing.first < next ? spill->closing.first : next;
}

bool key_spill_has_unreported(struct key_spill *spill)
{
    return spill &&
           !(queue_is_empty(spill, &spill->unreported) && queue_is_empty(spill, &spill->marking));
}

void key_spill_mark_unreported(struct key_spill *spill)
{
    spill->marked = spill->flushes;
    for (size_t i = 0; i < spill->taken->count; i++)
        spill->taken_rows[i].hash = 0;
    queue_reset(&spill->marking, false);
}

void key_spill_begin_rewrite(struct key_spill *spill)
{
    queue_keep(spill, &spill->rewriting);
    queue_reset(&spill->rewriting, false);
}

bool key_spill_rewrite(struct key_spill *spill, size_t bytes, spilled_key_fn *each, void *context)
{
    take_next(
        spill, &spill->rewriting, (struct taking){ INT64_MAX, SIZE_MAX, bytes, each, context });
    return queue_is_empty(spill, &spill->rewriting);
}

/* ---- flushing -------------------------------------------------------------------------------- */

static struct bytes time_key(
    struct key_spill *spill, struct bytes key, const struct key_times *times)
{
    return entry_key(
        spill, times->open ? KEYS_CLOSING : KEYS_EXPIRING, times->time, times->start, key);
}

static struct bytes unreported_key(struct key_spill *spill, struct bytes key)
{
    return entry_key(spill, KEYS_UNREPORTED, key_spill_order(key), 0, key);
}

/* Delete the entries of a key in the queues. */
static void delete_entries(struct key_spill *spill, struct bytes key, const struct key_times *times)
{
    disk_map_delete(spill->map, time_key(spill, key, times));
    if (times->unreported)
        disk_map_delete(spill->map, unreported_key(spill, key));
    spill->rows--;
}

/* Delete the taken keys that the flush has not found in memory. */
static void delete_gone(struct key_spill *spill)
{
    for (size_t i = 0; i < spill->taken->count; i++) {
        struct taken_row *row = &spill->taken_rows[i];
        struct bytes key = slice_key(spill->taken, &spill->taken->entries[i]);
        if (row->exists && !row->visited) {
            disk_map_delete(spill->map, key_spill_row_key(spill, key));
            delete_entries(spill, key, &row->times);
        }
        row->exists = row->visited;
        row->visited = false;
    }
}

/* Delete up to `count` keys that have expired. */
static void delete_expired(struct key_spill *spill, uint64_t count)
{
    struct spill_queue *queue = &spill->expiring;
    struct disk_cursor *cursor = queue_open(spill, queue);
    struct bytes key, value;
    while ((key = queue_next(spill, queue, cursor, &value)).data && count > 0 &&
           queue->first <= spill->store->closed_end) {
        if (key_spill_is_taken(spill, key))
            continue;
        disk_map_delete(spill->map, ordered_bytes(&queue->from));
        disk_map_delete(spill->map, key_spill_row_key(spill, key));
        spill->rows--;
        count--;
    }
    disk_cursor_close(cursor);
}

static void put_key(void *context, const struct spilled_key *key)
{
    struct key_spill *spill = context;
    const struct key_times *times = &key->times;
    struct out *row = &spill->value;
    row->len = 0;
    out_u64(row, spill->flushes);
    out_u64(row, key->home);
    out_u64(row, (uint64_t)times->time);
    out_u64(row, (uint64_t)times->start);
    out_u8(
        row, (uint8_t)((times->open ? FLAG_OPEN : 0) | (times->unreported ? FLAG_UNREPORTED : 0)));
    out_bytes(row, key->content.data, key->content.len);
    disk_map_put(spill->map, key_spill_row_key(spill, key->key), ordered_bytes(row));
    struct bytes copy = row->len <= COPY_BYTES_MAX ? ordered_bytes(row) : bytes_text("");
    disk_map_put(spill->map, time_key(spill, key->key, times), times->open ? copy : bytes_text(""));
    if (times->unreported)
        disk_map_put(spill->map, unreported_key(spill, key->key), copy);
    spill->rows++;
    spill->last_written++;
}

static void put_if_changed(void *context, const struct spilled_key *key)
{
    struct key_spill *spill = context;
    struct taken_row *row = get_taken(spill, key);
    uint64_t hash = hash_row(key);
    if (!row->exists || row->hash != hash) {
        if (row->exists)
            delete_entries(spill, key->key, &row->times);
        put_key(spill, key);
    }
    *row = (struct taken_row){ .times = key->times, .hash = hash, .exists = true, .visited = true };
}

bool key_spill_flush(struct key_spill *spill, struct bytes meta)
{
    static const uint8_t unreported[] = { KEYS_UNREPORTED, KEYS_UNREPORTED + 1 };
    if (spill->restarted && spill->flushes == spill->restarted)
        disk_map_delete_range(spill->map,
            (struct disk_range){ bytes_of(&unreported[0], 1), bytes_of(&unreported[1], 1) });
    bool is_new = spill->flushes++ == 0;
    delete_expired(spill, EXPIRE_KEYS_MIN + 2 * spill->last_written);
    spill->last_written = 0;
    spill->ops->each(spill->store, is_new ? put_key : put_if_changed, spill);
    delete_gone(spill);
    struct spill_queue *const queues[] = { &spill->closing, &spill->expiring, &spill->unreported,
        &spill->marking, &spill->rewriting };
    for (size_t i = 0; i < ARRAY_COUNT(queues); i++) {
        queues[i]->known = false;
        if (is_new && queues[i]->tag != KEYS_ROWS)
            queue_reset(queues[i], false);
    }
    spill->value.len = 0;
    out_u64(&spill->value, spill->flushes);
    out_u64(&spill->value, spill->rows);
    out_bytes(&spill->value, meta.data, meta.len);
    disk_map_set_meta(spill->map, ordered_bytes(&spill->value));
    return is_new;
}

/* ---- evicting -------------------------------------------------------------------------------- */

/* Make sure that a queue has not passed an entry. */
static void queue_include(struct spill_queue *queue, struct bytes key)
{
    if (bytes_compare(key, ordered_bytes(&queue->from)) < 0)
        ordered_copy(&queue->from, key);
    queue->known = false;
}

/* Forget what depends on the keys in memory. */
static void forget_memory(struct key_spill *spill)
{
    slice_clear(spill->taken);
    mem_free(spill->taken_rows);
    mem_free(spill->sorted);
    out_done(&spill->listed);
    spill->taken_rows = NULL;
    spill->sorted = NULL;
    spill->taken_capacity = 0;
}

bool key_spill_evict(struct key_spill *spill)
{
    uint64_t others = spill->rows;
    for (size_t i = 0; i < spill->taken->count; i++) {
        const struct taken_row *row = &spill->taken_rows[i];
        struct bytes key = slice_key(spill->taken, &spill->taken->entries[i]);
        if (!row->exists)
            continue;
        queue_include(row->times.open ? &spill->closing : &spill->expiring,
            time_key(spill, key, &row->times));
        if (row->times.unreported)
            queue_include(&spill->unreported, unreported_key(spill, key));
        others--;
    }
    forget_memory(spill);
    return others > 0;
}

/* ---- create and destroy ---------------------------------------------------------------------- */

static void queue_init(struct spill_queue *queue, uint8_t tag, bool at_end)
{
    queue->tag = tag;
    queue_reset(queue, at_end);
}

struct key_spill *key_spill_create(struct window_store *store, const struct key_spill_ops *ops,
    struct disk_map *map, struct bytes *ret_meta)
{
    struct bytes meta = disk_map_meta(map);
    struct cursor from = cursor_of(meta);
    uint64_t flushes = meta.data ? cursor_u64(&from) : 0, rows = meta.data ? cursor_u64(&from) : 0;
    if (meta.data && from.bad)
        return NULL;
    *ret_meta = meta.data ? cursor_rest(&from) : meta;
    struct key_spill *spill = mem_zalloc(1, sizeof(*spill));
    spill->store = store;
    spill->ops = ops;
    spill->map = map;
    spill->flushes = flushes;
    spill->rows = rows;
    /* Unless the changelog has the reports, they may have been made since the flush. */
    spill->restarted = ops->logs_loads ? 0 : flushes;
    spill->taken = slice_create(0, false, false);
    queue_init(&spill->closing, KEYS_CLOSING, !rows);
    queue_init(&spill->expiring, KEYS_EXPIRING, !rows);
    queue_init(&spill->unreported, KEYS_UNREPORTED, !rows || spill->restarted);
    queue_init(&spill->marking, KEYS_ROWS, true);
    queue_init(&spill->rewriting, KEYS_ROWS, true);
    return spill;
}

void key_spill_destroy(struct key_spill *spill)
{
    if (!spill)
        return;
    forget_memory(spill);
    slice_destroy(spill->taken);
    struct out *const buffers[] = { &spill->closing.from, &spill->expiring.from,
        &spill->unreported.from, &spill->marking.from, &spill->rewriting.from, &spill->key,
        &spill->value };
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++)
        out_done(buffers[i]);
    bookmarks_done(&spill->bookmarks);
    mem_free(spill);
}

size_t key_spill_bytes(const struct key_spill *spill)
{
    return spill ? slice_bytes(spill->taken) + spill->taken_capacity * sizeof(struct taken_row) : 0;
}
