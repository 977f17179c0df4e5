/*
 * Announces the time of a task in the internal topics that it writes, by watermark messages
 * (writers.h).
 *
 * If the task's time has advanced, its next write batch includes a message, at most once per
 * ANNOUNCE_MS. If there is nothing else to commit, the message is committed alone. So the readers
 * learn soon how far the time has come, and also when the task becomes idle.
 */
#include <errno.h>

#include "processors/engine/runner/runner.h"

enum { ANNOUNCE_MS = 100 };

/* Return the message that the task can send now, and update runner->slowest_time. */
static struct writer_statement current_message(struct runner *runner, int64_t now)
{
    struct writer_statement message =
        activity_statement(&runner->loop, runner->processor->bounded, runner->announced.time, now);
    message.task_count = (int32_t)runner->processor->runner_count;
    runner->slowest_time = message.slowest;
    return message;
}

/* Return whether the message differs from the last one in a way that matters to the readers. */
static bool is_new(const struct runner *runner, const struct writer_statement *message)
{
    const struct runner_announced *last = &runner->announced;
    return !last->made || message->idle != last->idle || message->silent != last->silent ||
           (!message->idle && message->time != last->time);
}

/* Add the message to all partitions of the internal outputs. */
static void add_message(struct runner *runner, const struct writer_statement *message, int64_t now)
{
    const struct task_settings *settings = &runner->processor->settings;
    runner->watermark_message.len = 0;
    writer_statement_write(
        message, clock_wall_ms(runner->owner->platform->clock), &runner->watermark_message);
    struct bytes batch = bytes_of(runner->watermark_message.data, runner->watermark_message.len);
    for (size_t i = 0; i < settings->output_count; i++) {
        const struct topic *topic =
            settings_output_is_internal(settings, i)
                ? storage_topic(runner->owner->storage, bytes_text(settings->outputs[i]))
                : NULL;
        for (int32_t p = 0; topic && p < topic->log_count; p++)
            write_batch_append(&runner->writes, topic->logs[p], batch);
    }
    runner->announcing =
        (struct runner_announced){ true, message->idle, message->silent, message->time, now };
}

void runner_add_watermark(struct runner *runner)
{
    int64_t now = runner_now_ns(runner);
    runner->announcing = runner->announced;
    if (!activity_has_readers(&runner->processor->settings))
        return;
    struct writer_statement message = current_message(runner, now);
    bool is_due = !runner->announced.made || message.idle != runner->announced.idle ||
                  message.silent != runner->announced.silent ||
                  message.time < runner->announced.time ||
                  now >= runner->announced.at_ns + ANNOUNCE_MS * CLOCK_NS_PER_MS;
    if (is_new(runner, &message) && is_due)
        add_message(runner, &message, now);
}

static void message_done(struct write_batch *writes)
{
    struct runner *runner = container_of(writes, struct runner, writes);
    write_batch_done(writes);
    runner_committed(runner);
}

/* Commit a message without anything else. */
static void commit_message(
    struct runner *runner, const struct writer_statement *message, int64_t now)
{
    write_batch_init(&runner->writes, message_done);
    add_message(runner, message, now);
    if (log_commit(runner->owner->storage, &runner->writes)) {
        write_batch_done(&runner->writes);
        runner_set_timer(runner, now + RUNNER_FULL_MS * CLOCK_NS_PER_MS);
        return;
    }
    runner->announced = runner->announcing;
    runner_move_commit(runner, COMMIT_IN_FLIGHT);
}

void runner_update_watermark(struct runner *runner, int64_t now)
{
    const struct task_settings *settings = &runner->processor->settings;
    if (!activity_has_readers(settings))
        return;
    int64_t idle_ns = settings->idle_ms * CLOCK_NS_PER_MS;
    int64_t next_ns = runner->announced.at_ns + ANNOUNCE_MS * CLOCK_NS_PER_MS;
    struct writer_statement message = current_message(runner, now);
    /* If the task or one of its partitions is no longer idle, announce that at once, so that the
     * readers wait for it again. */
    bool wakes = (runner->announced.idle || runner->announced.silent ||
                     message.time < runner->announced.time) &&
                 !message.idle && !message.silent;
    bool is_due = wakes || !runner->announced.made || (!runner->loop.step_needed && now >= next_ns);
    if (is_new(runner, &message) && is_due && runner->commit == COMMIT_IDLE)
        commit_message(runner, &message, now);
    else if (is_new(runner, &message) && !runner->loop.step_needed)
        runner_set_timer(runner, next_ns > now ? next_ns : now + ANNOUNCE_MS * CLOCK_NS_PER_MS);
    if (runner->loop.quiet_since_ns >= 0 && !message.idle)
        runner_set_timer(runner, now + idle_ns - (now - runner->loop.quiet_since_ns) % idle_ns);
}
