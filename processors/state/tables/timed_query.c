/*
 * timed_query.c - reads the rows of a timed table for a query (store_read.h).
 *
 * The order of the keys must not depend on the size of the hash table, which can change between two
 * calls. So keys are ordered by a rank: the hash with its bits reversed, followed by other bits
 * that distinguish keys with equal hashes. The keys that hash to one slot are adjacent in this
 * order, whatever the size of the table.
 *
 * The cursor holds the rank of the next key. If some values of this key were already returned, it
 * also holds the time of the last one and 1 + its number.
 */
#include <xxhash.h>

#include "processors/state/store_read.h"
#include "processors/state/tables/row_tree.h"
#include "processors/state/tables/timed_spill.h"

enum { HASH_BITS = 32 };

static uint32_t reverse_bits(uint32_t bits)
{
    bits = (bits >> 1 & 0x55555555) | (bits & 0x55555555) << 1;
    bits = (bits >> 2 & 0x33333333) | (bits & 0x33333333) << 2;
    bits = (bits >> 4 & 0x0f0f0f0f) | (bits & 0x0f0f0f0f) << 4;
    return __builtin_bswap32(bits);
}

uint64_t timed_place_of(struct bytes key)
{
    uint64_t hash = XXH3_64bits(key.data, key.len);
    return (uint64_t)reverse_bits((uint32_t)hash) << HASH_BITS | hash >> HASH_BITS;
}

/* Find the key with the lowest rank >= `from` among those that hash to `slot`. */
static row_ref find_in_slot(
    const struct timed_table *table, uint32_t slot, uint64_t from, uint64_t *ret_place)
{
    size_t mask = table->slot_count - 1;
    row_ref found = ROW_NONE;
    for (size_t at = slot; table->slots[at].root; at = (at + 1) & mask) {
        if ((table->slots[at].hash & mask) != slot)
            continue;
        uint64_t place = timed_place_of(row_key(row_at(&table->log, table->slots[at].root)));
        if (place < from || (found && place >= *ret_place))
            continue;
        found = table->slots[at].root;
        *ret_place = place;
    }
    return found;
}

/* Move the cursor to the next key. Returns the root of its rows. Returns ROW_NONE at the end, with
 * read->done set, or if the effort is used up. */
static row_ref find_next_key(const struct timed_table *table, struct store_read *read)
{
    int bits = __builtin_ctzll(table->slot_count);
    uint64_t *cursor = read->cursor.at, place = 0;
    for (; read->effort > 0; read->effort--) {
        uint32_t slot = reverse_bits((uint32_t)(cursor[TIMED_CURSOR_PLACE] >> HASH_BITS)) &
                        (uint32_t)(table->slot_count - 1);
        row_ref root = find_in_slot(table, slot, cursor[TIMED_CURSOR_PLACE], &place);
        if (root) {
            if (place != cursor[TIMED_CURSOR_PLACE])
                read->cursor = (struct state_cursor){ { place } };
            return root;
        }
        uint64_t next = (cursor[TIMED_CURSOR_PLACE] >> (64 - bits)) + 1;
        read->done = next == table->slot_count;
        if (read->done)
            break;
        read->cursor = (struct state_cursor){ { next << (64 - bits) } };
    }
    return ROW_NONE;
}

void timed_return_row(struct store_read *read, const struct store_row *row)
{
    const struct state_row state = {
        .has = STATE_TIME, .key = row->key, .value = row->value, .time = row->time
    };
    read->each(read, &state);
}

static void return_row(struct store_read *read, const struct row *row)
{
    const struct store_row found = row_read(row);
    timed_return_row(read, &found);
}

/* Return the row of the key's first value after the cursor. */
static row_ref find_next_value(
    const struct timed_table *table, row_ref root, const struct store_read *read)
{
    int64_t time = (int64_t)read->cursor.at[TIMED_CURSOR_TIME];
    uint64_t number = read->cursor.at[TIMED_CURSOR_NUMBER];
    row_ref next, last = ROW_NONE;
    if (number)
        last = row_tree_find(&table->log, root, time, (uint32_t)number - 1);
    if (last)
        return row_tree_next(&table->log, root, last);
    (void)row_tree_floor(&table->log, root, number ? time : INT64_MIN, &next);
    return next;
}

/* Pass the values of the key at the cursor to read->each. Returns false if the effort is used
 * up. */
static bool read_values(const struct timed_table *table, row_ref root, struct store_read *read)
{
    struct bytes key = row_key(row_at(&table->log, root));
    if (read->time != READ_ALL_TIMES) {
        row_ref row = timed_find_row(table, key, read->time, read->time);
        if (row)
            return_row(read, row_at(&table->log, row));
        read->effort--;
        return true;
    }
    for (row_ref at = find_next_value(table, root, read); at;
         at = row_tree_next(&table->log, root, at)) {
        if (read->effort <= 0)
            return false;
        const struct row *row = row_at(&table->log, at);
        return_row(read, row);
        read->cursor.at[TIMED_CURSOR_TIME] = (uint64_t)row->time;
        read->cursor.at[TIMED_CURSOR_NUMBER] = (uint64_t)row_number(row) + 1;
        read->effort--;
    }
    return true;
}

void timed_query(struct state_store *store, struct store_read *read)
{
    struct timed_table *table = timed_table_of(store);
    row_ref root;
    if (table->spill) {
        timed_merge_query(table, read);
        return;
    }
    if (read->key.data) {
        root = timed_find(table, read->key)->root;
        read->done = !root || read_values(table, root, read);
        return;
    }
    while ((root = find_next_key(table, read)) && read_values(table, root, read)) {
        read->done = read->cursor.at[TIMED_CURSOR_PLACE] == UINT64_MAX;
        if (read->done)
            return;
        read->cursor = (struct state_cursor){ { read->cursor.at[TIMED_CURSOR_PLACE] + 1 } };
    }
}
