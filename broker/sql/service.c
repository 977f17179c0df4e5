/* service.c - see service.h. */
#include "broker/sql/service.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/sql/follow.h"
#include "broker/sql/job.h"
#include "broker/sql/lists.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"

/* ---- responses ------------------------------------------------------------------------------- */

void sql_call_respond(struct sql_call *call, int status, struct out *body)
{
    sql_execution_close(call->execution);
    call->execution = NULL;
    sql_job_free(call->job);
    call->job = NULL;
    call->done(call, status, body);
}

/* Respond with {"error": text} and the position of the error in the statement. */
static void refuse(struct sql_call *call, const struct sql_error *error, const char *note)
{
    struct out text = { 0 }, body = { 0 };
    sql_error_write(&text, error, call->text);
    out_text(&text, note);
    out_text(&body, "{\"error\":");
    json_write_string(&body, bytes_of(text.data, text.len));
    out_printf(&body, ",\"at\":%u,\"to\":%u}", error->at, error->end);
    out_done(&text);
    sql_call_respond(call, 400, &body);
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
    sql_call_respond(call, status, &body);
}

static int http_status(int status)
{
    switch (status) {
    case -ENODATA:
    case -ENOMEM: return 400;
    case -ENOENT: return 404;
    case -EEXIST: return 409;
    default: return 503;
    }
}

void sql_call_fail_as(struct sql_call *call, const struct sql_reply *reply, const char *note)
{
    struct bytes message = bytes_or_empty(bytes_of(reply->message.data, reply->message.len));
    if (reply->status == -EINVAL)
        refuse(call, &reply->error, note);
    else if (reply->status == -ECANCELED)
        sql_call_fail(call, 503, "the query was cancelled%s", note);
    else if (reply->status == -EOVERFLOW)
        sql_call_fail(
            call, 400, "the groups have committed more than %d offsets%s", SQL_OFFSETS_MAX, note);
    else
        sql_call_fail(call, http_status(reply->status), "%.*s%s", (int)message.len,
            (const char *)message.data, note);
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
    sql_call_respond(call, 200, &body);
}

/* ---- the service ----------------------------------------------------------------------------- */

void sql_service_open(struct sql_service *service, struct broker *broker, struct workers *workers,
    void (*wake)(void *context), void *context)
{
    *service = (struct sql_service){ .broker = broker, .workers = workers };
    service->catalog = catalog_of(broker->storage);
    list_init(&service->cursors);
    list_init(&service->renaming);
    list_init(&service->inserts);
    list_init(&service->queue);
    list_init(&service->jobs);
    list_init(&service->idle);
    log_source_init(&service->source, broker);
    service->source.wake = wake;
    service->source.list = sql_service_list;
    service->source.context = context;
    service->source.lists = service;
    /* unique across restarts */
    service->last_id = (uint64_t)clock_wall_ms(broker->platform->clock);
    sql_follow_clean(service);
    sql_queries_start(service);
}

void sql_service_turn(struct sql_service *service)
{
    if (!service->broker)
        return;
    log_source_turn(&service->source);
    sql_cursors_turn(service);
    sql_inserts_turn(service);
    sql_jobs_turn(service);
}

void sql_service_stop(struct sql_service *service)
{
    if (!service->broker || service->stopping)
        return;
    service->stopping = true;
    sql_cursors_stop(service);
    sql_jobs_stop(service);
    sql_inserts_turn(service);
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
