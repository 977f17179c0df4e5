/*
 * rows.h - turns the records of a relation's topic into rows for an ad-hoc query.
 *
 * Conditions on _partition, _offset and _ts narrow the range of offsets to read. Threads then take
 * chunks of records, and get one row for each record and window.
 */
#ifndef SQL_ROWS_H
#define SQL_ROWS_H

#include <pthread.h>

#include "processors/sql/adhoc/newest.h"
#include "processors/sql/adhoc/run.h"
#include "processors/sql/adhoc/text_rows.h"
#include "processors/sql/rows/reader.h"
#include "protocol/kafka/record.h"

/* The records that a query needs. */
struct sql_needed {
    int64_t partition;              /* -1: all */
    int64_t from_offset, to_offset; /* to_offset is exclusive */
    int64_t from_ms;
};
#define SQL_NEEDED_ALL ((struct sql_needed){ -1, 0, INT64_MAX, INT64_MIN })
/* Narrow `needed` by a condition that every wanted row must satisfy. */
void sql_needed_by(
    struct sql_needed *needed, const struct sql_from *from, const struct sql_expr *condition);

/* The records of a topic that are still to be read. Several threads can use it. */
struct sql_scanner {
    struct sql_run *run;
    const struct sql_from *from;
    struct sql_offsets *partitions; /* `start` is the next offset to read */
    int64_t *first;            /* first offset of each partition: a batch can begin before it */
    bool *busy;                /* per partition: its next chunk is being read */
    struct sql_newest *newest; /* of a table; otherwise NULL */
    size_t count, next;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int status;            /* the first error */
    struct out list;       /* the rows of a RELATION_LIST */
    struct text_rows file; /* of a RELATION_FILE; only one thread reads it */
    /* Reads that have begun, oldest first; at most one for each thread. Their partitions are
     * busy. */
    struct sql_read {
        size_t partition;
        void *begun; /* the result of begin_read; NULL: it was not called */
    } ahead[SQL_THREADS_MAX];
    size_t ahead_count;
    bool reads_ahead;
};
int sql_scanner_open(struct sql_scanner *scanner, struct sql_run *run, const struct sql_from *from,
    const struct sql_needed *needed) MUST_CHECK;
void sql_scanner_done(struct sql_scanner *scanner);
/* Switch read-ahead on or off. Switching it off waits for the pending reads and drops them. Do that
 * after the threads have ended, and before sql_scanner_done. */
void sql_scanner_read_ahead(struct sql_scanner *scanner, bool on);
/* Make all threads stop. Only the first call sets the status and, if `message` is not NULL, the
 * error text of the run. */
void sql_scanner_stop(struct sql_scanner *scanner, int status, const char *message);

/* An iterator over the windows of TUMBLE or HOP that contain a time. A zeroed one has none left. */
struct sql_windows {
    int64_t time, start; /* `start` is that of the next window */
    bool begun;
};
struct sql_windows sql_windows_of(const struct sql_window *window, struct sql_value time);
/* Set the columns of the next window in a row of the relation. Returns false if there is none. */
bool sql_windows_next(
    struct sql_windows *windows, const struct sql_from *from, struct sql_value *row);

enum { VERSION_KEY, VERSION_TIME, VERSION_EXISTS, VERSION_VALUES };

/* An iterator over the rows of a scanner. Each thread has its own. */
struct sql_rows {
    struct sql_scanner *scanner;
    struct sql_reader reader;
    struct sql_key_reader *keys; /* of a table whose keys vary; otherwise NULL */
    struct compressor compressor;
    struct sql_chunk chunk;
    size_t partition;
    int64_t end; /* records from this offset on do not belong to the result */
    struct bytes run;
    struct record_reader records;
    struct out unpacked;
    bool has_chunk, in_batch;
    struct sql_header *headers;
    size_t header_capacity;
    struct sql_windows windows; /* of the current record */
    struct sql_frame *frame;    /* computes the time of the windows; NULL until then */
    /* With FOR SYSTEM_TIME AS OF, each record of the table is a row, and this describes it. If it
     * deletes the row or does not fit, its columns are not read. */
    struct sql_value version[VERSION_VALUES];
    struct sql_scratch *scratch;
};
void sql_rows_init(struct sql_rows *rows, struct sql_scanner *scanner, struct sql_scratch *scratch);
void sql_rows_done(struct sql_rows *rows);
/* Read the next row to rows->reader.values. Resets the scratch memory for each record. Returns
 * false at the end and after an error. Records that do not fit are skipped and counted. */
bool sql_rows_next(struct sql_rows *rows);

#endif
