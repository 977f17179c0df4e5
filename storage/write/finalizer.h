/*
 * finalizer.h - finalizes sealed segments: writes their footer (footer.h), and stores the footer's
 * digest in the segment's metadata. Only for files in storage/.
 *
 * A segment is sealed when the log has started a new one. When all bytes of the sealed segment are
 * in its file, a worker job writes and syncs the footer. Unless write-back has built the footer
 * (early_footer.h), the job first reads and verifies every batch. The next checkpoint contains the
 * digest. One segment is finalized at a time.
 *
 * No read or append waits for the finalizer: if a segment has no footer, readers verify its batches
 * one by one. A start queues all sealed segments that have no digest. If a reader finds that a
 * footer is missing or damaged, it queues the segment again. A damaged segment gets no footer; its
 * damage is logged.
 */
#ifndef STORAGE_WRITE_FINALIZER_H
#define STORAGE_WRITE_FINALIZER_H

#include <stdbool.h>

#include "protocol/base/list.h"
#include "storage/platform/timers.h"
#include "storage/segment/early_footer.h"

struct segment;
struct storage;
struct finalizer_job;

enum { FINALIZER_RETRY_MS = 10000 }; /* pause after a temporary error, such as a full disk */

struct finalizer {
    struct list todo;              /* struct segment that must be finalized */
    struct finalizer_job *running; /* the job in the worker pool, or NULL */
    bool paused;                   /* a job failed with a temporary error; `timer` ends the pause */
    struct timer timer;
    struct early_footers early_footers;
};

void finalizer_init(struct storage *storage);
void finalizer_done(struct storage *storage);
/* Queue a sealed segment that has no valid footer. */
void finalizer_add(struct storage *storage, struct segment *segment);
void finalizer_step(struct storage *storage);
/* Return whether no job is running. */
bool finalizer_idle(const struct storage *storage);

#endif
