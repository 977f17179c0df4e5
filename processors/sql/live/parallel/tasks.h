/*
 * tasks.h - decides in how many tasks a continuous query runs.
 *
 * A query runs in several tasks only if its result, and that of the queries over it, is the same as
 * with one task. Nothing is known about the partitions of equal keys in an input. There are two
 * such plans:
 *
 *   rows     Task i computes the rows of the input partitions i, i + n, ..., and writes each to the
 *            partition that it came from. So each partition of the result is in the order of time,
 *            which windows over it need.
 *   groups   The tasks of a first processor, the reader, compute the rows in the same way, and
 *            combine those of each group. An internal topic brings them to the task of the query's
 *            own processor that has their group (exchange.h).
 *
 * A record must find a table as it was at its time, so each task reads all of the table. That takes
 * memory, and is done only if the query has the property `tasks`.
 *
 * The number of tasks is chosen once. A hint before the statement then keeps it in the script.
 */
#ifndef SQL_PARALLEL_TASKS_H
#define SQL_PARALLEL_TASKS_H

#include "processors/sql/live/task.h"

enum {
    SQL_TASKS_MAX = 256,
    /* Each task of the reader sends its time to each task with groups, ten times a second. */
    SQL_GROUP_TASKS_MAX = 32,
};

/* The declared name of the internal topic, which no other topic of the script may have. In a script
 * of several queries, a number follows. */
#define SQL_GROUPS_TOPIC "group.rows"

struct sql_tasks {
    int32_t reading;  /* tasks that read the inputs */
    int32_t grouping; /* tasks after the internal topic; 0: there is none */
    /* Why `reading` is 1, or else why `grouping` is; otherwise NULL. */
    const char *reason;
    bool copies_tables; /* each reading task keeps the tables that it looks up */
};

/* What is known of the place where a query is to run. */
struct sql_site {
    void *context;
    /* Return the number of partitions of a topic; 0 if it does not exist. */
    int32_t (*partitions)(void *context, struct bytes topic);
};

/* Return the plan of a query with at most `most` tasks that read its inputs. */
struct sql_tasks sql_tasks_of(const struct live_query *query, int32_t most);
/* Choose the plan of a new query. */
struct sql_tasks sql_tasks_choose(const struct live_query *query, const struct sql_site *site);
/* Return the property `tasks`, or 0 if the statement has none. */
int32_t sql_tasks_property(const struct sql_statement *statement);

#endif
