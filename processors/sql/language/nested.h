/*
 * nested.h - builds and reads the values of ARRAY, MAP and STRUCT.
 *
 * A nested value is a JSON text in the canonical form of its type, so equal values have equal
 * bytes. It has no space, and each scalar as sql_json_write writes it; NaN and the infinities are
 * strings. A STRUCT has all its fields, in the declared order. A MAP has each key once, in the
 * order of their bytes.
 *
 * Continuous queries of dialect 7 can have values as the records had them. The functions that read
 * a value also take those, and fail at a part of another type.
 */
#ifndef SQL_NESTED_H
#define SQL_NESTED_H

#include "processors/sql/language/eval.h"

struct json_string;

enum {
    SQL_PARTS_MAX = 4000000, /* elements of an ARRAY, or entries of a MAP */
    SQL_FIELDS_MAX = 10000,  /* of a STRUCT */
};
#define SQL_UNNAMED_FIELD "col%zu" /* the name of a field of ROW(...), by its position */

/* Return the type of the elements of an ARRAY, or of the values of a MAP. */
static inline struct sql_type sql_element_type(struct sql_type type)
{
    return type.nested->fields[0].type;
}
/* Return the type of a nested value's part with this index. */
static inline struct sql_type sql_part_type(struct sql_type type, size_t index)
{
    return type.nested->fields[type.kind == SQL_STRUCT ? index : 0].type;
}

/* ---- building -------------------------------------------------------------------------------- */

/* The parts of a nested value. All its memory is in the scratch, so it needs no cleanup. It does
 * not copy the texts of keys and values: they must stay valid until sql_build_end. */
struct sql_builder {
    struct sql_scratch *scratch;
    struct sql_type type;
    struct sql_part {
        struct bytes key; /* of a MAP */
        struct sql_value value;
    } * parts;
    size_t count, capacity;
    bool overflowed; /* there were more than SQL_PARTS_MAX parts */
};

/* Begin an empty ARRAY or MAP, or a STRUCT whose fields are NULL. Each value that is added must be
 * NULL or have exactly the type of its place; build an inner value with a builder of its own. */
struct sql_builder sql_build(struct sql_scratch *scratch, struct sql_type type);
/* Append an entry to a MAP. The key is valid UTF-8. Of equal keys, the last one counts. */
void sql_build_entry(struct sql_builder *builder, struct bytes key, struct sql_value value);
/* Append an element to an ARRAY. */
static inline void sql_build_element(struct sql_builder *builder, struct sql_value value)
{
    sql_build_entry(builder, bytes_of(NULL, 0), value);
}
/* Set a field of a STRUCT. Fields can come in any order. */
static inline void sql_build_field(
    struct sql_builder *builder, size_t index, struct sql_value value)
{
    builder->parts[index].value = value;
}
/* Make the value. Returns false if it exceeds SQL_PARTS_MAX or SQL_TEXT_VALUE_MAX. */
bool sql_build_end(const struct sql_builder *builder, struct sql_value *ret) MUST_CHECK;
/* Like sql_build_end, but fail the row if the value is too large. */
struct sql_value sql_build_result(const struct sql_builder *builder, struct sql_frame *frame);
/* Append a part of a nested value in its canonical form. */
void sql_part_write(struct out *out, struct sql_value value, struct sql_type type);

/* ---- reading --------------------------------------------------------------------------------- */

/* Take a value that is not NULL apart. Returns false after it has failed the row. */
bool sql_parts_of(struct sql_frame *frame, struct sql_value value, struct sql_type type,
    struct sql_builder *ret) MUST_CHECK;
/* Read a part of a nested value from its JSON text. Returns false if it has another type. */
bool sql_part_read(
    struct sql_scratch *scratch, struct bytes json, struct sql_type type, struct sql_value *ret);

/* Return the text of a part of a valid JSON value, or null. `key` is the name of a member, of which
 * the last one counts, or an index: 0 for the first element, and -1 for the last one. */
struct bytes sql_json_part(struct sql_scratch *scratch, struct bytes json, struct sql_value key);
/* Return the number of elements or members of a valid JSON value. */
int64_t sql_json_count(struct bytes json);

/* Build a value of a nested type from one valid JSON value that is not null. Returns false if the
 * value or one of its parts has another type. The result can point into `json`. */
bool sql_nested_read(
    struct sql_scratch *scratch, struct bytes json, struct sql_type type, struct sql_value *ret);
/* Read a valid JSON array or object without checking or changing its parts: only the space between
 * them is removed. `type` is VARCHAR or nested. Returns false if it has another kind. */
bool sql_nested_as_written(
    struct sql_scratch *scratch, struct bytes json, struct sql_type type, struct sql_value *ret);
/* Return the name of a JSON member without its escapes. */
struct bytes sql_member_name(struct sql_scratch *scratch, const struct json_string *name);
/* Return the index of the field with this name, otherwise of the first one whose name differs only
 * in letter case, otherwise nested->count. The field `expected` is tried first. */
size_t sql_field_index(const struct sql_nested *nested, struct bytes name, size_t expected);

/* ---- conversions and order: nested_convert.c ------------------------------------------------- */

/* Return how many fields of the STRUCT `to` have a field of their name in `from`. */
size_t sql_shared_fields(const struct sql_nested *from, const struct sql_nested *to);
/* Return the index of the field in `from` that a conversion takes for a field of `to`, or
 * from->count. It goes `by_name` if the two have a name in common, otherwise by position. */
size_t sql_source_field(
    const struct sql_nested *from, const struct sql_nested *to, size_t index, bool by_name);
/* These are sql_can_convert and sql_convert between two nested types. */
bool sql_nested_converts(struct sql_type from, struct sql_type to);
struct sql_value sql_nested_convert(
    struct sql_frame *frame, struct sql_value value, struct sql_type from, struct sql_type to);

/* Append bytes whose order is that of the values: part by part, with NULL after all other parts.
 * What it writes for one value is no prefix of what it writes for another. */
void sql_order_write(
    struct out *out, struct sql_frame *frame, struct sql_value value, struct sql_type type);
/* Return BYTES in that order for a nested value, from which sql_order_key_value recovers it. */
struct sql_value sql_order_key(
    struct sql_frame *frame, struct sql_value value, struct sql_type type);
struct sql_value sql_order_key_value(struct sql_value key);

#endif
