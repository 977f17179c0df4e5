/* Retention: by size and by time, below the limits of segments, and with wrong clocks. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "storage/log/rolling.h"
#include "tests/test.h"
#include "tests/unit/storage/storage_test.h"

static const int64_t minute_ms = 60000, hour_ms = 3600000, day_ms = 86400000;

static int segments(struct storage_test *test, int64_t from, int64_t to)
{
    int count = 0;
    for (int64_t base = from; base < to; base++) {
        char name[64];
        (void)snprintf(name, sizeof(name), "t-0/%020" PRId64 ".log", base);
        count += platform_test_exists(&test->platform, name);
    }
    return count;
}

TEST(retention, by_size)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.retention_check_ms = 1000;
    test.timestamp = test.platform.wall_ms;
    storage_test_open(&test);
    struct topic *topic = storage_test_create(&test, "t", 1, "retention.bytes", "150000");
    struct log *log = topic->logs[0];
    storage_test_fill(&test, log, 400 * 1024);
    int64_t end = log->end_offset;
    storage_test_pass(&test, 2500);
    cr_assert_gt(log->start_offset, 0);
    cr_assert_eq(log->end_offset, end);
    cr_assert_geq(log->size_bytes, 150000);
    cr_assert_lt(log->size_bytes, 150000 + 65536);
    storage_test_check(&test, log);
    struct buffer *buffer;
    cr_assert_eq(storage_test_read(&test, log, log->start_offset - 1, 100, &buffer), -ERANGE);
    int64_t start = log->start_offset;
    cr_assert_gt(segments(&test, 0, start), 0, "the files stay for a minute");
    storage_test_pass(&test, 61000);
    cr_assert_eq(segments(&test, 0, start), 0);
    cr_assert_gt(segments(&test, start, end), 1);
    storage_test_fill(&test, log, 200 * 1024);
    storage_test_pass(&test, 2500);
    cr_assert_gt(log->start_offset, start);
    start = log->start_offset;
    storage_test_kill(&test);
    log = storage_test_log(&test, "t", 0);
    cr_assert_eq(log->start_offset, start);
    storage_test_check(&test, log);
    cr_assert_gt(storage_stats(test.storage).replayed_records, 0);
    storage_test_end(&test);
}

TEST(retention, by_time_includes_the_active_segment)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.retention_check_ms = 1000;
    test.timestamp = test.platform.wall_ms;
    storage_test_open(&test);
    struct topic *topic = storage_test_create(&test, "t", 1, "retention.ms", "5000");
    struct log *log = topic->logs[0];
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_pass(&test, 4000);
    cr_assert_eq(log->start_offset, 0);
    storage_test_pass(&test, 3000);
    cr_assert_eq(log->start_offset, 10);
    cr_assert_eq(log->size_bytes, 0);
    cr_assert_eq(storage_test_append(&test, log, 5, -1), 0);
    cr_assert_eq(log->end_offset, 15);
    storage_test_check(&test, log);
    storage_test_reopen(&test);
    log = storage_test_log(&test, "t", 0);
    cr_assert_eq(log->start_offset, 10);
    cr_assert_eq(segments(&test, 0, 1), 0, "closing does not wait for the delay");
    storage_test_check(&test, log);
    storage_test_end(&test);
}

TEST(retention, ignores_future_timestamps_and_compacted_topics)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.retention_check_ms = 1000;
    test.config.defaults.retention_ms = 5000;
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    struct topic *compacted = storage_test_create(&test, "c", 1, "cleanup.policy", "compact");
    test.timestamp = test.platform.wall_ms + INT64_C(100) * 24 * 3600 * 1000;
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    test.timestamp = test.platform.wall_ms;
    cr_assert_eq(storage_test_append(&test, compacted->logs[0], 10, -1), 0);
    storage_test_pass(&test, 7000);
    cr_assert_eq(log->start_offset, 10);
    cr_assert_eq(compacted->logs[0]->start_offset, 0);
    storage_test_end(&test);
}

TEST(retention, minus_one_keeps_records_and_changes_apply_at_once)
{
    struct storage_test test;
    struct write_test writes = { 0 };
    char name[] = "retention.ms", value[] = "5000";
    struct topic_config_entry entry = { name, value };
    storage_test_setup(&test);
    test.config.retention_check_ms = 1000;
    test.config.defaults.retention_ms = 1000;
    test.timestamp = test.platform.wall_ms;
    storage_test_open(&test);
    struct topic *topic = storage_test_create(&test, "t", 1, "retention.ms", "-1");
    struct log *log = topic->logs[0];
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_pass(&test, 20000);
    cr_assert_eq(log->start_offset, 0);
    write_batch_init(&writes.writes, NULL);
    cr_assert_eq(write_batch_set_topic_config(&writes.writes, test.storage, topic, &entry, 1), 0);
    write_test_commit(&test, &writes);
    storage_test_wait(&test, &writes.done);
    write_test_end(&writes);
    storage_test_pass(&test, 2000);
    cr_assert_eq(log->start_offset, 10);
    storage_test_end(&test);
}

static int raise_start(struct storage_test *test, struct log *log, int64_t offset)
{
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    int status = write_batch_raise_start(&writes.writes, log, offset);
    if (status == 0) {
        write_test_commit(test, &writes);
        cr_assert_eq(writes.status, 0);
        storage_test_wait(test, &writes.done);
    }
    write_test_end(&writes);
    return status;
}

/* A scrub must not remove segment files that were dropped by a put that is not durable yet: a crash
 * may bring them back. */
TEST(retention, a_scrub_keeps_files_that_wait_for_removal)
{
    struct storage_test test;
    storage_test_begin(&test);
    (void)storage_test_topic(&test, "a", 1); /* the scrub begins with this topic's directory */
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, 400 * 1024);
    storage_test_pass(&test, 1200);
    int64_t end = log->end_offset;
    int count = segments(&test, 0, end);
    cr_assert_geq(count, 6);
    test.platform.hold_jobs = true;
    storage_test_kill(&test);
    log = storage_test_log(&test, "t", 0);
    cr_assert_eq(raise_start(&test, log, end), 0);
    test.platform.hold_jobs = false;
    storage_test_pass(&test, 1000);
    cr_assert_eq(segments(&test, 0, end), count, "file.delete.delay.ms is a minute");
    storage_test_pass(&test, 61000);
    cr_assert_eq(segments(&test, 0, end), 0);
    storage_test_end(&test);
}

TEST(retention, records_can_be_deleted_up_to_the_high_watermark)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, 100 * 1024);
    cr_assert_eq(raise_start(&test, log, log->high_watermark + 1), -ERANGE);
    cr_assert_eq(raise_start(&test, log, 15), 0);
    cr_assert_eq(log->start_offset, 15);
    struct buffer *buffer;
    cr_assert_eq(storage_test_read(&test, log, 14, 100, &buffer), -ERANGE);
    storage_test_check(&test, log);
    /* Delete all records while the last ones are still in the ring buffer of the write-ahead
     * log. */
    storage_test_pass(&test, 1200);
    uint64_t written = storage_stats(test.storage).writeback_bytes;
    storage_test_fill(&test, log, 20 * 1024);
    cr_assert_eq(storage_stats(test.storage).writeback_bytes, written);
    int64_t end = log->end_offset;
    cr_assert_eq(raise_start(&test, log, end), 0);
    cr_assert_eq(log->size_bytes, 0);
    cr_assert_eq(storage_test_append(&test, log, 7, -1), 0);
    cr_assert_eq(storage_test_read(&test, log, end, 100, &buffer), 0);
    buffer_unref(buffer);
    storage_test_pass(&test, 1200);
    storage_test_check(&test, log); /* this reads from the file */
    storage_test_kill(&test);
    log = storage_test_log(&test, "t", 0);
    cr_assert_eq(log->start_offset, end);
    cr_assert_eq(log->end_offset, end + 7);
    storage_test_check(&test, log);
    /* Closing removes all segment files of the log. */
    storage_test_fill(&test, log, 400 * 1024);
    storage_test_pass(&test, 1200);
    end = log->end_offset;
    cr_assert_geq(segments(&test, 0, end), 6);
    cr_assert_eq(raise_start(&test, log, end), 0);
    cr_assert_eq(storage_test_close(&test), 0);
    cr_assert_eq(segments(&test, 0, end), 0);
    storage_test_end(&test);
}

/* ---- limits below those of segments ---------------------------------------------------------- */

/* Open a storage with Kafka's defaults for segments, and create the topic "t". */
static struct log *begin(struct storage_test *test, const char *key, const char *value)
{
    storage_test_setup(test);
    test->config.defaults = storage_config_default().defaults;
    test->config.retention_check_ms = minute_ms;
    storage_test_open(test);
    return storage_test_create(test, "t", 1, key, value)->logs[0];
}

/* Append a record with the time of the wall clock. */
static void append(struct storage_test *test, struct log *log)
{
    test->timestamp = test->platform.wall_ms;
    cr_assert_eq(storage_test_append(test, log, 1, -1), 0);
}

/* Let time pass, with one check of retention at its end. */
static void pass(struct storage_test *test, int64_t ms)
{
    test->platform.now_ns += (ms - minute_ms) * CLOCK_NS_PER_MS;
    test->platform.wall_ms += ms - minute_ms;
    platform_test_pass(&test->platform, minute_ms);
    storage_test_settle(test);
}

TEST(retention, bytes_below_the_segment_size_bound_the_log)
{
    struct storage_test test;
    struct log *log = begin(&test, "retention.bytes", "2000000");
    test.timestamp = test.platform.wall_ms;
    test.size = 2000;
    storage_test_fill(&test, log, 6000000);
    pass(&test, minute_ms);
    cr_assert_geq(log->size_bytes, 2000000);
    cr_assert_lt(log->size_bytes, 2000000 + ROLLING_BYTES_MIN);
    cr_assert(platform_test_said(&test.platform, "bytes): beyond retention.bytes=2000000"));
    storage_test_kill(&test);
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    storage_test_end(&test);
}

TEST(retention, a_replay_with_smaller_segments_leaves_no_rest_in_the_old_file)
{
    struct storage_test test;
    struct log *log = begin(&test, NULL, NULL);
    size_t len;
    storage_test_fill(&test, log, 10000);
    uint64_t checkpointed = log->size_bytes;
    storage_test_reopen(&test);
    storage_test_fill(&test, storage_test_log(&test, "t", 0), 50000);
    storage_test_pass(&test, 1200);
    test.config.defaults.segment_bytes = 8000;
    storage_test_kill(&test);
    mem_free(platform_test_file(&test.platform, "t-0/00000000000000000000.log", &len));
    cr_assert_eq(len, checkpointed);
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    storage_test_end(&test);
}

TEST(retention, time_below_the_segment_time_bounds_a_busy_log)
{
    struct storage_test test;
    struct log *log = begin(&test, "retention.ms", "3600000");
    for (int i = 0; i < 36; i++) {
        append(&test, log);
        pass(&test, 5 * minute_ms);
        cr_assert_geq(log->end_offset - log->start_offset, i < 12 ? i + 1 : 12, "an hour stays");
        cr_assert_leq(log->end_offset - log->start_offset, 15, "and at most a quarter more");
    }
    cr_assert(platform_test_said(&test.platform, "t-0: retention deletes offsets 0 to 3 ("));
    cr_assert(platform_test_said(&test.platform, "bytes): older than retention.ms=3600000"));
    storage_test_end(&test);
}

TEST(retention, an_import_of_sparse_records_makes_few_segments)
{
    struct storage_test test;
    struct log *log = begin(&test, "retention.ms", "60000");
    for (int i = 0; i < 200; i++) {
        test.timestamp = test.platform.wall_ms - day_ms + i * 2 * minute_ms;
        cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
        storage_test_settle(&test);
    }
    cr_assert_eq(storage_stats(test.storage).rolls + 1, ROLLING_SEGMENTS_MAX);
    storage_test_end(&test);
}

/* ---- wrong clocks ---------------------------------------------------------------------------- */

/* Stop the storage, and start it when the clock shows this time. */
static struct log *boot(struct storage_test *test, int64_t wall_ms, bool crash)
{
    if (crash)
        storage_test_crash(test);
    else
        cr_assert_eq(storage_test_close(test), 0);
    platform_test_set_clock(&test->platform, wall_ms);
    storage_test_open(test);
    return storage_test_log(test, "t", 0);
}

static void set_clock(struct storage_test *test, int64_t wall_ms)
{
    platform_test_set_clock(&test->platform, wall_ms);
    storage_test_settle(test);
}

/* Check that the log keeps all records for the 7 days of its retention, and then none. */
static void expect_a_week(struct storage_test *test, struct log *log)
{
    pass(test, 7 * day_ms - hour_ms);
    cr_assert_eq(log->start_offset, 0, "%s", test->platform.said);
    pass(test, 2 * hour_ms);
    cr_assert_eq(log->start_offset, log->end_offset);
    storage_test_end(test);
}

TEST(retention, a_boot_in_1970_loses_no_record)
{
    for (int variant = 0; variant < 8; variant++) {
        bool earlier_records = variant & 1, crash = variant & 2,
             corrected_at_run_time = variant & 4;
        struct storage_test test;
        struct log *log = begin(&test, NULL, NULL);
        int64_t now_ms = test.platform.wall_ms;
        if (earlier_records)
            append(&test, log);
        log = boot(&test, 10000, crash);
        append(&test, log);
        pass(&test, minute_ms);
        if (corrected_at_run_time)
            set_clock(&test, now_ms + minute_ms);
        else
            log = boot(&test, now_ms + minute_ms, crash);
        expect_a_week(&test, log);
    }
}

TEST(retention, a_record_of_1970_that_arrives_after_the_correction_loses_none)
{
    struct storage_test test;
    (void)begin(&test, NULL, NULL);
    int64_t now_ms = test.platform.wall_ms;
    struct log *log = boot(&test, 10000, false);
    append(&test, log);
    set_clock(&test, now_ms);
    cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    expect_a_week(&test, log);
}

TEST(retention, a_step_forward_is_no_time)
{
    struct storage_test test;
    struct log *log = begin(&test, NULL, NULL);
    append(&test, log);
    set_clock(&test, test.platform.wall_ms + 30 * day_ms);
    cr_assert(platform_test_said(&test.platform, "clock was set forward by 2592000 s"));
    expect_a_week(&test, log);
}

TEST(retention, records_of_a_clock_that_was_ahead_do_not_stay_for_ever)
{
    struct storage_test test;
    struct log *log = begin(&test, NULL, NULL);
    int64_t now_ms = test.platform.wall_ms;
    set_clock(&test, now_ms + 20000 * day_ms);
    append(&test, log);
    set_clock(&test, now_ms);
    for (int day = 0; day < 16; day++) { /* the device never runs for a week */
        append(&test, log);
        log = boot(&test, test.platform.wall_ms, false);
        pass(&test, day_ms);
        cr_assert(day >= 7 || log->start_offset == 0);
    }
    cr_assert_eq(log->start_offset, 9);
    storage_test_end(&test);
}

TEST(retention, old_records_behind_those_of_a_wrong_clock_do_not_take_them_along)
{
    struct storage_test test;
    (void)begin(&test, NULL, NULL);
    int64_t now_ms = test.platform.wall_ms;
    append(&test, boot(&test, 10000, false));
    struct log *log = boot(&test, now_ms, false);
    test.timestamp = now_ms - 100 * day_ms;
    cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    expect_a_week(&test, log);
}

TEST(retention, time_counts_while_the_broker_is_stopped_or_suspended)
{
    struct storage_test test;
    struct log *log = begin(&test, NULL, NULL);
    append(&test, log);
    test.platform.wall_ms += 8 * day_ms;
    pass(&test, minute_ms);
    cr_assert_eq(log->start_offset, 1);
    append(&test, log);
    int64_t later_ms = test.platform.wall_ms + 8 * day_ms;
    log = boot(&test, 10000, false);
    set_clock(&test, later_ms);
    pass(&test, minute_ms);
    cr_assert_eq(log->start_offset, 2, "also if it boots in 1970");
    test.timestamp = 1000;
    cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    pass(&test, minute_ms);
    cr_assert_eq(log->start_offset, 3, "a producer's old timestamp is old, as in Kafka");
    storage_test_end(&test);
}
