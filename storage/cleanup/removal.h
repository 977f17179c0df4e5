/*
 * removal.h - removes files and directories that are no longer needed, in the worker pool. Only for
 * files in storage/.
 *
 * A removal starts when all of these conditions are met:
 *
 *  - The put that caused it is durable. Otherwise a crash could bring back a log without its files.
 *  - No job or read uses the file any more.
 *  - For segments, file.delete.delay.ms has passed.
 *
 * Only one removal runs at a time, because removing files is slow on some disks.
 *
 * Pending removals are not stored. After a crash, recovery finds the files that were not removed:
 * directories without a log, and files in a log's directory that belong to no segment. The job that
 * searches a directory for such files is called a scrub.
 *
 * If a new log has the same name as a deleted one, its files are created only after the old
 * directory is removed.
 */
#ifndef STORAGE_CLEANUP_REMOVAL_H
#define STORAGE_CLEANUP_REMOVAL_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/heap.h"
#include "protocol/base/list.h"
#include "protocol/base/tree.h"
#include "storage/platform/timers.h"

struct log;
struct segment;
struct storage;
struct removal;

struct removals {
    struct list directories; /* queued removals of directories, ordered by lsn */
    /* queued and running removals of directories, ordered by path */
    struct tree by_path;
    /* queued removals of segments, ordered by their earliest start time */
    struct heap segments;
    struct list waiting;     /* queued and running removals of segments */
    struct list scrubs;      /* logs (struct log_body) whose directory may have orphaned files */
    struct removal *running; /* the job in the worker pool, or NULL */
    struct timer timer;
};

void removals_init(struct storage *storage);
void removals_done(struct storage *storage);
/* Remove the files of a dropped segment once `lsn` is durable, and free the segment. */
void removals_add_segment(struct storage *storage, struct segment *segment, uint64_t lsn);
/* Remove the directory of a deleted log once `lsn` is durable. */
void removals_add_directory(struct storage *storage, struct log *log, uint64_t lsn);
/* Remove a directory that recovery found and that belongs to no log. */
void removals_add_orphan(struct storage *storage, const char *path);
/* Make the log wait if a directory of the same name, left by a deleted log, is not removed yet. In
 * that case, mark the log as busy until the removal ends, and return true. */
bool removals_block(struct storage *storage, struct log *log);
void removals_step(struct storage *storage);
/* Return whether no job is running. */
bool removals_idle(const struct storage *storage);
/* Return whether no removal is pending or running. While the storage closes, removals do not wait
 * for file.delete.delay.ms. */
bool removals_are_complete(const struct storage *storage);

#endif
