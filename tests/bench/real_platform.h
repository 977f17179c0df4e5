/*
 * real_platform.h - run a storage on the real machine, in a directory of its own, for benchmarks.
 *
 *     struct real_platform real;
 *     real_platform_begin(&real, "/tmp");       // creates the directory real.dir
 *     CHECK(storage_open(&storage, &config, &real.platform, &hooks) == 0);
 *     while (...)
 *         real_platform_turn(&real, storage);
 *     storage_destroy(storage);
 *     real_platform_end(&real);                 // removes the directory
 */
#ifndef TESTS_BENCH_REAL_PLATFORM_H
#define TESTS_BENCH_REAL_PLATFORM_H

#include "processors/engine/processors.h"
#include "storage/storage.h"

struct real_platform {
    struct disk *disk; /* io_uring if available */
    struct clock clock;
    struct timers timers;
    struct random random;
    struct buffer_pool buffers;
    struct workers *workers;
    struct work *pool;
    int wake;
    struct platform platform;
    char *dir, *data;
};

void real_platform_begin(struct real_platform *real, const char *where);
void real_platform_end(struct real_platform *real);
/* Run one turn of the event loop. Waits up to a second for an event. */
void real_platform_turn(struct real_platform *real, struct storage *storage);
/* Print the error and end the process. Use this function as storage_hooks.failed. */
void real_platform_failed(void *context, int status, const char *what);

#endif
