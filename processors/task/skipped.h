/* skipped.h - lets SQL count a row that it leaves out while the other effects of its record stay.
 * The host call `count` adds these metrics to the task's own counters, which survive a restart. */
#ifndef PROCESSORS_TASK_SKIPPED_H
#define PROCESSORS_TASK_SKIPPED_H

#define TASK_METRIC_DROPPED "millrace.dropped"
#define TASK_METRIC_LATE    "millrace.late"

#endif
