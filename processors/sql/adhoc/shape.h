/* shape.h - finds the SQL type that many JSON values have in common. */
#ifndef SQL_SHAPE_H
#define SQL_SHAPE_H

#include "processors/sql/language/type.h"
#include "protocol/base/arena.h"

enum { SQL_SHAPE_FIELDS_MAX = 10000 };

/* What the numbers of a column have in common. */
struct sql_numbers {
    size_t whole, fraction; /* the most digits before and after the point */
    bool fractions, reals;  /* some have a point; some have an exponent, or are not finite */
    bool beyond_double, beyond_bigint;
};
/* Add a number that is written as in JSON, or NaN or an infinity. */
void sql_numbers_add(struct sql_numbers *digits, struct bytes number);
/* Return BIGINT or DOUBLE if it keeps the digits of all numbers, and otherwise a DECIMAL if one
 * can. */
struct sql_type sql_numbers_type(const struct sql_numbers *digits);

/* The common type of the values added so far. A zeroed struct means that none were added. */
struct sql_shape {
    struct bytes name;  /* of a field */
    enum sql_kind kind; /* SQL_DOUBLE stands for all numbers */
    struct sql_numbers digits;
    struct sql_shape *fields; /* a STRUCT's fields; for an ARRAY, [0] is the element type */
    size_t field_count;
};

/* Add a valid JSON value without space around it. Returns false if members are left out because
 * there are too many. An inner object with too many members becomes a text. */
bool sql_shape_add(struct arena *arena, struct sql_shape *shape, struct bytes json);
/* Append the members of the objects as declarations of columns: a BIGINT, b VARCHAR. Returns false
 * if not all values are objects, or if they have no members. */
bool sql_shape_write_columns(struct out *out, const struct sql_shape *shape);

#endif
