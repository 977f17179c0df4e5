/*
 * Implements disk.h with io_uring: the kernel executes asynchronous operations, so this needs no
 * thread.
 *
 *   submit   operation → waiting
 *   flush    waiting → submission queue → kernel, with one system call. Operations that do not
 *            fit stay in `waiting`.
 *   poll     completion → done callback, or → waiting again after a short write or EINTR, or for
 *            the sync that ends a durable write where RWF_DSYNC is not trusted (disk_medium.h)
 *
 * The kernel signals completions through an eventfd.
 *
 * The ring is created with COOP_TASKRUN if the kernel supports it, so that completions do not
 * interrupt the loop thread. DEFER_TASKRUN is not used: with it, the kernel did not always signal
 * completions of its worker threads (which execute all writes to a tmpfs), and the loop waited
 * forever (seen with Linux 6.18).
 *
 * Buffers and files are not registered with the ring, because they would count against
 * RLIMIT_MEMLOCK. The number of operations in the kernel is limited to the size of the completion
 * queue, so that this queue can't overflow.
 */
#include <errno.h>
#include <liburing.h>
#include <limits.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "storage/disk/disk_posix.h"

enum { SUBMISSIONS = 64, COMPLETIONS = 256 };

struct disk_uring {
    struct disk disk;
    struct disk_table table;
    struct io_uring ring;
    int eventfd;
    struct list waiting, finished;
    size_t in_kernel; /* number of operations that the kernel has not completed yet */
    size_t pending;   /* number of operations whose `done` was not called yet */
};

static struct disk_uring *uring_of(struct disk *disk)
{
    return container_of(disk, struct disk_uring, disk);
}

/* Makes the loop thread call poll. */
static void uring_signal_loop(const struct disk_uring *uring)
{
    /* eventfd_write fails only if the counter of the eventfd is full. Then the descriptor is
     * readable anyway, so the loop wakes up. */
    while (eventfd_write(uring->eventfd, 1) < 0 && errno == EINTR)
        continue;
}

static void uring_submit(struct disk *disk, struct disk_op *op)
{
    struct disk_uring *uring = uring_of(disk);
    CHECK(op->len <= INT_MAX);
    op->status = 0; /* for a write: bytes written so far */
    uring->pending++;
    list_append(&uring->waiting, &op->link);
}

/* Returns true if the next step of the operation is an fdatasync. */
static bool uring_sync_is_next(const struct disk_op *op)
{
    return op->kind == DISK_OP_SYNC ||
           (op->kind == DISK_OP_WRITE_DURABLE && !op->file->medium.local &&
               (size_t)op->status == op->len);
}

static void uring_prepare(struct io_uring_sqe *sqe, struct disk_op *op)
{
    if (uring_sync_is_next(op)) {
        io_uring_prep_fsync(sqe, op->file->fd, IORING_FSYNC_DATASYNC);
    } else {
        size_t from = (size_t)op->status;
        io_uring_prep_write(sqe, op->file->fd, (const uint8_t *)op->data + from,
            (unsigned)(op->len - from), op->position + from);
        sqe->rw_flags = op->kind == DISK_OP_WRITE_DURABLE && op->file->medium.local ? RWF_DSYNC : 0;
    }
    io_uring_sqe_set_data(sqe, op);
}

static void uring_flush(struct disk *disk)
{
    struct disk_uring *uring = uring_of(disk);
    if (list_empty(&uring->waiting) && io_uring_sq_ready(&uring->ring) == 0)
        return;
    while (!list_empty(&uring->waiting) && uring->in_kernel < COMPLETIONS) {
        struct io_uring_sqe *sqe = io_uring_get_sqe(&uring->ring);
        if (!sqe) {
            if (io_uring_submit(&uring->ring) <= 0)
                break;
            continue;
        }
        uring_prepare(sqe, list_entry(list_pop(&uring->waiting), struct disk_op, link));
        uring->in_kernel++;
    }
    /* After an error (no memory, or a signal) the operations stay in the submission queue. Then
     * signal the loop, so that it calls poll, which flushes them again. */
    (void)io_uring_submit(&uring->ring);
    if (io_uring_sq_ready(&uring->ring) > 0)
        uring_signal_loop(uring);
}

/* Applies the `result` of an io_uring completion to `op`. Returns true if the operation must be
 * submitted again. Otherwise the operation has ended, and *ret_status is its status. */
static bool uring_is_unfinished(struct disk_op *op, int result, int *ret_status)
{
    if (uring_sync_is_next(op)) {
        *ret_status = result;
        return false; /* a failed sync must not be repeated */
    }
    if (result < 0) {
        *ret_status = result;
        return result == -EINTR || result == -EAGAIN || disk_posix_disable_direct(op->file, result);
    }
    op->status += result;
    /* Fail if the kernel wrote nothing: otherwise the write could be repeated forever. */
    *ret_status = result == 0 && op->len > 0 ? -EIO : 0;
    return result > 0 && ((size_t)op->status < op->len || uring_sync_is_next(op));
}

static void uring_poll(struct disk *disk)
{
    struct disk_uring *uring = uring_of(disk);
    eventfd_t ignored;
    (void)eventfd_read(uring->eventfd, &ignored); /* fails with EAGAIN if there was no signal */
    struct io_uring_cqe *cqe;
    while (uring->in_kernel > 0 && io_uring_peek_cqe(&uring->ring, &cqe) == 0) {
        struct disk_op *op = io_uring_cqe_get_data(cqe);
        int result = cqe->res, status = 0;
        io_uring_cqe_seen(&uring->ring, cqe);
        uring->in_kernel--;
        if (uring_is_unfinished(op, result, &status)) {
            list_append(&uring->waiting, &op->link);
        } else {
            op->status = status;
            list_append(&uring->finished, &op->link);
        }
    }
    /* Submit operations that had to wait or are unfinished. Operations that `done` submits below
     * are started by the next flush of the loop. */
    uring_flush(disk);
    struct list finished;
    list_init(&finished);
    list_splice(&finished, &uring->finished);
    for (struct list *node; (node = list_pop(&finished));) {
        struct disk_op *op = list_entry(node, struct disk_op, link);
        uring->pending--;
        op->done(op, op->status);
    }
}

static int uring_poll_descriptor(struct disk *disk)
{
    return uring_of(disk)->eventfd;
}

static bool uring_is_idle(const struct disk *disk)
{
    return container_of_const(disk, struct disk_uring, disk)->pending == 0;
}

/* Waits for all operations, because the kernel uses their memory until they complete. */
static void uring_abandon(struct disk *disk)
{
    struct disk_uring *uring = uring_of(disk);
    while (uring->in_kernel > io_uring_sq_ready(&uring->ring)) {
        struct io_uring_cqe *cqe;
        int status = io_uring_wait_cqe(&uring->ring, &cqe);
        if (status == 0) {
            io_uring_cqe_seen(&uring->ring, cqe);
            uring->in_kernel--;
        } else if (status != -EINTR) {
            break;
        }
    }
    io_uring_queue_exit(&uring->ring);
    (void)close(uring->eventfd);
}

static void uring_destroy(struct disk *disk)
{
    CHECK(uring_of(disk)->pending == 0);
    uring_abandon(disk);
    mem_free(uring_of(disk));
}

static const struct disk_table table = {
    .name = "io_uring",
    DISK_POSIX_CALLS,
    .submit = uring_submit,
    .flush = uring_flush,
    .poll_descriptor = uring_poll_descriptor,
    .poll = uring_poll,
    .is_idle = uring_is_idle,
    .destroy = uring_destroy,
    .abandon = uring_abandon,
};

static const struct {
    const char *name;
    unsigned flags;
} setups[] = {
    { "io_uring (cooperative)", IORING_SETUP_COOP_TASKRUN },
    { "io_uring", 0 },
};

static int uring_set_up(struct disk_uring *uring)
{
    int status = -ENOSYS;
    for (size_t i = 0; i < ARRAY_COUNT(setups); i++) {
        struct io_uring_params params = {
            .flags = setups[i].flags | IORING_SETUP_CQSIZE,
            .cq_entries = COMPLETIONS,
        };
        status = io_uring_queue_init_params(SUBMISSIONS, &uring->ring, &params);
        if (status == -EINVAL)
            continue; /* the kernel is too old for the flag */
        uring->table.name = setups[i].name;
        break;
    }
    return status == -EINVAL ? -ENOSYS : status;
}

/* Returns 0, or -ENOSYS if the kernel does not support an operation that this file uses. */
static int uring_check_operations(struct disk_uring *uring)
{
    struct io_uring_probe *probe = io_uring_get_probe_ring(&uring->ring);
    if (!probe)
        return -ENOSYS;
    bool has = io_uring_opcode_supported(probe, IORING_OP_WRITE) &&
               io_uring_opcode_supported(probe, IORING_OP_FSYNC);
    io_uring_free_probe(probe);
    return has ? 0 : -ENOSYS;
}

int disk_uring_create(struct disk **ret_disk)
{
    struct disk_uring *uring = mem_zalloc(1, sizeof(*uring));
    uring->table = table;
    uring->disk.table = &uring->table;
    list_init(&uring->waiting);
    list_init(&uring->finished);
    int status = uring_set_up(uring);
    if (status < 0)
        goto no_ring;
    status = uring_check_operations(uring);
    uring->eventfd = status < 0 ? -1 : eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (status == 0 && uring->eventfd < 0)
        status = -errno;
    if (status == 0)
        status = io_uring_register_eventfd(&uring->ring, uring->eventfd);
    if (status == 0) {
        *ret_disk = &uring->disk;
        return 0;
    }
    if (uring->eventfd >= 0)
        (void)close(uring->eventfd);
    io_uring_queue_exit(&uring->ring);
no_ring:
    mem_free(uring);
    return status;
}
