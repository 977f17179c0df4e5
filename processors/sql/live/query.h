/* query.h - chooses how a continuous query runs. */
#ifndef SQL_LIVE_QUERY_H
#define SQL_LIVE_QUERY_H

#include "processors/sql/live/task.h"

/* Plan a bound query: directly on the engine's windows and tables if that is possible (plan.h),
 * otherwise as stages (stages/stages.h). `output` is the declared relation that it writes, or NULL.
 * Returns NULL, with an error, if it can't run continuously. */
struct live_query *live_query_make(struct arena *arena, const struct sql_statement *statement,
    const struct sql_relation *output, struct sql_error *error);

#endif
