/* Encoding and decoding the checkpoint of a task, and refusing invalid bytes. */
#include <errno.h>

#include "processors/task/checkpoint.h"
#include "protocol/base/random.h"
#include "tests/test.h"

static void write_one(struct out *out)
{
    struct task_checkpoint_input inputs[] = {
        { { { 1 } }, 3, 100,
            { .clock = { 5000, 90000 },
                .log_clock = { 5001, 80000 },
                .order = { 5001, 7 },
                .unconfirmed_at = 99 } },
        { { { 2 } }, 0, 0, task_checkpoint_input_new(0).time },
    };
    struct task_checkpoint_store stores[] = {
        { bytes_text("counts"), 4, 1, 60000, 10000, { { 9 } }, 77, 120000 },
        { bytes_text("kv"), 1, 2, 0, 0, { { 8 } }, 0, INT64_MIN },
    };
    struct task_checkpoint checkpoint = { .seq = 5,
        .watermark = -1,
        .counters.records = 1,
        .counters.emitted = 2,
        .counters.late = 3,
        .counters.dropped = 4,
        .counters.dead = 5,
        .counters.ahead = 6,
        .counters.partly_late = 7,
        .emitting = true,
        .emitting_store = 1,
        .emitting_end = 99,
        .emitting_rows_done = 256,
        .inputs = inputs,
        .input_count = 2,
        .stores = stores,
        .store_count = 2 };
    task_checkpoint_write(&checkpoint, out);
}

TEST(task_checkpoint, round_trips)
{
    struct out out = { 0 }, again = { 0 };
    struct task_checkpoint checkpoint;
    write_one(&out);
    cr_assert_eq(task_checkpoint_read(bytes_of(out.data, out.len), &checkpoint), 0);
    cr_assert_eq(checkpoint.seq, 5);
    cr_assert_eq(checkpoint.counters.dead, 5);
    cr_assert_eq(checkpoint.emitting_rows_done, 256);
    cr_assert_eq(checkpoint.counters.ahead, 6);
    cr_assert_eq(checkpoint.counters.partly_late, 7);
    cr_assert_eq(checkpoint.inputs[0].time.order.seq, 7);
    cr_assert_eq(checkpoint.inputs[0].time.clock.unconfirmed, 90000);
    cr_assert_eq(checkpoint.inputs[0].time.log_clock.unconfirmed, 80000);
    cr_assert_eq(checkpoint.inputs[0].time.unconfirmed_at, 99);
    cr_assert_eq(checkpoint.inputs[1].time.clock.time, INT64_MIN);
    cr_assert(bytes_equal_text(checkpoint.stores[1].name, "kv"));
    task_checkpoint_write(&checkpoint, &again);
    cr_assert(bytes_equal(bytes_of(out.data, out.len), bytes_of(again.data, again.len)));
    task_checkpoint_done(&checkpoint);
    out_done(&out);
    out_done(&again);
}

/* Append the integers of a list to `out`, each with 8 bytes. */
static void put_numbers(struct out *out, const int64_t *numbers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        le_put64(out_add(out, 8), (uint64_t)numbers[i]);
}

TEST(task_checkpoint, reads_version_1)
{
    static const uint8_t topic[16] = { 1 }, partition[4] = { 3 };
    struct out out = { 0 };
    struct task_checkpoint checkpoint;
    out_bytes(&out, "\1", 1); /* version */
    put_numbers(&out, (int64_t[]){ 5, 4000, 10, 20, 30, 40, 50 }, 7);
    out_bytes(&out, "\0\0\0", 3); /* emits no window */
    put_numbers(&out, (int64_t[]){ 0, 0 }, 2);
    le_put32(out_add(&out, 4), 1);
    out_bytes(&out, topic, sizeof(topic));
    out_bytes(&out, partition, sizeof(partition));
    put_numbers(&out, (int64_t[]){ 100, 5000, 5001, 7 }, 4);
    le_put32(out_add(&out, 4), 0);
    cr_assert_eq(task_checkpoint_read(bytes_of(out.data, out.len), &checkpoint), 0);
    cr_assert_eq(checkpoint.watermark, 4000);
    cr_assert_eq(checkpoint.counters.dead, 50);
    cr_assert_eq(checkpoint.counters.ahead, 0);
    const struct task_checkpoint_input *input = &checkpoint.inputs[0];
    cr_assert_eq(input->position, 100);
    cr_assert_eq(input->time.clock.time, 5000);
    cr_assert_eq(input->time.clock.unconfirmed, TASK_NO_TIME);
    cr_assert_eq(input->time.log_clock.time, 5001);
    cr_assert_eq(input->time.log_clock.unconfirmed, TASK_NO_TIME);
    cr_assert_eq(input->time.order.ts, 5001);
    cr_assert_eq(input->time.order.seq, 7);
    task_checkpoint_done(&checkpoint);
    out_done(&out);
}

TEST(task_checkpoint, survives_damaged_input)
{
    struct out out = { 0 };
    struct task_checkpoint checkpoint;
    struct random random = random_seeded(1);
    write_one(&out);
    for (size_t len = 0; len < out.len; len++) {
        /* an exact copy, so that a sanitizer detects reads after its end */
        uint8_t *cut = memcpy(malloc(len + 1), out.data, len);
        cr_assert_eq(task_checkpoint_read(bytes_of(cut, len), &checkpoint), -EBADMSG, "%zu", len);
        free(cut);
    }
    out_bytes(&out, "x", 1);
    cr_assert_eq(task_checkpoint_read(bytes_of(out.data, out.len), &checkpoint), -EBADMSG);
    out.len--;
    for (int i = 0; i < 20000; i++) {
        size_t at = random_below(&random, out.len);
        uint8_t was = out.data[at];
        out.data[at] = (uint8_t)random_u64(&random);
        if (task_checkpoint_read(bytes_of(out.data, out.len), &checkpoint) == 0)
            task_checkpoint_done(&checkpoint);
        out.data[at] = was;
    }
    out.data[0] = TASK_CHECKPOINT_VERSION + 1;
    cr_assert_eq(task_checkpoint_read(bytes_of(out.data, out.len), &checkpoint), -EPROTO);
    out_done(&out);
}
