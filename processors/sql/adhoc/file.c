/* file.c - see file.h. */
#include "processors/sql/adhoc/file.h"

#include <errno.h>
#include <stdio.h>

#include "processors/sql/adhoc/csv.h"
#include "processors/sql/adhoc/shape.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

struct file {
    struct sql_relation relation;
    const struct sql_csv *csv; /* NULL: it has JSON lines */
};

static const struct sql_csv *csv_of(const struct sql_relation *relation)
{
    return ((const struct file *)relation)->csv;
}

/* Read a file of JSON lines, and append its columns. */
static void survey_json(struct arena *arena, struct text_rows *rows, struct out *columns)
{
    struct sql_shape shape = { 0 };
    struct bytes row;
    while (text_rows_next(rows, &row) && text_rows_check(rows, row)) {
        struct bytes json = json_value(row);
        if (!json.data || json.data[0] != '{')
            text_rows_fail(rows, "this is no JSON object; each line must have a whole one");
        else if (!sql_shape_add(arena, &shape, json))
            text_rows_fail(
                rows, "the objects have more than %d different members", SQL_SHAPE_FIELDS_MAX);
    }
    (void)sql_shape_write_columns(columns, &shape);
}

/* Read the file, and make a relation with the columns that it has. */
static struct file *declare(struct arena *arena, const struct sql_from *from, const char *path,
    struct text_rows *rows, struct sql_error *error)
{
    struct file *file = sql_new(arena, sizeof(*file));
    struct out text = { 0 };
    bool csv = word_equal(from->name, "csv");
    out_printf(&text, "CREATE STREAM \"%s\" (", csv ? "csv" : "json_lines");
    size_t without_columns = text.len;
    if (csv)
        file->csv = sql_csv_survey(arena, from, rows, &text, error);
    else if (from->option_count)
        sql_fail(error, 0, 0, "json_lines has no options");
    else
        survey_json(arena, rows, &text);
    if (*rows->error)
        sql_fail(error, 0, 0, "%s, line %llu: %s", path, (unsigned long long)rows->row_line,
            rows->error);
    if (text.len == without_columns)
        sql_fail(error, 0, 0, "%s has no rows", path);
    out_text(&text, ")");
    const char *copy = arena_copy(arena, text.data, text.len);
    struct bytes declaration = bytes_of(copy, copy ? text.len : 0);
    out_done(&text);
    const struct sql_statement *statement =
        *error->text ? NULL : sql_parse(arena, declaration, error);
    const struct sql_relation *declared = statement ? sql_declare(arena, statement, error) : NULL;
    if (!declared)
        return NULL;
    file->relation = *declared;
    file->relation.kind = RELATION_FILE;
    file->relation.topic = bytes_text(path);
    return file;
}

const struct sql_relation *sql_file_declare(
    const void *context, struct arena *arena, const struct sql_from *from, struct sql_error *error)
{
    const struct sql_source *source = context;
    struct bytes path = value_bytes(from->expr->constant);
    struct text_rows rows;
    bool relative = source->directory && path.len && *path.data != '/';
    size_t before = relative ? strlen(source->directory) + 1 : 0, len = before + path.len;
    char *name = sql_new(arena, len + 1);
    if (relative)
        (void)snprintf(name, before + 1, "%s/", source->directory);
    memcpy(name + before, path.data, path.len);
    if (!source->reads_files) {
        sql_fail(error, 0, 0, "this query may not read files");
        return NULL;
    }
    int r = strlen(name) == len ? text_rows_open(&rows, name) : -ENOENT;
    if (r) {
        sql_fail(error, 0, 0, "can't read %s: %s", name,
            r == -EINVAL ? "it is no regular file" : c_strerror(-r));
        return NULL;
    }
    const struct file *file = declare(arena, from, name, &rows, error);
    text_rows_done(&rows);
    return file ? &file->relation : NULL;
}

void sql_file_warn(const struct sql_from *from, struct out *out)
{
    if (csv_of(from->relation))
        sql_csv_warn(csv_of(from->relation), from->used, from->relation->topic, out);
}

int sql_file_open(const struct sql_from *from, struct text_rows *rows)
{
    int r = text_rows_open(rows, (const char *)from->relation->topic.data);
    if (r == 0 && csv_of(from->relation))
        sql_csv_begin(csv_of(from->relation), from->used, rows);
    return r;
}

int sql_file_next(struct text_rows *rows, struct sql_reader *reader, struct sql_scratch *scratch)
{
    const struct sql_csv *csv = csv_of(reader->relation);
    struct sql_record record = { .ts = -1 };
    if (!(csv ? sql_csv_next(csv, rows, &record.value) : text_rows_next(rows, &record.value)))
        return 0;
    record.offset = (int64_t)rows->row_line;
    reader->needs_value &= !csv; /* then the reader sets only the pseudo columns */
    if (!sql_reader_read(reader, &record, scratch))
        return -EBADMSG;
    if (!csv || sql_csv_read(csv, record.value, reader, scratch))
        return 1;
    text_rows_fail(rows, "the file has changed while it was read");
    return 0;
}
