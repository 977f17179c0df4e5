/* reader.c - see reader.h. */
#include "processors/sql/rows/reader.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/remote/registry.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/rows/typed.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/datum_json.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/base64.h"

void sql_reader_init(
    struct sql_reader *reader, const struct sql_relation *relation, const bool *used)
{
    size_t count = relation->column_count + PSEUDO_COUNT + WINDOW_COLUMNS;
    *reader = (struct sql_reader){ .relation = relation, .used = used };
    reader->members = (struct sql_members){ relation, used, .in_key = false };
    reader->key_members = (struct sql_members){ relation, used, .in_key = true };
    reader->values = mem_zalloc(count, sizeof(*reader->values));
    reader->needs_headers = used[sql_pseudo_column(relation, PSEUDO_HEADERS)];
    reader->needs_key = used[sql_pseudo_column(relation, PSEUDO_KEY)];
    for (size_t i = 0; i < relation->column_count; i++) {
        const struct sql_column_def *column = &relation->definitions[i];
        if (!used[i] || column->expr)
            continue;
        bool in_key = sql_column_in_key(relation, i);
        reader->needs_key |= in_key;
        reader->needs_headers |= column->header.data != NULL;
        reader->needs_value |= !in_key && !column->header.data;
    }
    reader->decoder.schema = &relation->schema;
    reader->decoder.side = sql_side_name(relation);
    reader->decoder.dialect_7 = relation->dialect_7;
    reader->needs_headers |= sql_headers_name_schemas(relation);
    if (!relation->key || relation->key_in_value)
        return;
    bool *key_used = mem_zalloc(relation->key_count + PSEUDO_COUNT, sizeof(*key_used));
    for (size_t i = 0, at = 0; i < relation->column_count; i++) {
        if (relation->definitions[i].key)
            key_used[at++] = used[i];
    }
    reader->key_reader = mem_alloc(sizeof(*reader->key_reader));
    sql_reader_init(reader->key_reader, relation->key, key_used);
}

void sql_reader_done(struct sql_reader *reader)
{
    sql_members_done(&reader->members);
    sql_members_done(&reader->key_members);
    if (reader->key_reader) {
        mem_free((void *)(uintptr_t)reader->key_reader->used);
        sql_reader_done(reader->key_reader);
        mem_free(reader->key_reader);
    }
    record_decoder_done(&reader->decoder);
    out_done(&reader->converted);
    mem_free(reader->values);
    *reader = (struct sql_reader){ 0 };
}

PRINTF_LIKE(2, 3)
static bool misfit(struct sql_reader *reader, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(reader->error, sizeof(reader->error), format, args);
    va_end(args);
    return false;
}

static bool misfit_column(struct sql_reader *reader, size_t column, struct bytes value)
{
    struct out type = { 0 };
    struct bytes name = reader->relation->columns[column].name;
    sql_type_write(&type, reader->relation->columns[column].type);
    /* The message must be valid UTF-8, whatever the record has. */
    size_t len = value.len > 60 ? 60 : value.len;
    while (len && !bytes_utf8(bytes_of(value.data, len)))
        len--;
    (void)misfit(reader, "the column %.*s is no %.*s: %.*s", (int)name.len, (const char *)name.data,
        (int)type.len, (const char *)type.data, (int)len, (const char *)value.data);
    out_done(&type);
    return false;
}

/* Read a column from its text, unless the text is null. */
static bool read_text(
    struct sql_reader *reader, size_t column, struct bytes text, struct sql_scratch *scratch)
{
    struct sql_type type = reader->relation->columns[column].type;
    struct sql_value *value = &reader->values[column];
    bool as_written = reader->members.as_written && sql_is_nested(type);
    if (!text.data ||
        (as_written ? sql_text_read(text, type, value) : sql_text_take(scratch, text, type, value)))
        return true;
    return misfit_column(reader, column, text);
}

/* Read the JSON object of a key or a value. */
static bool read_object(struct sql_reader *reader, struct sql_members *members, struct bytes json,
    struct sql_scratch *scratch)
{
    enum members_outcome outcome = sql_members_read(members, json, scratch, reader->values);
    if (outcome == MEMBERS_READ)
        return true;
    if (outcome == MEMBERS_MISFIT)
        return misfit_column(reader, members->misfit_column, members->misfit_value);
    return misfit(reader, "the %s is %s", members->in_key ? "key" : sql_side_name(reader->relation),
        outcome == MEMBERS_NO_OBJECT ? "no JSON object" : "not valid JSON");
}

/* Read a column from a whole JSON text. A key can also be an object with this member: {"id":1}. */
static bool read_bare_json(struct sql_reader *reader, struct sql_members *members, size_t column,
    struct bytes text, struct sql_scratch *scratch)
{
    struct sql_type type = reader->relation->columns[column].type;
    struct sql_value *value = &reader->values[column];
    struct bytes json = json_value(text);
    bool is_key = members->in_key || reader->relation->is_key;
    if (is_key && json.data && json.data[0] == '{' && !sql_is_nested(type))
        return read_object(reader, members, json, scratch);
    if (reader->members.as_written && json.data && sql_is_nested(type) &&
        sql_nested_as_written(scratch, json, type, value))
        return true;
    return (json.data && sql_json_read(scratch, json, type, value)) ||
           misfit_column(reader, column, text);
}

/* Return a JSON text without a schema id before it. No JSON text begins with 0 or 1. */
static struct bytes without_frame(struct bytes text)
{
    struct bytes tag;
    if (text.len && text.data[0] <= 1)
        (void)registry_split(text, &tag, &text);
    return text;
}

static bool read_json(struct sql_reader *reader, struct bytes json, struct sql_scratch *scratch)
{
    if (!reader->relation->unwrapped)
        return read_object(reader, &reader->members, json, scratch);
    return read_bare_json(
        reader, &reader->members, sql_first_value_column(reader->relation), json, scratch);
}

/* ---- delimited texts ------------------------------------------------------------------------- */

/* Read a cell in quotes, in which a doubled quote stands for one. */
static struct bytes quoted_cell(struct sql_cells *cells, struct sql_scratch *scratch)
{
    struct bytes line = cells->line;
    char *to = sql_scratch_alloc(scratch, line.len);
    size_t len = 0, at = 1;
    for (; at < line.len; at++) {
        if (line.data[at] == '"' && (at + 1 == line.len || line.data[at + 1] != '"'))
            break;
        at += line.data[at] == '"';
        to[len++] = (char)line.data[at];
    }
    cells->failed = at >= line.len;
    at = at < line.len ? at + 1 : at;
    cells->line = bytes_of(line.data + at, line.len - at);
    return bytes_of(to, len);
}

bool sql_next_cell(
    struct sql_cells *cells, struct sql_scratch *scratch, struct bytes *ret, bool *ret_quoted)
{
    if (cells->finished || cells->failed)
        return false;
    *ret_quoted = cells->line.len && cells->line.data[0] == '"';
    *ret = *ret_quoted ? quoted_cell(cells, scratch) : cells->line;
    struct bytes line = cells->line;
    const uint8_t *next = line.len ? memchr(line.data, cells->delimiter, line.len) : NULL;
    size_t len = next ? (size_t)(next - line.data) : line.len;
    if (!*ret_quoted)
        ret->len = len;
    else if (len)
        cells->failed = true; /* something between the quote and the delimiter */
    cells->finished = !next;
    cells->line = next ? bytes_of(next + 1, line.len - len - 1) : bytes_of("", 0);
    return !cells->failed;
}

/* Read a column from a cell, in which BYTES are base64. */
static bool read_cell(
    struct sql_reader *reader, size_t column, struct bytes cell, struct sql_scratch *scratch)
{
    size_t len;
    if (reader->relation->columns[column].type.kind != SQL_BYTES || reader->relation->dialect_7)
        return read_text(reader, column, cell, scratch);
    uint8_t *bytes = sql_scratch_alloc(scratch, cell.len + 3);
    if (base64_read(cell, bytes, &len))
        return misfit_column(reader, column, cell);
    reader->values[column] = value_text(bytes, len);
    return true;
}

static bool read_delimited(
    struct sql_reader *reader, struct bytes value, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    const char *side = sql_side_name(relation);
    if (bytes_begin_with(value, bytes_text("\xef\xbb\xbf"))) /* the first line of a file */
        value = bytes_of(value.data + 3, value.len - 3);
    while (value.len && (value.data[value.len - 1] == '\n' || value.data[value.len - 1] == '\r'))
        value.len--;
    struct sql_cells cells = { .line = value, .delimiter = relation->delimiter };
    struct bytes cell;
    bool quoted;
    size_t i = 0;
    for (; i < relation->column_count; i++) {
        if (!sql_column_in_value(relation, i))
            continue;
        if (!sql_next_cell(&cells, scratch, &cell, &quoted))
            break;
        if (reader->used[i] && (cell.len || quoted) && !read_cell(reader, i, cell, scratch))
            return false;
    }
    /* Spreadsheets write delimiters also after the last column. */
    while (value.len && sql_next_cell(&cells, scratch, &cell, &quoted)) {
        if (cell.len)
            return misfit(reader, "the %s has more cells than the %zu columns", side,
                sql_value_columns(relation));
    }
    if (cells.failed)
        return misfit(reader, "a quote is missing in the %s", side);
    /* The result of a query has shorter records from before it got another column. */
    if (i == relation->column_count || relation->kind == RELATION_FILE || relation->key_in_value ||
        (relation->dialect_7 && value.len))
        return true;
    if (!value.len)
        return misfit(reader, "the %s is a blank line", side);
    return misfit(
        reader, "the %s has fewer cells than the %zu columns", side, sql_value_columns(relation));
}

/* ---- keys, headers and raw values ------------------------------------------------------------ */

/* Return a text with U+FFFD for each byte that is not valid UTF-8. */
static struct sql_value shown_text(struct bytes text, struct sql_scratch *scratch)
{
    if (!text.data)
        return value_null();
    if (bytes_utf8(text))
        return value_text(text.data, text.len);
    char *to = sql_scratch_alloc(scratch, 3 * text.len);
    size_t len = 0;
    for (size_t i = 0, size; i < text.len; i += size) {
        for (size = 4; size && (i + size > text.len || !bytes_utf8(bytes_of(text.data + i, size)));)
            size--;
        memcpy(to + len, size ? (const char *)text.data + i : "\xef\xbf\xbd", size ? size : 3);
        len += size ? size : 3;
        size += !size;
    }
    return value_text(to, len);
}

static bool read_headers(
    struct sql_reader *reader, const struct sql_record *record, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    struct out json = { 0 };
    for (size_t i = 0; i < relation->column_count; i++) {
        struct bytes wanted = relation->definitions[i].header, found = { NULL, 0 };
        for (uint32_t j = 0; wanted.data && j < record->header_count; j++)
            found = bytes_equal(record->headers[j].name, wanted) ? record->headers[j].value : found;
        if (wanted.data && reader->used[i] && !read_text(reader, i, found, scratch))
            return false;
    }
    uint32_t all = sql_pseudo_column(relation, PSEUDO_HEADERS);
    if (!reader->used[all])
        return true;
    out_text(&json, "{");
    for (uint32_t i = 0; i < record->header_count; i++) {
        struct sql_value name = shown_text(record->headers[i].name, scratch);
        out_text(&json, i ? "," : "");
        json_write_string(&json, value_bytes(name));
        out_text(&json, ":");
        sql_json_write(
            &json, shown_text(record->headers[i].value, scratch), sql_type_of(SQL_VARCHAR));
    }
    out_text(&json, "}");
    char *copy = sql_scratch_alloc(scratch, json.len);
    memcpy(copy, json.data, json.len);
    reader->values[all] = value_text(copy, json.len);
    out_done(&json);
    return read_text(reader, all, value_bytes(reader->values[all]), scratch);
}

/* ---- records --------------------------------------------------------------------------------- */

/* Read the only column of FORMAT_KAFKA. */
static bool read_kafka(struct sql_reader *reader, struct bytes value, struct sql_scratch *scratch)
{
    size_t index = sql_first_value_column(reader->relation);
    const struct sql_column_def *column = &reader->relation->definitions[index];
    bool whole = column->type.kind == SQL_BIGINT;
    size_t size = column->four_bytes ? 4 : 8;
    if (!whole && column->type.kind != SQL_DOUBLE)
        return read_text(reader, index, value, scratch);
    if (value.len != size)
        return misfit(reader, "the %s has %zu bytes, but the format kafka has %zu for %s",
            sql_side_name(reader->relation), value.len, size,
            whole ? (size == 4 ? "an INT" : "a BIGINT") : (size == 4 ? "a FLOAT" : "a DOUBLE"));
    struct sql_typing typing = { .scratch = scratch, .json = &reader->converted };
    struct datum number = { .kind = whole ? DATUM_INT : size == 4 ? DATUM_FLOAT : DATUM_DOUBLE };
    uint32_t half = be_get32(value.data);
    float single;
    memcpy(&single, &half, sizeof(single));
    if (size == 8)
        number.u = be_get64(value.data);
    else if (whole)
        number.i = (int32_t)half;
    else
        number.d = (double)single;
    return sql_datum_take(&typing, &number, column->type, &reader->values[index]);
}

/* Read a column from a decoded value. */
static bool read_datum(struct sql_reader *reader, size_t column, const struct datum *datum,
    struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    struct sql_typing typing = { scratch, &reader->converted, relation->dialect_7,
        reader->members.as_written, !relation->dialect_7 && !reader->decoder.resolved };
    if (sql_datum_take(&typing, datum, relation->columns[column].type, &reader->values[column]))
        return true;
    const struct datum *part = typing.misfit;
    struct bytes name = part->name ? part->name->text : relation->columns[column].name;
    reader->converted.len = 0;
    if (part->kind == DATUM_MISSING || part->kind == DATUM_UNDEFINED)
        return misfit(reader, "the field %.*s %s", (int)name.len, (const char *)name.data,
            part->kind == DATUM_MISSING ? "is missing and has no default"
                                        : "has a type of descriptor.proto, which is not supported");
    if (datum_to_json(part, &reader->converted))
        out_text(&reader->converted, "invalid UTF-8, or out of range");
    return misfit_column(reader, column, bytes_of(reader->converted.data, reader->converted.len));
}

/* Check that a record without any of the used columns is not one of another type. */
static bool check_shared(struct sql_reader *reader, const struct datum *record)
{
    const struct sql_relation *relation = reader->relation;
    struct bytes message = reader->decoder.message;
    const struct datum *next = NULL;
    for (size_t i = 0; i < relation->column_count; i++) {
        if (sql_column_in_value(relation, i) &&
            sql_datum_field(record, relation->columns[i].name, &next))
            return true;
    }
    return relation->dialect_7 ||
           misfit(reader, "the %s has none of the columns%s%.*s", sql_side_name(relation),
               message.len ? ": its message is " : "", (int)message.len,
               (const char *)bytes_or_empty(message).data);
}

/* Read the columns from the fields of a decoded record. */
static bool read_fields(
    struct sql_reader *reader, const struct datum *record, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    const struct datum *next = record + 1;
    bool found = false;
    if (!datum_is_record(record) && record->kind != DATUM_MAP)
        return misfit(reader, "the %s is no record", sql_side_name(relation));
    for (size_t i = 0; i < relation->column_count; i++) {
        if (!reader->used[i] || !sql_column_in_value(relation, i))
            continue;
        const struct datum *field = sql_datum_field(record, relation->columns[i].name, &next);
        if (field && !read_datum(reader, i, field, scratch))
            return false;
        found |= field != NULL;
    }
    return found || record->kind == DATUM_MAP || check_shared(reader, record);
}

/* Return the value of the last header that names the schema of the relation's values, or null. */
static struct bytes schema_header(
    const struct sql_relation *relation, const struct sql_record *record)
{
    const char *name = relation->is_key ? "__key_schema_id" : "__value_schema_id";
    for (uint32_t i = relation->schema.registry ? record->header_count : 0; i > 0; i--) {
        if (bytes_equal_text(record->headers[i - 1].name, name))
            return record->headers[i - 1].value;
    }
    return bytes_of(NULL, 0);
}

/* Read a value of FORMAT_AVRO or FORMAT_PROTOBUF. */
static bool read_record(
    struct sql_reader *reader, const struct sql_record *record, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    int status = record_decode(&reader->decoder, record->value, schema_header(relation, record),
        reader->error, sizeof(reader->error));
    if (status == -ENOMEM)
        (void)misfit(reader, "memory has run out");
    if (status && status != -EBADMSG)
        reader->status = status;
    if (status || reader->decoder.json.data)
        return !status && read_json(reader, reader->decoder.json, scratch);
    const struct datum *datum = reader->decoder.datums.values;
    bool bare = relation->unwrapped;
    if (relation->is_key) /* as sql_schema_is_bare */
        bare = relation->column_count == 1 &&
               (!datum_is_record(datum) || (relation->columns[0].type.kind == SQL_STRUCT &&
                                               relation->format == FORMAT_AVRO));
    return bare ? read_datum(reader, sql_first_value_column(relation), datum, scratch)
                : read_fields(reader, datum, scratch);
}

static bool read_value(
    struct sql_reader *reader, const struct sql_record *record, struct sql_scratch *scratch)
{
    struct bytes value = record->value;
    switch (reader->relation->format) {
    case FORMAT_DELIMITED: return read_delimited(reader, value, scratch);
    case FORMAT_RAW:
        return read_text(reader, sql_first_value_column(reader->relation), value, scratch);
    case FORMAT_KAFKA: return read_kafka(reader, value, scratch);
    case FORMAT_AVRO:
    case FORMAT_PROTOBUF: return read_record(reader, record, scratch);
    case FORMAT_JSON:
    default: return read_json(reader, without_frame(value), scratch);
    }
}

/* Read the key columns with the reader of relation->key. */
static bool read_encoded_key(
    struct sql_reader *reader, const struct sql_record *record, struct sql_scratch *scratch)
{
    struct sql_reader *inner = reader->key_reader;
    struct sql_record key = *record;
    key.value = record->key;
    inner->members.as_written = reader->members.as_written;
    if (!sql_reader_read(inner, &key, scratch)) {
        reader->status = inner->status;
        return misfit(reader, "%s", inner->error);
    }
    for (size_t i = 0, at = 0; i < reader->relation->column_count; i++) {
        if (reader->relation->definitions[i].key)
            reader->values[i] = inner->values[at++];
    }
    return true;
}

static bool read_key(
    struct sql_reader *reader, const struct sql_record *record, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    struct bytes key = record->key, rest;
    uint32_t id;
    if (!key.data || !relation->key_count || relation->key_in_value)
        return true;
    if (relation->key && (!relation->key->schema.optional || registry_frame(key, &id, &rest) ||
                             schema_header(relation->key, record).data))
        return read_encoded_key(reader, record, scratch);
    if (relation->key_count > 1)
        return read_object(reader, &reader->key_members, without_frame(key), scratch);
    size_t column = 0;
    while (!relation->definitions[column].key)
        column++;
    if (!reader->used[column])
        return true;
    if (!relation->json_key)
        return read_text(reader, column, key, scratch);
    return read_bare_json(reader, &reader->key_members, column, without_frame(key), scratch);
}

bool sql_reader_read(
    struct sql_reader *reader, const struct sql_record *record, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    struct sql_value *pseudo = reader->values + relation->column_count;
    const bool *used = reader->used + relation->column_count;
    reader->status = 0;
    for (size_t i = 0; i < relation->column_count; i++)
        reader->values[i] = value_null();
    pseudo[PSEUDO_TS] = record->ts < 0 ? value_null() : value_int(record->ts);
    pseudo[PSEUDO_OFFSET] = value_int(record->offset);
    pseudo[PSEUDO_PARTITION] = value_int(record->partition);
    if (used[PSEUDO_KEY])
        pseudo[PSEUDO_KEY] = shown_text(record->key, scratch);
    if (used[PSEUDO_VALUE])
        pseudo[PSEUDO_VALUE] = shown_text(record->value, scratch);
    if (reader->needs_headers && !read_headers(reader, record, scratch))
        return false;
    if (reader->needs_key && !read_key(reader, record, scratch))
        return false;
    return !reader->needs_value || !record->value.data || read_value(reader, record, scratch);
}
