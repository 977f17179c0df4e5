/* follow.c - see follow.h. */
#include "broker/sql/follow.h"

#include <inttypes.h>

#include "broker/sql/job.h"
#include "broker/sql/operation.h"
#include "processors/engine/listing.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"

/* ---- start ----------------------------------------------------------------------------------- */

static void query_runs(struct operation *operation)
{
    sql_cursor_follow(operation->service, operation->call, operation->follow);
    operation->follow = NULL;
    operation_free(operation);
}

static void topic_ready(struct operation *operation)
{
    operation_start_query(operation, query_runs);
}

void sql_follow_open(struct sql_service *service, struct sql_call *call)
{
    const struct sql_reply *reply = &call->job->reply;
    struct follow *follow = mem_zalloc(1, sizeof(*follow));
    struct sql_error error = { 0 };
    memcpy(follow->name, call->job->follow, sizeof(follow->name));
    follow->limited = reply->limit >= 0;
    follow->left = follow->limited ? (uint64_t)reply->limit : 0;
    if (sql_script_read(
            &follow->script, bytes_of(reply->declaration.data, reply->declaration.len), &error) ||
        follow->script.relation_count != 1) {
        sql_call_fail(call, 400, "the columns of the result can't be declared: %s", error.text);
        sql_follow_free(follow);
        return;
    }
    struct operation *operation = operation_create(service, call);
    operation->follow = follow;
    operation->entry.name = mem_strdup(follow->name);
    operation->topic = mem_strdup(follow->name);
    operation->entry.processor = mem_strdup(follow->name);
    operation->entry.query = mem_strndup((const char *)reply->query.data, reply->query.len);
    operation_create_topic(operation, NULL, bytes_of(NULL, 0), topic_ready);
}

/* ---- pages ----------------------------------------------------------------------------------- */

bool sql_follow_ready(const struct sql_service *service, struct follow *follow)
{
    const struct topic *topic = storage_topic(service->broker->storage, bytes_text(follow->name));
    int64_t end = topic ? topic->logs[0]->last_stable_offset : 0;
    if (end <= follow->position)
        return false;
    follow->page_end =
        end - follow->position > SQL_PAGE_ROWS ? follow->position + SQL_PAGE_ROWS : end;
    return true;
}

struct sql_execution *sql_follow_select(
    const struct sql_service *service, const struct follow *follow)
{
    char *text = mem_printf("SELECT _key, _value, _offset FROM \"%s\" WHERE _offset >= %" PRId64
                            " AND _offset < %" PRId64 " ORDER BY _offset",
        follow->name, follow->position, follow->page_end);
    struct sql_execution *execution = sql_execution_open(bytes_text(text));
    sql_execution_resolve(execution, &service->catalog);
    mem_free(text);
    return execution;
}

/* Append the member of a JSON object that has this name. */
static void write_member(struct out *out, struct bytes object, struct bytes name, bool as_text)
{
    struct json_iter iter;
    struct json_string member;
    struct bytes value = { NULL, 0 }, found = { NULL, 0 };
    for (bool more = json_open(&iter, object); more && json_next(&iter, &member, &value);) {
        if (json_string_is(&member, name))
            found = value;
    }
    if (!found.data)
        out_text(out, "null");
    else if (as_text && *found.data != '"' && *found.data != 'n')
        json_write_string(out, found);
    else
        out_bytes(out, found.data, found.len);
}

void sql_follow_row(
    struct follow *follow, const struct sql_value *values, bool as_text, struct out *out)
{
    const struct sql_relation *relation = follow->script.relations[0];
    bool deleted = value_is_null(values[1]);
    out_text(out, "[");
    for (size_t i = 0; i < relation->column_count; i++) {
        struct bytes name = relation->columns[i].name;
        out_text(out, i ? "," : "");
        if (!deleted)
            write_member(out, value_bytes(values[1]), name, as_text);
        else if (!relation->definitions[i].key || value_is_null(values[0]))
            out_text(out, "null");
        else if (relation->key_count > 1)
            write_member(out, value_bytes(values[0]), name, as_text);
        else
            json_write_string(out, value_bytes(values[0]));
    }
    out_text(out, "]");
    follow->position = values[2].i + 1;
}

static bool find_error(void *context, const struct processors_info *info)
{
    const char **error = context;
    *error = strcmp(info->state, "FAILED") != 0 ? NULL
             : info->error                      ? info->error
                                                : "the query has failed";
    return false;
}

const char *sql_follow_error(const struct sql_service *service, const struct follow *follow)
{
    const char *error = "the query was unloaded";
    processors_look(service->broker->processors, follow->name, find_error, &error);
    return error;
}

/* ---- the end --------------------------------------------------------------------------------- */

static void query_ended(struct operation *operation)
{
    operation_delete_topic(operation, operation_finish);
}

static void delete_query(struct sql_service *service, const char *name)
{
    struct operation *operation = operation_create(service, NULL);
    operation->entry.name = mem_strdup(name);
    operation->topic = mem_strdup(name);
    operation->entry.processor = mem_strdup(name);
    operation_stop_query(operation, true, query_ended);
}

void sql_follow_close(struct sql_service *service, struct follow *follow)
{
    if (follow && !service->stopping)
        delete_query(service, follow->name);
    sql_follow_free(follow);
}

void sql_follow_free(struct follow *follow)
{
    if (follow)
        sql_script_done(&follow->script);
    mem_free(follow);
}

void sql_follow_clean(struct sql_service *service)
{
    const struct storage *storage = service->broker->storage;
    for (const struct topic *topic = NULL; (topic = storage_topic_next(storage, topic));) {
        if (strncmp(topic->name, SQL_FOLLOW_PREFIX, strlen(SQL_FOLLOW_PREFIX)) == 0)
            delete_query(service, topic->name);
    }
}
