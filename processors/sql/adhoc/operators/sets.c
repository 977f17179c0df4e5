/* sets.c - UNION ALL, INTERSECT and EXCEPT. See operators.h. */
#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"

/* ---- UNION ALL ------------------------------------------------------------------------------- */

struct append {
    struct sql_op op;
    struct sql_op **inputs;
    size_t count, at;
};

static void open_append(struct sql_op *op)
{
    struct append *append = container_of(op, struct append, op);
    append->at = 0;
    op_open(append->inputs[0]);
}

static bool next_append(struct sql_op *op)
{
    struct append *append = container_of(op, struct append, op);
    while (!op_next(append->inputs[append->at])) {
        if (++append->at == append->count)
            return false;
        op_open(append->inputs[append->at]);
    }
    op->values = append->inputs[append->at]->values;
    return true;
}

struct sql_op *op_append(struct sql_op **inputs, size_t count)
{
    static const struct op_type type = { sizeof(struct append), open_append, next_append, NULL };
    if (count == 1)
        return inputs[0];
    struct append *append = op_new(inputs[0]->executor, &type, NULL);
    append->inputs = inputs;
    append->count = count;
    return &append->op;
}

/* ---- INTERSECT and EXCEPT -------------------------------------------------------------------- */

/* The rows of both sides are the keys of one store, so equal ones follow each other. */
struct compare {
    struct sql_op op;
    struct sql_op *sides[2];
    enum sql_set set;
    size_t width;
    struct row_store *rows; /* each has one byte: its side */
    struct row_cursor *cursor;
    const struct stored_row *ahead;
    struct out *key;
    uint64_t copies; /* of the current row that are still to come */
    struct sql_value *values;
};

static void open_compare(struct sql_op *op)
{
    struct compare *compare = container_of(op, struct compare, op);
    row_store_clear(compare->rows);
    for (uint8_t side = 0; side < 2; side++) {
        op_open(compare->sides[side]);
        while (op_next(compare->sides[side])) {
            compare->key->len = 0;
            sql_write_sortable(compare->key, compare->sides[side]->values, compare->width);
            row_store_add(compare->rows, buffer_bytes(compare->key), bytes_of(&side, 1));
        }
    }
    row_cursor_scan(compare->cursor, compare->rows);
    compare->ahead = row_cursor_next(compare->cursor);
    compare->copies = 0;
}

/* Return how often the result has a row that the sides have `left` and `right` times. */
static uint64_t count_copies(enum sql_set set, uint64_t left, uint64_t right)
{
    uint64_t both = left < right ? left : right;
    if (set == SET_INTERSECT_ALL || set == SET_EXCEPT_ALL)
        return set == SET_INTERSECT_ALL ? both : left - both;
    return set == SET_INTERSECT ? both > 0 : left && !right;
}

static bool next_compare(struct sql_op *op)
{
    struct compare *compare = container_of(op, struct compare, op);
    while (!compare->copies && compare->ahead) {
        uint64_t counts[2] = { 0, 0 };
        compare->key->len = 0;
        out_bytes(compare->key, compare->ahead->key.data, compare->ahead->key.len);
        for (; compare->ahead && bytes_equal(compare->ahead->key, buffer_bytes(compare->key));
             compare->ahead = row_cursor_next(compare->cursor))
            counts[compare->ahead->row.data[0]]++;
        compare->copies = count_copies(compare->set, counts[0], counts[1]);
    }
    if (!compare->copies) {
        row_store_clear(compare->rows);
        return false;
    }
    compare->copies--;
    sql_scratch_reset(&op->scratch);
    CHECK(sql_read_sortable(
        buffer_bytes(compare->key), &op->scratch, compare->values, compare->width));
    return executor_continues(op->executor);
}

struct sql_op *op_compare(struct sql_op *left, struct sql_op *right, enum sql_set set, size_t width)
{
    static const struct op_type type = { sizeof(struct compare), open_compare, next_compare, NULL };
    struct executor *executor = left->executor;
    struct compare *compare = op_new(executor, &type, NULL);
    compare->sides[0] = left;
    compare->sides[1] = right;
    compare->set = set;
    compare->width = width;
    compare->rows = row_store_new(executor);
    compare->cursor = row_cursor_new(executor);
    compare->key = executor_buffer(executor);
    compare->values = executor_alloc(executor, width, sizeof(*compare->values));
    compare->op.values = compare->values;
    return &compare->op;
}
