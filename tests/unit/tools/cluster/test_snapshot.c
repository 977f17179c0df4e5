/* The copy of a changelog on a local disk: whatever happens to its files, it gives a true part. */
#include <errno.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"
#include "tools/cluster/snapshot.h"

enum { STEP = 10, FRAMES = 12, FRAME_BYTES = SNAPSHOT_FILE_BYTES / 3 + 1 }; /* three in a file */

static const struct uuid own = { { 1 } }, other = { { 2 } };

struct copy {
    char directory[64];
    struct snapshot snapshot;
    int64_t first_end, last_end; /* of the frames that were passed on */
};

/* Append the frames up to an offset. Each byte of a frame is its end. */
static void append_until(struct copy *copy, int64_t end)
{
    uint8_t *data = mem_alloc(FRAME_BYTES);
    for (int64_t to = copy->snapshot.end / STEP * STEP + STEP; to <= end; to += STEP)
        snapshot_append(&copy->snapshot, bytes_of(memset(data, to, FRAME_BYTES), FRAME_BYTES), to);
    mem_free(data);
}

static void check_frame(void *context, struct bytes batches, int64_t end)
{
    struct copy *copy = context;
    cr_assert(batches.len == FRAME_BYTES && batches.data[0] == end);
    cr_assert(memcmp(batches.data, batches.data + 1, batches.len - 1) == 0);
    cr_assert(!copy->last_end || end == copy->last_end + STEP);
    copy->first_end = copy->first_end ? copy->first_end : end;
    copy->last_end = end;
}

/* Open the copy again. Checks that it passes on all frames from `start` to its result. */
static int64_t reopen(struct copy *copy, struct uuid id, int64_t start, int64_t end)
{
    const struct snapshot_range range = { id, start, end };
    snapshot_done(&copy->snapshot);
    copy->first_end = copy->last_end = 0;
    int64_t rest = snapshot_open(&copy->snapshot, copy->directory, &range, check_frame, copy);
    cr_assert_eq(rest, copy->last_end ? copy->last_end : start);
    cr_assert(!copy->first_end || (copy->first_end > start && copy->first_end <= start + STEP));
    return rest;
}

static void copy_make(struct copy *copy)
{
    *copy = (struct copy){ "/tmp/millrace-test-snapshot-XXXXXX" };
    cr_assert(mkdtemp(copy->directory));
    cr_assert_eq(reopen(copy, own, 0, 0), 0);
    append_until(copy, FRAMES * STEP);
    cr_assert_eq(copy->snapshot.file_count, 4);
}

static void copy_remove(struct copy *copy)
{
    snapshot_give_up(&copy->snapshot, -ECANCELED);
    snapshot_done(&copy->snapshot);
    cr_assert_eq(rmdir(copy->directory), 0);
}

TEST(snapshot, keeps_only_what_belongs_to_the_changelog)
{
    struct copy copy;
    copy_make(&copy);
    cr_assert_eq(reopen(&copy, own, 0, 500), 120);
    snapshot_trim(&copy.snapshot, 59);
    cr_assert_eq(copy.snapshot.file_count, 3);
    cr_assert_eq(reopen(&copy, own, 45, 500), 120);
    cr_assert_eq(reopen(&copy, own, 45, 105), 100, "the cluster has less than the copy");
    append_until(&copy, 130);
    cr_assert_eq(reopen(&copy, own, 45, 500), 130);
    cr_assert_eq(reopen(&copy, own, 20, 500), 20, "the start is missing");
    append_until(&copy, 40);
    cr_assert_eq(reopen(&copy, other, 20, 500), 20, "another numbering");
    append_until(&copy, 40);
    cr_assert_eq(reopen(&copy, other, 70, 500), 70, "too old");
    cr_assert_eq(copy.snapshot.file_count, 0);
    copy_remove(&copy);
}

TEST(snapshot, ends_at_the_first_damage)
{
    struct random random = random_seeded(1);
    for (int round = 0; round < 18; round++) {
        struct copy copy;
        copy_make(&copy);
        int64_t frame = (int64_t)random_below(&random, FRAMES), size = FRAME_BYTES + 48;
        long at = frame % 3 * size + (long)random_below(&random, round % 2 ? 48 : size);
        char *path = mem_printf("%s/%020lld.log", copy.directory, (long long)frame / 3 * 3 * STEP);
        FILE *file = fopen(path, "r+");
        cr_assert(file && fseek(file, at, SEEK_SET) == 0);
        int byte = fgetc(file);
        cr_assert(fseek(file, at, SEEK_SET) == 0 && fputc(~byte, file) != EOF && !fclose(file));
        if (round % 3 == 1)
            cr_assert_eq(truncate(path, at), 0);
        if (round % 3 == 2)
            cr_assert_eq(unlink(path), 0);
        mem_free(path);
        cr_assert_eq(reopen(&copy, own, 0, 500), (round % 3 == 2 ? frame / 3 * 3 : frame) * STEP);
        append_until(&copy, FRAMES * STEP);
        cr_assert_eq(reopen(&copy, own, 0, 500), FRAMES * STEP);
        copy_remove(&copy);
    }
}

TEST(snapshot, keeps_nothing_without_a_directory)
{
    struct copy copy = { "/dev/null/snapshot" };
    cr_assert_eq(reopen(&copy, own, 30, 500), 30);
    append_until(&copy, 60);
    cr_assert_eq(copy.snapshot.error, -ENOTDIR);
    snapshot_done(&copy.snapshot);
}
