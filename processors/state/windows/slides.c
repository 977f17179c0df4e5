/*
 * The store for sliding windows. See slides.h.
 *
 * The undo log has an entry for each new or changed point, and for each closed result. The queues,
 * slide_key.unreported and the dirty flags are not undone, because it is harmless if they cover too
 * much.
 */
#include "processors/state/windows/slides.h"

#include <errno.h>
#include <xxhash.h>

#include "processors/state/windows/spill/key_spill.h"
#include "protocol/base/mem.h"

enum { PARTS = 16 };

static struct slides *slides_of(struct window_store *store)
{
    return container_of(store, struct slides, base);
}

/* Return how long after the time of its record a result closes. */
static int64_t closing_delay(const struct slides *slides)
{
    return 1 + slides->base.spec.grace_ms;
}

/* ---- keys ------------------------------------------------------------------------------------ */

void slides_count_bytes(struct slides *slides, struct slide_key *key)
{
    size_t bytes = sizeof(*key) + key->key_len + slide_series_bytes(&key->series);
    slides->base.store.bytes += bytes - key->bytes;
    key->bytes = bytes;
}

struct slide_key *slides_add_key(struct slides *slides, struct bytes key)
{
    size_t before = slide_keys_bytes(&slides->keys);
    struct slide_key *added = slide_keys_add(&slides->keys, key, XXH3_64bits(key.data, key.len));
    slides->base.store.bytes += slide_keys_bytes(&slides->keys) - before;
    added->series.decl = slides->base.decl;
    added->owner = slides;
    added->closed = TASK_NO_TIME;
    added->first_dirty = added->unreported = INT64_MAX;
    return added;
}

struct slide_key *slides_get_key(struct slides *slides, struct bytes key)
{
    uint64_t hash = XXH3_64bits(key.data, key.len);
    struct slide_key *found = slide_keys_find(&slides->keys, key, hash);
    if (!found && slides->spill && key_spill_take(slides->spill, key, false))
        found = slide_keys_find(&slides->keys, key, hash);
    return found ? found : slides_add_key(slides, key);
}

void slides_drop_keys(struct slides *slides)
{
    const struct key_queue empty = { .store = slides->queue.store, .find = slides->queue.find };
    slide_keys_done(&slides->keys);
    key_queue_done(&slides->queue);
    row_queue_done(&slides->unreported);
    row_queue_done(&slides->expiring);
    slides->queue = empty;
    slides->rewrite.place = 0;
    slides->base.store.bytes = slides->spill_bytes = 0;
}

/* Return when the last point of a key is no longer needed. */
static int64_t expires(const struct slides *slides, const struct slide_key *key)
{
    const struct slide_series *series = &key->series;
    return series->count ? series->points[series->count - 1].time + slides->base.spec.size_ms : 0;
}

static void remove_expired(struct slides *slides)
{
    const struct due_item *first;
    while ((first = row_queue_first(&slides->expiring)) && first->at <= slides->needed_from) {
        struct slide_key *key = slide_keys_get(&slides->keys, first->row);
        row_queue_drop(&slides->expiring);
        if (key && expires(slides, key) > slides->needed_from) {
            row_queue_add(&slides->expiring, key->handle, expires(slides, key));
        } else if (key) {
            slides->base.store.bytes -= key->bytes;
            slide_keys_remove(&slides->keys, key);
        }
    }
}

static void begin_batch(struct slides *slides)
{
    if (slides->begun)
        return;
    slides->begun = true;
    slides->batch++;
    slides->needed_from = slides->base.closed_end;
    remove_expired(slides);
    slides_log_begin_batch(slides);
}

/* Prepare a key for a change. Obsolete points are removed only before the key's first change in a
 * write batch, because the undo log refers to points by their index. */
static void begin_change(const struct slides *slides, struct slide_key *key)
{
    struct slide_series *series = &key->series;
    bool full = series->count == series->capacity || series->delay_count;
    if (key->batch != slides->batch && full && slides->needed_from != WINDOWS_NONE_CLOSED)
        slide_trim(series, slides->base.spec.size_ms, slides->needed_from);
    key->batch = slides->batch;
}

/* ---- results of a key ------------------------------------------------------------------------ */

int64_t slides_open_from(const struct slides *slides, const struct slide_key *key)
{
    return key->closed >= slides->base.closed_end ? key->closed + 1 : slides->base.closed_end;
}

/* Find the first result of a key: see key_queue.h. */
static bool find_window(struct state_store *store, struct kv_handle handle, struct key_window *ret)
{
    struct slides *slides = container_of(store, struct slides, base.store);
    const struct slide_key *key = slide_keys_get(&slides->keys, handle);
    if (!key)
        return false;
    const struct slide_series *series = &key->series;
    size_t i = slide_find(series, slides_open_from(slides, key), 0);
    while (i < series->count && !slide_has_result(&series->points[i]))
        i++;
    if (i == series->count)
        return false;
    int64_t time = series->points[i].time;
    *ret = (struct key_window){ .closes = time + closing_delay(slides),
        .start = time - slides->base.spec.size_ms + 1,
        .key = slide_key_bytes(key),
        .handle = handle };
    return true;
}

void slides_queue_point(struct slides *slides, struct slide_key *key, size_t index)
{
    const struct slide_point *point = &key->series.points[index], *before = point - 1;
    int64_t from = slides_open_from(slides, key);
    if (key->series.count == 1)
        row_queue_add(&slides->expiring, key->handle, expires(slides, key));
    bool queued = index > 0 && slide_has_result(before) && before->time >= from;
    if (!queued && slide_has_result(point) && point->time >= from)
        row_queue_add(&slides->queue.closing, key->handle, point->time + closing_delay(slides));
}

/* ---- adding ---------------------------------------------------------------------------------- */

/* Return the time of the first result in which a record counts. */
static int64_t counts_from(const struct slides *slides, const struct window_add *add)
{
    int64_t from = add->time;
    if (add->old)
        return add->old->from;
    if (add->partition_time != TASK_NO_TIME &&
        add->partition_time - slides->base.spec.grace_ms > from)
        from = add->partition_time - slides->base.spec.grace_ms;
    return slides->base.closed_end > from ? slides->base.closed_end : from;
}

static void undo_insert(struct undo_entry *undo)
{
    struct slide_key *key = undo->object;
    struct slides *slides = key->owner;
    int64_t time = undo->a.number;
    size_t index = slide_find(&key->series, time, undo->b.number);
    const struct slide_point *point = &key->series.points[index];
    if (point->dirty)
        slides->base.store.dirty_bytes -= slides_record_size(key, point);
    slide_remove(&key->series, index);
    slides_unlog_point(slides, time);
    row_queue_add(&slides->expiring, key->handle, expires(slides, key));
    slides_count_bytes(slides, key);
}

static const struct undo_kind insert_kind = { undo_insert, NULL };

static void undo_change(struct undo_entry *undo)
{
    struct slide_key *key = undo->object;
    union slide_value old = { .number = undo->b.number };
    slide_value_free(&key->series, slide_replace(&key->series, (size_t)undo->a.number, old));
    slides_count_bytes(key->owner, key);
}

static void discard_change(struct undo_entry *undo)
{
    struct slide_key *key = undo->object;
    slide_value_free(&key->series, (union slide_value){ .number = undo->b.number });
    slides_count_bytes(key->owner, key);
}

static const struct undo_kind number_kind = { undo_change, NULL };
static const struct undo_kind acc_kind = { undo_change, discard_change };

/* Combine a record with the point at `index`. */
static int change_point(struct slide_key *key, size_t index, const struct window_add *add)
{
    struct slide_series *series = &key->series;
    union slide_value value;
    int r = slide_value_add(series, series->points[index].value, add->number, add->acc, &value);
    if (r)
        return r;
    union slide_value old = slide_replace(series, index, value);
    undo_log_add(key->owner->base.store.undo_log,
        series->decl->kind == MR_STORE_WINDOW ? &acc_kind : &number_kind, key,
        (union undo_value){ .number = (int64_t)index }, (union undo_value){ .number = old.number });
    return 0;
}

static void insert_point(
    struct slide_key *key, size_t index, int64_t from, const struct window_add *add)
{
    struct slides *slides = key->owner;
    struct slide_point point = { .time = add->time,
        .from = from,
        .value = slide_value_new(&key->series, add->number, add->acc) };
    slide_insert(&key->series, index, &point);
    slides_log_point(slides, add->time, slides->base.store.log_next);
    undo_log_add(slides->base.store.undo_log, &insert_kind, key,
        (union undo_value){ .number = add->time }, (union undo_value){ .number = from });
    slides_queue_point(slides, key, index);
}

static void undo_close(struct undo_entry *undo)
{
    struct slide_key *key = undo->object;
    key->closed = undo->a.number;
    slides_queue_unreported(key->owner, key, key->closed);
}

static const struct undo_kind close_kind = { undo_close, NULL };

/* Note that the results of a key up to `time` are closed. */
static void set_closed(struct slide_key *key, int64_t time)
{
    undo_log_add(key->owner->base.store.undo_log, &close_kind, key,
        (union undo_value){ .number = key->closed }, (union undo_value){ 0 });
    key->closed = time;
    key->closing = true;
    slides_note_changed(key->owner, key);
}

static int ops_add(struct window_store *store, const struct window_add *add)
{
    struct slides *slides = slides_of(store);
    if (!add->key.data || add->key.len > WINDOWS_KEY_MAX)
        return -EINVAL;
    if (!partition_time_valid(add->time))
        return WINDOWS_LATE;
    int64_t from = counts_from(slides, add), end = add->time + store->spec.size_ms;
    if (from >= end)
        return WINDOWS_LATE;
    if (from > add->time)
        store->partly_late = true;
    begin_batch(slides);
    struct slide_key *key = slides_get_key(slides, add->key);
    begin_change(slides, key);
    if (add->old && add->old->closed > key->closed)
        set_closed(key, add->old->closed);
    size_t index = slide_find(&key->series, add->time, from);
    if (slide_is_at(&key->series, index, add->time, from)) {
        int r = change_point(key, index, add);
        if (r)
            return r;
    } else {
        insert_point(key, index, from, add);
    }
    key->home = add->home;
    slides_note_dirty(slides, key, &key->series.points[index]);
    slides_note_results(slides, key, from, end);
    slides_count_bytes(slides, key);
    return WINDOWS_DUE;
}

/* ---- closing --------------------------------------------------------------------------------- */

struct window_id slides_window_id(
    const struct slides *slides, const struct slide_key *key, int64_t time)
{
    return (struct window_id){ .start = time - slides->base.spec.size_ms + 1,
        .end = time + 1,
        .closes = time + closing_delay(slides),
        .key = slide_key_bytes(key),
        .row = key->handle };
}

static bool ops_due(struct window_store *store, int64_t watermark, struct window_id *ret)
{
    struct slides *slides = slides_of(store);
    struct key_window window;
    (void)report_clock_is_due(&slides->clock, store, store->spec.grace_ms, watermark);
    if (!key_spill_find_due(slides->spill, &slides->queue, watermark, &window))
        return false;
    *ret = slides_window_id(slides, slide_keys_get(&slides->keys, window.handle),
        window.closes - closing_delay(slides));
    return true;
}

struct slide_key *slides_key_of(struct slides *slides, const struct window_id *id)
{
    struct slide_key *key = slide_keys_get(&slides->keys, id->row);
    CHECK(key);
    return key;
}

static void ops_close(struct window_store *store, const struct window_id *id)
{
    struct slides *slides = slides_of(store);
    struct slide_key *key = slides_key_of(slides, id);
    set_closed(key, id->end - 1);
    key_queue_close(&slides->queue, key->handle, id->closes);
}

static void ops_advance(struct window_store *store, int64_t watermark)
{
    begin_batch(slides_of(store));
    int64_t end = watermark - store->spec.grace_ms;
    if (end > store->closed_end)
        store->closed_end = end;
}

static int64_t ops_boundary(struct window_store *store)
{
    struct slides *slides = slides_of(store);
    int64_t report = report_clock_next(&slides->clock, store);
    /* This runs after each record. The queue's first item is seldom outdated, so use it
     * unchecked. */
    int64_t closing = key_spill_next_due(slides->spill, &slides->queue, TASK_NO_TIME);
    return report < closing ? report : closing;
}

static int64_t ops_next_due(struct window_store *store)
{
    struct slides *slides = slides_of(store);
    int64_t closing = key_spill_next_due(slides->spill, &slides->queue, INT64_MAX);
    int64_t report =
        slides_has_unreported(store) ? report_clock_next(&slides->clock, store) : INT64_MAX;
    return report != TASK_NO_TIME && report < closing ? report : closing;
}

/* ---- rows ------------------------------------------------------------------------------------ */

static void ops_read(
    struct window_store *store, const struct window_id *id, bool early, struct window_rows *ret)
{
    struct slide_key *key = slides_key_of(slides_of(store), id);
    union slide_value value;
    int r = slide_read(&key->series, store->spec.size_ms, id->end - 1, &value);
    ret->failed = r != 0;
    slides_count_bytes(slides_of(store), key);
    mem_grow(ret->rows, &ret->capacity, 1);
    ret->count = 1;
    ret->rows[0] = (struct window_row){
        .key = key->key, .key_len = key->key_len, .hash = key->hash, .home = key->home
    };
    if (store->decl->kind != MR_STORE_WINDOW)
        ret->rows[0].num = value.number;
    else if (r == 0)
        ret->rows[0].acc = bytes_of(value.acc->data, value.acc->len);
}

static const struct window_ops window_ops = {
    .add = ops_add,
    .boundary = ops_boundary,
    .next_due = ops_next_due,
    .due = ops_due,
    .read = ops_read,
    .close = ops_close,
    .advance = ops_advance,
    .changed = slides_changed,
    .reported = slides_reported,
    .has_unreported = slides_has_unreported,
    .mark_unreported = slides_mark_unreported,
};

struct window_store *slides_create(
    const struct window_spec *spec, const mr_store_decl *decl, struct undo_log *undo_log)
{
    struct slides *slides = mem_zalloc(1, sizeof(*slides));
    slides->base = (struct window_store){
        .store = { .ops = &slides_store_ops, .undo_log = undo_log },
        .ops = &window_ops,
        .spec = *spec,
        .decl = decl,
        .closed_end = WINDOWS_NONE_CLOSED,
    };
    slides->queue = (struct key_queue){ .store = &slides->base.store, .find = find_window };
    slides->clock = REPORT_CLOCK_NEW;
    slides->needed_from = WINDOWS_NONE_CLOSED;
    slides->part_ms = (spec->size_ms + spec->grace_ms) / PARTS + 1;
    return &slides->base;
}
