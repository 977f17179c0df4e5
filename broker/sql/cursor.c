/* cursor.c - opens and closes cursors, and responds with their pages. See cursor.h. */
#include "broker/sql/cursor.h"

#include <errno.h>
#include <inttypes.h>

#include "broker/sql/lists.h"
#include "processors/sql/session/page.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

static void free_cursor(struct sql_cursor *cursor)
{
    struct sql_service *service = cursor->service;
    timer_cancel(service->broker->platform->timers, &cursor->timer);
    if (cursor->worker)
        service->workers->stop(service->workers, cursor->worker);
    sql_run_done(&cursor->run);
    sql_execution_close(cursor->execution);
    out_done(&cursor->columns);
    out_done(&cursor->rows);
    sql_follow_close(service, cursor->follow);
    mem_free(cursor->files);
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

static void respond_with_page(struct sql_cursor *cursor, struct sql_call *call)
{
    struct out body = { 0 };
    uint64_t skipped = atomic_load(&cursor->run.misfits);
    out_text(&body, "{\"columns\":");
    out_bytes(&body, cursor->columns.data, cursor->columns.len);
    out_text(&body, ",\"rows\":[");
    if (cursor->row_count)
        out_bytes(&body, cursor->rows.data, cursor->rows.len);
    out_printf(&body, "],\"records\":%" PRIu64 ",\"skipped\":%" PRIu64,
        (uint64_t)atomic_load(&cursor->run.records), skipped);
    if (skipped) {
        out_text(&body, ",\"reason\":");
        json_write_string(&body, bytes_text(cursor->run.misfit));
    }
    out_printf(
        &body, cursor->status > 0 ? ",\"next\":\"%" PRIu64 "\"" : ",\"next\":null", cursor->id);
    out_printf(
        &body, ",\"continuous\":%s,\"end\":%zu}", cursor->follow ? "true" : "false", call->end);
    sql_call_respond(call, 200, &body);
}

static void respond_with_error(const struct sql_cursor *cursor, struct sql_call *call)
{
    if (cursor->execution && cursor->execution->state == EXECUTION_FAILED)
        sql_call_refuse(call, 400, &cursor->execution->error);
    else if (cursor->timed_out)
        sql_call_fail(call, 503, "the query has taken too long");
    else if (cursor->status == -ECANCELED || cursor->status == -ESHUTDOWN)
        sql_call_fail(call, 503, "the query was cancelled");
    else if (cursor->status == -EOVERFLOW)
        sql_call_fail(call, 400, "the groups have committed more than %d offsets", SQL_OFFSETS_MAX);
    else
        sql_call_fail(call, 400, "%s", cursor->run.error);
}

/* Respond to the call that waits, and let the cursor wait for the next one. */
static void respond(struct sql_cursor *cursor)
{
    struct sql_call *call = cursor->call;
    cursor->call = NULL;
    if (cursor->status < 0)
        respond_with_error(cursor, call);
    else
        respond_with_page(cursor, call);
    if (cursor->status > 0 && !cursor->closed)
        set_timer(cursor, SQL_LEASE_MS);
    else
        free_cursor(cursor);
}

/* Respond with an empty page. If the temporary query has failed, respond with its error. */
static void respond_without_rows(struct sql_cursor *cursor)
{
    const char *error = sql_follow_error(cursor->service, cursor->follow);
    cursor->row_count = 0;
    cursor->status = error ? -EIO : 1;
    if (error)
        (void)sql_run_fails(&cursor->run, -EIO, "%s", error);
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

static void page_done(struct work_job *job)
{
    struct sql_cursor *cursor = container_of(job, struct sql_cursor, job);
    const struct platform *platform = cursor->service->broker->platform;
    cursor->running = false;
    if (cursor->follow && cursor->status > 0 && !cursor->row_count && !cursor->closed) {
        wait_for_rows(cursor);
        return;
    }
    if (!cursor->follow)
        cursor->left_ms -=
            (clock_monotonic_ns(platform->clock) - cursor->started_ns) / CLOCK_NS_PER_MS;
    respond(cursor);
}

static void start_page(struct sql_cursor *cursor)
{
    if (cursor->follow) {
        sql_execution_close(cursor->execution);
        cursor->execution = sql_follow_select(cursor->service, cursor->follow);
    }
    cursor->running = true;
    cursor->started_ns = clock_monotonic_ns(cursor->service->broker->platform->clock);
    cursor->job = (struct work_job){ .run = cursor_compute_page, .done = page_done };
    set_timer(cursor, cursor->left_ms > 0 ? cursor->left_ms : 0);
    work_submit(cursor->worker, &cursor->job);
}

static void take_call(struct sql_cursor *cursor, struct sql_call *call)
{
    cursor->call = call;
    cursor->as_text = call->as_text;
    cursor->rows_max = call->rows_max ? call->rows_max : SQL_PAGE_ROWS;
    if (cursor->follow && cursor->follow->limited && !cursor->follow->left)
        respond(cursor); /* LIMIT 0 */
    else if (!cursor->follow || sql_follow_ready(cursor->service, cursor->follow))
        start_page(cursor);
    else
        wait_for_rows(cursor);
}

/* Handle the cursor's timer. Cancel a page that is being computed, or send an empty page to a call
 * that waits for rows. Otherwise the lease has expired, so free the cursor. */
static void time_over(struct timer *timer)
{
    struct sql_cursor *cursor = container_of(timer, struct sql_cursor, timer);
    if (cursor->running) {
        cursor->timed_out = true;
        atomic_store(&cursor->run.cancelled, true);
    } else if (cursor->call) {
        respond_without_rows(cursor);
    } else {
        free_cursor(cursor);
    }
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

/* Create a cursor and its thread. On failure, respond with an error and return NULL. */
static struct sql_cursor *create_cursor(struct sql_service *service, struct sql_call *call)
{
    struct work *worker = NULL;
    int r = 0;
    if (service->stopping)
        sql_call_fail(call, 503, "the broker is stopping");
    else if (service->cursor_count >= SQL_CURSORS_MAX)
        sql_call_fail(call, 503, "more than %d queries are open", SQL_CURSORS_MAX);
    else if ((r = service->workers->start(service->workers, "millrace-sql", &worker)) != 0)
        sql_call_fail(call, 503, "can't start a thread for the query: %s", c_strerror(-r));
    if (!worker)
        return NULL;
    struct sql_cursor *cursor = mem_zalloc(1, sizeof(*cursor));
    cursor->service = service;
    cursor->worker = worker;
    cursor->id = ++service->last_id;
    cursor->timer.fire = time_over;
    cursor->left_ms = call->timeout_ms ? call->timeout_ms : SQL_TIMEOUT_MS;
    cursor->source = service->source.source;
    cursor->source.reads_files = call->files;
    cursor->files = call->files ? mem_strdup(call->files) : NULL;
    cursor->source.directory = cursor->files;
    cursor->run = (struct sql_run){ .source = &cursor->source,
        .memory_option = "--memory",
        .memory_max = call->memory_max ? call->memory_max : SQL_MEMORY_DEFAULT,
        .now_ms = clock_wall_ms(service->broker->platform->clock),
        .row = cursor_add_row,
        .context = cursor };
    list_append(&service->cursors, &cursor->link);
    service->cursor_count++;
    return cursor;
}

static void close_cursor(struct sql_cursor *cursor)
{
    cursor->closed = true;
    atomic_store(&cursor->run.cancelled, true);
    if (cursor->running)
        return;
    cursor->status = -ECANCELED;
    if (cursor->call)
        respond(cursor);
    else
        free_cursor(cursor);
}

void sql_cursor_open(struct sql_service *service, struct sql_call *call, struct follow *follow)
{
    struct sql_cursor *cursor = create_cursor(service, call);
    if (!cursor) {
        sql_follow_close(service, follow);
        return;
    }
    cursor->follow = follow;
    if (follow) {
        const struct sql_relation *relation = follow->script.relations[0];
        sql_page_columns(&cursor->columns, relation->columns, relation->column_count);
    } else {
        cursor->execution = call->execution;
        call->execution = NULL;
    }
    if (!call->gone) {
        take_call(cursor, call);
        return;
    }
    cursor->call = call;
    close_cursor(cursor);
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
    list_foreach_safe (node, next, &service->cursors) {
        struct sql_cursor *cursor = list_entry(node, struct sql_cursor, link);
        if (cursor->call == call && !cursor->closed)
            close_cursor(cursor);
    }
    sql_renames_stop(service, call);
}

void sql_cursors_stop(struct sql_service *service)
{
    list_foreach_safe (node, next, &service->cursors)
        close_cursor(list_entry(node, struct sql_cursor, link));
}
