/* Lookups, flushes and the changelog of a timed table with rows on disk. See timed_spill.h. */
#include "processors/state/tables/timed_spill.h"

#include "processors/state/partition_clock.h"
#include "processors/state/tables/row_tree.h"
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"

enum { SUFFIX_SIZE = 8 + 4, NAME_END_SIZE = 2 };

/* ---- keys ------------------------------------------------------------------------------------ */

struct bytes timed_group_name(struct out *to, struct bytes key)
{
    to->len = 0;
    uint8_t *at = out_add(to, 2 * key.len + NAME_END_SIZE);
    for (size_t i = 0; i < key.len; i++) {
        *at++ = key.data[i];
        if (!key.data[i])
            *at++ = UINT8_MAX;
    }
    memset(at, 0, NAME_END_SIZE);
    to->len = (size_t)(at - to->data) + NAME_END_SIZE;
    return bytes_of(to->data, to->len);
}

struct bytes timed_add_suffix(struct out *to, int64_t time, uint32_t number)
{
    be_put64(out_add(to, 8), (uint64_t)int64_max(0, int64_min(time, TASK_TIME_MAX + 1)));
    be_put32(out_add(to, 4), number);
    return bytes_of(to->data, to->len);
}

struct bytes timed_group_of(const struct store_row *stored)
{
    return bytes_of(stored->key.data, stored->key.len - SUFFIX_SIZE);
}

struct bytes timed_group_key(struct out *to, struct bytes group)
{
    to->len = 0;
    uint8_t *at = out_add(to, group.len);
    for (size_t i = 0; i + NAME_END_SIZE < group.len; i += group.data[i] ? 1 : 2)
        *at++ = group.data[i];
    to->len = (size_t)(at - to->data);
    return bytes_of(to->data, to->len);
}

struct timed_version timed_stored_version(const struct store_row *stored, struct bytes key)
{
    return (struct timed_version){ { key, stored->value, stored->time, stored->home },
        be_get32(bytes_end(stored->key) - 4) };
}

/* ---- copies of rows of the map --------------------------------------------------------------- */

/* A row that a lookup has found. The newest row of a key is kept under the name of its group, so
 * most lookups of this key need no cursor; any other row under its key in the map. */
struct copy {
    struct tree_node node;
    bool exists; /* false: the group has no rows */
    struct timed_version version;
    size_t name_len;
    uint8_t data[]; /* name and value */
};

static int compare_copy(const void *name, const struct tree_node *node)
{
    const struct copy *copy = container_of_const(node, struct copy, node);
    return bytes_compare(*(const struct bytes *)name, bytes_of(copy->data, copy->name_len));
}

static const struct copy *find_copy(const struct timed_table *table, struct bytes name)
{
    const struct tree_node *node = tree_find(&table->copies, &name);
    return node ? container_of_const(node, struct copy, node) : NULL;
}

/* Keep a row of the map under a name. `stored` is NULL if there is no row. */
static const struct copy *add_copy(
    struct timed_table *table, struct bytes name, const struct store_row *stored)
{
    size_t size = sizeof(struct copy) + name.len + (stored ? stored->value.len : 0);
    struct copy *copy = mem_alloc(size);
    *copy = (struct copy){ .exists = stored != NULL, .name_len = name.len };
    memcpy(copy->data, name.data, name.len);
    if (stored)
        copy->version = timed_stored_version(stored, bytes_of(NULL, 0));
    if (stored && stored->value.data)
        copy->version.row.value.data =
            memcpy(copy->data + name.len, stored->value.data, stored->value.len);
    tree_insert(&table->copies, &name, &copy->node);
    table->copy_bytes += size;
    timed_changed(table);
    return copy;
}

static void free_copies(struct timed_table *table)
{
    struct tree_node *node;
    while ((node = tree_drain(&table->copies)))
        mem_free(container_of(node, struct copy, node));
    table->copies = (struct tree){ .compare = compare_copy };
    table->copy_bytes = 0;
}

/* ---- lookups --------------------------------------------------------------------------------- */

/* Open a cursor that goes backward through the rows of a group that are not after `time`. */
static struct disk_cursor *open_floor(struct timed_table *table, struct bytes group, int64_t time)
{
    struct out *high = &table->record_value;
    high->len = 0;
    out_bytes(high, group.data, group.len);
    const struct disk_range range = { group,
        timed_add_suffix(high, int64_min(time, TASK_TIME_MAX) + 1, 0) };
    return spill_open_cursor(table->spill, range, true);
}

/* Return the last row of a key in the map whose time is not after `time`, or NULL. */
static const struct copy *stored_floor(struct timed_table *table, struct bytes key, int64_t time)
{
    struct bytes group = timed_group_name(&table->record_key, key);
    const struct copy *copy = find_copy(table, group);
    struct disk_cursor *cursor;
    struct store_row row;
    if (!copy) {
        if (!spill_may_have_group(table->spill, group))
            return NULL;
        cursor = open_floor(table, group, INT64_MAX);
        copy = add_copy(table, group, spill_next_row(table->spill, cursor, &row) ? &row : NULL);
        disk_cursor_close(cursor);
    }
    if (!copy->exists || copy->version.row.time <= time)
        return copy->exists ? copy : NULL;
    cursor = open_floor(table, group, time);
    copy = NULL;
    if (spill_next_row(table->spill, cursor, &row) && !(copy = find_copy(table, row.key)))
        copy = add_copy(table, row.key, &row);
    disk_cursor_close(cursor);
    return copy;
}

bool timed_spill_floor(
    struct timed_table *table, struct bytes key, int64_t time, struct timed_version *ret)
{
    row_ref next, ref = row_tree_floor(&table->log, timed_find(table, key)->root, time, &next);
    if (ref)
        *ret = timed_version_at(table, ref);
    if (key.len > STORE_KEY_MAX || (ref && ret->row.time > spill_newest(table->spill)))
        return ref;
    const struct copy *copy = stored_floor(table, key, time);
    if (copy && (!ref || timed_is_before(ret, &copy->version))) {
        *ret = copy->version;
        ret->row.key = key;
    }
    return ref || copy;
}

bool timed_spill_is_gone(struct timed_table *table, const struct timed_version *row, int64_t now)
{
    struct timed_version last;
    if (row->row.time + table->ttl_ms > now)
        return false;
    return !table->table || (timed_spill_floor(table, row->row.key, now - table->ttl_ms, &last) &&
                                timed_is_before(row, &last));
}

/* ---- the changelog --------------------------------------------------------------------------- */

struct rewriting {
    struct timed_table *table;
    store_row_fn *each;
    void *context;
    struct out key, next_key;
    struct timed_version last; /* the last row that was written; row.key is null before the first */
};

/* After rows of a table's key were written, write its newest row again if that is a later null
 * value: see timed_table_put. `all`: the map has no further rows of the key. */
static void finish_key(struct rewriting *rewriting, bool all)
{
    struct timed_table *table = rewriting->table;
    struct bytes key = rewriting->last.row.key;
    struct timed_version newest;
    if (!table->table || !key.data || (all && !timed_find(table, key)->root))
        return;
    if (timed_spill_floor(table, key, INT64_MAX, &newest) && !newest.row.value.data &&
        timed_is_before(&rewriting->last, &newest))
        timed_write_record(table, &newest.row, newest.number, rewriting->each, rewriting->context);
}

static bool rewrite_row(void *context, const struct store_row *stored)
{
    struct rewriting *rewriting = context;
    struct timed_version *last = &rewriting->last;
    struct bytes key = timed_group_key(&rewriting->next_key, timed_group_of(stored));
    if (!bytes_equal(key, last->row.key))
        finish_key(rewriting, true);
    *last = timed_stored_version(stored, timed_group_key(&rewriting->key, timed_group_of(stored)));
    timed_write_record(
        rewriting->table, &last->row, last->number, rewriting->each, rewriting->context);
    return true;
}

void timed_spill_rewrite(struct timed_table *table, store_row_fn *each, void *context)
{
    struct rewriting rewriting = { .table = table, .each = each, .context = context };
    spill_rewrite(table->spill, rewrite_row, &rewriting);
    finish_key(&rewriting, false);
    out_done(&rewriting.key);
    out_done(&rewriting.next_key);
}

/* ---- the interface for tasks ----------------------------------------------------------------- */

int timed_spill_attach(struct state_store *store, struct disk_map *map)
{
    struct timed_table *table = timed_table_of(store);
    const struct row_log *log = &table->log;
    const struct spill_spec spec = { table->ttl_ms, SUFFIX_SIZE, table->table, table->short_bytes };
    int64_t start = timed_changelog_start(store), newest = INT64_MIN;
    int r = spill_open(store, map, &spec, &table->spill);
    if (r)
        return r;
    free_copies(table);
    for (row_ref ref = row_log_first(log, log->first); ref; ref = row_log_next(log, ref))
        newest = int64_max(newest, row_at(log, ref)->time);
    if (log->row_count)
        spill_note_records(
            table->spill, start, log->written - log->segments[log->first].begin, newest);
    return 0;
}

void timed_spill_flush(struct state_store *store)
{
    struct timed_table *table = timed_table_of(store);
    const struct row_log *log = &table->log;
    spill_begin_flush(table->spill, log->row_count);
    for (row_ref ref = row_log_first(log, log->first); ref; ref = row_log_next(log, ref)) {
        if (row_at(log, ref)->flags & ROW_REMOVED ||
            timed_is_gone(table, ref, ROW_NONE, spill_now(table->spill)))
            continue;
        struct timed_version version = timed_version_at(table, ref);
        (void)timed_group_name(&table->record_key, version.row.key);
        version.row.key = timed_add_suffix(&table->record_key, version.row.time, version.number);
        spill_put(table->spill, &version.row);
    }
    spill_end_flush(table->spill);
    free_copies(table);
    timed_remove_all(table);
}

/* Do nothing, because the flush has freed all rows. Keeping them would spare no lookup the disk. */
void timed_spill_evict(struct state_store *store, size_t keep)
{
}

void timed_spill_done(struct timed_table *table)
{
    free_copies(table);
    spill_close(table->spill);
}
