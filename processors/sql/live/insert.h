/* insert.h - makes the records of INSERT INTO ... VALUES. */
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

#endif
