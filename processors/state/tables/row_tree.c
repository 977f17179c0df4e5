/* The rows of one key in a timed table. See row_tree.h. */
#include "processors/state/tables/row_tree.h"

#include "protocol/base/check.h"

/* The sort key of a row in the tree. */
struct row_order {
    int64_t time;
    uint32_t number;
};

static struct row_order order_of(const struct row *row)
{
    return (struct row_order){ row->time, row_number(row) };
}

static bool comes_before(const struct row *row, struct row_order order)
{
    return row->time != order.time ? row->time < order.time : row_number(row) < order.number;
}

/* Return a hash of time and number: the mixing function of MurmurHash3. */
static uint64_t priority(const struct row *row)
{
    uint64_t hash = (uint64_t)row->time + ((uint64_t)row_number(row) << 44);
    hash = (hash ^ hash >> 33) * UINT64_C(0xff51afd7ed558ccd);
    hash = (hash ^ hash >> 33) * UINT64_C(0xc4ceb9fe1a85ec53);
    return hash ^ hash >> 33;
}

void row_tree_insert(const struct row_log *log, row_ref *root, row_ref ref)
{
    struct row *row = row_at(log, ref), *at;
    struct row_order order = order_of(row);
    uint64_t own = *root ? priority(row) : 0;
    while (*root && priority(at = row_at(log, *root)) >= own)
        root = comes_before(at, order) ? &at->newer : &at->older;
    /* The row becomes the root of this subtree. Split the subtree into older and newer rows. */
    row_ref rest = *root, *older = &row->older, *newer = &row->newer;
    *root = ref;
    while (rest) {
        at = row_at(log, rest);
        if (comes_before(at, order)) {
            *older = rest;
            older = &at->newer;
            rest = at->newer;
        } else {
            *newer = rest;
            newer = &at->older;
            rest = at->older;
        }
    }
    *older = *newer = ROW_NONE;
}

/* Return the address of the reference to a row of the tree. */
static row_ref *find_link(const struct row_log *log, row_ref *root, row_ref row)
{
    struct row_order order = order_of(row_at(log, row));
    while (*root != row) {
        CHECK(*root);
        struct row *at = row_at(log, *root);
        root = comes_before(at, order) ? &at->newer : &at->older;
    }
    return root;
}

void row_tree_remove(const struct row_log *log, row_ref *root, row_ref ref)
{
    row_ref *link = find_link(log, root, ref);
    row_ref older = row_at(log, ref)->older, newer = row_at(log, ref)->newer;
    while (older && newer) {
        struct row *a = row_at(log, older), *b = row_at(log, newer);
        if (priority(a) >= priority(b)) {
            *link = older;
            link = &a->newer;
            older = a->newer;
        } else {
            *link = newer;
            link = &b->older;
            newer = b->older;
        }
    }
    *link = older ? older : newer;
}

void row_tree_replace(const struct row_log *log, row_ref *root, row_ref old, row_ref row)
{
    *find_link(log, root, old) = row;
    row_at(log, row)->older = row_at(log, old)->older;
    row_at(log, row)->newer = row_at(log, old)->newer;
}

row_ref row_tree_find(const struct row_log *log, row_ref root, int64_t time, uint32_t number)
{
    struct row_order order = { time, number };
    while (root) {
        const struct row *at = row_at(log, root);
        if (at->time == time && row_number(at) == number)
            break;
        root = comes_before(at, order) ? at->newer : at->older;
    }
    return root;
}

row_ref row_tree_floor(const struct row_log *log, row_ref root, int64_t time, row_ref *ret_next)
{
    row_ref found = ROW_NONE;
    *ret_next = ROW_NONE;
    while (root) {
        const struct row *at = row_at(log, root);
        if (at->time <= time) {
            found = root;
            root = at->newer;
        } else {
            *ret_next = root;
            root = at->older;
        }
    }
    return found;
}

row_ref row_tree_ceiling(const struct row_log *log, row_ref root, int64_t time, uint32_t number)
{
    struct row_order order = { time, number };
    row_ref found = ROW_NONE;
    while (root) {
        const struct row *at = row_at(log, root);
        bool before = comes_before(at, order);
        found = before ? found : root;
        root = before ? at->newer : at->older;
    }
    return found;
}

row_ref row_tree_next(const struct row_log *log, row_ref root, row_ref ref)
{
    const struct row *row = row_at(log, ref);
    row_ref next = row->newer;
    if (next) {
        while (row_at(log, next)->older)
            next = row_at(log, next)->older;
        return next;
    }
    struct row_order order = order_of(row);
    while (root != ref) {
        const struct row *at = row_at(log, root);
        bool before = comes_before(at, order);
        next = before ? next : root;
        root = before ? at->newer : at->older;
    }
    return next;
}
