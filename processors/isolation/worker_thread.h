/*
 * worker_thread.h - a thread that stands in for a worker process of SQL, if there is no program to
 * start one.
 *
 * It runs the same loop behind the same socket, in a scope of its own (scope.h). The scope counts
 * its memory, and fails instead of the broker.
 */
#ifndef PROCESSORS_ISOLATION_WORKER_THREAD_H
#define PROCESSORS_ISOLATION_WORKER_THREAD_H

#include <sys/types.h>

#include "processors/isolation/protocol.h"
#include "processors/isolation/shared.h"

struct worker_thread;

/* Start the thread, which answers `load` on *ret_socket. Returns 0 or -errno. */
int worker_thread_start(const struct message_load *load, const struct shared *shared,
    struct worker_thread **ret, int *ret_socket) MUST_CHECK;
/* Return the kernel's id of the thread, or 0 before it runs. Any thread may call this. */
pid_t worker_thread_id(const struct worker_thread *thread);
/* Make the thread end soon: disconnect it, and cancel its statement. A continuous query is left at
 * its next allocation or host call. Any thread may call this. */
void worker_thread_kill(struct worker_thread *thread);
/* Disconnect the thread, wait for its end, and free all that it has allocated. Writes a text such
 * as "has failed: ..." to `to`. Returns whether it had used up its memory. */
bool worker_thread_end(struct worker_thread *thread, char *to, size_t size);

#endif
