/* run.h - types and functions that the files of the driver share. */
#ifndef PROCESSORS_DRIVER_RUN_H
#define PROCESSORS_DRIVER_RUN_H

#include "processors/driver/driver.h"
#include "processors/driver/records.h"
#include "processors/loop/task_loop.h"
#include "processors/plugin/selection.h"

/* A topic that processors read or write. */
struct run_topic {
    const char *name;
    int32_t partitions; /* 0: not known yet */
    int64_t *ends;      /* the next offset of each partition, once a processor has written */
    bool written;       /* it is an output */
    bool internal;      /* an internal topic whose readers also run in this driver */
    struct run_reader {
        struct run_processor *processor;
        uint16_t input;
    } * readers;
    size_t reader_count, reader_capacity;
};

/* An input partition. */
struct run_log {
    struct task_loop *loop; /* the loop of the task that reads this partition */
    size_t slot;            /* index of the task's input */
    int64_t next_offset;
    struct out chunk;  /* the records that the task gets next */
    int64_t chunk_end; /* the offset after the last record in `chunk` */
};

struct run_input {
    struct run_topic *topic;
    size_t first_log; /* index of the log of partition 0 */
    uint64_t unkeyed; /* number of records without a key, which go to the partitions in turn */
};

struct run_processor {
    const mr_processor *declaration;
    const struct task_settings *settings;
    bool done;
    struct driver_records records;
    struct run_input *inputs;   /* as many as the processor declares */
    struct run_topic **targets; /* in the order of targets_name; NULL for the changelogs */
    size_t target_count;
    struct run_log *logs;
    size_t log_count;
    struct task_loop *loops;  /* one for each task */
    struct task_loop globals; /* reads the global tables; zeroed if there are none */
    uint32_t task_count;
};

struct driver {
    struct driver_config config;
    struct selection selection;
    struct run_processor *processors;
    size_t processor_count;
    const char *default_topic; /* for records without a topic; NULL: there are several inputs */
    struct run_topic **topics;
    size_t topic_count, topic_capacity;
    int32_t partitions; /* number of partitions of each topic, unless an output declares another */
    /* which task is running, for driver_running */
    const struct run_processor *running_processor;
    const struct task *running;
    int64_t clock_ms; /* the virtual clock; it never goes back */
    struct buffer_pool buffers;
    struct record_reader *readers; /* one for each record batch of a write batch */
    size_t reader_capacity;
    char reason[DRIVER_REASON_SIZE]; /* why a processor has failed */
    uint64_t failed_tag;
};

/* ---- topics.c -------------------------------------------------------------------------------- */

/* Find or create the topics that the processor reads and writes. */
void run_add_topics(
    struct driver *driver, struct run_processor *processor, const struct selected_processor *from);
void run_topics_done(struct driver *driver);
/* Pass on the records of a sealed write batch, in the order in which they were written.
 * Returns 0 or -E2BIG. */
int run_commit(struct driver *driver, struct run_processor *processor, struct task *task);

/* ---- run.c ----------------------------------------------------------------------------------- */

/* Process all records of one processor. All processors that write its inputs must be done. Returns
 * 0, or -ECANCELED with driver.reason and driver.failed_tag. */
int run_processor(struct driver *driver, struct run_processor *processor) MUST_CHECK;
/* Return the tag of a record, or DRIVER_NO_TAG. */
uint64_t run_find_tag(const struct run_processor *processor, const struct task_place *place);
void run_processor_done(struct run_processor *processor);

#endif
