/*
 * cursor.h - computes the rows of a SELECT, page by page.
 *
 * Each page is a job on the thread of the cursor (cursor_page.c). Between two pages nothing runs,
 * so a client that is slow, or gone, costs only memory, until the lease of the cursor ends.
 */
#ifndef BROKER_SQL_CURSOR_H
#define BROKER_SQL_CURSOR_H

#include "broker/sql/follow.h"
#include "processors/sql/adhoc/run.h"

struct sql_cursor {
    struct list link;
    struct sql_service *service;
    uint64_t id;
    bool running; /* a page is being computed */
    bool closed, timed_out;
    struct work *worker;
    struct work_job job;
    struct sql_call *call; /* the request that waits for a page, or NULL */
    struct timer timer;    /* ends the page, the wait for rows, or the lease */
    int64_t left_ms;       /* time left until the query times out */
    int64_t started_ns;
    struct follow *follow; /* of SELECT ... EMIT CHANGES; or NULL */

    /* ---- only the thread may use these while `running` ---- */
    struct sql_execution *execution; /* with `follow`: the last page's SELECT, or NULL */
    struct sql_source source;        /* the service's source, plus the client's files */
    char *files;                     /* see sql_call.files */
    struct sql_run run;
    size_t rows_max;
    bool as_text;

    /* ---- the page ---- */
    int status; /* see sql_run_next */
    struct out columns, rows;
    size_t row_count;
};

/* Compute a page, as a job on the thread of the cursor. */
void cursor_compute_page(struct work_job *job);
/* Add a row to the page. Returns false if the page is full. */
bool cursor_add_row(void *context, const struct sql_value *values);

#endif
