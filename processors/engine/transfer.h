/*
 * transfer.h - exports and imports the saved tasks (saved_task.h) of a processor, so that
 * `millrace mirror` can move it between this broker and a cluster.
 *
 * Call these functions on the thread of the event loop.
 */
#ifndef PROCESSORS_ENGINE_TRANSFER_H
#define PROCESSORS_ENGINE_TRANSFER_H

#include "processors/engine/processors.h"

/* The encoded saved tasks of one processor. A zeroed struct is empty. */
struct transfer {
    struct out *tasks; /* by number of the task; empty if the task has never committed */
    size_t count;
    char error[PROCESSORS_ERROR_SIZE];
};
void transfer_done(struct transfer *transfer);

/* Return whether a processor of this name is loaded, or is being loaded or unloaded. */
bool transfer_is_loaded(const struct processors *processors, const char *name);
/* Call `each` for every processor of the module that was loaded as `name`. Does nothing for a
 * module with only one processor. */
void transfer_each_part(const struct processors *processors, const char *name,
    void (*each)(void *context, struct bytes processor), void *context);

/* Fill an empty `transfer` with the tasks of a processor; there are none if it has no state.
 * Returns 0, or with a message in transfer->error: -EBUSY if its state is moving to more tasks,
 * -EINVAL if a checkpoint or a changelog is unusable. */
int transfer_export(
    const struct processors *processors, const char *name, struct transfer *transfer) MUST_CHECK;
/* Add the puts to `writes` that replace all checkpoints of a processor. Returns 0, or with a
 * message in transfer->error: -EBUSY if it is loaded or a changelog has an open transaction,
 * -EINVAL if a task does not fit the topics. */
int transfer_import(const struct processors *processors, const char *name,
    struct transfer *transfer, struct write_batch *writes) MUST_CHECK;

#endif
