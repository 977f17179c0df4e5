/* topics.c - the topics that the processors of a driver write: passes the records on. */
#include <errno.h>

#include "processors/driver/run.h"
#include "processors/task/record_clock.h"
#include "protocol/base/mem.h"

int run_find_input(const struct run_processor *processor, const char *topic)
{
    const struct task_settings *settings = &processor->settings;
    for (size_t i = 0; i < settings->input_count; i++) {
        if (strcmp(settings->inputs[i], topic) == 0)
            return (int)i;
    }
    for (size_t i = 0; i < settings->input_count; i++) {
        if (strcmp(processor->declaration->inputs[i]->topic, topic) == 0)
            return (int)i;
    }
    return -1;
}

/* ---- topics ---------------------------------------------------------------------------------- */

struct run_topic *run_open_topic(struct driver *driver, const char *name, int32_t partitions)
{
    for (size_t i = 0; i < driver->topic_count; i++) {
        if (strcmp(driver->topics[i]->name, name) == 0)
            return driver->topics[i];
    }
    struct run_topic *topic = mem_zalloc(1, sizeof(*topic));
    topic->name = mem_strdup(name);
    topic->partitions = partitions ? partitions : driver->partitions;
    topic->ends = mem_zalloc((size_t)topic->partitions, sizeof(*topic->ends));
    mem_grow(driver->topics, &driver->topic_capacity, driver->topic_count + 1);
    driver->topics[driver->topic_count++] = topic;
    return topic;
}

/* Find the inputs that read the topic of a target. */
static void find_readers(
    struct driver *driver, const struct run_processor *writer, struct run_target *target)
{
    for (size_t i = 0; i < driver->processor_count; i++) {
        struct run_processor *reader = &driver->processors[i];
        int found = reader == writer ? -1 : run_find_input(reader, target->topic->name);
        if (found < 0)
            continue;
        mem_grow(target->readers, &target->reader_capacity, target->reader_count + 1);
        target->readers[target->reader_count++] = (struct run_reader){ reader, (uint16_t)found };
        reader->inputs[found].partitions = target->topic->partitions;
    }
}

void run_open_targets(struct driver *driver, struct run_processor *processor)
{
    const struct task_settings *settings = &processor->settings;
    processor->targets = mem_zalloc(settings->output_count + 1, sizeof(*processor->targets));
    for (size_t i = 0; i < settings->output_count; i++) {
        const mr_out_decl *output = processor->declaration->outputs[i];
        struct run_target *target = &processor->targets[i];
        target->topic = run_open_topic(driver, settings->outputs[i], output->partitions);
        find_readers(driver, processor, target);
    }
    char *name = mem_printf("%s.dead", processor->declaration->name);
    processor->targets[settings->output_count].topic = run_open_topic(driver, name, 0);
    mem_free(name);
}

void driver_each_topic(const struct driver *driver,
    void (*each)(void *context, const char *topic, bool input), void *context)
{
    for (size_t i = 0; i < driver->processor_count; i++) {
        const struct task_settings *settings = &driver->processors[i].settings;
        for (size_t j = 0; j < settings->input_count; j++) {
            if (!settings->internal[j] && !run_is_written(driver, settings->inputs[j]))
                each(context, settings->inputs[j], true);
        }
        for (size_t j = 0; j < settings->output_count; j++) {
            if (!(settings->processor->outputs[j]->flags & MR_TOPIC_INTERNAL))
                each(context, settings->outputs[j], false);
        }
    }
}

void driver_set_partitions(struct driver *driver, const char *topic, int32_t partitions)
{
    for (size_t i = 0; i < driver->processor_count; i++) {
        int input = run_find_input(&driver->processors[i], topic);
        if (input >= 0)
            driver->processors[i].inputs[input].partitions = partitions;
    }
    if (run_is_written(driver, topic))
        (void)run_open_topic(driver, topic, partitions);
}

/* ---- output ---------------------------------------------------------------------------------- */

/* Pass a record to the processors that read its topic, and to the caller. */
static int deliver(struct driver *driver, struct run_processor *processor,
    const struct sealed_batch *batch, struct record_view *record)
{
    size_t outputs = processor->settings.output_count;
    bool dead = batch->target >= outputs;
    struct run_target *target = &processor->targets[dead ? outputs : batch->target];
    bool internal =
        !dead && processor->declaration->outputs[batch->target]->flags & MR_TOPIC_INTERNAL;
    struct record_view plain = *record;
    int64_t clock = internal ? record_clock_take(&plain) : TASK_NO_TIME;
    int64_t offset = target->topic->ends[batch->partition]++;
    for (size_t i = 0; i < target->reader_count; i++) {
        struct run_reader *reader = &target->readers[i];
        struct listed_record *added = records_add(&reader->processor->records, record);
        if (!added)
            return -E2BIG;
        added->offset = internal ? -1 : offset;
        added->partition = batch->partition;
        added->input = reader->input;
        added->tag = DRIVER_NO_TAG;
        added->timed = internal;
        added->time = clock;
    }
    const struct driver_output output = { target->topic->name, batch->partition, offset, &plain };
    if (!internal || !target->reader_count)
        driver->config.record(driver->config.context, &output);
    return 0;
}

/* Deliver the records of a sealed write batch in the order in which they were written, which is the
 * order of the undo log. */
int run_commit(struct driver *driver, struct run_processor *processor, const struct task *task)
{
    size_t changelogs = processor->settings.output_count, dead = task->target_count - 1;
    mem_grow(driver->readers, &driver->reader_capacity, task->batch_count);
    for (size_t i = 0; i < task->batch_count; i++) {
        const struct sealed_batch *sealed = &task->batches[i];
        struct batch_view batch;
        CHECK(
            batch_parse(bytes_of(task->sealed.data + sealed->at, sealed->len), &batch) == BATCH_OK);
        record_reader_init(&driver->readers[i], &batch, batch.records);
        if (sealed->target >= changelogs && sealed->target < dead)
            task->stores[sealed->target - changelogs].log_next += sealed->count;
    }
    for (size_t i = 0; i < task->undo_log.count; i++) {
        size_t index;
        struct record_view record;
        if (!outputs_find_batch(&task->undo_log.entries[i], &index))
            continue;
        const struct sealed_batch *sealed = &task->batches[index];
        if (sealed->target >= changelogs && sealed->target < dead)
            continue;
        CHECK(record_next(&driver->readers[index], &record));
        int r = deliver(driver, processor, sealed, &record);
        if (r)
            return r;
    }
    return 0;
}
