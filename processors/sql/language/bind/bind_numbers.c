/*
 * bind_numbers.c - finds the types of expressions that combine numbers. See bind.h.
 *
 * The precision of a DECIMAL result holds every result, up to 38 digits. In dialect 7, it is 18.
 */
#include <math.h>

#include "processors/sql/language/bind.h"
#include "processors/sql/language/decimal.h"
#include "processors/sql/language/parse.h"

enum {
    BIGINT_DIGITS = 19,
    NUMERIC_SCALE = 15, /* of a DOUBLE or a text as NUMERIC; a product of two must still fit */
};

static int greater(int a, int b)
{
    return a > b ? a : b;
}

static struct sql_type decimal_of(const struct sql_binder *binder, int whole_digits, int scale)
{
    int precision = greater(whole_digits + scale, 1);
    if (binder->dialect_7 && scale <= SQL_NARROW_DIGITS_MAX)
        return sql_decimal(SQL_NARROW_DIGITS_MAX, scale);
    return sql_decimal(
        precision < SQL_DECIMAL_DIGITS_MAX ? precision : SQL_DECIMAL_DIGITS_MAX, scale);
}

/* Return the digits that hold each value of an expression exactly; none for a DOUBLE. */
static struct sql_digits digits_of(const struct sql_expr *expr)
{
    if (expr->exact.precision)
        return expr->exact;
    if (expr->type.kind != SQL_BIGINT)
        return (struct sql_digits){ expr->type.precision, expr->type.scale };
    bool known = expr->kind == EXPR_LITERAL && expr->constant.tag == VALUE_INT;
    return (struct sql_digits){
        (uint8_t)(known ? sql_decimal_digits(expr->constant.i) : BIGINT_DIGITS), 0
    };
}

struct sql_type bind_numeric_type(const struct sql_expr *expr)
{
    struct sql_digits digits = digits_of(expr);
    return digits.precision ? sql_decimal(digits.precision, digits.scale)
                            : sql_decimal(SQL_DECIMAL_DIGITS_MAX, NUMERIC_SCALE);
}

static int whole_digits(struct sql_digits digits)
{
    return digits.precision - digits.scale;
}

/* Return whether this is a BIGINT literal that a DOUBLE may not hold. */
static bool is_long_literal(const struct sql_expr *expr)
{
    return expr->kind == EXPR_LITERAL && expr->type.kind == SQL_BIGINT &&
           expr->constant.tag == VALUE_INT &&
           (expr->constant.i >= SQL_DOUBLE_WHOLE_MAX || expr->constant.i <= -SQL_DOUBLE_WHOLE_MAX);
}

/* In `common`, `exact` has the digits for all values so far, and `constant` says whether one was
 * a long literal. So the result does not depend on the order of the values. */
void bind_widen_number(
    const struct sql_binder *binder, struct sql_expr *common, const struct sql_expr *next)
{
    struct sql_digits a = digits_of(common), b = digits_of(next);
    enum sql_kind x = (enum sql_kind)common->type.kind, y = (enum sql_kind)next->type.kind;
    if (is_long_literal(next) && !binder->dialect_7)
        common->constant = next->constant;
    if (!sql_is_number(common->type)) {
        common->type = next->type;
        common->exact = b;
        return;
    }
    common->exact = (struct sql_digits){ 0 };
    common->type = sql_type_of(SQL_DOUBLE);
    if (!a.precision || !b.precision)
        return;
    struct sql_type exact =
        decimal_of(binder, greater(whole_digits(a), whole_digits(b)), greater(a.scale, b.scale));
    common->exact = (struct sql_digits){ exact.precision, exact.scale };
    if (x == SQL_BIGINT && y == SQL_BIGINT)
        common->type = next->type;
    else if (x == SQL_DECIMAL || y == SQL_DECIMAL || common->constant.tag == VALUE_INT)
        common->type = exact;
}

/* ---- calls ----------------------------------------------------------------------------------- */

/* Return whether all arguments are constants with a point or BIGINT literals. */
static bool has_only_literals(const struct sql_expr *call)
{
    for (size_t i = 0; i < call->arg_count; i++) {
        const struct sql_expr *arg = call->args[i];
        if (!arg->exact.precision && (arg->kind != EXPR_LITERAL || arg->type.kind != SQL_BIGINT))
            return false;
    }
    return true;
}

enum sql_kind bind_arg_kind(const struct sql_expr *call, size_t index)
{
    if (!call->args[index]->exact.precision)
        return (enum sql_kind)call->args[index]->type.kind;
    if (call->arg_count > 2) /* no such function takes a DECIMAL */
        return SQL_DOUBLE;
    const struct sql_expr *other = call->args[call->arg_count - 1 - index];
    bool beside_decimal = other->type.kind == SQL_DECIMAL && !other->exact.precision;
    return beside_decimal || has_only_literals(call) ? SQL_DECIMAL : SQL_DOUBLE;
}

/* Return the type of ROUND(x, digits) and the like. */
static struct sql_type rounded_type(const struct sql_binder *binder, const struct sql_expr *call)
{
    struct sql_digits x = digits_of(call->args[0]);
    const struct sql_expr *places = call->arg_count > 1 ? call->args[1] : NULL;
    int scale = x.scale;
    if (binder->dialect_7)
        return call->args[0]->type;
    if (places && places->kind == EXPR_LITERAL && places->constant.tag == VALUE_INT &&
        places->constant.i < scale)
        scale = places->constant.i < 0 ? 0 : (int)places->constant.i;
    return decimal_of(binder, whole_digits(x) + 1, scale);
}

static struct sql_type result_type(
    struct sql_binder *binder, const struct sql_expr *call, char letter)
{
    struct sql_digits a = digits_of(call->args[0]), b = digits_of(call->args[call->arg_count - 1]);
    if (letter == 'R')
        return rounded_type(binder, call);
    if (letter == 'm')
        return decimal_of(
            binder, greater(whole_digits(a), whole_digits(b)) + 1, greater(a.scale, b.scale));
    if (letter != 'M')
        return call->args[0]->type;
    if (a.scale + b.scale <= SQL_DECIMAL_DIGITS_MAX)
        return decimal_of(binder, whole_digits(a) + whole_digits(b), a.scale + b.scale);
    bind_fail(binder, call->place,
        "the product has %d digits after the point, more than %d; ROUND or CAST a factor",
        a.scale + b.scale, SQL_DECIMAL_DIGITS_MAX);
    return sql_type_of(SQL_NULL);
}

/* Compute a call of literals, so that it is a constant with a point, too. */
static void fold(struct sql_binder *binder, struct sql_expr *call)
{
    struct sql_frame frame = { 0 };
    struct sql_value value = call->run(call, &frame);
    if (value.tag != VALUE_NULL) {
        sql_set_exact(binder->arena, call, sql_decimal_get(value), call->type.scale);
        call->run = run_literal;
    }
    sql_frame_done(&frame);
}

void bind_decimal_call(struct sql_binder *binder, struct sql_expr *call)
{
    const char *signature = call->function->signature;
    char result = strchr(signature, '>')[1];
    struct sql_expr *last = call->args[call->arg_count - 1];
    bool folds =
        has_only_literals(call) && (call->args[0]->exact.precision || last->exact.precision);
    int scale = result == 'm' ? greater(call->args[0]->type.scale, last->type.scale) : 0;
    for (size_t i = 0; i < call->arg_count && signature[i] == 'm'; i++) {
        struct sql_expr *arg = call->args[i];
        struct sql_digits digits = digits_of(arg);
        if (binder->dialect_7 && arg->type.kind != SQL_NULL && !sql_is_wide(arg->type))
            call->args[i] =
                bind_cast(binder, arg, decimal_of(binder, 0, greater(scale, digits.scale)));
        else if (arg->exact.precision)
            call->args[i] = bind_cast(binder, arg, sql_decimal(digits.precision, digits.scale));
    }
    call->type = result_type(binder, call, result);
    call->run = call->function->run;
    if (folds && !*binder->error->text)
        fold(binder, call);
}

/* ---- BIGINT beside DOUBLE -------------------------------------------------------------------- */

/* Return a BIGINT or DOUBLE as bytes that compare as the numbers do: the nearest DOUBLE, and the
 * difference to it. */
static struct sql_value run_number_key(const struct sql_expr *expr, struct sql_frame *frame)
{
    struct sql_value value = sql_run(expr->args[0], frame);
    if (value.tag == VALUE_NULL)
        return value;
    double real = value.tag == VALUE_INT ? (double)value.i : value.d;
    int64_t rest = value.tag == VALUE_INT ? (int64_t)(value.i - (sql_wide)real) : 0, bits;
    double size = isnan(real) ? (double)NAN : fabs(real);
    memcpy(&bits, &size, sizeof(bits));
    sql_wide key = (real < 0 ? -bits : bits) * ((sql_wide)1 << 32) + rest;
    return sql_wide_value(key, sql_scratch_alloc(&frame->scratch, SQL_WIDE_SIZE));
}

/* Return whether an expression may be a number at which DOUBLE has gaps between whole numbers. */
static bool may_be_large(const struct sql_expr *expr)
{
    if (expr->kind != EXPR_LITERAL && !expr->exact.precision)
        return true;
    return is_long_literal(expr) || (expr->constant.tag == VALUE_DOUBLE &&
                                        !(fabs(expr->constant.d) < (double)SQL_DOUBLE_WHOLE_MAX));
}

bool bind_exact_comparison(struct sql_binder *binder, struct sql_expr **args, size_t count)
{
    static const struct sql_function number_key = { "number key", ".>y", run_number_key };
    bool whole = false, real = false;
    for (size_t i = 0; i < count; i++) {
        enum sql_kind kind = (enum sql_kind)args[i]->type.kind;
        if (kind != SQL_BIGINT && kind != SQL_DOUBLE && kind != SQL_NULL)
            return false;
        whole |= kind == SQL_BIGINT && may_be_large(args[i]);
        real |= kind == SQL_DOUBLE && may_be_large(args[i]);
    }
    if (!whole || !real || binder->dialect_7)
        return false;
    for (size_t i = 0; i < count; i++) {
        struct sql_expr *key = sql_new(binder->arena, sizeof(*key));
        *key = (struct sql_expr){ .kind = EXPR_CALL,
            .place = args[i]->place,
            .bound = true,
            .type = sql_type_of(SQL_BYTES),
            .function = &number_key,
            .run = run_number_key };
        *SQL_APPEND(binder->arena, key->names, key->name_count) = bytes_text(number_key.name);
        *SQL_APPEND(binder->arena, key->args, key->arg_count) = args[i];
        args[i] = key;
    }
    return true;
}
