/* order.c - the stages that put the rows of a stream in order, and compute LAG. See stage.h. */
#include "processors/sql/live/stages/build.h"

enum { LAG_MAX = 1000 }; /* rows */

struct sql_order *stage_compile_order(
    struct stage_builder *builder, const struct stage_input *input, const struct sql_over *over)
{
    struct sql_order *order = sql_new(builder->arena, (over->order_count + 1) * sizeof(*order));
    for (size_t i = 0; i < over->order_count; i++) {
        order[i] = over->order[i];
        order[i].expr = stage_compile(builder, input, order[i].expr);
        out_printf(&builder->shape, "%d%d", order[i].descending, order[i].nulls_first);
    }
    return order;
}

void stage_write_order(
    struct stage_run *run, const struct sql_order *order, size_t count, const struct stage_row *row)
{
    for (size_t i = 0; i < count; i++)
        sql_write_order(&run->key, &order[i], stage_eval(run, order[i].expr, row->values));
}

void stage_write_position(struct out *out, const struct stage_row *row)
{
    const struct sql_value position[] = { value_int(row->time), value_int(row->partition),
        value_int(row->offset) };
    sql_write_sortable(out, position, ARRAY_COUNT(position));
}

/* ---- waiting --------------------------------------------------------------------------------- */

/* The state has the rows that wait, with the key
 *     the values of ORDER BY | the position of the record | u32 a number for rows with equal keys
 * There is a timer for each time, whose key ends after the first value. */
struct wait {
    struct stage stage;
    const struct sql_order *order;
    size_t order_count;
};

static void keep_row(
    struct stage_run *run, const struct wait *wait, const struct stage_row *row, int64_t deadline)
{
    const struct stage *stage = &wait->stage;
    stage_begin_key(run, stage, 0);
    stage_write_order(run, wait->order, 1, row);
    size_t timer_len = run->key.len;
    stage_write_order(run, wait->order + 1, wait->order_count - 1, row);
    stage_write_position(&run->key, row);
    if (!stage_fits(run, stage, row))
        return;
    /* The numbers count down, so the first row with this prefix has the last one. */
    const struct stage_stored *last =
        stage_scan(run, stage_bytes(&run->key), stage_bytes(&run->key), 1);
    be_put32(out_add(&run->key, 4), last ? be_get32(bytes_end(last->key) - 4) - 1 : UINT32_MAX);
    run->value.len = 0;
    stage_write_row(&run->value, stage->inputs[0], row);
    stage_put(run, stage_bytes(&run->key), stage_bytes(&run->value));
    stage_set_timer(run, stage, bytes_of(run->key.data, timer_len), deadline);
}

static void run_wait(struct stage_run *run, const struct stage *stage)
{
    const struct wait *wait = (const struct wait *)stage;
    size_t slot = stage_slot(wait->order->expr);
    for (const struct stage_row *row = stage_rows(run, stage->inputs[0]); row; row = row->next) {
        int64_t deadline = row->values[slot].i + stage->columns[slot].lag_ms;
        if (deadline > run->now)
            keep_row(run, wait, row, deadline);
        else /* the next stage decides whether it is too late */
            stage_emit(run, stage, *row);
    }
}

static void release_rows(struct stage_run *run, const struct stage *stage, const mr_timer *timer)
{
    struct bytes prefix = bytes_of(timer->key.p, timer->key.n);
    struct stage_row row;
    size_t count = 0;
    for (const struct stage_stored *stored = stage_scan(run, prefix, prefix, STAGE_CHUNK);
         stored && stage_read_row(run, stage->inputs[0], stored->value, &row);
         stored = stored->next, count++) {
        stage_emit(run, stage, row);
        stage_put(run, stored->key, bytes_of(NULL, 0));
    }
    if (count == STAGE_CHUNK)
        stage_set_timer(run, stage, prefix, timer->at);
}

void stage_add_wait(struct stage_builder *builder, struct stage_input *input,
    const struct sql_order *order, size_t count)
{
    static const struct stage_ops ops = { "wait", run_wait, release_rows, true };
    const struct stage *before = input->stage;
    struct wait *wait = stage_new(builder, &ops, sizeof(*wait), before, before->width);
    struct stage *stage = input->stage = &wait->stage;
    size_t slot = stage_slot(order->expr);
    wait->order = order;
    wait->order_count = count;
    for (size_t i = 0; i < stage->width; i++) {
        stage->columns[i].unused = before->columns[i].unused;
        out_printf(&builder->shape, "%d", before->columns[i].unused);
    }
    stage->columns[slot] = before->columns[slot];
    stage->columns[slot].log_time = false;
    stage->columns[slot].lag_ms++;
    builder->plan->timer_count++;
    builder->plan->waits = true;
    stage_describe(builder, stage,
        "store each row until the time of the query has passed its own by %lld ms, and continue in "
        "their order",
        (long long)before->columns[slot].lag_ms);
}

/* ---- LAG ------------------------------------------------------------------------------------- */

/* The state has a list of entries for each partition: the values of ORDER BY of its last row, and
 * then the last `distance` values, the newest first. */
struct lag {
    struct stage stage;
    struct stage_partition partition;
    const struct sql_order *order;
    size_t order_count;
    const struct sql_expr *value, *otherwise; /* `otherwise` may be NULL */
    size_t distance;
    bool ignores_nulls;
};

/* Store the list of a partition with the value of a new row. run->key has its order. */
static void put_values(struct stage_run *run, const struct lag *lag, struct bytes key,
    struct sql_value value, struct sql_entries older)
{
    struct bytes entry;
    size_t count = 0;
    run->value.len = 0;
    sql_put_entry(&run->value, stage_bytes(&run->key));
    if (value.tag != VALUE_NULL || !lag->ignores_nulls) {
        run->key.len = 0;
        sql_write_sortable(&run->key, &value, 1);
        sql_put_entry(&run->value, stage_bytes(&run->key));
        count++;
    }
    for (; count < lag->distance && sql_next_entry(&older, &entry); count++)
        sql_put_entry(&run->value, entry);
    stage_put(run, key, stage_bytes(&run->value));
}

static void lag_row(struct stage_run *run, const struct lag *lag, const struct stage_entry *own)
{
    const struct stage *stage = &lag->stage;
    struct stage_row row = *own->row;
    struct bytes stored = bytes_or_empty(stage_get(run, own->key)), last = { 0 }, entry = { 0 };
    struct sql_entries entries = { stored.data, bytes_end(stored) };
    struct sql_value *values = stage_widen(run, row.values, stage->width - 1, stage->width);
    struct sql_value value = stage_eval(run, lag->value, values),
                     *result = &values[stage->width - 1];
    run->key.len = 0;
    stage_write_order(run, lag->order, lag->order_count, &row);
    if (sql_next_entry(&entries, &last) && bytes_compare(stage_bytes(&run->key), last) < 0) {
        if (stage_fits(run, stage, &row))
            live_late(run->task);
        return;
    }
    struct sql_entries older = entries;
    size_t found = 0;
    while (found < lag->distance && sql_next_entry(&entries, &entry))
        found++;
    if (found < lag->distance)
        *result = lag->otherwise ? stage_eval(run, lag->otherwise, values) : value_null();
    else if (!found)
        *result = value;
    else if (!sql_read_sortable(entry, &run->task->frame.scratch, result, 1))
        (void)stage_damaged(run);
    if (!stage_fits(run, stage, &row))
        return;
    put_values(run, lag, own->key, value, older);
    if (!stored.len)
        stage_set_timer(run, stage, own->key, own->deadline);
    row.values = values;
    stage_emit(run, stage, row);
}

static void run_lag(struct stage_run *run, const struct stage *stage)
{
    const struct lag *lag = (const struct lag *)stage;
    struct stage_sorted sorted = stage_partition_rows(run, stage, &lag->partition);
    for (size_t i = 0; i < sorted.count && run->verdict == MR_OK; i++)
        lag_row(run, lag, &sorted.entries[i]);
}

static void expire_lag(struct stage_run *run, const struct stage *stage, const mr_timer *timer)
{
    stage_put(run, bytes_of(timer->key.p, timer->key.n), bytes_of(NULL, 0));
}

/* Return the second argument of LAG. */
static size_t distance_of(struct stage_builder *builder, const struct sql_expr *call)
{
    const struct sql_expr *distance = call->arg_count > 1 ? call->args[1] : NULL;
    if (!distance)
        return 1;
    if (distance->kind != EXPR_LITERAL || distance->type.kind != SQL_BIGINT ||
        distance->constant.tag != VALUE_INT || distance->constant.i < 0 ||
        distance->constant.i > LAG_MAX)
        stage_refuse(builder, distance->place,
            "in a continuous query, LAG needs a number of rows from 0 to %d", LAG_MAX);
    return (size_t)distance->constant.i;
}

void stage_add_lag(
    struct stage_builder *builder, struct stage_input *input, const struct sql_expr *call)
{
    static const struct stage_ops ops = { "lag", run_lag, expire_lag, true };
    const struct sql_over *over = call->over;
    const struct sql_order *order = stage_compile_order(builder, input, over);
    size_t slot = over->order_count && !order->descending ? stage_slot(order->expr) : NO_SLOT;
    size_t width = input->stage->width;
    if (slot == NO_SLOT || !input->stage->columns[slot].timed || input->stage->changes) {
        stage_refuse(builder, call->place,
            "in a continuous query, LAG needs rows that do not change, and ORDER BY must begin "
            "with their time: the column of WATERMARK FOR, or _ts");
        return;
    }
    stage_add_wait(builder, input, order, over->order_count);
    struct lag *lag = stage_new(builder, &ops, sizeof(*lag), input->stage, width + 1);
    lag->partition =
        stage_compile_partition(builder, input, over->partition, over->partition_count);
    lag->order = order;
    lag->order_count = over->order_count;
    lag->value = stage_compile(builder, input, call->args[0]);
    lag->ignores_nulls = call->ignore_nulls;
    lag->distance = distance_of(builder, call);
    if (call->arg_count > 2)
        lag->otherwise = stage_compile(builder, input, call->args[2]);
    input->stage = &lag->stage;
    stage_inherit_columns(input->stage);
    stage_add_name(builder, input, NULL, call, width);
    out_printf(&builder->shape, "%zu %d", lag->distance, lag->ignores_nulls);
    stage_describe(builder, input->stage,
        "compute LAG from the last %zu values of each partition, which are stored", lag->distance);
}
