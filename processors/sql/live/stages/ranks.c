/*
 * ranks.c - the stage for ROW_NUMBER() ... <= n. See stage.h.
 *
 * The state has the rows of each partition in their order, with the key
 *     the values of the partition | those of ORDER BY | the position of the record | the row's hash
 * and the value
 *     u64 how often the input has this row | the row
 * If the input can retract rows, the keys have no positions, and all rows are kept: any of them can
 * move up. Otherwise only the first n are.
 */
#include "processors/sql/live/stages/build.h"

struct ranks {
    struct stage stage;
    struct stage_partition partition;
    const struct sql_order *order;
    size_t order_count, limit;
    bool final; /* the rows are emitted when their window closes */
};

/* The stored rows that have the first ranks of a partition. */
struct first_rows {
    struct bytes *rows;
    size_t count;
};

static uint64_t copies_of(struct bytes value)
{
    return value.len >= 8 ? be_get64(value.data) : 0;
}

static struct bytes row_of(struct bytes value)
{
    return bytes_of(value.data + 8, value.len - 8);
}

/* Read the first rows of a partition, and delete up to `surplus` rows that follow them. */
static struct first_rows read_first(
    struct stage_run *run, const struct ranks *ranks, struct bytes partition, size_t surplus)
{
    const struct stage_stored *all = stage_scan(run, partition, partition, ranks->limit + surplus);
    size_t count = 0;
    for (const struct stage_stored *stored = all; stored; stored = stored->next) {
        if (count >= ranks->limit && surplus)
            stage_put(run, stored->key, bytes_of(NULL, 0));
        count += copies_of(stored->value);
    }
    count = count < ranks->limit ? count : ranks->limit;
    struct first_rows first = { stage_alloc(run, count * sizeof(*first.rows)), 0 };
    for (const struct stage_stored *stored = all; stored; stored = stored->next) {
        for (uint64_t i = copies_of(stored->value); i > 0 && first.count < count; i--)
            first.rows[first.count++] = row_of(stored->value);
    }
    return first;
}

static void emit_rank(struct stage_run *run, const struct ranks *ranks, struct bytes partition,
    struct bytes stored, size_t rank, bool removes)
{
    const struct stage *stage = &ranks->stage;
    struct stage_row row;
    struct sql_value *key =
        stage_partition_values(run, &ranks->partition, partition, ranks->partition.count + 1);
    if (!key || !stage_read_row(run, stage->inputs[0], stored, &row))
        return;
    struct sql_value *values = stage_widen(run, row.values, stage->width - 1, stage->width);
    values[stage->width - 1] = key[ranks->partition.count] = value_int((int64_t)rank);
    if (ranks->final)
        row.time = stage_window_time(stage, &ranks->partition, key);
    row.values = values;
    row.key = key;
    row.removes = removes;
    stage_emit(run, stage, row);
}

/* Add a row to the state, or remove it. */
static void keep_row(
    struct stage_run *run, const struct ranks *ranks, const struct stage_entry *own)
{
    const struct stage *input = ranks->stage.inputs[0];
    run->key.len = run->value.len = 0;
    out_bytes(&run->key, own->key.data, own->key.len);
    stage_write_order(run, ranks->order, ranks->order_count, own->row);
    if (!stage_fits(run, &ranks->stage, own->row))
        return;
    if (!input->changes)
        stage_write_position(&run->key, own->row);
    (void)out_add(&run->value, 8);
    stage_write_row(&run->value, input, own->row);
    stage_write_hash(&run->key, row_of(stage_bytes(&run->value)));
    uint64_t copies = copies_of(stage_get(run, stage_bytes(&run->key)));
    copies = own->row->removes ? copies - (copies > 0) : copies + 1;
    be_put64(run->value.data, copies);
    stage_put(run, stage_bytes(&run->key), copies ? stage_bytes(&run->value) : bytes_of(NULL, 0));
}

/* Apply the rows of one partition, and emit the ranks whose rows have changed. */
static void change_partition(struct stage_run *run, const struct ranks *ranks,
    const struct stage_entry *entries, size_t count)
{
    struct bytes partition = entries->key;
    struct first_rows before = read_first(run, ranks, partition, 0);
    if (!before.count)
        stage_set_timer(run, &ranks->stage, partition, entries->deadline);
    for (size_t i = 0; i < count; i++)
        keep_row(run, ranks, &entries[i]);
    struct first_rows after =
        read_first(run, ranks, partition, ranks->stage.inputs[0]->changes ? 0 : count);
    for (size_t i = 0; !ranks->final && (i < before.count || i < after.count); i++) {
        if (i < before.count && i < after.count &&
            bytes_equal(stage_row_content(before.rows[i]), stage_row_content(after.rows[i])))
            continue;
        if (i < before.count)
            emit_rank(run, ranks, partition, before.rows[i], i + 1, true);
        if (i < after.count)
            emit_rank(run, ranks, partition, after.rows[i], i + 1, false);
    }
}

static void run_ranks(struct stage_run *run, const struct stage *stage)
{
    const struct ranks *ranks = (const struct ranks *)stage;
    struct stage_sorted sorted = stage_partition_rows(run, stage, &ranks->partition);
    for (size_t at = 0, end; at < sorted.count && run->verdict == MR_OK; at = end) {
        end = stage_same_key(&sorted, at);
        change_partition(run, ranks, sorted.entries + at, end - at);
    }
}

/* Close the window of a partition. The tag of the timer has the number of ranks that are done. */
static void expire_partition(
    struct stage_run *run, const struct stage *stage, const mr_timer *timer)
{
    const struct ranks *ranks = (const struct ranks *)stage;
    struct bytes partition = bytes_of(timer->key.p, timer->key.n);
    size_t rank = (size_t)timer->tag >> STAGE_TAG_SHIFT, count = 0;
    for (const struct stage_stored *stored = stage_scan(run, partition, partition, STAGE_CHUNK);
         stored; stored = stored->next, count++) {
        for (uint64_t i = copies_of(stored->value); ranks->final && i > 0 && rank < ranks->limit;
             i--)
            emit_rank(run, ranks, partition, row_of(stored->value), ++rank, false);
        stage_put(run, stored->key, bytes_of(NULL, 0));
    }
    if (count == STAGE_CHUNK)
        (void)mr_timer_at(run->task->task, timer->key,
            (int64_t)(rank << STAGE_TAG_SHIFT | stage->index), timer->at);
}

/* Give all bounds of a partition's window the lag that follows from its deadline. */
static void keep_window(struct stage *stage, const struct stage_column *bound)
{
    const struct stage *input = stage->inputs[0];
    for (size_t i = 0; i < input->width; i++) {
        if (input->columns[i].window != bound->window)
            continue;
        stage->columns[i] = input->columns[i];
        stage->columns[i].lag_ms = bound->lag_ms - bound->last_ms + input->columns[i].last_ms + 1;
    }
}

void stage_add_ranks(struct stage_builder *builder, struct stage_input *input,
    const struct sql_expr *call, size_t limit)
{
    static const struct stage_ops ops = { "ranks", run_ranks, expire_partition, true };
    const struct sql_over *over = call->over;
    const struct stage *before = input->stage;
    if (!over->order_count)
        stage_refuse(builder, call->place, "ROW_NUMBER needs ORDER BY in a continuous query");
    struct ranks *ranks = stage_new(builder, &ops, sizeof(*ranks), before, before->width + 1);
    struct stage *stage = &ranks->stage;
    ranks->partition =
        stage_compile_partition(builder, input, over->partition, over->partition_count);
    ranks->order = stage_compile_order(builder, input, over);
    ranks->order_count = over->order_count;
    ranks->limit = limit;
    ranks->final = builder->final && ranks->partition.closes;
    builder->plan->waits |= ranks->final;
    stage->changes = !ranks->final;
    stage->key = (struct stage_key){ .unique = true };
    for (size_t i = 0; i < over->partition_count; i++) {
        size_t slot = stage_slot(ranks->partition.exprs[i]);
        stage_add_key_part(builder, &stage->key, over->partition[i], slot);
        if (slot == NO_SLOT || !before->columns[slot].window)
            continue;
        keep_window(stage, &before->columns[slot]);
    }
    if (limit > 1 || !over->partition_count) {
        stage_add_key_part(builder, &stage->key, call, before->width);
        stage->key.parts[over->partition_count].column.name = bytes_text("rank");
    }
    input->stage = stage;
    stage_add_name(builder, input, NULL, call, before->width);
    out_printf(&builder->shape, "%zu ", limit);
    for (size_t i = 0; i < before->width; i++)
        out_printf(&builder->shape, "%d", before->columns[i].unused);
    stage_describe(builder, stage, "keep the first %zu rows of each list %s", limit,
        ranks->partition.closes ? "until its window closes" : "without a limit of time");
}
