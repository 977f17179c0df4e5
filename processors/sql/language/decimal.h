/*
 * decimal.h - exact numbers of up to 38 digits.
 *
 * A DECIMAL is computed as a sql_wide: the number times 10^scale. Its type decides how it is stored
 * in a value: see type.h.
 */
#ifndef SQL_DECIMAL_H
#define SQL_DECIMAL_H

#include "processors/sql/language/eval.h"

enum { SQL_WIDE_SIZE = 16 }; /* bytes of a value of a wide DECIMAL */

/* What happens to digits that a smaller scale has no room for. */
enum sql_rounding {
    ROUND_NEVER, /* it is an error unless they are 0 */
    ROUND_HALF_AWAY,
    ROUND_HALF_EVEN,
    ROUND_TO_ZERO,
    ROUND_FLOOR,
    ROUND_CEILING,
};

extern const sql_wide sql_powers_of_ten[SQL_DECIMAL_DIGITS_MAX + 1];

/* Return the number in a BIGINT or in a DECIMAL of any precision. The value must not be NULL. */
static inline sql_wide sql_decimal_get(struct sql_value value)
{
    if (value.tag == VALUE_INT)
        return value.i;
    int64_t high = (int64_t)(be_get64(value.p) ^ (UINT64_C(1) << 63));
    return high * ((sql_wide)1 << 64) + be_get64(value.p + 8);
}
/* Return whether a number has at most `precision` digits. */
static inline bool sql_decimal_fits(sql_wide number, int precision)
{
    return number < sql_powers_of_ten[precision] && number > -sql_powers_of_ten[precision];
}
/* Make a value of a wide DECIMAL in the caller's memory. */
struct sql_value sql_wide_value(sql_wide number, uint8_t to[SQL_WIDE_SIZE]);
/* Make a value of a DECIMAL type. The number must fit its precision. */
static inline struct sql_value sql_decimal_value(
    struct sql_scratch *scratch, sql_wide number, struct sql_type type)
{
    return sql_is_wide(type) ? sql_wide_value(number, sql_scratch_alloc(scratch, SQL_WIDE_SIZE))
                             : value_int((int64_t)number);
}
/* Fail the row because a number does not fit a BIGINT or DECIMAL type. Returns an SQL NULL. */
struct sql_value sql_number_overflows(struct sql_frame *frame, struct sql_type type);
/* Like sql_decimal_value, but fail the row if the number does not fit. */
static inline struct sql_value sql_decimal_result(
    struct sql_frame *frame, sql_wide number, struct sql_type type)
{
    return sql_decimal_fits(number, type.precision)
               ? sql_decimal_value(&frame->scratch, number, type)
               : sql_number_overflows(frame, type);
}

/* Return the number of digits, which is at least 1. */
int sql_decimal_digits(sql_wide number);
/* Change the scale of a number; a scale may be negative. Returns false if the result exceeds 128
 * bits, or if ROUND_NEVER forbids it. */
bool sql_decimal_rescale(sql_wide *number, int from, int to, enum sql_rounding rounding);
/* Read 12.5, -.5, 1e3 and the like. Returns false if the text is no number, has more than 38 digits
 * at this scale, or needs rounding that is forbidden. */
bool sql_decimal_read(struct bytes text, int scale, enum sql_rounding rounding, sql_wide *ret);
void sql_decimal_write(struct out *out, sql_wide number, int scale);
/* Return the nearest DOUBLE. */
double sql_decimal_to_double(sql_wide number, int scale);
/* Convert the digits with which a DOUBLE is printed, so 0.1 becomes exactly 0.1. Returns false like
 * sql_decimal_read. */
bool sql_decimal_from_double(double value, int scale, enum sql_rounding rounding, sql_wide *ret);
/* Make `expr` a constant with a point: see sql_expr.exact. */
void sql_set_exact(struct arena *arena, struct sql_expr *expr, sql_wide number, int scale);

#endif
