/*
 * A Bloom filter of the groups in a map. See spill_may_have_group in spill.h.
 *
 * A join asks for the group of every record, and the map seldom has it. Without the filter each
 * question would open a cursor, which reads a block of every level of the map.
 *
 * The filter is built in the order of the keys, a little for each question that it can't answer
 * yet. So it costs nothing if nobody asks, and a restart does not wait for it. When half as many
 * rows have been added as the map had, it is built again, without the rows that have gone.
 */
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "processors/state/spill/spill_internal.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

enum {
    ROWS_OF_WORD = 4, /* with 6 after growth, 2 % of the missing groups seem to exist */
    ROOM_MIN = 64,
    QUESTIONS_OF_STEP = 32,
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
    if (!spill->filter.words)
        return;
    if (spill->filter.room-- > 0)
        add_key(spill, key);
    else
        spill_filter_free(spill);
}

static void create_filter(struct store_spill *spill)
{
    const struct spill_state *state = &spill->state;
    int64_t rows = state->row_bytes / (state->put_bytes / state->put_rows);
    int64_t words =
        int64_min((rows + ROOM_MIN) / ROWS_OF_WORD, (int64_t)(spill->store->filter_bytes / 8 + 1));
    spill->filter = (struct spill_filter){ .word_count = (size_t)int64_min(words, UINT32_MAX),
        .room = rows / 2 + ROOM_MIN };
    spill->filter.words = mem_zalloc_huge(spill->filter.word_count * sizeof(uint64_t));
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
    filter->unanswered = 0;
    disk_cursor_close(cursor);
}

bool spill_may_have_group(struct store_spill *spill, struct bytes group)
{
    struct spill_filter *filter = &spill->filter;
    uint64_t bits;
    if (!spill->state.put_rows)
        return false;
    if (!filter->words)
        create_filter(spill);
    if (filter->complete ||
        bytes_compare(group, spill_group(spill, spill_bytes(&filter->from))) < 0) {
        const uint64_t *word = word_of(filter, group, &bits);
        return (*word & bits) == bits;
    }
    if (++filter->unanswered == QUESTIONS_OF_STEP)
        build_step(spill);
    return true;
}
