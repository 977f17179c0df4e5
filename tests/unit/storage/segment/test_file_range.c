/* Reads whose result stays in the segment file (file_range.h). */
#include "storage/segment/file_range.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/storage/storage_test.h"

/* Return a log of about 2 MiB in one segment, with batches of different sizes. */
static struct log *begin(struct storage_test *test, const char *index_interval)
{
    struct random random = random_seeded(1);
    storage_test_setup(test);
    test->config.defaults.segment_bytes = 8 << 20;
    storage_test_open(test);
    struct log *log =
        storage_test_create(test, "t", 1, "index.interval.bytes", index_interval)->logs[0];
    while (log->size_bytes < 2 << 20) {
        if (storage_test_append(test, log, (int32_t)random_between(&random, 1, 300), 1) == -EAGAIN)
            storage_test_turn(test);
    }
    storage_test_pass(test, 1200);
    return log;
}

static struct buffer *read_now(struct storage_test *test, struct log_read read)
{
    cr_assert_eq(log_read(test->storage, &read), 0);
    return read.buffer;
}

static void must_have(struct file_range *range, const struct buffer *copy)
{
    int64_t end = 0;
    uint8_t *bytes = mem_zalloc(copy->len, 1);
    cr_assert_eq(range->buffer.len, copy->len);
    cr_assert_eq(pread(range->fd, bytes, copy->len, (off_t)range->position), (ssize_t)copy->len);
    cr_assert_eq(memcmp(bytes, copy->data, copy->len), 0);
    (void)batch_run_end(buffer_bytes(copy), &end);
    cr_assert_eq(range->end_offset, end);
    mem_free(bytes);
}

static void ranges_equal_copies(const char *index_interval)
{
    struct storage_test test;
    struct file_ranges ranges = { .count_max = 1 };
    struct random random = random_seeded(2);
    struct log *log = begin(&test, index_interval);
    int count = 0;
    for (int i = 0; i < 500; i++) {
        struct log_read read = { .log = log, .at_least_one = true };
        read.offset = random_between(&random, 0, log->end_offset - 1);
        read.end_offset =
            i % 2 ? log->end_offset : random_between(&random, read.offset, log->end_offset);
        read.max_bytes = random_below(&random, 1 << 20);
        struct buffer *copy = read_now(&test, read);
        read.file_ranges = &ranges;
        struct buffer *result = read_now(&test, read);
        bool large = copy && copy->len >= FILE_RANGE_MIN;
        cr_assert_eq(result && file_range_of(result), large, "read %d", i);
        if (large)
            must_have(file_range_of(result), copy);
        count += large;
        buffer_unref(result);
        buffer_unref(copy);
    }
    cr_assert_gt(count, 200);
    cr_assert_eq(ranges.count, 0);
    storage_test_end(&test);
}

TEST(file_range, has_the_batches_that_a_copy_has)
{
    ranges_equal_copies("4096");
    ranges_equal_copies("65536");
}

TEST(file_range, is_limited_in_number_and_outlives_its_topic)
{
    struct storage_test test;
    struct file_ranges ranges = { .count_max = 1 };
    struct log *log = begin(&test, "4096");
    struct log_read read = {
        .log = log, .end_offset = log->end_offset, .max_bytes = 1 << 20, .file_ranges = &ranges
    };
    struct buffer *first = read_now(&test, read), *second = read_now(&test, read);
    cr_assert(file_range_of(first) && !file_range_of(second));
    storage_test_delete(&test, "t");
    storage_test_pass(&test, 1200);
    cr_assert(!platform_test_exists(&test.platform, "t-0"));
    must_have(file_range_of(first), second);
    buffer_unref(first);
    buffer_unref(second);
    storage_test_end(&test);
}

TEST(file_range, has_only_verified_bytes_of_the_page_cache)
{
    struct storage_test test;
    struct file_ranges ranges = { .count_max = 1 };
    struct buffer *buffer;
    (void)begin(&test, "4096");
    storage_test_reopen(&test);
    struct log *log = storage_test_log(&test, "t", 0);
    cr_assert_eq(storage_test_read(&test, log, 1, 400 << 10, &buffer), 0);
    buffer_unref(buffer);
    struct log_read read = {
        .log = log, .end_offset = log->end_offset, .max_bytes = 2 << 20, .file_ranges = &ranges
    };
    buffer = read_now(&test, read);
    cr_assert_lt(buffer->len, 1 << 20, "the rest of the file is not verified");
    buffer_unref(buffer);

    storage_test_check(&test, log);
    uint64_t before = test.platform.calls[CALL_READ_NOWAIT];
    buffer = read_now(&test, read);
    cr_assert(file_range_of(buffer));
    uint32_t calls = (uint32_t)(test.platform.calls[CALL_READ_NOWAIT] - before);
    cr_assert_geq(calls, buffer->len / FILE_RANGE_PROBE);
    buffer_unref(buffer);
    test.platform.faults[CALL_READ_NOWAIT] = (struct disk_fault){ -EAGAIN, NULL, calls - 1 };
    cr_assert_eq(log_read(test.storage, &read), -EINPROGRESS, "the last page is not in the cache");
    log_read_cancel(&read);
    storage_test_end(&test);
}

/* ---- reads that begin with a prefetch ---- */

struct cold_read {
    struct storage_test test;
    struct file_ranges ranges;
    struct log_read read;
    bool done;
    int status;
};

static void cold_read_done(struct log_read *read, int status)
{
    struct cold_read *cold = container_of(read, struct cold_read, read);
    cold->done = true;
    cold->status = status;
}

/* Start a read of 1 MiB that finds nothing in the page cache. */
static void cold_read_start(struct cold_read *cold, struct log *log, int64_t offset)
{
    cold->done = false;
    cold->ranges.count_max = 1;
    cold->read = (struct log_read){ .log = log,
        .offset = offset,
        .end_offset = log->end_offset,
        .max_bytes = 1 << 20,
        .at_least_one = true,
        .file_ranges = &cold->ranges,
        .prefetch = true,
        .done = cold_read_done };
    cold->test.platform.faults[CALL_READ_NOWAIT] = (struct disk_fault){ -EAGAIN };
    cr_assert_eq(log_read(cold->test.storage, &cold->read), -EINPROGRESS);
    cold->test.platform.faults[CALL_READ_NOWAIT] = (struct disk_fault){ 0 };
}

/* Wait for the read, and compare its result with a copy. Returns whether it was a range. */
static bool cold_read_finish(struct cold_read *cold)
{
    struct buffer *copy;
    storage_test_wait(&cold->test, &cold->done);
    cr_assert_eq(cold->status, 0);
    cr_assert_eq(
        storage_test_read(&cold->test, cold->read.log, cold->read.offset, 1 << 20, &copy), 0);
    struct file_range *range = file_range_of(cold->read.buffer);
    cr_assert_gt(copy->len, 900 << 10);
    if (range)
        must_have(range, copy);
    else
        cr_assert(bytes_equal(buffer_bytes(cold->read.buffer), buffer_bytes(copy)));
    buffer_unref(cold->read.buffer);
    buffer_unref(copy);
    return range;
}

TEST(file_range, is_the_result_of_a_prefetch)
{
    struct cold_read cold = { 0 };
    struct buffer *buffer;
    struct log *log = begin(&cold.test, "4096");
    cold_read_start(&cold, log, 1000);
    cr_assert(cold_read_finish(&cold));

    storage_test_reopen(&cold.test); /* now the job must also verify the bytes */
    log = storage_test_log(&cold.test, "t", 0);
    cr_assert_eq(storage_test_read(&cold.test, log, 1, 1, &buffer), 0);
    buffer_unref(buffer);
    cold_read_start(&cold, log, 1000);
    cr_assert(cold_read_finish(&cold));
    storage_test_end(&cold.test);
}

TEST(file_range, is_replaced_by_a_copy_if_the_prefetch_does_not_help)
{
    static const struct {
        enum disk_call call;
        struct disk_fault fault;
        uint64_t jobs;
    } cases[] = {
        { CALL_PREFETCH, { -ENOENT }, 1 },             /* there is no /dev/null */
        { CALL_READ_NOWAIT, { -EAGAIN }, 1 },          /* the file system lacks RWF_NOWAIT */
        { CALL_READ_NOWAIT, { -EAGAIN, NULL, 1 }, 2 }, /* the pages are evicted again */
    };
    struct cold_read cold = { 0 };
    struct log *log = begin(&cold.test, "4096");
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint64_t before = storage_stats(cold.test.storage).reads_cold;
        cold.test.platform.calls[CALL_PREFETCH] = 0;
        cold_read_start(&cold, log, 1000);
        cold.test.platform.faults[cases[i].call] = cases[i].fault;
        storage_test_wait(&cold.test, &cold.done);
        cold.test.platform.faults[cases[i].call] = (struct disk_fault){ 0 };
        cr_assert_eq(storage_stats(cold.test.storage).reads_cold - before, cases[i].jobs);
        cr_assert_eq(cold.test.platform.calls[CALL_PREFETCH], 1);
        cr_assert_not(cold_read_finish(&cold), "case %zu", i);
    }
    storage_test_end(&cold.test);
}

TEST(file_range, is_not_made_if_the_topic_is_deleted_during_the_prefetch)
{
    struct cold_read cold = { 0 };
    cold_read_start(&cold, begin(&cold.test, "4096"), 1000);
    storage_test_delete(&cold.test, "t");
    storage_test_wait(&cold.test, &cold.done);
    cr_assert_eq(cold.status, -ENOENT);
    cr_assert_null(cold.read.buffer);
    storage_test_end(&cold.test);
}
