/* layout.c - see layout.h. */
#include "processors/sql/live/layout.h"

#include "processors/sql/live/shape.h"

/* Return whether two relations encode the same columns in the same way. */
static bool same_encoding(const struct sql_relation *a, const struct sql_relation *b)
{
    return a->format == b->format && a->delimiter == b->delimiter && a->unwrapped == b->unwrapped &&
           (a->schema.framing == FRAMING_ALWAYS) == (b->schema.framing == FRAMING_ALWAYS) &&
           !a->schema.url.data == !b->schema.url.data && a->schema.id == b->schema.id;
}

/* Return whether two relations with `is_key` write equal keys. */
static bool same_key_relation(const struct sql_relation *a, const struct sql_relation *b)
{
    bool named = a->column_count > 1 || a->schema.url.data;
    bool same = same_encoding(a, b) && a->column_count == b->column_count &&
                a->schema.no_presence == b->schema.no_presence;
    for (size_t i = 0; same && named && i < a->column_count; i++)
        same = bytes_equal(a->columns[i].name, b->columns[i].name);
    return same;
}

static bool same_property(const struct live_query *a, const struct live_query *b, const char *key)
{
    return bytes_equal(bytes_or_empty(sql_property(a->plan.statement, key)),
        bytes_or_empty(sql_property(b->plan.statement, key)));
}

static bool same_keys(const struct live_query *before, const struct live_query *after)
{
    const struct sql_relation *a = before->output, *b = after->output;
    size_t parts = live_key_parts(&before->plan);
    if (a->kind == RELATION_STREAM && a->key_in_value && b->key_in_value)
        return true; /* nothing is read from its keys */
    if (parts != live_key_parts(&after->plan) || (parts == 1 && a->json_key != b->json_key) ||
        (parts > 1 && !bytes_equal(bytes_or_empty(before->plan.rank_key.name),
                          bytes_or_empty(after->plan.rank_key.name))))
        return false;
    if (!a->key || !b->key)
        return a->key == b->key;
    return same_key_relation(a->key, b->key) && same_property(before, after, "key_schema") &&
           same_property(before, after, "key_message");
}

/* Return whether a column of the new query is a column of the old one under another name. */
static bool is_renamed(const struct sql_query *a, size_t i, const struct sql_query *b, size_t j)
{
    struct out old = { 0 }, new = { 0 };
    if (i >= a->item_count || j >= b->item_count)
        return false;
    live_shape_expr(&old, a->items[i].expr);
    live_shape_expr(&new, b->items[j].expr);
    bool same = bytes_equal(bytes_of(old.data, old.len), bytes_of(new.data, new.len));
    out_done(&old);
    out_done(&new);
    return same;
}

/* Return the first column from `column` on that is a part of the value, or the column count. */
static size_t next_value(const struct sql_relation *relation, size_t column)
{
    while (column < relation->column_count && !sql_column_in_value(relation, column))
        column++;
    return column;
}

/* Return whether the columns that old records have only by their position are still there. */
static bool keeps_positions(const struct live_query *before, const struct live_query *after)
{
    const struct sql_relation *a = before->output, *b = after->output;
    if (a->format == FORMAT_JSON || a->format == FORMAT_RAW || a->schema.url.data ||
        sql_property(before->plan.statement, "schema").data)
        return true;
    size_t j = next_value(b, 0);
    for (size_t i = next_value(a, 0); i < a->column_count; i = next_value(a, i + 1)) {
        if (j == b->column_count || !sql_type_equal(a->columns[i].type, b->columns[j].type) ||
            !(bytes_equal(a->columns[i].name, b->columns[j].name) ||
                is_renamed(before->plan.statement->query, i, after->plan.statement->query, j)))
            return false;
        j = next_value(b, j + 1);
    }
    return j == b->column_count || a->format != FORMAT_AVRO;
}

const char *live_layout_change(const struct live_query *before, const struct live_query *after)
{
    if (!before->output || !after->output || after->plan.statement->kind != STATEMENT_CREATE_AS)
        return NULL;
    if (!same_encoding(before->output, after->output))
        return "the format";
    if (!same_keys(before, after))
        return "the format of the keys";
    return keeps_positions(before, after) ? NULL
                                          : "the columns, which its records have by position";
}
