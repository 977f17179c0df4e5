/*
 * journal.h - commits a write batch of a task that is too large for one log_commit, because one
 * record, row or timer has had so many effects.
 *
 * It takes three kinds of commits. They put and delete entries of STORE_TASK, whose keys begin with
 * that of the task's checkpoint:
 *
 *     1. save    each record batch becomes an entry "/journal/<number>."
 *     2. decide  puts the entry "/journal", together with the checkpoint
 *     3. play    appends the batches to their logs, and deletes their entries; the last commit also
 *                deletes "/journal"
 *
 * Before a task is restored, its journal is finished: played if it is decided, otherwise deleted.
 * So each record is written once. Consumers can see a part of the records before the rest.
 *
 * The value of a batch's entry is u8 0 (not a checkpoint) | uuid topic | u32 partition | the batch.
 */
#ifndef PROCESSORS_ENGINE_RUNNER_JOURNAL_H
#define PROCESSORS_ENGINE_RUNNER_JOURNAL_H

#include "processors/engine/runner/runner.h"

/* Return the size of the largest record batch that a task may seal. */
size_t journal_batch_max(const struct storage *storage);
/* Return whether the sealed write batch of the runner is too large for one commit. */
bool journal_is_needed(const struct runner *runner);
/* Return whether storage has entries of the journal of a task. */
bool journal_exists(const struct storage *storage, const char *processor, int32_t index);

/* The following functions add one commit to runner->writes. */

/* Save the sealed batches from index `first` on. Returns the index of the next one. */
size_t journal_save(struct runner *runner, size_t first);
/* Mark the journal as complete. The caller adds the checkpoint. */
void journal_decide(struct runner *runner);
/* Play or delete the next entries. Batches for a topic that was deleted are left out. */
void journal_play(struct runner *runner);

#endif
