/*
 * skips.c - names timers and the rows of windows (items), and skips those in task_request.skips.
 *
 * The name of an item is a hash that is the same after a restart. Before each call the names are
 * written to the stage, where the broker finds the one that has killed the worker process.
 *
 * The write batch ends soon after a skip, so that the skip is committed even if the next item kills
 * the process, too. Early results are the exception: a restart reports all of them again, so their
 * skips are needed until the report is complete.
 */
#include <xxhash.h>

#include "processors/task/step.h"

/* ---- names ----------------------------------------------------------------------------------- */

/* Return the name of an item, which is never 0. */
static uint64_t name_item(struct bytes key, uint64_t seed)
{
    return XXH3_64bits_withSeed(key.data, key.len, seed) | 1;
}

uint64_t task_name_window(const struct task *task)
{
    const struct task_emission *emission = &task->emission;
    /* The end of a session that is reported early depends on how many records have arrived. */
    const int64_t fields[] = { emission->store, emission->id.start,
        emission->early ? -1 - emission->id.gone : emission->id.end };
    return name_item(emission->id.key, XXH3_64bits(fields, sizeof(fields)));
}

static uint64_t name_timer(const mr_timer *timer)
{
    /* A wall-clock timer gets another time when its record is processed again. */
    const int64_t fields[] = { timer->tag, timer->clock == MR_CLOCK_WALL ? INT64_MIN : timer->at };
    return name_item(bytes_of(timer->key.p, timer->key.n), XXH3_64bits(fields, sizeof(fields)));
}

void task_note_failed_item(struct task *task)
{
    uint32_t taken = task->callback == CALL_TIMER ? 1 : task->stage->rows.next;
    if (task->callback != CALL_MIGRATE)
        task->result.failed_at = (struct task_place){
            .offset = -1, .callback = (uint8_t)task->callback, .item = task->stage->items[taken - 1]
        };
}

/* ---- skips ----------------------------------------------------------------------------------- */

static const struct task_skip *find_skip(const struct task *task, uint64_t item)
{
    for (size_t i = 0; i < task->request.skip_count; i++) {
        if (task->request.skips[i].place.item == item)
            return &task->request.skips[i];
    }
    return NULL;
}

bool task_skip_timer(
    struct task *task, const mr_timer *timer, const struct dead_item *item, enum step_result *ret)
{
    const struct task_skip *skip = find_skip(task, task->stage->items[0] = name_timer(timer));
    if (!skip)
        return false;
    *ret = task_drop_item(task, skip->dead, item, skip->reason);
    task->result.items_skipped |= *ret == STEP_OK;
    return true;
}

/* Return how many leading rows of the call are all skipped, or all not skipped. */
static uint32_t count_rows(const struct task *task, bool skipped)
{
    uint32_t count = 0;
    while (count < task->call_max && !!find_skip(task, task->stage->items[count]) == skipped)
        count++;
    return count;
}

/* Skip the first `count` rows of the call, as if the plugin had taken and rejected them. */
static enum step_result skip_rows(struct task *task, uint32_t count)
{
    const struct task_emission *emission = &task->emission;
    for (uint32_t i = 0; i < count; i++) {
        const struct task_skip *skip = find_skip(task, task->stage->items[i]);
        const struct dead_item item = task_dead_row(task, emission->store, i);
        if (task_drop_item(task, skip->dead, &item, skip->reason) != STEP_OK)
            return STEP_FULL;
        task->stage->items[i] = 0; /* a later crash is not its fault */
        task->stage->rows.next++;
    }
    if (emission->early)
        task->skipped_emit = task->stores[emission->store].windows->spec.emit;
    else
        task->result.items_skipped = true;
    return STEP_OK;
}

enum step_result task_skip_rows(struct task *task)
{
    mr_rows *rows = &task->stage->rows;
    uint64_t window = task->stage->window ? task->stage->window : task_name_window(task);
    for (uint32_t i = 0; i < task->call_max; i++)
        task->stage->items[i] =
            name_item(bytes_of(task->row_array[i].key.p, task->row_array[i].key.n), window);
    if (!task->request.skip_count)
        return STEP_OK;
    uint32_t skipped = count_rows(task, true), end = skipped ? skipped : count_rows(task, false);
    if (end < task->call_max)
        rows->flags &= ~(uint32_t)MR_ROWS_LAST;
    rows->n = task->call_max = end;
    return skipped ? skip_rows(task, skipped) : STEP_OK;
}
