/* Compares a due_queue with an array, while items are added, dropped, taken and put back; and a
 * row_queue, while rows get earlier times and are dropped. */
#include "processors/state/tables/due_queue.h"

#include "processors/state/tables/row_queue.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { TIMES = 20, ORDERS = 5, ITEMS_MAX = 400 };

/* How many items there are with each time and order. */
struct model {
    int counts[TIMES][ORDERS];
    int sum;
};

/* Return a pointer to the number of the items that come first. */
static int *first_count(struct model *model)
{
    for (int i = 0; i < TIMES * ORDERS; i++) {
        if (model->counts[i / ORDERS][i % ORDERS])
            return &model->counts[i / ORDERS][i % ORDERS];
    }
    return NULL;
}

static void push(struct due_queue *queue, struct model *model, struct random *random)
{
    uint32_t at = (uint32_t)random_below(random, TIMES),
             order = (uint32_t)random_below(random, ORDERS);
    struct due_item item = { .at = at, .order = order, .row = { at * 7 + order, at + 1 } };
    due_queue_push(queue, &item);
    model->counts[at][order]++;
    model->sum++;
}

static void remove_first(struct due_queue *queue, struct model *model, struct undo_log *undo_log)
{
    if (undo_log)
        due_queue_take(queue, undo_log);
    else
        due_queue_drop(queue);
    --*first_count(model);
    model->sum--;
}

static void check_first(const struct due_queue *queue, struct model *model)
{
    const struct due_item *first = due_queue_first(queue);
    cr_assert_eq(queue->count, (size_t)model->sum);
    cr_assert_eq(first == NULL, model->sum == 0);
    if (!first)
        return;
    cr_assert_eq(&model->counts[first->at][first->order], first_count(model));
    cr_assert_eq(first->row.index, first->at * 7 + first->order);
    cr_assert_eq(first->row.generation, first->at + 1);
}

static void run(uint64_t seed)
{
    struct random random = random_seeded(seed);
    struct undo_log undo_log = { 0 };
    struct due_queue queue = { 0 };
    struct model model = { 0 }, before;
    for (int step = 0; step < 300; step++) {
        /* Undoing puts the taken items back, and removes none. */
        before = model;
        for (uint64_t i = random_below(&random, 6); i-- > 0 && model.sum;) {
            remove_first(&queue, &model, &undo_log);
            check_first(&queue, &model);
        }
        if (random_chance(&random, 1, 2)) {
            undo_log_rollback(&undo_log, 0);
            model = before;
        }
        undo_log_discard(&undo_log);
        for (uint64_t i = random_below(&random, 8); i-- > 0 && model.sum < ITEMS_MAX;)
            push(&queue, &model, &random);
        if (model.sum && random_chance(&random, 1, 3))
            remove_first(&queue, &model, NULL);
        check_first(&queue, &model);
    }
    while (model.sum) {
        remove_first(&queue, &model, NULL);
        check_first(&queue, &model);
    }
    due_queue_done(&queue);
    undo_log_done(&undo_log);
}

TEST(due_queue, agrees_with_an_array)
{
    for (uint64_t seed = 1; seed <= 50; seed++)
        run(seed);
}

/* ---- row_queue ------------------------------------------------------------------------------- */

enum { ROWS = 700, STEPS = 20000, SPREAD = 3000 };

/* Return the lowest time of all rows, or ROW_QUEUE_NEVER. */
static int64_t lowest(const int64_t *times)
{
    int64_t low = ROW_QUEUE_NEVER;
    for (int i = 0; i < ROWS; i++)
        low = times[i] < low ? times[i] : low;
    return low;
}

static void check_first_row(struct row_queue *queue, const int64_t *times)
{
    const struct due_item *first = row_queue_first(queue);
    cr_assert_eq(first ? first->at : ROW_QUEUE_NEVER, lowest(times));
    if (first)
        cr_assert_eq(first->at, times[first->row.index]);
}

/* Change the queue in random order. `now` follows the first item, and new items come at most
 * `spread` after it, some of them before it. */
static void run_rows(uint64_t seed, uint64_t spread)
{
    struct random random = random_seeded(seed);
    struct row_queue queue = { 0 };
    int64_t times[ROWS], now = 0;
    for (int i = 0; i < ROWS; i++)
        times[i] = ROW_QUEUE_NEVER;
    for (int step = 0; step < STEPS; step++) {
        uint32_t row = (uint32_t)random_below(&random, ROWS);
        int64_t at = now - 5 + (int64_t)random_below(&random, spread);
        row_queue_add(&queue, (struct kv_handle){ row, row % 3 }, at);
        times[row] = at < times[row] ? at : times[row];
        if (random_below(&random, 3) == 0)
            continue;
        check_first_row(&queue, times);
        const struct due_item *first = row_queue_first(&queue);
        now = first->at;
        times[first->row.index] = ROW_QUEUE_NEVER;
        row_queue_drop(&queue);
    }
    for (; lowest(times) != ROW_QUEUE_NEVER; row_queue_drop(&queue)) {
        check_first_row(&queue, times);
        times[row_queue_first(&queue)->row.index] = ROW_QUEUE_NEVER;
    }
    check_first_row(&queue, times);
    row_queue_done(&queue);
}

TEST(row_queue, agrees_with_an_array)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        run_rows(seed, SPREAD);
        run_rows(seed, 6); /* most rows have the same time */
    }
}
