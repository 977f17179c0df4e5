/* reader.c - see reader.h. */
#include "processors/sql/rows/reader.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/remote/registry.h"
#include "processors/sql/language/nested.h"
#include "processors/sql/rows/decode.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"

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
    reader->fields = sql_decoded_fields(relation, used);
}

void sql_reader_done(struct sql_reader *reader)
{
    sql_members_done(&reader->members);
    sql_members_done(&reader->key_members);
    mem_free(reader->fields);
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
    (void)misfit(reader, "the column %.*s is no %.*s: %.*s", (int)name.len, (const char *)name.data,
        (int)type.len, (const char *)type.data, value.len > 60 ? 60 : (int)value.len,
        (const char *)value.data);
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
    return misfit(reader, "the %s is %s", members->in_key ? "key" : "value",
        outcome == MEMBERS_NO_OBJECT ? "no JSON object" : "not valid JSON");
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

static bool read_delimited(
    struct sql_reader *reader, struct bytes value, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    while (value.len && (value.data[value.len - 1] == '\n' || value.data[value.len - 1] == '\r'))
        value.len--;
    struct sql_cells cells = { .line = value, .delimiter = relation->delimiter };
    struct bytes cell;
    bool quoted;
    for (size_t i = 0; i < relation->column_count; i++) {
        if (!sql_column_in_value(relation, i))
            continue;
        if (!sql_next_cell(&cells, scratch, &cell, &quoted))
            break;
        if (reader->used[i] && (cell.len || quoted) && !read_text(reader, i, cell, scratch))
            return false;
    }
    /* Spreadsheets write delimiters also after the last column. */
    while (value.len && sql_next_cell(&cells, scratch, &cell, &quoted)) {
        if (cell.len)
            return misfit(
                reader, "the value has more cells than the %zu columns", relation->column_count);
    }
    if (cells.failed)
        return misfit(reader, "a quote is missing in the value");
    return true;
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

static bool read_key(struct sql_reader *reader, struct bytes key, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    if (!key.data || !relation->key_count || relation->key_in_value)
        return true;
    if (relation->key_count > 1)
        return read_object(reader, &reader->key_members, key, scratch);
    size_t column = 0;
    while (!relation->definitions[column].key)
        column++;
    if (!reader->used[column])
        return true;
    if (!relation->json_key)
        return read_text(reader, column, key, scratch);
    struct bytes json = json_value(key);
    if (json.data && json.data[0] == '{' && !sql_is_nested(relation->columns[column].type))
        return read_object(reader, &reader->key_members, json, scratch); /* {"id":1} */
    struct sql_type type = relation->columns[column].type;
    struct sql_value *value = &reader->values[column];
    if (reader->members.as_written && json.data && sql_is_nested(type) &&
        sql_nested_as_written(scratch, json, type, value))
        return true;
    return (json.data && sql_json_read(scratch, json, type, value)) ||
           misfit_column(reader, column, key);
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

/* Read a value of FORMAT_AVRO or FORMAT_PROTOBUF. */
static bool read_record(struct sql_reader *reader, struct bytes value, struct sql_scratch *scratch)
{
    struct out *json = &reader->converted;
    json->len = 0;
    int status = sql_decode(
        reader->relation, value, reader->fields, json, reader->error, sizeof(reader->error));
    if (status == -ENOMEM)
        (void)misfit(reader, "memory has run out");
    if (status && status != -EBADMSG)
        reader->status = status;
    return !status &&
           read_object(reader, &reader->members, bytes_of(json->data, json->len), scratch);
}

static bool read_value(struct sql_reader *reader, struct bytes value, struct sql_scratch *scratch)
{
    const struct sql_relation *relation = reader->relation;
    size_t column = 0;
    uint32_t ignored;
    switch (relation->format) {
    case FORMAT_DELIMITED: return read_delimited(reader, value, scratch);
    case FORMAT_RAW:
        while (sql_column_in_key(relation, column) || relation->definitions[column].header.data ||
               relation->definitions[column].expr)
            column++;
        return read_text(reader, column, value, scratch);
    case FORMAT_AVRO:
    case FORMAT_PROTOBUF: return read_record(reader, value, scratch);
    case FORMAT_JSON:
    default:
        (void)registry_frame(value, &ignored, &value); /* no JSON text begins with a zero */
        return read_object(reader, &reader->members, value, scratch);
    }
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
    if (reader->needs_key && !read_key(reader, record->key, scratch))
        return false;
    return !reader->needs_value || !record->value.data ||
           read_value(reader, record->value, scratch);
}
