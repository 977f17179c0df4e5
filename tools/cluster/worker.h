/*
 * worker.h - runs one task of a processor on a Kafka cluster, on a thread of its own.
 *
 *     feeds ─▶ task ─▶ outputs, changelogs, saved task, offsets of the group: one transaction
 *
 * Each task has a transactional id, NAME-N. An *attempt* is one run of the task, until an error or
 * a stop. It first takes over the id, which ends the transaction of any earlier owner and fences
 * that owner. Only then does it read the saved task and the state. So the results are exact even if
 * two processes both believe that they own the task; the consumer group (member.h) only distributes
 * the work.
 *
 * A transaction has the write batches of several steps. If it fails, the memory of the task is
 * ahead of the cluster. So the attempt ends, and the next one starts from the last commit.
 *
 * The functions return 0, or
 *     -EAGAIN     the attempt has failed, and another one can succeed; `reason` says why
 *     -ECANCELED  the worker must stop
 *     -EIO        the task has failed for good; `reason` says why
 */
#ifndef CLUSTER_WORKER_H
#define CLUSTER_WORKER_H

#include <pthread.h>

#include "processors/isolation/stall.h"
#include "processors/loop/activity.h"
#include "processors/loop/saved_task.h"
#include "tools/cluster/feed.h"
#include "tools/cluster/job.h"
#include "tools/cluster/snapshot.h"

enum {
    WORKER_CALL_MS = 1000, /* how long a call of librdkafka blocks before it is repeated */
    WORKER_STOP_MS = 5000, /* how long a worker that must stop tries to commit */
    WORKER_POLL_MS = 100,
    WORKER_WARN_MS = 30000,
    /* The limits of the fetched records of each partition. */
    WORKER_QUEUE_RECORDS = 100000,
    WORKER_QUEUES_BYTES = 64 << 20, /* for all partitions together */
    WORKER_QUEUE_BYTES_MIN = 2 << 20,
    WORKER_QUEUE_BYTES_MAX = 16 << 20,
};

enum worker_state { WORKER_RESTORING, WORKER_RUNNING, WORKER_RESTARTING, WORKER_FAILED };

/* What other threads can see of a worker. */
struct worker_figures {
    enum worker_state state;
    int64_t lag; /* number of offsets after the committed positions */
    struct task_counters counters;
    struct state_usage usage;
    uint64_t commits, restarts;
    uint64_t restored_local_bytes, restored_cluster_bytes;
    const char *warnings[WARNINGS_MAX]; /* the kinds of the task's warnings */
    size_t warning_count;
};

struct worker {
    const struct job_processor *processor;
    int32_t index;
    pthread_t thread;
    int wake_fd;
    atomic_int_fast64_t stop_ns; /* when the worker was asked to stop; 0: not yet */
    struct task_stage stage;
    bool old_cluster; /* a broker is too old for own_producer.c */
    pthread_mutex_t lock;
    struct worker_figures figures; /* protected by `lock` */
    char reason[JOB_ERROR_SIZE];   /* other threads read it only in WORKER_FAILED */
    /* for the main thread: see worker_hangs */
    _Atomic pid_t tid;
    uint64_t seen_progress;
    struct stall stall;
};

/* Start a worker. Returns NULL if its thread or its eventfd cannot be created. */
struct worker *worker_start(const struct job_processor *processor, int32_t index);
/* Let a worker commit what it has done, and end. */
void worker_ask_to_stop(struct worker *worker);
/* Wait up to `timeout_ms` for a worker that was asked to stop. If it has ended, frees the worker
 * and returns true. */
bool worker_join(struct worker *worker, int timeout_ms) MUST_CHECK;
struct worker_figures worker_figures(struct worker *worker);
/* Return the name of a callback that has made no progress for record.timeout.ms of its own time
 * (stall.h), or NULL. Call it regularly, with the time since the last call. */
const char *worker_hangs(struct worker *worker, int64_t passed_ms);

/* ---- shared by the files of a worker --------------------------------------------------------- */

/* A task, and a feed for each of its inputs. */
struct fed_task {
    struct task_loop loop;
    struct feed *feeds;
};

struct attempt_changelog {
    struct snapshot snapshot;
    struct out batches; /* of the open transaction, for the snapshot */
    int64_t sent;       /* records of the open transaction */
    int64_t first, end; /* the range of acknowledged offsets; `first` is -1 if it is empty */
    int64_t trimmed;    /* the cluster has no records before this offset */
    bool is_new;        /* the saved task lacks the store */
};

struct attempt {
    struct worker *worker;
    const struct job_processor *processor;
    struct session consumer;
    const struct producer_ops *producer_table; /* uses one of the next two members */
    struct session producer;
    struct own_producer *own_producer;
    struct feeds feeds;
    size_t queue_bytes;
    struct fed_task own, globals;         /* globals.loop.task NULL: there are no global tables */
    int64_t activity_ns;                  /* the clock that measures idleness: see update_time */
    struct attempt_changelog *changelogs; /* in the order of the stores */
    rd_kafka_topic_t **targets;           /* the target topics, followed by NAME.checkpoints */
    struct out checkpoint;                /* the checkpoint of the last write batch */
    bool in_transaction;
    int64_t began_ns, committed_ns, trimmed_ns;
    rd_kafka_resp_err_t delivery_error; /* the first permanent error */
    const char *delivery_topic;
    struct writer_statement stated; /* the last watermark message; task_count 0: none yet */
    int64_t check_ns;               /* when idleness may next advance the time: see check_cluster */
    bool unreachable;               /* the cluster has not answered the last check */
};

/* attempt_log.c: set the reason, and return `status`. */
int attempt_fail(struct attempt *attempt, int status, const char *format, ...) PRINTF_LIKE(3, 4);
/* Log a warning every WORKER_WARN_MS while a request keeps failing. *next_ns must be 0 at the first
 * failure. */
void attempt_log_wait(
    const struct attempt *attempt, int64_t *next_ns, const char *what, const char *why);

/* attempt.c: set the reason "WHAT: ERROR". Returns -EIO if the error is permanent, otherwise
 * -EAGAIN. */
int attempt_error(struct attempt *attempt, const char *what, rd_kafka_resp_err_t error);
static inline bool attempt_must_stop(const struct attempt *attempt)
{
    return atomic_load(&attempt->worker->stop_ns) != 0;
}
/* Return whether the worker must end now. After it was asked to stop, it gets WORKER_STOP_MS to
 * finish an open transaction, and no time if none is open. */
bool attempt_is_overdue(const struct attempt *attempt);
/* Return the transactional id of the task. The caller frees it. */
char *attempt_transactional_id(const struct attempt *attempt);
/* Wait until records arrive, the worker must stop, or `until_ns`; at most WORKER_POLL_MS. */
void attempt_wait(struct attempt *attempt, int64_t until_ns);
/* Get the first offset of a partition, and the offset after its last committed record. */
int attempt_range(struct attempt *attempt, const char *topic, int32_t partition, int64_t *ret_low,
    int64_t *ret_high) MUST_CHECK;
/* Start a feed, and read from it: see feed.h. */
int attempt_start_feed(struct attempt *attempt, struct feed *feed) MUST_CHECK;
int attempt_read(
    struct attempt *attempt, struct feed *feed, struct buffer **ret, int64_t *ret_end) MUST_CHECK;
/* Create task number `index` in `fed`. TASK_GLOBAL creates the task for the global tables. */
void attempt_create_task(struct attempt *attempt, struct fed_task *fed, int32_t index);
/* Run a job of a task, and print the log lines of the job. TASK_RETRY counts as success. */
int attempt_run_task(struct attempt *attempt, struct task_loop *loop, enum task_job job) MUST_CHECK;
/* Connect, fence the last owner, and restore the task. Call attempt_close in any case. */
int attempt_open(struct attempt *attempt, struct worker *worker) MUST_CHECK;
void attempt_close(struct attempt *attempt);

/* positions.c: create the tasks, at the positions of the last commit. */
int positions_load(struct attempt *attempt) MUST_CHECK;
/* Append the saved task of the last write batch to `to`, and its positions to `offsets`. */
void positions_save(
    struct attempt *attempt, struct out *to, rd_kafka_topic_partition_list_t *offsets);

/* restore.c: read from feed->next_offset to feed->end_offset, and pass each chunk to `each`. */
int restore_read(struct attempt *attempt, struct feed *feed,
    int (*each)(void *context, struct buffer *chunk, int64_t end), void *context) MUST_CHECK;
/* Restore all stores, from their snapshots and their changelogs. */
int restore_stores(struct attempt *attempt) MUST_CHECK;

/* steps.c: process records until the attempt fails or must stop. */
int steps_run(struct attempt *attempt) MUST_CHECK;

enum { PRODUCER_BATCH_BYTES_MAX = 1000000 };

/* A transactional producer: own_producer.c or, if that can't be used, library_producer.c. */
struct producer_ops {
    /* Take over the transactional id. Even if this fails, `disconnect` is called later; it tries to
     * abort an open transaction. */
    int (*connect)(struct attempt *attempt);
    void (*disconnect)(struct attempt *attempt);
    int (*begin)(struct attempt *attempt); /* may be NULL */
    /* Queue a record for a target (see job_target_name). `changelog` may be NULL. */
    int (*send)(struct attempt *attempt, size_t target, int32_t partition,
        const struct record_view *record, struct attempt_changelog *changelog);
    /* Queue all records of a batch that the task has built. This member may be NULL. */
    int (*send_batch)(struct attempt *attempt, size_t target, int32_t partition,
        const struct batch_view *batch, struct attempt_changelog *changelog);
    /* Commit the records, and offsets of the group. The request names no generation of the group,
     * so a rebalance does not abort the transaction. */
    int (*commit)(struct attempt *attempt, rd_kafka_topic_partition_list_t *offsets);
};
extern const struct producer_ops own_producer_table, library_producer_table;

/* transaction.c: open a producer, and take over the transactional id. */
int transaction_connect(struct attempt *attempt) MUST_CHECK;
void transaction_disconnect(struct attempt *attempt);
/* Begin a transaction, unless one is open. The next two functions do so, too. */
int transaction_begin(struct attempt *attempt) MUST_CHECK;
/* Send the sealed write batch of the task. */
int transaction_add_write_batch(struct attempt *attempt) MUST_CHECK;
/* Send a watermark message to all partitions of the internal outputs. */
int transaction_add_statement(
    struct attempt *attempt, const struct writer_statement *statement) MUST_CHECK;
int transaction_commit(struct attempt *attempt) MUST_CHECK;

/* changelogs.c: keep a batch of the open transaction for the snapshot of a store. */
void changelogs_add(struct attempt *attempt, size_t store, struct bytes batch, int32_t count);
/* Store the offsets of acknowledged records. `offset` is that of the first one; -1: not known. */
void changelog_delivered(struct attempt_changelog *changelog, int64_t offset, int32_t count);
/* After a commit: extend the snapshots, and delete what no restore needs any more. */
void changelogs_committed(struct attempt *attempt);

#endif
