/*
 * A Bloom filter of the groups in a map. Without groups, each key is a group of its own.
 *
 * A join asks for the group of every record, and a count for every new key. The map has a filter
 * for keys, too, but this one is 50 times as fast, and spares a join its cursors.
 *
 * The filter is built in the order of the keys, a little for each read that it might have spared.
 * So it costs nothing if all keys are found, and a restart does not wait for it. It is built again
 * when the rows have doubled and it may still grow, when many of its rows have been deleted, or
 * when other stores need its memory.
 */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "processors/state/spill/spill_internal.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

enum {
    ROWS_OF_WORD = 3, /* with 6 after growth, 2 % of the missing groups seem to exist */
    ROWS_MIN = 64,
    MISSES_OF_STEP = 32,
    ROWS_OF_STEP = 8192,
};

/* Return the word of a group, and in *ret_bits its three bits in that word. */
static uint64_t *word_of(const struct spill_filter *filter, struct bytes group, uint64_t *ret_bits)
{
    uint64_t hash = XXH3_64bits(group.data, group.len), one = 1;
    *ret_bits = one << (hash & 63) | one << (hash >> 6 & 63) | one << (hash >> 12 & 63);
    return &filter->words[(hash >> 32) * filter->word_count >> 32];
}

static void add_key(struct store_spill *spill, struct bytes key)
{
    uint64_t bits, *word = word_of(&spill->filter, spill_group(spill, key), &bits);
    *word |= bits;
}

void spill_filter_free(struct store_spill *spill)
{
    struct spill_filter *filter = &spill->filter;
    mem_free_huge(filter->words, filter->word_count * sizeof(uint64_t));
    out_done(&filter->from);
    *filter = (struct spill_filter){ 0 };
}

void spill_filter_add(struct store_spill *spill, struct bytes key)
{
    if (spill->filter.words)
        add_key(spill, key);
}

/* Return the estimated number of rows in the map, which has had at least one. */
static size_t count_rows(const struct spill_state *state)
{
    return (size_t)(state->row_bytes / (state->put_bytes / state->put_rows)) + ROWS_MIN;
}

static size_t words_max(const struct store_spill *spill)
{
    return spill->store->filter_bytes / sizeof(uint64_t) + 1;
}

/* Return the size for a new filter. One that could not double later gets all its memory at once. */
static size_t words_wanted(const struct store_spill *spill)
{
    size_t words = count_rows(&spill->state) / ROWS_OF_WORD;
    return 2 * words > words_max(spill) ? words_max(spill) : words;
}

void spill_filter_flushed(struct store_spill *spill)
{
    const struct spill_filter *filter = &spill->filter;
    if (filter->words && (words_wanted(spill) >= 2 * filter->word_count ||
                             filter->word_count > words_max(spill) / 2 * 3 + 1 ||
                             filter->deleted > count_rows(&spill->state)))
        spill_filter_free(spill);
}

/* Add the groups of the next rows of the map. */
static void build_step(struct store_spill *spill)
{
    struct spill_filter *filter = &spill->filter;
    struct disk_cursor *cursor =
        spill_open_cursor(spill, (struct disk_range){ .low = spill_bytes(&filter->from) }, false);
    struct store_row row;
    size_t left = (size_t)int64_min(ROWS_OF_STEP, (int64_t)filter->word_count);
    while (!(filter->complete = !spill_next_row(spill, cursor, &row)) && left-- > 0)
        add_key(spill, row.key);
    if (!filter->complete)
        spill_copy(&filter->from, row.key);
    disk_cursor_close(cursor);
}

/* Return whether the filter has all rows of a group. */
static bool covers(const struct store_spill *spill, struct bytes group)
{
    const struct spill_filter *filter = &spill->filter;
    return filter->complete ||
           bytes_compare(group, spill_group(spill, spill_bytes(&filter->from))) < 0;
}

bool spill_filter_passes(const struct store_spill *spill, struct bytes group)
{
    uint64_t bits;
    if (!covers(spill, group))
        return spill->state.put_rows > 0;
    const uint64_t *word = word_of(&spill->filter, group, &bits);
    return (*word & bits) == bits;
}

void spill_filter_missed(struct store_spill *spill, struct bytes group)
{
    struct spill_filter *filter = &spill->filter;
    /* A filter that began during a flush would lack the rows written before. */
    if (spill->flushing || covers(spill, group) || ++filter->misses < MISSES_OF_STEP)
        return;
    if (!filter->words) {
        filter->word_count = words_wanted(spill);
        filter->words = mem_zalloc_huge(filter->word_count * sizeof(uint64_t));
        filter->deleted = 0;
    }
    filter->misses = 0;
    build_step(spill);
}

bool spill_may_have_group(struct store_spill *spill, struct bytes group)
{
    if (!spill_filter_passes(spill, group))
        return false;
    spill_filter_missed(spill, group);
    return true;
}
