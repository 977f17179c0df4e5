/* The storage on full, failing and damaged disks. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/kafka/batch.h"
#include "storage/write/reserve.h"
#include "tests/test.h"
#include "tests/unit/storage/storage_test.h"

static void put(struct storage_test *test, int expected)
{
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    write_batch_put(&writes.writes, STORE_GROUP, bytes_text("g"), bytes_text("v"));
    write_test_commit(test, &writes);
    cr_assert_eq(writes.status, expected);
    if (writes.status == 0)
        storage_test_wait(test, &writes.done);
    write_test_end(&writes);
}

/* ---- a full disk --------------------------------------------------------------------------- */

TEST(faults, a_full_disk_refuses_appends_until_it_has_space)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    test.platform.faults[CALL_WRITE] = (struct disk_fault){ -ENOSPC, ".log", 0 };
    storage_test_pass(&test, 1200);
    cr_assert(platform_test_said(&test.platform, "appends are refused until it has free space"));
    cr_assert_eq(storage_test_append(&test, log, 10, -1), -ENOSPC);
    put(&test, 0);
    storage_test_check(&test, log); /* this reads from the ring */
    storage_test_pass(&test, 5000);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), -ENOSPC);
    /* deleting a topic must still work, so that an operator can free disk space */
    storage_test_delete(&test, "t");
    log = storage_test_topic(&test, "u", 1);
    test.platform.faults[CALL_WRITE].status = 0;
    storage_test_pass(&test, 2200);
    cr_assert(platform_test_said(&test.platform, "appends are accepted"));
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    cr_assert_eq(test.failed, 0);
    storage_test_pass(&test, 1200);
    storage_test_check(&test, log);
    storage_test_end(&test);
}

TEST(faults, writes_records_back_when_the_disk_has_space_again)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    test.platform.faults[CALL_WRITE] = (struct disk_fault){ -ENOSPC, ".log", 0 };
    storage_test_pass(&test, 3000);
    test.platform.faults[CALL_WRITE].status = 0;
    storage_test_pass(&test, 2200);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_pass(&test, 1200);
    storage_test_check(&test, log);
    struct storage_stats stats = storage_stats(test.storage);
    /* reads from tmpfs always need a worker thread (reads_cold), so count both kinds of reads */
    cr_assert_gt(stats.reads_warm + stats.reads_cold, 0);
    storage_test_kill(&test);
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    storage_test_end(&test);
}

/* The appends fill the ring buffer of the write-ahead log before write-back finds out that the disk
 * is full. */
TEST(faults, waiting_commits_learn_of_a_full_disk_and_puts_succeed)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    test.platform.faults[CALL_WRITE] = (struct disk_fault){ -ENOSPC, ".log", 0 };
    test.platform.hold_jobs = true;
    int status = 0;
    while (status == 0)
        status = storage_test_append(&test, log, 10, -1);
    cr_assert_eq(status, -EAGAIN);
    uint64_t spaces = test.spaces;
    test.platform.hold_jobs = false;
    storage_test_pass(&test, 100);
    cr_assert_gt(test.spaces, spaces, "who waits asks again");
    cr_assert_eq(storage_test_append(&test, log, 10, -1), -ENOSPC);
    for (int i = 0; i < 4; i++)
        put(&test, 0);
    storage_test_delete(&test, "t");
    log = storage_test_topic(&test, "u", 1);
    test.platform.faults[CALL_WRITE].status = 0;
    storage_test_pass(&test, 2200);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_kill(&test);
    storage_test_check(&test, storage_test_log(&test, "u", 0));
    storage_test_end(&test);
}

/* The storage must check the free space not only by a timer, because much can be written between
 * two such checks. */
TEST(faults, checks_free_space_before_it_is_used_up)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.disk_free_min = 1000000;
    test.platform.free_bytes = 1100000;
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    int status = 0;
    for (int i = 0; i < 1000 && status == 0; i++) {
        uint64_t before = storage_stats(test.storage).writeback_bytes;
        status = storage_test_append(&test, log, 10, -1);
        if (status == -EAGAIN) {
            storage_test_settle(&test);
            status = storage_test_append(&test, log, 10, -1);
        }
        test.platform.free_bytes -= storage_stats(test.storage).writeback_bytes - before;
    }
    cr_assert_eq(status, -ENOSPC);
    cr_assert_gt(test.platform.free_bytes, 600000, "far below: %" PRIu64, test.platform.free_bytes);
    storage_test_end(&test);
}

TEST(faults, a_start_on_a_full_disk_accepts_no_record)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.disk_free_min = 1000000;
    test.platform.free_bytes = 900000;
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, 1, -1), -ENOSPC);
    test.platform.free_bytes = UINT64_MAX;
    storage_test_pass(&test, 2000);
    cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    storage_test_end(&test);
}

TEST(faults, keeps_a_minimum_of_free_space)
{
    struct storage_test test;
    storage_test_setup(&test);
    test.config.disk_free_min = 1000000;
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    test.platform.free_bytes = 999999;
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_pass(&test, 2200);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), -ENOSPC);
    storage_test_check(&test, log);
    cr_assert_gt(storage_stats(test.storage).writebacks, 0, "what is there is still written back");
    test.platform.free_bytes = 1000000;
    storage_test_pass(&test, 2200);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_end(&test);
}

TEST(faults, a_full_disk_delays_a_checkpoint)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    test.platform.faults[CALL_WRITE] = (struct disk_fault){ -ENOSPC, "meta.", 0 };
    storage_test_pass(&test, 31000);
    cr_assert_eq(storage_stats(test.storage).checkpoints, 0);
    cr_assert_eq(test.failed, 0);
    test.platform.faults[CALL_WRITE].status = 0;
    storage_test_pass(&test, 2200);
    cr_assert_geq(storage_stats(test.storage).checkpoints, 1);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_end(&test);
}

TEST(faults, closing_on_a_full_disk_loses_nothing)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    test.platform.faults[CALL_WRITE] = (struct disk_fault){ -ENOSPC, NULL, 0 };
    cr_assert_eq(storage_test_close(&test), -ENOSPC);
    test.platform.faults[CALL_WRITE].status = 0;
    storage_test_open(&test);
    cr_assert(storage_was_unclean(test.storage));
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    storage_test_end(&test);
}

/* Make DIR/reserve an empty file, as if the process had been killed between creating it and
 * allocating its space. */
static void reserve_empty(struct storage_test *test)
{
    struct disk *disk = test->platform.inner;
    struct disk_file *file;
    char *path = mem_printf("%s/reserve", test->platform.dir);
    cr_assert_eq(disk->table->open(disk, path, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &file), 0);
    disk->table->close(file);
    mem_free(path);
}

TEST(faults, an_empty_reserve_is_filled_if_the_disk_has_space)
{
    struct storage_test test;
    storage_test_begin(&test);
    storage_test_topic(&test, "t", 1);
    storage_test_crash(&test);
    reserve_empty(&test);
    storage_test_open(&test);
    struct log *log = storage_test_log(&test, "t", 0);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    cr_assert(!platform_test_said(&test.platform, "is full"));
    storage_test_end(&test);
}

/* After the write-ahead log has used the reserve, its space must not count as free space: an append
 * could use it up, and then the log could not write this append. */
TEST(faults, appends_do_not_use_the_space_of_the_reserve)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    test.platform.faults[CALL_SUBMIT] = (struct disk_fault){ -ENOSPC, "wal", 0 };
    test.platform.faults[CALL_FALLOCATE] = (struct disk_fault){ -ENOSPC, "reserve", 0 };
    test.platform.free_bytes = reserve_size(test.storage) + 4096;
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    write_batch_put(&writes.writes, STORE_GROUP, bytes_text("g"), bytes_text("v"));
    write_test_commit(&test, &writes);
    storage_test_pass(&test, 200);
    cr_assert(!writes.done);
    test.platform.faults[CALL_SUBMIT].status = 0;
    storage_test_pass(&test, 2200);
    cr_assert(writes.done);
    write_test_end(&writes);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), -ENOSPC);
    test.platform.faults[CALL_FALLOCATE].status = 0;
    storage_test_pass(&test, 2200);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    storage_test_end(&test);
}

/* ---- errors that stop everything ----------------------------------------------------------- */

/* Inject a fault, then check that the next start has everything that was acknowledged. */
static void fails_stop(enum disk_call call, int status, const char *path, int64_t pass_ms, int told)
{
    struct storage_test test;
    storage_test_setup(&test);
    storage_test_open(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, 10, -1), 0);
    test.platform.faults[call] = (struct disk_fault){ status, path, 0 };
    struct write_test writes = { 0 };
    struct out batch = storage_test_batch(&test, log, 10, 10);
    write_batch_init(&writes.writes, NULL);
    write_batch_append(&writes.writes, log, bytes_of(batch.data, batch.len));
    write_test_commit(&test, &writes);
    storage_test_pass(&test, pass_ms);
    cr_assert_eq(test.failed, told, "call %d: %d", call, test.failed);
    bool acknowledged = writes.done;
    cr_assert_eq(acknowledged, call != CALL_SUBMIT);
    put(&test, -EIO);
    storage_test_crash(&test);
    write_test_end(&writes);
    out_done(&batch);
    test.platform.faults[call].status = 0;
    test.failed = 0;
    storage_test_open(&test);
    log = storage_test_log(&test, "t", 0);
    cr_assert_geq(log->end_offset, acknowledged ? 20 : 10);
    storage_test_check(&test, log);
    cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    storage_test_end(&test);
}

TEST(faults, a_failed_write_or_sync_stops_all_writes)
{
    fails_stop(CALL_SUBMIT, -EIO, "wal", 100, -EIO);
    fails_stop(CALL_WRITE, -EIO, ".log", 1200, -EIO);
    fails_stop(CALL_OPEN, -EACCES, ".log", 1200, -EACCES);
    fails_stop(CALL_SYNC, -EIO, "t-0", 31000, -EIO);
    fails_stop(CALL_SYNC, -ENOSPC, "meta.", 31000, -EIO); /* a failed sync is never repeated */
}

TEST(faults, a_failed_read_affects_no_other_read)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    storage_test_fill(&test, log, 100 * 1024);
    storage_test_reopen(&test);
    log = storage_test_log(&test, "t", 0);
    struct buffer *buffer;
    test.platform.faults[CALL_READ] = (struct disk_fault){ -EIO, ".log", 0 };
    test.platform.faults[CALL_READ_NOWAIT] = (struct disk_fault){ -EIO, ".log", 0 };
    cr_assert_eq(storage_test_read(&test, log, 0, 1000, &buffer), -EIO);
    struct log_find_time find;
    cr_assert_eq(storage_test_find(&test, log, 1, false, &find), -EIO);
    cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
    test.platform.faults[CALL_READ].status = 0;
    test.platform.faults[CALL_READ_NOWAIT].status = 0;
    storage_test_check(&test, log);
    cr_assert_eq(test.failed, 0);
    storage_test_end(&test);
}

/* ---- damage in the write-ahead log --------------------------------------------------------- */

static uint64_t find_bytes(const uint8_t *bytes, size_t len, const char *what)
{
    const uint8_t *at = memmem(bytes, len, what, strlen(what));
    cr_assert_not_null(at, "%s", what);
    return (uint64_t)(at - bytes);
}

TEST(faults, a_damaged_wal_batch_stops_only_its_log)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 2);
    struct log *other = storage_test_log(&test, "t", 1);
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(storage_test_append(&test, log, 5, -1), 0);
        cr_assert_eq(storage_test_append(&test, other, 5, -1), 0);
    }
    storage_test_crash(&test);
    size_t len;
    uint8_t *bytes = platform_test_file(&test.platform, "wal/0000.wal", &len);
    uint64_t at = find_bytes(bytes, len, "t-0@12 ");
    mem_free(bytes);
    platform_test_overwrite(&test.platform, "wal/0000.wal", at, "damage", 6);
    storage_test_open(&test);
    for (int life = 0; life < 2; life++) {
        log = storage_test_log(&test, "t", 0);
        other = storage_test_log(&test, "t", 1);
        cr_assert(platform_test_said(&test.platform, "t-0: the batch at offset 10 is damaged"));
        storage_test_check(&test, other);
        cr_assert_eq(storage_test_append(&test, other, 1, -1), 0);
        struct buffer *buffer;
        cr_assert_eq(storage_test_read(&test, log, 0, 1 << 20, &buffer), 0);
        struct bytes run = bytes_of(buffer->data, buffer->len);
        struct batch_view batch;
        int64_t offset = 0;
        while (batch_next(&run, &batch) == BATCH_OK)
            offset = batch_last_offset(&batch) + 1;
        cr_assert_eq(offset, 10, "up to the damage and not further");
        buffer_unref(buffer);
        cr_assert_eq(storage_test_read(&test, log, 10, 1 << 20, &buffer), -EBADMSG);
        cr_assert_eq(storage_test_append(&test, log, 1, -1), -EBADMSG);
        if (life == 0)
            storage_test_reopen(&test); /* the checkpoint stores the damage */
    }
    /* With accept_loss the log works again: only the damaged batch is unreadable. */
    cr_assert_eq(storage_test_close(&test), 0);
    test.config.accept_loss = true;
    storage_test_open(&test);
    test.config.accept_loss = false;
    for (int life = 0; life < 2; life++) {
        log = storage_test_log(&test, "t", 0);
        cr_assert_eq(log->high_watermark, 20 + life);
        struct buffer *buffer;
        cr_assert_eq(storage_test_read(&test, log, 5, 1 << 20, &buffer), 0);
        buffer_unref(buffer);
        cr_assert_eq(storage_test_read(&test, log, 10, 1 << 20, &buffer), -EBADMSG);
        cr_assert_eq(storage_test_read(&test, log, 15, 1 << 20, &buffer), 0);
        buffer_unref(buffer);
        cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
        storage_test_reopen(&test);
    }
    storage_test_end(&test);
}

/* A batch in the write-ahead log is damaged. accept_loss is already set at the first start after
 * the damage. */
TEST(faults, accept_loss_skips_a_damaged_wal_batch)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct log *log = storage_test_topic(&test, "t", 1);
    for (int i = 0; i < 4; i++)
        cr_assert_eq(storage_test_append(&test, log, 5, -1), 0);
    storage_test_crash(&test);
    size_t len;
    uint8_t *bytes = platform_test_file(&test.platform, "wal/0000.wal", &len);
    uint64_t at = find_bytes(bytes, len, "t-0@12 ");
    mem_free(bytes);
    platform_test_overwrite(&test.platform, "wal/0000.wal", at, "damage", 6);
    test.config.accept_loss = true;
    storage_test_open(&test);
    cr_assert(platform_test_said(&test.platform, "lost: t-0: the batch at offset 10 is damaged"));
    for (int life = 0; life < 2; life++) {
        struct buffer *buffer;
        log = storage_test_log(&test, "t", 0);
        cr_assert_eq(log->high_watermark, 20 + life);
        cr_assert_eq(storage_test_read(&test, log, 0, 1 << 20, &buffer), 0);
        buffer_unref(buffer);
        cr_assert_eq(storage_test_read(&test, log, 12, 1 << 20, &buffer), -EBADMSG,
            "what recovery wrote itself is verified, too");
        cr_assert_eq(storage_test_read(&test, log, 15, 1 << 20, &buffer), 0);
        buffer_unref(buffer);
        cr_assert_eq(storage_test_append(&test, log, 1, -1), 0);
        storage_test_kill(&test);
    }
    storage_test_end(&test);
}

TEST(faults, a_refused_start_reports_the_loss)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct topic *topic = storage_test_create(&test, "t", 3, NULL, NULL);
    for (int i = 0; i < 8; i++)
        cr_assert_eq(storage_test_append(&test, topic->logs[i % 2], 5, -1), 0);
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    write_batch_put(&writes.writes, STORE_OFFSET, bytes_text("group"), bytes_text("7"));
    write_batch_put(&writes.writes, STORE_CONFIG, bytes_text("key"), bytes_text("value"));
    write_test_commit(&test, &writes);
    storage_test_wait(&test, &writes.done);
    write_test_end(&writes);
    cr_assert_eq(storage_test_append(&test, topic->logs[0], 1, -1), 0);
    storage_test_pass(&test, 100); /* a MARK record now stores the durable position */
    storage_test_crash(&test);
    size_t len;
    uint8_t *bytes = platform_test_file(&test.platform, "wal/0000.wal", &len);
    /* The third batch of t-1 (offsets 10 to 14): the record header has 64 bytes, the batch header
     * 61. */
    uint64_t at = find_bytes(bytes, len, "t-1@10 ") / 64 * 64 - 64;
    while (memcmp(bytes + at, bytes + 4096, 4) != 0)
        at -= 64;
    mem_free(bytes);
    platform_test_overwrite(&test.platform, "wal/0000.wal", at + 20, "damage", 6);
    struct storage *storage;
    struct storage_hooks hooks = { 0 };
    for (int accept = 0; accept < 2; accept++) {
        mem_free(test.platform.said);
        test.platform.said = mem_strdup("");
        test.config.accept_loss = accept;
        if (accept)
            storage_test_open(&test);
        else
            cr_assert_eq(
                storage_open(&storage, &test.config, &test.platform.platform, &hooks), -EUCLEAN);
        cr_assert(platform_test_said(&test.platform, "acknowledged data in ["));
        cr_assert(platform_test_said(&test.platform, "lost: t-0: offsets 15 to at least 20"), "%s",
            test.platform.said);
        cr_assert(platform_test_said(&test.platform, "lost: t-1: offsets 10 to at least 19"));
        cr_assert(!platform_test_said(&test.platform, "lost: t-2"));
        cr_assert(platform_test_said(&test.platform, "lost: 1 changes of committed offsets"));
        cr_assert(platform_test_said(&test.platform, "lost: 1 changes of dynamic configuration"));
    }
    cr_assert_eq(storage_test_log(&test, "t", 0)->high_watermark, 15);
    cr_assert_eq(storage_test_log(&test, "t", 1)->high_watermark, 10);
    cr_assert_eq(storage_test_log(&test, "t", 0)->leader_epoch, 1);
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    cr_assert_eq(storage_test_append(&test, storage_test_log(&test, "t", 0), 5, -1), 0);
    storage_test_end(&test);
}

/* A data directory without its format file looks new, but its files must not be overwritten. */
TEST(faults, a_missing_format_file_does_not_reset_the_directory)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    write_batch_put(&writes.writes, STORE_GROUP, bytes_text("group"), bytes_text("v"));
    write_test_commit(&test, &writes);
    storage_test_wait(&test, &writes.done);
    write_test_end(&writes);
    storage_test_crash(&test);
    platform_test_overwrite(&test.platform, "millrace.format", 0, "\0", 1);
    struct storage *storage;
    struct storage_hooks hooks = { 0 };
    cr_assert_eq(storage_open(&storage, &test.config, &test.platform.platform, &hooks), -EPROTO);
    cr_assert(platform_test_said(&test.platform, "millrace.format is damaged"));
    platform_test_overwrite(&test.platform, "millrace.format", 0, "6", 1);
    storage_test_open(&test);
    struct bytes value;
    cr_assert(store_get(test.storage, STORE_GROUP, bytes_text("group"), &value, NULL));
    storage_test_end(&test);
}

TEST(faults, a_damaged_put_refuses_the_start_unless_loss_is_accepted)
{
    struct storage_test test;
    storage_test_begin(&test);
    struct write_test writes = { 0 };
    write_batch_init(&writes.writes, NULL);
    write_batch_put(
        &writes.writes, STORE_GROUP, bytes_text("group"), bytes_text("a value to damage"));
    write_test_commit(&test, &writes);
    storage_test_wait(&test, &writes.done);
    write_test_end(&writes);
    struct log *log = storage_test_topic(&test, "t", 1);
    cr_assert_eq(storage_test_append(&test, log, 5, -1), 0);
    storage_test_crash(&test);
    size_t len;
    uint8_t *bytes = platform_test_file(&test.platform, "wal/0000.wal", &len);
    uint64_t at = find_bytes(bytes, len, "a value to damage");
    mem_free(bytes);
    platform_test_overwrite(&test.platform, "wal/0000.wal", at, "A", 1);
    struct storage *storage;
    struct storage_hooks hooks = { 0 };
    cr_assert_eq(storage_open(&storage, &test.config, &test.platform.platform, &hooks), -EUCLEAN);
    cr_assert(platform_test_said(&test.platform, "a state change at"));
    test.config.accept_loss = true;
    storage_test_open(&test);
    storage_test_check(&test, storage_test_log(&test, "t", 0));
    struct bytes value;
    cr_assert(!store_get(test.storage, STORE_GROUP, bytes_text("group"), &value, NULL));
    storage_test_end(&test);
}

enum loss { LOST_BATCH, LOST_PUT, LOST_HEAD, LOST_FILE, LOST_ALL_FILES, LOST_BEFORE, LOSSES };

/* Append durable batches, put a key, and kill the process. loss_make then damages this data. */
static void loss_prepare(struct storage_test *test, enum loss loss)
{
    storage_test_begin(test);
    struct write_test writes = { 0 };
    struct log *log = storage_test_topic(test, "t", 1);
    cr_assert_eq(storage_test_append(test, log, 5, -1), 0);
    write_batch_init(&writes.writes, NULL);
    write_batch_put(
        &writes.writes, STORE_GROUP, bytes_text("group"), bytes_text("a value to damage"));
    write_test_commit(test, &writes);
    storage_test_wait(test, &writes.done);
    write_test_end(&writes);
    if (loss == LOST_FILE || loss == LOST_ALL_FILES)
        /* so that a checkpoint ends after the first file of the write-ahead log */
        storage_test_fill(test, log, (uint64_t)500 * 1024);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(storage_test_append(test, log, 5, -1), 0);
    storage_test_pass(test, 100); /* a MARK record now stores the durable position */
    storage_test_crash(test);
}

static void loss_make(struct storage_test *test, enum loss loss)
{
    size_t len;
    char path[4200];
    for (int i = 0; i < 4 && (loss == LOST_FILE || loss == LOST_ALL_FILES); i++) {
        (void)snprintf(path, sizeof(path), "%s/wal/%04d.wal", test->platform.dir, i);
        cr_assert(unlink(path) == 0 || i > 0);
        if (loss == LOST_FILE)
            return;
    }
    if (loss == LOST_FILE || loss == LOST_ALL_FILES)
        return;
    uint8_t *bytes = platform_test_file(&test->platform, "wal/0000.wal", &len);
    uint64_t at = find_bytes(bytes, len, loss == LOST_PUT ? "a value to damage" : "t-0@7 ");
    if (loss == LOST_HEAD)
        for (at = at / 64 * 64 - 64; memcmp(bytes + at, bytes + 4096, 4) != 0;)
            at -= 64;
    mem_free(bytes);
    platform_test_overwrite(
        &test->platform, "wal/0000.wal", at + (loss == LOST_HEAD ? 20 : 0), "D", 1);
}

/* After an accepted loss a checkpoint must follow at once. Otherwise a kill before it would make
 * the next start find the same loss again. */
TEST(faults, an_accepted_loss_is_accepted_once)
{
    for (enum loss loss = 0; loss < LOSSES; loss++) {
        struct storage_test test;
        struct storage *storage;
        struct storage_hooks hooks = { 0 };
        loss_prepare(&test, loss);
        loss_make(&test, loss);
        if (loss == LOST_BATCH || loss == LOST_BEFORE)
            /* the start succeeds: only the damaged log accepts no appends */
            storage_test_open(&test);
        else
            cr_assert_eq(
                storage_open(&storage, &test.config, &test.platform.platform, &hooks), -EUCLEAN);
        if (loss == LOST_BEFORE)
            cr_assert_eq(storage_test_close(&test), 0); /* the checkpoint stores the damage */
        else if (loss == LOST_BATCH)
            storage_test_crash(&test);
        test.config.accept_loss = true;
        storage_test_open(&test);
        storage_test_settle(&test); /* the checkpoint follows without any delay */
        cr_assert_eq(storage_stats(test.storage).checkpoints, 1, "loss %d", loss);
        struct log *log = storage_test_log(&test, "t", 0);
        cr_assert_eq(storage_test_append(&test, log, 5, -1), 0);
        int64_t end = log->high_watermark;
        storage_test_crash(&test);
        test.config.accept_loss = false;
        storage_test_open(&test);
        log = storage_test_log(&test, "t", 0);
        cr_assert_eq(log->high_watermark, end, "loss %d", loss);
        struct buffer *buffer;
        cr_assert_eq(storage_test_read(&test, log, end - 5, 1 << 20, &buffer), 0);
        buffer_unref(buffer);
        cr_assert_eq(storage_test_append(&test, log, 1, -1), 0, "loss %d", loss);
        storage_test_end(&test);
    }
}
