/*
 * spill.h - moves the state of a task to disk when it outgrows the memory, and continues from the
 * files after a restart. See STATE ON DISK in state/store.h.
 *
 * WHICH FILES ARE VALID
 *   A flush can be ahead of what is durable, and files can be left from another history of the
 *   task. So each flush is labelled with a random id, and is used after a restart only if the
 *   checkpoint names this id (task_checkpoint.flush_ids). A checkpoint names the last flush before
 *   it, and the id that a flush gets if it comes right after it. The label also has the changelog
 *   offsets of the flush. No checkpoint lets a changelog be trimmed beyond these.
 */
#ifndef PROCESSORS_TASK_SPILL_H
#define PROCESSORS_TASK_SPILL_H

#include "processors/task/task.h"

struct disk_state;

struct task_spill {
    struct task_disk config; /* its path is `path` */
    char *path;
    bool enabled;             /* the task may use files */
    bool begun;               /* a job has used the stores, so it is too late to resume */
    bool asks;                /* see TASK_DISK_ASK */
    char *why_disabled;       /* or NULL */
    struct disk_state *state; /* NULL: all state is in memory */
    uint64_t ids[2];          /* see task_checkpoint.flush_ids */
    uint64_t records, bytes;  /* of the changelogs since the last flush */
    size_t evict_at, full_at; /* memory of the stores that causes a flush, and ends a write batch */
};

/* Return whether a store can move to disk. */
bool task_store_spills(const struct task *task, size_t store);
/* Return the memory of the stores that can, or that cannot, move to disk. */
size_t task_store_bytes(const struct task *task, bool spilling);
/* Return whether the write batch must end, so that rows can be evicted. */
bool task_must_evict(const struct task *task);

/* The next two return false if the job must stop. task_check_files then reports why. */

/* Continue from the files, if the checkpoint names them. Call it before each restore. */
bool task_resume_files(struct task *task) MUST_CHECK;
/* Flush and evict, if that is due. Call it between two write batches, or after a restore. */
bool task_spill(struct task *task, bool restoring) MUST_CHECK;
/* Return whether the files that the task reads have failed, so that nothing may be committed. */
bool task_files_have_failed(const struct task *task);
/* Fill in the sizes in the result, and replace its status if the files have failed or if one of
 * those two functions has `stopped` the job. */
void task_check_files(struct task *task, bool stopped);
/* Choose the ids for the checkpoint of a write batch. */
void task_name_next_flush(struct task *task);
/* Close the files. Call it after the stores are destroyed. */
void task_spill_done(struct task *task);

#endif
