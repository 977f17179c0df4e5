/*
 * Scans of a timed table. See timed_table.h.
 *
 * For scans of keys, a tree has a copy of every key. The first such scan builds it, so a table
 * whose keys are never scanned has no tree.
 */
#include "processors/state/tables/row_tree.h"
#include "processors/state/tables/timed_spill.h"
#include "protocol/base/mem.h"

/* ---- the keys in order ----------------------------------------------------------------------- */

struct ordered_key {
    struct tree_node node;
    uint32_t len;
    uint8_t data[];
};

static struct bytes key_of(const struct tree_node *node)
{
    const struct ordered_key *key = container_of_const(node, struct ordered_key, node);
    return bytes_of(key->data, key->len);
}

static int compare_key(const void *key, const struct tree_node *node)
{
    return bytes_compare(*(const struct bytes *)key, key_of(node));
}

void timed_keys_add(struct timed_table *table, struct bytes key)
{
    struct ordered_key *added = mem_alloc(sizeof(*added) + key.len);
    added->len = (uint32_t)key.len;
    if (key.len)
        memcpy(added->data, key.data, key.len);
    tree_insert(&table->keys, &key, &added->node);
    table->keys_bytes += sizeof(*added) + key.len;
}

void timed_keys_remove(struct timed_table *table, struct bytes key)
{
    struct tree_node *node = tree_remove(&table->keys, &key);
    CHECK(node);
    table->keys_bytes -= sizeof(struct ordered_key) + key.len;
    mem_free(container_of(node, struct ordered_key, node));
}

void timed_keys_done(struct timed_table *table)
{
    struct tree_node *node;
    while ((node = tree_drain(&table->keys)))
        mem_free(container_of(node, struct ordered_key, node));
    table->keys = (struct tree){ 0 };
    table->ordered = false;
    table->keys_bytes = 0;
}

static void order_keys(struct timed_table *table)
{
    table->ordered = true;
    table->keys.compare = compare_key;
    for (size_t i = 0; i < table->slot_count; i++) {
        if (table->slots[i].root)
            timed_keys_add(table, row_key(row_at(&table->log, table->slots[i].root)));
    }
    timed_changed(table);
}

struct bytes timed_key_from(struct timed_table *table, struct bytes key, bool after)
{
    if (!table->ordered)
        order_keys(table);
    const struct tree_node *node =
        after ? tree_after(&table->keys, &key) : tree_at(&table->keys, &key);
    return node ? key_of(node) : bytes_of(NULL, 0);
}

/* ---- scans ----------------------------------------------------------------------------------- */

/* Find the next row or key of a scan in the table as it is now. */
static void seek_scan(struct timed_scan *scan)
{
    const struct timed_table *table = scan->table;
    scan->generation = table->generation;
    if (scan->of_keys) {
        struct bytes key = scan->last ? row_key(row_at(&table->log, scan->last)) : scan->low;
        scan->key = scan->last ? tree_after(&table->keys, &key) : tree_at(&table->keys, &key);
        return;
    }
    scan->root = scan->low.data ? timed_find(table, scan->low)->root : ROW_NONE;
    if (scan->last)
        scan->next = row_tree_next(&table->log, scan->root, scan->last);
    else
        scan->next = row_tree_ceiling(&table->log, scan->root, scan->from, 0);
}

void timed_scan_values(struct timed_scan *scan, struct timed_table *table, struct bytes key,
    int64_t from, int64_t to, int64_t now)
{
    *scan = (struct timed_scan){ .table = table, .low = key, .from = from, .time = to, .now = now };
    seek_scan(scan);
}

static bool next_value(struct timed_scan *scan, struct store_row *ret)
{
    const struct row_log *log = &scan->table->log;
    while (scan->next) {
        row_ref at = scan->next;
        const struct row *row = row_at(log, at);
        if (row->time >= scan->time)
            break;
        scan->next = row_tree_next(log, scan->root, at);
        if (row->flags & ROW_NULL || timed_is_gone(scan->table, at, scan->next, scan->now))
            continue;
        *ret = row_read(row);
        scan->last = at;
        return true;
    }
    return false;
}

void timed_scan_keys(struct timed_scan *scan, struct timed_table *table, struct bytes low,
    struct bytes high, int64_t time, int64_t now)
{
    if (!table->ordered)
        order_keys(table);
    *scan = (struct timed_scan){
        .table = table, .of_keys = true, .low = low, .end = high, .time = time, .now = now
    };
    seek_scan(scan);
}

static bool next_key(struct timed_scan *scan, struct store_row *ret)
{
    while (scan->key) {
        struct bytes key = key_of(scan->key);
        if (scan->end.data && bytes_compare(key, scan->end) >= 0)
            break;
        row_ref row = timed_find_row(scan->table, key, scan->time, scan->now);
        scan->key = tree_after(&scan->table->keys, &key);
        if (!row)
            continue;
        *ret = row_read(row_at(&scan->table->log, row));
        scan->last = row;
        return true;
    }
    return false;
}

bool timed_scan_next(struct timed_scan *scan, struct store_row *ret)
{
    if (scan->table->spill)
        return timed_merge_next(scan, ret);
    if (scan->generation != scan->table->generation)
        seek_scan(scan);
    return scan->of_keys ? next_key(scan, ret) : next_value(scan, ret);
}
