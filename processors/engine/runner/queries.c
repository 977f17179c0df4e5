/* queries.c - reads the state of running processors. See queries.h. */
#include "processors/engine/runner/queries.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/engine/runner/runner.h"

PRINTF_LIKE(3, 4)
static void refuse(struct processors_query *query, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(query->error, sizeof(query->error), format, args);
    va_end(args);
    query->done(query, status);
}

/* ---- the queries of a runner ----------------------------------------------------------------- */

bool runner_submit_query(struct runner *runner)
{
    struct list *first = list_first(&runner->queries);
    if (!first || !runner_is_restored(runner->state) || runner->job_running ||
        commit_has_sealed(runner->commit) || runner->stopping)
        return false;
    const struct processors_query *query = list_entry(first, struct processors_query, link);
    runner->query = (struct task_query){
        .store = query->store_index,
        .from = query->from,
        .to = query->to,
        .time = query->time,
        .cursor = query->position.cursor,
        .rows_max = query->rows_max ? query->rows_max - query->count : 0,
        .rows = runner->query.rows,
    };
    runner->loop.request->query = &runner->query;
    runner_submit(runner, TASK_QUERY);
    return true;
}

static void start_query(struct runner *runner, struct processors_query *query)
{
    if (runner->stopping) {
        refuse(query, -ESHUTDOWN, "processor '%s' is stopping", runner->processor->name);
    } else if (runner->state == RUNNER_FAILED) {
        refuse(query, -EBUSY, "processor '%s' has failed", runner->processor->name);
    } else {
        list_append(&runner->queries, &query->link);
        (void)runner_submit_query(runner);
    }
}

/* Complete the query if it is finished or has reached a limit. Otherwise start its next job. */
static void continue_query(struct runner *runner, struct processors_query *query)
{
    const struct processor *processor = runner->processor;
    query->position.cursor = runner->query.cursor;
    if (runner->query.done)
        query->position = (struct query_position){ .task = query->position.task + 1 };
    query->finished = query->position.task >= processor->runner_count;
    bool enough = query->rows_max ? query->count >= query->rows_max : query->count > 0;
    if (query->finished || enough || query->rows.len >= QUERY_BYTES ||
        ++query->jobs == QUERY_JOBS_MAX)
        query->done(query, 0);
    else
        start_query(processor->runners[query->position.task], query);
}

void runner_query_done(struct runner *runner)
{
    struct processors_query *query =
        list_entry(list_first(&runner->queries), struct processors_query, link);
    if (runner->loop.result->status == TASK_LOST) {
        query->deaths += runner->loop.result->reason[0] != '\0';
        if (query->deaths == RESTARTS_KILLS_MAX) { /* otherwise it is repeated after the restart */
            list_remove(&query->link);
            refuse(query, -EIO, "processor '%s' can't read its state: %s", runner->processor->name,
                runner->loop.result->reason);
        }
        runner_lost(runner);
    } else {
        list_remove(&query->link);
        out_bytes(&query->rows, runner->query.rows.data, runner->query.rows.len);
        query->count += runner->query.count;
        continue_query(runner, query);
        runner_continue(runner);
    }
    if (runner->stopping)
        runner_refuse_queries(runner);
}

void runner_refuse_queries(struct runner *runner)
{
    /* A running job uses the keys of the first query. */
    bool running = runner->job_running && runner->job_kind == TASK_QUERY;
    struct list *node = running ? runner->queries.next->next : runner->queries.next;
    while (node != &runner->queries) {
        struct processors_query *query = list_entry(node, struct processors_query, link);
        node = node->next;
        list_remove(&query->link);
        refuse(query, -ESHUTDOWN, "processor '%s' has stopped", runner->processor->name);
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

/* Find query->store and set query->store_index. If it is missing, fail the query and return
 * false. */
static bool find_store(const struct processor *processor, struct processors_query *query)
{
    const struct task_settings *settings = &processor->settings;
    struct out names = { 0 };
    bool found = false;
    for (size_t i = 0; i < settings->store_count && !found; i++) {
        const char *name = settings_store_name(&settings->stores[i]);
        query->store_index = (uint32_t)i;
        found = strcmp(name, query->store) == 0;
        out_printf(&names, "%s'%s'", i ? ", " : "", name);
    }
    if (!found)
        refuse(query, -ENOENT, "processor '%s' has no store '%.100s'; it has %.*s", processor->name,
            query->store, names.len ? (int)names.len : 4,
            names.len ? (const char *)names.data : "none");
    out_done(&names);
    return found;
}

static const struct processor *find_processor(const struct processors *processors, const char *name)
{
    list_foreach (node, &processors->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (processor->name && strcmp(processor->name, name) == 0 && !processor->leaving)
            return processor;
    }
    return NULL;
}

void processors_query(struct processors *processors, struct processors_query *query)
{
    const struct processor *processor = find_processor(processors, query->name);
    list_init(&query->link);
    if (!processor) {
        refuse(query, -ENOENT, "there is no processor '%.100s'", query->name);
    } else if (processor->state != PROCESSOR_RUNNING) {
        refuse(query, -EBUSY, "processor '%s' is not running", processor->name);
    } else if (find_store(processor, query)) {
        struct runner *runner = NULL;
        if (query->position.task < processor->runner_count)
            runner = processor->runners[query->position.task];
        query->finished = !runner;
        if (runner)
            start_query(runner, query);
        else
            query->done(query, 0);
    }
}
