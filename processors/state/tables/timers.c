/*
 * The timers of a task. See timers.h.
 *
 * Each timer is a row of a key-value table: its key is the timer's name, its value the time. For
 * each clock, a due_queue finds the next timer.
 *
 * A timer has one current item in the queue. The item's time is never after the timer's time. If
 * the timer is postponed, the item is corrected only when it reaches the front. So a timeout that
 * each record postpones costs no work in the queue. If the timer is set earlier, it gets another
 * item, and the old one is outdated. When more than half of the items are outdated, the queue is
 * built again.
 *
 * Undoing a change can restore an earlier time, or a timer whose item was dropped. So each change
 * of an existing timer adds an entry to the undo log that adds the item again if it is missing.
 *
 * With rows on disk, the queue has the timers that are in memory. Before its first timer is used,
 * all timers on disk that are not later are loaded.
 */
#include "processors/state/tables/timers.h"

#include <errno.h>

#include "processors/include/millrace/processor.h"
#include "processors/state/disk/disk_map.h"
#include "processors/state/store_read.h"
#include "processors/state/tables/due_queue.h"
#include "processors/state/tables/kv_table.h"
#include "processors/state/tables/timer_index.h"
#include "protocol/base/mem.h"

enum { OUTDATED_MIN = 64 };

/* The current item of the row whose handle has this index. */
struct current_item {
    int64_t at; /* MR_NEVER: there is none */
    uint32_t generation;
};

struct task_timers {
    struct kv_table rows;             /* must be the first member */
    const struct store_ops *rows_ops; /* the operations of the plain kv_table */
    struct due_queue queues[TIMER_CLOCKS];
    /* No timer that is only on disk comes before this time and order; MR_NEVER: there is none. */
    struct due_item stored[TIMER_CLOCKS];
    struct current_item *current; /* indexed by kv_handle.index */
    size_t current_count, current_capacity;
    struct out outdated; /* see timer_index_note_change */
    struct out name;     /* memory for the name of a timer */
};

/* ---- names ----------------------------------------------------------------------------------- */

/* Return the name of a timer. It is valid until the next call. */
static struct bytes timer_name(struct task_timers *timers, const struct timer_entry *timer)
{
    timers->name.len = 0;
    uint8_t *head = out_add(&timers->name, TIMER_NAME_HEAD);
    be_put16(head, timer->clock);
    be_put64(head + 2, (uint64_t)timer->tag);
    head[10] = timer->key.data != NULL;
    if (timer->key.len)
        out_bytes(&timers->name, timer->key.data, timer->key.len);
    return bytes_of(timers->name.data, timers->name.len);
}

static uint16_t clock_of(const struct store_row *row)
{
    return be_get16(row->key.data);
}

static int64_t time_of(const struct store_row *row)
{
    return (int64_t)be_get64(row->value.data);
}

static struct timer_entry timer_of(const struct store_row *row)
{
    const uint8_t *name = row->key.data;
    struct timer_entry timer = { .clock = clock_of(row),
        .at = time_of(row),
        .tag = (int64_t)be_get64(name + 2),
        .home = row->home };
    if (name[10])
        timer.key = bytes_of(name + TIMER_NAME_HEAD, row->key.len - TIMER_NAME_HEAD);
    return timer;
}

/* ---- queues ---------------------------------------------------------------------------------- */

static struct current_item *current_item(struct task_timers *timers, struct kv_handle handle)
{
    if (handle.index >= timers->current_count) {
        size_t before = timers->current_capacity;
        mem_grow(timers->current, &timers->current_capacity, (size_t)handle.index + 1);
        timers->rows.store.bytes +=
            (timers->current_capacity - before) * sizeof(struct current_item);
        while (timers->current_count <= handle.index)
            timers->current[timers->current_count++] = (struct current_item){ MR_NEVER, 0 };
    }
    struct current_item *current = &timers->current[handle.index];
    if (current->generation != handle.generation)
        *current = (struct current_item){ MR_NEVER, handle.generation };
    return current;
}

static void push(struct task_timers *timers, struct due_queue *queue, const struct due_item *item)
{
    size_t before = queue->capacity;
    due_queue_push(queue, item);
    timers->rows.store.bytes += (queue->capacity - before) * sizeof(*item);
}

/* Make sure that the timer has an item whose time is not after the timer's own time. */
static void queue_timer(
    struct task_timers *timers, struct kv_handle handle, const struct store_row *row)
{
    struct current_item *current = current_item(timers, handle);
    int64_t at = time_of(row);
    if (current->at <= at)
        return;
    current->at = at;
    push(timers, &timers->queues[clock_of(row)],
        &(struct due_item){ at, timer_order(row->key), handle });
}

/* Note that an item has left its queue. */
static void item_removed(struct task_timers *timers, const struct due_item *item)
{
    struct current_item *current = &timers->current[item->row.index];
    if (current->generation == item->row.generation && current->at == item->at)
        current->at = MR_NEVER;
}

/* Build a queue again, with one item for each timer. */
static void rebuild(struct task_timers *timers, struct due_queue *queue)
{
    struct due_queue old = *queue;
    struct store_row row;
    *queue = (struct due_queue){ 0 };
    timers->rows.store.bytes -= old.capacity * sizeof(struct due_item);
    for (size_t i = 0; i < old.count; i++)
        item_removed(timers, &old.items[i]);
    for (size_t i = 0; i < old.count; i++) {
        if (kv_table_row(&timers->rows, old.items[i].row, &row))
            queue_timer(timers, old.items[i].row, &row);
    }
    due_queue_done(&old);
}

static void limit_outdated(struct task_timers *timers, struct due_queue *queue)
{
    if (queue->count > 2 * timers->rows.count + OUTDATED_MIN)
        rebuild(timers, queue);
}

/* Drop outdated items until the first item has the same time as its timer, and store that timer in
 * *ret. Returns false if there is no timer in memory. */
static bool first_in_memory(struct task_timers *timers, uint16_t clock, struct store_row *ret)
{
    struct due_queue *queue = &timers->queues[clock];
    const struct due_item *first;
    while ((first = due_queue_first(queue))) {
        struct due_item item = *first;
        bool exists = kv_table_row(&timers->rows, item.row, ret);
        if (exists && time_of(ret) == item.at)
            return true;
        due_queue_drop(queue);
        item_removed(timers, &item);
        if (exists)
            queue_timer(timers, item.row, ret);
    }
    return false;
}

static void queue_row(void *context, const struct store_row *row)
{
    struct task_timers *timers = context;
    queue_timer(timers, kv_table_handle(&timers->rows, row->key), row);
}

static bool is_before(const struct due_item *a, const struct due_item *b)
{
    return a->at != b->at ? a->at < b->at : a->order < b->order;
}

/* Like first_in_memory, for all timers. */
static bool first_timer(struct task_timers *timers, uint16_t clock, struct store_row *ret)
{
    struct due_item *stored = &timers->stored[clock];
    for (;;) {
        bool exists = first_in_memory(timers, clock, ret);
        if (stored->at == MR_NEVER ||
            (exists && is_before(due_queue_first(&timers->queues[clock]), stored)))
            return exists;
        timer_index_load(&timers->rows, clock, stored, queue_row, timers);
    }
}

/* ---- changes --------------------------------------------------------------------------------- */

/* Queue the timer again. Runs after the change of its row has been undone. */
static void undo_change(struct undo_entry *undo)
{
    struct task_timers *timers = undo->object;
    struct kv_handle handle = { (uint32_t)undo->a.number, (uint32_t)undo->b.number };
    struct store_row row;
    CHECK(kv_table_row(&timers->rows, handle, &row));
    queue_timer(timers, handle, &row);
}

static const struct undo_kind change_kind = { undo_change, NULL };

/* Set the time of a timer, or remove it if row->value is null. */
static int change_timer(struct task_timers *timers, const struct store_row *row)
{
    struct kv_table *rows = &timers->rows;
    if (kv_table_get(rows, row->key, 0).data) {
        struct kv_handle handle = kv_table_handle(rows, row->key);
        undo_log_add(rows->store.undo_log, &change_kind, timers,
            (union undo_value){ .number = handle.index },
            (union undo_value){ .number = handle.generation });
    } else if (!row->value.data) {
        return 0;
    }
    if (rows->spill)
        timer_index_note_change(rows, row->key, &timers->outdated);
    int r = kv_table_put(rows, row);
    if (r || !row->value.data)
        return r;
    queue_timer(timers, kv_table_handle(rows, row->key), row);
    limit_outdated(timers, &timers->queues[clock_of(row)]);
    return 0;
}

int task_timers_set(struct task_timers *timers, const struct timer_entry *timer)
{
    uint8_t at[sizeof(int64_t)];
    if (timer->clock >= TIMER_CLOCKS || timer->key.len > TIMER_KEY_MAX)
        return -EINVAL;
    be_put64(at, (uint64_t)timer->at);
    return change_timer(
        timers, &(struct store_row){ .key = timer_name(timers, timer),
                    .value = bytes_of(timer->at == MR_NEVER ? NULL : at, sizeof(at)),
                    .home = timer->home });
}

int64_t task_timers_next(struct task_timers *timers, uint16_t clock)
{
    struct store_row row;
    return first_timer(timers, clock, &row) ? time_of(&row) : INT64_MAX;
}

int64_t task_timers_last(struct task_timers *timers, uint16_t clock)
{
    const struct due_queue *queue = &timers->queues[clock];
    int64_t last = timers->rows.spill ? timer_index_last(&timers->rows, clock) : INT64_MIN;
    for (size_t i = 0; i < queue->count; i++) {
        struct store_row row;
        if (kv_table_row(&timers->rows, queue->items[i].row, &row) && time_of(&row) > last)
            last = time_of(&row);
    }
    return last;
}

bool task_timers_take(
    struct task_timers *timers, uint16_t clock, int64_t until, struct timer_entry *ret)
{
    struct store_row row;
    if (!first_timer(timers, clock, &row) || time_of(&row) > until)
        return false;
    *ret = timer_of(&row);
    int r = change_timer(timers, &(struct store_row){ .key = row.key });
    CHECK(r == 0);
    return true;
}

/* ---- the interface for tasks ----------------------------------------------------------------- */

static struct task_timers *timers_of(struct state_store *store)
{
    return container_of(store, struct task_timers, rows.store);
}

struct state_store *task_timers_store(struct task_timers *timers)
{
    return &timers->rows.store;
}

static void free_queues(struct task_timers *timers)
{
    for (size_t i = 0; i < TIMER_CLOCKS; i++)
        due_queue_done(&timers->queues[i]);
    mem_free(timers->current);
    timers->current = NULL;
    timers->current_count = timers->current_capacity = 0;
}

static void ops_destroy(struct state_store *store)
{
    struct task_timers *timers = timers_of(store);
    free_queues(timers);
    out_done(&timers->name);
    out_done(&timers->outdated);
    timers->rows_ops->destroy(store); /* frees `timers`, too */
}

static void ops_each_change(struct state_store *store, store_row_fn *each, void *context)
{
    timers_of(store)->rows_ops->each_change(store, each, context);
}

static void ops_clear_changes(struct state_store *store)
{
    timers_of(store)->rows_ops->clear_changes(store);
}

/* Return whether a changelog record is a valid timer. */
static bool is_timer(const struct store_row *row)
{
    if (!row->key.data || row->key.len < TIMER_NAME_HEAD || clock_of(row) >= TIMER_CLOCKS)
        return false;
    if (row->key.data[10] > 1 || (!row->key.data[10] && row->key.len != TIMER_NAME_HEAD))
        return false;
    return !row->value.data || (row->value.len == sizeof(int64_t) && time_of(row) != MR_NEVER);
}

static int ops_restore(struct state_store *store, const struct store_row *row, int64_t offset)
{
    struct task_timers *timers = timers_of(store);
    if (timers->rows.spill)
        timer_index_note_change(&timers->rows, row->key, &timers->outdated);
    int r = is_timer(row) ? timers->rows_ops->restore(store, row, offset) : -EBADMSG;
    if (r || !row->value.data)
        return r;
    queue_row(timers, row);
    limit_outdated(timers, &timers->queues[clock_of(row)]);
    return 0;
}

static int64_t ops_changelog_start(const struct state_store *store)
{
    return container_of_const(store, struct task_timers, rows.store)
        ->rows_ops->changelog_start(store);
}

static void read_row(struct store_read *read, const struct store_row *row, void *context)
{
    struct timer_entry timer = timer_of(row);
    const struct state_row found = { .has = STATE_TIMER,
        .clock = (uint8_t)timer.clock,
        .key = timer.key,
        .time = timer.at,
        .tag = timer.tag };
    read->each(read, &found);
}

static void ops_read(struct state_store *store, struct store_read *read)
{
    struct bytes key = read->key;
    read->key = bytes_of(NULL, 0); /* the key of a row is the name of its timer */
    kv_table_query(&timers_of(store)->rows, read, read_row, NULL);
    read->key = key;
}

static struct bytes ops_own_key(struct bytes name)
{
    if (name.len < TIMER_NAME_HEAD || !name.data[TIMER_NAME_HEAD - 1])
        return (struct bytes){ NULL, 0 };
    return bytes_of(name.data + TIMER_NAME_HEAD, name.len - TIMER_NAME_HEAD);
}

static int ops_attach(struct state_store *store, struct disk_map *map)
{
    struct task_timers *timers = timers_of(store);
    for (size_t i = 0; i < TIMER_CLOCKS && disk_map_meta(map).data; i++)
        timers->stored[i] = (struct due_item){ .at = INT64_MIN };
    return timers->rows_ops->attach(store, map);
}

static void ops_flush(struct state_store *store)
{
    timer_index_flush(&timers_of(store)->rows, &timers_of(store)->outdated);
}

static void ops_evict(struct state_store *store, size_t keep)
{
    struct task_timers *timers = timers_of(store);
    if (store->bytes <= keep)
        return;
    for (size_t i = 0; i < TIMER_CLOCKS; i++) {
        const struct due_item *first = due_queue_first(&timers->queues[i]);
        if (first && is_before(first, &timers->stored[i]))
            timers->stored[i] = *first;
    }
    free_queues(timers);
    timers->rows_ops->evict(store, keep);
}

static const struct store_ops timers_ops = {
    .own_key = ops_own_key,
    .destroy = ops_destroy,
    .each_change = ops_each_change,
    .clear_changes = ops_clear_changes,
    .restore = ops_restore,
    .changelog_start = ops_changelog_start,
    .read = ops_read,
    .attach = ops_attach,
    .flush = ops_flush,
    .evict = ops_evict,
};

struct task_timers *task_timers_create(struct undo_log *undo_log)
{
    struct task_timers *timers = mem_zalloc(1, sizeof(*timers));
    kv_table_init(&timers->rows, undo_log);
    timers->rows_ops = timers->rows.store.ops;
    timers->rows.store.ops = &timers_ops;
    for (size_t i = 0; i < TIMER_CLOCKS; i++)
        timers->stored[i].at = MR_NEVER;
    return timers;
}
