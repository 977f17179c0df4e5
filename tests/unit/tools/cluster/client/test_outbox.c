/* The record batches that a task's own producer sends for one partition. */
#include "tools/cluster/client/outbox.h"

#include "tests/test.h"

enum { SIZE_MAX_TESTED = 1000, VALUE_SIZE = 200, RECORDS = 10 };

/* Fill an outbox with records that can't be compressed, or with equal ones. */
static void fill(struct outbox *outbox, struct outbox_format *format, bool random)
{
    uint8_t value[VALUE_SIZE] = { 0 };
    uint64_t state = 1;
    for (int i = 0; i < RECORDS; i++) {
        for (size_t j = 0; random && j < sizeof(value); j++) {
            state = state * 6364136223846793005U + 1;
            value[j] = (uint8_t)(state >> 56);
        }
        const struct record_view record = { .value = bytes_of(value, sizeof(value)) };
        cr_assert_gt(outbox_add(outbox, format, &record), sizeof(value));
    }
    outbox_seal(outbox, format);
}

TEST(outbox, batches_keep_the_size_limit_and_continue_the_sequence)
{
    struct outbox_format format = { .producer_id = 7, .producer_epoch = 3 };
    struct outbox outbox = { .size_max = SIZE_MAX_TESTED, .sequence = INT32_MAX - 5 };
    const int32_t sequences[] = { INT32_MAX - 5, INT32_MAX - 1, 2, 4, 8, 12 };
    for (size_t i = 0; i < ARRAY_COUNT(sequences); i++) {
        size_t room = 0;
        if (i % 3 == 0) {
            cr_assert(!outbox_has_batch(&outbox));
            outbox_shrink(&outbox, &room);
            cr_assert_eq(outbox.sealed.capacity, 0);
            fill(&outbox, &format, false);
        }
        struct batch_view batch = outbox_first(&outbox);
        cr_assert_eq(batch_check(&batch), BATCH_OK);
        cr_assert_leq(batch.size, SIZE_MAX_TESTED);
        cr_assert(batch_is_transactional(&batch));
        cr_assert(batch.producer_id == 7 && batch.producer_epoch == 3);
        cr_assert_eq(batch.base_sequence, sequences[i]);
        outbox_acknowledge(&outbox);
    }
    cr_assert(!outbox_has_batch(&outbox));
    outbox_done(&outbox);
}

TEST(outbox, a_batch_is_compressed_only_if_it_gets_smaller)
{
    for (int random = 0; random < 2; random++) {
        struct outbox_format format = { .codec = CODEC_LZ4, .level = COMPRESS_LEVEL_DEFAULT };
        struct outbox outbox = { .size_max = SIZE_MAX_TESTED };
        compressor_init(&format.compressor);
        fill(&outbox, &format, random);
        struct batch_view batch = outbox_first(&outbox);
        cr_assert_eq(batch_codec(&batch), random ? CODEC_NONE : CODEC_LZ4);
        outbox_done(&outbox);
        compressor_done(&format.compressor);
    }
}

/* Add a batch of records with various times to one outbox, and its single records to another. */
static void add_both_ways(struct outbox outboxes[2], struct outbox_format *format, int count)
{
    const int64_t times[] = { 1000, -1, INT64_MAX, 0, 1700000000000, 999, INT64_MIN + 1 };
    const struct batch_options options = batch_options_plain(CODEC_NONE);
    uint8_t value[VALUE_SIZE] = { 1 };
    struct batch_builder builder = { 0 };
    struct out encoded = { 0 };
    struct batch_view batch;
    size_t bytes = 0;
    batch_builder_begin(&builder, &options);
    for (int i = 0; i < count; i++) {
        const struct record_view record = { .timestamp =
                                                times[(size_t)(count + i / 2) % ARRAY_COUNT(times)],
            .value = bytes_of(value, (size_t)(50 + (count + i) % 12)) };
        cr_assert_eq(batch_builder_append(&builder, &record), 0);
        bytes += outbox_add(&outboxes[0], format, &record);
    }
    cr_assert_eq(batch_builder_finish(&builder, NULL, &encoded), 0);
    cr_assert_eq(batch_parse(bytes_of(encoded.data, encoded.len), &batch), BATCH_OK);
    cr_assert_eq(outbox_add_batch(&outboxes[1], format, &batch), bytes);
    batch_builder_done(&builder);
    out_done(&encoded);
}

TEST(outbox, whole_batches_give_the_same_bytes_as_their_records)
{
    for (size_t size_max = 200; size_max < 100000; size_max *= 3) {
        struct outbox_format format = { 0 };
        struct outbox outboxes[2] = { { .size_max = size_max }, { .size_max = size_max } };
        for (int count = 1; count < 40; count++)
            add_both_ways(outboxes, &format, count);
        outbox_seal(&outboxes[0], &format);
        outbox_seal(&outboxes[1], &format);
        cr_assert(bytes_equal(bytes_of(outboxes[0].sealed.data, outboxes[0].sealed.len),
            bytes_of(outboxes[1].sealed.data, outboxes[1].sealed.len)));
        outbox_done(&outboxes[0]);
        outbox_done(&outboxes[1]);
    }
}
