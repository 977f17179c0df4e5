/* describe.c - executes DESCRIBE and EXPLAIN. See service.h. */
#include "processors/sql/catalog/describe.h"

#include "broker/sql/operation.h"
#include "broker/sql/replace.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/session/explain.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/url_passwords.h"

/* Respond with rows and a message for people. */
static void respond(
    struct sql_call *call, const char *columns, struct bytes rows, struct bytes message)
{
    struct out body = { 0 };
    out_printf(&body, "{\"columns\":%s,\"rows\":", columns);
    out_bytes(&body, rows.data, rows.len);
    out_text(&body, ",\"message\":");
    json_write_string(&body, bytes_or_empty(message));
    out_printf(&body, ",\"next\":null,\"end\":%zu}", call->end);
    call->done(call, 200, &body);
}

/* ---- DESCRIBE -------------------------------------------------------------------------------- */

static void respond_with_relation(
    struct sql_call *call, const char *declaration, const char *query, bool inferred)
{
    struct sql_script script;
    struct sql_error error = { 0 };
    struct out rows = { 0 }, message = { 0 };
    if (sql_script_read(&script, bytes_text(declaration), &error) || !script.relation_count) {
        sql_call_fail(call, 503, "the declaration is damaged: %s", error.text);
        sql_script_done(&script);
        return;
    }
    const struct sql_relation *relation = script.relations[0];
    sql_describe(&rows, relation);
    if (inferred)
        out_printf(&message, "The topic has no declaration. This one fits its newest records:\n%s",
            declaration);
    else
        sql_describe_topic(&message, relation);
    if (*query)
        out_printf(&message, "\nQuery: %s", query);
    respond(call, sql_describe_columns, bytes_of(rows.data, rows.len),
        bytes_of(message.data, message.len));
    out_done(&rows);
    out_done(&message);
    sql_script_done(&script);
}

static void topic_inferred(struct operation *operation)
{
    struct sql_call *call = operation->call;
    operation->call = NULL;
    respond_with_relation(call, operation->declaration, "", true);
    operation_finish(operation);
}

void sql_describe_statement(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    struct catalog_entry entry;
    if (!statement->topic.data && catalog_find(service->broker->storage, statement->name, &entry)) {
        char *shown = url_passwords_hide(mem_strdup(entry.query));
        if (*entry.declaration)
            respond_with_relation(call, entry.declaration, shown, false);
        else
            sql_call_say(call, "Query %s: %s", entry.name, shown);
        mem_free(shown);
        catalog_entry_done(&entry);
        return;
    }
    struct bytes topic = statement->topic.data ? statement->topic : statement->name;
    struct operation *operation = operation_create(service, call);
    operation->name = mem_strndup((const char *)topic.data, topic.len);
    operation->topic = mem_strdup(operation->name);
    operation_infer(operation, topic_inferred);
}

/* ---- EXPLAIN --------------------------------------------------------------------------------- */

/* Append the steps of a SELECT that ends. */
static bool explain_select(struct sql_service *service, const struct sql_statement *statement,
    struct out *rows, struct sql_error *error)
{
    struct out text = { 0 };
    struct sql_script script;
    struct sql_prepared prepared = { 0 };
    bool valid = sql_service_declare(service, statement->query, &text, error);
    if (valid) {
        CHECK(sql_script_read(&script, bytes_of(text.data, text.len), error) == 0);
        const struct sql_names names = sql_script_names(&script);
        valid = sql_bind(&script.arena, statement->query, &names, &prepared, error) == 0;
        if (valid)
            sql_explain_select(rows, statement->query);
        sql_release(&prepared);
        sql_script_done(&script);
    }
    out_done(&text);
    return valid;
}

/* Append what it costs to replace the query that runs under this name. */
static void explain_change(struct sql_service *service, const struct sql_statement *statement,
    struct bytes own, struct out *rows)
{
    struct out refusal = { 0 };
    struct sql_error error = { 0 };
    if (!sql_replace_exists(service, statement->name))
        return;
    char *copy = mem_strndup((const char *)own.data, own.len);
    char *text = sql_replace_text(service, statement, copy);
    if (sql_replace_check(service, statement->name, text, &refusal, &error) == 0)
        sql_explain_step(
            rows, "CREATE OR REPLACE continues with the state of the query that runs now");
    else
        sql_explain_step(
            rows, "%.*s", (int)refusal.len, refusal.len ? (const char *)refusal.data : "");
    mem_free(copy);
    mem_free(text);
    out_done(&refusal);
}

/* Append the steps of a continuous query. */
static bool explain_query(struct sql_service *service, struct bytes text,
    const struct sql_statement *statement, struct out *rows, struct sql_error *error)
{
    struct out script = { 0 };
    bool valid = sql_service_declare(service, statement->query, &script, error);
    uint32_t before = (uint32_t)script.len;
    if (statement->kind == STATEMENT_SELECT)
        out_text(&script, statement->query->grouped || statement->query->group_count
                              ? "CREATE TABLE result AS "
                              : "CREATE STREAM result AS ");
    uint32_t added = (uint32_t)script.len - before;
    out_bytes(&script, text.data, text.len);
    if (valid && !sql_explain_query(rows, bytes_of(script.data, script.len), error)) {
        error->at += statement->place.at - before - added;
        error->end += statement->place.at - before - added;
        valid = false;
    }
    if (valid && statement->kind == STATEMENT_CREATE_AS)
        explain_change(service, statement, text, rows);
    out_done(&script);
    return valid;
}

void sql_explain_statement(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    const struct sql_statement *explained = statement->explained;
    struct sql_error error = { 0 };
    struct out rows = { 0 };
    bool valid = true;
    struct bytes text =
        bytes_of(call->text.data + explained->place.at, statement->place.end - explained->place.at);
    out_text(&rows, "[");
    if (explained->kind == STATEMENT_SELECT && !explained->query->emit)
        valid = explain_select(service, explained, &rows, &error);
    else if (explained->kind == STATEMENT_SELECT || explained->kind == STATEMENT_CREATE_AS ||
             explained->kind == STATEMENT_INSERT)
        valid = explain_query(service, text, explained, &rows, &error);
    else
        sql_explain_step(&rows, "execute the statement at once");
    out_text(&rows, "]");
    if (valid)
        respond(call, sql_explain_columns, bytes_of(rows.data, rows.len), bytes_of(NULL, 0));
    else
        sql_call_refuse(call, 400, &error);
    out_done(&rows);
}
