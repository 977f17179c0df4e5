/* cursor.c - opens and closes cursors, and responds with their pages. See cursor.h. */
#include "broker/sql/cursor.h"

#include <errno.h>
#include <inttypes.h>

#include "broker/sql/job.h"
#include "processors/sql/session/page.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

static void free_cursor(struct sql_cursor *cursor)
{
    struct sql_service *service = cursor->service;
    timer_cancel(service->broker->platform->timers, &cursor->timer);
    sql_job_free(cursor->job);
    if (cursor->thread)
        service->workers->stop(service->workers, cursor->thread);
    sql_execution_close(cursor->execution);
    sql_reply_done(&cursor->page);
    sql_follow_close(service, cursor->follow);
    list_remove(&cursor->link);
    service->cursor_count--;
    mem_free(cursor);
}

static void set_timer(struct sql_cursor *cursor, int64_t ms)
{
    const struct platform *platform = cursor->service->broker->platform;
    timer_set(platform->timers, &cursor->timer,
        clock_monotonic_ns(platform->clock) + ms * CLOCK_NS_PER_MS);
}

/* ---- responses ------------------------------------------------------------------------------- */

/* Respond with a page. `id` names the cursor that has more rows. */
static void respond_with_page(
    struct sql_call *call, const struct sql_reply *page, uint64_t id, const struct follow *follow)
{
    struct out body = { 0 };
    out_text(&body, "{\"columns\":");
    if (follow)
        sql_page_columns(
            &body, follow->script.relations[0]->columns, follow->script.relations[0]->column_count);
    else
        out_bytes(&body, page->columns.data, page->columns.len);
    out_text(&body, ",\"rows\":[");
    if (page->row_count)
        out_bytes(&body, page->rows.data, page->rows.len);
    out_printf(
        &body, "],\"records\":%" PRIu64 ",\"skipped\":%" PRIu64, page->records, page->skipped);
    if (page->skipped) {
        out_text(&body, ",\"reason\":");
        json_write_string(&body, bytes_or_empty(bytes_of(page->message.data, page->message.len)));
    }
    if (page->warning.len) {
        out_text(&body, ",\"warning\":");
        json_write_string(&body, bytes_of(page->warning.data, page->warning.len));
    }
    out_printf(&body, page->more ? ",\"next\":\"%" PRIu64 "\"" : ",\"next\":null", id);
    out_printf(&body, ",\"continuous\":%s,\"end\":%zu}", follow ? "true" : "false", call->end);
    sql_call_respond(call, 200, &body);
}

static struct sql_reply *page_of(struct sql_cursor *cursor)
{
    return cursor->job ? &cursor->job->reply : &cursor->page;
}

/* Respond to the call that waits, and let the cursor wait for the next one. */
static void respond(struct sql_cursor *cursor)
{
    struct sql_call *call = cursor->call;
    const struct sql_reply *page = page_of(cursor);
    cursor->call = NULL;
    if (page->kind == REPLY_PAGE)
        respond_with_page(call, page, cursor->id, cursor->follow);
    else
        sql_call_fail_as(call, page, "");
    if (page->more && !cursor->closed)
        set_timer(cursor, SQL_LEASE_MS);
    else
        free_cursor(cursor);
}

/* Empty the page of SELECT ... EMIT CHANGES. */
static void clear_page(struct sql_cursor *cursor, bool more)
{
    sql_reply_clear(&cursor->page);
    cursor->page.kind = REPLY_PAGE;
    cursor->page.more = more;
    cursor->page.records = atomic_load(&cursor->run.records);
}

/* Respond with an empty page. If the temporary query has failed, respond with its error. */
static void respond_without_rows(struct sql_cursor *cursor)
{
    const char *error = sql_follow_error(cursor->service, cursor->follow);
    clear_page(cursor, true);
    if (error)
        sql_reply_fail(&cursor->page, -ENODATA, "%s", error);
    respond(cursor);
}

/* Wait for new rows. sql_cursors_turn resumes the cursor when they arrive. */
static void wait_for_rows(struct sql_cursor *cursor)
{
    if (cursor->service->manual)
        respond_without_rows(cursor);
    else
        set_timer(cursor, SQL_WAIT_MS);
}

/* ---- pages ----------------------------------------------------------------------------------- */

static void job_done(struct sql_job *job)
{
    struct sql_cursor *cursor = job->owner;
    cursor->running = false;
    respond(cursor);
}

static void page_done(struct work_job *work)
{
    struct sql_cursor *cursor = container_of(work, struct sql_cursor, work);
    cursor->running = false;
    if (cursor->page.more && !cursor->page.row_count && !cursor->closed)
        wait_for_rows(cursor);
    else
        respond(cursor);
}

static void start_page(struct sql_cursor *cursor)
{
    timer_cancel(cursor->service->broker->platform->timers, &cursor->timer);
    cursor->running = true;
    if (cursor->job) {
        cursor->job->request.rows_max = cursor->rows_max;
        cursor->job->request.as_text = cursor->as_text;
        sql_job_next(cursor->job);
        return;
    }
    clear_page(cursor, true);
    sql_execution_close(cursor->execution);
    cursor->execution = sql_follow_select(cursor->service, cursor->follow);
    cursor->work = (struct work_job){ .run = cursor_compute_page, .done = page_done };
    work_submit(cursor->thread, &cursor->work);
}

static void take_call(struct sql_cursor *cursor, struct sql_call *call)
{
    cursor->call = call;
    cursor->as_text = call->as_text;
    cursor->rows_max = call->rows_max ? call->rows_max : SQL_PAGE_ROWS;
    if (cursor->follow && cursor->follow->limited && !cursor->follow->left) { /* LIMIT 0 */
        clear_page(cursor, false);
        respond(cursor);
    } else if (!cursor->follow || sql_follow_ready(cursor->service, cursor->follow)) {
        start_page(cursor);
    } else {
        wait_for_rows(cursor);
    }
}

/* Handle the cursor's timer. Send an empty page to a call that waits for rows. Otherwise the lease
 * has expired, so free the cursor. */
static void time_over(struct timer *timer)
{
    struct sql_cursor *cursor = container_of(timer, struct sql_cursor, timer);
    if (cursor->call)
        respond_without_rows(cursor);
    else
        free_cursor(cursor);
}

void sql_cursors_turn(struct sql_service *service)
{
    list_foreach (node, &service->cursors) {
        struct sql_cursor *cursor = list_entry(node, struct sql_cursor, link);
        if (cursor->follow && cursor->call && !cursor->running &&
            sql_follow_ready(service, cursor->follow))
            start_page(cursor);
    }
}

/* ---- open and close -------------------------------------------------------------------------- */

/* Create a cursor. On failure, respond with an error and return NULL. */
static struct sql_cursor *create_cursor(struct sql_service *service, struct sql_call *call)
{
    if (service->stopping) {
        sql_call_fail(call, 503, "the broker is stopping");
        return NULL;
    }
    if (service->cursor_count >= SQL_CURSORS_MAX) {
        sql_call_fail(call, 503, "more than %d queries are open", SQL_CURSORS_MAX);
        return NULL;
    }
    struct sql_cursor *cursor = mem_zalloc(1, sizeof(*cursor));
    cursor->service = service;
    cursor->id = ++service->last_id;
    cursor->timer.fire = time_over;
    list_append(&service->cursors, &cursor->link);
    service->cursor_count++;
    return cursor;
}

static void close_cursor(struct sql_cursor *cursor)
{
    cursor->closed = true;
    atomic_store(&cursor->run.cancelled, true);
    if (cursor->running) {
        if (cursor->job)
            sql_job_cancel(cursor->job);
    } else if (cursor->call) {
        sql_reply_fail(page_of(cursor), -ECANCELED, "cancelled");
        respond(cursor);
    } else {
        free_cursor(cursor);
    }
}

void sql_cursor_open(struct sql_service *service, struct sql_call *call)
{
    if (!call->job->reply.more) {
        respond_with_page(call, &call->job->reply, 0, NULL);
        return;
    }
    struct sql_cursor *cursor = create_cursor(service, call);
    if (!cursor)
        return;
    cursor->call = call;
    cursor->job = call->job;
    call->job = NULL;
    cursor->job->owner = cursor;
    cursor->job->done = job_done;
    sql_job_set_aside(cursor->job);
    respond(cursor);
}

void sql_cursor_follow(struct sql_service *service, struct sql_call *call, struct follow *follow)
{
    struct sql_cursor *cursor = create_cursor(service, call);
    if (!cursor) {
        sql_follow_close(service, follow);
        return;
    }
    cursor->follow = follow;
    cursor->run = (struct sql_run){ .source = &service->source.source,
        .memory_max = SQL_MEMORY_DEFAULT,
        .row = cursor_add_row,
        .context = cursor };
    cursor->call = call;
    int r = service->workers->start(service->workers, "millrace-sql", &cursor->thread);
    if (r) {
        sql_reply_fail(
            &cursor->page, -EIO, "can't start a thread for the query: %s", c_strerror(-r));
        respond(cursor);
    } else if (call->gone) {
        close_cursor(cursor);
    } else {
        take_call(cursor, call);
    }
}

static struct sql_cursor *find_cursor(const struct sql_service *service, uint64_t id)
{
    list_foreach (node, &service->cursors) {
        struct sql_cursor *cursor = list_entry(node, struct sql_cursor, link);
        if (cursor->id == id && !cursor->closed)
            return cursor;
    }
    return NULL;
}

void sql_service_next(struct sql_service *service, uint64_t id, struct sql_call *call)
{
    struct sql_cursor *cursor = find_cursor(service, id);
    if (cursor && !cursor->call)
        take_call(cursor, call);
    else if (cursor)
        sql_call_fail(call, 409, "a page of this query is being computed");
    else
        sql_call_fail(call, 404, "there is no such query; it has ended, or was closed after %d s",
            SQL_LEASE_MS / 1000);
}

bool sql_service_cancel(struct sql_service *service, uint64_t id)
{
    struct sql_cursor *cursor = find_cursor(service, id);
    if (cursor)
        close_cursor(cursor);
    return cursor;
}

void sql_service_gone(struct sql_service *service, struct sql_call *call)
{
    call->gone = true; /* its query may have no cursor yet */
    list_foreach (node, &service->cursors) {
        struct sql_cursor *cursor = list_entry(node, struct sql_cursor, link);
        if (cursor->call == call) {
            close_cursor(cursor);
            return;
        }
    }
    if (call->job)
        sql_job_cancel(call->job);
    else
        sql_renames_stop(service, call);
}

void sql_cursors_stop(struct sql_service *service)
{
    list_foreach_safe (node, next, &service->cursors)
        close_cursor(list_entry(node, struct sql_cursor, link));
}
