/* parts.h - how the relations of a continuous query are joined. */
#ifndef SQL_PARTS_H
#define SQL_PARTS_H

#include "processors/sql/live/task.h"

/* Fill query->parts from its plan. Returns false, with an error, if the engine can't join the
 * relations. */
bool live_parts_make(struct arena *arena, struct live_query *query, struct sql_error *error);

#endif
