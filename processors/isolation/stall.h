/*
 * stall.h - measures for how long a thread has made no progress through its own fault.
 *
 * Elapsed time says little about that: the thread may be stopped, wait for a core or for the disk,
 * or the whole machine may have been suspended. So the watcher samples the thread at short
 * intervals, and only this time counts:
 *  - the CPU time that the thread has used;
 *  - an interval at whose end it sleeps, for example in sleep, read or on a lock;
 *  - a small share of an interval at whose end it waits for the disk, so that a wait for a file
 *    system that never answers ends, too.
 * No interval counts more than STALL_INTERVAL_MAX_MS, because then the watcher was held up itself.
 */
#ifndef PROCESSORS_ISOLATION_STALL_H
#define PROCESSORS_ISOLATION_STALL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum {
    STALL_INTERVAL_MS = 200, /* take a sample at least this often */
    STALL_INTERVAL_MAX_MS = 2 * STALL_INTERVAL_MS,
    STALL_DISK_DIVISOR = 30,
};

enum thread_state {
    THREAD_SLEEPS, /* or nothing is known about it */
    THREAD_RUNS,   /* or waits for a core */
    THREAD_WAITS_FOR_DISK,
    THREAD_STOPPED, /* by a signal or a debugger */
};

struct thread_sample {
    enum thread_state state;
    int64_t cpu_ms; /* CPU time since the thread began; 0: not known */
};

/* Sample a thread of this process or of a child. `tid` equals `pid` for the first thread. If the
 * thread is unknown to /proc, the sample is zeroed, so that all elapsed time counts. */
struct thread_sample stall_sample(pid_t pid, pid_t tid);

/* A time without progress. Zero the struct when there is progress. */
struct stall {
    int64_t elapsed_ms;
    int64_t own_us;            /* the time that counts */
    struct thread_sample last; /* the last sample */
};

/* Add an interval without progress, at whose end `sample` was taken. */
void stall_add(struct stall *stall, int64_t interval_ms, struct thread_sample sample);

static inline int64_t stall_own_ms(const struct stall *stall)
{
    return stall->own_us / 1000;
}

#endif
