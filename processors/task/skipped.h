/* skipped.h - lets SQL count a row that it leaves out while the other effects of its record stay.
 * The host call `count` adds these metrics to the task's own counters, which survive a restart. */
#ifndef PROCESSORS_TASK_SKIPPED_H
#define PROCESSORS_TASK_SKIPPED_H

#include "processors/include/millrace/processor.h"

#define TASK_METRIC_DROPPED "millrace.dropped"
#define TASK_METRIC_LATE    "millrace.late"

/* Let each following win_add and win_merge count as `rows` rows if it is partly late. The default
 * is 1. */
void task_set_add_rows(mr_task *handle, uint64_t rows);

#endif
