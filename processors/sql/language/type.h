/*
 * type.h - the types of SQL, and values of these types.
 *
 * An expression has a type, which is known before a query runs. So a value does not repeat it: the
 * `tag` of a value says only how it is stored.
 *
 *     BOOLEAN            VALUE_INT, 0 or 1
 *     BIGINT             VALUE_INT
 *     TIMESTAMP          VALUE_INT, ms since 1970
 *     INTERVAL           VALUE_INT, ms
 *     DATE               VALUE_INT, days since 1970
 *     TIME               VALUE_INT, ms since midnight
 *     MONTHS             VALUE_INT, months; in SQL, its name is INTERVAL YEAR TO MONTH
 *     DECIMAL(p, s)      the number times 10^s. Up to 18 digits VALUE_INT; a wider type is always
 *                        VALUE_TEXT of 16 bytes that sort as the numbers do: see decimal.h
 *     DOUBLE             VALUE_DOUBLE
 *     VARCHAR            VALUE_TEXT, valid UTF-8
 *     BYTES              VALUE_TEXT
 *     ARRAY, MAP, STRUCT VALUE_TEXT, a JSON text in canonical form: see nested.h
 */
#ifndef SQL_TYPE_H
#define SQL_TYPE_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

/* Room for products and sums of 64-bit numbers. */
__extension__ typedef __int128 sql_wide;

enum sql_kind {
    SQL_NULL, /* the type of NULL, which fits every other type */
    SQL_BOOLEAN,
    SQL_BIGINT,
    SQL_DECIMAL,
    SQL_DOUBLE,
    SQL_VARCHAR,
    SQL_BYTES,
    SQL_TIMESTAMP,
    SQL_INTERVAL,
    SQL_DATE,
    SQL_TIME,
    SQL_MONTHS,
    SQL_ARRAY,
    SQL_MAP,
    SQL_STRUCT,
    SQL_KINDS
};

enum {
    SQL_DECIMAL_DIGITS_MAX = 38,
    SQL_NARROW_DIGITS_MAX = 18, /* a DECIMAL that fits into 64 bits */
};
#define SQL_DOUBLE_WHOLE_MAX (INT64_C(1) << 53) /* up to here, DOUBLE has each whole number */

struct sql_nested;

struct sql_type {
    uint8_t kind;                    /* enum sql_kind */
    uint8_t precision, scale;        /* of DECIMAL */
    const struct sql_nested *nested; /* of ARRAY, MAP and STRUCT; otherwise NULL */
};

/* The types inside a nested type: the element type of an ARRAY, the value type of a MAP (whose keys
 * are texts), or the field types of a STRUCT. */
struct sql_nested {
    size_t count;
    struct sql_field {
        struct bytes name; /* of a field of a STRUCT */
        struct sql_type type;
    } fields[];
};

static inline struct sql_type sql_type_of(enum sql_kind kind)
{
    return (struct sql_type){ .kind = (uint8_t)kind };
}
static inline struct sql_type sql_decimal(int precision, int scale)
{
    return (struct sql_type){ SQL_DECIMAL, (uint8_t)precision, (uint8_t)scale, NULL };
}
/* Return whether the values are JSON texts. */
static inline bool sql_is_nested(struct sql_type type)
{
    return type.kind >= SQL_ARRAY;
}
static inline bool sql_is_number(struct sql_type type)
{
    return type.kind == SQL_BIGINT || type.kind == SQL_DECIMAL || type.kind == SQL_DOUBLE;
}
/* Return whether this is a DECIMAL whose values are VALUE_TEXT. */
static inline bool sql_is_wide(struct sql_type type)
{
    return type.kind == SQL_DECIMAL && type.precision > SQL_NARROW_DIGITS_MAX;
}
bool sql_type_equal(struct sql_type a, struct sql_type b);
/* Append the type as SQL text, such as ARRAY<DECIMAL(10,2)>. */
void sql_type_write(struct out *out, struct sql_type type);
/* Append a name, with quotes if it needs them. */
void sql_name_write(struct out *out, struct bytes name);
/* Append a text as a literal: 'it''s'. */
void sql_literal_write(struct out *out, struct bytes text);

/* ---- values ---------------------------------------------------------------------------------- */

enum sql_tag { VALUE_NULL, VALUE_INT, VALUE_DOUBLE, VALUE_TEXT };

enum {
    /* Flag of a text: it needs no escapes in JSON. */
    VALUE_PLAIN = 1,
    /* Flag of an ARRAY<VARCHAR>: all its elements are strings without escapes. */
    VALUE_PLAIN_ELEMENTS = 2,
};

struct sql_value {
    union {
        int64_t i;
        double d;
        const char *p; /* not NULL */
    };
    uint32_t n; /* length of the text */
    uint16_t tag;
    uint16_t flags;
};

static inline struct sql_value value_null(void)
{
    return (struct sql_value){ { 0 }, 0, VALUE_NULL, 0 };
}
static inline struct sql_value value_int(int64_t i)
{
    return (struct sql_value){ { .i = i }, 0, VALUE_INT, 0 };
}
/* Make a DOUBLE value. -0 becomes 0, because equal values must also have the same text. */
static inline struct sql_value value_double(double d)
{
    return (struct sql_value){ { .d = d + 0.0 }, 0, VALUE_DOUBLE, 0 };
}
static inline struct sql_value value_text(const void *p, size_t n)
{
    return (struct sql_value){ { .p = p ? (const char *)p : "" }, (uint32_t)n, VALUE_TEXT, 0 };
}
static inline bool value_is_null(struct sql_value value)
{
    return value.tag == VALUE_NULL;
}
static inline struct bytes value_bytes(struct sql_value value)
{
    return bytes_of(value.p, value.n);
}
/* Return whether a condition is true; NULL is not. */
static inline bool value_is_true(struct sql_value value)
{
    return value.tag == VALUE_INT && value.i;
}
/* Compare two values of the same type, or two numbers. Neither may be NULL. Returns < 0, 0 or > 0.
 * Texts are compared by their bytes. NaN equals itself and is greater than all other numbers. */
int value_compare(struct sql_value a, struct sql_value b);
/* Return whether two values are equal or both are NULL. */
bool value_same(struct sql_value a, struct sql_value b);

#endif
