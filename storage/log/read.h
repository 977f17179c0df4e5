/*
 * read.h - jobs that read one segment file. read.c uses them for fetches, time_lookup.c to search
 * for timestamps. Only for files in storage/.
 *
 * A read job runs in the worker pool. It opens the file if necessary. If the index is not in
 * memory, the job loads it from the footer or builds it. The job also verifies the bytes that it
 * reads. If none of this is needed and the data is in the page cache, the read runs on the event
 * loop, without a job.
 */
#ifndef STORAGE_LOG_READ_H
#define STORAGE_LOG_READ_H

#include <stdbool.h>

#include "protocol/base/list.h"
#include "storage/platform/work.h"
#include "storage/segment/footer.h"
#include "storage/segment/index.h"
#include "storage/segment/scan.h"
#include "storage/segment/verify.h"

struct log;
struct segment;
struct storage;

struct read_job {
    struct work_job work;
    struct list link; /* in storage->read_jobs */
    struct storage *storage;
    struct disk *disk;
    struct log *log;
    struct segment *segment; /* NULL: the job needs no file */
    /* reads the segment file; the bytes from `location` up to reader.limit are already verified */
    struct segment_reader reader;
    struct batch_location location;
    struct verifier verifier;
    struct epoch_start *epochs;
    struct verified_ranges known; /* damaged ranges that were known before the job */
    struct damage damage; /* damage that starts at reader.limit; end_position 0: no damage */
    /* bytes from this position on were written by this process and need no verification */
    uint64_t fresh_from;
    uint64_t digest;
    char *footer_path; /* set if the footer must be loaded */
    struct footer footer;
    bool footer_loaded, footer_missing, digest_mismatch;
    bool build;   /* `location` is unknown: load or build the index first */
    bool by_time; /* true: search for `time`; false: search for `offset` */
    int64_t offset, time;
    uint32_t step; /* minimum distance between the entries of a new index, in bytes */
    char *path;    /* set if the file must be opened */
    bool opened, built;
    bool hint; /* remember `location` in the segment, so that the next read can start there */
    struct index index;
    int status;
    /* Runs in the worker pool when the file is open and `location` is known. */
    int (*run)(struct read_job *job);
    /* Runs on the event loop and frees the job. The segment may have been dropped while the job was
     * running. */
    void (*done)(struct read_job *job);
    /* Runs instead of `done` when the storage is destroyed. Frees the job. */
    void (*forget)(struct read_job *job);
};

void reads_init(struct storage *storage);
/* Free all read jobs. Requires that none of them is running in the worker pool. */
void read_done(struct storage *storage);
bool read_idle(const struct storage *storage);

/* Find the position in the segment's file at which a search for an offset or a timestamp can start.
 * Return false if the index in memory does not cover this offset or timestamp. */
bool read_job_find_offset(
    const struct segment *segment, int64_t offset, struct batch_location *ret);
bool read_job_find_time(const struct segment *segment, int64_t time, struct batch_location *ret);
/* Return a reader for the part of the segment that is in its file now. If `nowait` is set, the
 * reader returns -EAGAIN instead of waiting for the disk. */
struct segment_reader segment_reader_of(const struct segment *segment, bool nowait);
/* These functions work like segment_reader_locate, segment_reader_walk and segment_reader_read.
 * They start at job->location, and first verify the bytes that they need. Call them only from a
 * job's `run` callback. read_job_locate skips damage before `offset`. -EBADMSG: the requested batch
 * is damaged. */
int read_job_locate(struct read_job *job, int64_t offset) MUST_CHECK;
int read_job_walk(struct read_job *job,
    bool (*each)(
        void *context, const struct batch_location *location, const struct batch_view *view),
    void *context) MUST_CHECK;
int read_job_take(struct read_job *job, struct read_limits *limits, struct buffer **ret) MUST_CHECK;
/* Add a verifier's results to the segment, and log damage that was not known before. */
void segment_add_verified(struct segment *segment, const struct verified_ranges *verified);
/* Return the leader epochs of the segment's offsets, for a verifier. The caller frees them. */
struct epoch_start *segment_epochs(const struct segment *segment, size_t *ret_count);
/* Submit the job to the worker pool. The caller has set log, segment, run, done, forget, and the
 * offset or time to search for. */
void read_job_submit(struct read_job *job);

#endif
