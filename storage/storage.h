/*
 * storage.h - the storage engine: topics with their partition logs, and a small key-value store, in
 * one data directory. broker/ and processors/ call the storage engine only through this header and
 * large_batch.h.
 *
 * All functions run on the event loop's thread. Each change is a write batch, which contains record
 * batches for any number of logs, and puts into the key-value store. log_commit applies a write
 * batch as a whole or not at all, also if the process crashes:
 *
 *   log_commit     assigns offsets, copies the records into the ring buffer of the write-ahead log,
 *                  and applies the puts to the store in memory
 *   writes.done    runs later, when the write batch is as durable as its topics and acks require;
 *                  high watermarks have moved by then
 *
 * store_get and storage_topic return a change at once, before it is durable. So before a caller
 * sends such state to a client, it must wait until the lsn of this state is durable (storage_wait).
 * An lsn is a position in the write-ahead log.
 */
#ifndef STORAGE_STORAGE_H
#define STORAGE_STORAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/buffer.h"
#include "protocol/base/bytes.h"
#include "protocol/base/list.h"
#include "protocol/base/tree.h"
#include "protocol/kafka/uuid.h"
#include "storage/platform/platform.h"
#include "storage/segment/aborted_transaction.h"
#include "storage/topic_config.h"

struct storage;
struct file_ranges;
struct producers;
struct segment;

/* ---- configuration, start and stop ----------------------------------------------------------- */

/* Settings of the log cleaner. */
struct cleaner_config {
    bool enable;             /* log.cleaner.enable; default true */
    int64_t backoff_ms;      /* log.cleaner.backoff.ms; default 15,000 */
    uint64_t dedupe_bytes;   /* maximum memory for the map of record keys; default 32 MiB */
    double bytes_per_second; /* log.cleaner.io.max.bytes.per.second; 0: no limit */
};

struct storage_config {
    const char *dir; /* the data directory; created if it does not exist */
    /* size of each write-ahead file and of the ring buffer; default 16 MiB */
    uint32_t wal_file_bytes;
    bool copied;              /* `dir` is a copy of a running storage, so it was not closed */
    uint32_t wal_files_max;   /* maximum number of write-ahead files; default 16 */
    int64_t writeback_age_ms; /* age at which records are copied to their segment; default 1000 */
    int64_t checkpoint_ms;    /* time between checkpoints; default 30,000 */
    int64_t interval_ms;      /* with durability=interval: sync at least this often; default 50 */
    /* with durability=interval: sync after this many bytes; default 1 MiB */
    uint64_t interval_bytes;
    int64_t retention_check_ms; /* log.retention.check.interval.ms; default 300,000 */
    /* appends are refused while fewer bytes are free on the disk; default STORAGE_DISK_FREE_AUTO */
    uint64_t disk_free_min;
    uint32_t segment_files_max; /* maximum number of open segment files; default 1000 */
    uint64_t file_size_max;     /* maximum file size (RLIMIT_FSIZE); 0: no limit */
    uint32_t sync_files_max;    /* with more unsynced files, checkpoints use syncfs; default 32 */
    uint64_t index_bytes_max;   /* maximum memory of segment indexes; default 32 MiB */
    /* a checkpoint starts after this many bytes in the write-ahead log; default 64 MiB */
    uint64_t checkpoint_bytes;
    uint32_t producers_max; /* maximum number of (idempotent producer, log) pairs; default 65,536 */
    int64_t producer_expire_ms; /* producer.id.expiration.ms; default one day */
    int64_t producer_check_ms;  /* producer.id.expiration.check.interval.ms; default 600,000 */
    /* limit of open and aborted transactions in all logs; default 262,144 (8 MiB of memory) */
    uint32_t transactions_max;
    struct cleaner_config cleaner;
    /* values of the keys that a topic does not set (from the broker's log.* keys) */
    struct topic_config defaults;
    bool accept_loss; /* start even if data is damaged, and discard that data (--accept-loss) */
};
/* Value of disk_free_min that means 1 GiB or 2 % of the disk, whichever is less. */
#define STORAGE_DISK_FREE_AUTO UINT64_MAX
/* Return a configuration with all defaults and without a directory. */
struct storage_config storage_config_default(void);

/* One change of the key-value store, as hooks.changed receives it. */
struct store_change {
    uint16_t kind;
    struct bytes key, value; /* value.data NULL: the entry was deleted */
    uint64_t lsn;            /* position of this change in the write-ahead log; unique */
    uint64_t before;         /* lsn of the entry that was replaced or deleted; 0: none */
    /* the new entry, valid until its deletion; NULL after a deletion */
    const struct store_entry *entry;
};

struct storage_hooks {
    void *context;
    /* Called when commits that returned -EAGAIN can be tried again. May be NULL. */
    void (*space)(void *context);
    /* Called when a write or sync has failed. Must log the error and end the process, because
     * storage completes no further write batch. */
    void (*failed)(void *context, int status, const char *what);
    /* Called by log_commit for each put that is not private to storage (kinds ≥ STORE_OFFSET). May
     * be NULL. Must not call log_commit. */
    void (*changed)(void *context, const struct store_change *change);
};

/*
 * Open or create the data directory, lock it, and recover its state. Blocks. Each error is logged:
 *   -EBUSY    another process uses the directory
 *   -EPROTO   the directory belongs to another program or to a newer version
 *   -EUCLEAN  acknowledged data is damaged (see accept_loss)
 *   others    the error of a system call
 */
int storage_open(struct storage **ret_storage, const struct storage_config *config,
    struct platform *platform, const struct storage_hooks *hooks) MUST_CHECK;
/* Stop cleanly: write all records to their segments, write a last checkpoint, then call `done`.
 * After this call, log_commit fails with -ESHUTDOWN. `status` is 0 after a clean stop, -ENOSPC if
 * the disk is full (then the next start replays the write-ahead log), or -EIO if the storage has
 * failed. */
void storage_close(struct storage *storage, void (*done)(void *context, int status), void *context);
/* Free the storage without writing anything. Call this after the `done` callback of storage_close
 * has run. Simulations also call it without storage_close, to simulate a crash. Requires that no
 * disk operation and no worker job is running. */
void storage_destroy(struct storage *storage);
/* Write all commits of this loop iteration together to the write-ahead log, and continue background
 * work. Call this at the end of each iteration, after all its events. */
void storage_end_iteration(struct storage *storage);

/* Return the cluster id (22 characters), which was generated at the first start. The string is
 * valid until storage_destroy. */
const char *storage_cluster_id(const struct storage *storage);
/* Return the leader epoch, the same for all logs. It rises after each unclean stop. */
uint32_t storage_epoch(const struct storage *storage);
/* Return whether the process before this one ended without storage_close. */
bool storage_was_unclean(const struct storage *storage);
/* Return how many ms have certainly passed since the wall clock showed a stored time, also if the
 * clock was or is wrong (platform/clock_steps.h). All expiry must use this function. */
int64_t storage_age_ms(struct storage *storage, int64_t time_ms);

/* ---- topics and logs ------------------------------------------------------------------------- */

/* A topic. A deleted topic stays in memory at least until the end of the loop iteration. It stays
 * longer while a write batch or a read uses one of its logs. To keep a pointer to a topic or its
 * logs across iterations, call topic_hold. */
struct topic {
    struct list link;                /* private to storage */
    struct tree_node by_name, by_id; /* private to storage */
    uint32_t holds;                  /* private to storage */
    char *name;
    struct uuid id;    /* random; a new topic of the same name gets another id */
    struct log **logs; /* logs[n] is partition n */
    int32_t log_count;
    struct topic_config config;         /* effective values, including defaults */
    struct topic_config_entry *entries; /* the values set on the topic itself */
    size_t entry_count;
    /* Position of the topic's newest change in the write-ahead log. This position must be durable
     * before a response shows the topic. */
    uint64_t lsn;
    bool deleted;    /* its logs refuse appends and reads; freed after the last topic_release */
    bool is_virtual; /* see storage_add_virtual_topic */
};

/* The log of one partition. Other modules may read the fields, but only storage changes them. (The
 * logs of a virtual topic are changed by the module that has added the topic.) log_check in log.h
 * checks whether the fields are consistent. */
struct log {
    struct topic *topic;
    int32_t partition;
    int32_t leader_epoch;
    int64_t start_offset;        /* log start offset: the first readable offset */
    int64_t high_watermark;      /* consumers read only offsets below this */
    int64_t last_stable_offset;  /* read_committed consumers read only offsets below this */
    int64_t end_offset;          /* log end offset: the next offset to assign */
    uint64_t size_bytes;         /* bytes of all batches, even if not in a segment file yet */
    struct list waiters;         /* struct log_waiter */
    struct producers *producers; /* state of idempotent producers (producers.h); NULL: none */
    struct log_body *body;       /* private (log.h); NULL for a virtual topic */
    const struct virtual_topic_ops *virtual_ops; /* NULL for a normal topic */
};

/* Keep a topic and its logs in memory until topic_release. */
void topic_hold(struct topic *topic);
void topic_release(struct topic *topic);

struct topic *storage_topic(const struct storage *storage, struct bytes name);
struct topic *storage_topic_by_id(const struct storage *storage, const struct uuid *id);
/* Return the position of the newest topic deletion in the write-ahead log. This position must be
 * durable before a response reports that a topic does not exist. */
uint64_t storage_deletion_lsn(const struct storage *storage);
/* Return the topic after `after` in the order of names. If `after` is NULL, return the first
 * topic. */
struct topic *storage_topic_next(const struct storage *storage, const struct topic *after);
size_t storage_topic_count(const struct storage *storage);
/* Return a number that changes whenever a topic is created, deleted, configured or gets
 * partitions. */
uint64_t storage_topics_version(const struct storage *storage);
size_t storage_log_count(const struct storage *storage);
/* Return the log of the partition, or NULL if the partition does not exist. */
struct log *topic_log(const struct topic *topic, int32_t partition);

/* Return the approximate size in bytes of the batches from `offset` on. */
uint64_t log_bytes_from(const struct log *log, int64_t offset);

/* ---- waiting --------------------------------------------------------------------------------- */

/* Waits for a change of a log. `wake` is called when the log's high watermark, last stable offset
 * or start offset has moved, and when the log was deleted (log->topic->deleted). The caller owns
 * the struct. `wake` runs at most once per loop iteration, and may add and remove waiters. If the
 * log was deleted, `wake` must remove the waiter that it was called with. */
struct log_waiter {
    struct list link;
    void (*wake)(struct log_waiter *waiter, struct log *log);
};
void log_wait(struct log *log, struct log_waiter *waiter);
void log_wait_cancel(struct log_waiter *waiter);

/* Calls `done` once everything below `lsn` is durable. `done` never runs before storage_wait has
 * returned. The caller owns the struct. */
struct storage_waiter {
    struct list link;
    uint64_t lsn;
    void (*done)(struct storage_waiter *waiter);
};
bool storage_is_durable(const struct storage *storage, uint64_t lsn);
/* Return the position in the write-ahead log after the last log_commit. This position must be
 * durable before a response shows the current state. */
uint64_t storage_appended_lsn(const struct storage *storage);
void storage_wait(struct storage *storage, struct storage_waiter *waiter);
void storage_wait_cancel(struct storage_waiter *waiter);

/* ---- write batches --------------------------------------------------------------------------- */

struct write_batch_append {
    struct log *log;
    /* One valid record batch with magic 2, for which batch_check has passed. The caller must not
     * change the bytes until log_commit returns. */
    struct bytes batch;
    int64_t base_offset; /* set by log_commit: the assigned offset */
    uint64_t lsn;        /* private to storage */
};

struct write_batch {
    /* filled by write_batch_append, write_batch_put and similar functions */
    struct write_batch_append *appends;
    size_t append_count, append_capacity;
    struct write_batch_put *puts;
    size_t put_count, put_capacity;
    int16_t acks; /* acks of the produce request, for topics with durability=acks; initially -1 */
    /* Runs once, after log_commit has returned 0. Does not run if log_commit returned an error, or
     * if the storage fails before the write batch is complete. */
    void (*done)(struct write_batch *writes);
    /* private to storage */
    uint64_t end_lsn;
    bool durable; /* `done` waits for a sync, not only for a write */
    struct list link;
};

/*
 * Initialize an empty write batch. The caller must keep the struct alive until `done` has run or
 * log_commit has failed.
 */
void write_batch_init(struct write_batch *writes, void (*done)(struct write_batch *writes));
void write_batch_append(struct write_batch *writes, struct log *log, struct bytes batch);
/* Add a put into the key-value store. value.data NULL: delete the key. Copies key and value.
 * `kind`: a kind that is not private to storage (≥ STORE_OFFSET). */
void write_batch_put(
    struct write_batch *writes, uint16_t kind, struct bytes key, struct bytes value);
/*
 * Free the contents of the write batch, but not the struct itself. Between log_commit and the
 * `done` callback, this is allowed only right before storage_destroy. The callback then never runs.
 */
void write_batch_done(struct write_batch *writes);

/*
 * Apply the write batch. Returns 0 if offsets are assigned and the records are in the ring buffer
 * of the write-ahead log. Then `done` will run. After an error nothing has changed:
 *   -EAGAIN     the ring is full, or a log waits for a large batch (large_batch.h): stop reading
 *               from producers until hooks.space runs
 *   -ENOSPC     the disk is full; write batches without records still succeed
 *   -EMSGSIZE   the write batch is larger than storage_write_batch_max: see large_batch.h
 *   -EINVAL     an append is not exactly one record batch
 *   -ENOENT     the topic of a log was deleted
 *   -EBADMSG    a log is damaged or virtual and accepts no appends
 *   -EEXIST, -ENOENT, -ESTALE   a topic has changed: see write_batch_create_topic
 *   -ESHUTDOWN  storage_close was called
 *   -EIO        the storage has failed
 *
 * `done` waits for the strictest durability that any topic in the write batch requires. A put
 * always requires a sync. log_commit sets base offset and leader epoch only in the ring's copy of a
 * record batch, not in the caller's bytes.
 */
int log_commit(struct storage *storage, struct write_batch *writes) MUST_CHECK;
/* Return the maximum size of a write batch in bytes: the sum of the sizes that its records have in
 * the write-ahead log. */
size_t storage_write_batch_max(const struct storage *storage);

/* ---- topic changes --------------------------------------------------------------------------- */

/*
 * Add a topic change to the write batch. The caller must have checked the name and the settings.
 *   -EEXIST        the topic already exists
 *   -ENOENT        the topic was deleted
 *   -ESTALE        the write batch already has a change of this topic
 *   -EPERM         the topic is virtual
 *   -EINVAL        the name can't be a directory name, a setting is too long, or the new number of
 *                  partitions is not higher than the old one
 *   -ENAMETOOLONG  the name is too long
 * log_commit checks again whether the topic exists. It returns -ESTALE if the topic has changed in
 * the meantime. Then the caller must create the write batch again.
 */
int write_batch_create_topic(struct write_batch *writes, struct storage *storage, struct bytes name,
    const struct uuid *id, int32_t partitions, const struct topic_config_entry *entries,
    size_t entry_count) MUST_CHECK;
int write_batch_delete_topic(
    struct write_batch *writes, struct storage *storage, struct topic *topic) MUST_CHECK;
int write_batch_add_partitions(struct write_batch *writes, struct storage *storage,
    struct topic *topic, int32_t total) MUST_CHECK;
int write_batch_set_topic_config(struct write_batch *writes, struct storage *storage,
    struct topic *topic, const struct topic_config_entry *entries, size_t entry_count) MUST_CHECK;

/* Replace the default values, which apply to keys that a topic does not set. Takes effect at
 * once. */
void storage_set_defaults(struct storage *storage, const struct topic_config *defaults);
/* Replace the cleaner's settings, except `enable`. */
void storage_set_cleaner(struct storage *storage, const struct cleaner_config *cleaner);
/* Set producer.id.expiration.ms. */
void storage_set_producer_expiration(struct storage *storage, int64_t expire_ms);

/* ---- the key-value store --------------------------------------------------------------------- */

/* The kinds of entries in the key-value store. Each row has the name, the number on disk, and the
 * text for a report of lost data. Numbers up to 15 are private to storage. The comments describe
 * the key and the value of an entry. */
#define STORE_KIND_TABLE(X)                                                                        \
    X(STORE_TOPIC, 1, "topics (created, changed or deleted)")                                      \
    X(STORE_LOG, 2, "log start offsets (deleted records)")                                         \
    X(STORE_CLUSTER, 3, "cluster metadata")                                                        \
    /* replaces segments by a compacted one; the store does not keep this entry */                 \
    X(STORE_SEGMENTS, 4, "compacted segments")                                                     \
    /* key: group, topic id, partition; value: committed offset */                                 \
    X(STORE_OFFSET, 16, "committed offsets")                                                       \
    /* key: group; value: type and state of the group */                                           \
    X(STORE_GROUP, 17, "groups")                                                                   \
    /* key: "next"; value: the first producer id that is not reserved yet */                       \
    X(STORE_PRODUCER_IDS, 18, "blocks of producer ids")                                            \
    /* key: transactional id; value: state of the transaction */                                   \
    X(STORE_TRANSACTION, 19, "transactions")                                                       \
    /* key: producer id, group, topic id, partition; value: uncommitted offset */                  \
    X(STORE_TRANSACTION_OFFSET, 20, "offsets of open transactions")                                \
    /* key: group, member; value: state of the member, if the group type stores it */              \
    X(STORE_GROUP_MEMBER, 21, "members of groups")                                                 \
    /* key: group, topic id, partition; value: share group state */                                \
    X(STORE_SHARE, 22, "share group states")                                                       \
    /* keys and values: see broker/internal_topics/internal_topics.h */                            \
    X(STORE_INTERNAL_TOPIC, 23, "tombstones of internal topics")                                   \
    /* key: resource type, name; value: dynamic configuration */                                   \
    X(STORE_CONFIG, 24, "dynamic configuration")                                                   \
    /* key: user; value: its SCRAM credentials, see broker/authentication/credentials.h */         \
    X(STORE_USER, 25, "users")                                                                     \
    /* key: an access rule, see broker/authorization/stored_rules.h */                             \
    X(STORE_ACCESS_RULE, 26, "access rules")                                                       \
    /* key: user, client id or address; value: its limits, see broker/quotas/quota.h */            \
    X(STORE_QUOTA, 27, "client quotas")                                                            \
    /* key: token id; value: see broker/authentication/delegation_token.h */                       \
    X(STORE_DELEGATION_TOKEN, 28, "delegation tokens")                                             \
    /* key: task of a stream processor; value: its input positions and state */                    \
    X(STORE_TASK, 32, "processor states")                                                          \
    /* key: name of a loaded stream processor; value: its options */                               \
    X(STORE_PROCESSOR, 33, "loaded processors")                                                    \
    /* key: name in lower case; value: the declaration of a stream or a table, as JSON */          \
    X(STORE_SQL, 34, "streams and tables of SQL")

enum store_kind {
#define STORE_KIND_NUMBER(name, number, text) name = (number),
    STORE_KIND_TABLE(STORE_KIND_NUMBER)
#undef STORE_KIND_NUMBER
};

/* Look up a key and return whether it exists. *ret_value is valid until the next log_commit, and is
 * null for a missing key. *ret_lsn gets the lsn of the entry's newest change. For a missing key, it
 * gets the lsn of the newest deletion of any key. `ret_lsn` may be NULL. */
bool store_get(const struct storage *storage, uint16_t kind, struct bytes key,
    struct bytes *ret_value, uint64_t *ret_lsn);
/* Call `each` for the entries of a kind whose keys begin with `prefix` (empty: all), in byte order
 * of the keys. `each` returns false to stop, and must not call log_commit. */
void store_each(const struct storage *storage, uint16_t kind, struct bytes prefix,
    bool (*each)(void *context, struct bytes key, struct bytes value, uint64_t lsn), void *context);
/* Like store_each, but start at the first key ≥ `from`. `from` must begin with `prefix`. */
void store_each_from(const struct storage *storage, uint16_t kind, struct bytes prefix,
    struct bytes from,
    bool (*each)(void *context, struct bytes key, struct bytes value, uint64_t lsn), void *context);

/* Return the contents of an entry that was received in store_change.entry. */
void store_entry_get(const struct store_entry *entry, struct bytes *ret_key,
    struct bytes *ret_value, uint64_t *ret_lsn);
/* Call `each` for all entries of a kind. Each is reported as a new entry: change->before is 0. */
void store_each_entry(const struct storage *storage, uint16_t kind,
    void (*each)(void *context, const struct store_change *change), void *context);
/* Return the lsn of the newest deletion of an entry of this kind, or 0. */
uint64_t store_deleted(const struct storage *storage, uint16_t kind);

/* The number of entries of one kind, and the bytes of memory that they use: keys, values, and
 * STORE_ENTRY_COST for each entry. */
struct store_size {
    size_t entries, bytes;
};
enum { STORE_ENTRY_COST = 88 };
struct store_size store_size(const struct storage *storage, uint16_t kind);

/* ---- idempotent producers -------------------------------------------------------------------- */

enum producer_verdict {
    PRODUCER_OK,
    /* the batch repeats one of the producer's last five: send the original response again */
    PRODUCER_DUPLICATE,
    PRODUCER_OUT_OF_ORDER, /* the sequence number is not the expected one */
    PRODUCER_FENCED_EPOCH, /* the epoch is older than the producer's current one */
    /* the batch is not transactional, but the producer has an open transaction */
    PRODUCER_IN_TRANSACTION,
    /* the batch would start a transaction, but the limit transactions_max is reached */
    PRODUCER_NO_ROOM,
};
/* Check the sequence number and epoch of a batch with a producer id. Call this before log_commit.
 * For PRODUCER_DUPLICATE, returns the original base offset, its append time (-1 if the topic uses
 * CreateTime), and the lsn that must be durable before the response is sent. */
enum producer_verdict log_check_producer(const struct log *log, struct bytes batch,
    int64_t *ret_base_offset, int64_t *ret_append_ms, uint64_t *ret_lsn);

/* The state of a producer in one log. */
struct producer_state {
    int64_t id;
    int16_t epoch;
    int32_t coordinator_epoch; /* coordinator epoch of its newest transaction marker; -1: none */
    int32_t last_sequence;     /* sequence number of its last record; -1: none */
    int64_t last_ms;           /* timestamp of its newest batch; -1: unknown */
    int64_t first_offset;      /* first offset of its open transaction; -1: none */
};
/* Look up a producer. Returns false if the log has no state of this producer. */
bool log_producer(const struct log *log, int64_t id, struct producer_state *ret);
/* Call `each` for all producers in the order of their ids. `each` returns false to stop. */
void log_each_producer(const struct log *log,
    bool (*each)(void *context, const struct producer_state *producer), void *context);

/*
 * ---- transactions ------------------------------------------------------------------------------
 *
 * A log finds its transactions in its batches: the first transactional batch of a producer starts a
 * transaction, and the producer's next control batch (control_build in protocol/kafka/record.h)
 * ends it. The broker's transaction coordinator knows which logs belong to a transaction.
 */

/* Call `each` for the aborted transactions with a first offset below `below` and an abort marker at
 * or after `from`, in the order of their markers. `each` returns false to stop. */
void log_each_aborted(const struct log *log, int64_t from, int64_t below,
    bool (*each)(void *context, const struct aborted_transaction *aborted), void *context);
/* Return whether the transaction of a batch was aborted. The batch must be transactional, and must
 * be below the last stable offset. */
bool log_is_aborted(const struct log *log, int64_t producer_id, int64_t offset);
/* Find the batches in `batches` that belong to aborted transactions, and return how many there are.
 * *ret gets their base offsets in ascending order, or NULL if there are none; free it with
 * mem_free. All batches must be below the last stable offset. */
size_t log_aborted_batches(const struct log *log, struct bytes batches, int64_t **ret);
/* Return whether the log accepts appends. It does not if it is deleted, damaged or virtual. */
bool log_accepts_appends(const struct log *log);
/* Allow (the default) or forbid compaction of the log. The setting is not stored on disk. So set it
 * again after each start, before the event loop runs. */
void log_set_cleanable(struct log *log, bool cleanable);
bool log_is_kept(const struct log *log); /* return whether compaction keeps all records */

/* ---- reading --------------------------------------------------------------------------------- */

/* A read of whole record batches, starting with the batch that contains `offset`. */
struct log_read {
    /* filled by the caller */
    struct log *log;
    int64_t offset; /* start_offset ≤ offset ≤ end_offset */
    /* return only batches below this offset: the high watermark or the last stable offset */
    int64_t end_offset;
    size_t max_bytes;
    /* Return the first batch even if it is larger than max_bytes, but not if it is larger than
     * one_max (0: no limit). */
    bool at_least_one;
    size_t one_max;
    /* Pool for the result buffer; NULL: the platform's pool. Reads in worker threads ignore it. */
    struct buffer_pool *buffers;
    /* If not NULL, the result may be a range of a file (segment/file_range.h). */
    struct file_ranges *file_ranges;
    /* If set, the worker thread of a large read only loads the data into the page cache. The event
     * loop then repeats the read. This needs less CPU, but `done` can get -ERANGE if the records
     * are deleted in between. */
    bool prefetch;
    void (*done)(struct log_read *read, int status);
    /* The result, after log_read has returned 0 or `done` was called with status 0. Release it with
     * buffer_unref. NULL: there is no batch below end_offset, or the first one does not fit into
     * max_bytes. */
    struct buffer *buffer;
    size_t one_size; /* after -EMSGSIZE: size of the first batch */
    /* private to storage */
    struct log_read_state *state;
};
/*
 * Read from a log. Returns 0 if the result is ready, or:
 *   -EINPROGRESS    the data must be read from disk; `done` will run
 *   -EMSGSIZE       the first batch is larger than one_max
 *   -ERANGE         the offset is below start_offset or above end_offset
 *   -ENOENT         the topic was deleted
 *   -ENOMEM         there is no memory for a buffer
 *   -EIO, -EBADMSG  the data is unreadable or damaged
 */
int log_read(struct storage *storage, struct log_read *read) MUST_CHECK;
/* Cancel a read that returned -EINPROGRESS. `done` does not run. */
void log_read_cancel(struct log_read *read);

/* A search for the first record with a timestamp ≥ target_ms. If `max` is set, it searches for the
 * first record with the largest timestamp instead. */
struct log_find_time {
    struct log *log;
    int64_t target_ms;
    bool max;
    int64_t end_offset; /* search only below this offset */
    void (*done)(struct log_find_time *find, int status);
    int64_t offset, timestamp_ms; /* the result; -1, -1: there is no such record */
    int32_t leader_epoch;
    struct log_find_state *state; /* private to storage */
};
/* Search for a timestamp. Returns 0, -EINPROGRESS or an error, as log_read does. The search
 * decompresses record batches. */
int log_find_time(struct storage *storage, struct log_find_time *find) MUST_CHECK;
/* Cancel a search that returned -EINPROGRESS. `done` does not run. */
void log_find_cancel(struct log_find_time *find);

/*
 * ---- virtual topics ----------------------------------------------------------------------------
 *
 * The records of a virtual topic, such as __consumer_offsets, are generated when they are read.
 * They are not on disk. The caller updates topic->lsn and the offsets and sizes of the logs, and
 * calls log_wake when a log has new records. A virtual topic can't be changed (-EPERM), and
 * log_commit refuses appends to it (-EBADMSG).
 */
struct virtual_topic_ops {
    void *context;
    /* These callbacks implement log_read, log_find_time and log_find_cancel for the virtual topic.
     * log_read checks the offsets before it calls `read`. `read` is not allowed to return
     * -EINPROGRESS. */
    int (*read)(void *context, struct log_read *read);
    int (*find_time)(void *context, struct log_find_time *find);
    void (*find_cancel)(void *context, struct log_find_time *find);
};
/* Add a virtual topic. Returns NULL if the name or id is already used. The topic exists until
 * storage_destroy, so `source` must stay valid until then. */
struct topic *storage_add_virtual_topic(struct storage *storage, struct bytes name,
    const struct uuid *id, int32_t partitions, const struct topic_config_entry *entries,
    size_t entry_count, const struct virtual_topic_ops *source);
/* Call all waiters of the log now. */
void log_wake(struct log *log);

/*
 * Return the response to OffsetForLeaderEpoch (KIP-101, KIP-320) for `epoch`:
 *   the current epoch           the current epoch, and the log end offset
 *   above the current epoch     -1, -1
 *   below the first known one   `epoch`, and the start offset of the first known epoch
 *   otherwise                   the largest known epoch ≤ `epoch`, and the start offset of the next
 *                               one
 */
void log_epoch_end(
    const struct log *log, int32_t epoch, int32_t *ret_epoch, int64_t *ret_end_offset);
/* Return the leader epoch of the batch that contains `offset`, or -1. */
int32_t log_epoch_at(const struct log *log, int64_t offset);

/* Add a put that raises the log start offset (DeleteRecords). -ENOENT: the topic was deleted;
 * -EPERM: the topic is virtual; -ERANGE: `offset` is negative or above the high watermark. */
int write_batch_raise_start(struct write_batch *writes, struct log *log, int64_t offset) MUST_CHECK;

/* ---- counters -------------------------------------------------------------------------------- */

struct storage_stats {
    uint64_t write_batches, batches, bytes;
    uint64_t large_batches; /* large batches (large_batch.h) */
    uint64_t wal_writes, wal_durable_writes, wal_syncs, wal_wraps, wal_files_recycled;
    uint64_t writebacks, writeback_bytes, rolls, checkpoints, segments_deleted, segments_finalized;
    uint64_t reads_ring, reads_warm, reads_cold;
    uint64_t replayed_records, recovery_ns;
    uint64_t compactions; /* groups of segments that compaction replaced */
    uint64_t compaction_rounds, compaction_full_maps, compaction_bytes_in, compaction_bytes_out;
    uint64_t compaction_records_dropped, compaction_horizons, logs_uncleanable;
};
struct storage_stats storage_stats(const struct storage *storage);

#endif
