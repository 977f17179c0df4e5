/* flatten.h - turns SELECT ... FROM (SELECT ... FROM t) into a query over t. */
#ifndef SQL_FLATTEN_H
#define SQL_FLATTEN_H

#include "processors/sql/live/script.h"

/* Inline the first relation of a bound query, if it is a subquery with only projections and
 * filters. Call it before other threads use the tree. */
void live_flatten(struct sql_script *script, struct sql_query *query, struct sql_error *error);

#endif
