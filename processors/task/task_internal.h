/*
 * task_internal.h - the inside of a task, for the files of this folder and their tests. task.h is
 * the interface, and task.c describes a step.
 */
#ifndef PROCESSORS_TASK_TASK_INTERNAL_H
#define PROCESSORS_TASK_TASK_INTERNAL_H

#include "processors/state/tables/kv_table.h"
#include "processors/state/tables/timed_table.h"
#include "processors/state/tables/timers.h"
#include "processors/state/windows/window_store.h"
#include "processors/task/migrate.h"
#include "processors/task/spill.h"
#include "processors/task/task.h"
#include "protocol/base/arena.h"
#include "protocol/kafka/compress.h"

enum {
    TASK_EFFECTS_MAX = 1 << 19,    /* a write batch is sealed after this many effects */
    TASK_EXTRAS_MAX = 64 << 20,    /* decoded headers of one record */
    TASK_KEPT_BYTES_MAX = 8 << 20, /* the memory of a larger write batch is not used again */
    TASK_SCANS_MAX = 16,           /* scans open at the same time */
    TASK_CHANGES_MAX = 4096,       /* changes of tables in one array */
};

/* One input partition. */
struct task_input {
    struct input_reader reader;
    uint16_t input; /* index in mr_processor.inputs */
    int32_t partition;
    bool internal;     /* it is an internal topic: time.clock.time comes from the request */
    bool table;        /* its records change a store */
    bool untimed;      /* see INPUT_UNTIMED */
    bool passed;       /* its records are passed to `batch` */
    int64_t first_end; /* see struct task_checkpoint_input */
    bool in_array;     /* the array (task.recs) contains records of this input */
    struct task_input_time time;          /* after the last processed record */
    struct task_input_time array_time;    /* after the last record in the array, processed or not */
    struct task_input_time rollback_time; /* at the start of the write batch */
};

/* The next record of an input, in task.queue. */
struct task_next {
    struct task_order order; /* its sort key; a lower bound if the record is not read yet */
    uint32_t slot;           /* index in task.inputs */
    bool table;
    /* INPUT_READER_RECORD, or the reason why the record is not known yet */
    enum input_reader_outcome outcome;
};

/* A change of a table that the plugin does not get. */
struct task_change {
    struct bytes key, value;
    int64_t ts, offset;
    int64_t clock; /* as in struct task_meta */
    struct task_order order;
    uint32_t slot;   /* index in task.inputs */
    uint32_t before; /* applied before task.recs[before] is processed */
};

struct task_store {
    const struct store_spec *spec;
    struct state_store *rows;
    struct window_store *windows; /* the same as `rows`, if the store has windows; otherwise NULL */
    struct task_versions *versions; /* of a table: see lookups.h; or NULL */
    int64_t log_begin; /* the changelog has no records of this store before this offset */
    int64_t log_start; /* the changelog offset from which the last checkpoint restores the store */
    int64_t log_flushed;         /* the end of the changelog at the last flush: see spill.h */
    struct migration *migration; /* set while old rows are converted; otherwise NULL */
    bool old_rows_flushed;       /* the files have rows of `migration`, which may have ended */
    /* early results were pending at the last checkpoint: report all keys after the restore */
    bool unreported;
    int64_t rollback_closed_end; /* windows->closed_end at the start of the write batch */
    /* During the last array, the plugin accessed this store by record key: see prefetch_rows. */
    bool uses_record_keys;
    /* reads the records to restore; the loop adds the chunks */
    struct input_reader changelog_reader;
};

/* Internal data about the record task.recs[i], hidden from the plugin. It is in task.metas[i]. */
struct task_meta {
    struct bytes headers; /* encoded headers of the record */
    struct task_order order;
    int32_t header_count;
    uint32_t slot;    /* index in task.inputs */
    int64_t event_ts; /* timestamp, or the time set by event_time, or TASK_NO_TIME */
    int64_t clock;    /* for a record from an internal topic: see record_clock.h */
};

struct mr_iter {
    uint16_t kind;   /* kind of the store; 0: the scan is closed */
    uint32_t record; /* task.current when the scan began */
    struct kv_scan keys;
    struct timed_scan values; /* if the kind is MR_STORE_TIMED */
    struct out low, high;     /* copies of the bounds */
};

/* The causes of a failed effect (a host call that changes something). The setting `on.error`
 * applies to the first two. */
enum task_fault {
    /* the data of the current record: a null or too long key, an invalid time or partition, a
     * counter that would overflow, or an output record that its topic does not accept */
    FAULT_RECORD,
    /* The effects of the current record do not fit the write batch. If the write batch has other
     * effects, the record is processed again in the next write batch; otherwise this is like
     * FAULT_RECORD. */
    FAULT_SIZE,
    /* a mistake of the plugin, or a limit that does not depend on the current record */
    FAULT_PROGRAM,
};

/* The record that the plugin has processed in part: see pending.c. */
struct task_pending {
    size_t slot;      /* index in task.inputs */
    struct out saved; /* empty: there is none */
};

/* What a late record leaves for the timers that it has set in the past, which are called next. It
 * is not in the checkpoint: after a restart, such a timer finds all rows that were not dropped. */
struct task_overdue {
    uint32_t slot; /* with `offset`: the record */
    int64_t offset;
    int64_t time;    /* the timers find the rows that are alive at this time; 0: there is none */
    uint64_t stores; /* bits of the stores that are exempt, because it wrote an expired row there */
};

struct task {
    mr_task handle; /* passed to the plugin; must be the first member */
    const struct task_settings *settings;
    const mr_processor *processor;
    int32_t index;       /* see task_create */
    struct task *global; /* see task_use_global */
    struct task_input *inputs;
    size_t input_count, input_capacity;
    struct task_store *stores; /* array of settings->store_count stores */
    struct task_request request;
    struct task_result result;

    struct task_counters counters, rollback_counters;
    struct undo_log undo_log;
    struct outputs outputs;
    struct combiner *combiner; /* see combiner.h; or NULL */
    struct compressor compressor;
    bool created;            /* the plugin's `create` was called */
    bool write_batch_sealed; /* the next step must first finish the sealed write batch */
    uint64_t seq;            /* number of write batches sealed since the first load */
    int64_t watermark, rollback_watermark; /* task_update_watermark raises the watermark */
    bool aligns;                           /* see settings_aligns_tables */
    int64_t watermark_max;                 /* see task_limit_watermark */
    /* the watermark at which a window or a timer may be due next; INT64_MAX: none */
    int64_t boundary;
    int64_t array_high; /* the greatest time that an input reaches within the array */
    /* The open windows take much memory, so inputs without new records don't hold them open. */
    bool crowded;
    int64_t held_to;    /* request.held_to, unless the hold is released: see task_set_hold */
    bool long_sessions; /* the last write batch had a key with very many open sessions */
    /* The number of inputs that count for the watermark and have a time below `boundary`. `behind`
     * is the number now, and `array_behind` the number after the whole array is processed.
     * `held_to` counts like an input. */
    size_t behind, array_behind;
    struct task_next *queue; /* a heap: the next record of each input, the first one at index 0 */
    size_t queue_count, queue_capacity;
    struct task_timers *timers;  /* NULL: the plugin has no timers */
    struct task_change *changes; /* those from change_first on are not applied yet */
    size_t change_first, change_count, change_capacity;
    size_t migrating;                      /* the store whose rows `migrate` converts */
    int64_t finish_at, rollback_finish_at; /* see finish.c */
    struct task_overdue overdue, rollback_overdue;
    bool end_called, rollback_end_called;
    struct task_emission { /* the window whose rows are being passed to the plugin */
        bool active;
        bool early;  /* the result is not final */
        bool loaded; /* `rows` has been filled */
        uint16_t store;
        struct window_id id;
        uint64_t rows_done;
        uint64_t evictions; /* of the store, when `rows` was filled */
    } emission, rollback_emission;
    struct window_rows rows;
    struct task_pending pending, rollback_pending;
    struct bytes cursor; /* while the pending record is passed again; otherwise null */
    uint32_t again_at;   /* `current` when the plugin called `again`; 0: it has not */

    enum task_callback callback;
    int64_t call_time; /* the current time in `window`, `timer` and `end` */
    int64_t call_due;  /* in `window` and `timer`: see task_lookup_time */
    int64_t row_stamp; /* the timestamp of the records that `window` writes */
    /* the key and the home (see store.h) of the current row or timer */
    struct bytes call_key;
    uint64_t call_home;
    uint64_t record_home; /* home_hash of the current key; 0: not computed */
    bool reporting;       /* early results are reported: see task_report_changes */
    /* The emit mode of an incomplete report in which a row was skipped, or MR_EMIT_FINAL. */
    uint16_t skipped_emit;
    uint32_t call_max;  /* records or rows that the plugin must process in this call (`n`) */
    uint32_t call_from; /* the records before this index of the call are finished */
    uint32_t current;   /* 1 + index of the current record (or row) in the call; 0: none */
    /* How many records of the call are already included in time, position and counters. */
    uint32_t accounted;
    size_t current_undo_mark; /* length of the undo log before the current record's effects */
    uint64_t current_late;    /* counters.late before the current record's effects */
    uint64_t current_dropped; /* the same for counters.dropped */
    uint64_t current_partly_late;
    uint64_t add_rows;     /* see task_set_add_rows */
    int sticky;            /* first error of an effect in this callback, or 0 */
    enum task_fault fault; /* the cause of `sticky` */
    /* The instance has processed a record whose effects were undone, so it must be destroyed and
     * created again. */
    bool instance_outdated;
    /* message for `sticky`, or the reason given to the host call `fail` */
    char callback_reason[TASK_REASON_SIZE];
    struct task_stage *stage; /* `own_stage`, or memory that a worker process shares */
    struct task_stage *own_stage;
    mr_rec *recs; /* the array, stage->recs; records from rec_first on are not processed yet */
    struct task_meta metas[TASK_ARRAY_MAX];
    uint32_t rec_first, rec_count;
    /* the headers of a record in the array exceed TASK_EXTRAS_MAX, so its `extra` is NULL */
    bool headers_missing;
    mr_row row_array[TASK_ARRAY_MAX];
    struct arena extras; /* decoded headers of the records in the array */
    struct out scratch;  /* encoded headers of the record being written */
    mr_iter scans[TASK_SCANS_MAX];
    struct task_codecs *codecs; /* see host_formats.h */

    struct task_spill spill;
    uint64_t remote; /* see proxy.h */
};

static inline bool task_is_pending(const struct task *task)
{
    return task->pending.saved.len > 0;
}
/* Replace the pending record by a copy of `saved`. */
void task_pending_set(struct task_pending *pending, size_t slot, struct bytes saved);

/* ---- for host calls -------------------------------------------------------------------------- */

extern const mr_host task_host;
/* Find the current record, which is the last one that mr_next returned, and count all records
 * before it as processed. Every host call that belongs to a record calls this. Returns false, with
 * a sticky MR_EINVAL, if there is no current record. */
bool task_update_current(struct task *task);
/* Prepare for an effect of the current record, row or timer. Returns false if the running callback
 * may not cause effects. In `batch`, the error is then already stored. */
bool task_begin_effect(struct task *task);
static inline void task_close_scan(mr_iter *iter)
{
    if (iter->kind == MR_STORE_TIMED)
        timed_scan_end(&iter->values);
    else if (iter->kind)
        kv_scan_end(&iter->keys);
    iter->kind = 0;
}
/* Show the watchdog that the plugin makes progress. Only one thread writes the number. */
static inline void task_progress(struct task *task)
{
    uint64_t progress = atomic_load_explicit(&task->stage->progress, memory_order_relaxed);
    atomic_store_explicit(&task->stage->progress, progress + 1, memory_order_relaxed);
}
/* Return the index of the current record in task.recs and task.metas. */
static inline uint32_t task_current_index(const struct task *task)
{
    return task->rec_first + task->current - 1;
}
/* Store the error of an effect, unless an earlier error in this callback is stored already, and end
 * the plugin's call early. Returns `code`. */
int task_fail_effect(struct task *task, enum task_fault fault, int code, const char *format, ...)
    PRINTF_LIKE(4, 5);
/* Check the sizes of the write batch and of the state after an effect. If the write batch is full,
 * ends the plugin's call early. Returns 0, or a sticky MR_ELIMIT if the write batch or the state is
 * larger than allowed. */
int task_check_limits(struct task *task);
/* Lower the call's `n` so that the plugin returns after the current record or row. */
void task_end_call_early(struct task *task);
/* Raise the watermark to the lowest time of the inputs that count, and return it. */
int64_t task_update_watermark(struct task *task);
/* Return whether a window may close when `input` has processed a record with time `ts`. */
bool task_crosses_boundary(const struct task *task, const struct task_input *input, int64_t ts);
/* Return the current time of the callback: see millrace/processor.h. */
int64_t task_current_time(const struct task *task);
/* Return the timestamp of a record that a callback other than `batch` writes. */
static inline int64_t task_result_stamp(const struct task *task)
{
    return task->callback == CALL_WINDOW ? task->row_stamp : task->call_time;
}
/* Return the watermark at which an event timer with the time `at` is due. */
int64_t task_timer_due(const struct task *task, int64_t at);
/* Return the time that the partition of the current record had reached before the record. */
int64_t task_partition_time(const struct task *task);
/* Return the clock of a record that the plugin writes to an internal topic (record_clock.h). */
int64_t task_output_clock(const struct task *task);
/* Return the time at which expiry of rows is checked. This is the current time, unless the
 * watermark had passed that when the record came, or when the window or timer became due. So it is
 * never before the time up to which rows have been dropped, which depends on the commits. */
int64_t task_lookup_time(struct task *task, uint16_t store);
/* Note that a host call has set an event timer, or has written a row to a store with a time to
 * live: see struct task_overdue. */
void task_note_timer(struct task *task, int64_t at);
void task_note_put(struct task *task, uint16_t store);
/* Note that a host call has created a window or a timer that is due at `at`. If it may be due
 * before the next record, the call of the plugin ends after the current record. */
void task_note_due(struct task *task, int64_t at);
/* Append a record to an output. Returns 0 or a sticky MR_ELIMIT. */
int task_emit(struct task *task, uint16_t output, int32_t partition, const struct record_view *);

#endif
