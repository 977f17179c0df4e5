/*
 * processor_memory.h - compares the state in each worker process with memory.max.
 *
 * The state stays well below that limit, unless it can't move to disk or state.bytes.max lets it
 * grow. Then the process dies at whichever record needs more memory, and skipping this record would
 * only let it die at the next one. A table that doubles its size can cause that from half of the
 * limit on.
 */
#ifndef PROCESSORS_ENGINE_PROCESSOR_MEMORY_H
#define PROCESSORS_ENGINE_PROCESSOR_MEMORY_H

#include "processors/engine/engine.h"

/* Return how much of memory.max the state of a worker takes, if that is half or more. Otherwise the
 * struct is zeroed. Its `memory` and `disk` are always 0. */
struct state_usage processor_memory_shortage(
    const struct processor *processor, const struct processor_worker *worker);
/* Return the same for the worker with the most state. */
struct state_usage processor_memory_worst(const struct processor *processor);
/* Set or clear the warning about it. */
void processor_warn_of_memory(struct processor *processor);

#endif
