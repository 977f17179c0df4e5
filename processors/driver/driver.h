/*
 * driver.h - runs the processors of a module without a broker. The records are in memory, and a
 * virtual clock follows their timestamps.
 *
 * Create a driver, add the input records, and call driver_run once. It runs the processors one
 * after the other: those that write a topic come before those that read it. Each task runs in the
 * same loop as in the broker (loop/task_loop.h). It gets the records in the order of their
 * timestamps; the records of at least one millisecond are committed together. Every committed
 * record is passed to the function `record`.
 *
 * The plugin runs on the calling thread, without a time limit.
 */
#ifndef PROCESSORS_DRIVER_DRIVER_H
#define PROCESSORS_DRIVER_DRIVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/include/millrace/processor.h"
#include "processors/state/store_read.h"
#include "protocol/kafka/record.h"

enum { DRIVER_PARTITIONS_MAX = 10000, DRIVER_REASON_SIZE = 1024 };
#define DRIVER_NO_TAG UINT64_MAX

/* A record that a processor has written. `topic` is valid as long as the driver. */
struct driver_output {
    const char *topic;
    int32_t partition;
    int64_t offset;
    bool dead; /* it is a dead letter */
    const struct record_view *record;
};

struct driver_config {
    const mr_module *module;
    const char *name;            /* selects the processors: see selection_init */
    const char *const *settings; /* KEY=VALUE; each processor gets those that it declares */
    size_t setting_count;
    /* Partitions per topic, unless an output declares a number; 0: as many as the records need */
    int32_t partitions;
    size_t commit_records; /* commit after at least this many records; 0 is like 1 */
    bool live;             /* the input has not ended: leave the last windows open */
    int64_t now_ms;        /* the wall-clock time; see `latest` at records_order */
    void (*record)(void *context, const struct driver_output *output);
    /* The processor has logged a line. `level` is one of MR_LOG_*. */
    void (*line)(void *context, const char *processor, int level, const char *text);
    void *context;
};

struct driver;

/* Create a driver. Returns NULL, with a message in `error`, if a setting is wrong. What `config`
 * points to must outlive the driver. */
struct driver *driver_create(const struct driver_config *config, char *error, size_t error_size);
void driver_destroy(struct driver *driver);

/* An input record. */
struct driver_input {
    const char *topic; /* as declared, or as the settings name it; NULL: the only input */
    int32_t partition; /* -1: chosen by the key, or in turn if there is no key */
    int64_t offset;    /* -1, or not above the previous offset: use the next offset */
    uint64_t tag;      /* returned in driver_failure */
};
/* Add a copy of an input record. Returns 0, or -EINVAL or -E2BIG with a message in `error`. */
int driver_add(struct driver *driver, const struct driver_input *input,
    const struct record_view *record, char *error, size_t error_size) MUST_CHECK;

/* Return the name of topic number `index`, or NULL after the last one. With `input`, count the
 * topics that the processors read but do not write. Otherwise count their outputs, without internal
 * topics and dead-letter topics. */
const char *driver_topic(const struct driver *driver, bool input, size_t index);
/* Set the number of partitions of a topic that driver_topic returns. This overrides
 * driver_config.partitions. Call it before driver_run. */
void driver_set_partitions(struct driver *driver, const char *topic, int32_t partitions);

/* Why driver_run has failed. */
struct driver_failure {
    const char *processor;
    const char *reason;
    uint64_t tag; /* tag of the record that caused the failure, or DRIVER_NO_TAG */
};
/* Process all records. Returns 0, or -ECANCELED if a processor has failed; *ret then says why, and
 * is valid as long as the driver. Call it once. */
int driver_run(struct driver *driver, struct driver_failure *ret) MUST_CHECK;

/* Return the name of the running callback, or NULL. This is meant for a signal handler during
 * driver_run. *ret_tag is the tag of the last record that the plugin took, or DRIVER_NO_TAG. */
const char *driver_running(const struct driver *driver, uint64_t *ret_tag);

/* The counters of a processor: the sums of all its tasks. */
struct driver_summary {
    const char *processor, *dead_topic;
    uint64_t records, emitted, late, partly_late, dropped, dead; /* see struct task_counters */
    /* The counters of the plugin (`count` in mr_host). The caller frees the array with mem_free. */
    struct driver_metric {
        const char *name;
        int64_t value;
    } * metrics;
    size_t metric_count;
};
/* Sum up the counters of the processor with this index, in the order of the module. Returns false
 * if there is none. The names are valid as long as the driver. */
bool driver_summary(const struct driver *driver, size_t processor, struct driver_summary *ret);

/* Pass all rows that a store has in all tasks to `each`, in no particular order. Processors and
 * stores are counted in the order of declaration; the timers are the last store. Returns the name
 * of the store, or NULL if there is none. */
const char *driver_read_store(const struct driver *driver, size_t processor, size_t store,
    void (*each)(void *context, const struct state_row *row), void *context);

#endif
