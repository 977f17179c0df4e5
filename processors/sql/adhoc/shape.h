/* shape.h - finds the SQL type that many JSON values have in common. */
#ifndef SQL_SHAPE_H
#define SQL_SHAPE_H

#include "processors/sql/language/type.h"
#include "protocol/base/arena.h"

enum { SQL_SHAPE_FIELDS_MAX = 10000 };

/* The common type of the values added so far. A zeroed struct means that none were added. */
struct sql_shape {
    struct bytes name; /* of a field */
    enum sql_kind kind;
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
