/*
 * slide_query.c - reads the open results of sliding windows for a query (store_read.h).
 *
 * The cursor holds the index of a key (slide_keys.h) and the time of its first unread result.
 */
#include <xxhash.h>

#include "processors/state/store_read.h"
#include "processors/state/windows/slides.h"
#include "processors/state/windows/spill/key_spill.h"

enum { CURSOR_KEY, CURSOR_TIME, RESULT_EFFORT = 8 };

static void return_result(
    struct slides *slides, struct slide_key *key, int64_t time, struct store_read *read)
{
    struct window_id id = slides_window_id(slides, key, time);
    struct state_row row = { .has = STATE_WINDOW, .key = id.key, .start = id.start, .end = id.end };
    union slide_value value;
    int r = slide_read(&key->series, slides->base.spec.size_ms, time, &value);
    slides_count_bytes(slides, key);
    if (slides->base.decl->kind != MR_STORE_WINDOW) {
        row.has |= STATE_NUMBER;
        row.number = value.number;
    } else if (r == 0) {
        row.value = bytes_of(value.acc->data, value.acc->len);
    }
    read->each(read, &row);
}

bool slides_query_key(struct slides *slides, struct slide_key *key, struct store_read *read)
{
    int64_t from = slides_open_from(slides, key), to = INT64_MAX;
    if (read->time != READ_ALL_TIMES) {
        from = from > read->time ? from : read->time;
        to = read->time + slides->base.spec.size_ms - 1;
    }
    if (from < (int64_t)read->cursor.at[CURSOR_TIME])
        from = (int64_t)read->cursor.at[CURSOR_TIME];
    const struct slide_series *series = &key->series;
    for (size_t i = slide_find(series, from, INT64_MIN); i < series->count; i++) {
        const struct slide_point *point = &series->points[i];
        if (point->time > to)
            break;
        if (!slide_has_result(point))
            continue;
        if (read->effort <= 0)
            return false;
        read->effort -= RESULT_EFFORT;
        read->cursor.at[CURSOR_TIME] = (uint64_t)point->time + 1;
        return_result(slides, key, point->time, read);
    }
    return true;
}

void slides_query(struct state_store *store, struct store_read *read)
{
    struct slides *slides = container_of(store, struct slides, base.store);
    const struct slide_keys *keys = &slides->keys;
    uint64_t *at = read->cursor.at;
    if (slides->spill) {
        key_spill_query(slides->spill, read);
        return;
    }
    if (read->key.data) {
        uint64_t hash = XXH3_64bits(read->key.data, read->key.len);
        struct slide_key *key = slide_keys_find(keys, read->key, hash);
        read->done = !key || slides_query_key(slides, key, read);
        return;
    }
    for (; at[CURSOR_KEY] < keys->place_count; read->effort--) {
        struct slide_key *key = keys->places[at[CURSOR_KEY]].key;
        if (read->effort <= 0 || (key && !slides_query_key(slides, key, read)))
            return;
        read->cursor = (struct state_cursor){ { at[CURSOR_KEY] + 1 } };
    }
    read->done = true;
}
