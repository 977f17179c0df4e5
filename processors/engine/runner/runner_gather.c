/*
 * Delays the steps of a query's task while its reader (MODULE_READER) works through a backlog.
 *
 * Each commit of a reading task has a few rows for each task after it, often of the same groups. A
 * step for each of them would write these groups again and again. Without a backlog, nothing waits.
 */
#include "processors/engine/processor.h"
#include "processors/engine/runner/runner.h"

enum {
    GATHER_MS = 1000,        /* longest time between two steps */
    CHECK_MS = 10,           /* time until the next check */
    BACKLOG_RECORDS = 20000, /* unprocessed records of all reading tasks */
    ENOUGH_BYTES = 1 << 20,  /* so many unprocessed bytes are worth a step */
};

static bool has_backlog(const struct processor *reader)
{
    int64_t records = 0;
    for (size_t i = 0; i < reader->runner_count && records < BACKLOG_RECORDS; i++) {
        const struct runner *runner = reader->runners[i];
        for (size_t j = 0; runner->state == RUNNER_RUNNING && j < runner->input_count; j++)
            records += runner_input_end(&runner->inputs[j]) - runner->inputs[j].committed;
    }
    return records >= BACKLOG_RECORDS;
}

static bool should_wait(const struct runner *runner)
{
    const struct runner_input *input = runner->inputs;
    if (!runner->input_count || runner->loop.result->more ||
        input->committed < input->log->start_offset ||
        log_bytes_from(input->log, input->committed) >= ENOUGH_BYTES)
        return false;
    const struct processor *reader = processor_reader(runner->processor);
    return reader && has_backlog(reader);
}

void runner_gather(struct runner *runner, int64_t now)
{
    if (!activity_follows_reader(&runner->processor->settings) ||
        !task_loop_step_is_due(&runner->loop, now))
        return;
    if (now < runner->gathers_until_ns && should_wait(runner))
        runner->loop.not_before_ns = clock_after_ms(now, CHECK_MS);
    else
        runner->gathers_until_ns = clock_after_ms(now, GATHER_MS);
}
