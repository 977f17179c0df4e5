/* nested_convert.c - converts nested values to other types, and orders them. See nested.h. */
#include <math.h>

#include "processors/sql/language/nested.h"

/* ---- conversions ----------------------------------------------------------------------------- */

size_t sql_shared_fields(const struct sql_nested *from, const struct sql_nested *to)
{
    size_t count = 0;
    for (size_t i = 0; i < to->count; i++)
        count += sql_field_index(from, to->fields[i].name, i) < from->count;
    return count;
}

size_t sql_source_field(
    const struct sql_nested *from, const struct sql_nested *to, size_t index, bool by_name)
{
    return by_name ? sql_field_index(from, to->fields[index].name, index) : index;
}

bool sql_nested_converts(struct sql_type from, struct sql_type to)
{
    const struct sql_nested *a = from.nested, *b = to.nested;
    if (from.kind != to.kind)
        return false;
    if (from.kind != SQL_STRUCT)
        return sql_can_convert(sql_element_type(from), sql_element_type(to));
    /* If each side has a name that the other lacks, one of them is probably misspelled. */
    size_t shared = sql_shared_fields(a, b);
    if (shared ? shared < a->count && shared < b->count : a->count != b->count)
        return false;
    for (size_t i = 0; i < b->count; i++) {
        size_t source = sql_source_field(a, b, i, shared);
        if (source < a->count && !sql_can_convert(a->fields[source].type, b->fields[i].type))
            return false;
    }
    return true;
}

struct sql_value sql_nested_convert(
    struct sql_frame *frame, struct sql_value value, struct sql_type from, struct sql_type to)
{
    struct sql_builder old, converted;
    if (sql_type_equal(from, to))
        return value;
    if (!sql_parts_of(frame, value, from, &old))
        return value_null();
    converted = to.kind == SQL_STRUCT ? sql_build(&frame->scratch, to) : old;
    converted.type = to;
    bool by_name = to.kind == SQL_STRUCT && sql_shared_fields(from.nested, to.nested);
    for (size_t i = 0; i < converted.count && !frame->failed; i++) {
        size_t source = sql_source_field(from.nested, to.nested, i, by_name);
        if (source < old.count)
            converted.parts[i].value = sql_convert(
                frame, old.parts[source].value, sql_part_type(from, source), sql_part_type(to, i));
    }
    return frame->failed ? value_null() : sql_build_result(&converted, frame);
}

/* ---- order ----------------------------------------------------------------------------------- */

/* What precedes each part of a nested value, or follows the last one. */
enum { ORDER_END = 1, ORDER_VALUE, ORDER_NULL };

/* Append a text with 0 1 in place of 0, and 0 0 at its end. */
static void write_ordered_text(struct out *out, struct bytes text)
{
    for (size_t i = 0; i < text.len; i++) {
        *out_add(out, 1) = text.data[i];
        if (!text.data[i])
            *out_add(out, 1) = 1;
    }
    out_bytes(out, "\0\0", 2);
}

/* Return the bits of a number, such that their order as unsigned is that of the numbers. */
static uint64_t ordered_bits(struct sql_value number)
{
    const uint64_t sign = UINT64_C(1) << 63;
    uint64_t bits = (uint64_t)number.i;
    if (number.tag == VALUE_INT)
        return bits ^ sign;
    return isnan(number.d) ? UINT64_MAX : bits & sign ? ~bits : bits | sign;
}

void sql_order_write(
    struct out *out, struct sql_frame *frame, struct sql_value value, struct sql_type type)
{
    struct sql_builder nested;
    *out_add(out, 1) = value.tag == VALUE_NULL ? ORDER_NULL : ORDER_VALUE;
    if (value.tag == VALUE_NULL)
        return;
    if (value.tag != VALUE_TEXT) {
        be_put64(out_add(out, 8), ordered_bits(value));
        return;
    }
    if (!sql_is_nested(type) || !sql_parts_of(frame, value, type, &nested)) {
        write_ordered_text(out, value_bytes(value));
        return;
    }
    for (size_t i = 0; i < nested.count; i++) {
        if (type.kind == SQL_MAP) {
            *out_add(out, 1) = ORDER_VALUE;
            write_ordered_text(out, nested.parts[i].key);
        }
        sql_order_write(out, frame, nested.parts[i].value, sql_part_type(type, i));
    }
    *out_add(out, 1) = ORDER_END;
}

/* The key is: what sql_order_write writes | the value | u32 length of the value. */
struct sql_value sql_order_key(
    struct sql_frame *frame, struct sql_value value, struct sql_type type)
{
    struct out key = { 0 };
    if (value.tag == VALUE_NULL)
        return value;
    sql_order_write(&key, frame, value, type);
    out_bytes(&key, value.p, value.n);
    le_put32(out_add(&key, 4), value.n);
    struct sql_value result = sql_text_result(frame, bytes_of(key.data, key.len));
    out_done(&key);
    return result;
}

struct sql_value sql_order_key_value(struct sql_value key)
{
    if (key.tag == VALUE_NULL || key.n < 4 || le_get32(key.p + key.n - 4) > key.n - 4)
        return value_null();
    size_t len = le_get32(key.p + key.n - 4);
    return value_text(key.p + key.n - 4 - len, len);
}
