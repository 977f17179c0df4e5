/* slide_report.c - early results of the store for sliding windows. See slides.h. */
#include "processors/state/windows/slides.h"
#include "processors/state/windows/spill/key_spill.h"

void slides_queue_unreported(struct slides *slides, struct slide_key *key, int64_t time)
{
    if (slides->base.spec.emit == MR_EMIT_FINAL)
        return;
    key->unreported = time < key->unreported ? time : key->unreported;
    row_queue_add(&slides->unreported, key->handle, (int64_t)(key->hash >> 1));
}

void slides_note_results(struct slides *slides, struct slide_key *key, int64_t from, int64_t to)
{
    struct slide_series *series = &key->series;
    if (slides->base.spec.emit == MR_EMIT_FINAL)
        return;
    for (size_t i = slide_find(series, from, 0); i < series->count; i++) {
        if (series->points[i].time >= to)
            break;
        series->points[i].reported = false;
    }
    slides_queue_unreported(slides, key, from);
}

bool slides_find_change(const struct slides *slides, const struct slide_key *key, int64_t *ret)
{
    const struct slide_series *series = &key->series;
    int64_t from = slides_open_from(slides, key);
    size_t i = slide_find(series, key->unreported > from ? key->unreported : from, 0);
    while (
        i < series->count && (series->points[i].reported || !slide_has_result(&series->points[i])))
        i++;
    if (i < series->count)
        *ret = series->points[i].time;
    return i < series->count;
}

/* Find the first unreported result of the keys in memory. */
static bool find_unreported(struct slides *slides, struct window_id *ret)
{
    const struct due_item *first;
    while ((first = row_queue_first(&slides->unreported))) {
        const struct slide_key *key = slide_keys_get(&slides->keys, first->row);
        int64_t time;
        if (key && slides_find_change(slides, key, &time)) {
            *ret = slides_window_id(slides, key, time);
            return true;
        }
        row_queue_drop(&slides->unreported);
    }
    return false;
}

bool slides_changed(struct window_store *store, int64_t watermark, struct window_id *ret)
{
    struct slides *slides = container_of(store, struct slides, base);
    if (!report_clock_is_due(&slides->clock, store, store->spec.grace_ms, watermark))
        return false;
    bool found = find_unreported(slides, ret);
    while (key_spill_take_unreported(slides->spill, &slides->unreported))
        found = find_unreported(slides, ret);
    if (found)
        return true;
    if (store->spec.emit == MR_EMIT_EVERY)
        report_clock_end_round(
            &slides->clock, store->spec.every_ms, watermark, store->store.undo_log);
    return false;
}

static void undo_report(struct undo_entry *undo)
{
    struct slide_key *key = undo->object;
    int64_t time = undo->a.number;
    size_t index = slide_find(&key->series, time, time);
    if (slide_is_at(&key->series, index, time, time))
        key->series.points[index].reported = false;
    slides_queue_unreported(key->owner, key, time);
}

static const struct undo_kind report_kind = { undo_report, NULL };

void slides_reported(struct window_store *store, const struct window_id *id)
{
    struct slide_key *key = slides_key_of(container_of(store, struct slides, base), id);
    int64_t time = id->end - 1;
    key->series.points[slide_find(&key->series, time, time)].reported = true;
    key->unreported = time + 1;
    undo_log_add(store->store.undo_log, &report_kind, key, (union undo_value){ .number = time },
        (union undo_value){ 0 });
}

bool slides_has_unreported(const struct window_store *store)
{
    const struct slides *slides = container_of_const(store, struct slides, base);
    return slides->unreported.valid > 0 || key_spill_has_unreported(slides->spill);
}

void slides_mark_unreported(struct window_store *store)
{
    struct slides *slides = container_of(store, struct slides, base);
    if (slides->spill && store->spec.emit != MR_EMIT_FINAL)
        key_spill_mark_unreported(slides->spill);
    for (size_t i = 0; i < slides->keys.place_count; i++) {
        struct slide_key *key = slides->keys.places[i].key;
        if (key)
            slides_note_results(slides, key, 0, INT64_MAX);
    }
}
