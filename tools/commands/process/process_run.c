/*
 * process_run.c - `millrace process run`: loads processors, waits until they have finished, have
 * failed or SIGINT arrives, and unloads them again.
 *
 * The processors run in the broker. So if the broker restarts, the run continues there, and this
 * command waits for the broker.
 */
#include "tools/commands/process/process_run.h"

#include <string.h>
#include <unistd.h>

#include "protocol/base/bytes.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/client_program.h"
#include "tools/cli/control.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/print_json.h"
#include "tools/commands/process/process_load.h"

enum {
    POLL_FIRST_MS = 20, /* a short run ends soon; each wait is longer, up to POLL_MAX_MS */
    POLL_MAX_MS = 500,
    ABSENT_MAX_MS = 60000, /* how long to wait for a broker that restarts */
};

#define FIELD(member) offsetof(struct load_settings, member)
const struct option process_run_options[] = {
    { 'n', "name", "NAME", "name of the processor (default: the one its file declares)", NULL,
        OPTION_TEXT, FIELD(name), 0, 0 },
    { 'c', "config", "KEY=VALUE", "a setting of the processor (repeatable)", NULL, OPTION_TEXTS,
        FIELD(configs), 0, 0 },
    { 0, "until-end", NULL, "process what the input topics have now, close all windows, and end",
        NULL, OPTION_SWITCH, FIELD(until_end), 0, 0 },
    { 0, "keep-state", NULL, "keep its state and position; the next run continues from there", NULL,
        OPTION_SWITCH, FIELD(keep_state), 0, 0 },
    { 0, "trusted", NULL,
        "run it in the broker's process: faster, but if it crashes, the broker crashes", NULL,
        OPTION_SWITCH, FIELD(trusted), 0, 0 },
    { 'b', "bootstrap-server", "HOST:PORT", "process the topics of this Kafka cluster; see below",
        NULL, OPTION_TEXT, FIELD(bootstrap), 0, 0 },
    { 0, "command-config", "FILE", "the same with a file as for `millrace consume`", NULL,
        OPTION_TEXT, FIELD(command_config), 0, 0 },
    { 0, "profile", "NAME", "the same with ~/.config/millrace/NAME.properties", NULL, OPTION_TEXT,
        FIELD(profile), 0, 0 },
    { 'X', "property", "KEY=VALUE", "with -b: a librdkafka property (repeatable)", NULL,
        OPTION_TEXTS, FIELD(properties), 0, 0 },
    { 0, "state-dir", "DIR", "with -b: keep copies of the state here, for fast restarts", NULL,
        OPTION_TEXT, FIELD(state_dir), 0, 0 },
    { 0, "metrics", "HOST:PORT", "with -b: serve /metrics for Prometheus", NULL, OPTION_TEXT,
        FIELD(metrics), 0, 0 },
    { 0 },
};
#undef FIELD

struct run {
    const struct load_settings *settings;
    char *name;     /* the name under which the broker has loaded the processors */
    json_t *before; /* the counters that earlier runs have left, by processor; or NULL */
    struct interrupt interrupt;
    int absent_ms; /* how long the broker has not answered */
    bool shows;    /* the progress line is on the terminal */
    /* sums of all processors of the run, from the last response */
    json_int_t records, emitted, late, partly_late, dropped, dead, lag;
    struct out dead_topics; /* names of the dead-letter topics that got records */
};

enum run_state { RUNS, FINISHED, FAILED };

/* ---- state ----------------------------------------------------------------------------------- */

static json_int_t number_of(const json_t *processor, const char *member)
{
    return json_integer_value(json_object_get(processor, member));
}

static const char *text_of(const json_t *processor, const char *member)
{
    const char *text = json_string_value(json_object_get(processor, member));

    return text ? text : "";
}

/* Return how far a counter of a processor has risen in this run. */
static json_int_t count_of(const struct run *run, const json_t *processor, const char *member)
{
    const json_t *before = json_object_get(run->before, text_of(processor, "name"));

    return number_of(processor, member) - number_of(before, member);
}

/* Add the name of a processor's dead-letter topic to the list. */
static void add_dead_letters(struct run *run, const char *processor)
{
    out_printf(&run->dead_topics, "%s%s.dead", run->dead_topics.len ? ", " : "", processor);
}

/* Add up the counters of the run's processors. Prints the reason if one of them has failed. */
static enum run_state read_state(struct run *run, const json_t *processors)
{
    size_t found = 0, finished = 0;

    run->records = run->emitted = run->late = run->partly_late = run->dropped = run->dead =
        run->lag = 0;
    run->dead_topics.len = 0;
    for (size_t i = 0; i < json_array_size(processors); i++) {
        const json_t *one = json_array_get(processors, i);
        const char *state = text_of(one, "state");
        if (strcmp(text_of(one, "instance"), run->name) != 0)
            continue;
        if (strcmp(state, "FAILED") == 0) {
            command_error(&run->settings->process.settings, "%s has failed: %s",
                text_of(one, "name"), text_of(one, "error"));
            return FAILED;
        }
        found++;
        finished += strcmp(state, "FINISHED") == 0;
        run->records += count_of(run, one, "records");
        run->emitted += count_of(run, one, "emitted");
        run->late += count_of(run, one, "late");
        run->partly_late += count_of(run, one, "partly_late");
        run->dropped += count_of(run, one, "dropped");
        run->dead += count_of(run, one, "dead");
        run->lag += number_of(one, "lag");
        if (count_of(run, one, "dead"))
            add_dead_letters(run, text_of(one, "name"));
    }
    if (found)
        return finished == found ? FINISHED : RUNS;
    command_error(&run->settings->process.settings, "%s was unloaded", run->name);
    return FAILED;
}

/* ---- progress -------------------------------------------------------------------------------- */

static void show_progress(struct run *run)
{
    if (!isatty(STDERR_FILENO))
        return;
    terminal_erase_line();
    terminal_message("%s: %" JSON_INTEGER_FORMAT " records processed, %" JSON_INTEGER_FORMAT
                     " left",
        run->name, run->records, run->lag);
    run->shows = true;
}

static void hide_progress(struct run *run)
{
    if (run->shows)
        terminal_erase_line();
    run->shows = false;
}

/* ---- the run --------------------------------------------------------------------------------- */

/* Load the processors. Returns an exit code. */
static int begin_run(struct run *run)
{
    json_t *body = json_object(), *response;
    int code = process_load_body(run->settings, body);

    if (code) {
        json_decref(body);
        return code;
    }
    code = process_request(&run->settings->process, "POST", "/v1/processors", body, &response);
    if (code)
        return code;
    run->name = mem_strdup(text_of(response, "name"));
    run->before = json_incref(json_object_get(response, "before"));
    json_decref(response);
    return EXIT_DONE;
}

/* Ask the broker for the state of the run. Returns an exit code. An unreachable broker is an error
 * only after ABSENT_MAX_MS. */
static int poll_state(struct run *run, int waited_ms, enum run_state *ret)
{
    char *socket = control_socket_path(run->settings->process.socket);
    struct control_socket control = { .socket = socket,
        .timeout_s = run->settings->process.timeout_s };
    json_t *response;
    int code = control_request(&control, "GET", "/v1/processors", NULL, &response);

    *ret = RUNS;
    run->absent_ms = code == EXIT_UNREACHABLE ? run->absent_ms + waited_ms : 0;
    if (code == EXIT_UNREACHABLE && run->absent_ms < ABSENT_MAX_MS) {
        code = EXIT_DONE;
    } else if (code) {
        hide_progress(run);
        command_error(
            &run->settings->process.settings, "%s; the run continues in the broker", control.error);
    } else {
        hide_progress(run);
        *ret = read_state(run, json_object_get(response, "processors"));
        json_decref(response);
    }
    mem_free(socket);
    return code;
}

/* Wait until the run has ended. Returns an exit code. */
static int wait_for_end(struct run *run, enum run_state *ret)
{
    int wait_ms = POLL_FIRST_MS;

    for (;;) {
        (void)interrupt_wait(&run->interrupt, -1, wait_ms);
        if (run->interrupt.happened)
            return EXIT_INTERRUPTED;
        int code = poll_state(run, wait_ms, ret);
        if (code || *ret != RUNS)
            return code;
        show_progress(run);
        wait_ms = 2 * wait_ms < POLL_MAX_MS ? 2 * wait_ms : POLL_MAX_MS;
    }
}

static int unload(const struct run *run)
{
    char *path = control_path(
        "/v1/processors/", run->name, run->settings->keep_state ? "" : "?forget=state");
    json_t *response;
    int code = process_request(&run->settings->process, "DELETE", path, NULL, &response);

    if (!code)
        json_decref(response);
    mem_free(path);
    return code;
}

static void print_result(const struct run *run)
{
    if (run->settings->process.json) {
        json_t *result = json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "name", run->name,
            "records", run->records, "emitted", run->emitted, "dead", run->dead, "late", run->late,
            "dropped", run->dropped, "partly_late", run->partly_late);
        print_json(json_incref(result));
        json_decref(result);
        return;
    }
    terminal_print("%s: %" JSON_INTEGER_FORMAT " records processed, %" JSON_INTEGER_FORMAT
                   " written\n",
        run->name, run->records, run->emitted);
    if (run->late)
        terminal_print(
            "%" JSON_INTEGER_FORMAT " records came too late for their window\n", run->late);
    if (run->partly_late)
        terminal_print("%" JSON_INTEGER_FORMAT " records came too late for some of their windows\n",
            run->partly_late);
    if (run->dead)
        terminal_print("%" JSON_INTEGER_FORMAT " records could not be processed; see %.*s\n",
            run->dead, (int)run->dead_topics.len, (const char *)run->dead_topics.data);
}

/* ---- another cluster ------------------------------------------------------------------------- */

static void add_option(struct texts *words, const char *option, const char *value)
{
    texts_add(words, option);
    texts_add(words, value);
}

/* Let millrace-client process the topics of another cluster. Returns only on failure. */
static int run_on_cluster(const struct load_settings *settings)
{
    const struct settings *base = &settings->process.settings;
    struct texts words = { 0 };

    if (settings->until_end && settings->keep_state) {
        command_error(base, "on another cluster, --until-end does not work with --keep-state");
        return EXIT_USAGE;
    }
    char *timeout = mem_printf("%lld", (long long)settings->process.timeout_s);
    texts_add(&words, "millrace");
    add_option(&words, "process", "run");
    if (settings->bootstrap)
        add_option(&words, "-b", settings->bootstrap);
    if (settings->command_config)
        add_option(&words, "--command-config", settings->command_config);
    if (settings->profile)
        add_option(&words, "--profile", settings->profile);
    add_option(&words, "--timeout", timeout);
    if (settings->until_end)
        texts_add(&words, "--until-end");
    if (settings->state_dir)
        add_option(&words, "--state-dir", settings->state_dir);
    if (settings->metrics)
        add_option(&words, "--metrics", settings->metrics);
    if (settings->name)
        add_option(&words, "--name", settings->name);
    for (size_t i = 0; i < settings->configs.count; i++)
        add_option(&words, "--config", settings->configs.items[i]);
    for (size_t i = 0; i < settings->properties.count; i++)
        add_option(&words, "-X", settings->properties.items[i]);
    if (settings->process.json)
        texts_add(&words, "--json");
    add_option(&words, "--", base->arguments.items[0]);
    texts_add(&words, NULL);
    int code = client_program_run((char **)(uintptr_t)words.items); /* execv does not change them */
    texts_done(&words);
    mem_free(timeout);
    return code;
}

int process_run_run(struct settings *base)
{
    struct load_settings *settings = container_of(base, struct load_settings, process.settings);
    struct run run = { .settings = settings };
    enum run_state state = RUNS;

    bool on_cluster = settings->bootstrap || settings->command_config || settings->profile;
    if ((settings->state_dir || settings->metrics) && (!on_cluster || settings->until_end)) {
        command_error(base, "--state-dir and --metrics need -b, and do not work with --until-end");
        return EXIT_USAGE;
    }
    if (on_cluster)
        return run_on_cluster(settings);
    settings->no_state = !settings->keep_state;
    interrupt_open(&run.interrupt);
    int code = begin_run(&run);
    if (code) {
        interrupt_close(&run.interrupt);
        return code;
    }
    code = wait_for_end(&run, &state);
    hide_progress(&run);
    if (code == EXIT_DONE || code == EXIT_INTERRUPTED) {
        int unloaded = unload(&run);
        code = unloaded ? unloaded : state == FAILED ? EXIT_FAILED : code;
    }
    if (code == EXIT_DONE)
        print_result(&run);
    interrupt_close(&run.interrupt);
    mem_free(run.name);
    json_decref(run.before);
    out_done(&run.dead_topics);
    return code;
}
