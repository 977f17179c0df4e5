/* Tests each rule of cleaner_filter.h with batches built for it. */
#include "storage/cleanup/cleaner_filter.h"

#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { NOW = 1000000, KEEP = 5000 };

/* The batches of a log, in memory. */
struct memory_log {
    struct out bytes;
    int64_t end;
};

struct batch_kind {
    enum codec codec;
    int64_t producer_id;
    int32_t sequence;
    uint16_t attributes;
};

static const struct batch_kind plain = { CODEC_NONE, -1, -1, 0 };

/* Appends a batch. `records`: "k=v k=v" are two records, "k=" has the value "", "k" is a tombstone,
 * "=v" has no key. */
static void add(struct memory_log *log, const struct batch_kind *kind, const char *records)
{
    struct batch_options options = batch_options_plain(kind->codec);
    struct batch_builder builder = { 0 };
    struct compressor compressor;
    options.producer_id = kind->producer_id;
    options.producer_epoch = kind->producer_id < 0 ? -1 : 0;
    options.base_sequence = kind->sequence;
    options.attributes = kind->attributes;
    options.base_offset = log->end;
    compressor_init(&compressor);
    batch_builder_begin(&builder, &options);
    while (*records) {
        size_t len = strcspn(records, " "), key = strcspn(records, "= ");
        struct record_view record = { .timestamp = 100 + log->end };
        record.key = key ? bytes_of(records, key) : bytes_of(NULL, 0);
        if (key < len)
            record.value = bytes_of(records + key + 1, len - key - 1);
        cr_assert_eq(batch_builder_append(&builder, &record), 0);
        log->end++;
        records += len + (records[len] == ' ');
    }
    cr_assert_eq(batch_builder_finish(&builder, &compressor, &log->bytes), 0);
    batch_builder_done(&builder);
    compressor_done(&compressor);
}

static void add_marker(struct memory_log *log, int64_t producer_id, bool commit)
{
    struct batch_options producer = batch_options_plain(CODEC_NONE);
    size_t at = log->bytes.len;
    producer.producer_id = producer_id;
    producer.producer_epoch = 0;
    control_build(&log->bytes, &producer, commit, 1, 100 + log->end);
    batch_set_base_offset(log->bytes.data + at, log->end++);
}

struct compaction_input {
    struct cleaner_filter filter;
    struct cleaner_filter_producer producers[4];
    struct cleaner_filter_aborted aborted[4];
    size_t producer_count, aborted_count;
    int64_t now_ms, from, cleanable_end;
    uint64_t map_bytes;
};

static struct compaction_input input_default(void)
{
    return (struct compaction_input){ .now_ms = NOW, .cleanable_end = -1, .map_bytes = 1 << 20 };
}

static void *copy_of(const void *from, size_t count, size_t size)
{
    void *to = mem_zalloc(count + 1, size);
    memcpy(to, from, count * size);
    return to;
}

static int map_keys(struct cleaner_filter *filter, const struct memory_log *log)
{
    struct bytes run = bytes_of(log->bytes.data, log->bytes.len);
    struct batch_view batch;
    int status = 0;
    while (status == 0 && run.len) {
        cr_assert_eq(batch_next(&run, &batch), BATCH_OK);
        status = cleaner_filter_map_keys(filter, &batch);
    }
    return status;
}

/* Compacts the log. Returns the batches that are kept. */
static struct memory_log filter_with(struct compaction_input *input, const struct memory_log *log)
{
    struct cleaner_filter *filter = &input->filter;
    struct memory_log result = { .end = log->end };
    struct random random = random_seeded(1);
    uint8_t secret[OFFSET_MAP_SECRET];
    random_bytes(&random, secret, sizeof(secret));
    *filter = (struct cleaner_filter){ .clock = { .now_ms = input->now_ms },
        .delete_retention_ms = KEEP,
        .dirty_from = input->from,
        .mapped_end = input->from,
        .cleanable_end = input->cleanable_end < 0 ? log->end + 1 : input->cleanable_end,
        .producers = copy_of(
            input->producers, input->producer_count, sizeof(struct cleaner_filter_producer)),
        .producer_count = input->producer_count,
        .aborted =
            copy_of(input->aborted, input->aborted_count, sizeof(struct cleaner_filter_aborted)),
        .aborted_count = input->aborted_count };
    cleaner_filter_sort(filter);
    cr_assert_eq(offset_map_init(&filter->map, 1000, input->map_bytes, secret), 0);
    int status = map_keys(filter, log);
    cr_assert(status == 0 || status == -ENOSPC);
    cleaner_filter_rewind(filter);
    struct bytes run = bytes_of(log->bytes.data, log->bytes.len);
    while (run.len) {
        struct batch_view batch;
        cr_assert_eq(batch_next(&run, &batch), BATCH_OK);
        cr_assert_eq(cleaner_filter_copy(filter, &batch, &result.bytes), 0);
    }
    input->from = filter->mapped_end;
    cleaner_filter_done(filter);
    return result;
}

static void describe_records(const struct batch_view *batch, struct out *out)
{
    struct compressor compressor;
    struct bytes records;
    struct record_reader reader;
    struct record_view record;
    compressor_init(&compressor);
    cr_assert_eq(batch_records(batch, &compressor, 1 << 20, &records), 0);
    record_reader_init(&reader, batch, records);
    while (record_next(&reader, &record)) {
        if (batch_is_control(batch)) {
            struct control_marker marker;
            cr_assert_eq(control_parse(batch, records, &marker), 0);
            out_printf(out, " %s", marker.type == CONTROL_COMMIT ? "commit" : "abort");
            continue;
        }
        cr_assert_eq(record.timestamp,
            100 + batch->base_offset + (record.offset - batch->base_offset), "its timestamp stays");
        out_printf(out, " %lld:%.*s", (long long)record.offset, (int)record.key.len,
            record.key.data ? (const char *)record.key.data : "");
        if (record.value.data)
            out_printf(out, "=%.*s", (int)record.value.len, (const char *)record.value.data);
    }
    cr_assert_eq(record_reader_end(&reader), 0);
    compressor_done(&compressor);
}

/* Describes each batch as "[base-last 0:a=1 2:b]", with "~n" for a delete horizon n and "P7/3" for
 * producer id and sequence. */
static const char *text_of(const struct memory_log *log, struct out *out)
{
    struct bytes run = bytes_of(log->bytes.data, log->bytes.len);
    out->len = 0;
    while (run.len) {
        struct batch_view batch;
        cr_assert_eq(batch_next(&run, &batch), BATCH_OK);
        cr_assert_eq(batch_check(&batch), BATCH_OK);
        out_printf(out, "%s[%lld-%lld", out->len ? " " : "", (long long)batch.base_offset,
            (long long)batch_last_offset(&batch));
        if (batch.attributes & BATCH_ATTRIBUTE_DELETE_HORIZON)
            out_printf(out, " ~%lld", (long long)batch.base_timestamp);
        if (batch.producer_id >= 0)
            out_printf(out, " P%lld/%d", (long long)batch.producer_id, batch.base_sequence);
        describe_records(&batch, out);
        out_text(out, "]");
    }
    *out_add(out, 1) = '\0';
    return (const char *)out->data;
}

/* Compacts the log, compares the result with `want` and stores it in the log. */
static void check_filtered(struct compaction_input *input, struct memory_log *log, const char *want)
{
    struct out text = { 0 };
    struct memory_log result = filter_with(input, log);
    cr_assert_str_eq(text_of(&result, &text), want);
    out_done(&text);
    out_done(&log->bytes);
    *log = result;
}

TEST(cleaner_filter, keeps_the_newest_of_each_key_at_its_offset)
{
    static const enum codec codecs[] = { CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4,
        CODEC_ZSTD };
    for (size_t i = 0; i < ARRAY_COUNT(codecs); i++) {
        struct memory_log log = { 0 };
        struct compaction_input input = input_default();
        struct batch_kind kind = plain;
        kind.codec = codecs[i];
        add(&log, &kind, "a=1 b=1 c=1");
        add(&log, &kind, "a=2 b=2");
        add(&log, &kind, "a=3 d=1");
        check_filtered(&input, &log, "[0-2 2:c=1] [3-4 4:b=2] [5-6 5:a=3 6:d=1]");
        struct batch_view batch;
        cr_assert_eq(batch_parse(bytes_of(log.bytes.data, log.bytes.len), &batch), BATCH_OK);
        cr_assert_eq(batch_codec(&batch), codecs[i], "written again with its codec");
        out_done(&log.bytes);
    }
}

TEST(cleaner_filter, a_batch_without_newer_keys_is_copied_unchanged)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add(&log, &plain, "a=1 b=1");
    add(&log, &plain, "c=1");
    struct memory_log result = filter_with(&input, &log);
    cr_assert(bytes_equal(
        bytes_of(log.bytes.data, log.bytes.len), bytes_of(result.bytes.data, result.bytes.len)));
    out_done(&log.bytes);
    out_done(&result.bytes);
}

TEST(cleaner_filter, an_empty_batch_is_kept_only_at_the_end_of_the_compaction)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add(&log, &plain, "a=1");
    add(&log, &plain, "b=1 =nokey");
    add(&log, &plain, "=nokey =nokey");
    input.cleanable_end = 5;
    check_filtered(&input, &log, "[0-0 0:a=1] [1-2 1:b=1] [3-4]");
    check_filtered(&input, &log, "[0-0 0:a=1] [1-2 1:b=1] [3-4]");
    input.cleanable_end = 9;
    check_filtered(&input, &log, "[0-0 0:a=1] [1-2 1:b=1]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, a_tombstone_is_dropped_after_its_delete_horizon)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add(&log, &plain, "a=1 b=1");
    add(&log, &plain, "a");
    check_filtered(&input, &log, "[0-1 1:b=1] [2-2 ~1005000 2:a]");
    input.from = 0;
    input.now_ms = NOW + KEEP - 1;
    /* the delete horizon that the first compaction has set stays the same */
    check_filtered(&input, &log, "[0-1 1:b=1] [2-2 ~1005000 2:a]");
    input.from = 0;
    input.now_ms = NOW + KEEP;
    check_filtered(&input, &log, "[0-1 1:b=1]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, other_records_of_a_batch_survive_its_delete_horizon)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    struct batch_kind kind = plain;
    kind.codec = CODEC_LZ4;
    add(&log, &kind, "a b=1 c=");
    check_filtered(&input, &log, "[0-2 ~1005000 0:a 1:b=1 2:c=]");
    add(&log, &kind, "b=2");
    input.now_ms = NOW + 2 * KEEP;
    input.from = 3;
    check_filtered(&input, &log, "[0-2 ~1005000 2:c=] [3-3 3:b=2]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, a_tombstone_deletes_older_records_and_not_newer_ones)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add(&log, &plain, "a=1");
    add(&log, &plain, "a");
    add(&log, &plain, "a=2");
    check_filtered(&input, &log, "[2-2 2:a=2]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, with_a_full_map_the_next_compaction_continues)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    struct out text = { 0 }, keys = { 0 };
    input.map_bytes = 0; /* the smallest map: OFFSET_MAP_KEYS_MIN keys */
    add(&log, &plain, "old=1 k70=0");
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 100; i++) {
            keys.len = 0;
            out_printf(&keys, "k%d=%d gone%d", i, round, i);
            *out_add(&keys, 1) = '\0';
            add(&log, &plain, (const char *)keys.data);
        }
    }
    int rounds = 0;
    while (input.from < log.end) {
        int64_t before = input.from;
        struct memory_log result = filter_with(&input, &log);
        cr_assert_gt(input.from, before, "each round gets on");
        out_done(&log.bytes);
        log.bytes = result.bytes;
        rounds++;
    }
    cr_assert_gt(rounds, 4);
    const char *got = text_of(&log, &text);
    cr_assert(
        strncmp(got, "[0-1 0:old=1] [202-203 ~1005000 202:k0=1 203:gone0]", 51) == 0, "%s", got);
    cr_assert_null(strstr(got, "=0"), "%s", got);
    out_done(&text);
    out_done(&keys);
    out_done(&log.bytes);
}

TEST(cleaner_filter, an_unmapped_tombstone_gets_no_delete_horizon)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    struct out keys = { 0 }, text = { 0 };
    input.map_bytes = 0;
    for (int i = 0; i < OFFSET_MAP_KEYS_MIN - 1; i++)
        out_printf(&keys, "k%d=1 ", i);
    keys.data[keys.len - 1] = '\0';
    add(&log, &plain, (const char *)keys.data);
    add(&log, &plain, "last=1 z"); /* the offset map becomes full in the middle of this batch */
    add(&log, &plain, "y");
    struct memory_log result = filter_with(&input, &log);
    cr_assert_eq(input.from, OFFSET_MAP_KEYS_MIN);
    cr_assert_null(strstr(text_of(&result, &text), "~"), "%s", (char *)text.data);
    out_done(&keys);
    out_done(&text);
    out_done(&result.bytes);
    out_done(&log.bytes);
}

TEST(cleaner_filter, the_last_batch_of_a_live_producer_is_kept_empty)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    struct batch_kind kind = { CODEC_ZSTD, 7, 0, 0 };
    add(&log, &kind, "a=1");
    kind.sequence = 1;
    add(&log, &kind, "a=2 b=2");
    add(&log, &plain, "a=3 b=3");
    input.producers[0] = (struct cleaner_filter_producer){ 9, 0, 0 };
    input.producers[1] = (struct cleaner_filter_producer){ 7, 2, 0 };
    input.producer_count = 2;
    check_filtered(&input, &log, "[1-2 P7/1] [3-4 3:a=3 4:b=3]");
    struct batch_view batch;
    cr_assert_eq(batch_parse(bytes_of(log.bytes.data, log.bytes.len), &batch), BATCH_OK);
    cr_assert_eq(batch_last_sequence(&batch), 2);
    cr_assert_eq(batch.count, 0);
    cr_assert_eq(batch.size, BATCH_HEADER_SIZE);
    cr_assert_eq(batch.max_timestamp, 102);
    input.producer_count = 0; /* the state of the producer has expired */
    check_filtered(&input, &log, "[3-4 3:a=3 4:b=3]");
    out_done(&log.bytes);
}

static const struct batch_kind of_7;

TEST(cleaner_filter, an_empty_batch_keeps_its_transaction_attributes)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    struct batch_view batch;
    add(&log, &of_7, "a=1");
    add_marker(&log, 7, false);
    input.aborted[0] = (struct cleaner_filter_aborted){ 7, 0, 1 };
    input.aborted_count = 1;
    input.producers[0] = (struct cleaner_filter_producer){ 7, 0, 0 };
    input.producer_count = 1;
    check_filtered(&input, &log, "[0-0 P7/0] [1-1 P7/-1 abort]");
    cr_assert_eq(batch_parse(bytes_of(log.bytes.data, log.bytes.len), &batch), BATCH_OK);
    cr_assert_eq(batch.attributes, BATCH_ATTRIBUTE_TRANSACTIONAL);
    out_done(&log.bytes);
}

static const struct batch_kind of_7 = { CODEC_NONE, 7, 0, BATCH_ATTRIBUTE_TRANSACTIONAL };
static const struct batch_kind of_8 = { CODEC_NONE, 8, 0, BATCH_ATTRIBUTE_TRANSACTIONAL };

TEST(cleaner_filter, aborted_records_are_dropped_and_delete_no_others)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add(&log, &plain, "a=1 b=1");
    add(&log, &of_7, "a=2");
    add(&log, &of_8, "b=2");
    add_marker(&log, 7, false);
    add_marker(&log, 8, true);
    input.aborted[0] = (struct cleaner_filter_aborted){ 7, 2, 4 };
    input.aborted_count = 1;
    check_filtered(
        &input, &log, "[0-1 0:a=1] [3-3 P8/0 3:b=2] [4-4 P7/-1 abort] [5-5 P8/-1 commit]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, transactions_of_one_producer_are_independent)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add(&log, &of_7, "a=1");
    add_marker(&log, 7, true);
    add(&log, &of_7, "b=1");
    add_marker(&log, 7, false);
    add(&log, &of_7, "c=1");
    add_marker(&log, 7, true);
    input.aborted[0] = (struct cleaner_filter_aborted){ 7, 2, 3 };
    input.aborted[1] = (struct cleaner_filter_aborted){ 6, 0, 9 };
    input.aborted_count = 2;
    check_filtered(&input, &log,
        "[0-0 P7/0 0:a=1] [1-1 P7/-1 commit] [3-3 P7/-1 abort] [4-4 P7/0 4:c=1] [5-5 P7/-1 "
        "commit]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, a_marker_is_kept_until_its_data_is_gone_and_a_horizon_has_passed)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add(&log, &of_7, "a=1");
    add_marker(&log, 7, true);
    add(&log, &plain, "a=2");
    /* the marker stays, because the log had records of its transaction */
    check_filtered(&input, &log, "[1-1 P7/-1 commit] [2-2 2:a=2]");
    check_filtered(&input, &log, "[1-1 ~1005000 P7/-1 commit] [2-2 2:a=2]");
    input.now_ms = NOW + KEEP - 1;
    check_filtered(&input, &log, "[1-1 ~1005000 P7/-1 commit] [2-2 2:a=2]");
    input.now_ms = NOW + KEEP;
    check_filtered(&input, &log, "[2-2 2:a=2]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, the_marker_of_a_producer_without_data_is_kept)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add_marker(&log, 7, true);
    add(&log, &plain, "a=2");
    input.producers[0] = (struct cleaner_filter_producer){ 7, -1, 0 };
    input.producer_count = 1;
    check_filtered(&input, &log, "[0-0 ~1005000 P7/-1 commit] [1-1 1:a=2]");
    input.now_ms = NOW + 2 * KEEP;
    check_filtered(&input, &log, "[0-0 P7/-1] [1-1 1:a=2]"); /* an empty batch keeps the epoch */
    input.producers[0].epoch = 1;                            /* the producer has a newer epoch */
    check_filtered(&input, &log, "[1-1 1:a=2]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, the_clean_part_is_not_mapped_but_superseded_records_are_dropped)
{
    struct memory_log log = { 0 };
    struct compaction_input input = input_default();
    add(&log, &plain, "a=1 b=1");
    add(&log, &plain, "c=1 a=2");
    input.from = 2;
    check_filtered(&input, &log, "[0-1 1:b=1] [2-3 2:c=1 3:a=2]");
    out_done(&log.bytes);
}

TEST(cleaner_filter, invalid_records_are_refused)
{
    struct memory_log log = { 0 };
    struct batch_view batch;
    struct out out = { 0 };
    struct random random = random_seeded(1);
    uint8_t secret[OFFSET_MAP_SECRET];
    add(&log, &plain, "a=1 b=1");
    be_put32(log.bytes.data + BATCH_AT_COUNT, 3);
    batch_set_crc(log.bytes.data);
    cr_assert_eq(batch_parse(bytes_of(log.bytes.data, log.bytes.len), &batch), BATCH_OK);
    struct cleaner_filter filter = { .cleanable_end = 9 };
    random_bytes(&random, secret, sizeof(secret));
    cr_assert_eq(offset_map_init(&filter.map, 10, 1000, secret), 0);
    cr_assert_eq(cleaner_filter_map_keys(&filter, &batch), -EBADMSG);
    cr_assert_eq(filter.mapped_end, 0);
    filter.mapped_end = 9;
    cr_assert_eq(cleaner_filter_copy(&filter, &batch, &out), -EBADMSG);
    cr_assert_eq(out.len, 0);
    cleaner_filter_done(&filter);
    out_done(&log.bytes);
    out_done(&out);
}
