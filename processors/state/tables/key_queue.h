/*
 * key_queue.h - finds the windows that close next in a store whose windows belong to one key each:
 * sessions.h and slides.h. The windows come in the order of their closing time, start and key.
 *
 * A key has one item in the queue `closing`, however many windows it has. The item stays where it
 * is when the first window of the key closes later than before. It moves to the right time only
 * when it becomes the first one. So a session that grows costs no work here. Keys whose windows
 * close at the same time are taken from the queue together, and sorted in the array `due`.
 */
#ifndef PROCESSORS_STATE_TABLES_KEY_QUEUE_H
#define PROCESSORS_STATE_TABLES_KEY_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/store.h"
#include "processors/state/tables/row_queue.h"

/* The window of a key that closes first. */
struct key_window {
    int64_t closes, start;
    struct bytes key; /* valid as long as the key has windows */
    struct kv_handle handle;
};

struct key_queue {
    struct state_store *store;
    /* Find the first window of a key. Returns false if the key has no windows. */
    bool (*find)(struct state_store *store, struct kv_handle handle, struct key_window *ret);
    /* Prefetch what `find` will read for a key. Called twice: early, and with `soon` set just
     * before `find`. May be NULL. */
    void (*prefetch)(const struct state_store *store, struct kv_handle handle, bool soon);
    /* Each key has an item here, or is in `due`. The time of the item is not after the closing time
     * of the key's first window. */
    struct row_queue closing;
    struct key_window *due; /* those before due_next are closed */
    size_t due_next, due_count, due_capacity;
};

void key_queue_done(struct key_queue *queue);
size_t key_queue_bytes(const struct key_queue *queue);
/* Add a key, or note that its first window closes earlier than before. */
void key_queue_add(struct key_queue *queue, struct kv_handle handle);
/* Return when the next window closes; INT64_MAX if there is none. If that is after `until`, the
 * result is only a lower bound, which is also after `until`. */
int64_t key_queue_next(struct key_queue *queue, int64_t until);
/* Find the window that closes next. Returns false if the watermark has not reached its closing
 * time. */
bool key_queue_due(struct key_queue *queue, int64_t watermark, struct key_window *ret);
/* Note that the first window of a key is closed. */
void key_queue_close(struct key_queue *queue, struct kv_handle handle, int64_t closes);

#endif
