/* Decides when the state of a processor moves to more tasks. See rescale.h. */
#include "processors/engine/rescale/rescale.h"

#include "processors/engine/processor.h"
#include "processors/engine/rescale/repartition.h"
#include "processors/engine/runner/runner.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"

/* ---- where the tasks stop -------------------------------------------------------------------- */

/* Return whether the topic has grown since the mark was set, and had not grown before that. */
static bool has_grown_since(const struct rescale *rescale, const struct rescale_mark *mark)
{
    const struct topic *topic =
        storage_topic_by_id(rescale->processor->owner->storage, &mark->topic);
    int32_t marked = rescale_marked(rescale, &mark->topic);
    return topic && marked == mark->partitions && topic->log_count > marked;
}

/* Set marks at the current ends of the inputs, and make the runners stop there. A mark that was set
 * after its topic had grown is kept. Returns whether a mark has changed. */
static bool set_marks(struct rescale *rescale)
{
    const struct processor *processor = rescale->processor;
    bool changed = false;
    for (size_t i = 0; i < rescale->mark_count; i++) {
        const struct topic *topic =
            storage_topic_by_id(processor->owner->storage, &rescale->marks[i].topic);
        if (!has_grown_since(rescale, &rescale->marks[i]))
            continue;
        const struct log *log = topic->logs[rescale->marks[i].partition];
        rescale_mark(rescale, log, log->end_offset);
        changed = true;
    }
    for (size_t i = 0; i < processor->runner_count; i++) {
        struct runner *runner = processor->runners[i];
        for (size_t j = 0; j < runner->input_count; j++) {
            struct runner_input *input = &runner->inputs[j];
            if (!rescale_find(rescale, input->log)) {
                rescale_mark(rescale, input->log, input->log->end_offset);
                changed = true;
            }
            input->stop_at = rescale_find(rescale, input->log)->offset;
        }
    }
    return changed;
}

/* Let the runners continue after the marks, if there are any. */
static void remove_marks(struct rescale *rescale)
{
    const struct processor *processor = rescale->processor;
    if (!rescale->mark_count)
        return;
    rescale->mark_count = 0;
    rescale->align_to = TASK_NO_TIME;
    for (size_t i = 0; i < processor->runner_count; i++) {
        struct runner *runner = processor->runners[i];
        for (size_t j = 0; j < runner->input_count; j++)
            runner->inputs[j].stop_at = INT64_MAX;
        runner_continue(runner);
    }
}

/* ---- the time to move ------------------------------------------------------------------------ */

/* Return whether the state of a processor is spread over tasks by key. */
static bool is_spread(const struct processor *processor)
{
    return processor->settings.store_count && !module_fixed_tasks(processor->settings.processor);
}

const struct topic *rescale_topic(const struct processor *processor, size_t input)
{
    const struct task_settings *settings = &processor->settings;
    return settings->processor->inputs[input]->role == MR_IN_GLOBAL
               ? NULL
               : storage_topic(processor->owner->storage, bytes_text(settings->inputs[input]));
}

/* Return whether all inputs, except global tables, have the same number of partitions. */
static bool inputs_agree(const struct processor *processor)
{
    int32_t most = processor_partitions(processor);
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        const struct topic *topic = rescale_topic(processor, i);
        if (topic && topic->log_count != most)
            return false;
    }
    return true;
}

bool rescale_waits(const struct processor *processor)
{
    return processor->rescale && processor->rescale->required && !inputs_agree(processor);
}

/* Return whether the state will be able to move once all inputs have grown. This is not so if the
 * inputs differ in their partition counts and are not required to match, because they may never
 * match. Nor is it so with an internal input, because internal topics don't grow. */
static bool can_move(const struct processor *processor)
{
    bool agree = inputs_agree(processor);
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        const mr_in_decl *input = processor->settings.processor->inputs[i];
        if (processor->settings.internal[i])
            return false;
        agree |= input->role == MR_IN_TABLE || input->flags & MR_IN_COPARTITION;
    }
    return agree && processor_partitions(processor) <= PROCESSORS_TASKS_MAX;
}

/* Return whether the runner has processed and committed everything before the marks. */
static bool has_reached_marks(const struct runner *runner)
{
    if (runner->state != RUNNER_RUNNING || runner->job_running || runner->commit != COMMIT_IDLE ||
        runner->loop.step_needed)
        return false;
    for (size_t i = 0; i < runner->input_count; i++) {
        if (runner->inputs[i].chunk_count ||
            runner->loop.result->progress.inputs[i].position < runner->inputs[i].stop_at)
            return false;
    }
    return true;
}

/* Return whether all runners have reached the marks. *ret_watermark is the highest watermark, and
 * *ret_aligned says whether each task has closed all windows up to it. */
static bool have_reached_marks(
    const struct processor *processor, int64_t *ret_watermark, bool *ret_aligned)
{
    *ret_watermark = TASK_NO_TIME;
    *ret_aligned = true;
    for (size_t i = 0; i < processor->runner_count; i++) {
        const struct runner *runner = processor->runners[i];
        if (!has_reached_marks(runner))
            return false;
        if (runner->loop.result->progress.watermark > *ret_watermark)
            *ret_watermark = runner->loop.result->progress.watermark;
    }
    for (size_t i = 0; i < processor->runner_count; i++)
        *ret_aligned &= processor->runners[i]->loop.result->next_due > *ret_watermark;
    return true;
}

/* Return whether a task still converts rows to a newer version of a store. */
static bool is_converting(const struct processor *processor)
{
    bool converting = false;
    for (int32_t i = 0; i < processor->task_count; i++) {
        struct task_checkpoint checkpoint;
        if (runner_read_checkpoint(processor, i, &checkpoint))
            continue; /* the runner has failed */
        for (size_t j = 0; j < checkpoint.store_count; j++)
            converting |= checkpoint.stores[j].old_end >= 0;
        task_checkpoint_done(&checkpoint);
    }
    return converting;
}

bool rescale_align(struct runner *runner)
{
    const struct rescale *rescale = runner->processor->rescale;
    struct task_request *request = runner->loop.request;
    const struct task_result *result = runner->loop.result;
    if (!rescale || rescale->align_to == TASK_NO_TIME || runner->index == TASK_GLOBAL)
        return false;
    for (size_t i = 0; i < request->input_count; i++) {
        if (runner->inputs[i].chunk_count ||
            result->progress.inputs[i].position < runner->inputs[i].stop_at)
            return false; /* the runner has started again */
    }
    for (size_t i = 0; i < request->input_count; i++)
        request->inputs[i].active = false;
    request->advance_to = rescale->align_to;
    if (result->next_due <= rescale->align_to && result->progress.watermark < rescale->align_to)
        runner->loop.step_needed = true;
    return true;
}

/* Let the processor stop, move its state, and start again. */
static void begin_move(struct rescale *rescale)
{
    struct processor *processor = rescale->processor;
    rescale->ready = true;
    struct change *change = change_create(processor->owner);
    change_add(change, processor, false);
    change_advance(change);
}

/* Advance the preparation of the move. Returns the ms until the next check; 0: the state can
 * move. */
static int64_t rescale_check(struct rescale *rescale)
{
    int64_t watermark;
    bool aligned;
    if (rescale->required && !rescale->saved)
        rescale_commit(rescale);
    if (!inputs_agree(rescale->processor))
        return RESCALE_RETRY_MS; /* the processor restarts when the other inputs grow */
    if (!rescale->mark_count)
        (void)set_marks(rescale);
    if (!have_reached_marks(rescale->processor, &watermark, &aligned) ||
        is_converting(rescale->processor))
        return RESCALE_CHECK_MS;
    if (aligned)
        return 0;
    if (!rescale->required) {
        remove_marks(rescale);
        return RESCALE_RETRY_MS;
    }
    rescale->align_to = watermark;
    for (size_t i = 0; i < rescale->processor->runner_count; i++)
        runner_continue(rescale->processor->runners[i]);
    return RESCALE_CHECK_MS;
}

static void rescale_wait(struct rescale *rescale, int64_t ms)
{
    const struct platform *platform = rescale->processor->owner->platform;
    timer_set(platform->timers, &rescale->timer,
        clock_monotonic_ns(platform->clock) + ms * CLOCK_NS_PER_MS);
}

static void rescale_timer_fired(struct timer *timer)
{
    struct rescale *rescale = container_of(timer, struct rescale, timer);
    const struct processor *processor = rescale->processor;
    if (processor->state != PROCESSOR_RUNNING || processor->owner->stopping)
        return; /* rescale_start sets the timer again */
    int64_t ms = processor->change ? RESCALE_RETRY_MS : rescale_check(rescale);
    if (ms)
        rescale_wait(rescale, ms);
    else
        begin_move(rescale);
}

/* ---- creation -------------------------------------------------------------------------------- */

static struct rescale *rescale_create(struct processor *processor, int32_t tasks)
{
    struct rescale *rescale = mem_zalloc(1, sizeof(*rescale));
    rescale->processor = processor;
    rescale->tasks = tasks;
    rescale->align_to = TASK_NO_TIME;
    rescale->timer.fire = rescale_timer_fired;
    return rescale;
}

void rescale_free(struct processor *processor)
{
    struct rescale *rescale = processor->rescale;
    if (!rescale)
        return;
    repartition_free(rescale->repartition);
    timer_cancel(processor->owner->platform->timers, &rescale->timer);
    mem_free(rescale->marks);
    mem_free(rescale);
    processor->rescale = NULL;
}

bool rescale_note(struct processor *processor)
{
    struct rescale *rescale = processor->rescale;
    if (rescale && rescale->required && !rescale->moving) {
        bool changed = set_marks(rescale);
        if (changed)
            rescale_commit(rescale);
        return changed;
    }
    if (processor->state != PROCESSOR_RUNNING || !is_spread(processor) ||
        !processor_stored_tasks(processor))
        return true;
    if (rescale)
        remove_marks(rescale);
    rescale_free(processor);
    if (processor_task_count(processor) == processor->task_count)
        return true;
    if (processor->bounded)
        return false; /* the new partitions are not part of the run */
    if (!can_move(processor)) {
        platform_log(processor->owner->platform, LOG_WARNING,
            "processor '%s': its inputs have more partitions now, and each has its own state. "
            "Counts and other state begin again for keys that move to another partition",
            processor->name);
        return true;
    }
    rescale = processor->rescale = rescale_create(processor, processor->task_count);
    rescale->required = true;
    (void)set_marks(rescale);
    rescale_commit(rescale);
    return true;
}

/* Return whether a task has a position in the partition. */
static bool was_read(const struct rescale *rescale, const struct log *log)
{
    struct task_checkpoint checkpoint;
    if (log->partition < rescale->tasks)
        return true;
    if (runner_read_checkpoint(rescale->processor, log->partition % rescale->tasks, &checkpoint))
        return false;
    bool found = false;
    for (size_t i = 0; i < checkpoint.input_count; i++)
        found |= checkpoint.inputs[i].partition == log->partition &&
                 uuid_equal(checkpoint.inputs[i].topic, log->topic->id);
    task_checkpoint_done(&checkpoint);
    return found;
}

/* Set the marks at the current ends of the partitions. This is for topics that grew while the
 * processor was not loaded: their ends at that time are not known. */
static void mark_ends(struct rescale *rescale)
{
    const struct processor *processor = rescale->processor;
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        const struct topic *topic = rescale_topic(processor, i);
        for (int32_t p = 0; topic && p < topic->log_count; p++) {
            if (was_read(rescale, topic->logs[p]))
                rescale_mark(rescale, topic->logs[p], topic->logs[p]->end_offset);
        }
    }
}

void rescale_open(struct processor *processor)
{
    const struct processors_load *load = processor->change ? processor->change->load : NULL;
    struct rescale *rescale = processor->rescale;
    if (rescale && (rescale->ready || rescale->required || rescale->refused))
        return;
    if (rescale)
        remove_marks(rescale);
    rescale_free(processor);
    if (!is_spread(processor) || (load && load->rewind))
        return;
    int32_t stored = processor_stored_tasks(processor), count = processor_task_count(processor);
    rescale = rescale_create(processor, stored);
    bool found = rescale_read(rescale);
    if (!found && stored && stored < count && can_move(processor)) {
        rescale->required = true;
        mark_ends(rescale);
        rescale_commit(rescale);
    }
    processor->rescale = rescale;
    if (!rescale->required &&
        (!stored || stored != count || settings_aligns_tables(&processor->settings) ||
            count >= processor_partitions(processor)))
        rescale_free(processor);
}

void rescale_start(struct processor *processor)
{
    struct rescale *rescale = processor->rescale;
    if (!rescale || rescale->refused || (processor->bounded && !rescale->required))
        return;
    rescale->ready = false;
    rescale->align_to = TASK_NO_TIME;
    rescale_wait(rescale, rescale->required ? 0 : RESCALE_SETTLE_MS);
}

bool rescale_reopen(struct processor *processor)
{
    rescale_free(processor);
    rescale_open(processor);
    return !processor->rescale || !processor->rescale->moving;
}
