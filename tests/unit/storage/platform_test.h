/*
 * platform_test.h - a platform for unit tests of storage and the broker: a real directory, a clock
 * that only the test moves, a thread pool that runs its jobs in the test's thread, and a disk that
 * can fail on purpose.
 *
 *     struct platform_test test;
 *     platform_test_begin(&test);                 // a fresh directory: test.dir does not exist yet
 *     ... storage_open(..., &test.platform, ...)
 *     platform_test_until(&test, turn, context, &flag);
 *     platform_test_end(&test);                   // removes the directory
 *
 * The disk is the one of disk_plain.c behind a wrapper that counts calls and injects errors. For
 * crashes and random timing use the simulation, tests/sim/machine/sim.h.
 */
#ifndef TESTS_UNIT_STORAGE_PLATFORM_TEST_H
#define TESTS_UNIT_STORAGE_PLATFORM_TEST_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/platform/platform.h"

enum disk_call {
    CALL_OPEN,
    CALL_MKDIR,
    CALL_READ,
    CALL_READ_NOWAIT,
    CALL_PREFETCH,
    CALL_WRITE, /* writev */
    CALL_FALLOCATE,
    CALL_TRUNCATE,
    CALL_SYNC, /* sync and sync_dir */
    CALL_SYNC_ALL,
    CALL_REMOVE,
    CALL_SUBMIT, /* asynchronous operations; the error is the result of the operation */
    CALL_COUNT
};

/* An error for one kind of call. If `status` is not 0, calls whose path contains `path` (NULL: any
 * path) fail with this status. */
struct disk_fault {
    int status;
    const char *path;
    uint32_t skip; /* number of calls that succeed before the first error */
};

struct platform_test {
    struct disk disk; /* the wrapper, which counts calls and injects errors */
    struct disk *inner;
    struct disk_fault faults[CALL_COUNT];
    uint64_t calls[CALL_COUNT];
    uint32_t files_open, files_most; /* open files, and the most so far */
    /* asynchronous operations that platform_test_poll will complete with an error */
    struct list failing;
    uint32_t ops; /* asynchronous operations in flight */
    bool forgetting;
    uint64_t boot_id;    /* returned by disk_table.boot_id; 0: the real one */
    uint64_t free_bytes; /* returned by disk_table.space; UINT64_MAX: the real value */
    /* If not NULL, sync_all reports all errors, but paths with this text are on another file
     * system. */
    const char *exact_sync_all_except;
    struct clock clock;
    int64_t now_ns, wall_ms, boot_ms;
    struct work work;
    struct list submitted, finished; /* jobs of the thread pool */
    bool hold_jobs;                  /* the thread pool runs no jobs */
    struct timers timers;
    struct random random;
    struct buffer_pool buffers;
    struct platform platform;
    char *base, *dir; /* the temporary directory, and the data directory in it */
    char *said;       /* all lines that were logged */
    bool verbose;     /* print log lines, too */
};

void platform_test_begin(struct platform_test *test);
/* Frees the platform and removes its directory. Everything that uses the platform must be closed
 * before. */
void platform_test_end(struct platform_test *test);

/* Advances both clocks, and fires the timers that are due. */
void platform_test_pass(struct platform_test *test, int64_t ms);
/* Sets the wall clock. No time passes. */
void platform_test_set_clock(struct platform_test *test, int64_t wall_ms);
/* Runs one step of everything in flight: asynchronous operations, jobs, their `done`, due
 * timers. */
void platform_test_poll(struct platform_test *test);
/* Calls `turn` and platform_test_poll until *flag is true. Returns false if it is still false after
 * two minutes of real time. */
bool platform_test_until(
    struct platform_test *test, void (*turn)(void *context), void *context, const bool *flag);
/* Simulates a kill: drops timers and jobs in the pool. Asynchronous operations are executed, but
 * their `done` is not called. */
void platform_test_forget(struct platform_test *test);
/* Returns whether a log line contains `text`. */
bool platform_test_said(const struct platform_test *test, const char *text);

/* Returns the content of file `name` below dir, with a final 0 byte, or NULL if there is none. Free
 * it with mem_free. */
uint8_t *platform_test_file(const struct platform_test *test, const char *name, size_t *ret_len);
/* Overwrites a part of a file. Extends or creates the file if necessary. */
void platform_test_overwrite(
    const struct platform_test *test, const char *name, uint64_t at, const void *bytes, size_t len);
void platform_test_truncate(const struct platform_test *test, const char *name, uint64_t len);
bool platform_test_exists(const struct platform_test *test, const char *name);

#endif
