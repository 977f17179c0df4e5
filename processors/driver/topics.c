/* topics.c - the topics of a driver, which pass records from one processor to the next. */
#include <errno.h>

#include "processors/driver/run.h"
#include "processors/task/record_clock.h"
#include "protocol/base/mem.h"

static struct run_topic *open_topic(struct driver *driver, const char *name)
{
    for (size_t i = 0; i < driver->topic_count; i++) {
        if (strcmp(driver->topics[i]->name, name) == 0)
            return driver->topics[i];
    }
    struct run_topic *topic = mem_zalloc(1, sizeof(*topic));
    topic->name = name;
    mem_grow(driver->topics, &driver->topic_capacity, driver->topic_count + 1);
    driver->topics[driver->topic_count++] = topic;
    return topic;
}

void run_add_topics(
    struct driver *driver, struct run_processor *processor, const struct selected_processor *from)
{
    const struct task_settings *settings = &from->settings;
    processor->inputs = mem_zalloc(settings->input_count, sizeof(*processor->inputs));
    for (size_t i = 0; i < settings->input_count; i++) {
        struct run_topic *topic = open_topic(driver, settings->inputs[i]);
        processor->inputs[i].topic = topic;
        topic->internal |= settings->internal[i];
        mem_grow(topic->readers, &topic->reader_capacity, topic->reader_count + 1);
        topic->readers[topic->reader_count++] = (struct run_reader){ processor, (uint16_t)i };
    }
    size_t dead = from->target_count - 1;
    processor->target_count = from->target_count;
    processor->targets = mem_zalloc(from->target_count, sizeof(struct run_topic *));
    for (size_t i = 0; i < settings->output_count; i++) {
        processor->targets[i] = open_topic(driver, from->targets[i]);
        processor->targets[i]->written = true;
    }
    processor->targets[dead] = open_topic(driver, from->targets[dead]);
}

void run_topics_done(struct driver *driver)
{
    for (size_t i = 0; i < driver->topic_count; i++) {
        mem_free(driver->topics[i]->readers);
        mem_free(driver->topics[i]->ends);
        mem_free(driver->topics[i]);
    }
    mem_free(driver->topics);
    mem_free(driver->readers);
}

const char *driver_topic(const struct driver *driver, bool input, size_t index)
{
    for (size_t i = 0; i < driver->topic_count; i++) {
        const struct run_topic *topic = driver->topics[i];
        bool fits =
            input ? topic->reader_count && !topic->written : topic->written && !topic->internal;
        if (fits && index-- == 0)
            return topic->name;
    }
    return NULL;
}

void driver_set_partitions(struct driver *driver, const char *topic, int32_t partitions)
{
    open_topic(driver, topic)->partitions = partitions;
}

/* ---- output ---------------------------------------------------------------------------------- */

/* Pass a record to the processors that read its topic, and to the caller. */
static int deliver(struct driver *driver, struct run_processor *processor,
    const struct sealed_batch *batch, struct record_view *record)
{
    struct run_topic *topic = processor->targets[batch->target];
    bool dead = batch->target + 1 == processor->target_count;
    bool internal = !dead && settings_output_is_internal(processor->settings, batch->target);
    struct record_view plain = *record;
    int64_t clock = internal ? record_clock_take(&plain) : TASK_NO_TIME;
    if (!topic->ends)
        topic->ends = mem_zalloc((size_t)topic->partitions, sizeof(*topic->ends));
    int64_t offset = topic->ends[batch->partition]++;
    for (size_t i = 0; !dead && i < topic->reader_count; i++) {
        const struct run_reader *reader = &topic->readers[i];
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
    const struct driver_output output = { topic->name, batch->partition, offset, dead, &plain };
    if (!topic->internal)
        driver->config.record(driver->config.context, &output);
    return 0;
}

int run_commit(struct driver *driver, struct run_processor *processor, struct task *task)
{
    const struct task_result *result = task_result(task);
    size_t changelogs = processor->settings->output_count, dead = task_target_dead_letters(task);
    mem_grow(driver->readers, &driver->reader_capacity, result->batch_count);
    for (size_t i = 0; i < result->batch_count; i++) {
        const struct sealed_batch *sealed = &result->batches[i];
        struct batch_view batch;
        CHECK(batch_parse(bytes_of(result->sealed.data + sealed->at, sealed->len), &batch) ==
              BATCH_OK);
        record_reader_init(&driver->readers[i], &batch, batch.records);
        if (sealed->target >= changelogs && sealed->target < dead)
            task_request(task)->log_next[sealed->target - changelogs] += sealed->count;
    }
    for (size_t cursor = 0, index; task_next_written(task, &cursor, &index);) {
        struct record_view record;
        const struct sealed_batch *sealed = &result->batches[index];
        if (sealed->target >= changelogs && sealed->target < dead)
            continue;
        CHECK(record_next(&driver->readers[index], &record));
        int r = deliver(driver, processor, sealed, &record);
        if (r)
            return r;
    }
    return 0;
}
