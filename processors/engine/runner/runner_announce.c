/*
 * States the time of a task in the internal topics that it writes (writers.h).
 *
 * Each write batch of the task has a new statement if the time has moved, but at most one per
 * STATEMENT_MS. If there is nothing else to commit, the statement is committed alone. So the
 * readers learn soon how far the time has come, and also when the task becomes idle.
 */
#include <errno.h>

#include "processors/engine/runner/runner.h"

enum { STATEMENT_MS = 100 };

/* Return the announcement that the task can make now. */
static struct writer_statement current_statement(const struct runner *runner, int64_t now)
{
    struct writer_statement statement =
        activity_statement(&runner->activity, runner->processor->bounded, runner->stated.time, now);
    statement.task_count = (int32_t)runner->processor->runner_count;
    return statement;
}

/* Return whether the readers must get the statement. */
static bool is_new(const struct runner *runner, const struct writer_statement *statement)
{
    const struct runner_stated *stated = &runner->stated;
    return !stated->made || statement->idle != stated->idle ||
           (!statement->idle && statement->time != stated->time);
}

/* Add the statement to all partitions of the internal outputs. */
static void add_statement(
    struct runner *runner, const struct writer_statement *statement, int64_t now)
{
    const struct task_settings *settings = &runner->processor->settings;
    runner->statement.len = 0;
    writer_statement_write(
        statement, clock_wall_ms(runner->owner->platform->clock), &runner->statement);
    struct bytes batch = bytes_of(runner->statement.data, runner->statement.len);
    for (size_t i = 0; i < settings->output_count; i++) {
        const struct topic *topic =
            settings_output_is_internal(settings, i)
                ? storage_topic(runner->owner->storage, bytes_text(settings->outputs[i]))
                : NULL;
        for (int32_t p = 0; topic && p < topic->log_count; p++)
            write_batch_append(&runner->writes, topic->logs[p], batch);
    }
    runner->stating = (struct runner_stated){ true, statement->idle, statement->time, now };
}

void runner_add_statement(struct runner *runner)
{
    int64_t now = runner_now_ns(runner);
    runner->stating = runner->stated;
    if (!activity_has_readers(&runner->processor->settings))
        return;
    struct writer_statement statement = current_statement(runner, now);
    bool is_due = !runner->stated.made || statement.idle != runner->stated.idle ||
                  now >= runner->stated.at_ns + STATEMENT_MS * CLOCK_NS_PER_MS;
    if (is_new(runner, &statement) && is_due)
        add_statement(runner, &statement, now);
}

static void statement_done(struct write_batch *writes)
{
    struct runner *runner = container_of(writes, struct runner, writes);
    write_batch_done(writes);
    runner->in_flight = false;
    runner_committed(runner);
}

/* Commit a statement without anything else. */
static void commit_statement(
    struct runner *runner, const struct writer_statement *statement, int64_t now)
{
    write_batch_init(&runner->writes, statement_done);
    add_statement(runner, statement, now);
    if (log_commit(runner->owner->storage, &runner->writes)) {
        write_batch_done(&runner->writes);
        runner_set_timer(runner, now + RUNNER_FULL_MS * CLOCK_NS_PER_MS);
        return;
    }
    runner->stated = runner->stating;
    runner->in_flight = true;
}

void runner_update_statement(struct runner *runner, int64_t now)
{
    const struct task_settings *settings = &runner->processor->settings;
    if (!activity_has_readers(settings))
        return;
    int64_t idle_ns = settings->idle_ms * CLOCK_NS_PER_MS;
    int64_t next_ns = runner->stated.at_ns + STATEMENT_MS * CLOCK_NS_PER_MS;
    struct writer_statement statement = current_statement(runner, now);
    /* The readers must wait for this task again as soon as it has something to do. */
    bool wakes = runner->stated.idle && !statement.idle;
    bool is_due = wakes || !runner->stated.made || (!runner->step_needed && now >= next_ns);
    if (is_new(runner, &statement) && is_due && !runner->in_flight)
        commit_statement(runner, &statement, now);
    else if (is_new(runner, &statement) && !runner->step_needed)
        runner_set_timer(runner, next_ns > now ? next_ns : now + STATEMENT_MS * CLOCK_NS_PER_MS);
    if (runner->activity.quiet_since_ns >= 0 && !statement.idle)
        runner_set_timer(runner, now + idle_ns - (now - runner->activity.quiet_since_ns) % idle_ns);
}
