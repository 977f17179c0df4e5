/*
 * Delays the steps of a task while the readers of its internal topics are far behind, so that these
 * topics stay small.
 *
 * Each partition of an internal topic has a limit on its unread bytes: segment.bytes divided by the
 * number of partitions, but at least UNREAD_BYTES_MIN. If a step leaves a partition above the
 * limit, the next step waits. The readers never wait for the task: records are processed as soon as
 * they are stored, and no processor reads what depends on its own internal topics. So as long as
 * all readers run, the task continues. Each task checks only the partitions that it has written,
 * and adds at most one write batch after the limit.
 *
 * The exception is a reader that gets a table through an internal topic: it does wait for writers
 * (LOOKUPS in task.h). So the tasks that write its inputs never pause.
 */
#include <string.h>

#include "processors/engine/runner/runner.h"

enum {
    UNREAD_BYTES_MIN = 4 << 20,
    /* Time until the next check. It doubles each time. At PAUSE_MAX_MS the task gets a warning. */
    PAUSE_MS = 10,
    PAUSE_MAX_MS = 1000,
};

/* Return how many bytes of a partition may be unread. */
static uint64_t unread_bytes_max(const struct runner *runner, const struct log *log)
{
    uint64_t share = (uint64_t)log->topic->config.segment_bytes / (uint64_t)log->topic->log_count;
    if (runner->owner->config.unread_bytes_max)
        return runner->owner->config.unread_bytes_max;
    return share > UNREAD_BYTES_MIN ? share : UNREAD_BYTES_MIN;
}

/* Return whether a processor may leave the records of a topic unread until its writers advance. */
static bool may_wait(const struct task_settings *settings, const char *topic)
{
    bool reads = false, table = false;
    for (size_t i = 0; i < settings->input_count; i++) {
        reads |= strcmp(settings->inputs[i], topic) == 0;
        table |= settings->internal[i] && settings->processor->inputs[i]->role == MR_IN_TABLE;
    }
    return reads && table && settings_aligns_tables(settings);
}

static bool is_full(const struct runner *runner, const struct log *log)
{
    uint64_t most = unread_bytes_max(runner, log);
    if (log_bytes_from(log, log->start_offset) <= most) /* usual case: no need to ask the readers */
        return false;
    list_foreach (node, &runner->owner->processors) {
        const struct processor *other = list_entry(node, struct processor, link);
        if (other->has_settings && may_wait(&other->settings, log->topic->name))
            return false;
    }
    return log_bytes_from(log, runner_read_by_others(runner, log)) > most;
}

/* Return a full partition of an internal topic to which the last step has written, or NULL. */
static const struct log *find_full_log(const struct runner *runner)
{
    const struct task_settings *settings = &runner->processor->settings;
    const struct task_result *result = runner->loop.result;
    for (size_t i = 0; i < result->batch_count; i++) {
        uint32_t target = result->batches[i].target;
        if (target >= settings->output_count ||
            !(settings->processor->outputs[target]->flags & MR_TOPIC_INTERNAL))
            continue;
        const struct topic *topic =
            storage_topic(runner->owner->storage, bytes_text(settings->outputs[target]));
        const struct log *log = topic ? topic_log(topic, result->batches[i].partition) : NULL;
        if (log && is_full(runner, log))
            return log;
    }
    return NULL;
}

void runner_pause(struct runner *runner, int64_t now)
{
    if (!task_loop_step_is_due(&runner->loop, now))
        return;
    const struct log *full = find_full_log(runner);
    if (!full) {
        runner->pause_ms = 0;
        warnings_clear(&runner->loop.warnings, "paused");
        return;
    }
    if (runner->pause_ms < PAUSE_MAX_MS) {
        runner->pause_ms = runner->pause_ms ? runner->pause_ms * 2 : PAUSE_MS;
        if (runner->pause_ms >= PAUSE_MAX_MS)
            task_loop_warn(&runner->loop, "paused",
                "it pauses until the processors that read '%s' have caught up", full->topic->name);
    }
    runner->loop.not_before_ns = now + runner->pause_ms * CLOCK_NS_PER_MS;
}
