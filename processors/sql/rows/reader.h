/*
 * reader.h - reads the columns of a relation from the records of its topic.
 *
 * Only the columns that a query uses are read. A record fits if each of them has a value of its
 * type, or none. So the result of a query does not depend on the order in which its parts are
 * computed.
 */
#ifndef SQL_READER_H
#define SQL_READER_H

#include "processors/sql/rows/members.h"

struct sql_header {
    struct bytes name, value;
};

struct sql_record {
    struct bytes key, value; /* can be null */
    int64_t ts, offset;
    int32_t partition;
    uint32_t header_count;
    const struct sql_header *headers; /* needed if sql_reader.needs_headers */
};

struct sql_reader {
    const struct sql_relation *relation;
    const bool *used;
    /* of the declared columns, the pseudo columns, and those of a window, which the caller sets */
    struct sql_value *values;
    bool needs_value, needs_key, needs_headers;
    struct sql_members members, key_members;
    bool *fields;         /* of FORMAT_AVRO: which are needed; NULL: all */
    struct out converted; /* a value of FORMAT_AVRO or FORMAT_PROTOBUF as JSON */
    int status; /* 0, or why the query can't go on, such as -EIO if a registry does not answer */
    char error[200];
};

/* Initialize a reader for the columns with used[i]. Both arguments must outlive it. */
void sql_reader_init(
    struct sql_reader *reader, const struct sql_relation *relation, const bool *used);
void sql_reader_done(struct sql_reader *reader);
/* Read a record to `values`, which then point into the record, into `scratch` or, until the next
 * call, into the reader. Returns false, with a reason in `error`, if it does not fit, and also if
 * `status` is set. */
bool sql_reader_read(
    struct sql_reader *reader, const struct sql_record *record, struct sql_scratch *scratch);

/* Split a line of a delimited text into cells, as RFC 4180 describes it. Returns the next cell, and
 * removes it from `line`; *ret_quoted says whether it was in quotes. Returns false at the end. */
struct sql_cells {
    struct bytes line;
    uint8_t delimiter;
    bool finished, failed; /* failed: a quote is missing */
};
bool sql_next_cell(
    struct sql_cells *cells, struct sql_scratch *scratch, struct bytes *ret, bool *ret_quoted);

#endif
