/*
 * fuzz_worker.c - changes the messages between the broker and a worker process.
 *
 * Input: one byte that chooses the message, then edits of four bytes: operation and value (u8), and
 * position (u16). An edit overwrites bytes, flips a bit, or cuts the message. In a result, an edit
 * can also change a record batch and correct its checksum, because otherwise almost all changed
 * batches would be refused for it.
 *
 * If the broker accepts a result, its copy of the task must have valid record batches for existing
 * partitions, positions within the records that it has sent, and a checkpoint with these positions.
 * If it refuses the result, the progress of the task must not change. The decoders of the worker
 * process must not read outside of the message.
 */
#include <stdint.h>
#include <stdlib.h>

#include "processors/isolation/declarations.h"
#include "processors/isolation/query_message.h"
#include "processors/plugin/module.h"
#include "tests/unit/processors/isolation/task_pair.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { EDIT_SIZE = 4 };
enum operation { OVERWRITE, OVERWRITE_WORD, FLIP, CUT, BATCH_FLIP, BATCH_OVERWRITE, OPERATIONS };

static void edit_batch(struct out *sealed, const uint8_t *edit)
{
    struct bytes run = bytes_of(sealed->data, sealed->len);
    struct batch_view view;
    size_t chosen = le_get16(edit + 2) % 8;
    while (batch_next(&run, &view) == BATCH_OK) {
        if (chosen-- > 0)
            continue;
        uint8_t *batch = sealed->data + (view.data - sealed->data);
        size_t at = BATCH_AT_ATTRIBUTES +
                    (size_t)le_get16(edit + 2) / 8 % (view.size - BATCH_AT_ATTRIBUTES);
        batch[at] =
            edit[0] % OPERATIONS == BATCH_FLIP ? batch[at] ^ (uint8_t)(1u << edit[1] % 8) : edit[1];
        batch_set_crc(batch);
        return;
    }
}

/* Change the message, and in a result its record batches. */
static void edit(struct out *message, struct out *sealed, const uint8_t *edits, size_t size)
{
    for (; size >= EDIT_SIZE && message->len; edits += EDIT_SIZE, size -= EDIT_SIZE) {
        size_t at = le_get16(edits + 2) % message->len;
        switch ((enum operation)(edits[0] % OPERATIONS)) {
        case OVERWRITE: message->data[at] = edits[1]; break;
        case OVERWRITE_WORD:
            for (size_t i = at; i < at + 8 && i < message->len; i++)
                message->data[i] = edits[1];
            break;
        case FLIP: message->data[at] ^= (uint8_t)(1u << edits[1] % 8); break;
        case CUT: message->len = at; break;
        case BATCH_FLIP:
        case BATCH_OVERWRITE:
            if (sealed)
                edit_batch(sealed, edits);
            break;
        case OPERATIONS: abort();
        }
    }
}

/* ---- results --------------------------------------------------------------------------------- */

static void check_accepted(const struct task *task, const int64_t *sent_ends)
{
    struct task_checkpoint checkpoint;
    for (size_t i = 0; i < task->result.batch_count; i++) {
        const struct sealed_batch *batch = &task->result.batches[i];
        struct batch_view view;
        CHECK(batch->at + batch->len <= task->result.sealed.len);
        CHECK(batch_parse(bytes_of(task->result.sealed.data + batch->at, batch->len), &view) ==
              BATCH_OK);
        CHECK(batch_check(&view) == BATCH_OK && view.size == batch->len && view.count > 0);
        CHECK(!batch_is_control(&view) && !batch_is_transactional(&view) && view.producer_id == -1);
        CHECK(batch->target < task->request.target_count && batch->partition >= 0 &&
              batch->partition < task->request.targets[batch->target].partitions);
    }
    if (task->result.status != TASK_SEALED)
        return;
    CHECK(task_checkpoint_read(bytes_of(task->result.checkpoint.data, task->result.checkpoint.len),
              &checkpoint) == 0);
    for (size_t i = 0; i < task->input_count; i++) {
        CHECK(task->inputs[i].reader.position >= 0);
        CHECK(task->inputs[i].reader.position <= sent_ends[i]);
        CHECK(checkpoint.inputs[i].position == task->inputs[i].reader.position);
    }
    task_checkpoint_done(&checkpoint);
}

static void try_result(const uint8_t *edits, size_t size)
{
    struct pair pair;
    int64_t sent_ends[PAIR_PARTITIONS];
    pair_begin(&pair);
    pair_step(&pair);
    pair_answer(&pair);
    edit(&pair.message, &pair.broker->result.sealed, edits, size);
    for (size_t i = 0; i < PAIR_PARTITIONS; i++)
        sent_ends[i] = input_reader_sent_end(&pair.broker->inputs[i].reader);
    if (pair_accept(&pair)) {
        CHECK(pair.broker->result.progress.seq == 0 && pair.broker->inputs[0].reader.position == 0);
        pair.broker->result.batch_count = 0;
    }
    check_accepted(pair.broker, sent_ends);
    pair_end(&pair);
}

/* ---- the other messages ---------------------------------------------------------------------- */

static void try_open(const uint8_t *edits, size_t size)
{
    struct pair pair;
    struct task *task;
    pair_begin(&pair);
    edit(&pair.message, NULL, edits, size);
    struct cursor from = cursor_of(bytes_of(pair.message.data, pair.message.len));
    (void)cursor_i64(&from);
    if (message_open_read(&from, &pair.settings, TASK_DISK_FREE, &task) == 0)
        task_destroy(task);
    pair_end(&pair);
}

/* A query and its result. */
static void try_query(struct pair *pair, const uint8_t *edits, size_t size)
{
    const struct state_row row = { .has = STATE_TIME, .key = bytes_text("k"), .time = 1 };
    struct task_query query = { .from = bytes_text("a"), .to = bytes_text("b") };
    struct out rows = { 0 };
    enum task_job job;
    pair->broker->request.query = pair->worker->request.query = &query;
    pair->message.len = 0;
    message_run_write(3, TASK_QUERY, &pair->broker->request, &pair->message);
    edit(&pair->message, NULL, edits, size);
    struct cursor from = cursor_of(bytes_of(pair->message.data, pair->message.len));
    (void)cursor_i64(&from);
    if (message_run_read(&from, &pair->texts, &pair->worker->request, &job) == 0 &&
        job == TASK_QUERY)
        CHECK(query.store < pair->settings.store_count);
    query.count = 2;
    state_row_write(&row, &rows);
    state_row_write(&row, &rows);
    pair->message.len = 0;
    query_result_write(&query, &pair->message);
    edit(&pair->message, NULL, edits, size);
    edit(&rows, NULL, edits, size);
    if (!query_result_accept(&query, bytes_of(pair->message.data, pair->message.len), &rows))
        CHECK(query.count == 0 || query.rows.len > 0);
    out_done(&rows);
    out_done(&query.rows);
}

static void try_run(const uint8_t *edits, size_t size)
{
    struct task_query query = { 0 };
    static const struct task_skip skips[] = { { { 1, 0, 0 }, true, "why" } };
    struct pair pair;
    enum task_job job;
    pair_begin(&pair);
    pair.worker->request.query = &query;
    pair.broker->request.skips = skips;
    pair.broker->request.skip_count = 1;
    pair.message.len = 0;
    message_run_write(3, TASK_STEP, &pair.broker->request, &pair.message);
    edit(&pair.message, NULL, edits, size);
    struct cursor from = cursor_of(bytes_of(pair.message.data, pair.message.len));
    (void)cursor_i64(&from);
    if (message_run_read(&from, &pair.texts, &pair.worker->request, &job) == 0)
        CHECK(job <= TASK_QUERY && pair.worker->request.skip_count <= 1);
    try_query(&pair, edits, size);
    pair_end(&pair);
}

static void try_chunk(const uint8_t *edits, size_t size)
{
    static int64_t offsets[] = { 3, 9 };
    static const struct aborted_batches aborted = { offsets, 2 };
    const struct input_chunk chunk = { { NULL, 0 }, 10, &aborted };
    struct pair pair;
    struct message_chunk read;
    pair_begin(&pair);
    pair.message.len = 0;
    message_chunk_write(pair.broker, size % 2, 1, &chunk, (int64_t)size, &pair.message);
    edit(&pair.message, NULL, edits, size);
    struct cursor from = cursor_of(bytes_of(pair.message.data, pair.message.len));
    (void)cursor_i64(&from);
    if (message_chunk_read(&from, pair.worker, &read) == 0)
        mem_free(read.aborted.offsets);
    pair_end(&pair);
}

/* The texts of the messages LOAD and CHOOSE, and the declarations of a module. */
static void try_texts(const uint8_t *edits, size_t size)
{
    static const mr_processor *const processors[] = { &busy, NULL };
    static const mr_module module = { MR_MAGIC, sizeof(module), MR_ABI_MAJOR, MR_ABI_MINOR, 0, 0,
        "m", "1", "", processors, NULL };
    static const struct setting settings[] = { { "a", "1" }, { "b", "2" } };
    struct message_load load = { "/path", "file", 1 };
    struct message_choose choose = { "busy", "copy", settings, 2 };
    const mr_module *copy;
    struct arena arena;
    struct out message = { 0 };
    char error[512];
    arena_init(&arena, 1 << 20);
    message_load_write(&load, &message);
    edit(&message, NULL, edits, size);
    (void)!message_load_read(bytes_of(message.data, message.len), &arena, &load);
    message.len = 0;
    message_choose_write(&choose, &message);
    edit(&message, NULL, edits, size);
    (void)!message_choose_read(bytes_of(message.data, message.len), &arena, &choose);
    message.len = 0;
    declarations_write(&module, &message);
    edit(&message, NULL, edits, size);
    if (declarations_read(bytes_of(message.data, message.len), &arena, &copy) == 0)
        (void)!module_check(copy, error, sizeof(error));
    arena_done(&arena);
    out_done(&message);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const tries[])(
        const uint8_t *, size_t) = { try_result, try_open, try_run, try_chunk, try_texts };
    if (size)
        tries[data[0] % ARRAY_COUNT(tries)](data + 1, size - 1);
    return 0;
}
