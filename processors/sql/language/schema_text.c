/*
 * schema_text.c - writes the schema of columns. See sql_schema_write in relation.h.
 *
 * Each column can be null: in Avro its type is a union with null, in Protobuf it is optional.
 *
 * | SQL | Avro | Protobuf |
 * |---|---|---|
 * | BOOLEAN, VARCHAR, BYTES | boolean, string, bytes | bool, string, bytes |
 * | BIGINT, INTERVAL | long | int64 |
 * | DOUBLE | double | double |
 * | DECIMAL | decimal (bytes) | string |
 * | TIMESTAMP | timestamp-millis | google.protobuf.Timestamp |
 * | DATE, TIME | date, time-millis | string |
 * | ARRAY, MAP, STRUCT | array, map, record | repeated, map, message |
 */
#include <stdio.h>

#include "processors/sql/language/relation.h"
#include "protocol/formats/json/json_write.h"

struct schema_writer {
    struct out *text;
    uint32_t structs;    /* number of structs written; each needs a unique name */
    struct bytes name;   /* the first name that schemas do not allow; null: none */
    struct bytes nested; /* the first column that Protobuf can't have; null: none */
    bool no_presence;    /* see struct record_schema */
    struct bytes own;    /* the first field whose type ksqlDB writes in another way; null: none */
};

/* Return whether Avro and Protobuf allow a name. */
static bool valid_name(struct bytes name)
{
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i], letter = c | 0x20;
        if (!(letter >= 'a' && letter <= 'z') && c != '_' && !(i && c >= '0' && c <= '9'))
            return false;
    }
    return name.len > 0;
}

static void check_name(struct schema_writer *writer, struct bytes name)
{
    if (!valid_name(name) && !writer->name.data)
        writer->name = bytes_or_empty(name);
}

/* ---- Avro ------------------------------------------------------------------------------------ */

static void write_field(struct schema_writer *writer, struct bytes name, struct sql_type type);

static void write_nested(struct schema_writer *writer, struct sql_type type);

/* Write an Avro type as a union with null. */
static void write_type(struct schema_writer *writer, struct sql_type type)
{
    static const char *const names[SQL_KINDS] = { [SQL_NULL] = "\"string\"",
        [SQL_BOOLEAN] = "\"boolean\"",
        [SQL_BIGINT] = "\"long\"",
        [SQL_DOUBLE] = "\"double\"",
        [SQL_VARCHAR] = "\"string\"",
        [SQL_BYTES] = "\"bytes\"",
        [SQL_TIMESTAMP] = "{\"type\":\"long\",\"logicalType\":\"timestamp-millis\"}",
        [SQL_INTERVAL] = "\"long\"",
        [SQL_DATE] = "{\"type\":\"int\",\"logicalType\":\"date\"}",
        [SQL_TIME] = "{\"type\":\"int\",\"logicalType\":\"time-millis\"}",
        [SQL_MONTHS] = "\"string\"" };
    out_text(writer->text, "[\"null\",");
    if (type.kind == SQL_DECIMAL)
        out_printf(writer->text,
            "{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":%d,\"scale\":%d}",
            type.precision, type.scale);
    else if (sql_is_nested(type))
        write_nested(writer, type);
    else
        out_text(writer->text, names[type.kind]);
    out_text(writer->text, "]");
}

static void write_nested(struct schema_writer *writer, struct sql_type type)
{
    if (type.kind == SQL_STRUCT) {
        out_printf(writer->text, "{\"type\":\"record\",\"name\":\"struct%u\",\"fields\":[",
            ++writer->structs);
        for (size_t i = 0; i < type.nested->count; i++) {
            out_text(writer->text, i ? "," : "");
            write_field(writer, type.nested->fields[i].name, type.nested->fields[i].type);
        }
        out_text(writer->text, "]}");
        return;
    }
    out_text(writer->text,
        type.kind == SQL_MAP ? "{\"type\":\"map\",\"values\":" : "{\"type\":\"array\",\"items\":");
    write_type(writer, type.nested->fields[0].type);
    out_text(writer->text, "}");
}

static void write_field(struct schema_writer *writer, struct bytes name, struct sql_type type)
{
    check_name(writer, name);
    out_printf(writer->text, "{\"name\":\"%.*s\",\"type\":", (int)name.len,
        (const char *)bytes_or_empty(name).data);
    write_type(writer, type);
    out_text(writer->text, ",\"default\":null}");
}

static void write_avro(struct schema_writer *writer, const struct sql_relation *relation)
{
    if (relation->unwrapped && sql_value_columns(relation)) {
        write_type(writer, relation->definitions[sql_first_value_column(relation)].type);
        return;
    }
    out_printf(
        writer->text, "{\"type\":\"record\",\"name\":\"%s\",\"fields\":[", sql_side_name(relation));
    size_t before = writer->text->len;
    for (size_t i = 0; i < relation->column_count; i++) {
        if (!sql_column_in_value(relation, i))
            continue;
        out_text(writer->text, writer->text->len > before ? "," : "");
        write_field(writer, relation->definitions[i].name, relation->definitions[i].type);
    }
    out_text(writer->text, "]}");
}

/* ---- Protobuf -------------------------------------------------------------------------------- */

static void write_line(
    struct schema_writer *writer, struct bytes name, struct sql_type type, uint32_t number);

/* Write the message of a STRUCT, and return its number; 0 for other types. */
static uint32_t write_message(struct schema_writer *writer, struct sql_type type)
{
    if (type.kind != SQL_STRUCT)
        return 0;
    uint32_t number = ++writer->structs;
    out_printf(writer->text, "message Struct%u {\n", number);
    for (size_t i = 0; i < type.nested->count; i++)
        write_line(
            writer, type.nested->fields[i].name, type.nested->fields[i].type, (uint32_t)i + 1);
    out_text(writer->text, "}\n");
    return number;
}

/* Write the declaration of a field, after that of its message if it needs one. */
static void write_line(
    struct schema_writer *writer, struct bytes name, struct sql_type type, uint32_t number)
{
    static const char *const names[SQL_KINDS] = { [SQL_NULL] = "string",
        [SQL_BOOLEAN] = "bool",
        [SQL_BIGINT] = "int64",
        [SQL_DECIMAL] = "string",
        [SQL_DOUBLE] = "double",
        [SQL_VARCHAR] = "string",
        [SQL_BYTES] = "bytes",
        [SQL_TIMESTAMP] = "google.protobuf.Timestamp",
        [SQL_INTERVAL] = "int64",
        [SQL_DATE] = "string",
        [SQL_TIME] = "string",
        [SQL_MONTHS] = "string" };
    bool list = type.kind == SQL_ARRAY, map = type.kind == SQL_MAP;
    struct sql_type item = list || map ? type.nested->fields[0].type : type;
    check_name(writer, name);
    if ((item.kind == SQL_ARRAY || item.kind == SQL_MAP) && !writer->nested.data)
        writer->nested = bytes_or_empty(name);
    if (writer->no_presence && !writer->own.data &&
        (item.kind == SQL_DECIMAL || item.kind == SQL_DATE || item.kind == SQL_TIME))
        writer->own = bytes_or_empty(name);
    uint32_t message = write_message(writer, item);
    out_text(writer->text, list                  ? "repeated "
                           : map                 ? "map<string, "
                           : writer->no_presence ? ""
                                                 : "optional ");
    if (message)
        out_printf(writer->text, "Struct%u", message);
    else
        out_text(writer->text, names[item.kind] ? names[item.kind] : "string");
    out_printf(writer->text, "%s %.*s = %u;\n", map ? ">" : "", (int)name.len,
        (const char *)bytes_or_empty(name).data, number);
}

static void write_protobuf(struct schema_writer *writer, const struct sql_relation *relation)
{
    uint32_t number = 0;
    out_printf(writer->text,
        "syntax = \"proto3\";\nimport \"google/protobuf/timestamp.proto\";\n"
        "message %s {\n",
        relation->is_key ? "Key" : "Value");
    for (size_t i = 0; i < relation->column_count; i++) {
        if (sql_column_in_value(relation, i))
            write_line(
                writer, relation->definitions[i].name, relation->definitions[i].type, ++number);
    }
    out_text(writer->text, "}\n");
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static void write_json_type(struct out *text, struct sql_type type);

static void write_property(struct out *text, struct bytes name, struct sql_type type)
{
    out_text(text, text->data[text->len - 1] == '{' ? "" : ",");
    json_write_string(text, name);
    out_text(text, ":");
    write_json_type(text, type);
}

static void write_json_type(struct out *text, struct sql_type type)
{
    static const char *const names[SQL_KINDS] = { [SQL_BOOLEAN] = "boolean",
        [SQL_BIGINT] = "integer",
        [SQL_INTERVAL] = "integer",
        [SQL_DECIMAL] = "number",
        [SQL_DOUBLE] = "number",
        [SQL_ARRAY] = "array",
        [SQL_MAP] = "object",
        [SQL_STRUCT] = "object" };
    out_printf(text, "{\"type\":[\"null\",\"%s\"]", names[type.kind] ? names[type.kind] : "string");
    if (type.kind == SQL_STRUCT) {
        out_text(text, ",\"properties\":{");
        for (size_t i = 0; i < type.nested->count; i++)
            write_property(text, type.nested->fields[i].name, type.nested->fields[i].type);
        out_text(text, "},\"additionalProperties\":false");
    } else if (sql_is_nested(type)) {
        out_text(text, type.kind == SQL_ARRAY ? ",\"items\":" : ",\"additionalProperties\":");
        write_json_type(text, type.nested->fields[0].type);
    }
    out_text(text, "}");
}

/* Write a JSON Schema. It allows no other members, so that a version can add one. */
static void write_json(struct out *text, const struct sql_relation *relation)
{
    if (relation->unwrapped) {
        write_json_type(text, relation->definitions[sql_first_value_column(relation)].type);
        return;
    }
    out_text(text, "{\"type\":\"object\",\"properties\":{");
    for (size_t i = 0; i < relation->column_count; i++) {
        if (sql_column_in_value(relation, i))
            write_property(text, relation->definitions[i].name, relation->definitions[i].type);
    }
    out_text(text, "},\"additionalProperties\":false}");
}

void sql_schema_write(struct out *out, const struct sql_relation *relation, struct sql_place place,
    struct sql_error *error)
{
    struct schema_writer writer = { .text = out, .no_presence = relation->schema.no_presence };
    bool protobuf = relation->format == FORMAT_PROTOBUF;
    if (relation->format == FORMAT_JSON)
        write_json(out, relation);
    else
        (protobuf ? write_protobuf : write_avro)(&writer, relation);
    if (writer.own.data)
        sql_fail(error, place.at, place.end,
            "Protobuf has no type for %.*s: give the text of a .proto file in the property schema",
            (int)writer.own.len, (const char *)writer.own.data);
    if (writer.name.data)
        sql_fail(error, place.at, place.end,
            "%s allows only letters, digits and _ in names, so not '%.*s': give it another name",
            protobuf ? "Protobuf" : "Avro", (int)writer.name.len, (const char *)writer.name.data);
    if (writer.nested.data)
        sql_fail(error, place.at, place.end,
            "Protobuf has no lists or maps directly inside of others, so it can't have the column "
            "%.*s",
            (int)writer.nested.len, (const char *)writer.nested.data);
}
