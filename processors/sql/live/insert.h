/* insert.h - makes the records of an INSERT that ends: from VALUES, or the rows of a SELECT. */
#ifndef SQL_INSERT_H
#define SQL_INSERT_H

#include "processors/sql/live/script.h"

struct sql_inserted {
    struct bytes key, value; /* can be null; valid during the call */
    int64_t ts;              /* INT64_MIN: not given */
};

/* Compute the rows, and call `each` with the record of each row. `script` declares the stream or
 * table. Returns false on an error; `each` may already have been called for earlier rows. */
bool sql_insert_values(struct sql_script *script, const struct sql_statement *statement,
    int64_t now_ms, void (*each)(void *context, const struct sql_inserted *record), void *context,
    struct sql_error *error);

#define SQL_INSERT_TOO_LARGE "the rows are too large for one statement: insert fewer at a time"

struct sql_inserter;
/* Prepare to insert the rows of statement->query, which is bound. `script` declares the stream or
 * table. Returns NULL on an error. `error` also gets the errors of sql_inserter_row. */
struct sql_inserter *sql_inserter_open(struct sql_script *script,
    const struct sql_statement *statement, int64_t now_ms, struct sql_error *error);
/* Make the record of a row; it is valid until the next call. Returns false on an error. */
bool sql_inserter_row(
    struct sql_inserter *inserter, const struct sql_value *values, struct sql_inserted *ret);
/* Accepts NULL. */
void sql_inserter_close(struct sql_inserter *inserter);

#endif
