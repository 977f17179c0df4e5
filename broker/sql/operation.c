/* operation.c - see operation.h. */
#include "broker/sql/operation.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/request/client_log.h"
#include "broker/sql/follow.h"
#include "broker/topics/topic_change.h"
#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"
#include "protocol/text/url_passwords.h"
#include "storage/write/error_text.h"

struct operation *operation_create(struct sql_service *service, struct sql_call *call)
{
    struct operation *operation = mem_zalloc(1, sizeof(*operation));
    operation->service = service;
    operation->call = call;
    return operation;
}

void operation_free(struct operation *operation)
{
    sql_entry_done(&operation->entry);
    mem_free(operation->topic);
    mem_free(operation->script);
    mem_free(operation->old_declaration);
    mem_free(operation->old_query);
    sql_follow_free(operation->follow);
    mem_free(operation);
}

/* Write the statement's change to the audit log. Skip this if no step has begun. */
static void log_change(const struct operation *operation)
{
    struct broker *broker = operation->service->broker;
    struct out line = { 0 };
    if (!operation->call || !operation->next ||
        !(operation->says_declaration || *operation->message) ||
        !audit_has_room(broker, CLIENT_LOG_CHANGE))
        return;
    if (operation->says_declaration)
        out_printf(&line, "audit: SQL: %s is declared.", operation->entry.name);
    else
        out_printf(&line, "audit: SQL: %s", operation->message);
    audit_end(broker, CLIENT_LOG_CHANGE, &line);
}

void operation_finish(struct operation *operation)
{
    log_change(operation);
    if (operation->call) {
        char *shown = operation->says_declaration
                          ? url_passwords_hide(mem_strdup(operation->entry.declaration))
                          : NULL;
        sql_call_say(operation->call, "%s", shown ? shown : operation->message);
        mem_free(shown);
    }
    operation_free(operation);
}

void operation_fail(struct operation *operation, int status, const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (operation->call)
        sql_call_fail(operation->call, status, "%s", text);
    else
        platform_log(operation->service->broker->platform, LOG_WARNING, "query '%s': %s",
            operation->entry.name, text);
    operation_free(operation);
}

/* ---- the catalog ----------------------------------------------------------------------------- */

static void stored(struct write_batch *writes)
{
    struct operation *operation = container_of(writes, struct operation, writes);
    write_batch_done(writes);
    operation->next(operation);
}

static void commit(struct operation *operation, void (*next)(struct operation *operation))
{
    operation->next = next;
    int r = log_commit(operation->service->broker->storage, &operation->writes);
    if (r == 0)
        return;
    write_batch_done(&operation->writes);
    operation_fail(operation, 503, "can't store the declaration: %s",
        storage_error_text(operation->service->broker->storage, r));
}

void operation_move_entry(
    struct operation *operation, const char *before, void (*next)(struct operation *operation))
{
    write_batch_init(&operation->writes, stored);
    if (before)
        catalog_delete(&operation->writes, bytes_text(before));
    catalog_put(&operation->writes, &operation->entry);
    commit(operation, next);
}

void operation_store_entry(struct operation *operation, void (*next)(struct operation *operation))
{
    operation_move_entry(operation, NULL, next);
}

void operation_delete_entry(struct operation *operation, void (*next)(struct operation *operation))
{
    write_batch_init(&operation->writes, stored);
    catalog_delete(&operation->writes, bytes_text(operation->entry.name));
    commit(operation, next);
}

/* ---- topics ---------------------------------------------------------------------------------- */

static void topic_changed(void *context)
{
    struct operation *operation = context;
    operation->next(operation);
}

/* Return the topic's override of a setting, or NULL if the broker's default applies. */
static const char *own_setting(const struct topic *topic, const char *name)
{
    for (size_t i = 0; topic && i < topic->entry_count; i++) {
        if (strcmp(topic->entries[i].name, name) == 0)
            return topic->entries[i].value;
    }
    return NULL;
}

/* Return the property `partitions` of a statement, or 0 if it has none. */
static int32_t partitions_of(const struct sql_statement *statement)
{
    struct sql_value partitions = value_int(0);
    if (sql_property(statement, "partitions").data)
        (void)sql_text_read(
            sql_property(statement, "partitions"), sql_type_of(SQL_BIGINT), &partitions);
    return (int32_t)partitions.i;
}

/* Return the retention of a query's topic. The rows of open windows have the time of their start,
 * so a retention that is shorter than the window must count from its end. */
static int64_t outlast_window(const struct sql_statement *statement, int64_t ms)
{
    const struct sql_from *from = statement->query ? statement->query->from : NULL;
    while (from && from->window.kind == WINDOW_NONE && from->query)
        from = from->query->from;
    bool early =
        from && from->window.kind != WINDOW_SESSION && statement->query->emit != EMIT_FINAL;
    return early && ms >= 0 && ms <= from->window.size_ms ? ms + from->window.size_ms : ms;
}

/* Return the property `retention` of a statement in ms, or else the RETENTION of its WINDOW clause;
 * -1 if it has neither. */
static int64_t retention_of(const struct sql_statement *statement)
{
    int64_t ms;
    if (sql_interval_text(sql_property(statement, "retention"), &ms))
        return outlast_window(statement, ms);
    const struct sql_from *from = statement->query ? statement->query->from : NULL;
    while (from && !from->window.retention_ms && from->query)
        from = from->query->from;
    return from && from->window.retention_ms > 0 && !statement->dialect_7
               ? outlast_window(statement, from->window.retention_ms)
               : -1;
}

/* Add a note to the response if the existing topic has other settings than the statement. */
static void note_differences(
    struct operation *operation, const struct sql_statement *statement, const struct topic *topic)
{
    int64_t ms = retention_of(statement);
    bool retention = ms >= 0 && (topic->config.retention_ms != ms ||
                                    !(topic->config.cleanup_policy & CLEANUP_DELETE));
    bool partitions = partitions_of(statement) && partitions_of(statement) != topic->log_count;
    size_t len = strlen(operation->message);
    if (retention || partitions)
        (void)snprintf(operation->message + len, sizeof(operation->message) - len,
            " Its topic exists already, so %s no effect; see `millrace topics alter`.",
            !partitions  ? "retention has"
            : !retention ? "partitions has"
                         : "partitions and retention have");
    len = strlen(operation->message);
    if (statement->table && ms < 0 && (topic->config.cleanup_policy & CLEANUP_DELETE) &&
        (topic->config.retention_ms >= 0 || topic->config.retention_bytes >= 0))
        (void)snprintf(operation->message + len, sizeof(operation->message) - len,
            " The retention of its topic deletes old rows; cleanup.policy=compact would keep "
            "them.");
}

void operation_create_topic(struct operation *operation, const struct sql_statement *statement,
    struct bytes like, void (*next)(struct operation *operation))
{
    struct broker *broker = operation->service->broker;
    const struct topic *topic = storage_topic(broker->storage, bytes_text(operation->topic));
    if (topic) {
        if (statement)
            note_differences(operation, statement, topic);
        next(operation);
        return;
    }
    if (statement && !statement->dialect_7 && sql_property(statement, "replicas").data &&
        !sql_property_is(statement, "replicas", "1") && !broker->config->replication_factor_clamp) {
        operation_fail(operation, 400,
            "replicas is larger than the number of brokers, 1 (see replication.factor.clamp)");
        return;
    }
    char names[2][24] = { "cleanup.policy", "retention.ms" }, policy[24], kept[32];
    struct topic_config_entry entries[2] = { { names[0], policy }, { names[1], kept } };
    bool table = statement && statement->table;
    int64_t ms = statement ? retention_of(statement) : -1;
    const char *inherited =
        own_setting(like.data ? storage_topic(broker->storage, like) : NULL, "retention.ms");
    /* A table deletes old rows only if its own CREATE statement sets a retention. */
    (void)snprintf(policy, sizeof(policy), "%s", ms >= 0 ? "compact,delete" : "compact");
    if (ms >= 0)
        (void)snprintf(kept, sizeof(kept), "%lld", (long long)ms);
    else
        (void)snprintf(kept, sizeof(kept), "%s", inherited ? inherited : "");
    int32_t partitions = statement ? partitions_of(statement) : 1;
    struct topic_change change = { .broker = broker,
        .name = operation->topic,
        .partitions = partitions ? partitions : operation->partitions,
        .entries = table ? entries : entries + 1,
        .entry_count = (size_t)table + (*kept != '\0'),
        .done = topic_changed,
        .context = operation };
    operation->next = next;
    if (topic_change_create(&change))
        operation_fail(operation, change.code ? 400 : 503, "%s", change.text);
}

void operation_delete_topic(struct operation *operation, void (*next)(struct operation *operation))
{
    struct topic_change change = { .broker = operation->service->broker,
        .name = operation->topic,
        .done = topic_changed,
        .context = operation };
    if (!storage_topic(operation->service->broker->storage, bytes_text(operation->topic))) {
        next(operation);
        return;
    }
    operation->next = next;
    if (topic_change_delete(&change))
        operation_fail(operation, 503, "%s", change.text);
}

/* ---- queries --------------------------------------------------------------------------------- */

static void started(struct processors_load *load, int status)
{
    struct operation *operation = container_of(load, struct operation, load);
    if (status && operation->refused)
        operation->refused(operation);
    else if (status)
        operation_fail(operation, status == -EEXIST ? 409 : 400, "%s", load->error);
    else
        operation->next(operation);
}

/* Build the processor's script: the declarations of the query's inputs, followed by the query.
 * Returns false on an error. */
static bool make_script(
    struct operation *operation, struct sql_error *error, struct bytes *ret_start)
{
    struct out script = { 0 };
    sql_entry_parse(&operation->entry);
    const struct sql_statement *statement = operation->entry.statement;
    bool made = sql_catalog_script(&operation->service->catalog, &operation->entry, &script, error);
    if (made) {
        struct bytes start = sql_property(statement, "start"),
                     idle = sql_property(statement, "idle");
        int64_t idle_ms;
        if (start.data)
            *ret_start =
                word_equal(start, "latest") ? bytes_text("latest") : bytes_text("earliest");
        struct bytes memory = sql_property(statement, "memory");
        (void)snprintf(operation->memory, sizeof(operation->memory), "%.*s", (int)memory.len,
            memory.data ? (const char *)memory.data : "");
        if (idle.data && sql_interval_text(idle, &idle_ms))
            (void)snprintf(operation->idle, sizeof(operation->idle), "%lld", (long long)idle_ms);
        mem_free(operation->script);
        operation->script = mem_strndup((const char *)script.data, script.len);
    }
    out_done(&script);
    return made;
}

void operation_start_query(struct operation *operation, void (*next)(struct operation *operation))
{
    struct sql_error error = { 0 };
    struct bytes start = { NULL, 0 };
    size_t count = 0;
    if (!make_script(operation, &error, &start)) {
        operation_fail(operation, 400, "%s", error.text);
        return;
    }
    operation->settings[count++] = (struct setting){ SQL_MODULE_KEY, operation->script };
    if (start.data)
        operation->settings[count++] = (struct setting){ "start", (const char *)start.data };
    if (*operation->idle)
        operation->settings[count++] = (struct setting){ "idle.ms", operation->idle };
    if (*operation->memory)
        operation->settings[count++] = (struct setting){ "state.bytes.max", operation->memory };
    operation->next = next;
    operation->load = (struct processors_load){ .file = "builtin:sql",
        .name = operation->entry.processor,
        .settings = operation->settings,
        .setting_count = count,
        .replace = operation->replace,
        .done = started };
    processors_load(operation->service->broker->processors, &operation->load);
}

static void stopped(struct processors_unload *unload, int status)
{
    struct operation *operation = container_of(unload, struct operation, unload);
    if (status && status != -ENOENT)
        operation_fail(operation, 503, "%s", unload->error);
    else
        operation->next(operation);
}

void operation_stop_query(
    struct operation *operation, bool forget, void (*next)(struct operation *operation))
{
    operation->next = next;
    operation->unload = (struct processors_unload){ .name = operation->entry.processor,
        .forget = forget,
        .keep_dead_letters = true,
        .done = stopped };
    processors_unload(operation->service->broker->processors, &operation->unload);
}
