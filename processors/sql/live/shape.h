/*
 * shape.h - describes which query the state of a processor belongs to, so that a changed query does
 * not misread it.
 *
 * The shape is a text with a line for each part of the query that determines its state: a name such
 * as GROUP BY, a tab, and the content of this part. The aggregates come last. A new query can reuse
 * the old query's state if the shapes are equal, or if it only adds aggregates at the end. The
 * added aggregates start with the next record.
 */
#ifndef SQL_LIVE_SHAPE_H
#define SQL_LIVE_SHAPE_H

#include "processors/sql/live/task.h"

/* Append the shape of a query. */
void live_shape_write(struct out *out, const struct live_query *query);
/* Append everything about an expression that determines its value. */
void live_shape_expr(struct out *out, const struct sql_expr *expr);
/* Return whether a query with `shape` can reuse the state of a query with the shape `before`. If
 * not, sets *ret_part to the name of the first part that differs. */
bool live_shape_continues(struct bytes shape, struct bytes before, struct bytes *ret_part);

#endif
