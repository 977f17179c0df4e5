/* host_formats.h - the extension of millrace/formats.h: a codec for each MR_FORMAT of a task. */
#ifndef PROCESSORS_TASK_HOST_FORMATS_H
#define PROCESSORS_TASK_HOST_FORMATS_H

#include "processors/include/millrace/formats.h"
#include "processors/task/step.h"

extern const mr_formats task_formats;

/* Make the codecs, unless the task has them. They outlive the instances of the plugin. */
enum step_result task_open_codecs(struct task *task);
void task_close_codecs(struct task *task);

#endif
