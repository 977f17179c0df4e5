/*
 * task_world.h - runs a task without a storage. The input partitions, outputs, changelogs and the
 * checkpoint are in memory. To simulate a crash, the task is destroyed and created again from the
 * committed data.
 *
 * world_run does the work of the event loop: it passes some batches of each partition to the task
 * (the seed determines how many), runs a step, and commits the write batch. If `crashes` is set, it
 * sometimes destroys the task before or after the commit.
 */
#ifndef TESTS_UNIT_PROCESSORS_TASK_TASK_WORLD_H
#define TESTS_UNIT_PROCESSORS_TASK_TASK_WORLD_H

#include <stdio.h>

#include "processors/isolation/worker_process.h"
#include "processors/task/task_internal.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { WORLD_PARTITIONS = 4, WORLD_LOGS = 32, WORLD_BATCHES_MAX = 8192 };

/* The batches of one partition. */
struct world_log {
    struct out bytes;
    size_t at[WORLD_BATCHES_MAX + 1]; /* position of each batch in `bytes` */
    int64_t base[WORLD_BATCHES_MAX + 1];
    size_t count;
    int64_t end_offset;
};

struct world {
    struct task_settings settings;
    struct task *task;
    struct worker_process *process; /* runs the task's jobs; NULL: they run in this process */
    struct world_log inputs[WORLD_PARTITIONS];
    size_t fed[WORLD_PARTITIONS];            /* number of batches that the task has received */
    struct world_log targets[WORLD_LOGS][2]; /* output of the task, by target and partition */
    int32_t target_partitions;
    struct out checkpoint; /* from the last committed write batch; empty: there is none */
    struct buffer_pool buffers;
    struct random random;
    bool crashes;
    /* The records of a partition count as stored only when the task gets them, as if they had just
     * been produced. Each step gets those of some partitions. */
    bool live;
    uint32_t codecs; /* 1: each input batch has a random codec; 0: none is compressed */
    const struct task_skip *skips; /* records that the plugin does not get */
    size_t skip_count;
    size_t write_batches, crashed, retries;
    uint64_t steps;
};

/* Return the number of input partitions of the task: WORLD_PARTITIONS if the processor has one
 * input, otherwise one partition of each input. */
static inline int world_partitions(const struct world *world)
{
    return world->settings.input_count > 1 ? (int)world->settings.input_count : WORLD_PARTITIONS;
}

static inline void world_log_add(struct world_log *log, const void *batch, size_t len)
{
    struct batch_view view;
    cr_assert(log->count < WORLD_BATCHES_MAX);
    log->at[log->count] = log->bytes.len;
    log->base[log->count++] = log->end_offset;
    uint8_t *to = out_add(&log->bytes, len);
    memcpy(to, batch, len);
    batch_set_base_offset(to, log->end_offset);
    cr_assert_eq(batch_parse(bytes_of(to, len), &view), BATCH_OK);
    cr_assert_eq(batch_check(&view), BATCH_OK);
    log->end_offset = batch_last_offset(&view) + 1;
    log->at[log->count] = log->bytes.len;
    log->base[log->count] = log->end_offset;
}

/* world_produce appends records to an input partition as one batch. */
struct world_record {
    int64_t ts;
    const char *key, *value;
};
static inline void world_produce(
    struct world *world, int partition, const struct world_record *records, size_t count)
{
    struct batch_builder builder = { 0 };
    struct compressor compressor;
    struct out batch = { 0 }, headers = { 0 };
    enum codec codec =
        world->codecs ? (enum codec)random_below(&world->random, CODEC_COUNT) : CODEC_NONE;
    struct batch_options options = batch_options_plain(codec);
    compressor_init(&compressor);
    batch_builder_begin(&builder, &options);
    record_header_add(&headers, bytes_text("h"), bytes_text("1"));
    for (size_t i = 0; i < count; i++) {
        struct record_view record = {
            .timestamp = records[i].ts,
            .key = records[i].key ? bytes_text(records[i].key) : (struct bytes){ NULL, 0 },
            .value = records[i].value ? bytes_text(records[i].value) : (struct bytes){ NULL, 0 },
            .headers = bytes_of(headers.data, headers.len),
            .header_count = 1,
        };
        cr_assert_eq(batch_builder_append(&builder, &record), 0);
    }
    cr_assert_eq(batch_builder_finish(&builder, &compressor, &batch), 0);
    world_log_add(&world->inputs[partition], batch.data, batch.len);
    out_done(&batch);
    out_done(&headers);
    batch_builder_done(&builder);
    compressor_done(&compressor);
}

static inline struct uuid world_uuid(uint8_t number)
{
    return (struct uuid){ { number, 1 } };
}

static inline void world_give(struct world *world, struct input_reader *reader,
    const struct world_log *log, size_t from, size_t to)
{
    size_t len = log->at[to] - log->at[from];
    /* A worker process gets some chunks in shared memory, and others through the socket. */
    bool shared = world->process && from % 2;
    struct buffer *buffer =
        buffer_create(shared ? worker_process_buffers(world->process) : &world->buffers, len);
    memcpy(buffer->data, log->bytes.data + log->at[from], len);
    buffer->len = len;
    input_reader_add_chunk(reader, buffer, log->base[to], (struct aborted_batches){ 0 });
}

static inline void world_run_job(struct world *world, enum task_job job)
{
    if (world->process)
        worker_process_run(world->process, world->task, job);
    else
        task_run(world->task, job);
}

static inline void world_restore(struct world *world)
{
    struct task *task = world->task;
    for (size_t i = 0; i < world->settings.store_count; i++) {
        struct input_reader *reader = &task->stores[i].changelog_reader;
        const struct world_log *log = &world->targets[task_target_changelog(task, i)][0];
        for (size_t j = 0; j < log->count; j++) {
            if (log->base[j + 1] > reader->position)
                world_give(world, reader, log, j, j + 1);
        }
    }
    world_run_job(world, TASK_RESTORE);
    cr_assert_eq(task->result.status, TASK_IDLE, "%s", task->result.reason);
    task_release_chunks(task);
}

/* Create a task from the committed data. */
static inline void world_start(struct world *world)
{
    struct task_checkpoint checkpoint = { 0 };
    if (world->checkpoint.len)
        cr_assert_eq(task_checkpoint_read(
                         bytes_of(world->checkpoint.data, world->checkpoint.len), &checkpoint),
            0);
    struct task *task = world->task = task_create(&world->settings, 0);
    for (int i = 0; i < world_partitions(world); i++) {
        struct task_checkpoint_input fresh = task_checkpoint_input_new(0);
        bool apart = world->settings.input_count > 1;
        fresh.first_end = world->inputs[i].end_offset;
        task_add_input(task, apart ? (uint16_t)i : 0, apart ? 0 : i, world_uuid(1),
            checkpoint.input_count ? &checkpoint.inputs[i] : &fresh);
        if (!checkpoint.input_count)
            continue;
        size_t batch = 0;
        while (world->inputs[i].base[batch + 1] <= checkpoint.inputs[i].position &&
               batch < world->inputs[i].count)
            batch++;
        world->fed[i] = batch;
    }
    task->request.write_batch_bytes_max = 4 << 20; /* so that tests reach the limit quickly */
    for (size_t i = 0; i < task->request.target_count; i++) {
        task->request.targets[i].partitions = world->target_partitions;
        task->request.targets[i].size_max = 1 << 20;
    }
    if (checkpoint.input_count) {
        cr_assert_eq(task_apply_checkpoint(task, &checkpoint), 0, "%s", task->result.reason);
        world_restore(world);
    } else {
        memset(world->fed, 0, sizeof(world->fed));
    }
    task_checkpoint_done(&checkpoint);
}

static inline void world_begin(struct world *world, const mr_processor *processor,
    const struct setting *given, size_t given_count, uint64_t seed)
{
    char error[512];
    memset(world, 0, sizeof(*world)); /* too large for a compound literal on the stack */
    world->random = random_seeded(seed);
    world->target_partitions = 2;
    buffer_pool_init(&world->buffers, 1 << 20);
    cr_assert_eq(
        settings_init(&world->settings, processor, given, given_count, error, sizeof(error)), 0,
        "%s", error);
}

static inline void world_kill(struct world *world)
{
    if (world->task)
        world_run_job(world, TASK_END);
    task_destroy(world->task);
    world->task = NULL;
}

static inline void world_end(struct world *world)
{
    world_kill(world);
    settings_done(&world->settings);
    for (int i = 0; i < WORLD_PARTITIONS; i++)
        out_done(&world->inputs[i].bytes);
    for (int i = 0; i < WORLD_LOGS; i++) {
        out_done(&world->targets[i][0].bytes);
        out_done(&world->targets[i][1].bytes);
    }
    out_done(&world->checkpoint);
    buffer_pool_done(&world->buffers);
}

static inline void world_commit(struct world *world)
{
    struct task *task = world->task;
    for (size_t i = 0; i < task->result.batch_count; i++) {
        const struct sealed_batch *batch = &task->result.batches[i];
        world_log_add(&world->targets[batch->target][batch->partition],
            task->result.sealed.data + batch->at, batch->len);
    }
    world->checkpoint.len = 0;
    out_bytes(&world->checkpoint, task->result.checkpoint.data, task->result.checkpoint.len);
    world->write_batches++;
}

/* Pass up to `most` batches of each partition to the task and run one step. Returns the status. All
 * partitions that have ever had records are active, unless the test changes this. */
static inline enum task_status world_step(struct world *world, size_t most)
{
    struct task *task = world->task;
    for (int i = 0; i < world_partitions(world); i++) {
        size_t left = world->inputs[i].count - world->fed[i];
        size_t give = most > left ? left : most;
        if (world->live && random_chance(&world->random, 2, 3))
            give = 0;
        if (give) {
            world_give(world, &task->inputs[i].reader, &world->inputs[i], world->fed[i],
                world->fed[i] + give);
            task->request.inputs[i].active = true;
        }
        world->fed[i] += give;
        task->request.inputs[i].stored = !world->live && world->fed[i] < world->inputs[i].count;
    }
    for (size_t i = 0; i < world->settings.store_count; i++)
        task->request.log_next[i] = world->targets[task_target_changelog(task, i)][0].end_offset;
    task->request.now_ms = 1000;
    task->request.skips = world->skips;
    task->request.skip_count = world->skip_count;
    world_run_job(world, TASK_STEP);
    world->steps++;
    task_release_chunks(task);
    return task->result.status;
}

static inline bool world_all_fed(const struct world *world)
{
    for (int i = 0; i < world_partitions(world); i++) {
        if (world->fed[i] < world->inputs[i].count)
            return false;
    }
    return true;
}

/* Run the task until it has processed all input, and commit its write batches. Simulates crashes if
 * `crashes` is set. */
static inline void world_run(struct world *world)
{
    if (!world->task)
        world_start(world);
    for (;;) {
        size_t most = 1 + random_below(&world->random, 3);
        enum task_status status = world_step(world, most);
        if (status == TASK_FAILED)
            return;
        world->retries += status == TASK_RETRY;
        bool crash = world->crashes && random_chance(&world->random, 1, 4);
        bool before = random_chance(&world->random, 1, 2);
        if (status == TASK_SEALED && !(crash && before))
            world_commit(world);
        if (crash) {
            world_kill(world);
            world_start(world);
            world->crashed++;
        } else if (status == TASK_IDLE && !world->task->result.more && world_all_fed(world)) {
            return;
        }
    }
}

/* Return all records of a target as lines "partition offset ts key=value {headers}". The caller
 * frees the text with mem_free. */
static inline char *world_text(const struct world *world, uint32_t target)
{
    struct out text = { 0 };
    for (int p = 0; p < 2; p++) {
        struct bytes run =
            bytes_of(world->targets[target][p].bytes.data, world->targets[target][p].bytes.len);
        struct batch_view batch;
        while (run.len && batch_next(&run, &batch) == BATCH_OK) {
            struct record_reader reader;
            struct record_view record;
            struct record_header header;
            record_reader_init(&reader, &batch, batch.records);
            while (record_next(&reader, &record)) {
                out_printf(&text, "%d %lld %lld %.*s=%.*s", p, (long long)record.offset,
                    (long long)record.timestamp, (int)record.key.len,
                    record.key.data ? (const char *)record.key.data : "", (int)record.value.len,
                    record.value.data ? (const char *)record.value.data : "");
                while (record_header_next(&record.headers, &header))
                    out_printf(&text, " {%.*s:%.*s}", (int)header.key.len, header.key.data,
                        (int)header.value.len, header.value.data);
                out_text(&text, "\n");
            }
            cr_assert_eq(record_reader_end(&reader), 0);
        }
    }
    out_bytes(&text, "", 1);
    return (char *)text.data;
}

/* Expect world_text to return `expected` for the target. */
static inline void world_expect(const struct world *world, uint32_t target, const char *expected)
{
    char *text = world_text(world, target);
    cr_assert_str_eq(text, expected, "got:\n%s\nexpected:\n%s", text, expected);
    mem_free(text);
}

#endif
