/* globals.h - the tables that all tasks of a processor share: one copy in each worker. */
#ifndef PROCESSORS_ENGINE_RUNNER_GLOBALS_H
#define PROCESSORS_ENGINE_RUNNER_GLOBALS_H

#include "processors/engine/engine.h"

/* Return whether the processor declares a global table. */
bool globals_exist(const struct processor *processor);
/* Create and start the runners that read the global tables. Call it before other runners start. */
void globals_start(struct processor *processor);
/* Return whether a runner must wait for the global tables before it restores its state. If so,
 * globals_step_done starts the restore later. */
bool globals_delay(struct runner *runner);
/* Continue after a step of the runner that reads the global tables. Once the tables are read, start
 * the runners that wait for them. Nothing is committed: after a restart, the tables are read
 * again. */
void globals_step_done(struct runner *globals);
/* Fail the other runners of the same worker, with the reason for which `globals` has failed. */
void globals_failed(const struct runner *globals);
/* Stop the runners that read the global tables. Call it after all other runners have stopped.
 * Returns how many of them were not already stopping. */
size_t globals_stop(struct processor *processor);
void globals_free(struct processor *processor);

#endif
