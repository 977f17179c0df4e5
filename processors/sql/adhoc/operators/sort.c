/* sort.c - ORDER BY. Rows with equal keys keep their order. See operators.h. */
#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"

enum { CUT_MIN = 1000 }; /* fewer rows are not worth cutting */

struct sort {
    struct sql_op op;
    const struct sql_query *query;
    const size_t *keys;
    uint64_t needed;
    struct row_store *rows, *spare;
    struct row_cursor *cursor;
    struct out *key, *row;
    struct out *last; /* the key of the last needed row, once there are enough; or empty */
    struct sql_value *values;
};

/* Drop the rows that LIMIT does not need. */
static void cut(struct sort *sort)
{
    struct row_store *all = sort->rows;
    const struct stored_row *row;
    row_cursor_scan(sort->cursor, all);
    for (uint64_t i = 0; i < sort->needed && (row = row_cursor_next(sort->cursor)); i++) {
        row_store_add(sort->spare, row->key, row->row);
        sort->last->len = 0;
        out_bytes(sort->last, row->key.data, row->key.len);
    }
    row_store_clear(all);
    sort->rows = sort->spare;
    sort->spare = all;
}

static void add_row(struct sort *sort, const struct sql_value *values)
{
    const struct sql_query *query = sort->query;
    sort->key->len = sort->row->len = 0;
    for (size_t i = 0; i < query->order_count; i++)
        sql_write_order(sort->key, &query->order[i], values[sort->keys[i]]);
    if (sort->last->len && bytes_compare(buffer_bytes(sort->key), buffer_bytes(sort->last)) >= 0)
        return;
    row_pack(sort->row, values, query->column_count);
    row_store_add(sort->rows, buffer_bytes(sort->key), buffer_bytes(sort->row));
    uint64_t count = row_store_count(sort->rows);
    if (count > CUT_MIN && count / 2 > sort->needed)
        cut(sort);
}

static void open_sort(struct sql_op *op)
{
    struct sort *sort = container_of(op, struct sort, op);
    row_store_clear(sort->rows);
    sort->last->len = 0;
    op_open(op->input);
    while (op_next(op->input))
        add_row(sort, op->input->values);
    row_cursor_scan(sort->cursor, sort->rows);
}

static bool next_sort(struct sql_op *op)
{
    struct sort *sort = container_of(op, struct sort, op);
    const struct stored_row *row = row_cursor_next(sort->cursor);
    if (row)
        (void)row_unpack(row->row.data, sort->values, sort->query->column_count);
    else
        row_store_clear(sort->rows);
    return row;
}

struct sql_op *op_sort(
    struct sql_op *input, const struct sql_query *query, const size_t *keys, uint64_t needed)
{
    static const struct op_type type = { sizeof(struct sort), open_sort, next_sort, NULL };
    struct executor *executor = input->executor;
    struct sort *sort = op_new(executor, &type, input);
    sort->query = query;
    sort->keys = keys;
    sort->needed = needed;
    sort->rows = row_store_new(executor);
    sort->spare = row_store_new(executor);
    sort->cursor = row_cursor_new(executor);
    sort->key = executor_buffer(executor);
    sort->row = executor_buffer(executor);
    sort->last = executor_buffer(executor);
    sort->values = executor_alloc(executor, query->column_count, sizeof(*sort->values));
    sort->op.values = sort->values;
    return &sort->op;
}
