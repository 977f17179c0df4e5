/*
 * sliding.c - see sliding.h.
 *
 * The frame is split at `middle`. One accumulator has the rows after it. For each row before it,
 * `suffixes` has the accumulator from that row to the middle. When the start of the frame passes
 * the middle, the end of the frame becomes the new middle.
 */
#include "processors/sql/adhoc/operators/sliding.h"

#include "processors/sql/adhoc/operators/distinct_count.h"
#include "processors/sql/adhoc/operators/row.h"
#include "processors/sql/rows/aggregate.h"
#include "processors/sql/rows/writer.h"

struct sliding {
    struct executor *executor;
    const struct sql_expr *call;
    struct sql_aggregates aggregates;
    bool grows; /* an accumulator grows with its rows */
    /* For DISTINCT in frames that begin with the partition: the values so far. Only the first row
     * with a value counts, so the accumulators need no list. Otherwise NULL. */
    struct row_store *seen;
    struct distinct_count *counter;    /* for COUNT(DISTINCT), in place of accumulators; or NULL */
    struct row_store *rows, *suffixes; /* accumulators; the last suffix comes first */
    struct row_cursor *row_cursor, *suffix_cursor;
    uint64_t start, middle, end;
    bool known; /* `value` is that of this frame */
    struct out *prepared, *key, *empty, *tail, *whole, *value;
};

static struct sql_aggregates aggregates_of(struct executor *executor, struct sql_expr call)
{
    struct sql_expr *copy = executor_alloc(executor, 1, sizeof(*copy));
    *copy = call;
    const struct sql_query query = { .aggregates = &copy, .aggregate_count = 1 };
    struct sql_aggregates aggregates = sql_aggregates_of(&executor->arena, &query);
    CHECK(aggregates.items);
    return aggregates;
}

static void accumulate(const struct sql_aggregates *aggregates, struct sql_frame *frame,
    uint64_t number, struct out *ret)
{
    const struct sql_value record[] = { value_int(0), value_int(0), value_int((int64_t)number) };
    ret->len = 0;
    sql_accumulate(aggregates, frame, record, ret);
}

/* Make the accumulator of a row that FILTER leaves out. */
static void make_empty(struct sliding *sliding, struct sql_expr call)
{
    struct sql_expr never = { .kind = EXPR_LITERAL, .run = run_literal };
    call.filter = &never;
    struct sql_aggregates filtered = aggregates_of(sliding->executor, call);
    accumulate(&filtered, &sliding->executor->frame, 0, sliding->empty);
}

struct sliding *sliding_new(struct executor *executor, const struct sql_expr *call)
{
    struct sliding *sliding = executor_alloc(executor, 1, sizeof(*sliding));
    struct sql_expr used = *call;
    *sliding = (struct sliding){ .executor = executor,
        .call = call,
        .rows = row_store_new(executor),
        .suffixes = row_store_new(executor),
        .row_cursor = row_cursor_new(executor),
        .suffix_cursor = row_cursor_new(executor),
        .prepared = executor_buffer(executor),
        .key = executor_buffer(executor),
        .empty = executor_buffer(executor),
        .tail = executor_buffer(executor),
        .whole = executor_buffer(executor),
        .value = executor_buffer(executor) };
    used.distinct = false;
    if (call->distinct && call->aggregate == AGGREGATE_COUNT)
        sliding->counter = distinct_count_new(executor);
    else if (call->distinct && call->arg_count == 1 &&
             (!call->over->framed || call->over->start.kind == BOUND_FIRST) &&
             aggregates_of(executor, used).items->list == LIST_NONE)
        sliding->seen = row_store_new(executor);
    else
        used.distinct = call->distinct;
    sliding->aggregates = aggregates_of(executor, used);
    enum sql_list_kind list = sliding->aggregates.items->list;
    sliding->grows = list == LIST_ALL || list == LIST_DISTINCT || list == LIST_COUNTED;
    make_empty(sliding, used);
    return sliding;
}

static void copy(struct out *to, struct bytes from)
{
    to->len = 0;
    out_bytes(to, from.data, from.len);
}

static void restart(struct sliding *sliding, uint64_t at)
{
    sliding->start = sliding->middle = sliding->end = at;
    sliding->known = false;
    copy(sliding->tail, buffer_bytes(sliding->empty));
}

void sliding_reset(struct sliding *sliding)
{
    row_store_clear(sliding->rows);
    if (sliding->seen)
        row_store_clear(sliding->seen);
    if (sliding->counter)
        distinct_count_reset(sliding->counter);
    restart(sliding, 0);
}

void sliding_prepare(struct sliding *sliding, struct sql_frame *frame)
{
    accumulate(&sliding->aggregates, frame, row_store_count(sliding->rows), sliding->prepared);
    if (!sliding->seen && !sliding->counter)
        return;
    struct sql_value value = sql_aggregate_argument(sliding->aggregates.items, frame);
    sliding->key->len = 0;
    if (!value_is_null(value))
        sql_write_sortable(sliding->key, &value, 1);
}

void sliding_add(struct sliding *sliding)
{
    if (sliding->counter) {
        distinct_count_add(sliding->counter, buffer_bytes(sliding->key));
        return;
    }
    bool counts = !sliding->seen || row_store_add_new(sliding->seen, buffer_bytes(sliding->key));
    row_store_append(sliding->rows, buffer_bytes(counts ? sliding->prepared : sliding->empty));
}

/* ---- merging --------------------------------------------------------------------------------- */

static void merge(struct sliding *sliding, struct out *to, struct bytes other)
{
    size_t len = to->len;
    if (sliding->executor->status)
        return;
    (void)out_add(to, other.len);
    to->len = sql_accumulators_merge(&sliding->aggregates, to->data, len, other);
    executor_check_list(sliding->executor, sliding->call, to->len);
}

/* Merge rows into an accumulator. Lists are merged in halves, which takes n log n. */
static void merge_rows(struct sliding *sliding, struct out *to, uint64_t start, uint64_t end)
{
    for (uint64_t half; sliding->grows && (half = (end - start) / 2); end -= half) {
        struct out second = { 0 };
        copy(&second, buffer_bytes(sliding->empty));
        merge_rows(sliding, &second, end - half, end);
        merge(sliding, to, buffer_bytes(&second));
        out_done(&second);
    }
    for (const struct stored_row *row;
         start < end && (row = row_cursor_at(sliding->row_cursor, sliding->rows, start)); start++)
        merge(sliding, to, row->row);
}

static void make_suffixes(struct sliding *sliding, uint64_t start, uint64_t end)
{
    restart(sliding, end);
    row_store_clear(sliding->suffixes);
    copy(sliding->whole, buffer_bytes(sliding->empty));
    for (uint64_t i = end; i > start && !sliding->executor->status; i--) {
        merge_rows(sliding, sliding->whole, i - 1, i);
        row_store_append(sliding->suffixes, buffer_bytes(sliding->whole));
    }
}

/* Move the frame, and return its accumulator. */
static struct bytes move(struct sliding *sliding, uint64_t start, uint64_t end)
{
    if (start < sliding->start || end < sliding->end || start >= sliding->end ||
        (sliding->grows && start != sliding->start))
        restart(sliding, start);
    if (start > sliding->middle)
        make_suffixes(sliding, start, end);
    merge_rows(sliding, sliding->tail, sliding->end, end);
    sliding->start = start;
    sliding->end = end;
    const struct stored_row *suffix =
        start < sliding->middle
            ? row_cursor_at(sliding->suffix_cursor, sliding->suffixes, sliding->middle - 1 - start)
            : NULL;
    if (!suffix)
        return buffer_bytes(sliding->tail);
    copy(sliding->whole, suffix->row);
    merge(sliding, sliding->whole, buffer_bytes(sliding->tail));
    return buffer_bytes(sliding->whole);
}

struct sql_value sliding_value(
    struct sliding *sliding, uint64_t start, uint64_t end, struct sql_frame *frame)
{
    struct sql_value value;
    if (sliding->counter)
        return value_int(distinct_count_of(sliding->counter, start, end));
    if (!sliding->known || start != sliding->start || end != sliding->end) {
        sql_accumulator_values(&sliding->aggregates, move(sliding, start, end), frame, &value);
        sliding->known = !frame->failed;
        sliding->value->len = 0;
        row_pack(sliding->value, &value, 1);
    }
    (void)row_unpack(sliding->value->data, &value, 1);
    return value;
}
