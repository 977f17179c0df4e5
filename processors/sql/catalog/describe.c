/* describe.c - see describe.h. */
#include "processors/sql/catalog/describe.h"

#include "protocol/formats/json/json.h"

const char sql_describe_columns[] = "[{\"name\":\"name\",\"type\":\"VARCHAR\"},"
                                    "{\"name\":\"type\",\"type\":\"VARCHAR\"},"
                                    "{\"name\":\"from\",\"type\":\"VARCHAR\"}]";

/* Append where the values of a column come from. */
static void write_origin(struct out *out, const struct sql_relation *relation, size_t column)
{
    const struct sql_column_def *definition = &relation->definitions[column];
    if (definition->header.data)
        out_printf(
            out, "header %.*s", (int)definition->header.len, (const char *)definition->header.data);
    else if (definition->expr)
        out_text(out, "expression");
    else if (sql_column_in_key(relation, column))
        out_text(out, "key");
    else
        out_text(out, definition->key ? "value, key" : "value");
}

static void write_row(struct out *out, const struct sql_column *column, struct bytes origin)
{
    struct out type = { 0 };
    sql_type_write(&type, column->type);
    out_text(out, "[");
    json_write_string(out, column->name);
    out_text(out, ",");
    json_write_string(out, bytes_of(type.data, type.len));
    out_text(out, ",");
    json_write_string(out, origin);
    out_text(out, "]");
    out_done(&type);
}

void sql_describe(struct out *out, const struct sql_relation *relation)
{
    out_text(out, "[");
    for (size_t i = 0; i < relation->column_count; i++) {
        struct out origin = { 0 };
        write_origin(&origin, relation, i);
        out_text(out, i ? "," : "");
        write_row(out, &relation->columns[i], bytes_of(origin.data, origin.len));
        out_done(&origin);
    }
    out_text(out, "]");
}

void sql_describe_view(struct out *out, const struct sql_query *query)
{
    out_text(out, "[");
    for (size_t i = 0; i < query->column_count; i++) {
        out_text(out, i ? "," : "");
        write_row(out, &query->columns[i], bytes_text("query"));
    }
    out_text(out, "]");
}

void sql_describe_topic(struct out *out, const struct sql_relation *relation)
{
    out_printf(out, "%s %.*s: the topic %.*s, with %s.",
        relation->kind == RELATION_TABLE ? "Table" : "Stream", (int)relation->name.len,
        (const char *)relation->name.data, (int)relation->topic.len,
        (const char *)relation->topic.data, sql_format_description(relation->format));
}
