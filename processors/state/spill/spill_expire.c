/*
 * Deletes the expired rows of a map. See spill.h.
 *
 * An index by time would double the writes. Instead a pass visits all rows in the order of their
 * keys, and each flush continues it for twice as many rows as it writes. So about a quarter of the
 * rows in the map have expired. No pass begins while no row can have expired.
 */
#include "processors/state/spill/spill_internal.h"
#include "protocol/base/numbers.h"

void spill_expire(struct store_spill *spill, int64_t time)
{
    int64_t ttl_ms = spill->spec.ttl_ms;
    if (!ttl_ms || time <= spill->now || time < INT64_MIN + ttl_ms)
        return;
    spill->now = time;
    spill->live_from = time - ttl_ms + 1;
    spill_log_expire(spill);
}

int64_t spill_now(const struct store_spill *spill)
{
    return spill->now;
}

/* Delete a row if `time` has expired; otherwise note that time for the next pass. */
static void expire_row(struct store_spill *spill, struct bytes key, size_t size, int64_t time)
{
    struct spill_state *state = &spill->state;
    if (time >= spill->live_from) {
        state->pass_oldest = int64_min(state->pass_oldest, time);
        return;
    }
    disk_map_delete(spill->map, spill_map_key(spill, key));
    state->row_bytes -= (int64_t)size;
    spill->filter.deleted++;
}

/* Visit rows that expire by their own time. Returns false at the end of the map; otherwise *row is
 * the next row. */
static bool visit_rows(
    struct store_spill *spill, struct disk_cursor *cursor, size_t visits, struct store_row *row)
{
    for (; spill_next_row(spill, cursor, row); visits--) {
        if (!visits)
            return true;
        expire_row(spill, row->key, spill_record_size(row), row->time);
    }
    return false;
}

/* Like visit_rows, for versions. Stops only between two groups, so that a null value is never
 * deleted without all versions before it. */
static bool visit_versions(
    struct store_spill *spill, struct disk_cursor *cursor, size_t visits, struct store_row *row)
{
    struct out key = { 0 };
    bool more = spill_next_row(spill, cursor, row);
    for (bool same_group = false; more && (visits || same_group); visits -= visits > 0) {
        size_t size = spill_record_size(row);
        int64_t last_time = row->value.data ? INT64_MAX : row->time;
        spill_copy(&key, row->key);
        more = spill_next_row(spill, cursor, row);
        same_group = more && bytes_equal(spill_group(spill, row->key),
                                 spill_group(spill, spill_bytes(&key)));
        expire_row(spill, spill_bytes(&key), size, same_group ? row->time : last_time);
    }
    out_done(&key);
    return more;
}

void spill_delete_expired(struct store_spill *spill, size_t visits)
{
    struct spill_state *state = &spill->state;
    struct store_row row;
    if (state->oldest >= spill->live_from)
        return;
    if (!spill->expire_from.len)
        state->pass_oldest = INT64_MAX;
    struct disk_cursor *cursor = spill_open_cursor(
        spill, (struct disk_range){ .low = spill_bytes(&spill->expire_from) }, false);
    if (spill->spec.versions ? visit_versions(spill, cursor, visits, &row)
                             : visit_rows(spill, cursor, visits, &row)) {
        spill_copy(&spill->expire_from, row.key);
    } else {
        spill->expire_from.len = 0;
        state->oldest = state->pass_oldest;
    }
    disk_cursor_close(cursor);
}
