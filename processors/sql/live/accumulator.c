/*
 * accumulator.c - the stored accumulators of groups. See task.h.
 *
 * An accumulator is stored as
 *     u32 number of its aggregates | u32 0 | an accumulator of rows/aggregate.h
 * CREATE OR REPLACE can add aggregates to a query. Older accumulators then lack the last
 * aggregates. Empty ones are appended when such an accumulator is read, or merged with a newer one.
 */
#include "processors/sql/live/task.h"
#include "protocol/base/mem.h"

void live_acc_begin(struct live_task *task)
{
    task->accumulator.len = 0;
    le_put32(out_add(&task->accumulator, 4), (uint32_t)task->query->plan.aggregates.count);
    le_put32(out_add(&task->accumulator, 4), 0);
}

void live_acc_of_count(struct live_task *task, int64_t rows)
{
    const struct sql_cell cell = { .count = rows };
    live_acc_begin(task);
    le_put32(task->accumulator.data, 1);
    out_bytes(&task->accumulator, &cell, sizeof(cell));
}

/* Return the first `count` aggregates. */
static struct sql_aggregates first_aggregates(const struct sql_aggregates *all, size_t count)
{
    struct sql_aggregates aggregates = { .items = all->items, .count = count };
    for (size_t i = 0; i < count; i++)
        aggregates.has_lists |= all->items[i].list != LIST_NONE;
    return aggregates;
}

/* Return the number of aggregates, or SIZE_MAX if the accumulator is damaged. */
static size_t count_of(const struct sql_aggregates *all, struct bytes accumulator)
{
    size_t count = accumulator.len >= LIVE_ACC_HEAD ? le_get32(accumulator.data) : SIZE_MAX;
    bool fits =
        count <= all->count && accumulator.len >= LIVE_ACC_HEAD + count * sizeof(struct sql_cell);
    return fits ? count : SIZE_MAX;
}

/* Append a copy of an accumulator, extended by empty aggregates. Input and output lack a header. */
static void grow(const struct sql_aggregates *all, struct bytes from, size_t count, size_t wanted,
    struct out *to)
{
    size_t start = to->len, size = count * sizeof(struct sql_cell);
    size_t more = (wanted - count) * sizeof(struct sql_cell);
    struct sql_entries lists = { from.data + size, bytes_end(from) };
    out_bytes(to, from.data, size);
    memset(out_add(to, more), 0, more);
    for (size_t i = 0; i < wanted; i++) {
        struct bytes list = { NULL, 0 };
        if (all->items[i].list == LIST_NONE)
            continue;
        if (i < count)
            (void)sql_next_entry(&lists, &list);
        sql_put_entry(to, list);
    }
    while ((to->len - start) % 8)
        *out_add(to, 1) = 0;
}

int live_merge(mr_acc *to, mr_buf other)
{
    const struct live_query *query = to->data;
    const struct sql_aggregates *all = &query->plan.aggregates;
    struct bytes pair[2] = { bytes_of(to->p, to->n), bytes_of(other.p, other.n) };
    size_t counts[2] = { count_of(all, pair[0]), count_of(all, pair[1]) };
    if (counts[0] == SIZE_MAX || counts[1] == SIZE_MAX)
        return MR_FATAL;
    size_t count = counts[0] > counts[1] ? counts[0] : counts[1], len;
    struct sql_aggregates aggregates = first_aggregates(all, count);
    struct out grown = { 0 };
    for (size_t i = 0; i < 2; i++)
        pair[i] = bytes_of(pair[i].data + LIVE_ACC_HEAD, pair[i].len - LIVE_ACC_HEAD);
    if (counts[0] == counts[1]) {
        len = sql_accumulators_merge(&aggregates, to->p + LIVE_ACC_HEAD, pair[0].len, pair[1]);
    } else { /* merge in a buffer that can hold the lists of both */
        size_t shorter = counts[0] < counts[1] ? 0 : 1;
        grow(all, pair[shorter], counts[shorter], count, &grown);
        len = grown.len;
        (void)out_add(&grown, pair[!shorter].len);
        len = sql_accumulators_merge(&aggregates, grown.data, len, pair[!shorter]);
        memcpy(to->p + LIVE_ACC_HEAD, grown.data, len);
        le_put32((uint8_t *)to->p, (uint32_t)count);
        out_done(&grown);
    }
    to->n = LIVE_ACC_HEAD + len;
    const struct sql_cell none = { 0 };
    for (size_t i = 0; len && query->plan.retracts && i < count; i++) {
        char *at = to->p + LIVE_ACC_HEAD + i * sizeof(none);
        struct sql_cell cell;
        memcpy(&cell, at, sizeof(cell));
        if (!cell.count) /* remove the rounding error of a sum */
            memcpy(at, &none, sizeof(cell));
    }
    return len ? MR_OK : MR_FATAL;
}

bool live_acc_read(struct live_task *task, struct bytes accumulator)
{
    const struct sql_aggregates *all = &task->query->plan.aggregates;
    size_t count = count_of(all, accumulator);
    if (count == SIZE_MAX)
        return false;
    struct bytes cells =
        bytes_of(accumulator.data + LIVE_ACC_HEAD, accumulator.len - LIVE_ACC_HEAD);
    struct out grown = { 0 };
    if (count < all->count) {
        grow(all, cells, count, all->count, &grown);
        cells = bytes_of(sql_scratch_alloc(&task->frame.scratch, grown.len), grown.len);
        memcpy((uint8_t *)(uintptr_t)cells.data, grown.data, grown.len);
        out_done(&grown);
    }
    sql_accumulator_values(all, cells, &task->frame, task->aggregates);
    return true;
}

struct sql_entries live_acc_list(
    const struct live_task *task, struct bytes accumulator, size_t index)
{
    const struct sql_aggregates *all = &task->query->plan.aggregates;
    size_t count = count_of(all, accumulator);
    if (count == SIZE_MAX || index >= count)
        return (struct sql_entries){ NULL, NULL };
    const struct sql_aggregates stored = first_aggregates(all, count);
    return sql_accumulator_list(&stored,
        bytes_of(accumulator.data + LIVE_ACC_HEAD, accumulator.len - LIVE_ACC_HEAD), index);
}

int live_migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows)
{
    struct live_task *task = t->self;
    if (old->kind != MR_STORE_WINDOW_COUNT)
        return t->h->fail(t, MR_FATAL, "the state has an unknown version");
    for (const mr_row *row; (row = mr_next_row(rows));) {
        int verdict = live_check_state(task, false);
        if (verdict != MR_OK)
            return verdict;
        live_acc_of_count(task, row->num);
        (void)mr_win_merge(t, store, row->key, live_buf(&task->accumulator));
    }
    return MR_OK;
}
