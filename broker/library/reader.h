/*
 * reader.h - reads topics for the program.
 *
 * A reader has a struct part per partition. The loop's thread reads record batches into chunks, and
 * the thread that calls millrace_read decodes them (task/input_reader.h). The two threads never use
 * a reader at the same time: the loop's thread touches the chunks only during a call. Data that
 * arrives between two calls waits in part.arrived.
 *
 * The records that millrace_read returns lie in the chunks, or in memory of the reader if they were
 * compressed. The next call releases them.
 */
#ifndef BROKER_LIBRARY_READER_H
#define BROKER_LIBRARY_READER_H

#include "broker/groups/offset_expiry.h"
#include "broker/library/library.h"
#include "processors/task/input_reader.h"

struct part {
    millrace_reader *reader;
    struct log *log; /* NULL if the log was deleted or the broker has stopped */
    struct uuid topic;
    uint16_t input; /* index in reader->topics */
    int32_t partition;
    struct input_reader records;
    int64_t given;     /* the offset after the last record that millrace_read has returned */
    int64_t committed; /* the group's committed offset */
    bool unstored;     /* must be committed even if `given` has not moved */
    int64_t next;      /* where the next read of the log starts */
    /* used by the loop's thread only */
    struct log_read read;
    struct log_waiter waiter;
    bool reading;
    struct buffer *arrived;
};

struct millrace_reader {
    struct list link; /* in broker->readers */
    millrace_broker *broker;
    char **topics;
    size_t topic_count;
    char *group;             /* NULL: none */
    struct offset_hold hold; /* keeps the positions of the group from expiring */
    bool latest, uncommitted, go_back;
    bool opened; /* the initial partitions have been added */
    size_t records_max, bytes_max;
    struct part **parts;                     /* the pointers stay valid when parts are added */
    size_t part_count, part_capacity, first; /* `first` is the part that is read first */
    uint64_t topics_version;
    struct compressor compressor;
    mr_rec *records;
    struct arena extras; /* decoded headers */
    int fd;              /* readable while millrace_read would not wait */
    struct read_call *waiting;
};

struct read_call {
    struct call call;
    millrace_reader *reader;
    bool at_once; /* wait for stored records only, not for new ones */
};

/* ---- reader_records.c: on the thread of the program ---- */

/* Decode the records in the chunks. Returns their number, or an error. */
int reader_decode(millrace_reader *reader, millrace_error *error);
/* Release the records of the last millrace_read. */
void reader_release(millrace_reader *reader);

/* ---- reader_log.c: on the loop's thread ---- */

/* Read from the logs, and finish the waiting call if there are records. */
void reader_fill(millrace_reader *reader);
/* Add the partitions that the reader does not have yet. */
void reader_add_parts(millrace_reader *reader);
/* Rewind the reader to the group's committed positions. */
void reader_seek(millrace_reader *reader);
/* Detach the reader from the broker. Its records stay valid. */
void reader_detach(millrace_reader *reader);

#endif
