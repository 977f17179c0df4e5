/*
 * Implements disk.h with one thread for asynchronous operations; works on every kernel. The thread
 * executes the operations one after the other with blocking calls. That is enough for the
 * write-ahead log, which has one write in flight.
 *
 *   submit   loop thread: operation → submitted   (no lock, no system call)
 *   flush    loop thread: submitted → queue; wakes the thread. The first flush starts it.
 *            the thread: queue → execute → finished; signals the loop through an eventfd
 *   poll     loop thread: finished → done callback
 *
 * The mutex protects queue, finished and ending. While the thread executes an operation, the
 * operation is in none of the lists, and only the thread may access it.
 */
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/thread.h"
#include "storage/disk/disk_posix.h"

struct disk_plain {
    struct disk disk;
    struct list submitted;
    size_t pending; /* number of operations whose `done` was not called yet */
    int eventfd;
    bool started;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t queue_filled;
    struct list queue, finished;
    bool ending;
};

static struct disk_plain *plain_of(struct disk *disk)
{
    return container_of(disk, struct disk_plain, disk);
}

static void plain_signal_loop(const struct disk_plain *plain)
{
    /* eventfd_write fails only if the counter of the eventfd is full. Then the descriptor is
     * readable anyway, so the loop wakes up. */
    while (eventfd_write(plain->eventfd, 1) < 0 && errno == EINTR)
        continue;
}

static void *plain_thread(void *context)
{
    struct disk_plain *plain = context;
    CHECK(pthread_mutex_lock(&plain->mutex) == 0);
    for (;;) {
        struct list *node = list_pop(&plain->queue);
        if (node) {
            struct disk_op *op = list_entry(node, struct disk_op, link);
            CHECK(pthread_mutex_unlock(&plain->mutex) == 0);
            op->status = disk_posix_run(op);
            CHECK(pthread_mutex_lock(&plain->mutex) == 0);
            list_append(&plain->finished, &op->link);
            plain_signal_loop(plain);
        } else if (plain->ending) {
            break;
        } else {
            CHECK(pthread_cond_wait(&plain->queue_filled, &plain->mutex) == 0);
        }
    }
    CHECK(pthread_mutex_unlock(&plain->mutex) == 0);
    return NULL;
}

static int plain_start_thread(struct disk_plain *plain)
{
    int status = -thread_start(&plain->thread, plain_thread, plain);
    plain->started = status == 0;
    return status;
}

static void plain_submit(struct disk *disk, struct disk_op *op)
{
    struct disk_plain *plain = plain_of(disk);
    plain->pending++;
    list_append(&plain->submitted, &op->link);
}

static void plain_flush(struct disk *disk)
{
    struct disk_plain *plain = plain_of(disk);
    if (list_empty(&plain->submitted))
        return;
    int status = plain->started ? 0 : plain_start_thread(plain);
    CHECK(pthread_mutex_lock(&plain->mutex) == 0);
    if (status < 0) {
        list_foreach (node, &plain->submitted)
            list_entry(node, struct disk_op, link)->status = status;
        list_splice(&plain->finished, &plain->submitted);
        plain_signal_loop(plain);
    } else {
        list_splice(&plain->queue, &plain->submitted);
        CHECK(pthread_cond_signal(&plain->queue_filled) == 0);
    }
    CHECK(pthread_mutex_unlock(&plain->mutex) == 0);
}

static int plain_poll_descriptor(struct disk *disk)
{
    return plain_of(disk)->eventfd;
}

static void plain_poll(struct disk *disk)
{
    struct disk_plain *plain = plain_of(disk);
    eventfd_t ignored;
    (void)eventfd_read(plain->eventfd, &ignored); /* fails with EAGAIN if there was no signal */
    struct list finished;
    list_init(&finished);
    CHECK(pthread_mutex_lock(&plain->mutex) == 0);
    list_splice(&finished, &plain->finished);
    CHECK(pthread_mutex_unlock(&plain->mutex) == 0);
    for (struct list *node; (node = list_pop(&finished));) {
        struct disk_op *op = list_entry(node, struct disk_op, link);
        plain->pending--;
        op->done(op, op->status);
    }
}

static bool plain_is_idle(const struct disk *disk)
{
    return container_of_const(disk, struct disk_plain, disk)->pending == 0;
}

static void plain_abandon(struct disk *disk)
{
    struct disk_plain *plain = plain_of(disk);
    if (plain->started) {
        CHECK(pthread_mutex_lock(&plain->mutex) == 0);
        plain->ending = true;
        CHECK(pthread_cond_signal(&plain->queue_filled) == 0);
        CHECK(pthread_mutex_unlock(&plain->mutex) == 0);
        CHECK(pthread_join(plain->thread, NULL) == 0);
    }
    (void)pthread_cond_destroy(&plain->queue_filled);
    (void)pthread_mutex_destroy(&plain->mutex);
    (void)close(plain->eventfd);
}

static void plain_destroy(struct disk *disk)
{
    CHECK(plain_of(disk)->pending == 0);
    plain_abandon(disk);
    mem_free(plain_of(disk));
}

static const struct disk_table table = {
    .name = "plain",
    DISK_POSIX_CALLS,
    .submit = plain_submit,
    .flush = plain_flush,
    .poll_descriptor = plain_poll_descriptor,
    .poll = plain_poll,
    .is_idle = plain_is_idle,
    .destroy = plain_destroy,
    .abandon = plain_abandon,
};

int disk_plain_create(struct disk **ret_disk)
{
    struct disk_plain *plain = mem_zalloc(1, sizeof(*plain));
    plain->disk.table = &table;
    plain->eventfd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (plain->eventfd < 0) {
        int status = -errno;
        mem_free(plain);
        return status;
    }
    list_init(&plain->submitted);
    list_init(&plain->queue);
    list_init(&plain->finished);
    CHECK(pthread_mutex_init(&plain->mutex, NULL) == 0);
    CHECK(pthread_cond_init(&plain->queue_filled, NULL) == 0);
    *ret_disk = &plain->disk;
    return 0;
}
