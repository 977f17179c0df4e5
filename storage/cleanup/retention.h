/*
 * retention.h - deletes old segments by age and size (cleanup.policy=delete), and expired
 * producers. Only for files in storage/.
 *
 * A timer starts a pass over all logs. A pass deletes segments whose largest timestamp is older
 * than retention.ms, and the oldest segments of logs that are larger than retention.bytes. To
 * delete them, it raises the log start offset in a write batch. When this write batch is durable,
 * the files are removed (removal.h). Another timer removes producers that were not used for a long
 * time (producers.h).
 */
#ifndef STORAGE_CLEANUP_RETENTION_H
#define STORAGE_CLEANUP_RETENTION_H

#include <stdbool.h>

#include "storage/platform/timers.h"
#include "storage/storage.h"

enum { RETENTION_PUTS_MAX = 256 }; /* maximum number of logs that one write batch changes */

struct retention {
    struct timer timer, producer_timer;
    struct write_batch writes;
    bool committed; /* `writes` is committed, but its callback has not run yet */
    bool running;   /* a pass is in progress and continues after log `after` */
    uint32_t after; /* id of the last log that was checked */
};

void retention_init(struct storage *storage);
void retention_done(struct storage *storage);
void retention_start_timers(struct storage *storage);
/*
 * Check the next logs for expired segments. Does nothing unless a pass over all logs is in progress
 * and the previous write batch of that pass is complete.
 */
void retention_step(struct storage *storage);
/* Return whether no write batch of retention waits for the write-ahead log. */
bool retention_idle(const struct storage *storage);

#endif
