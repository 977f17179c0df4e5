/*
 * reader.h - reads the columns of a relation from the records of its topic.
 *
 * Only the columns that a query uses are read. A record fits if each used column is missing or has
 * a value of its declared type. This is checked up front, so a query's result does not depend on
 * the order of evaluation.
 */
#ifndef SQL_READER_H
#define SQL_READER_H

#include "processors/remote/record_decoder.h"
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
    /* the declared columns, the pseudo columns, and the window columns (set by the caller) */
    struct sql_value *values;
    bool needs_value, needs_key, needs_headers;
    struct sql_members members, key_members;
    struct record_decoder decoder;
    struct out converted;          /* temporary text */
    struct sql_reader *key_reader; /* for relation->key; or NULL */
    int status; /* 0, or why the query can't go on, such as -EIO if a registry does not answer */
    char error[200];
};

/* Initialize a reader for the columns marked in `used`. `relation` and `used` must outlive it. */
void sql_reader_init(
    struct sql_reader *reader, const struct sql_relation *relation, const bool *used);
void sql_reader_done(struct sql_reader *reader);
/* Read a record into reader->values. The values point into the record, into `scratch`, or into the
 * reader until the next call. Returns false with a reason in reader->error if the record does not
 * fit, or if reader->status is set. */
bool sql_reader_read(
    struct sql_reader *reader, const struct sql_record *record, struct sql_scratch *scratch);
/* Return whether a record is a tombstone of a declared stream, and so no row. A query that uses
 * _value sees it. */
static inline bool sql_reader_skips(
    const struct sql_reader *reader, const struct sql_record *record)
{
    const struct sql_relation *relation = reader->relation;
    return !record->value.data && relation->declared && relation->kind == RELATION_STREAM &&
           !reader->used[sql_pseudo_column(relation, PSEUDO_VALUE)] && sql_value_columns(relation);
}
/* Return whether the headers of the records can name their schemas. */
static inline bool sql_headers_name_schemas(const struct sql_relation *relation)
{
    return relation->schema.registry || (relation->key && relation->key->schema.registry);
}

/* Splits a line into cells, as in RFC 4180. sql_next_cell removes the next cell from `line`, and
 * returns false at the end. It sets *ret_quoted if the cell was in quotes. */
struct sql_cells {
    struct bytes line;
    uint8_t delimiter;
    bool finished, failed; /* failed: a quote is missing */
};
bool sql_next_cell(
    struct sql_cells *cells, struct sql_scratch *scratch, struct bytes *ret, bool *ret_quoted);

#endif
