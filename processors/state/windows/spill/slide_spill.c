/*
 * Keeps the points of keys in a map on disk. See key_spill.h and slides.h.
 *
 *     the content of a key   i64 closed | { i64 time | u8 flags | [i64 from] | value }*
 *     a value                i64 number, or u32 length and accumulator
 *     the meta data          { i64 begin | i64 log_offset | u64 points }*: see struct slide_part
 *
 * Taking a key changes nothing that an undo or the changelog must know. The parts of the changelog
 * count the points in memory and on disk alike.
 */
#include <errno.h>

#include "processors/state/windows/slides.h"
#include "processors/state/windows/spill/key_spill.h"
#include "processors/state/windows/spill/ordered.h"
#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"

enum { HAS_FROM = 1, REPORTED = 2 };

static struct slides *slides_of(struct window_store *store)
{
    return container_of(store, struct slides, base);
}

static void count_spill_bytes(struct slides *slides)
{
    slides->base.store.bytes += key_spill_bytes(slides->spill) - slides->spill_bytes;
    slides->spill_bytes = key_spill_bytes(slides->spill);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Read the next point, and append it to a series. Returns false if it is not valid. */
static bool read_point(
    struct cursor *from, const struct spilled_key *stored, struct slide_series *to)
{
    struct slide_point point = { .time = cursor_i64(from) };
    uint8_t flags = cursor_u8(from);
    bool accs = to->decl->kind == MR_STORE_WINDOW;
    point.from = flags & HAS_FROM ? cursor_i64(from) : point.time;
    point.reported =
        stored->report == REPORT_AS_STORED ? flags & REPORTED : stored->report == REPORT_NONE;
    int64_t number = accs ? 0 : cursor_i64(from);
    struct bytes acc = cursor_bytes(from, accs ? cursor_u32(from) : 0);
    if (from->bad || !partition_time_valid(point.time) || point.from < point.time)
        return false;
    point.value = slide_value_new(to, number, acc);
    slide_insert(to, to->count, &point);
    return true;
}

/* Fill a key that has no points. With `queue`, it is a key of the store. */
static bool read_key(const struct spilled_key *stored, bool queue, struct slide_key *key)
{
    struct cursor from = cursor_of(stored->content);
    key->home = stored->home;
    key->closed = cursor_i64(&from);
    while (!from.bad && from.left) {
        if (!read_point(&from, stored, &key->series))
            return false;
        if (queue)
            slides_queue_point(key->owner, key, key->series.count - 1);
    }
    return !from.bad;
}

static bool load(struct window_store *store, const struct spilled_key *stored)
{
    struct slides *slides = slides_of(store);
    struct slide_key *key = slides_add_key(slides, stored->key);
    bool valid = read_key(stored, true, key);
    if (!key->series.count)
        row_queue_add(&slides->expiring, key->handle, 0);
    if (stored->report == REPORT_ALL ||
        (stored->report == REPORT_AS_STORED && stored->times.unreported))
        slides_queue_unreported(slides, key, 0);
    slides_count_bytes(slides, key);
    count_spill_bytes(slides);
    return valid;
}

static bool query(struct window_store *store, struct bytes name, const struct spilled_key *stored,
    struct store_read *read)
{
    struct slides *slides = slides_of(store);
    if (!stored) {
        struct slide_key *key =
            slide_keys_find(&slides->keys, name, XXH3_64bits(name.data, name.len));
        return !key || slides_query_key(slides, key, read);
    }
    struct slide_key *key = mem_zalloc(1, sizeof(*key) + name.len);
    key->series.decl = store->decl;
    key->key_len = (uint32_t)name.len;
    memcpy(key->key, name.data, name.len);
    if (!read_key(stored, false, key))
        disk_map_fail(slides->spill->map);
    bool done = slides_query_key(slides, key, read);
    store->store.bytes -= key->bytes;
    slide_series_done(&key->series);
    mem_free(key);
    return done;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void write_point(
    const struct slide_series *series, const struct slide_point *point, struct out *to)
{
    out_u64(to, (uint64_t)point->time);
    out_u8(
        to, (uint8_t)((slide_has_result(point) ? 0 : HAS_FROM) | (point->reported ? REPORTED : 0)));
    if (!slide_has_result(point))
        out_u64(to, (uint64_t)point->from);
    if (series->decl->kind != MR_STORE_WINDOW) {
        out_u64(to, (uint64_t)point->value.number);
        return;
    }
    out_u32(to, (uint32_t)point->value.acc->len);
    out_bytes(to, point->value.acc->data, point->value.acc->len);
}

/* Describe a key, with its content in `content`. Returns false if it is no longer needed. */
static bool write_key(struct slides *slides, const struct slide_key *key, struct out *content,
    struct spilled_key *ret)
{
    const struct slide_series *series = &key->series;
    const struct window_spec *spec = &slides->base.spec;
    int64_t closed_end = slides->base.closed_end, last = key->closed, time;
    struct key_window first;
    content->len = 0;
    out_u64(content, (uint64_t)key->closed);
    for (size_t i = 0; i < series->count; i++) {
        if (series->points[i].time + spec->size_ms > closed_end)
            write_point(series, &series->points[i], content);
        last = series->points[i].time > last ? series->points[i].time : last;
    }
    *ret = (struct spilled_key){
        .key = slide_key_bytes(key), .content = ordered_bytes(content), .home = key->home
    };
    if (!slides->queue.find(&slides->base.store, key->handle, &first)) {
        ret->times.time = last + spec->size_ms;
        return last != TASK_NO_TIME && ret->times.time > closed_end;
    }
    ret->times = (struct key_times){ .time = first.closes,
        .start = first.start,
        .open = true,
        .unreported = spec->emit != MR_EMIT_FINAL && slides_find_change(slides, key, &time) };
    return true;
}

static void each_key(struct window_store *store, spilled_key_fn *each, void *context)
{
    struct slides *slides = slides_of(store);
    struct out content = { 0 };
    for (size_t i = 0; i < slides->keys.place_count; i++) {
        const struct slide_key *key = slides->keys.places[i].key;
        struct spilled_key stored;
        if (key && write_key(slides, key, &content, &stored))
            each(context, &stored);
    }
    out_done(&content);
}

static const struct key_spill_ops spill_ops = { load, each_key, query, .logs_loads = false };

int slides_attach(struct state_store *store, struct disk_map *map)
{
    struct slides *slides = container_of(store, struct slides, base.store);
    struct bytes meta;
    slides->spill = key_spill_create(&slides->base, &spill_ops, map, &meta);
    if (!slides->spill || meta.len % (3 * sizeof(int64_t)))
        return -EBADMSG;
    for (struct cursor from = cursor_of(meta); from.left;) {
        mem_grow(slides->parts, &slides->part_capacity, slides->part_count + 1);
        struct slide_part *part = &slides->parts[slides->part_count++];
        part->begin = cursor_i64(&from);
        part->log_offset = cursor_i64(&from);
        part->points = cursor_u64(&from);
    }
    return 0;
}

void slides_flush(struct state_store *store)
{
    struct slides *slides = container_of(store, struct slides, base.store);
    struct out meta = { 0 };
    for (size_t i = 0; i < slides->part_count; i++) {
        out_u64(&meta, (uint64_t)slides->parts[i].begin);
        out_u64(&meta, (uint64_t)slides->parts[i].log_offset);
        out_u64(&meta, slides->parts[i].points);
    }
    bool drops = key_spill_flush(slides->spill, ordered_bytes(&meta));
    out_done(&meta);
    count_spill_bytes(slides);
    if (drops)
        slides_evict(store, 0);
}

void slides_evict(struct state_store *store, size_t keep)
{
    struct slides *slides = container_of(store, struct slides, base.store);
    if (store->bytes <= keep)
        return;
    (void)key_spill_evict(slides->spill);
    slides_drop_keys(slides);
}
