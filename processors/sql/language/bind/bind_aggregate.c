/*
 * bind_aggregate.c - binds calls of aggregates. See bind.h.
 *
 * The signature of an aggregate has a letter for each argument:
 *     .  any type                     n  a number or an INTERVAL
 *     b  BOOLEAN                      d  a number, which becomes a DOUBLE
 *     c  BOOLEAN; false becomes NULL  v  any type, which becomes a VARCHAR
 *     q  a number, or a time that can be interpolated
 * Capitals are constants:
 *     K  how many values              B  whether to ignore NULL
 *     T  a text                       F  a fraction, or an array of them
 *     A  an accuracy, which has no effect because results are exact
 * The letter after > is the result: i BIGINT, d DOUBLE, v VARCHAR, 1 the type of the first
 * argument, [ an array of it, s its sum, q its interpolation, h a map of counts.
 */
#include "processors/sql/language/bind.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"

enum { VALUES_MAX = 1000 }; /* k of TOPK and the like */

const struct sql_function *bind_find_aggregate(const struct sql_expr *call)
{
    const struct sql_function *function = sql_aggregate_functions;
    while (function->name && !word_equal(call->names[0], function->name))
        function++;
    return function->name ? function : NULL;
}

static size_t letter_count(const struct sql_function *function)
{
    return strcspn(function->signature, ">");
}

/* Choose among the rows with the name of `first`. Returns NULL after an error. */
static const struct sql_function *choose(
    struct sql_binder *binder, const struct sql_expr *expr, const struct sql_function *first)
{
    size_t count = expr->arg_count - expr->order_count, least = SIZE_MAX, most = 0;
    bool ends_with_truth = count && expr->args[count - 1]->type.kind == SQL_BOOLEAN;
    const struct sql_function *best = NULL;
    for (const struct sql_function *row = first; row->name && !strcmp(row->name, first->name);
         row++) {
        size_t letters = letter_count(row);
        least = letters < least ? letters : least;
        most = letters > most ? letters : most;
        if (letters == count && (!best || !ends_with_truth))
            best = row;
    }
    if (!best && least == most)
        bind_fail(binder, expr->place, "%s needs %zu argument%s", first->name, most,
            most == 1 ? "" : "s");
    else if (!best)
        bind_fail(binder, expr->place, "%s needs %zu to %zu arguments", first->name, least, most);
    return best;
}

/* ---- arguments ------------------------------------------------------------------------------- */

static bool is_literal(const struct sql_expr *expr, enum sql_kind kind)
{
    return expr->kind == EXPR_LITERAL && expr->type.kind == kind && !value_is_null(expr->constant);
}

static bool interpolates(struct sql_type type)
{
    return sql_is_number(type) || type.kind == SQL_TIMESTAMP || type.kind == SQL_DATE ||
           type.kind == SQL_TIME || type.kind == SQL_INTERVAL;
}

/* Return whether an expression is a constant from 0 to 1, and make it a DOUBLE. */
static bool take_fraction(struct sql_binder *binder, struct sql_expr **expr)
{
    if (!sql_is_number((*expr)->type) || (*expr)->run != run_literal)
        return false;
    *expr = bind_cast(binder, *expr, sql_type_of(SQL_DOUBLE));
    struct sql_value value = (*expr)->constant;
    return value.tag == VALUE_DOUBLE && value.d >= 0 && value.d <= 1;
}

/* Like take_fraction, also for ARRAY[...]. Then the fractions are the arguments of that call. */
static bool take_fractions(struct sql_binder *binder, struct sql_expr **expr)
{
    struct sql_expr *array = *expr;
    if (array->kind != EXPR_CALL || !word_equal(array->names[0], "array"))
        return take_fraction(binder, expr);
    bool valid = array->arg_count > 0;
    for (size_t i = 0; i < array->arg_count; i++) {
        struct sql_expr *element = array->args[i];
        valid &= take_fraction(binder, &element);
        array->args[i] = element;
    }
    array->type = bind_array_of(binder, sql_type_of(SQL_DOUBLE));
    return valid;
}

/* Return NULLIF(condition, FALSE). */
static struct sql_expr *true_or_null(struct sql_binder *binder, struct sql_expr *condition)
{
    struct sql_expr *call = sql_new(binder->arena, sizeof(*call));
    struct sql_expr *no = sql_new(binder->arena, sizeof(*no));
    *no = (struct sql_expr){ .kind = EXPR_LITERAL,
        .place = condition->place,
        .type = sql_type_of(SQL_BOOLEAN),
        .constant = value_int(0) };
    *call = (struct sql_expr){ .kind = EXPR_CALL, .place = condition->place };
    *SQL_APPEND(binder->arena, call->names, call->name_count) = bytes_text("nullif");
    *SQL_APPEND(binder->arena, call->args, call->arg_count) = condition;
    *SQL_APPEND(binder->arena, call->args, call->arg_count) = no;
    bind_expr(binder, call);
    return call;
}

/* Check and convert an argument. Returns what the aggregate needs instead, or NULL. */
static const char *take_value(struct sql_binder *binder, struct sql_expr **arg, char letter)
{
    struct sql_type type = (*arg)->type;
    if (type.kind == SQL_NULL)
        return NULL;
    if ((letter == 'b' || letter == 'c') && type.kind != SQL_BOOLEAN)
        return "a condition";
    if ((letter == 'd' || (letter == 'n' && type.kind != SQL_INTERVAL)) && !sql_is_number(type))
        return "numbers";
    if (letter == 'q' && !interpolates(type))
        return "numbers or times";
    if (letter == 'c')
        *arg = true_or_null(binder, *arg);
    else if (letter == 'd' || letter == 'v')
        *arg = bind_cast(binder, *arg, sql_type_of(letter == 'd' ? SQL_DOUBLE : SQL_VARCHAR));
    return NULL;
}

/* Like take_value, for any letter. */
static const char *take_arg(struct sql_binder *binder, struct sql_expr **arg, char letter)
{
    const struct sql_expr *expr = *arg;
    switch (letter) {
    case 'K':
        return is_literal(expr, SQL_BIGINT) && expr->constant.i >= 1 &&
                       expr->constant.i <= VALUES_MAX
                   ? NULL
                   : "a number from 1 to 1000";
    case 'B': return is_literal(expr, SQL_BOOLEAN) ? NULL : "TRUE or FALSE here";
    case 'T': return is_literal(expr, SQL_VARCHAR) ? NULL : "a separator in quotes";
    case 'A':
        return sql_is_number(expr->type) && expr->run == run_literal ? NULL
                                                                     : "a constant number here";
    case 'F':
        return take_fractions(binder, arg) ? NULL : "a constant from 0 to 1, or an ARRAY of them";
    default: return take_value(binder, arg, letter);
    }
}

/* Rewrite PERCENTILE_CONT(f) WITHIN GROUP (ORDER BY x) and the like, so that x is also the first
 * argument. Returns whether the call has this form. */
static bool take_within_group(
    struct sql_binder *binder, struct sql_expr *expr, const struct sql_function *function)
{
    enum sql_aggregate_kind kind = function->variant & AGGREGATE_KIND_MASK;
    if (kind < AGGREGATE_PERCENTILE_CONT || kind > AGGREGATE_MODE || expr->order_count != 1 ||
        expr->arg_count != letter_count(function))
        return false;
    struct sql_expr *x = expr->args[expr->arg_count - 1];
    *SQL_APPEND(binder->arena, expr->args, expr->arg_count) = x;
    expr->args[expr->arg_count - 2] = expr->args[0];
    expr->args[0] = x;
    return true;
}

/* Refuse the clauses that the aggregate can't follow. */
static void check_clauses(struct sql_binder *binder, const struct sql_expr *expr, bool within_group)
{
    int variant = expr->function->variant;
    enum sql_aggregate_kind kind = variant & AGGREGATE_KIND_MASK;
    bool one_row = kind == AGGREGATE_FIRST || kind == AGGREGATE_LAST;
    const char *fault = NULL;
    if (expr->order_count && !within_group && !(variant & AGGREGATE_ORDERED))
        fault = "can't have this ORDER BY";
    else if (expr->ignore_nulls && !one_row && kind != AGGREGATE_COLLECT_LIST)
        fault = "can't have IGNORE NULLS: it always leaves them out";
    else if (expr->respect_nulls && !one_row && kind != AGGREGATE_COLLECT_LIST)
        fault = "can't have RESPECT NULLS";
    else if (expr->distinct && one_row && expr->arg_count > 1)
        fault = "can't have DISTINCT with further arguments or ORDER BY";
    else if (expr->distinct && expr->order_count &&
             (expr->order_count > 1 ||
                 !sql_expr_equal(expr->args[0], expr->args[expr->arg_count - 1])))
        fault = "with DISTINCT can only be ordered by its argument";
    if (fault)
        bind_fail(binder, expr->place, "%.*s %s", BYTES_ARG(expr->names[0]), fault);
}

/* ---- results --------------------------------------------------------------------------------- */

/* Return the type of a value between two others. A DATE becomes a TIMESTAMP for that. */
static struct sql_type interpolated_type(struct sql_binder *binder, struct sql_expr *expr)
{
    if (!interpolates(expr->args[0]->type)) /* MEDIAN of texts and the like */
        expr->aggregate = AGGREGATE_PERCENTILE_DISC;
    if (expr->args[0]->type.kind == SQL_DATE)
        expr->args[0] = bind_cast(binder, expr->args[0], sql_type_of(SQL_TIMESTAMP));
    return sql_is_number(expr->args[0]->type) ? sql_type_of(SQL_DOUBLE) : expr->args[0]->type;
}

static struct sql_type result_type(struct sql_binder *binder, struct sql_expr *expr, char letter)
{
    struct sql_type arg = expr->args[0]->type, map;
    bool narrow = binder->dialect_7 && !sql_is_wide(arg);
    bool exact_mean = expr->aggregate == AGGREGATE_AVG && arg.kind == SQL_BIGINT;
    switch (letter) {
    case 'i': return sql_type_of(SQL_BIGINT);
    case 'v': return sql_type_of(SQL_VARCHAR);
    case '[': return bind_array_of(binder, arg);
    case 'q': return interpolated_type(binder, expr);
    case 'd':
        if (arg.kind != SQL_NULL && (narrow || (arg.kind != SQL_DECIMAL && !exact_mean)))
            expr->args[0] = bind_cast(binder, expr->args[0], sql_type_of(SQL_DOUBLE));
        return sql_type_of(SQL_DOUBLE);
    case 'h':
        map = bind_array_of(binder, sql_type_of(SQL_BIGINT));
        map.kind = SQL_MAP;
        return map;
    default:
        if (letter == 's' && arg.kind == SQL_DECIMAL)
            return sql_decimal(narrow ? SQL_NARROW_DIGITS_MAX : SQL_DECIMAL_DIGITS_MAX, arg.scale);
        return arg;
    }
}

/* Choose the function of a call whose arguments are bound, and set its type. */
static void bind_signature(
    struct sql_binder *binder, struct sql_expr *expr, const struct sql_function *first)
{
    bool within_group = take_within_group(binder, expr, first);
    const struct sql_function *function = expr->function = choose(binder, expr, first);
    if (!function)
        return;
    size_t count = letter_count(function);
    expr->aggregate = (uint8_t)(function->variant & AGGREGATE_KIND_MASK);
    if (function->variant & AGGREGATE_DISTINCT) /* the state of COLLECT_SET(x) names it without */
        expr->distinct |= expr->aggregate != AGGREGATE_COLLECT_LIST || expr->order_count;
    check_clauses(binder, expr, within_group);
    for (size_t i = 0; i < count && !*binder->error->text; i++) {
        const char *needed = take_arg(binder, &expr->args[i], function->signature[i]);
        if (needed)
            bind_fail(
                binder, expr->args[i]->place, "%.*s needs %s", BYTES_ARG(expr->names[0]), needed);
    }
    if (*binder->error->text)
        return;
    expr->type = result_type(binder, expr, function->signature[count + 1]);
    if (function->signature[1] == 'F' && expr->args[1]->type.kind == SQL_ARRAY)
        expr->type = bind_array_of(binder, expr->type);
}

static void add_to_query(struct sql_binder *binder, struct sql_expr *expr)
{
    struct sql_query *query = binder->query;
    query->grouped = true;
    for (size_t i = 0; i < query->aggregate_count; i++) {
        if (sql_expr_equal(query->aggregates[i], expr))
            return;
    }
    if (query->aggregate_count == SQL_GROUPS_MAX)
        bind_fail(binder, expr->place, "a query can have at most %d aggregates", SQL_GROUPS_MAX);
    *SQL_APPEND(binder->arena, query->aggregates, query->aggregate_count) = expr;
}

void bind_aggregate(
    struct sql_binder *binder, struct sql_expr *expr, const struct sql_function *first)
{
    if (binder->in_aggregate || (binder->no_aggregates && !expr->over))
        bind_fail(binder, expr->place, "%.*s can't be used here%s", BYTES_ARG(expr->names[0]),
            binder->in_aggregate ? ", inside of another aggregate"
                                 : "; HAVING is for conditions on it");
    if (expr->arg_count == 1 && expr->args[0]->kind == EXPR_STAR) {
        if (strcmp(first->name, "count") != 0)
            bind_fail(binder, expr->place, "only COUNT can have *");
        if (expr->distinct && !binder->dialect_7)
            bind_fail(binder, expr->place, "COUNT(DISTINCT x) needs a value in place of *");
        expr->args[0]->type = sql_type_of(SQL_BIGINT);
        expr->args[0]->constant = value_int(1);
        expr->args[0]->run = run_literal;
        expr->args[0]->bound = true;
    }
    if (*binder->error->text)
        return;
    binder->in_aggregate = !expr->over;
    for (size_t i = 0; i < expr->arg_count; i++)
        bind_expr(binder, expr->args[i]);
    if (expr->filter)
        bind_condition(binder, expr->filter, "FILTER");
    binder->in_aggregate = false;
    if (!*binder->error->text)
        bind_signature(binder, expr, first);
    if (!*binder->error->text && !expr->over)
        add_to_query(binder, expr);
}
