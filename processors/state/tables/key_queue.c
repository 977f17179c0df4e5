/* Finds the windows of single keys that close next. See key_queue.h. */
#include "processors/state/tables/key_queue.h"

#include <stdlib.h>

#include "protocol/base/mem.h"

void key_queue_done(struct key_queue *queue)
{
    row_queue_done(&queue->closing);
    mem_free(queue->due);
    *queue = (struct key_queue){ 0 };
}

size_t key_queue_bytes(const struct key_queue *queue)
{
    return row_queue_bytes(&queue->closing) + queue->due_capacity * sizeof(struct key_window);
}

void key_queue_add(struct key_queue *queue, struct kv_handle handle)
{
    struct key_window window;
    if (queue->find(queue->store, handle, &window))
        row_queue_add(&queue->closing, handle, window.closes);
}

/* Load what the next calls of `find` will need into the cache. */
static void prefetch_next(const struct key_queue *queue)
{
    const struct due_queue *items = &queue->closing.near;
    if (!queue->prefetch || !items->count)
        return;
    queue->prefetch(queue->store, items->items[0].row, true);
    for (size_t i = 1; i <= DUE_QUEUE_CHILDREN && i < items->count; i++) {
        __builtin_prefetch(&queue->closing.rows[items->items[i].row.index]);
        queue->prefetch(queue->store, items->items[i].row, false);
    }
}

/* Find the first window of the first key in `closing`. ret->closes is exact if it is at most
 * `until`. Otherwise it is a lower bound. Returns false if the queue is empty. */
static bool find_first(struct key_queue *queue, int64_t until, struct key_window *ret)
{
    const struct due_item *first;
    while ((first = row_queue_first(&queue->closing))) {
        struct due_item item = *first;
        *ret = (struct key_window){ .closes = item.at };
        if (item.at > until || (queue->find(queue->store, item.row, ret) && ret->closes == item.at))
            return true;
        row_queue_drop(&queue->closing);
        /* If this write batch has changed the key, an undo can restore the earlier time. */
        if (queue->store->dirty_bytes)
            row_queue_add_on_undo(&queue->closing, item.row, item.at, queue->store->undo_log);
        key_queue_add(queue, item.row);
        prefetch_next(queue);
    }
    return false;
}

int64_t key_queue_next(struct key_queue *queue, int64_t until)
{
    struct key_window first;
    int64_t next = find_first(queue, until, &first) ? first.closes : INT64_MAX;
    bool due = queue->due_next < queue->due_count && queue->due->closes < next;
    return due ? queue->due->closes : next;
}

/* ---- windows that are due -------------------------------------------------------------------- */

/* Put the rest of `due` back into the queue. */
static void return_due(struct key_queue *queue)
{
    for (; queue->due_next < queue->due_count; queue->due_next++) {
        const struct key_window *window = &queue->due[queue->due_next];
        row_queue_add(&queue->closing, window->handle, window->closes);
    }
}

static void undo_take(struct undo_entry *undo)
{
    return_due(undo->object);
}

static const struct undo_kind take_kind = { undo_take, NULL };

static int compare(const void *left, const void *right)
{
    const struct key_window *a = left, *b = right;
    return a->start != b->start ? (a->start > b->start) - (a->start < b->start)
                                : bytes_compare(a->key, b->key);
}

/* Fill `due` with the windows that close next. Returns false if the watermark has not reached their
 * closing time. */
static bool take_due(struct key_queue *queue, int64_t watermark)
{
    struct key_window first;
    if (!find_first(queue, watermark, &first) || first.closes > watermark)
        return false;
    int64_t closes = first.closes;
    queue->due_next = queue->due_count = 0;
    do {
        mem_grow(queue->due, &queue->due_capacity, queue->due_count + 1);
        queue->due[queue->due_count++] = first;
        row_queue_drop(&queue->closing);
    } while (find_first(queue, watermark, &first) && first.closes == closes);
    qsort(queue->due, queue->due_count, sizeof(*queue->due), compare);
    undo_log_add(queue->store->undo_log, &take_kind, queue, (union undo_value){ 0 },
        (union undo_value){ 0 });
    return true;
}

bool key_queue_due(struct key_queue *queue, int64_t watermark, struct key_window *ret)
{
    const struct due_item *queued = row_queue_first(&queue->closing);
    if (queue->due_next < queue->due_count && queued && queued->at <= queue->due->closes)
        return_due(queue); /* an undo has put keys back */
    for (; queue->due_next < queue->due_count || take_due(queue, watermark); queue->due_next++) {
        const struct key_window *next = &queue->due[queue->due_next];
        if (queue->find(queue->store, next->handle, ret) && ret->closes == next->closes)
            return true;
        key_queue_add(queue, next->handle); /* an undo has changed the key */
    }
    return false;
}

void key_queue_close(struct key_queue *queue, struct kv_handle handle, int64_t closes)
{
    if (queue->due_next < queue->due_count &&
        queue->due[queue->due_next].handle.index == handle.index)
        queue->due_next++;
    row_queue_add_on_undo(&queue->closing, handle, closes, queue->store->undo_log);
    key_queue_add(queue, handle);
}
