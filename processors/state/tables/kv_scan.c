/*
 * Scans of a key-value table, and the order of its rows.
 *
 * The first scan sorts the rows by key. From then on, every change keeps this order. The rows are
 * in leaves, which are arrays of limited size, and the leaves are in an array.
 */
#include <stdlib.h>

#include "processors/state/tables/kv_row.h"
#include "protocol/base/mem.h"

enum { LEAF_ROWS = 128 };

struct kv_leaf {
    block_ref *rows; /* room for LEAF_ROWS rows */
    size_t count;    /* not 0, unless there is no other leaf */
};

static struct bytes key_at(const struct kv_table *table, block_ref row)
{
    return kv_row_key(kv_row_at(table, row));
}

struct position {
    size_t leaf, at;
};

/* Find the first row whose key is >= `key`. The position can be one past the last row of a leaf. */
static struct position seek(const struct kv_table *table, struct bytes key)
{
    size_t low = 0, high = table->leaf_count;
    while (high - low > 1) {
        size_t middle = (low + high) / 2;
        if (bytes_compare(key_at(table, table->leaves[middle].rows[0]), key) <= 0)
            low = middle;
        else
            high = middle;
    }
    const struct kv_leaf *leaf = &table->leaves[low];
    size_t first = 0, last = leaf->count;
    while (first < last) {
        size_t middle = (first + last) / 2;
        if (bytes_compare(key_at(table, leaf->rows[middle]), key) < 0)
            first = middle + 1;
        else
            last = middle;
    }
    return (struct position){ low, first };
}

/* ---- leaves ---------------------------------------------------------------------------------- */

/* Add an empty leaf before the one with this index. */
static struct kv_leaf *add_leaf(struct kv_table *table, size_t index)
{
    size_t before = table->leaf_capacity;
    mem_grow(table->leaves, &table->leaf_capacity, table->leaf_count + 1);
    table->store.bytes += (table->leaf_capacity - before) * sizeof(struct kv_leaf);
    struct kv_leaf *leaf = &table->leaves[index];
    memmove(leaf + 1, leaf, (table->leaf_count++ - index) * sizeof(*leaf));
    *leaf = (struct kv_leaf){ .rows = mem_alloc(LEAF_ROWS * sizeof(block_ref)) };
    table->store.bytes += LEAF_ROWS * sizeof(block_ref);
    return leaf;
}

static void remove_leaf(struct kv_table *table, size_t index)
{
    struct kv_leaf *leaf = &table->leaves[index];
    mem_free(leaf->rows);
    memmove(leaf, leaf + 1, (--table->leaf_count - index) * sizeof(*leaf));
    table->store.bytes -= LEAF_ROWS * sizeof(block_ref);
}

/* Move the rows of leaf `of`, from index `from` on, to the end of `leaf`. They must fit. */
static void take_rows(struct kv_leaf *leaf, struct kv_leaf *of, size_t from)
{
    memcpy(leaf->rows + leaf->count, of->rows + from, (of->count - from) * sizeof(block_ref));
    leaf->count += of->count - from;
    of->count = from;
}

void kv_order_done(struct kv_table *table)
{
    while (table->leaf_count)
        remove_leaf(table, table->leaf_count - 1);
    mem_free(table->leaves);
}

/* ---- changes --------------------------------------------------------------------------------- */

void kv_order_add(struct kv_table *table, block_ref row)
{
    struct position to = seek(table, key_at(table, row));
    struct kv_leaf *leaf = &table->leaves[to.leaf];
    if (leaf->count == LEAF_ROWS) {
        struct kv_leaf *next = add_leaf(table, to.leaf + 1);
        leaf = &table->leaves[to.leaf];
        /* If rows are added in order, the left leaf stays full. */
        take_rows(next, leaf, to.leaf + 2 == table->leaf_count ? LEAF_ROWS - 1 : LEAF_ROWS / 2);
        if (to.at > leaf->count) {
            to.at -= leaf->count;
            leaf = next;
        }
    }
    memmove(leaf->rows + to.at + 1, leaf->rows + to.at, (leaf->count - to.at) * sizeof(block_ref));
    leaf->rows[to.at] = row;
    leaf->count++;
}

void kv_order_replace(struct kv_table *table, block_ref row, block_ref by)
{
    struct position at = seek(table, key_at(table, row));
    table->leaves[at.leaf].rows[at.at] = by;
}

void kv_order_remove(struct kv_table *table, block_ref row)
{
    struct position from = seek(table, key_at(table, row));
    struct kv_leaf *leaf = &table->leaves[from.leaf];
    leaf->count--;
    memmove(leaf->rows + from.at, leaf->rows + from.at + 1,
        (leaf->count - from.at) * sizeof(block_ref));
    bool last = from.leaf + 1 == table->leaf_count;
    if (!last && leaf->count + leaf[1].count <= LEAF_ROWS / 2) {
        take_rows(leaf, leaf + 1, 0);
        remove_leaf(table, from.leaf + 1);
    } else if (!leaf->count && table->leaf_count > 1) {
        remove_leaf(table, from.leaf);
    }
}

/* ---- sorting --------------------------------------------------------------------------------- */

struct sorted_row {
    uint64_t prefix; /* the first bytes of the key, which decide most comparisons */
    block_ref row;
};

static int compare_rows(const void *a, const void *b, void *table)
{
    const struct sorted_row *x = a, *y = b;
    if (x->prefix != y->prefix)
        return x->prefix < y->prefix ? -1 : 1;
    return bytes_compare(key_at(table, x->row), key_at(table, y->row));
}

static uint64_t key_prefix(struct bytes key)
{
    uint8_t prefix[sizeof(uint64_t)] = { 0 };
    memcpy(prefix, key.data, key.len < sizeof(prefix) ? key.len : sizeof(prefix));
    return be_get64(prefix);
}

static void sort_rows(struct kv_table *table)
{
    struct sorted_row *rows = mem_alloc(table->count * sizeof(*rows));
    size_t count = 0;
    for (size_t i = 0; i < table->index.size + table->index.spare; i++) {
        block_ref row = table->index.slots[i].row;
        if (row)
            rows[count++] = (struct sorted_row){ key_prefix(key_at(table, row)), row };
    }
    qsort_r(rows, count, sizeof(*rows), compare_rows, table);
    struct kv_leaf *leaf = add_leaf(table, 0);
    for (size_t i = 0; i < count; i++) {
        if (leaf->count == LEAF_ROWS)
            leaf = add_leaf(table, table->leaf_count);
        leaf->rows[leaf->count++] = rows[i].row;
    }
    mem_free(rows);
}

/* ---- scans ----------------------------------------------------------------------------------- */

void kv_scan_seek(struct kv_scan *scan)
{
    const struct kv_table *table = scan->table;
    struct position next = seek(table, scan->from);
    const struct kv_leaf *leaf = &table->leaves[next.leaf];
    if (scan->begun && next.at < leaf->count &&
        bytes_equal(key_at(table, leaf->rows[next.at]), scan->from))
        next.at++;
    scan->leaf = next.leaf;
    scan->at = next.at;
    scan->generation = table->generation;
}

void kv_scan_begin(
    struct kv_scan *scan, struct kv_table *table, struct bytes low, struct bytes high, int64_t now)
{
    kv_finish_restore(table);
    if (!table->leaves)
        sort_rows(table);
    *scan = (struct kv_scan){ .table = table, .from = low, .end = high, .now = now };
    kv_scan_seek(scan);
}

const struct kv_row *kv_scan_peek(struct kv_scan *scan)
{
    const struct kv_table *table = scan->table;
    for (; scan->leaf < table->leaf_count; scan->leaf++, scan->at = 0) {
        const struct kv_leaf *leaf = &table->leaves[scan->leaf];
        if (scan->at < leaf->count)
            return kv_row_at(table, leaf->rows[scan->at]);
    }
    return NULL;
}

bool kv_scan_next(struct kv_scan *scan, struct store_row *ret)
{
    const struct kv_table *table = scan->table;
    const struct kv_row *row;
    if (table->spill)
        return kv_merge_next(scan, ret);
    if (scan->generation != table->generation)
        kv_scan_seek(scan);
    while ((row = kv_scan_peek(scan))) {
        scan->at++;
        if (row->deleted || kv_row_is_gone(table, row, scan->now))
            continue;
        *ret = kv_row_read(row);
        scan->from = ret->key; /* the block of a row stays until the write batch ends */
        scan->begun = true;
        return !scan->end.data || bytes_compare(ret->key, scan->end) < 0;
    }
    return false;
}
