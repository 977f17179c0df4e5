/* type.c - see type.h. */
#include "processors/sql/language/type.h"

#include <math.h>

#include "processors/sql/language/words.h"
#include "protocol/text/c_locale.h"

bool sql_type_equal(struct sql_type a, struct sql_type b)
{
    if (a.kind != b.kind || a.precision != b.precision || a.scale != b.scale)
        return false;
    if (!a.nested || !b.nested)
        return a.nested == b.nested;
    if (a.nested->count != b.nested->count)
        return false;
    for (size_t i = 0; i < a.nested->count; i++) {
        const struct sql_field *x = &a.nested->fields[i], *y = &b.nested->fields[i];
        if (!bytes_equal(x->name, y->name) || !sql_type_equal(x->type, y->type))
            return false;
    }
    return true;
}

static void write_struct(struct out *out, const struct sql_nested *nested)
{
    out_text(out, "STRUCT<");
    for (size_t i = 0; i < nested->count; i++) {
        if (i)
            out_text(out, ", ");
        sql_name_write(out, nested->fields[i].name);
        out_text(out, " ");
        sql_type_write(out, nested->fields[i].type);
    }
    out_text(out, ">");
}

void sql_type_write(struct out *out, struct sql_type type)
{
    static const char *const names[SQL_KINDS] = { "NULL", "BOOLEAN", "BIGINT", "DECIMAL", "DOUBLE",
        "VARCHAR", "BYTES", "TIMESTAMP", "INTERVAL", "DATE", "TIME", "INTERVAL YEAR TO MONTH",
        "ARRAY", "MAP", "STRUCT" };
    if (type.kind == SQL_STRUCT) {
        write_struct(out, type.nested);
        return;
    }
    out_text(out, names[type.kind]);
    if (type.kind == SQL_DECIMAL)
        out_printf(out, "(%d,%d)", type.precision, type.scale);
    if (type.kind != SQL_ARRAY && type.kind != SQL_MAP)
        return;
    out_text(out, type.kind == SQL_MAP ? "<VARCHAR, " : "<");
    sql_type_write(out, type.nested->fields[0].type);
    out_text(out, ">");
}

void sql_name_write(struct out *out, struct bytes name)
{
    bool plain = name.len > 0 && !c_isdigit(name.data[0]) && !word_is_reserved(name);
    for (size_t i = 0; i < name.len; i++)
        plain &= c_isalnum(name.data[i]) || name.data[i] == '_';
    if (plain) {
        out_bytes(out, name.data, name.len);
        return;
    }
    out_text(out, "\"");
    for (size_t i = 0; i < name.len; i++)
        out_bytes(out, name.data[i] == '"' ? "\"\"" : (const char *)&name.data[i],
            name.data[i] == '"' ? 2 : 1);
    out_text(out, "\"");
}

void sql_literal_write(struct out *out, struct bytes text)
{
    out_text(out, "'");
    for (size_t i = 0; i < text.len; i++)
        out_bytes(out, text.data[i] == '\'' ? "''" : (const char *)&text.data[i],
            text.data[i] == '\'' ? 2 : 1);
    out_text(out, "'");
}

/* ---- values ---------------------------------------------------------------------------------- */

static int compare_doubles(double a, double b)
{
    if (isnan(a) || isnan(b))
        return (isnan(a) != 0) - (isnan(b) != 0);
    return (a > b) - (a < b);
}

/* Compare exactly: a BIGINT can have more digits than a DOUBLE. */
static int compare_int_double(int64_t a, double b)
{
    if (isnan(b) || b >= 9223372036854775808.0)
        return -1;
    if (b < -9223372036854775808.0)
        return 1;
    int64_t whole = (int64_t)b;
    if (a != whole)
        return a < whole ? -1 : 1;
    return compare_doubles(0, b - (double)whole);
}

int value_compare(struct sql_value a, struct sql_value b)
{
    if (a.tag == VALUE_TEXT)
        return bytes_compare(value_bytes(a), value_bytes(b));
    if (a.tag == VALUE_INT && b.tag == VALUE_INT)
        return (a.i > b.i) - (a.i < b.i);
    if (a.tag == VALUE_DOUBLE && b.tag == VALUE_DOUBLE)
        return compare_doubles(a.d, b.d);
    return a.tag == VALUE_INT ? compare_int_double(a.i, b.d) : -compare_int_double(b.i, a.d);
}

bool value_same(struct sql_value a, struct sql_value b)
{
    if (a.tag == VALUE_NULL || b.tag == VALUE_NULL)
        return a.tag == b.tag;
    return value_compare(a, b) == 0;
}
