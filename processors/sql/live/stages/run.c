/* run.c - passes records and timers through the stages. See stages.h and stage.h. */
#include <stdlib.h>

#include "processors/sql/live/stages/stage.h"
#include "processors/sql/rows/written.h"
#include "protocol/base/mem.h"

/* The time of a timer that outlasts all others. At its end, a bounded run fires only the timers up
 * to the latest one that exists then, but the timer of one stage can set those of the next. */
#define LAST_TIMER_MS INT64_C(300000000000000)
enum { LAST_TIMER_TAG = -1 };

int stages_check_lookups(const struct live_query *query, char *error, size_t error_size)
{
    const struct stage_plan *plan = query->stages;
    int status = 0;
    for (size_t i = 0; i < plan->count && !status; i++) {
        const struct stage *stage = plan->stages[i];
        if (stage->from && stage->inputs[0] && !query->tables[stage->topic].aliases)
            status = sql_check_lookups(stage->from->relation, error, error_size);
    }
    return status;
}

struct stage_run *stages_create(struct live_task *task)
{
    const struct stage_plan *plan = task->query->stages;
    struct stage_run *run = mem_zalloc(1, sizeof(*run));
    run->task = task;
    run->plan = plan;
    run->outputs = mem_zalloc(plan->count, sizeof(*run->outputs));
    for (size_t i = 0; i < plan->count; i++) {
        const struct sql_from *from = plan->stages[i]->from;
        if (from)
            sql_reader_init(&run->outputs[i].reader, from->relation, from->used);
    }
    return run;
}

void stages_destroy(struct stage_run *run)
{
    if (!run)
        return;
    for (size_t i = 0; i < run->plan->count; i++)
        sql_reader_done(&run->outputs[i].reader);
    mem_free(run->outputs);
    out_done(&run->key);
    out_done(&run->value);
    mem_free(run);
}

/* ---- records and timers ---------------------------------------------------------------------- */

static void begin(struct stage_run *run, const struct sql_record *record, int64_t now)
{
    sql_scratch_reset(&run->task->frame.scratch);
    for (size_t i = 0; i < run->plan->count; i++)
        run->outputs[i].first = run->outputs[i].last = NULL;
    run->record = record;
    run->now = now;
    run->verdict = MR_OK;
    run->starts = run->has_time = false;
}

/* Run the stages from `first` on, and write the result. */
static int finish(struct stage_run *run, size_t first)
{
    const struct stage_plan *plan = run->plan;
    for (size_t i = first; i < plan->count && run->verdict == MR_OK; i++)
        plan->stages[i]->ops->run(run, plan->stages[i]);
    if (run->verdict == MR_OK)
        stage_write_result(run, plan->stages[plan->count - 1]);
    return run->verdict;
}

/* Find out whether this is the first record of the query, and note in the state that one came. */
static void check_start(struct stage_run *run)
{
    live_row_key(&run->key, ROW_STAGE);
    run->starts = !live_row_get(run->task, &run->key).p;
    run->started = !run->starts; /* the engine can still undo this record */
    if (!run->starts)
        return;
    live_row_put(run->task, &run->key, mr_bytes("", 0));
    if (run->plan->timer_count > 1)
        (void)mr_timer_at(run->task->task, mr_bytes("", 0), LAST_TIMER_TAG, LAST_TIMER_MS);
}

int stages_record(struct stage_run *run, const struct sql_record *record)
{
    mr_task *t = run->task->task;
    begin(run, record, run->plan->timer_count ? t->h->watermark(t) : INT64_MIN);
    if (!run->started)
        check_start(run);
    return finish(run, 0);
}

int stages_timer(struct stage_run *run, const mr_timer *timer)
{
    size_t index = (size_t)timer->tag & ((1u << STAGE_TAG_SHIFT) - 1);
    if (timer->tag == LAST_TIMER_TAG)
        return MR_OK;
    begin(run, NULL, timer->at);
    const struct stage *stage = index < run->plan->count ? run->plan->stages[index] : NULL;
    if (stage && stage->ops->expire && timer->key.n >= STAGE_PREFIX)
        stage->ops->expire(run, stage, timer);
    else
        (void)stage_damaged(run);
    return finish(run, index + 1);
}

/* ---- rows ------------------------------------------------------------------------------------ */

void *stage_alloc(struct stage_run *run, size_t size)
{
    /* A change with many results needs few host calls, but must show that it makes progress. */
    if (++run->allocations % 1024 == 0)
        (void)run->task->task->h->is_full(run->task->task);
    return sql_scratch_alloc(&run->task->frame.scratch, size + 1);
}

struct bytes stage_copy(struct stage_run *run, struct bytes bytes)
{
    void *copy = stage_alloc(run, bytes.len);
    if (bytes.len)
        memcpy(copy, bytes.data, bytes.len);
    return bytes_of(copy, bytes.len);
}

void stage_emit(struct stage_run *run, const struct stage *stage, struct stage_row row)
{
    struct stage_output *output = &run->outputs[stage->index];
    struct stage_row *copy = stage_alloc(run, sizeof(*copy));
    *copy = row;
    copy->next = NULL;
    *(output->last ? &output->last->next : &output->first) = copy;
    output->last = copy;
}

struct sql_value *stage_widen(
    struct stage_run *run, const struct sql_value *values, size_t count, size_t width)
{
    struct sql_value *wide = stage_alloc(run, width * sizeof(*wide));
    for (size_t i = 0; i < width; i++)
        wide[i] = i < count ? values[i] : value_null();
    return wide;
}

struct sql_value stage_eval(
    struct stage_run *run, const struct sql_expr *expr, const struct sql_value *row)
{
    run->task->frame.groups = row;
    return sql_run(expr, &run->task->frame);
}

struct sql_value *stage_eval_all(
    struct stage_run *run, struct sql_expr *const *exprs, size_t count, const struct sql_value *row)
{
    struct sql_value *values = stage_alloc(run, count * sizeof(*values));
    for (size_t i = 0; i < count; i++)
        values[i] = stage_eval(run, exprs[i], row);
    return values;
}

bool stage_holds(struct stage_run *run, struct sql_expr *const *conditions, size_t count,
    const struct sql_value *row)
{
    for (size_t i = 0; i < count; i++) {
        if (!value_is_true(stage_eval(run, conditions[i], row)))
            return false;
    }
    return true;
}

bool stage_fits(struct stage_run *run, const struct stage *stage, const struct stage_row *row)
{
    struct live_task *task = run->task;
    if (!task->frame.failed)
        return run->verdict == MR_OK;
    /* Only the record of a stream can become a dead letter: see changes.c. */
    const struct sql_from *from = run->record ? run->plan->topics[task->current->input].from : NULL;
    task->changing = !from || from->relation->kind == RELATION_TABLE ||
                     (stage->inputs[0] && stage->inputs[0]->changes) ||
                     (stage->inputs[1] && stage->inputs[1]->changes);
    task->removes = row->removes;
    if (run->verdict == MR_OK)
        run->verdict = live_misfit(task, task->frame.error);
    task->changing = task->removes = task->frame.failed = false;
    return false;
}

/* ---- sorting --------------------------------------------------------------------------------- */

struct stage_sorted stage_sorted_for(struct stage_run *run, const struct stage *stage)
{
    size_t count = 0;
    for (const struct stage_row *row = stage_rows(run, stage); row; row = row->next)
        count++;
    return (struct stage_sorted){ stage_alloc(run, count * sizeof(struct stage_entry)), 0 };
}

static int compare_entries(const void *a, const void *b)
{
    const struct stage_entry *x = a, *y = b;
    int order = bytes_compare(x->key, y->key);
    return order ? order : (x->index > y->index) - (x->index < y->index);
}

void stage_sort(struct stage_sorted *sorted)
{
    for (size_t i = 0; i < sorted->count; i++)
        sorted->entries[i].index = i;
    if (sorted->count > 1)
        qsort(sorted->entries, sorted->count, sizeof(*sorted->entries), compare_entries);
}

size_t stage_same_key(const struct stage_sorted *sorted, size_t at)
{
    size_t end = at + 1;
    while (end < sorted->count && bytes_equal(sorted->entries[at].key, sorted->entries[end].key))
        end++;
    return end;
}
