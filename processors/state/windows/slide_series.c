/*
 * The records of one key. See slide_series.h.
 *
 * The tree has no pointers. Its nodes are ranges of the array of points: a range is divided at the
 * highest bit in which its times differ. The value of a node is cached at the index where its right
 * half begins, together with the sizes of both halves, which distinguish different ranges.
 */
#include "processors/state/windows/slide_series.h"

#include <errno.h>

#include "processors/state/windows/window_value.h"
#include "protocol/base/mem.h"

size_t slide_series_bytes(const struct slide_series *series)
{
    return series->capacity * sizeof(*series->points) +
           series->delay_capacity * sizeof(*series->delays) + series->merged.capacity +
           series->acc_bytes;
}

/* ---- values ---------------------------------------------------------------------------------- */

static bool has_accs(const struct slide_series *series)
{
    return series->decl->kind == MR_STORE_WINDOW;
}

static struct bytes acc_of(const struct slide_series *series, union slide_value value)
{
    return has_accs(series) ? bytes_of(value.acc->data, value.acc->len) : (struct bytes){ NULL, 0 };
}

static bool has_totals(const struct slide_series *series)
{
    return series->decl->kind == MR_STORE_WINDOW_COUNT;
}

union slide_value slide_value_new(struct slide_series *series, int64_t number, struct bytes acc)
{
    if (!has_accs(series))
        return (union slide_value){ .number = number };
    struct slide_acc *copy = mem_alloc(sizeof(*copy) + acc.len);
    copy->len = acc.len;
    if (acc.len)
        memcpy(copy->data, acc.data, acc.len);
    series->acc_bytes += sizeof(*copy) + acc.len;
    return (union slide_value){ .acc = copy };
}

void slide_value_free(struct slide_series *series, union slide_value value)
{
    if (!has_accs(series))
        return;
    series->acc_bytes -= sizeof(*value.acc) + value.acc->len;
    mem_free(value.acc);
}

int slide_value_add(struct slide_series *series, union slide_value value, int64_t number,
    struct bytes acc, union slide_value *ret)
{
    *ret = value;
    if (!has_accs(series))
        return window_number_add(series->decl->kind, &ret->number, number, false);
    struct out *merged = &series->merged;
    int r = window_acc_merge(series->decl, merged, true, acc_of(series, value));
    if (r == 0)
        r = window_acc_merge(series->decl, merged, false, acc);
    if (r == 0)
        *ret = slide_value_new(series, 0, bytes_of(merged->data, merged->len));
    return r;
}

/* ---- the tree -------------------------------------------------------------------------------- */

/* Return the index at which the right half of a range with at least two points begins. */
static size_t split(const struct slide_series *series, size_t begin, size_t end)
{
    const struct slide_point *first = &series->points[begin], *last = &series->points[end - 1];
    bool by_time = first->time != last->time;
    uint64_t differ = (uint64_t)(by_time ? first->time ^ last->time : first->from ^ last->from);
    int64_t mask = -(INT64_C(1) << (63 - __builtin_clzll(differ)));
    int64_t time = by_time ? last->time & mask : last->time;
    int64_t from = by_time ? 0 : last->from & mask;
    while (begin < end) {
        size_t middle = begin + (end - begin) / 2;
        const struct slide_point *point = &series->points[middle];
        if (point->time < time || (point->time == time && point->from < from))
            begin = middle + 1;
        else
            end = middle;
    }
    return begin;
}

static void forget_node(struct slide_series *series, size_t index)
{
    struct slide_node *node = &series->points[index].cache.node;
    if (node->left)
        slide_value_free(series, node->value);
    node->left = 0;
}

/* Invalidate the cached values that depend on the point at `index`. */
static void forget(struct slide_series *series, size_t index)
{
    if (index >= series->cached)
        return;
    if (has_totals(series)) {
        series->cached = index;
        return;
    }
    for (size_t begin = 0, end = series->count; end - begin > 1;) {
        size_t middle = split(series, begin, end);
        forget_node(series, middle);
        *(index < middle ? &end : &begin) = middle;
    }
}

/* Return the combined value of the points from `begin` to `end` - 1; NULL if `merge` has failed. */
static const union slide_value *read_node(struct slide_series *series, size_t begin, size_t end)
{
    if (end - begin == 1)
        return &series->points[begin].value;
    size_t middle = split(series, begin, end);
    struct slide_node *node = &series->points[middle].cache.node;
    if (node->left == middle - begin && node->right == end - middle)
        return &node->value;
    const union slide_value *left = read_node(series, begin, middle);
    const union slide_value *right = left ? read_node(series, middle, end) : NULL;
    union slide_value value;
    if (!right || slide_value_add(series, *left, right->number, acc_of(series, *right), &value))
        return NULL;
    forget_node(series, middle);
    *node = (struct slide_node){ (uint32_t)(middle - begin), (uint32_t)(end - middle), value };
    return &node->value;
}

/* ---- points ---------------------------------------------------------------------------------- */

/* Return whether the point at `index` is before (time, from). */
static bool is_before(const struct slide_series *series, size_t index, int64_t time, int64_t from)
{
    const struct slide_point *point = &series->points[index];
    return point->time < time || (point->time == time && point->from < from);
}

/* Search like slide_find, but outwards from the index `near`: close points are found faster. */
static size_t search(const struct slide_series *series, size_t near, int64_t time, int64_t from)
{
    size_t low = 0, high = series->count, step = 1;
    if (near < high && is_before(series, near, time, from)) {
        for (low = near + 1; low + step < high && is_before(series, low + step, time, from);
             step *= 2)
            low += step + 1;
        high = low + step < high ? low + step : high;
    } else {
        for (high = near < high ? near : high;
             high > step && !is_before(series, high - step, time, from); step *= 2)
            high -= step;
        low = high > step ? high - step + 1 : 0;
    }
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (is_before(series, middle, time, from))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

size_t slide_find(const struct slide_series *series, int64_t time, int64_t from)
{
    return search(series, series->count, time, from);
}

/* Add an element to `delays`, or do nothing if it exists. */
static void add_delay(struct slide_series *series, int64_t time, int64_t from)
{
    size_t at = series->delay_count;
    while (
        at > 0 && (series->delays[at - 1].time > time ||
                      (series->delays[at - 1].time == time && series->delays[at - 1].from > from)))
        at--;
    if (at > 0 && series->delays[at - 1].time == time && series->delays[at - 1].from == from)
        return;
    mem_grow(series->delays, &series->delay_capacity, series->delay_count + 1);
    memmove(&series->delays[at + 1], &series->delays[at],
        (series->delay_count - at) * sizeof(*series->delays));
    series->delays[at] = (struct slide_delay){ time, from };
    series->delay_count++;
}

void slide_insert(struct slide_series *series, size_t index, const struct slide_point *point)
{
    size_t after = series->count - index;
    mem_grow(series->points, &series->capacity, series->count + 1);
    memmove(&series->points[index + 1], &series->points[index], after * sizeof(*series->points));
    series->points[index] = *point;
    series->count++;
    if (point->from > point->time)
        add_delay(series, point->time, point->from);
    if (index < series->cached) {
        series->cached++;
        forget(series, index);
    }
}

void slide_remove(struct slide_series *series, size_t index)
{
    size_t after = series->count - index - 1;
    forget(series, index);
    if (index < series->cached)
        series->cached--;
    slide_value_free(series, series->points[index].value);
    memmove(&series->points[index], &series->points[index + 1], after * sizeof(*series->points));
    series->count--;
}

union slide_value slide_replace(struct slide_series *series, size_t index, union slide_value value)
{
    union slide_value old = series->points[index].value;
    forget(series, index);
    series->points[index].value = value;
    return old;
}

/* Remove the first `removed` points. */
static void remove_first(struct slide_series *series, size_t removed)
{
    if (!removed)
        return;
    for (size_t i = 0; i < removed; i++) {
        slide_value_free(series, series->points[i].value);
        if (!has_totals(series))
            forget_node(series, i);
    }
    series->count -= removed;
    memmove(series->points, &series->points[removed], series->count * sizeof(*series->points));
    series->cached -= removed < series->cached ? removed : series->cached;
    series->low -= removed < series->low ? removed : series->low;
    series->high -= removed < series->high ? removed : series->high;
}

void slide_trim(struct slide_series *series, int64_t size_ms, int64_t time)
{
    size_t removed = search(series, 0, time - size_ms + 1, 0), kept = 0;
    if (removed > series->count / 4) /* so that the remaining points are rarely moved */
        remove_first(series, removed);
    for (size_t i = 0; i < series->delay_count; i++) {
        if (series->delays[i].from > time)
            series->delays[kept++] = series->delays[i];
    }
    series->delay_count = kept;
}

/* ---- results --------------------------------------------------------------------------------- */

/* Return the sum of the points from `begin` to `end` - 1. */
static slide_total read_total(struct slide_series *series, size_t begin, size_t end)
{
    for (; series->cached < end; series->cached++) {
        size_t i = series->cached;
        series->points[i].cache.total =
            (i > 0 ? series->points[i - 1].cache.total : 0) + series->points[i].value.number;
    }
    return series->points[end - 1].cache.total - series->points[begin].cache.total +
           series->points[begin].value.number;
}

/* Find the next point in a range that does not count in the result at `time`. `delay` is an index
 * in series->delays, which is advanced. Returns `end` if there is none. */
static size_t next_delayed(
    const struct slide_series *series, size_t begin, size_t end, int64_t time, size_t *delay)
{
    while (*delay < series->delay_count) {
        const struct slide_delay *next = &series->delays[(*delay)++];
        size_t index = next->from > time ? search(series, begin, next->time, next->from) : end;
        if (index >= begin && index < end && slide_is_at(series, index, next->time, next->from))
            return index;
    }
    return end;
}

static int read_sum(
    struct slide_series *series, size_t begin, size_t end, int64_t time, union slide_value *ret)
{
    slide_total sum = read_total(series, begin, end);
    for (size_t delay = 0, at; (at = next_delayed(series, begin, end, time, &delay)) < end;)
        sum -= series->points[at].value.number;
    ret->number = sum > INT64_MAX ? INT64_MAX : sum < INT64_MIN ? INT64_MIN : (int64_t)sum;
    return 0;
}

/* Replace series->result, and free the previous accumulator. */
static void set_result(struct slide_series *series, struct slide_acc *acc)
{
    if (series->result)
        slide_value_free(series, (union slide_value){ .acc = series->result });
    series->result = acc;
}

/* Combine the nodes of a range, skipping the points that do not count at `time`. */
static int read_tree(
    struct slide_series *series, size_t begin, size_t end, int64_t time, union slide_value *ret)
{
    bool first = true;
    set_result(series, NULL);
    for (size_t delay = 0, stop; begin < end; begin = stop + 1) {
        stop = next_delayed(series, begin, end, time, &delay);
        if (stop == begin)
            continue;
        const union slide_value *part = read_node(series, begin, stop);
        if (!part)
            return -ECANCELED;
        union slide_value whole = *part;
        if (!first && slide_value_add(series, *ret, part->number, acc_of(series, *part), &whole))
            return -ECANCELED;
        if (!first && has_accs(series))
            set_result(series, whole.acc);
        *ret = whole;
        first = false;
    }
    return 0;
}

int slide_read(struct slide_series *series, int64_t size_ms, int64_t time, union slide_value *ret)
{
    size_t begin = series->low = search(series, series->low, time - size_ms + 1, 0);
    size_t end = series->high = search(series, series->high, time + 1, 0);
    if (has_totals(series))
        return read_sum(series, begin, end, time, ret);
    int r = read_tree(series, begin, end, time, ret);
    series->cached = end > series->cached ? end : series->cached;
    return r;
}

void slide_series_done(struct slide_series *series)
{
    remove_first(series, series->count);
    set_result(series, NULL);
    mem_free(series->points);
    mem_free(series->delays);
    out_done(&series->merged);
}
