/* Decides when the state of a processor moves to more tasks. See growth.h. */
#include "processors/engine/rescale/growth.h"

#include "processors/engine/processor.h"
#include "processors/engine/rescale/repartition.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"

/* ---- where the tasks stop -------------------------------------------------------------------- */

/* Return whether the topic has got more partitions since it was marked, and for the first time. */
static bool has_grown_since(const struct growth *growth, const struct growth_mark *mark)
{
    const struct topic *topic =
        storage_topic_by_id(growth->processor->owner->storage, &mark->topic);
    int32_t marked = growth_marked(growth, &mark->topic);
    return topic && marked == mark->partitions && topic->log_count > marked;
}

/* Let the runners stop at the ends that their inputs have now. The marks of topics that had already
 * grown before stay. Returns whether a mark has changed. */
static bool set_marks(struct growth *growth)
{
    const struct processor *processor = growth->processor;
    bool changed = false;
    for (size_t i = 0; i < growth->mark_count; i++) {
        const struct topic *topic =
            storage_topic_by_id(processor->owner->storage, &growth->marks[i].topic);
        if (!has_grown_since(growth, &growth->marks[i]))
            continue;
        const struct log *log = topic->logs[growth->marks[i].partition];
        growth_mark(growth, log, log->end_offset);
        changed = true;
    }
    for (size_t i = 0; i < processor->runner_count; i++) {
        struct runner *runner = processor->runners[i];
        for (size_t j = 0; j < runner->input_count; j++) {
            struct runner_input *input = &runner->inputs[j];
            if (!growth_find(growth, input->log)) {
                growth_mark(growth, input->log, input->log->end_offset);
                changed = true;
            }
            input->stop_at = growth_find(growth, input->log)->offset;
        }
    }
    return changed;
}

/* Let the runners continue after the marks, if there are any. */
static void remove_marks(struct growth *growth)
{
    const struct processor *processor = growth->processor;
    if (!growth->mark_count)
        return;
    growth->mark_count = 0;
    growth->align_to = TASK_NO_TIME;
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
    return processor->settings.store_count &&
           !(processor->settings.processor->flags & MR_P_ONE_TASK);
}

const struct topic *growth_topic(const struct processor *processor, size_t input)
{
    const struct task_settings *settings = &processor->settings;
    return settings->processor->inputs[input]->role == MR_IN_GLOBAL
               ? NULL
               : storage_topic(processor->owner->storage, bytes_text(settings->inputs[input]));
}

/* Return whether all inputs with a part for each task have equally many partitions. */
static bool inputs_agree(const struct processor *processor)
{
    int32_t most = processor_partitions(processor);
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        const struct topic *topic = growth_topic(processor, i);
        if (topic && topic->log_count != most)
            return false;
    }
    return true;
}

bool growth_waits(const struct processor *processor)
{
    return processor->growth && processor->growth->required && !inputs_agree(processor);
}

/* Return whether the state can move when all inputs have grown. Inputs that need not have equally
 * many partitions may never do so, and internal topics don't grow. */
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
    if (runner->state != RUNNER_RUNNING || runner->job_running || runner->sealed ||
        runner->in_flight || runner->step_needed)
        return false;
    for (size_t i = 0; i < runner->input_count; i++) {
        if (runner->inputs[i].chunk_count ||
            runner->task->inputs[i].reader.position < runner->inputs[i].stop_at)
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
        if (runner->task->watermark > *ret_watermark)
            *ret_watermark = runner->task->watermark;
    }
    for (size_t i = 0; i < processor->runner_count; i++)
        *ret_aligned &= processor->runners[i]->task->next_due > *ret_watermark;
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

bool growth_align(struct runner *runner)
{
    const struct growth *growth = runner->processor->growth;
    struct task *task = runner->task;
    if (!growth || growth->align_to == TASK_NO_TIME || runner->index == TASK_GLOBAL)
        return false;
    for (size_t i = 0; i < task->input_count; i++) {
        if (runner->inputs[i].chunk_count ||
            task->inputs[i].reader.position < runner->inputs[i].stop_at)
            return false; /* the runner has started again */
    }
    for (size_t i = 0; i < task->input_count; i++)
        task->inputs[i].active = false;
    task->advance_to = growth->align_to;
    if (task->next_due <= growth->align_to && task->watermark < growth->align_to)
        runner->step_needed = true;
    return true;
}

/* Let the processor stop, move its state, and start again. */
static void begin_move(struct growth *growth)
{
    struct processor *processor = growth->processor;
    growth->ready = true;
    struct change *change = change_create(processor->owner);
    change_add(change, processor, false);
    change_advance(change);
}

/* Return after how many milliseconds to check again; 0: the state can move. */
static int64_t growth_check(struct growth *growth)
{
    int64_t watermark;
    bool aligned;
    if (growth->required && !growth->saved)
        growth_commit(growth);
    if (!inputs_agree(growth->processor))
        return GROWTH_RETRY_MS; /* when the others grow, the processor starts again */
    if (!growth->mark_count)
        (void)set_marks(growth);
    if (!have_reached_marks(growth->processor, &watermark, &aligned) ||
        is_converting(growth->processor))
        return GROWTH_CHECK_MS;
    if (aligned)
        return 0;
    if (!growth->required) {
        remove_marks(growth);
        return GROWTH_RETRY_MS;
    }
    growth->align_to = watermark;
    for (size_t i = 0; i < growth->processor->runner_count; i++)
        runner_continue(growth->processor->runners[i]);
    return GROWTH_CHECK_MS;
}

static void growth_wait(struct growth *growth, int64_t ms)
{
    const struct platform *platform = growth->processor->owner->platform;
    timer_set(platform->timers, &growth->timer,
        clock_monotonic_ns(platform->clock) + ms * CLOCK_NS_PER_MS);
}

static void growth_timer_fired(struct timer *timer)
{
    struct growth *growth = container_of(timer, struct growth, timer);
    const struct processor *processor = growth->processor;
    if (processor->state != PROCESSOR_RUNNING || processor->owner->stopping)
        return; /* growth_start sets the timer again */
    int64_t ms = processor->change ? GROWTH_RETRY_MS : growth_check(growth);
    if (ms)
        growth_wait(growth, ms);
    else
        begin_move(growth);
}

/* ---- creation -------------------------------------------------------------------------------- */

static struct growth *growth_create(struct processor *processor, int32_t tasks)
{
    struct growth *growth = mem_zalloc(1, sizeof(*growth));
    growth->processor = processor;
    growth->tasks = tasks;
    growth->align_to = TASK_NO_TIME;
    growth->timer.fire = growth_timer_fired;
    return growth;
}

void growth_free(struct processor *processor)
{
    struct growth *growth = processor->growth;
    if (!growth)
        return;
    repartition_free(growth->repartition);
    timer_cancel(processor->owner->platform->timers, &growth->timer);
    mem_free(growth->marks);
    mem_free(growth);
    processor->growth = NULL;
}

bool growth_note(struct processor *processor)
{
    struct growth *growth = processor->growth;
    if (growth && growth->required && !growth->moving) {
        bool changed = set_marks(growth);
        if (changed)
            growth_commit(growth);
        return changed;
    }
    if (processor->state != PROCESSOR_RUNNING || !is_spread(processor) ||
        !processor_stored_tasks(processor))
        return true;
    if (growth)
        remove_marks(growth);
    growth_free(processor);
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
    growth = processor->growth = growth_create(processor, processor->task_count);
    growth->required = true;
    (void)set_marks(growth);
    growth_commit(growth);
    return true;
}

/* Return whether a task has a position in the partition. */
static bool was_read(const struct growth *growth, const struct log *log)
{
    struct task_checkpoint checkpoint;
    if (log->partition < growth->tasks)
        return true;
    if (runner_read_checkpoint(growth->processor, log->partition % growth->tasks, &checkpoint))
        return false;
    bool found = false;
    for (size_t i = 0; i < checkpoint.input_count; i++)
        found |= checkpoint.inputs[i].partition == log->partition &&
                 uuid_equal(checkpoint.inputs[i].topic, log->topic->id);
    task_checkpoint_done(&checkpoint);
    return found;
}

/* The topics grew while the processor was not loaded. Where their partitions ended then is not
 * known, so take their present ends. */
static void mark_ends(struct growth *growth)
{
    const struct processor *processor = growth->processor;
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        const struct topic *topic = growth_topic(processor, i);
        for (int32_t p = 0; topic && p < topic->log_count; p++) {
            if (was_read(growth, topic->logs[p]))
                growth_mark(growth, topic->logs[p], topic->logs[p]->end_offset);
        }
    }
}

void growth_open(struct processor *processor)
{
    const struct processors_load *load = processor->change ? processor->change->load : NULL;
    struct growth *growth = processor->growth;
    if (growth && (growth->ready || growth->required || growth->refused))
        return;
    if (growth)
        remove_marks(growth);
    growth_free(processor);
    if (!is_spread(processor) || (load && load->rewind))
        return;
    int32_t stored = processor_stored_tasks(processor), count = processor_task_count(processor);
    growth = growth_create(processor, stored);
    bool found = growth_read(growth);
    if (!found && stored && stored < count && can_move(processor)) {
        growth->required = true;
        mark_ends(growth);
        growth_commit(growth);
    }
    processor->growth = growth;
    if (!growth->required &&
        (!stored || stored != count || count >= processor_partitions(processor)))
        growth_free(processor);
}

void growth_start(struct processor *processor)
{
    struct growth *growth = processor->growth;
    if (!growth || growth->refused || (processor->bounded && !growth->required))
        return;
    growth->ready = false;
    growth->align_to = TASK_NO_TIME;
    growth_wait(growth, growth->required ? 0 : GROWTH_SETTLE_MS);
}

bool growth_reopen(struct processor *processor)
{
    growth_free(processor);
    growth_open(processor);
    return !processor->growth || !processor->growth->moving;
}
