/*
 * tables.h - finds the rows of tables by their canonical keys (rows/table_key.h).
 *
 * The engine stores a table by the bytes of its keys. If these can vary, the state says how the
 * newest record of a row has written its key, in a row ROW_ALIAS:
 *     u8 index of the input | canonical key   ->   u32 length | key | header with its schema id
 * A text or JSON key that is canonical needs none. For other tables, the canonical key is the key.
 */
#ifndef SQL_LIVE_TABLES_H
#define SQL_LIVE_TABLES_H

#include "processors/sql/live/task.h"

/* Return whether a query finds the rows of a relation through aliases. */
bool live_has_aliases(const struct live_query *query, const struct sql_relation *relation);
/* Set task->table_key to the canonical key of the current record, which is one of a table, and
 * task->alias to its alias. Returns a verdict. */
int live_table_begin(struct live_task *task, const struct sql_record *record);
/* Store the alias of the current record, after its change was processed. */
void live_table_end(struct live_task *task, const struct sql_record *record);
/* Return the record of a table's row, without its position. Its value is null if there is no such
 * row. It is valid until the next use of `buffer`. */
struct sql_record live_table_find(
    struct live_task *task, size_t input, struct bytes key, struct live_table_buffer *buffer);
/* Return such a record from its alias and its value. */
struct sql_record live_table_record(
    struct bytes alias, struct bytes value, struct live_table_buffer *buffer);

#endif
