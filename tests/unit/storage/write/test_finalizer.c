/* Finalizing sealed segments, and finding and logging damage to segments and footers. */
#include "storage/write/finalizer.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/batch.h"
#include "protocol/kafka/record.h"
#include "storage/segment/footer.h"
#include "storage/storage_internal.h"
#include "tests/test.h"
#include "tests/unit/storage/storage_test.h"

enum { SEGMENT = 90000, BATCH = 10 };
#define FIRST "t-0/00000000000000000000"

/* Create a topic with two sealed segments and an active one, all written back. */
static struct log *begin(struct storage_test *test)
{
    storage_test_setup(test);
    test->config.defaults.segment_bytes = SEGMENT;
    test->config.wal_files_max = 16; /* so many files that only the timer starts checkpoints */
    storage_test_open(test);
    struct log *log = storage_test_topic(test, "t", 1);
    storage_test_fill(test, log, 3 * SEGMENT - 20000);
    storage_test_pass(test, 3000);
    cr_assert_eq(log->body->segment_count, 3);
    return log;
}

static struct log *reopen(struct storage_test *test)
{
    storage_test_open(test);
    return storage_test_log(test, "t", 0);
}

static struct log *end_and_reopen(struct storage_test *test)
{
    storage_test_reopen(test);
    return storage_test_log(test, "t", 0);
}

static char *name_of(const struct segment *segment, const char *extension)
{
    return mem_printf("t-0/%020" PRId64 "%s", segment->meta.base_offset, extension);
}

/* Return the position in the file of the batch that contains `offset`. */
static uint64_t position_of(struct storage_test *test, const char *name, int64_t offset)
{
    size_t len;
    uint8_t *bytes = platform_test_file(&test->platform, name, &len);
    cr_assert_not_null(bytes, "%s", name);
    struct bytes run = bytes_of(bytes, len);
    struct batch_view view;
    uint64_t position = 0;
    while (batch_next(&run, &view) == BATCH_OK && batch_last_offset(&view) < offset)
        position += view.size;
    mem_free(bytes);
    return position;
}

static void flip(struct storage_test *test, const char *name, uint64_t at, uint8_t mask)
{
    size_t len;
    uint8_t *bytes = platform_test_file(&test->platform, name, &len);
    cr_assert(bytes && at < len, "%s", name);
    uint8_t byte = bytes[at] ^ mask;
    platform_test_overwrite(&test->platform, name, at, &byte, 1);
    mem_free(bytes);
}

/* Return the last 600 characters of the log output. */
static const char *said_last(const struct storage_test *test)
{
    size_t len = strlen(test->platform.said);
    return test->platform.said + (len > 600 ? len - 600 : 0);
}

/* Read the whole log batch by batch: the offsets from `from` to `end` must be unreadable, and all
 * others must have their original records. */
static void expect_damage(struct storage_test *test, struct log *log, int64_t from, int64_t end)
{
    for (int64_t offset = log->start_offset; offset < log->high_watermark; offset += BATCH) {
        struct buffer *buffer;
        int status = storage_test_read(test, log, offset, 1, &buffer);
        if (offset >= from && offset < end) {
            cr_assert_eq(status, -EBADMSG, "offset %" PRId64 ": %d", offset, status);
            continue;
        }
        cr_assert_eq(status, 0, "offset %" PRId64 ": %d: %s", offset, status, said_last(test));
        struct batch_view view;
        cr_assert_eq(batch_parse(bytes_of(buffer->data, buffer->len), &view), BATCH_OK);
        cr_assert_eq(batch_check(&view), BATCH_OK);
        cr_assert_eq(view.base_offset, offset);
        buffer_unref(buffer);
    }
}

/* ---- footers ------------------------------------------------------------------------------- */

TEST(finalizer, only_sealed_segments_get_a_footer)
{
    struct storage_test test;
    struct log *log = begin(&test);
    struct segment **segments = log->body->segments;
    cr_assert_eq(storage_stats(test.storage).segments_finalized, 2);
    for (int again = 0; again < 3; again++) {
        segments = log->body->segments;
        for (int i = 0; i < 3; i++) {
            char *name = name_of(segments[i], ".idx");
            cr_assert_eq(platform_test_exists(&test.platform, name), i < 2, "%s", name);
            cr_assert_eq(segment_has_digest(segments[i]), i < 2);
            char *path = mem_printf("%s/%s", test.platform.dir, name);
            struct footer footer = { 0 };
            if (i < 2) {
                cr_assert_eq(
                    footer_read(test.platform.platform.disk, path, segments[i]->meta.base_offset,
                        segments[i]->meta.size, segments[i]->meta.digest, &footer),
                    0);
                cr_assert_eq(footer.records,
                    (uint64_t)(segments[i]->meta.end_offset - segments[i]->meta.base_offset));
                cr_assert_eq(footer.max_timestamp, segments[i]->meta.max_timestamp);
            }
            footer_done(&footer);
            mem_free(path);
            mem_free(name);
        }
        log = end_and_reopen(&test);
        storage_test_check(&test, log);
        cr_assert_eq(storage_stats(test.storage).segments_finalized, 0, "once is enough");
    }
    storage_test_end(&test);
}

/* Return the number of logs whose first segment has a footer that needed no read of its file. */
static int count_early_footers(struct storage_test *test, const char *topic, int partitions)
{
    int count = 0;
    for (int i = 0; i < partitions; i++) {
        const struct segment *first = storage_test_log(test, topic, i)->body->segments[0];
        cr_assert(segment_has_digest(first));
        count += first->verified.span_count == 0;
    }
    return count;
}

static void fill_each(struct storage_test *test, const char *topic, int partitions, size_t bytes)
{
    for (int i = 0; i < partitions; i++)
        storage_test_fill(test, storage_test_log(test, topic, i), bytes);
    storage_test_pass(test, 2000);
}

TEST(finalizer, a_limited_number_of_segments_is_not_read_again)
{
    enum { PARTITIONS = EARLY_FOOTERS_MAX + 3 };
    struct storage_test test;
    storage_test_setup(&test);
    test.config.defaults.segment_bytes = SEGMENT;
    storage_test_open(&test);
    (void)storage_test_topic(&test, "t", PARTITIONS);
    fill_each(&test, "t", PARTITIONS, 1);
    fill_each(&test, "t", PARTITIONS, SEGMENT);
    cr_assert_eq(count_early_footers(&test, "t", PARTITIONS), EARLY_FOOTERS_MAX);
    cr_assert_eq(test.storage->finalizer.early_footers.count, EARLY_FOOTERS_MAX);

    (void)storage_test_topic(&test, "later", 2);
    storage_test_pass(&test, EARLY_FOOTER_IDLE_MS);
    fill_each(&test, "later", 2, SEGMENT + 20000);
    cr_assert_eq(count_early_footers(&test, "later", 2), 2, "idle segments make room");
    storage_test_end(&test);
}

TEST(finalizer, a_kill_before_the_checkpoint_repeats_it)
{
    struct storage_test test;
    struct log *log = begin(&test);
    uint64_t digest = log->body->segments[0]->meta.digest;
    cr_assert_eq(storage_stats(test.storage).checkpoints, 0);
    storage_test_kill(&test);
    log = storage_test_log(&test, "t", 0);
    cr_assert(!segment_has_digest(log->body->segments[0]), "no checkpoint said it");
    storage_test_pass(&test, 1000);
    cr_assert(segment_has_digest(log->body->segments[0]));
    cr_assert_eq(log->body->segments[0]->meta.digest, digest, "the bytes are the same");
    storage_test_end(&test);
}

TEST(finalizer, a_footer_is_durable_before_a_checkpoint_has_its_digest)
{
    struct storage_test test;
    struct log *log = begin(&test);
    cr_assert(segment_has_digest(log->body->segments[0]));
    /* a sealed segment whose records are all in the ring buffer of the write-ahead log */
    storage_test_fill(&test, log, SEGMENT / 3);
    cr_assert_eq(log->body->segment_count, 4);
    test.platform.faults[CALL_SYNC] = (struct disk_fault){ -EIO, ".idx", 0 };
    storage_test_pass(&test, 3000);
    cr_assert_eq(test.failed, -EIO, "no sync fails lightly");
    storage_test_crash(&test);
    test.platform.faults[CALL_SYNC].status = 0;
    log = reopen(&test);
    storage_test_check(&test, log);
    storage_test_end(&test);
}

TEST(finalizer, a_full_disk_delays_it)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.defaults.segment_bytes = SEGMENT;
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    test.platform.faults[CALL_WRITE] = (struct disk_fault){ -ENOSPC, ".idx", 0 };
    storage_test_fill(&test, log, 2 * SEGMENT);
    storage_test_pass(&test, 3000);
    cr_assert_eq(storage_stats(test.storage).segments_finalized, 0);
    cr_assert_eq(test.failed, 0);
    storage_test_check(&test, log);
    test.platform.faults[CALL_WRITE].status = 0;
    storage_test_pass(&test, FINALIZER_RETRY_MS + 1000);
    cr_assert_geq(storage_stats(test.storage).segments_finalized, 1);
    cr_assert(segment_has_digest(log->body->segments[0]));
    storage_test_end(&test);
}

TEST(finalizer, footers_are_removed_with_segments_and_topics)
{
    struct storage_test test;
    struct log *log = begin(&test);
    char *name = name_of(log->body->segments[1], ".idx");
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    cr_assert_eq(
        write_batch_raise_start(&writes.writes, log, log->body->segments[1]->meta.base_offset), 0);
    write_test_commit(&test, &writes);
    storage_test_wait(&test, &writes.done);
    write_test_end(&writes);
    storage_test_pass(&test, 70000);
    cr_assert(!platform_test_exists(&test.platform, FIRST ".log"));
    cr_assert(!platform_test_exists(&test.platform, FIRST ".idx"));
    cr_assert(platform_test_exists(&test.platform, name));
    storage_test_delete(&test, "t");
    storage_test_pass(&test, 70000);
    cr_assert(!platform_test_exists(&test.platform, "t-0"), "the directory is gone: it was empty");
    mem_free(name);
    storage_test_end(&test);
}

TEST(finalizer, loads_the_index_from_the_footer)
{
    struct storage_test test;
    struct log *log = begin(&test);
    cr_assert_eq(storage_test_close(&test), 0);
    log = reopen(&test);
    struct segment *segment = log->body->segments[1];
    struct buffer *buffer;
    cr_assert_eq(segment->index.count, 0);
    int64_t offset = segment->meta.end_offset - BATCH;
    cr_assert_eq(storage_test_read(&test, log, offset, 1, &buffer), 0);
    buffer_unref(buffer);
    cr_assert_eq(segment->index.from, 0);
    cr_assert_gt(segment->index.count, 5);
    cr_assert_not_null(segment->extents);
    cr_assert_eq(verified_ranges_end(&segment->verified, 0), 0, "the first extent was not read");
    cr_assert_eq(
        verified_ranges_end(&segment->verified, segment->meta.size - 1), segment->meta.size);
    storage_test_end(&test);
}

TEST(finalizer, limits_the_memory_of_footers)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.defaults.segment_bytes = SEGMENT;
    test.config.defaults.index_interval_bytes = 500;
    test.config.index_bytes_max = 5000;
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, 10 * SEGMENT);
    storage_test_pass(&test, 3000);
    log = end_and_reopen(&test);
    for (int64_t offset = log->end_offset - 1; offset > 0; offset -= 37) {
        struct buffer *buffer;
        cr_assert_eq(storage_test_read(&test, log, offset, 1, &buffer), 0);
        buffer_unref(buffer);
        storage_test_turn(&test);
        cr_assert_leq(test.storage->file_cache.index_bytes, 5000);
    }
    storage_test_check(&test, log);
    storage_test_end(&test);
}

TEST(finalizer, rebuilds_missing_damaged_or_foreign_footers)
{
    for (int what = 0; what < 4; what++) {
        struct storage_test test;
        struct log *log = begin(&test);
        char *other = name_of(log->body->segments[1], ".idx");
        size_t len, other_len;
        uint8_t *good, *bytes;
        cr_assert_eq(storage_test_close(&test), 0);
        good = platform_test_file(&test.platform, FIRST ".idx", &len);
        bytes = platform_test_file(&test.platform, other, &other_len);
        if (what == 0) {
            char *path = mem_printf("%s/" FIRST ".idx", test.platform.dir);
            cr_assert_eq(remove(path), 0);
            mem_free(path);
        } else if (what == 1) {
            flip(&test, FIRST ".idx", 200, 1);
        } else if (what == 2) {
            platform_test_truncate(&test.platform, FIRST ".idx", len / 2);
        } else {
            platform_test_overwrite(&test.platform, FIRST ".idx", 0, bytes, other_len);
            platform_test_truncate(&test.platform, FIRST ".idx", other_len);
        }
        mem_free(bytes);
        log = reopen(&test);
        storage_test_check(&test, log);
        storage_test_pass(&test, 1000);
        cr_assert_eq(storage_stats(test.storage).segments_finalized, 1);
        bytes = platform_test_file(&test.platform, FIRST ".idx", &other_len);
        cr_assert(bytes_equal(bytes_of(good, len), bytes_of(bytes, other_len)));
        mem_free(bytes);
        mem_free(good);
        mem_free(other);
        storage_test_end(&test);
    }
}

/* ---- damage -------------------------------------------------------------------------------- */

/* Flip a byte in each header field of a batch and in its records: in a sealed segment, in the
 * active one, and in a sealed one without its footer. */
TEST(finalizer, a_flipped_byte_damages_one_batch_and_is_logged, .timeout = 60)
{
    static const uint8_t places[3][6] = { { 0, 11, 15, 20, 40, 66 }, { 6, 8, 11, 12, 16, 66 },
        { 7, 9, 14, 16, 30, 80 } };
    struct storage_test test;
    struct log *log = begin(&test);
    char *active = name_of(log->body->segments[2], ".log");
    int64_t active_offset = log->body->segments[2]->meta.base_offset + 3 * BATCH;
    cr_assert_eq(storage_test_close(&test), 0);
    for (int where = 0; where < 3; where++) {
        const char *name = where == 1 ? active : FIRST ".log";
        int64_t offset = where == 1 ? active_offset : 100;
        uint64_t begin_at = position_of(&test, name, offset);
        for (size_t i = 0; i < ARRAY_COUNT(places[where]); i++) {
            char text[100];
            uint64_t at = begin_at + places[where][i];
            uint8_t mask = (uint8_t)(1 + (at * 37) % 255);
            flip(&test, name, at, mask);
            if (where == 2)
                flip(&test, FIRST ".idx", 30, 1);
            log = reopen(&test);
            expect_damage(&test, log, offset, offset + BATCH);
            (void)snprintf(text, sizeof(text),
                "t-0: offsets %" PRId64 " to %" PRId64 " are damaged", offset, offset + BATCH - 1);
            cr_assert(platform_test_said(&test.platform, text), "%s", said_last(&test));
            cr_assert_eq(storage_test_close(&test), 0);
            flip(&test, name, at, mask);
            if (where == 2)
                flip(&test, FIRST ".idx", 30, 1);
        }
    }
    log = reopen(&test);
    storage_test_check(&test, log);
    mem_free(active);
    storage_test_end(&test);
}

/* The batch's checksum does not cover the base offset; the gap between offsets shows the change. */
TEST(finalizer, a_changed_base_offset_is_damage)
{
    struct storage_test test;
    struct log *log = begin(&test);
    struct segment *active = log->body->segments[2];
    char *name = name_of(active, ".log");
    int64_t offset = active->meta.base_offset + 3 * BATCH;
    cr_assert_eq(storage_test_close(&test), 0);
    uint8_t bytes[8];
    be_put64(bytes, (uint64_t)offset + 4);
    platform_test_overwrite(&test.platform, name, position_of(&test, name, offset), bytes, 8);
    log = reopen(&test);
    expect_damage(&test, log, offset, offset + BATCH);
    mem_free(name);
    storage_test_end(&test);
}

TEST(finalizer, a_damaged_segment_gets_no_footer)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.defaults.segment_bytes = SEGMENT;
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, SEGMENT / 2);
    cr_assert_eq(storage_test_close(&test), 0);
    flip(&test, FIRST ".log", position_of(&test, FIRST ".log", 50) + 70, 4);
    log = reopen(&test);
    storage_test_fill(&test, log, SEGMENT);
    storage_test_pass(&test, 3000);
    cr_assert_eq(storage_stats(test.storage).segments_finalized, 0);
    cr_assert(!segment_has_digest(log->body->segments[0]));
    cr_assert(
        platform_test_said(&test.platform, "t-0: offsets 50 to 59 are damaged"), "while it sealed");
    expect_damage(&test, log, 50, 60);
    log = end_and_reopen(&test);
    expect_damage(&test, log, 50, 60);
    storage_test_end(&test);
}

TEST(finalizer, reports_two_damages_separately)
{
    struct storage_test test;
    struct log *log = begin(&test);
    cr_assert_eq(storage_test_close(&test), 0);
    uint64_t first = position_of(&test, FIRST ".log", 100);
    uint64_t behind = position_of(&test, FIRST ".log", 110);
    uint64_t second = position_of(&test, FIRST ".log", 300);
    flip(&test, FIRST ".log", first + 8, 0x7f);
    flip(&test, FIRST ".log", second + 16, 0x55);
    log = reopen(&test);
    struct buffer *buffer;
    cr_assert_eq(storage_test_read(&test, log, 0, 1 << 20, &buffer), 0);
    cr_assert_eq(buffer->len, first);
    buffer_unref(buffer);
    for (int round = 0; round < 2; round++) {
        cr_assert_eq(storage_test_read(&test, log, 105, 1 << 20, &buffer), -EBADMSG);
        cr_assert_eq(storage_test_read(&test, log, 110, 1 << 20, &buffer), 0);
        cr_assert_eq(buffer->len, second - behind);
        buffer_unref(buffer);
        cr_assert_eq(storage_test_read(&test, log, 300, 1 << 20, &buffer), -EBADMSG);
        cr_assert_eq(storage_test_read(&test, log, 310, 1 << 20, &buffer), 0);
        buffer_unref(buffer);
    }
    storage_test_end(&test);
}

/* If the header of a batch is destroyed, the next batch must be searched for. A record value that
 * looks like a batch must not be mistaken for this batch. */
static void find_behind_fakes(int behind)
{
    struct storage_test test;
    storage_test_setup(&test);
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, BATCH, -1), 0);
    struct out inner = storage_test_batch(&test, log, 15, 2), outer = { 0 };
    batch_set_base_offset(inner.data, 15);
    batch_set_leader_epoch(inner.data, 0);
    struct batch_builder builder = { 0 };
    struct batch_options options = batch_options_plain(CODEC_NONE);
    batch_builder_begin(&builder, &options);
    struct record_view record = { .value = bytes_of(inner.data, inner.len) };
    for (int i = 0; i < BATCH; i++)
        cr_assert_eq(batch_builder_append(&builder, &record), 0);
    cr_assert_eq(batch_builder_finish(&builder, NULL, &outer), 0);
    batch_builder_done(&builder);
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    write_batch_append(&writes.writes, log, bytes_of(outer.data, outer.len));
    write_test_commit(&test, &writes);
    storage_test_wait(&test, &writes.done);
    write_test_end(&writes);
    out_done(&inner);
    out_done(&outer);
    for (int i = 0; i < behind; i++)
        cr_assert_eq(storage_test_append(&test, log, BATCH, -1), 0);
    cr_assert_eq(storage_test_close(&test), 0);
    flip(&test, FIRST ".log", position_of(&test, FIRST ".log", 10) + 9, 1);
    log = reopen(&test);
    expect_damage(&test, log, 10, 20);
    struct buffer *buffer;
    cr_assert_eq(storage_test_read(&test, log, 15, 1, &buffer), -EBADMSG);
    storage_test_end(&test);
}

TEST(finalizer, ignores_a_batch_inside_a_record_value)
{
    find_behind_fakes(3);
    find_behind_fakes(0);
}

TEST(finalizer, a_truncated_file_is_damaged_at_its_end)
{
    struct storage_test test;
    struct log *log = begin(&test);
    int64_t end = log->body->segments[0]->meta.end_offset;
    cr_assert_eq(storage_test_close(&test), 0);
    platform_test_truncate(
        &test.platform, FIRST ".log", position_of(&test, FIRST ".log", end - 2 * BATCH) + 5);
    log = reopen(&test);
    expect_damage(&test, log, end - 2 * BATCH, end);
    storage_test_end(&test);
}

/* ---- verification ---------------------------------------------------------------------------- */

TEST(finalizer, verifies_bytes_once_in_a_worker)
{
    struct storage_test test;
    struct log *log = begin(&test);
    log = end_and_reopen(&test);
    storage_test_check(&test, log);
    uint64_t cold = storage_stats(test.storage).reads_cold;
    cr_assert_gt(cold, 0);
    uint64_t warm = storage_stats(test.storage).reads_warm;
    storage_test_check(&test, log);
    cr_assert_eq(storage_stats(test.storage).reads_cold, cold, "nothing is cold any more");
    cr_assert_gt(storage_stats(test.storage).reads_warm, warm);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(verified_ranges_end(&log->body->segments[i]->verified, 0),
            log->body->segments[i]->meta.size);
    storage_test_end(&test);
}

TEST(finalizer, timestamp_searches_use_only_verified_indexes)
{
    struct storage_test test;
    struct log *log = begin(&test);
    struct segment *segment = log->body->segments[2];
    char *active = name_of(segment, ".log");
    int64_t offset = segment->meta.base_offset + 5 * BATCH;
    struct log_find_time find;
    cr_assert_eq(storage_test_find(&test, log, -1, true, &find), 0);
    int64_t newest_ms = find.timestamp_ms, newest = find.offset;
    cr_assert_eq(storage_test_close(&test), 0);
    /* Increase the largest timestamp of a batch in the middle. */
    uint64_t at = position_of(&test, active, offset) + BATCH_AT_MAX_TIMESTAMP;
    flip(&test, active, at + 1, 0x40);
    log = reopen(&test);
    struct buffer *buffer;
    /* this read loads the index */
    cr_assert_eq(storage_test_read(&test, log, log->end_offset - 1, 1, &buffer), 0);
    buffer_unref(buffer);
    int status = storage_test_find(&test, log, newest_ms, false, &find);
    cr_assert(status == -EBADMSG || find.offset == newest, "%d, %" PRId64, status, find.offset);
    flip(&test, active, at + 1, 0x40);
    mem_free(active);
    storage_test_end(&test);
}
