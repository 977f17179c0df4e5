/* Commits the write batches of a runner. See runner.c. */
#include <errno.h>
#include <string.h>

#include "processors/engine/runner/conversions.h"
#include "processors/engine/runner/journal.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/put_durability.h"
#include "storage/write/error_text.h"

static void runner_write_batch_done(struct write_batch *writes)
{
    struct runner *runner = container_of(writes, struct runner, writes);
    write_batch_done(writes);
    restarts_progress(&runner->restarts);
    runner->write_batches++;
    runner->last_commit_ms = clock_wall_ms(runner->owner->platform->clock);
    runner->committed_counters = runner->submitted_counters;
    runner->committed_watermark = runner->submitted_watermark;
    runner->committed_due = runner->submitted_due;
    for (size_t i = 0; i < runner->input_count; i++)
        runner->inputs[i].committed = runner->inputs[i].submitted;
    conversions_committed(runner);
    runner_committed(runner);
}

/* Return whether the records of a log before an offset are many, or take much space on average. */
static bool is_worth_trimming(const struct log *log, int64_t offset)
{
    int64_t count = offset - log->start_offset;
    return count >= RUNNER_TRIM_RECORDS ||
           (count > 0 && offset <= log->end_offset &&
               log->size_bytes / (uint64_t)(log->end_offset - log->start_offset) *
                       (uint64_t)count >=
                   RUNNER_TRIM_BYTES);
}

/* Delete the start of each changelog that is no longer needed to restore the state. */
static void runner_trim_changelogs(struct runner *runner)
{
    for (size_t i = 0; i < runner->processor->settings.store_count; i++) {
        const struct task_checkpoint_store *store = &runner->loop.result->progress.stores[i];
        const struct topic *topic = storage_topic(runner->owner->storage,
            bytes_text(runner->processor->targets[task_target_changelog(runner->loop.task, i)]));
        struct log *log = topic ? topic_log(topic, runner->index) : NULL;
        if (!log || !is_worth_trimming(log, store->log_start) ||
            store->log_start > log->high_watermark)
            continue;
        int error = write_batch_raise_start(&runner->writes, log, store->log_start);
        if (error) /* harmless: the changelog only has more records than necessary */
            platform_log(runner->owner->platform, LOG_DEBUG,
                "processor '%s': can't delete the start of changelog '%s': %s",
                runner->processor->name, topic->name, c_strerror(-error));
    }
}

/* Return the durability level for the checkpoint: that of the strictest topic that the task writes.
 * A power cut then loses the latest outputs, state changes and positions together, and the task
 * repeats that work. */
static enum durability runner_checkpoint_level(const struct runner *runner)
{
    enum durability level = DURABILITY_OS;
    if (runner->converts) /* compaction may remove the old rows afterwards */
        return DURABILITY_FSYNC;
    for (uint32_t i = 0; i < runner->loop.request->target_count && level > DURABILITY_FSYNC; i++) {
        const struct topic *topic =
            storage_topic(runner->owner->storage, bytes_text(runner->processor->targets[i]));
        enum durability needed = topic ? topic_durability(&topic->config) : DURABILITY_FSYNC;
        level = needed < level ? needed : level;
    }
    return level > DURABILITY_FSYNC ? level : DURABILITY_FSYNC;
}

static void runner_put_checkpoint(struct runner *runner)
{
    const struct out *checkpoint = &runner->loop.result->checkpoint;
    char *key = runner_key(runner->processor, runner->index);
    runner_save_writers(runner);
    write_batch_put(
        &runner->writes, STORE_TASK, bytes_text(key), bytes_of(checkpoint->data, checkpoint->len));
    mem_free(key);
}

/* Put the outputs, the changelog records and the checkpoint of the task into `writes`. Returns
 * false if the runner has failed. */
static bool runner_build_write_batch(struct runner *runner)
{
    const struct task_result *result = runner->loop.result;
    write_batch_init(&runner->writes, runner_write_batch_done);
    for (size_t i = runner->journal.saved; i < result->batch_count; i++) {
        const struct sealed_batch *batch = &result->batches[i];
        const char *name = runner->processor->targets[batch->target];
        const struct topic *topic = storage_topic(runner->owner->storage, bytes_text(name));
        struct log *log = topic ? topic_log(topic, batch->partition) : NULL;
        if (!log) {
            write_batch_done(&runner->writes);
            runner_fail(runner, "topic '%s' was deleted", name);
            return false;
        }
        write_batch_append(
            &runner->writes, log, bytes_of(result->sealed.data + batch->at, batch->len));
    }
    runner_trim_changelogs(runner);
    runner_trim_inputs(runner);
    runner_add_watermark(runner);
    conversions_committing(runner);
    runner_put_checkpoint(runner);
    write_batch_set_put_durability(&runner->writes, runner_checkpoint_level(runner));
    return true;
}

static void runner_commit_accepted(struct runner *runner)
{
    const struct task_result *result = runner->loop.result;
    runner_move_commit(runner, COMMIT_IN_FLIGHT);
    warnings_clear(&runner->loop.warnings, "disk_full");
    runner->journal = (struct runner_journal){ 0 };
    runner->announced = runner->announcing;
    runner->submitted_counters = result->progress.counters;
    runner->submitted_watermark = result->progress.watermark;
    runner->submitted_due = result->next_due;
    for (size_t i = 0; i < runner->input_count; i++)
        runner->inputs[i].submitted = result->progress.inputs[i].position;
    runner_forget_skips(runner);
    runner_continue(runner);
}

static void runner_commit_refused(struct runner *runner, int status)
{
    write_batch_done(&runner->writes);
    runner->saved_writers.len = 0;
    if (status == -EAGAIN) {
        runner_move_commit(runner, COMMIT_RING_FULL);
    } else if (status == -ENOSPC && !runner->stopping) {
        task_loop_warn(&runner->loop, "disk_full",
            "it can't commit because %s; it tries again every second",
            storage_error_text(runner->owner->storage, status));
        runner_move_commit(runner, COMMIT_DISK_FULL);
        runner_set_timer(runner, runner_now_ns(runner) + RUNNER_FULL_MS * CLOCK_NS_PER_MS);
    } else if (status == -ENOSPC || status == -ESHUTDOWN || status == -EIO) {
        runner_drop_sealed(runner);
        if (runner->state == RUNNER_FINISHING)
            runner_move(runner, RUNNER_RUNNING);
    } else {
        runner_fail(runner, "can't commit its outputs: %s", c_strerror(-status));
    }
}

static bool runner_has_journal(const struct runner *runner)
{
    return journal_exists(runner->owner->storage, runner->processor->name, runner->index);
}

static void runner_journal_done(struct write_batch *writes)
{
    struct runner *runner = container_of(writes, struct runner, writes);
    write_batch_done(writes);
    bool starts = runner->state == RUNNER_STARTING && runner->commit == COMMIT_IN_FLIGHT;
    runner_committed(runner);
    if (starts && !runner->stopping)
        runner_start(runner);
}

/* Make the next commit of the journal. A commit without batches ends a large write batch. */
static void runner_commit_journal(struct runner *runner)
{
    struct runner_journal next = runner->journal;
    bool starting = runner->state == RUNNER_STARTING;
    write_batch_init(&runner->writes, runner_journal_done);
    if (starting || next.decided) {
        journal_play(runner);
    } else if (next.saved < runner->loop.result->batch_count) {
        next.saved = journal_save(runner, next.saved);
    } else {
        journal_decide(runner);
        runner_put_checkpoint(runner);
        next.decided = true;
    }
    int status = log_commit(runner->owner->storage, &runner->writes);
    out_done(&runner->journal.batches);
    if (status) {
        runner_commit_refused(runner, status);
        return;
    }
    runner->journal = next;
    warnings_clear(&runner->loop.warnings, "disk_full");
    runner_move_commit(runner, COMMIT_IN_FLIGHT);
    if (!starting || runner_has_journal(runner))
        runner_move_commit(runner, COMMIT_QUEUED);
}

static void runner_commit(struct runner *runner)
{
    bool played = runner->journal.decided && !runner_has_journal(runner);
    if (runner->state == RUNNER_STARTING || (journal_is_needed(runner) && !played)) {
        runner_commit_journal(runner);
        return;
    }
    if (!runner_build_write_batch(runner))
        return;
    int status = log_commit(runner->owner->storage, &runner->writes);
    if (status)
        runner_commit_refused(runner, status);
    else
        runner_commit_accepted(runner);
}

void runner_commit_sealed(struct runner *runner)
{
    runner_move_commit(runner, runner->commit == COMMIT_IDLE ? COMMIT_SEALED : COMMIT_QUEUED);
    if (runner->commit == COMMIT_SEALED)
        runner_commit(runner);
}

bool runner_finish_journal(struct runner *runner)
{
    if (!runner_has_journal(runner))
        return false;
    runner_commit_sealed(runner);
    return true;
}

void runner_committed(struct runner *runner)
{
    runner_move_commit(runner, runner->commit == COMMIT_QUEUED ? COMMIT_SEALED : COMMIT_IDLE);
    if (runner->commit == COMMIT_SEALED)
        runner_commit(runner);
    runner_advance(runner);
}

void runner_retry_commit(struct runner *runner)
{
    if (runner->commit == COMMIT_RING_FULL || runner->commit == COMMIT_DISK_FULL)
        runner_commit(runner);
}

void runner_drop_sealed(struct runner *runner)
{
    runner->journal = (struct runner_journal){ 0 };
    if (commit_has_sealed(runner->commit))
        runner_move_commit(
            runner, runner->commit == COMMIT_QUEUED ? COMMIT_IN_FLIGHT : COMMIT_IDLE);
}

void runner_space_available(struct runner *runner)
{
    if (runner->commit != COMMIT_RING_FULL)
        return;
    runner_commit(runner);
    runner_advance(runner);
}
