/*
 * spill.h - the temporary file for rows that exceed the memory of a query.
 *
 * It is a B-tree of SQLite with the rows of all stores. Errors are set in the executor.
 */
#ifndef SQL_SPILL_H
#define SQL_SPILL_H

#include "processors/sql/adhoc/operators/executor.h"

struct stored_row {
    struct bytes key, row;
    uint64_t number; /* how many rows were added to its store before it */
};

/* Return the id of a new, empty table; 0 after an error. */
uint64_t spill_create(struct executor *executor);
void spill_add(struct executor *executor, uint64_t table, const struct stored_row *row);
void spill_drop(struct executor *executor, uint64_t table);

/* An iterator in the order of the keys and numbers. Zero it before its first use. */
struct spill_cursor {
    struct sqlite3_stmt *statement;
};
/* Begin at the key and the number of `first`, and end before the key `end`, unless that is null. */
void spill_seek(struct executor *executor, struct spill_cursor *cursor, uint64_t table,
    const struct stored_row *first, struct bytes end);
/* Return the next row, which is valid until the next call for this cursor. */
bool spill_next(struct executor *executor, struct spill_cursor *cursor, struct stored_row *ret);
void spill_cursor_done(struct spill_cursor *cursor);

#endif
