/* thread.h - starts threads that leave the signals of the process alone, and tunes them. */
#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>

#include "protocol/base/check.h"

/* Start a thread that gets no signals, except those that a fault of its own causes: a program's
 * handler for crashes must see them. It works for the scope of the caller (scope.h): then it ends
 * when the scope fails, and its result is NULL. Returns 0 or an errno. */
int thread_start(pthread_t *ret, void *(*run)(void *context), void *context) MUST_CHECK;

/* Ask for short time slices for this thread, but not for those that it starts. When it wakes, it
 * then preempts threads that compute; its share of the processor stays the same. Has no effect
 * before Linux 6.12, and if the thread has a raised priority or another policy than the default. */
void thread_prefer_latency(void);

#endif
