/*
 * run.c - runs one processor of a driver: passes the records to the loops of its tasks, in the
 * order of their arrival.
 *
 * No real time passes. So all input partitions are active until the end of the input, as in the
 * broker before idle.ms is over, and a step is repeated at once after MR_RETRY.
 */
#include "processors/driver/run.h"

#include <errno.h>
#include <stdio.h>

#include "processors/plugin/module.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

enum {
    TARGET_SIZE_MAX = 1048588, /* the default of max.message.bytes */
    RETRIES_MAX = 10,          /* then MR_RETRY counts as a failure */
};

/* ---- tasks ----------------------------------------------------------------------------------- */

/* Return how many tasks read each partition of an input. Each has a log of its own for it. */
static uint32_t count_copies(const struct run_processor *processor, size_t input)
{
    return targets_read_whole(processor->settings, input) ? processor->task_count : 1;
}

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
        if (!global && !targets_read_whole(settings, i) && partitions[i] > most)
            most = partitions[i];
    }
    for (size_t i = 0; i < processor->target_count; i++) {
        struct run_topic *topic = processor->targets[i];
        if (topic && !topic->partitions && i < settings->output_count)
            topic->partitions = processor->declaration->outputs[i]->partitions;
        if (topic && !topic->partitions)
            topic->partitions = topic->internal ? most : driver->partitions;
    }
    int32_t tasks = module_task_count(processor->declaration, most);
    processor->task_count = (uint32_t)tasks;
    for (size_t i = 0; i < settings->input_count; i++) {
        processor->inputs[i].first_log = processor->log_count;
        processor->log_count += (size_t)partitions[i] * count_copies(processor, i);
    }
    if (targets_check_joined(settings, partitions, tasks, driver->reason, sizeof(driver->reason)))
        return -EINVAL;
    return targets_check_tables(
        settings, partitions, tasks, driver->reason, sizeof(driver->reason));
}

static void create_task(
    const struct run_processor *processor, struct task_loop *loop, int32_t index)
{
    task_loop_init(loop, processor->settings, index, (struct task_logger){ 0 });
    task_use_disk(loop->task, &(struct task_disk){ .tasks = processor->task_count });
    for (size_t i = 0; i < processor->target_count; i++) {
        const struct run_topic *topic = processor->targets[i];
        loop->request->targets[i] = (struct task_target){
            .partitions = topic ? topic->partitions : (int32_t)processor->task_count,
            .size_max = TARGET_SIZE_MAX,
        };
    }
}

static void create_tasks(struct run_processor *processor)
{
    struct task_checkpoint_input start = task_checkpoint_input_new(0);
    start.first_end = INT64_MAX; /* MR_IN_FIRST applies to all records */
    processor->loops = mem_zalloc(processor->task_count, sizeof(*processor->loops));
    processor->logs = mem_zalloc(processor->log_count, sizeof(*processor->logs));
    for (uint32_t i = 0; i < processor->task_count; i++)
        create_task(processor, &processor->loops[i], (int32_t)i);
    for (size_t i = 0; i < processor->settings->input_count; i++) {
        const struct run_input *input = &processor->inputs[i];
        const struct uuid topic = { { (uint8_t)(i + 1) } };
        bool global = processor->declaration->inputs[i]->role == MR_IN_GLOBAL;
        if (global && !processor->globals.task)
            create_task(processor, &processor->globals, TASK_GLOBAL);
        uint32_t partitions = (uint32_t)input->topic->partitions;
        for (uint32_t at = 0; at < partitions * count_copies(processor, i); at++) {
            struct run_log *log = &processor->logs[input->first_log + at];
            uint32_t p = at % partitions;
            uint32_t task = count_copies(processor, i) > 1 ? at / partitions : p;
            log->loop =
                global ? &processor->globals : &processor->loops[task % processor->task_count];
            log->slot = log->loop->request->input_count;
            (void)task_loop_add_input(log->loop, (uint16_t)i, (int32_t)p, topic, &start);
        }
    }
    for (uint32_t i = 0; i < processor->task_count; i++)
        task_use_global(processor->loops[i].task, processor->globals.task);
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

/* Add the records of the inputs that all tasks read to the logs of the further tasks. */
static void copy_records(struct run_processor *processor)
{
    struct driver_records *records = &processor->records;
    for (size_t i = 0, count = records->count; i < count; i++) {
        struct listed_record copy = records->records[i];
        for (uint32_t task = 1; task < count_copies(processor, copy.input); task++) {
            copy.log += (uint32_t)processor->inputs[copy.input].topic->partitions;
            mem_grow(records->records, &records->capacity, records->count + 1);
            records->records[records->count++] = copy;
        }
    }
}

/* Choose the offset of each record. A record keeps its given offset if that is above the previous
 * offset in its log. */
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

/* Run a job, and pass on the lines that the plugin has logged. */
static void run_job(struct driver *driver, struct task_loop *loop, enum task_job job)
{
    const struct task_result *result = loop->result;
    const char *name = driver->running_processor->declaration->name;
    char lost[64];
    driver->running = loop->task;
    task_run(loop->task, job);
    task_loop_end_job(loop);
    for (size_t i = 0; i < result->line_count; i++)
        driver->config.line(
            driver->config.context, name, result->lines[i].level, result->lines[i].text);
    if (!result->lines_lost)
        return;
    (void)snprintf(
        lost, sizeof(lost), "%llu more lines are dropped", (unsigned long long)result->lines_lost);
    driver->config.line(driver->config.context, name, MR_LOG_WARNING, lost);
}

/* Run steps of a task as long as its loop needs one. */
static int run_steps(struct driver *driver, struct run_processor *processor, struct task_loop *loop)
{
    for (int retries = 0; loop->step_needed;) {
        task_loop_begin_step(loop, driver->clock_ms);
        run_job(driver, loop, TASK_STEP);
        enum task_status status = task_loop_end_step(loop, 0);
        retries = status == TASK_RETRY ? retries + 1 : 0;
        if (status == TASK_FAILED || status == TASK_LOST || retries == RETRIES_MAX) {
            char times[32] = "";
            if (retries)
                (void)snprintf(times, sizeof(times), " (%d times)", retries);
            (void)snprintf(
                driver->reason, sizeof(driver->reason), "%s%s", loop->result->reason, times);
            driver->failed_tag = run_find_tag(processor, &loop->result->failed_at);
            return -ECANCELED;
        }
        if (status == TASK_SEALED && run_commit(driver, processor, loop->task)) {
            (void)snprintf(driver->reason, sizeof(driver->reason),
                "it has written a record that is too large");
            return -ECANCELED;
        }
    }
    return 0;
}

/* ---- the input ------------------------------------------------------------------------------- */

/* Pass the collected records of a log to its task. */
static void add_chunk(struct driver *driver, struct run_log *log)
{
    struct buffer *buffer = buffer_create(&driver->buffers, log->chunk.len);
    CHECK(buffer); /* the records are in memory already, so there is room for a few of them */
    memcpy(buffer->data, log->chunk.data, log->chunk.len);
    buffer->len = log->chunk.len;
    log->chunk.len = 0;
    task_loop_add_chunk(log->loop, log->slot, (struct task_chunk){ buffer, log->chunk_end });
}

/* Fire the plugin's wall-clock timers that are due at or before `until`. */
static int call_wall_timers(struct driver *driver, struct run_processor *processor, int64_t until)
{
    int r = 0;
    while (r == 0 && processor->declaration->timer) {
        struct task_loop *next = processor->loops;
        for (uint32_t i = 1; i < processor->task_count; i++) {
            if (processor->loops[i].result->next_wall_ms < next->result->next_wall_ms)
                next = &processor->loops[i];
        }
        if (next->result->next_wall_ms > until)
            break;
        driver->clock_ms = int64_max(driver->clock_ms, next->result->next_wall_ms);
        next->step_needed = true;
        r = run_steps(driver, processor, next);
    }
    return r;
}

/* Tell the tasks that no further record of their internal inputs has a time before `time`. */
static void set_internal_time(const struct run_processor *processor, int64_t time)
{
    for (size_t i = 0; i < processor->settings->input_count; i++) {
        const struct run_input *input = &processor->inputs[i];
        const struct run_log *logs = &processor->logs[input->first_log];
        for (int32_t p = 0; processor->settings->internal[i] && p < input->topic->partitions; p++)
            logs[p].loop->request->inputs[logs[p].slot].time = time;
    }
}

/* Process the records from index `from` up to index `to`. */
static int run_group(struct driver *driver, struct run_processor *processor, size_t from, size_t to)
{
    const struct listed_record *records = processor->records.records;
    set_internal_time(processor, records[from].time);
    driver->clock_ms = int64_max(driver->clock_ms, records[to - 1].time);
    for (size_t i = from; i < to; i++) {
        struct run_log *log = &processor->logs[records[i].log];
        out_bytes(&log->chunk, processor->records.bytes.data + records[i].at, records[i].len);
        log->chunk_end = records[i].offset + 1;
    }
    for (size_t i = from; i < to; i++) {
        struct run_log *log = &processor->logs[records[i].log];
        if (log->chunk.len)
            add_chunk(driver, log);
    }
    int r = run_steps(driver, processor, &processor->globals);
    for (size_t i = from; r == 0 && i < to; i++)
        r = run_steps(driver, processor, processor->logs[records[i].log].loop);
    return r;
}

/* Let the inputs that have reached the newest time determine the watermark, as the broker does when
 * the others have had no new records for idle.ms. */
static void follow_newest_inputs(struct task_loop *loop)
{
    int64_t newest = TASK_NO_TIME;
    for (size_t i = 0; i < loop->request->input_count; i++)
        newest = int64_max(newest, task_input_clock(loop->task, i).time);
    for (size_t i = 0; i < loop->request->input_count; i++)
        loop->request->inputs[i].active = task_input_clock(loop->task, i).time == newest;
}

/* Close the windows after the last record. If more records may come (config.live), close only the
 * windows whose end has passed. */
static int end_input(struct driver *driver, struct run_processor *processor, struct task_loop *loop)
{
    int r;
    if (driver->config.live && !processor->settings->idle_hold_ms)
        follow_newest_inputs(loop);
    loop->request->finish = !driver->config.live;
    do {
        loop->step_needed = true;
        r = run_steps(driver, processor, loop);
    } while (r == 0 && loop->request->finish && !loop->result->finished);
    return r;
}

/* Return the end of the group of records that begins at index `from`. A group has at least
 * commit_records records, if that many are left, and never splits a millisecond. */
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

int run_processor(struct driver *driver, struct run_processor *processor)
{
    struct driver_records *records = &processor->records;
    if (count_partitions(driver, processor))
        return -ECANCELED;
    create_tasks(processor);
    place_records(processor);
    copy_records(processor);
    records_order(records, processor->log_count, processor->settings->time_jump_max_ms,
        driver->config.now_ms + processor->settings->time_jump_max_ms);
    number_records(processor);
    driver->clock_ms = first_time(records);
    driver->running_processor = processor;
    int r = 0;
    for (size_t from = 0, to; r == 0 && from < records->count; from = to) {
        to = find_group_end(driver, records, from);
        r = call_wall_timers(driver, processor, records->records[from].time);
        if (r == 0)
            r = run_group(driver, processor, from, to);
    }
    for (uint32_t i = 0; r == 0 && i < processor->task_count; i++)
        r = end_input(driver, processor, &processor->loops[i]);
    for (uint32_t i = 0; i < processor->task_count; i++)
        run_job(driver, &processor->loops[i], TASK_END);
    processor->done = true;
    return r;
}

void run_processor_done(struct run_processor *processor)
{
    for (uint32_t i = 0; processor->loops && i < processor->task_count; i++)
        task_loop_done(&processor->loops[i]);
    task_loop_done(&processor->globals);
    for (size_t i = 0; processor->logs && i < processor->log_count; i++)
        out_done(&processor->logs[i].chunk);
    records_done(&processor->records);
    mem_free(processor->loops);
    mem_free(processor->logs);
    mem_free(processor->targets);
    mem_free(processor->inputs);
}
