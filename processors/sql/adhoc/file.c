/* file.c - see file.h. */
#include "processors/sql/adhoc/file.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/adhoc/shape.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/rows/reader.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

/* State of the first pass over a file, which finds its columns and types. */
struct survey {
    struct arena *arena;
    const char *path;
    struct text_rows rows;
    struct sql_scratch scratch;
    struct sql_shape shape; /* of a CSV file: a STRUCT of its columns */
    struct sql_error *error;
};

PRINTF_LIKE(2, 3)
static void refuse(struct survey *survey, const char *format, ...)
{
    char text[SQL_ERROR_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    sql_fail(survey->error, 0, 0, "%s, line %llu: %s", survey->path,
        (unsigned long long)survey->rows.row_line, text);
}

/* Take the next row, and check its text. */
static bool next_row(struct survey *survey, struct bytes *ret)
{
    if (*survey->error->text || !text_rows_next(&survey->rows, ret)) {
        if (*survey->rows.error)
            refuse(survey, "%s", survey->rows.error);
        return false;
    }
    if (!bytes_utf8(*ret))
        refuse(survey, "the text is not valid UTF-8: save the file as UTF-8");
    else if (memchr(ret->data, 0, ret->len))
        refuse(survey, "the text has a zero byte: save the file as UTF-8");
    return !*survey->error->text;
}

/* ---- CSV ------------------------------------------------------------------------------------- */

static struct bytes trimmed(struct bytes text)
{
    while (text.len && (text.data[0] == ' ' || text.data[0] == '\t'))
        text = bytes_of(text.data + 1, text.len - 1);
    while (text.len && (text.data[text.len - 1] == ' ' || text.data[text.len - 1] == '\t'))
        text.len--;
    return text;
}

static enum sql_kind kind_of_cell(struct bytes cell, bool quoted)
{
    struct sql_value value;
    struct bytes text = trimmed(cell), json = json_value(text);
    if (!cell.len)
        return quoted ? SQL_VARCHAR : SQL_NULL;
    if (word_equal(text, "true") || word_equal(text, "false"))
        return SQL_BOOLEAN;
    if (text.len >= SQL_SHAPE_TIME_MIN && sql_time_read(text, &value.i))
        return SQL_TIMESTAMP;
    if (!json.data || (json.data[0] != '-' && (json.data[0] < '0' || json.data[0] > '9')))
        return SQL_VARCHAR;
    bool whole = true;
    for (size_t i = 0; i < json.len; i++)
        whole &= json.data[i] == '-' || (json.data[i] >= '0' && json.data[i] <= '9');
    if (!whole)
        return SQL_DOUBLE;
    /* A number too long for BIGINT stays text, because a DOUBLE would change its last digits. */
    return sql_text_read(json, sql_type_of(SQL_BIGINT), &value) ? SQL_BIGINT : SQL_VARCHAR;
}

/* Find the delimiter in the first row. Spreadsheets can name it in a line `sep=;` before that
 * row. */
static uint8_t find_delimiter(struct bytes row, bool *ret_named)
{
    static const char delimiters[] = ",;\t|";
    size_t counts[sizeof(delimiters) - 1] = { 0 }, best = 0;
    bool in_quotes = false;
    *ret_named = row.len == 5 && memcmp(row.data, "sep=", 4) == 0;
    if (*ret_named)
        return row.data[4];
    for (size_t i = 0; i < row.len; i++) {
        const char *found = row.data[i] ? strchr(delimiters, row.data[i]) : NULL;
        in_quotes ^= row.data[i] == '"';
        if (found && !in_quotes)
            counts[found - delimiters]++;
    }
    for (size_t i = 1; i < ARRAY_COUNT(counts); i++)
        best = counts[i] > counts[best] ? i : best;
    return (uint8_t)delimiters[best];
}

enum first_row { ROW_TITLE, ROW_NAMES, ROW_VALUES };

/* Classify the first row. A title row has several cells, but only one is filled. A header has at
 * least one cell that is neither a number nor a time. */
static enum first_row kind_of_row(struct bytes row, uint8_t delimiter, struct sql_scratch *scratch)
{
    struct sql_cells cells = { .line = row, .delimiter = delimiter };
    struct bytes cell;
    bool quoted;
    size_t count = 0, filled = 0, names = 0;
    for (; sql_next_cell(&cells, scratch, &cell, &quoted); count++) {
        filled += cell.len > 0;
        names += kind_of_cell(cell, quoted) == SQL_VARCHAR;
    }
    if (count > 2 && filled == 1 && names == 1)
        return ROW_TITLE;
    return names || cells.failed ? ROW_NAMES : ROW_VALUES;
}

/* Find the delimiter, and move to the first data row. Sets *ret_head to the header row, or to null
 * if there is none. The header is valid until the next row is read. */
static void begin_csv(struct text_rows *rows, struct sql_scratch *scratch, struct bytes *ret_head)
{
    bool named = false;
    struct bytes row = { NULL, 0 };
    enum first_row kind = ROW_TITLE;
    rows->delimiter = 0;
    *ret_head = row;
    if (!text_rows_next(rows, &row))
        return;
    uint8_t delimiter = find_delimiter(row, &named);
    text_rows_rewind(rows);
    rows->delimiter = delimiter;
    if (named)
        (void)text_rows_next(rows, &row);
    while (kind == ROW_TITLE && text_rows_next(rows, &row))
        kind = kind_of_row(row, delimiter, scratch);
    if (kind == ROW_NAMES)
        *ret_head = row;
    else if (kind == ROW_VALUES)
        text_rows_back(rows);
}

/* Return the column's name, made unique among the earlier columns. */
static struct bytes column_name(struct survey *survey, struct bytes cell, size_t index)
{
    const struct sql_shape *shape = &survey->shape;
    struct out name = { 0 };
    cell = trimmed(cell);
    if (cell.len)
        out_bytes(&name, cell.data, cell.len);
    else
        out_printf(&name, "column%zu", index + 1);
    size_t len = name.len;
    for (size_t i = 0, next = 2; i < shape->field_count; i++) {
        if (!bytes_equal(shape->fields[i].name, bytes_of(name.data, name.len)))
            continue;
        name.len = len;
        out_printf(&name, "_%zu", next++);
        i = SIZE_MAX; /* compare the new name with all columns again */
    }
    char *copy = sql_new(survey->arena, name.len);
    memcpy(copy, name.data, name.len);
    struct bytes result = bytes_of(copy, name.len);
    out_done(&name);
    return result;
}

static void add_column(struct survey *survey, struct bytes name)
{
    struct sql_shape *shape = &survey->shape;
    struct sql_shape column = { .name = column_name(survey, name, shape->field_count) };
    *SQL_APPEND(survey->arena, shape->fields, shape->field_count) = column;
}

/* Merge the cells of a row into the types of the columns. */
static void add_cells(struct survey *survey, struct bytes row, bool adds_columns)
{
    struct sql_shape *shape = &survey->shape;
    struct sql_cells cells = { .line = row, .delimiter = survey->rows.delimiter };
    struct bytes cell;
    bool quoted;
    size_t count = 0;
    sql_scratch_reset(&survey->scratch);
    for (; sql_next_cell(&cells, &survey->scratch, &cell, &quoted); count++) {
        if (adds_columns && count == shape->field_count)
            add_column(survey, bytes_of("", 0));
        if (count < shape->field_count)
            shape->fields[count].kind =
                sql_common_kind(shape->fields[count].kind, kind_of_cell(cell, quoted));
        else if (cell.len)
            refuse(survey, "the row has more cells than the %zu of the first row: '%.*s'",
                shape->field_count, cell.len > 40 ? 40 : (int)cell.len, (const char *)cell.data);
    }
    if (cells.failed)
        refuse(survey, "a cell has text after its closing quote");
}

/* Drop the columns at the end that have neither a name nor a value. */
static void drop_empty_columns(struct sql_shape *shape, size_t named)
{
    while (shape->field_count > named && shape->fields[shape->field_count - 1].kind == SQL_NULL)
        shape->field_count--;
}

static void survey_csv(struct survey *survey)
{
    struct bytes row;
    size_t named = 1;
    begin_csv(&survey->rows, &survey->scratch, &row);
    bool has_head = row.data;
    survey->shape.kind = SQL_STRUCT;
    if (has_head && !bytes_utf8(row))
        refuse(survey, "the text is not valid UTF-8: save the file as UTF-8");
    struct sql_cells names = { .line = row, .delimiter = survey->rows.delimiter };
    struct bytes cell;
    bool quoted;
    while (has_head && sql_next_cell(&names, &survey->scratch, &cell, &quoted)) {
        add_column(survey, cell);
        named = trimmed(cell).len ? survey->shape.field_count : named;
    }
    if (names.failed)
        refuse(survey, "a cell has text after its closing quote");
    for (bool first = !has_head; next_row(survey, &row); first = false)
        add_cells(survey, row, first);
    drop_empty_columns(&survey->shape, named);
}

/* ---- JSON lines ------------------------------------------------------------------------------ */

static void survey_json(struct survey *survey)
{
    struct bytes row;
    while (next_row(survey, &row)) {
        struct bytes json = json_value(row);
        if (!json.data || json.data[0] != '{')
            refuse(survey, "this is no JSON object; each line must have a whole one");
        else
            sql_shape_add(survey->arena, &survey->shape, json);
    }
}

/* ---- relations ------------------------------------------------------------------------------- */

/* Make a relation with the columns that were found. */
static const struct sql_relation *declare(
    struct survey *survey, struct bytes function, struct bytes path)
{
    struct out text = { 0 };
    bool csv = word_equal(function, "csv");
    out_printf(&text, "CREATE STREAM \"%s\" (", csv ? "csv" : "json_lines");
    if (!sql_shape_write_columns(&text, &survey->shape))
        sql_fail(survey->error, 0, 0, "%s has no rows", survey->path);
    out_printf(&text, ") WITH (format = '%s')", csv ? "delimited" : "json");
    const char *copy = arena_copy(survey->arena, text.data, text.len);
    struct bytes declaration = bytes_of(copy, copy ? text.len : 0);
    out_done(&text);
    const struct sql_statement *statement =
        *survey->error->text ? NULL : sql_parse(survey->arena, declaration, survey->error);
    const struct sql_relation *declared =
        statement ? sql_declare(survey->arena, statement, survey->error) : NULL;
    if (!declared)
        return NULL;
    struct sql_relation *relation = sql_new(survey->arena, sizeof(*relation));
    *relation = *declared;
    relation->kind = RELATION_FILE;
    relation->delimiter = survey->rows.delimiter;
    relation->topic = path;
    return relation;
}

const struct sql_relation *sql_file_declare(const void *context, struct arena *arena,
    struct bytes function, struct bytes path, struct sql_error *error)
{
    struct survey survey = { .arena = arena, .error = error };
    const struct sql_source *source = context;
    bool relative = source->directory && path.len && *path.data != '/';
    size_t before = relative ? strlen(source->directory) + 1 : 0, len = before + path.len;
    char *name = sql_new(arena, len + 1);
    if (relative)
        (void)snprintf(name, before + 1, "%s/", source->directory);
    memcpy(name + before, path.data, path.len);
    survey.path = name;
    if (!source->reads_files) {
        sql_fail(error, 0, 0, "this query may not read files");
        return NULL;
    }
    int r = strlen(name) == len ? text_rows_open(&survey.rows, name) : -ENOENT;
    if (r) {
        sql_fail(error, 0, 0, "can't read %s: %s", name,
            r == -EINVAL ? "it is no regular file" : c_strerror(-r));
        return NULL;
    }
    if (word_equal(function, "csv"))
        survey_csv(&survey);
    else
        survey_json(&survey);
    const struct sql_relation *relation =
        *error->text ? NULL : declare(&survey, function, bytes_of(name, len));
    text_rows_done(&survey.rows);
    sql_scratch_done(&survey.scratch);
    return relation;
}

int sql_file_open(const struct sql_relation *relation, struct text_rows *rows)
{
    struct sql_scratch scratch = { 0 };
    struct bytes head;
    int r = text_rows_open(rows, (const char *)relation->topic.data);
    if (r == 0 && relation->format == FORMAT_DELIMITED)
        begin_csv(rows, &scratch, &head);
    sql_scratch_done(&scratch);
    return r;
}
