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

void sql_describe(struct out *out, const struct sql_relation *relation)
{
    out_text(out, "[");
    for (size_t i = 0; i < relation->column_count; i++) {
        struct out type = { 0 }, origin = { 0 };
        sql_type_write(&type, relation->columns[i].type);
        write_origin(&origin, relation, i);
        out_text(out, i ? ",[" : "[");
        json_write_string(out, relation->columns[i].name);
        out_text(out, ",");
        json_write_string(out, bytes_of(type.data, type.len));
        out_text(out, ",");
        json_write_string(out, bytes_of(origin.data, origin.len));
        out_text(out, "]");
        out_done(&type);
        out_done(&origin);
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
