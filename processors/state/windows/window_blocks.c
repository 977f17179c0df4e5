/*
 * Summaries of blocks of slices, for windows with many steps. See windows.h.
 *
 * A day that hops by a minute has 1,440 slices, and each is read for 1,440 windows. So the time is
 * also cut into blocks of about sqrt(steps) steps. The summary of a block is a slice with the
 * combined values of all its slices. A window is read from the summaries of the blocks that it
 * contains, and from the single slices at its two ends: about 2 sqrt(steps) in all.
 *
 * Summaries are only a cache. Any change in a block drops its summary. It is built again when all
 * keys are read, or when the lookups of single keys have cost as much as building it.
 */
#include <string.h>

#include "processors/state/windows/windows.h"
#include "protocol/base/mem.h"

enum { BLOCKS_FROM_STEPS = 64 };

int64_t windows_block_ms(const struct window_spec *spec)
{
    int64_t steps = spec->size_ms / spec->step_ms, block = 1;
    if (steps < BLOCKS_FROM_STEPS)
        return 0;
    while (4 * block * block <= steps)
        block *= 2;
    return block * spec->step_ms;
}

/* Return the index of the first block that ends after `time`. */
static size_t find_block(const struct windows *windows, int64_t time)
{
    size_t low = 0, high = windows->block_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (windows->blocks[middle].start + windows->sum.block_ms <= time)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void windows_drop_blocks(struct windows *windows, int64_t from, int64_t to)
{
    size_t first = find_block(windows, from), after = first;
    for (; after < windows->block_count && windows->blocks[after].start <= to; after++) {
        struct window_block *block = &windows->blocks[after];
        size_t at = windows_find_slice(windows, block->start);
        for (size_t i = at; i < at + block->slices; i++)
            windows->live[i]->in_block = false;
        if (!block->summary)
            continue;
        windows->base.store.bytes -= block->summary->counted_bytes;
        slice_destroy(block->summary);
    }
    if (after > first)
        memmove(&windows->blocks[first], &windows->blocks[after],
            (windows->block_count - after) * sizeof(*windows->blocks));
    windows->block_count -= after - first;
}

struct window_block *windows_block_at(struct windows *windows, size_t at, int64_t end)
{
    int64_t block_ms = windows->sum.block_ms;
    if (!block_ms)
        return NULL;
    int64_t start = windows_round_down(windows, windows->live[at]->start, block_ms);
    if (start < end - windows->base.spec.size_ms || start + block_ms > end ||
        (at > 0 && windows->live[at - 1]->start >= start))
        return NULL;
    size_t index = find_block(windows, start);
    if (windows->live[at]->in_block)
        return &windows->blocks[index];
    mem_grow(windows->blocks, &windows->block_capacity, windows->block_count + 1);
    struct window_block *block = &windows->blocks[index];
    memmove(block + 1, block, (windows->block_count++ - index) * sizeof(*block));
    *block = (struct window_block){ .start = start };
    for (; at < windows->count && windows->live[at]->start < start + block_ms; at++) {
        struct slice *slice = windows->live[at];
        uint64_t epoch = slice_newest_epoch(slice);
        slice->in_block = true;
        block->slices++;
        block->cost += (int64_t)slice->count;
        block->epoch = epoch > block->epoch ? epoch : block->epoch;
    }
    return block;
}

/* Combine a value of a slice with that of its key in the summary. Returns false if that fails. */
static bool add_value(
    struct windows *windows, struct slice *summary, const struct slice *slice, uint32_t slot)
{
    const struct slice_entry *entry = &slice->entries[slot];
    struct window_value value = slice_value(slice, slot);
    bool created;
    uint32_t to = slice_get_entry(summary, slice_key(slice, entry), entry->hash, 0, &created);
    struct slice_entry *sum = &summary->entries[to];
    slice_set_home(summary, to, value.home);
    if (!summary->accs)
        return window_number_add(windows->base.decl->kind, &sum->number, value.number, created) ==
               0;
    struct out *merged = &windows->merged;
    merged->len = 0;
    out_bytes(merged, sum->acc->data, sum->acc->len);
    if (window_acc_merge(windows->base.decl, merged, created, value.acc) || merged->len > INT32_MAX)
        return false;
    slice_set_acc(summary, sum, bytes_of(merged->data, merged->len));
    return true;
}

/* Add the values of a slice to the summary, those of each key in the order of their `from`. */
static void add_slice(
    struct windows *windows, struct window_block *block, const struct slice *slice)
{
    uint16_t from = 0;
    for (size_t i = 0; i < slice->count; i++) {
        const struct slice_entry *entry = &slice->entries[i];
        from = entry->from > from ? entry->from : from;
        if (slice->has_partial &&
            slice_first_of_key(slice, slice_key(slice, entry), entry->hash) != (int64_t)i)
            continue;
        for (int64_t slot = (int64_t)i; slot >= 0; slot = slice_next_of_key(slice, slot)) {
            if (!add_value(windows, block->summary, slice, (uint32_t)slot))
                block->first_end = INT64_MAX;
        }
    }
    int64_t end = windows_first_end(windows, slice->start) + from * windows->base.spec.step_ms;
    block->first_end = end > block->first_end ? end : block->first_end;
}

const struct slice *windows_block_summary(
    struct windows *windows, struct window_block *block, size_t at, int64_t end, size_t keys)
{
    if (block->slices == 1)
        return NULL;
    if (!block->summary) {
        block->cost = keys == SIZE_MAX ? 0 : block->cost - (int64_t)(keys * block->slices);
        if (block->cost > 0)
            return NULL;
        block->summary = slice_create(block->start, windows->accs, false);
        for (size_t i = at; i < at + block->slices; i++)
            add_slice(windows, block, windows->live[i]);
        windows_count_bytes(windows, block->summary);
    }
    return end >= block->first_end ? block->summary : NULL;
}
