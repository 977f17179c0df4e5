/* Reading records from chunks of a log: chunks that end anywhere, codecs, control batches, gaps and
 * damage; and the functions to seek, seal and undo. */
#include "processors/task/input_reader.h"

#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

struct made {
    struct out bytes;
    int64_t next;
    struct aborted_batches aborted; /* aborted batches in the next chunk */
};

/* Appends a batch of `count` records to `made`. The last offset of the batch is `gap` higher than
 * that of its last record. */
static void add_batch(struct made *made, int count, int32_t gap, enum codec codec)
{
    struct batch_builder builder = { 0 };
    struct compressor compressor;
    struct batch_options options = batch_options_plain(codec);
    compressor_init(&compressor);
    options.base_offset = made->next;
    options.last_offset_delta = count + gap - 1;
    batch_builder_begin(&builder, &options);
    for (int i = 0; i < count; i++) {
        char value[32];
        int n = snprintf(value, sizeof(value), "v%lld", (long long)made->next + i);
        struct record_view record = { .timestamp = 1, .value = bytes_of(value, (size_t)n) };
        cr_assert_eq(batch_builder_append(&builder, &record), 0);
    }
    cr_assert_eq(batch_builder_finish(&builder, &compressor, &made->bytes), 0);
    batch_builder_done(&builder);
    compressor_done(&compressor);
    made->next += count + gap;
}

static void add_control(struct made *made)
{
    struct batch_options options = batch_options_plain(CODEC_NONE);
    size_t at = made->bytes.len;
    options.producer_id = 1;
    options.producer_epoch = 0;
    control_build(&made->bytes, &options, true, 0, 1);
    batch_set_base_offset(made->bytes.data + at, made->next++);
}

static void give(struct input_reader *reader, struct made *made)
{
    struct buffer *buffer = buffer_create(NULL, made->bytes.len);
    memcpy(buffer->data, made->bytes.data, made->bytes.len);
    buffer->len = made->bytes.len;
    input_reader_add_chunk(reader, buffer, made->next, made->aborted);
    made->aborted = (struct aborted_batches){ 0 };
}

/* Expects the next record to be the one at `offset`. */
static void expect(struct input_reader *reader, struct compressor *compressor, int64_t offset)
{
    char value[32];
    cr_assert_eq(input_reader_peek(reader, compressor, false), INPUT_READER_RECORD, "%lld",
        (long long)offset);
    (void)snprintf(value, sizeof(value), "v%lld", (long long)offset);
    cr_assert_eq(reader->head.offset, offset);
    cr_assert(bytes_equal_text(reader->head.value, value));
    input_reader_take(reader);
    reader->position = offset + 1;
}

TEST(input_reader, skips_control_batches_and_gaps)
{
    struct input_reader reader;
    struct compressor compressor;
    struct made made = { .next = 10 };
    compressor_init(&compressor);
    add_batch(&made, 3, 0, CODEC_NONE); /* offsets 10-12 */
    add_batch(&made, 2, 4, CODEC_LZ4);  /* offsets 13-14; the last offset of the batch is 18 */
    add_control(&made);                 /* offset 19 */
    add_batch(&made, 1, 0, CODEC_ZSTD); /* offset 20 */
    add_control(&made);                 /* offset 21 */
    input_reader_init(&reader, 11);
    give(&reader, &made);
    static const int64_t offsets[] = { 11, 12, 13, 14, 20 };
    for (size_t i = 0; i < ARRAY_COUNT(offsets); i++)
        expect(&reader, &compressor, offsets[i]);
    cr_assert_eq(input_reader_peek(&reader, &compressor, false), INPUT_READER_EMPTY);
    input_reader_skip_gap(&reader);
    cr_assert_eq(reader.position, 22);
    input_reader_commit(&reader);
    cr_assert(list_empty(&reader.chunks));
    cr_assert_not(list_empty(&reader.finished));
    input_reader_release(&reader, false);
    cr_assert_eq(reader.bytes_held, 0);
    input_reader_done(&reader);
    out_done(&made.bytes);
    compressor_done(&compressor);
}

TEST(input_reader, skips_aborted_batches)
{
    struct input_reader reader;
    struct compressor compressor;
    struct made made = { .next = 10 };
    compressor_init(&compressor);
    add_batch(&made, 3, 0, CODEC_NONE); /* offsets 10-12, aborted */
    add_batch(&made, 2, 0, CODEC_LZ4);  /* offsets 13-14 */
    add_batch(&made, 2, 0, CODEC_LZ4);  /* offsets 15-16, aborted */
    add_batch(&made, 1, 0, CODEC_ZSTD); /* offset 17 */
    add_batch(&made, 2, 0, CODEC_NONE); /* offsets 18-19, aborted */
    made.aborted = (struct aborted_batches){ mem_alloc(3 * sizeof(int64_t)), 3 };
    memcpy(made.aborted.offsets, (int64_t[]){ 10, 15, 18 }, 3 * sizeof(int64_t));
    input_reader_init(&reader, 10);
    give(&reader, &made);
    static const int64_t offsets[] = { 13, 14, 17 };
    for (int life = 0; life < 2; life++) {
        for (size_t i = 0; i < ARRAY_COUNT(offsets); i++)
            expect(&reader, &compressor, offsets[i]);
        cr_assert_eq(input_reader_peek(&reader, &compressor, false), INPUT_READER_EMPTY);
        if (life == 0)
            input_reader_rollback(&reader);
    }
    input_reader_skip_gap(&reader);
    cr_assert_eq(reader.position, 20);
    input_reader_commit(&reader);
    input_reader_release(&reader, false);
    input_reader_done(&reader);
    out_done(&made.bytes);
    compressor_done(&compressor);
}

TEST(input_reader, rollback_and_rewind)
{
    struct input_reader reader;
    struct compressor compressor;
    compressor_init(&compressor);
    input_reader_init(&reader, 0);
    struct made made = { 0 };
    for (int i = 0; i < 4; i++) {
        made.bytes.len = 0;
        add_batch(&made, 2, 0, i % 2 ? CODEC_SNAPPY : CODEC_NONE);
        give(&reader, &made);
    }
    for (int i = 0; i < 3; i++)
        expect(&reader, &compressor, i);
    input_reader_commit(&reader); /* the first chunk is finished, the second is not */
    input_reader_release(&reader, false);
    for (int i = 3; i < 8; i++)
        expect(&reader, &compressor, i);
    input_reader_rollback(&reader);
    for (int i = 3; i < 6; i++)
        expect(&reader, &compressor, i);
    reader.position = 4; /* as if record 4 had been read, but not processed */
    input_reader_rewind(&reader);
    for (int i = 4; i < 8; i++)
        expect(&reader, &compressor, i);
    cr_assert_eq(input_reader_peek(&reader, &compressor, false), INPUT_READER_EMPTY);
    input_reader_release(&reader, true);
    input_reader_done(&reader);
    out_done(&made.bytes);
    compressor_done(&compressor);
}

TEST(input_reader, does_not_overwrite_records_in_use)
{
    struct input_reader reader;
    struct compressor compressor;
    struct made made = { 0 };
    compressor_init(&compressor);
    add_batch(&made, 1, 0, CODEC_GZIP);
    add_batch(&made, 1, 0, CODEC_GZIP);
    input_reader_init(&reader, 0);
    give(&reader, &made);
    cr_assert_eq(input_reader_peek(&reader, &compressor, false), INPUT_READER_RECORD);
    input_reader_take(&reader);
    cr_assert_eq(input_reader_peek(&reader, &compressor, true), INPUT_READER_BLOCKED);
    reader.position = 1;
    input_reader_skip_gap(&reader); /* must not skip the blocked batch */
    cr_assert_eq(reader.position, 1);
    expect(&reader, &compressor, 1);
    input_reader_release(&reader, true);
    input_reader_done(&reader);
    out_done(&made.bytes);
    compressor_done(&compressor);
}

TEST(input_reader, reports_damage_and_stops)
{
    struct compressor compressor;
    struct made made = { 0 };
    struct random random = random_seeded(1);
    size_t bad = 0;
    compressor_init(&compressor);
    for (int i = 0; i < 3; i++)
        add_batch(&made, 3, 0, i == 1 ? CODEC_LZ4 : CODEC_NONE);
    for (int i = 0; i < 3000; i++) {
        struct input_reader reader;
        size_t at = random_below(&random, made.bytes.len);
        uint8_t was = made.bytes.data[at];
        made.bytes.data[at] = (uint8_t)random_u64(&random);
        input_reader_init(&reader, 0);
        give(&reader, &made);
        enum input_reader_outcome outcome;
        while ((outcome = input_reader_peek(&reader, &compressor, false)) == INPUT_READER_RECORD) {
            input_reader_take(&reader);
            reader.position = reader.head.offset + 1;
        }
        bad += outcome == INPUT_READER_BAD;
        made.bytes.data[at] = was;
        input_reader_release(&reader, true);
        input_reader_done(&reader);
    }
    cr_assert(bad > 300, "%zu", bad);
    out_done(&made.bytes);
    compressor_done(&compressor);
}
