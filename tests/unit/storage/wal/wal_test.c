/* See wal_test.h. */
#include "tests/unit/storage/wal/wal_test.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "storage/wal/wal_format.h"

static const char dir[] = "/wal";
enum { USER_TYPE = WAL_USER + 1 };

/* ---- content of a group ---- */

static struct random group_random(uint64_t number)
{
    return random_seeded(number * 1000003 + 17);
}

static uint32_t group_records(uint64_t number)
{
    struct random random = group_random(number);
    return random_chance(&random, 2, 3) ? 1 : 1 + (uint32_t)random_below(&random, 5);
}

static uint32_t record_len(uint64_t number, uint32_t index)
{
    struct random random = group_random(number + index * 7919);
    return random_chance(&random, 1, 20) ? (uint32_t)random_below(&random, 2800)
                                         : (uint32_t)random_below(&random, 400);
}

static struct wal_header record_header(uint64_t number, uint32_t index)
{
    uint32_t len = record_len(number, index);
    return (struct wal_header){
        .type = USER_TYPE,
        .log = (uint32_t)number,
        .base_offset = index,
        .len = len,
        /* for every third record, wal_replay.check must check the end of the payload */
        .checked_len = number % 3 == 0 ? len / 2 : len,
    };
}

static void record_fill(uint64_t number, uint32_t index, uint8_t *to, uint32_t len)
{
    struct random random = group_random(number + index * 104729);
    random_bytes(&random, to, len);
}

static bool record_is(uint64_t number, uint32_t index, struct bytes payload)
{
    uint8_t *want = mem_alloc(payload.len + 1);
    record_fill(number, index, want, (uint32_t)payload.len);
    bool same = memcmp(want, payload.data, payload.len) == 0;
    mem_free(want);
    return same;
}

size_t wal_test_group_size(uint64_t number)
{
    size_t size = 0;
    for (uint32_t i = 0; i < group_records(number); i++)
        size += wal_record_size(record_len(number, i));
    return size;
}

/* ---- replay ---- */

static int replay_check(void *context, const struct wal_header *header, struct bytes payload)
{
    return record_is(header->log, (uint32_t)header->base_offset, payload) ? 0 : -EBADMSG;
}

static int replay_record(void *context, uint64_t lsn, const struct wal_header *header,
    struct bytes payload, bool damaged)
{
    struct wal_test *test = context;
    uint32_t index = (uint32_t)header->base_offset;
    struct wal_header want = record_header(header->log, index);
    cr_assert_eq(header->type, USER_TYPE);
    cr_assert_eq(header->len, want.len);
    cr_assert_eq(header->checked_len, want.checked_len);
    cr_assert_eq(payload.len, want.len);
    cr_assert_eq(record_is(header->log, index, payload), !damaged, "record %u of group %u at %lu",
        index, header->log, (unsigned long)lsn);
    struct wal_test_group *group;
    if (!test->group_is_open) {
        cr_assert_eq(index, 0, "group %u begins with record %u", header->log, index);
        cr_assert_lt(test->replayed_count, WAL_TEST_GROUPS_MAX);
        group = &test->replayed[test->replayed_count++];
        *group = (struct wal_test_group){ .number = header->log, .lsn = lsn };
        test->group_is_open = true;
    } else {
        group = &test->replayed[test->replayed_count - 1];
        cr_assert_eq(group->number, header->log, "group %lu is cut", (unsigned long)group->number);
        cr_assert_eq(index, test->replayed_records);
        cr_assert_eq(lsn, group->end);
    }
    group->damaged |= damaged;
    group->end = lsn + wal_record_size(header->len);
    test->replayed_records = index + 1;
    test->group_is_open = test->replayed_records < group_records(header->log);
    return 0;
}

/* ---- events ---- */

static void event_advanced(void *context)
{
    ((struct wal_test *)context)->advanced++;
}
static void event_space_available(void *context)
{
    ((struct wal_test *)context)->space_available++;
}
static void event_checkpoint_needed(void *context)
{
    ((struct wal_test *)context)->checkpoint_needed++;
}
static void event_failed(void *context, int status, const char *what)
{
    struct wal_test *test = context;
    cr_assert_not_null(what);
    test->failed++;
    test->failed_status = status;
}

/* ---- open and close ---- */

struct wal_test *wal_test_create(uint64_t seed)
{
    struct wal_test *test = mem_zalloc(1, sizeof(*test));
    sim_init(&test->sim, seed);
    test->sim.verbose = getenv("V") != NULL;
    test->config = (struct wal_config){
        .dir = dir,
        .file_bytes = WAL_TEST_FILE_BYTES,
        .files_max = 4,
        .interval_ns = 50 * CLOCK_NS_PER_MS,
        .interval_bytes = 32 << 10,
    };
    test->next_number = 1;
    struct disk *disk = &test->sim.disk;
    cr_assert_eq(disk->table->mkdir(disk, dir), 0);
    cr_assert_eq(disk->table->sync_dir(disk, "/"), 0);
    return test;
}

void wal_test_destroy(struct wal_test *test)
{
    if (test->wal)
        wal_destroy(test->wal);
    sim_done(&test->sim);
    mem_free(test);
}

int wal_test_try_open(struct wal_test *test)
{
    cr_assert_null(test->wal);
    test->replayed_count = 0;
    test->group_is_open = false;
    test->advanced = test->space_available = test->checkpoint_needed = test->failed = 0;
    struct wal_events events = { test, event_advanced, event_space_available,
        event_checkpoint_needed, event_failed };
    struct wal_replay replay = { test, replay_check, replay_record, NULL };
    int status = wal_open(&test->wal, &test->config, &test->sim.platform, &events, test->from,
        &replay, &test->recovered);
    if (status == 0)
        cr_assert_not(test->group_is_open, "the last group is cut");
    return status;
}

void wal_test_open(struct wal_test *test)
{
    cr_assert_eq(wal_test_try_open(test), 0);
    size_t first = 0;
    while (first < test->group_count && test->groups[first].lsn < test->from)
        first++;
    cr_assert_leq(test->replayed_count, test->group_count - first);
    for (size_t i = 0; i < test->replayed_count; i++) {
        const struct wal_test_group *want = &test->groups[first + i], *got = &test->replayed[i];
        cr_assert_eq(got->number, want->number, "group %lu where %lu was expected",
            (unsigned long)got->number, (unsigned long)want->number);
        cr_assert_eq(got->lsn, want->lsn);
        cr_assert_eq(got->end, want->end);
    }
    size_t kept = first + test->replayed_count;
    if (kept < test->group_count)
        cr_assert_gt(test->groups[kept].end, test->promised, "group %lu was promised",
            (unsigned long)test->groups[kept].number);
    test->group_count = kept;
    test->promised = test->promised_durable = wal_durable(test->wal);
    if (kept > 0)
        cr_assert_geq(wal_appended(test->wal), test->groups[kept - 1].end);
    cr_assert_geq(wal_appended(test->wal), test->from);
    cr_assert_eq(wal_appended(test->wal), wal_durable(test->wal));
}

static void end_run(struct wal_test *test, uint64_t promised)
{
    test->promised = promised;
    wal_destroy(test->wal);
    test->wal = NULL;
    sim_restart(&test->sim);
}

void wal_test_kill(struct wal_test *test)
{
    uint64_t written = wal_written(test->wal);
    test->promised_durable = wal_durable(test->wal);
    sim_kill(&test->sim);
    end_run(test, written);
}

void wal_test_cut_power(struct wal_test *test)
{
    uint64_t durable = wal_durable(test->wal);
    test->promised_durable = durable;
    sim_power(&test->sim);
    end_run(test, durable);
}

void wal_test_crash_during_open(struct wal_test *test, int64_t calls, bool power)
{
    test->sim.crash_after = calls;
    (void)wal_test_try_open(test);
    wal_destroy(test->wal);
    test->wal = NULL;
    if (power)
        sim_power(&test->sim);
    else
        sim_kill(&test->sim);
    if (power)
        test->promised = test->promised_durable;
    sim_restart(&test->sim);
}

void wal_test_close(struct wal_test *test)
{
    cr_assert(wal_is_idle(test->wal));
    test->promised = wal_written(test->wal);
    test->promised_durable = wal_durable(test->wal);
    wal_destroy(test->wal);
    test->wal = NULL;
}

/* ---- operations ---- */

int wal_test_append(struct wal_test *test)
{
    uint64_t number = test->next_number;
    int status = wal_group_begin(test->wal, wal_test_group_size(number));
    if (status < 0)
        return status;
    cr_assert_lt(test->group_count, WAL_TEST_GROUPS_MAX);
    struct wal_test_group *group = &test->groups[test->group_count++];
    *group = (struct wal_test_group){ .number = number };
    for (uint32_t i = 0; i < group_records(number); i++) {
        struct wal_header header = record_header(number, i);
        uint64_t lsn;
        record_fill(number, i, wal_group_add(test->wal, &header, &lsn), header.len);
        group->lsn = i == 0 ? lsn : group->lsn;
        cr_assert(record_is(number, i, bytes_of(wal_payload(test->wal, lsn), header.len)));
    }
    group->end = wal_group_end(test->wal);
    cr_assert_eq(group->end, group->lsn + wal_test_group_size(number));
    test->next_number++;
    return 0;
}

void wal_test_run(struct wal_test *test)
{
    int64_t until = test->sim.now_ns + 500 * CLOCK_NS_PER_MS;
    do
        wal_start_io(test->wal);
    while (sim_next_ns(&test->sim) < until && sim_step(&test->sim));
    sim_run_until(&test->sim, until - 1);
}

uint64_t wal_test_append_durable(struct wal_test *test)
{
    cr_assert_eq(wal_test_append(test), 0);
    uint64_t end = test->groups[test->group_count - 1].end;
    wal_want_durable(test->wal, end);
    wal_test_run(test);
    cr_assert_geq(wal_durable(test->wal), end);
    wal_release(test->wal, end);
    return end;
}

void wal_test_make_durable(struct wal_test *test)
{
    wal_want_durable(test->wal, wal_appended(test->wal));
    wal_test_run(test);
    cr_assert_eq(wal_durable(test->wal), wal_written(test->wal));
}

void wal_test_checkpoint(struct wal_test *test, uint64_t lsn)
{
    uint64_t from = test->from, durable = wal_durable(test->wal);
    lsn = lsn < durable ? lsn : durable;
    for (size_t i = 0; i < test->group_count && test->groups[i].end <= lsn; i++)
        from = test->groups[i].end;
    wal_release(test->wal, from);
    wal_recycle(test->wal, from);
    test->from = from;
}

void wal_test_check_ring(struct wal_test *test)
{
    for (size_t i = 0; i < test->group_count; i++) {
        uint64_t lsn = test->groups[i].lsn, number = test->groups[i].number;
        if (lsn < wal_released(test->wal))
            continue;
        for (uint32_t k = 0; k < group_records(number); k++) {
            uint32_t len = record_len(number, k);
            cr_assert(record_is(number, k, bytes_of(wal_payload(test->wal, lsn), len)),
                "group %lu is overwritten", (unsigned long)number);
            lsn += wal_record_size(len);
        }
    }
}

/* ---- access to files ---- */

static struct disk_file *file_open(struct wal_test *test, const char *path)
{
    struct disk *disk = &test->sim.disk;
    struct disk_file *file = NULL;
    cr_assert_eq(disk->table->open(disk, path, DISK_WRITE, &file), 0, "%s", path);
    return file;
}

void wal_test_overwrite(
    struct wal_test *test, const char *path, uint64_t position, const void *data, size_t len)
{
    const struct disk_table *disk = test->sim.disk.table;
    struct disk_file *file = file_open(test, path);
    struct iovec iov = { (void *)(uintptr_t)data, len };
    cr_assert_eq(disk->writev(file, position, &iov, 1), 0);
    cr_assert_eq(disk->sync(file), 0);
    disk->close(file);
    test->sim.boot_id++;
}

void wal_test_read(
    struct wal_test *test, const char *path, uint64_t position, void *data, size_t len)
{
    const struct disk_table *disk = test->sim.disk.table;
    struct disk_file *file = file_open(test, path);
    size_t got = 0;
    cr_assert_eq(disk->read(file, position, data, len, &got), 0);
    cr_assert_eq(got, len);
    disk->close(file);
}

/* ---- images ---- */

static void path_of(int index, char *path, size_t size)
{
    (void)snprintf(path, size, "%s/%04d.wal", dir, index);
}

static uint8_t *file_bytes(struct wal_test *test, int index)
{
    char path[64];
    path_of(index, path, sizeof(path));
    struct disk *disk = &test->sim.disk;
    struct disk_file *file = NULL;
    if (disk->table->open(disk, path, DISK_READ, &file) < 0)
        return NULL;
    uint8_t *bytes = mem_zalloc(1, WAL_TEST_FILE_BYTES);
    size_t len;
    cr_assert_eq(disk->table->read(file, 0, bytes, WAL_TEST_FILE_BYTES, &len), 0);
    disk->table->close(file);
    return bytes;
}

static void check_padding(const uint8_t *bytes, const struct wal_format *format)
{
    for (size_t at = WAL_BLOCK; at < WAL_TEST_FILE_BYTES; at += WAL_HEADER_SIZE) {
        struct wal_record record;
        if (!wal_record_decode(bytes + at, &record, format) || record.type != WAL_PAD)
            continue;
        for (size_t in = at + WAL_HEADER_SIZE; in % WAL_BLOCK != 0; in++)
            cr_assert_eq(bytes[in], 0, "padding at %zu", in);
    }
}

void wal_test_check_files(struct wal_test *test)
{
    uint64_t numbers[WAL_TEST_FILES_MAX];
    int count = 0;
    for (int i = 0; i < WAL_TEST_FILES_MAX; i++) {
        uint8_t *bytes = file_bytes(test, i);
        struct wal_file_header header;
        if (bytes && wal_file_header_decode(bytes, &header) == 0) {
            for (int k = 0; k < count; k++)
                cr_assert_neq(numbers[k], header.number, "two files of one number");
            numbers[count++] = header.number;
            check_padding(bytes, &header.format);
        }
        mem_free(bytes);
    }
}

struct wal_test_image *wal_test_save(struct wal_test *test)
{
    cr_assert_null(test->wal);
    return wal_test_save_open(test);
}

struct wal_test_image *wal_test_save_open(struct wal_test *test)
{
    struct wal_test_image *image = mem_zalloc(1, sizeof(*image));
    for (int i = 0; i < WAL_TEST_FILES_MAX; i++)
        image->files[i] = file_bytes(test, i);
    memcpy(image->groups, test->groups, sizeof(image->groups));
    image->group_count = test->group_count;
    image->next_number = test->next_number;
    image->promised = test->promised;
    image->promised_durable = test->promised_durable;
    image->from = test->from;
    return image;
}

void wal_test_load(struct wal_test *test, const struct wal_test_image *image)
{
    cr_assert_null(test->wal);
    struct disk *disk = &test->sim.disk;
    for (int i = 0; i < WAL_TEST_FILES_MAX; i++) {
        char path[64];
        path_of(i, path, sizeof(path));
        (void)disk->table->remove(disk, path);
        if (!image->files[i])
            continue;
        struct disk_file *file = NULL;
        cr_assert_eq(disk->table->open(disk, path, DISK_WRITE | DISK_CREATE, &file), 0);
        struct iovec iov = { image->files[i], WAL_TEST_FILE_BYTES };
        cr_assert_eq(disk->table->writev(file, 0, &iov, 1), 0);
        cr_assert_eq(disk->table->sync(file), 0);
        disk->table->close(file);
    }
    cr_assert_eq(disk->table->sync_dir(disk, dir), 0);
    memcpy(test->groups, image->groups, sizeof(image->groups));
    test->group_count = image->group_count;
    test->next_number = image->next_number;
    test->promised = image->promised;
    test->promised_durable = image->promised_durable;
    test->from = image->from;
    test->sim.boot_id++; /* as if the machine had restarted */
}

void wal_test_image_free(struct wal_test_image *image)
{
    for (int i = 0; i < WAL_TEST_FILES_MAX; i++)
        mem_free(image->files[i]);
    mem_free(image);
}

bool wal_test_is_unchanged(struct wal_test *test, const struct wal_test_image *image)
{
    bool same = true;
    for (int i = 0; i < WAL_TEST_FILES_MAX; i++) {
        uint8_t *bytes = file_bytes(test, i);
        same &= !bytes == !image->files[i] &&
                (!bytes || memcmp(bytes, image->files[i], WAL_TEST_FILE_BYTES) == 0);
        mem_free(bytes);
    }
    return same;
}
