/*
 * process.c - `millrace process list|show|load|run|rewind|query|unload|skip|test|new`: manages
 * stream processors.
 *
 * list, show, load, unload and skip send one request to the running broker (control.h). new only
 * writes files.
 */
#include "tools/commands/process/process.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/bytes.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/control.h"
#include "tools/cli/print_json.h"
#include "tools/cli/table.h"
#include "tools/commands/process/process_load.h"
#include "tools/commands/process/process_query.h"
#include "tools/commands/process/process_rewind.h"
#include "tools/commands/process/process_run.h"
#include "tools/commands/process/process_show.h"
#include "tools/commands/process/process_test.h"
#include "tools/commands/process/template.h"

/* ---- list ----------------------------------------------------------------------------------- */

/* Add a cell with the strings of an array: "a,b". */
static void cell_of_texts(struct table *table, const json_t *texts)
{
    struct out out = { 0 };

    for (size_t i = 0; i < json_array_size(texts); i++) {
        const char *text = json_string_value(json_array_get(texts, i));
        out_printf(&out, "%s%s", i ? "," : "", text ? text : "?");
    }
    table_cell(table, "%.*s", (int)out.len, out.data ? (const char *)out.data : "");
    out_done(&out);
}

static void cell_of_text(struct table *table, const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    table_cell(table, "%s", text ? text : "");
}

static void cell_of_number(struct table *table, const json_t *object, const char *name)
{
    const json_t *number = json_object_get(object, name);

    if (json_is_integer(number))
        table_cell(table, "%" JSON_INTEGER_FORMAT, json_integer_value(number));
    else
        table_cell(table, "-");
}

/* Return whether any processor has an "instance", the name under which its module was loaded, that
 * differs from the processor's name. */
static bool any_has_instance(const json_t *processors)
{
    bool any = false;
    for (size_t i = 0; i < json_array_size(processors); i++) {
        const json_t *one = json_array_get(processors, i);
        const json_t *instance = json_object_get(one, "instance");
        any |= instance && !json_equal(instance, json_object_get(one, "name"));
    }
    return any;
}

static bool any_has_warning(const json_t *processors)
{
    bool any = false;
    for (size_t i = 0; i < json_array_size(processors); i++)
        any |= json_array_size(json_object_get(json_array_get(processors, i), "warnings")) > 0;
    return any;
}

static void cell_of_warnings(struct table *table, const json_t *warnings)
{
    struct out out = { 0 };

    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *text = json_string_value(json_object_get(json_array_get(warnings, i), "text"));
        out_printf(&out, "%s%s", i ? "; " : "", text ? text : "?");
    }
    table_cell(table, "%.*s", (int)out.len, out.data ? (const char *)out.data : "");
    out_done(&out);
}

static void print_table(const json_t *processors)
{
    static const char *const heads[] = { "INSTANCE", "NAME", "STATE", "INPUTS", "OUTPUTS",
        ">RECORDS", ">EMITTED", ">LAG", "ERROR", "WARNING" };
    struct table table;
    bool instances = any_has_instance(processors), warnings = any_has_warning(processors);

    table_init(&table, &heads[!instances], ARRAY_COUNT(heads) - !instances - !warnings);
    for (size_t i = 0; i < json_array_size(processors); i++) {
        const json_t *one = json_array_get(processors, i);
        if (instances)
            cell_of_text(&table, one, "instance");
        cell_of_text(&table, one, "name");
        cell_of_text(&table, one, "state");
        cell_of_texts(&table, json_object_get(one, "inputs"));
        cell_of_texts(&table, json_object_get(one, "outputs"));
        cell_of_number(&table, one, "records");
        cell_of_number(&table, one, "emitted");
        cell_of_number(&table, one, "lag");
        cell_of_text(&table, one, "error");
        if (warnings)
            cell_of_warnings(&table, json_object_get(one, "warnings"));
    }
    table_print(&table, stdout);
    table_done(&table);
}

static int process_list_run(struct settings *base)
{
    struct process_settings *settings = container_of(base, struct process_settings, settings);
    json_t *response;

    int code = process_request(settings, "GET", "/v1/processors", NULL, &response);
    if (code)
        return code;
    if (settings->json)
        print_json(json_incref(response));
    else
        print_table(json_object_get(response, "processors"));
    json_decref(response);
    return EXIT_DONE;
}

/* ---- show ------------------------------------------------------------------------------------ */

static int process_show_run(struct settings *base)
{
    struct process_settings *settings = container_of(base, struct process_settings, settings);
    const char *name = base->arguments.items[0];
    json_t *response, *found = NULL;

    int code = process_request(settings, "GET", "/v1/processors", NULL, &response);
    if (code)
        return code;
    const json_t *processors = json_object_get(response, "processors");
    for (size_t i = 0; i < json_array_size(processors); i++) {
        json_t *one = json_array_get(processors, i);
        const char *its_name = json_string_value(json_object_get(one, "name"));
        if (its_name && strcmp(its_name, name) == 0)
            found = one;
    }
    if (!found)
        command_error(base, "no processor '%s' is loaded", name);
    else if (settings->json)
        print_json(json_incref(found));
    else
        process_show(found);
    json_decref(response);
    return found ? EXIT_DONE : EXIT_FAILED;
}

/* ---- unload --------------------------------------------------------------------------------- */

struct unload_settings {
    struct process_settings process;
    bool forget;
};

static const struct option unload_options[] = {
    { 0, "forget", NULL, "delete its state and its position in the inputs as well", NULL,
        OPTION_SWITCH, offsetof(struct unload_settings, forget), 0, 0 },
    { 0 },
};

static int process_unload_run(struct settings *base)
{
    struct unload_settings *settings = container_of(base, struct unload_settings, process.settings);
    char *path = control_path(
        "/v1/processors/", base->arguments.items[0], settings->forget ? "?forget=true" : "");
    json_t *response;

    int code = process_request(&settings->process, "DELETE", path, NULL, &response);
    mem_free(path);
    if (code)
        return code;
    if (settings->process.json)
        print_json(json_incref(response));
    else
        terminal_print(
            "%s: unloaded%s\n", base->arguments.items[0], settings->forget ? " and forgotten" : "");
    json_decref(response);
    return EXIT_DONE;
}

/* ---- skip ------------------------------------------------------------------------------------ */

static int process_skip_run(struct settings *base)
{
    struct process_settings *settings = container_of(base, struct process_settings, settings);
    char *path = control_path("/v1/processors/", base->arguments.items[0], "/skip");
    json_t *response;

    int code = process_request(settings, "POST", path, json_object(), &response);
    mem_free(path);
    if (code)
        return code;
    if (settings->json)
        print_json(json_incref(response));
    else
        terminal_print("%s: skipped %" JSON_INTEGER_FORMAT " record(s); see the topic %s.dead\n",
            base->arguments.items[0], json_integer_value(json_object_get(response, "skipped")),
            base->arguments.items[0]);
    json_decref(response);
    return EXIT_DONE;
}

/* ---- new ------------------------------------------------------------------------------------ */

struct new_settings {
    struct settings settings;
    const char *directory;
};

static const struct option new_options[] = {
    { 'd', "dir", "DIR", "the directory (default: NAME in the current one)", NULL, OPTION_TEXT,
        offsetof(struct new_settings, directory), 0, 0 },
    { 0 },
};

static int process_new_run(struct settings *base)
{
    struct new_settings *settings = container_of(base, struct new_settings, settings);
    const char *name = base->arguments.items[0];
    const char *directory = settings->directory ? settings->directory : name;
    struct out failed_path = { 0 };

    if (template_check_name(name) < 0) {
        command_error(base,
            "'%s' is not a valid name: use 1 to %d characters of a-z 0-9 _ -, a letter first", name,
            TEMPLATE_NAME_MAX);
        return EXIT_USAGE;
    }
    int error = template_write(directory, name, &failed_path);
    if (error)
        command_error(
            base, "cannot write %s: %s", (const char *)failed_path.data, strerror(-error));
    else
        terminal_print("%s: created. Next:\n  make -C %s\n  millrace process load %s/%s.so\n",
            directory, directory, directory, name);
    out_done(&failed_path);
    return error ? EXIT_FAILED : EXIT_DONE;
}

/* ---- commands ------------------------------------------------------------------------------- */

const struct command process_commands[] = {
    { .name = "list",
        .synopsis = "[OPTION]...",
        .summary = "List the processors of the running broker and their states.",
        .details = "Examples:\n"
                   "  millrace process list\n"
                   "  millrace process list --json | jq '.processors[].lag'\n",
        .shared = process_options,
        .settings_size = sizeof(struct process_settings),
        .run = process_list_run },
    { .name = "show",
        .synopsis = "NAME [OPTION]...",
        .summary = "Show state, positions, counters and settings of a processor.",
        .details = "Examples:\n"
                   "  millrace process show hashtags\n",
        .shared = process_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct process_settings),
        .run = process_show_run },
    { .name = "load",
        .synopsis = "FILE.so [OPTION]...",
        .summary = "Load a processor; the broker starts it, now and after each restart.",
        .details =
            "Settings for --config, beside those that the processor declares:\n"
            "  input.TOPIC, output.TOPIC\n"
            "      another topic in place of the declared one\n"
            "  window.NAME.size.ms, .step.ms, .offset.ms, .grace.ms, .top, .emit, .every.ms\n"
            "  store.NAME.ttl.ms\n"
            "      another value than the declared one\n"
            "  start\n"
            "      earliest or latest: where to begin without a committed position (earliest)\n"
            "  on.error\n"
            "      fail, dead or drop: what to do with records that lead to invalid effects "
            "(fail)\n"
            "  idle.ms\n"
            "      how long windows wait for a partition without new records (5000)\n"
            "  idle.advance\n"
            "      elapsed, wallclock or none: how time advances when all are idle "
            "(elapsed; with EMIT CHANGES none)\n"
            "  idle.hold.max\n"
            "      how far in event time an idle partition still holds windows open (0; with EMIT "
            "CHANGES 7d)\n"
            "  timer.grace.ms\n"
            "      how far the time must be past an event timer before it fires (0, or as "
            "declared)\n"
            "  time.jump.max\n"
            "      a timestamp that jumps further must be confirmed by the next record (1h)\n"
            "  commit.interval.ms\n"
            "      least time between two commits (0)\n"
            "  max.record.ms\n"
            "      log a callback that makes no progress for this time (1000)\n"
            "  record.timeout.ms\n"
            "      end the worker process of such a callback after this time (10000)\n"
            "  memory.max\n"
            "      memory of each worker process (half of the machine's)\n"
            "  workers\n"
            "      how many tasks run at the same time, 1 to 64 (1; until the end: all cores)\n"
            "  state.bytes.max\n"
            "      memory for one task's state; more goes to disk (144m for each worker)\n"
            "  state.disk.max\n"
            "      disk space for the state of one task (100g)\n"
            "  compression\n"
            "      codec of the output records (none)\n"
            "  align\n"
            "      accepted, without effect\n"
            "\n"
            "Examples:\n"
            "  millrace process load ./hashtags.so\n"
            "  millrace process load ./hashtags.so --name tags --config window.hop.top=20\n"
            "  millrace process load ./hashtags.so --name tags --replace\n",
        .shared = process_options,
        .own = process_load_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct load_settings),
        .run = process_load_run },
    { .name = "run",
        .synopsis = "FILE.so [OPTION]...",
        .summary = "Load a processor, and unload it when it has finished or Ctrl-C is pressed.",
        .details =
            "The settings for --config are those of `millrace process load`. The state of the\n"
            "processor is deleted at the end, its outputs and dead letters are not. Without\n"
            "--until-end, the processor runs until Ctrl-C is pressed.\n"
            "\n"
            "With -b, it runs in the process of this command, exactly once, and its state stays "
            "in\n"
            "topics of the cluster. Several such processes share the work. SIGINT and SIGTERM "
            "stop\n"
            "it with the exit code 0. With -b and --until-end, its input and output must fit into\n"
            "memory, and the output is written in one transaction.\n"
            "\n"
            "Examples:\n"
            "  millrace process run ./hashtags.so --until-end\n"
            "  millrace process run ./hashtags.so --until-end -n june -c output.trending=june\n"
            "  millrace process run ./hashtags.so --until-end -b kafka:9092\n"
            "  millrace process run ./hashtags.so -b kafka:9092 --state-dir /var/lib/hashtags\n",
        .shared = process_options,
        .own = process_run_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct load_settings),
        .run = process_run_run },
    { .name = "rewind",
        .synopsis = "NAME --to WHEN [OPTION]...",
        .summary = "Start a processor again at another position of its inputs, without its state.",
        .details =
            "Its settings stay, and so do the records that it has written. With --output, the\n"
            "new results go to another topic, so that old and new ones can be compared.\n"
            "\n"
            "Examples:\n"
            "  millrace process rewind hashtags --to earliest\n"
            "  millrace process rewind hashtags --to 2026-01-31 --output trending=trending-2\n",
        .shared = process_options,
        .own = process_rewind_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct rewind_settings),
        .run = process_rewind_run },
    { .name = "unload",
        .synopsis = "NAME [OPTION]...",
        .summary =
            "Stop a processor. Its topics stay; when loaded again it continues where it stopped.",
        .details = "Examples:\n"
                   "  millrace process unload hashtags\n"
                   "  millrace process unload hashtags --forget\n",
        .shared = process_options,
        .own = unload_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct unload_settings),
        .run = process_unload_run },
    { .name = "skip",
        .synopsis = "NAME [OPTION]...",
        .summary = "Let a failed processor go past the record at which it failed.",
        .details = "The record is copied to the topic NAME.dead.\n"
                   "Examples:\n"
                   "  millrace process skip hashtags\n",
        .shared = process_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct process_settings),
        .run = process_skip_run },
    { .name = "query",
        .synopsis = "NAME STORE [KEY] [OPTION]...",
        .summary = "Print what a store of a running processor contains.",
        .details = process_query_details,
        .shared = process_options,
        .own = process_query_options,
        .arguments_min = 2,
        .arguments_max = 3,
        .settings_size = sizeof(struct process_query_settings),
        .run = process_query_run },
    { .name = "test",
        .synopsis = "FILE.so INPUT... [OPTION]...",
        .summary = "Run a processor without a broker, and print what it writes.",
        .details = process_test_details,
        .own = process_test_options,
        .arguments_min = 2,
        .arguments_max = PROCESS_TEST_ARGUMENTS_MAX,
        .settings_size = sizeof(struct process_test_settings),
        .run = process_test_run },
    { .name = "new",
        .synopsis = "NAME [OPTION]...",
        .summary = "Write a directory with the source of a small processor.",
        .details = "Examples:\n"
                   "  millrace process new wordcount && make -C wordcount\n",
        .own = new_options,
        .arguments_min = 1,
        .arguments_max = 1,
        .settings_size = sizeof(struct new_settings),
        .run = process_new_run },
    { .name = NULL },
};
