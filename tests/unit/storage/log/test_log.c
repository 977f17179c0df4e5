/* A partition's log through storage.h: appends, durability, reads from ring and files, sealing of
 * segments, timestamp searches, damage, large batches. */
#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/record.h"
#include "storage/put_durability.h"
#include "storage/segment/file_cache.h"
#include "storage/segment/index.h"
#include "storage/storage_internal.h"
#include "storage/write/large_batch.h"
#include "tests/test.h"
#include "tests/unit/storage/storage_test.h"

/* Write all records to their segments. */
static void write_back(struct storage_test *test)
{
    storage_test_pass(test, 1200);
}

TEST(log, appends_and_reads_back)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    for (int i = 1; i <= 20; i++)
        cr_assert_eq(storage_test_append(&test, log, i, -1), 0);
    cr_assert_eq(log->end_offset, 210);
    cr_assert_eq(log->high_watermark, 210);
    cr_assert_eq(log->last_stable_offset, 210);
    storage_test_check(&test, log);
    cr_assert_gt(storage_stats(test.storage).reads_ring, 0);
    cr_assert_eq(storage_stats(test.storage).reads_warm, 0);
    storage_test_end(&test);
}

TEST(log, reads_written_back_records_from_the_file)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert(!platform_test_exists(&test.platform, "t-0"), "an idle partition has no directory");
    for (int i = 1; i <= 20; i++)
        cr_assert_eq(storage_test_append(&test, log, i, -1), 0);
    write_back(&test);
    storage_test_check(&test, log);
    struct storage_stats stats = storage_stats(test.storage);
    cr_assert_eq(stats.reads_ring, 0);
    cr_assert_gt(stats.reads_warm, 0);
    cr_assert_eq(stats.reads_cold, 0);

    size_t len;
    uint8_t *bytes = platform_test_file(&test.platform, "t-0/00000000000000000000.log", &len);
    cr_assert_eq(len, log->size_bytes, "the file ends where the data does");
    struct bytes run = bytes_of(bytes, len);
    struct batch_view batch;
    int64_t offset = 0;
    while (batch_next(&run, &batch) == BATCH_OK) {
        cr_assert_eq(batch.base_offset, offset);
        cr_assert_eq(batch.leader_epoch, 0);
        cr_assert_eq(batch_check(&batch), BATCH_OK);
        offset = batch_last_offset(&batch) + 1;
    }
    cr_assert_eq(offset, 210);
    cr_assert_eq(run.len, 0);
    mem_free(bytes);
    storage_test_end(&test);
}

/* Even with the largest index interval, a read on the event loop must not read the batch headers of
 * a whole segment. */
TEST(log, a_large_index_interval_needs_few_reads)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.defaults.segment_bytes = 8 << 20;
    storage_test_open(&test);
    struct log *log =
        storage_test_create(&test, "t", 1, "index.interval.bytes", "2147483647")->logs[0];
    storage_test_fill(&test, log, 1 << 20);
    write_back(&test);
    struct buffer *buffer;
    uint64_t reads = test.platform.calls[CALL_READ_NOWAIT],
             warm = storage_stats(test.storage).reads_warm;
    cr_assert_eq(storage_test_read(&test, log, log->end_offset - 10, 1, &buffer), 0);
    buffer_unref(buffer);
    cr_assert_eq(storage_stats(test.storage).reads_warm, warm + 1);
    cr_assert_leq(test.platform.calls[CALL_READ_NOWAIT] - reads, INDEX_STEP_MAX / 4096 + 4);
    storage_test_end(&test);
}

TEST(log, reads_uncached_bytes_in_a_worker)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, 200 * 1024);
    storage_test_reopen(&test);
    log = storage_test_log(&test, "t", 0);
    storage_test_check(&test, log);
    uint64_t cold = storage_stats(test.storage).reads_cold;
    cr_assert_geq(cold, 3, "each segment was opened by a read");
    cr_assert_leq(cold, 6, "and then read on the loop");
    test.platform.faults[CALL_READ_NOWAIT].status = -EAGAIN;
    storage_test_check(&test, log);
    cr_assert_gt(storage_stats(test.storage).reads_cold, cold + 10);
    storage_test_end(&test);
}

TEST(log, limits_its_open_files)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.segment_files_max = 3;
    storage_test_open(&test);
    struct topic *topic = storage_test_create(&test, "t", 12, NULL, NULL);
    uint32_t before;
    for (int round = 0; round < 3; round++) {
        for (int32_t i = 0; i < 12; i++)
            cr_assert_eq(storage_test_append(&test, topic->logs[i], 5, 1), 0);
        test.platform.files_most = before = test.platform.files_open;
        write_back(&test);
        cr_assert_leq(test.platform.files_most, before + 3 + 1, "one more for the other segments");
    }
    for (int32_t i = 0; i < 12; i++)
        storage_test_check(&test, topic->logs[i]);
    cr_assert_gt(storage_stats(test.storage).reads_cold, 0);
    storage_test_kill(&test);
    for (int32_t i = 0; i < 12; i++)
        storage_test_check(&test, storage_test_log(&test, "t", i));
    storage_test_end(&test);
}

/* Fill the cache with synced files of another topic, which has `bytes` in each partition. Return
 * how often write-back then opens the file of a new segment. */
static int opens_with_a_full_cache(int32_t partitions, size_t bytes)
{
    enum { OPEN = 3 };
    struct storage_test test;
    int opens = 0;
    storage_test_setup(&test);
    test.config.segment_files_max = OPEN;
    test.config.checkpoint_ms = 60000;
    storage_test_open(&test);
    struct topic *old = storage_test_create(&test, "old", partitions, NULL, NULL);
    struct log *log = storage_test_topic(&test, "t", 1);
    for (int32_t i = 0; i < partitions; i++)
        storage_test_fill(&test, old->logs[i], bytes);
    uint64_t checkpoints = storage_stats(test.storage).checkpoints;
    while (storage_stats(test.storage).checkpoints == checkpoints)
        storage_test_pass(&test, 10000);
    cr_assert_eq(test.storage->file_cache.files, OPEN);
    for (int round = 0; round < FILE_CACHE_ADMITS + 2; round++) {
        opens += !log_active_segment(log) || !log_active_segment(log)->file;
        cr_assert_eq(storage_test_append(&test, log, 5, 1), 0);
        write_back(&test);
        cr_assert_eq(test.storage->file_cache.files, OPEN);
    }
    storage_test_check(&test, log);
    storage_test_check(&test, old->logs[0]);
    storage_test_end(&test);
    return opens;
}

TEST(log, closes_a_synced_file_to_keep_a_new_one_open)
{
    cr_assert_eq(opens_with_a_full_cache(1, 400 * 1024), 1, "the other segments are sealed");
    cr_assert_eq(opens_with_a_full_cache(3, 100), FILE_CACHE_ADMITS, "they are active");
}

TEST(log, reading_more_files_than_the_cache_holds_keeps_most_of_them_open)
{
    enum { LOGS = 24, OPEN = 20 };
    struct storage_test test;
    storage_test_setup(&test);
    test.config.segment_files_max = OPEN;
    storage_test_open(&test);
    struct topic *topic = storage_test_create(&test, "t", LOGS, NULL, NULL);
    for (int32_t i = 0; i < LOGS; i++)
        cr_assert_eq(storage_test_append(&test, topic->logs[i], 5, 1), 0);
    storage_test_reopen(&test);
    for (int round = 0; round < 10; round++) {
        uint64_t opens = test.platform.calls[CALL_OPEN];
        for (int32_t i = 0; i < LOGS; i++)
            storage_test_check(&test, storage_test_log(&test, "t", i));
        cr_assert(round == 0 || test.platform.calls[CALL_OPEN] - opens <= LOGS - OPEN + 1);
    }
    /* A file that is read again and again gets its place in the full cache. */
    for (int32_t i = 0; i < LOGS; i++) {
        uint64_t opens = test.platform.calls[CALL_OPEN];
        for (int read = 0; read < 3 * FILE_CACHE_ADMITS; read++)
            storage_test_check(&test, storage_test_log(&test, "t", i));
        cr_assert_leq(test.platform.calls[CALL_OPEN] - opens, FILE_CACHE_ADMITS);
    }
    storage_test_end(&test);
}

TEST(log, a_checkpoint_of_many_files_calls_syncfs)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct topic *topic = storage_test_create(&test, "t", 40, NULL, NULL);
    for (int32_t i = 0; i < 40; i++)
        cr_assert_eq(storage_test_append(&test, topic->logs[i], 1, 1), 0);
    write_back(&test);
    uint64_t syncs = test.platform.calls[CALL_SYNC];
    storage_test_pass(&test, 31000);
    cr_assert_eq(storage_stats(test.storage).checkpoints, 1);
    cr_assert_eq(test.platform.calls[CALL_SYNC_ALL], 1);
    cr_assert_geq(test.platform.calls[CALL_SYNC] - syncs, 40, "each file is asked for its errors");
    cr_assert_eq(storage_test_append(&test, topic->logs[0], 1, 1), 0);
    storage_test_pass(&test, 31000);
    cr_assert_eq(storage_stats(test.storage).checkpoints, 2);
    cr_assert_eq(test.platform.calls[CALL_SYNC_ALL], 1, "one file is synced alone");
    storage_test_crash(&test);
    storage_test_open(&test);
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    storage_test_end(&test);
}

TEST(log, an_exact_syncfs_replaces_the_syncs_of_its_file_system)
{
    struct storage_test test;
    storage_test_begin(&test);
    test.platform.exact_sync_all_except = "/t-7/";
    struct topic *topic = storage_test_create(&test, "t", 40, NULL, NULL);
    for (int round = 1; round <= 2; round++) {
        for (int32_t i = 0; i < 40; i++)
            cr_assert_eq(storage_test_append(&test, topic->logs[i], 1, 1), 0);
        write_back(&test);
        test.platform.faults[CALL_SYNC] =
            (struct disk_fault){ -EIO, round == 1 ? "/t-8" : "/t-7/", 0 };
        storage_test_pass(&test, 31000);
        cr_assert_eq(test.platform.calls[CALL_SYNC_ALL], round);
        cr_assert_eq(storage_stats(test.storage).checkpoints, 1);
        cr_assert_eq(test.failed, round == 1 ? 0 : -EIO);
    }
    storage_test_crash(&test);
    storage_test_end(&test);
}

static void append_to_all(struct storage_test *test, struct topic *topic)
{
    for (int32_t i = 0; i < topic->log_count; i++)
        cr_assert_eq(storage_test_append(test, topic->logs[i], 1, 1), 0);
    write_back(test);
}

/* Let a syncfs fail, and also the syncs of `path` unless it is NULL. */
static struct topic *fail_syncfs(struct storage_test *test, const char *path)
{
    storage_test_begin(test);
    test->platform.exact_sync_all_except = "nowhere";
    struct topic *topic = storage_test_create(test, "t", 40, NULL, NULL);
    append_to_all(test, topic);
    test->platform.faults[CALL_SYNC_ALL] = (struct disk_fault){ -EIO, NULL, 0 };
    test->platform.faults[CALL_SYNC] = (struct disk_fault){ path ? -EIO : 0, path, 0 };
    test->platform.calls[CALL_SYNC] = 0;
    storage_test_pass(test, 31000);
    cr_assert_eq(test->platform.calls[CALL_SYNC_ALL], 1);
    return topic;
}

TEST(log, after_the_error_of_another_program_each_file_is_synced)
{
    struct storage_test test;
    struct topic *topic = fail_syncfs(&test, NULL);
    cr_assert_eq(test.failed, 0);
    cr_assert_eq(storage_stats(test.storage).checkpoints, 1);
    cr_assert_geq(test.platform.calls[CALL_SYNC], 2 * 40, "each file and its directory");
    cr_assert(platform_test_said(&test.platform, "possibly that of another program"));
    /* That syncfs may have consumed the error of a later write, so the next one proves nothing. */
    append_to_all(&test, topic);
    test.platform.faults[CALL_SYNC_ALL].status = 0;
    test.platform.faults[CALL_SYNC] = (struct disk_fault){ -EIO, "/t-8/", 0 };
    storage_test_pass(&test, 31000);
    cr_assert_eq(test.failed, -EIO);
    storage_test_crash(&test);
    storage_test_end(&test);
}

TEST(log, an_error_of_a_segment_behind_a_failed_syncfs_stops_all_writes)
{
    struct storage_test test;
    (void)fail_syncfs(&test, "/t-8/");
    cr_assert_eq(test.failed, -EIO);
    cr_assert_eq(storage_stats(test.storage).checkpoints, 0);
    storage_test_crash(&test);
    storage_test_end(&test);
}

static size_t read_len(
    struct storage_test *test, struct log *log, int64_t offset, size_t max, bool at_least_one)
{
    struct log_read read = {
        .log = log,
        .offset = offset,
        .end_offset = log->high_watermark,
        .max_bytes = max,
        .at_least_one = at_least_one,
    };
    cr_assert_eq(log_read(test->storage, &read), 0);
    size_t len = read.buffer ? read.buffer->len : 0;
    buffer_unref(read.buffer);
    return len;
}

/* Check the size limits of reads. The results must be the same from the ring buffer of the
 * write-ahead log and from the segment file. */
static void check_limits(struct storage_test *test, struct log *log, size_t batch)
{
    cr_assert_eq(read_len(test, log, 0, 0, true), batch);
    cr_assert_eq(read_len(test, log, 0, 0, false), 0);
    cr_assert_eq(read_len(test, log, 0, 60, true), batch);
    cr_assert_eq(read_len(test, log, 0, batch - 1, false), 0);
    cr_assert_eq(read_len(test, log, 0, batch, false), batch);
    cr_assert_eq(read_len(test, log, 0, 2 * batch - 1, true), batch);
    cr_assert_eq(read_len(test, log, 0, 2 * batch, true), 2 * batch);
    cr_assert_eq(read_len(test, log, 7, 2 * batch, true), 2 * batch, "from the middle: whole");
    cr_assert_eq(read_len(test, log, 35, 1 << 20, true), batch);
    cr_assert_eq(read_len(test, log, 40, 1 << 20, true), 0);
    struct log_read read = { .log = log, .offset = 41, .end_offset = 50, .max_bytes = 100 };
    cr_assert_eq(log_read(test->storage, &read), -ERANGE);
    read.offset = -1;
    cr_assert_eq(log_read(test->storage, &read), -ERANGE);
    /* Read up to an end offset in the middle of the log. */
    read = (struct log_read){ .log = log, .end_offset = 30, .max_bytes = 1 << 20 };
    cr_assert_eq(log_read(test->storage, &read), 0);
    cr_assert_eq(read.buffer->len, 3 * batch);
    buffer_unref(read.buffer);
}

TEST(log, returns_whole_batches_within_limits)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    for (int i = 0; i < 4; i++)
        cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    size_t batch = (size_t)log->size_bytes / 4;
    /* Skip to offsets of two digits, so that all batches have the same size. */
    cr_assert_neq(log->size_bytes % 4, 0);
    batch = read_len(&test, log, 10, 0, true);
    cr_assert_gt(batch, 1000);
    storage_test_delete(&test, "t");
    log = storage_test_topic(&test, "u", 1);
    for (int i = 0; i < 4; i++) {
        struct out bytes = storage_test_batch(&test, log, 50, 10);
        struct write_test writes = { 0 };
        write_batch_init(&writes.writes, NULL);
        write_batch_append(&writes.writes, log, bytes_of(bytes.data, bytes.len));
        write_test_commit(&test, &writes);
        out_done(&bytes);
        storage_test_wait(&test, &writes.done);
        write_test_end(&writes);
    }
    check_limits(&test, log, (size_t)log->size_bytes / 4);
    write_back(&test);
    check_limits(&test, log, (size_t)log->size_bytes / 4);
    storage_test_end(&test);
}

TEST(log, acknowledges_as_durability_requires)
{
    static const struct {
        const char *key, *value;
        int16_t acks;
        bool durable_at_once, durable_soon;
    } rows[] = {
        { "durability", "acks", -1, true, true },
        { "durability", "acks", 1, false, true },
        { "durability", "acks", 0, false, true },
        { "durability", "fsync", 1, true, true },
        { "durability", "interval", -1, false, true },
        { "durability", "os", -1, false, false },
        { "durability", "os", 1, false, false },
        { "flush.ms", "1000", -1, true, true },
        { "flush.ms", "1000", 1, false, true },
        { "flush.messages", "1", 1, true, true },
        { "flush.messages", "10", 1, true, true }, /* the batch has 10 records */
        { "flush.messages", "11", 1, false, true },
        { "flush.messages", "11", -1, true, true },
    };
    struct storage_test test;
    storage_test_begin(&test);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "t%zu", i);
        struct topic *topic = storage_test_create(&test, name, 1, rows[i].key, rows[i].value);
        struct log *log = topic->logs[0];
        struct out batch = storage_test_batch(&test, log, 0, 10);
        struct write_test writes = { 0 };
        write_batch_init(&writes.writes, NULL);
        writes.writes.acks = rows[i].acks;
        write_batch_append(&writes.writes, log, bytes_of(batch.data, batch.len));
        write_test_commit(&test, &writes);
        cr_assert_eq(log->high_watermark, 0, "not visible before it is safe");
        storage_test_wait(&test, &writes.done);
        uint64_t lsn = writes.writes.end_lsn;
        cr_assert_eq(log->high_watermark, 10);
        cr_assert_eq(storage_is_durable(test.storage, lsn), rows[i].durable_at_once, "row %zu", i);
        storage_test_pass(&test, 100);
        cr_assert_eq(storage_is_durable(test.storage, lsn), rows[i].durable_soon, "row %zu", i);
        write_test_end(&writes);
        out_done(&batch);
    }
    storage_test_end(&test);
}

TEST(log, puts_are_as_durable_as_requested)
{
    static const struct {
        enum durability level;
        bool durable_at_once, durable_soon;
    } rows[] = {
        { DURABILITY_ACKS, true, true },
        { DURABILITY_FSYNC, true, true },
        { DURABILITY_INTERVAL, false, true },
        { DURABILITY_OS, false, false },
    };
    struct storage_test test;
    storage_test_begin(&test);
    cr_assert_eq(storage_test_append(&test, storage_test_topic(&test, "t", 1), 1, -1), 0);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct write_test writes = { 0 };
        write_batch_init(&writes.writes, NULL);
        write_batch_put(&writes.writes, STORE_TASK, bytes_text("position"), bytes_text("1"));
        write_batch_set_put_durability(&writes.writes, rows[i].level);
        write_test_commit(&test, &writes);
        storage_test_wait(&test, &writes.done);
        uint64_t lsn = writes.writes.end_lsn;
        cr_assert_eq(storage_is_durable(test.storage, lsn), rows[i].durable_at_once, "row %zu", i);
        storage_test_pass(&test, 100);
        cr_assert_eq(storage_is_durable(test.storage, lsn), rows[i].durable_soon, "row %zu", i);
        write_test_end(&writes);
    }
    storage_test_end(&test);
}

/* Append 10 records with acks=1 and wait for `done`. Returns the end of their write batch in the
 * write-ahead log. */
static uint64_t append_acknowledged(struct storage_test *test, struct log *log)
{
    struct out batch = storage_test_batch(test, log, log->end_offset, 10);
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    writes.writes.acks = 1;
    write_batch_append(&writes.writes, log, bytes_of(batch.data, batch.len));
    write_test_commit(test, &writes);
    storage_test_wait(test, &writes.done);
    uint64_t lsn = writes.writes.end_lsn;
    write_test_end(&writes);
    out_done(&batch);
    return lsn;
}

TEST(log, syncs_after_flush_messages_records)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_create(&test, "t", 1, "flush.messages", "25")->logs[0];
    for (int32_t i = 0; i < 9; i++) {
        uint64_t lsn = append_acknowledged(&test, log);
        cr_assert_eq(storage_is_durable(test.storage, lsn), i % 3 == 2, "batch %d", i);
    }
    storage_test_end(&test);
}

TEST(log, flush_ms_shortens_the_sync_interval)
{
    static const char *const flush_ms[] = { "5000", "20" };
    struct storage_test test;
    storage_test_setup(&test);
    test.config.interval_ms = 1000;
    storage_test_open(&test);
    for (size_t i = 0; i < ARRAY_COUNT(flush_ms); i++) {
        const char *name = i ? "shorter" : "longer";
        struct log *log = storage_test_create(&test, name, 1, "flush.ms", flush_ms[i])->logs[0];
        storage_test_pass(&test, 2000);
        uint64_t lsn = append_acknowledged(&test, log);
        storage_test_pass(&test, 20);
        cr_assert_eq(storage_is_durable(test.storage, lsn), i == 1, "%s", name);
    }
    storage_test_end(&test);
}

TEST(log, a_full_segment_is_sealed)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, 300 * 1024);
    storage_test_pass(&test, 31000); /* long enough for a checkpoint */
    struct storage_stats stats = storage_stats(test.storage);
    cr_assert_geq(stats.rolls, 4);
    cr_assert_geq(stats.checkpoints, 1);
    int64_t base = 0;
    for (uint64_t seen = 0; seen < stats.rolls; seen++) {
        char name[64];
        size_t len;
        (void)snprintf(name, sizeof(name), "t-0/%020" PRId64 ".log", base);
        uint8_t *bytes = platform_test_file(&test.platform, name, &len);
        cr_assert_not_null(bytes, "%s", name);
        cr_assert_leq(len, test.config.defaults.segment_bytes);
        cr_assert_gt(len, test.config.defaults.segment_bytes * 9 / 10);
        struct bytes run = bytes_of(bytes, len);
        struct batch_view batch;
        while (batch_next(&run, &batch) == BATCH_OK)
            base = batch_last_offset(&batch) + 1;
        cr_assert_eq(run.len, 0);
        mem_free(bytes);
    }
    storage_test_check(&test, log);
    storage_test_end(&test);
}

static uint64_t blocks_of(struct storage_test *test, const char *name)
{
    char *path = mem_printf("%s/%s", test->platform.dir, name);
    struct stat stat_now;
    cr_assert_eq(stat(path, &stat_now), 0, "%s", path);
    mem_free(path);
    return (uint64_t)stat_now.st_blocks * 512;
}

TEST(log, reserves_disk_blocks_and_releases_them_when_sealed)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_create(&test, "t", 1, "segment.ms", "1000")->logs[0];
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    write_back(&test);
    cr_assert_geq(blocks_of(&test, "t-0/00000000000000000000.log"), 60 * 1024);
    test.timestamp += 2000;
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_pass(&test, 31000);
    cr_assert_geq(storage_stats(test.storage).checkpoints, 1);
    cr_assert_leq(blocks_of(&test, "t-0/00000000000000000000.log"), 8 * 1024);
    cr_assert_geq(blocks_of(&test, "t-0/00000000000000000010.log"), 60 * 1024);
    storage_test_end(&test);
}

TEST(log, an_old_segment_is_sealed)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct topic *topic = storage_test_create(&test, "t", 1, "segment.ms", "1000");
    struct log *log = topic->logs[0];
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    test.timestamp += 980;
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    cr_assert_eq(storage_stats(test.storage).rolls, 0);
    test.timestamp += 20;
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    cr_assert_eq(storage_stats(test.storage).rolls, 1);
    storage_test_kill(&test); /* the replay creates the same segments */
    cr_assert_eq(storage_test_log(&test, "t", 0)->end_offset, 30);
    cr_assert(platform_test_exists(&test.platform, "t-0/00000000000000000020.log"));
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    storage_test_end(&test);
}

TEST(log, segment_index_bytes_seals_a_segment)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.defaults.index_interval_bytes = 1024;
    storage_test_open(&test);
    struct log *log = storage_test_create(&test, "t", 1, "segment.index.bytes", "80")->logs[0];
    storage_test_fill(&test, log, 60 * 1024);
    cr_assert_eq(storage_stats(test.storage).rolls, 4, "each has 11 KiB, and a batch");
    storage_test_kill(&test);
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    storage_test_end(&test);
}

/* Append a batch whose last offset is `delta` higher than its first, as compaction can leave it. */
static void append_wide(struct storage_test *test, struct log *log, int32_t delta)
{
    struct out batch = storage_test_batch(test, log, log->end_offset, 1);
    struct write_test writes = { 0 };
    be_put32(batch.data + BATCH_AT_LAST_OFFSET_DELTA, (uint32_t)delta);
    batch_set_crc(batch.data);
    write_batch_init(&writes.writes, NULL);
    write_batch_append(&writes.writes, log, bytes_of(batch.data, batch.len));
    write_test_commit(test, &writes);
    cr_assert_eq(writes.status, 0);
    storage_test_wait(test, &writes.done);
    write_test_end(&writes);
    out_done(&batch);
}

TEST(log, seals_before_a_relative_offset_exceeds_31_bits)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    append_wide(&test, log, INT32_MAX - 1);
    append_wide(&test, log, 0);
    cr_assert_eq(log->end_offset, INT64_C(1) << 31);
    cr_assert_eq(storage_stats(test.storage).rolls, 0, "2^31 - 1 is still fine");
    append_wide(&test, log, 0);
    cr_assert_eq(storage_stats(test.storage).rolls, 1);
    write_back(&test);
    cr_assert(platform_test_exists(&test.platform, "t-0/00000000002147483648.log"));
    storage_test_reopen(&test);
    log = storage_test_log(&test, "t", 0);
    static const int64_t offsets[][2] = { { 0, 0 }, { 5, 0 }, { INT32_MAX, INT32_MAX },
        { INT64_C(1) << 31, INT64_C(1) << 31 } };
    for (size_t i = 0; i < ARRAY_COUNT(offsets); i++) {
        struct buffer *buffer;
        struct batch_view batch;
        cr_assert_eq(storage_test_read(&test, log, offsets[i][0], 1, &buffer), 0);
        cr_assert_eq(batch_parse(bytes_of(buffer->data, buffer->len), &batch), BATCH_OK);
        cr_assert_eq(batch.base_offset, offsets[i][1]);
        buffer_unref(buffer);
    }
    storage_test_end(&test);
}

TEST(log, jitter_spreads_the_sealing_of_old_segments)
{
    enum { LOGS = 8 };
    struct storage_test test;
    storage_test_setup(&test);
    test.config.defaults.segment_ms = 1000;
    test.config.defaults.segment_jitter_ms = 800;
    storage_test_open(&test);
    struct topic *topic = storage_test_create(&test, "t", LOGS, NULL, NULL);
    int64_t began = test.timestamp;
    for (int i = 0; i < LOGS; i++)
        cr_assert_eq(storage_test_append(&test, topic->logs[i], 1, -1), 0);
    uint64_t rolls[3];
    static const int64_t ages[] = { 150, 700, 1100 };
    for (size_t age = 0; age < ARRAY_COUNT(ages); age++) {
        for (int i = 0; i < LOGS; i++) {
            test.timestamp = began + ages[age] + i;
            cr_assert_eq(storage_test_append(&test, topic->logs[i], 1, -1), 0);
        }
        rolls[age] = storage_stats(test.storage).rolls;
    }
    cr_assert_eq(rolls[0], 0, "not before segment.ms - segment.jitter.ms");
    cr_assert(rolls[1] > 0 && rolls[1] < LOGS, "some: %d", (int)rolls[1]);
    cr_assert_geq(rolls[2], LOGS, "all");
    storage_test_end(&test);
}

/* ---- times --------------------------------------------------------------------------------- */

/* Return the end of the last batch that ends at or below `end`. */
static int64_t batch_end(struct storage_test *test, struct log *log, int64_t end)
{
    for (int64_t offset = end - 1; offset >= 0; offset--) {
        struct buffer *buffer;
        struct batch_view batch;
        cr_assert_eq(storage_test_read(test, log, offset, 0, &buffer), 0);
        cr_assert_eq(batch_parse(bytes_of(buffer->data, buffer->len), &batch), BATCH_OK);
        buffer_unref(buffer);
        if (batch_last_offset(&batch) < end)
            return batch_last_offset(&batch) + 1;
    }
    return 0;
}

static void check_times(struct storage_test *test, struct log *log, int64_t first, int64_t count)
{
    struct log_find_time find;
    for (int64_t i = 0; i < count; i += 1 + count / 150) {
        cr_assert_eq(storage_test_find(test, log, first + i, false, &find), 0);
        cr_assert_eq(find.offset, i, "time %ld: offset %ld", (long)(first + i), (long)find.offset);
        cr_assert_eq(find.timestamp_ms, first + i);
        cr_assert_eq(find.leader_epoch, 0);
    }
    cr_assert_eq(storage_test_find(test, log, first - 500, false, &find), 0);
    cr_assert_eq(find.offset, 0);
    cr_assert_eq(storage_test_find(test, log, first + count, false, &find), 0);
    cr_assert_eq(find.offset, -1);
    cr_assert_eq(find.timestamp_ms, -1);
    /* Search for the largest timestamp below various offsets, not only in the whole log. */
    for (int64_t end = count; end > 0; end -= 1 + count / 50) {
        cr_assert_eq(storage_test_find_below(test, log, 0, true, end, &find), 0);
        int64_t whole = batch_end(test, log, end);
        cr_assert_eq(find.offset, whole - 1, "below %ld: %ld", (long)end, (long)find.offset);
        cr_assert_eq(find.timestamp_ms, whole > 0 ? first + whole - 1 : -1);
        cr_assert_eq(storage_test_find_below(test, log, first + end, false, end, &find), 0);
        cr_assert_eq(find.offset, -1);
    }
}

TEST(log, finds_timestamps_in_ring_and_files)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    int64_t first = test.timestamp;
    for (int i = 0; i < 30; i++)
        cr_assert_eq(storage_test_append(&test, log, 1 + i % 7, 1), 0);
    check_times(&test, log, first, log->end_offset);
    storage_test_fill(&test, log, 150 * 1024);
    /* some records are only in the ring buffer of the write-ahead log */
    check_times(&test, log, first, log->end_offset);
    write_back(&test);
    check_times(&test, log, first, log->end_offset);
    storage_test_reopen(&test);
    log = storage_test_log(&test, "t", 0);
    check_times(&test, log, first, log->end_offset);
    storage_test_end(&test);
}

TEST(log, finds_timestamps_that_are_not_in_order)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    static const int64_t times[] = { 500, 100, 900, 300, 900, 200 };
    struct log_find_time find;
    cr_assert_eq(storage_test_find(&test, log, 0, true, &find), 0);
    cr_assert_eq(find.offset, -1, "an empty log has no greatest timestamp");
    for (size_t i = 0; i < ARRAY_COUNT(times); i++) {
        test.timestamp = times[i];
        cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    }
    for (int pass = 0; pass < 2; pass++) {
        cr_assert_eq(storage_test_find(&test, log, 400, false, &find), 0);
        cr_assert_eq(find.offset, 0);
        cr_assert_eq(storage_test_find(&test, log, 501, false, &find), 0);
        cr_assert_eq(find.offset, 2);
        cr_assert_eq(storage_test_find(&test, log, 0, true, &find), 0);
        cr_assert_eq(find.offset, 2);
        cr_assert_eq(find.timestamp_ms, 900);
        write_back(&test);
    }
    storage_test_end(&test);
}

TEST(log, cancels_reads_and_timestamp_searches)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, 100 * 1024);
    storage_test_reopen(&test);
    log = storage_test_log(&test, "t", 0);
    struct log_read *read = mem_zalloc(1, sizeof(*read));
    *read =
        (struct log_read){ .log = log, .end_offset = 100, .max_bytes = 1000, .at_least_one = 1 };
    cr_assert_eq(log_read(test.storage, read), -EINPROGRESS);
    log_read_cancel(read);
    mem_free(read);
    struct log_find_time *find = mem_zalloc(1, sizeof(*find));
    *find = (struct log_find_time){ .log = log, .target_ms = 1, .end_offset = log->end_offset };
    cr_assert_eq(log_find_time(test.storage, find), -EINPROGRESS);
    log_find_cancel(find);
    mem_free(find);
    storage_test_settle(&test);
    storage_test_end(&test);
}

/* ---- damage -------------------------------------------------------------------------------- */

TEST(log, damage_makes_only_its_own_batches_unreadable)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, 200 * 1024);
    storage_test_reopen(&test);
    log = storage_test_log(&test, "t", 0);
    int64_t end = log->end_offset, second_segment = 1;
    char segment[64] = "";
    while (!segment[0] || !platform_test_exists(&test.platform, segment))
        (void)snprintf(segment, sizeof(segment), "t-0/%020" PRId64 ".log", ++second_segment);
    cr_assert_eq(storage_test_close(&test), 0);
    /* Damage the magic byte of the second batch of the first segment. */
    size_t len;
    uint8_t *bytes = platform_test_file(&test.platform, "t-0/00000000000000000000.log", &len);
    uint64_t second = be_get32(bytes + 8) + 12;
    mem_free(bytes);
    platform_test_overwrite(&test.platform, "t-0/00000000000000000000.log", second + 16, "\x07", 1);
    /* Set the length in the first batch of the second segment beyond the end of the file. */
    char name[64];
    (void)snprintf(name, sizeof(name), "t-0/%020" PRId64 ".log", second_segment);
    platform_test_overwrite(&test.platform, name, 8, "\x7f\xff\xff\x00", 4);
    storage_test_open(&test);
    log = storage_test_log(&test, "t", 0);
    struct buffer *buffer;
    cr_assert_eq(storage_test_read(&test, log, second_segment, 1000, &buffer), -EBADMSG);
    cr_assert_eq(storage_test_read(&test, log, second_segment + 10, 1000, &buffer), 0);
    buffer_unref(buffer);
    cr_assert_eq(storage_test_read(&test, log, 3, 1 << 20, &buffer), 0);
    cr_assert_eq(buffer->len, second, "what lies before the damage, and not a byte more");
    buffer_unref(buffer);
    cr_assert_eq(storage_test_read(&test, log, 10, 1 << 20, &buffer), -EBADMSG);
    cr_assert_eq(storage_test_read(&test, log, 10, 1 << 20, &buffer), -EBADMSG);
    cr_assert(platform_test_said(&test.platform, "t-0: offsets 10 to 19 are damaged"));
    cr_assert_eq(storage_test_read(&test, log, 20, 1000, &buffer), 0);
    buffer_unref(buffer);
    cr_assert_eq(storage_test_read(&test, log, end - 1, 1 << 20, &buffer), 0);
    cr_assert_not_null(buffer);
    buffer_unref(buffer);
    cr_assert_eq(storage_test_append(&test, log, 5, -1), 0, "it goes on");
    storage_test_end(&test);
}

TEST(log, truncates_long_files_and_reports_short_ones)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 2);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    struct log *other = storage_test_log(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, other, 10, -1), 0);
    uint64_t size = log->size_bytes;
    cr_assert_eq(storage_test_close(&test), 0);
    char garbage[5000];
    memset(garbage, 'g', sizeof(garbage));
    platform_test_overwrite(
        &test.platform, "t-0/00000000000000000000.log", size, garbage, sizeof(garbage));
    platform_test_truncate(&test.platform, "t-1/00000000000000000000.log", 100);
    storage_test_open(&test);
    log = storage_test_log(&test, "t", 0);
    other = storage_test_log(&test, "t", 1);
    storage_test_check(&test, log);
    cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    cr_assert_eq(storage_test_append(&test, other, 1, -1), 0);
    write_back(&test);
    storage_test_check(&test, log);
    size_t len;
    uint8_t *bytes = platform_test_file(&test.platform, "t-0/00000000000000000000.log", &len);
    cr_assert_eq(len, log->size_bytes);
    mem_free(bytes);
    cr_assert(platform_test_said(&test.platform, "t-1: the segment file that starts at offset 0"));
    struct buffer *buffer;
    cr_assert_eq(storage_test_read(&test, other, 0, 1 << 20, &buffer), -EBADMSG);
    storage_test_end(&test);
}

/* A replay must truncate only files that are too long. With a thousand files, truncating each of
 * them would take most of the time of a start. */
TEST(log, a_replay_truncates_only_files_that_are_too_long)
{
    static const char first[] = "t-0/00000000000000000000.log";
    static const char second[] = "u-0/00000000000000000000.log";
    struct storage_test test;
    storage_test_begin(&test);
    struct topic *topic = storage_test_create(&test, "t", 3, NULL, NULL);
    /* long enough for a checkpoint, which contains the sizes of the files */
    storage_test_pass(&test, 31000);
    for (int32_t i = 0; i < 3; i++)
        cr_assert_eq(storage_test_append(&test, topic->logs[i], 10, -1), 0);
    write_back(&test);
    storage_test_pass(&test, 31000);
    for (int32_t i = 0; i < 3; i++)
        cr_assert_eq(storage_test_append(&test, topic->logs[i], 10, -1), 0);
    struct log *fresh = storage_test_topic(&test, "u", 1); /* no checkpoint contains this file */
    cr_assert_eq(storage_test_append(&test, fresh, 10, -1), 0);
    write_back(&test);
    uint64_t fresh_size = fresh->size_bytes;
    uint64_t size = topic->logs[0]->size_bytes, cuts = test.platform.calls[CALL_TRUNCATE];
    storage_test_kill(&test); /* the files are longer than the last checkpoint says */
    cr_assert_geq(storage_stats(test.storage).replayed_records, 3);
    cr_assert_eq(test.platform.calls[CALL_TRUNCATE], cuts, "all of it was written over");
    storage_test_crash(&test);
    char garbage[5000];
    memset(garbage, 'g', sizeof(garbage));
    platform_test_overwrite(&test.platform, first, size, garbage, sizeof(garbage));
    platform_test_overwrite(&test.platform, second, fresh_size, garbage, sizeof(garbage));
    storage_test_open(&test);
    cr_assert_eq(test.platform.calls[CALL_TRUNCATE], cuts + 2);
    size_t len;
    uint8_t *bytes = platform_test_file(&test.platform, first, &len);
    cr_assert_eq(len, size);
    mem_free(bytes);
    bytes = platform_test_file(&test.platform, second, &len);
    cr_assert_eq(len, fresh_size);
    mem_free(bytes);
    storage_test_check(&test, storage_test_log(&test, "u", 0));
    for (int32_t i = 0; i < 3; i++)
        storage_test_check(&test, storage_test_log(&test, "t", i));
    cr_assert_eq(storage_test_append(&test, storage_test_log(&test, "t", 0), 1, -1), 0);
    write_back(&test);
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    storage_test_end(&test);
}

/* ---- memory -------------------------------------------------------------------------------- */

TEST(log, an_idle_log_takes_little_memory)
{
    enum { LOGS = 300 };
    struct storage_test test;
    storage_test_begin(&test);
    storage_test_settle(&test);
    size_t before = mallinfo2().uordblks;
    struct topic *topic = storage_test_create(&test, "t", LOGS, NULL, NULL);
    for (int32_t i = 0; i < LOGS; i++)
        cr_assert_eq(storage_test_append(&test, topic->logs[i], 1, 1), 0);
    write_back(&test);
    size_t each = (mallinfo2().uordblks - before) / LOGS;
    cr_assert_leq(each, 1536, "%zu bytes per idle log", each);
    storage_test_crash(&test); /* a crash, because closing would sync all files */
    storage_test_end(&test);
}

/* ---- batches that are larger than a write batch ---- */

struct large_test {
    struct large_batch large;
    struct out bytes;
    bool done;
    int status;
};

static void large_told(struct large_batch *large, int status)
{
    struct large_test *test = container_of(large, struct large_test, large);
    test->done = true;
    test->status = status;
}

/* Start to write a large batch (large_batch.h) with one record of 300,000 bytes. It is the next
 * batch of the log. */
static void large_begin(struct storage_test *test, struct log *log, struct large_test *ret)
{
    *ret = (struct large_test){ 0 };
    test->size = 300000;
    ret->bytes = storage_test_batch(test, log, log->end_offset, 1);
    test->size = 100;
    ret->large.log = log;
    ret->large.batch = bytes_of(ret->bytes.data, ret->bytes.len);
    ret->large.done = large_told;
    cr_assert_gt(ret->bytes.len, storage_write_batch_max(test->storage));
    cr_assert_eq(large_batch_write(test->storage, &ret->large), 0);
}

/* Commit the large batch together with a batch of another log. */
static void large_commit(struct storage_test *test, struct large_test *large, struct log *other)
{
    struct write_test writes = { 0 };
    struct out small = storage_test_batch(test, other, other->end_offset, 1);
    write_batch_init(&writes.writes, NULL);
    write_batch_append(&writes.writes, large->large.log, large->large.batch);
    write_batch_append(&writes.writes, other, bytes_of(small.data, small.len));
    write_test_commit(test, &writes);
    cr_assert_eq(writes.status, 0);
    cr_assert_eq(large->large.state, LARGE_BATCH_NONE);
    storage_test_wait(test, &writes.done);
    write_test_end(&writes);
    out_done(&small);
    out_done(&large->bytes);
}

TEST(log, a_large_batch_gets_its_own_segment)
{
    struct storage_test test;
    struct large_test large;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 2), *other = topic_log(log->topic, 1);
    cr_assert_eq(storage_test_append(&test, log, 3, -1), 0);
    large_begin(&test, log, &large);
    storage_test_wait(&test, &large.done);
    cr_assert_eq(large.status, 0);
    cr_assert_eq(log->end_offset, 3, "written, not appended");
    large_commit(&test, &large, other);
    cr_assert_eq(log->high_watermark, 4);
    cr_assert_eq(storage_test_append(&test, log, 2, -1), 0);
    storage_test_check(&test, log);
    cr_assert(platform_test_exists(&test.platform, "t-0/00000000000000000003.1.log"));
    for (int end = 0; end < 3; end++) {
        if (end < 2)
            storage_test_kill(&test);
        else
            storage_test_reopen(&test);
        log = storage_test_log(&test, "t", 0);
        cr_assert_eq(log->high_watermark, 6 + end);
        storage_test_check(&test, log);
        storage_test_check(&test, storage_test_log(&test, "t", 1));
        cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    }
    storage_test_end(&test);
}

TEST(log, refuses_other_batches_while_a_large_one_is_written)
{
    struct storage_test test;
    struct large_test large;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 2), *other = topic_log(log->topic, 1);
    large_begin(&test, log, &large);
    storage_test_wait(&test, &large.done);
    cr_assert_eq(storage_test_append(&test, log, 1, -1), -EAGAIN);
    cr_assert_eq(storage_test_append(&test, other, 1, -1), 0);
    uint64_t spaces = test.spaces;
    cr_assert(large_batch_cancel(&large.large));
    out_done(&large.bytes);
    storage_test_turn(&test);
    cr_assert_gt(test.spaces, spaces, "appends that wait may try again");
    cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    storage_test_pass(&test, 70000); /* longer than file.delete.delay.ms */
    cr_assert(!platform_test_exists(&test.platform, "t-0/00000000000000000000.1.log"));
    storage_test_check(&test, log);
    storage_test_end(&test);
}

TEST(log, replays_a_large_batch_of_a_deleted_topic)
{
    struct storage_test test;
    struct large_test large;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 2);
    /* the second large batch seals the segment with the small batch before it */
    for (int i = 0; i < 2; i++) {
        large_begin(&test, log, &large);
        storage_test_wait(&test, &large.done);
        large_commit(&test, &large, topic_log(log->topic, 1));
        cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    }
    write_back(&test);
    storage_test_delete(&test, "t");
    write_back(&test);
    cr_assert(!platform_test_exists(&test.platform, "t-0"));
    storage_test_kill(&test);
    cr_assert_null(storage_topic(test.storage, bytes_text("t")));
    storage_test_end(&test);
}
