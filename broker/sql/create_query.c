/* create_query.c - executes CREATE ... AS SELECT and INSERT INTO ... SELECT. See service.h. */
#include <errno.h>
#include <stdio.h>
#include <xxhash.h>

#include "broker/sql/operation.h"
#include "processors/plugin/module.h"
#include "processors/sql/catalog/declaration.h"
#include "processors/sql/live/module.h"
#include "processors/sql/session/replace.h"
#include "protocol/base/mem.h"

/* ---- steps ----------------------------------------------------------------------------------- */

/*
 * Report why the query could not start, after the old catalog entry has been restored. The new
 * entry is stored before the query starts, so that after a crash in between the broker still starts
 * the query.
 */
static void entry_restored(struct operation *operation)
{
    operation_fail(operation, 400, "%s", operation->load.error);
}

static void query_refused(struct operation *operation)
{
    if (!operation->old_query) {
        operation_delete_entry(operation, entry_restored);
        return;
    }
    mem_free(operation->entry.query);
    mem_free(operation->entry.declaration);
    operation->entry.query = operation->old_query;
    operation->entry.declaration = operation->old_declaration;
    operation->old_query = operation->old_declaration = NULL;
    operation_store_entry(operation, entry_restored);
}

static void query_stored(struct operation *operation)
{
    operation->refused = query_refused;
    operation_start_query(operation, operation_finish);
}

static void topic_ready(struct operation *operation)
{
    operation_store_entry(operation, query_stored);
}

static bool is_declared(const struct sql_service *service, struct bytes name)
{
    struct sql_entry entry;
    bool found = catalog_find(service->broker->storage, name, &entry);
    if (found)
        sql_entry_done(&entry);
    return found;
}

/* Return the name of the processor: that of the stream or table, if a processor can have it. */
static char *processor_name(
    const struct operation *operation, const struct sql_statement *statement)
{
    if (statement->kind == STATEMENT_INSERT)
        return mem_printf("insert-%016llx", (unsigned long long)XXH3_64bits(operation->entry.query,
                                                strlen(operation->entry.query)));
    if (module_name_valid(operation->entry.name, MODULE_NAME_MAX))
        return mem_strdup(operation->entry.name);
    return mem_printf("sql-%016llx",
        (unsigned long long)XXH3_64bits(operation->entry.name, strlen(operation->entry.name)));
}

/* Return the topic of a stream or table. If `name` is not in the catalog, return a copy of it. */
static char *topic_of(const struct sql_service *service, struct bytes name)
{
    struct sql_entry entry;
    if (!catalog_find(service->broker->storage, name, &entry))
        return mem_strndup((const char *)name.data, name.len);
    char *topic = declaration_topic(entry.declaration);
    sql_entry_done(&entry);
    return topic;
}

/* Create the topic that the query writes, if it is missing, and start the query. */
static void start(struct operation *operation, const struct sql_statement *statement)
{
    const struct sql_from *from = statement->query->from;
    bool reads = from && from->kind == FROM_NAME && !from->schema.len;
    char *like = reads ? topic_of(operation->service, from->name) : NULL;
    if (statement->kind == STATEMENT_INSERT && is_declared(operation->service, statement->name))
        topic_ready(operation); /* the target topic already exists */
    else
        operation_create_topic(
            operation, statement, like ? bytes_text(like) : bytes_of(NULL, 0), topic_ready);
    mem_free(like);
}

/* Check that the new query can replace the running query of the same name, if there is one. If not,
 * respond with an error and return false. */
static bool check_replace(struct sql_service *service, struct sql_call *call, const char *text)
{
    struct out refusal = { 0 };
    struct sql_error error = { 0 };
    int r = sql_replace_check(
        &service->catalog, call->execution->statement->name, text, &refusal, &error);
    out_bytes(&refusal, "", 1);
    if (r && r != -ENOENT)
        sql_call_fail(call, 409, "%s", refusal.len > 1 ? (char *)refusal.data : error.text);
    out_done(&refusal);
    return r == 0 || r == -ENOENT;
}

/* Check the query, and append the declaration of its output. Returns false if the query can't start
 * now. In that case an error response has been sent, or the call waits for a schema registry. */
static bool check_query(
    struct sql_service *service, struct sql_call *call, const char *text, struct out *declaration)
{
    const struct sql_statement *statement = call->execution->statement;
    struct sql_error error = { 0 };
    struct sql_entry target;
    if (!sql_catalog_check(&service->catalog, statement, call->execution->text, sql_module_check,
            declaration, &error)) {
        sql_call_refuse(call, 400, &error);
        return false;
    }
    if (statement->kind == STATEMENT_CREATE_AS &&
        (!sql_check_name(service, call) ||
            (statement->replace && !check_replace(service, call, text))))
        return false;
    bool inserts =
        !declaration->len && catalog_find(service->broker->storage, statement->name, &target);
    bool ready = sql_execution_write(call->execution,
        inserts ? bytes_text(target.declaration) : bytes_of(declaration->data, declaration->len));
    if (inserts)
        sql_entry_done(&target);
    if (!ready) /* sql_create_query is called again when the registry has answered */
        sql_call_continue(service, call);
    return ready;
}

/* Keep the name of the processor and the topic of the query that is replaced. */
static void keep_processor_and_topic(struct operation *operation, const struct sql_entry *old)
{
    char *declaration = operation->entry.declaration;
    mem_free(operation->topic);
    mem_free(operation->entry.processor);
    operation->topic = declaration_topic(operation->entry.query);
    operation->entry.processor = mem_strdup(old->processor);
    operation->entry.declaration =
        declaration_rename(declaration, operation->entry.name, operation->topic);
    mem_free(declaration);
}

static void begin(struct sql_service *service, struct sql_call *call,
    const struct sql_statement *statement, const char *text, struct bytes declaration)
{
    struct sql_entry old;
    struct operation *operation = operation_begin(service, call);
    operation->entry.query = mem_strdup(text);
    operation->entry.processor = processor_name(operation, statement);
    operation->entry.declaration = mem_strndup((const char *)declaration.data, declaration.len);
    if (statement->kind == STATEMENT_INSERT) { /* an INSERT query gets its own catalog entry */
        mem_free(operation->entry.name);
        operation->entry.name = mem_strdup(operation->entry.processor);
    }
    if (catalog_find(service->broker->storage, bytes_text(operation->entry.name), &old)) {
        operation->old_query = mem_strdup(old.query);
        operation->old_declaration = mem_strdup(old.declaration);
        if (*old.query && statement->kind == STATEMENT_CREATE_AS)
            keep_processor_and_topic(operation, &old);
        sql_entry_done(&old);
    }
    (void)snprintf(operation->message, sizeof(operation->message), "Query %s is running.",
        operation->entry.name);
    start(operation, statement);
}

void sql_create_query(struct sql_service *service, struct sql_call *call)
{
    const struct sql_statement *statement = call->execution->statement;
    struct bytes own = call->execution->text;
    struct out declaration = { 0 };
    char *text = statement->replace ? sql_replace_text(&service->catalog, statement, own)
                                    : mem_strndup((const char *)own.data, own.len);
    if (check_query(service, call, text, &declaration))
        begin(service, call, statement, text, bytes_of(declaration.data, declaration.len));
    out_done(&declaration);
    mem_free(text);
}
