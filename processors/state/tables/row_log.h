/*
 * row_log.h - the memory of a timed table: rows one after the other, in the order of the changelog.
 *
 * Rows are added at the end and removed anywhere. A segment of the log is freed when all its rows
 * are removed. Rows are removed mostly in the order in which they were added, so this takes little
 * more memory than the rows themselves, and no allocation for each row.
 */
#ifndef PROCESSORS_STATE_TABLES_ROW_LOG_H
#define PROCESSORS_STATE_TABLES_ROW_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/store.h"

/* Refers to a row. It is valid until the row is removed. */
typedef uint32_t row_ref;
enum { ROW_NONE = 0 };

enum {
    ROW_REMOVED = 1,
    ROW_NULL = 2,   /* the value is null */
    ROW_HOME = 4,   /* has record key hashes; otherwise HOME_ROW_KEY is implied */
    ROW_NUMBER = 8, /* the row stores a number (see row_tree.h); otherwise that is 0 */
};
struct row {
    int64_t time;
    row_ref older, newer; /* children in the tree of the key's values: see row_tree.h */
    uint32_t value_len;
    uint32_t key_len : 24, flags : 8;
    uint8_t data[]; /* key hashes (u64) and number (u32), if flagged; key; value */
};

#define ROWS_NO_TIME INT64_MIN

struct row_segment {
    uint8_t *data;
    uint32_t size, used; /* in bytes */
    uint32_t first;      /* rows before this position are removed */
    uint32_t next;       /* the segment that follows in the log; 0: none */
    size_t rows;         /* number of rows that are not removed */
    int64_t offset;      /* its rows are in the changelog at this offset or later */
    uint64_t begin;      /* value of row_log.written when the segment began */
    int64_t newest;      /* the greatest time of its rows; the owner can lower it */
    int64_t checked;     /* when the owner last checked it for expiry; starts as row_log.now */
};

/* A zeroed log is valid and empty. */
struct row_log {
    struct row_segment *segments; /* segments[0] is not used */
    size_t segment_count, segment_capacity;
    uint32_t first, last;  /* the oldest and the newest segment; 0: none */
    uint32_t free_segment; /* head of the list of unused `segments`, linked by `next`; 0: none */
    size_t bytes;          /* memory in use */
    size_t row_count, row_bytes;
    uint64_t written; /* bytes of all rows that were ever added */
    int64_t now;      /* set by the owner */
};

void row_log_done(struct row_log *log);

static inline struct row *row_at(const struct row_log *log, row_ref ref)
{
    return (struct row *)(void *)(log->segments[ref >> 16].data + (size_t)(ref & 0xffff) * 8);
}
static inline struct row_segment *row_segment_of(const struct row_log *log, row_ref ref)
{
    return &log->segments[ref >> 16];
}

/* Add a row, which is not in any tree. `offset` is the first changelog offset that it can get. Key
 * and value may point into the log. Returns ROW_NONE if the log is full (32 GiB). */
row_ref row_log_add(
    struct row_log *log, const struct store_row *row, uint32_t number, int64_t offset);
/* Undo the last addition. */
void row_log_undo_add(struct row_log *log, row_ref ref);
/* Mark a row as removed. Its memory stays valid until row_log_trim or row_log_free_segments. */
void row_log_remove(struct row_log *log, row_ref ref);
/* Free the oldest segments while they have no rows. Then advance row_segment.first of the oldest
 * remaining segment past its removed rows. */
void row_log_trim(struct row_log *log);
/* Free all segments that have no rows. Looks at all segments. */
void row_log_free_segments(struct row_log *log);

/* Return the row that follows in the log, removed or not; ROW_NONE at the end. */
row_ref row_log_next(const struct row_log *log, row_ref ref);
/* Return the first row at or after row_segment.first in this segment, or else in the following
 * ones. The row may be a removed one. */
row_ref row_log_first(const struct row_log *log, uint32_t segment);

size_t row_size(const struct row *row);
uint32_t row_number(const struct row *row);
struct bytes row_key(const struct row *row);
/* Return the row. Its key and value point into the log. */
struct store_row row_read(const struct row *row);

#endif
