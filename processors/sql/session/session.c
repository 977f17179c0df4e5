/* session.c - see session.h. */
#include "processors/sql/session/session.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/live/insert.h"
#include "processors/sql/session/page.h"
#include "protocol/base/mem.h"

/* ---- replies --------------------------------------------------------------------------------- */

void sql_reply_clear(struct sql_reply *reply)
{
    struct sql_reply old = *reply;
    old.rows.len = 0;
    reply->rows = (struct out){ 0 };
    sql_reply_done(reply);
    reply->rows = old.rows;
}

void sql_reply_done(struct sql_reply *reply)
{
    out_done(&reply->columns);
    out_done(&reply->rows);
    out_done(&reply->message);
    out_done(&reply->declaration);
    out_done(&reply->query);
    out_done(&reply->topic);
    out_done(&reply->warning);
    *reply = (struct sql_reply){ 0 };
}

void sql_reply_fail(struct sql_reply *reply, int status, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    sql_reply_done(reply);
    reply->status = status;
    out_text(&reply->message, text);
}

void sql_reply_refuse(struct sql_reply *reply, const struct sql_error *error)
{
    sql_reply_done(reply);
    reply->status = -EINVAL;
    reply->error = *error;
}

/* ---- SELECT ---------------------------------------------------------------------------------- */

void sql_session_run(struct sql_session *session)
{
    struct sql_reply *reply = &session->reply;
    struct sql_run *run = &session->run;
    int r = sql_run_next(run);
    if (r < 0) {
        bool kept = r == -ECANCELED || r == -EOVERFLOW;
        sql_reply_fail(reply, kept ? r : r == -ESHUTDOWN ? -ECANCELED : -ENODATA, "%s", run->error);
        return;
    }
    reply->more = r > 0;
    reply->records = atomic_load(&run->records);
    reply->skipped = atomic_load(&run->misfits);
    if (reply->skipped)
        out_text(&reply->message, run->misfit);
    const struct out *warning = &(session->select ? session->select : session->execution)->warning;
    if (warning->len)
        out_bytes(&reply->warning, warning->data, warning->len);
}

static bool add_row(void *context, const struct sql_value *values)
{
    struct sql_session *session = context;
    struct sql_reply *reply = &session->reply;
    const struct sql_query *query = session->run.query;
    out_text(&reply->rows, reply->row_count++ ? "," : "");
    sql_page_row(&reply->rows, query->columns, values, query->column_count, session->as_text);
    return reply->row_count < session->rows_max && reply->rows.len < SQL_PAGE_BYTES;
}

static void next_page(struct sql_session *session)
{
    const struct sql_query *query = session->run.query;
    session->reply.kind = REPLY_PAGE;
    session->run.row = add_row;
    sql_page_columns(&session->reply.columns, query->columns, query->column_count);
    sql_session_run(session);
}

/* ---- all statements -------------------------------------------------------------------------- */

bool sql_session_fetch(struct sql_session *session)
{
    struct sql_execution *execution = session->execution;
    if (execution->state == EXECUTION_FETCH)
        sql_execution_fetch(execution, &session->source, &session->run.cancelled);
    if (execution->state != EXECUTION_FAILED)
        return true;
    if (execution->status == -EINVAL)
        sql_reply_refuse(&session->reply, &execution->error);
    else
        sql_reply_fail(&session->reply, execution->status, "%s", execution->error.text);
    return false;
}

bool sql_session_check_name(struct sql_session *session)
{
    const struct sql_statement *statement = session->execution->statement;
    struct sql_entry entry;
    if ((statement->replace && !statement->if_exists) ||
        !session->catalog->find(session->catalog->context, statement->name, &entry))
        return true;
    sql_entry_done(&entry);
    session->reply.kind = REPLY_NAME_TAKEN;
    return false;
}

/* Execute a statement that execution.h leaves to its caller. */
static void execute(struct sql_session *session, const struct sql_request *request)
{
    enum sql_statement_kind kind = session->execution->statement->kind;
    if (kind == STATEMENT_SELECT)
        sql_session_follow(session, request->follow);
    else if (kind == STATEMENT_INSERT_VALUES)
        sql_session_insert_values(session);
    else if (kind != STATEMENT_CREATE_AS && kind != STATEMENT_INSERT)
        sql_reply_fail(&session->reply, -ENODATA, "only a script can have this statement");
    else if (kind == STATEMENT_CREATE_AS || !sql_session_insert_select(session, request->text))
        sql_session_query(session);
}

static void take(struct out *to, struct out *from)
{
    *to = *from;
    *from = (struct out){ 0 };
}

static void reply_first(struct sql_session *session, const struct sql_request *request)
{
    struct sql_execution *execution = session->execution;
    struct sql_reply *reply = &session->reply;
    if (execution->state == EXECUTION_SELECT)
        (void)sql_execution_bind(execution, &session->run);
    if (!sql_session_fetch(session))
        return;
    if (execution->state == EXECUTION_SELECT) {
        next_page(session);
    } else if (execution->state == EXECUTION_ANSWERED) {
        if (execution->statement->kind == STATEMENT_EXPLAIN)
            sql_execution_explain_tasks(execution, session->catalog, &session->source);
        reply->kind = REPLY_ANSWER;
        out_text(&reply->columns, execution->columns ? execution->columns : "");
        take(&reply->rows, &execution->rows);
        take(&reply->message, &execution->message);
    } else if (execution->state == EXECUTION_DECLARED) {
        reply->kind = REPLY_DECLARATION;
        reply->inferred = execution->inferred;
        take(&reply->declaration, &execution->declaration);
    } else {
        execute(session, request);
    }
}

static void check_size(struct sql_reply *reply)
{
    if (reply->rows.len > SQL_REPLY_BYTES_MAX)
        sql_reply_fail(reply, -ENODATA, "a row of the result is larger than the limit of %d MiB",
            SQL_REPLY_BYTES_MAX >> 20);
}

void sql_session_begin(struct sql_session *session, const struct sql_request *request,
    const struct sql_catalog *catalog, const struct sql_source *source)
{
    struct sql_run *run = &session->run;
    session->catalog = catalog;
    session->source = *source;
    session->source.reads_files = request->files;
    session->source.directory = session->files = request->files ? mem_strdup(request->files) : NULL;
    session->rows_max = request->rows_max;
    session->as_text = request->as_text;
    run->source = &session->source;
    run->memory_option = "--memory";
    run->memory_max = request->memory_max;
    run->now_ms = request->now_ms;
    run->context = session;
    struct sql_execution *execution = session->execution = sql_execution_open(request->text);
    sql_execution_resolve(execution, catalog);
    struct bytes topic = execution->topic;
    bool fetches_for_create =
        execution->state == EXECUTION_FETCH && execution->statement->kind != STATEMENT_DESCRIBE;
    if (topic.data && !catalog->has_topic(catalog->context, topic))
        sql_reply_fail(&session->reply, -ENOENT, "there is no topic %.*s", (int)topic.len,
            (const char *)topic.data);
    else if (!fetches_for_create || sql_session_check_name(session))
        reply_first(session, request);
    check_size(&session->reply);
}

void sql_session_next(struct sql_session *session, const struct sql_request *request)
{
    sql_reply_clear(&session->reply);
    session->rows_max = request->rows_max;
    session->as_text = request->as_text;
    if (session->inserter)
        sql_session_insert_next(session);
    else
        next_page(session);
    check_size(&session->reply);
}

void sql_session_end(struct sql_session *session)
{
    sql_run_done(&session->run);
    sql_inserter_close(session->inserter);
    sql_execution_close(session->select);
    sql_execution_close(session->execution);
    mem_free(session->files);
}
