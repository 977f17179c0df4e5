/*
 * groups.c - the stage for GROUP BY and DISTINCT. See stage.h.
 *
 * The state has the accumulator of each group. The aggregates are computed by the code for queries
 * without stages (accumulator.c, values.c), so each stage has a query of its own for it: one
 * without windows. A row of the stage has the values of the group, and then its aggregates.
 */
#include "processors/sql/live/shape.h"
#include "processors/sql/live/stages/build.h"

struct groups {
    struct stage stage;
    struct stage_partition partition;
    size_t aggregate_count;
    struct live_query *query;
    bool final; /* a group is emitted when its window closes */
};

/* ---- running --------------------------------------------------------------------------------- */

/* Compute the values of a group. Returns NULL if it is not in the result. */
static struct sql_value *values_of(
    struct stage_run *run, const struct groups *groups, struct bytes key, struct bytes accumulator)
{
    static const mr_window all = { .size = sizeof(all), .end = MR_NEVER };
    struct live_task *task = run->task;
    const struct live_plan *plan = &groups->query->plan;
    size_t count = groups->partition.count;
    if (!accumulator.data)
        return NULL;
    if (plan->aggregates.count && !live_acc_read(task, accumulator)) {
        (void)stage_damaged(run);
        return NULL;
    }
    live_values_read(task, &all, key, accumulator);
    if (plan->retracts && count && task->aggregates[groups->aggregate_count].i <= 0)
        return NULL;
    struct sql_value *values =
        stage_partition_values(run, &groups->partition, key, groups->stage.width);
    for (size_t i = 0; values && i < groups->aggregate_count; i++)
        values[count + i] = task->aggregates[i];
    return values;
}

/* Emit the row of a group; `like` gives the position. */
static void emit_group(struct stage_run *run, const struct stage *stage,
    const struct sql_value *values, struct stage_row like, bool removes)
{
    struct sql_value *key = stage_alloc(run, stage->key.count * sizeof(*key));
    for (size_t i = 0; i < stage->key.count; i++)
        key[i] = values[stage->key.parts[i].slot];
    like.values = values;
    like.key = key;
    like.removes = removes;
    stage_emit(run, stage, like);
}

/* Like values_of, but leave out a group whose aggregates can't be computed. */
static struct sql_value *result_of(struct stage_run *run, const struct groups *groups,
    struct bytes key, struct bytes accumulator, bool removes)
{
    struct sql_value *values = values_of(run, groups, key, accumulator);
    return stage_fits(run, &groups->stage, &(struct stage_row){ .removes = removes }) ? values
                                                                                      : NULL;
}

/* Return the accumulator after a row was added or retracted. */
static struct bytes add_row(struct stage_run *run, const struct groups *groups,
    const struct stage_entry *entry, struct bytes accumulator)
{
    struct live_task *task = run->task;
    const struct stage_row *row = entry->row;
    bool ordered = !groups->query->plan.retracts; /* a retraction comes from another record */
    task->record[0] = value_int(ordered ? row->time : 0);
    task->record[1] = value_int(ordered ? row->partition : 0);
    task->record[2] = value_int(ordered ? row->offset : 0);
    task->frame.groups = row->values;
    task->key.len = 0;
    out_bytes(&task->key, entry->key.data, entry->key.len);
    task->removes = row->removes;
    live_group_accumulate(task);
    task->removes = false;
    if (!stage_fits(run, &groups->stage, row))
        return accumulator;
    if (!accumulator.data || !groups->query->plan.aggregates.count)
        return stage_copy(run, stage_bytes(&task->accumulator));
    size_t room = accumulator.len + task->accumulator.len;
    mr_acc merged = { sizeof(merged), 0, stage_alloc(run, room), accumulator.len, room,
        groups->query };
    memcpy(merged.p, accumulator.data, accumulator.len);
    if (live_merge(&merged, live_buf(&task->accumulator)) != MR_OK)
        (void)stage_damaged(run);
    return bytes_of(merged.p, merged.n);
}

static bool is_same_row(const struct sql_value *a, const struct sql_value *b, size_t width)
{
    bool same = a && b;
    for (size_t i = 0; i < width && same; i++)
        same = value_same(a[i], b[i]);
    return same;
}

/* Apply the rows of one group, and emit how its row has changed. */
static void change_group(struct stage_run *run, const struct groups *groups,
    const struct stage_entry *entries, size_t count)
{
    const struct stage *stage = &groups->stage;
    struct bytes key = entries->key, stored = stage_get(run, key), accumulator = stored;
    const struct sql_value *before =
        groups->final ? NULL : result_of(run, groups, key, stored, true);
    for (size_t i = 0; i < count && run->verdict == MR_OK; i++)
        accumulator = add_row(run, groups, &entries[i], accumulator);
    if (!accumulator.data || run->verdict != MR_OK)
        return;
    if (!stored.data)
        stage_set_timer(run, stage, key, entries->deadline);
    const struct sql_value *after = NULL;
    bool gone = false;
    if (!groups->final || groups->query->plan.retracts) {
        after = result_of(run, groups, key, accumulator, groups->final);
        gone = groups->query->plan.retracts && groups->partition.count &&
               run->task->aggregates[groups->aggregate_count].i <= 0;
    }
    if (gone || !stored.data || !bytes_equal(stored, accumulator))
        stage_put(run, key, gone ? bytes_of(NULL, 0) : accumulator);
    if (groups->final || is_same_row(before, after, stage->width))
        return;
    if (before)
        emit_group(run, stage, before, *entries[count - 1].row, true);
    if (after)
        emit_group(run, stage, after, *entries[count - 1].row, false);
}

/* Emit the row that aggregates without GROUP BY have before any row has come. */
static void start_group(struct stage_run *run, const struct groups *groups)
{
    stage_begin_key(run, &groups->stage, 0);
    struct bytes key = stage_copy(run, stage_bytes(&run->key));
    uint8_t *none = stage_alloc(run, LIVE_ACC_HEAD); /* an accumulator without aggregates */
    memset(none, 0, LIVE_ACC_HEAD);
    stage_put(run, key, bytes_of(none, LIVE_ACC_HEAD));
    const struct sql_value *values =
        result_of(run, groups, key, bytes_of(none, LIVE_ACC_HEAD), false);
    if (values)
        emit_group(
            run, &groups->stage, values, (struct stage_row){ .time = run->record->ts }, false);
}

static void run_groups(struct stage_run *run, const struct stage *stage)
{
    const struct groups *groups = (const struct groups *)stage;
    const struct live_query *whole = run->task->query;
    struct stage_sorted sorted = stage_partition_rows(run, stage, &groups->partition);
    run->task->query = groups->query;
    if (run->starts && !groups->partition.count)
        start_group(run, groups);
    for (size_t at = 0, end; at < sorted.count && run->verdict == MR_OK; at = end) {
        end = stage_same_key(&sorted, at);
        change_group(run, groups, sorted.entries + at, end - at);
    }
    run->task->query = whole;
}

/* Close the window of a group. */
static void expire_group(struct stage_run *run, const struct stage *stage, const mr_timer *timer)
{
    const struct groups *groups = (const struct groups *)stage;
    const struct live_query *whole = run->task->query;
    struct bytes key = bytes_of(timer->key.p, timer->key.n);
    run->task->query = groups->query;
    const struct sql_value *values =
        groups->final ? result_of(run, groups, key, stage_get(run, key), false) : NULL;
    if (values) {
        struct stage_row like = { .time = stage_window_time(stage, &groups->partition, values) };
        emit_group(run, stage, values, like, false);
    }
    run->task->query = whole;
    stage_put(run, key, bytes_of(NULL, 0));
    if (!groups->query->plan.keeps_values)
        return;
    live_row_key(&run->key, ROW_VALUE); /* see values.c */
    be_put32(out_add(&run->key, 4), (uint32_t)key.len);
    out_bytes(&run->key, key.data, key.len);
    stage_delete(run, stage_bytes(&run->key), timer);
}

/* ---- planning -------------------------------------------------------------------------------- */

/* Return whether the part `at` of GROUP BY follows from another bound of the same window. */
static bool is_implied(const struct stage *stage, size_t count, size_t at)
{
    const struct stage_column *own = &stage->columns[at];
    for (size_t i = 0; i < count && own->window; i++) {
        const struct stage_column *other = &stage->columns[i];
        if (other->window == own->window &&
            (other->last_ms > own->last_ms || (other->last_ms == own->last_ms && i < at)))
            return true;
    }
    return false;
}

/* Return a FROM that shows values.c which order the rows of a stage have: none if they change, that
 * of the offsets if they are those of one stream, and otherwise that of their times. */
static struct sql_from *from_like(struct stage_builder *builder, const struct stage *stage)
{
    static const struct sql_relation table = { .kind = RELATION_TABLE };
    static const struct sql_relation stream = { .kind = RELATION_STREAM };
    struct sql_from *from = sql_new(builder->arena, 2 * sizeof(*from));
    from[0].relation = stage->changes ? &table : &stream;
    from[1].relation = &stream;
    for (; stage; stage = stage->inputs[0]) {
        if (stage->inputs[1] || stage->key.unique)
            from->next = &from[1];
    }
    return from;
}

/* Plan the aggregates, which read the rows of `input`. */
static void plan_aggregates(struct stage_builder *builder, const struct stage_input *input,
    struct groups *groups, struct sql_expr *const *aggregates)
{
    struct sql_query *query = sql_new(builder->arena, sizeof(*query));
    query->from = from_like(builder, input->stage);
    for (size_t i = 0; i < groups->aggregate_count; i++) {
        struct sql_expr *copy = sql_new(builder->arena, sizeof(*copy));
        *copy = *aggregates[i];
        if (!stage_failed(builder))
            live_shape_expr(&builder->shape, copy);
        copy->args = stage_compile_all(builder, input, copy->args, copy->arg_count);
        if (copy->filter)
            copy->filter = stage_compile(builder, input, copy->filter);
        *SQL_APPEND(builder->arena, query->aggregates, query->aggregate_count) = copy;
    }
    groups->query = sql_new(builder->arena, sizeof(*groups->query));
    groups->query->state_store = STAGE_STORE;
    groups->query->on_error = builder->on_error;
    struct live_plan *plan = &groups->query->plan;
    *plan = (struct live_plan){ .statement = builder->statement,
        .query = query,
        .sink = SINK_GROUPS,
        .retracts = input->stage->changes,
        .emit = EMIT_CHANGES };
    if (!stage_failed(builder) && live_values_plan(builder->arena, plan, builder->error))
        plan->counts_rows = false;
    if (groups->aggregate_count > builder->plan->aggregate_max)
        builder->plan->aggregate_max = groups->aggregate_count;
}

/* Make the stage. `originals` are the expressions of the partition before they were compiled. */
static struct groups *new_groups(struct stage_builder *builder, const struct stage *input,
    struct stage_partition partition, struct sql_expr *const *originals, size_t aggregate_count)
{
    static const struct stage_ops ops = { "groups", run_groups, expire_group, true };
    struct groups *groups =
        stage_new(builder, &ops, sizeof(*groups), input, partition.count + aggregate_count);
    struct stage *stage = &groups->stage;
    groups->partition = partition;
    groups->aggregate_count = aggregate_count;
    groups->final = builder->final && partition.closes;
    builder->plan->waits |= groups->final;
    stage->changes = !groups->final && (input->changes || aggregate_count);
    stage->key = (struct stage_key){ .unique = true };
    for (size_t i = 0; i < partition.count; i++) {
        size_t slot = stage_slot(partition.exprs[i]);
        if (slot == NO_SLOT || !input->columns[slot].window)
            continue;
        stage->columns[i] = input->columns[slot];
        stage->columns[i].lag_ms++;
    }
    for (size_t i = 0; i < partition.count; i++) {
        if (!is_implied(stage, partition.count, i))
            stage_add_key_part(builder, &stage->key, originals[i], i);
    }
    out_printf(&builder->shape, "%d", groups->final);
    return groups;
}

static const char *lifetime(const struct groups *groups)
{
    return groups->final              ? "until its window closes, and passed on then"
           : groups->partition.closes ? "until its window closes"
                                      : "without a limit of time";
}

void stage_add_groups(
    struct stage_builder *builder, struct stage_input *input, const struct sql_query *query)
{
    struct groups *groups = new_groups(builder, input->stage,
        stage_compile_partition(builder, input, query->groups, query->group_count), query->groups,
        query->aggregate_count);
    plan_aggregates(builder, input, groups, query->aggregates);
    *input = (struct stage_input){ &groups->stage };
    for (size_t i = query->group_count; i-- > 0;)
        stage_add_name(builder, input, NULL, query->groups[i], i);
    for (size_t i = 0; i < query->aggregate_count; i++)
        stage_add_name(builder, input, NULL, query->aggregates[i], query->group_count + i);
    stage_describe(builder, input->stage,
        "add each row to its group, which is stored with %zu aggregates %s", query->aggregate_count,
        lifetime(groups));
}

void stage_add_distinct(
    struct stage_builder *builder, struct stage_input *input, const struct sql_query *query)
{
    struct stage_partition all = { 0 };
    for (size_t i = 0; i < query->column_count; i++) {
        *SQL_APPEND(builder->arena, all.exprs, all.count) =
            stage_column_expr(builder, i, query->columns[i].type);
        all.closes |= input->stage->columns[i].window != 0;
    }
    builder->plan->timer_count += all.closes;
    struct groups *groups = new_groups(builder, input->stage, all, all.exprs, 0);
    plan_aggregates(builder, input, groups, query->aggregates);
    input->stage = &groups->stage;
    for (size_t i = 0; i < input->stage->key.count; i++) {
        struct stage_key_part *part = &input->stage->key.parts[i];
        part->column.name = query->columns[part->slot].name;
    }
    stage_describe(
        builder, input->stage, "leave out repeated rows; each is stored %s", lifetime(groups));
}
