/* cursor_page.c - computes a page, on the thread of the cursor. See cursor.h. */
#include <errno.h>

#include "broker/sql/cursor.h"
#include "processors/sql/adhoc/file.h"
#include "processors/sql/adhoc/page.h"
#include "processors/sql/language/parse.h"

bool cursor_add_row(void *context, const struct sql_value *values)
{
    struct sql_cursor *cursor = context;
    struct follow *follow = cursor->follow;
    struct out *rows = &cursor->rows;
    out_text(rows, cursor->row_count++ ? "," : "");
    if (follow)
        sql_follow_row(follow, values, cursor->as_text, rows);
    else
        sql_page_row(
            rows, cursor->query->columns, values, cursor->query->column_count, cursor->as_text);
    if (follow && follow->limited && --follow->left == 0)
        return false;
    return cursor->row_count < cursor->rows_max && rows->len < SQL_PAGE_BYTES;
}

/* Declare a file, whose path is relative to the directory of the client. */
static const struct sql_relation *declare_file(void *context, struct arena *arena,
    struct bytes function, struct bytes path, struct sql_error *error)
{
    struct sql_cursor *cursor = context;
    struct out whole = { 0 };
    if (cursor->files && path.len && *path.data != '/')
        out_printf(&whole, "%s/", cursor->files);
    out_bytes(&whole, path.data, path.len);
    struct bytes copy = bytes_of(arena_copy(arena, whole.data, whole.len), whole.len);
    out_done(&whole);
    return sql_file_declare(&cursor->source, arena, function, copy, error);
}

/* Read the statement, and find out what its names mean. */
static bool begin(struct sql_cursor *cursor, struct bytes select)
{
    struct sql_error *error = &cursor->error;
    cursor->began = true;
    if (sql_script_read(
            &cursor->script, bytes_of(cursor->declarations.data, cursor->declarations.len), error))
        return false;
    struct arena *arena = &cursor->script.arena;
    const struct sql_statement *statement =
        sql_parse(arena, bytes_of(arena_copy(arena, select.data, select.len), select.len), error);
    struct sql_names names = sql_script_names(&cursor->script);
    names.file = declare_file;
    names.file_context = cursor;
    if (!statement || sql_bind(arena, statement->query, &names, &cursor->prepared, error))
        return false;
    cursor->query = cursor->run.query = statement->query;
    cursor->run.arena = arena;
    if (!cursor->columns.len)
        sql_page_columns(&cursor->columns, cursor->query->columns, cursor->query->column_count);
    return true;
}

static void end_query(struct sql_cursor *cursor)
{
    sql_run_done(&cursor->run);
    sql_release(&cursor->prepared);
    if (cursor->began)
        sql_script_done(&cursor->script);
    cursor->prepared = (struct sql_prepared){ 0 };
    cursor->began = false;
}

/* Read the new rows of a continuous query. Each page is a query of its own. */
static int read_changes(struct sql_cursor *cursor)
{
    struct follow *follow = cursor->follow;
    struct out select = { 0 };
    sql_follow_select(follow, &select);
    int status =
        begin(cursor, bytes_of(select.data, select.len)) ? sql_run_next(&cursor->run) : -EINVAL;
    out_done(&select);
    end_query(cursor);
    if (status == 0) /* also after records without a row */
        follow->position = follow->page_end;
    if (status < 0)
        return status;
    return !follow->limited || follow->left > 0;
}

void cursor_compute_page(struct work_job *job)
{
    struct sql_cursor *cursor = container_of(job, struct sql_cursor, job);
    cursor->row_count = cursor->rows.len = 0;
    if (cursor->follow)
        cursor->status = read_changes(cursor);
    else if (cursor->began || begin(cursor, bytes_of(cursor->select, cursor->select_len)))
        cursor->status = sql_run_next(&cursor->run);
    else
        cursor->status = -EINVAL;
}

void cursor_page_done(struct sql_cursor *cursor)
{
    end_query(cursor);
    out_done(&cursor->declarations);
    out_done(&cursor->columns);
    out_done(&cursor->rows);
}
