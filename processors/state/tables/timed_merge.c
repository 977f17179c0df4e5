/*
 * Scans and queries of a timed table with rows on disk: merges the rows in memory with those of the
 * map. See timed_spill.h.
 *
 * The map does not change while a scan is open, so a scan keeps one cursor. Memory can change, so
 * each step searches it again.
 */
#include "processors/state/tables/row_tree.h"
#include "processors/state/tables/timed_spill.h"
#include "protocol/base/mem.h"

/* A cursor that stays at a row until this is taken. */
struct stored_rows {
    struct disk_cursor *cursor; /* NULL: there are no more rows */
    struct store_row row;
    bool taken;
};

/* Return the first row that is not taken, or NULL. */
static const struct store_row *peek(const struct timed_table *table, struct stored_rows *rows)
{
    if (rows->taken && !spill_next_row(table->spill, rows->cursor, &rows->row)) {
        disk_cursor_close(rows->cursor);
        rows->cursor = NULL;
    }
    rows->taken = false;
    return rows->cursor ? &rows->row : NULL;
}

/* ---- the rows of one key --------------------------------------------------------------------- */

struct value_walk {
    struct stored_rows stored;
    struct timed_version next; /* its key, time and number: no earlier row is returned */
    int64_t to;
};

/* Begin a walk over the rows of a key from `first` on whose time is before `to`. */
static struct value_walk begin_values(
    struct timed_table *table, const struct timed_version *first, int64_t to)
{
    struct value_walk walk = { .stored.taken = true, .next = *first, .to = to };
    struct bytes key = first->row.key;
    if (first->row.time > spill_newest(table->spill) || key.len > STORE_KEY_MAX ||
        !spill_may_have_group(table->spill, timed_group_name(&table->record_key, key)))
        return walk;
    (void)timed_group_name(&table->record_value, key);
    const struct disk_range range = { timed_add_suffix(
                                          &table->record_key, first->row.time, first->number),
        timed_add_suffix(&table->record_value, to, 0) };
    walk.stored.cursor = spill_open_cursor(table->spill, range, false);
    return walk;
}

/* Return the next row, which may be null or may have expired. */
static bool next_value(
    struct timed_table *table, struct value_walk *walk, struct timed_version *ret)
{
    struct bytes key = walk->next.row.key;
    const struct store_row *stored = peek(table, &walk->stored);
    row_ref ref = row_tree_ceiling(
        &table->log, timed_find(table, key)->root, walk->next.row.time, walk->next.number);
    if (ref)
        *ret = timed_version_at(table, ref);
    if (stored) {
        const struct timed_version version = timed_stored_version(stored, key);
        walk->stored.taken = !ref || !timed_is_before(ret, &version);
        if (walk->stored.taken)
            *ret = version;
    }
    if ((!ref && !stored) || ret->row.time >= walk->to)
        return false;
    walk->next.row.time = ret->row.time;
    walk->next.number = ret->number + 1;
    return true;
}

/* ---- all keys -------------------------------------------------------------------------------- */

/* What a walk over the keys finds out about one key. A time of -1 means that there is no row. */
struct key_rows {
    struct timed_version floor; /* the last row that is not after the time of the walk */
    struct timed_version old;   /* the last row whose own time has expired; without its value */
};

static const struct key_rows no_rows = { .floor.row.time = -1, .old.row.time = -1 };

struct key_walk {
    struct stored_rows stored;
    struct bytes end;
    int64_t time, expired; /* the times of key_rows.floor and key_rows.old */
    struct out from; /* the last key that was returned, if `begun`; otherwise the lower bound */
    bool begun;
    /* the next key of the map, if has_group is set */
    bool has_group;
    struct out group, key, value;
    struct key_rows rows;
};

static void begin_keys(struct key_walk *walk, const struct timed_scan *scan)
{
    struct timed_table *table = scan->table;
    struct disk_range range = { .low = timed_group_name(&table->record_key, scan->low) };
    if (scan->end.data)
        range.high = timed_group_name(&table->record_value, scan->end);
    *walk = (struct key_walk){ .stored = { spill_open_cursor(table->spill, range, false),
                                   .taken = true },
        .end = scan->end,
        .time = scan->time,
        .expired = scan->now < 0 ? -1 : scan->now - table->ttl_ms };
    out_bytes(&walk->from, scan->low.data, scan->low.len);
}

static void end_keys(struct key_walk *walk)
{
    disk_cursor_close(walk->stored.cursor);
    out_done(&walk->from);
    out_done(&walk->group);
    out_done(&walk->key);
    out_done(&walk->value);
}

static struct bytes copy_to(struct out *to, struct bytes from)
{
    to->len = 0;
    out_bytes(to, from.data, from.len);
    return from.data ? bytes_or_empty(bytes_of(to->data, to->len)) : from;
}

/* Read all rows of the next key of the map, if there is one. */
static void read_group(const struct timed_table *table, struct key_walk *walk)
{
    const struct store_row *stored = peek(table, &walk->stored);
    walk->has_group = stored != NULL;
    if (!stored)
        return;
    struct bytes group = copy_to(&walk->group, timed_group_of(stored));
    struct bytes key = timed_group_key(&walk->key, group);
    walk->rows = no_rows;
    for (; stored && bytes_equal(timed_group_of(stored), group);
         stored = peek(table, &walk->stored)) {
        if (stored->time <= walk->expired)
            walk->rows.old = timed_stored_version(stored, key);
        if (stored->time <= walk->time) {
            walk->rows.floor = timed_stored_version(stored, key);
            walk->rows.floor.row.value = copy_to(&walk->value, stored->value);
        }
        walk->stored.taken = true;
    }
}

/* Replace *row by the last row in memory of a key that is not after `time`, if that is later. */
static void raise_to_memory(
    const struct timed_table *table, struct bytes key, int64_t time, struct timed_version *row)
{
    row_ref next, ref = row_tree_floor(&table->log, timed_find(table, key)->root, time, &next);
    if (!ref)
        return;
    const struct timed_version version = timed_version_at(table, ref);
    if (timed_is_before(row, &version))
        *row = version;
}

/* Return the next key that has rows; its data is NULL at the end. */
static struct bytes next_key(struct timed_table *table, struct key_walk *walk, struct key_rows *ret)
{
    if (!walk->has_group)
        read_group(table, walk);
    struct bytes key =
        timed_key_from(table, bytes_of(walk->from.data, walk->from.len), walk->begun);
    struct bytes stored = bytes_of(walk->key.data, walk->key.len);
    *ret = no_rows;
    if (walk->has_group && (!key.data || bytes_compare(stored, key) <= 0)) {
        walk->has_group = false;
        key = stored;
        *ret = walk->rows;
    }
    if (!key.data || (walk->end.data && bytes_compare(key, walk->end) >= 0))
        return bytes_of(NULL, 0);
    raise_to_memory(table, key, walk->time, &ret->floor);
    raise_to_memory(table, key, walk->expired, &ret->old);
    walk->begun = true;
    return copy_to(&walk->from, key);
}

/* Return whether rows->floor has a value that has not expired. */
static bool has_value(
    const struct timed_table *table, const struct key_walk *walk, const struct key_rows *rows)
{
    if (!rows->floor.row.value.data)
        return false;
    return table->table ? !timed_is_before(&rows->floor, &rows->old)
                        : rows->floor.row.time > walk->expired;
}

/* ---- scans ----------------------------------------------------------------------------------- */

struct timed_merge {
    struct value_walk values;
    struct key_walk keys;
};

static bool scan_next_key(struct timed_scan *scan, struct store_row *ret)
{
    struct key_rows rows;
    while (next_key(scan->table, &scan->merge->keys, &rows).data) {
        *ret = rows.floor.row;
        if (has_value(scan->table, &scan->merge->keys, &rows))
            return true;
    }
    return false;
}

static bool scan_next_value(struct timed_scan *scan, struct store_row *ret)
{
    struct timed_version version;
    while (next_value(scan->table, &scan->merge->values, &version)) {
        *ret = version.row;
        if (ret->value.data && !timed_spill_is_gone(scan->table, &version, scan->now))
            return true;
    }
    return false;
}

bool timed_merge_next(struct timed_scan *scan, struct store_row *ret)
{
    if (scan->ended || (!scan->of_keys && !scan->low.data))
        return false;
    if (!scan->merge) {
        const struct timed_version first = { .row = { .key = scan->low, .time = scan->from } };
        scan->merge = mem_zalloc(1, sizeof(*scan->merge));
        if (scan->of_keys)
            begin_keys(&scan->merge->keys, scan);
        else
            scan->merge->values = begin_values(scan->table, &first, scan->time);
    }
    if (scan->of_keys ? scan_next_key(scan, ret) : scan_next_value(scan, ret))
        return true;
    timed_scan_end(scan);
    return false;
}

void timed_scan_end(struct timed_scan *scan)
{
    scan->ended = true;
    if (!scan->merge)
        return;
    disk_cursor_close(scan->merge->values.stored.cursor);
    end_keys(&scan->merge->keys);
    mem_free(scan->merge);
    scan->merge = NULL;
}

/* ---- queries --------------------------------------------------------------------------------- */

/* Return the rows of a key from `first` on, or after the row in *cursor if that is later. Returns
 * false, with the last row in *cursor, if the effort is used up. */
static bool read_values(struct timed_table *table, struct timed_version first,
    struct state_cursor *cursor, struct store_read *read)
{
    const struct timed_version resume = { { first.row.key,
                                              .time = (int64_t)cursor->at[TIMED_CURSOR_TIME] },
        (uint32_t)cursor->at[TIMED_CURSOR_NUMBER] };
    struct value_walk walk =
        begin_values(table, timed_is_before(&first, &resume) ? &resume : &first, INT64_MAX);
    struct timed_version version;
    bool more;
    while ((more = next_value(table, &walk, &version))) {
        const struct store_row *row = &version.row;
        if (row->time + table->ttl_ms > spill_now(table->spill) ||
            (table->table && row->value.data))
            timed_return_row(read, row);
        cursor->at[TIMED_CURSOR_TIME] = (uint64_t)row->time;
        cursor->at[TIMED_CURSOR_NUMBER] = (uint64_t)version.number + 1;
        if (--read->effort <= 0)
            break;
    }
    disk_cursor_close(walk.stored.cursor);
    return !more;
}

static void read_one_key(struct timed_table *table, struct store_read *read)
{
    int64_t now = spill_now(table->spill);
    struct timed_version found = { .row.key = read->key };
    if (read->time == READ_ALL_TIMES) {
        if (now >= 0)
            (void)timed_spill_floor(table, read->key, now - table->ttl_ms, &found);
        read->done = read_values(table, found, &read->cursor, read);
        return;
    }
    if (timed_spill_floor(table, read->key, read->time, &found) && found.row.value.data &&
        !timed_spill_is_gone(table, &found, read->time))
        timed_return_row(read, &found.row);
    read->done = true;
}

/* Return the rows of position->key, except those that the query got in the order of memory. Leaves
 * position->within zeroed if it has returned all. */
static void read_key(struct timed_table *table, const struct key_walk *walk, struct key_rows *rows,
    struct spill_position *position, struct store_read *read)
{
    uint64_t place = timed_place_of(position->key), left = position->origin.at[TIMED_CURSOR_PLACE];
    read->effort--;
    if (place < left)
        return;
    if (read->time != READ_ALL_TIMES) {
        if (has_value(table, walk, rows))
            timed_return_row(read, &rows->floor.row);
        return;
    }
    if (place == left)
        position->within = position->origin;
    rows->old.row.key = position->key;
    if (read_values(table, rows->old, &position->within, read))
        position->within = (struct state_cursor){ 0 };
}

void timed_merge_query(struct timed_table *table, struct store_read *read)
{
    if (read->key.data) {
        read_one_key(table, read);
        return;
    }
    struct spill_position position = spill_query_resume(table->spill, read);
    const struct timed_version first = { .row.key = position.key };
    if (position.within.at[TIMED_CURSOR_NUMBER] &&
        read_values(table, first, &position.within, read))
        position.within = (struct state_cursor){ 0 };
    if (position.key.data && read->effort <= 0) {
        spill_query_pause(table->spill, read, &position);
        return;
    }
    struct out after = { 0 }; /* the least key after position.key */
    out_bytes(&after, position.key.data, position.key.len);
    if (position.key.data)
        *out_add(&after, 1) = 0;
    const struct timed_scan scan = { .table = table,
        .low = bytes_of(after.data, after.len),
        .time = read->time,
        .now = read->time == READ_ALL_TIMES ? spill_now(table->spill) : read->time };
    struct key_walk walk;
    struct key_rows rows;
    begin_keys(&walk, &scan);
    while ((position.key = next_key(table, &walk, &rows)).data) {
        read_key(table, &walk, &rows, &position, read);
        if (read->effort <= 0)
            break;
    }
    read->done = !position.key.data;
    if (!read->done)
        spill_query_pause(table->spill, read, &position);
    end_keys(&walk);
    out_done(&after);
}
