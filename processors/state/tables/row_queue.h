/*
 * row_queue.h - a queue in which each row of a key-value table has at most one valid item.
 *
 * Only the items up to the time `near_until` are in a heap. All later ones are in an array without
 * an order. An empty heap is refilled with the earliest of them. So most changes touch only a small
 * heap, which stays in the cache.
 *
 * Rows may get earlier and later times, and changes may be undone. This leaves outdated items in
 * the queue. They are skipped when they become the first ones. When most items are outdated, all of
 * them are removed, so the size of the queue is limited by the number of rows.
 */
#ifndef PROCESSORS_STATE_TABLES_ROW_QUEUE_H
#define PROCESSORS_STATE_TABLES_ROW_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#include "processors/state/tables/due_queue.h"

/* The valid item of the row whose handle has this index. */
struct queued_row {
    int64_t at; /* ROW_QUEUE_NEVER: there is none */
    uint32_t generation;
};

#define ROW_QUEUE_NEVER INT64_MAX

/* An item after `near_until`. */
struct later_item {
    int64_t at;
    struct kv_handle row;
};

/* A zeroed queue is valid and empty. */
struct row_queue {
    struct due_queue near;
    int64_t near_until;
    struct later_item *later;
    size_t later_count, later_capacity;
    struct queued_row *rows; /* indexed by kv_handle.index */
    size_t row_count, row_capacity;
    size_t valid; /* number of valid items */
};

void row_queue_done(struct row_queue *queue);
/* Return the memory in use. */
size_t row_queue_bytes(const struct row_queue *queue);
/* Make sure that the row has an item whose time is not after `at`. */
void row_queue_add(struct row_queue *queue, struct kv_handle row, int64_t at);
/* Return the valid item with the lowest time, or NULL. The result is valid until the queue
 * changes. */
const struct due_item *row_queue_first(struct row_queue *queue);
/* Remove the item that row_queue_first returns. */
void row_queue_drop(struct row_queue *queue);
/* Arrange for an undo to call row_queue_add with these arguments. */
void row_queue_add_on_undo(
    struct row_queue *queue, struct kv_handle row, int64_t at, struct undo_log *undo_log);

#endif
