/*
 * snapshot.h - a copy of one changelog partition on a local disk, so that a restart reads only the
 * tail from the cluster.
 *
 * A task trims its changelog to a few records per row, and the copy drops its oldest records in the
 * same way. The copy has only committed records, with their offsets. Nothing is synced: after a
 * crash or a power cut the copy ends at its first damaged frame, and the cluster has the rest.
 * After an error of the disk the copy is not used any more, and the task continues without it.
 */
#ifndef CLUSTER_SNAPSHOT_H
#define CLUSTER_SNAPSHOT_H

#include "protocol/base/bytes.h"
#include "protocol/kafka/uuid.h"

enum { SNAPSHOT_FILE_BYTES = 4 << 20 }; /* a file of this size gets no further frame */

/* A zeroed struct is disabled: it stores no records. */
struct snapshot {
    char *directory;
    struct uuid id; /* the id of the changelog in saved_task.checkpoint */
    int64_t end;    /* the offset after the last frame */
    int64_t *files; /* the first offset of each file, ascending */
    size_t file_count, file_capacity;
    int fd; /* of the last file, or -1 */
    size_t file_bytes;
    int error; /* 0, or -errno of the first failure */
};

/* The part of a changelog that a task needs. */
struct snapshot_range {
    struct uuid id;
    int64_t start, end;
};

/* Open the copy in `directory`, which is created if it is missing. Call `each` with the record
 * batches from range->start on, and with the offset up to which they are complete. The first
 * batches can begin before range->start. Data outside the range is deleted. Returns the offset from
 * which the cluster must be read. */
int64_t snapshot_open(struct snapshot *snapshot, const char *directory,
    const struct snapshot_range *range,
    void (*each)(void *context, struct bytes batches, int64_t end), void *context);
/* Append `batches`, which must be all committed records from the end of the copy to `end`. */
void snapshot_append(struct snapshot *snapshot, struct bytes batches, int64_t end);
/* Delete the files that have only records before an offset. */
void snapshot_trim(struct snapshot *snapshot, int64_t start);
/* Delete all files, and store no further records. */
void snapshot_give_up(struct snapshot *snapshot, int error);
void snapshot_done(struct snapshot *snapshot);

#endif
