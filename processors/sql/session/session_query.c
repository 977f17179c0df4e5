/* session_query.c - checks a new continuous query. See session.h. */
#include <errno.h>

#include "processors/sql/language/dialect.h"
#include "processors/sql/language/names.h"
#include "processors/sql/live/module.h"
#include "processors/sql/session/replace.h"
#include "processors/sql/session/session.h"
#include "processors/sql/session/tasks.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

/* ---- CREATE ... AS SELECT and INSERT INTO ... SELECT ----------------------------------------- */

/* Check that the new query can replace the running query of the same name, if there is one. */
static bool check_replace(struct sql_session *session, const char *text)
{
    struct out refusal = { 0 };
    struct sql_error error = { 0 };
    int r = sql_replace_check(
        session->catalog, session->execution->statement->name, text, &refusal, &error);
    out_bytes(&refusal, "", 1);
    if (r && r != -ENOENT)
        sql_reply_fail(
            &session->reply, -EEXIST, "%s", refusal.len > 1 ? (char *)refusal.data : error.text);
    out_done(&refusal);
    return r == 0 || r == -ENOENT;
}

/* Check the query, add the hint of its tasks to *text, append the declaration of its output to the
 * reply, and register its schema. */
static bool check_query(struct sql_session *session, struct bytes own, char **text)
{
    const struct sql_catalog *catalog = session->catalog;
    const struct sql_statement *statement = session->execution->statement;
    struct out *declaration = &session->reply.declaration;
    struct sql_error error = { 0 };
    struct sql_entry target;
    if (!sql_catalog_check(catalog, statement, own, sql_module_check, declaration, &error)) {
        sql_reply_refuse(&session->reply, &error);
        return false;
    }
    struct sql_tasks tasks = sql_plan_tasks(catalog, &session->source, statement, text);
    session->reply.partitions = tasks.reading > 1 && !tasks.grouping ? tasks.reading : 0;
    if (statement->kind == STATEMENT_CREATE_AS &&
        (!sql_session_check_name(session) ||
            (statement->replace && !check_replace(session, *text))))
        return false;
    bool inserts = !declaration->len && catalog->find(catalog->context, statement->name, &target);
    (void)sql_execution_write(session->execution,
        inserts ? bytes_text(target.declaration) : bytes_of(declaration->data, declaration->len));
    if (inserts)
        sql_entry_done(&target);
    return sql_session_fetch(session);
}

void sql_session_query(struct sql_session *session)
{
    const struct sql_statement *statement = session->execution->statement;
    struct bytes own = session->execution->text;
    char *old =
        sql_replaces_dialect_7(session->catalog, statement, own) ? sql_in_dialect_7(own) : NULL;
    own = old ? bytes_text(old) : own;
    char *text = statement->replace ? sql_replace_text(session->catalog, statement, own)
                                    : mem_strndup((const char *)own.data, own.len);
    if (check_query(session, own, &text)) {
        session->reply.kind = REPLY_QUERY;
        out_text(&session->reply.query, text);
    }
    mem_free(text);
    mem_free(old);
}

/* ---- SELECT ... EMIT CHANGES ----------------------------------------------------------------- */

/* Overwrite LIMIT and its number with spaces: the cursor counts the rows. Returns false if
 * the number is not a constant. */
static bool take_limit(const struct sql_statement *statement, char *text, int64_t *ret)
{
    const struct sql_query *query = statement->query;
    const struct sql_expr *limit = query->limit;
    *ret = -1;
    if (!limit)
        return true;
    if (limit->kind != EXPR_LITERAL || limit->constant.tag != VALUE_INT || limit->constant.i < 0 ||
        query->offset)
        return false;
    size_t at = limit->place.at - statement->place.at;
    while (at > 0 && c_isspace((unsigned char)text[at - 1]))
        at--;
    if (at < 5 || c_strncasecmp(text + at - 5, "limit", 5) != 0)
        return false;
    memset(text + at - 5, ' ', limit->place.end - statement->place.at - at + 5);
    *ret = limit->constant.i;
    return true;
}

/* Put the statement of the temporary query, and the declaration of its topic, into the reply. */
static bool make_query(struct sql_session *session, const char *name, const char *select,
    bool table, struct sql_error *error)
{
    struct sql_reply *reply = &session->reply;
    reply->query.len = reply->declaration.len = 0;
    out_text(&reply->query, table ? "CREATE TABLE " : "CREATE STREAM ");
    sql_name_write(&reply->query, bytes_text(name));
    out_printf(&reply->query, " AS %s", select);
    return sql_catalog_check(session->catalog, session->execution->statement,
        bytes_of(reply->query.data, reply->query.len), sql_module_check, &reply->declaration,
        error);
}

void sql_session_follow(struct sql_session *session, const char *name)
{
    const struct sql_statement *statement = session->execution->statement;
    struct sql_error error = { 0 }, as_table = { 0 };
    struct bytes text = session->execution->text;
    char *select = mem_strndup((const char *)text.data, text.len);
    if (!take_limit(statement, select, &session->reply.limit))
        sql_fail(&error, statement->place.at, statement->place.end,
            "with EMIT, LIMIT must be a number, and OFFSET is not possible");
    if (!*error.text && (make_query(session, name, select, false, &error) ||
                            make_query(session, name, select, true, &as_table)))
        session->reply.kind = REPLY_QUERY;
    else
        sql_reply_refuse(&session->reply, *as_table.text ? &as_table : &error);
    mem_free(select);
}
