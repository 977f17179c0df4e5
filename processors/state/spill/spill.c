/*
 * Reads and flushes the rows in a map. See spill.h.
 *
 * An entry of the map has SPILL_ROWS and the key of its row as its key. Its value is
 *     u8 flags | i64 time | u64 home, with HAS_HOME | the value of the row
 *
 * To know the size of all rows, a flush would have to read the rows that it replaces. It does so
 * only for a random sample.
 */
#include <errno.h>

#include "processors/state/spill/spill_internal.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

enum {
    VERSION = 1,
    HAS_HOME = 1,
    IS_NULL = 2,
    HEAD_SIZE = 1 + 8,
    SAMPLES = 128,     /* a flush of n keys reads about SAMPLES * ln(n / SAMPLES) old rows */
    EXPIRE_VISITS = 2, /* for each row of a flush */
    EXPIRE_VISITS_MIN = 16,
};

/* ---- the meta data --------------------------------------------------------------------------- */

static int read_meta(struct store_spill *spill, struct bytes meta)
{
    struct spill_state *state = &spill->state;
    if (meta.len < sizeof(*state))
        return -EBADMSG;
    memcpy(state, meta.data, sizeof(*state));
    size_t first = (size_t)state->expire_from_len, both = meta.len - sizeof(*state);
    if (state->version != VERSION || (uint64_t)state->part_count > SPILL_PARTS || first > both)
        return -EBADMSG;
    spill_copy(&spill->expire_from, bytes_of(meta.data + sizeof(*state), first));
    spill_copy(&spill->rewrite_from, bytes_of(meta.data + sizeof(*state) + first, both - first));
    return 0;
}

static void write_meta(struct store_spill *spill)
{
    spill->state.expire_from_len = (int64_t)spill->expire_from.len;
    spill_copy(&spill->value, bytes_of(&spill->state, sizeof(spill->state)));
    out_bytes(&spill->value, spill->expire_from.data, spill->expire_from.len);
    out_bytes(&spill->value, spill->rewrite_from.data, spill->rewrite_from.len);
    disk_map_set_meta(spill->map, spill_bytes(&spill->value));
}

int spill_open(struct state_store *store, struct disk_map *map, const struct spill_spec *spec,
    struct store_spill **ret)
{
    struct bytes meta = disk_map_meta(map);
    struct store_spill *spill = mem_alloc(sizeof(*spill));
    *spill = (struct store_spill){ .store = store,
        .map = map,
        .spec = *spec,
        .state = { .version = VERSION,
            .oldest = INT64_MAX,
            .newest = INT64_MIN,
            .pass_oldest = INT64_MAX },
        .now = INT64_MIN,
        .live_from = INT64_MIN,
        .random = random_seeded(VERSION) };
    int r = meta.data ? read_meta(spill, meta) : 0;
    if (r)
        spill_close(spill);
    *ret = r ? NULL : spill;
    return r;
}

void spill_close(struct store_spill *spill)
{
    if (!spill)
        return;
    spill_filter_free(spill);
    spill_queries_free(spill);
    out_done(&spill->expire_from);
    out_done(&spill->rewrite_from);
    out_done(&spill->rewritten.from);
    out_done(&spill->key);
    out_done(&spill->high);
    out_done(&spill->value);
    mem_free(spill);
}

struct disk_map *spill_map(const struct store_spill *spill)
{
    return spill->map;
}

int64_t spill_newest(const struct store_spill *spill)
{
    return spill->state.newest;
}

/* ---- reading --------------------------------------------------------------------------------- */

static struct bytes map_key(struct out *to, struct bytes key)
{
    to->len = 0;
    *out_add(to, 1) = SPILL_ROWS;
    out_bytes(to, key.data, key.len);
    return spill_bytes(to);
}

struct bytes spill_map_key(struct store_spill *spill, struct bytes key)
{
    return map_key(&spill->key, key);
}

static bool read_row(
    struct store_spill *spill, struct bytes key, struct bytes entry, struct store_row *ret)
{
    uint8_t flags = entry.len ? entry.data[0] : 0;
    size_t head = HEAD_SIZE + (flags & HAS_HOME ? sizeof(ret->home) : 0);
    if (entry.len < head || key.len < spill->spec.group_suffix) {
        disk_map_fail(spill->map);
        return false;
    }
    *ret = (struct store_row){ .key = key,
        .value = bytes_of(flags & IS_NULL ? NULL : entry.data + head, entry.len - head),
        .time = (int64_t)le_get64(entry.data + 1),
        .home = flags & HAS_HOME ? le_get64(entry.data + HEAD_SIZE) : HOME_ROW_KEY };
    return true;
}

bool spill_get(struct store_spill *spill, struct bytes key, struct store_row *ret)
{
    if (key.len >= DISK_KEY_MAX || !spill_filter_passes(spill, spill_group(spill, key)))
        return false;
    struct bytes entry = disk_map_get(spill->map, spill_map_key(spill, key));
    if (!entry.data)
        spill_filter_missed(spill, spill_group(spill, key));
    return entry.data && read_row(spill, key, entry, ret);
}

struct disk_cursor *spill_open_cursor(
    struct store_spill *spill, struct disk_range range, bool backward)
{
    static const uint8_t after_rows[] = { SPILL_ROWS + 1 };
    struct disk_range rows = { spill_map_key(spill, range.low),
        range.high.data ? map_key(&spill->high, range.high) : bytes_of(after_rows, 1) };
    if (bytes_compare(rows.low, rows.high) >= 0)
        return NULL;
    return disk_cursor_open(spill->map, rows, backward);
}

bool spill_next_row(struct store_spill *spill, struct disk_cursor *cursor, struct store_row *ret)
{
    struct bytes key, entry;
    return cursor && disk_cursor_next(cursor, &key, &entry) &&
           read_row(spill, bytes_of(key.data + 1, key.len - 1), entry, ret);
}

/* ---- flushing -------------------------------------------------------------------------------- */

void spill_begin_flush(struct store_spill *spill, size_t rows)
{
    spill->flushing = true;
    spill->flushed = 0;
    /* This comes first, because the later write of a key counts. */
    spill_delete_expired(spill, EXPIRE_VISITS * rows + EXPIRE_VISITS_MIN);
}

/* Subtract the row that a write replaces from the estimated size of all rows. */
static void sample_old_row(struct store_spill *spill, struct bytes key)
{
    struct store_row old;
    size_t weight = 1 + spill->flushed++ / SAMPLES;
    if (random_below(&spill->random, weight) == 0 && spill_get(spill, key, &old))
        spill->state.row_bytes -= (int64_t)(weight * spill_record_size(&old));
}

void spill_delete(struct store_spill *spill, struct bytes key)
{
    sample_old_row(spill, key);
    spill->filter.deleted++;
    disk_map_delete(spill->map, spill_map_key(spill, key));
}

void spill_put(struct store_spill *spill, const struct store_row *row)
{
    struct spill_state *state = &spill->state;
    struct out *entry = &spill->value;
    bool has_home = row->home != HOME_ROW_KEY;
    if (spill_is_gone(spill, row->time)) {
        spill_delete(spill, row->key);
        return;
    }
    sample_old_row(spill, row->key);
    entry->len = 0;
    *out_add(entry, 1) = (has_home ? HAS_HOME : 0) | (row->value.data ? 0 : IS_NULL);
    le_put64(out_add(entry, 8), (uint64_t)row->time);
    if (has_home)
        le_put64(out_add(entry, 8), row->home);
    out_bytes(entry, row->value.data, row->value.len);
    disk_map_put(spill->map, spill_map_key(spill, row->key), spill_bytes(entry));

    state->oldest = int64_min(state->oldest, row->time);
    state->pass_oldest = int64_min(state->pass_oldest, row->time);
    state->newest = int64_max(state->newest, row->time);
    state->row_bytes += (int64_t)spill_record_size(row);
    state->put_bytes += (int64_t)spill_record_size(row);
    state->put_rows++;
    spill_filter_add(spill, row->key);
}

void spill_end_flush(struct store_spill *spill)
{
    spill->state.row_bytes = int64_max(spill->state.row_bytes, 0);
    spill->flushing = false;
    spill_filter_flushed(spill);
    spill_log_flushed(spill);
    write_meta(spill);
}
