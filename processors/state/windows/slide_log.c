/*
 * The changelog of the store for sliding windows. See slides.h.
 *
 * The key of a record has the key's bytes, then one of these suffixes:
 *     i64 time | u8 POINT                    a point with a result; the value is its value
 *     i64 time | i64 from | u8 LATE_POINT    another point; the value is its value
 *     i64 time | u8 CLOSED                   the results up to this time are closed; no value
 * A value is a number (i64) or an accumulator. Integers are big-endian.
 *
 * There are no records for the removal of points: a restart ignores the points that are no longer
 * needed. CLOSED is only written if a write batch ends while results with the same closing time are
 * still open. Otherwise the checkpoint's closed_end is enough.
 *
 * `parts` tracks the offset of the oldest record that a restart needs. A few points in the far
 * future would keep the changelog long. So if it is much longer than needed, the points of its
 * oldest parts are written again: each write batch does this for some keys. When all keys were
 * visited, the old records are no longer needed.
 */
#include <errno.h>

#include "processors/state/windows/slides.h"
#include "processors/state/windows/spill/key_spill.h"
#include "protocol/base/mem.h"

enum { POINT = 0, LATE_POINT = 1, CLOSED = 2 };

enum {
    RECORD_OVERHEAD = 33, /* bytes per changelog record, including the key's suffix */
    LOG_MIN = 100000,     /* the changelog may always have this many records */
    LOG_FACTOR = 4,       /* plus this many records per point */
    REWRITE_BYTES_MIN = 4096,
    REWRITE_KEYS_MIN = 64,
    REWRITE_KEYS_FACTOR = 16, /* keys to visit for each changed key */
};

static struct slides *slides_of(struct state_store *store)
{
    return container_of(store, struct slides, base.store);
}

/* ---- parts of the changelog ------------------------------------------------------------------ */

/* Return the index of the first part that begins after `time`. */
static size_t find_part(const struct slides *slides, int64_t time)
{
    size_t low = 0, high = slides->part_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slides->parts[middle].begin <= time)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void slides_log_point(struct slides *slides, int64_t time, int64_t log_offset)
{
    size_t at = find_part(slides, time);
    if (at == 0 || time >= slides->parts[at - 1].begin + slides->part_ms) {
        mem_grow(slides->parts, &slides->part_capacity, slides->part_count + 1);
        memmove(&slides->parts[at + 1], &slides->parts[at],
            (slides->part_count - at) * sizeof(*slides->parts));
        slides->parts[at++] = (struct slide_part){ time - time % slides->part_ms, log_offset, 0 };
        slides->part_count++;
    }
    slides->parts[at - 1].points++;
}

void slides_unlog_point(struct slides *slides, int64_t time)
{
    slides->parts[find_part(slides, time) - 1].points--;
}

void slides_log_begin_batch(struct slides *slides)
{
    int64_t size_ms = slides->base.spec.size_ms, needed_from = slides->needed_from;
    const struct slide_rewrite rewrite = slides->rewrite;
    bool complete = rewrite.phase == SLIDES_COMPLETE;
    size_t kept = 0;
    for (size_t i = 0; i < slides->part_count; i++) {
        struct slide_part part = slides->parts[i];
        if (part.points == 0 || part.begin + slides->part_ms - 1 + size_ms <= needed_from)
            continue;
        if (complete && part.log_offset < rewrite.older_than)
            part.log_offset = rewrite.log_offset;
        slides->parts[kept++] = part;
    }
    slides->part_count = kept;
    if (complete)
        slides->rewrite.phase = SLIDES_IDLE;
}

static int64_t ops_changelog_start(const struct state_store *store)
{
    const struct slides *slides = container_of_const(store, struct slides, base.store);
    int64_t start = INT64_MAX;
    for (size_t i = 0; i < slides->part_count; i++) {
        const struct slide_part *part = &slides->parts[i];
        if (part->points && part->log_offset < start)
            start = part->log_offset;
    }
    return start;
}

/* ---- writing --------------------------------------------------------------------------------- */

size_t slides_record_size(const struct slide_key *key, const struct slide_point *point)
{
    bool accs = key->series.decl->kind == MR_STORE_WINDOW;
    return RECORD_OVERHEAD + key->key_len + (accs ? point->value.acc->len : sizeof(int64_t));
}

void slides_note_changed(struct slides *slides, struct slide_key *key)
{
    if (key->changed)
        return;
    key->changed = true;
    mem_grow(slides->changed, &slides->changed_capacity, slides->changed_count + 1);
    slides->changed[slides->changed_count++] = key;
}

void slides_note_dirty(struct slides *slides, struct slide_key *key, struct slide_point *point)
{
    if (!point->dirty)
        slides->base.store.dirty_bytes += slides_record_size(key, point);
    point->dirty = true;
    key->first_dirty = point->time < key->first_dirty ? point->time : key->first_dirty;
    slides_note_changed(slides, key);
}

struct writer {
    store_row_fn *each;
    void *context;
    const struct slides *slides;
    struct out key, value;
};

/* Write a changelog record for a key, with the given suffix. */
static void write_record(struct writer *writer, const struct slide_key *key, int64_t time,
    int64_t from, uint8_t kind, struct bytes value)
{
    writer->key.len = 0;
    out_bytes(&writer->key, key->key, key->key_len);
    be_put64(out_add(&writer->key, sizeof(time)), (uint64_t)time);
    if (kind == LATE_POINT)
        be_put64(out_add(&writer->key, sizeof(from)), (uint64_t)from);
    *out_add(&writer->key, 1) = kind;
    const struct store_row row = { .key = bytes_of(writer->key.data, writer->key.len),
        .value = value,
        .time = time,
        .home = key->home };
    writer->each(writer->context, &row);
}

static void write_point(
    struct writer *writer, const struct slide_key *key, const struct slide_point *point)
{
    bool accs = key->series.decl->kind == MR_STORE_WINDOW;
    uint8_t number[sizeof(int64_t)];
    be_put64(number, accs ? 0 : (uint64_t)point->value.number);
    struct bytes value = accs ? bytes_of(point->value.acc->data, point->value.acc->len)
                              : bytes_of(number, sizeof(number));
    write_record(writer, key, point->time, point->from,
        point->from == point->time ? POINT : LATE_POINT, value);
}

static void write_changes(struct writer *writer, const struct slides *slides)
{
    for (size_t i = 0; i < slides->changed_count; i++) {
        const struct slide_key *key = slides->changed[i];
        const struct slide_series *series = &key->series;
        for (size_t j = slide_find(series, key->first_dirty, 0); j < series->count; j++) {
            if (series->points[j].dirty)
                write_point(writer, key, &series->points[j]);
        }
        if (key->closing && key->closed >= slides->base.closed_end)
            write_record(writer, key, key->closed, 0, CLOSED, bytes_of("", 0));
    }
}

/* ---- writing old points again ---------------------------------------------------------------- */

static void undo_rewrite(struct undo_entry *undo)
{
    struct slides *slides = undo->object;
    slides->rewrite.phase = (unsigned)undo->a.number;
    slides->rewrite.place = (size_t)undo->b.number;
}

static const struct undo_kind rewrite_kind = { undo_rewrite, NULL };

/* Begin to search for old points if the changelog is too long. */
static void begin_rewrite(struct slides *slides)
{
    int64_t log_next = slides->base.store.log_next, limit = LOG_MIN, start = log_next;
    for (size_t i = 0; i < slides->part_count; i++) {
        const struct slide_part *part = &slides->parts[i];
        limit += LOG_FACTOR * (int64_t)part->points;
        start = part->log_offset < start ? part->log_offset : start;
    }
    if (log_next - start > limit)
        slides->rewrite = (struct slide_rewrite){
            .phase = SLIDES_IN_MEMORY, .log_offset = log_next, .older_than = log_next - limit / 2
        };
}

/* Write the old points of a key. Returns the size of the records. */
static size_t rewrite_key(
    struct writer *writer, const struct slides *slides, const struct slide_key *key)
{
    const struct slide_series *series = &key->series;
    size_t bytes = 0;
    for (size_t i = 0; i < series->count;) {
        const struct slide_point *point = &series->points[i];
        size_t at = find_part(slides, point->time);
        /* There is no part for points that are not needed any more. */
        int64_t end = at > 0 ? slides->parts[at - 1].begin + slides->part_ms : INT64_MIN;
        if (point->time < end && slides->parts[at - 1].log_offset < slides->rewrite.older_than) {
            if (!point->dirty) { /* otherwise it is written anyway */
                write_point(writer, key, point);
                bytes += slides_record_size(key, point);
            }
            i++;
        } else if (point->time < end) {
            i = slide_find(series, end, 0);
        } else if (at < slides->part_count) {
            i = slide_find(series, slides->parts[at].begin, 0);
        } else {
            break;
        }
    }
    if (key->closed >= slides->base.closed_end)
        write_record(writer, key, key->closed, 0, CLOSED, bytes_of("", 0));
    return bytes;
}

static void rewrite_taken(void *context, const struct spilled_key *taken)
{
    struct writer *writer = context;
    const struct slide_key *key = slide_keys_find(
        &writer->slides->keys, taken->key, XXH3_64bits(taken->key.data, taken->key.len));
    if (key)
        (void)rewrite_key(writer, writer->slides, key);
}

static void rewrite_old_points(struct writer *writer, struct slides *slides)
{
    struct slide_rewrite *rewrite = &slides->rewrite;
    size_t room = slides->base.store.dirty_bytes + REWRITE_BYTES_MIN;
    size_t keys = REWRITE_KEYS_MIN + REWRITE_KEYS_FACTOR * slides->changed_count;
    undo_log_add(slides->base.store.undo_log, &rewrite_kind, slides,
        (union undo_value){ .number = rewrite->phase },
        (union undo_value){ .number = (int64_t)rewrite->place });
    if (rewrite->phase == SLIDES_IDLE)
        begin_rewrite(slides);
    if (rewrite->phase == SLIDES_ON_DISK &&
        key_spill_rewrite(slides->spill, room, rewrite_taken, writer))
        rewrite->phase = SLIDES_COMPLETE;
    if (rewrite->phase != SLIDES_IN_MEMORY)
        return;
    for (size_t bytes = 0; rewrite->place < slides->keys.place_count; keys--) {
        if (keys == 0 || bytes >= room)
            return;
        const struct slide_key *key = slides->keys.places[rewrite->place++].key;
        bytes += key ? rewrite_key(writer, slides, key) : 0;
    }
    rewrite->phase = slides->spill ? SLIDES_ON_DISK : SLIDES_COMPLETE;
    if (slides->spill)
        key_spill_begin_rewrite(slides->spill);
}

/* ---- the interface for tasks ----------------------------------------------------------------- */

static void ops_destroy(struct state_store *store)
{
    struct slides *slides = slides_of(store);
    slides_drop_keys(slides);
    key_spill_destroy(slides->spill);
    mem_free(slides->changed);
    mem_free(slides->parts);
    mem_free(slides);
}

static void ops_each_change(struct state_store *store, store_row_fn *each, void *context)
{
    struct slides *slides = slides_of(store);
    struct writer writer = { .each = each, .context = context, .slides = slides };
    write_changes(&writer, slides);
    if (slides->changed_count)
        rewrite_old_points(&writer, slides);
    out_done(&writer.key);
}

static void ops_clear_changes(struct state_store *store)
{
    struct slides *slides = slides_of(store);
    for (size_t i = 0; i < slides->changed_count; i++) {
        struct slide_key *key = slides->changed[i];
        struct slide_series *series = &key->series;
        for (size_t j = slide_find(series, key->first_dirty, 0); j < series->count; j++)
            series->points[j].dirty = false;
        key->first_dirty = INT64_MAX;
        key->changed = key->closing = false;
    }
    slides->changed_count = 0;
    slides->begun = false;
    store->dirty_bytes = 0;
}

/* Parse the suffix of a record's key, and remove it from *key. Returns its kind, or -EBADMSG. */
static int read_ending(struct bytes *key, int64_t *time, int64_t *from)
{
    size_t len = 1 + sizeof(*time);
    int kind = key->len ? key->data[key->len - 1] : -EBADMSG;
    if (kind == LATE_POINT)
        len += sizeof(*from);
    if (kind < 0 || kind > CLOSED || key->len < len || key->len > len + WINDOWS_KEY_MAX)
        return -EBADMSG;
    key->len -= len;
    *time = *from = (int64_t)be_get64(key->data + key->len);
    if (kind == LATE_POINT)
        *from = (int64_t)be_get64(key->data + key->len + sizeof(*time));
    bool valid = partition_time_valid(*time) && (kind == LATE_POINT ? *from > *time : true);
    return valid ? kind : -EBADMSG;
}

static void restore_point(struct slides *slides, struct slide_key *key, int64_t time, int64_t from,
    struct bytes value, int64_t log_offset)
{
    struct slide_series *series = &key->series;
    bool accs = series->decl->kind == MR_STORE_WINDOW;
    struct slide_point point = { .time = time,
        .from = from,
        .value = slide_value_new(series, accs ? 0 : (int64_t)be_get64(value.data), value),
        .reported = true };
    size_t index = slide_find(series, time, from);
    if (slide_is_at(series, index, time, from)) {
        slide_value_free(series, slide_replace(series, index, point.value));
        return;
    }
    slide_insert(series, index, &point);
    slides_queue_point(slides, key, index);
    slides_log_point(slides, time, log_offset);
}

static int ops_restore(struct state_store *store, const struct store_row *row, int64_t offset)
{
    struct slides *slides = slides_of(store);
    struct bytes name = row->key;
    int64_t time, from;
    int kind = name.data ? read_ending(&name, &time, &from) : -EBADMSG;
    bool number = kind != CLOSED && slides->base.decl->kind != MR_STORE_WINDOW;
    if (kind < 0 || !row->value.data || (number && row->value.len != sizeof(int64_t)))
        return -EBADMSG;
    if (time + slides->base.spec.size_ms <= slides->base.closed_end)
        return 0;
    struct slide_key *key = slides_get_key(slides, name);
    key->home = row->home;
    if (kind != CLOSED)
        restore_point(slides, key, time, from, row->value, offset);
    else if (time > key->closed)
        key->closed = time;
    if (key->series.count == 0)
        row_queue_add(&slides->expiring, key->handle, 0);
    slides_count_bytes(slides, key);
    return 0;
}

const struct store_ops slides_store_ops = {
    .destroy = ops_destroy,
    .each_change = ops_each_change,
    .clear_changes = ops_clear_changes,
    .restore = ops_restore,
    .changelog_start = ops_changelog_start,
    .read = slides_query,
    .attach = slides_attach,
    .flush = slides_flush,
    .evict = slides_evict,
};
