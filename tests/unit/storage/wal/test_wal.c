/*
 * Tests the write-ahead log in normal operation, with full rings and disks, with I/O errors, and
 * through crashes: after a kill all written groups must be replayed completely, after a power cut
 * all durable ones. Damaged files are tested in test_wal_damage.c.
 */
#include "storage/wal/wal.h"

#include <errno.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "storage/wal/wal_format.h"
#include "tests/test.h"
#include "tests/unit/storage/wal/wal_test.h"

static const char file_0[] = "/wal/0000.wal";

/* ---- normal operation ---- */

TEST(wal, a_new_log_is_empty_and_written_with_few_writes)
{
    struct wal_test *test = wal_test_create(1);
    wal_test_open(test);
    cr_assert_eq(test->recovered.records, 0);
    cr_assert_eq(test->recovered.torn_lsn, WAL_BLOCK);
    cr_assert_eq(wal_appended(test->wal), WAL_BLOCK);
    cr_assert_leq(test->sim.counts.writes, 2, "the header of the first file, and the boot file");
    wal_test_close(test);
    wal_test_open(test);
    cr_assert_eq(wal_appended(test->wal), WAL_BLOCK);
    wal_test_destroy(test);
}

TEST(wal, appended_then_written_then_durable)
{
    struct wal_test *test = wal_test_create(2);
    wal_test_open(test);
    uint64_t start = wal_appended(test->wal);
    cr_assert_eq(wal_test_append(test), 0);
    uint64_t end = test->groups[0].end;
    cr_assert_eq(wal_appended(test->wal), end);
    cr_assert_eq(wal_written(test->wal), start);
    wal_test_run(test);
    cr_assert_geq(wal_written(test->wal), end);
    cr_assert_eq(wal_durable(test->wal), start, "no durability was requested");
    cr_assert_eq(test->advanced, 1);
    wal_want_durable(test->wal, end);
    wal_test_run(test);
    cr_assert_geq(wal_durable(test->wal), end);
    cr_assert_eq(test->advanced, 2);
    struct wal_stats stats = wal_stats(test->wal);
    cr_assert_eq(stats.syncs, 1);
    cr_assert_eq(stats.durable_writes, 0);
    wal_test_append_durable(test);
    stats = wal_stats(test->wal);
    cr_assert_eq(stats.syncs, 1, "all earlier bytes were synced: one durable write");
    cr_assert_eq(stats.durable_writes, 1);
    wal_test_cut_power(test);
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 2);
    wal_test_destroy(test);
}

TEST(wal, a_durable_write_does_not_cover_earlier_plain_writes)
{
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct wal_test *test = wal_test_create(seed);
        test->sim.faults.fua = true;
        wal_test_open(test);
        cr_assert_eq(wal_test_append(test), 0);
        wal_test_run(test);
        wal_test_append_durable(test);
        wal_test_cut_power(test);
        wal_test_open(test); /* wal_test_open also checks the replay */
        cr_assert_eq(test->replayed_count, 2);
        wal_test_destroy(test);
    }
}

TEST(wal, groups_appended_during_a_write_form_the_next_write)
{
    struct wal_test *test = wal_test_create(3);
    wal_test_open(test);
    cr_assert_eq(wal_test_append(test), 0);
    wal_start_io(test->wal);
    for (int i = 0; i < 10; i++) {
        cr_assert_eq(wal_test_append(test), 0);
        wal_start_io(test->wal);
    }
    cr_assert_eq(wal_stats(test->wal).writes, 1);
    wal_test_run(test);
    cr_assert_eq(wal_stats(test->wal).writes, 2);
    wal_test_kill(test);
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 11);
    wal_test_destroy(test);
}

TEST(wal, wraps_many_times)
{
    struct wal_test *test = wal_test_create(4);
    wal_test_open(test);
    for (int i = 0; i < 3000; i++) {
        for (int k = i % 30; k > 0; k--)
            (void)wal_test_append(test); /* fails if the ring is full */
        wal_test_run(test);
        wal_test_append_durable(test);
        wal_test_check_ring(test);
        if (i % 100 == 99)
            wal_test_check_files(test);
        if (i % 3 == 0)
            wal_test_checkpoint(test, wal_durable(test->wal));
        if (i % 500 == 250) {
            wal_test_cut_power(test);
            wal_test_open(test);
        }
    }
    cr_assert_gt(wal_appended(test->wal) / WAL_TEST_FILE_BYTES, 50);
    struct wal_stats stats = wal_stats(test->wal);
    cr_assert_gt(stats.wraps, 10);
    cr_assert_gt(stats.files_recycled, 10);
    wal_test_check_files(test);
    wal_test_destroy(test);
}

TEST(wal, a_group_of_the_greatest_size_fits_and_one_above_does_not)
{
    struct wal_test *test = wal_test_create(5);
    wal_test_open(test);
    size_t max = wal_group_max(test->wal);
    cr_assert_eq(max, WAL_TEST_FILE_BYTES / 8 * 3 - 2 * WAL_BLOCK);
    cr_assert_eq(wal_group_begin(test->wal, max + 64), -EMSGSIZE);
    for (int i = 0; i < 40; i++) {
        int status = wal_group_begin(test->wal, max);
        if (status == -EAGAIN) {
            wal_test_run(test); /* the log prepares its next file */
            wal_release(test->wal, wal_written(test->wal));
            wal_recycle(test->wal, wal_written(test->wal));
            status = wal_group_begin(test->wal, max);
        }
        cr_assert_eq(status, 0, "round %d: %d", i, status);
        struct wal_header header = { .type = WAL_USER, .len = (uint32_t)max - 64 };
        uint64_t lsn;
        memset(wal_group_add(test->wal, &header, &lsn), i, header.len);
        uint64_t end = wal_group_end(test->wal);
        cr_assert_eq(
            lsn / WAL_TEST_FILE_BYTES, (end - 1) / WAL_TEST_FILE_BYTES, "crosses a file's end");
        wal_want_durable(test->wal, end);
        wal_test_run(test);
        cr_assert_geq(wal_durable(test->wal), end);
    }
    wal_test_destroy(test);
}

/* ---- limits ---- */

TEST(wal, a_full_ring_refuses_groups_until_space_is_available)
{
    struct wal_test *test = wal_test_create(6);
    wal_test_open(test);
    int status;
    uint64_t rounds = 0;
    while ((status = wal_test_append(test)) == 0 || test->space_available == 0) {
        cr_assert_lt(rounds++, 5000);
        if (status == 0) {
            wal_want_durable(test->wal, wal_appended(test->wal));
            wal_test_run(test);
            continue;
        }
        cr_assert_eq(status, -EAGAIN);
        wal_test_run(test);
        if (test->space_available)
            break; /* the next file is ready */
        cr_assert_geq(wal_appended(test->wal) - wal_released(test->wal), WAL_TEST_FILE_BYTES / 2);
        wal_release(test->wal, wal_written(test->wal));
    }
    unsigned before = test->space_available;
    /* There is a next file again, so only the ring buffer limits the log. */
    for (;;) {
        status = wal_test_append(test);
        if (status < 0)
            break;
        wal_test_run(test);
    }
    cr_assert_eq(status, -EAGAIN);
    wal_test_run(test);
    wal_test_check_ring(test);
    cr_assert_eq(test->space_available, before, "nothing was released");
    cr_assert_eq(wal_test_append(test), -EAGAIN);
    wal_release(test->wal, wal_written(test->wal));
    wal_release(test->wal, 0);
    cr_assert_eq(wal_released(test->wal), wal_written(test->wal), "it only moves up");
    wal_test_run(test);
    cr_assert_eq(test->space_available, before + 1);
    cr_assert_eq(wal_test_append(test), 0);
    wal_test_destroy(test);
}

TEST(wal, a_full_ring_does_not_overwrite_unreleased_records)
{
    for (uint64_t seed = 200; seed < 210; seed++) {
        struct wal_test *test = wal_test_create(seed);
        wal_test_open(test);
        test->next_number = seed * 100;
        for (int i = 0; i < 2000; i++) {
            if (wal_test_append(test) < 0) {
                wal_test_make_durable(test);
                wal_test_check_ring(test);
                /* Release one more group, in the middle of a block. */
                size_t k = 0;
                while (test->groups[k].end <= wal_released(test->wal))
                    k++;
                wal_release(test->wal, test->groups[k].end);
                wal_recycle(test->wal, wal_released(test->wal));
            }
        }
        wal_test_run(test);
        wal_test_check_ring(test);
        wal_test_check_files(test);
        wal_test_destroy(test);
    }
}

TEST(wal, a_backlog_is_several_writes)
{
    struct wal_test *test = wal_test_create(15);
    wal_test_open(test);
    while (wal_appended(test->wal) < WAL_TEST_FILE_BYTES - 16 * 1024)
        cr_assert_eq(wal_test_append(test), 0);
    wal_want_durable(test->wal, wal_appended(test->wal));
    uint64_t before = wal_written(test->wal);
    unsigned steps = 0;
    while (wal_durable(test->wal) < test->groups[test->group_count - 1].end) {
        wal_start_io(test->wal);
        cr_assert(sim_step(&test->sim));
        cr_assert_lt(wal_written(test->wal) - before, WAL_TEST_FILE_BYTES / 2);
        before = wal_written(test->wal);
        steps++;
    }
    cr_assert_geq(wal_stats(test->wal).writes, 3);
    cr_assert_eq(wal_stats(test->wal).durable_writes, wal_stats(test->wal).writes);
    wal_test_cut_power(test);
    wal_test_open(test);
    wal_test_destroy(test);
}

TEST(wal, a_second_process_can_not_open_the_log)
{
    struct wal_test *test = wal_test_create(16);
    wal_test_open(test);
    struct wal *first = test->wal;
    test->wal = NULL;
    cr_assert_eq(wal_test_try_open(test), -EBUSY);
    wal_destroy(first);
    wal_test_open(test);
    wal_test_destroy(test);
}

TEST(wal, without_recycling_files_max_limits_the_log)
{
    struct wal_test *test = wal_test_create(7);
    wal_test_open(test);
    int status;
    for (;;) {
        status = wal_test_append(test);
        wal_test_run(test);
        wal_release(test->wal, wal_written(test->wal));
        if (status < 0 && wal_stats(test->wal).files_created == 3 && wal_test_append(test) < 0)
            break;
    }
    cr_assert_eq(status, -EAGAIN);
    cr_assert_geq(wal_appended(test->wal), 3 * WAL_TEST_FILE_BYTES);
    cr_assert_gt(test->checkpoint_needed, 0);
    unsigned before = test->space_available;
    wal_test_make_durable(test);
    cr_assert_eq(test->space_available, before);
    wal_test_checkpoint(test, WAL_TEST_FILE_BYTES);
    wal_test_run(test);
    cr_assert_eq(test->space_available, before, "the first file's last group is not checkpointed");
    wal_test_checkpoint(test, wal_written(test->wal));
    wal_test_run(test);
    cr_assert_eq(test->space_available, before + 1);
    cr_assert_eq(wal_test_append(test), 0);
    wal_test_kill(test);
    wal_test_open(test);
    wal_test_destroy(test);
}

TEST(wal, a_full_disk_does_not_stop_the_log)
{
    struct wal_test *test = wal_test_create(8);
    wal_test_open(test);
    test->sim.faults.capacity = WAL_TEST_FILE_BYTES + 4096;
    int status;
    while ((status = wal_test_append(test)) == 0) {
        wal_test_run(test);
        wal_release(test->wal, wal_written(test->wal));
    }
    for (int i = 0; i < 3 && status == -EAGAIN; i++) {
        for (int k = 0; k < 10; k++) {
            wal_start_io(test->wal);
            (void)sim_step(&test->sim);
        }
        status = wal_test_append(test);
    }
    cr_assert_eq(status, -ENOSPC);
    cr_assert_eq(test->failed, 0);
    cr_assert_eq(test->space_available, 0);
    struct wal_test_image *image = wal_test_save_open(test);
    cr_assert_not_null(image->files[1]);
    uint8_t byte;
    size_t len = 1;
    struct disk_file *file;
    const struct disk_table *disk = test->sim.disk.table;
    cr_assert_eq(disk->open(&test->sim.disk, "/wal/0001.wal", DISK_READ, &file), 0);
    cr_assert_eq(disk->read(file, 0, &byte, 1, &len), 0);
    cr_assert_eq(len, 0, "what could not be made gives its space back");
    disk->close(file);
    wal_test_image_free(image);
    test->sim.faults.capacity = 0;
    for (int i = 0; i < 4; i++)
        /* runs for half a second; the log tries to create the file once per second */
        wal_test_run(test);
    cr_assert_eq(test->space_available, 1);
    cr_assert_eq(wal_test_append(test), 0);
    wal_test_append_durable(test);
    wal_test_cut_power(test);
    wal_test_open(test);
    wal_test_destroy(test);
}

TEST(wal, a_write_without_space_on_the_disk_is_repeated)
{
    for (int durable = 0; durable < 2; durable++) {
        struct wal_test *test = wal_test_create(21);
        wal_test_open(test);
        wal_test_append_durable(test);
        uint64_t written = wal_written(test->wal);
        test->sim.faults.no_space = 10000;
        cr_assert_eq(wal_test_append(test), 0);
        if (durable)
            wal_want_durable(test->wal, wal_appended(test->wal));
        wal_test_run(test);
        cr_assert(wal_is_stalled(test->wal));
        cr_assert_eq(wal_written(test->wal), written);
        cr_assert_eq(test->failed, 0);
        test->sim.faults.no_space = 0;
        wal_test_run(test);
        cr_assert_not(wal_is_stalled(test->wal));
        cr_assert_eq(wal_written(test->wal), wal_appended(test->wal));
        wal_test_append_durable(test);
        wal_test_cut_power(test);
        wal_test_open(test);
        wal_test_destroy(test);
    }
}

/* ---- when records become durable ---- */

TEST(wal, interval_syncs_depend_on_time_and_on_bytes)
{
    struct wal_test *test = wal_test_create(9);
    wal_test_open(test);
    cr_assert_eq(wal_test_append(test), 0);
    uint64_t end = test->groups[0].end;
    wal_want_interval(test->wal, end);
    int64_t began = test->sim.now_ns;
    sim_run_until(&test->sim, began + 1);
    wal_start_io(test->wal);
    sim_run_until(&test->sim, began + 49 * CLOCK_NS_PER_MS);
    wal_start_io(test->wal);
    cr_assert_geq(wal_written(test->wal), end);
    cr_assert_lt(wal_durable(test->wal), end);
    sim_run_until(&test->sim, began + 52 * CLOCK_NS_PER_MS);
    cr_assert_geq(wal_durable(test->wal), end);
    /* Now the number of bytes starts the sync, because the interval has not passed yet. */
    began = test->sim.now_ns;
    uint64_t from = wal_durable(test->wal);
    while (wal_durable(test->wal) == from) {
        cr_assert_eq(wal_test_append(test), 0);
        wal_want_interval(test->wal, wal_appended(test->wal));
        wal_start_io(test->wal);
        while (!wal_is_idle(test->wal) && sim_step(&test->sim))
            wal_start_io(test->wal);
        wal_release(test->wal, wal_written(test->wal));
        cr_assert_lt(wal_written(test->wal) - from, 3 * test->config.interval_bytes);
        cr_assert_lt(test->sim.now_ns, began + 40 * CLOCK_NS_PER_MS, "within the interval");
    }
    wal_test_destroy(test);
}

TEST(wal, a_sync_is_not_starved_by_a_stream_of_writes)
{
    struct wal_test *test = wal_test_create(10);
    wal_test_open(test);
    cr_assert_eq(wal_test_append(test), 0);
    wal_test_run(test);
    uint64_t end = test->groups[0].end;
    wal_want_durable(test->wal, end);
    for (int i = 0; i < 6; i++) {
        cr_assert_eq(wal_test_append(test), 0);
        wal_start_io(test->wal);
        (void)sim_step(&test->sim);
    }
    cr_assert_geq(wal_durable(test->wal), end);
    wal_test_destroy(test);
}

TEST(wal, an_idle_log_records_its_durable_position)
{
    struct wal_test *test = wal_test_create(11);
    test->config.idle_mark_ns = 5 * CLOCK_NS_PER_MS;
    wal_test_open(test);
    uint64_t end = wal_test_append_durable(test); /* also waits until the MARK record is written */
    cr_assert_eq(wal_stats(test->wal).marks, 1);
    wal_test_run(test);
    cr_assert_eq(wal_stats(test->wal).marks, 1, "one is enough");
    wal_test_close(test);
    wal_test_open(test);
    cr_assert_geq(test->recovered.durable_lsn, end);
    wal_test_run(test);
    cr_assert_eq(wal_stats(test->wal).marks, 0);
    /* The MARK record shows that the last group was durable, so its loss is damage. */
    uint64_t lsn = test->groups[0].lsn;
    wal_test_close(test);
    cr_assert_eq(sim_flip(&test->sim, file_0, lsn + 8, 1), 0);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    wal_test_destroy(test);
}

TEST(wal, a_clean_stop_records_the_durable_position)
{
    struct wal_test *test = wal_test_create(12);
    wal_test_open(test);
    cr_assert_eq(
        wal_append_mark(test->wal), wal_durable(test->wal), "the position is recorded already");
    uint64_t end = wal_test_append_durable(test);
    uint64_t mark = wal_append_mark(test->wal);
    cr_assert_gt(mark, end);
    wal_test_run(test);
    cr_assert_geq(wal_durable(test->wal), mark);
    wal_test_close(test);
    wal_test_open(test);
    cr_assert_geq(test->recovered.durable_lsn, end);
    wal_test_destroy(test);
}

/* ---- errors ---- */

TEST(wal, any_write_or_sync_error_stops_the_log)
{
    for (int kind = 0; kind < 2; kind++) {
        struct wal_test *test = wal_test_create(13);
        wal_test_open(test);
        wal_test_append_durable(test);
        uint64_t durable = wal_durable(test->wal);
        cr_assert_eq(wal_test_append(test), 0);
        wal_test_run(test);
        if (kind == 0)
            test->sim.faults.write_error = 10000;
        else
            test->sim.faults.sync_error = 10000;
        cr_assert_eq(wal_test_append(test), 0);
        unsigned advanced = test->advanced;
        uint64_t written = wal_written(test->wal);
        wal_want_durable(test->wal, wal_appended(test->wal));
        for (int i = 0; i < 10; i++)
            wal_test_run(test);
        cr_assert_eq(test->failed, 1);
        cr_assert_eq(test->failed_status, -EIO);
        cr_assert_eq(wal_durable(test->wal), durable);
        if (kind == 0)
            cr_assert_eq(wal_written(test->wal), written);
        cr_assert_eq(test->advanced, advanced + (unsigned)kind, "only the write before the sync");
        cr_assert_eq(wal_test_append(test), -EIO);
        test->sim.faults.write_error = test->sim.faults.sync_error = 0;
        wal_test_run(test);
        cr_assert_eq(wal_durable(test->wal), durable, "a sync is never tried again");
        wal_test_cut_power(test);
        wal_test_open(test);
        wal_test_destroy(test);
    }
}

static struct disk_table changed_table;
static int failing_sync_dir(struct disk *disk, const char *path)
{
    return -EIO;
}

TEST(wal, a_failed_directory_sync_stops_the_log)
{
    struct wal_test *test = wal_test_create(17);
    wal_test_open(test);
    changed_table = *test->sim.disk.table;
    changed_table.sync_dir = failing_sync_dir;
    test->sim.disk.table = &changed_table;
    for (int i = 0; i < 100 && !test->failed; i++) {
        int status = wal_test_append(test);
        cr_assert(status == 0 || status == -EIO);
        wal_test_run(test);
        if (!test->failed)
            wal_release(test->wal, wal_written(test->wal));
    }
    cr_assert_eq(test->failed, 1);
    cr_assert_eq(wal_test_append(test), -EIO);
    wal_test_destroy(test);
}

TEST(wal, errors_during_open_are_returned)
{
    int64_t calls = 0;
    for (int64_t fail_at = 0;; fail_at++) {
        struct wal_test *test = wal_test_create(14);
        wal_test_open(test);
        for (int i = 0; i < 40; i++)
            wal_test_append_durable(test);
        wal_test_cut_power(test);
        test->sim.crash_after = fail_at;
        int status = wal_test_try_open(test);
        if (status == 0) {
            calls = fail_at;
            wal_test_destroy(test);
            break;
        }
        cr_assert_eq(status, -EIO);
        cr_assert_null(test->wal);
        sim_power(&test->sim);
        sim_restart(&test->sim);
        wal_test_open(test); /* all promised groups are replayed */
        cr_assert_eq(test->replayed_count, 40);
        wal_test_destroy(test);
    }
    cr_assert_gt(calls, 5);
}

static bool death_in_the_first_open(int64_t fail_at, uint64_t seed, bool power)
{
    struct wal_test *test = wal_test_create(seed);
    test->sim.faults.fua = true;
    test->sim.crash_after = fail_at;
    bool over = wal_test_try_open(test) == 0 && !test->sim.dead;
    if (!over) {
        wal_destroy(test->wal);
        test->wal = NULL;
        if (power)
            sim_power(&test->sim);
        else
            sim_kill(&test->sim);
        sim_restart(&test->sim);
        wal_test_open(test);
    }
    /* Cut the power as soon as the group is durable, before the next file is prepared. */
    cr_assert_eq(wal_test_append(test), 0);
    wal_want_durable(test->wal, wal_appended(test->wal));
    wal_start_io(test->wal);
    while (wal_durable(test->wal) < test->groups[0].end)
        cr_assert(sim_step(&test->sim));
    wal_test_cut_power(test);
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 1);
    wal_test_destroy(test);
    return over;
}

TEST(wal, a_crash_during_the_first_open_does_no_harm)
{
    int64_t fail_at = 0;
    bool over = false;
    while (!over) {
        for (uint64_t seed = 0; seed < 16; seed++)
            over = death_in_the_first_open(fail_at, seed, seed % 2);
        fail_at++;
    }
    cr_assert_gt(fail_at, 6);
}

/* ---- crashes ---- */

static void live(struct wal_test *test, struct random *random)
{
    int steps = (int)random_below(random, 120);
    for (int i = 0; i < steps; i++) {
        for (uint64_t k = random_below(random, 4); k > 0; k--) {
            if (wal_test_append(test) < 0)
                break;
            uint64_t end = wal_appended(test->wal);
            if (random_chance(random, 1, 3))
                wal_want_durable(test->wal, end);
            else if (random_chance(random, 1, 2))
                wal_want_interval(test->wal, end);
        }
        wal_start_io(test->wal);
        for (uint64_t k = random_below(random, 4); k > 0; k--)
            (void)sim_step(&test->sim);
        if (random_chance(random, 1, 3))
            wal_release(test->wal, wal_written(test->wal));
        if (random_chance(random, 1, 15))
            wal_test_checkpoint(test, wal_written(test->wal));
    }
}

TEST(wal, crashes_lose_no_acknowledged_group)
{
    uint64_t torn = 0, replayed = 0;
    for (uint64_t seed = 0; seed < 150; seed++) {
        struct wal_test *test = wal_test_create(seed);
        struct random random = random_seeded(seed + 999);
        test->sim.faults.fua = random_chance(&random, 1, 2);
        test->config.files_max = 2 + (uint32_t)random_below(&random, 4);
        test->config.idle_mark_ns = random_chance(&random, 1, 2) ? 100000 : 0;
        wal_test_open(test);
        for (int life = 0; life < 12; life++) {
            live(test, &random);
            size_t groups = test->group_count;
            if (random_chance(&random, 1, 3))
                wal_test_kill(test);
            else
                wal_test_cut_power(test);
            /* Often the next run ends during recovery or soon after it. */
            while (random_chance(&random, 1, 3))
                wal_test_crash_during_open(
                    test, (int64_t)random_below(&random, 30), random_chance(&random, 1, 2));
            wal_test_open(test);
            torn += test->group_count < groups;
            replayed += test->replayed_count;
        }
        wal_test_destroy(test);
    }
    cr_assert_gt(torn, 100, "the lives ended too quietly: %lu", (unsigned long)torn);
    cr_assert_gt(replayed, 10000);
}

TEST(wal, later_writes_do_not_delay_an_interval_sync)
{
    struct wal_test *test = wal_test_create(61);
    const int64_t step_ns = 20 * CLOCK_NS_PER_MS;
    test->config.interval_ns = 50 * CLOCK_NS_PER_MS;
    test->config.interval_bytes = UINT64_MAX;
    wal_test_open(test);
    for (int i = 0; i < 30; i++) {
        cr_assert_eq(wal_test_append(test), 0);
        wal_want_interval(test->wal, wal_appended(test->wal));
        wal_start_io(test->wal);
        int64_t until_ns = test->sim.now_ns + step_ns;
        while (sim_next_ns(&test->sim) <= until_ns) {
            (void)sim_step(&test->sim);
            wal_start_io(test->wal);
        }
        test->sim.now_ns = until_ns;
        wal_release(test->wal, wal_written(test->wal));
    }
    cr_assert_geq(wal_stats(test->wal).syncs + wal_stats(test->wal).durable_writes, 9);
    wal_test_destroy(test);
}
