/* table.c - results that are kept in a list: those of WITH, and of scan.c. See operators.h. */
#include <errno.h>

#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"

struct result_table {
    struct sql_op *query;
    size_t width;
    struct outer_watch watch;
    struct row_store *rows;
    struct out *row;
};

/* The operators of this file that read a list. */
struct listed {
    struct sql_op op;
    struct row_cursor *cursor;
    struct sql_value *values;
    size_t width;
    struct result_table *table;    /* op_table and op_parallel */
    struct recursion *recursion;   /* op_last_round */
    const struct sql_query *query; /* op_parallel */
    bool falls_back;               /* op_parallel: the rows come from `input` */
};

static bool next_listed(struct sql_op *op)
{
    struct listed *listed = container_of(op, struct listed, op);
    const struct stored_row *row = row_cursor_next(listed->cursor);
    if (row)
        (void)row_unpack(row->row.data, listed->values, listed->width);
    op->values = listed->values;
    return row;
}

static struct listed *new_listed(
    struct executor *executor, const struct op_type *type, size_t width)
{
    struct listed *listed = op_new(executor, type, NULL);
    listed->cursor = row_cursor_new(executor);
    listed->values = executor_alloc(executor, width, sizeof(*listed->values));
    listed->width = width;
    return listed;
}

/* ---- results that are read several times ----------------------------------------------------- */

struct result_table *result_table_new(struct sql_op *query, size_t width, struct exprs outer)
{
    struct executor *executor = query->executor;
    struct result_table *table = executor_alloc(executor, 1, sizeof(*table));
    *table = (struct result_table){ query, width, watch_of(executor, outer),
        row_store_new(executor), executor_buffer(executor) };
    return table;
}

static bool keep_row(void *context, const struct sql_value *values)
{
    struct result_table *table = context;
    table->row->len = 0;
    row_pack(table->row, values, table->width);
    row_store_append(table->rows, buffer_bytes(table->row));
    return executor_continues(table->query->executor);
}

static void open_table(struct sql_op *op)
{
    struct listed *listed = container_of(op, struct listed, op);
    struct result_table *table = listed->table;
    if (watch_changed(&table->watch, &op->executor->frame)) {
        row_store_clear(table->rows);
        op_open(table->query);
        while (op_next(table->query))
            (void)keep_row(table, table->query->values);
    }
    row_cursor_scan(listed->cursor, table->rows);
}

struct sql_op *op_table(struct result_table *table)
{
    static const struct op_type type = { sizeof(struct listed), open_table, next_listed, NULL };
    struct listed *listed = new_listed(table->query->executor, &type, table->width);
    listed->table = table;
    return &listed->op;
}

/* ---- subqueries on several threads ----------------------------------------------------------- */

/* Add the counters of a finished run to those of the whole query. */
static void add_counters(struct sql_run *whole, const struct sql_run *part)
{
    uint64_t misfits = atomic_load(&part->misfits);
    atomic_fetch_add(&whole->records, atomic_load(&part->records));
    if (!misfits)
        return;
    sql_run_misfit(whole, part->misfit);
    atomic_fetch_add(&whole->misfits, misfits - 1);
}

static void open_parallel(struct sql_op *op)
{
    struct listed *listed = container_of(op, struct listed, op);
    struct sql_run *whole = op->executor->run;
    size_t used = atomic_load(&whole->memory);
    struct sql_run run = { .source = whole->source,
        .query = listed->query,
        .arena = &op->executor->arena,
        .memory_max = whole->memory_max > used ? whole->memory_max - used : 0,
        .memory_option = whole->memory_option,
        .threads = whole->threads,
        .now_ms = whole->now_ms,
        .outer = whole,
        .row = keep_row,
        .context = listed->table };
    row_store_clear(listed->table->rows);
    int r = sql_scan_open(&run);
    if (r == 0)
        r = sql_scan_next(&run); /* it pauses only after an error of the executor */
    sql_scan_close(&run);
    listed->falls_back = r == -E2BIG || r == -ENOMEM;
    if (listed->falls_back) {
        op_open(op->input);
        return;
    }
    add_counters(whole, &run);
    if (r < 0)
        executor_fail(op->executor, r, "%s", run.error);
    row_cursor_scan(listed->cursor, listed->table->rows);
}

static bool next_parallel(struct sql_op *op)
{
    struct listed *listed = container_of(op, struct listed, op);
    bool found = listed->falls_back ? op_next(op->input) : next_listed(op);
    if (listed->falls_back)
        op->values = op->input->values;
    if (!found)
        row_store_clear(listed->table->rows);
    return found;
}

struct sql_op *op_parallel(const struct sql_query *query, struct sql_op *fallback)
{
    static const struct op_type type = { sizeof(struct listed), open_parallel, next_parallel,
        NULL };
    struct listed *listed = new_listed(fallback->executor, &type, query->column_count);
    listed->op.input = fallback;
    listed->query = query;
    listed->table = result_table_new(fallback, query->column_count, (struct exprs){ 0 });
    return &listed->op;
}

/* ---- WITH RECURSIVE -------------------------------------------------------------------------- */

static void open_last_round(struct sql_op *op)
{
    struct listed *listed = container_of(op, struct listed, op);
    row_cursor_scan(listed->cursor, listed->recursion->rows);
}

struct sql_op *op_last_round(struct executor *executor, struct recursion *recursion, size_t width)
{
    static const struct op_type type = { sizeof(struct listed), open_last_round, next_listed,
        NULL };
    struct listed *listed = new_listed(executor, &type, width);
    listed->recursion = recursion;
    return &listed->op;
}

struct recursive {
    struct sql_op op; /* its input is `first` or `step` */
    struct sql_op *first, *step;
    struct recursion *recursion;
    size_t width;
    struct row_store *added; /* in this round */
    struct row_store *seen;  /* NULL for UNION ALL */
    struct out *row;
};

static void open_recursive(struct sql_op *op)
{
    struct recursive *recursive = container_of(op, struct recursive, op);
    row_store_clear(recursive->added);
    if (recursive->seen)
        row_store_clear(recursive->seen);
    op->input = recursive->first;
    op_open(op->input);
}

/* Begin the next round. Returns false if the last one has added no rows. */
static bool next_round(struct recursive *recursive)
{
    struct recursion *recursion = recursive->recursion;
    struct row_store *read = recursion->rows;
    row_store_clear(read);
    recursion->rows = recursive->added;
    recursive->added = read;
    recursion->round++;
    if (!row_store_count(recursion->rows))
        return false;
    recursive->op.input = recursive->step;
    op_open(recursive->step);
    return true;
}

static bool next_recursive(struct sql_op *op)
{
    struct recursive *recursive = container_of(op, struct recursive, op);
    for (bool is_new = false; !is_new;) {
        while (!op_next(op->input)) {
            if (!next_round(recursive))
                return false;
        }
        op->values = op->input->values;
        recursive->row->len = 0;
        if (recursive->seen)
            sql_write_sortable(recursive->row, op->values, recursive->width);
        is_new =
            !recursive->seen || row_store_add_new(recursive->seen, buffer_bytes(recursive->row));
    }
    recursive->row->len = 0;
    row_pack(recursive->row, op->values, recursive->width);
    row_store_append(recursive->added, buffer_bytes(recursive->row));
    return true;
}

struct sql_op *op_recursive(struct sql_op *first, struct sql_op *step, struct recursion *recursion,
    size_t width, bool distinct)
{
    static const struct op_type type = { sizeof(struct recursive), open_recursive, next_recursive,
        NULL };
    struct executor *executor = first->executor;
    struct recursive *recursive = op_new(executor, &type, first);
    recursive->first = first;
    recursive->step = step;
    recursive->recursion = recursion;
    recursive->width = width;
    recursive->added = row_store_new(executor);
    recursive->seen = distinct ? row_store_new(executor) : NULL;
    recursive->row = executor_buffer(executor);
    recursion->rows = row_store_new(executor);
    return &recursive->op;
}
