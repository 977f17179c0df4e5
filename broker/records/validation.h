/*
 * validation.h - validates the batches of Produce requests, either at once or on the thread pool.
 *
 * Batches that are large, or become large when they are decompressed, would block the event loop.
 * So a request with such batches becomes a job on the thread pool. At most VALIDATION_JOBS_MAX jobs
 * run at a time, each with its own compressor. A batch may decompress to at most
 * VALIDATION_USUAL_MAX bytes. If a batch needs more, its job runs again with a higher limit, but
 * only one such job at a time. This limits how much memory clients can make the broker use.
 *
 * Jobs may finish in any order. Call all functions on the event loop's thread.
 */
#ifndef BROKER_RECORDS_VALIDATION_H
#define BROKER_RECORDS_VALIDATION_H

#include "broker/records/preparation.h"
#include "protocol/base/list.h"
#include "storage/platform/work.h"

enum {
    VALIDATION_JOBS_MAX = 4,

    /* The most bytes that a batch may have after decompression, depending on where it is
     * validated. */
    VALIDATION_INLINE_MAX = 1 << 20, /* limit on the event loop */
    VALIDATION_USUAL_MAX = 8 << 20,  /* limit on the thread pool */
    VALIDATION_LARGE_MAX = 64 << 20, /* limit on the thread pool, for one job at a time */
};

struct validation;

/* The batches of one request. The caller owns this struct, and must not change the struct until
 * `done` runs. */
struct validation_job {
    struct preparation *items; /* elements with `finished` set are skipped */
    size_t count;
    /* Called on the event loop, but never from validation_submit itself. Status 0: all items are
     * finished; -ECANCELED: validation_destroy was called. */
    void (*done)(struct validation_job *job, int status);

    /* private to validation.c */
    struct work_job work;
    struct list link;
    struct validation *validation;
    struct compressor *compressor;
    size_t decompressed_max;
};

/* Creates the state that all validation jobs share. No batch may decompress to more bytes than the
 * smaller of `large_max` and VALIDATION_LARGE_MAX. */
struct validation *validation_create(struct work *work, size_t large_max);
/* Ends all jobs with -ECANCELED and frees the validation. Call this function only after the thread
 * pool has finished or dropped the jobs. Does nothing for NULL. */
void validation_destroy(struct validation *validation);
/* Validates the small batches immediately. Returns true if all items are finished now. If not, the
 * caller must pass the items to validation_submit. */
bool validation_inline(
    struct validation *validation, struct preparation *items, size_t count) MUST_CHECK;
void validation_submit(struct validation *validation, struct validation_job *job);
/* Cancels a job that waits for the thread pool. Returns false if the job is already running; then
 * `done` will be called. */
bool validation_cancel(struct validation_job *job) MUST_CHECK;

#endif
