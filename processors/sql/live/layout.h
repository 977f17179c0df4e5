/*
 * layout.h - decides whether a changed query can write to the topic of the old one.
 *
 * The records of the old query stay in the topic. The new declaration must read them as before, and
 * the new query must give a row of a table the same key. For the state, see shape.h.
 */
#ifndef SQL_LIVE_LAYOUT_H
#define SQL_LIVE_LAYOUT_H

#include "processors/sql/live/task.h"

/* Return the name of a change that the old records do not allow, or NULL. The shapes of the
 * queries must have been compared before. */
const char *live_layout_change(const struct live_query *before, const struct live_query *after);

#endif
