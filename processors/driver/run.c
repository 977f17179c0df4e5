/*
 * run.c - runs one processor of a driver: gives its tasks the records in the order of their
 * arrival.
 *
 * All input partitions count as active until the end of the input, as in the broker while it
 * processes stored records.
 */
#include "processors/driver/run.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/plugin/module.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"

enum {
    TARGET_SIZE_MAX = 1048588, /* the default of max.message.bytes */
    RETRIES_MAX = 10,          /* then MR_RETRY counts as a failure */
};

/* ---- tasks ----------------------------------------------------------------------------------- */

/* Choose the unknown numbers of partitions of the topics as a broker does, and count the
 * tasks and the logs. Returns 0, or -EINVAL with a message in driver.reason. */
static int count_partitions(struct driver *driver, struct run_processor *processor)
{
    const struct task_settings *settings = processor->settings;
    int32_t partitions[MODULE_TOPICS_MAX], most = 1;
    for (size_t i = 0; i < settings->input_count; i++) {
        struct run_topic *topic = processor->inputs[i].topic;
        bool global = processor->declaration->inputs[i]->role == MR_IN_GLOBAL;
        if (!topic->partitions)
            topic->partitions = driver->partitions;
        partitions[i] = topic->partitions;
        processor->inputs[i].first_log = processor->log_count;
        processor->log_count += (size_t)partitions[i];
        processor->has_globals |= global;
        most = !global && partitions[i] > most ? partitions[i] : most;
    }
    for (size_t i = 0; i < processor->target_count; i++) {
        struct run_topic *topic = processor->targets[i];
        if (topic && !topic->partitions && i < settings->output_count)
            topic->partitions = processor->declaration->outputs[i]->partitions;
        if (topic && !topic->partitions)
            topic->partitions = topic->internal ? most : driver->partitions;
    }
    int32_t tasks = processor->declaration->flags & MR_P_ONE_TASK ? 1 : most;
    processor->task_count = (uint32_t)tasks;
    return targets_check_joined(
        settings, partitions, tasks, driver->reason, sizeof(driver->reason));
}

static void create_tasks(struct run_processor *processor)
{
    bool one_task = processor->declaration->flags & MR_P_ONE_TASK;
    processor->tasks = mem_zalloc(processor->task_count + 1, sizeof(*processor->tasks));
    processor->logs = mem_zalloc(processor->log_count, sizeof(*processor->logs));
    for (uint32_t i = 0; i < processor->task_count; i++)
        processor->tasks[i].task = task_create(processor->settings, (int32_t)i);
    if (processor->has_globals)
        processor->tasks[processor->task_count].task =
            task_create(processor->settings, TASK_GLOBAL);
    for (uint32_t i = 0; i < processor->task_count; i++)
        task_use_global(processor->tasks[i].task, processor->tasks[processor->task_count].task);
    for (size_t i = 0; i < processor->settings->input_count; i++) {
        const struct run_input *input = &processor->inputs[i];
        for (int32_t partition = 0; partition < input->topic->partitions; partition++) {
            struct run_log *log = &processor->logs[input->first_log + (size_t)partition];
            struct task_checkpoint_input start = task_checkpoint_input_new(0);
            start.first_end = INT64_MAX; /* MR_IN_FIRST applies to all records */
            const struct uuid topic = { { (uint8_t)(i + 1) } };
            log->task = one_task ? 0 : (uint32_t)partition;
            if (processor->declaration->inputs[i]->role == MR_IN_GLOBAL)
                log->task = processor->task_count;
            struct task *task = processor->tasks[log->task].task;
            log->slot = task_request(task)->input_count;
            task_add_input(task, (uint16_t)i, partition, topic, &start);
        }
    }
}

/* Set the partition counts of the targets of each task. */
static void set_target_sizes(const struct run_processor *processor)
{
    for (uint32_t i = 0; i < processor->task_count + processor->has_globals; i++) {
        struct task_request *request = task_request(processor->tasks[i].task);
        for (size_t j = 0; j < request->target_count; j++) {
            const struct run_topic *topic = processor->targets[j];
            request->targets[j] = (struct task_target){
                .partitions = topic ? topic->partitions : (int32_t)processor->task_count,
                .size_max = TARGET_SIZE_MAX,
            };
        }
    }
}

/* Choose the partition of each record. */
static void place_records(struct run_processor *processor)
{
    for (size_t i = 0; i < processor->records.count; i++) {
        struct listed_record *record = &processor->records.records[i];
        struct run_input *input = &processor->inputs[record->input];
        uint32_t count = (uint32_t)input->topic->partitions;
        if (record->partition < 0 && record->keyed)
            record->partition = (int32_t)(record->hash % count);
        else if (record->partition < 0)
            record->partition = (int32_t)(input->unkeyed++ % count);
        record->partition %= input->topic->partitions;
        record->log = (uint32_t)(input->first_log + (size_t)record->partition);
        const mr_in_decl *declared = processor->declaration->inputs[record->input];
        record->first = declared->flags & MR_IN_FIRST || declared->role == MR_IN_GLOBAL;
    }
}

/* Choose the offset of each record. They keep those that they have, as far as these rise. */
static void number_records(struct run_processor *processor)
{
    for (size_t i = 0; i < processor->records.count; i++) {
        struct listed_record *record = &processor->records.records[i];
        struct run_log *log = &processor->logs[record->log];
        if (record->offset < log->next_offset)
            record->offset = log->next_offset;
        log->next_offset = record->offset + 1;
        batch_set_base_offset(processor->records.bytes.data + record->at, record->offset);
    }
}

/* ---- steps ----------------------------------------------------------------------------------- */

static void report_lines(
    const struct driver *driver, const struct run_processor *processor, const struct task *task)
{
    const struct task_result *result = task_result(task);
    char lost[64];
    const char *name = processor->declaration->name;
    for (size_t i = 0; i < result->line_count; i++)
        driver->config.line(
            driver->config.context, name, result->lines[i].level, result->lines[i].text);
    if (!result->lines_lost)
        return;
    (void)snprintf(
        lost, sizeof(lost), "%llu more lines are dropped", (unsigned long long)result->lines_lost);
    driver->config.line(driver->config.context, name, MR_LOG_WARNING, lost);
}

PRINTF_LIKE(4, 5)
static int run_failed(struct driver *driver, const struct run_processor *processor,
    struct driver_failure *ret, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(driver->reason, sizeof(driver->reason), format, args);
    va_end(args);
    *ret = (struct driver_failure){ processor->declaration->name, driver->reason, DRIVER_NO_TAG };
    return -ECANCELED;
}

uint64_t run_find_tag(const struct run_processor *processor, const struct task_place *place)
{
    for (size_t i = 0; place->offset >= 0 && i < processor->records.count; i++) {
        const struct listed_record *record = &processor->records.records[i];
        if (record->offset == place->offset && record->partition == place->partition &&
            record->input == place->input)
            return record->tag;
    }
    return DRIVER_NO_TAG;
}

/* Let the plugin destroy its instances. */
static void end_tasks(const struct driver *driver, const struct run_processor *processor)
{
    for (uint32_t i = 0; i < processor->task_count; i++) {
        task_run(processor->tasks[i].task, TASK_END);
        report_lines(driver, processor, processor->tasks[i].task);
    }
}

/* Run steps of a task until it has processed everything that it has got. */
static int run_task(struct driver *driver, struct run_processor *processor, struct task *task,
    struct driver_failure *ret)
{
    const struct task_result *result = task_result(task);
    int retries = 0, r = 0;
    do {
        task_request(task)->now_ms = driver->clock_ms;
        driver->running_processor = processor;
        driver->running = task;
        task_run(task, TASK_STEP);
        task_release_chunks(task);
        report_lines(driver, processor, task);
        if (result->status == TASK_SEALED && run_commit(driver, processor, task))
            return run_failed(driver, processor, ret, "it has written a record that is too large");
        retries = result->status == TASK_RETRY ? retries + 1 : 0;
        if (retries == RETRIES_MAX)
            r = run_failed(driver, processor, ret, "%s (%d times)", result->reason, retries);
        else if (result->status == TASK_FAILED)
            r = run_failed(driver, processor, ret, "%s", result->reason);
    } while (r == 0 && (result->more || retries));
    if (r)
        ret->tag = run_find_tag(processor, &result->failed_at);
    return r;
}

/* ---- the input ------------------------------------------------------------------------------- */

/* Pass the collected records of a log to its task. */
static void give_chunk(struct driver *driver, struct run_log *log, struct run_task *task)
{
    struct buffer *buffer = buffer_create(&driver->buffers, log->chunk.len);
    CHECK(buffer); /* the records are in memory already, so there is room for a few of them */
    memcpy(buffer->data, log->chunk.data, log->chunk.len);
    buffer->len = log->chunk.len;
    log->chunk.len = 0;
    task_add_chunk(task->task, log->slot, (struct task_chunk){ buffer, log->chunk_end });
    task->has_input = true;
}

/* Call the timers of the wall clock that are due until this time. */
static int call_wall_timers(struct driver *driver, struct run_processor *processor, int64_t until,
    struct driver_failure *ret)
{
    while (processor->declaration->timer) {
        struct task *next = processor->tasks[0].task;
        for (uint32_t i = 1; i < processor->task_count; i++) {
            if (task_result(processor->tasks[i].task)->next_wall_ms <
                task_result(next)->next_wall_ms)
                next = processor->tasks[i].task;
        }
        if (task_result(next)->next_wall_ms > until)
            return 0;
        if (task_result(next)->next_wall_ms > driver->clock_ms)
            driver->clock_ms = task_result(next)->next_wall_ms;
        int r = run_task(driver, processor, next, ret);
        if (r)
            return r;
    }
    return 0;
}

/* Let a task process the records that it has got, if it has any. */
static int run_input(struct driver *driver, struct run_processor *processor, struct run_task *task,
    struct driver_failure *ret)
{
    bool needed = task->has_input;
    task->has_input = false;
    return needed ? run_task(driver, processor, task->task, ret) : 0;
}

/* Set the time of the internal topics: no later record belongs to a time before it. */
static void set_internal_time(const struct run_processor *processor, int64_t time)
{
    for (size_t i = 0; i < processor->settings->input_count; i++) {
        const struct run_input *input = &processor->inputs[i];
        for (size_t j = 0; processor->settings->internal[i] && j < (size_t)input->topic->partitions;
             j++) {
            const struct run_log *log = &processor->logs[input->first_log + j];
            task_request(processor->tasks[log->task].task)->inputs[log->slot].time = time;
        }
    }
}

/* Process the records from index `from` up to index `to`. */
static int run_group(struct driver *driver, struct run_processor *processor, size_t from, size_t to,
    struct driver_failure *ret)
{
    const struct listed_record *records = processor->records.records;
    set_internal_time(processor, records[from].time);
    if (records[to - 1].time > driver->clock_ms)
        driver->clock_ms = records[to - 1].time;
    for (size_t i = from; i < to; i++) {
        struct run_log *log = &processor->logs[records[i].log];
        out_bytes(&log->chunk, processor->records.bytes.data + records[i].at, records[i].len);
        log->chunk_end = records[i].offset + 1;
    }
    for (size_t i = from; i < to; i++) {
        struct run_log *log = &processor->logs[records[i].log];
        if (log->chunk.len)
            give_chunk(driver, log, &processor->tasks[log->task]);
    }
    int r = run_input(driver, processor, &processor->tasks[processor->task_count], ret);
    for (size_t i = from; r == 0 && i < to; i++) {
        uint32_t task = processor->logs[records[i].log].task;
        r = run_input(driver, processor, &processor->tasks[task], ret);
    }
    return r;
}

/* Close all windows, and call the event timers and `end`. */
static int finish_tasks(
    struct driver *driver, struct run_processor *processor, struct driver_failure *ret)
{
    int r = 0;
    for (uint32_t i = 0; i < processor->task_count; i++) {
        struct task *task = processor->tasks[i].task;
        task_request(task)->finish = true;
        while (r == 0 && !task_result(task)->finished)
            r = run_task(driver, processor, task, ret);
    }
    return r;
}

/* Let the inputs that have reached the newest time determine the watermark, as the broker does when
 * the others have had no new records for idle.ms. */
static int close_passed_windows(
    struct driver *driver, struct run_processor *processor, struct driver_failure *ret)
{
    int r = 0;
    for (uint32_t i = 0; r == 0 && i < processor->task_count; i++) {
        struct task *task = processor->tasks[i].task;
        int64_t newest = TASK_NO_TIME;
        for (size_t j = 0; j < task_request(task)->input_count; j++) {
            if (task_input_clock(task, j).time > newest)
                newest = task_input_clock(task, j).time;
        }
        for (size_t j = 0; j < task_request(task)->input_count; j++)
            task_request(task)->inputs[j].active = task_input_clock(task, j).time == newest;
        r = run_task(driver, processor, task, ret);
    }
    return r;
}

/* Return the end of the group of records that begins at index `from`: the records of a millisecond,
 * and more until there are commit_records. */
static size_t find_group_end(
    const struct driver *driver, const struct driver_records *records, size_t from)
{
    size_t to = from + 1;
    while (to < records->count && (to - from < driver->config.commit_records ||
                                      records->records[to].time == records->records[to - 1].time))
        to++;
    return to;
}

/* Return the time at which the first record with a timestamp arrives. */
static int64_t first_time(const struct driver_records *records)
{
    for (size_t i = 0; i < records->count; i++) {
        if (records->records[i].time != TASK_NO_TIME)
            return records->records[i].time;
    }
    return 0;
}

int run_processor(
    struct driver *driver, struct run_processor *processor, struct driver_failure *ret)
{
    struct driver_records *records = &processor->records;
    int r = count_partitions(driver, processor);
    create_tasks(processor);
    if (r) {
        *ret =
            (struct driver_failure){ processor->declaration->name, driver->reason, DRIVER_NO_TAG };
        return -ECANCELED;
    }
    set_target_sizes(processor);
    place_records(processor);
    records_order(records, processor->log_count, processor->settings->time_jump_max_ms,
        driver->config.now_ms + processor->settings->time_jump_max_ms);
    number_records(processor);
    driver->clock_ms = first_time(records);
    for (size_t from = 0, to; r == 0 && from < records->count; from = to) {
        to = find_group_end(driver, records, from);
        r = call_wall_timers(driver, processor, records->records[from].time, ret);
        if (r == 0)
            r = run_group(driver, processor, from, to, ret);
    }
    if (r == 0)
        r = driver->config.live ? close_passed_windows(driver, processor, ret)
                                : finish_tasks(driver, processor, ret);
    end_tasks(driver, processor);
    processor->done = true;
    return r;
}

void run_processor_done(struct run_processor *processor)
{
    for (uint32_t i = 0; processor->tasks && i <= processor->task_count; i++)
        task_destroy(processor->tasks[i].task);
    for (size_t i = 0; i < processor->log_count; i++)
        out_done(&processor->logs[i].chunk);
    records_done(&processor->records);
    mem_free(processor->tasks);
    mem_free(processor->logs);
    mem_free(processor->targets);
    mem_free(processor->inputs);
}
