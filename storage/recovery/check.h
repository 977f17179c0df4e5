/*
 * check.h - checks a data directory without changing it, for `millrace storage check`. The check
 * runs recovery on an overlay (disk_overlay.h) that keeps all writes in memory, then reads and
 * verifies every segment.
 *
 * The check blocks its thread until it is complete. It needs memory for the bytes that recovery
 * writes (at most OVERLAY_BYTES_MAX), and for the index of one segment at a time.
 */
#ifndef STORAGE_RECOVERY_CHECK_H
#define STORAGE_RECOVERY_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/platform/platform.h"
#include "storage/segment/verified_ranges.h"

enum check_footer {
    CHECK_FOOTER_NONE,    /* the segment is not finalized yet, so it needs no footer */
    CHECK_FOOTER_WHOLE,   /* the footer is valid */
    CHECK_FOOTER_MISSING, /* the file of the footer is missing; the broker creates it again */
    CHECK_FOOTER_BAD,     /* the footer is damaged or for another segment; the broker replaces it */
};

/* The results for one segment. Valid only until check_events.segment returns. */
struct check_segment {
    int64_t base_offset, end_offset;
    uint64_t size, records, batches; /* `records` and `batches` count only readable batches */
    enum check_footer footer;
    const struct damage *damages; /* damaged ranges, ascending, except those of deleted records */
    size_t damage_count;
    int status; /* an error if the file can't be read; then the other results are unknown */
};

struct check_log {
    const char *topic;
    int32_t partition;
    int64_t start_offset, end_offset;
    uint64_t size;
    int64_t refused_from; /* reads from this offset on and all appends are refused; -1: none */
};

struct check_events {
    void *context;
    /* Called once for each log, before `segment` is called for the log's segments. */
    void (*log)(void *context, const struct check_log *log);
    void (*segment)(void *context, const struct check_segment *segment);
    /* Receives each warning and error as one line. Most of these lines would also be logged by a
     * start of the broker. */
    void (*say)(void *context, enum log_level level, const char *line);
};

struct check_totals {
    uint64_t logs, segments, records, bytes;
    uint64_t damages, offsets_damaged; /* number of damaged ranges, and number of offsets in them */
    uint64_t errors;                   /* number of messages with level LOG_ERROR */
    /* the broker would start only with --accept-loss, so the check has used that option */
    bool refused;
    bool unclean; /* the broker was not stopped cleanly */
    uint32_t format;
};

/* Check the data directory. Returns 0 if the check ran to its end, even if it found damage.
 * Otherwise logs and returns the error of a system call, or:
 * - -ENOENT: the directory does not exist.
 * - -EPROTO: the directory belongs to another program or to a newer version.
 * - -EBUSY: a broker uses the directory. */
int storage_check(const char *dir, struct disk *base, const struct check_events *events,
    struct check_totals *ret) MUST_CHECK;

/*
 * Look for a segment file that is missing or too short after a recovery. Returns its path, which
 * the caller frees. Returns NULL if there is no such file or if the recovery fails. Logs nothing.
 */
char *storage_find_incomplete_file(const char *dir, struct disk *base) MUST_CHECK;

#endif
