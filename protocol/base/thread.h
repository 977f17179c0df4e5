/* thread.h - starts threads that do not receive the process's signals, and tunes scheduling. */
#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>

#include "protocol/base/check.h"

/* Start a thread with all signals blocked, except those for faults such as SIGSEGV, which the host
 * program's crash handler must see. The thread inherits the caller's scope (scope.h). A thread in a
 * scope ends when the scope fails, and its result is always NULL. Returns 0 or an errno. */
int thread_start(pthread_t *ret, void *(*run)(void *context), void *context) MUST_CHECK;

/* Ask the kernel for short time slices for the calling thread. When the thread wakes, it then
 * preempts CPU-bound threads, while its share of the CPU stays the same. Threads that it starts are
 * not affected. Has no effect before Linux 6.12, or if the thread has a raised priority or a
 * non-default scheduling policy. */
void thread_prefer_latency(void);

#endif
