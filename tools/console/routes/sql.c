/*
 * sql.c - see sql.h.
 *
 * The console parses each statement itself, for two reasons. A read-only console must refuse
 * statements that write. And the page needs the key columns of a continuous query.
 */
#include "tools/console/routes/sql.h"

#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "protocol/base/mem.h"
#include "tools/cli/control.h"
#include "tools/cli/text.h"
#include "tools/console/routes/status.h"

/* ---- statements ----------------------------------------------------------------------------- */

/* Return whether a statement leaves the cluster as it is. The topic and the processor that SELECT
 * ... EMIT CHANGES creates are deleted when the query ends. */
static bool only_reads(const struct sql_statement *statement)
{
    return statement->kind == STATEMENT_SELECT || statement->kind == STATEMENT_SHOW ||
           statement->kind == STATEMENT_DESCRIBE || statement->kind == STATEMENT_EXPLAIN ||
           statement->kind == STATEMENT_EMPTY;
}

/* Return the name of a column without its relation, or an empty text for other expressions. */
static struct bytes column_name(const struct sql_expr *expr)
{
    return expr->kind == EXPR_COLUMN ? expr->names[expr->name_count - 1] : bytes_text("");
}

static bool is_window_column(const struct sql_expr *expr)
{
    struct bytes name = column_name(expr);

    return word_equal(name, "window_start") || word_equal(name, "window_end") ||
           word_equal(name, "window_time");
}

/* Return whether `group`, an expression of GROUP BY, refers to the SELECT item at `position`: by
 * the same expression, by the item's name, or by its number. */
static bool is_item(
    struct bytes text, const struct sql_query *query, size_t position, const struct sql_expr *group)
{
    const struct sql_item *item = &query->items[position];
    const struct sql_place a = item->expr->place, b = group->place;
    struct bytes name = column_name(group);

    if (group->kind == EXPR_LITERAL)
        return group->constant.tag == VALUE_INT && group->constant.i == (int64_t)position + 1;
    if (name.len && (word_same(name, column_name(item->expr)) || word_same(name, item->name)))
        return true;
    return word_same(
        bytes_of(text.data + a.at, a.end - a.at), bytes_of(text.data + b.at, b.end - b.at));
}

/* Append the positions of the columns that identify a row of a continuous query, as an array. It is
 * empty if the rows do not replace each other, or if the result lacks a part of the key. */
static void write_keys(struct out *out, struct bytes text, const struct sql_query *query)
{
    bool has_window = !query->from || !query->from->window.kind;
    bool complete = query->group_count > 0 && !query->set;
    bool *is_key = mem_zalloc(query->item_count + 1, sizeof(*is_key));
    size_t count = 0;

    for (size_t i = 0; i < query->item_count; i++)
        if (is_window_column(query->items[i].expr))
            is_key[i] = has_window = true;
    for (size_t i = 0; i < query->group_count; i++) {
        bool found = is_window_column(query->groups[i]);
        for (size_t j = 0; j < query->item_count && !found; j++)
            if (is_item(text, query, j, query->groups[i]))
                is_key[j] = found = true;
        complete = complete && found;
    }
    out_text(out, "[");
    for (size_t i = 0; i < query->item_count && complete && has_window; i++)
        if (is_key[i])
            out_printf(out, "%s%zu", count++ ? "," : "", i);
    out_text(out, "]");
    mem_free(is_key);
}

/* ---- requests ------------------------------------------------------------------------------- */

static void respond(struct http *http, int status, const struct out *json)
{
    http_respond(http, status, "application/json", "Cache-Control: no-store\r\n",
        bytes_of(json->data, json->len));
}

/* Send a request to the broker, and forward the response to the page. Unless `keys` is empty, this
 * JSON array is added to the response. If the page disconnects first, the broker ends the query. */
static void pass(struct http *http, struct control_socket *control, const char *method,
    const char *path, json_t *body, const struct out *keys)
{
    struct out response = { 0 }, json = { 0 };
    int code = control_request_text(control, method, path, body, &response);

    if (code == EXIT_INTERRUPTED) {
        http->closing = true;
    } else if (code && !response.len) {
        http_error(http, code == EXIT_UNREACHABLE ? 504 : 502, "%s", control->error);
    } else if (code || !keys->len) {
        respond(http, code ? 400 : 200, &response);
    } else { /* the response is an object */
        out_text(&json, "{\"keys\":");
        out_bytes(&json, keys->data, keys->len);
        out_text(&json, ",");
        out_bytes(&json, response.data + 1, response.len - 1);
        respond(http, 200, &json);
    }
    out_done(&response);
    out_done(&json);
}

static bool wait_for_broker(void *context, int fd)
{
    return http_wait_for(context, fd);
}

/* POST a request for a page of rows to the broker, with the page size from `request` and with
 * `statement` unless it is empty. Forwards the response to the page. */
static void request_rows(struct console *console, struct http *http, const char *path,
    const json_t *request, struct bytes statement, const struct out *keys)
{
    struct control_socket control = {
        .socket = console->socket, .wait = wait_for_broker, .context = http
    };
    json_t *body = json_pack("{s:b}", "text", 1);
    json_t *rows = json_object_get(request, "rows");

    if (json_is_integer(rows))
        (void)json_object_set(body, "rows", rows);
    if (statement.len)
        (void)json_object_set_new(
            body, "sql", json_stringn((const char *)statement.data, statement.len));
    pass(http, &control, "POST", path, body, keys);
}

/* Respond with an error and its position in the text, as the broker does. */
static void refuse(struct http *http, const struct sql_error *error, struct bytes text)
{
    struct out message = { 0 }, json = { 0 };

    sql_error_write(&message, error, text);
    out_text(&json, "{\"error\":");
    text_json_string(&json, bytes_of(message.data, message.len));
    out_printf(&json, ",\"at\":%u,\"to\":%u}", error->at, error->end);
    respond(http, 400, &json);
    out_done(&message);
    out_done(&json);
}

static void execute(
    struct console *console, struct http *http, const json_t *request, struct bytes text)
{
    struct sql_error error = { 0 };
    struct arena arena;
    struct out keys = { 0 };
    bool complete;
    /* The broker gets the whole text, so that it reports where the next statement begins. */
    struct bytes first = bytes_of(text.data, sql_statement_end(text, &complete));

    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, first, &error);
    if (statement && statement->kind == STATEMENT_SELECT && statement->query->emit)
        write_keys(&keys, first, statement->query);
    if (!statement)
        refuse(http, &error, text);
    else if (!console->writable && !only_reads(statement))
        http_error(http, 403,
            "this console only reads (--no-write, or an address that other "
            "machines can reach without --allow-write)");
    else if (!status_has_control(console))
        cluster_respond(http, 200, json_pack("{s:b}", "available", 0));
    else
        request_rows(console, http, "/v1/sql", request, text, &keys);
    arena_done(&arena);
    out_done(&keys);
}

/* Return the body of a request, or NULL after responding with an error. */
static json_t *read_body(struct http *http)
{
    json_error_t problem;
    json_t *body = json_loadb(http->request.body.len ? (const char *)http->request.body.data : "",
        http->request.body.len, 0, &problem);

    if (!body)
        http_error(http, 400, "the body is not JSON: %s", problem.text);
    return body;
}

void console_sql_execute(struct console *console, struct http *http, const char *name)
{
    json_t *request = read_body(http);
    const json_t *text = json_object_get(request, "sql");

    if (json_is_string(text))
        execute(
            console, http, request, bytes_of(json_string_value(text), json_string_length(text)));
    else if (request)
        http_error(http, 400, "the body must be {\"sql\": text}");
    json_decref(request);
}

/* Return whether the console may access the broker's open queries; if not, send an error. */
static bool reaches_queries(struct console *console, struct http *http)
{
    if (console->socket_given || status_has_control(console))
        return true;
    http_error(http, 503, "this console has no control socket of a running broker");
    return false;
}

void console_sql_next(struct console *console, struct http *http, const char *name)
{
    if (!reaches_queries(console, http))
        return;
    json_t *request = read_body(http);
    char *path = control_path("/v1/sql/", name, "");
    const struct out none = { 0 };

    if (request)
        request_rows(console, http, path, request, bytes_of(NULL, 0), &none);
    json_decref(request);
    mem_free(path);
}

void console_sql_end(struct console *console, struct http *http, const char *name)
{
    if (!reaches_queries(console, http))
        return;
    struct control_socket control = {
        .socket = console->socket, .wait = wait_for_broker, .context = http
    };
    char *path = control_path("/v1/sql/", name, "");
    const struct out none = { 0 };

    pass(http, &control, "DELETE", path, NULL, &none);
    mem_free(path);
}
