/*
 * Reads the keys in memory and on disk for a query. See key_spill.h.
 *
 * Keys move between memory and disk during a query, so both are read in one order: that of the rows
 * on disk. The keys in memory are sorted when a query begins, and again after each eviction.
 */
#include <stdlib.h>

#include "processors/state/store_read.h"
#include "processors/state/windows/spill/key_spill.h"
#include "processors/state/windows/spill/ordered.h"
#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"

enum { CURSOR_OF_STORE = 1, CURSOR_TICKET = 2 };
enum { PREFIX_SIZE = 1 + ORDERED_SIZE };

static void list_key(void *context, const struct spilled_key *key)
{
    struct key_spill *spill = context;
    out_sized(&spill->listed, key_spill_row_key(spill, key->key));
    spill->sorted_count++;
}

static int compare(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void sort_keys(struct key_spill *spill)
{
    spill->listed.len = spill->sorted_count = 0;
    spill->ops->each(spill->store, list_key, spill);
    spill->sorted = mem_realloc(spill->sorted, (spill->sorted_count + 1) * sizeof(*spill->sorted));
    struct cursor from = cursor_of(ordered_bytes(&spill->listed));
    for (size_t i = 0; i < spill->sorted_count; i++)
        spill->sorted[i] = cursor_sized(&from);
    qsort(spill->sorted, spill->sorted_count, sizeof(*spill->sorted), compare);
}

/* Return the index of the first key in memory that is not before `key`. */
static size_t find_key(const struct key_spill *spill, struct bytes key)
{
    size_t low = 0, high = spill->sorted_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(spill->sorted[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Read the windows of a key, given its row on disk or null. Returns false if some are left. */
static bool read_key(
    struct key_spill *spill, struct bytes key, struct bytes row, struct store_read *read)
{
    struct spilled_key stored;
    bool on_disk = !key_spill_is_taken(spill, key) && key_spill_read_row(spill, key, row, &stored);
    return spill->ops->query(spill->store, key, on_disk ? &stored : NULL, read);
}

/* Read the keys from `low` on. Returns false, with a new ticket, if the effort is used up. */
static bool read_keys(
    struct key_spill *spill, struct disk_cursor *cursor, struct bytes low, struct store_read *read)
{
    uint64_t *at = read->cursor.at;
    struct bytes stored, row, none = { NULL, 0 };
    bool more = disk_cursor_next(cursor, &stored, &row);
    for (size_t i = find_key(spill, low); more || i < spill->sorted_count; read->effort--) {
        int order = !more                      ? 1
                    : i == spill->sorted_count ? -1
                                               : bytes_compare(stored, spill->sorted[i]);
        struct bytes next = order <= 0 ? stored : spill->sorted[i];
        if (next.len < PREFIX_SIZE) {
            disk_map_fail(spill->map);
            break;
        }
        if (!bytes_equal(next, low))
            at[CURSOR_OF_STORE] = 0;
        struct bytes key = bytes_of(next.data + PREFIX_SIZE, next.len - PREFIX_SIZE);
        if (read->effort <= 0 || !read_key(spill, key, order <= 0 ? row : none, read)) {
            at[CURSOR_TICKET] = bookmarks_put(&spill->bookmarks, at[CURSOR_TICKET], next);
            return false;
        }
        i += order >= 0;
        if (order <= 0)
            more = disk_cursor_next(cursor, &stored, &row);
    }
    return true;
}

void key_spill_query(struct key_spill *spill, struct store_read *read)
{
    static const uint8_t bounds[] = { KEYS_ROWS, KEYS_ROWS + 1 };
    if (read->key.data) {
        struct bytes row = disk_map_get(spill->map, key_spill_row_key(spill, read->key));
        read->done = read_key(spill, read->key, row, read);
        return;
    }
    struct bytes low = bookmarks_get(&spill->bookmarks, read->cursor.at[CURSOR_TICKET]);
    if (!low.data || !spill->sorted)
        sort_keys(spill);
    if (!low.data)
        low = bytes_of(&bounds[0], 1);
    struct disk_cursor *cursor =
        disk_cursor_open(spill->map, (struct disk_range){ low, bytes_of(&bounds[1], 1) }, false);
    read->done = read_keys(spill, cursor, low, read);
    disk_cursor_close(cursor);
}
