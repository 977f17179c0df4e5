/* cursor_page.c - computes a page, on the thread of the cursor. See cursor.h. */
#include <errno.h>

#include "broker/sql/cursor.h"
#include "processors/sql/session/page.h"

bool cursor_add_row(void *context, const struct sql_value *values)
{
    struct sql_cursor *cursor = context;
    struct follow *follow = cursor->follow;
    const struct sql_query *query = cursor->run.query;
    struct out *rows = &cursor->rows;
    out_text(rows, cursor->row_count++ ? "," : "");
    if (follow)
        sql_follow_row(follow, values, cursor->as_text, rows);
    else
        sql_page_row(rows, query->columns, values, query->column_count, cursor->as_text);
    if (follow && follow->limited && --follow->left == 0)
        return false;
    return cursor->row_count < cursor->rows_max && rows->len < SQL_PAGE_BYTES;
}

static int next_rows(struct sql_cursor *cursor)
{
    struct sql_run *run = &cursor->run;
    if (!run->query && !sql_execution_bind(cursor->execution, run))
        return -EINVAL;
    if (!cursor->columns.len)
        sql_page_columns(&cursor->columns, run->query->columns, run->query->column_count);
    return sql_run_next(run);
}

void cursor_compute_page(struct work_job *job)
{
    struct sql_cursor *cursor = container_of(job, struct sql_cursor, job);
    struct follow *follow = cursor->follow;
    cursor->row_count = cursor->rows.len = 0;
    cursor->status = next_rows(cursor);
    if (!follow)
        return;
    sql_run_done(&cursor->run); /* a continuous query runs a new SELECT for each page */
    cursor->run.query = NULL;
    if (cursor->status == 0) /* advance even if the records gave no row */
        follow->position = follow->page_end;
    if (cursor->status >= 0)
        cursor->status = !follow->limited || follow->left > 0;
}
