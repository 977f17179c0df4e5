/*
 * sql_shell.c - asks for statements, and executes each of them. See sql.h.
 *
 * libedit edits the line. Its callback interface returns after each key, so Ctrl-C can arrive
 * through the same struct interrupt as during a query. At the prompt, Ctrl-C clears the statement.
 */
#include <editline/readline.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "processors/sql/language/eval.h"
#include "processors/sql/language/token.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/commands/sql/sql.h"

enum { HISTORY_LINES = 1000 };

static const char prompt[] = "millrace> ", more_prompt[] = "     ...> ";
static const char help[] =
    "Each statement ends with a semicolon. Ctrl-C ends a query or clears the line.\n"
    "  SHOW TOPICS;                         what there is\n"
    "  DESCRIBE TOPIC posts;                the columns that its records have\n"
    "  CREATE STREAM posts FROM TOPIC posts;\n"
    "  SELECT * FROM posts LIMIT 10;\n"
    "  SELECT * FROM posts EMIT CHANGES;    further records, as they come\n"
    "  \\q                                   the end\n";

/* This state is global because libedit's callbacks have no context argument. libedit allocates and
 * frees with the functions of libc, as mem.h does in this program. */
static struct shell {
    struct sql_backend *backend;
    struct out text; /* the lines of a statement that is not complete */
    struct texts names;
    size_t next_name; /* index of the next candidate for completion */
    char *history;
    bool ended;
} shell;

/* ---- completion ------------------------------------------------------------------------------ */

static const char *const words[] = { "SELECT", "FROM", "WHERE", "GROUP BY", "HAVING", "ORDER BY",
    "LIMIT", "JOIN", "LEFT JOIN", "WITHIN", "UNNEST", "TUMBLE", "HOP", "SESSION", "EMIT CHANGES",
    "EMIT FINAL", "CREATE STREAM", "CREATE TABLE", "INSERT INTO", "VALUES", "SHOW", "TOPICS",
    "STREAMS", "TABLES", "VIEW", "VIEWS", "QUALIFY", "QUERIES", "FUNCTIONS", "GROUPS", "PROCESSORS",
    "DESCRIBE", "EXPLAIN", "PAUSE", "RESUME", "DROP", "FROM TOPIC", "DISTINCT", "INTERVAL",
    "BETWEEN", "COUNT" };

static char *match(const char *text, int state)
{
    size_t len = strlen(text);
    shell.next_name = state ? shell.next_name : 0;
    while (shell.next_name < ARRAY_COUNT(words) + shell.names.count) {
        size_t next = shell.next_name++;
        const char *name =
            next < ARRAY_COUNT(words) ? words[next] : shell.names.items[next - ARRAY_COUNT(words)];
        if (strncasecmp(name, text, len) == 0)
            return mem_strdup(name);
    }
    return NULL;
}

static char **complete(const char *text, int start, int end)
{
    rl_attempted_completion_over = 1; /* no file names */
    return rl_completion_matches(text, match);
}

static void add_function(void *context, const struct sql_function *function)
{
    if (function->help)
        texts_add(&shell.names, mem_strdup(function->name));
}

/* Add the first column of a statement's rows to the names for completion. Skips names that an
 * earlier statement has added: a stream often has the name of its topic. */
static void add_names(struct sql_backend *backend, const char *statement)
{
    struct sql_printer printer = { .output = OUTPUT_KEPT };
    size_t end, earlier = shell.names.count;
    if (backend->execute(backend, bytes_text(statement), &printer, &end) == 0) {
        for (size_t i = 0; i < printer.cell_count; i += printer.column_count) {
            char *name = printer.cells[i];
            if (!name)
                continue;
            name[terminal_filter(name, strlen(name), false)] = '\0'; /* libedit prints it */
            size_t j = 0;
            while (j < earlier && strcmp(shell.names.items[j], name) != 0)
                j++;
            if (j == earlier)
                texts_add(&shell.names, mem_strdup(name));
        }
    }
    sql_print_done(&printer);
}

/* Get the names of topics, streams and tables. */
static void add_all_names(struct sql_backend *backend)
{
    backend->quiet = true;
    add_names(backend, "SHOW TOPICS");
    add_names(backend, "SHOW STREAMS");
    add_names(backend, "SHOW TABLES");
    backend->quiet = false;
}

/* ---- history --------------------------------------------------------------------------------- */

static void open_history(void)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    if (!home && !state)
        return;
    char *parent = state ? mem_strdup(state) : mem_printf("%s/.local/state", home);
    char *folder = mem_printf("%s/millrace", parent);
    shell.history = mem_printf("%s/sql_history", folder);
    (void)mkdir(parent, 0700);
    (void)mkdir(folder, 0700);
    mem_free(parent);
    mem_free(folder);
    using_history();
    stifle_history(HISTORY_LINES);
    (void)read_history(shell.history);
}

static void remember(struct bytes statement)
{
    char *line = mem_strndup((const char *)statement.data, statement.len);
    for (char *c = line; *c; c++)
        *c = *c == '\n' && !strstr(line, "--") ? ' ' : *c;
    add_history(line);
    mem_free(line);
    if (shell.history && write_history(shell.history) == 0)
        (void)chmod(shell.history, 0600);
}

/* ---- lines ----------------------------------------------------------------------------------- */

static void take_line(char *line);

static void set_prompt(void)
{
    rl_callback_handler_install(shell.text.len ? more_prompt : prompt, take_line);
}

/* If the line is a shell command (quit or help), execute it and return true. */
static bool is_command(const char *line)
{
    static const char *const ends[] = { "\\q", "quit", "exit", "quit;", "exit;" };
    while (*line == ' ')
        line++;
    for (size_t i = 0; i < ARRAY_COUNT(ends); i++) {
        if (strcasecmp(line, ends[i]) == 0)
            shell.ended = true;
    }
    bool helps =
        strcmp(line, "\\?") == 0 || strcmp(line, "\\h") == 0 || strcasecmp(line, "help") == 0;
    if (helps)
        terminal_print("%s", help);
    return shell.ended || helps;
}

/* Execute the statements that are complete. */
static void execute_complete(void)
{
    size_t at = 0;
    for (bool complete = true; complete && at < shell.text.len;) {
        struct bytes rest = bytes_of(shell.text.data + at, shell.text.len - at);
        size_t end = sql_statement_end(rest, &complete);
        if (!complete)
            break;
        struct bytes statement = bytes_of(rest.data, end);
        remember(statement);
        (void)sql_execute_all(shell.backend, statement, true);
        (void)interrupt_happened(shell.backend->interrupt);
        shell.backend->interrupt->happened = false;
        at += end;
        while (at < shell.text.len && strchr(" \t\r\n", shell.text.data[at]))
            at++;
    }
    memmove(shell.text.data, shell.text.data + at, shell.text.len - at);
    shell.text.len -= at;
}

/* libedit calls this when a line is complete; NULL: Ctrl-D. */
static void take_line(char *line)
{
    rl_callback_handler_remove();
    if (!line) {
        terminal_print("\n");
        shell.ended = true;
        return;
    }
    if (shell.text.len || !is_command(line)) {
        if (shell.text.len || *line) {
            out_text(&shell.text, line);
            out_text(&shell.text, "\n");
        }
        execute_complete();
    }
    mem_free(line);
    if (!shell.ended)
        set_prompt();
}

int sql_shell_run(struct sql_backend *backend)
{
    shell.backend = backend;
    rl_readline_name = "millrace";
    rl_attempted_completion_function = complete;
    open_history();
    add_all_names(backend);
    sql_each_function(add_function, NULL);
    terminal_print("Statements end with a semicolon; \\? helps, \\q ends.\n");
    set_prompt();
    while (!shell.ended) {
        bool key = interrupt_wait(backend->interrupt, STDIN_FILENO, -1);
        if (backend->interrupt->happened) {
            backend->interrupt->happened = false;
            shell.text.len = 0;
            terminal_print("^C\n");
            rl_callback_handler_remove();
            set_prompt();
        } else if (key) {
            rl_callback_read_char();
        }
    }
    for (size_t i = 0; i < shell.names.count; i++)
        mem_free((void *)(uintptr_t)shell.names.items[i]);
    texts_done(&shell.names);
    out_done(&shell.text);
    mem_free(shell.history);
    return EXIT_DONE;
}
