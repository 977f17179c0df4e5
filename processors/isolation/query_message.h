/* query_message.h - TASK_QUERY in a worker process: the query (query.h) and its result. */
#ifndef PROCESSORS_ISOLATION_QUERY_MESSAGE_H
#define PROCESSORS_ISOLATION_QUERY_MESSAGE_H

#include "processors/task/query.h"
#include "protocol/base/cursor_sized.h"

/* Append a query. */
void query_write(const struct task_query *query, struct out *out);
/* Read a query. Its keys point into the message. */
void query_read(struct cursor *from, size_t store_count, struct task_query *query);

/* Append the head of a query's result. The caller sends query.rows as the message's data. */
void query_result_write(const struct task_query *query, struct out *out);
/* Check a result, and store it in the query. `rows` has the message's data; it is swapped with
 * query->rows. Returns NULL, or an error message. */
const char *query_result_accept(
    struct task_query *query, struct bytes head, struct out *rows) MUST_CHECK;

#endif
