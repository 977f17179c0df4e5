/* parts.h - how the relations of a continuous query are joined. */
#ifndef SQL_PARTS_H
#define SQL_PARTS_H

#include "processors/sql/live/task.h"

/* Fill query->parts from its plan. Returns false, with an error, if the engine can't join the
 * relations. */
bool live_parts_make(struct arena *arena, struct live_query *query, struct sql_error *error);

/* Collect the `column = value` conditions of `on` in `part`. Returns whether it has no others. */
bool live_find_equal(struct arena *arena, struct live_part *part, struct sql_expr *on);
/* Check that these conditions give the whole key of a table. Returns false after an error. */
bool live_check_lookup(const struct live_part *part, struct sql_error *error);

#endif
