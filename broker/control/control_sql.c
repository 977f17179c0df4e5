/* control_sql.c - POST /v1/sql: executes SQL statements. */
#include <errno.h>
#include <stdlib.h>

#include "broker/control/routes.h"
#include "broker/sql/service.h"
#include "protocol/base/mem.h"

struct control_sql_call {
    struct sql_call call;
    struct control_request *request;
    struct control *control;
};

static void respond(struct sql_call *call, int status, struct out *body)
{
    struct control_sql_call *sql = container_of(call, struct control_sql_call, call);
    struct control_request *request = sql->request;
    request->gone = NULL;
    mem_free(sql);
    request->send(request, status, body);
}

/* End the query of a client that has disconnected. */
static void client_gone(struct control_request *request)
{
    struct control_sql_call *sql = request->context;
    struct control *control = sql->control;
    sql_service_gone(control->options.sql, &sql->call);
}

/* Read the members of the request that concern its rows. */
static struct control_sql_call *read_request(
    struct control *control, struct control_request *request)
{
    const json_t *body = request->body;
    struct control_sql_call *sql = mem_zalloc(1, sizeof(*sql));
    json_int_t rows = json_integer_value(json_object_get(body, "rows"));
    json_int_t memory = json_integer_value(json_object_get(body, "memory"));
    json_int_t timeout = json_integer_value(json_object_get(body, "timeout_ms"));
    sql->request = request;
    sql->control = control;
    request->gone = client_gone;
    request->context = sql;
    sql->call = (struct sql_call){ .as_text = json_is_true(json_object_get(body, "text")),
        .rows_max = rows > 0 ? (size_t)rows : 0,
        .memory_max = memory > 0 ? (size_t)memory : 0,
        .timeout_ms = timeout > 0 ? timeout : 0,
        .files = json_string_value(json_object_get(body, "files")),
        .done = respond };
    return sql;
}

void control_sql(struct control *control, struct control_request *request, const char *unused)
{
    const json_t *text = json_object_get(request->body, "sql");
    if (!json_is_string(text)) {
        control_refuse(request, 400, "expected {\"sql\": text}");
        return;
    }
    struct control_sql_call *sql = read_request(control, request);
    sql->call.text = bytes_of(json_string_value(text), json_string_length(text));
    sql_service_execute(control->options.sql, &sql->call);
}

static void refuse_id(struct control_request *request, const char *id)
{
    control_refuse(request, 404, "there is no query %s", id);
}

static bool read_id(const char *id, uint64_t *ret)
{
    char *end;
    errno = 0;
    *ret = strtoull(id, &end, 10);
    return !errno && !*end && *id;
}

void control_sql_next(struct control *control, struct control_request *request, const char *id)
{
    uint64_t cursor;
    if (read_id(id, &cursor))
        sql_service_next(control->options.sql, cursor, &read_request(control, request)->call);
    else
        refuse_id(request, id);
}

void control_sql_cancel(struct control *control, struct control_request *request, const char *id)
{
    uint64_t cursor;
    if (read_id(id, &cursor) && sql_service_cancel(control->options.sql, cursor))
        control_respond(request, 200, json_object());
    else
        refuse_id(request, id);
}
