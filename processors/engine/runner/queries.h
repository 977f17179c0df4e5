/*
 * queries.h - reads the state of running processors.
 *
 * A query reads the rows of one store from all tasks of a processor, in several jobs (TASK_QUERY)
 * between the steps of each task. It ends when it has enough rows or has taken long enough; a
 * further query continues at its position.
 */
#ifndef PROCESSORS_ENGINE_RUNNER_QUERIES_H
#define PROCESSORS_ENGINE_RUNNER_QUERIES_H

#include "processors/engine/processors.h"
#include "processors/task/query.h"
#include "protocol/base/list.h"

enum { QUERY_JOBS_MAX = 100 }; /* jobs of one query */

/* Where a query continues; zeroed: at the start. */
struct query_position {
    uint32_t task;
    struct state_cursor cursor;
};

/* A request to read rows. It must stay valid until `done` is called. */
struct processors_query {
    const char *name, *store; /* processor and store; may be freed after processors_query returns */
    /* See struct task_query. The keys must stay valid until `done` is called. */
    struct bytes from, to;
    int64_t time;
    size_t rows_max;
    struct query_position position; /* where to start; updated to where to continue */
    /* Called with the status: 0, -ENOENT (no such processor or store), -EBUSY (the processor is not
     * running), -ESHUTDOWN (it has stopped) or -EIO (the query kills its worker process). After an
     * error, `error` has a message. */
    void (*done)(struct processors_query *query, int status);

    /* ---- result ---- */
    struct out rows; /* encoded by state_row_write; the caller frees them with out_done */
    size_t count;
    bool finished; /* there are no more rows */
    char error[PROCESSORS_ERROR_SIZE];

    /* private */
    struct list link;
    uint32_t store_index, jobs;
    uint32_t deaths; /* of worker processes during its jobs */
};
/* Start a query. Its `done` is called once, during this call or later. */
void processors_query(struct processors *processors, struct processors_query *query);

/* ---- for the runner of a task ---------------------------------------------------------------- */

struct runner;

/* Submit the next query of the runner, if there is one and the task is idle. Returns whether it has
 * submitted a job. */
bool runner_submit_query(struct runner *runner);
/* Add the rows of a finished TASK_QUERY job to its query, then continue or complete the query. */
void runner_query_done(struct runner *runner);
/* Fail all queries that wait for the runner, with -ESHUTDOWN. */
void runner_refuse_queries(struct runner *runner);

#endif
