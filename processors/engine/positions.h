/* positions.h - where the tasks of a processor begin to read, and where they stop. */
#ifndef PROCESSORS_ENGINE_POSITIONS_H
#define PROCESSORS_ENGINE_POSITIONS_H

#include "processors/engine/processor.h"

/* Add the checkpoints of a processor that is being loaded to `writes`. A task without a checkpoint
 * starts as the setting `start` says. If the run is bounded, it stops at the current ends of the
 * inputs. */
void positions_add(const struct processor *processor, struct write_batch *writes);
/* Delete the processor's state, and add new checkpoints to `writes`. Their positions are those that
 * the rewind request (processor->change->load->rewind) asks for. */
int positions_rewind(const struct processor *processor, struct write_batch *writes) MUST_CHECK;
/* Add the checkpoint of a task to `writes`. */
void positions_put(const struct processor *processor, int32_t task,
    const struct task_checkpoint *checkpoint, struct write_batch *writes);
/* Return where to begin to read a partition: at its position in the checkpoint. If the checkpoint
 * has no entry for this partition and topic id, return the start of the log. So no record of a
 * newly added partition is skipped. */
struct task_checkpoint_input positions_start(const struct processor *processor,
    const struct task_checkpoint *checkpoint, const struct log *log);

#endif
