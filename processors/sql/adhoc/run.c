/* run.c - see run.h. */
#include "processors/sql/adhoc/run.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/adhoc/operators/plan.h"
#include "protocol/base/mem.h"

/* A query that the operators run. */
struct sql_plan {
    struct executor executor;
    struct sql_op *result;
};

int sql_run_fails(struct sql_run *run, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(run->error, sizeof(run->error), format, args);
    va_end(args);
    return status;
}

bool sql_run_takes_memory(struct sql_run *run, size_t size)
{
    return atomic_fetch_add(&run->memory, size) + size <= run->memory_max;
}

int sql_run_lacks_memory(struct sql_run *run, const char *what, size_t limit)
{
    bool small = limit < 1 << 20;
    return sql_run_fails(run, -ENOMEM, "%s needs more memory than the limit of %zu %s%s%s", what,
        limit >> (small ? 10 : 20), small ? "KiB" : "MiB",
        run->memory_option ? "; this option raises it: " : "",
        run->memory_option ? run->memory_option : "");
}

void sql_run_misfit(struct sql_run *run, const char *reason)
{
    atomic_fetch_add(&run->misfits, 1);
    if (!atomic_flag_test_and_set(&run->misfit_lock)) /* only the first reason is kept */
        (void)snprintf(run->misfit, sizeof(run->misfit), "%s", reason);
}

const struct sql_topic_end *sql_run_topic_end(const struct sql_run *run, struct bytes topic)
{
    const struct sql_topic_end *end = (run->outer ? run->outer : run)->ends;
    while (end && !bytes_equal(end->topic, topic))
        end = end->next;
    return end;
}

static void topic_end_done(void *end)
{
    mem_free(((struct sql_topic_end *)end)->partitions);
}

/* Note where a topic ends. If that fails, the operator that reads it reports why. */
static void note_topic_end(
    void *context, const struct sql_from *from, const struct sql_needed *needed)
{
    struct sql_run *run = context;
    const struct sql_relation *relation = from->relation;
    if (relation->kind == RELATION_LIST || relation->kind == RELATION_FILE ||
        sql_run_topic_end(run, relation->topic))
        return;
    struct sql_topic_end noted = { .next = run->ends, .topic = relation->topic };
    if (run->source->open(run->source->context, noted.topic, &noted.partitions, &noted.count))
        return;
    run->ends = executor_own(&run->plan->executor, sizeof(noted), topic_end_done);
    *run->ends = noted;
}

/* Reset the counters before the operators run the query again. */
static void begin_again(struct sql_run *run)
{
    atomic_store(&run->memory, 0);
    atomic_store(&run->misfits, 0);
    atomic_store(&run->records, 0);
    atomic_flag_clear(&run->misfit_lock);
}

static int begin(struct sql_run *run)
{
    bool scans = run->engine != ENGINE_OPERATORS && sql_scan_fits(run->query);
    if (run->engine == ENGINE_SCAN && !scans)
        return sql_run_fails(run, -ENOTSUP, "scan.c can't run this query");
    int r = scans ? sql_scan_open(run) : -E2BIG;
    if (r != -E2BIG)
        return r;
    if (run->engine == ENGINE_SCAN)
        return sql_run_lacks_memory(run, "the query", run->memory_max);
    begin_again(run);
    run->plan = mem_alloc(sizeof(*run->plan));
    executor_init(&run->plan->executor, run);
    run->plan->result =
        plan_statement(&run->plan->executor, &(struct plan_steps){ note_topic_end, NULL, run });
    op_open(run->plan->result);
    return run->plan->executor.status;
}

static int pass_rows(struct sql_run *run, struct sql_plan *plan)
{
    plan->executor.stack = (uintptr_t)__builtin_frame_address(0);
    while (op_next(plan->result) && executor_continues(&plan->executor)) {
        if (!run->row(run->context, plan->result->values))
            return 1;
    }
    return plan->executor.status;
}

int sql_run_next(struct sql_run *run)
{
    int r = run->scan || run->plan ? 0 : begin(run);
    if (r)
        return r;
    return run->scan ? sql_scan_next(run) : pass_rows(run, run->plan);
}

void sql_run_done(struct sql_run *run)
{
    sql_scan_close(run);
    if (run->plan)
        executor_done(&run->plan->executor);
    mem_free(run->plan);
    run->plan = NULL;
    run->ends = NULL;
}
