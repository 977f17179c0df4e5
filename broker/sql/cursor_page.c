/* cursor_page.c - reads a page of SELECT ... EMIT CHANGES, on the thread of the cursor. The broker
 * has written this SELECT itself, so it needs no worker. See cursor.h. */
#include <errno.h>

#include "broker/sql/cursor.h"

bool cursor_add_row(void *context, const struct sql_value *values)
{
    struct sql_cursor *cursor = context;
    struct follow *follow = cursor->follow;
    struct sql_reply *page = &cursor->page;
    out_text(&page->rows, page->row_count++ ? "," : "");
    sql_follow_row(follow, values, cursor->as_text, &page->rows);
    if (follow->limited && --follow->left == 0)
        return false;
    return page->row_count < cursor->rows_max && page->rows.len < SQL_PAGE_BYTES;
}

void cursor_compute_page(struct work_job *work)
{
    struct sql_cursor *cursor = container_of(work, struct sql_cursor, work);
    struct follow *follow = cursor->follow;
    struct sql_reply *page = &cursor->page;
    struct sql_run *run = &cursor->run;
    bool bound = sql_execution_bind(cursor->execution, run);
    int r = bound ? sql_run_next(run) : -ENOENT;
    sql_run_done(run);
    if (r == 0) /* advance even if the records gave no row */
        follow->position = follow->page_end;
    page->records = atomic_load(&run->records);
    page->more = !follow->limited || follow->left > 0;
    if (r < 0)
        sql_reply_fail(page, r == -ECANCELED || r == -ESHUTDOWN ? -ECANCELED : -ENODATA, "%s",
            bound ? run->error : cursor->execution->error.text);
}
