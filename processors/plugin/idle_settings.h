/*
 * idle_settings.h - the defaults of idle.advance and idle.hold.max.
 *
 * Results that wait for a time (final results of windows, timers) would never come if a silent
 * partition held the time for ever, so there time goes on without it. If all results come as
 * changes, that could only make records late. See SILENT PARTITIONS in task/task.h.
 */
#ifndef PROCESSORS_PLUGIN_IDLE_SETTINGS_H
#define PROCESSORS_PLUGIN_IDLE_SETTINGS_H

#include "processors/plugin/settings.h"

/* Return whether results of a processor wait for a time. `windows` has the settings of its windows;
 * NULL: they are as declared. */
bool idle_results_wait(const mr_processor *processor, const struct window_spec *windows);
/* Set changes_only, and the values that settings->idle_given lacks. `readers_wait`: results of a
 * processor behind its internal topics wait for a time. */
void idle_set_defaults(struct task_settings *settings, bool readers_wait);

#endif
