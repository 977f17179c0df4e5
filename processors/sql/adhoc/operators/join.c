/*
 * join.c - joins the rows of two operators. See operators.h.
 *
 * The right rows are stored once for each lookup. Their key is the index of the lookup, the values
 * that must be equal, and then the value that must be in a range. The left rows are streamed.
 */
#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"

enum {
    KEY_ALL = 0xfe,  /* the key under which RIGHT and FULL also store each row */
    KEY_LAST = 0xff, /* greater than the first byte of any value */
    ID_SIZE = 8,     /* for RIGHT and FULL, a row begins with its number */
};

struct join {
    struct sql_op op;
    struct join_plan plan;
    struct outer_watch watch;
    struct row_store *rows;
    /* For join_lookup.reach. `ends` has the keys of `rows`, each with the value of `reach`.
     * `reaches` leads from a value of `reach` to the first key of `rows` that has so much. */
    struct row_store *ends, *reaches;
    struct row_cursor *cursor;
    struct out *key, *end, *row;
    struct out *paired; /* a bit for each right row, if those without a partner are needed */
    uint64_t right_count;
    enum { JOIN_NEXT_LEFT, JOIN_PAIRS, JOIN_UNPAIRED } state;
    size_t lookup; /* the one that `cursor` belongs to */
    bool seeking;  /* `cursor` has begun */
    bool checked;  /* since the join was opened, `rows` was found or made valid */
    bool left_paired;
};

/* ---- keys ------------------------------------------------------------------------------------ */

/* Append a value to a key. Returns false if it can't be equal to anything. */
static bool write_value(
    struct out *key, const struct sql_expr *expr, bool nulls_match, struct sql_frame *frame)
{
    struct sql_value value = sql_run(expr, frame);
    sql_write_sortable(key, &value, 1);
    return !frame->failed && (nulls_match || !value_is_null(value));
}

/* Append a value of the range to a key. Inverted bytes have the opposite order. */
static bool write_ranged(struct out *key, const struct join_lookup *lookup,
    const struct sql_expr *expr, struct sql_frame *frame)
{
    size_t start = key->len;
    bool valid = write_value(key, expr, false, frame);
    for (size_t i = start; lookup->descending && i < key->len; i++)
        key->data[i] = (uint8_t)~key->data[i];
    return valid;
}

/* Begin a key with the lookup's index and its equal values. */
static bool begin_key(struct join *join, size_t index, bool stored, struct sql_frame *frame)
{
    const struct join_lookup *lookup = &join->plan.lookups[index];
    join->key->len = 0;
    *out_add(join->key, 1) = (uint8_t)index;
    for (size_t i = 0; i < lookup->equal_count; i++) {
        const struct join_term *term = &lookup->equal[i];
        if (!write_value(join->key, stored ? term->stored : term->sought, term->nulls_match, frame))
            return false;
    }
    return true;
}

/* ---- storing the right rows ------------------------------------------------------------------ */

static void store_row(struct join *join, size_t index)
{
    const struct join_lookup *lookup = &join->plan.lookups[index];
    const struct sql_expr *sorted = lookup->low.stored ? lookup->low.stored : lookup->high.stored;
    if (!op_test(&join->op, &lookup->right))
        return;
    struct sql_frame *frame = op_begin(&join->op);
    bool valid = begin_key(join, index, true, frame);
    join->end->len = 0;
    if (valid && lookup->reach.stored) {
        out_bytes(join->end, join->key->data, join->key->len);
        valid = write_value(join->end, lookup->reach.stored, false, frame);
    }
    size_t equal_len = join->key->len;
    valid = valid && (!sorted || write_ranged(join->key, lookup, sorted, frame));
    if (!op_end(&join->op) || !valid)
        return;
    row_store_add(join->rows, buffer_bytes(join->key), buffer_bytes(join->row));
    if (!lookup->reach.stored)
        return;
    le_put64(out_add(join->end, 8), equal_len);
    row_store_add(join->ends, buffer_bytes(join->key), buffer_bytes(join->end));
}

/* Fill `reaches` with the rows that reach further than all before them with the same equal
 * values. */
static void index_reaches(struct join *join)
{
    struct out *greatest = join->end;
    greatest->len = 0;
    row_cursor_scan(join->cursor, join->ends);
    for (const struct stored_row *row; (row = row_cursor_next(join->cursor));) {
        struct bytes reach = bytes_of(row->row.data, row->row.len - 8);
        struct bytes equal = bytes_of(reach.data, le_get64(bytes_end(reach)));
        if (bytes_begin_with(buffer_bytes(greatest), equal) &&
            bytes_compare(reach, buffer_bytes(greatest)) <= 0)
            continue;
        greatest->len = 0;
        out_bytes(greatest, reach.data, reach.len);
        row_store_add(join->reaches, reach, row->key);
    }
    row_store_clear(join->ends);
}

static void drop_rows(struct join *join)
{
    row_store_clear(join->rows);
    row_store_clear(join->reaches);
}

static void store_rows(struct join *join)
{
    static const uint8_t all = KEY_ALL;
    const struct join_plan *plan = &join->plan;
    drop_rows(join);
    op_open(plan->right);
    for (join->right_count = 0; op_next(plan->right); join->right_count++) {
        join->row->len = 0;
        if (plan->keeps_right)
            le_put64(out_add(join->row, ID_SIZE), join->right_count);
        row_slots_write(&plan->right_slots, join->row);
        if (plan->keeps_right)
            row_store_add(join->rows, bytes_of(&all, 1), buffer_bytes(join->row));
        for (size_t i = 0; i < plan->lookup_count; i++)
            store_row(join, i);
    }
    index_reaches(join);
}

/* Store the right rows unless they are there. It waits until a row needs them. */
static void need_rows(struct join *join)
{
    if (join->checked)
        return;
    join->checked = true;
    if (watch_changed(&join->watch, &join->op.executor->frame))
        store_rows(join);
    if (!join->plan.keeps_right)
        return;
    size_t size = (size_t)(join->right_count / 8 + 1);
    join->paired->len = 0;
    memset(out_add(join->paired, size), 0, size);
}

/* ---- finding the partners of a left row ------------------------------------------------------ */

/* Replace `key`, which ends with a value of `reach`, by the first key of `rows` that reaches it. */
static bool find_reach(struct join *join, size_t equal_len)
{
    row_cursor_seek(join->cursor, join->reaches, buffer_bytes(join->key), bytes_of(NULL, 0));
    const struct stored_row *first = row_cursor_next(join->cursor);
    if (!first || !bytes_begin_with(first->key, bytes_of(join->key->data, equal_len)))
        return false;
    join->key->len = 0;
    out_bytes(join->key, first->row.data, first->row.len);
    return true;
}

/* Turn `key`, which has the equal values, into the start of the range, and set `end`. */
static bool write_range(
    struct join *join, const struct join_lookup *lookup, struct sql_frame *frame)
{
    const struct join_term *low = lookup->reach.stored ? &lookup->reach : &lookup->low;
    const struct join_term *first = lookup->descending ? &lookup->high : low;
    const struct join_term *last = lookup->descending ? low : &lookup->high;
    size_t equal_len = join->key->len;
    join->end->len = 0;
    out_bytes(join->end, join->key->data, equal_len);
    if (!last->stored)
        *out_add(join->end, 1) = KEY_LAST;
    else if (!write_ranged(join->end, lookup, last->sought, frame))
        return false;
    else if (!last->strict)
        *out_add(join->end, 1) = 0;
    if (first->stored && !write_ranged(join->key, lookup, first->sought, frame))
        return false;
    if (first->strict)
        *out_add(join->key, 1) = 0;
    return !lookup->reach.stored || find_reach(join, equal_len);
}

/* Point the cursor at the rows of the current lookup. Returns false if there can't be any. */
static bool seek(struct join *join)
{
    const struct join_lookup *lookup = &join->plan.lookups[join->lookup];
    bool ranged = lookup->low.stored || lookup->high.stored;
    if (!op_test(&join->op, &lookup->left))
        return false;
    need_rows(join);
    struct sql_frame *frame = op_begin(&join->op);
    bool valid = begin_key(join, join->lookup, false, frame) &&
                 (!ranged || write_range(join, lookup, frame));
    if (!op_end(&join->op) || !valid)
        return false;
    if (ranged)
        row_cursor_seek(join->cursor, join->rows, buffer_bytes(join->key), buffer_bytes(join->end));
    else
        row_cursor_find(join->cursor, join->rows, buffer_bytes(join->key));
    return true;
}

/* Return whether the current lookup is that of the first true operand of OR. Other lookups can find
 * the same pair. */
static bool is_first_lookup(struct join *join)
{
    for (size_t i = 0; i < join->lookup; i++) {
        if (op_test(&join->op, &join->plan.lookups[i].operand))
            return false;
    }
    return op_test(&join->op, &join->plan.lookups[join->lookup].operand);
}

static bool next_found(struct join *join)
{
    const struct join_plan *plan = &join->plan;
    for (const struct stored_row *row; (row = row_cursor_next(join->cursor));) {
        row_slots_read(&plan->right_slots, row->row.data + (plan->keeps_right ? ID_SIZE : 0));
        if (!op_test(&join->op, &plan->conditions) || !is_first_lookup(join))
            continue;
        if (plan->keeps_right) {
            uint64_t id = le_get64(row->row.data);
            join->paired->data[id / 8] |= (uint8_t)(1U << id % 8);
        }
        return true;
    }
    return false;
}

static bool next_pair(struct join *join)
{
    const struct join_plan *plan = &join->plan;
    while (!plan->lookup_count && op_next(plan->right)) {
        if (op_test(&join->op, &plan->conditions))
            return true;
    }
    for (; join->lookup < plan->lookup_count; join->lookup++) {
        join->seeking = (join->seeking || seek(join)) && next_found(join);
        if (join->seeking)
            return true;
    }
    return false;
}

/* ---- the operator ---------------------------------------------------------------------------- */

static void next_left(struct join *join)
{
    static const uint8_t all = KEY_ALL;
    const struct join_plan *plan = &join->plan;
    join->state = op_next(plan->left) ? JOIN_PAIRS : JOIN_UNPAIRED;
    join->lookup = 0;
    join->seeking = join->left_paired = false;
    if (join->state == JOIN_PAIRS && !plan->lookup_count)
        op_open(plan->right);
    if (join->state == JOIN_UNPAIRED && plan->keeps_right) {
        need_rows(join);
        row_cursor_find(join->cursor, join->rows, bytes_of(&all, 1));
    }
}

static bool next_unpaired(struct join *join)
{
    const struct join_plan *plan = &join->plan;
    for (const struct stored_row *row;
         plan->keeps_right && (row = row_cursor_next(join->cursor));) {
        uint64_t id = le_get64(row->row.data);
        if (join->paired->data[id / 8] >> id % 8 & 1)
            continue;
        row_slots_clear(&plan->left_slots);
        row_slots_read(&plan->right_slots, row->row.data + ID_SIZE);
        return true;
    }
    if (!plan->repeated) {
        drop_rows(join);
        join->watch.valid = false;
    }
    return false;
}

static bool next_join(struct sql_op *op)
{
    struct join *join = container_of(op, struct join, op);
    for (;;) {
        if (join->state == JOIN_NEXT_LEFT)
            next_left(join);
        if (join->state == JOIN_UNPAIRED)
            return next_unpaired(join);
        if (next_pair(join)) {
            join->left_paired = true;
            return true;
        }
        join->state = JOIN_NEXT_LEFT;
        if (join->plan.keeps_left && !join->left_paired) {
            row_slots_clear(&join->plan.right_slots);
            return true;
        }
    }
}

static void open_join(struct sql_op *op)
{
    struct join *join = container_of(op, struct join, op);
    join->state = JOIN_NEXT_LEFT;
    join->checked = false;
    op_open(join->plan.left);
}

struct sql_op *op_join(const struct join_plan *plan)
{
    static const struct op_type type = { sizeof(struct join), open_join, next_join, NULL };
    struct executor *executor = plan->left->executor;
    struct join *join = op_new(executor, &type, NULL);
    join->plan = *plan;
    join->watch = watch_of(executor, plan->outer);
    join->rows = row_store_new(executor);
    join->ends = row_store_new(executor);
    join->reaches = row_store_new(executor);
    join->cursor = row_cursor_new(executor);
    join->key = executor_buffer(executor);
    join->end = executor_buffer(executor);
    join->row = executor_buffer(executor);
    join->paired = executor_buffer(executor);
    return &join->op;
}
