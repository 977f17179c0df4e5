/*
 * spawn.h - starts the program of a worker process and finds out how it has ended.
 *
 * The process gets six descriptors and the environment of this process, without the variables that
 * may have a broker's secrets. It has no other descriptors, default signal handlers and an empty
 * signal mask.
 */
#ifndef PROCESSORS_ISOLATION_SPAWN_H
#define PROCESSORS_ISOLATION_SPAWN_H

#include <stddef.h>
#include <sys/types.h>

#include "protocol/base/check.h"

/* The hidden first argument of the program `millrace` that makes it a worker process. */
#define SPAWN_COMMAND "plugin-worker"

/* The descriptors of a worker process. Descriptor 0 is /dev/null; 1 and 2 are the standard error of
 * the parent process, or /dev/null if that is closed. */
enum {
    SPAWN_FD_SOCKET = 3,
    SPAWN_FD_STAGE = 4, /* shared memory: see shared.h */
    SPAWN_FD_INPUT = 5, /* closed if there is no such memory */
    SPAWN_FD_COUNT = 6,
};

/* Start `program`. `label` is shown by tools such as ps. `stage` and `input` are
 * descriptors of shared memory; `input` can be -1. *ret_socket is connected to the new process.
 * Returns 0 or -errno. */
int spawn_worker(const char *program, const char *label, int stage, int input, pid_t *ret_pid,
    int *ret_socket) MUST_CHECK;
/* Wait until the process has ended, but leave it as a zombie, so that no other process gets its
 * number. Writes a text such as "was killed by SIGSEGV" to `to`. Returns the exit status, or -1 if
 * there is none. */
int spawn_wait(pid_t pid, char *to, size_t size);
/* Reap the zombie that spawn_wait has left. */
void spawn_reap(pid_t pid);

#endif
