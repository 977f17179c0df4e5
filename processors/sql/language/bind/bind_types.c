/* bind_types.c - chooses the function of a call by the types of its arguments. See bind.h. */
#include <stdio.h>

#include "processors/sql/language/bind.h"
#include "processors/sql/language/convert_time.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"
#include "protocol/text/nearest.h"

/* ---- conversions ----------------------------------------------------------------------------- */

static bool is_text_literal(const struct sql_expr *expr)
{
    return expr->kind == EXPR_LITERAL && expr->type.kind == SQL_VARCHAR;
}

const char *bind_literal_fault(const struct sql_expr *expr, struct sql_type type)
{
    bool is_time = type.kind == SQL_TIMESTAMP && is_text_literal(expr) &&
                   expr->constant.tag == VALUE_TEXT && !expr->dialect_7;
    return is_time ? sql_time_literal_fault(value_bytes(expr->constant)) : NULL;
}

void bind_check_literal(
    struct sql_binder *binder, const struct sql_expr *expr, struct sql_type type)
{
    const char *fault = binder->dialect_7 ? NULL : bind_literal_fault(expr, type);
    if (fault)
        bind_fail(binder, expr->place, "%s", fault);
}

struct sql_expr *bind_cast(struct sql_binder *binder, struct sql_expr *expr, struct sql_type type)
{
    bool by_kind = sql_is_nested(type) ? binder->dialect_7 : !sql_is_number(type);
    if (sql_type_equal(expr->type, type) || (expr->type.kind == type.kind && by_kind))
        return expr;
    struct sql_expr *cast = sql_new(binder->arena, sizeof(*cast));
    cast->kind = EXPR_CAST;
    cast->place = expr->place;
    *SQL_APPEND(binder->arena, cast->args, cast->arg_count) = expr;
    cast->type = type;
    cast->bound = true;
    cast->run = run_cast;
    if (expr->kind != EXPR_LITERAL && !expr->exact.precision)
        return cast;
    bind_check_literal(binder, expr, type);
    struct sql_frame frame = { 0 };
    struct sql_value value = run_cast(cast, &frame);
    if (expr->type.kind == SQL_VARCHAR && type.kind == SQL_DECIMAL &&
        !sql_text_take(&frame.scratch, value_bytes(expr->constant), type, &value))
        (void)sql_row_fails(&frame,
            "this number has more digits than DECIMAL(%d,%d): write it without quotes",
            type.precision, type.scale);
    if (!frame.failed) {
        cast->kind = EXPR_LITERAL;
        cast->run = run_literal;
        cast->constant = value;
        if (value.tag == VALUE_TEXT)
            cast->constant.p = value.n ? arena_copy(binder->arena, value.p, value.n) : "";
    } else {
        bind_fail(binder, expr->place, "%s", frame.error);
    }
    sql_frame_done(&frame);
    return cast;
}

/* Find the type that two values can both have. Returns false if there is none. */
static bool type_of_both(const struct sql_binder *binder, const struct sql_expr *a,
    const struct sql_expr *b, struct sql_type *ret)
{
    struct sql_type x = a->type, y = b->type;
    if (x.kind == y.kind && sql_is_nested(x))
        return bind_common_nested(binder, x, y, ret);
    if (x.kind == y.kind) {
        *ret = x;
        return true;
    }
    if (x.kind == SQL_NULL || y.kind == SQL_NULL) {
        *ret = x.kind == SQL_NULL ? y : x;
        return true;
    }
    if ((x.kind == SQL_DATE && y.kind == SQL_TIMESTAMP) ||
        (x.kind == SQL_TIMESTAMP && y.kind == SQL_DATE)) {
        *ret = sql_type_of(SQL_TIMESTAMP);
        return true;
    }
    /* A literal in quotes can be a time, a number and so on. */
    if (is_text_literal(a) || is_text_literal(b)) {
        *ret = is_text_literal(a) ? y : x;
        return true;
    }
    if ((sql_is_nested(x) && y.kind == SQL_VARCHAR) ||
        (sql_is_nested(y) && x.kind == SQL_VARCHAR)) {
        *ret = sql_type_of(SQL_VARCHAR);
        return true;
    }
    return false;
}

bool bind_widen(
    const struct sql_binder *binder, struct sql_expr *common, const struct sql_expr *next)
{
    bool open = common->type.kind == SQL_NULL || is_text_literal(common);
    if (sql_is_number(next->type) && (open || sql_is_number(common->type)))
        bind_widen_number(binder, common, next);
    else if (!type_of_both(binder, common, next, &common->type))
        return false;
    if (next->type.kind != SQL_NULL && !is_text_literal(next))
        common->kind = EXPR_COLUMN; /* later string literals convert to this type */
    return true;
}

/* ---- signatures ------------------------------------------------------------------------------ */

static enum sql_kind letter_kind(char letter)
{
    static const char letters[] = ".bimdvytnDTYaps"; /* in the order of enum sql_kind */
    const char *found = strchr(letters, letter);
    return found && letter != '.' ? (enum sql_kind)(found - letters) : SQL_NULL;
}

/* Return the cost of converting an argument to a signature letter's type, or -1 if impossible. */
static int letter_cost(const struct sql_expr *call, size_t index, char letter)
{
    const struct sql_expr *arg = call->args[index];
    enum sql_kind kind = letter_kind(letter), have = bind_arg_kind(call, index);
    if (kind == SQL_NULL || have == kind)
        return 0;
    if (have == SQL_NULL)
        return sql_is_nested(sql_type_of(kind)) ? -1 : 0;
    if (have == SQL_BIGINT && (kind == SQL_DECIMAL || kind == SQL_DOUBLE))
        return kind == SQL_DECIMAL ? 1 : 2;
    if (have == SQL_DECIMAL && kind == SQL_DOUBLE)
        return 2;
    if (kind == SQL_VARCHAR && sql_is_nested(arg->type))
        return 3;
    if (have == SQL_DATE && kind == SQL_TIMESTAMP)
        return 1;
    if (is_text_literal(arg) && sql_is_calendar(sql_type_of(kind)))
        return sql_calendar_fits(value_bytes(arg->constant), sql_type_of(kind))
                   ? 3 - (kind != SQL_DATE)
                   : -1;
    bool converts = kind == SQL_TIMESTAMP || kind == SQL_INTERVAL || kind == SQL_BYTES;
    return is_text_literal(arg) && converts ? 3 : -1;
}

/* Return the signature letter of argument `i`, or 0 if the function has fewer arguments. */
static char arg_letter(const char *signature, size_t i)
{
    char last = 0;
    for (; *signature != '>'; signature++) {
        if (*signature == '+')
            return last;
        last = *signature;
        if (i-- == 0)
            return last;
    }
    return 0;
}

static size_t args_min(const char *signature)
{
    return (size_t)(strchr(signature, '>') - signature) - (strchr(signature, '+') != NULL);
}

/* Find the common type of all arguments with the letter *. */
static bool common_type(const struct sql_binder *binder, const struct sql_expr *expr,
    const char *signature, struct sql_type *ret)
{
    struct sql_expr common = { 0 };
    for (size_t i = 0; i < expr->arg_count; i++) {
        if (arg_letter(signature, i) == '*' && !bind_widen(binder, &common, expr->args[i]))
            return false;
    }
    *ret = common.type;
    return true;
}

/* Return the cost of a function for a call, or -1 if the arguments do not fit. */
static int signature_cost(
    const struct sql_binder *binder, const struct sql_expr *expr, const char *signature)
{
    int cost = 0;
    struct sql_type common;
    if (expr->arg_count < args_min(signature))
        return -1;
    for (size_t i = 0; i < expr->arg_count; i++) {
        char letter = arg_letter(signature, i);
        int one = letter == 0 ? -1 : letter == '*' ? 0 : letter_cost(expr, i, letter);
        if (one < 0)
            return -1;
        cost += one;
    }
    return common_type(binder, expr, signature, &common) ? cost : -1;
}

struct sql_type bind_array_of(struct sql_binder *binder, struct sql_type element)
{
    struct sql_nested *nested = sql_new(binder->arena, sizeof(*nested) + sizeof(nested->fields[0]));
    nested->count = 1;
    nested->fields[0].type = element;
    return (struct sql_type){ .kind = SQL_ARRAY, .nested = nested };
}

/* Return the fields of the first argument, which the signature requires to be a nested value. */
static const struct sql_nested *nested_argument(const struct sql_expr *expr)
{
    CHECK(expr->args[0]->type.nested);
    return expr->args[0]->type.nested;
}

/* Return the type of a field of a STRUCT. */
static struct sql_type field_type(struct sql_binder *binder, const struct sql_expr *expr)
{
    struct bytes name = value_bytes(expr->args[1]->constant);
    const struct sql_nested *nested = nested_argument(expr);
    size_t i = expr->args[1]->kind == EXPR_LITERAL ? sql_field_index(nested, name, 0) : SIZE_MAX;
    if (i < nested->count) {
        expr->args[1]->constant =
            value_text(nested->fields[i].name.data, nested->fields[i].name.len);
        return nested->fields[i].type;
    }
    bind_fail(binder, expr->args[1]->place, "the STRUCT has no field %.*s", (int)name.len,
        (const char *)name.data);
    return sql_type_of(SQL_NULL);
}

static struct sql_type result_type(
    struct sql_binder *binder, const struct sql_expr *expr, const char *signature)
{
    struct sql_type common = sql_type_of(SQL_NULL);
    char letter = strchr(signature, '>')[1];
    switch (letter) {
    case '1': return expr->args[0]->type;
    case 'e': return nested_argument(expr)->fields[0].type;
    case 'f': return field_type(binder, expr);
    case 'V': return bind_array_of(binder, sql_type_of(SQL_VARCHAR));
    case '*':
    case '[':
        (void)common_type(binder, expr, signature, &common);
        return letter == '*' ? common : bind_array_of(binder, common);
    default: return sql_type_of(letter_kind(letter));
    }
}

/* Convert the arguments to the types of the function. */
static void convert_args(struct sql_binder *binder, struct sql_expr *expr, const char *signature)
{
    struct sql_type common;
    bool compares = strcmp(signature, "**>b") == 0;
    if (compares && bind_exact_comparison(binder, expr->args, 2))
        return;
    (void)common_type(binder, expr, signature, &common);
    for (size_t i = 0; compares && i < 2 && !binder->dialect_7; i++) {
        if (common.kind == SQL_VARCHAR && sql_is_nested(expr->args[i]->type))
            common = expr->args[i]->type; /* read the text, to compare contents */
    }
    for (size_t i = 0; i < expr->arg_count; i++) {
        char letter = arg_letter(signature, i);
        struct sql_type type = letter == '*' ? common : sql_type_of(letter_kind(letter));
        if (type.kind == SQL_NULL || expr->args[i]->type.kind == SQL_NULL)
            continue;
        if (sql_is_nested(type) && !type.nested) /* any ARRAY, MAP or STRUCT */
            continue;
        expr->args[i] = bind_cast(binder, expr->args[i], type);
    }
}

/* ---- choosing -------------------------------------------------------------------------------- */

struct choice {
    const struct sql_binder *binder;
    const struct sql_expr *expr;
    const struct sql_function *best;
    int cost;
    bool exists; /* a function has this name */
};

static void consider(void *context, const struct sql_function *function)
{
    struct choice *choice = context;
    struct bytes name = choice->expr->names[0];
    if (!name.len || (name.data[0] | 0x20) != (*function->name | 0x20) || /* rules most rows out */
        !word_equal(name, function->name))
        return;
    choice->exists = true;
    if (function->not_in_dialect_7 && choice->binder->dialect_7)
        return;
    int cost = signature_cost(choice->binder, choice->expr, function->signature);
    if (cost >= 0 && (!choice->best || cost < choice->cost)) {
        choice->best = function;
        choice->cost = cost;
    }
}

static void offer_function(void *nearest, const struct sql_function *function)
{
    if (c_isalpha((uint8_t)function->name[0]))
        nearest_offer(nearest, function->name);
}

static void refuse_unknown(struct sql_binder *binder, const struct sql_expr *expr)
{
    struct nearest nearest;
    char wanted[64];
    (void)snprintf(
        wanted, sizeof(wanted), "%.*s", (int)expr->names[0].len, (const char *)expr->names[0].data);
    nearest_init(&nearest, wanted);
    sql_each_function(offer_function, &nearest);
    bind_fail(binder, expr->place, "there is no function %s%s%s%s", wanted,
        nearest.best ? "; did you mean " : "", nearest.best ? nearest.best : "",
        nearest.best ? "?" : "");
}

static void refuse(struct sql_binder *binder, const struct sql_expr *expr)
{
    struct out types = { 0 };
    for (size_t i = 0; i < expr->arg_count; i++) {
        if (i)
            out_text(&types, ", ");
        sql_type_write(&types, expr->args[i]->type);
    }
    int len = (int)expr->names[0].len, types_len = (int)types.len;
    const char *name = (const char *)expr->names[0].data, *text = (const char *)types.data;
    if (c_isalpha((uint8_t)*name))
        bind_fail(binder, expr->place, "%.*s does not take (%.*s); SHOW FUNCTIONS lists the forms",
            len, name, types_len, text ? text : "");
    else
        bind_fail(binder, expr->place, "%.*s can't combine %.*s; CAST(x AS type) converts a value",
            len, name, types_len, text ? text : "");
    out_done(&types);
}

void bind_function(struct sql_binder *binder, struct sql_expr *expr)
{
    struct choice choice = { .binder = binder, .expr = expr };
    sql_each_function(consider, &choice);
    if (!choice.exists)
        refuse_unknown(binder, expr);
    else if (!choice.best)
        refuse(binder, expr);
    if (!choice.best)
        return;
    const char *signature = choice.best->signature;
    expr->function = choice.best;
    if (signature[0] == 'm') {
        bind_decimal_call(binder, expr);
        return;
    }
    convert_args(binder, expr, signature);
    expr->type = result_type(binder, expr, signature);
    expr->run = choice.best->run;
    if (choice.best->bind && !*binder->error->text)
        choice.best->bind(binder, expr);
    const char *fault = choice.best->prepare && !*binder->error->text
                            ? choice.best->prepare(expr, binder->arena)
                            : NULL;
    if (fault)
        bind_fail(binder, expr->place, "%s", fault);
    if (choice.best->release && expr->data)
        *SQL_APPEND(binder->arena, binder->prepared->exprs, binder->prepared->count) = expr;
}
