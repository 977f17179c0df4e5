/* query_message.h - TASK_QUERY in a worker process: the query (query.h) and its result. */
#ifndef PROCESSORS_ISOLATION_QUERY_MESSAGE_H
#define PROCESSORS_ISOLATION_QUERY_MESSAGE_H

#include "processors/task/task.h"
#include "protocol/base/cursor_sized.h"

/* Append the query that the broker has set in the task. */
void query_write(const struct task *task, struct out *out);
/* Read a query into task->query. Its keys point into the message. */
void query_read(struct cursor *from, struct task *task);

/* Append the fields of the result. Its data are query.rows. */
void query_result_write(const struct task_query *query, struct out *out);
/* Check a result, and store it in task->query. `rows` has the data and gets other memory. Returns
 * NULL, or an error message. */
const char *query_result_accept(struct task *task, struct bytes head, struct out *rows) MUST_CHECK;

#endif
