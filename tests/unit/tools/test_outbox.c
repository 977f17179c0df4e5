/* The record batches that a task's own producer sends for one partition. */
#include "tools/cluster/outbox.h"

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
