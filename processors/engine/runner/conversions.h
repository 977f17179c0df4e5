/*
 * conversions.h - keeps the old rows of a store while `migrate` converts them.
 *
 * The new rows are written to the same changelog (task/migrate.h), often under the same keys. So
 * compaction must not clean this changelog before a checkpoint no longer needs the old rows.
 */
#ifndef PROCESSORS_ENGINE_RUNNER_CONVERSIONS_H
#define PROCESSORS_ENGINE_RUNNER_CONVERSIONS_H

#include "processors/engine/engine.h"

/* After a start of the broker, before the loop runs: find the conversions that have not ended, also
 * those of processors that are not loaded. */
void conversions_restore(struct storage *storage);
/* Call it when the task of a runner is created, before each commit with the new checkpoint, and
 * when a commit is durable. */
void conversions_begin(struct runner *runner);
void conversions_committing(struct runner *runner);
void conversions_committed(struct runner *runner);

#endif
