/*
 * shape.h - describes which query the state of a processor belongs to, so that a changed query does
 * not misread it.
 *
 * The shape is a text with a line for each part of the query that determines its state: a name such
 * as GROUP BY, a tab, and the content of this part. The aggregates come last. A query can continue
 * with the state of another one if both shapes are equal, or if it has further aggregates at the
 * end: these begin with the next record.
 */
#ifndef SQL_LIVE_SHAPE_H
#define SQL_LIVE_SHAPE_H

#include "processors/sql/live/task.h"

/* Append the shape of a query. */
void live_shape_write(struct out *out, const struct live_query *query);
/* Compare the shape of a query with that of the query before it. Returns true if it can continue;
 * otherwise *ret_part is the name of the first part that differs. */
bool live_shape_continues(struct bytes shape, struct bytes before, struct bytes *ret_part);

#endif
