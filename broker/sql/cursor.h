/*
 * cursor.h - hands out the rows of a SELECT, page by page.
 *
 * The pages are the replies of a job (job.h) or, for SELECT ... EMIT CHANGES, the records of a
 * topic (cursor_page.c). Between two pages nothing runs, so a client that is slow, or gone, costs
 * only memory, until the lease of the cursor ends.
 */
#ifndef BROKER_SQL_CURSOR_H
#define BROKER_SQL_CURSOR_H

#include "broker/sql/follow.h"

struct sql_cursor {
    struct list link;
    struct sql_service *service;
    uint64_t id;
    bool running; /* a page is being computed */
    bool closed;
    struct sql_call *call; /* the request that waits for a page, or NULL */
    struct timer timer;    /* ends the wait for rows, or the lease */
    struct sql_job *job;   /* NULL with `follow` */

    /* ---- SELECT ... EMIT CHANGES; only the thread may use these while `running` ---- */
    struct follow *follow;
    struct work *thread;
    struct work_job work;
    struct sql_execution *execution; /* the SELECT that reads the last page, or NULL */
    struct sql_run run;
    size_t rows_max;
    bool as_text;
    struct sql_reply page;
};

/* Read a page of SELECT ... EMIT CHANGES, as a job on the thread of the cursor. */
void cursor_compute_page(struct work_job *work);
/* Add a record to the page. Returns false if the page is full. */
bool cursor_add_row(void *context, const struct sql_value *values);

#endif
