/*
 * functions_math.c - powers, logarithms, trigonometry and other functions of DOUBLE.
 *
 * An argument for which a function is not defined fails the row. A result that is too large is
 * Infinity, and NaN gives NaN.
 */
#include <math.h>

#include "processors/sql/functions/functions.h"
#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"

/* The variant of a function that is infinite only where it is not defined, such as LN(0). */
enum { HAS_POLE = 1 };

static struct sql_value checked(
    const struct sql_expr *expr, struct sql_frame *frame, double x, double y, double result)
{
    bool pole = expr->function->variant == HAS_POLE && isinf(result) && isfinite(x) && isfinite(y);
    if (!pole && (!isnan(result) || isnan(x) || isnan(y)))
        return value_double(result);
    bool two = expr->arg_count == 2;
    return sql_row_fails(frame, "%s(%s%s%s) is not a number", expr->function->name,
        c_format_double("%g", x).text, two ? ", " : "", two ? c_format_double("%g", y).text : "");
}

static double to_radians(double degrees)
{
    return degrees * (M_PI / 180);
}

#define DEFINE_ONE(name, formula)                                                                  \
    static struct sql_value run_##name(const struct sql_expr *expr, struct sql_frame *frame)       \
    {                                                                                              \
        SQL_ARG(x, 0);                                                                             \
        return checked(expr, frame, x.d, 0, formula);                                              \
    }
DEFINE_ONE(sqrt, sqrt(x.d))
DEFINE_ONE(cbrt, cbrt(x.d))
DEFINE_ONE(exp, exp(x.d))
DEFINE_ONE(expm1, expm1(x.d))
DEFINE_ONE(ln, log(x.d))
DEFINE_ONE(log1p, log1p(x.d))
DEFINE_ONE(log2, log2(x.d))
DEFINE_ONE(log10, log10(x.d))
DEFINE_ONE(sin, sin(x.d))
DEFINE_ONE(cos, cos(x.d))
DEFINE_ONE(tan, tan(x.d))
DEFINE_ONE(cot, 1 / tan(x.d))
DEFINE_ONE(asin, asin(x.d))
DEFINE_ONE(acos, acos(x.d))
DEFINE_ONE(atan, atan(x.d))
DEFINE_ONE(sinh, sinh(x.d))
DEFINE_ONE(cosh, cosh(x.d))
DEFINE_ONE(tanh, tanh(x.d))
DEFINE_ONE(asinh, asinh(x.d))
DEFINE_ONE(acosh, acosh(x.d))
DEFINE_ONE(atanh, atanh(x.d))
DEFINE_ONE(degrees, (180 / M_PI) * x.d)
DEFINE_ONE(radians, to_radians(x.d))

#define DEFINE_TWO(name, formula)                                                                  \
    static struct sql_value run_##name(const struct sql_expr *expr, struct sql_frame *frame)       \
    {                                                                                              \
        SQL_ARG(x, 0);                                                                             \
        SQL_ARG(y, 1);                                                                             \
        return checked(expr, frame, x.d, y.d, formula);                                            \
    }
DEFINE_TWO(power, pow(x.d, y.d))
DEFINE_TWO(log, x.d == 0 ? (double)NAN : log10(y.d) / log10(x.d))
DEFINE_TWO(atan2, atan2(x.d, y.d))
DEFINE_TWO(hypot, hypot(x.d, y.d))

static const char *refuse_log(struct sql_expr *expr, struct arena *arena)
{
    return "the base of LOG(x) differs between databases: write LN(x), LOG10(x) or LOG(base, x)";
}

static struct sql_value run_pi(const struct sql_expr *expr, struct sql_frame *frame)
{
    return value_double(M_PI);
}

static struct sql_value run_e(const struct sql_expr *expr, struct sql_frame *frame)
{
    return value_double(M_E);
}

/* ---- NaN and Infinity ------------------------------------------------------------------------ */

#define DEFINE_TEST(name, test)                                                                    \
    static struct sql_value name(const struct sql_expr *expr, struct sql_frame *frame)             \
    {                                                                                              \
        SQL_ARG(x, 0);                                                                             \
        return value_int(test(x.d) != 0);                                                          \
    }
DEFINE_TEST(is_nan, isnan)
DEFINE_TEST(is_infinite, isinf)
DEFINE_TEST(is_finite, isfinite)

static struct sql_value replace_nan(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(x, 0);
    return isnan(x.d) ? sql_run(expr->args[1], frame) : x;
}

/* ---- others ---------------------------------------------------------------------------------- */

static struct sql_value width_bucket(const struct sql_expr *expr, struct sql_frame *frame)
{
    SQL_ARG(x, 0);
    SQL_ARG(from, 1);
    SQL_ARG(to, 2);
    SQL_ARG(count, 3);
    double width = to.d - from.d;
    if (count.i < 1 || count.i > INT32_MAX || isnan(x.d) || !isfinite(width) || width == 0)
        return sql_row_fails(frame,
            "WIDTH_BUCKET needs a number, two different finite bounds and a count from 1 on");
    if (width > 0 ? x.d < from.d : x.d > from.d)
        return value_int(0);
    if (width > 0 ? x.d >= to.d : x.d <= to.d)
        return value_int(count.i + 1);
    double scaled = (double)count.i * (x.d - from.d);
    double before = isfinite(scaled) ? scaled / width : (x.d - from.d) / width * (double)count.i;
    return value_int(before < (double)count.i ? (int64_t)before + 1 : count.i);
}

/* Return the earth's radius as ksqlDB has it, or 0 if the unit is unknown. */
static double earth_radius(struct bytes unit)
{
    static const char *const units[] = { "mi", "mile", "miles", "km", "kilometer", "kilometers",
        "kilometre", "kilometres" };
    for (size_t i = 0; i < ARRAY_COUNT(units); i++) {
        if (word_equal(unit, units[i]))
            return units[i][0] == 'm' ? 3959 : 6371;
    }
    return 0;
}

/* Compute the distance on a sphere, by the haversine formula. */
static struct sql_value geo_distance(const struct sql_expr *expr, struct sql_frame *frame)
{
    double angles[4]; /* latitude and longitude of each place */
    for (size_t i = 0; i < ARRAY_COUNT(angles); i++) {
        SQL_ARG(degrees, i);
        if (!(fabs(degrees.d) <= (i % 2 ? 180 : 90)))
            return sql_row_fails(frame, "%s is no %s", c_format_double("%g", degrees.d).text,
                i % 2 ? "longitude" : "latitude");
        angles[i] = to_radians(degrees.d);
    }
    struct sql_value unit = expr->arg_count > 4 ? sql_run(expr->args[4], frame) : value_null();
    double radius = earth_radius(value_is_null(unit) ? bytes_text("km") : value_bytes(unit));
    if (radius == 0)
        return sql_row_fails(frame, "the unit of GEO_DISTANCE is 'km' or 'miles'");
    double north = sin((angles[2] - angles[0]) / 2), east = sin((angles[3] - angles[1]) / 2);
    double square = north * north + cos(angles[0]) * cos(angles[2]) * east * east;
    return value_double(2 * radius * asin(sqrt(fmin(square, 1))));
}

const struct sql_function sql_math_functions[] = {
    { "sqrt", "d>d", run_sqrt, "SQRT(x): the square root" },
    { "cbrt", "d>d", run_cbrt, "CBRT(x): the cube root" },
    { "power", "dd>d", run_power, "POWER(x, y): x to the power of y" },
    { "pow", "dd>d", run_power },
    { "hypot", "dd>d", run_hypot, "HYPOT(x, y): the square root of x * x + y * y" },
    { "exp", "d>d", run_exp, "EXP(x): e to the power of x" },
    { "expm1", "d>d", run_expm1, "EXPM1(x): EXP(x) - 1, also exact for a small x" },
    { "ln", "d>d", run_ln, "LN(x): the natural logarithm", .variant = HAS_POLE },
    { "log1p", "d>d", run_log1p, "LOG1P(x): LN(1 + x), also exact for a small x",
        .variant = HAS_POLE },
    { "log2", "d>d", run_log2, "LOG2(x): the logarithm to the base 2", .variant = HAS_POLE },
    { "log10", "d>d", run_log10, "LOG10(x): the logarithm to the base 10", .variant = HAS_POLE },
    { "log", "dd>d", run_log, "LOG(base, x): the logarithm to this base", .variant = HAS_POLE },
    { "log", "d>d", run_ln, .prepare = refuse_log },
    { "pi", ">d", run_pi, "PI(): 3.14159..." },
    { "e", ">d", run_e, "E(): 2.71828..." },
    { "sin", "d>d", run_sin, "SIN(x): the sine of an angle in radians" },
    { "cos", "d>d", run_cos, "COS(x): the cosine" },
    { "tan", "d>d", run_tan, "TAN(x): the tangent" },
    { "cot", "d>d", run_cot, "COT(x): the cotangent", .variant = HAS_POLE },
    { "asin", "d>d", run_asin, "ASIN(x): the inverse of SIN" },
    { "acos", "d>d", run_acos, "ACOS(x): the inverse of COS" },
    { "atan", "d>d", run_atan, "ATAN(x): the inverse of TAN" },
    { "atan2", "dd>d", run_atan2, "ATAN2(y, x): the angle of a point, from -PI() to PI()" },
    { "sinh", "d>d", run_sinh, "SINH(x): the hyperbolic sine" },
    { "cosh", "d>d", run_cosh, "COSH(x): the hyperbolic cosine" },
    { "tanh", "d>d", run_tanh, "TANH(x): the hyperbolic tangent" },
    { "asinh", "d>d", run_asinh, "ASINH(x): the inverse of SINH" },
    { "acosh", "d>d", run_acosh, "ACOSH(x): the inverse of COSH" },
    { "atanh", "d>d", run_atanh, "ATANH(x): the inverse of TANH", .variant = HAS_POLE },
    { "degrees", "d>d", run_degrees, "DEGREES(x): an angle in radians as degrees" },
    { "radians", "d>d", run_radians, "RADIANS(x): an angle in degrees as radians" },
    { "isnan", "d>b", is_nan, "ISNAN(x): whether it is NaN" },
    { "isinf", "d>b", is_infinite, "ISINF(x): whether it is Infinity or -Infinity" },
    { "isfinite", "d>b", is_finite, "ISFINITE(x): whether it is neither NaN nor infinite" },
    { "nanvl", "dd>d", replace_nan, "NANVL(x, y): y if x is NaN, otherwise x" },
    { "width_bucket", "dddi>i", width_bucket,
        "WIDTH_BUCKET(x, from, to, n): which of n equal ranges has x; 0 before, n + 1 after them" },
    { "geo_distance", "dddd>d", geo_distance,
        "GEO_DISTANCE(lat1, lon1, lat2, lon2 [, 'km' or 'miles']): the distance on the earth" },
    { "geo_distance", "ddddv>d", geo_distance },
    { 0 },
};
