/* tasks.h - chooses the tasks of a query that a statement creates: see live/parallel/tasks.h. */
#ifndef PROCESSORS_SQL_SESSION_TASKS_H
#define PROCESSORS_SQL_SESSION_TASKS_H

#include "processors/sql/adhoc/source.h"
#include "processors/sql/catalog/catalog.h"
#include "processors/sql/live/parallel/tasks.h"

/* Choose the tasks of a valid query, whose text is *text, and put their hint before that text. A
 * query that replaces another one keeps its tasks, unless it changes the property. *text is from
 * mem_alloc. This blocks on the source. */
struct sql_tasks sql_plan_tasks(const struct sql_catalog *catalog, const struct sql_source *source,
    const struct sql_statement *statement, char **text);

#endif
