/* follow.c - see follow.h. */
#include "broker/sql/follow.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/sql/operation.h"
#include "processors/engine/listing.h"
#include "processors/sql/language/names.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "protocol/text/c_locale.h"

/* ---- start ----------------------------------------------------------------------------------- */

/* Overwrite LIMIT and its number with spaces: the cursor counts the rows. Returns false if
 * the number is not a constant. */
static bool take_limit(const struct sql_statement *statement, char *text, struct follow *follow)
{
    const struct sql_query *query = statement->query;
    const struct sql_expr *limit = query->limit;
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
    follow->limited = true;
    follow->left = (uint64_t)limit->constant.i;
    return true;
}

/* Make the statement of the temporary query, and append the declaration of its topic. */
static char *make_query(struct sql_service *service, const struct follow *follow,
    const struct sql_statement *statement, const char *select, bool table, struct out *declaration,
    struct sql_error *error)
{
    struct out text = { 0 };
    out_text(&text, table ? "CREATE TABLE " : "CREATE STREAM ");
    sql_name_write(&text, bytes_text(follow->name));
    out_printf(&text, " AS %s", select);
    bool valid = sql_catalog_check(&service->catalog, statement, bytes_of(text.data, text.len),
        sql_module_check, declaration, error);
    char *query = valid ? mem_strndup((const char *)text.data, text.len) : NULL;
    out_done(&text);
    return query;
}

static void query_runs(struct operation *operation)
{
    sql_cursor_open(operation->service, operation->call, operation->follow);
    operation->follow = NULL;
    operation_free(operation);
}

static void topic_ready(struct operation *operation)
{
    operation_start_query(operation, query_runs);
}

void sql_follow_open(struct sql_service *service, struct sql_call *call)
{
    const struct sql_statement *statement = call->execution->statement;
    struct follow *follow = mem_zalloc(1, sizeof(*follow));
    struct sql_error error = { 0 }, as_table = { 0 };
    struct out declaration = { 0 };
    struct bytes text = call->execution->text;
    char *select = mem_strndup((const char *)text.data, text.len), *query = NULL;
    (void)snprintf(
        follow->name, sizeof(follow->name), SQL_FOLLOW_PREFIX "%" PRIu64, ++service->last_id);
    if (!take_limit(statement, select, follow)) {
        sql_fail(&error, statement->place.at, statement->place.end,
            "with EMIT, LIMIT must be a number, and OFFSET is not possible");
    } else {
        query = make_query(service, follow, statement, select, false, &declaration, &error);
        if (!query) {
            declaration.len = 0;
            query = make_query(service, follow, statement, select, true, &declaration, &as_table);
        }
    }
    mem_free(select);
    if (!query) {
        sql_call_refuse(call, 400, *as_table.text ? &as_table : &error);
        sql_follow_free(follow);
        out_done(&declaration);
        return;
    }
    struct operation *operation = operation_create(service, call);
    operation->follow = follow;
    operation->entry.name = mem_strdup(follow->name);
    operation->topic = mem_strdup(follow->name);
    operation->entry.processor = mem_strdup(follow->name);
    operation->entry.query = query;
    error = (struct sql_error){ 0 };
    CHECK(sql_script_read(&follow->script, bytes_of(declaration.data, declaration.len), &error) ==
              0 &&
          follow->script.relation_count == 1);
    out_done(&declaration);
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
