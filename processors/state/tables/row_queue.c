/* A queue with one valid item for each row. See row_queue.h. */
#include "processors/state/tables/row_queue.h"

#include <stdbool.h>
#include <stdlib.h>

#include "protocol/base/mem.h"

enum {
    OUTDATED_MIN = 64,
    INDEX_BITS = 32,
    SAMPLES = 32,
    SAMPLES_NEAR = 4, /* the heap gets about SAMPLES_NEAR / SAMPLES of the items */
    SHARE_MIN = 64,   /* but at least 1/64 of them */
};

void row_queue_done(struct row_queue *queue)
{
    due_queue_done(&queue->near);
    mem_free(queue->later);
    mem_free(queue->rows);
    *queue = (struct row_queue){ 0 };
}

size_t row_queue_bytes(const struct row_queue *queue)
{
    return queue->near.capacity * sizeof(struct due_item) +
           queue->later_capacity * sizeof(struct later_item) +
           queue->row_capacity * sizeof(struct queued_row);
}

static bool is_valid(const struct row_queue *queue, struct kv_handle row, int64_t at)
{
    const struct queued_row *queued = &queue->rows[row.index];
    return queued->generation == row.generation && queued->at == at;
}

/* Return the entry of a row in queue->rows. */
static struct queued_row *queued_row(struct row_queue *queue, struct kv_handle row)
{
    mem_grow(queue->rows, &queue->row_capacity, (size_t)row.index + 1);
    while (queue->row_count <= row.index)
        queue->rows[queue->row_count++] = (struct queued_row){ ROW_QUEUE_NEVER, 0 };
    struct queued_row *queued = &queue->rows[row.index];
    if (queued->generation != row.generation) { /* left over from a deleted row */
        queue->valid -= queued->at != ROW_QUEUE_NEVER;
        *queued = (struct queued_row){ ROW_QUEUE_NEVER, row.generation };
    }
    return queued;
}

static void push(struct row_queue *queue, struct kv_handle row, int64_t at)
{
    if (at <= queue->near_until) {
        due_queue_push(&queue->near, &(struct due_item){ .at = at, .row = row });
        return;
    }
    mem_grow(queue->later, &queue->later_capacity, queue->later_count + 1);
    queue->later[queue->later_count++] = (struct later_item){ at, row };
}

/* ---- the heap -------------------------------------------------------------------------------- */

static int compare_times(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

/* Return the greatest time in queue->later. */
static int64_t latest(const struct row_queue *queue)
{
    int64_t time = INT64_MIN;
    for (size_t i = 0; i < queue->later_count; i++)
        time = queue->later[i].at > time ? queue->later[i].at : time;
    return time;
}

/* Move the later items up to the time `until` to the heap. */
static void move_near(struct row_queue *queue, int64_t until)
{
    size_t kept = 0;
    queue->near_until = until;
    for (size_t i = 0; i < queue->later_count; i++) {
        struct later_item item = queue->later[i];
        if (item.at <= until)
            due_queue_push(&queue->near, &(struct due_item){ .at = item.at, .row = item.row });
        else
            queue->later[kept++] = item;
    }
    queue->later_count = kept;
}

/* Refill the empty heap with the earliest items of `later`. The cutoff time is estimated from
 * samples, and raised if it yields too few items to justify a pass over all of them. */
static void refill(struct row_queue *queue)
{
    int64_t samples[SAMPLES];
    size_t count = queue->later_count, taken = count < SAMPLES ? count : SAMPLES;
    for (size_t i = 0; i < taken; i++)
        samples[i] = queue->later[i * count / taken].at;
    qsort(samples, taken, sizeof(*samples), compare_times);
    for (size_t i = SAMPLES_NEAR; queue->near.count <= count / SHARE_MIN; i *= 2)
        move_near(queue, i < taken ? samples[i] : latest(queue));
}

/* ---- items ----------------------------------------------------------------------------------- */

/* Return whether an item is valid. If so, mark its row as having none, so that a duplicate of the
 * item is skipped. The caller sets the time again. */
static bool take_valid(struct row_queue *queue, struct kv_handle row, int64_t at)
{
    if (!is_valid(queue, row, at))
        return false;
    queue->rows[row.index].at = ROW_QUEUE_NEVER;
    return true;
}

static void remove_outdated(struct row_queue *queue)
{
    struct due_queue old = queue->near;
    size_t near_count = 0, later_count = 0;
    for (size_t i = 0; i < old.count; i++) {
        if (take_valid(queue, old.items[i].row, old.items[i].at))
            old.items[near_count++] = old.items[i];
    }
    for (size_t i = 0; i < queue->later_count; i++) {
        if (take_valid(queue, queue->later[i].row, queue->later[i].at))
            queue->later[later_count++] = queue->later[i];
    }
    queue->near = (struct due_queue){ 0 };
    queue->later_count = later_count;
    for (size_t i = 0; i < near_count; i++) {
        queue->rows[old.items[i].row.index].at = old.items[i].at;
        due_queue_push(&queue->near, &old.items[i]);
    }
    for (size_t i = 0; i < later_count; i++)
        queue->rows[queue->later[i].row.index].at = queue->later[i].at;
    due_queue_done(&old);
}

void row_queue_add(struct row_queue *queue, struct kv_handle row, int64_t at)
{
    struct queued_row *queued = queued_row(queue, row);
    if (queued->at <= at)
        return;
    queue->valid += queued->at == ROW_QUEUE_NEVER;
    queued->at = at;
    push(queue, row, at);
    if (queue->near.count + queue->later_count > 2 * queue->valid + OUTDATED_MIN)
        remove_outdated(queue);
}

const struct due_item *row_queue_first(struct row_queue *queue)
{
    for (;;) {
        const struct due_item *first = due_queue_first(&queue->near);
        if (!first && !queue->later_count)
            return NULL;
        if (!first)
            refill(queue);
        else if (is_valid(queue, first->row, first->at))
            return first;
        else
            due_queue_drop(&queue->near);
    }
}

void row_queue_drop(struct row_queue *queue)
{
    queue->rows[queue->near.items[0].row.index].at = ROW_QUEUE_NEVER;
    queue->valid--;
    due_queue_drop(&queue->near);
}

static void undo_add(struct undo_entry *undo)
{
    uint64_t row = (uint64_t)undo->b.number;
    struct kv_handle handle = { (uint32_t)row, (uint32_t)(row >> INDEX_BITS) };
    row_queue_add(undo->object, handle, undo->a.number);
}

static const struct undo_kind add_kind = { undo_add, NULL };

void row_queue_add_on_undo(
    struct row_queue *queue, struct kv_handle row, int64_t at, struct undo_log *undo_log)
{
    uint64_t packed = row.index | (uint64_t)row.generation << INDEX_BITS;
    undo_log_add(undo_log, &add_kind, queue, (union undo_value){ .number = at },
        (union undo_value){ .number = (int64_t)packed });
}
