/* read.c - the operators that make the rows of one relation. See operators.h. */
#include <errno.h>

#include "processors/sql/adhoc/operators/operators.h"
#include "protocol/text/c_locale.h"

/* ---- one row --------------------------------------------------------------------------------- */

struct single {
    struct sql_op op;
    bool passed;
};

static void open_single(struct sql_op *op)
{
    container_of(op, struct single, op)->passed = false;
}

static bool next_single(struct sql_op *op)
{
    struct single *single = container_of(op, struct single, op);
    bool first = !single->passed;
    single->passed = true;
    return first;
}

struct sql_op *op_single(struct executor *executor)
{
    static const struct op_type type = { sizeof(struct single), open_single, next_single, NULL };
    return op_new(executor, &type, NULL);
}

/* ---- topics, files and lists ----------------------------------------------------------------- */

struct read {
    struct sql_op op;
    const struct sql_from *from;
    struct sql_needed needed;
    struct sql_scanner scanner;
    struct sql_rows rows;
    bool opened;
};

static void close_read(struct sql_op *op)
{
    struct read *read = container_of(op, struct read, op);
    if (!read->opened)
        return;
    sql_rows_done(&read->rows);
    sql_scanner_done(&read->scanner);
    read->opened = false;
}

/* Take over the status of a scanner, which has usually set the message. */
static void take_status(struct executor *executor, int status)
{
    if (status && status != -ECANCELED && !*executor->run->error)
        executor_fail(executor, status, "%s", c_strerror(-status));
    if (!executor->status)
        executor->status = status;
}

static void open_read(struct sql_op *op)
{
    struct read *read = container_of(op, struct read, op);
    close_read(op);
    int r = sql_scanner_open(&read->scanner, op->executor->run, read->from, &read->needed);
    if (r) {
        sql_scanner_done(&read->scanner);
        take_status(op->executor, r);
        return;
    }
    sql_rows_init(&read->rows, &read->scanner, &op->scratch);
    read->opened = true;
}

static bool next_read(struct sql_op *op)
{
    struct read *read = container_of(op, struct read, op);
    if (executor_continues(op->executor) && sql_rows_next(&read->rows)) {
        op->executor->frame.rows[read->from->index] = read->rows.reader.values;
        return true;
    }
    take_status(op->executor, read->scanner.status);
    close_read(op);
    return false;
}

struct sql_op *op_read(
    struct executor *executor, const struct sql_from *from, const struct sql_needed *needed)
{
    static const struct op_type type = { sizeof(struct read), open_read, next_read, close_read };
    struct read *read = op_new(executor, &type, NULL);
    read->from = from;
    read->needed = *needed;
    read->op.values = read->rows.version;
    return &read->op;
}

/* ---- UNNEST ---------------------------------------------------------------------------------- */

struct unnest {
    struct sql_op op; /* its scratch memory has the array */
    const struct sql_from *from;
    const struct sql_expr *array;
    struct sql_elements elements;
    struct sql_scratch element_scratch;
    struct sql_value values[2]; /* the element and its number */
};

/* An array that can't be computed counts as empty. */
static void open_unnest(struct sql_op *op)
{
    struct unnest *unnest = container_of(op, struct unnest, op);
    struct sql_value array = sql_run(unnest->array, op_begin(op));
    unnest->elements = sql_elements_of(op_end(op) ? array : value_null());
    unnest->values[1] = value_int(0);
}

static bool next_unnest(struct sql_op *op)
{
    struct unnest *unnest = container_of(op, struct unnest, op);
    struct sql_type type = unnest->array->type.nested->fields[0].type;
    sql_scratch_reset(&unnest->element_scratch);
    if (!sql_next_element(&unnest->elements, &unnest->element_scratch, type, &unnest->values[0])) {
        if (unnest->elements.failed)
            sql_run_misfit(op->executor->run, SQL_ELEMENT_MISFIT);
        return false;
    }
    unnest->values[1].i++;
    op->executor->frame.rows[unnest->from->index] = unnest->values;
    return executor_continues(op->executor);
}

static void unnest_done(struct sql_op *op)
{
    sql_scratch_done(&container_of(op, struct unnest, op)->element_scratch);
}

struct sql_op *op_unnest(
    struct executor *executor, const struct sql_from *from, const struct sql_expr *array)
{
    static const struct op_type type = { sizeof(struct unnest), open_unnest, next_unnest,
        unnest_done };
    struct unnest *unnest = op_new(executor, &type, NULL);
    unnest->from = from;
    unnest->array = array;
    return &unnest->op;
}

/* ---- the result of a query ------------------------------------------------------------------- */

struct derived {
    struct sql_op op;
    const struct sql_from *from;
};

static bool next_derived(struct sql_op *op)
{
    if (!op_next(op->input))
        return false;
    op->executor->frame.rows[container_of(op, struct derived, op)->from->index] = op->input->values;
    return true;
}

struct sql_op *op_derived(struct sql_op *query, const struct sql_from *from)
{
    static const struct op_type type = { sizeof(struct derived), op_open_input, next_derived,
        NULL };
    struct derived *derived = op_new(query->executor, &type, query);
    derived->from = from;
    return &derived->op;
}

/* ---- conditions ------------------------------------------------------------------------------ */

struct filter {
    struct sql_op op;
    struct exprs conditions;
};

static bool next_filter(struct sql_op *op)
{
    while (op_next(op->input)) {
        if (op_test(op, &container_of(op, struct filter, op)->conditions))
            return true;
    }
    return false;
}

struct sql_op *op_filter(struct sql_op *input, struct exprs conditions)
{
    static const struct op_type type = { sizeof(struct filter), op_open_input, next_filter, NULL };
    if (!conditions.count)
        return input;
    struct filter *filter = op_new(input->executor, &type, input);
    filter->conditions = conditions;
    return &filter->op;
}
