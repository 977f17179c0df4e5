/* sql.c - the command `millrace sql`. See sql.h. */
#include "tools/commands/sql/sql.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "processors/sql/language/token.h"
#include "protocol/base/mem.h"
#include "protocol/text/encoding.h"
#include "protocol/text/terminal.h"

enum { SCRIPT_SIZE_MAX = 64 << 20, READ_SIZE = 64 << 10 };

#define FIELD(member) offsetof(struct sql_settings, member)
static const struct option sql_options[] = {
    { 'f', "file", "FILE", "execute the statements of a file; -: of standard input", NULL,
        OPTION_TEXT, FIELD(file), 0, 0 },
    { 0, "csv", NULL,
        "print rows as CSV, for programs; for a spreadsheet,\nwhich takes some texts for formulas, "
        "use --xlsx",
        NULL, OPTION_SWITCH, FIELD(csv), 0, 0 },
    { 0, "xlsx", NULL, "write rows as a workbook for spreadsheets,\nin which texts stay texts",
        NULL, OPTION_SWITCH, FIELD(xlsx), 0, 0 },
    { 's', "socket", "PATH", "control socket of the broker", NULL, OPTION_TEXT, FIELD(socket), 0,
        0 },
    { 0, "memory", "MIB", "memory for groups and sorting; files have the rest", "64",
        OPTION_INTEGER, FIELD(memory_mb), 1, 1 << 20 },
    { 0 },
};
#undef FIELD

static const char sql_details[] =
    "Without STATEMENTS and -f, the command is a shell: each statement ends with a semicolon, and\n"
    "Ctrl-C ends the present one.\n"
    "\n"
    "The running broker executes the statements. With -b, SELECT runs in this process, over the\n"
    "topics of any Kafka cluster; continuous queries need the broker.\n"
    "\n"
    "--timeout limits a whole query. Without it, a query has 10 minutes in the broker, and no "
    "limit\n"
    "with -b.\n"
    "\n"
    "Examples:\n"
    "  millrace sql 'SHOW TOPICS'\n"
    "  millrace sql 'CREATE STREAM posts FROM TOPIC posts'\n"
    "  millrace sql --json 'SELECT user, COUNT(*) AS n FROM posts GROUP BY user'\n"
    "  millrace sql --xlsx 'SELECT * FROM posts' >posts.xlsx\n"
    "  millrace sql 'CREATE TABLE counts AS SELECT user, COUNT(*) AS n FROM posts GROUP BY user'\n"
    "  millrace sql 'SELECT * FROM posts EMIT CHANGES'\n";

void sql_complain(const struct sql_backend *backend, const char *format, ...)
{
    char text[4096];
    va_list args;
    if (backend->quiet)
        return;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)terminal_flush();
    terminal_message("%s\n", text);
}

void sql_complain_error(
    const struct sql_backend *backend, const struct sql_error *error, struct bytes text)
{
    struct out out = { 0 };
    sql_error_write(&out, error, text);
    sql_complain(backend, "%.*s", (int)out.len, (const char *)out.data);
    out_done(&out);
}

void sql_complain_skipped(const struct sql_backend *backend, uint64_t skipped, const char *reason)
{
    sql_complain(backend, "%" PRIu64 " record%s did not fit and %s skipped: %s", skipped,
        skipped == 1 ? "" : "s", skipped == 1 ? "was" : "were", reason);
}

/* ---- statements ------------------------------------------------------------------------------ */

static int execute_one(struct sql_backend *backend, struct bytes text, bool shell, size_t *ret_end)
{
    const struct sql_settings *settings = backend->settings;
    struct sql_printer printer = { .output = settings->common.json ? OUTPUT_JSON
                                             : settings->csv       ? OUTPUT_CSV
                                             : settings->xlsx      ? OUTPUT_WORKBOOK
                                                                   : OUTPUT_TABLE,
        .workbook = backend->workbook };
    int64_t started = session_now_ms();
    int code = backend->execute(backend, text, &printer, ret_end);
    if (backend->workbook && workbook_error(backend->workbook))
        code = EXIT_FAILED;
    if (code == EXIT_INTERRUPTED && terminal_status() < 0) /* an output error ended the query */
        code = terminal_status() == -EPIPE ? EXIT_DONE : EXIT_FAILED;
    if (shell && !code && printer.column_count)
        terminal_print("(%llu row%s, %.3f s)\n", (unsigned long long)printer.rows,
            printer.rows == 1 ? "" : "s", (double)(session_now_ms() - started) / 1000);
    sql_print_done(&printer);
    return code;
}

int sql_execute_all(struct sql_backend *backend, struct bytes text, bool shell)
{
    int code = EXIT_DONE;
    while (text.len && !code) {
        bool complete;
        if (interrupt_happened(backend->interrupt))
            return EXIT_INTERRUPTED;
        size_t end = sql_statement_end(text, &complete);
        code = execute_one(backend, bytes_of(text.data, end), shell, &end);
        if (end == 0 || end > text.len)
            end = text.len;
        text = bytes_of(text.data + end, text.len - end);
    }
    return code;
}

/* ---- the command ----------------------------------------------------------------------------- */

/* Read a whole file. Prints any error, and returns an exit code. */
static int read_file(const struct sql_settings *settings, const char *path, struct out *ret)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (!file) {
        command_error(&settings->common.settings, "%s: %s", path, strerror(errno));
        return EXIT_FAILED;
    }
    size_t len;
    do {
        len = fread(out_add(ret, READ_SIZE), 1, READ_SIZE, file);
        ret->len -= READ_SIZE - len;
    } while (len && ret->len <= SCRIPT_SIZE_MAX);
    bool failed = ferror(file);
    if (file != stdin)
        (void)fclose(file);
    if (failed || ret->len > SCRIPT_SIZE_MAX)
        command_error(&settings->common.settings, "%s: %s", path,
            failed ? strerror(errno) : "it is larger than 64 MiB");
    return failed || ret->len > SCRIPT_SIZE_MAX ? EXIT_FAILED : EXIT_DONE;
}

static int execute_file(struct sql_backend *backend, const char *path)
{
    struct out content = { 0 }, converted = { 0 };
    struct bytes text;
    int code = read_file(backend->settings, path, &content);
    if (!code && text_decode(bytes_of(content.data, content.len), &converted, &text)) {
        command_error(&backend->settings->common.settings, "%s: it is not valid UTF-16", path);
        code = EXIT_FAILED;
    }
    if (!code && text.len && memchr(text.data, 0, text.len)) {
        command_error(&backend->settings->common.settings,
            "%s: it has zero bytes; a file in UTF-16 needs a byte-order mark", path);
        code = EXIT_FAILED;
    }
    if (!code)
        code = sql_execute_all(backend, text, false);
    out_done(&content);
    out_done(&converted);
    return code;
}

static void write_workbook(void *context, struct bytes data)
{
    (void)terminal_data(data); /* command_main reports an error */
}

/* Finish and free the workbook, and return the exit code. After an error the file is left invalid,
 * because rows are missing. Ctrl-C is no error: it is the usual end of a continuous query. */
static int close_workbook(const struct settings *base, struct workbook *book, int code)
{
    if (code == EXIT_DONE || code == EXIT_INTERRUPTED)
        workbook_finish(book);
    if (workbook_error(book)) {
        command_error(base, "--xlsx: %s; select less, or use --csv", workbook_error(book));
        code = EXIT_FAILED;
    }
    workbook_destroy(book);
    return code;
}

static int sql_run(struct settings *base)
{
    const struct sql_settings *settings = container_of(base, struct sql_settings, common.settings);
    const struct texts *arguments = &base->arguments;
    if (settings->csv + settings->common.json + settings->xlsx > 1) {
        command_error(base, "--json, --csv and --xlsx exclude each other");
        return EXIT_USAGE;
    }
    if (settings->xlsx &&
        (isatty(STDOUT_FILENO) || (!arguments->count && !settings->file && isatty(STDIN_FILENO)))) {
        command_error(base, "--xlsx needs statements, and a file for its output: >FILE.xlsx");
        return EXIT_USAGE;
    }
    if (settings->file && arguments->count) {
        command_error(base, "there are statements and -f %s; give one of them", settings->file);
        return EXIT_USAGE;
    }
    struct interrupt interrupt;
    bool local = !settings->socket && session_cluster_given(&settings->common);
    struct sql_backend *backend = local ? sql_local_open(settings) : sql_broker_open(settings);
    interrupt_open(&interrupt);
    backend->interrupt = &interrupt;
    backend->workbook = settings->xlsx ? workbook_create(write_workbook, NULL) : NULL;
    int code = arguments->count ? sql_execute_all(backend, bytes_text(arguments->items[0]), false)
               : settings->file ? execute_file(backend, settings->file)
               : isatty(STDIN_FILENO) ? sql_shell_run(backend)
                                      : execute_file(backend, "-");
    if (backend->workbook)
        code = close_workbook(base, backend->workbook, code);
    backend->close(backend);
    interrupt_close(&interrupt);
    return code;
}

const struct command sql_command = {
    .name = "sql",
    .synopsis = "[OPTION]... ['STATEMENTS']",
    .summary = "Execute SQL statements over topics.",
    .details = sql_details,
    .shared = common_options,
    .own = sql_options,
    .arguments_max = 1,
    .settings_size = sizeof(struct sql_settings),
    .run = sql_run,
};
