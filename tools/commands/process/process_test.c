/*
 * process_test.c - `millrace process test FILE.so INPUT...`: runs a processor without a broker, and
 * prints what it writes.
 *
 * Input and output have the format of `consume --json`. Records go to standard output; log lines
 * and counters go to standard error. The plugin runs in this process, so debuggers and sanitizers
 * work.
 */
#include "tools/commands/process/process_test.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/control/state_json.h"
#include "processors/driver/driver.h"
#include "processors/loaders/plugin.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "storage/platform/clock.h"
#include "tools/cli/fatal_signal.h"
#include "tools/cli/input.h"
#include "tools/cli/line.h"
#include "tools/cli/print_json.h"
#include "tools/cli/record.h"
#include "tools/commands/process/state_rows.h"

enum {
    ERROR_TEXT_SIZE = 1024,
    LINE_BITS = 40, /* a record's tag: its line number in these low bits, its file's index above */
    OUTPUT_SIZE = 64 << 10,
};
static const size_t line_max = (size_t)1 << 30;
static const size_t record_memory_max = (size_t)2 << 30;

#define FIELD(member) offsetof(struct process_test_settings, member)
const struct option process_test_options[] = {
    { 'n', "name", "NAME", "run only this processor of the file (default: all)", NULL, OPTION_TEXT,
        FIELD(name), 0, 0 },
    { 'c', "config", "KEY=VALUE", "a setting, as for `process load` (repeatable)", NULL,
        OPTION_TEXTS, FIELD(configs), 0, 0 },
    { 'p', "partitions", "N", "partitions of each topic; 0: as many as the input names, or 1", "0",
        OPTION_INTEGER, FIELD(partitions), 0, DRIVER_PARTITIONS_MAX },
    { 0, "commit", "N", "commit after N records or more", "1", OPTION_INTEGER, FIELD(commit), 1,
        INT64_MAX },
    { 0, "live", NULL, "leave the last windows open, as if more records were to come", NULL,
        OPTION_SWITCH, FIELD(live), 0, 0 },
    { 0, "state", NULL, "at the end, also print what the stores contain", NULL, OPTION_SWITCH,
        FIELD(state), 0, 0 },
    { 'q', "quiet", NULL, "print no counters", NULL, OPTION_SWITCH, FIELD(quiet), 0, 0 },
    { 0 },
};
#undef FIELD

const char process_test_details[] =
    "Each line of INPUT is a record as `consume --json` prints it, or INPUT is - for standard\n"
    "input. All members are optional:\n"
    "  {\"topic\":\"posts\",\"key\":\"k\",\"value\":\"v\",\"timestamp\":MS,\"partition\":N,"
    "\"headers\":{\"NAME\":\"TEXT\"}}\n"
    "Without a timestamp, a record is 1 ms younger than the one before it. The clock of the\n"
    "processor follows the timestamps. At the end, all windows close.\n"
    "\n"
    "The records that the processor writes are printed in the same format; log lines and counters "
    "go\n"
    "to standard error. The exit code is 1 if the processor fails.\n"
    "\n"
    "Examples:\n"
    "  millrace process test ./hashtags.so posts.jsonl\n"
    "  millrace process test ./hashtags.so posts.jsonl -q | diff expected.jsonl -\n"
    "  echo '{\"value\":\"a #b\"}' | millrace process test ./hashtags.so - --config "
    "window.hop.top=3\n";

struct test {
    const struct process_test_settings *settings;
    struct plugin plugin;
    struct driver *driver;
    struct arena arena; /* the current record */
    struct out headers; /* its encoded headers */
    int64_t time_ms;    /* of the last record */
    struct out out;     /* JSON lines that are not printed yet */
    struct client_header *fields;
    size_t field_capacity;
};

/* ---- output ---------------------------------------------------------------------------------- */

static void flush_output(struct test *test)
{
    /* command_main reports an error of stdout. */
    (void)terminal_data(bytes_of(test->out.data, test->out.len));
    (void)terminal_flush();
    test->out.len = 0;
}

/* Decode the headers of a record, and copy their names as NUL-terminated strings. */
static void decode_headers(struct test *test, const struct record_view *view, struct record *record)
{
    struct bytes left = view->headers;
    struct record_header header;
    test->headers.len = 0;
    mem_grow(test->fields, &test->field_capacity, (size_t)view->header_count);
    /* Reserve the memory, because the fields point into it. */
    (void)out_add(&test->headers, view->headers.len + (size_t)view->header_count);
    test->headers.len = 0;
    while (record_header_next(&left, &header)) {
        test->fields[record->header_count++] =
            (struct client_header){ .name = (const char *)test->headers.data + test->headers.len,
                .value = header.value };
        out_bytes(&test->headers, header.key.data, header.key.len);
        out_bytes(&test->headers, "", 1);
    }
    record->headers = test->fields;
}

static void print_record(void *context, const struct driver_output *output)
{
    struct test *test = context;
    struct record record = {
        .topic = output->topic,
        .partition = output->partition,
        .offset = output->offset,
        .timestamp_ms = output->record->timestamp,
        .key = output->record->key,
        .value = output->record->value,
    };
    if (output->record->header_count)
        decode_headers(test, output->record, &record);
    record_to_json(&record, &test->out);
    out_text(&test->out, "\n");
    if (test->out.len >= OUTPUT_SIZE)
        flush_output(test);
}

static void print_line(void *context, const char *processor, int level, const char *text)
{
    static const char *const levels[] = { "error", "warning", "info", "debug" };
    flush_output(context);
    terminal_message("%s: %s: %s\n", processor,
        levels[level >= MR_LOG_ERROR && level <= MR_LOG_DEBUG ? level : MR_LOG_INFO], text);
}

static void print_counters(const struct test *test)
{
    struct driver_summary sum;
    for (size_t i = 0; driver_summary(test->driver, i, &sum); i++) {
        terminal_message("%s: %" PRIu64 " records, %" PRIu64 " emitted, %" PRIu64 " late, %" PRIu64
                         " dropped, %" PRIu64 " dead\n",
            sum.processor, sum.records, sum.emitted, sum.late, sum.dropped, sum.dead);
        if (sum.partly_late)
            terminal_message("%s: %" PRIu64 " partly late\n", sum.processor, sum.partly_late);
        for (size_t j = 0; j < sum.metric_count; j++)
            terminal_message(
                "%s: %s = %" PRId64 "\n", sum.processor, sum.metrics[j].name, sum.metrics[j].value);
        mem_free(sum.metrics);
    }
}

/* ---- input ----------------------------------------------------------------------------------- */

static const char *file_of(const struct test *test, uint64_t tag)
{
    const char *file = test->settings->settings.arguments.items[1 + (tag >> LINE_BITS)];
    return strcmp(file, "-") == 0 ? "stdin" : file;
}

static uint64_t line_of(uint64_t tag)
{
    return tag & ((UINT64_C(1) << LINE_BITS) - 1);
}

/* Print an error about the record with this tag. */
static int record_failed(const struct test *test, uint64_t tag, const char *text)
{
    command_error(
        &test->settings->settings, "%s:%" PRIu64 ": %s", file_of(test, tag), line_of(tag), text);
    return EXIT_FAILED;
}

/* Add one line of the input to the driver. */
static int add_line(struct test *test, struct bytes line, uint64_t tag)
{
    char error[ERROR_TEXT_SIZE];
    struct record record;
    arena_reset(&test->arena);
    if (record_from_json(line, &test->arena, &record, error, sizeof(error)))
        return record_failed(test, tag, error);
    if (record.timestamp_ms == RECORD_TIME_OF_SENDING)
        record.timestamp_ms = test->time_ms + 1;
    if (record.timestamp_ms >= 0)
        test->time_ms = record.timestamp_ms;
    test->headers.len = 0;
    for (size_t i = 0; i < record.header_count; i++)
        record_header_add(
            &test->headers, bytes_text(record.headers[i].name), record.headers[i].value);
    const struct driver_input input = {
        .topic = record.topic, .partition = record.partition, .offset = record.offset, .tag = tag
    };
    const struct record_view view = {
        .timestamp = record.timestamp_ms,
        .key = record.key,
        .value = record.value,
        .headers = bytes_of(test->headers.data, test->headers.len),
        .header_count = (int32_t)record.header_count,
    };
    return driver_add(test->driver, &input, &view, error, sizeof(error))
               ? record_failed(test, tag, error)
               : EXIT_DONE;
}

/* Add the lines of a file. `tag` is the tag of line 0. */
static int add_lines(struct test *test, struct input *input, uint64_t tag)
{
    struct bytes line;
    for (;;) {
        enum input_result result = input_next(input, &line);
        int code = EXIT_DONE;
        if (result == INPUT_END)
            return EXIT_DONE;
        if (result == INPUT_TOO_LONG)
            return record_failed(test, tag + input->number, "the line is too long");
        if (result == INPUT_RECORD && !line_is_blank(line, bytes_of(NULL, 0)))
            code = add_line(test, line, tag + input->number);
        int error = result == INPUT_EMPTY ? input_fill(input) : 0;
        if (error)
            code = record_failed(test, tag + input->number + 1,
                error == -EILSEQ ? "the file has a byte-order mark of UTF-16, but is not UTF-16"
                                 : strerror(-error));
        if (code)
            return code;
    }
}

static int add_file(struct test *test, size_t index)
{
    const struct settings *settings = &test->settings->settings;
    const char *file = settings->arguments.items[1 + index];
    struct input input;
    int fd = strcmp(file, "-") == 0 ? STDIN_FILENO : open(file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        command_error(settings, "cannot open %s: %s", file, strerror(errno));
        return EXIT_FAILED;
    }
    input_init(&input, fd, bytes_of(NULL, 0), line_max);
    int code = add_lines(test, &input, (uint64_t)index << LINE_BITS);
    input_done(&input);
    if (fd != STDIN_FILENO)
        (void)close(fd);
    return code;
}

/* ---- running --------------------------------------------------------------------------------- */

static int load_plugin(struct test *test)
{
    const struct settings *settings = &test->settings->settings;
    char error[ERROR_TEXT_SIZE];
    if (plugin_load_file(&test->plugin, settings->arguments.items[0], error, sizeof(error)) == 0)
        return EXIT_DONE;
    command_error(settings, "%s", error);
    return EXIT_FAILED;
}

/* Check that the file has the processor that --name asks for. Returns an exit code. */
static int check_name(const struct test *test)
{
    const mr_module *module = test->plugin.module;
    const char *name = test->settings->name;
    struct out names = { 0 };
    if (!name || module_processor(module, name))
        return EXIT_DONE;
    for (size_t i = 0; module->processors[i]; i++)
        out_printf(&names, "%s'%s'", i ? ", " : "", module->processors[i]->name);
    command_error(&test->settings->settings, "there is no processor '%s'; the file has %.*s", name,
        (int)names.len, (const char *)names.data);
    out_done(&names);
    return EXIT_FAILED;
}

static int create_driver(struct test *test)
{
    const struct process_test_settings *settings = test->settings;
    struct clock clock = clock_real();
    char error[ERROR_TEXT_SIZE];
    const struct driver_config config = {
        .module = test->plugin.module,
        .name = settings->name,
        .settings = settings->configs.items,
        .setting_count = settings->configs.count,
        .partitions = (int32_t)settings->partitions,
        .commit_records = (size_t)settings->commit,
        .live = settings->live,
        .now_ms = clock_wall_ms(&clock),
        .record = print_record,
        .line = print_line,
        .context = test,
    };
    test->driver = driver_create(&config, error, sizeof(error));
    if (!test->driver)
        command_error(&settings->settings, "%s", error);
    return test->driver ? EXIT_DONE : EXIT_FAILED;
}

static void add_state(void *context, const struct state_row *row)
{
    state_rows_add(context, state_row_json(row));
}

/* Print the rows of a store as JSON lines, in the order of their keys. Returns false if there is no
 * such store. */
static bool print_store(const struct test *test, const char *processor, size_t index, size_t store)
{
    struct state_rows rows = { 0 };
    const char *name = driver_read_store(test->driver, index, store, add_state, &rows);
    state_rows_sort(&rows);
    for (size_t i = 0; i < rows.count; i++) {
        json_t *line = json_pack("{s:s, s:s}", "processor", processor, "store", name);
        (void)json_object_update(line, rows.rows[i].row);
        print_json(line);
    }
    state_rows_done(&rows);
    return name;
}

static void print_state(const struct test *test)
{
    struct driver_summary sum;
    for (size_t i = 0; driver_summary(test->driver, i, &sum); i++) {
        for (size_t store = 0; print_store(test, sum.processor, i, store);)
            store++;
        mem_free(sum.metrics);
    }
}

static int run_driver(struct test *test)
{
    struct driver_failure failure;
    if (driver_run(test->driver, &failure) == 0) {
        flush_output(test);
        if (test->settings->state)
            print_state(test);
        if (!test->settings->quiet)
            print_counters(test);
        return EXIT_DONE;
    }
    flush_output(test);
    char *text = mem_printf("processor '%s': %s", failure.processor, failure.reason);
    if (failure.tag == DRIVER_NO_TAG)
        command_error(&test->settings->settings, "%s", text);
    else
        (void)record_failed(test, failure.tag, text);
    mem_free(text);
    return EXIT_FAILED;
}

/* When a signal ends the process, print the buffered output, and the plugin callback that was
 * running. */
static void report_signal(void *context, int signal)
{
    const struct test *test = context;
    struct signal_text text = { 0 };
    uint64_t tag;
    const char *callback = driver_running(test->driver, &tag);
    (void)!write(STDOUT_FILENO, test->out.data, test->out.len);
    if (!callback)
        return;
    signal_text_add(&text, "millrace process test: ");
    if (tag != DRIVER_NO_TAG) {
        signal_text_add(&text, file_of(test, tag));
        signal_text_add(&text, ":");
        signal_text_add_number(&text, line_of(tag));
        signal_text_add(&text, ": ");
    }
    signal_text_add(&text,
        signal == SIGINT || signal == SIGTERM ? "interrupted in `" : "the processor crashed in `");
    signal_text_add(&text, callback);
    signal_text_add(&text, "`\n");
    signal_text_write(&text, STDERR_FILENO);
}

int process_test_run(struct settings *base)
{
    const struct process_test_settings *settings =
        container_of(base, struct process_test_settings, settings);
    struct test test = { .settings = settings };
    arena_init(&test.arena, record_memory_max);
    int code = load_plugin(&test);
    if (!code)
        code = check_name(&test);
    if (!code)
        code = create_driver(&test);
    for (size_t i = 0; !code && i + 1 < base->arguments.count; i++)
        code = add_file(&test, i);
    if (!code) {
        fatal_signal_watch(report_signal, &test);
        code = run_driver(&test);
        fatal_signal_forget();
    }
    driver_destroy(test.driver);
    plugin_close(&test.plugin);
    arena_done(&test.arena);
    out_done(&test.headers);
    out_done(&test.out);
    mem_free(test.fields);
    return code;
}
