/* The queue of rows that are due. See due_queue.h. */
#include "processors/state/tables/due_queue.h"

#include <stdbool.h>

#include "protocol/base/mem.h"

__extension__ typedef unsigned __int128 item_rank;

/* Return the sort key of an item as one integer, so that comparisons need no branches, which the
 * CPU could not predict. */
static item_rank rank_of(const struct due_item *item)
{
    uint64_t at = (uint64_t)item->at ^ UINT64_C(1) << 63; /* negative times come first */
    return (item_rank)at << 64 | item->order;
}

void due_queue_done(struct due_queue *queue)
{
    mem_free(queue->items);
    *queue = (struct due_queue){ 0 };
}

void due_queue_push(struct due_queue *queue, const struct due_item *item)
{
    mem_grow(queue->items, &queue->capacity, queue->count + 1);
    item_rank rank = rank_of(item);
    size_t at = queue->count++;
    for (size_t parent; at > 0; at = parent) {
        parent = (at - 1) / DUE_QUEUE_CHILDREN;
        if (rank >= rank_of(&queue->items[parent]))
            break;
        queue->items[at] = queue->items[parent];
    }
    queue->items[at] = *item;
}

void due_queue_drop(struct due_queue *queue)
{
    struct due_item moved = queue->items[--queue->count];
    item_rank rank = rank_of(&moved);
    size_t at = 0;
    for (;;) {
        size_t next = at, child = DUE_QUEUE_CHILDREN * at + 1, end = child + DUE_QUEUE_CHILDREN;
        end = end < queue->count ? end : queue->count;
        item_rank lowest = rank;
        for (; child < end; child++) {
            item_rank other = rank_of(&queue->items[child]);
            next = other < lowest ? child : next;
            lowest = other < lowest ? other : lowest;
        }
        if (next == at)
            break;
        queue->items[at] = queue->items[next];
        at = next;
    }
    queue->items[at] = moved;
}

static void undo_take(struct undo_entry *undo)
{
    due_queue_push(undo->object, undo->a.pointer);
    mem_free(undo->a.pointer);
}

static void discard_take(struct undo_entry *undo)
{
    mem_free(undo->a.pointer);
}

static const struct undo_kind take_kind = { undo_take, discard_take };

void due_queue_take(struct due_queue *queue, struct undo_log *undo_log)
{
    struct due_item *copy = mem_alloc(sizeof(*copy));
    *copy = queue->items[0];
    due_queue_drop(queue);
    undo_log_add(undo_log, &take_kind, queue, (union undo_value){ .pointer = copy },
        (union undo_value){ 0 });
}
