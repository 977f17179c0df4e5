/*
 * completion.h - the effects of a write or sync of the write-ahead log: high watermarks rise, write
 * batches complete, and waiters are called. Only for files in storage/.
 */
#ifndef STORAGE_WRITE_COMPLETION_H
#define STORAGE_WRITE_COMPLETION_H

#include <stdint.h>

struct log;
struct storage;
struct write_batch;

void completion_init(struct storage *storage);
void completion_done(struct storage *storage);
/* Complete everything that waited for the write-ahead log to reach its current position. Call this
 * after each completed write or sync of that log. */
void completion_advance(struct storage *storage);
/* Call the waiters (storage_wait) whose lsn is durable. */
void completion_end_iteration(struct storage *storage);
/* Register a write batch: completion_advance will call writes->done when the write batch is written
 * or durable, as its topics and acks require. */
void completion_add_write_batch(struct storage *storage, struct write_batch *writes);
/* Queue a log that has batches above its high watermark. completion_advance raises the high
 * watermark when the first of these batches is as durable as its write batch requires. */
void completion_add_log(struct log *log);
/* Remove the log from all lists and heaps of this module. */
void completion_remove_log(struct log *log);
/* Mark the log, so that completion_advance calls the log's waiters (log_wait). If the running
 * completion_advance is already past that step, the next one calls them. */
void completion_wake_log(struct log *log);
/* Call the log's waiters when `lsn` is durable. */
void completion_wake_when_durable(struct log *log, uint64_t lsn);

#endif
