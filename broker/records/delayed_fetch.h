/*
 * delayed_fetch.h - delays a fetch until enough new bytes were appended to its partitions, or until
 * a deadline.
 *
 * Kafka keeps such requests in a "purgatory". Here each log has a list of waiters, and a delayed
 * fetch sums up the bytes that are appended to its logs; nothing polls.
 *
 * The sum can be too high, because it includes records that consumers cannot read yet. So after
 * `complete` the caller must read the logs again, and may start another delay. If a log already had
 * such records when the delay began, the delay completes as soon as consumers can read one of them.
 */
#ifndef BROKER_RECORDS_DELAYED_FETCH_H
#define BROKER_RECORDS_DELAYED_FETCH_H

#include "storage/storage.h"

struct delayed_fetch;

struct delayed_fetch_log {
    struct log_waiter waiter; /* in the log's list of waiters, or unlinked */
    struct delayed_fetch *fetch;
    struct log *log;
    /* the fetch offset; the delay completes if the log start offset exceeds it */
    int64_t offset;
    int64_t visible_end;   /* the result of partition_visible_end when the delay began */
    uint64_t counted_size; /* log->size_bytes when new bytes were last counted */
    bool had_invisible;    /* the log had records from visible_end on when the delay began */
};

struct delayed_fetch {
    struct timers *timers;
    struct timer timer;
    struct delayed_fetch_log *logs;
    size_t log_count;
    int8_t isolation; /* enum isolation */
    uint64_t wanted_bytes, received_bytes;
    void (*complete)(struct delayed_fetch *fetch);
};

/* Prepares a delay. `logs` belongs to the caller: it must have one element for each call of
 * delayed_fetch_add, and must exist until the delay ends. Without logs the delay lasts until the
 * deadline. */
void delayed_fetch_init(struct delayed_fetch *fetch, struct timers *timers,
    struct delayed_fetch_log *logs, int8_t isolation,
    void (*complete)(struct delayed_fetch *fetch));
void delayed_fetch_add(struct delayed_fetch *fetch, struct log *log, int64_t offset);
/* Starts the delay. `wanted_bytes` is what the fetch still needs to reach min_bytes. The delay ends
 * when that many bytes were appended to the logs, or at the deadline. Then the timer and waiters
 * are released, and `complete` is called once from the event loop. */
void delayed_fetch_start(struct delayed_fetch *fetch, uint64_t wanted_bytes, int64_t deadline_ns);
/* Releases the timer and the waiters; `complete` is not called. Does nothing if the delay was never
 * started or is complete. */
void delayed_fetch_cancel(struct delayed_fetch *fetch);

#endif
