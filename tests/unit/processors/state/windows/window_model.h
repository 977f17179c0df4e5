/*
 * window_model.h - a model of window stores that keeps every record, and a random run that compares
 * a store with it: records of several partitions out of order, undone records and write batches,
 * commits, restarts, and early results. test_sessions.c and test_slides.c define the windows.
 */
#ifndef TESTS_UNIT_PROCESSORS_STATE_WINDOWS_WINDOW_MODEL_H
#define TESTS_UNIT_PROCESSORS_STATE_WINDOWS_WINDOW_MODEL_H

#include "processors/state/windows/window_store.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"
#include "tests/unit/processors/state/windows/spill_test.h"

enum {
    MODEL_KEYS = 5,
    MODEL_RECORDS = 150,
    MODEL_STEPS = 400,
    MODEL_PARTITIONS = 3,
    NO_ROUND = -1,
    MODEL_NUMBERS = 12, /* numbers of records; an accumulator is the set of those of its records */
};

struct model_record {
    int key;
    int64_t time, partition_time, number;
    int64_t closed_end; /* windows that ended here or earlier were closed */
    int session;        /* number of the session to which it belongs */
};

/* A window with its content; also an early result. */
struct model_window {
    int key;
    int64_t start, end, closes;
    int64_t number;
    uint32_t set; /* the numbers of its records, as bits */
    int session;
};

/* The state that an undo restores. */
struct model_state {
    int64_t watermark, partition_times[MODEL_PARTITIONS];
    struct model_record records[MODEL_RECORDS];
    size_t record_count;
    struct model_window closed[MODEL_RECORDS];
    size_t closed_count;
    /* the early results as a reader keeps them: the last result of each window that is not gone */
    struct model_window view[MODEL_RECORDS];
    size_t view_count;
    /* for MR_EMIT_EVERY: how many multiples of every_ms the watermark had passed when the changes
     * were last reported; NO_ROUND: it was not known */
    int64_t round;
};

struct model;

/* How windows consist of records. */
struct model_kind {
    uint16_t window; /* MR_WIN_* */
    /* Prepare to add `record`. Returns false if it is late. */
    bool (*add)(struct model *model, struct model_record *record);
    /* Return the number of windows with content, open or closed, and fill `ret`. */
    size_t (*windows)(const struct model *model, struct model_window *ret);
};

struct model {
    const struct model_kind *kind;
    struct window_spec spec;
    mr_store_decl decl;
    struct model_state state, batch; /* `batch`: at the start of the write batch */
    int64_t batch_closed_end;
    struct window_store *store;
    struct undo_log undo_log;
    struct random random;
    uint64_t seed;
    size_t steps;
    int sessions; /* number of the last session */
    struct window_rows rows;
    struct out log;             /* the changelog: u32 lengths, key and value of each row */
    int64_t log_next, log_step; /* a large step between offsets makes the store rewrite old rows */
    struct spill_test spill;
    /* how often the cases of the test have occurred */
    size_t lates, closed, gone, early, undone, rollbacks, restarts, interrupted;
};

/* ---- values ---------------------------------------------------------------------------------- */

static const char *const model_keys[MODEL_KEYS] = { "", "a", "aa", "b", "\xff" };

/* Merge two sets of numbers, each with one sorted byte for each number. */
static int model_merge(mr_acc *acc, mr_buf other)
{
    uint32_t set = 0;
    if ((uintptr_t)acc->p % 8 || (uintptr_t)other.p % 8 || acc->max < acc->n + other.n)
        return MR_FATAL;
    for (size_t i = 0; i < acc->n; i++)
        set |= 1u << acc->p[i];
    for (size_t i = 0; i < other.n; i++)
        set |= 1u << other.p[i];
    acc->n = 0;
    for (char i = 0; i < (char)MODEL_NUMBERS; i++) {
        if (set & 1u << i)
            acc->p[acc->n++] = i;
    }
    return MR_OK;
}

/* Add the value of a record to a window without (`first`) or with other records. */
static void model_add_value(
    const struct model *model, struct model_window *window, int64_t number, bool first)
{
    bool less = number < window->number;
    if (first)
        window->number = number;
    else if (model->decl.kind == MR_STORE_WINDOW_COUNT)
        window->number += number;
    else if (less == (model->decl.kind == MR_STORE_WINDOW_MIN))
        window->number = number;
    window->set = (first ? 0 : window->set) | 1u << number;
}

static void model_check_value(
    const struct model *model, const struct window_row *row, const struct model_window *expected)
{
    if (model->decl.kind != MR_STORE_WINDOW) {
        cr_assert_eq(row->num, expected->number, "seed %llu: %lld instead of %lld for [%lld, %lld)",
            (unsigned long long)model->seed, (long long)row->num, (long long)expected->number,
            (long long)expected->start, (long long)expected->end);
        return;
    }
    uint32_t set = 0;
    cr_assert_eq((uintptr_t)row->acc.data % 8, 0);
    for (size_t i = 0; i < row->acc.len; i++)
        set |= 1u << row->acc.data[i];
    cr_assert_eq(set, expected->set, "seed %llu: set %x instead of %x",
        (unsigned long long)model->seed, set, expected->set);
}

/* ---- windows --------------------------------------------------------------------------------- */

static bool model_same(const struct model_window *a, const struct model_window *b)
{
    return a->key == b->key && a->start == b->start && a->end == b->end;
}

static struct model_window *model_find(
    struct model_window *windows, size_t count, const struct model_window *window)
{
    for (size_t i = 0; i < count; i++) {
        if (model_same(&windows[i], window))
            return &windows[i];
    }
    return NULL;
}

/* Return the number of open windows with content, and fill `ret`, in the order of closing. */
static size_t model_open(struct model *model, struct model_window *ret)
{
    size_t count = model->kind->windows(model, ret), open = 0;
    for (size_t i = 0; i < count; i++) {
        struct model_window window = ret[i];
        if (model_find(model->state.closed, model->state.closed_count, &window))
            continue;
        size_t at = open++;
        for (; at > 0; at--) {
            const struct model_window *before = &ret[at - 1];
            int order = bytes_compare(
                bytes_text(model_keys[before->key]), bytes_text(model_keys[window.key]));
            if (before->closes < window.closes ||
                (before->closes == window.closes &&
                    (before->start < window.start || (before->start == window.start && order < 0))))
                break;
            ret[at] = *before;
        }
        ret[at] = window;
    }
    return open;
}

static struct model_window model_window_of(const struct window_id *id)
{
    struct model_window window = { .start = id->start, .end = id->end, .closes = id->closes };
    while (!bytes_equal_text(id->key, model_keys[window.key]))
        window.key++;
    return window;
}

/* ---- early results --------------------------------------------------------------------------- */

static void model_forget(struct model *model, const struct model_window *window)
{
    struct model_window *found = model_find(model->state.view, model->state.view_count, window);
    if (found)
        *found = model->state.view[--model->state.view_count];
}

/* Check and apply the news that an early result is void. */
static void model_take_gone(struct model *model, const struct window_id *id)
{
    struct model_window window = model_window_of(id);
    const struct model_window *found =
        model_find(model->state.view, model->state.view_count, &window);
    cr_assert(found, "seed %llu: a result is gone that was never reported",
        (unsigned long long)model->seed);
    cr_assert_eq(model->rows.count, 1);
    model_check_value(model, &model->rows.rows[0], found);
    model_forget(model, &window);
    model->gone++;
}

static void model_take_early(
    struct model *model, const struct window_id *id, struct model_window *open, size_t count)
{
    struct model_window window = model_window_of(id);
    const struct model_window *found = model_find(open, count, &window);
    cr_assert(found, "seed %llu: [%lld, %lld) is no open window", (unsigned long long)model->seed,
        (long long)id->start, (long long)id->end);
    cr_assert_eq(id->closes, found->closes);
    model_check_value(model, &model->rows.rows[0], found);
    model_forget(model, &window);
    model->state.view[model->state.view_count++] = *found;
    model->early++;
}

/* Check that the early results are those of all open windows. */
static void model_check_view(struct model *model, struct model_window *open, size_t count)
{
    cr_assert_eq(model->state.view_count, count, "seed %llu: %zu results, %zu windows",
        (unsigned long long)model->seed, model->state.view_count, count);
    for (size_t i = 0; i < count; i++) {
        const struct model_window *known =
            model_find(model->state.view, model->state.view_count, &open[i]);
        cr_assert(known && known->number == open[i].number && known->set == open[i].set);
    }
}

/* Take all early results that the store reports. Returns false if it was interrupted. */
static bool model_report(struct model *model)
{
    struct model_window open[MODEL_RECORDS];
    struct window_id id;
    struct model_state *state = &model->state;
    const struct window_ops *ops = model->store->ops;
    bool every = model->spec.emit == MR_EMIT_EVERY;
    int64_t round = every ? state->watermark / model->spec.every_ms : 0;
    bool expected = !every || (state->round != NO_ROUND && round > state->round);
    size_t count = model_open(model, open);
    while (ops->changed(model->store, state->watermark, &id)) {
        cr_assert(expected, "seed %llu: a report at %lld, last one in round %lld",
            (unsigned long long)model->seed, (long long)state->watermark, (long long)state->round);
        if (random_chance(&model->random, 1, 20)) {
            model->interrupted++;
            return false;
        }
        ops->read(model->store, &id, true, &model->rows);
        if (id.gone)
            model_take_gone(model, &id);
        else
            model_take_early(model, &id, open, count);
        ops->reported(model->store, &id);
    }
    if (expected)
        model_check_view(model, open, count);
    state->round = round;
    return true;
}

/* ---- closing --------------------------------------------------------------------------------- */

/* Close the window `id`, which must be open[0]. */
static void model_close(
    struct model *model, const struct window_id *id, const struct model_window *expected)
{
    struct model_window window = model_window_of(id);
    cr_assert(model_same(&window, expected) && id->closes == expected->closes,
        "seed %llu: [%lld, %lld) of key %d closes instead of [%lld, %lld) of key %d",
        (unsigned long long)model->seed, (long long)id->start, (long long)id->end, window.key,
        (long long)expected->start, (long long)expected->end, expected->key);
    cr_assert_eq(model->rows.count, 1);
    model_check_value(model, &model->rows.rows[0], expected);
    model_forget(model, &window);
    for (size_t i = 0; i < model->state.view_count; i++) {
        const struct model_window *known = &model->state.view[i];
        cr_assert(known->key != window.key || known->start < id->start || known->end > id->end ||
                      model->spec.kind != MR_WIN_SESSION,
            "seed %llu: an early result is not gone", (unsigned long long)model->seed);
    }
    model->state.closed[model->state.closed_count++] = window;
    model->closed++;
}

/* Close all windows that are due. Returns false if it was interrupted. */
static bool model_handle_due(struct model *model)
{
    const struct window_ops *ops = model->store->ops;
    struct model_window open[MODEL_RECORDS];
    struct window_id id;
    int64_t watermark = model->state.watermark;
    size_t count = model_open(model, open), next = 0;
    while (ops->due(model->store, watermark, &id)) {
        if (random_chance(&model->random, 1, 20)) {
            model->interrupted++;
            return false;
        }
        ops->read(model->store, &id, false, &model->rows);
        if (id.gone) {
            model_take_gone(model, &id);
        } else {
            cr_assert(next < count && open[next].closes <= watermark);
            model_close(model, &id, &open[next++]);
        }
        ops->close(model->store, &id);
    }
    cr_assert(next == count || open[next].closes > watermark, "seed %llu: [%lld, %lld) is not due",
        (unsigned long long)model->seed, (long long)open[next].start, (long long)open[next].end);
    ops->advance(model->store, watermark);
    if (model->spec.emit == MR_EMIT_FINAL)
        cr_assert_eq(ops->next_due(model->store), next < count ? open[next].closes : INT64_MAX);
    return model->spec.emit != MR_EMIT_EVERY || model_report(model);
}

/* ---- write batches --------------------------------------------------------------------------- */

static void model_log_row(void *context, const struct store_row *row)
{
    struct model *model = context;
    struct out *log = &model->log;
    le_put32(out_add(log, 4), (uint32_t)row->key.len);
    out_bytes(log, row->key.data, row->key.len);
    le_put32(out_add(log, 4), row->value.data ? (uint32_t)row->value.len : UINT32_MAX);
    out_bytes(log, row->value.data, row->value.len);
    model->log_next += model->log_step;
}

/* Restore the store from the changelog, but only from the offset `start` on. */
static void model_restore(struct model *model, int64_t start)
{
    struct state_store *store = &model->store->store;
    const uint8_t *at = model->log.data, *end = at ? at + model->log.len : NULL;
    for (int64_t offset = 0; at < end; offset += model->log_step) {
        struct store_row row = { .key = bytes_of(at + 4, le_get32(at)) };
        at = row.key.data + row.key.len;
        uint32_t len = le_get32(at);
        row.value = bytes_of(len == UINT32_MAX ? NULL : at + 4, len == UINT32_MAX ? 0 : len);
        at += 4 + row.value.len;
        if (offset < start)
            continue;
        spill_test_maybe_flush(&model->spill, store, offset, 100);
        cr_assert_eq(store->ops->restore(store, &row, offset), 0);
    }
}

static void model_restart(struct model *model, int64_t log_start, bool unreported)
{
    int64_t closed_end = model->store->closed_end;
    model->store->store.ops->destroy(&model->store->store);
    model->store = window_store_create(&model->spec, &model->decl, &model->undo_log);
    model->store->closed_end = closed_end;
    model_restore(model, spill_test_restart(&model->spill, &model->store->store, log_start));
    if (unreported)
        model->store->ops->mark_unreported(model->store);
    /* The store for sliding windows reports the rest of an interrupted round in the next one. */
    if (model->spec.kind == MR_WIN_SLIDE && model->state.round != NO_ROUND)
        model->state.round = (closed_end + model->spec.grace_ms) / model->spec.every_ms;
    model->restarts++;
}

struct model_query {
    struct store_read read; /* must be the first member */
    struct model *model;
    struct model_window open[MODEL_RECORDS]; /* the windows that have not come yet */
    size_t count;
};

static void model_take_row(struct store_read *read, const struct state_row *row)
{
    struct model_query *query = (struct model_query *)read;
    const struct model_window window = model_window_of(
        &(struct window_id){ .start = row->start, .end = row->end, .key = row->key });
    struct model_window *found = model_find(query->open, query->count, &window);
    cr_assert(found, "seed %llu", (unsigned long long)query->model->seed);
    model_check_value(
        query->model, &(struct window_row){ .num = row->number, .acc = row->value }, found);
    *found = query->open[--query->count];
}

/* Check that a query of all keys, or a query for each key, returns each open window once. */
static void model_query(struct model *model)
{
    struct model_query query = { .model = model };
    bool all = random_chance(&model->spill.random, 1, 2);
    query.count = model_open(model, query.open);
    for (size_t i = 0; i < (all ? 1 : MODEL_KEYS); i++) {
        query.read = (struct store_read){ .key = bytes_text_or_null(all ? NULL : model_keys[i]),
            .time = READ_ALL_TIMES,
            .each = model_take_row };
        spill_test_query(&model->spill, &model->store->store, &query.read);
    }
    cr_assert_eq(query.count, 0, "seed %llu", (unsigned long long)model->seed);
}

static void model_end_batch(struct model *model, bool keep)
{
    struct state_store *store = &model->store->store;
    bool restart = keep && random_chance(&model->random, 1, 3);
    int64_t log_start = 0;
    bool unreported = model->store->ops->has_unreported(model->store);
    if (keep) {
        store->ops->each_change(store, model_log_row, model);
        log_start = store->ops->changelog_start(store);
        if (log_start > store->log_next)
            log_start = store->log_next; /* this write batch has the first rows */
    } else {
        undo_log_rollback(&model->undo_log, 0);
    }
    store->ops->clear_changes(store);
    undo_log_discard(&model->undo_log);
    cr_assert_eq(store->dirty_bytes, 0);
    if (!keep) {
        model->state = model->batch;
        model->store->closed_end = model->batch_closed_end;
        model->rollbacks++;
    }
    if (restart)
        model_restart(model, log_start, unreported);
    model->batch = model->state;
    model->batch_closed_end = model->store->closed_end;
    model->store->store.log_next = model->log_next;
    spill_test_maybe_flush(&model->spill, &model->store->store, model->log_next, 3);
    if (model->spill.attached)
        model_query(model);
}

/* ---- records --------------------------------------------------------------------------------- */

/* Advance the time of a partition to that of its next record, and maybe the watermark. */
static void model_advance(struct model *model, size_t partition, int64_t time)
{
    struct model_state *state = &model->state;
    if (time > state->partition_times[partition])
        state->partition_times[partition] = time;
    /* Sometimes a partition is silent, so that the watermark does not wait for it. */
    size_t silent =
        random_chance(&model->random, 1, 15) ? random_below(&model->random, 3) : MODEL_PARTITIONS;
    int64_t low = INT64_MAX;
    for (size_t i = 0; i < MODEL_PARTITIONS; i++) {
        if (i != silent && state->partition_times[i] < low)
            low = state->partition_times[i];
    }
    if (low > state->watermark)
        state->watermark = low;
}

static int model_add_to_store(struct model *model, const struct model_record *record)
{
    _Alignas(8) const uint8_t acc[1] = { (uint8_t)record->number };
    struct window_add add = {
        .key = bytes_text(model_keys[record->key]),
        .time = record->time,
        .partition_time = record->partition_time,
        .number = record->number,
        .acc = bytes_of(acc, 1),
    };
    return model->store->ops->add(model->store, &add);
}

/* Handle all windows that are due, in as many write batches as it takes. */
static void model_update(struct model *model)
{
    const struct window_ops *ops = model->store->ops;
    while (model->state.watermark != TASK_NO_TIME &&
           (ops->boundary(model->store) <= model->state.watermark ||
               random_chance(&model->random, 1, 4))) {
        if (model_handle_due(model))
            return;
        model_end_batch(model, random_chance(&model->random, 3, 4));
    }
}

/* Add a record to the store and to the model, and sometimes undo this. */
static void model_add(struct model *model, struct model_record *record)
{
    struct model_state *state = &model->state;
    size_t mark = model->undo_log.count;
    bool undo = random_chance(&model->random, 1, 8);
    struct model_state before;
    if (undo)
        before = *state;
    record->closed_end = model->store->closed_end;
    bool counts = model->kind->add(model, record);
    int64_t boundary = model->store->ops->boundary(model->store);
    int r = model_add_to_store(model, record);
    if (r == 0)
        cr_assert_geq(model->store->ops->boundary(model->store), boundary);
    else if (r == WINDOWS_DUE)
        r = 0;
    cr_assert_eq(r, counts ? 0 : WINDOWS_LATE, "seed %llu: %d for the time %lld",
        (unsigned long long)model->seed, r, (long long)record->time);
    model->lates += !counts;
    if (counts)
        state->records[state->record_count++] = *record;
    if (undo) {
        undo_log_rollback(&model->undo_log, mark);
        *state = before;
        model->undone++;
    }
}

static void model_step(struct model *model, int64_t spread)
{
    struct random *random = &model->random;
    size_t partition = random_below(random, MODEL_PARTITIONS);
    int64_t before = model->state.partition_times[partition];
    int64_t base = before == TASK_NO_TIME ? 200 : before;
    struct model_record record = {
        .key = (int)random_below(random, MODEL_KEYS),
        .time = random_between(random, base > spread ? base - spread : 0, base + spread / 4),
        .partition_time = before,
        .number = (int64_t)random_below(random, MODEL_NUMBERS),
    };
    /* Windows that a record makes due are handled before or after it. */
    bool due_first = random_chance(random, 1, 2);
    if (!due_first)
        model_add(model, &record);
    model_advance(model, partition, record.time);
    model_update(model);
    if (due_first)
        model_add(model, &record);
    if (random_chance(random, 1, 20) &&
        (model->spec.emit != MR_EMIT_CHANGES || model_report(model)))
        model_end_batch(model, random_chance(random, 3, 4));
}

static void model_run(struct model *model, const struct model_kind *kind, uint64_t seed)
{
    static const uint16_t kinds[] = { MR_STORE_WINDOW_COUNT, MR_STORE_WINDOW_MIN,
        MR_STORE_WINDOW_MAX, MR_STORE_WINDOW };
    struct random *random = &model->random;
    model->seed = seed;
    model->random = random_seeded(seed);
    model->kind = kind;
    model->spec = (struct window_spec){ .size_ms = random_between(random, 1, 60),
        .step_ms = 1,
        .grace_ms = random_chance(random, 1, 3) ? 0 : random_between(random, 0, 60),
        .kind = kind->window,
        .emit = (uint16_t)random_below(random, 3),
        .every_ms = random_between(random, 1, 80) };
    model->decl = (mr_store_decl){ .kind = kinds[random_below(random, ARRAY_COUNT(kinds))],
        .merge = model_merge };
    model->state = (struct model_state){ .watermark = TASK_NO_TIME, .round = NO_ROUND };
    for (size_t i = 0; i < MODEL_PARTITIONS; i++)
        model->state.partition_times[i] = TASK_NO_TIME;
    model->store = window_store_create(&model->spec, &model->decl, &model->undo_log);
    model->batch = model->state;
    model->batch_closed_end = model->store->closed_end;
    model->log.len = 0;
    model->log_next = 0;
    int64_t spread = random_between(random, 4, 200);
    while (model->state.record_count < MODEL_RECORDS - 1 && model->steps++ < MODEL_STEPS)
        model_step(model, spread);
    model->steps = 0;
    model_end_batch(model, true);
    model->store->store.ops->destroy(&model->store->store);
    undo_log_done(&model->undo_log);
}

/* Run the model with many seeds. The test is only meaningful if everything has happened often. */
static void model_run_all(const struct model_kind *kind, uint64_t seeds, bool spills)
{
    struct model *model = mem_zalloc(1, sizeof(*model));
    model->log_step = spills ? 5000 : 1;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        if (spills)
            spill_test_begin(&model->spill, seed);
        model_run(model, kind, seed);
    }
    if (spills) {
        cr_assert(model->spill.reopened > seeds && model->spill.lost > seeds / 2);
        spill_test_end(&model->spill);
    }
    cr_assert(model->lates > seeds && model->closed > 10 * seeds && model->early > 10 * seeds);
    cr_assert(model->undone > seeds && model->rollbacks > seeds && model->restarts > seeds);
    cr_assert(model->interrupted > seeds && (kind->window == MR_WIN_SLIDE || model->gone > seeds));
    window_rows_done(&model->rows);
    out_done(&model->log);
    mem_free(model);
}

#endif
