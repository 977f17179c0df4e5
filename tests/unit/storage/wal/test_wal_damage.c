/*
 * Tests the recovery of a write-ahead log whose files have changed: torn writes, records that an
 * earlier recovery has discarded, damage below the durable position, and files that are missing,
 * from another directory or of a newer format.
 */
#include "storage/wal/wal.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "protocol/base/crc32c.h"
#include "protocol/base/mem.h"
#include "storage/wal/wal_format.h"
#include "tests/test.h"
#include "tests/unit/storage/wal/wal_test.h"

enum { SECTOR = 512 };
static const char file_0[] = "/wal/0000.wal";
static const char file_1[] = "/wal/0001.wal";

/* Returns a closed log with `count` durable groups of records in its first file. */
static struct wal_test *log_with_groups(uint64_t seed, int count)
{
    struct wal_test *test = wal_test_create(seed);
    wal_test_open(test);
    for (int i = 0; i < count; i++)
        (void)wal_test_append_durable(test);
    wal_test_close(test);
    return test;
}

/* Checks that the log can be opened, appended to, and recovered after a kill and a power cut. */
static void check_log_continues(struct wal_test *test)
{
    wal_test_open(test);
    (void)wal_test_append_durable(test);
    (void)wal_test_append_durable(test);
    wal_test_kill(test);
    wal_test_open(test);
    (void)wal_test_append_durable(test);
    wal_test_cut_power(test);
    wal_test_open(test);
    wal_test_close(test);
}

static void file_resize(struct wal_test *test, const char *path, int flags, uint64_t size)
{
    struct disk *disk = &test->sim.disk;
    struct disk_file *file = NULL;
    cr_assert_eq(disk->table->open(disk, path, DISK_WRITE | flags, &file), 0);
    cr_assert_eq(disk->table->truncate(file, size), 0);
    disk->table->close(file);
}

/* ---- torn tails ---- */

/* A log, and the range [from, to) of its last write. The test loses some sectors of this write. */
struct tear {
    struct wal_test *test;
    struct wal_test_image *before, *after;
    uint64_t from, to;
    size_t whole; /* number of groups before the last write */
};

static struct tear tear_make(uint64_t seed, const struct wal_test_image *stale)
{
    struct tear tear = { .test = log_with_groups(seed, 5) };
    struct wal_test *test = tear.test;
    wal_test_open(test);
    (void)wal_test_append_durable(test);
    wal_test_close(test);
    wal_test_open(test);
    tear.whole = test->group_count;
    tear.from = wal_appended(test->wal);
    for (int i = 0; i < 9; i++)
        cr_assert_eq(wal_test_append(test), 0);
    wal_test_run(test);
    tear.to = wal_written(test->wal);
    cr_assert_eq(wal_stats(test->wal).writes, 1);
    cr_assert_geq(tear.to - tear.from, 2 * WAL_BLOCK);
    cr_assert_lt(tear.to, WAL_TEST_FILE_BYTES);
    wal_test_close(test);
    tear.after = wal_test_save(test);
    tear.before = wal_test_save(test);
    if (stale)
        memcpy(tear.before->files[0] + tear.from, stale->files[0] + tear.from, tear.to - tear.from);
    else
        memset(tear.before->files[0] + tear.from, 0, tear.to - tear.from);
    return tear;
}

static void tear_done(struct tear *tear)
{
    wal_test_image_free(tear->before);
    wal_test_image_free(tear->after);
    wal_test_destroy(tear->test);
}

/* Restores the old content of all sectors for which arrived() is false. Groups before the first
 * lost sector must be replayed. */
static void tear_try(
    struct tear *tear, bool (*arrived)(uint64_t sector, uint64_t chosen), uint64_t k)
{
    struct wal_test *test = tear->test;
    wal_test_load(test, tear->after);
    uint64_t first_lost = tear->to;
    for (uint64_t at = tear->from; at < tear->to; at += SECTOR) {
        if (arrived((at - tear->from) / SECTOR, k))
            continue;
        wal_test_overwrite(test, file_0, at, tear->before->files[0] + at, SECTOR);
        if (first_lost == tear->to)
            first_lost = at;
    }
    size_t expected = tear->whole;
    while (expected < tear->after->group_count && tear->after->groups[expected].end <= first_lost)
        expected++;
    test->promised = test->promised_durable = tear->from;
    wal_test_open(test);
    cr_assert_eq(test->recovered.damaged, 0);
    cr_assert_eq(test->recovered.lost, false);
    cr_assert_geq(test->group_count, expected, "sector %lu", (unsigned long)k);
    wal_test_close(test);
    check_log_continues(test);
}

static bool arrived_before(uint64_t sector, uint64_t chosen)
{
    return sector < chosen;
}
static bool arrived_but_one(uint64_t sector, uint64_t chosen)
{
    return sector != chosen;
}
static bool arrived_from(uint64_t sector, uint64_t chosen)
{
    return sector >= chosen;
}

static void check_all_tears(const struct wal_test_image *stale)
{
    for (uint64_t seed = 20; seed < 24; seed++) {
        struct tear tear = tear_make(seed, stale);
        uint64_t sectors = (tear.to - tear.from) / SECTOR;
        for (uint64_t k = 0; k <= sectors; k++) {
            tear_try(&tear, arrived_before, k);
            tear_try(&tear, arrived_but_one, k);
            tear_try(&tear, arrived_from, k);
        }
        tear_done(&tear);
    }
}

TEST(wal_damage, a_write_torn_at_any_sector_is_a_torn_tail)
{
    check_all_tears(NULL);
}

/* The file was recycled, so the lost sectors have old records instead of zeros. */
TEST(wal_damage, a_torn_write_over_old_records_is_a_torn_tail)
{
    struct wal_test *old = log_with_groups(77, 14);
    struct wal_test_image *stale = wal_test_save(old);
    check_all_tears(stale);
    wal_test_image_free(stale);
    wal_test_destroy(old);
}

TEST(wal_damage, an_incomplete_group_is_not_replayed)
{
    struct wal_test *test = log_with_groups(30, 3);
    wal_test_open(test);
    uint64_t at = wal_appended(test->wal);
    /* One group of three records, each in its own block. */
    cr_assert_eq(wal_group_begin(test->wal, (size_t)3 * WAL_BLOCK), 0);
    struct wal_header header = { .type = WAL_USER + 1, .len = WAL_BLOCK - 64 };
    for (int i = 0; i < 3; i++) {
        uint64_t lsn;
        memset(wal_group_add(test->wal, &header, &lsn), i, header.len);
    }
    (void)wal_group_end(test->wal);
    wal_test_run(test);
    wal_test_close(test);
    uint8_t zeros[64] = { 0 };
    wal_test_overwrite(test, file_0, at + (uint64_t)2 * WAL_BLOCK, zeros, sizeof(zeros));
    check_log_continues(test); /* fails if one of the three records is replayed */
    cr_assert_eq(test->replayed_count, 3 + 3);
    wal_test_destroy(test);
}

/* ---- discarded records ---- */

/* The first run writes several groups, and the first of them is lost. The second run writes a group
 * of the same size in its place and crashes. The later groups of the first run must not be
 * replayed. */
TEST(wal_damage, discarded_records_are_never_replayed)
{
    size_t dead_seen = 0;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct wal_test *test = log_with_groups(seed, 3);
        struct wal_test_image *base = wal_test_save(test);
        wal_test_open(test);
        uint64_t from = wal_appended(test->wal);
        for (int i = 0; i < 6; i++) {
            cr_assert_eq(wal_test_append(test), 0);
            wal_test_run(test); /* so that each group is written separately */
        }
        uint64_t to = wal_written(test->wal);
        wal_test_close(test);
        /* The first write is lost, the others arrived. */
        wal_test_overwrite(test, file_0, from, base->files[0] + from, WAL_BLOCK);
        test->promised = test->promised_durable = from;
        for (int life = 0; life < 4; life++) {
            wal_test_open(test);
            cr_assert_eq(test->group_count, 3 + (size_t)life);
            /* The new group equals the lost group of the first run, except for its incarnation,
             * which is the number of the run. */
            test->next_number = 4 + (uint64_t)life;
            cr_assert_eq(wal_test_append(test), 0);
            wal_want_durable(test->wal, wal_appended(test->wal));
            wal_test_run(test);
            dead_seen += wal_written(test->wal) < to;
            if (life % 2)
                wal_test_kill(test);
            else
                wal_test_cut_power(test);
        }
        check_log_continues(test);
        wal_test_image_free(base);
        wal_test_destroy(test);
    }
    cr_assert_gt(dead_seen, 40, "the dead tail was always overwritten");
}

/* After a power cut, the second file of the log is complete, but the end of the first file is
 * lost. */
TEST(wal_damage, a_file_after_a_gap_is_not_replayed)
{
    struct wal_test *test = log_with_groups(41, 2);
    wal_test_open(test);
    uint64_t hole = wal_appended(test->wal);
    while (wal_written(test->wal) < (uint64_t)WAL_TEST_FILE_BYTES + 3 * WAL_BLOCK) {
        int status = wal_test_append(test);
        wal_test_run(test);
        wal_release(test->wal, wal_written(test->wal));
        cr_assert(status == 0 || status == -EAGAIN);
    }
    wal_test_close(test);
    uint8_t zeros[WAL_BLOCK] = { 0 };
    wal_test_overwrite(test, file_0, hole, zeros, sizeof(zeros));
    test->promised = test->promised_durable = hole;
    /* Give the second file a name with a higher number, and add a free file, so that the log could
     * use the free file instead. */
    struct disk *disk = &test->sim.disk;
    cr_assert_eq(disk->table->rename(disk, file_1, "/wal/0003.wal"), 0);
    file_resize(test, file_1, DISK_CREATE, WAL_TEST_FILE_BYTES);
    wal_test_open(test);
    cr_assert_eq(test->group_count, 2);
    wal_test_close(test);
    for (int i = 0; i < 30; i++) {
        wal_test_check_files(test);
        wal_test_open(test);
        (void)wal_test_append_durable(test);
        (void)wal_test_append_durable(test);
        wal_test_close(test);
    }
    cr_assert_gt(test->groups[test->group_count - 1].end, WAL_TEST_FILE_BYTES);
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, recovery_writes_nothing_and_can_be_repeated)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct wal_test *test = log_with_groups(seed, 4);
        wal_test_open(test);
        for (int i = 0; i < 8; i++) {
            (void)wal_test_append(test);
            wal_start_io(test->wal);
            (void)sim_step(&test->sim);
        }
        wal_test_cut_power(test);
        wal_test_open(test);
        struct wal_recovery_result first = test->recovered;
        uint64_t next = wal_appended(test->wal);
        wal_test_close(test);
        struct wal_test_image *image = wal_test_save(test);
        for (int i = 0; i < 3; i++) {
            wal_test_open(test);
            cr_assert_eq(memcmp(&first, &test->recovered, sizeof(first)), 0);
            cr_assert_eq(wal_appended(test->wal), next);
            wal_test_close(test);
            cr_assert(wal_test_is_unchanged(test, image));
        }
        wal_test_image_free(image);
        wal_test_destroy(test);
    }
}

/* ---- damage below the durable position ---- */

/* Flips a bit in each byte of a durable group, and opens the log after each flip. If a payload is
 * damaged, recovery must replay its record with the flag `damaged`. If a header is damaged,
 * wal_open must fail. */
TEST(wal_damage, any_flipped_bit_below_the_durable_position_is_found)
{
    struct wal_test *test = log_with_groups(50, 6);
    struct wal_test_image *image = wal_test_save(test);
    struct wal_test_group victim = test->groups[2];
    uint64_t durable = test->groups[4].end;
    unsigned damaged = 0, refused = 0, harmless = 0;
    for (uint64_t at = WAL_BLOCK; at < durable; at += at < victim.lsn || at > victim.end ? 64 : 1) {
        wal_test_load(test, image);
        cr_assert_eq(sim_flip(&test->sim, file_0, at, (uint8_t)(1 << (at % 8))), 0);
        int status = wal_test_try_open(test);
        if (status == -EUCLEAN) {
            refused++;
            cr_assert_null(test->wal);
            continue;
        }
        cr_assert_eq(status, 0);
        cr_assert_eq(test->replayed_count, 6, "byte %lu", (unsigned long)at);
        for (size_t i = 0; i < 6; i++) {
            cr_assert_eq(test->replayed[i].number, test->groups[i].number);
            cr_assert_eq(test->replayed[i].damaged,
                test->groups[i].lsn <= at && at < test->groups[i].end && test->recovered.damaged);
        }
        cr_assert_leq(test->recovered.damaged, 1);
        damaged += test->recovered.damaged == 1;
        harmless += test->recovered.damaged == 0; /* the byte was padding */
        wal_test_close(test);
    }
    cr_assert_gt(damaged, 10);
    cr_assert_geq(refused, 64);
    cr_assert_gt(harmless, 10);
    wal_test_image_free(image);
    wal_test_destroy(test);
}

TEST(wal_damage, a_flipped_bit_above_the_durable_position_is_a_torn_tail)
{
    struct wal_test *test = log_with_groups(51, 6);
    struct wal_test_image *image = wal_test_save(test);
    struct wal_test_group last = test->groups[5];
    for (uint64_t at = last.lsn; at < last.end; at++) {
        wal_test_load(test, image);
        test->promised = test->promised_durable = test->groups[4].end;
        cr_assert_eq(sim_flip(&test->sim, file_0, at, 0x10), 0);
        wal_test_open(test);
        cr_assert_geq(test->group_count, 5);
        cr_assert_eq(test->recovered.damaged, 0);
        wal_test_close(test);
    }
    check_log_continues(test);
    wal_test_image_free(image);
    wal_test_destroy(test);
}

/* Returns a log whose last write has three groups and is complete. The process was killed before
 * another record stored the end of this write as the durable position. */
static struct wal_test *log_after_kill(uint64_t seed)
{
    struct wal_test *test = log_with_groups(seed, 3);
    wal_test_open(test);
    (void)wal_test_append_durable(test);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(wal_test_append(test), 0);
    uint64_t end = wal_appended(test->wal);
    wal_want_durable(test->wal, end);
    for (wal_start_io(test->wal); wal_durable(test->wal) < end;)
        cr_assert(sim_step(&test->sim));
    wal_test_kill(test);
    return test;
}

TEST(wal_damage, after_a_kill_a_damaged_last_write_is_damage)
{
    struct wal_test *test = log_after_kill(53);
    struct sim_image *image = sim_save(&test->sim);
    const struct wal_test_group *last = &test->groups[test->group_count - 1];
    uint64_t begin = test->groups[test->group_count - 3].lsn;
    unsigned damaged = 0, refused = 0;
    for (uint64_t at = begin; at < last->end; at++) {
        sim_load(&test->sim, image);
        cr_assert_eq(sim_flip(&test->sim, file_0, at, (uint8_t)(1 << at % 8)), 0);
        int status = wal_test_try_open(test);
        refused += status == -EUCLEAN;
        if (status == -EUCLEAN)
            continue;
        cr_assert_eq(status, 0);
        cr_assert_eq(test->replayed_count, 7, "byte %lu is silently lost", (unsigned long)at);
        damaged += test->recovered.damaged == 1;
        wal_test_close(test);
    }
    cr_assert_gt(damaged, 100);
    cr_assert_geq(refused, 3 * WAL_HEADER_SIZE);
    /* After a power cut the same damage looks like a torn write. */
    sim_load(&test->sim, image);
    test->sim.boot_id++;
    cr_assert_eq(sim_flip(&test->sim, file_0, begin, 1), 0);
    cr_assert_eq(wal_test_try_open(test), 0);
    cr_assert_eq(test->replayed_count, 4);
    wal_test_close(test);
    sim_image_free(image);
    wal_test_destroy(test);
}

TEST(wal_damage, parts_of_a_failed_write_are_a_torn_tail)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct wal_test *test = log_with_groups(seed, 2);
        wal_test_open(test);
        (void)wal_test_append_durable(test);
        for (int i = 0; i < 6; i++)
            cr_assert_eq(wal_test_append(test), 0);
        test->sim.faults.write_error = 10000;
        wal_want_durable(test->wal, wal_appended(test->wal));
        wal_test_run(test);
        cr_assert_eq(test->failed, 1);
        test->sim.faults.write_error = 0;
        wal_test_kill(test);
        check_log_continues(test);
        wal_test_destroy(test);
    }
}

TEST(wal_damage, an_accepted_loss_is_reported_once)
{
    for (uint64_t seed = 60; seed < 70; seed++) {
        struct wal_test *test = log_with_groups(seed, 8);
        uint64_t victim = test->groups[3].lsn;
        cr_assert_eq(sim_flip(&test->sim, file_0, victim + 9, 4), 0);
        cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
        test->config.accept_loss = true;
        test->promised = test->promised_durable = victim;
        wal_test_open(test);
        cr_assert_eq(test->group_count, 3);
        cr_assert(test->recovered.lost);
        cr_assert_geq(wal_appended(test->wal), (uint64_t)WAL_TEST_FILE_BYTES,
            "not in a file with records that name lost positions");
        (void)wal_test_append_durable(test);
        wal_test_cut_power(test);
        test->config.accept_loss = false;
        wal_test_open(test);
        cr_assert_eq(test->group_count, 4);
        cr_assert(!(test->recovered.lost));
        /* A torn write after the accepted loss is not damage, although discarded records contain
         * higher durable positions. */
        (void)wal_test_append_durable(test);
        uint64_t torn = test->groups[4].lsn;
        wal_test_close(test);
        struct wal_test_image *image = wal_test_save(test);
        int slot = 0;
        while (
            !image->files[slot] || le_get64(image->files[slot] + 16) != torn / WAL_TEST_FILE_BYTES)
            slot++;
        char path[64];
        (void)snprintf(path, sizeof(path), "/wal/%04d.wal", slot);
        cr_assert_eq(sim_flip(&test->sim, path, torn % WAL_TEST_FILE_BYTES + 9, 4), 0);
        test->sim.boot_id++;
        test->promised = test->promised_durable = torn;
        wal_test_open(test);
        cr_assert_eq(test->group_count, 4);
        wal_test_close(test);
        check_log_continues(test);
        wal_test_image_free(image);
        wal_test_destroy(test);
    }
}

/* ---- checkpoints ---- */

/* Returns a log of several files, with the checkpoint in the middle. */
static struct wal_test *log_with_files(uint64_t seed, bool durable)
{
    struct wal_test *test = wal_test_create(seed);
    wal_test_open(test);
    while (wal_written(test->wal) < (uint64_t)2 * WAL_TEST_FILE_BYTES + WAL_TEST_FILE_BYTES / 2) {
        int status = wal_test_append(test);
        cr_assert(status == 0 || status == -EAGAIN);
        if (durable)
            wal_want_durable(test->wal, wal_appended(test->wal));
        wal_test_run(test);
        wal_release(test->wal, wal_written(test->wal));
        if (wal_written(test->wal) > WAL_TEST_FILE_BYTES + WAL_TEST_FILE_BYTES / 2 && !test->from)
            wal_test_checkpoint(test, WAL_TEST_FILE_BYTES + WAL_TEST_FILE_BYTES / 3);
    }
    wal_test_close(test);
    return test;
}

TEST(wal_damage, records_below_the_checkpoint_are_not_replayed)
{
    struct wal_test *test = log_with_files(80, true);
    wal_test_open(test);
    cr_assert_gt(test->replayed_count, 3);
    cr_assert_geq(test->replayed[0].lsn, test->from);
    cr_assert_lt(test->replayed_count, test->group_count);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, damaged_payloads_below_the_checkpoint_do_not_matter)
{
    struct wal_test *test = log_with_files(81, true);
    unsigned flipped = 0;
    for (size_t i = 0; i < test->group_count; i++) {
        const struct wal_test_group *group = &test->groups[i];
        if (group->end > test->from || group->lsn < WAL_TEST_FILE_BYTES ||
            group->end - group->lsn < 128)
            continue;
        uint64_t at = group->lsn % WAL_TEST_FILE_BYTES + 64;
        flipped += sim_flip(&test->sim, file_1, at, 1) == 0;
    }
    cr_assert_gt(flipped, 3);
    wal_test_open(test);
    cr_assert_eq(test->recovered.damaged, 0);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, a_damaged_header_below_the_checkpoint_is_damage_if_records_follow)
{
    struct wal_test *test = log_with_files(82, true);
    size_t i = 0;
    while (test->groups[i].lsn < WAL_TEST_FILE_BYTES)
        i++;
    uint64_t at = test->groups[i + 1].lsn % WAL_TEST_FILE_BYTES;
    cr_assert_eq(sim_flip(&test->sim, file_1, at, 1), 0);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    wal_test_open(test); /* reports a loss, but replays all groups after the checkpoint */
    cr_assert(test->recovered.lost);
    wal_test_close(test);
    wal_test_destroy(test);
}

TEST(wal_damage, a_log_that_ends_below_its_checkpoint_continues_above_it)
{
    struct wal_test *test = wal_test_create(83);
    wal_test_open(test);
    (void)wal_test_append_durable(test);
    uint64_t hole = wal_appended(test->wal);
    for (int i = 0; i < 5; i++) {
        cr_assert_eq(wal_test_append(test), 0);
        wal_test_run(test);
    }
    wal_test_make_durable(test);
    wal_test_checkpoint(test, wal_written(test->wal));
    cr_assert_gt(test->from, hole);
    wal_test_close(test);
    uint8_t zeros[WAL_BLOCK] = { 0 };
    for (uint64_t at = hole; at < WAL_TEST_FILE_BYTES; at += sizeof(zeros))
        wal_test_overwrite(test, file_0, at, zeros, sizeof(zeros));
    wal_test_open(test); /* also checks that wal_appended is not below `from` */
    cr_assert_eq(test->replayed_count, 0);
    for (int i = 0; i < 3; i++) {
        (void)wal_test_append_durable(test);
        wal_test_close(test);
        wal_test_open(test);
        cr_assert_eq(test->replayed_count, (size_t)i + 1);
    }
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

/* Fills the first file to its last byte and checkpoints there. */
static void checkpoint_at_the_end_of_file_0(struct wal_test *test)
{
    size_t max = wal_group_max(test->wal);
    struct wal_header header = { .type = WAL_USER };
    uint64_t lsn, left = WAL_TEST_FILE_BYTES - wal_appended(test->wal);
    left -= 64; /* size of the RESUME record */
    while (left > 0) {
        size_t size = left < max ? left : max;
        header.len = (uint32_t)size - 64;
        cr_assert_eq(wal_group_begin(test->wal, size), 0);
        memset(wal_group_add(test->wal, &header, &lsn), 1, header.len);
        (void)wal_group_end(test->wal);
        wal_test_run(test);
        left -= size;
        if (wal_written(test->wal) % WAL_BLOCK == 0 && left > 0)
            left = WAL_TEST_FILE_BYTES - wal_written(test->wal);
    }
    wal_test_make_durable(test);
    cr_assert_eq(wal_written(test->wal), WAL_TEST_FILE_BYTES);
    wal_release(test->wal, WAL_TEST_FILE_BYTES);
    wal_recycle(test->wal, WAL_TEST_FILE_BYTES);
    test->from = WAL_TEST_FILE_BYTES;
    test->group_count = 0;
}

TEST(wal_damage, a_checkpoint_at_the_end_of_a_file_needs_no_next_file)
{
    struct wal_test *test = wal_test_create(84);
    wal_test_open(test);
    checkpoint_at_the_end_of_file_0(test);
    wal_test_close(test);
    for (int i = 0; i < 3; i++) {
        wal_test_open(test);
        cr_assert_eq(test->replayed_count, (size_t)i);
        (void)wal_test_append_durable(test);
        wal_test_cut_power(test);
    }
    wal_test_open(test);
    wal_test_destroy(test);
}

/* Because of damage in the first file, recovery discarded the rest of the log, including the second
 * file. */
TEST(wal_damage, a_dead_file_after_the_checkpoint_is_not_replayed)
{
    struct wal_test *test = wal_test_create(85);
    wal_test_open(test);
    while (wal_written(test->wal) < WAL_TEST_FILE_BYTES + (uint64_t)3 * WAL_BLOCK) {
        cr_assert_eq(wal_test_append(test), 0);
        wal_test_run(test);
        wal_release(test->wal, wal_written(test->wal));
    }
    wal_test_close(test);
    uint64_t hole = test->groups[2].end;
    uint8_t zeros[WAL_HEADER_SIZE] = { 0 };
    wal_test_overwrite(test, file_0, hole, zeros, sizeof(zeros));
    test->promised = test->promised_durable = hole;
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 3);
    checkpoint_at_the_end_of_file_0(test);
    wal_test_close(test);
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 0);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

/* Returns a log with a checkpoint at the end of its first file, and with a second file that
 * recovery has discarded. *ret_lsn is the position of a group in the first file. */
static struct wal_test *log_with_a_dead_file(uint64_t seed, uint64_t *ret_lsn)
{
    struct wal_test *test = wal_test_create(seed);
    wal_test_open(test);
    while (wal_written(test->wal) < WAL_TEST_FILE_BYTES + (uint64_t)3 * WAL_BLOCK) {
        cr_assert_eq(wal_test_append(test), 0);
        wal_test_run(test);
        wal_release(test->wal, wal_written(test->wal));
    }
    wal_test_close(test);
    uint64_t hole = test->groups[2].end;
    *ret_lsn = test->groups[1].lsn;
    uint8_t zeros[WAL_HEADER_SIZE] = { 0 };
    wal_test_overwrite(test, file_0, hole, zeros, sizeof(zeros));
    test->promised = test->promised_durable = hole;
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 3);
    checkpoint_at_the_end_of_file_0(test);
    wal_test_close(test);
    return test;
}

/* If the first file is damaged, too, recovery must not replay the discarded second file. */
TEST(wal_damage, a_dead_file_after_damage_is_not_replayed)
{
    uint64_t lsn;
    uint8_t zeros[WAL_HEADER_SIZE] = { 0 };
    struct wal_test *test = log_with_a_dead_file(86, &lsn);
    wal_test_overwrite(test, file_0, lsn, zeros, sizeof(zeros));
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 0);
    (void)wal_test_append_durable(test);
    wal_test_cut_power(test);
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 1);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, a_dead_file_after_a_file_without_header_is_not_replayed)
{
    uint64_t lsn;
    uint8_t zeros[WAL_BLOCK] = { 0 };
    struct wal_test *test = log_with_a_dead_file(87, &lsn);
    wal_test_overwrite(test, file_0, 0, zeros, sizeof(zeros));
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 0);
    wal_test_destroy(test);
}

/* ---- files ---- */

TEST(wal_damage, one_intact_copy_of_a_file_header_is_enough)
{
    struct wal_test *test = log_with_groups(90, 4);
    struct wal_test_image *image = wal_test_save(test);
    for (int copy = 0; copy < 2; copy++) {
        wal_test_load(test, image);
        uint8_t zeros[SECTOR] = { 0 };
        wal_test_overwrite(
            test, file_0, (uint64_t)copy * WAL_FILE_HEADER_COPY, zeros, sizeof(zeros));
        wal_test_open(test);
        cr_assert_eq(test->replayed_count, 4);
        wal_test_close(test);
    }
    wal_test_image_free(image);
    wal_test_destroy(test);
}

TEST(wal_damage, a_file_without_header_is_damage)
{
    struct wal_test *test = log_with_groups(91, 4);
    uint8_t zeros[WAL_BLOCK] = { 0 };
    wal_test_overwrite(test, file_0, 0, zeros, sizeof(zeros));
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    wal_test_open(test);
    cr_assert(test->recovered.lost);
    cr_assert_eq(test->group_count, 0);
    (void)wal_test_append_durable(test);
    wal_test_close(test);
    test->config.accept_loss = false;
    check_log_continues(test);
    wal_test_destroy(test);

    test = log_with_files(92, true);
    wal_test_overwrite(test, file_1, 0, zeros, sizeof(zeros));
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    wal_test_open(test);
    cr_assert(test->recovered.lost);
    cr_assert_eq(test->replayed_count, 0);
    cr_assert_gt(wal_appended(test->wal), (uint64_t)3 * WAL_TEST_FILE_BYTES - 1);
    (void)wal_test_append_durable(test);
    wal_test_close(test);
    test->config.accept_loss = false;
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, missing_files_are_damage)
{
    struct wal_test *test = log_with_files(93, true);
    struct wal_test_image *image = wal_test_save(test);
    struct disk *disk = &test->sim.disk;
    cr_assert_eq(le_get64(image->files[0] + 16), 2, "the newest");
    cr_assert_eq(disk->table->remove(disk, file_0), 0);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN,
        "only the missing number shows that the newest file is lost");
    wal_test_load(test, image);
    cr_assert_eq(disk->table->remove(disk, file_1), 0);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    for (int i = 0; i < 4; i++) {
        char path[64];
        (void)snprintf(path, sizeof(path), "/wal/%04d.wal", i);
        (void)disk->table->remove(disk, path);
    }
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN, "no files, and a checkpoint that needs them");
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    wal_test_open(test); /* succeeds; the new log starts above the checkpoint */
    cr_assert(test->recovered.lost);
    (void)wal_test_append_durable(test);
    wal_test_cut_power(test);
    test->config.accept_loss = false;
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 1);
    wal_test_close(test);
    wal_test_load(test, image);
    /* as if the checkpoint was lost; the records before it are missing, because their file was
     * recycled */
    test->from = 0;
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    wal_test_image_free(image);
    wal_test_destroy(test);
}

TEST(wal_damage, the_loss_of_files_is_accepted_once)
{
    struct wal_test *test = wal_test_create(96);
    struct disk *disk = &test->sim.disk;
    wal_test_open(test);
    while (wal_written(test->wal) < (uint64_t)2 * WAL_TEST_FILE_BYTES + WAL_TEST_FILE_BYTES / 2)
        (void)wal_test_append_durable(test); /* nothing is released, so the log needs three files */
    wal_test_close(test);
    cr_assert_eq(disk->table->remove(disk, file_0), 0);
    cr_assert_eq(disk->table->remove(disk, file_1), 0);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    cr_assert_eq(wal_test_try_open(test), 0);
    cr_assert(test->recovered.lost, "they were needed");
    test->from = wal_appended(test->wal); /* storage takes a checkpoint after a loss */
    wal_test_close(test);
    test->config.accept_loss = false;
    cr_assert_eq(wal_test_try_open(test), 0, "and are not needed again");
    cr_assert_not(test->recovered.lost);
    wal_test_close(test);
    wal_test_destroy(test);
}

/* The last file is empty, because a crash interrupted its preparation. */
TEST(wal_damage, the_loss_of_a_file_before_an_unfinished_one_is_accepted_once)
{
    struct wal_test *test = log_with_groups(99, 3);
    file_resize(test, "/wal/0003.wal", DISK_CREATE, 0);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    wal_test_open(test);
    cr_assert(test->recovered.lost);
    wal_test_close(test);
    test->config.accept_loss = false;
    wal_test_open(test);
    cr_assert_not(test->recovered.lost);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, a_file_of_another_directory_is_refused)
{
    struct wal_test *other = log_with_groups(94, 3), *test = log_with_groups(95, 3);
    struct wal_test_image *foreign = wal_test_save(other), *image = wal_test_save(test);
    image->files[5] = foreign->files[0];
    wal_test_load(test, image);
    test->config.accept_loss = true;
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    image->files[5] = NULL;
    wal_test_load(test, image);
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 3);
    wal_test_image_free(image);
    wal_test_image_free(foreign);
    wal_test_destroy(other);
    wal_test_destroy(test);
}

TEST(wal_damage, a_newer_format_is_refused)
{
    struct wal_test *test = log_with_groups(96, 1);
    uint8_t block[WAL_BLOCK];
    wal_test_read(test, file_0, 0, block, sizeof(block));
    for (size_t at = 0; at < sizeof(block); at += WAL_FILE_HEADER_COPY) {
        le_put32(block + at + 8, WAL_FORMAT + 1);
        le_put32(block + at + 60, crc32c(0, block + at, 60));
    }
    wal_test_overwrite(test, file_0, 0, block, sizeof(block));
    cr_assert_eq(wal_test_try_open(test), -EPROTONOSUPPORT);
    wal_test_destroy(test);
}

TEST(wal_damage, existing_files_keep_their_size_and_files_max_may_shrink)
{
    struct wal_test *test = log_with_groups(97, 1);
    wal_test_open(test);
    while (wal_appended(test->wal) < (uint64_t)2 * WAL_TEST_FILE_BYTES + 2 * WAL_BLOCK)
        (void)wal_test_append_durable(test);
    wal_test_close(test);
    test->config.file_bytes = 4 * WAL_TEST_FILE_BYTES;
    test->config.files_max = 2;
    wal_test_open(test);
    cr_assert_eq(wal_group_max(test->wal), WAL_TEST_FILE_BYTES / 8 * 3 - 2 * WAL_BLOCK);
    wal_test_checkpoint(test, wal_written(test->wal));
    while (wal_appended(test->wal) < (uint64_t)3 * WAL_TEST_FILE_BYTES + 2 * WAL_BLOCK) {
        (void)wal_test_append_durable(test);
        wal_test_checkpoint(test, wal_written(test->wal));
    }
    wal_test_close(test);
    struct wal_test_image *image = wal_test_save(test);
    cr_assert_not_null(image->files[2]);
    wal_test_image_free(image);
    wal_test_open(test);
    wal_test_close(test);
    image = wal_test_save(test);
    cr_assert_null(image->files[2]);
    wal_test_image_free(image);
    check_log_continues(test);
    wal_test_destroy(test);
}

/* Checks that recovery does not mistake parts of a payload, which a client has chosen, for records
 * of the log. known: a mask of the bits of the directory id that the client has guessed. */
static void check_forged_records_in_payload(uint64_t known)
{
    struct wal_test *test = log_with_groups(98, 2);
    uint8_t id[8];
    wal_test_read(test, file_0, 24, id, sizeof(id));
    uint64_t directory_id = le_get64(id);
    wal_test_open(test);
    uint64_t at = wal_appended(test->wal);
    cr_assert_eq(wal_group_begin(test->wal, (size_t)2 * WAL_BLOCK), 0);
    struct wal_header header = { .type = WAL_USER + 1, .len = 2 * WAL_BLOCK - 64 };
    uint64_t lsn;
    uint8_t *payload = wal_group_add(test->wal, &header, &lsn);
    memset(payload, 0, header.len);
    /* The client knows everything except for a part of the directory id. */
    struct wal_format guessed = { .directory_id = directory_id & known,
        .file_bytes = WAL_TEST_FILE_BYTES };
    for (uint64_t in = 64; in + 64 <= header.len; in += 64) {
        struct wal_record fake = { .lsn = lsn + in,
            .durable_lsn = lsn + in,
            .incarnation = UINT32_MAX,
            .type = WAL_USER,
            .flags = 0 };
        wal_record_encode(payload + in - 64, &fake, &guessed);
    }
    (void)wal_group_end(test->wal);
    wal_test_run(test);
    wal_test_close(test);
    /* Make the group with the forged records a torn tail. */
    cr_assert_eq(sim_flip(&test->sim, file_0, at + 64 + 5, 1), 0);
    test->sim.boot_id++;
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, forged_records_inside_payloads_are_ignored)
{
    check_forged_records_in_payload(0);
    check_forged_records_in_payload(UINT32_MAX);
    check_forged_records_in_payload((uint64_t)UINT32_MAX << 32);
}

TEST(wal_damage, headers_with_impossible_values_are_invalid)
{
    struct wal_format format = { .directory_id = 0x123456789, .file_bytes = WAL_TEST_FILE_BYTES };
    struct wal_record good = { .lsn = WAL_TEST_FILE_BYTES + WAL_BLOCK,
        .durable_lsn = WAL_TEST_FILE_BYTES,
        .len = 100,
        .checked_len = 50,
        .type = WAL_USER };
    struct wal_record bad[] = { good, good, good, good, good, good, good, good, good, good, good };
    size_t n = 0;
    bad[n++].lsn += 32;      /* not a multiple of 64 */
    bad[n].lsn -= WAL_BLOCK; /* a position in the header of the file */
    bad[n++].durable_lsn = 0;
    /* higher than the position that any log can reach */
    bad[n++].lsn = UINT64_MAX & ~(uint64_t)63 & ~(uint64_t)0x8000;
    bad[n++].durable_lsn = good.lsn + 1;                 /* above the end of the record */
    bad[n++].checked_len = 101;                          /* longer than the payload */
    bad[n++].len = WAL_TEST_FILE_BYTES - WAL_BLOCK - 63; /* crosses the end of the file */
    bad[n++].len = UINT32_MAX;
    bad[n++].type = 0;
    bad[n++].flags = 2;
    bad[n].type = WAL_MARK; /* a MARK record with a payload */
    bad[n++].checked_len = 0;
    bad[n].type = WAL_PAD; /* a PAD record that ends inside a block */
    bad[n++].checked_len = 0;
    cr_assert_eq(n, ARRAY_COUNT(bad));
    uint8_t header[WAL_HEADER_SIZE];
    struct wal_record got;
    wal_record_encode(header, &good, &format);
    cr_assert(wal_record_decode(header, &got, &format));
    cr_assert_eq(got.lsn, good.lsn);
    cr_assert_eq(got.len, good.len);
    for (size_t i = 0; i < n; i++) {
        wal_record_encode(header, &bad[i], &format);
        cr_assert_not(wal_record_decode(header, &got, &format), "%zu", i);
    }
    good.type = WAL_PAD;
    good.checked_len = 0;
    good.len = WAL_BLOCK - 64;
    wal_record_encode(header, &good, &format);
    cr_assert(wal_record_decode(header, &got, &format));
    good.flags = WAL_MORE;
    wal_record_encode(header, &good, &format);
    cr_assert_not(wal_record_decode(header, &got, &format));
}

/* ---- combinations of faults ---- */

/* The first run ends inside a block. The first write of the second run loses its beginning; its
 * other blocks contain a durable position. */
TEST(wal_damage, a_torn_tail_after_a_torn_tail)
{
    struct wal_test *test = log_with_groups(110, 3);
    uint64_t inside = test->groups[2].end;
    cr_assert_neq(inside % WAL_BLOCK, 0);
    uint8_t zeros[WAL_BLOCK] = { 0 };
    /* remove the PAD record that fills the last block */
    wal_test_overwrite(test, file_0, inside, zeros, 64);
    test->promised = test->promised_durable = inside;
    wal_test_open(test);
    cr_assert_eq(test->recovered.torn_lsn, inside);
    uint64_t from = wal_appended(test->wal);
    cr_assert_gt(from, inside);
    for (int i = 0; i < 20; i++)
        cr_assert_eq(wal_test_append(test), 0);
    wal_test_run(test);
    cr_assert_gt(wal_written(test->wal), from + WAL_BLOCK);
    wal_test_close(test);
    wal_test_overwrite(test, file_0, from, zeros, sizeof(zeros));
    test->promised = test->promised_durable = inside;
    wal_test_open(test);
    cr_assert_eq(test->group_count, 3);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, records_after_a_damaged_payload_below_the_checkpoint_are_replayed)
{
    struct wal_test *test = wal_test_create(111);
    wal_test_open(test);
    for (int i = 0; i < 8; i++) {
        cr_assert_eq(wal_test_append(test), 0);
        wal_test_run(test);
    }
    wal_test_make_durable(test); /* but no record stores this durable position */
    wal_test_checkpoint(test, test->groups[4].end);
    wal_test_close(test);
    size_t victim = 0;
    while (test->groups[victim].end - test->groups[victim].lsn < 256)
        victim++;
    cr_assert_lt(victim, 4);
    cr_assert_eq(sim_flip(&test->sim, file_0, test->groups[victim].lsn + 64, 1), 0);
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 3);
    cr_assert_eq(test->recovered.durable_lsn, WAL_BLOCK);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, a_damaged_header_below_the_checkpoint_is_harmless_if_nothing_follows)
{
    struct wal_test *test = log_with_groups(112, 8);
    wal_test_open(test);
    wal_test_checkpoint(test, wal_written(test->wal));
    wal_test_close(test);
    cr_assert_eq(sim_flip(&test->sim, file_0, test->groups[2].lsn + 9, 1), 0);
    wal_test_open(test);
    cr_assert_not(test->recovered.lost);
    cr_assert_geq(wal_appended(test->wal), (uint64_t)WAL_TEST_FILE_BYTES);
    (void)wal_test_append_durable(test);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

TEST(wal_damage, a_lost_end_of_a_file_is_damage_if_another_file_follows)
{
    struct wal_test *test = log_with_files(113, true);
    size_t last = 0;
    while (test->groups[last + 1].lsn < (uint64_t)2 * WAL_TEST_FILE_BYTES)
        last++;
    cr_assert_gt(test->groups[last].lsn, test->from);
    uint64_t at = test->groups[last].lsn % WAL_TEST_FILE_BYTES;
    uint8_t *zeros = mem_zalloc(1, WAL_TEST_FILE_BYTES);
    wal_test_overwrite(test, file_1, at, zeros, WAL_TEST_FILE_BYTES - at);
    mem_free(zeros);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    wal_test_destroy(test);
}

/* The newest file has lost its header. Its records still show its number, and that it is part of
 * the log. */
TEST(wal_damage, the_newest_file_without_header_is_damage)
{
    struct wal_test *test = log_with_files(114, true);
    struct wal_test_image *image = wal_test_save(test);
    int newest = 0;
    for (int i = 0; i < 3; i++) {
        if (image->files[i] && le_get64(image->files[i] + 16) > le_get64(image->files[newest] + 16))
            newest = i;
    }
    char path[64];
    (void)snprintf(path, sizeof(path), "/wal/%04d.wal", newest);
    uint64_t number = le_get64(image->files[newest] + 16);
    uint8_t zeros[WAL_BLOCK] = { 0 };
    wal_test_overwrite(test, path, 0, zeros, sizeof(zeros));
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    wal_test_open(test);
    cr_assert(test->recovered.lost);
    cr_assert_gt(wal_appended(test->wal) / WAL_TEST_FILE_BYTES, number);
    (void)wal_test_append_durable(test);
    wal_test_close(test);
    test->config.accept_loss = false;
    check_log_continues(test);
    wal_test_image_free(image);
    wal_test_destroy(test);
}

TEST(wal_damage, a_changed_file_header_is_damage)
{
    struct wal_test *test = log_with_groups(115, 3);
    for (uint64_t at = 0; at < 64; at++) {
        for (uint64_t copy = 0; copy < 2; copy++)
            cr_assert_eq(sim_flip(&test->sim, file_0, at + copy * WAL_FILE_HEADER_COPY, 2), 0);
        cr_assert_eq(wal_test_try_open(test), -EUCLEAN, "byte %lu", (unsigned long)at);
        for (uint64_t copy = 0; copy < 2; copy++)
            cr_assert_eq(sim_flip(&test->sim, file_0, at + copy * WAL_FILE_HEADER_COPY, 2), 0);
    }
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 3);
    wal_test_destroy(test);
}

/* Recovery has discarded the history of the older file, which has the lower incarnation (the number
 * of the start that wrote it). */
TEST(wal_damage, of_two_files_with_the_same_number_the_newer_is_used)
{
    for (int order = 0; order < 2; order++) {
        struct wal_test *test = log_with_groups(116, 3);
        struct wal_test_image *image = wal_test_save(test);
        uint8_t *older = mem_zalloc(1, WAL_TEST_FILE_BYTES);
        memcpy(older, image->files[0], WAL_TEST_FILE_BYTES);
        memset(older + WAL_BLOCK, 0, WAL_TEST_FILE_BYTES - WAL_BLOCK);
        uint8_t *newer = image->files[0];
        for (size_t at = 0; at < WAL_BLOCK; at += WAL_FILE_HEADER_COPY) {
            le_put32(newer + at + 40, 7);
            le_put32(newer + at + 60, crc32c(0, newer + at, 60));
        }
        mem_free(image->files[1]);
        image->files[0] = order ? newer : older;
        image->files[1] = order ? older : newer;
        wal_test_load(test, image);
        wal_test_open(test);
        cr_assert_eq(test->replayed_count, 3);
        wal_test_close(test);
        check_log_continues(test);
        wal_test_image_free(image);
        wal_test_destroy(test);
    }
}

/* One file is short because a crash interrupted its preparation, another one is free and was
 * cut. */
TEST(wal_damage, short_files_are_prepared_again)
{
    struct wal_test *test = log_with_files(117, true);
    wal_test_open(test);
    wal_test_checkpoint(test, wal_written(test->wal));
    wal_test_close(test);
    uint8_t number[8];
    wal_test_read(test, file_1, 16, number, sizeof(number));
    cr_assert_eq(le_get64(number), 1, "is free");
    file_resize(test, file_1, 0, WAL_TEST_FILE_BYTES / 2);
    file_resize(test, "/wal/0002.wal", DISK_CREATE, (uint64_t)3 * WAL_BLOCK);
    wal_test_open(test);
    while (wal_stats(test->wal).wraps < 4) {
        int status = wal_test_append(test);
        cr_assert(status == 0 || status == -EAGAIN);
        wal_test_make_durable(test);
        wal_release(test->wal, wal_written(test->wal));
        if (wal_stats(test->wal).wraps == 3)
            wal_test_checkpoint(test, wal_written(test->wal));
    }
    cr_assert_eq(wal_stats(test->wal).files_created, 3, "%lu",
        (unsigned long)wal_stats(test->wal).files_created);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

static struct disk_table changed_table;
static int (*real_read)(
    struct disk_file *file, uint64_t position, void *to, size_t len, size_t *ret_len);
static int failing_read(
    struct disk_file *file, uint64_t position, void *to, size_t len, size_t *ret_len)
{
    return len > 2 * WAL_BLOCK ? -EIO : real_read(file, position, to, len, ret_len);
}

TEST(wal_damage, a_read_error_fails_or_is_accepted_as_loss)
{
    struct wal_test *test = log_with_groups(118, 3);
    const struct disk_table *table = test->sim.disk.table;
    changed_table = *table;
    real_read = table->read;
    changed_table.read = failing_read;
    test->sim.disk.table = &changed_table;
    cr_assert_eq(wal_test_try_open(test), -EIO);
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    wal_test_open(test);
    cr_assert(test->recovered.lost);
    cr_assert_eq(test->replayed_count, 0);
    test->sim.disk.table = table;
    wal_test_destroy(test);
}

/* Because of a full disk only a part of the first header was written, and no record. */
TEST(wal_damage, a_first_file_with_a_part_of_its_header_is_a_new_log)
{
    struct wal_test *test = wal_test_create(119);
    uint8_t block[WAL_BLOCK] = { 'M', 'W' };
    wal_test_open(test);
    wal_test_close(test);
    wal_test_overwrite(test, file_0, 0, block, sizeof(block));
    cr_assert_eq(wal_test_try_open(test), 0);
    cr_assert_not(test->recovered.lost);
    (void)wal_test_append_durable(test);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

/* The only file has lost its beginning, so it looks like a new one. */
TEST(wal_damage, a_log_with_a_lost_beginning_is_not_a_new_log)
{
    struct wal_test *test = log_with_groups(120, 9);
    uint8_t *zeros = mem_zalloc(1, (size_t)4 * WAL_BLOCK);
    wal_test_overwrite(test, file_0, 0, zeros, (size_t)4 * WAL_BLOCK);
    mem_free(zeros);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    wal_test_open(test);
    cr_assert(test->recovered.lost);
    wal_test_close(test);
    test->config.accept_loss = false;
    check_log_continues(test);
    wal_test_destroy(test);
}

/* The newest of several files has lost its beginning, and the file before it is full. */
TEST(wal_damage, the_newest_file_with_a_lost_beginning_is_damage)
{
    struct wal_test *test = log_with_files(121, true);
    uint8_t *zeros = mem_zalloc(1, (size_t)4 * WAL_BLOCK);
    wal_test_overwrite(test, file_0, 0, zeros, (size_t)4 * WAL_BLOCK); /* the file with number 2 */
    mem_free(zeros);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    wal_test_destroy(test);
}

/* The newest of several files has lost its beginning. The file before it is full, and has a damaged
 * payload, which recovery skips. */
TEST(wal_damage, the_newest_file_with_a_lost_beginning_is_damage_after_a_damaged_payload)
{
    struct wal_test *test = log_with_files(123, true);
    size_t victim = 0;
    while (test->groups[victim].lsn < test->from ||
           test->groups[victim].end - test->groups[victim].lsn < 256)
        victim++;
    cr_assert_lt(test->groups[victim].end, (uint64_t)2 * WAL_TEST_FILE_BYTES - WAL_BLOCK);
    cr_assert_eq(
        sim_flip(&test->sim, file_1, test->groups[victim].lsn % WAL_TEST_FILE_BYTES + 64, 1), 0);
    uint8_t *zeros = mem_zalloc(1, (size_t)4 * WAL_BLOCK);
    wal_test_overwrite(test, file_0, 0, zeros, (size_t)4 * WAL_BLOCK); /* the file with number 2 */
    mem_free(zeros);
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    wal_test_destroy(test);
}

/* Checks that wal_open fails, that it succeeds with accept_loss, and that after a checkpoint it
 * succeeds again without accept_loss. */
static void check_loss_is_accepted_once(struct wal_test *test)
{
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    cr_assert_eq(wal_test_try_open(test), 0);
    cr_assert(test->recovered.lost);
    test->group_count = 0;
    wal_test_checkpoint(test, wal_test_append_durable(test));
    wal_test_close(test);
    test->config.accept_loss = false;
    wal_test_open(test);
    cr_assert_not(test->recovered.lost);
    cr_assert_eq(test->replayed_count, 0);
    (void)wal_test_append_durable(test);
    wal_test_close(test);
    wal_test_open(test);
    cr_assert_eq(test->replayed_count, 1);
    wal_test_close(test);
    check_log_continues(test);
}

/* The first write to the recycled newest file was lost. It still has its old header, and only later
 * records show its number. */
TEST(wal_damage, the_newest_file_with_an_outdated_beginning_is_damage)
{
    struct wal_test *old = log_with_groups(124, 3);
    struct wal_test_image *first = wal_test_save(old);
    struct wal_test *test = log_with_files(124, true);
    uint8_t number[8];
    wal_test_read(test, file_0, 16, number, sizeof(number));
    cr_assert_eq(le_get64(number), 2);
    /* Restore the old beginning of the file from the log `old`. Both logs have the same seed, so
     * they have the same directory id, and the old blocks are valid in this log, too. */
    wal_test_overwrite(test, file_0, 0, first->files[0], (size_t)3 * WAL_BLOCK);
    check_loss_is_accepted_once(test);
    wal_test_image_free(first);
    wal_test_destroy(old);
    wal_test_destroy(test);
}

/* The beginning of the previous file was also written to the file of the checkpoint, so the log
 * seems to end below the checkpoint. */
TEST(wal_damage, records_hidden_by_a_misdirected_write_are_damage)
{
    struct wal_test *test = log_with_files(125, true);
    wal_test_open(test);
    uint64_t written = wal_written(test->wal);
    wal_test_checkpoint(test, (uint64_t)2 * WAL_TEST_FILE_BYTES + WAL_BLOCK);
    wal_test_close(test);
    test->from = (uint64_t)2 * WAL_TEST_FILE_BYTES; /* as if the checkpoint had ended there */
    cr_assert_gt(written, test->from + 4 * WAL_BLOCK);
    struct wal_test_image *image = wal_test_save(test);
    wal_test_overwrite(test, file_0, 0, image->files[1], (size_t)2 * WAL_BLOCK);
    check_loss_is_accepted_once(test);
    wal_test_image_free(image);
    wal_test_destroy(test);
}

/* The header of a record below the checkpoint is damaged, and all groups above the checkpoint are
 * overwritten with zeros. The remaining records above the checkpoint show that data is lost. */
TEST(wal_damage, any_record_above_the_checkpoint_shows_damage_below_it)
{
    struct wal_test *test = log_with_files(126, true);
    uint8_t zeros[WAL_HEADER_SIZE] = { 0 };
    size_t i = 0, gone = 0;
    while (test->groups[i].lsn < WAL_TEST_FILE_BYTES)
        i++;
    wal_test_overwrite(
        test, file_1, test->groups[i + 1].lsn % WAL_TEST_FILE_BYTES, zeros, sizeof(zeros));
    for (; i < test->group_count; i++) {
        uint64_t lsn = test->groups[i].lsn;
        for (; lsn >= test->from && lsn < test->groups[i].end; lsn += WAL_HEADER_SIZE, gone++)
            wal_test_overwrite(test, lsn / WAL_TEST_FILE_BYTES == 1 ? file_1 : file_0,
                lsn % WAL_TEST_FILE_BYTES, zeros, sizeof(zeros));
    }
    cr_assert_gt(gone, 10);
    check_loss_is_accepted_once(test);
    wal_test_destroy(test);
}

/* A file header was also written to another file, whose records do not match it. */
TEST(wal_damage, a_misdirected_header_does_not_replace_its_file)
{
    struct wal_test *test = log_with_files(127, true);
    uint8_t block[WAL_BLOCK];
    wal_test_read(test, file_1, 0, block, sizeof(block));
    wal_test_overwrite(test, file_0, 0, block, sizeof(block));
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    test->config.accept_loss = true;
    test->promised = test->promised_durable = 0;
    wal_test_open(test);
    cr_assert_gt(test->replayed_count, 3);
    wal_test_destroy(test);
}

static struct wal_format format_of(struct wal_test *test)
{
    uint8_t id[8];
    wal_test_read(test, file_0, 24, id, sizeof(id));
    return (struct wal_format){ .directory_id = le_get64(id), .file_bytes = WAL_TEST_FILE_BYTES };
}

/* A record with valid checksums claims to be the first of a group, and its payload contains all
 * later records. The headers of these records contain durable positions, which recovery must
 * find. */
TEST(wal_damage, a_forged_length_does_not_hide_damage)
{
    struct wal_test *test = log_with_groups(128, 8);
    struct wal_format format = format_of(test);
    uint64_t lsn = test->groups[2].lsn, end = test->groups[7].end + 4 * WAL_BLOCK;
    cr_assert_lt(end, WAL_TEST_FILE_BYTES);
    uint8_t header[WAL_HEADER_SIZE], *payload = mem_zalloc(1, WAL_TEST_FILE_BYTES);
    struct wal_record record;
    wal_test_read(test, file_0, lsn, header, sizeof(header));
    cr_assert(wal_record_decode(header, &record, &format));
    record.flags = WAL_MORE;
    record.len = record.checked_len = (uint32_t)(end - lsn - WAL_HEADER_SIZE);
    wal_test_read(test, file_0, lsn + WAL_HEADER_SIZE, payload, record.len);
    record.payload_crc = crc32c(0, payload, record.len);
    wal_record_encode(header, &record, &format);
    wal_test_overwrite(test, file_0, lsn, header, sizeof(header));
    mem_free(payload);
    check_loss_is_accepted_once(test);
    wal_test_destroy(test);
}

/* A record must not have a higher position than any log can reach: after it the log could not
 * create a file that the next start accepts. */
TEST(wal_damage, a_position_that_no_log_reaches_is_refused)
{
    struct wal_test *test = log_with_groups(129, 8);
    struct wal_format format = format_of(test);
    uint64_t at = test->groups[7].end + 4 * WAL_BLOCK;
    uint8_t header[WAL_HEADER_SIZE];
    struct wal_record record = {
        .lsn = (UINT64_MAX >> 1) / WAL_TEST_FILE_BYTES * WAL_TEST_FILE_BYTES + at,
        .durable_lsn = (uint64_t)1 << 60,
        .incarnation = 9,
        .type = WAL_USER
    };
    wal_record_encode(header, &record, &format);
    wal_test_overwrite(test, file_0, at, header, sizeof(header));
    test->config.accept_loss = true;
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    /* a valid position, but the highest incarnation, so no later start could have a higher one */
    record.lsn = WAL_TEST_FILE_BYTES + at;
    record.incarnation = UINT32_MAX;
    record.durable_lsn = 0;
    wal_record_encode(header, &record, &format);
    wal_test_overwrite(test, file_0, at, header, sizeof(header));
    cr_assert_eq(wal_test_try_open(test), -EUCLEAN);
    wal_test_destroy(test);
}

/* A later run has reused the file under the same number. The first record of this run is torn, so
 * the file has only old records, which must be ignored. */
TEST(wal_damage, old_records_in_a_reused_file_are_ignored)
{
    struct wal_test *test = log_with_groups(130, 8);
    uint8_t blocks[2 * WAL_BLOCK] = { 0 };
    wal_test_read(test, file_0, 0, blocks, WAL_BLOCK);
    for (size_t at = 0; at < WAL_BLOCK; at += WAL_FILE_HEADER_COPY) {
        le_put32(blocks + at + 40, 7);
        le_put32(blocks + at + 60, crc32c(0, blocks + at, 60));
    }
    wal_test_overwrite(test, file_0, 0, blocks, sizeof(blocks));
    test->promised = test->promised_durable = 0;
    wal_test_open(test);
    cr_assert_not(test->recovered.lost);
    cr_assert_eq(test->replayed_count, 0);
    wal_test_close(test);
    check_log_continues(test);
    wal_test_destroy(test);
}

/* The file was prepared by an earlier run and not used, but it has data after its first blocks. */
TEST(wal_damage, a_prepared_file_is_checked_for_data_before_use)
{
    struct wal_test *test = log_with_groups(122, 2);
    file_resize(test, file_1, DISK_CREATE, WAL_TEST_FILE_BYTES);
    uint8_t junk[WAL_BLOCK];
    memset(junk, 0x5a, sizeof(junk));
    wal_test_overwrite(test, file_1, (uint64_t)10 * WAL_BLOCK, junk, sizeof(junk));
    wal_test_open(test);
    uint64_t syncs = test->sim.counts.syncs;
    for (int i = 0; i < 3; i++)
        (void)wal_test_append_durable(test);
    cr_assert_eq(wal_stats(test->wal).files_created, 1);
    cr_assert_eq(test->sim.counts.syncs, syncs + 1, "it was filled with zeros again");
    wal_test_close(test);
    wal_test_read(test, file_1, (uint64_t)10 * WAL_BLOCK, junk, sizeof(junk));
    for (size_t i = 0; i < sizeof(junk); i++)
        cr_assert_eq(junk[i], 0);
    wal_test_open(test);
    syncs = test->sim.counts.syncs;
    (void)wal_test_append_durable(test);
    cr_assert_eq(wal_stats(test->wal).files_created, 1);
    cr_assert_eq(test->sim.counts.syncs, syncs, "no need to fill it");
    wal_test_destroy(test);
}
