/*
 * See completion.h. completion_advance runs these steps in this order, so that each step sees the
 * results of the earlier ones:
 *
 *   1. raise the high watermark of every log whose next batches are as durable as required
 *   2. find logs whose new start offset or deletion is durable now
 *   3. call the waiters of all these logs, each at most once
 *   4. complete write batches, then call the waiters for an lsn
 *   5. continue write-back, checkpoint and removals
 *
 * completion_advance visits only logs and write batches that change. Two heaps order the logs by
 * the position that their next batch waits for. Two lists contain the write batches in the order of
 * their lsn, which is also the order in which they complete.
 */
#include "storage/write/completion.h"

#include "storage/storage_internal.h"
#include "storage/wal/durability_rules.h"

void completion_init(struct storage *storage)
{
    list_init(&storage->writes_until_written);
    list_init(&storage->writes_until_durable);
    list_init(&storage->waiters);
    list_init(&storage->wakes);
    list_init(&storage->changed_logs);
}

static void completion_detach_list(struct list *head)
{
    while (list_pop(head))
        continue;
}

void completion_done(struct storage *storage)
{
    timer_cancel(storage->platform->timers, &storage->ready_timer);
    completion_detach_list(&storage->writes_until_written);
    completion_detach_list(&storage->writes_until_durable);
    completion_detach_list(&storage->waiters);
}

/* ---- logs ------------------------------------------------------------------------------------ */

void completion_add_log(struct log *log)
{
    struct log_body *body = log->body;
    struct storage *storage = body->storage;
    const struct ring_entry *entry = log_entry(log, body->visible);
    body->visible_heap =
        entry->durable ? &storage->logs_until_durable : &storage->logs_until_written;
    heap_insert(body->visible_heap, &body->visible_node, (int64_t)entry->end_lsn);
}

void completion_remove_log(struct log *log)
{
    struct log_body *body = log->body;
    if (body->visible_heap)
        heap_remove(body->visible_heap, &body->visible_node);
    body->visible_heap = NULL;
    list_remove(&body->wake_link);
    list_remove(&body->changed_link);
}

void completion_wake_log(struct log *log)
{
    struct log_body *body = log->body;
    if (list_empty(&body->wake_link))
        list_append(&body->storage->wakes, &body->wake_link);
}

void completion_wake_when_durable(struct log *log, uint64_t lsn)
{
    struct log_body *body = log->body;
    list_remove(&body->changed_link);
    body->changed_lsn = lsn;
    list_append(&body->storage->changed_logs, &body->changed_link);
}

static bool completion_entry_is_visible(
    const struct ring_entry *entry, uint64_t written, uint64_t durable)
{
    return entry->end_lsn <=
           (entry->durable && DURABILITY_RULE(VISIBLE_DURABLE) ? durable : written);
}

static void completion_advance_log(struct log *log, uint64_t written, uint64_t durable)
{
    struct log_body *body = log->body;
    int64_t visible_offset = log->high_watermark;
    while (body->visible < body->count) {
        const struct ring_entry *entry = log_entry(log, body->visible);
        if (!completion_entry_is_visible(entry, written, durable))
            break;
        visible_offset = entry->base_offset + entry->last_offset_delta + 1;
        body->visible++;
    }
    if (body->visible < body->count)
        completion_add_log(log);
    log_set_high_watermark(log, visible_offset);
    log_trim_entries(log);
}

static void completion_advance_logs(
    struct heap *heap, uint64_t reached, uint64_t written, uint64_t durable)
{
    for (struct heap_node *node; (node = heap_first(heap)) && (uint64_t)node->key <= reached;) {
        struct log_body *body = container_of(node, struct log_body, visible_node);
        heap_remove(heap, node);
        body->visible_heap = NULL;
        completion_advance_log(body->log, written, durable);
    }
}

static void completion_wake_changed_logs(struct storage *storage, uint64_t durable)
{
    for (struct list *node; (node = list_first(&storage->changed_logs));) {
        struct log_body *body = list_entry(node, struct log_body, changed_link);
        if (body->changed_lsn > durable)
            break;
        list_remove(node);
        completion_wake_log(body->log);
    }
}

void log_wake(struct log *log)
{
    struct list now;
    list_init(&now);
    list_splice(&now, &log->waiters);
    for (struct list *node; (node = list_pop(&now));) {
        struct log_waiter *waiter = list_entry(node, struct log_waiter, link);
        list_append(&log->waiters, node);
        waiter->wake(waiter, log);
    }
}

void log_wait(struct log *log, struct log_waiter *waiter)
{
    list_append(&log->waiters, &waiter->link);
}

void log_wait_cancel(struct log_waiter *waiter)
{
    list_remove(&waiter->link);
}

/* ---- write batches --------------------------------------------------------------------------- */

void completion_add_write_batch(struct storage *storage, struct write_batch *writes)
{
    list_append(writes->durable ? &storage->writes_until_durable : &storage->writes_until_written,
        &writes->link);
    for (size_t i = 0; i < writes->append_count; i++)
        log_hold(writes->appends[i].log);
}

static void completion_finish_write_batches(struct list *write_batches, uint64_t reached)
{
    for (struct list *node; (node = list_first(write_batches));) {
        struct write_batch *writes = list_entry(node, struct write_batch, link);
        if (writes->end_lsn > reached)
            break;
        list_remove(node);
        /* Release the logs before `done` runs. `done` may still use them, because their topics are
         * freed in storage_end_iteration at the earliest. */
        for (size_t i = 0; i < writes->append_count; i++)
            log_release(writes->appends[i].log);
        writes->done(writes);
    }
}

/* ---- waiters for an lsn ---------------------------------------------------------------------- */

bool storage_is_durable(const struct storage *storage, uint64_t lsn)
{
    return lsn <= wal_durable(storage->wal);
}

uint64_t storage_appended_lsn(const struct storage *storage)
{
    return wal_appended(storage->wal);
}

static void completion_timer_fired(struct timer *timer)
{
    completion_end_iteration(container_of(timer, struct storage, ready_timer));
}

void storage_wait(struct storage *storage, struct storage_waiter *waiter)
{
    struct list *at = &storage->waiters;
    while (at->prev != &storage->waiters &&
           list_entry(at->prev, struct storage_waiter, link)->lsn > waiter->lsn)
        at = at->prev;
    list_insert_before(at, &waiter->link);
    if (!storage_is_durable(storage, waiter->lsn)) {
        wal_want_durable(storage->wal, waiter->lsn);
        return;
    }
    /* Normally storage_end_iteration calls `done` at the end of this loop iteration. If
     * storage_end_iteration has already run in this iteration, the timer calls `done`. */
    storage->ready_timer.fire = completion_timer_fired;
    timer_set(storage->platform->timers, &storage->ready_timer,
        clock_monotonic_ns(storage->platform->clock));
}

void storage_wait_cancel(struct storage_waiter *waiter)
{
    list_remove(&waiter->link);
}

void completion_end_iteration(struct storage *storage)
{
    if (storage->failed || list_empty(&storage->waiters))
        return;
    /* Collect the ready waiters before any callback runs. A callback may add waiters, which must
     * not be called before the next iteration. */
    struct list ready;
    list_init(&ready);
    uint64_t durable = wal_durable(storage->wal);
    for (struct list *node; (node = list_first(&storage->waiters));) {
        if (list_entry(node, struct storage_waiter, link)->lsn > durable)
            break;
        list_remove(node);
        list_append(&ready, node);
    }
    for (struct list *node; (node = list_pop(&ready));) {
        struct storage_waiter *waiter = list_entry(node, struct storage_waiter, link);
        waiter->done(waiter);
    }
}

/* ---- new positions --------------------------------------------------------------------------- */

void completion_advance(struct storage *storage)
{
    if (storage->failed || storage->recovering)
        return;
    uint64_t durable = wal_durable(storage->wal);
    uint64_t written = wal_written(storage->wal);
    completion_advance_logs(&storage->logs_until_durable,
        DURABILITY_RULE(VISIBLE_DURABLE) ? durable : written, written, durable);
    completion_advance_logs(&storage->logs_until_written, written, written, durable);
    completion_wake_changed_logs(storage, durable);
    for (struct list *node; (node = list_pop(&storage->wakes));)
        log_wake(list_entry(node, struct log_body, wake_link)->log);
    completion_finish_write_batches(
        &storage->writes_until_durable, DURABILITY_RULE(WRITE_BATCH_DURABLE) ? durable : written);
    completion_finish_write_batches(&storage->writes_until_written, written);
    completion_end_iteration(storage);
    writeback_step(storage);
    checkpoint_step(storage);
    removals_step(storage);
    storage_close_step(storage);
}
