/* operators_time.c - arithmetic on dates, times and intervals. That on TIMESTAMP and INTERVAL which
 * only counts ms is in operators.c. See functions.h. */
#include <math.h>

#include "processors/sql/functions/functions_time.h"

struct sql_value time_add(const struct sql_expr *expr, struct sql_frame *frame, int64_t time,
    int64_t count, enum time_unit unit)
{
    bool date = expr->type.kind == SQL_DATE;
    if (!calendar_add(date ? time * ISO_MS_PER_DAY : time, count, unit, &time))
        return time_out_of_range(frame);
    return value_int(date                          ? calendar_day(time)
                     : expr->type.kind == SQL_TIME ? calendar_clock(time)
                                                   : time);
}

/* Add the argument that is no time to the one that is. `variant` is 1, or -1 to subtract. */
static struct sql_value shift(const struct sql_expr *expr, struct sql_frame *frame)
{
    size_t first = expr->args[0]->type.kind != expr->type.kind;
    SQL_ARG(time, first);
    SQL_ARG(count, !first);
    uint8_t kind = expr->args[!first]->type.kind;
    if (count.i == INT64_MIN)
        return time_out_of_range(frame);
    return time_add(expr, frame, time.i, count.i * expr->function->variant,
        kind == SQL_MONTHS     ? UNIT_MONTH
        : kind == SQL_INTERVAL ? UNIT_MILLISECOND
                               : UNIT_DAY);
}

static struct sql_value date_at_time(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(date, 0);
    SQL_ARG(time, 1);
    return time_add(expr, frame, date.i * ISO_MS_PER_DAY, time.i, UNIT_MILLISECOND);
}

static struct sql_value whole_result(struct sql_frame *frame, sql_wide result)
{
    return result < INT64_MIN || result > INT64_MAX ? time_out_of_range(frame)
                                                    : value_int((int64_t)result);
}

/* Compute a + variant * b. */
static struct sql_value sum(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return whole_result(frame, a.i + (sql_wide)b.i * expr->function->variant);
}

static struct sql_value product(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return whole_result(frame, (sql_wide)a.i * b.i);
}

/* Negate an interval; if `variant` is set, only a negative one. */
static struct sql_value negate(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    return expr->function->variant && a.i >= 0 ? a : whole_result(frame, -(sql_wide)a.i);
}

static struct sql_value rounded_ms(struct sql_frame *frame, double ms)
{
    return fabs(ms) < 0x1p63 ? value_int(llround(ms)) : time_out_of_range(frame);
}

static struct sql_value scale(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    return rounded_ms(frame, a.tag == VALUE_INT ? (double)a.i * b.d : a.d * (double)b.i);
}

/* Divide an interval by a DOUBLE or by another interval. */
static struct sql_value divide(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(a, 0);
    SQL_ARG(b, 1);
    double by = b.tag == VALUE_INT ? (double)b.i : b.d;
    if (by == 0)
        return sql_row_fails(frame, "division by zero");
    return b.tag == VALUE_INT ? value_double((double)a.i / by)
                              : rounded_ms(frame, (double)a.i / by);
}

const struct sql_function sql_time_operators[] = {
    { "+", "Di>D", shift, .variant = 1 },
    { "+", "iD>D", shift, .variant = 1 },
    { "+", "tY>t", shift, .variant = 1 },
    { "+", "Yt>t", shift, .variant = 1 },
    { "+", "Tn>T", shift, .variant = 1 },
    { "+", "nT>T", shift, .variant = 1 },
    { "+", "DT>t", date_at_time },
    { "+", "YY>Y", sum, .variant = 1 },
    { "-", "Di>D", shift, .variant = -1 },
    { "-", "tY>t", shift, .variant = -1 },
    { "-", "Tn>T", shift, .variant = -1 },
    { "-", "DD>i", sum, .variant = -1 },
    { "-", "TT>n", sum, .variant = -1 },
    { "-", "YY>Y", sum, .variant = -1 },
    { "-", "Y>Y", negate },
    { "*", "Yi>Y", product },
    { "*", "iY>Y", product },
    { "*", "nd>n", scale },
    { "*", "dn>n", scale },
    { "/", "nd>n", divide },
    { "/", "nn>d", divide },
    { "abs", "n>n", negate, .variant = 1 },
    { "abs", "Y>Y", negate, .variant = 1 },
    { "date_add", "Di>D", shift, "DATE_ADD(date, days): a later date; also (time, interval)",
        .variant = 1 },
    { "date_add", "tn>t", shift, .variant = 1 },
    { "date_add", "tY>t", shift, .variant = 1 },
    { "date_sub", "Di>D", shift, "DATE_SUB(date, days): an earlier date; also (time, interval)",
        .variant = -1 },
    { "date_sub", "tn>t", shift, .variant = -1 },
    { "date_sub", "tY>t", shift, .variant = -1 },
    { 0 },
};
