/*
 * process_query.c - `millrace process query NAME STORE [KEY]`: reads the state of a running
 * processor.
 *
 * The broker returns the rows in many responses and in no order. So this command collects and sorts
 * them. With --limit, it keeps only the first rows, and stops requesting the keys after those rows.
 */
#include "tools/commands/process/process_query.h"

#include <stdio.h>

#include "broker/control/state_json.h"
#include "protocol/base/mem.h"
#include "storage/platform/clock.h"
#include "tools/cli/control.h"
#include "tools/cli/line.h"
#include "tools/cli/print_json.h"
#include "tools/cli/when.h"
#include "tools/commands/process/state_rows.h"

enum { ROWS_SPARE = 10000 }; /* with --limit: sort and cut at this many extra rows */

#define FIELD(member) offsetof(struct process_query_settings, member)
const struct option process_query_options[] = {
    { 0, "from", "KEY", "only this key and those after it, in the order of bytes", NULL,
        OPTION_TEXT, FIELD(from), 0, 0 },
    { 0, "to", "KEY", "only the keys before this one", NULL, OPTION_TEXT, FIELD(to), 0, 0 },
    { 0, "prefix", "TEXT", "only the keys that begin with TEXT", NULL, OPTION_TEXT, FIELD(prefix),
        0, 0 },
    { 'n', "limit", "N", "only the first N rows; 0: all", "0", OPTION_INTEGER, FIELD(limit), 0,
        INT64_MAX / 2 },
    { 0, "time", "WHEN",
        "only windows that contain this time, or the values of a timed store at\n"
        "this time: 2026-01-31T12:30:00Z, @UNIX_MS, -90s, -10m, -2h, -1d",
        NULL, OPTION_TEXT, FIELD(time), 0, 0 },
    { 0 },
};
#undef FIELD

const char process_query_details[] =
    "STORE is the name of a store, or `timers`. Rows come in the order of their keys. Of windows,\n"
    "those that are open have rows. The state is that of the last commit. Keys may have the\n"
    "escapes \\n \\r \\t \\0 \\\\ \\xHH.\n"
    "\n"
    "Examples:\n"
    "  millrace process query wordcount seen the\n"
    "  millrace process query wordcount seen --prefix th --limit 10\n"
    "  millrace process query hashtags counts --time -1m --json | jq .number\n";

/* ---- the request ----------------------------------------------------------------------------- */

static void set_key(json_t *body, const char *name, const char *text)
{
    struct out key = { 0 };
    if (!text)
        return;
    line_separator(text, &key);
    state_json_set(body, name, bytes_or_empty(bytes_of(key.data, key.len)));
    out_done(&key);
}

/* Set the body of the request. Returns EXIT_DONE, or EXIT_USAGE after printing an error. */
static int make_body(const struct process_query_settings *settings, json_t *body)
{
    const struct settings *base = &settings->process.settings;
    const char *key = base->arguments.count > 2 ? base->arguments.items[2] : NULL;
    struct clock clock = clock_real();
    struct when when;
    if ((key && (settings->from || settings->to || settings->prefix)) ||
        (settings->from && settings->prefix)) {
        command_error(base, "KEY, --prefix and --from cannot be combined");
        return EXIT_USAGE;
    }
    if (json_object_set_new(body, "store", json_string(base->arguments.items[1]))) {
        command_error(base, "the name of the store is not UTF-8");
        return EXIT_USAGE;
    }
    set_key(body, "key", key);
    set_key(body, "from", settings->from);
    set_key(body, "to", settings->to);
    set_key(body, "prefix", settings->prefix);
    if (!settings->time)
        return EXIT_DONE;
    if (when_parse(settings->time, clock_wall_ms(&clock), &when) || when.kind != WHEN_TIME) {
        command_error(base, "--time: '%s' is not a time", settings->time);
        return EXIT_USAGE;
    }
    (void)json_object_set_new(body, "time", json_integer(when.number));
    return EXIT_DONE;
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Keep the first `limit` rows, and ask from now on only for keys up to the last one. */
static void cut_rows(struct state_rows *rows, size_t limit, json_t *body)
{
    state_rows_sort(rows);
    if (rows->count < limit)
        return;
    state_rows_cut(rows, limit);
    const struct state_list_row *last = &rows->rows[limit - 1];
    struct out to = { 0 };
    out_bytes(&to, last->key, last->key_len);
    out_bytes(&to, "", 1); /* further rows of this key are still wanted */
    (void)json_object_del(body, "to");
    (void)json_object_del(body, "to_base64");
    state_json_set(body, "to", bytes_of(to.data, to.len));
    out_done(&to);
}

/* Read all rows. Returns an exit code. */
static int read_rows(
    const struct process_query_settings *settings, json_t *body, struct state_rows *rows)
{
    const struct settings *base = &settings->process.settings;
    char *path = control_path("/v1/processors/", base->arguments.items[0], "/query");
    size_t limit = settings->limit ? (size_t)settings->limit : SIZE_MAX - ROWS_SPARE, i;
    int code = EXIT_DONE;
    for (bool more = true; more && !code;) {
        json_t *response, *row;
        code = process_request(&settings->process, "POST", path, json_incref(body), &response);
        if (code)
            break;
        json_array_foreach(json_object_get(response, "rows"), i, row)
            state_rows_add(rows, json_incref(row));
        json_t *next = json_object_get(response, "next");
        more = json_is_string(next);
        (void)json_object_set(body, "next", next);
        json_decref(response);
        if (rows->count >= limit + ROWS_SPARE)
            cut_rows(rows, limit, body);
    }
    state_rows_sort(rows);
    state_rows_cut(rows, limit);
    mem_free(path);
    return code;
}

int process_query_run(struct settings *base)
{
    const struct process_query_settings *settings =
        container_of(base, struct process_query_settings, process.settings);
    struct state_rows rows = { 0 };
    json_t *body = json_object();
    bool one_key = base->arguments.count > 2;
    int code = make_body(settings, body);
    if (!code)
        code = read_rows(settings, body, &rows);
    if (!code && one_key && !rows.count) {
        command_error(
            base, "%s has no key '%s'", base->arguments.items[1], base->arguments.items[2]);
        code = EXIT_FAILED;
    }
    for (size_t i = 0; !code && settings->process.json && i < rows.count; i++)
        print_json(json_incref(rows.rows[i].row));
    if (!code && !settings->process.json)
        state_rows_print(&rows, !one_key);
    state_rows_done(&rows);
    json_decref(body);
    return code;
}
