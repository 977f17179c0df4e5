/*
 * Tests each implementation of disk.h: io_uring and the thread, both on the file system of the
 * build directory and on /dev/shm, and the simulated disk. An implementation that does not work on
 * this machine is skipped with a message. The disk in memory has tests of its own at the end.
 *
 * System calls are wrapped at link time (meson.build). `faults` makes them fail or transfer less.
 */
#include "storage/platform/disk.h"

#include <errno.h>
#include <fcntl.h>
#include <liburing.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdalign.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "storage/disk/disk_medium.h"
#include "storage/disk/disk_memory.h"
#include "tests/sim/machine/sim.h"
#include "tests/test.h"

enum { BLOCK = DISK_ALIGNMENT };

/* ---- wrapped calls ---- */

static struct {
    bool short_transfers;   /* calls transfer about half of the requested length */
    unsigned interrupts;    /* number of calls that fail with EINTR before the others succeed */
    bool no_direct_open;    /* open with O_DIRECT fails with EINVAL */
    bool no_direct_io;      /* I/O on a file with O_DIRECT fails with EINVAL */
    bool no_dsync;          /* RWF_DSYNC is not supported */
    bool nowait_ends;       /* every read with RWF_NOWAIT returns 0, as Linux 5.9 and 5.10 can do */
    unsigned no_setup;      /* io_uring_setup with any of these flags fails with EINVAL */
    int setup_error;        /* io_uring_setup fails with this error */
    uint32_t reported_type; /* fstatfs reports this type of file system; 0: the real one */
    bool sync_fails;
    unsigned calls, refused, syncs, dsync_writes;
} faults;

ssize_t __real_pwritev64v2(int fd, const struct iovec *iov, int count, off_t at, int flags);
ssize_t __wrap_pwritev64v2(int fd, const struct iovec *iov, int count, off_t at, int flags);
ssize_t __real_preadv64v2(int fd, const struct iovec *iov, int count, off_t at, int flags);
ssize_t __wrap_preadv64v2(int fd, const struct iovec *iov, int count, off_t at, int flags);
int __real_open64(const char *path, int flags, ...);
int __wrap_open64(const char *path, int flags, ...);
int __real_io_uring_submit(struct io_uring *ring);
int __wrap_io_uring_submit(struct io_uring *ring);
int __real_io_uring_queue_init_params(
    unsigned entries, struct io_uring *ring, struct io_uring_params *params);
int __wrap_io_uring_queue_init_params(
    unsigned entries, struct io_uring *ring, struct io_uring_params *params);

int __real_fstatfs64(int fd, struct statfs *info);
int __wrap_fstatfs64(int fd, struct statfs *info);
int __real_fdatasync(int fd);
int __wrap_fdatasync(int fd);

int __wrap_fstatfs64(int fd, struct statfs *info)
{
    int result = __real_fstatfs64(fd, info);
    if (faults.reported_type)
        info->f_type = faults.reported_type;
    return result;
}

int __wrap_fdatasync(int fd)
{
    faults.syncs++;
    return __real_fdatasync(faults.sync_fails ? -1 : fd);
}

int __wrap_io_uring_queue_init_params(
    unsigned entries, struct io_uring *ring, struct io_uring_params *params)
{
    if (faults.setup_error)
        return faults.setup_error;
    if (params->flags & faults.no_setup) {
        faults.refused++;
        return -EINVAL;
    }
    return __real_io_uring_queue_init_params(entries, ring, params);
}

/* Applies `faults` to a call: returns -1 and sets errno if the call must fail. */
static int refuse(int fd, int flags)
{
    faults.calls++;
    faults.dsync_writes += (flags & RWF_DSYNC) != 0;
    int error = 0;
    if (faults.interrupts > 0) {
        faults.interrupts--;
        error = EINTR;
    } else if (faults.no_dsync && (flags & RWF_DSYNC)) {
        error = EOPNOTSUPP;
    } else if (faults.no_direct_io && (fcntl(fd, F_GETFL) & O_DIRECT)) {
        error = EINVAL;
    }
    if (!error)
        return 0;
    faults.refused++;
    errno = error;
    return -1;
}

static struct iovec shorter(const struct iovec *iov)
{
    return (struct iovec){ iov->iov_base, faults.short_transfers ? (iov->iov_len + 1) / 2 : 0 };
}

ssize_t __wrap_pwritev64v2(int fd, const struct iovec *iov, int count, off_t at, int flags)
{
    struct iovec part = shorter(iov);
    if (refuse(fd, flags) < 0)
        return -1;
    return part.iov_len ? __real_pwritev64v2(fd, &part, 1, at, flags)
                        : __real_pwritev64v2(fd, iov, count, at, flags);
}

ssize_t __wrap_preadv64v2(int fd, const struct iovec *iov, int count, off_t at, int flags)
{
    struct iovec part = shorter(iov);
    if (refuse(fd, flags) < 0)
        return -1;
    if (faults.nowait_ends && (flags & RWF_NOWAIT))
        return 0;
    return part.iov_len ? __real_preadv64v2(fd, &part, 1, at, flags)
                        : __real_preadv64v2(fd, iov, count, at, flags);
}

int __wrap_open64(const char *path, int flags, ...)
{
    if (faults.no_direct_open && (flags & O_DIRECT)) {
        faults.refused++;
        /* Like the kernel, create the file before the call fails. */
        if (flags & O_CREAT)
            (void)close(__real_open64(path, flags & ~O_DIRECT, 0600));
        errno = EINVAL;
        return -1;
    }
    return __real_open64(path, flags, 0600);
}

/* Shortens the submitted writes if faults.short_transfers is set. */
int __wrap_io_uring_submit(struct io_uring *ring)
{
    struct io_uring_sq *sq = &ring->sq;
    for (unsigned i = sq->sqe_head; i != sq->sqe_tail; i++) {
        struct io_uring_sqe *sqe = &sq->sqes[i & *sq->kring_mask];
        faults.calls++;
        faults.syncs += sqe->opcode == IORING_OP_FSYNC;
        faults.dsync_writes += sqe->opcode == IORING_OP_WRITE && (sqe->rw_flags & RWF_DSYNC);
        if (sqe->opcode == IORING_OP_FSYNC && faults.sync_fails)
            sqe->fd = -1;
        if (sqe->opcode == IORING_OP_WRITE && faults.short_transfers && sqe->len > 1)
            sqe->len = (sqe->len + 1) / 2;
    }
    return __real_io_uring_submit(ring);
}

/* ---- implementations ---- */

struct variant {
    const char *name;
    struct disk *disk;
    struct sim *sim; /* NULL if this is not the simulated disk */
    char dir[64];
};

static char *path_in(const struct variant *variant, const char *name)
{
    return mem_printf("%s/%s", variant->dir, name);
}

static int variant_open(
    struct variant *variant, const char *name, int flags, struct disk_file **ret_file)
{
    char *path = path_in(variant, name);
    int status = variant->disk->table->open(variant->disk, path, flags, ret_file);
    mem_free(path);
    return status;
}

static struct disk_file *must_open(struct variant *variant, const char *name, int flags)
{
    struct disk_file *file = NULL;
    cr_assert_eq(variant_open(variant, name, flags, &file), 0, "%s: %s", variant->name, name);
    return file;
}

static int variant_remove(struct variant *variant, const char *name)
{
    char *path = path_in(variant, name);
    int status = variant->disk->table->remove(variant->disk, path);
    mem_free(path);
    return status;
}

static void must_write(
    struct variant *variant, struct disk_file *file, uint64_t at, const void *data, size_t len)
{
    struct iovec iov = { (void *)(uintptr_t)data, len };
    cr_assert_eq(variant->disk->table->writev(file, at, &iov, 1), 0, "%s", variant->name);
}

static void must_hold(
    struct variant *variant, struct disk_file *file, uint64_t at, const void *data, size_t len)
{
    uint8_t *got = mem_alloc(len + 1);
    size_t got_len = 0;
    cr_assert_eq(variant->disk->table->read(file, at, got, len, &got_len), 0, "%s", variant->name);
    cr_assert_eq(got_len, len, "%s: %zu of %zu bytes", variant->name, got_len, len);
    cr_assert_eq(memcmp(got, data, len), 0, "%s: other bytes", variant->name);
    mem_free(got);
}

/* Waits for the next completion. */
static void variant_wait(struct variant *variant)
{
    if (variant->sim) {
        cr_assert(sim_step(variant->sim));
        return;
    }
    struct pollfd watched = { .fd = variant->disk->table->poll_descriptor(variant->disk),
        .events = POLLIN };
    cr_assert_eq(poll(&watched, 1, 20000), 1, "%s: no completion is signalled", variant->name);
    variant->disk->table->poll(variant->disk);
}

static void on_plain(void (*test)(struct variant *variant), const char *parent)
{
    struct variant variant = { .name = "plain" };
    (void)snprintf(variant.dir, sizeof(variant.dir), "%s/test_disk-XXXXXX", parent);
    cr_assert_not_null(mkdtemp(variant.dir));
    cr_assert_eq(disk_plain_create(&variant.disk), 0);
    test(&variant);
    variant.disk->table->destroy(variant.disk);
    cr_assert_eq(rmdir(variant.dir), 0, "%s: files are left in %s", variant.name, variant.dir);
}

static void on_uring(void (*test)(struct variant *variant), const char *parent)
{
    struct variant variant = { .name = "io_uring" };
    int status = disk_uring_create(&variant.disk);
    if (status < 0) {
        (void)fprintf(stderr, "io_uring is left out: %s\n", strerror(-status));
        return;
    }
    (void)snprintf(variant.dir, sizeof(variant.dir), "%s/test_disk-XXXXXX", parent);
    cr_assert_not_null(mkdtemp(variant.dir));
    test(&variant);
    variant.disk->table->destroy(variant.disk);
    cr_assert_eq(rmdir(variant.dir), 0, "%s: files are left in %s", variant.name, variant.dir);
}

static void on_real_sides(void (*test)(struct variant *variant))
{
    static const char *const parents[] = { ".", "/dev/shm" };
    for (size_t i = 0; i < ARRAY_COUNT(parents); i++) {
        if (access(parents[i], W_OK) < 0) {
            (void)fprintf(stderr, "%s is left out: %s\n", parents[i], strerror(errno));
            continue;
        }
        on_plain(test, parents[i]);
        on_uring(test, parents[i]);
    }
}

static void on_all_variants(void (*test)(struct variant *variant))
{
    struct sim sim;
    sim_init(&sim, 1);
    struct variant variant = { .name = "simulated", .disk = &sim.disk, .sim = &sim, .dir = "/d" };
    cr_assert_eq(variant.disk->table->mkdir(variant.disk, variant.dir), 0);
    test(&variant);
    cr_assert_eq(sim.open_files, 0);
    sim_done(&sim);
    on_real_sides(test);
}

/* ---- blocking calls ---- */

static void open_flags_have_their_effect(struct variant *variant)
{
    struct disk_file *file = NULL;
    cr_assert_eq(variant_open(variant, "f", DISK_READ, &file), -ENOENT);
    cr_assert_eq(variant_open(variant, "f", DISK_WRITE, &file), -ENOENT);
    cr_assert_null(file);
    file = must_open(variant, "f", DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE);
    cr_assert_eq(*(struct disk **)(void *)file, variant->disk, "a file begins with its disk");
    must_write(variant, file, 0, "twelve bytes", 12);
    variant->disk->table->close(file);
    file = NULL;
    cr_assert_eq(
        variant_open(variant, "f", DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE, &file), -EEXIST);
    file = must_open(variant, "f", DISK_WRITE | DISK_CREATE);
    must_hold(variant, file, 0, "twelve bytes", 12);
    variant->disk->table->close(file);
    file = must_open(variant, "f", DISK_WRITE | DISK_TRUNCATE);
    uint64_t size = 1;
    cr_assert_eq(variant->disk->table->size(file, &size), 0);
    cr_assert_eq(size, 0);
    variant->disk->table->close(file);
    variant->disk->table->close(NULL);
    if (!variant->sim) {
        char *path = path_in(variant, "f");
        struct stat info;
        cr_assert_eq(stat(path, &info), 0);
        cr_assert_eq(info.st_mode & 0777, 0600);
        mem_free(path);
    }
    cr_assert_eq(variant_remove(variant, "f"), 0);
}
TEST(disk, open_flags_have_their_effect)
{
    on_all_variants(open_flags_have_their_effect);
}

static void reads_what_was_written(struct variant *variant)
{
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE);
    struct iovec iov[200];
    uint8_t *data = mem_alloc(200 * 199);
    struct random random = random_seeded(5);
    random_bytes(&random, data, 200 * 199);
    size_t len = 0;
    for (size_t i = 0; i < ARRAY_COUNT(iov); i++) {
        iov[i] = (struct iovec){ data + len, i % 5 ? i : 0 };
        len += iov[i].iov_len;
    }
    cr_assert_eq(variant->disk->table->writev(file, 100, iov, ARRAY_COUNT(iov)), 0);
    must_hold(variant, file, 100, data, len);
    uint64_t size;
    cr_assert_eq(variant->disk->table->size(file, &size), 0);
    cr_assert_eq(size, 100 + len);
    uint8_t got[64];
    size_t got_len = 99;
    cr_assert_eq(variant->disk->table->read(file, size - 10, got, sizeof(got), &got_len), 0);
    cr_assert_eq(got_len, 10);
    cr_assert_eq(memcmp(got, data + len - 10, 10), 0);
    cr_assert_eq(variant->disk->table->read(file, size + 10, got, sizeof(got), &got_len), 0);
    cr_assert_eq(got_len, 0);
    int status = variant->disk->table->read_nowait(file, 100, got, sizeof(got), &got_len);
    cr_assert(status == -EAGAIN || (status == 0 && got_len == 64), "%s: %d", variant->name, status);
    if (status == 0)
        cr_assert_eq(memcmp(got, data, 64), 0);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
    mem_free(data);
}
TEST(disk, reads_what_was_written)
{
    on_all_variants(reads_what_was_written);
}

static void read_nowait_finds_the_end_of_the_file(struct variant *variant)
{
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE);
    uint8_t got[8];
    size_t got_len = 99;
    must_write(variant, file, 0, "0123456789", 10);
    faults.nowait_ends = true;
    int inside = variant->disk->table->read_nowait(file, 4, got, sizeof(got), &got_len);
    int behind = variant->disk->table->read_nowait(file, 10, got, sizeof(got), &got_len);
    faults.nowait_ends = false;
    cr_assert_eq(inside, -EAGAIN, "%s: %d", variant->name, inside);
    cr_assert_eq(behind, 0, "%s: %d", variant->name, behind);
    cr_assert_eq(got_len, 0);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
}
TEST(disk, read_nowait_finds_the_end_of_the_file)
{
    on_real_sides(read_nowait_finds_the_end_of_the_file);
}

static void truncate_and_fallocate_keep_or_change_the_size(struct variant *variant)
{
    const struct disk_table *disk = variant->disk->table;
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE);
    int status = disk->fallocate(file, 0, 1 << 20);
    cr_assert(status == 0 || status == -EOPNOTSUPP);
    uint64_t size = 1;
    cr_assert_eq(disk->size(file, &size), 0);
    cr_assert_eq(size, 0);
    must_write(variant, file, 0, "0123456789", 10);
    cr_assert_eq(disk->truncate(file, 4), 0);
    cr_assert_eq(disk->truncate(file, 8), 0);
    must_hold(variant, file, 0, "0123\0\0\0\0", 8);
    cr_assert_eq(disk->size(file, &size), 0);
    cr_assert_eq(size, 8);
    cr_assert_eq(disk->sync(file), 0);
    struct disk_space space = { 0 };
    cr_assert_eq(disk->space(variant->disk, variant->dir, &space), 0);
    cr_assert_gt(space.total, 0);
    cr_assert_leq(space.available, space.total);
    int fd = disk->descriptor(file);
    cr_assert_eq(fd >= 0, !variant->sim);
    disk->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
}
TEST(disk, truncate_and_fallocate_keep_or_change_the_size)
{
    on_all_variants(truncate_and_fallocate_keep_or_change_the_size);
}

static void count_names(void *context, const char *name)
{
    unsigned *found = context;
    cr_assert_neq(name[0], '.');
    *found += name[0] == 'a' ? 1 : name[0] == 'b' ? 10 : 100;
}

static void files_and_directories_are_created_renamed_and_removed(struct variant *variant)
{
    const struct disk_table *disk = variant->disk->table;
    char *a = path_in(variant, "a"), *b = path_in(variant, "b"), *sub = path_in(variant, "sub");
    char *below = path_in(variant, "sub/x");
    disk->close(must_open(variant, "a", DISK_WRITE | DISK_CREATE));
    cr_assert_eq(disk->rename(variant->disk, a, b), 0);
    cr_assert_eq(disk->rename(variant->disk, a, b), -ENOENT);
    cr_assert_eq(disk->mkdir(variant->disk, sub), 0);
    cr_assert_eq(disk->mkdir(variant->disk, sub), -EEXIST);
    disk->close(must_open(variant, "sub/x", DISK_WRITE | DISK_CREATE));
    cr_assert_eq(disk->sync_dir(variant->disk, variant->dir), 0);
    cr_assert_eq(disk->sync_dir(variant->disk, sub), 0);
    unsigned found = 0;
    cr_assert_eq(disk->list(variant->disk, variant->dir, count_names, &found), 0);
    cr_assert_eq(found, 110, "%s: %u", variant->name, found);
    cr_assert_eq(disk->list(variant->disk, a, count_names, &found), -ENOENT);
    cr_assert_eq(disk->remove(variant->disk, sub), -ENOTEMPTY);
    cr_assert_eq(disk->remove(variant->disk, below), 0);
    cr_assert_eq(disk->remove(variant->disk, sub), 0);
    cr_assert_eq(disk->remove(variant->disk, sub), -ENOENT);
    cr_assert_eq(disk->remove(variant->disk, b), 0);
    found = 0;
    cr_assert_eq(disk->list(variant->disk, variant->dir, count_names, &found), 0);
    cr_assert_eq(found, 0);
    mem_free(a);
    mem_free(b);
    mem_free(sub);
    mem_free(below);
}
TEST(disk, files_and_directories_are_created_renamed_and_removed)
{
    on_all_variants(files_and_directories_are_created_renamed_and_removed);
}

static void only_one_descriptor_gets_the_lock(struct variant *variant)
{
    const struct disk_table *disk = variant->disk->table;
    struct disk_file *first = must_open(variant, "f", DISK_WRITE | DISK_CREATE);
    struct disk_file *second = must_open(variant, "f", DISK_WRITE);
    cr_assert_eq(disk->lock(first), 0);
    cr_assert_eq(disk->lock(second), -EBUSY);
    disk->close(first);
    cr_assert_eq(disk->lock(second), 0);
    disk->close(second);
    cr_assert_eq(variant_remove(variant, "f"), 0);
}
TEST(disk, only_one_descriptor_gets_the_lock)
{
    on_all_variants(only_one_descriptor_gets_the_lock);
}

/* ---- asynchronous operations ---- */

struct async {
    struct disk_op op;
    struct variant *variant;
    int status;
    unsigned done;
    unsigned again; /* number of times that `done` submits the operation again */
};

static void async_submit(struct async *async)
{
    unsigned before = async->done;
    async->variant->disk->table->submit(async->variant->disk, &async->op);
    cr_assert_eq(async->done, before, "%s: done inside submit", async->variant->name);
}

static void async_done(struct disk_op *op, int status)
{
    struct async *async = container_of(op, struct async, op);
    async->done++;
    async->status = status;
    if (async->again > 0) {
        async->again--;
        async->op.position += async->op.len;
        async_submit(async);
    }
}

static struct async async_make(struct variant *variant, struct disk_file *file,
    enum disk_op_kind kind, uint64_t position, const void *data, size_t len)
{
    return (struct async){
        .op = { .kind = kind,
            .file = file,
            .position = position,
            .data = data,
            .len = len,
            .done = async_done },
        .variant = variant,
        .status = 1,
    };
}

static int async_run(struct async *async)
{
    async_submit(async);
    async->variant->disk->table->flush(async->variant->disk);
    cr_assert_eq(async->done, 0, "%s: done inside flush", async->variant->name);
    while (!async->done)
        variant_wait(async->variant);
    cr_assert_eq(async->done, 1);
    return async->status;
}

static void writes_and_syncs(struct variant *variant)
{
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE);
    uint8_t *data = mem_alloc(3 << 20);
    struct random random = random_seeded(6);
    random_bytes(&random, data, 3 << 20);
    static const enum disk_op_kind kinds[] = { DISK_OP_WRITE, DISK_OP_WRITE_DURABLE };
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        struct async write = async_make(variant, file, kinds[i], i * 777, data + i, (3 << 20) - 7);
        cr_assert_eq(async_run(&write), 0);
        must_hold(variant, file, i * 777, data + i, (3 << 20) - 7);
    }
    struct async sync = async_make(variant, file, DISK_OP_SYNC, 0, NULL, 0);
    cr_assert_eq(async_run(&sync), 0);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
    mem_free(data);
}
TEST(disk, writes_and_syncs)
{
    on_all_variants(writes_and_syncs);
}

static void direct_files_take_aligned_writes(struct variant *variant)
{
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE | DISK_DIRECT);
    uint8_t *data = aligned_alloc(BLOCK, 64 * BLOCK);
    memset(data, 0, 64 * BLOCK);
    for (size_t i = 0; i < 64; i++)
        data[i * BLOCK] = (uint8_t)i;
    struct async write = async_make(variant, file, DISK_OP_WRITE_DURABLE, BLOCK, data, 64 * BLOCK);
    cr_assert_eq(async_run(&write), 0);
    uint8_t *got = aligned_alloc(BLOCK, 64 * BLOCK);
    size_t len = 0;
    cr_assert_eq(variant->disk->table->read(file, BLOCK, got, 64 * BLOCK, &len), 0);
    cr_assert_eq(len, 64 * BLOCK);
    cr_assert_eq(memcmp(got, data, len), 0);
    struct iovec iov = { data, BLOCK };
    cr_assert_eq(variant->disk->table->writev(file, 0, &iov, 1), 0);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
    free(data);
    free(got);
}
TEST(disk, direct_files_take_aligned_writes)
{
    on_all_variants(direct_files_take_aligned_writes);
}

enum { MANY = 700 };

static void many_operations_in_flight(struct variant *variant)
{
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE);
    static uint8_t data[256];
    memset(data, 0xab, sizeof(data));
    struct async *all = mem_zalloc(MANY, sizeof(*all));
    for (size_t i = 0; i < MANY; i++) {
        all[i] = async_make(variant, file, DISK_OP_WRITE, i * 2 * sizeof(data), data, sizeof(data));
        all[i].again = i % 2; /* `done` submits every second operation again */
        async_submit(&all[i]);
        if (i % 100 == 99)
            variant->disk->table->flush(variant->disk);
    }
    for (size_t i = 0; i < MANY; i++) {
        while (all[i].done < 1 + i % 2) {
            variant->disk->table->flush(variant->disk);
            variant_wait(variant);
        }
        cr_assert_eq(all[i].status, 0);
    }
    for (size_t i = 0; i < MANY; i++) {
        cr_assert_eq(all[i].done, 1 + i % 2);
        must_hold(variant, file, i * 2 * sizeof(data), data, sizeof(data));
        if (i % 2)
            must_hold(variant, file, (i * 2 + 1) * sizeof(data), data, sizeof(data));
    }
    mem_free(all);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
}
TEST(disk, many_operations_in_flight)
{
    on_all_variants(many_operations_in_flight);
}

static void errors_are_reported(struct variant *variant)
{
    variant->disk->table->close(must_open(variant, "f", DISK_WRITE | DISK_CREATE));
    struct disk_file *file = must_open(variant, "f", DISK_READ);
    static uint8_t data[BLOCK];
    struct async write = async_make(variant, file, DISK_OP_WRITE, 0, data, sizeof(data));
    cr_assert_eq(async_run(&write), -EBADF, "%s: %d", variant->name, write.status);
    struct iovec iov = { data, sizeof(data) };
    cr_assert_eq(variant->disk->table->writev(file, 0, &iov, 1), -EBADF);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
}
TEST(disk, errors_are_reported)
{
    on_real_sides(errors_are_reported);
}

/* ---- kernels and file systems with limits ---- */

TEST(disk, short_and_interrupted_calls_are_continued)
{
    faults.short_transfers = true;
    on_real_sides(reads_what_was_written);
    on_real_sides(writes_and_syncs);
    cr_assert_gt(faults.calls, 50);
    faults.short_transfers = false;
    for (unsigned k = 1; k < 4; k++) {
        faults.interrupts = k;
        on_plain(reads_what_was_written, ".");
        cr_assert_eq(faults.interrupts, 0);
        faults.interrupts = k;
        on_plain(writes_and_syncs, ".");
        cr_assert_eq(faults.interrupts, 0);
    }
}

TEST(disk, a_file_system_without_direct_io_is_buffered)
{
    faults.no_direct_open = true;
    on_real_sides(direct_files_take_aligned_writes);
    cr_assert_gt(faults.refused, 1);
    faults.no_direct_open = false;
    faults.refused = 0;
    faults.no_direct_io = true;
    on_plain(direct_files_take_aligned_writes, ".");
    cr_assert_eq(faults.refused, 1, "switched to buffered once");
}

/* The kernel refuses unaligned lengths on a file with O_DIRECT. The write must then be done without
 * O_DIRECT. */
static void unaligned_direct_io_works_buffered(struct variant *variant)
{
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE | DISK_DIRECT);
    struct async write =
        async_make(variant, file, DISK_OP_WRITE_DURABLE, 3, "seventeen letters", 17);
    cr_assert_eq(async_run(&write), 0, "%s: %d", variant->name, write.status);
    must_hold(variant, file, 3, "seventeen letters", 17);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
}
TEST(disk, refused_direct_io_is_repeated_buffered)
{
    on_real_sides(unaligned_direct_io_works_buffered);
}

TEST(disk, without_rwf_dsync_a_durable_write_is_a_write_and_a_sync)
{
    faults.no_dsync = true;
    on_plain(writes_and_syncs, ".");
    cr_assert_eq(faults.refused, faults.dsync_writes);
    cr_assert_eq(faults.syncs, 2);
}

static void takes_no_shortcut(struct variant *variant)
{
    static alignas(BLOCK) const uint8_t data[2 * BLOCK] = { 1 };
    const struct disk_table *disk = variant->disk->table;
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE | DISK_DIRECT);
    cr_assert_eq(disk->sync_all_id(file), 0);
    cr_assert(disk->is_buffered(file));
    for (int round = 0; round < 3; round++) {
        faults.syncs = 0;
        faults.short_transfers = round == 1;
        faults.sync_fails = round == 2;
        struct async write =
            async_make(variant, file, DISK_OP_WRITE_DURABLE, 0, data, sizeof(data));
        cr_assert_eq(async_run(&write), faults.sync_fails ? -EBADF : 0, "%s", variant->name);
        cr_assert_eq(faults.syncs, 1, "%s: %u syncs", variant->name, faults.syncs);
        must_hold(variant, file, 0, data, sizeof(data));
    }
    cr_assert_eq(faults.dsync_writes, 0);
    disk->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
}

/* Like a 9p share, tmpfs has no block device. */
TEST(disk, a_share_that_reports_a_local_type_gets_fdatasync)
{
    static const uint32_t types[] = { EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC, 0 };
    for (size_t i = 0; i < ARRAY_COUNT(types); i++) {
        faults.reported_type = types[i];
        on_plain(takes_no_shortcut, "/dev/shm");
        on_uring(takes_no_shortcut, "/dev/shm");
    }
}

static void durable_write_is_one_call_if_local(struct variant *variant)
{
    struct stat info;
    struct disk_file *file = must_open(variant, "f", DISK_WRITE | DISK_CREATE);
    int fd = variant->disk->table->descriptor(file);
    cr_assert_eq(fstat(fd, &info), 0);
    bool local = disk_medium_of(fd).local;
    cr_assert_eq(local, major(info.st_dev) != 0);
    faults.syncs = faults.dsync_writes = 0;
    struct async write = async_make(variant, file, DISK_OP_WRITE_DURABLE, 0, "text", 4);
    cr_assert_eq(async_run(&write), 0);
    cr_assert_eq(faults.dsync_writes, local);
    cr_assert_eq(faults.syncs, !local);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
}

TEST(disk, ext4_on_a_block_device_gets_rwf_dsync)
{
    faults.reported_type = EXT4_SUPER_MAGIC;
    on_real_sides(durable_write_is_one_call_if_local);
}

TEST(disk, older_kernels_get_fewer_setup_flags)
{
    faults.no_setup = IORING_SETUP_COOP_TASKRUN;
    on_uring(writes_and_syncs, ".");
    on_uring(many_operations_in_flight, ".");
    if (access("/dev/shm", W_OK) == 0)
        on_uring(writes_and_syncs, "/dev/shm");
}

TEST(disk, forbidden_io_uring_is_an_error)
{
    struct disk *disk = NULL;
    faults.setup_error = -EPERM;
    cr_assert_eq(disk_uring_create(&disk), -EPERM);
    faults.setup_error = -ENOSYS;
    cr_assert_eq(disk_uring_create(&disk), -ENOSYS);
    faults.setup_error = -EINVAL;
    cr_assert_eq(disk_uring_create(&disk), -ENOSYS);
    cr_assert_null(disk);
}

static void reads_go_on(struct variant *variant)
{
    struct disk_file *file =
        must_open(variant, "f", DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE | DISK_DIRECT);
    uint8_t *data = aligned_alloc(BLOCK, BLOCK);
    memset(data, 7, BLOCK);
    must_write(variant, file, 0, data, BLOCK);
    faults.interrupts = 3;
    size_t len = 0;
    cr_assert_eq(variant->disk->table->read(file, 0, data, BLOCK, &len), 0);
    cr_assert_eq(faults.interrupts, 0);
    variant->disk->table->close(file);
    file = must_open(variant, "f", DISK_READ | DISK_DIRECT);
    cr_assert_eq(variant->disk->table->read(file, 0, data, BLOCK, &len), 0);
    cr_assert_eq(len, BLOCK);
    variant->disk->table->close(file);
    cr_assert_eq(variant_remove(variant, "f"), 0);
    free(data);
}

TEST(disk, reads_continue_without_direct_io_and_after_signals)
{
    on_plain(reads_go_on, ".");
    faults.no_direct_io = true;
    on_plain(reads_go_on, ".");
    faults.no_direct_open = true;
    on_plain(reads_go_on, ".");
}

/* ---- the disk in memory ---------------------------------------------------------------------- */

enum { MIB = 1 << 20, LIMIT = 64 * MIB };

static struct disk *new_disk(uint64_t limit)
{
    struct disk *disk = NULL;
    cr_assert_eq(disk_memory_create(&disk, limit), 0);
    return disk;
}

static struct disk *copy_disk(struct disk *disk, bool power_cut)
{
    struct disk *copy = NULL;
    cr_assert_eq(disk_memory_copy(disk, power_cut, &copy), 0);
    return copy;
}

static struct disk_file *open_file(struct disk *disk, const char *path)
{
    struct disk_file *file = NULL;
    cr_assert_eq(disk->table->open(disk, path, DISK_WRITE | DISK_CREATE, &file), 0);
    return file;
}

static void write_text(struct disk *disk, const char *path, uint64_t at, const char *text)
{
    struct disk_file *file = open_file(disk, path);
    struct iovec iov = { (void *)(uintptr_t)text, strlen(text) };
    cr_assert_eq(disk->table->writev(file, at, &iov, 1), 0);
    disk->table->close(file);
}

static void expect_text(struct disk *disk, const char *path, uint64_t at, const char *text)
{
    struct disk_file *file = open_file(disk, path);
    char got[64] = { 0 };
    size_t len = 0;
    cr_assert_eq(disk->table->read(file, at, got, strlen(text), &len), 0);
    cr_assert_eq(len, strlen(text));
    cr_assert_str_eq(got, text);
    disk->table->close(file);
}

TEST(disk_memory, three_disks_share_a_file_and_each_writes_to_it)
{
    struct disk *disks[3] = { new_disk(LIMIT) };
    write_text(disks[0], "f", 0, "first");
    write_text(disks[0], "f", 3 * MIB, "last");
    disks[1] = copy_disk(disks[0], false);
    disks[2] = copy_disk(disks[1], false);
    for (int i = 0; i < 3; i++)
        write_text(disks[i], "f", 2, i == 0 ? "A" : i == 1 ? "B" : "C");
    expect_text(disks[0], "f", 0, "fiAst");
    expect_text(disks[1], "f", 0, "fiBst");
    disks[0]->table->destroy(disks[0]); /* the others keep the pages */
    expect_text(disks[2], "f", 0, "fiCst");
    expect_text(disks[2], "f", 3 * MIB, "last");
    disks[2]->table->destroy(disks[2]);
    expect_text(disks[1], "f", 3 * MIB, "last");
    disks[1]->table->destroy(disks[1]);
}

TEST(disk_memory, names_of_a_copy_are_its_own)
{
    struct disk *disk = new_disk(LIMIT);
    cr_assert_eq(disk->table->mkdir(disk, "d"), 0);
    write_text(disk, "d/f", 0, "text");
    write_text(disk, "d-f", 0, "other");
    struct disk *copy = copy_disk(disk, false);
    cr_assert_eq(copy->table->remove(copy, "d"), -ENOTEMPTY);
    cr_assert_eq(copy->table->rename(copy, "d", "e"), 0);
    cr_assert_eq(disk->table->remove(disk, "d/f"), 0);
    cr_assert_eq(disk->table->remove(disk, "d"), 0);
    expect_text(copy, "e/f", 0, "text");
    expect_text(copy, "d-f", 0, "other");
    disk->table->destroy(disk);
    copy->table->destroy(copy);
}

static void say_name(void *context, const char *name)
{
    test_say(context, 64, "%s ", name);
}

TEST(disk_memory, a_list_has_only_the_names_of_the_directory)
{
    struct disk *disk = new_disk(LIMIT);
    const char *const directories[] = { "d", "d/a", "d/a/a", "d/b", "e" };
    const char *const files[] = { "d/a-1", "d/a/f", "d/a/g", "d/b/f", "d/c", "e/f" };
    char names[64] = "";
    for (size_t i = 0; i < ARRAY_COUNT(directories); i++)
        cr_assert_eq(disk->table->mkdir(disk, directories[i]), 0);
    for (size_t i = 0; i < ARRAY_COUNT(files); i++)
        write_text(disk, files[i], 0, "x");
    cr_assert_eq(disk->table->list(disk, "d", say_name, names), 0);
    cr_assert_str_eq(names, "a a-1 b c ");
    cr_assert_eq(disk->table->list(disk, "d/c", say_name, names), -ENOTDIR);
    disk->table->destroy(disk);
}

TEST(disk_memory, shared_pages_count_for_the_limit_of_each_disk)
{
    struct disk *disk = new_disk(2 * MIB);
    write_text(disk, "f", MIB, "x");
    struct disk *copy = copy_disk(disk, false);
    struct disk_space space[2];
    cr_assert_eq(disk->table->space(disk, "", &space[0]), 0);
    cr_assert_eq(copy->table->space(copy, "", &space[1]), 0);
    cr_assert_eq(space[0].available, space[1].available);
    cr_assert_lt(space[1].available, MIB);
    struct disk_file *file = open_file(copy, "f");
    struct iovec iov = { (void *)(uintptr_t) "x", 1 };
    cr_assert_eq(copy->table->writev(file, 2 * MIB, &iov, 1), -ENOSPC);
    cr_assert_eq(copy->table->truncate(file, 0), 0);
    copy->table->close(file);
    cr_assert_eq(copy->table->space(copy, "", &space[1]), 0);
    cr_assert_eq(space[1].available, 2 * MIB);
    disk->table->destroy(disk);
    copy->table->destroy(copy);
}

/* ---- a model --------------------------------------------------------------------------------- */

enum { MODELS = 3, STEPS = 3000, SIZE_MAX_OF_MODEL = 5 * MIB / 2 };

/* A disk with one file, and what it must contain. */
struct model {
    struct disk *disk;
    struct disk_file *file;
    uint8_t *now, *synced;
    size_t size, synced_size;
};

static void model_open(struct model *model, struct disk *disk)
{
    *model = (struct model){ .disk = disk,
        .file = open_file(disk, "f"),
        .now = mem_zalloc(SIZE_MAX_OF_MODEL, 1),
        .synced = mem_zalloc(SIZE_MAX_OF_MODEL, 1) };
}

static void model_close(struct model *model)
{
    model->disk->table->close(model->file);
    model->disk->table->destroy(model->disk);
    mem_free(model->now);
    mem_free(model->synced);
}

static void model_verify(const struct model *model)
{
    uint8_t *got = mem_alloc(SIZE_MAX_OF_MODEL);
    size_t len = 0;
    uint64_t size = 0;
    cr_assert_eq(model->disk->table->size(model->file, &size), 0);
    cr_assert_eq(size, model->size);
    cr_assert_eq(model->disk->table->read(model->file, 0, got, SIZE_MAX_OF_MODEL, &len), 0);
    cr_assert_eq(len, model->size);
    cr_assert_eq(memcmp(got, model->now, len), 0);
    mem_free(got);
}

static void model_write(struct model *model, struct random *random)
{
    uint8_t data[40000] = { 0 };
    size_t len = 1 + random_below(random, sizeof(data));
    size_t at = random_below(random, SIZE_MAX_OF_MODEL - sizeof(data));
    uint64_t kind = random_below(random, 4);
    if (kind == 0 && at + len <= model->size)
        memcpy(data, model->now + at, len); /* changes nothing */
    else if (kind > 1)
        memset(data, (int)random_below(random, 256), len);
    struct iovec iov = { data, len };
    cr_assert_eq(model->disk->table->writev(model->file, at, &iov, 1), 0);
    memcpy(model->now + at, data, len);
    if (at + len > model->size)
        model->size = at + len;
}

static void model_truncate(struct model *model, struct random *random)
{
    size_t size = random_below(random, SIZE_MAX_OF_MODEL);
    if (random_below(random, 2))
        size = size / 16384 * 16384;
    cr_assert_eq(model->disk->table->truncate(model->file, size), 0);
    if (size < model->size)
        memset(model->now + size, 0, model->size - size);
    model->size = size;
}

static void model_sync(struct model *model)
{
    cr_assert_eq(model->disk->table->sync(model->file), 0);
    memcpy(model->synced, model->now, SIZE_MAX_OF_MODEL);
    model->synced_size = model->size;
}

/* Replace a model by a copy of another one. */
static void model_copy(struct model *from, struct model *to, bool power_cut)
{
    struct disk *copy = copy_disk(from->disk, power_cut);
    model_close(to);
    model_open(to, copy);
    memcpy(to->now, power_cut ? from->synced : from->now, SIZE_MAX_OF_MODEL);
    memcpy(to->synced, to->now, SIZE_MAX_OF_MODEL);
    to->size = to->synced_size = power_cut ? from->synced_size : from->size;
    model_verify(to);
}

TEST(disk_memory, copies_of_copies_hold_what_was_written_to_each)
{
    struct random random = random_seeded(11);
    struct model models[MODELS];
    for (size_t i = 0; i < MODELS; i++)
        model_open(&models[i], new_disk(LIMIT));
    for (int step = 0; step < STEPS; step++) {
        size_t i = random_below(&random, MODELS);
        uint64_t action = random_below(&random, 100);
        if (action < 80)
            model_write(&models[i], &random);
        else if (action < 87)
            model_truncate(&models[i], &random);
        else if (action < 94)
            model_sync(&models[i]);
        else
            model_copy(&models[i], &models[(i + 1) % MODELS], action < 97);
        if (step % 100 == 0)
            model_verify(&models[i]);
    }
    for (size_t i = 0; i < MODELS; i++) {
        model_verify(&models[i]);
        model_close(&models[i]);
    }
}

/* ---- durable writes -------------------------------------------------------------------------- */

static void op_done(struct disk_op *op, int status)
{
    cr_assert_eq(status, 0);
}

static void write_durable(struct disk *disk, struct disk_file *file, uint64_t at, const char *text)
{
    struct disk_op op = { .kind = DISK_OP_WRITE_DURABLE,
        .file = file,
        .position = at,
        .data = text,
        .len = strlen(text),
        .done = op_done };
    disk->table->submit(disk, &op);
    disk->table->flush(disk);
    disk->table->poll(disk);
    cr_assert(disk->table->is_idle(disk));
}

TEST(disk_memory, a_power_cut_leaves_durable_writes_and_not_the_others)
{
    struct disk *disk = new_disk(LIMIT);
    write_text(disk, "f", 0, "synced");
    struct disk_file *file = open_file(disk, "f");
    cr_assert_eq(disk->table->sync(file), 0);
    write_text(disk, "f", 0, "later!");
    write_durable(disk, file, 2 * MIB, "durable");
    struct disk *cut = copy_disk(disk, true);
    expect_text(cut, "f", 0, "synced");
    expect_text(cut, "f", 2 * MIB, "durable");
    expect_text(disk, "f", 0, "later!");
    cr_assert_eq(disk->table->truncate(file, 3), 0);
    write_durable(disk, file, 3, "x");
    cut->table->destroy(cut);
    cut = copy_disk(disk, true);
    expect_text(cut, "f", 0, "latx");
    cut->table->destroy(cut);
    disk->table->close(file);
    disk->table->destroy(disk);
}
