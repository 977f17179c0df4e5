/* sql_broker.c - lets the broker execute statements, by its control socket. See sql.h. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "processors/sql/language/token.h"
#include "protocol/base/mem.h"
#include "protocol/formats/json/json.h"
#include "tools/cli/control.h"
#include "tools/commands/sql/sql.h"

struct broker_backend {
    struct sql_backend backend;
    char *socket;
};

/* The members of a response. */
struct page {
    struct bytes columns, rows, next, message, reason, skipped, warning, end, continuous;
};

static void read_page(const struct out *response, struct page *ret)
{
    const struct {
        const char *name;
        struct bytes *value;
    } members[] = { { "columns", &ret->columns }, { "rows", &ret->rows }, { "next", &ret->next },
        { "message", &ret->message }, { "reason", &ret->reason }, { "skipped", &ret->skipped },
        { "warning", &ret->warning }, { "end", &ret->end }, { "continuous", &ret->continuous } };
    struct json_iter iter;
    struct json_string name;
    struct bytes value;
    *ret = (struct page){ 0 };
    if (!json_open(&iter, json_value(bytes_of(response->data, response->len))))
        return;
    while (json_next(&iter, &name, &value)) {
        for (size_t i = 0; i < ARRAY_COUNT(members); i++) {
            if (json_string_is(&name, bytes_text(members[i].name)))
                *members[i].value = value;
        }
    }
}

static uint64_t number_of(struct bytes value)
{
    return value.data ? strtoull((const char *)value.data, NULL, 10) : 0;
}

/* Return the text of a JSON string in new memory, or "" if the value is not a string. */
static char *text_of(struct bytes value)
{
    struct json_string string;
    const char *at = (const char *)value.data;
    if (!value.len || *at != '"' || !json_read_string(at + 1, at + value.len, &string))
        return mem_strdup("");
    char *text = mem_alloc(string.raw.len + 1);
    text[json_unescape(string.raw, text)] = '\0';
    return text;
}

static void report_doubts(const struct broker_backend *broker, const struct page *page)
{
    uint64_t skipped = number_of(page->skipped);
    char *warning = text_of(page->warning);
    if (*warning)
        sql_complain(&broker->backend, "%s", warning);
    mem_free(warning);
    if (!skipped)
        return;
    char *reason = text_of(page->reason);
    sql_complain_skipped(&broker->backend, skipped, reason);
    mem_free(reason);
}

/* Wait for the response to a request. A signal ends the wait. */
static bool wait_for_broker(void *context, int fd)
{
    struct interrupt *interrupt = context;
    while (!interrupt_wait(interrupt, fd, -1)) {
        if (interrupt_happened(interrupt))
            return false;
    }
    return true;
}

/* End a query whose next page is not wanted. */
static void cancel(const struct broker_backend *broker, const char *path)
{
    struct control_socket control = { .socket = broker->socket, .timeout_s = 10 };
    struct out ignored = { 0 };
    (void)!control_request_text(&control, "DELETE", path, NULL, &ignored);
    out_done(&ignored);
}

/* Print the pages of a result. The first one is in `response`. */
static int print_pages(
    struct broker_backend *broker, struct out *response, struct sql_printer *printer)
{
    struct interrupt *interrupt = broker->backend.interrupt;
    struct control_socket control = {
        .socket = broker->socket, .wait = wait_for_broker, .context = interrupt
    };
    struct page page;
    for (;;) {
        read_page(response, &page);
        sql_print_columns(printer, page.columns);
        bool full = !sql_print_rows(printer, page.rows);
        char *id = text_of(page.next);
        if (!*id) {
            mem_free(id);
            break;
        }
        if (page.continuous.data && *page.continuous.data == 't')
            sql_print_flush(printer); /* the next row may come much later */
        char *path = control_path("/v1/sql/", id, "");
        mem_free(id);
        out_done(response);
        int code = full || interrupt_happened(interrupt)
                       ? EXIT_INTERRUPTED
                       : control_request_text(&control, "POST", path, json_object(), response);
        if (full || interrupt_happened(interrupt)) {
            cancel(broker, path);
            code = EXIT_INTERRUPTED;
        } else if (code) {
            sql_complain(&broker->backend, "%s", control.error);
        }
        mem_free(path);
        if (code)
            return code;
    }
    sql_print_flush(printer);
    report_doubts(broker, &page);
    return EXIT_DONE;
}

static int execute(
    struct sql_backend *backend, struct bytes text, struct sql_printer *printer, size_t *ret_end)
{
    struct broker_backend *broker = container_of(backend, struct broker_backend, backend);
    const struct sql_settings *settings = backend->settings;
    struct control_socket control = {
        .socket = broker->socket, .wait = wait_for_broker, .context = backend->interrupt
    };
    struct out response = { 0 };
    struct page page;
    if (text.len > SQL_TEXT_MAX) {
        sql_complain(backend, "the statement is longer than %d bytes", SQL_TEXT_MAX);
        return EXIT_FAILED;
    }
    json_t *body = json_pack("{s:s%, s:I}", "sql", (const char *)text.data, text.len, "memory",
        (json_int_t)settings->memory_mb << 20);
    if (!body) {
        sql_complain(backend, "the statement is not valid UTF-8");
        return EXIT_FAILED;
    }
    char *directory = getcwd(NULL, 0);
    if (directory)
        (void)json_object_set_new(body, "files", json_string(directory));
    mem_free(directory);
    if (settings->common.timeout_s)
        (void)json_object_set_new(
            body, "timeout_ms", json_integer(settings->common.timeout_s * 1000));
    int code = control_request_text(&control, "POST", "/v1/sql", body, &response);
    if (code && code != EXIT_INTERRUPTED)
        sql_complain(backend, "%s", control.error);
    if (!code) {
        read_page(&response, &page);
        *ret_end = number_of(page.end);
        char *message = text_of(page.message);
        if (*message)
            sql_print_message(printer, message);
        mem_free(message);
        if (page.columns.data)
            code = print_pages(broker, &response, printer);
    }
    out_done(&response);
    return code;
}

static void close_broker(struct sql_backend *backend)
{
    struct broker_backend *broker = container_of(backend, struct broker_backend, backend);
    mem_free(broker->socket);
    mem_free(broker);
}

struct sql_backend *sql_broker_open(const struct sql_settings *settings)
{
    struct broker_backend *broker = mem_zalloc(1, sizeof(*broker));
    broker->backend =
        (struct sql_backend){ .settings = settings, .execute = execute, .close = close_broker };
    broker->socket = control_socket_path(settings->socket);
    return &broker->backend;
}
