/* statements.c - responds to statements, and changes the catalog for them. See service.h. */
#include <errno.h>
#include <stdio.h>

#include "broker/sql/follow.h"
#include "broker/sql/job.h"
#include "broker/sql/operation.h"
#include "processors/engine/listing.h"
#include "processors/sql/catalog/declaration.h"
#include "processors/sql/language/names.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"

static char *copy_text(struct bytes text)
{
    return mem_strndup((const char *)text.data, text.len);
}

struct operation *operation_begin(struct sql_service *service, struct sql_call *call)
{
    const struct sql_statement *statement = call->execution->statement;
    struct operation *operation = operation_create(service, call);
    operation->entry.name = copy_text(statement->name);
    operation->topic = copy_text(declaration_topic(statement));
    operation->replace = statement->replace;
    return operation;
}

bool operation_take_entry(struct operation *operation)
{
    struct sql_entry entry;
    if (!sql_catalog_find(&operation->service->catalog, bytes_text(operation->entry.name), &entry))
        return false;
    sql_entry_done(&operation->entry);
    operation->entry = entry;
    mem_free(operation->topic);
    operation->topic = entry.topic.data ? copy_text(entry.topic) : NULL;
    return true;
}

bool sql_check_name(struct sql_service *service, struct sql_call *call)
{
    const struct sql_statement *statement = call->execution->statement;
    struct sql_entry entry;
    int len = (int)statement->name.len;
    const char *name = (const char *)statement->name.data;
    if (!sql_catalog_find(&service->catalog, statement->name, &entry))
        return true;
    bool has_query = *entry.query, is_view = entry.kind == ENTRY_VIEW;
    sql_entry_done(&entry);
    if (statement->if_exists)
        sql_call_say(call, "%.*s exists already.", len, name);
    else if (!statement->replace)
        sql_call_fail(call, 409, "%.*s exists already; CREATE OR REPLACE replaces it", len, name);
    else if (is_view != (statement->kind == STATEMENT_CREATE_VIEW))
        sql_call_fail(call, 409, "%.*s is %s view; DROP it first", len, name, is_view ? "a" : "no");
    else if (has_query && statement->kind != STATEMENT_CREATE_AS)
        sql_call_fail(call, 409, "a query writes %.*s; DROP it first", len, name);
    else
        return true;
    return false;
}

/* ---- what depends on a name ------------------------------------------------------------------ */

struct reader_search {
    const struct sql_catalog *catalog;
    struct sql_call *call;
    struct bytes name;
    bool views; /* they count as readers, too */
    bool found;
};

static void compare_name(void *context, const struct sql_from *from)
{
    struct reader_search *search = context;
    search->found |= !from->schema.len && word_same(from->name, search->name);
}

static bool find_reader(void *context, const struct sql_entry *entry)
{
    struct reader_search *search = context;
    if (!entry->statement || word_equal(search->name, entry->name))
        return true;
    if (search->views)
        sql_each_name(entry->statement->query, compare_name, search);
    else if (entry->kind != ENTRY_VIEW)
        search->found = sql_catalog_reads(search->catalog, entry->statement->query, search->name);
    if (search->found)
        sql_call_fail(search->call, 409, "the %s %s reads %.*s; DROP it first",
            *entry->query ? "query" : "view", entry->name, BYTES_ARG(search->name));
    return !search->found;
}

/* Check that no query reads a name, even through a view; and with `views`, that no view does. */
static bool check_readers(
    struct sql_service *service, struct sql_call *call, struct bytes name, bool views)
{
    struct reader_search search = { &service->catalog, call, name, views };
    catalog_each(service->broker->storage, find_reader, &search);
    return !search.found;
}

bool sql_check_unread(struct sql_service *service, struct sql_call *call, const char *name)
{
    return check_readers(service, call, bytes_text(name), true);
}

/* ---- CREATE: a declaration ------------------------------------------------------------------- */

static void store_entry(struct operation *operation)
{
    operation_store_entry(operation, operation_finish);
}

static void declare(struct sql_service *service, struct sql_call *call)
{
    const struct sql_execution *execution = call->execution;
    bool view = execution->statement->kind == STATEMENT_CREATE_VIEW;
    if (!sql_check_name(service, call) ||
        (view && !check_readers(service, call, execution->statement->name, false)))
        return;
    const struct sql_reply *reply = &call->job->reply;
    struct operation *operation = operation_begin(service, call);
    operation->entry.declaration =
        copy_text(bytes_of(reply->declaration.data, reply->declaration.len));
    operation->says_declaration = reply->inferred;
    (void)snprintf(operation->message, sizeof(operation->message), "%s %s is declared.",
        view                          ? "View"
        : execution->statement->table ? "Table"
                                      : "Stream",
        operation->entry.name);
    if (view)
        store_entry(operation);
    else
        operation_create_topic(operation, execution->statement, bytes_of(NULL, 0), store_entry);
}

/* ---- DROP, PAUSE, RESUME --------------------------------------------------------------------- */

static void entry_deleted(struct operation *operation)
{
    if (operation->delete_topic && operation->topic)
        operation_delete_topic(operation, operation_finish);
    else
        operation_finish(operation);
}

static void query_stopped(struct operation *operation)
{
    operation_delete_entry(operation, entry_deleted);
}

static void drop(struct sql_service *service, struct sql_call *call)
{
    const struct sql_statement *statement = call->execution->statement;
    struct operation *operation = operation_begin(service, call);
    if (!operation_take_entry(operation)) {
        (void)snprintf(operation->message, sizeof(operation->message), "%s does not exist.",
            operation->entry.name);
        if (statement->if_exists)
            operation_finish(operation);
        else
            operation_fail(operation, 404, "there is no %s %s",
                statement->view ? "view" : "stream, table or query", operation->entry.name);
        return;
    }
    if (statement->view != (operation->entry.kind == ENTRY_VIEW)) {
        operation_fail(operation, 400,
            statement->view ? "%s is no view" : "%s is a view: write DROP VIEW",
            operation->entry.name);
        return;
    }
    if (!sql_check_unread(service, call, operation->entry.name)) {
        operation_free(operation);
        return;
    }
    operation->delete_topic = statement->delete_topic;
    (void)snprintf(
        operation->message, sizeof(operation->message), "%s is dropped.", operation->entry.name);
    if (*operation->entry.query)
        operation_stop_query(operation, true, query_stopped);
    else
        query_stopped(operation);
}

static void pause_or_resume(struct sql_service *service, struct sql_call *call)
{
    const struct sql_statement *statement = call->execution->statement;
    struct operation *operation = operation_begin(service, call);
    bool pauses = statement->kind == STATEMENT_PAUSE;
    if (!operation_take_entry(operation) || !*operation->entry.query) {
        operation_fail(operation, 404, "there is no query %s", operation->entry.name);
        return;
    }
    (void)snprintf(operation->message, sizeof(operation->message), "Query %s is %s.",
        operation->entry.name, pauses ? "paused" : "running");
    bool changes = operation->entry.paused != pauses;
    operation->entry.paused = pauses;
    if (!changes)
        operation_finish(operation);
    else if (pauses)
        operation_stop_query(operation, false, store_entry);
    else
        operation_start_query(operation, store_entry);
}

/* ---- after a start --------------------------------------------------------------------------- */

struct loaded_search {
    const struct sql_entry *entry;
    bool found, outdated;
};

static bool compare_processor(void *context, const struct processors_info *info)
{
    struct loaded_search *search = context;
    search->found = true;
    for (size_t i = 0; i < info->config_count; i++) {
        const char *script = info->config[i].value;
        size_t len = strlen(script), query = strlen(search->entry->query);
        if (strcmp(info->config[i].key, SQL_MODULE_KEY) == 0)
            search->outdated =
                len < query || strcmp(script + len - query, search->entry->query) != 0;
    }
    return false;
}

static bool start_missing(void *context, const struct sql_entry *entry)
{
    struct sql_service *service = context;
    struct loaded_search search = { entry, false, false };
    if (!*entry->query || entry->paused)
        return true;
    processors_look(service->broker->processors, entry->processor, compare_processor, &search);
    if (search.found && !search.outdated)
        return true;
    struct operation *operation = operation_create(service, NULL);
    operation->entry.name = mem_strdup(entry->name);
    operation->entry.query = mem_strdup(entry->query);
    operation->entry.processor = mem_strdup(entry->processor);
    operation->replace = search.found; /* the broker crashed before it replaced the query */
    operation_start_query(operation, operation_finish);
    return true;
}

void sql_queries_start(struct sql_service *service)
{
    catalog_each(service->broker->storage, start_missing, service);
}

/* ---- all statements -------------------------------------------------------------------------- */

static void respond_with_answer(struct sql_call *call, const struct sql_reply *reply)
{
    struct out body = { 0 };
    out_text(&body, "{");
    if (reply->columns.len)
        out_printf(&body, "\"columns\":%.*s,\"rows\":%.*s,", (int)reply->columns.len,
            (const char *)reply->columns.data, (int)reply->rows.len,
            (const char *)reply->rows.data);
    out_text(&body, "\"message\":");
    json_write_string(&body, bytes_or_empty(bytes_of(reply->message.data, reply->message.len)));
    out_printf(&body, "%s,\"end\":%zu}", reply->columns.len ? ",\"next\":null" : "", call->end);
    sql_call_respond(call, 200, &body);
}

/* Do what the first reply of a worker asks for. */
static void use_reply(struct sql_job *job)
{
    struct sql_service *service = job->service;
    struct sql_call *call = job->owner;
    switch (job->reply.kind) {
    case REPLY_FAILED: sql_call_fail_as(call, &job->reply, ""); break;
    case REPLY_ANSWER: respond_with_answer(call, &job->reply); break;
    case REPLY_PAGE: sql_cursor_open(service, call); break;
    case REPLY_DECLARATION: declare(service, call); break;
    case REPLY_RECORDS: sql_insert_records(service, call); break;
    case REPLY_QUERY:
        if (call->execution->statement->kind == STATEMENT_SELECT)
            sql_follow_open(service, call);
        else
            sql_create_query(service, call);
        break;
    case REPLY_NAME_TAKEN:
        if (sql_check_name(service, call))
            sql_call_fail(call, 409, "another statement has just dropped this name; try again");
        break;
    }
}

void sql_service_execute(struct sql_service *service, struct sql_call *call)
{
    bool complete;
    call->end = sql_statement_end(call->text, &complete);
    call->execution = sql_execution_open(bytes_of(call->text.data, call->end));
    if (call->execution->state == EXECUTION_FAILED) {
        const struct sql_reply failed = { .status = -EINVAL, .error = call->execution->error };
        sql_call_fail_as(call, &failed, "");
        return;
    }
    /* Statements that plan nothing need no worker, so they never wait for one. */
    enum sql_statement_kind kind = call->execution->statement->kind;
    if (kind == STATEMENT_EMPTY)
        sql_call_say(call, "%s", "");
    else if (kind == STATEMENT_RENAME)
        sql_rename_statement(service, call);
    else if (kind == STATEMENT_DROP)
        drop(service, call);
    else if (kind == STATEMENT_PAUSE || kind == STATEMENT_RESUME)
        pause_or_resume(service, call);
    else
        sql_job_start(service, call, use_reply);
}
