/*
 * windows_model.h - a simple model of tumbling and hopping windows. It keeps every record and
 * searches all of them.
 */
#ifndef TESTS_UNIT_PROCESSORS_STATE_WINDOWS_WINDOWS_MODEL_H
#define TESTS_UNIT_PROCESSORS_STATE_WINDOWS_WINDOWS_MODEL_H

#include <xxhash.h>

#include "processors/state/windows/window_store.h"
#include "tests/test.h"

enum { KEYS = 12, STEPS = 300, VIEWS = 1024, ACC_MAX = 64, ACC_KEPT = 20 };

static struct bytes key_of(unsigned number)
{
    /* The lengths differ, and some names are prefixes of others, to test the order of keys. */
    static const struct {
        const char *data;
        size_t len;
    } names[KEYS] = { { "a", 1 }, { "aa", 2 }, { "ab", 2 }, { "b", 1 }, { "", 0 }, { "\0", 1 },
        { "\xff", 1 }, { "abc", 3 }, { "a\0", 2 }, { "a\0\0", 3 }, { "a\0\1", 3 }, { "a\1", 2 } };
    return bytes_of(names[number].data, names[number].len);
}

/* Append `other`; if the result is too long, keep only its end. So the result depends on the order
 * and on the grouping of the accumulators. */
static int merge(mr_acc *acc, mr_buf other)
{
    cr_assert((uintptr_t)acc->p % 8 == 0 && (uintptr_t)other.p % 8 == 0);
    cr_assert(acc->max >= acc->n + other.n);
    memcpy(acc->p + acc->n, other.p, other.n);
    acc->n += other.n;
    if (acc->n > ACC_KEPT + 5) {
        memmove(acc->p, acc->p + acc->n - ACC_KEPT, ACC_KEPT);
        acc->n = ACC_KEPT;
    }
    return MR_OK;
}

struct add {
    int64_t time, number;
    struct bytes acc;
    int64_t partition_time; /* the record does not count in windows that had ended by then */
    /* when this record was added, all windows that end at this time or earlier were closed */
    int64_t closed_end;
    uint64_t home;
    int64_t group; /* see group_of */
};

/* The value of a key in a window. */
struct value {
    bool held;
    int64_t number;
    char acc[ACC_MAX] __attribute__((aligned(8)));
    size_t acc_len;
    uint64_t home;
};

/* The fields that an undone write batch resets. */
struct progress {
    size_t counts[KEYS]; /* number of records */
    int64_t watermark, closed_end;
    int64_t next_report; /* for MR_EMIT_EVERY; TASK_NO_TIME: not known yet */
    /* The last early result of each key of an open window: a hash of its value, or 0.
     * The index of a window is its end / step, modulo VIEWS. */
    uint64_t views[VIEWS][KEYS];
};

struct windows_model {
    struct window_spec spec;
    uint16_t kind;
    struct add adds[KEYS][STEPS];
    struct progress now, committed;
    /* Whether a key can have changed in a window since its last early result. */
    bool touched[VIEWS][KEYS];
};

static size_t view_of(const struct windows_model *model, int64_t end)
{
    return (size_t)(end / model->spec.step_ms) % VIEWS;
}

/* Return the end of the last window that contains `time`. */
static int64_t last_end(const struct window_spec *spec, int64_t time)
{
    /* TimeWindow.getWindowStartWithOffset of Flink */
    return time - (time - spec->offset_ms + spec->step_ms) % spec->step_ms + spec->size_ms;
}

static bool contains(const struct window_spec *spec, int64_t end, int64_t time)
{
    return time >= end - spec->size_ms && time < end;
}

/* Return whether a record counts in the window that ends at `end`. */
static bool counts_in(const struct windows_model *model, const struct add *add, int64_t end)
{
    return contains(&model->spec, end, add->time) && end > add->closed_end &&
           end + model->spec.grace_ms > add->partition_time;
}

/* Return the place of a record in the order of merging: by slice, and then by the number of windows
 * that had ended for its partition. */
static int64_t group_of(const struct window_spec *spec, const struct add *add)
{
    int64_t width = spec->size_ms, ended = 0;
    while (spec->size_ms % width || spec->step_ms % width)
        width--;
    for (int64_t end = last_end(spec, add->time); contains(spec, end, add->time);
         end -= spec->step_ms)
        ended += end + spec->grace_ms <= add->partition_time;
    return (add->time - spec->offset_ms + spec->step_ms) / width * VIEWS + ended;
}

static void merge_value(struct value *to, struct bytes acc)
{
    mr_acc merged = { .size = sizeof(merged), .p = to->acc, .n = to->acc_len, .max = ACC_MAX };
    char copy[ACC_MAX] __attribute__((aligned(8)));
    memcpy(copy, acc.data, acc.len);
    if (to->held)
        (void)merge(&merged, (mr_buf){ copy, acc.len });
    else
        memcpy(to->acc, copy, merged.n = acc.len);
    to->acc_len = merged.n;
    to->held = true;
}

static void add_number(uint16_t kind, struct value *to, int64_t number)
{
    if (!to->held || (kind == MR_STORE_WINDOW_MIN && number < to->number) ||
        (kind == MR_STORE_WINDOW_MAX && number > to->number))
        to->number = number;
    else if (kind == MR_STORE_WINDOW_COUNT)
        to->number += number;
    to->held = true;
}

static void add_value(
    const struct windows_model *model, struct value *to, const struct value *value)
{
    if (!value->held)
        return;
    if (model->kind == MR_STORE_WINDOW)
        merge_value(to, bytes_of(value->acc, value->acc_len));
    else
        add_number(model->kind, to, value->number);
    to->home = value->home;
}

/* Return the block of a group. With 64 to 255 steps, a block has 8 steps. The slices of such a
 * window must be as wide as its step. */
static int64_t block_of(const struct window_spec *spec, int64_t group)
{
    return spec->size_ms / spec->step_ms < 64 ? 0 : (group / VIEWS + 7) / 8;
}

/* Return the value of a key in a window: merge each group of records, then the groups of each
 * block, and then the blocks. */
static struct value value_of(const struct windows_model *model, int64_t end, unsigned key)
{
    struct value value = { 0 }, block = { 0 };
    for (int64_t done = -1;;) {
        int64_t group = INT64_MAX;
        struct value merged = { 0 };
        for (size_t i = 0; i < model->now.counts[key]; i++) {
            const struct add *add = &model->adds[key][i];
            if (add->group <= done || add->group > group || !counts_in(model, add, end))
                continue;
            if (add->group < group)
                merged = (struct value){ .home = add->home };
            group = add->group;
            if (model->kind == MR_STORE_WINDOW)
                merge_value(&merged, add->acc);
            else
                add_number(model->kind, &merged, add->number);
        }
        if (group == INT64_MAX || block_of(&model->spec, group) != block_of(&model->spec, done)) {
            add_value(model, &value, &block);
            block = (struct value){ 0 };
        }
        if (group == INT64_MAX)
            return value;
        add_value(model, &block, &merged);
        done = group;
    }
}

/* Return a hash of the value that an early result shows; 0: none, or a count of 0. */
static uint64_t shown(const struct windows_model *model, const struct value *value)
{
    if (!value->held || (model->kind == MR_STORE_WINDOW_COUNT && value->number == 0))
        return 0;
    return XXH3_64bits_withSeed(value->acc, value->acc_len, (uint64_t)value->number) | 1;
}

/* Find the earliest window that is open, is due, and contains a record. */
static bool model_due(const struct windows_model *model, int64_t *ret_end)
{
    const struct window_spec *spec = &model->spec;
    *ret_end = INT64_MAX;
    for (size_t key = 0; key < KEYS; key++) {
        for (size_t i = 0; i < model->now.counts[key]; i++) {
            const struct add *add = &model->adds[key][i];
            for (int64_t end = last_end(spec, add->time); contains(spec, end, add->time);
                 end -= spec->step_ms) {
                if (counts_in(model, add, end) && end > model->now.closed_end &&
                    end + spec->grace_ms <= model->now.watermark && end < *ret_end)
                    *ret_end = end;
            }
        }
    }
    return *ret_end != INT64_MAX;
}

/* Return whether row `a` comes before row `b`. */
static bool comes_before(const struct windows_model *model, const struct value *a, unsigned a_key,
    const struct value *b, unsigned b_key)
{
    if (model->spec.top && a->number != b->number)
        return a->number > b->number;
    return bytes_compare(key_of(a_key), key_of(b_key)) < 0;
}

#endif
