/*
 * task_pair.h - a task as the broker has it, and the same task as its worker process has it. Both
 * are in this process. Messages go from one to the other without a socket, so a test can change
 * them.
 */
#ifndef TESTS_UNIT_PROCESSORS_ISOLATION_TASK_PAIR_H
#define TESTS_UNIT_PROCESSORS_ISOLATION_TASK_PAIR_H

#include "processors/isolation/protocol.h"
#include "processors/isolation/result.h"
#include "processors/task/task_internal.h"
#include "protocol/base/mem.h"
#include "tests/sim/processors/feature_plugin.h"

enum { PAIR_PARTITIONS = 2, PAIR_RECORDS = 40 };

struct pair {
    struct task_settings settings;
    struct task *broker, *worker;
    struct arena texts;
    struct out message; /* the fields of the last message */
};

/* Return a buffer with one batch of PAIR_RECORDS records, which begins at `offset`. */
static inline struct buffer *pair_batch(int64_t offset)
{
    static const char *const values[] = { "apple", "bee", "cat", "dog", "xray" };
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    struct out batch = { 0 };
    options.base_offset = offset;
    batch_builder_begin(&builder, &options);
    for (int i = 0; i < PAIR_RECORDS; i++) {
        struct record_view record = { .timestamp = 100 + 3 * (offset + i),
            .key = bytes_of(&"abcdef"[i % 6], 1),
            .value = bytes_text(values[i % (int)ARRAY_COUNT(values)]) };
        CHECK(batch_builder_append(&builder, &record) == 0);
    }
    CHECK(batch_builder_finish(&builder, NULL, &batch) == 0);
    struct buffer *buffer = buffer_create(NULL, batch.len);
    CHECK(buffer);
    memcpy(buffer->data, batch.data, batch.len);
    buffer->len = batch.len;
    batch_builder_done(&builder);
    out_done(&batch);
    return buffer;
}

static inline void pair_begin(struct pair *pair)
{
    char error[512];
    struct task_checkpoint_input start = task_checkpoint_input_new(0);
    *pair = (struct pair){ 0 };
    arena_init(&pair->texts, 1 << 20);
    CHECK(settings_init(&pair->settings, &busy, NULL, 0, error, sizeof(error)) == 0);
    struct task *task = pair->broker = task_create(&pair->settings, 0);
    for (int32_t i = 0; i < PAIR_PARTITIONS; i++)
        task_add_input(task, 0, i, (struct uuid){ { 7 } }, &start);
    for (size_t i = 0; i < task->request.target_count; i++)
        task->request.targets[i] = (struct task_target){ 2, 1 << 20 };
    for (size_t i = 0; i < pair->settings.store_count; i++) {
        task_set_changelog(task, i, (struct uuid){ { 8, (uint8_t)i } }, 0);
        task->request.log_next[i] = 5;
    }
    task->remote = 3;
    message_open_write(task, &pair->message);
    struct cursor from = cursor_of(bytes_of(pair->message.data, pair->message.len));
    CHECK(cursor_i64(&from) == 3);
    CHECK(message_open_read(&from, &pair->settings, TASK_DISK_FREE, &pair->worker) == 0);
}

static inline void pair_end(struct pair *pair)
{
    task_run(pair->worker, TASK_END);
    task_destroy(pair->worker);
    task_destroy(pair->broker);
    settings_done(&pair->settings);
    arena_done(&pair->texts);
    out_done(&pair->message);
}

/* Pass the new chunks of an input to the worker's task. */
static inline void pair_send_chunks(struct pair *pair, size_t input)
{
    struct input_chunk chunk;
    while (input_reader_send(&pair->broker->inputs[input].reader, &chunk)) {
        struct message_chunk read;
        pair->message.len = 0;
        message_chunk_write(pair->broker, false, input, &chunk, -1, &pair->message);
        struct cursor from = cursor_of(bytes_of(pair->message.data, pair->message.len));
        CHECK(cursor_i64(&from) == 3);
        CHECK(message_chunk_read(&from, pair->worker, &read) == 0);
        struct buffer *buffer = buffer_create(NULL, chunk.batches.len);
        CHECK(buffer);
        memcpy(buffer->data, chunk.batches.data, chunk.batches.len);
        buffer->len = chunk.batches.len;
        input_reader_add_chunk(read.reader, buffer, read.end_offset, read.aborted);
    }
}

/* Let the worker's task process the next batch of each partition. */
static inline void pair_step(struct pair *pair)
{
    enum task_job job;
    for (size_t i = 0; i < PAIR_PARTITIONS; i++) {
        struct input_reader *reader = &pair->broker->inputs[i].reader;
        int64_t offset = input_reader_sent_end(reader);
        input_reader_add_chunk(
            reader, pair_batch(offset), offset + PAIR_RECORDS, (struct aborted_batches){ 0 });
        pair_send_chunks(pair, i);
    }
    pair->message.len = 0;
    message_run_write(3, TASK_STEP, &pair->broker->request, &pair->message);
    struct cursor from = cursor_of(bytes_of(pair->message.data, pair->message.len));
    CHECK(cursor_i64(&from) == 3);
    CHECK(message_run_read(&from, &pair->texts, &pair->worker->request, &job) == 0 &&
          job == TASK_STEP);
    task_run(pair->worker, job);
    CHECK(pair->worker->result.status == TASK_SEALED);
    task_release_chunks(pair->worker);
}

/* Encode the result of the worker's task into `message`, and copy its record batches. */
static inline void pair_answer(struct pair *pair)
{
    struct out *sealed = &pair->broker->result.sealed;
    pair->message.len = sealed->len = 0;
    result_write(&pair->worker->result, &pair->message);
    out_bytes(sealed, pair->worker->result.sealed.data, pair->worker->result.sealed.len);
}

/* Return what is wrong with the result, or NULL. */
static inline const char *pair_accept(struct pair *pair)
{
    return result_accept(pair->broker, TASK_STEP, bytes_of(pair->message.data, pair->message.len),
        &pair->broker->compressor);
}

#endif
