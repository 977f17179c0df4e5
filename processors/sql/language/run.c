/* run.c - evaluates the expressions that are not function calls. See bind.h. */
#include "processors/sql/language/bind.h"

struct sql_value run_literal(const struct sql_expr *expr, struct sql_frame *frame)
{
    return expr->constant;
}

struct sql_value run_column(const struct sql_expr *expr, struct sql_frame *frame)
{
    return frame->rows[expr->from->index][expr->column];
}

struct sql_value run_group(const struct sql_expr *expr, struct sql_frame *frame)
{
    return frame->groups[expr->column];
}

struct sql_value run_aggregate(const struct sql_expr *expr, struct sql_frame *frame)
{
    return frame->aggregates[expr->column];
}

struct sql_value run_case(const struct sql_expr *expr, struct sql_frame *frame)
{
    size_t i = 0;
    while (i + 1 < expr->arg_count && !value_is_true(sql_run(expr->args[i], frame)))
        i += 2;
    return sql_run(expr->args[i + 1 < expr->arg_count ? i + 1 : i], frame);
}

/* Evaluate CAST to a nested type as dialect 7 does: it checks only the kind of the JSON value. */
struct sql_value run_cast_as_written(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value value = sql_run(expr->args[0], frame), result;
    if (value.tag != VALUE_NULL && sql_text_read(value_bytes(value), expr->type, &result))
        return result;
    return sql_convert(frame, value, expr->args[0]->type, expr->type);
}

struct sql_value run_in(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value wanted = sql_run(expr->args[0], frame);
    bool unknown = false;
    if (wanted.tag == VALUE_NULL)
        return wanted;
    for (size_t i = 1; i < expr->arg_count; i++) {
        struct sql_value value = sql_run(expr->args[i], frame);
        unknown |= value.tag == VALUE_NULL;
        if (value.tag != VALUE_NULL && value_compare(wanted, value) == 0)
            return value_int(1);
    }
    return unknown ? value_null() : value_int(0);
}
