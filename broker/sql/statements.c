/* statements.c - executes all statements but SELECT and SHOW. See service.h. */
#include <stdio.h>

#include "broker/sql/declaration.h"
#include "broker/sql/operation.h"
#include "processors/engine/listing.h"
#include "processors/sql/adhoc/infer.h"
#include "processors/sql/adhoc/registered.h"
#include "processors/sql/language/names.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

static char *copy_text(struct bytes text)
{
    return mem_strndup((const char *)text.data, text.len);
}

struct bytes sql_call_statement(const struct sql_call *call, const struct sql_statement *statement)
{
    return bytes_of(
        call->text.data + statement->place.at, statement->place.end - statement->place.at);
}

struct operation *operation_begin(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    struct operation *operation = operation_create(service, call);
    struct bytes topic = sql_property(statement, "topic");
    operation->name = copy_text(statement->name);
    operation->topic = copy_text(topic.data ? topic : statement->name);
    operation->replace = statement->replace;
    operation->at = statement->place.at;
    return operation;
}

bool operation_take_entry(struct operation *operation)
{
    struct catalog_entry entry;
    if (!catalog_find(operation->service->broker->storage, bytes_text(operation->name), &entry))
        return false;
    mem_free(operation->name);
    operation->name = mem_strdup(entry.name);
    operation->declaration = mem_strdup(entry.declaration);
    operation->query = mem_strdup(entry.query);
    operation->processor = mem_strdup(entry.processor);
    operation->paused = entry.paused;
    catalog_entry_done(&entry);
    return true;
}

bool sql_check_name(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    struct catalog_entry entry;
    int len = (int)statement->name.len;
    const char *name = (const char *)statement->name.data;
    if (!catalog_find(service->broker->storage, statement->name, &entry))
        return true;
    bool has_query = *entry.query;
    catalog_entry_done(&entry);
    if (statement->if_exists)
        sql_call_say(call, "%.*s exists already.", len, name);
    else if (!statement->replace)
        sql_call_fail(call, 409, "%.*s exists already; CREATE OR REPLACE replaces it", len, name);
    else if (has_query && statement->kind != STATEMENT_CREATE_AS)
        sql_call_fail(call, 409, "a query writes %.*s; DROP it first", len, name);
    else
        return true;
    return false;
}

/* ---- CREATE: a declaration ------------------------------------------------------------------- */

static void store_entry(struct operation *operation)
{
    operation_store_entry(operation, operation_finish);
}

/* Declare a stream or a table. `text`: of the statement alone, where it begins at `at`. */
static void declare(struct sql_service *service, struct sql_call *call,
    const struct sql_statement *statement, struct bytes text, uint32_t at)
{
    struct sql_error error = { 0 };
    struct sql_script script;
    int r = sql_script_read(&script, text, &error);
    sql_script_done(&script);
    if (r) {
        error.at += at;
        error.end += at;
        sql_call_refuse(call, 400, &error);
        return;
    }
    if (!sql_check_name(service, call, statement))
        return;
    struct operation *operation = operation_begin(service, call, statement);
    operation->declaration = copy_text(text);
    (void)snprintf(operation->message, sizeof(operation->message), "%s %s is declared.",
        statement->table ? "Table" : "Stream", operation->name);
    operation_create_topic(operation, statement, bytes_of(NULL, 0), store_entry);
}

static void declare_completed(struct operation *operation, const struct sql_statement *statement)
{
    declare(operation->service, operation->call, statement, bytes_text(operation->declaration),
        operation->at);
}

/* Declare the stream or table, now that the statement has the columns of the registry. */
static void completed(struct operation *operation)
{
    operation_resume(operation, bytes_text(operation->declaration), declare_completed);
}

/* Let the registry complete a statement: see sql_is_incomplete. */
static void complete(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    struct sql_error error = { 0 };
    sql_check_properties(statement, &error);
    if (*error.text) {
        sql_call_refuse(call, 400, &error);
        return;
    }
    if (!sql_check_name(service, call, statement))
        return;
    struct operation *operation = operation_begin(service, call, statement);
    operation->declaration = copy_text(sql_call_statement(call, statement));
    operation_complete(operation, completed);
}

static void create(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    if (sql_is_incomplete(statement))
        complete(service, call, statement);
    else
        declare(service, call, statement, sql_call_statement(call, statement), statement->place.at);
}

static void columns_found(struct operation *operation)
{
    struct sql_error error = { 0 };
    struct sql_script script;
    int r = sql_script_read(&script, bytes_text(operation->declaration), &error);
    sql_script_done(&script);
    operation->says_declaration = true;
    if (r) /* a property does not fit the columns */
        operation_fail(operation, 400, "%s", error.text);
    else
        operation_store_entry(operation, operation_finish);
}

/* CREATE STREAM name FROM TOPIC topic */
static void create_from(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    if (!storage_topic(service->broker->storage, statement->topic)) {
        sql_call_fail(call, 404, "there is no topic %.*s", (int)statement->topic.len,
            (const char *)statement->topic.data);
        return;
    }
    if (sql_is_incomplete(statement)) {
        complete(service, call, statement);
        return;
    }
    struct sql_error error = { 0 };
    struct out properties = { 0 };
    if (!sql_infer_properties(statement, &properties, &error)) {
        sql_call_refuse(call, 400, &error);
    } else if (sql_check_name(service, call, statement)) {
        struct operation *operation = operation_begin(service, call, statement);
        mem_free(operation->topic);
        operation->topic = copy_text(statement->topic);
        operation->properties = copy_text(bytes_of(properties.data, properties.len));
        operation_infer(operation, columns_found);
    }
    out_done(&properties);
}

/* ---- DROP, PAUSE, RESUME --------------------------------------------------------------------- */

struct reader_search {
    const char *name;
    char found[256];
};

static void compare_name(void *context, const struct sql_from *from)
{
    struct reader_search *search = context;
    if (word_equal(from->name, search->name))
        search->found[0] = '!';
}

/* Note a query that reads the stream or table. */
static bool find_reader(void *context, const struct catalog_entry *entry)
{
    struct reader_search *search = context;
    struct arena arena;
    struct sql_error error = { 0 };
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement =
        *entry->query ? sql_parse(&arena, bytes_text(entry->query), &error) : NULL;
    if (statement && statement->query && c_strcasecmp(entry->name, search->name) != 0)
        sql_each_name(statement->query, compare_name, search);
    if (search->found[0] == '!')
        (void)snprintf(search->found, sizeof(search->found), "%s", entry->name);
    arena_done(&arena);
    return !*search->found;
}

bool sql_find_reader(struct sql_service *service, const char *name, char *ret, size_t size)
{
    struct reader_search search = { name, "" };
    catalog_each(service->broker->storage, find_reader, &search);
    (void)snprintf(ret, size, "%s", search.found);
    return *search.found;
}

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

static void drop(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    struct operation *operation = operation_begin(service, call, statement);
    char reader[256];
    if (!operation_take_entry(operation)) {
        (void)snprintf(
            operation->message, sizeof(operation->message), "%s does not exist.", operation->name);
        if (statement->if_exists)
            operation_finish(operation);
        else
            operation_fail(
                operation, 404, "there is no stream, table or query %s", operation->name);
        return;
    }
    if (sql_find_reader(service, operation->name, reader, sizeof(reader))) {
        operation_fail(
            operation, 409, "the query %s reads %s; DROP it first", reader, operation->name);
        return;
    }
    mem_free(operation->topic);
    operation->topic = declaration_topic(operation->declaration);
    operation->delete_topic = statement->delete_topic;
    (void)snprintf(
        operation->message, sizeof(operation->message), "%s is dropped.", operation->name);
    if (*operation->query)
        operation_stop_query(operation, true, query_stopped);
    else
        query_stopped(operation);
}

static void pause_or_resume(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    struct operation *operation = operation_begin(service, call, statement);
    bool pauses = statement->kind == STATEMENT_PAUSE;
    if (!operation_take_entry(operation) || !*operation->query) {
        operation_fail(operation, 404, "there is no query %s", operation->name);
        return;
    }
    (void)snprintf(operation->message, sizeof(operation->message), "Query %s is %s.",
        operation->name, pauses ? "paused" : "running");
    bool changes = operation->paused != pauses;
    operation->paused = pauses;
    if (!changes)
        operation_finish(operation);
    else if (pauses)
        operation_stop_query(operation, false, store_entry);
    else
        operation_start_query(operation, store_entry);
}

/* ---- after a start --------------------------------------------------------------------------- */

struct loaded_search {
    const struct catalog_entry *entry;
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

static bool start_missing(void *context, const struct catalog_entry *entry)
{
    struct sql_service *service = context;
    struct loaded_search search = { entry, false, false };
    if (!*entry->query || entry->paused)
        return true;
    processors_look(service->broker->processors, entry->processor, compare_processor, &search);
    if (search.found && !search.outdated)
        return true;
    struct operation *operation = operation_create(service, NULL);
    operation->name = mem_strdup(entry->name);
    operation->query = mem_strdup(entry->query);
    operation->processor = mem_strdup(entry->processor);
    operation->replace = search.found; /* the broker crashed before it replaced the query */
    operation_start_query(operation, operation_finish);
    return true;
}

void sql_queries_start(struct sql_service *service)
{
    catalog_each(service->broker->storage, start_missing, service);
}

/* ---- choosing -------------------------------------------------------------------------------- */

void sql_execute_statement(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    switch (statement->kind) {
    case STATEMENT_EMPTY: sql_call_say(call, "%s", ""); break;
    case STATEMENT_CREATE: create(service, call, statement); break;
    case STATEMENT_CREATE_AS:
    case STATEMENT_INSERT: sql_create_query(service, call, statement); break;
    case STATEMENT_RENAME: sql_rename_statement(service, call, statement); break;
    case STATEMENT_DROP: drop(service, call, statement); break;
    case STATEMENT_PAUSE:
    case STATEMENT_RESUME: pause_or_resume(service, call, statement); break;
    case STATEMENT_CREATE_FROM: create_from(service, call, statement); break;
    case STATEMENT_INSERT_VALUES: sql_insert_statement(service, call, statement); break;
    case STATEMENT_DESCRIBE: sql_describe_statement(service, call, statement); break;
    case STATEMENT_EXPLAIN: sql_explain_statement(service, call, statement); break;
    case STATEMENT_SELECT:
    case STATEMENT_CREATE_TOPIC:
    case STATEMENT_SHOW:
    default: sql_call_fail(call, 400, "only a script can have this statement");
    }
}
