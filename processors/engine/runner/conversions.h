/*
 * conversions.h - keeps the old rows of a store while `migrate` converts them.
 *
 * The new rows are written to the same changelog (task/migrate.h), often under the same keys. So
 * compaction must not clean this changelog before a checkpoint no longer needs the old rows.
 *
 * The same holds while a task has state on disk: a restart applies the end of the changelog to the
 * files, and must find all its tombstones. The task itself keeps this changelog short.
 */
#ifndef PROCESSORS_ENGINE_RUNNER_CONVERSIONS_H
#define PROCESSORS_ENGINE_RUNNER_CONVERSIONS_H

#include "processors/engine/engine.h"

/* Find the unfinished conversions, including those of processors that are not loaded, and keep
 * compaction off their changelogs. Call it when the broker starts, before the loop runs. */
void conversions_restore(struct storage *storage);
/* Track the conversion of a runner. Call conversions_begin when its task is created,
 * conversions_committing before each commit of a checkpoint, and conversions_committed when that
 * commit is durable. */
void conversions_begin(struct runner *runner);
void conversions_committing(struct runner *runner);
void conversions_committed(struct runner *runner);

#endif
