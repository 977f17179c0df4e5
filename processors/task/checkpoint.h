/*
 * checkpoint.h - the progress of a task. Every write batch of the task stores a new checkpoint
 * (STORE_TASK). After a restart, the task continues from its last checkpoint.
 *
 * A checkpoint has the positions in the inputs, the event time, and the offset from which each
 * changelog must be read to restore the state. The outputs and the changelog records are in the
 * same write batch as the checkpoint, so all of them are consistent after a crash.
 *
 * To change the format, raise TASK_CHECKPOINT_VERSION, write only the new version, and keep reading
 * the old ones.
 */
#ifndef PROCESSORS_TASK_CHECKPOINT_H
#define PROCESSORS_TASK_CHECKPOINT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/partition_clock.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/kafka/uuid.h"

enum { TASK_CHECKPOINT_VERSION = 4, TASK_CHECKPOINT_LISTS_MAX = 1 << 20 };

/* The sort key (t, n) of a record: see ORDER OF THE RECORDS in task.h. */
struct task_order {
    int64_t ts;   /* t; TASK_NO_TIME: no record yet */
    uint64_t seq; /* n */
};

/* The time of an input partition after one of its records. */
struct task_input_time {
    struct partition_clock clock;     /* see TIME in task.h */
    struct partition_clock log_clock; /* uses the timestamps in the log; defines the order */
    struct task_order order;          /* sort key of the record */
    int64_t unconfirmed_at;           /* offset of the record with the time clock.unconfirmed */
};

struct task_checkpoint_input {
    struct uuid topic;
    int32_t partition;
    int64_t position;            /* the next offset to be processed */
    struct task_input_time time; /* after the last processed record */
    /* For a table with MR_IN_FIRST: its records before this offset are processed before all
     * others. */
    int64_t first_end;
    int64_t stop_at; /* the input of a bounded run ends at this offset; INT64_MAX: it never ends */
    /* The record that the plugin has processed in part, at most one in a checkpoint: see pending.c.
     * The bytes are borrowed, like the names of the stores. Empty: there is none. */
    struct bytes pending;
};
static inline struct task_checkpoint_input task_checkpoint_input_new(int64_t position)
{
    static const struct partition_clock none = { TASK_NO_TIME, TASK_NO_TIME };
    return (struct task_checkpoint_input){
        .position = position, .time = { none, none, { TASK_NO_TIME, 0 }, 0 }, .stop_at = INT64_MAX
    };
}

struct task_checkpoint_store {
    struct bytes name;
    uint16_t kind, version;   /* as declared */
    int64_t size_ms, step_ms; /* size and step of its windows; 0: it has no windows */
    struct uuid changelog;    /* id of the changelog topic */
    int64_t log_start;        /* offset from which the state is restored */
    int64_t closed_end;       /* windows that end here or earlier are closed; INT64_MIN: none */
    uint16_t window_kind;     /* MR_WIN_*; 0: no windows, or unknown (before version 3) */
    bool unreported;          /* it has changes that were not reported as early results */
    /* While the store's rows are converted to a newer version: the changelog offset at which the
     * old rows end. Otherwise -1. */
    int64_t old_end;
    int64_t offset_ms; /* of its windows: see struct window_spec */
};

/* Numbers of records since the processor was first loaded. */
struct task_counters {
    uint64_t records, emitted, late, dropped, dead;
    uint64_t ahead;       /* records whose timestamp never counted: see partition_clock.h */
    uint64_t partly_late; /* see LATE RECORDS in task.h */
};

enum { FLUSH_LAST, FLUSH_NEXT };

struct task_checkpoint {
    uint64_t seq; /* number of the write batch, counted from 1 */
    int64_t watermark;
    struct task_counters counters;
    bool emitting;           /* the plugin has processed only a part of a closed window's rows */
    uint16_t emitting_store; /* the window's store, as an index in `stores` */
    int64_t emitting_end;
    uint64_t emitting_rows_done; /* how many rows the plugin has processed */
    int64_t finish_at;           /* see finish.c; TASK_NO_TIME: the input has not ended */
    bool finished;               /* `end` was called */
    struct task_checkpoint_input *inputs;
    size_t input_count;
    struct task_checkpoint_store *stores;
    size_t store_count;
    /* The ids of the files from which the state may be restored (spill.h); 0: none. Whoever changes
     * the changelogs or their offsets must call task_checkpoint_forget_files. */
    uint64_t flush_ids[2];
};

/* Return the checkpoint of a task that has not processed anything. */
static inline struct task_checkpoint task_checkpoint_new(void)
{
    return (struct task_checkpoint){ .watermark = TASK_NO_TIME, .finish_at = TASK_NO_TIME };
}

static inline bool task_checkpoint_has_files(const struct task_checkpoint *checkpoint)
{
    return checkpoint->flush_ids[FLUSH_NEXT] != 0;
}

static inline void task_checkpoint_forget_files(struct task_checkpoint *checkpoint)
{
    checkpoint->flush_ids[FLUSH_LAST] = checkpoint->flush_ids[FLUSH_NEXT] = 0;
}

/* Return the store of this name, or NULL. */
const struct task_checkpoint_store *task_checkpoint_find_store(
    const struct task_checkpoint *checkpoint, const char *name);
/* Encode the checkpoint and append it to `out`. */
void task_checkpoint_write(const struct task_checkpoint *checkpoint, struct out *out);
/* Decode a checkpoint. The store names in *ret point into `from`. Call task_checkpoint_done after
 * success. Returns -EBADMSG if the bytes are damaged, and -EPROTO if a newer version has written
 * them. */
int task_checkpoint_read(struct bytes from, struct task_checkpoint *ret) MUST_CHECK;
void task_checkpoint_done(struct task_checkpoint *checkpoint);

#endif
