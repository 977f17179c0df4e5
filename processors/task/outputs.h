/*
 * outputs.h - the record batches that the current write batch will append to topics.
 *
 * A target is a topic that the task writes: an output, the dead-letter topic or a changelog. The
 * caller numbers the targets. The records for one partition of a target go into batches of at most
 * batch_max bytes. Every record adds an entry to the undo log. The outputs belong to one task and
 * are used on the thread that runs the task.
 */
#ifndef PROCESSORS_OUTPUTS_H
#define PROCESSORS_OUTPUTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/undo_log.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/kafka/record.h"

/* A finished batch: `len` bytes at position `at` of the buffer that outputs_seal filled. */
struct sealed_batch {
    uint32_t target;
    int32_t partition;
    int32_t count;
    size_t at, len;
};

struct outputs {
    struct output_batch **batches; /* in the order of creation; reused by the next write batch */
    size_t count, capacity;
    size_t made;     /* batches allocated; the first `count` are in use */
    uint32_t *index; /* hash table: (target, partition) → 1 + index of its newest batch */
    size_t index_size;
    size_t bytes; /* size of all records so far, before compression */
    size_t batch_max;
    struct undo_log *undo_log;
};

void outputs_init(struct outputs *outputs, size_t batch_max, struct undo_log *undo_log);
/* Free all batches. The undo log must have no entries for these batches. Accepts a zeroed
 * struct. */
void outputs_done(struct outputs *outputs);

/* Copy the record (the fields that a batch_builder uses) into the newest batch of the target's
 * partition, or into a new batch if the newest one is full. `size_max` is the largest batch that
 * the target accepts. Returns -EMSGSIZE if the record alone is larger, or -ENOMEM. */
int outputs_append(struct outputs *outputs, uint32_t target, int32_t partition,
    const struct record_view *record, enum codec codec, size_t size_max) MUST_CHECK;

/* Finish all batches that have records, in the order of creation. Appends their bytes to `bytes`
 * and an entry for each to the array *ret, which grows with mem_grow. Returns -ENOMEM, -E2BIG or
 * -ENOTSUP, like batch_builder_finish. */
int outputs_seal(struct outputs *outputs, struct compressor *compressor, struct out *bytes,
    struct sealed_batch **ret, size_t *count, size_t *capacity) MUST_CHECK;
/* Return whether `undo` is the undo entry of an appended record. If so, *ret is the index of the
 * record's batch in the array that outputs_seal has filled. */
bool outputs_find_batch(const struct undo_entry *undo, size_t *ret);
/* Remove all batches. Call it after undo_log_discard or undo_log_rollback(undo_log, 0). */
void outputs_reset(struct outputs *outputs);

#endif
