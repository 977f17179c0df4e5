/* The topics of a processor: their names, their partitions, and the stored state. See processor.c.
 * */
#include <errno.h>
#include <string.h>

#include "processors/engine/processor.h"
#include "processors/engine/rescale/rescale.h"
#include "processors/engine/runner/runner.h"
#include "processors/plugin/module.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

void processor_name_targets(struct processor *processor)
{
    processor_free_targets(processor);
    processor->targets =
        targets_name(&processor->settings, processor->name, &processor->target_count);
}

int processor_check_topics(struct processor *processor)
{
    return targets_check(&processor->settings, processor->targets, processor->target_count,
        processor->reason, sizeof(processor->reason));
}

/* ---- partitions ------------------------------------------------------------------------------ */

/* Numbers of partitions that are already known, so that each is computed only once. */
struct partition_search {
    struct {
        const struct processor *processor;
        int32_t most; /* the highest number of partitions of its inputs */
    } known[PROCESSORS_MAX];
    size_t count;
};

static int32_t input_partitions(
    struct partition_search *search, const struct processor *processor, const char *name);

/* Return the partition count of the input that has the most partitions. The recursion ends because
 * internal topics form no cycle (internal_topics_check). */
static int32_t most_partitions(struct partition_search *search, const struct processor *processor)
{
    int32_t most = 1;
    for (size_t i = 0; i < search->count; i++) {
        if (search->known[i].processor == processor)
            return search->known[i].most;
    }
    for (size_t i = 0; i < processor->settings.input_count; i++) {
        if (processor->settings.processor->inputs[i]->role == MR_IN_GLOBAL ||
            targets_read_whole(&processor->settings, i))
            continue; /* each worker or task reads all of its partitions */
        int32_t partitions = input_partitions(search, processor, processor->settings.inputs[i]);
        most = partitions > most ? partitions : most;
    }
    if (search->count < PROCESSORS_MAX) {
        search->known[search->count].processor = processor;
        search->known[search->count++].most = most;
    }
    return most;
}

/* Return the number of partitions with which an output is created. */
static int32_t output_partitions(
    struct partition_search *search, const struct processor *processor, size_t output)
{
    const mr_out_decl *declared = processor->settings.processor->outputs[output];
    if (declared->partitions)
        return declared->partitions;
    return declared->flags & MR_TOPIC_INTERNAL ? most_partitions(search, processor)
                                               : processor->owner->config.default_partitions;
}

/* Return the partition count of an input topic. If the topic does not exist yet, return the count
 * with which it will be created. */
static int32_t input_partitions(
    struct partition_search *search, const struct processor *processor, const char *name)
{
    const struct processors *owner = processor->owner;
    const struct topic *topic = storage_topic(owner->storage, bytes_text(name));
    if (topic)
        return topic->log_count;
    list_foreach (node, &owner->processors) {
        const struct processor *other = list_entry(node, struct processor, link);
        if (other->change != processor->change || !other->has_settings || other->leaving)
            continue;
        for (size_t i = 0; i < other->settings.output_count; i++) {
            if (strcmp(other->settings.outputs[i], name) == 0)
                return output_partitions(search, other, i);
        }
    }
    return owner->config.default_partitions;
}

int32_t processor_partitions(const struct processor *processor)
{
    struct partition_search search = { .count = 0 };
    return most_partitions(&search, processor);
}

int32_t processor_stored_tasks(const struct processor *processor)
{
    const struct task_settings *settings = &processor->settings;
    const struct processors_load *load = processor->change ? processor->change->load : NULL;
    int32_t least = 0;
    for (size_t i = 0; i < settings->store_count; i++) {
        const char *name = processor->targets[settings->output_count + i];
        const struct topic *topic = storage_topic(processor->owner->storage, bytes_text(name));
        if (topic && !settings->stores[i].global && (!least || topic->log_count < least))
            least = topic->log_count;
    }
    bool has_state =
        least && !(load && load->rewind) && processor_has_state(processor->owner, processor->name);
    return has_state ? least : 0;
}

/* Return whether each input has at most `tasks` partitions, or a multiple of `tasks`. */
static bool are_multiples(const struct processor *processor, int32_t tasks)
{
    const struct task_settings *settings = &processor->settings;
    struct partition_search search = { .count = 0 };
    for (size_t i = 0; i < settings->input_count; i++) {
        int32_t partitions = input_partitions(&search, processor, settings->inputs[i]);
        bool global = settings->processor->inputs[i]->role == MR_IN_GLOBAL;
        if (!global && partitions > tasks && partitions % tasks)
            return false;
    }
    return true;
}

int32_t processor_task_count(const struct processor *processor)
{
    if (module_fixed_tasks(processor->settings.processor))
        return module_task_count(processor->settings.processor, processor_partitions(processor));
    if (processor->rescale)
        return processor->rescale->tasks;
    int32_t most = processor_partitions(processor), stored = processor_stored_tasks(processor);
    return stored && stored < most && are_multiples(processor, stored) ? stored : most;
}

bool processor_task_reads(
    const struct processor *processor, int32_t tasks, int32_t index, const struct log *log)
{
    if (module_fixed_tasks(processor->settings.processor))
        return log->partition % tasks == index ||
               targets_read_whole_topic(&processor->settings, log->topic->name);
    if (processor->rescale && processor->rescale->required)
        return log->partition % tasks == index && rescale_find(processor->rescale, log);
    if (log->partition == index)
        return true;
    return log->topic->log_count % tasks == 0 && log->partition % tasks == index;
}

static void count_partitions(const struct processor *processor, int32_t ret[MODULE_TOPICS_MAX])
{
    struct partition_search search = { .count = 0 };
    for (size_t i = 0; i < processor->settings.input_count; i++)
        ret[i] = input_partitions(&search, processor, processor->settings.inputs[i]);
}

void processor_warn_of_partitions(struct processor *processor)
{
    int32_t partitions[MODULE_TOPICS_MAX];
    char text[PROCESSORS_ERROR_SIZE];
    count_partitions(processor, partitions);
    if (targets_check_tables(
            &processor->settings, partitions, processor->task_count, text, sizeof(text)))
        processor_warn(processor, "partitions", "%s", text);
    else
        warnings_clear(&processor->warnings, "partitions");
}

int processor_check_partitions(struct processor *processor)
{
    const struct task_settings *settings = &processor->settings;
    int32_t partitions[MODULE_TOPICS_MAX], tasks = processor_task_count(processor);
    bool is_new = processor->unsaved && !processor_has_state(processor->owner, processor->name);
    count_partitions(processor, partitions);
    if (is_new && targets_check_tables(
                      settings, partitions, tasks, processor->reason, sizeof(processor->reason)))
        return -EINVAL;
    if (!processor->rescale && targets_check_joined(settings, partitions, tasks, processor->reason,
                                   sizeof(processor->reason)))
        return -EINVAL;
    if (tasks > PROCESSORS_TASKS_MAX)
        return processor_refuse(processor,
            "its inputs have %d partitions; at most %d tasks are allowed", tasks,
            PROCESSORS_TASKS_MAX);
    return 0;
}

int processor_check_checkpoints(struct processor *processor)
{
    int status = 0;
    int32_t count = processor_task_count(processor);
    for (int32_t i = 0; i < count && status == 0; i++) {
        struct task_checkpoint checkpoint;
        if (runner_read_checkpoint(processor, i, &checkpoint))
            continue; /* the checkpoint can't be read; runner_create will report this */
        struct task *task = task_create(&processor->settings, i);
        status = task_apply_checkpoint(task, &checkpoint);
        if (status)
            (void)processor_refuse(processor, "%s", task_result(task)->reason);
        task_destroy(task);
        task_checkpoint_done(&checkpoint);
    }
    return status;
}

/* How to create a topic. */
enum topic_kind {
    TOPIC_PLAIN,
    TOPIC_COMPACTED,
    TOPIC_CHANGELOG, /* trimmed records are deleted only with their segment, so that is small */
    TOPIC_INTERNAL,  /* keeps each record until the readers have processed it */
    TOPIC_DEAD_LETTERS,
};

/* Create the topic if it is missing. */
static int add_topic(const struct processor *processor, struct write_batch *writes,
    const char *name, int32_t partitions, enum topic_kind kind)
{
    struct processors *owner = processor->owner;
    if (storage_topic(owner->storage, bytes_text(name)))
        return 0;
    char policy[] = "cleanup.policy", compact[] = "compact", delete[] = "delete";
    char time[] = "retention.ms", size[] = "retention.bytes", never[] = "-1";
    /* A row or a dead letter can have the time of an open window's end. A mirror copies this
     * setting, and so can copy them. */
    char future[] = "message.timestamp.after.max.ms", any[] = "9223372036854775807";
    char segment[] = "segment.bytes", segment_size[] = TARGETS_INTERNAL_SEGMENT_BYTES;
    char delay[] = "file.delete.delay.ms", none[] = "0";
    const struct topic_config_entry internal[] = { { policy, delete }, { time, never },
        { size, never }, { segment, segment_size }, { delay, none }, { future, any } };
    char small[] = TARGETS_CHANGELOG_SEGMENT_BYTES;
    const struct topic_config_entry changelog[] = { { policy, compact }, { future, any },
        { segment, small }, { delay, none } };
    const struct {
        const struct topic_config_entry *entries;
        size_t count;
    } configs[] = {
        [TOPIC_PLAIN] = { changelog, 0 },
        [TOPIC_COMPACTED] = { changelog, 1 },
        [TOPIC_INTERNAL] = { internal, ARRAY_COUNT(internal) },
        [TOPIC_CHANGELOG] = { changelog, ARRAY_COUNT(changelog) },
        [TOPIC_DEAD_LETTERS] = { &changelog[1], 1 },
    };
    struct uuid id = uuid_random(owner->platform->random);
    int r = write_batch_create_topic(writes, owner->storage, bytes_text(name), &id, partitions,
        configs[kind].entries, configs[kind].count);
    return r == -EEXIST ? 0 : r; /* the write batch already creates the topic */
}

/* Create the changelog of a store, or add the partitions it lacks. */
static int add_changelog(
    const struct processor *processor, struct write_batch *writes, const char *name)
{
    struct storage *storage = processor->owner->storage;
    int32_t partitions = processor_task_count(processor);
    struct topic *topic = storage_topic(storage, bytes_text(name));
    if (topic && topic->log_count < partitions)
        return write_batch_add_partitions(writes, storage, topic, partitions);
    return add_topic(processor, writes, name, partitions, TOPIC_CHANGELOG);
}

static int check_added(struct processor *processor, int status)
{
    if (status)
        (void)processor_refuse(processor, "can't create its topics: %s", c_strerror(-status));
    return status;
}

int processor_add_outputs(struct processor *processor, struct write_batch *writes)
{
    const struct task_settings *settings = &processor->settings;
    struct partition_search search = { .count = 0 };
    int r = 0;
    for (size_t i = 0; r == 0 && i < settings->output_count; i++) {
        uint32_t flags = settings->processor->outputs[i]->flags;
        r = add_topic(processor, writes, settings->outputs[i],
            output_partitions(&search, processor, i),
            flags & MR_TOPIC_INTERNAL  ? TOPIC_INTERNAL
            : flags & MR_TOPIC_COMPACT ? TOPIC_COMPACTED
                                       : TOPIC_PLAIN);
    }
    return check_added(processor, r);
}

int processor_add_topics(struct processor *processor, struct write_batch *writes)
{
    const struct task_settings *settings = &processor->settings;
    int32_t default_partitions = processor->owner->config.default_partitions;
    int r = 0;
    for (size_t i = 0; r == 0 && i < settings->input_count; i++)
        r = add_topic(processor, writes, settings->inputs[i], default_partitions, TOPIC_PLAIN);
    for (size_t i = 0; r == 0 && i < settings->store_count; i++)
        r = add_changelog(processor, writes, processor->targets[settings->output_count + i]);
    if (r == 0)
        r = add_topic(processor, writes, processor->targets[processor->target_count - 1],
            default_partitions, TOPIC_DEAD_LETTERS);
    return check_added(processor, r);
}
