/*
 * due_queue.h - finds the rows of a key-value table that are due next, such as timers and sessions.
 *
 * The queue is not updated when rows change. Instead, the queue's owner checks the row when its
 * item reaches the front. If the row is gone, the owner drops the item. If the row is now due
 * later, the owner replaces the item with one for the new time. So a row whose time moves forward
 * needs no change in the queue. The owner only has to keep this invariant: each row has an item
 * whose time is not after the row's own time.
 */
#ifndef PROCESSORS_STATE_TABLES_DUE_QUEUE_H
#define PROCESSORS_STATE_TABLES_DUE_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#include "processors/state/tables/kv_table.h"
#include "processors/state/undo_log.h"

struct due_item {
    int64_t at;
    uint64_t order; /* breaks ties: a hash of the row's key */
    struct kv_handle row;
};

/* Each item of the heap has up to four children, which are neighbours in memory. So a large heap
 * needs fewer cache lines than with two. */
enum { DUE_QUEUE_CHILDREN = 4 };

/* A heap. A zeroed queue is valid and empty. */
struct due_queue {
    struct due_item *items; /* the first one has the lowest (at, order) */
    size_t count, capacity;
};

void due_queue_done(struct due_queue *queue);
/* Add an item. An undo does not remove the item, which is then outdated like any other whose row is
 * gone or due later. */
void due_queue_push(struct due_queue *queue, const struct due_item *item);
/* Return the first item, or NULL if the queue is empty. */
static inline const struct due_item *due_queue_first(const struct due_queue *queue)
{
    return queue->count ? &queue->items[0] : NULL;
}
/* Remove the first item because it is outdated. */
void due_queue_drop(struct due_queue *queue);
/* Remove the first item because its row is handled now. An undo puts it back. */
void due_queue_take(struct due_queue *queue, struct undo_log *undo_log);

#endif
