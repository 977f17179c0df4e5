/*
 * settings.h - the settings of one processor: its declared defaults, overridden by the
 * configuration that it was loaded with.
 *
 * Keys of every processor, with their defaults in parentheses (settings.c has the table):
 *   input.<topic>, output.<topic>
 *                         read or write another topic instead of the declared one
 *   window.<name>.size.ms, .step.ms, .grace.ms, .emit, .every.ms, .top
 *                         replace the values that are declared for the window; emit is final,
 *                         changes or every
 *   store.<name>.ttl.ms   replaces the time to live that is declared for the store
 *   start                 earliest or latest: where to start if there is no committed position
 *                         (earliest)
 *   idle.ms               how long windows stay open for a partition without new records, after
 *                         another partition has passed its time (5000). Records never wait.
 *   idle.advance          elapsed, wallclock or none: how the event time advances when no
 *                         partition has had new records for idle.ms (elapsed; see idle_settings.h)
 *   idle.hold.max         how far in event time an idle partition still holds the watermark back
 *                         (0; see idle_settings.h)
 *   timer.grace.ms        an event timer fires when the watermark is so far past its time (as
 *                         declared)
 *   time.jump.max         a timestamp that is more than this after its partition's time must be
 *                         confirmed by the next record (1h)
 *   align                 true or false, without effect: records are always processed in the order
 *                         of their timestamps. Accepted because earlier versions had it.
 *   commit.interval.ms    minimum time between two commits (0)
 *   max.record.ms         log a warning if a callback makes no progress for this long (1000)
 *   record.timeout.ms     end the worker process if a callback makes no progress for this long;
 *                         `create` has at least 60 s (10000)
 *   memory.max            memory limit of each worker process (half of the machine's memory)
 *   workers               how many tasks run at the same time, each in a worker process of its own
 *                         (1; in a bounded run, the number of cores)
 *   state.bytes.max       memory for one task's state; more goes to disk (144m for each worker)
 *   state.disk.max        disk space for the state of one task (100g)
 *   compression           codec of the output batches (none)
 *   on.error              fail, dead or drop: what to do with a record if a host call fails because
 *                         of its data. fail stops the processor; dead copies the record to the
 *                         dead-letter topic; drop only counts it (fail, or what the processor
 *                         declares with MR_P_DEAD or MR_P_DROP)
 * A processor can declare further keys.
 */
#ifndef PROCESSORS_SETTINGS_H
#define PROCESSORS_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/include/millrace/processor.h"
#include "protocol/base/check.h"
#include "protocol/kafka/compress.h"

/* The size of a window of the kind MR_WIN_ALL, which contains all valid times. */
#define WINDOW_ALL_MS (INT64_C(1) << 61)

/* The greatest size of a hopping window, in steps. The windows that contain a time are numbered
 * with 16 bits. */
enum { WINDOW_STEPS_MAX = 65000 };

/* The size, step and grace of a window, and which results are reported. */
struct window_spec {
    int64_t size_ms, step_ms; /* 1 <= step_ms <= size_ms */
    int64_t grace_ms;
    uint32_t top;      /* return only this many keys, with the greatest numbers; 0: all */
    uint16_t kind;     /* MR_WIN_* */
    uint16_t emit;     /* MR_EMIT_* */
    int64_t every_ms;  /* for MR_EMIT_EVERY */
    int64_t offset_ms; /* windows start this long after the multiples of step_ms; below step_ms */
};

enum { SETTINGS_WORKERS_MAX = 64 };

/* The kind of the store that holds the timers of a task. Plugins can't declare it. */
enum { STORE_TIMERS = 100 };

/* A store of a task: each store that the processor declares and, if it has the callback `timer`,
 * the store of its timers as the last one. */
struct store_spec {
    const mr_store_decl *decl;
    const struct window_spec *window; /* NULL unless this is a window store */
    int64_t ttl_ms;                   /* 0: rows live for ever */
    bool table;                       /* an input fills the store */
    bool global; /* shared by all tasks and held by TASK_GLOBAL; has no changelog */
};

struct setting {
    const char *key, *value;
};

enum idle_advance {
    IDLE_ELAPSED,   /* time advances from the newest timestamp, as fast as real time */
    IDLE_WALLCLOCK, /* time jumps to the wall-clock time */
    IDLE_NONE,      /* time does not advance */
};

enum on_error {
    ON_ERROR_FAIL, /* stop the processor */
    ON_ERROR_DEAD, /* as if the plugin had returned MR_DEAD for the record */
    ON_ERROR_DROP, /* as if the plugin had returned MR_DROP for the record */
};

struct setting_value {
    const char *key; /* points into the declaration */
    char *text;
    int64_t number; /* value of an MR_INT, MR_BOOL, MR_DURATION (ms) or MR_SIZE (bytes) */
};

struct task_settings {
    const mr_processor *processor;
    size_t input_count, output_count, store_count, window_count, value_count;
    char **inputs, **outputs; /* topics, in the order of declaration */
    bool *internal;           /* for each input: it is an internal topic (internal_topics.h) */
    struct window_spec *windows;
    struct store_spec *stores;
    struct setting_value *values;
    bool start_latest;
    int64_t idle_ms, time_jump_max_ms, commit_interval_ms, max_record_ms, state_bytes_max;
    int64_t record_timeout_ms, memory_max, state_disk_max;
    bool has_state_bytes_max; /* it is not the default */
    int64_t workers;          /* 0: not given */
    enum idle_advance idle_advance;
    int64_t idle_hold_ms, timer_grace_ms;
    struct idle_given {
        bool ms, advance, hold; /* the configuration has idle.ms, idle.advance, idle.hold.max */
    } idle_given;
    bool changes_only; /* no result waits for a time: see idle_settings.h */
    enum on_error on_error;
    enum codec compression;
};

/* Read the settings of `processor`, which must have passed module_check and must outlive them.
 * Returns 0, or -EINVAL with a message in `error`. Call settings_done only after success. */
int settings_init(struct task_settings *settings, const mr_processor *processor,
    const struct setting *given, size_t given_count, char *error, size_t error_size) MUST_CHECK;
void settings_done(struct task_settings *settings);
/* Return memory.max, which is needed before the plugin's declarations can be read; 0 if it is
 * missing or invalid. */
int64_t settings_memory_max(const struct setting *given, size_t given_count);
/* Return the value of a key that the processor declares, or NULL if it declares no such key. */
const struct setting_value *settings_value(const struct task_settings *settings, const char *key);

/* Return whether the key is one of the settings that all processors have. */
bool settings_is_common_key(const char *key);
/* Return whether the processor accepts the key. If not, settings_init refuses it. */
bool settings_has_key(const mr_processor *processor, const char *key);

static inline bool settings_output_is_internal(const struct task_settings *settings, size_t output)
{
    return settings->processor->outputs[output]->flags & MR_TOPIC_INTERNAL;
}
/* Return the name by which `millrace process query` refers to a store. */
const char *settings_store_name(const struct store_spec *store);
/* Return the length of a list that ends with NULL; 0 for a NULL list. */
size_t settings_list_count(const void *const *list);
/* Return whether the processor has a stream and a table, and one of them is an internal topic: see
 * LOOKUPS in task/task.h. */
bool settings_aligns_tables(const struct task_settings *settings);

#endif
