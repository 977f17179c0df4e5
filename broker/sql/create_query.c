/* create_query.c - executes CREATE ... AS SELECT and INSERT INTO ... SELECT. See service.h. */
#include <stdio.h>

#include "broker/sql/job.h"
#include "broker/sql/operation.h"
#include "processors/sql/catalog/declaration.h"
#include "processors/sql/language/dialect.h"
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

/* Fill in the partitions of the query's hint, if it asks for them: those of the query that is
 * replaced, or else those of the topic. */
static void fill_in_partitions(struct operation *operation)
{
    struct bytes text = bytes_text(operation->entry.query);
    const struct topic *topic =
        storage_topic(operation->service->broker->storage, bytes_text(operation->topic));
    if (!topic || sql_partitions_hint(text) != 0)
        return;
    int32_t kept = operation->old_query ? sql_partitions_hint(bytes_text(operation->old_query)) : 0;
    struct out hinted = { 0 };
    sql_partitions_hint_write(&hinted, sql_tasks_hint_take(&text),
        kept > 0 && kept < topic->log_count ? kept : topic->log_count);
    out_bytes(&hinted, text.data, text.len);
    mem_free(operation->entry.query);
    operation->entry.query = mem_strndup((const char *)hinted.data, hinted.len);
    out_done(&hinted);
}

static void topic_ready(struct operation *operation)
{
    fill_in_partitions(operation);
    operation_store_entry(operation, query_stored);
}

/* Create the topic that the query writes, if it is missing, and start the query. */
static void start(struct operation *operation, const struct sql_statement *statement)
{
    char *like = sql_catalog_first_topic(&operation->service->catalog, statement->query);
    struct sql_entry target = { 0 };
    if (statement->kind == STATEMENT_INSERT &&
        sql_catalog_find(&operation->service->catalog, statement->name, &target))
        topic_ready(operation); /* the target topic already exists */
    else
        operation_create_topic(
            operation, statement, like ? bytes_text(like) : bytes_of(NULL, 0), topic_ready);
    sql_entry_done(&target);
    mem_free(like);
}

/* Keep the name of the processor and the topic of the query that is replaced. */
static void keep_processor_and_topic(struct operation *operation, const struct sql_entry *old)
{
    struct sql_entry *entry = &operation->entry;
    sql_entry_parse(entry);
    CHECK(entry->statement); /* the worker has checked it */
    struct bytes topic = declaration_topic(entry->statement);
    mem_free(operation->topic);
    mem_free(entry->processor);
    operation->topic = mem_strndup((const char *)topic.data, topic.len);
    entry->processor = mem_strdup(old->processor);
    declaration_rename(&entry->declaration, bytes_text(entry->name), topic);
}

static bool has_records(const struct topic *topic)
{
    for (int32_t i = 0; topic && i < topic->log_count; i++) {
        if (topic->logs[i]->end_offset > topic->logs[i]->start_offset)
            return true;
    }
    return false;
}

/* Return what the response says about the records that the topic of the result has already. */
static const char *old_records_note(
    const struct operation *operation, const struct sql_statement *statement)
{
    if (operation->old_query && *operation->old_query)
        return statement->table ? " Existing rows keep their old values until they change." : "";
    if (statement->kind != STATEMENT_CREATE_AS ||
        !has_records(
            storage_topic(operation->service->broker->storage, bytes_text(operation->topic))))
        return "";
    return " Its topic already has records, which stay in the result. To begin without them, DROP "
           "it with DELETE TOPIC and create it again.";
}

void sql_create_query(struct sql_service *service, struct sql_call *call)
{
    const struct sql_statement *statement = call->execution->statement;
    const struct sql_reply *reply = &call->job->reply;
    if (statement->kind == STATEMENT_CREATE_AS && !sql_check_name(service, call))
        return;
    struct sql_entry old;
    struct operation *operation = operation_begin(service, call);
    operation->entry.query = mem_strndup((const char *)reply->query.data, reply->query.len);
    operation->partitions = reply->partitions;
    operation->entry.processor = sql_processor_name(statement, bytes_text(operation->entry.query));
    operation->entry.declaration =
        mem_strndup((const char *)reply->declaration.data, reply->declaration.len);
    if (statement->kind == STATEMENT_INSERT) { /* an INSERT query gets its own catalog entry */
        mem_free(operation->entry.name);
        operation->entry.name = mem_strdup(operation->entry.processor);
    }
    if (sql_catalog_find(&service->catalog, bytes_text(operation->entry.name), &old)) {
        operation->old_query = mem_strdup(old.query);
        operation->old_declaration = mem_strdup(old.declaration);
        if (*old.query && statement->kind == STATEMENT_CREATE_AS)
            keep_processor_and_topic(operation, &old);
        sql_entry_done(&old);
    }
    (void)snprintf(operation->message, sizeof(operation->message), "Query %s is running.%s",
        operation->entry.name, old_records_note(operation, statement));
    start(operation, statement);
}
