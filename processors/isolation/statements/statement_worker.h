/*
 * statement_worker.h - executes SQL statements in a worker, one after the other, so that a
 * statement that crashes, never ends or uses up memory does not harm the broker.
 *
 *     loop's thread        a thread of the broker                  worker
 *     catalog, logs   ◀─   statement_worker_run   ◀─ messages ─▶   sql_session_begin, _next
 *
 * The worker starts with its first statement. See child.h for when it is a thread.
 */
#ifndef PROCESSORS_ISOLATION_STATEMENTS_STATEMENT_WORKER_H
#define PROCESSORS_ISOLATION_STATEMENTS_STATEMENT_WORKER_H

#include "processors/sql/session/session.h"

struct statement_worker;
struct buffer_pool;

/* Prepare a worker; this does not block. `program`: see child_init. All arguments must outlive the
 * worker. The thread of statement_worker_run calls `catalog` and `source`. Returns 0 or -errno. */
int statement_worker_create(const char *program, const struct sql_catalog *catalog,
    const struct sql_source *source, struct statement_worker **ret) MUST_CHECK;
/* Free a worker that has never run, or after statement_worker_stop. No buffer may be in use. */
void statement_worker_destroy(struct statement_worker *worker);
/* Return the pool of shared buffers, for the loop's thread. Record batches in these buffers reach
 * the worker without a copy. */
struct buffer_pool *statement_worker_buffers(struct statement_worker *worker);

/* Execute a statement, or continue the one whose last reply had `more`. Blocks. If the worker dies,
 * the reply says why, with the status -ENOMEM, -ECANCELED or -EIO. */
void statement_worker_run(
    struct statement_worker *worker, const struct sql_request *request, struct sql_reply *reply);
/* Make the present and all later calls of statement_worker_run fail. Any thread may call this. */
void statement_worker_kill(struct statement_worker *worker);
/* End the worker, and release the chunks that it has. Blocks. */
void statement_worker_stop(struct statement_worker *worker);

#endif
