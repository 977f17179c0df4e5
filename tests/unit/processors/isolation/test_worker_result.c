/* Results of a worker process. The broker must refuse every result that could harm it or the data
 * of others. Each case changes one thing in a valid result. */
#include "tests/test.h"
#include "tests/unit/processors/isolation/task_pair.h"

/* ---- one change in the task of the worker ---------------------------------------------------- */

static void unknown_status(struct task *task)
{
    task->result.status = TASK_LOST;
}
static void earlier_watermark(struct task *task)
{
    task->result.progress.watermark = 1;
}
static void endless_watermark(struct task *task)
{
    task->result.progress.watermark = INT64_MAX;
}
static void unsent_record(struct task *task)
{
    task->result.failed_at = (struct task_place){ 100000, 1, 0 };
}
static void unknown_topic(struct task *task)
{
    task->result.batches[0].target = 99;
}
static void missing_partition(struct task *task)
{
    task->result.batches[0].partition = 2;
}
static void negative_partition(struct task *task)
{
    task->result.batches[0].partition = -1;
}
static void changelog_of_another_task(struct task *task)
{
    size_t i = 0;
    while (task->result.batches[i].target < task_target_changelog(task, 0) ||
           task->result.batches[i].target == task_target_dead_letters(task))
        i++;
    task->result.batches[i].partition = 1;
}
static void long_batch(struct task *task)
{
    task->result.batches[task->result.batch_count - 1].len++;
}
static void missing_batch(struct task *task)
{
    task->result.batch_count--;
}
static void flipped_bit(struct task *task)
{
    task->result.sealed.data[task->result.batches[0].len - 1] ^= 1;
}
static void control_batch(struct task *task)
{
    be_put16(task->result.sealed.data + BATCH_AT_ATTRIBUTES, BATCH_ATTRIBUTE_CONTROL);
    batch_set_crc(task->result.sealed.data);
}
static void transaction(struct task *task)
{
    be_put16(task->result.sealed.data + BATCH_AT_ATTRIBUTES, BATCH_ATTRIBUTE_TRANSACTIONAL);
    batch_set_crc(task->result.sealed.data);
}
static void producer(struct task *task)
{
    be_put64(task->result.sealed.data + BATCH_AT_PRODUCER_ID, 4);
    be_put32(task->result.sealed.data + BATCH_AT_BASE_SEQUENCE, 0);
    batch_set_crc(task->result.sealed.data);
}
static void wrong_count(struct task *task)
{
    be_put32(task->result.sealed.data + BATCH_AT_COUNT, 1 << 30);
    batch_set_crc(task->result.sealed.data);
}
static void no_checkpoint(struct task *task)
{
    task->result.checkpoint.len = 0;
}
static void damaged_checkpoint(struct task *task)
{
    task->result.checkpoint.len--;
}
static void idle_with_batches(struct task *task)
{
    task->result.status = TASK_IDLE;
}
static void renamed_counter(struct task *task)
{
    mem_free(task->result.metrics[0].name);
    task->result.metrics[0].name = mem_strdup("other");
}
static void missing_counter(struct task *task)
{
    mem_free(task->result.metrics[0].name);
    task->result.metric_count = 0;
}

/* ---- one change in the checkpoint ------------------------------------------------------------ */

static void wrong_number(struct task_checkpoint *checkpoint)
{
    checkpoint->seq++;
}
static void fewer_records(struct task_checkpoint *checkpoint)
{
    checkpoint->counters.records = 1;
}
static void unknown_window(struct task_checkpoint *checkpoint)
{
    checkpoint->emitting = true;
    checkpoint->emitting_store = SUMS;
}
static void fewer_inputs(struct task_checkpoint *checkpoint)
{
    checkpoint->input_count--;
}
static void another_topic(struct task_checkpoint *checkpoint)
{
    checkpoint->inputs[1].topic.b[0]++;
}
static void another_partition(struct task_checkpoint *checkpoint)
{
    checkpoint->inputs[1].partition++;
}
static void earlier_position(struct task_checkpoint *checkpoint)
{
    checkpoint->inputs[1].position = 1;
}
static void position_after_the_end(struct task_checkpoint *checkpoint)
{
    checkpoint->inputs[1].position = 2 * PAIR_RECORDS + 1;
}
static void invalid_time(struct task_checkpoint *checkpoint)
{
    checkpoint->inputs[1].time.clock.time = INT64_MAX;
}
static void fewer_stores(struct task_checkpoint *checkpoint)
{
    checkpoint->store_count--;
}
static void another_changelog(struct task_checkpoint *checkpoint)
{
    checkpoint->stores[2].changelog.b[0]++;
}
static void another_store(struct task_checkpoint *checkpoint)
{
    checkpoint->stores[2].name = bytes_text("sumz");
}
static void changelog_after_its_end(struct task_checkpoint *checkpoint)
{
    checkpoint->stores[2].log_start = 6;
}

/* ---- the cases ------------------------------------------------------------------------------- */

static const struct spoiled {
    void (*task)(struct task *task);
    void (*checkpoint)(struct task_checkpoint *checkpoint);
    const char *fault;
} spoiled[] = {
    { unknown_status, NULL, "an unknown status" },
    { earlier_watermark, NULL, "a watermark that goes back" },
    { endless_watermark, NULL, "a watermark that goes back" },
    { unsent_record, NULL, "a record that it did not get" },
    { unknown_topic, NULL, "a record batch for a topic that is not declared" },
    { missing_partition, NULL, "a record batch for another partition" },
    { negative_partition, NULL, "a record batch for another partition" },
    { changelog_of_another_task, NULL, "a record batch for another partition" },
    { long_batch, NULL, "record batches that are cut short" },
    { missing_batch, NULL, "bytes after its record batches" },
    { flipped_bit, NULL, "the batch's checksum does not match" },
    { control_batch, NULL, "control" },
    { transaction, NULL, "a record batch of a producer or of a transaction" },
    { producer, NULL, "a record batch of a producer or of a transaction" },
    { wrong_count, NULL, "count" },
    { no_checkpoint, NULL, "a message that is damaged" },
    { damaged_checkpoint, NULL, "a damaged checkpoint" },
    { idle_with_batches, NULL, "a message that is damaged" },
    { renamed_counter, NULL, "invalid log lines or counters" },
    { missing_counter, NULL, "invalid log lines or counters" },
    { NULL, wrong_number, "a checkpoint with a wrong number" },
    { NULL, fewer_records, "a checkpoint whose counters go back" },
    { NULL, unknown_window, "a checkpoint with a window that does not exist" },
    { NULL, fewer_inputs, "a checkpoint of other inputs" },
    { NULL, another_topic, "a checkpoint of other inputs" },
    { NULL, another_partition, "a checkpoint of other inputs" },
    { NULL, earlier_position, "a position outside the records that it got" },
    { NULL, position_after_the_end, "a position outside the records that it got" },
    { NULL, invalid_time, "a checkpoint whose time is invalid" },
    { NULL, fewer_stores, "a checkpoint of other stores" },
    { NULL, another_changelog, "a checkpoint of other stores" },
    { NULL, another_store, "a checkpoint of other stores" },
    { NULL, changelog_after_its_end, "a position outside its changelog" },
};

static void change_checkpoint(struct task *task, void (*change)(struct task_checkpoint *))
{
    struct out old = task->result.checkpoint;
    struct task_checkpoint checkpoint;
    cr_assert_eq(task_checkpoint_read(bytes_of(old.data, old.len), &checkpoint), 0);
    change(&checkpoint);
    task->result.checkpoint = (struct out){ 0 };
    task_checkpoint_write(&checkpoint, &task->result.checkpoint);
    task_checkpoint_done(&checkpoint);
    out_done(&old);
}

/* Process two write batches. The result of the second one is in pair->message. */
static void begin_second_step(struct pair *pair)
{
    pair_begin(pair);
    pair_step(pair);
    task_host.count(&pair->worker->handle, "counted", 1);
    pair_answer(pair);
    cr_assert_null(pair_accept(pair));
    task_release_chunks(pair->broker);
    pair_step(pair);
}

TEST(worker_result, refuses_each_invalid_part)
{
    for (size_t i = 0; i < ARRAY_COUNT(spoiled); i++) {
        struct pair pair;
        begin_second_step(&pair);
        if (spoiled[i].task)
            spoiled[i].task(pair.worker);
        else
            change_checkpoint(pair.worker, spoiled[i].checkpoint);
        pair_answer(&pair);
        const char *fault = pair_accept(&pair);
        cr_assert(fault && strstr(fault, spoiled[i].fault), "%zu: expected '%s', got '%s'", i,
            spoiled[i].fault, fault ? fault : "(accepted)");
        cr_assert_eq(pair.broker->result.progress.seq, 1);
        cr_assert(pair.broker->inputs[1].reader.position <= PAIR_RECORDS);
        pair_end(&pair);
    }
}

TEST(worker_result, is_stored_in_the_copy_of_the_broker)
{
    struct pair pair;
    begin_second_step(&pair);
    (void)snprintf(pair.worker->result.reason, sizeof(pair.worker->result.reason), "why");
    task_host.log(&pair.worker->handle, MR_LOG_INFO, "a line");
    pair.worker->result.failed_at = (struct task_place){ 2 * PAIR_RECORDS - 1, 1, 0 };
    pair_answer(&pair);
    cr_assert_null(pair_accept(&pair));
    const struct task *from = pair.worker, *to = pair.broker;
    cr_assert_eq(to->result.status, TASK_SEALED);
    cr_assert_str_eq(to->result.reason, "why");
    cr_assert_eq(to->result.failed_at.offset, 2 * PAIR_RECORDS - 1);
    cr_assert_eq(to->result.line_count, 1);
    cr_assert_str_eq(to->result.lines[0].text, "a line");
    cr_assert_eq(to->result.metrics[0].value, 1);
    cr_assert_eq(to->result.progress.watermark, from->result.progress.watermark);
    cr_assert_eq(to->result.next_due, from->result.next_due);
    cr_assert_eq(memcmp(&to->result.progress.counters, &from->result.progress.counters,
                     sizeof(to->result.progress.counters)),
        0);
    cr_assert(from->result.progress.counters.records > 2 * PAIR_RECORDS);
    cr_assert_eq(to->result.batch_count, from->result.batch_count);
    for (size_t i = 0; i < to->result.batch_count; i++)
        cr_assert(to->result.batches[i].target == from->result.batches[i].target &&
                  to->result.batches[i].partition == from->result.batches[i].partition &&
                  to->result.batches[i].count == from->result.batches[i].count &&
                  to->result.batches[i].at == from->result.batches[i].at &&
                  to->result.batches[i].len == from->result.batches[i].len);
    cr_assert(bytes_equal(bytes_of(to->result.checkpoint.data, to->result.checkpoint.len),
        bytes_of(from->result.checkpoint.data, from->result.checkpoint.len)));
    cr_assert(bytes_equal(bytes_of(to->result.sealed.data, to->result.sealed.len),
        bytes_of(from->result.sealed.data, from->result.sealed.len)));
    pair_end(&pair);
}

TEST(worker_result, refuses_all_wrong_lengths)
{
    struct pair pair;
    begin_second_step(&pair);
    pair_answer(&pair);
    struct out message = pair.message;
    for (size_t len = 0; len < message.len; len++) {
        for (; pair.broker->result.line_count; pair.broker->result.line_count--)
            mem_free(pair.broker->result.lines[pair.broker->result.line_count - 1].text);
        cr_assert(result_accept(pair.broker, TASK_STEP, bytes_of(message.data, len),
                      &pair.broker->compressor),
            "%zu", len);
    }
    *out_add(&pair.message, 1) = 0;
    cr_assert(pair_accept(&pair), "one byte more");
    pair.message.len--;
    cr_assert_null(pair_accept(&pair));
    pair_end(&pair);
}
