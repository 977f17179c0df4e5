/*
 * state.c - the rows that stages keep in the store `state`. See stage.h.
 *
 * Their keys begin with ROW_STAGE | u16 index of the stage | u8 its list. A stored row is
 *     i64 time | i32 partition | i64 offset | its values | its key
 */
#include <xxhash.h>

#include "processors/sql/live/stages/stage.h"

enum { POSITION_SIZE = 8 + 4 + 8 };

void stage_begin_key(struct stage_run *run, const struct stage *stage, uint8_t list)
{
    live_row_key(&run->key, ROW_STAGE);
    be_put16(out_add(&run->key, 2), (uint16_t)stage->index);
    *out_add(&run->key, 1) = list;
}

static uint16_t store_of(const struct stage_run *run)
{
    return (uint16_t)run->task->query->state_store;
}

struct bytes stage_get(struct stage_run *run, struct bytes key)
{
    mr_buf value = mr_get(run->task->task, store_of(run), mr_bytes(key.data, key.len));
    return value.p ? stage_copy(run, bytes_of(value.p, value.n)) : bytes_of(NULL, 0);
}

void stage_put(struct stage_run *run, struct bytes key, struct bytes value)
{
    (void)mr_put(run->task->task, store_of(run), mr_bytes(key.data, key.len),
        mr_bytes(value.data, value.len));
}

struct stage_stored *stage_scan(
    struct stage_run *run, struct bytes prefix, struct bytes from, size_t limit)
{
    mr_task *t = run->task->task;
    struct stage_stored *first = NULL, **end = &first;
    uint8_t *to = stage_alloc(run, prefix.len);
    size_t len = prefix.len;
    memcpy(to, prefix.data, len);
    while (to[len - 1] == UINT8_MAX) /* ends at the first byte, an enum live_row */
        len--;
    to[len - 1]++;
    const mr_range range = { sizeof(range), store_of(run), 0, mr_bytes(from.data, from.len),
        mr_bytes(to, len), 0, 0 };
    mr_iter *rows = t->h->scan(t, &range);
    for (mr_row row; limit && t->h->next(t, rows, &row); limit--) {
        *end = stage_alloc(run, sizeof(**end));
        **end = (struct stage_stored){ NULL, stage_copy(run, bytes_of(row.key.p, row.key.n)),
            stage_copy(run, bytes_of(row.value.p, row.value.n)) };
        end = &(*end)->next;
    }
    t->h->close(t, rows);
    return first;
}

void stage_delete(struct stage_run *run, struct bytes prefix, const mr_timer *timer)
{
    size_t count = 0;
    for (const struct stage_stored *stored = stage_scan(run, prefix, prefix, STAGE_CHUNK); stored;
         stored = stored->next, count++)
        stage_put(run, stored->key, bytes_of(NULL, 0));
    if (count == STAGE_CHUNK)
        (void)mr_timer_at(run->task->task, timer->key, timer->tag, timer->at);
}

void stage_set_timer(struct stage_run *run, const struct stage *stage, struct bytes key, int64_t at)
{
    if (at != MR_NEVER)
        (void)mr_timer_at(run->task->task, mr_bytes(key.data, key.len), (int64_t)stage->index, at);
}

/* ---- stored rows ----------------------------------------------------------------------------- */

void stage_write_row(struct out *out, const struct stage *stage, const struct stage_row *row)
{
    const struct sql_value null = value_null();
    be_put64(out_add(out, 8), (uint64_t)row->time);
    be_put32(out_add(out, 4), (uint32_t)row->partition);
    be_put64(out_add(out, 8), (uint64_t)row->offset);
    for (size_t i = 0; i < stage->width; i++) {
        bool needed = !stage->columns[i].unused || stage->columns[i].timed;
        sql_write_sortable(out, needed ? &row->values[i] : &null, 1);
    }
    sql_write_sortable(out, row->key, stage->key.count);
}

struct bytes stage_row_content(struct bytes stored)
{
    size_t skipped = stored.len < POSITION_SIZE ? stored.len : POSITION_SIZE;
    return bytes_of(stored.data + skipped, stored.len - skipped);
}

void stage_write_hash(struct out *out, struct bytes stored)
{
    struct bytes content = stage_row_content(stored);
    XXH128_hash_t hash = XXH3_128bits(content.data, content.len);
    be_put64(out_add(out, 8), hash.high64);
    be_put64(out_add(out, 8), hash.low64);
}

bool stage_damaged(struct stage_run *run)
{
    run->verdict =
        run->task->task->h->fail(run->task->task, MR_FATAL, "a row of the state is damaged");
    return false;
}

bool stage_read_row(
    struct stage_run *run, const struct stage *stage, struct bytes stored, struct stage_row *ret)
{
    size_t count = stage->width + stage->key.count;
    struct sql_value *values = stage_alloc(run, count * sizeof(*values));
    if (stored.len < POSITION_SIZE ||
        !sql_read_sortable(stage_row_content(stored), &run->task->frame.scratch, values, count))
        return stage_damaged(run);
    *ret = (struct stage_row){ .values = values,
        .key = values + stage->width,
        .time = (int64_t)be_get64(stored.data),
        .partition = (int32_t)be_get32(stored.data + 8),
        .offset = (int64_t)be_get64(stored.data + 12) };
    return true;
}

/* ---- partitions ------------------------------------------------------------------------------ */

/* Return the column of the input if a part of a partition is the bound of a window, or NULL. */
static const struct stage_column *window_column(
    const struct stage *stage, const struct stage_partition *partition, size_t part)
{
    size_t slot = stage_slot(partition->exprs[part]);
    const struct stage_column *columns = stage->inputs[0]->columns;
    return slot != NO_SLOT && columns[slot].window ? &columns[slot] : NULL;
}

int64_t stage_window_time(const struct stage *stage, const struct stage_partition *partition,
    const struct sql_value *values)
{
    int64_t time = 0;
    for (size_t i = 0; i < partition->count; i++) {
        const struct stage_column *column = window_column(stage, partition, i);
        if (column && (!time || column->last_ms <= 0)) /* in a time zone, only the end is exact */
            time = values[i].i + column->last_ms;
    }
    return time;
}

struct stage_sorted stage_partition_rows(
    struct stage_run *run, const struct stage *stage, const struct stage_partition *partition)
{
    struct stage_sorted sorted = stage_sorted_for(run, stage->inputs[0]);
    for (const struct stage_row *row = stage_rows(run, stage->inputs[0]); row; row = row->next) {
        const struct sql_value *values =
            stage_eval_all(run, partition->exprs, partition->count, row->values);
        int64_t deadline = MR_NEVER;
        if (!stage_fits(run, stage, row))
            continue;
        for (size_t i = 0; i < partition->count; i++) {
            const struct stage_column *column = window_column(stage, partition, i);
            if (column && values[i].i + column->lag_ms + 1 < deadline)
                deadline = values[i].i + column->lag_ms + 1;
        }
        if (deadline <= run->now) {
            live_late(run->task);
            continue;
        }
        stage_begin_key(run, stage, 0);
        sql_write_sortable(&run->key, values, partition->count);
        sorted.entries[sorted.count++] = (struct stage_entry){
            .key = stage_copy(run, stage_bytes(&run->key)), .row = row, .deadline = deadline
        };
    }
    stage_sort(&sorted);
    return sorted;
}

struct sql_value *stage_partition_values(
    struct stage_run *run, const struct stage_partition *partition, struct bytes key, size_t width)
{
    struct sql_value *values = stage_widen(run, NULL, 0, width);
    struct bytes own = stage_copy(run, bytes_of(key.data + STAGE_PREFIX, key.len - STAGE_PREFIX));
    if (sql_read_sortable(own, &run->task->frame.scratch, values, partition->count))
        return values;
    (void)stage_damaged(run);
    return NULL;
}
