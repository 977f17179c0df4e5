/*
 * cleaner.h - the log cleaner: compacts segments of one log into new segment files. Only
 * storage/cleanup/compaction.c uses it: that file decides what to compact, and replaces the old
 * segments.
 *
 * As in Kafka, compaction keeps the newest record of each key. It has three steps:
 *
 *   MAP_KEYS   reads the dirty part of the log (everything since the last compaction) and stores
 *              the newest offset of each key in a map, until the map is full
 *   COPY       reads a group of neighbouring segments and copies the records to keep into one new
 *              file (cleaner_filter.h)
 *   SEAL       syncs the new file, writes its footer and syncs the directory
 *
 * COPY and SEAL are repeated for each group. Jobs of the thread pool do the work. Each job reads
 * and writes about CLEANER_SLICE_BYTES, so that other jobs can run in between.
 *
 * The new file has a name that was not used since the start, and no file is overwritten or renamed.
 * No other part of the broker uses the new file before compaction.c replaces the group of segments
 * by this file.
 */
#ifndef STORAGE_CLEANUP_CLEANER_H
#define STORAGE_CLEANUP_CLEANER_H

#include <stdbool.h>

#include "storage/cleanup/cleaner_filter.h"
#include "storage/platform/disk.h"
#include "storage/platform/work.h"
#include "storage/segment/footer.h"
#include "storage/segment/scan.h"
#include "storage/segment/segment.h"

enum {
    CLEANER_SLICE_BYTES = 1 << 20,   /* bytes that one job reads and writes */
    CLEANER_CHUNK_BYTES = 256 << 10, /* size of one read or write */
};

enum cleaner_step { CLEANER_MAP_KEYS, CLEANER_COPY, CLEANER_SEAL };

/* A segment to compact. */
struct cleaner_source {
    struct segment *segment; /* used only on the loop thread; NULL after it was released */
    char *path;
    struct segment_metadata meta; /* metadata at the start of the compaction */
};

struct cleaner {
    struct work_job work;
    struct disk *disk;
    /* Input of the jobs. The loop thread sets these members while no job runs. */
    enum cleaner_step step;
    struct cleaner_filter filter;
    struct cleaner_source *sources;
    size_t source_count;
    size_t group_from, group_end; /* the group is sources[group_from, group_end) */
    /* Maximum size of a record batch. A larger batch counts as damage, unless it is the only one in
     * its segment. */
    size_t batch_max;
    char *path, *footer_path; /* paths of the new file and its footer */
    char *directory;
    /* Metadata of the new segment. Base offset and generation are input, the rest is a result. */
    struct segment_metadata meta;
    /* Footer of the new segment. The caller adds aborted transactions before SEAL. */
    struct footer footer;
    /* Results of a job. */
    bool step_done;
    bool sync_failed;     /* a sync has failed; `status` is its error */
    int status;           /* 0, -EBADMSG if a source is damaged, or another -errno */
    uint64_t bytes_moved; /* bytes read and written by the job */
    bool file_created;    /* the new file may exist and must be removed after an error */
    /* Private to cleaner.c. */
    size_t source_index; /* index of the source that is being read */
    /* Footer that is computed while a source is read. Its digest must match the digest in the
     * metadata of this source. */
    struct footer source_footer;
    bool map_full; /* the map of keys is full, so the rest of the source is only verified */
    struct segment_reader reader;
    struct batch_location location;
    struct out chunk; /* the part of the source that starts at chunk_at */
    uint64_t chunk_at;
    struct out pending;           /* batches that will be appended to the new file */
    struct disk_file *file;       /* the new file, if it is open */
    uint64_t bytes_in, bytes_out; /* bytes read and written for the current group */
};

/* Frees the cleaner's memory and closes its files. The caller must first release the source
 * segments and set each cleaner_source.segment to NULL. */
void cleaner_done(struct cleaner *cleaner);
/* Prepares cleaner.work for the next job, which will start `step` at sources[source]. */
void cleaner_start_step(struct cleaner *cleaner, enum cleaner_step step, size_t source);
/* Runs one job in the thread pool. This is the `run` function of cleaner.work. */
void cleaner_run(struct work_job *work);

#endif
