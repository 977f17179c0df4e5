/* dropped.h - lets SQL count a row that it leaves out while the other effects of its record
 * stay. */
#ifndef PROCESSORS_TASK_DROPPED_H
#define PROCESSORS_TASK_DROPPED_H

/* The host call `count` adds this metric to the task's counter of dropped records. */
#define TASK_METRIC_DROPPED "millrace.dropped"

#endif
