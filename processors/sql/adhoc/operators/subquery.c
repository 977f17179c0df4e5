/*
 * subquery.c - queries in expressions. See operators.h.
 *
 * The answers are kept by the values of the outer columns. For IN, the answer is the result for a
 * value that the query does not have, and each value that it has is appended to that key.
 */
#include <errno.h>

#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"

/* The answers are dropped when there are this many, and they take this part of the memory. */
enum { ANSWERS_MIN = 1024, ANSWERS_SHARE = 8 };

/* What the query of IN has. */
enum { IN_NO_ROWS, IN_VALUES, IN_NULLS };

struct subquery {
    struct sql_op *query;
    enum sql_expr_kind kind;
    struct exprs outer;
    struct row_store *answers;
    size_t answer_count;
    struct row_cursor *cursor;
    struct out *key, *answer;
};

struct subquery *subquery_new(struct sql_op *query, enum sql_expr_kind kind, struct exprs outer)
{
    struct executor *executor = query->executor;
    struct subquery *subquery = executor_alloc(executor, 1, sizeof(*subquery));
    *subquery = (struct subquery){ query, kind, outer, row_store_new(executor), 0,
        row_cursor_new(executor), executor_buffer(executor), executor_buffer(executor) };
    return subquery;
}

/* Store the values of the query of IN. Returns IN_NO_ROWS, IN_VALUES or IN_NULLS. */
static int store_values(struct subquery *subquery)
{
    size_t len = subquery->key->len;
    int found = IN_NO_ROWS;
    while (op_next(subquery->query)) {
        const struct sql_value *value = subquery->query->values;
        found = found == IN_NULLS || value_is_null(*value) ? IN_NULLS : IN_VALUES;
        sql_write_sortable(subquery->key, value, 1);
        (void)row_store_add_new(subquery->answers, buffer_bytes(subquery->key));
        subquery->key->len = len;
    }
    return found;
}

static void write_answer(struct subquery *subquery)
{
    struct sql_op *query = subquery->query;
    struct sql_value value = value_null();
    subquery->answer->len = 0;
    if (subquery->kind == EXPR_IN_QUERY)
        value = value_int(store_values(subquery));
    else if (subquery->kind == EXPR_EXISTS)
        value = value_int(op_next(query));
    else if (op_next(query))
        value = query->values[0];
    row_pack(subquery->answer, &value, 1);
    if (subquery->kind == EXPR_QUERY && op_next(query))
        executor_fail(query->executor, -EINVAL, "a query in an expression has more than one row");
}

/* Run the query, and store its answer. */
static void compute(struct subquery *subquery)
{
    struct executor *executor = subquery->query->executor;
    struct sql_frame *frame = &executor->frame;
    const struct sql_value *groups = frame->groups, *aggregates = frame->aggregates;
    if (subquery->answer_count++ >= ANSWERS_MIN &&
        row_store_size(subquery->answers) > executor->run->memory_max / ANSWERS_SHARE) {
        row_store_clear(subquery->answers);
        subquery->answer_count = 1;
    }
    op_open(subquery->query);
    write_answer(subquery);
    row_store_add(subquery->answers, buffer_bytes(subquery->key), buffer_bytes(subquery->answer));
    frame->groups = groups;
    frame->aggregates = aggregates;
}

static const struct stored_row *find(struct subquery *subquery)
{
    row_cursor_find(subquery->cursor, subquery->answers, buffer_bytes(subquery->key));
    return row_cursor_next(subquery->cursor);
}

static struct sql_value value_in(struct subquery *subquery, int64_t has, struct sql_value wanted)
{
    if (has == IN_NO_ROWS)
        return value_int(0);
    if (value_is_null(wanted))
        return wanted;
    sql_write_sortable(subquery->key, &wanted, 1);
    if (find(subquery))
        return value_int(1);
    return has == IN_NULLS ? value_null() : value_int(0);
}

struct sql_value subquery_value(struct subquery *subquery, struct sql_value wanted)
{
    struct sql_frame *frame = &subquery->query->executor->frame;
    struct sql_value answer;
    if (frame->failed)
        return value_null();
    subquery->key->len = 0;
    exprs_write_key(&subquery->outer, frame, subquery->key);
    const struct stored_row *known = find(subquery);
    if (!known)
        compute(subquery);
    (void)row_unpack(known ? known->row.data : subquery->answer->data, &answer, 1);
    if (subquery->kind == EXPR_IN_QUERY)
        return value_in(subquery, answer.i, wanted);
    if (answer.tag == VALUE_TEXT) /* the next call can drop the answer */
        answer.p = memcpy(sql_scratch_alloc(&frame->scratch, answer.n + 1), answer.p, answer.n);
    return answer;
}
