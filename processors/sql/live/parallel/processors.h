/* processors.h - declares the processors of a query with several tasks. See tasks.h. */
#ifndef SQL_PARALLEL_PROCESSORS_H
#define SQL_PARALLEL_PROCESSORS_H

#include "processors/sql/live/task.h"

/* Give the processor of a query, which is declared for one task, the tasks that the script asks
 * for. Returns its reader, or NULL if it needs none. */
const mr_processor *live_divide(struct sql_script *script, size_t index, mr_processor *processor);

#endif
