/*
 * See top.h.
 *
 * Each second, the command requests GET /v1/metrics and shows the difference from the response
 * before it. In a terminal it draws on the alternate screen; otherwise, and with --once, it prints
 * lines.
 */
#include "tools/commands/top/top.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/control.h"
#include "tools/cli/print_json.h"
#include "tools/cli/process_request.h"
#include "tools/commands/top/top_figures.h"
#include "tools/commands/top/top_screen.h"
#include "tools/commands/top/top_terminal.h"

enum { REFRESH_MS = 1000, COLUMNS_DEFAULT = 80 };

struct top_settings {
    struct process_settings process;
    bool once;
};

#define FIELD(member) offsetof(struct top_settings, member)
static const struct option top_options[] = {
    { 0, "once", NULL, "print the figures of one second, and end", NULL, OPTION_SWITCH, FIELD(once),
        0, 0 },
    { 0 },
};
#undef FIELD

/* Request the metrics. An error message is stored in `error`, because it cannot be printed while
 * the alternate screen is shown. */
static int request_metrics(
    const struct top_settings *settings, json_t **ret, char error[CONTROL_ERROR_SIZE])
{
    char *socket = control_socket_path(settings->process.socket);
    struct control_socket control = { .socket = socket, .timeout_s = settings->process.timeout_s };
    int code = control_request(&control, "GET", "/v1/metrics", NULL, ret);
    memcpy(error, control.error, CONTROL_ERROR_SIZE);
    mem_free(socket);
    return code;
}

static int64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * INT64_C(1000) + now.tv_nsec / 1000000;
}

/* ---- lines ---------------------------------------------------------------------------------- */

static void print_figures(const struct top_settings *settings, const struct top_figures *figures)
{
    struct out out = { 0 };
    struct winsize size = { 0 };
    if (settings->process.json) {
        json_t *json = top_figures_json(figures);
        print_json_rounded(json, 9);
        return;
    }
    if (isatty(STDOUT_FILENO))
        (void)ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
    struct top_screen screen = { .columns = size.ws_col ? size.ws_col : COLUMNS_DEFAULT,
        .order = TOP_RECORDS,
        .line_end = "\n" };
    top_screen_draw(&screen, figures, &out);
    terminal_print("%.*s", (int)out.len, (const char *)out.data);
    out_done(&out);
}

/* Print the figures each second, or once. Takes over the reference to `before`. */
static int print_each(
    const struct top_settings *settings, json_t *before, char error[CONTROL_ERROR_SIZE])
{
    int code = EXIT_DONE;
    for (bool last = false; !code && !last; last = settings->once || terminal_flush() < 0) {
        json_t *now = NULL;
        struct top_figures figures;
        (void)poll(NULL, 0, REFRESH_MS);
        code = request_metrics(settings, &now, error);
        if (code)
            break;
        top_figures_compute(&figures, before, now);
        top_figures_sort(&figures, TOP_RECORDS);
        print_figures(settings, &figures);
        top_figures_done(&figures);
        json_decref(before);
        before = now;
    }
    json_decref(before);
    return code;
}

/* ---- the screen ----------------------------------------------------------------------------- */

static void draw(
    const struct top_terminal *terminal, struct top_figures *figures, enum top_order order)
{
    struct out out = { 0 };
    struct top_screen screen = { .columns = terminal->columns,
        .rows = terminal->rows,
        .order = order,
        .line_end = TOP_LINE_END,
        .last_line = "q quit   sort by: r records, i bytes in, o bytes out, s size, n name" };
    top_figures_sort(figures, order);
    top_screen_draw(&screen, figures, &out);
    top_terminal_show(&(struct bytes){ out.data, out.len });
    out_done(&out);
}

/* Change *order if the key selects a sort order. Returns whether the key ends the command. */
static bool handle_key(int key, enum top_order *order)
{
    static const char letters[] = "riosn"; /* in the order of enum top_order */
    const char *letter = key > 0 && key < 128 ? strchr(letters, key | 0x20) : NULL;
    if (letter)
        *order = (enum top_order)(letter - letters);
    else if (key == TOP_KEY_RIGHT)
        *order = (enum top_order)((*order + 1) % TOP_ORDERS);
    else if (key == TOP_KEY_LEFT)
        *order = (enum top_order)((*order + TOP_ORDERS - 1) % TOP_ORDERS);
    return key == 'q' || key == 'Q' || key == TOP_KEY_END;
}

/* Draw the figures again after each key, until the next refresh. Returns whether a key ends the
 * command. */
static bool watch_keys(
    struct top_terminal *terminal, struct top_figures *figures, enum top_order *order)
{
    int64_t end = now_ms() + REFRESH_MS, left = REFRESH_MS;
    for (; left > 0; left = end - now_ms()) {
        draw(terminal, figures, *order);
        if (handle_key(top_terminal_key(terminal, (int)left), order))
            return true;
    }
    return false;
}

/* Refresh the screen until the user quits or a request fails. Releases `before`. */
static int show_screen(const struct top_settings *settings, struct top_terminal *terminal,
    json_t *before, char error[CONTROL_ERROR_SIZE])
{
    enum top_order order = TOP_RECORDS;
    json_t *now = json_incref(before); /* the first screen has no rates */
    int code = EXIT_DONE;
    for (bool ended = false; !ended && !code;) {
        struct top_figures figures;
        top_figures_compute(&figures, before, now);
        ended = watch_keys(terminal, &figures, &order);
        top_figures_done(&figures);
        json_decref(before);
        before = now;
        now = NULL;
        if (!ended)
            code = request_metrics(settings, &now, error);
    }
    json_decref(before);
    json_decref(now);
    return code;
}

/* ---- the command ---------------------------------------------------------------------------- */

static int run_top(struct settings *base)
{
    const struct top_settings *settings = container_of(base, struct top_settings, process.settings);
    struct top_terminal terminal;
    char error[CONTROL_ERROR_SIZE];
    json_t *first = NULL;
    int code = request_metrics(settings, &first, error);
    if (!code && !settings->once && !settings->process.json && top_terminal_open(&terminal)) {
        code = show_screen(settings, &terminal, first, error);
        top_terminal_close(&terminal);
    } else if (!code) {
        code = print_each(settings, first, error);
    }
    if (code)
        command_error(base, "%s", error);
    return code;
}

const struct command top_commands[] = {
    { .name = "top",
        .synopsis = "[OPTION]...",
        .summary = "Show the rates, latencies, busiest topics, groups and processors of a running "
                   "broker.",
        .details =
            "In a terminal the picture changes every second. Keys: q ends it; the arrows or r, i,\n"
            "o, s, n sort the topics by records, bytes in, bytes out, size or name. Otherwise, "
            "and\n"
            "with --json, the figures of each second are printed.\n"
            "\n"
            "Latencies are those of half of the requests and of 99 % of them. `commit` is the "
            "time\n"
            "until written records are on stable media.\n"
            "\n"
            "Examples:\n"
            "  millrace top\n"
            "  millrace top --once --json | jq .groups\n",
        .shared = process_options,
        .own = top_options,
        .settings_size = sizeof(struct top_settings),
        .run = run_top },
    { .name = NULL },
};
