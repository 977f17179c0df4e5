/*
 * Reads the rows of a tumbling or hopping window: combines the values that its slices have for each
 * key. See windows.h.
 *
 * An early read first finds the keys that have changed, and then only the values of these keys.
 *
 * Numbers are combined at once. Accumulators are first collected as a list for each row, and then
 * merged in the order of their slices. Within a slice, the whole value comes before the partial
 * ones. So the result does not depend on the order in which the records of different slices came.
 */
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "processors/state/windows/spill/slice_spill.h"
#include "processors/state/windows/window_value.h"
#include "processors/state/windows/windows.h"
#include "protocol/base/mem.h"

enum { INDEX_SMALLEST = 64, ACC_ALIGNMENT = 8 };

/* An accumulator of a row. */
struct part {
    const struct slice *slice;
    uint32_t slot;
    uint32_t next; /* 1 + index of the next part of the row, or 0 */
};

/* The accumulators of a row. */
struct part_list {
    uint32_t first, last; /* 1 + index of the part, or 0 */
    size_t merged_at;     /* where the result is in window_rows.accs, if there are several parts */
};

struct reading {
    struct windows *windows;
    struct window_rows *rows;
    int64_t end;
    size_t slice, slice_end; /* the window's slices are live[slice] to live[slice_end - 1] */
    int64_t no_number;       /* identity element for combining numbers */
    bool unique;             /* each key comes only once */
    bool only_found;         /* skip keys that have no row yet */
    struct part *parts;
    size_t part_count, part_capacity;
    struct part_list *lists; /* one for each row */
    size_t list_capacity;
};

/* ---- rows by key ----------------------------------------------------------------------------- */

/* Build the index again, with room for `count` rows. */
static void index_rows(struct window_rows *rows, size_t count)
{
    size_t size = INDEX_SMALLEST;
    while (size < count * 2)
        size *= 2;
    if (size > rows->index_capacity) {
        mem_free(rows->index);
        rows->index = mem_alloc(size * sizeof(*rows->index));
        rows->index_capacity = size;
    }
    rows->index_size = size;
    memset(rows->index, 0, size * sizeof(*rows->index));
    for (size_t i = 0; i < rows->count; i++) {
        size_t at = rows->rows[i].hash & (size - 1);
        while (rows->index[at])
            at = (at + 1) & (size - 1);
        rows->index[at] = (uint32_t)i + 1;
    }
}

static inline struct window_row *add_row(
    struct reading *reading, const struct slice *slice, const struct slice_entry *entry)
{
    struct window_rows *rows = reading->rows;
    mem_grow(rows->rows, &rows->capacity, rows->count + 1);
    if (reading->windows->accs) {
        mem_grow(reading->lists, &reading->list_capacity, rows->count + 1);
        reading->lists[rows->count] = (struct part_list){ 0 };
    }
    struct window_row *row = &rows->rows[rows->count++];
    *row = (struct window_row){ .key = slice->keys + entry->key_at,
        .key_len = entry->key_len,
        .hash = entry->hash,
        .num = reading->no_number };
    return row;
}

/* Return the row with the key of an entry. If there is none, create it, or return NULL if
 * `only_found` is set. */
static inline struct window_row *get_row(
    struct reading *reading, const struct slice *slice, const struct slice_entry *entry)
{
    struct window_rows *rows = reading->rows;
    const uint8_t *key = slice->keys + entry->key_at;
    if (reading->unique)
        return add_row(reading, slice, entry);
    size_t mask = rows->index_size - 1, at = entry->hash & mask;
    for (; rows->index[at]; at = (at + 1) & mask) {
        struct window_row *row = &rows->rows[rows->index[at] - 1];
        if (row->hash == entry->hash && row->key_len == entry->key_len &&
            memcmp(row->key, key, entry->key_len) == 0)
            return row;
    }
    if (reading->only_found)
        return NULL;
    struct window_row *row = add_row(reading, slice, entry);
    rows->index[at] = (uint32_t)rows->count;
    if (rows->count * 2 > rows->index_size)
        index_rows(rows, rows->count * 2);
    return row;
}

/* ---- the values of a slice ------------------------------------------------------------------- */

static void add_part(struct reading *reading, size_t row, const struct slice *slice, uint32_t slot)
{
    struct part_list *list = &reading->lists[row];
    mem_grow(reading->parts, &reading->part_capacity, reading->part_count + 1);
    reading->parts[reading->part_count++] = (struct part){ slice, slot, 0 };
    uint32_t added = (uint32_t)reading->part_count;
    if (list->last)
        reading->parts[list->last - 1].next = added;
    else
        list->first = added;
    list->last = added;
}

static inline void add_value(
    struct reading *reading, struct window_row *row, const struct slice *slice, uint32_t slot)
{
    const struct windows *windows = reading->windows;
    int64_t number = slice->entries[slot].number;
    row->home = slice_home(slice, slot);
    if (windows->accs)
        add_part(reading, (size_t)(row - reading->rows->rows), slice, slot);
    else if (window_number_add(windows->base.decl->kind, &row->num, number, false))
        row->num = number < 0 ? INT64_MIN : INT64_MAX;
}

/* Add the values that the slice has for the key of a row, and that count in window `number`. */
static void add_values_of_key(
    struct reading *reading, struct window_row *row, const struct slice *slice, uint16_t number)
{
    struct bytes key = bytes_of(row->key, row->key_len);
    int64_t slot = slice_find(slice, key, row->hash, 0);
    if (slot >= 0)
        add_value(reading, row, slice, (uint32_t)slot);
    for (uint16_t from = 0; (slot = slice_next_partial(slice, key, row->hash, from)) >= 0;) {
        from = slice->entries[slot].from;
        if (from > number)
            return;
        add_value(reading, row, slice, (uint32_t)slot);
    }
}

/* Return whether the accumulators of a row already include those of this slice. */
static bool has_slice(
    const struct reading *reading, const struct window_row *row, const struct slice *slice)
{
    uint32_t last = reading->lists[row - reading->rows->rows].last;
    return last && reading->parts[last - 1].slice == slice;
}

/* Return the index of the window being read among the windows that contain the slice. */
static uint16_t window_number(const struct reading *reading, const struct slice *slice)
{
    return windows_number(reading->windows, reading->end, slice->start);
}

static void add_slice(struct reading *reading, const struct slice *slice)
{
    struct window_rows *rows = reading->rows;
    uint16_t number = slice->has_partial ? window_number(reading, slice) : 0;
    if (reading->only_found && rows->count < slice->count) {
        for (size_t i = 0; i < rows->count; i++)
            add_values_of_key(reading, &rows->rows[i], slice, number);
        return;
    }
    bool in_order = reading->windows->accs && slice->has_partial;
    for (size_t i = 0; i < slice->count; i++) {
        if (slice->entries[i].from > number)
            continue;
        struct window_row *row = get_row(reading, slice, &slice->entries[i]);
        if (row && !in_order)
            add_value(reading, row, slice, (uint32_t)i);
        else if (row && !has_slice(reading, row, slice))
            add_values_of_key(reading, row, slice, number);
    }
}

/* Create a row for each key that has changed in the slice after `epoch`. The values are added
 * later, or at once if reading->unique is set. */
static void add_changed_keys(struct reading *reading, const struct slice *slice, uint64_t epoch)
{
    uint16_t number = slice->has_partial ? window_number(reading, slice) : 0;
    for (uint32_t at = slice->newest; at && slice->changes[at - 1].epoch > epoch;
         at = slice->changes[at - 1].older) {
        if (slice->entries[at - 1].from > number)
            continue;
        struct window_row *row = get_row(reading, slice, &slice->entries[at - 1]);
        if (reading->unique)
            add_value(reading, row, slice, at - 1);
    }
}

void windows_sum_key(struct windows *windows, const struct slice *slice, struct bytes key,
    uint64_t hash, uint16_t number)
{
    for (int64_t slot = slice_first_of_key(slice, key, hash);
         slot >= 0 && slice->entries[slot].from <= number; slot = slice_next_of_key(slice, slot)) {
        struct window_value value = slice_value(slice, (uint32_t)slot);
        window_sum_add(&windows->sum, slice->start, &value);
    }
}

/* ---- merging accumulators -------------------------------------------------------------------- */

/* Merge the accumulators of a row and append the result to rows->accs. */
static void merge_parts(struct reading *reading, struct window_row *row, struct part_list *list)
{
    struct window_rows *rows = reading->rows;
    struct window_sum *sum = &reading->windows->sum;
    window_sum_begin(sum);
    for (uint32_t at = list->first; at; at = reading->parts[at - 1].next) {
        const struct part *part = &reading->parts[at - 1];
        struct window_value value = slice_value(part->slice, part->slot);
        window_sum_add(sum, part->slice->start, &value);
    }
    (void)window_sum_end(sum);
    rows->failed |= sum->failed;
    const struct bytes *merged = &sum->value.acc;
    list->merged_at = rows->accs.len;
    row->acc = bytes_of(NULL, merged->len);
    size_t size = merged->len + ACC_ALIGNMENT - merged->len % ACC_ALIGNMENT;
    uint8_t *to = out_add(&rows->accs, size);
    if (merged->len)
        memcpy(to, merged->data, merged->len);
}

static void merge_rows(struct reading *reading)
{
    struct window_rows *rows = reading->rows;
    for (size_t i = 0; i < rows->count; i++) {
        struct part_list *list = &reading->lists[i];
        const struct part *first = &reading->parts[list->first - 1];
        if (list->first == list->last)
            rows->rows[i].acc = slice_acc(&first->slice->entries[first->slot]);
        else
            merge_parts(reading, &rows->rows[i], list);
    }
    for (size_t i = 0; i < rows->count; i++) {
        if (!rows->rows[i].acc.data)
            rows->rows[i].acc.data = rows->accs.data + reading->lists[i].merged_at;
    }
}

/* ---- the order of rows ----------------------------------------------------------------------- */

static int compare_by_key(const void *left, const void *right)
{
    const struct window_row *a = left, *b = right;
    return bytes_compare(bytes_of(a->key, a->key_len), bytes_of(b->key, b->key_len));
}

int windows_compare_top(const struct window_row *a, const struct window_row *b)
{
    return a->num != b->num ? (a->num < b->num) - (a->num > b->num) : compare_by_key(a, b);
}

static int compare_by_number(const void *left, const void *right)
{
    return windows_compare_top(left, right);
}

/* Restore the order of the heap below index `at`. The root of the heap is the row
 * that sorts last. */
static void sift_heap(struct window_row *heap, size_t count, size_t at)
{
    for (;;) {
        size_t last = at, left = 2 * at + 1;
        for (size_t child = left; child < left + 2 && child < count; child++) {
            if (compare_by_number(&heap[child], &heap[last]) > 0)
                last = child;
        }
        if (last == at)
            return;
        struct window_row swap = heap[at];
        heap[at] = heap[last];
        heap[last] = swap;
        at = last;
    }
}

/* Keep only the `top` rows that sort first, but do not sort them. */
static void keep_top(struct window_rows *rows, size_t top)
{
    for (size_t i = top / 2; i-- > 0;)
        sift_heap(rows->rows, top, i);
    for (size_t i = top; i < rows->count; i++) {
        if (compare_by_number(&rows->rows[i], &rows->rows[0]) < 0) {
            rows->rows[0] = rows->rows[i];
            sift_heap(rows->rows, top, 0);
        }
    }
    rows->count = top;
}

static void remove_zeros(struct window_rows *rows)
{
    size_t kept = 0;
    for (size_t i = 0; i < rows->count; i++) {
        if (rows->rows[i].num == 0)
            continue;
        if (kept < i)
            rows->rows[kept] = rows->rows[i];
        kept++;
    }
    rows->count = kept;
}

bool windows_sort_rows(const struct windows *windows, struct window_rows *rows)
{
    uint32_t top = windows->base.spec.top;
    if (!windows_reports_zeros(windows))
        remove_zeros(rows);
    bool more = top && rows->count > top;
    if (more)
        keep_top(rows, top);
    if (rows->count)
        qsort(
            rows->rows, rows->count, sizeof(*rows->rows), top ? compare_by_number : compare_by_key);
    return more;
}

/* ---- reading a window ------------------------------------------------------------------------ */

static void begin_reading(struct reading *reading)
{
    reading->rows->count = reading->rows->accs.len = 0;
    reading->rows->failed = false;
    reading->only_found = false;
    index_rows(reading->rows, 0);
}

/* Return whether no row exists yet, and each key of the window comes only once. */
static bool has_unique_keys(const struct reading *reading)
{
    return !reading->rows->count && reading->slice_end == reading->slice + 1 &&
           !reading->windows->live[reading->slice]->has_partial;
}

/* Read the values of all keys. If `only_found` is set, read only those of keys that have a row. */
static void read_values(struct reading *reading)
{
    struct windows *windows = reading->windows;
    bool all = !reading->only_found;
    reading->unique = all && has_unique_keys(reading);
    if (all && !reading->unique)
        index_rows(reading->rows, windows->usual_rows);
    for (size_t i = reading->slice; i < reading->slice_end;) {
        struct window_block *block = windows_block_at(windows, i, reading->end);
        size_t keys = all ? SIZE_MAX : reading->rows->count;
        const struct slice *summary =
            block ? windows_block_summary(windows, block, i, reading->end, keys) : NULL;
        add_slice(reading, summary ? summary : windows->live[i]);
        i += summary ? block->slices : 1;
    }
    if (all)
        windows->usual_rows = reading->rows->count;
    if (windows->accs)
        merge_rows(reading);
}

/* Read the keys that have changed after the given epoch, and those that have a row already. */
static void read_changed_values(struct reading *reading, uint64_t epoch)
{
    struct windows *windows = reading->windows;
    reading->unique = has_unique_keys(reading);
    for (size_t i = reading->slice; i < reading->slice_end;) {
        const struct window_block *block = windows_block_at(windows, i, reading->end);
        if (block && block->epoch <= epoch)
            i += block->slices;
        else
            add_changed_keys(reading, windows->live[i++], epoch);
    }
    if (!reading->unique) {
        reading->only_found = true;
        read_values(reading);
    } else if (windows->accs) {
        merge_rows(reading);
    }
}

/* Create the row of a key that the window has. */
static void add_key(struct reading *reading, struct bytes key)
{
    uint64_t hash = XXH3_64bits(key.data, key.len);
    for (size_t i = reading->slice_end; i-- > reading->slice;) {
        const struct slice *slice = reading->windows->live[i];
        int64_t slot = slice_first_of_key(slice, key, hash);
        if (slot >= 0) {
            (void)get_row(reading, slice, &slice->entries[slot]);
            return;
        }
    }
}

/* Compute the top keys of a window from its previous top list and the keys changed since. Returns
 * false if all keys must be read instead: see window_top.c. */
static bool read_known_top(struct reading *reading, const struct window_top *top, bool *ret_more)
{
    struct window_rows *rows = reading->rows;
    for (uint32_t i = 0; i < top->count; i++)
        add_key(reading, top->keys[i]);
    read_changed_values(reading, top->epoch);
    *ret_more = windows_sort_rows(reading->windows, rows) || !top->complete;
    return windows_top_is_enough(top, rows);
}

static void read_top(struct reading *reading)
{
    struct windows *windows = reading->windows;
    const struct window_report *report = windows_find_report(windows, reading->end);
    bool more;
    if (!report || !report->top || !read_known_top(reading, report->top, &more)) {
        begin_reading(reading);
        read_values(reading);
        more = windows_sort_rows(windows, reading->rows);
    }
    windows_keep_top(windows, reading->end, reading->rows, !more);
}

void windows_read(
    struct window_store *store, const struct window_id *id, bool early, struct window_rows *ret)
{
    struct windows *windows = windows_of(store);
    uint16_t kind = store->decl->kind;
    struct reading reading = { .windows = windows,
        .rows = ret,
        .no_number = kind == MR_STORE_WINDOW_MIN   ? INT64_MAX
                     : kind == MR_STORE_WINDOW_MAX ? INT64_MIN
                                                   : 0,
        .end = id->end,
        .slice = windows_find_slice(windows, id->start),
        .slice_end = windows_find_slice(windows, id->end) };
    const struct window_report *report = early ? windows_find_report(windows, id->end) : NULL;
    if (early)
        windows->read_epoch = windows->epoch++;
    if (windows->spill && slice_spill_read(windows, id, early, ret))
        return;
    begin_reading(&reading);
    if (early && store->spec.top) {
        read_top(&reading);
    } else {
        if (early)
            read_changed_values(&reading, report ? report->epoch : 0);
        else
            read_values(&reading);
        (void)windows_sort_rows(windows, ret);
    }
    mem_free(reading.parts);
    mem_free(reading.lists);
}
