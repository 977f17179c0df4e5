/*
 * query.h - reads rows of one store of a task, between two steps. See store_read.h.
 *
 * The rows include the changes of the last write batch, which storage has accepted. If the broker
 * crashes before this write batch is durable, the task repeats it, usually with the same result.
 */
#ifndef PROCESSORS_TASK_QUERY_H
#define PROCESSORS_TASK_QUERY_H

#include "processors/state/store_read.h"

/* Limits of one call, so that it delays the task by less than a few milliseconds. */
enum {
    QUERY_EFFORT = 10000,    /* rows visited */
    QUERY_ROWS_MAX = 4096,   /* rows returned */
    QUERY_BYTES = 256 << 10, /* no further row is added after this many bytes */
};

struct task;

struct task_query {
    uint32_t store; /* index in task.stores */
    /* Return only rows with from <= key < to, compared bytewise. data NULL: no bound. */
    struct bytes from, to;
    int64_t time; /* see struct store_read */
    struct state_cursor cursor;
    size_t rows_max; /* 0: QUERY_ROWS_MAX */

    /* ---- result ---- */
    struct out rows; /* encoded by state_row_write */
    size_t count;
    bool done; /* there are no more rows; otherwise call again */
};

/* Read the next rows, and move the cursor. */
void task_query(struct task *task, struct task_query *query);

#endif
