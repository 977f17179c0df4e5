/*
 * join_streams.c - joins two streams by equal values and near times. See task.h.
 *
 * Each stream has a store with its recent records. The key of a row is
 *     the values that must be equal | its time | partition | offset
 * so that a range scan finds the records that are near in time. Its value is a byte that says
 * whether a partner (a matching record of the other stream) was found, and the columns that the
 * query uses. For outer joins, a timer fires when no partner can arrive any more.
 *
 * The stores are declared with MODULE_STORE_GROUPED, which relies on this layout of the keys.
 */
#include "processors/sql/live/task.h"
#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"

enum { POSITION_SIZE = 8 + 4 + 8, LONE = 0, MATCHED = 1 };

/* Return whether this stream is an outer side: its rows are emitted even without a partner. */
static bool is_outer(const struct live_query *query, size_t part)
{
    enum sql_join join = query->parts[query->stream_part].from->join;
    return join == JOIN_FULL || join == (part ? JOIN_RIGHT : JOIN_LEFT);
}

bool live_join_waits(const struct live_query *query)
{
    return query->stream_part && (is_outer(query, 0) || is_outer(query, query->stream_part));
}

/* Append the values that must be equal. Returns false if one of them is NULL. */
static bool write_values(struct live_task *task, size_t part, struct out *key)
{
    const struct live_part *joined = &task->query->parts[task->query->stream_part];
    bool complete = true;
    for (size_t i = 0; i < joined->equal_count; i++) {
        struct sql_value value = sql_run(part ? joined->own[i] : joined->others[i], &task->frame);
        complete &= value.tag != VALUE_NULL;
        sql_write_sortable(key, &value, 1);
    }
    return complete;
}

/* Append the current row of a stream, marked as having no partner. */
static void write_row(const struct live_task *task, size_t part, struct out *row)
{
    const struct sql_reader *reader = &task->readers[part];
    size_t count = reader->relation->column_count + PSEUDO_COUNT;
    *out_add(row, 1) = LONE;
    for (size_t i = 0; i < count; i++) {
        if (reader->used[i])
            sql_write_sortable(row, &reader->values[i], 1);
    }
}

/* Set the columns of a stream from a row of its store. */
static bool read_row(struct live_task *task, size_t part, mr_buf row)
{
    struct sql_reader *reader = &task->readers[part];
    size_t count = reader->relation->column_count + PSEUDO_COUNT, used = 0;
    for (size_t i = 0; i < count; i++)
        used += reader->used[i];
    struct sql_value *values =
        sql_scratch_alloc(&task->frame.scratch, (used + 1) * sizeof(*values));
    char *copy = sql_scratch_alloc(&task->frame.scratch, row.n + 1);
    memcpy(copy, row.p, row.n); /* the row is valid only until the next host call */
    if (!row.n ||
        !sql_read_sortable(bytes_of(copy + 1, row.n - 1), &task->frame.scratch, values, used))
        return false;
    for (size_t i = 0, next = 0; i < count; i++)
        reader->values[i] = reader->used[i] ? values[next++] : value_null();
    return true;
}

static int64_t row_time(mr_buf key)
{
    return (int64_t)be_get64(key.p + key.n - POSITION_SIZE);
}

/* Return whether the window of a row has closed, so that it gets no more partners. */
static bool is_over(const struct live_task *task, size_t part, int64_t time)
{
    const struct live_query *query = task->query;
    int64_t last = time + (part ? query->before_ms : query->after_ms) + query->join_grace_ms;
    return last < task->task->h->watermark(task->task);
}

/* Copies of the matching rows of the other stream: a write to the store would end the scan. */
struct partners {
    struct partner {
        struct out key, value;
    } * rows;
    size_t count, capacity;
    bool missed; /* another one was already emitted without a partner */
};

static void find_partners(struct live_task *task, size_t other, struct partners *ret)
{
    const struct live_query *query = task->query;
    int64_t before = other ? query->before_ms : query->after_ms;
    int64_t after = other ? query->after_ms : query->before_ms;
    struct out from = { 0 }, to = { 0 };
    out_bytes(&from, task->key.data, task->key.len);
    out_bytes(&to, task->key.data, task->key.len);
    be_put64(out_add(&from, 8), (uint64_t)(task->time < before ? 0 : task->time - before));
    be_put64(out_add(&to, 8), (uint64_t)(task->time + after + 1));
    const mr_range range = { sizeof(range), (uint16_t)query->parts[other].store, 0, live_buf(&from),
        live_buf(&to), 0, 0 };
    mr_iter *rows = task->task->h->scan(task->task, &range);
    for (mr_row row; task->task->h->next(task->task, rows, &row);) {
        if (is_outer(query, other) && is_over(task, other, row_time(row.key)) && !row.value.p[0]) {
            ret->missed = true;
            continue;
        }
        mem_grow(ret->rows, &ret->capacity, ret->count + 1);
        struct partner *partner = &ret->rows[ret->count++];
        *partner = (struct partner){ 0 };
        out_bytes(&partner->key, row.key.p, row.key.n);
        out_bytes(&partner->value, row.value.p, row.value.n);
    }
    out_done(&from);
    out_done(&to);
}

/* Join the current row with a row of the other stream. Sets *ret_matched if ON is true. */
static int join_partner(
    struct live_task *task, size_t other, const struct partner *partner, bool *ret_matched)
{
    const struct live_query *query = task->query;
    const struct sql_expr *rest = query->parts[query->stream_part].rest;
    int64_t time = row_time(live_buf(&partner->key));
    if (!read_row(task, other, live_buf(&partner->value)))
        return task->task->h->fail(task->task, MR_FATAL, "a row of the state is damaged");
    if (rest && !value_is_true(sql_run(rest, &task->frame)))
        return task->frame.failed ? live_misfit(task, task->frame.error) : MR_OK;
    *ret_matched = true;
    if (is_outer(query, other) && partner->value.data[0] == LONE) {
        partner->value.data[0] = MATCHED;
        (void)mr_put(task->task, (uint16_t)query->parts[other].store, live_buf(&partner->key),
            live_buf(&partner->value));
    }
    task->row_ts = time > task->time ? time : task->time;
    return live_join(task, 1);
}

/* Return whether WHERE rejects every row with the current record, so that it need not be stored. */
static bool is_filtered(struct live_task *task, size_t part)
{
    const struct live_part *own = &task->query->parts[part];
    bool filtered = false;
    for (size_t i = 0; i < own->filter_count && !filtered; i++)
        filtered = !value_is_true(sql_run(own->filters[i], &task->frame)) && !task->frame.failed;
    task->frame.failed = false; /* WHERE is evaluated again after the join */
    return filtered;
}

int live_join_streams(struct live_task *task, size_t part)
{
    const struct live_query *query = task->query;
    if (is_filtered(task, part))
        return MR_OK;
    size_t other = part ? 0 : query->stream_part;
    struct partners partners = { 0 };
    bool matched = false;
    int verdict = MR_OK;
    task->key.len = 0;
    bool complete = write_values(task, part, &task->key);
    if (!complete && !is_outer(query, part))
        return MR_OK; /* NULL equals no value */
    if (complete)
        find_partners(task, other, &partners);
    be_put64(out_add(&task->key, 8), (uint64_t)task->time);
    be_put32(out_add(&task->key, 4), (uint32_t)task->record[1].i);
    be_put64(out_add(&task->key, 8), (uint64_t)task->record[2].i);
    struct out key = task->key; /* live_emit uses this buffer, too */
    task->key = (struct out){ 0 };
    struct out own = { 0 };
    write_row(task, part, &own);
    for (size_t i = 0; i < partners.count && verdict == MR_OK; i++)
        verdict = join_partner(task, other, &partners.rows[i], &matched);
    if (verdict == MR_OK) {
        if (partners.missed || (complete && !matched && is_over(task, part, task->time)))
            live_late(task);
        own.data[0] = matched ? MATCHED : LONE;
        (void)mr_put(
            task->task, (uint16_t)query->parts[part].store, live_buf(&key), live_buf(&own));
        int64_t last = task->time + (part ? query->before_ms : query->after_ms);
        if (is_outer(query, part) && !matched)
            (void)mr_timer_at(
                task->task, live_buf(&key), (int64_t)part, last + query->join_grace_ms + 1);
    }
    for (size_t i = 0; i < partners.count; i++) {
        out_done(&partners.rows[i].key);
        out_done(&partners.rows[i].value);
    }
    mem_free(partners.rows);
    out_done(&key);
    out_done(&own);
    return verdict;
}

int live_join_lone(struct live_task *task, const mr_timer *timer)
{
    mr_task *t = task->task;
    const struct live_query *query = task->query;
    size_t part = (size_t)timer->tag, other = part ? 0 : query->stream_part;
    sql_scratch_reset(&task->frame.scratch);
    mr_buf row = mr_get(t, (uint16_t)query->parts[part].store, timer->key);
    if (!row.p || row.p[0] == MATCHED)
        return MR_OK;
    if (!read_row(task, part, row))
        return t->h->fail(t, MR_FATAL, "a row of the state is damaged");
    struct sql_reader *missing = &task->readers[other];
    for (size_t i = 0; i < missing->relation->column_count + PSEUDO_COUNT; i++)
        missing->values[i] = value_null();
    const char *position = timer->key.p + timer->key.n - POSITION_SIZE;
    task->time = task->row_ts = row_time(timer->key);
    task->record[0] = value_int(task->time);
    task->record[1] = value_int(be_get32(position + 8));
    task->record[2] = value_int((int64_t)be_get64(position + 8 + 4));
    return live_join(task, 1);
}
