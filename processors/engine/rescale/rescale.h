/*
 * rescale.h - gives a processor more tasks, and moves its state to them, when its inputs get more
 * partitions.
 *
 * Clients choose the partition of a key as a hash modulo the number of partitions. If an input of a
 * processor with n tasks grows to m partitions, and m is
 *
 *  - a multiple of n: the n tasks also read the new partitions (processor_task_reads), and each key
 *    stays with its task. After RESCALE_SETTLE_MS, when all producers know the new partitions, the
 *    state moves to m tasks.
 *  - not a multiple: most keys change their task. The end offsets of the old partitions at the time
 *    of the growth are the "marks". The n tasks read up to the marks. The new partitions wait. Then
 *    the state moves at once.
 *
 * Before the state moves, all tasks stop at marks, and must have closed the same windows. See
 * repartition.h for the move itself.
 *
 * Storage has the marks in STORE_TASK, under the processor's name and "/growth":
 *
 *     u8 0 (not a checkpoint) | u8 version | u8 0, or 1 + hash while the state moves | u32 tasks
 *   | u32 marks × { uuid topic | u32 partition | u32 partitions | u64 offset }
 */
#ifndef PROCESSORS_ENGINE_RESCALE_RESCALE_H
#define PROCESSORS_ENGINE_RESCALE_RESCALE_H

#include "processors/engine/engine.h"

enum {
    /* Clients ask for the partitions of a topic at least every 5 minutes by default
     * (metadata.max.age.ms, topic.metadata.refresh.interval.ms). */
    RESCALE_SETTLE_MS = 600000,
    RESCALE_RETRY_MS = 60000, /* delay after an attempt to move the state */
    RESCALE_CHECK_MS = 20,    /* while the tasks read up to the marks */
    RESCALE_NO_HASH = 2,
};

struct rescale_mark {
    struct uuid topic;
    int32_t partition;
    int32_t partitions; /* the topic's partition count when the mark was set */
    int64_t offset;
};

struct rescale {
    struct processor *processor;
    int32_t tasks; /* how many tasks have the state */
    bool required; /* the state must move before the new partitions can be read */
    bool saved;    /* log_commit has accepted the marks */
    bool ready;    /* the tasks have processed everything before the marks */
    bool moving;   /* the changelogs may have rows of a move that did not end */
    /* While the state moves: an enum partitioner, or RESCALE_NO_HASH if the rows stay. */
    uint8_t hash;
    bool refused; /* no known hash explains the partitions, so the state can't move */
    struct rescale_mark *marks;
    size_t mark_count, mark_capacity;
    int64_t align_to; /* all tasks close their windows up to this time; or TASK_NO_TIME */
    struct timer timer;
    struct repartition *repartition; /* while the processor is MOVING */
};

/* Note that the inputs of a processor have more partitions. Returns whether the processor, if it is
 * running, must be restarted. */
bool rescale_note(struct processor *processor);
/* Find out whether the processor's state must move, and set processor->rescale accordingly. Call it
 * before the processor starts, and before it stops for a restart. */
void rescale_open(struct processor *processor);
/* Called when the runners of a processor have been created. */
void rescale_start(struct processor *processor);
/* Repeat rescale_open for a processor that restarts because its replacement failed to load. Returns
 * false if the replacement has already begun to move the state. The processor can't start then. */
bool rescale_reopen(struct processor *processor);
void rescale_free(struct processor *processor);
/* Return whether the processor waits for inputs that have fewer partitions than others. */
bool rescale_waits(const struct processor *processor);
/* Ask the task to close its windows up to rescale.align_to. Returns false if align_to is not set,
 * or if the task has not reached its marks. */
bool rescale_align(struct runner *runner);

/* Return the topic of an input. Returns NULL if it does not exist, or if all tasks share it. */
const struct topic *rescale_topic(const struct processor *processor, size_t input);

/* ---- rescale_marks.c ------------------------------------------------------------------------- */

/* Return the mark of a partition, or NULL. */
const struct rescale_mark *rescale_find(const struct rescale *rescale, const struct log *log);
/* Set the mark of a partition. */
void rescale_mark(struct rescale *rescale, const struct log *log, int64_t offset);
/* Return how many partitions of a topic have marks. */
int32_t rescale_marked(const struct rescale *rescale, const struct uuid *topic);
/* Add a put, or a deletion, of the "/growth" entry (see above) to `writes`. */
void rescale_write(const struct rescale *rescale, struct write_batch *writes);
void rescale_delete(const struct rescale *rescale, struct write_batch *writes);
/* Read the "/growth" entry from storage. Returns false if there is none. */
bool rescale_read(struct rescale *rescale) MUST_CHECK;
/* Commit the marks. The caller need not wait for the commit: if any later commit survives a crash,
 * the marks survive too. */
void rescale_commit(struct rescale *rescale);
/* After a simulated crash: free the write batches that were in flight. */
void rescale_commits_done(struct processors *processors);
/* Return the offset before which the tasks read a partition; INT64_MAX: there is no limit. */
int64_t rescale_end(const struct processor *processor, const struct log *log);

#endif
