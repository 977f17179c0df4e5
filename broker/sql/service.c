/* service.c - see service.h. */
#include "broker/sql/service.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/sql/follow.h"
#include "broker/sql/lists.h"
#include "processors/sql/catalog/declare.h"
#include "processors/sql/language/parse.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"

/* ---- responses ------------------------------------------------------------------------------- */

void sql_call_refuse(struct sql_call *call, int status, const struct sql_error *error)
{
    struct out text = { 0 }, body = { 0 };
    sql_error_write(&text, error, call->text);
    out_text(&body, "{\"error\":");
    json_write_string(&body, bytes_of(text.data, text.len));
    out_printf(&body, ",\"at\":%u,\"to\":%u}", error->at, error->end);
    out_done(&text);
    call->done(call, status, &body);
}

void sql_call_fail(struct sql_call *call, int status, const char *format, ...)
{
    char text[1024];
    struct out body = { 0 };
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    out_text(&body, "{\"error\":");
    json_write_string(&body, bytes_text(text));
    out_text(&body, "}");
    call->done(call, status, &body);
}

void sql_call_say(struct sql_call *call, const char *format, ...)
{
    struct out body = { 0 };
    va_list args;
    va_start(args, format);
    int len = vsnprintf(NULL, 0, format, args);
    va_end(args);
    CHECK(len >= 0);
    char *text = mem_alloc((size_t)len + 1);
    va_start(args, format);
    (void)vsnprintf(text, (size_t)len + 1, format, args);
    va_end(args);
    out_text(&body, "{\"message\":");
    json_write_string(&body, bytes_text(text));
    out_printf(&body, ",\"end\":%zu}", call->end);
    mem_free(text);
    call->done(call, 200, &body);
}

/* ---- declarations ---------------------------------------------------------------------------- */

static bool declare(void *context, struct bytes name, struct out *script)
{
    const struct storage *storage = ((const struct sql_service *)context)->broker->storage;
    struct catalog_entry entry;
    if (catalog_find(storage, name, &entry)) {
        out_printf(script, "%s;\n", entry.declaration);
        catalog_entry_done(&entry);
    } else if (storage_topic(storage, name)) {
        sql_catalog_topic(script, name);
    } else {
        return false;
    }
    return true;
}

struct offering {
    void (*offer)(void *user, const char *name);
    void *user;
};

static bool offer_entry(void *context, const struct catalog_entry *entry)
{
    const struct offering *offering = context;
    offering->offer(offering->user, entry->name);
    return true;
}

static void each_name(void *context, void (*offer)(void *user, const char *name), void *user)
{
    const struct storage *storage = ((const struct sql_service *)context)->broker->storage;
    struct offering offering = { offer, user };
    catalog_each(storage, offer_entry, &offering);
    for (const struct topic *topic = NULL; (topic = storage_topic_next(storage, topic));)
        offer(user, topic->name);
}

bool sql_service_declare(struct sql_service *service, const struct sql_query *query,
    struct out *script, struct sql_error *error)
{
    const struct sql_catalog catalog = { declare, each_name, service };
    return sql_catalog_declare(&catalog, query, script, error);
}

bool sql_service_declare_all(struct sql_service *service, const struct sql_statement *statement,
    struct out *script, struct sql_error *error)
{
    struct catalog_entry entry;
    if (statement->kind == STATEMENT_INSERT &&
        catalog_find(service->broker->storage, statement->name, &entry)) {
        out_printf(script, "%s;\n", entry.declaration);
        catalog_entry_done(&entry);
    }
    return sql_service_declare(service, statement->query, script, error);
}

/* ---- statements ------------------------------------------------------------------------------ */

static void select_rows(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    struct out declarations = { 0 };
    struct sql_error error = { 0 };
    if (sql_service_declare(service, statement->query, &declarations, &error)) {
        sql_cursor_open(service, call, bytes_of(call->text.data, call->end), &declarations);
        return;
    }
    out_done(&declarations);
    sql_call_refuse(call, 400, &error);
}

/* Execute SHOW as a SELECT. */
static void show(
    struct sql_service *service, struct sql_call *call, const struct sql_statement *statement)
{
    struct out text = { 0 }, none = { 0 };
    out_printf(&text, "SELECT * FROM system.%.*s", (int)statement->name.len,
        (const char *)statement->name.data);
    sql_cursor_open(service, call, bytes_of(text.data, text.len), &none);
    out_done(&text);
}

void sql_service_execute(struct sql_service *service, struct sql_call *call)
{
    struct arena arena;
    struct sql_error error = { 0 };
    bool complete;
    call->end = sql_statement_end(call->text, &complete);
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement =
        sql_parse(&arena, bytes_of(call->text.data, call->end), &error);
    if (!statement)
        sql_call_refuse(call, 400, &error);
    else if (statement->kind == STATEMENT_SELECT && !statement->query->emit)
        select_rows(service, call, statement);
    else if (statement->kind == STATEMENT_SELECT)
        sql_follow_open(service, call, statement);
    else if (statement->kind == STATEMENT_SHOW)
        show(service, call, statement);
    else
        sql_execute_statement(service, call, statement);
    arena_done(&arena);
}

/* ---- the service ----------------------------------------------------------------------------- */

void sql_service_open(struct sql_service *service, struct broker *broker, struct workers *workers,
    void (*wake)(void *context), void *context)
{
    *service = (struct sql_service){ .broker = broker, .workers = workers };
    list_init(&service->cursors);
    list_init(&service->renaming);
    log_source_init(&service->source, broker);
    service->source.wake = wake;
    service->source.list = sql_service_list;
    service->source.context = context;
    service->source.lists = service;
    service->last_id = (uint64_t)clock_wall_ms(broker->platform->clock); /* new after a restart */
    sql_follow_clean(service);
    sql_queries_start(service);
}

void sql_service_turn(struct sql_service *service)
{
    if (!service->broker)
        return;
    log_source_turn(&service->source);
    sql_cursors_turn(service);
}

void sql_service_stop(struct sql_service *service)
{
    if (!service->broker || service->stopping)
        return;
    service->stopping = true;
    atomic_store(&service->ended, true);
    sql_cursors_stop(service);
    sql_renames_stop(service, NULL);
    log_source_end(&service->source);
}

void sql_service_abandon(struct sql_service *service)
{
    if (service->broker)
        log_source_abandon(&service->source);
}

void sql_service_done(struct sql_service *service)
{
    if (!service->broker)
        return;
    CHECK(list_empty(&service->cursors));
    log_source_done(&service->source);
    service->broker = NULL;
}
