/* bind_nested.c - common types of nested values, and the calls that order them. See bind.h. */
#include <stdio.h>

#include "processors/sql/language/bind.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

/* ---- types ----------------------------------------------------------------------------------- */

struct sql_type bind_nested_type(const struct sql_binder *binder, enum sql_kind kind,
    const struct sql_field *fields, size_t count)
{
    struct sql_nested *nested = sql_new(binder->arena, sizeof(*nested) + count * sizeof(*fields));
    nested->count = count;
    memcpy(nested->fields, fields, count * sizeof(*fields));
    return (struct sql_type){ .kind = (uint8_t)kind, .nested = nested };
}

/* Return whether a STRUCT has the names that ROW gives its fields. */
static bool is_unnamed(const struct sql_nested *nested)
{
    bool unnamed = true;
    for (size_t i = 0; i < nested->count && unnamed; i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), SQL_UNNAMED_FIELD, i + 1);
        unnamed = bytes_equal_text(nested->fields[i].name, name);
    }
    return unnamed;
}

/* Return whether each field of one STRUCT corresponds to a field of the other. */
static bool fields_correspond(const struct sql_nested *a, const struct sql_nested *b)
{
    size_t shared = sql_shared_fields(a, b);
    if (a->count != b->count)
        return false;
    return shared ? shared == a->count && sql_shared_fields(b, a) == shared
                  : is_unnamed(a) || is_unnamed(b);
}

bool bind_common_nested(
    const struct sql_binder *binder, struct sql_type a, struct sql_type b, struct sql_type *ret)
{
    if (binder->dialect_7 || sql_type_equal(a, b)) {
        *ret = a;
        return true;
    }
    bool is_struct = a.kind == SQL_STRUCT;
    if (is_struct && !fields_correspond(a.nested, b.nested))
        return false;
    if (is_struct && is_unnamed(a.nested) && !is_unnamed(b.nested))
        return bind_common_nested(binder, b, a, ret);
    bool by_name = is_struct && sql_shared_fields(b.nested, a.nested);
    struct sql_field *fields = sql_new(binder->arena, a.nested->count * sizeof(*fields));
    for (size_t i = 0; i < a.nested->count; i++) {
        size_t other = sql_source_field(b.nested, a.nested, i, by_name);
        struct sql_expr common = { .kind = EXPR_COLUMN, .type = sql_part_type(a, i) };
        const struct sql_expr next = { .kind = EXPR_COLUMN, .type = sql_part_type(b, other) };
        if (!bind_widen(binder, &common, &next))
            return false;
        fields[i] = (struct sql_field){ a.nested->fields[i].name, common.type };
    }
    *ret = bind_nested_type(binder, (enum sql_kind)a.kind, fields, a.nested->count);
    return true;
}

/* ---- order ----------------------------------------------------------------------------------- */

static struct sql_value run_order_key(const struct sql_expr *expr, struct sql_frame *frame)
{
    return sql_order_key(frame, sql_run(expr->args[0], frame), expr->args[0]->type);
}

static struct sql_value run_key_value(const struct sql_expr *expr, struct sql_frame *frame)
{
    return sql_order_key_value(sql_run(expr->args[0], frame));
}

/* Turn an array of keys into the array of their values. */
static struct sql_value run_key_values(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_builder array;
    struct sql_value keys = sql_run(expr->args[0], frame);
    if (keys.tag == VALUE_NULL || !sql_parts_of(frame, keys, expr->args[0]->type, &array))
        return value_null();
    for (size_t i = 0; i < array.count; i++)
        array.parts[i].value = sql_order_key_value(array.parts[i].value);
    array.type = expr->type;
    return sql_build_result(&array, frame);
}

static const struct sql_function order_key = { "order key", ".>y", run_order_key },
                                 key_value = { "key value", "y>.", run_key_value },
                                 key_values = { "key values", "a>.", run_key_values };

static struct sql_expr *new_call(struct sql_binder *binder, const struct sql_function *function,
    struct sql_expr *arg, struct sql_type type)
{
    struct sql_expr *call = sql_new(binder->arena, sizeof(*call));
    *call = (struct sql_expr){ .kind = EXPR_CALL,
        .place = arg->place,
        .bound = true,
        .type = type,
        .function = function,
        .run = function->run };
    *SQL_APPEND(binder->arena, call->names, call->name_count) = bytes_text(function->name);
    *SQL_APPEND(binder->arena, call->args, call->arg_count) = arg;
    return call;
}

struct sql_expr *bind_ordered(struct sql_binder *binder, struct sql_expr *expr)
{
    return sql_is_nested(expr->type) ? new_call(binder, &order_key, expr, sql_type_of(SQL_BYTES))
                                     : expr;
}

/* Let a call that chooses among keys return their values. */
static void return_values(struct sql_binder *binder, struct sql_expr *expr, bool several)
{
    struct sql_query *query = binder->query;
    struct sql_expr *inner = sql_new(binder->arena, sizeof(*inner));
    *inner = *expr;
    inner->type = several ? bind_array_of(binder, sql_type_of(SQL_BYTES)) : sql_type_of(SQL_BYTES);
    for (size_t i = 0; i < query->aggregate_count; i++) {
        if (query->aggregates[i] == expr)
            query->aggregates[i] = inner;
    }
    *expr = *new_call(binder, several ? &key_values : &key_value, inner, expr->type);
    expr->names[0] = inner->names[0]; /* the default name of the column */
}

/* Return whether the result of an aggregate depends on the order of its values. */
static bool sorts_values(const struct sql_expr *expr)
{
    enum sql_aggregate_kind kind = (enum sql_aggregate_kind)expr->aggregate;
    bool distinct = expr->distinct || expr->function->variant & AGGREGATE_DISTINCT;
    return kind == AGGREGATE_MIN || kind == AGGREGATE_MAX || kind == AGGREGATE_TOPK ||
           kind == AGGREGATE_PERCENTILE_DISC || kind == AGGREGATE_MODE ||
           (kind == AGGREGATE_COLLECT_LIST && distinct);
}

static void order_aggregate(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_type type = expr->args[0]->type;
    if (expr->function->variant & (AGGREGATE_BY_LEAST | AGGREGATE_BY_GREATEST))
        expr->args[1] = bind_ordered(binder, expr->args[1]);
    for (size_t i = expr->arg_count - expr->order_count; i < expr->arg_count; i++)
        expr->args[i] = bind_ordered(binder, expr->args[i]);
    if (!sql_is_nested(type) || !sorts_values(expr))
        return;
    expr->args[0] = bind_ordered(binder, expr->args[0]);
    return_values(binder, expr, !sql_type_equal(expr->type, type));
}

static bool is_one_of(struct bytes name, const char *const *words)
{
    while (*words && !word_equal(name, *words))
        words++;
    return *words != NULL;
}

void bind_nested_order(struct sql_binder *binder, struct sql_expr *expr)
{
    static const char *const comparisons[] = { "<", "<=", ">", ">=", NULL };
    static const char *const extremes[] = { "greatest", "least", NULL };
    if (*binder->error->text || expr->kind != EXPR_CALL || !expr->arg_count)
        return;
    if (expr->aggregate) {
        if (!binder->dialect_7)
            order_aggregate(binder, expr);
        return;
    }
    bool extreme = is_one_of(expr->names[0], extremes);
    if (!extreme && !is_one_of(expr->names[0], comparisons))
        return;
    for (size_t i = 0; i < expr->arg_count; i++)
        expr->args[i] = bind_ordered(binder, expr->args[i]);
    if (extreme && sql_is_nested(expr->type))
        return_values(binder, expr, false);
}
