/*
 * store.h - rows by their keys, for every operator that must keep rows.
 *
 * A store is in memory while the query's limit allows, and in the temporary file (spill.h) beyond
 * it. Keys are compared by their bytes. Rows with equal keys keep the order in which they were
 * added. A store without keys is a list.
 */
#ifndef SQL_STORE_H
#define SQL_STORE_H

#include "processors/sql/adhoc/operators/spill.h"

struct row_store;

struct row_store *row_store_new(struct executor *executor) __attribute__((returns_nonnull));
/* Add a row. The cursors of the store must then begin again. */
void row_store_add(struct row_store *store, struct bytes key, struct bytes row);
/* Add a row to a list. */
void row_store_append(struct row_store *store, struct bytes row);
/* Add a key without a row, unless the store has it. Returns whether it is new. */
bool row_store_add_new(struct row_store *store, struct bytes key);
void row_store_clear(struct row_store *store);
uint64_t row_store_count(const struct row_store *store);
/* Return the bytes of all rows, wherever they are. */
uint64_t row_store_size(const struct row_store *store);

struct row_cursor;

struct row_cursor *row_cursor_new(struct executor *executor) __attribute__((returns_nonnull));
/* Begin with the rows that have this key. In memory, they are found by its hash. */
void row_cursor_find(struct row_cursor *cursor, struct row_store *store, struct bytes key);
/* Begin with the rows from the key `low` to before the key `end`, in order. A null `end` is after
 * all keys. */
void row_cursor_seek(
    struct row_cursor *cursor, struct row_store *store, struct bytes low, struct bytes end);
/* Begin with all rows, in order. */
void row_cursor_scan(struct row_cursor *cursor, struct row_store *store);
/* Return the next row, which is valid until the cursor or its store changes. Returns NULL at the
 * end, after an error, and if the query is cancelled. */
const struct stored_row *row_cursor_next(struct row_cursor *cursor);
/* Like row_cursor_next, for the row of a list with this number. */
const struct stored_row *row_cursor_at(
    struct row_cursor *cursor, struct row_store *list, uint64_t number);

#endif
