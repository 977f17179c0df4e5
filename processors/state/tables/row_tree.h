/*
 * row_tree.h - the rows of one key in a timed table, ordered by time and then by number. The number
 * distinguishes rows with the same time.
 *
 * Most keys have one or two rows, but a key can also have millions. So the rows form a treap: a
 * binary tree that is balanced by priorities. The priority of a row is a hash of its time and
 * number, so the same rows always have the same tree. A tree is identified by its root.
 */
#ifndef PROCESSORS_STATE_TABLES_ROW_TREE_H
#define PROCESSORS_STATE_TABLES_ROW_TREE_H

#include <stdint.h>

#include "processors/state/tables/row_log.h"

/* Insert a row. No row with the same time and number may be in the tree. */
void row_tree_insert(const struct row_log *log, row_ref *root, row_ref ref);
void row_tree_remove(const struct row_log *log, row_ref *root, row_ref ref);
/* Replace `old` by `row`, which is a copy of it. */
void row_tree_replace(const struct row_log *log, row_ref *root, row_ref old, row_ref row);

/* Return the row with this time and number, or ROW_NONE. */
row_ref row_tree_find(const struct row_log *log, row_ref root, int64_t time, uint32_t number);
/* Return the last row whose time is not after `time`, or ROW_NONE. *ret_next is the row after it
 * (the first row, if the result is ROW_NONE), or ROW_NONE. */
row_ref row_tree_floor(const struct row_log *log, row_ref root, int64_t time, row_ref *ret_next);
/* Return the first row that does not come before this time and number, or ROW_NONE. */
row_ref row_tree_ceiling(const struct row_log *log, row_ref root, int64_t time, uint32_t number);
/* Return the row that follows in the order of the tree, or ROW_NONE. */
row_ref row_tree_next(const struct row_log *log, row_ref root, row_ref ref);

#endif
