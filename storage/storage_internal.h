/*
 * storage_internal.h - struct storage, the root of all state of the storage engine, and functions
 * that several files in storage/ use. Only files in storage/ and its tests include it.
 */
#ifndef STORAGE_STORAGE_INTERNAL_H
#define STORAGE_STORAGE_INTERNAL_H

#include "storage/backup/backup.h"
#include "storage/cleanup/aging.h"
#include "storage/cleanup/compaction.h"
#include "storage/cleanup/removal.h"
#include "storage/cleanup/retention.h"
#include "storage/log/log.h"
#include "storage/log/producers.h"
#include "storage/log/transactions.h"
#include "storage/recovery/checkpoint.h"
#include "storage/segment/file_cache.h"
#include "storage/segment/segment.h"
#include "storage/storage.h"
#include "storage/store.h"
#include "storage/topics.h"
#include "storage/wal/wal.h"
#include "storage/write/finalizer.h"
#include "storage/write/large_batch_internal.h"
#include "storage/write/writeback.h"

/* Record types of the write-ahead log, with the contents of their payloads. The log id and the base
 * offset are in the record's header. */
enum {
    WAL_BATCH = WAL_USER, /* a record batch as the log stores it */
    /* a change of the key-value store: u16 kind, u16 zero, u32 key length, u32 value length
     * (0xffffffff: delete the key), key, value */
    WAL_PUT,
    WAL_LARGE, /* refers to a large batch: see LARGE_RECORD_SIZE in large_batch.c */
};
enum { WAL_PUT_HEAD = 12 };

enum close_state {
    CLOSE_NONE,     /* storage_close was not called */
    CLOSE_RUNNING,  /* log_commit fails; the storage waits for running work */
    CLOSE_FINISHED, /* the callback of storage_close runs soon, or has run */
};

struct storage {
    struct storage_config config;
    struct platform *platform;
    const struct disk_table *disk; /* the same as platform->disk->table */
    struct storage_hooks hooks;
    char *dir;
    struct disk_file *lock;
    struct wal *wal;
    struct storage_stats stats;
    struct clock_steps clock_steps; /* see aging_update */

    struct store store;
    struct topics topics;
    struct tree logs; /* struct log_body by id, which is also the order of creation */
    struct producer_table producers;
    struct transaction_table transactions;
    struct file_cache file_cache;

    /* Write batches, logs and waiters that wait for the write-ahead log: see completion.c. */

    /* struct write_batch, ordered by end_lsn */
    struct list writes_until_written, writes_until_durable;
    /* struct log_body with records above the high watermark */
    struct heap logs_until_written, logs_until_durable;
    struct list waiters; /* struct storage_waiter, ordered by lsn */
    struct list wakes;   /* struct log_body whose waiters must be called */
    /* struct log_body with a raised start offset or a deleted topic, ordered by changed_lsn */
    struct list changed_logs;
    struct timer ready_timer; /* calls waiters whose lsn was already durable when they were added */

    struct list read_jobs; /* struct read_job in the worker pool */
    struct list dirty;     /* struct segment with unsynced data */
    bool directory_dirty;  /* the data directory has new entries that are not synced */

    struct writeback writeback;
    struct checkpoint checkpoint;
    struct removals removals;
    struct retention retention;
    struct compaction compaction;
    struct finalizer finalizer;
    struct large_batches large_batches;
    struct backup *backup; /* NULL: no backup is running */

    char cluster_id[UUID_TEXT_LEN + 1];
    uint32_t epoch;    /* leader epoch of all logs: the number of unclean stops */
    uint32_t next_log; /* id of the next log that is created */
    /* The first write batch of this process. It increments the stored count of starts. After an
     * unclean stop, it also increments the leader epoch. */
    struct write_batch start_writes;
    /* lsn at the end of start_writes; until it is durable, every commit waits for a sync */
    uint64_t start_lsn;
    bool unclean;        /* the previous process ended without storage_close */
    bool recovering;     /* set while storage_open or storage_destroy runs */
    bool reserve_exists; /* the reserve (reserve.h) has its full size */
    bool failed;         /* a write or sync failed, so nothing is written any more */
    enum close_state close_state;
    void (*close_done)(void *context, int status); /* callback of storage_close */
    void *close_context;
    int close_status;
    struct timer close_timer;
};

/* Stop all writes after an error that may have lost data, and call hooks.failed. Does nothing if
 * the storage has already failed. */
void storage_fail(struct storage *storage, int status, const char *what);
/* Apply a put to the state in memory. Called by log_commit and by recovery. `lsn` is the end of the
 * put's own record in the write-ahead log, so no two puts have the same `lsn`. -EUCLEAN: the value
 * is malformed; this happens only in recovery. */
int storage_apply(struct storage *storage, uint16_t kind, struct bytes key, struct bytes value,
    uint64_t lsn) MUST_CHECK;
static inline bool storage_is_closing(const struct storage *storage)
{
    return storage->close_state != CLOSE_NONE;
}
/* Advance the shutdown that storage_close has begun, if any. Each module calls this when its last
 * job has ended. */
void storage_close_step(struct storage *storage);

/* A precondition of a put. If it does not hold, log_commit fails with the error named below. */
enum put_condition {
    PUT_ALWAYS,
    PUT_TOPIC_ABSENT, /* the topic does not exist; else -EEXIST */
    /* the topic still has topic_id (else -ENOENT) and topic_lsn (else -ESTALE) */
    PUT_TOPIC_UNCHANGED,
    PUT_LOG_EXISTS, /* the log exists; else -ENOENT */
};
struct write_batch_put {
    uint8_t *memory; /* contains the key, then the value */
    struct bytes key, value;
    uint64_t topic_lsn;
    uint64_t lsn; /* position after the put's record in the write-ahead log */
    struct uuid topic_id;
    uint16_t kind;
    uint8_t condition;
    uint8_t level; /* enum durability; DURABILITY_ACKS means DURABILITY_FSYNC */
};
/* Add a put to the write batch. Unlike write_batch_put, accepts the kinds that are private to
 * storage. Returns the put, so that the caller can set its condition. The pointer is valid until
 * the next put is added. */
struct write_batch_put *write_batch_put_any(
    struct write_batch *writes, uint16_t kind, struct bytes key, struct bytes value);

#endif
