/* task.c - see task.h. */
#include "processors/sql/live/task.h"
#include "processors/sql/language/window.h"
#include "processors/sql/live/module.h"

#include <errno.h>
#include <stdio.h>

#include "processors/sql/live/properties.h"
#include "processors/sql/live/shape.h"
#include "processors/sql/live/stages/stages.h"
#include "processors/sql/live/tables.h"
#include "processors/sql/rows/table_key.h"
#include "processors/sql/rows/writer.h"
#include "processors/sql/rows/written.h"
#include "processors/task/skipped.h"
#include "protocol/base/mem.h"
#include "protocol/base/murmur2.h"
#include "protocol/formats/json/json.h"

/* ---- instances ------------------------------------------------------------------------------- */

/* Warn of properties that have no effect in a file of queries. The broker applies them only when it
 * executes a statement. A processor can't declare a retention for its output. */
static void warn_of_properties(mr_task *t, const struct sql_statement *statement)
{
    if (sql_property(statement, "retention").data && !t->h->conf_str(t, SQL_MODULE_KEY).n)
        t->h->log(t, MR_LOG_WARNING,
            "the property retention has no effect in a processor's file; run the statement with "
            "`millrace sql`, or set retention.ms and cleanup.policy of the topic");
    bool has_settings = sql_property(statement, "start").data ||
                        sql_property(statement, "idle").data ||
                        sql_property(statement, "memory").data;
    if (has_settings && !t->h->conf_str(t, SQL_MODULE_KEY).n)
        t->h->log(t, MR_LOG_WARNING,
            "the properties start, idle and memory have no effect in a processor's file; give "
            "them as settings of the processor");
}

/* Return whether nested values must keep the text that they have in the records. In dialect 7, this
 * text can be in the keys of state and of output records. */
static bool keeps_nested_text(const struct live_query *query)
{
    const struct live_plan *plan = &query->plan;
    bool joins = false;
    for (size_t i = 1; i < query->part_count; i++)
        joins |= query->parts[i].from->relation != NULL;
    return plan->statement->dialect_7 && (joins || plan->sink != SINK_ROWS || plan->key_count);
}

int live_create(mr_task *t)
{
    const struct live_query *query = t->self;
    if (!query->sends)
        warn_of_properties(t, query->plan.statement);
    const struct live_plan *plan = &query->plan;
    struct live_task *task = mem_zalloc(1, sizeof(*task));
    task->query = query;
    task->task = t;
    task->groups = mem_zalloc(
        plan->query->group_count + plan->top.partition_count + 1, sizeof(struct sql_value));
    size_t aggregates = query->stages ? query->stages->aggregate_max : plan->query->aggregate_count;
    task->aggregates = mem_zalloc(aggregates + 2, sizeof(struct sql_value));
    task->results = mem_zalloc(plan->query->item_count + 1, sizeof(struct sql_value));
    task->encoder = sql_encoder_create(
        query->output, plan->statement->query->columns, plan->statement->query->item_count);
    if (plan->outer)
        task->outer_results = mem_zalloc(plan->outer->item_count + 1, sizeof(struct sql_value));
    task->frame.groups = task->groups;
    task->frame.aggregates = task->aggregates;
    for (size_t i = 0; i < query->part_count; i++) {
        const struct sql_from *from = query->parts[i].from;
        if (from->relation) {
            sql_reader_init(&task->readers[i], from->relation, from->used);
            task->readers[i].members.as_written = task->readers[i].key_members.as_written =
                keeps_nested_text(query);
            task->frame.rows[from->index] = task->readers[i].values;
        } else {
            task->frame.rows[from->index] = task->unnested[i];
        }
    }
    if (plan->outer)
        task->frame.rows[plan->outer->from->index] = task->results;
    task->stages = query->stages ? stages_create(task) : NULL;
    t->self = task;
    char error[200] = "";
    int status = query->sends ? 0 : sql_encoder_open(task->encoder, error, sizeof(error));
    task->stamp = live_stamp_create(query);
    if (!status && query->stages)
        status = stages_check_lookups(query, error, sizeof(error));
    for (size_t i = 1; i < query->part_count && !status; i++) {
        const struct sql_relation *relation = query->parts[i].from->relation;
        if (relation && relation->kind == RELATION_TABLE && !live_has_aliases(query, relation))
            status = sql_check_lookups(relation, error, sizeof(error));
    }
    if (status)
        return t->h->fail(t, status == -EEXIST || status == -EINVAL ? MR_FATAL : MR_RETRY, error);
    return MR_OK;
}

void live_destroy(mr_task *t)
{
    struct live_task *task = t->self;
    for (size_t i = 0; i < task->query->part_count; i++)
        sql_reader_done(&task->readers[i]);
    for (size_t i = 0; i < LIVE_INPUTS_MAX; i++)
        sql_key_reader_destroy(task->key_readers[i]);
    for (size_t i = 0; i < LIVE_PARTS_MAX; i++)
        out_done(&task->found[i].bytes);
    out_done(&task->changed.bytes);
    out_done(&task->alias);
    stages_destroy(task->stages);
    sql_encoder_destroy(task->encoder);
    sql_frame_done(&task->frame);
    live_stamp_destroy(task->stamp);
    mem_free(task->groups);
    mem_free(task->aggregates);
    mem_free(task->results);
    mem_free(task->outer_results);
    out_done(&task->key);
    out_done(&task->value);
    out_done(&task->accumulator);
    out_done(&task->touched);
    for (size_t i = 0; i < ARRAY_COUNT(task->change.rows); i++) {
        out_done(&task->change.rows[i].key);
        out_done(&task->change.rows[i].value);
    }
    mem_free(task);
}

int live_check_state(struct live_task *task, bool keeps)
{
    struct bytes shape = task->query->shape, part;
    char reason[200];
    if (task->checked || task->query->state_store == NO_STORE)
        return MR_OK;
    live_row_key(&task->key, ROW_SHAPE);
    mr_buf before = live_row_get(task, &task->key);
    if (before.p && !live_shape_continues(shape, bytes_of(before.p, before.n), &part)) {
        (void)snprintf(reason, sizeof(reason),
            "the query can't continue with its state after a change of %.*s; unload the processor "
            "with --forget to start without the old state",
            (int)part.len, (const char *)part.data);
        return task->task->h->fail(task->task, MR_FATAL, reason);
    }
    if (keeps && !(before.p && bytes_equal(shape, bytes_of(before.p, before.n))))
        live_row_put(task, &task->key, mr_bytes(shape.data, shape.len));
    task->checked = keeps;
    return MR_OK;
}

/* ---- results --------------------------------------------------------------------------------- */

int live_misfit(struct live_task *task, const char *reason)
{
    if (task->changing && task->query->on_error != MISFIT_FAIL)
        return live_change_misfit(task, reason);
    static const int verdicts[] = {
        [MISFIT_DEAD] = MR_DEAD, [MISFIT_DROP] = MR_DROP, [MISFIT_FAIL] = MR_FATAL
    };
    task->frame.failed = false;
    return task->task->h->fail(task->task, verdicts[task->query->on_error], reason);
}

void live_late(struct live_task *task)
{
    task->task->h->count(task->task, "late", 1);
    task->task->h->count(task->task, TASK_METRIC_LATE, 1);
}

int live_unread(struct live_task *task, const struct sql_reader *reader)
{
    if (!reader->status)
        return live_misfit(task, reader->error);
    return task->task->h->fail(task->task, MR_RETRY, reader->error);
}

/* Write {"name":null} as the key of a table row whose only key column is NULL. A plain text such as
 * "" can't be used, because it could be the key of another row. */
static void write_null_key(struct live_task *task)
{
    task->key.len = 0;
    out_text(&task->key, "{");
    json_write_string(&task->key, task->query->plan.key_columns[0].name);
    out_text(&task->key, ":null}");
}

/* Write the key of the result row to task->key. Returns false if it is null. */
static bool write_key(struct live_task *task, int64_t rank)
{
    const struct live_plan *plan = &task->query->plan;
    struct sql_value values[SQL_KEY_COLUMNS_MAX];
    struct sql_column columns[SQL_KEY_COLUMNS_MAX];
    size_t count = plan->key_count;
    task->key.len = 0;
    for (size_t i = 0; i < count; i++)
        values[i] = sql_run(plan->keys[i], &task->frame);
    if (!plan->rank_key.name.data)
        return live_encode_key(task, (struct sql_row){ plan->key_columns, values, count });
    if (count)
        memcpy(columns, plan->key_columns, count * sizeof(*columns));
    columns[count] = plan->rank_key;
    values[count++] = value_int(rank);
    return live_encode_key(task, (struct sql_row){ columns, values, count });
}

/* Return whether the query writes a table, whose records must have keys. */
static bool writes_table(const struct live_query *query)
{
    return query->output && query->output->kind == RELATION_TABLE;
}

/* Copy the input's key to task->key, and return whether it is not null. */
static bool copy_key(struct live_task *task)
{
    const mr_rec *r = task->current;
    mr_buf key = task->changing ? task->change.first_key : r ? r->key : mr_bytes(NULL, 0);
    task->key.len = 0;
    out_bytes(&task->key, key.p, key.n);
    return key.p;
}

void live_compute(struct live_task *task)
{
    const struct live_plan *plan = &task->query->plan;
    for (size_t i = 0; i < plan->query->item_count; i++) {
        if (!plan->top.limit || i != plan->top.item)
            task->results[i] = sql_run(plan->query->outputs[i], &task->frame);
    }
}

bool live_format(struct live_task *task, int64_t rank, bool deletes, bool *ret_has_key)
{
    const struct live_plan *plan = &task->query->plan;
    const struct sql_query *query = plan->outer ? plan->outer : plan->query;
    struct sql_value *results = plan->outer ? task->outer_results : task->results;
    if (rank)
        task->results[plan->top.item] = value_int(rank);
    for (size_t i = 0; plan->outer && i < query->item_count; i++)
        results[i] = sql_run(query->outputs[i], &task->frame);
    if (deletes) /* only the key must be valid */
        task->frame.failed = false;
    bool has_key = false;
    if (!(task->query->output && task->query->output->no_key) &&
        !live_key_from_row(task, results, &has_key))
        has_key = plan->key_count || rank || plan->sink != SINK_ROWS ? write_key(task, rank)
                                                                     : copy_key(task);
    if (task->stamp && !deletes && !task->frame.failed)
        live_stamp_row(task, results);
    if (task->frame.failed)
        return false;
    if (!has_key && writes_table(task->query)) {
        if (plan->statement->kind != STATEMENT_INSERT) {
            write_null_key(task);
            has_key = true;
        } else if (!deletes) { /* a declared table reads its key columns from the key */
            (void)sql_row_fails(&task->frame, "the primary key of a table can't be NULL");
            return false;
        }
    }
    task->value.len = 0;
    int status = deletes ? 0
                         : sql_encode(task->encoder, results, &task->value, task->frame.error,
                               sizeof(task->frame.error));
    task->null_value = status > 0;
    *ret_has_key = has_key;
    return status >= 0;
}

void live_emit(struct live_task *task, const struct out *key, const struct out *value, int64_t ts)
{
    mr_out out = { sizeof(out), 0, 0, { NULL, 0 }, { NULL, 0 }, ts, NULL, 0, 0 };
    if (!key && writes_table(task->query))
        return; /* a row without a key was never written, so there is nothing to delete */
    if (key)
        out.key = live_buf(key);
    if (value && !task->null_value)
        out.value = live_buf(value);
    if (value && task->stamp)
        out.ts = task->stamp_ms;
    out.flags = out.ts == INT64_MIN ? 0 : MR_OUT_TS;
    if (key && task->query->partitions > 0) {
        out.flags |= MR_OUT_PARTITION;
        out.partition = murmur2_partition(bytes_of(out.key.p, out.key.n), task->query->partitions);
    }
    (void)task->task->h->emit(task->task, &out); /* the engine remembers a failure */
}

int live_write(struct live_task *task, int64_t rank, bool deletes, int64_t ts)
{
    bool has_key;
    if (!live_format(task, rank, deletes, &has_key)) {
        int verdict = live_misfit(task, task->frame.error);
        /* If the record is only skipped, the old row must still be deleted from the result. */
        return verdict != MR_OK || deletes ? verdict : live_write(task, rank, true, ts);
    }
    live_emit(task, has_key ? &task->key : NULL, deletes ? NULL : &task->value, ts);
    return MR_OK;
}

/* ---- records --------------------------------------------------------------------------------- */

int live_sink(struct live_task *task)
{
    const struct live_plan *plan = &task->query->plan;
    if (plan->query->where && !value_is_true(sql_run(plan->query->where, &task->frame)))
        return task->frame.failed ? live_misfit(task, task->frame.error) : MR_OK;
    switch (plan->sink) {
    case SINK_GROUPS: return live_group_add(task);
    case SINK_TOP:
        live_compute(task);
        return plan->top.changes ? live_change_keep(task) : live_top_add(task);
    case SINK_ROWS:
    default:
        live_compute(task);
        return plan->retracts ? live_change_keep(task) : live_write(task, 0, false, task->row_ts);
    }
}

static struct sql_record record_of(
    const mr_rec *r, struct sql_header *headers, struct live_task *task)
{
    struct sql_record record = { bytes_of(r->key.p, r->key.n), bytes_of(r->value.p, r->value.n),
        r->ts, r->offset, r->partition, 0, headers };
    for (uint32_t i = 0; r->extra && i < r->extra->nheaders && i < 64; i++) {
        const mr_kv *header = &r->extra->headers[i];
        headers[record.header_count++] =
            (struct sql_header){ bytes_of(header->key.p, header->key.n),
                bytes_of(header->value.p, header->value.n) };
    }
    task->record[0] = value_int(r->ts);
    task->record[1] = value_int(r->partition);
    task->record[2] = value_int(r->offset);
    return record;
}

int64_t live_result_time(const struct live_task *task, const mr_window *window)
{
    const struct live_plan *plan = &task->query->plan;
    if (!plan->window)
        return task->newest ? task->newest : INT64_MIN;
    const struct sql_window *spec = &plan->window->window;
    if (plan->emit == EMIT_FINAL || spec->kind == WINDOW_SESSION)
        return sql_window_bound(spec, window->end) - 1;
    /* The end of an open window is in the future. Its last row may be written before it closes or
     * when it does, so all its rows get the start. */
    int64_t start = sql_window_bound(spec, window->start);
    return start > 0 ? start : 0;
}

/* Set task->time to the record's time. If a column holds the time, also pass it to the engine. */
static int set_time(struct live_task *task, size_t part)
{
    const struct sql_from *windowed = task->query->plan.window;
    task->time = task->record[0].i;
    if (!task->query->parts[part].event_time)
        return MR_OK;
    struct sql_value time = sql_run(task->query->parts[part].from->time, &task->frame);
    task->frame.failed = false;
    int64_t scaled = time.i;
    if (windowed && time.tag != VALUE_NULL && zone_covers(time.i))
        scaled = sql_window_scale(&windowed->window, time.i);
    if (time.tag == VALUE_NULL || scaled < 0) {
        if (windowed || task->query->stream_part || task->query->plan.sink == SINK_ROWS)
            return live_misfit(task, "the time of the record is missing, or before 1970");
        time.i = scaled = task->newest; /* groups and first rows need no time of their own */
    }
    task->time = time.i;
    bool again = part > 0 && task->query->parts[part].input == task->query->parts[0].input;
    if (!again)
        (void)task->task->h->event_time(task->task, scaled);
    return MR_OK;
}

/* Pass a tombstone of a stream on if the query is a plain projection, as ksqlDB does. */
static int pass_tombstone(struct live_task *task)
{
    const struct live_plan *plan = &task->query->plan;
    bool has_key;
    if (plan->sink != SINK_ROWS || task->query->part_count > 1 || plan->query->where)
        return MR_OK;
    live_compute(task);
    if (live_format(task, 0, true, &has_key) && has_key)
        live_emit(task, &task->key, NULL, INT64_MIN);
    task->frame.failed = false;
    return MR_OK;
}

/* Process a record of the first relation, or of a stream that is joined to it. */
static int take_row(struct live_task *task, const struct sql_record *record, size_t part)
{
    const struct live_query *query = task->query;
    struct sql_reader *reader = &task->readers[part];
    sql_scratch_reset(&task->frame.scratch);
    if (!sql_reader_read(reader, record, &task->frame.scratch))
        return live_unread(task, reader);
    if (sql_reader_skips(reader, record))
        return pass_tombstone(task);
    task->row_ts = INT64_MIN;
    int verdict = set_time(task, part);
    if (verdict != MR_OK)
        return verdict;
    task->newest = task->time > task->newest ? task->time : task->newest;
    return query->stream_part ? live_join_streams(task, part) : live_join(task, 1);
}

/* Compute the results of a record. Two streams that are joined can have the same topic. */
static int run_record(struct live_task *task, const struct sql_record *record)
{
    const mr_rec *r = task->current;
    const struct live_query *query = task->query;
    int verdict = MR_OK;
    if (task->stages)
        return stages_record(task->stages, record);
    for (size_t part = 0; part < query->part_count && verdict == MR_OK; part++) {
        if (query->parts[part].input != r->input)
            continue;
        if (!query->plan.retracts) {
            verdict = take_row(task, record, part);
            continue;
        }
        task->newest = r->ts > task->newest ? r->ts : task->newest;
        verdict = live_change(task, record, part);
    }
    return verdict;
}

static int take_record(struct live_task *task, const mr_rec *r)
{
    struct sql_header headers[64];
    struct sql_record record = record_of(r, headers, task);
    const struct live_table *table = &task->query->tables[r->input];
    task->frame.now_ms = task->task->h->now_ms(task->task);
    task->current = r;
    if (!table->relation)
        return run_record(task, &record);
    int verdict = live_table_begin(task, &record);
    if (verdict == MR_OK && table->changes)
        verdict = run_record(task, &record);
    if (verdict == MR_OK)
        live_table_end(task, &record);
    return verdict;
}

int live_batch(mr_task *t, mr_batch *batch)
{
    struct live_task *task = t->self;
    int verdict = MR_OK;
    for (const mr_rec *r; verdict == MR_OK && (r = mr_next(batch));) {
        verdict = live_check_state(task, true);
        if (verdict == MR_OK)
            verdict = take_record(task, r);
    }
    task->current = NULL;
    task->checked &= verdict == MR_OK; /* the engine may undo what the check has written */
    return verdict;
}

int live_timer(mr_task *t, const mr_timer *timer)
{
    struct live_task *task = t->self;
    int verdict = live_check_state(task, true);
    if (verdict != MR_OK)
        return verdict;
    task->current = NULL;
    task->frame.now_ms = t->h->now_ms(t);
    if (task->stages)
        return stages_timer(task->stages, timer);
    return task->query->stream_part ? live_join_lone(task, timer) : live_rank_clean(task, timer);
}
