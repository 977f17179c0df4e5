/* Describes the loaded processors for `processors_each`: state, positions, lag, counters. */
#include "processors/engine/listing.h"

#include <stdint.h>
#include <string.h>

#include "processors/engine/processor.h"
#include "processors/engine/processor_memory.h"
#include "processors/engine/rescale/rescale.h"
#include "processors/engine/runner/runner.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

struct listing {
    struct processors_info info;
    const struct task_settings *settings; /* of the processor whose tasks are listed; or NULL */
    struct processors_position *positions;
    size_t position_capacity;
    struct processors_metric *metrics;
    size_t metric_capacity;
    struct processors_warning *warnings;
    size_t warning_capacity;
    struct out warning_texts;
};

static void list_warnings(struct listing *listing, const struct warnings *warnings, int32_t task)
{
    struct processors_info *info = &listing->info;
    for (size_t i = 0; i < warnings->count; i++) {
        const struct warning *warning = &warnings->items[i];
        size_t at = 0;
        while (at < info->warning_count && strcmp(listing->warnings[at].kind, warning->kind) != 0)
            at++;
        if (at == info->warning_count) {
            mem_grow(listing->warnings, &listing->warning_capacity, ++info->warning_count);
            listing->warnings[at] = (struct processors_warning){ .since_ms = INT64_MAX };
        }
        struct processors_warning *to = &listing->warnings[at];
        if (warning->since_ms < to->since_ms)
            *to = (struct processors_warning){ warning->kind, warning->text, warning->since_ms,
                task, to->count };
        to->count++;
    }
}

static void list_runner_health(struct listing *listing, const struct runner *runner, int32_t task)
{
    list_warnings(listing, &runner->warnings, task);
    list_warnings(listing, &runner->loop.warnings, task);
    state_usage_add(&listing->info.usage, &runner->loop.usage);
}

/* List the warnings of the processor and of all its tasks, and the size of their state. */
static void list_health(struct listing *listing, const struct processor *processor)
{
    const struct state_usage shortage = processor_memory_worst(processor);
    state_usage_add(&listing->info.usage, &shortage);
    list_warnings(listing, &processor->warnings, -1);
    for (size_t i = 0; i < processor->runner_count; i++)
        list_runner_health(listing, processor->runners[i], (int32_t)i);
    for (size_t i = 0; processor->runner_count && i < processor->worker_count; i++) {
        if (processor->workers[i].globals)
            list_runner_health(listing, processor->workers[i].globals, -1);
    }
}

static void join_warnings(struct listing *listing)
{
    struct processors_info *info = &listing->info;
    struct out *texts = &listing->warning_texts;
    texts->len = 0;
    for (size_t i = 0; i < info->warning_count; i++)
        out_printf(texts, "%s%s", i ? "; " : "", listing->warnings[i].text);
    out_bytes(texts, "", 1);
    info->warnings = listing->warnings;
    info->warning = info->warning_count ? (const char *)texts->data : NULL;
}

static void list_metrics(struct listing *listing, const struct runner *runner)
{
    struct processors_info *info = &listing->info;
    for (size_t i = 0; i < runner->metric_count; i++) {
        const struct processors_metric *metric = &runner->metrics[i];
        size_t at = 0;
        while (at < info->metric_count && strcmp(listing->metrics[at].name, metric->name) != 0)
            at++;
        if (at == info->metric_count) {
            mem_grow(listing->metrics, &listing->metric_capacity, at + 1);
            listing->metrics[info->metric_count++] = (struct processors_metric){ metric->name, 0 };
        }
        if (__builtin_add_overflow(
                listing->metrics[at].value, metric->value, &listing->metrics[at].value))
            listing->metrics[at].value = metric->value < 0 ? INT64_MIN : INT64_MAX;
    }
}

/* Add the position in one partition to the listing. The processor reads only up to `stop_at`. If
 * the topic was deleted, the partition's lag is unknown and counts as 0. */
static void list_position(struct listing *listing, const struct storage *storage,
    const struct uuid *topic_id, const char *name, int32_t partition, int64_t position,
    int64_t stop_at)
{
    struct processors_info *info = &listing->info;
    const struct topic *topic = storage_topic_by_id(storage, topic_id);
    const struct log *log = topic ? topic_log(topic, partition) : NULL;
    int64_t end = log ? log->last_stable_offset : position;
    if (end > stop_at)
        end = stop_at;
    info->lag += end > position ? end - position : 0;
    name = name ? name : topic ? topic->name : "";
    bool whole = listing->settings && targets_read_whole_topic(listing->settings, name);
    for (size_t i = 0; whole && i < info->position_count; i++) {
        struct processors_position *other = &listing->positions[i];
        if (other->partition == partition && strcmp(other->topic, name) == 0) {
            other->position = int64_min(other->position, position); /* of the slowest task */
            return;
        }
    }
    mem_grow(listing->positions, &listing->position_capacity, info->position_count + 1);
    listing->positions[info->position_count++] = (struct processors_position){
        .topic = name,
        .partition = partition,
        .position = position,
        .end = end,
    };
}

/* Return whether the worker process has died and the task has not committed anything since. The
 * runner may be running again, but can die at the same record. */
static bool has_died(const struct runner *runner)
{
    return runner_is_restarting(runner->state) || runner->restarts.deaths > 0;
}

static void list_failure(struct listing *listing, const struct runner *runner)
{
    struct processors_info *info = &listing->info;
    if (!(runner->state == RUNNER_FAILED || has_died(runner)) || info->failed_topic ||
        runner->failed_at.offset < 0)
        return;
    info->failed_topic = runner->processor->settings.inputs[runner->failed_at.input];
    info->failed_partition = runner->failed_at.partition;
    info->failed_offset = runner->failed_at.offset;
}

/* Return the position up to which all records are processed and committed. */
static int64_t committed_position(const struct runner *runner, const struct runner_input *input)
{
    /* The task's position does not move past watermark messages at the end of an internal topic. */
    bool done = input->writers && runner->commit == COMMIT_IDLE && runner_is_consumed(input);
    return done ? input->next_offset : input->committed;
}

static void list_counters(struct processors_info *info, const struct task_counters *counters)
{
    info->records += counters->records;
    info->emitted += counters->emitted;
    info->late += counters->late;
    info->partly_late += counters->partly_late;
    info->ahead += counters->ahead;
    info->dropped += counters->dropped;
    info->dead += counters->dead;
}

static void list_runner(struct listing *listing, const struct runner *runner)
{
    struct processors_info *info = &listing->info;
    for (size_t i = 0; i < runner->input_count; i++) {
        const struct task_checkpoint_input *input = &runner->loop.result->progress.inputs[i];
        list_position(listing, runner->owner->storage, &input->topic,
            runner->processor->settings.inputs[runner->loop.request->inputs[i].input],
            input->partition, committed_position(runner, &runner->inputs[i]), input->stop_at);
    }
    list_failure(listing, runner);
    list_counters(info, &runner->committed_counters);
    info->write_batches += runner->write_batches;
    if (runner->committed_watermark < info->watermark || info->tasks == 0)
        info->watermark = runner->committed_watermark;
    if (runner->last_commit_ms > info->last_commit_ms)
        info->last_commit_ms = runner->last_commit_ms;
    info->tasks++;
}

/* List the partitions that are read only after the state has moved to more tasks. */
static void list_waiting(struct listing *listing, const struct processor *processor)
{
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        const struct topic *topic = rescale_topic(processor, i);
        for (int32_t p = 0; topic && p < topic->log_count; p++) {
            const struct log *log = topic->logs[p];
            if (!rescale_find(processor->rescale, log))
                list_position(listing, processor->owner->storage, &topic->id, topic->name, p,
                    log->start_offset, INT64_MAX);
        }
    }
}

static const char *processor_state_name(const struct processor *processor, const char **ret_error)
{
    bool restoring = false, restarting = false;
    switch (processor->state) {
    case PROCESSOR_QUEUED:
    case PROCESSOR_OPENING:
    case PROCESSOR_TRYING: return "LOADING";
    case PROCESSOR_READY: return processor->leaving ? "STOPPING" : "LOADING";
    case PROCESSOR_FAILED: *ret_error = processor->reason; return "FAILED";
    case PROCESSOR_STOPPING: return "STOPPING";
    case PROCESSOR_MOVING: return "MOVING";
    case PROCESSOR_RUNNING: break;
    }
    for (size_t i = 0; i < processor->runner_count; i++) {
        const struct runner *runner = processor->runners[i];
        if (runner->state == RUNNER_FAILED) {
            *ret_error = runner->reason;
            return "FAILED";
        }
        if (has_died(runner))
            *ret_error = runner->reason;
        restarting |= runner_is_restarting(runner->state);
        restoring |= runner->state == RUNNER_STARTING || runner->state == RUNNER_RESTORING;
    }
    if (restarting)
        return "RESTARTING";
    if (rescale_waits(processor)) {
        *ret_error = "an input has got more partitions; the processor continues when all of its "
                     "inputs have equally many";
        return "WAITING";
    }
    if (runs_has_finished(processor))
        return "FINISHED";
    return restoring ? "RESTORING" : "RUNNING";
}

struct checkpoint_listing {
    struct listing *listing;
    const struct storage *storage;
    size_t found;
};

static bool list_checkpoint(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct checkpoint_listing *checkpoints = context;
    struct task_checkpoint checkpoint;
    if (task_checkpoint_read(value, &checkpoint))
        return true;
    for (size_t i = 0; i < checkpoint.input_count; i++) {
        const struct task_checkpoint_input *input = &checkpoint.inputs[i];
        list_position(checkpoints->listing, checkpoints->storage, &input->topic, NULL,
            input->partition, input->position, input->stop_at);
    }
    list_counters(&checkpoints->listing->info, &checkpoint.counters);
    checkpoints->found += checkpoint.input_count;
    task_checkpoint_done(&checkpoint);
    return true;
}

/* List the positions and counters of a processor that has no runners. Without a checkpoint, its lag
 * is not known. */
static void list_checkpoints(struct listing *listing, const struct processor *processor)
{
    struct checkpoint_listing checkpoints = { listing, processor->owner->storage, 0 };
    if (processor->name) {
        char *prefix = mem_printf("%s/", processor->name);
        store_each(processor->owner->storage, STORE_TASK, bytes_text(prefix), list_checkpoint,
            &checkpoints);
        mem_free(prefix);
    }
    if (!checkpoints.found)
        listing->info.lag = -1;
}

static void list_tasks(struct listing *listing, const struct processor *processor)
{
    listing->settings = processor->has_settings ? &processor->settings : NULL;
    for (size_t i = 0; i < processor->runner_count; i++) {
        list_runner(listing, processor->runners[i]);
        list_metrics(listing, processor->runners[i]);
    }
    if (processor->runner_count && processor->rescale && processor->rescale->required)
        list_waiting(listing, processor);
    if (processor->runner_count == 0)
        list_checkpoints(listing, processor);
    list_health(listing, processor);
}

/* Return whether all partitions of the reader have passed the end of a window whose rows are not
 * committed yet. */
static bool has_due_window(const struct processor *processor, const struct processor *reader)
{
    int64_t time = reader->runner_count ? INT64_MAX : TASK_NO_TIME, due = INT64_MAX;
    for (size_t i = 0; i < reader->runner_count; i++)
        time = int64_min(time, reader->runners[i]->slowest_time);
    for (size_t i = 0; i < processor->runner_count; i++)
        due = int64_min(due, processor->runners[i]->committed_due);
    return due <= time;
}

/* Add the reader of the listed processor. The records between the two count only in the lag. */
static void list_reader(
    struct listing *listing, const struct processor *processor, const struct processor *reader)
{
    struct processors_info *info = &listing->info;
    const struct processors_info own = *info;
    const char *error = NULL, *state = processor_state_name(reader, &error);
    bool fails = strcmp(own.state, "FAILED") == 0, runs = strcmp(own.state, "RUNNING") == 0;
    if (!fails && (strcmp(state, "FAILED") == 0 || (runs && strcmp(state, "FINISHED") != 0)))
        info->state = state;
    info->error = error && !fails ? error : own.error;
    info->inputs = (const char *const *)reader->settings.inputs;
    info->input_count = reader->has_settings ? reader->settings.input_count : 0;
    info->deaths += reader->deaths;
    info->retries += reader->retries;
    info->records = 0;
    list_tasks(listing, reader);
    info->emitted = own.emitted;
    if (own.lag < 0)
        info->lag = -1;
    else if (info->lag == 0) /* with one task, a lag of 0 means that these rows are there */
        info->lag = has_due_window(processor, reader);
}

static void list_processor(struct listing *listing, const struct processor *processor)
{
    const struct processor *reader = processor_reader(processor);
    const struct task_settings *settings = &processor->settings;
    struct processors_info *info = &listing->info;
    *info = (struct processors_info){
        .name = processor->name ? processor->name : "",
        .instance = processor->instance ? processor->instance : "",
        .file = processor->file,
        .watermark = TASK_NO_TIME,
        .last_commit_ms = -1,
        .config = processor->config,
        .config_count = processor->config_count,
        .deaths = processor->deaths,
        .retries = processor->retries,
        .trusted = processor->trusted,
    };
    info->state = processor_state_name(processor, &info->error);
    if (processor->has_settings) {
        info->inputs = (const char *const *)settings->inputs;
        info->outputs = (const char *const *)settings->outputs;
        info->input_count = settings->input_count;
        info->output_count = settings->output_count;
    }
    list_tasks(listing, processor);
    if (reader)
        list_reader(listing, processor, reader);
    join_warnings(listing);
    info->positions = listing->positions;
    info->metrics = listing->metrics;
}

void processors_look(struct processors *processors, const char *name,
    bool (*each)(void *context, const struct processors_info *info), void *context)
{
    struct listing listing = { 0 };
    list_foreach_safe (node, following, &processors->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (name && strcmp(processor->name ? processor->name : "", name) != 0)
            continue;
        if (processor_is_reader(processor))
            continue;
        list_processor(&listing, processor);
        if (!each(context, &listing.info))
            break;
    }
    mem_free(listing.positions);
    mem_free(listing.metrics);
    mem_free(listing.warnings);
    out_done(&listing.warning_texts);
}

void processors_each(struct processors *processors,
    bool (*each)(void *context, const struct processors_info *info), void *context)
{
    processors_look(processors, NULL, each, context);
}
