/* Starts a processor again at another position, without state. See process_rewind.h. */
#include "tools/commands/process/process_rewind.h"

#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/control.h"
#include "tools/cli/print_json.h"
#include "tools/cli/when.h"

const struct option process_rewind_options[] = {
    { 0, "to", "WHEN",
        "earliest, latest, an offset, a time such as 2026-01-31T12:30 or @1767225600000\n"
        "(milliseconds since 1970), -10m (ago; also s, h, d), or -5 (records before the end)",
        NULL, OPTION_TEXT, offsetof(struct rewind_settings, to), 0, 0 },
    { 0, "output", "TOPIC=OTHER",
        "write to another topic in place of the declared one (repeatable)", NULL, OPTION_TEXTS,
        offsetof(struct rewind_settings, outputs), 0, 0 },
    { 0 },
};

/* Add the members "to" and "number". Returns false after printing a message. */
static bool add_position(json_t *body, const struct rewind_settings *settings)
{
    static const char *const words[] = { [WHEN_BEGINNING] = "earliest",
        [WHEN_END] = "latest",
        [WHEN_OFFSET] = "offset",
        [WHEN_TAIL] = "tail",
        [WHEN_TIME] = "time" };
    struct when when = { WHEN_BEGINNING, 0 };
    const char *text = settings->to;

    if (!text) {
        command_error(&settings->process.settings, "--to is missing: where to start again");
        return false;
    }
    if (strcmp(text, "latest") == 0) {
        when.kind = WHEN_END;
    } else if (strcmp(text, "earliest") != 0 && when_parse(text, when_now_ms(), &when)) {
        command_error(
            &settings->process.settings, "--to %s: this is no position; see --help", text);
        return false;
    }
    (void)json_object_set_new(body, "to", json_string(words[when.kind]));
    (void)json_object_set_new(body, "number", json_integer(when.number));
    return true;
}

/* Add the settings that replace the outputs. Returns false after printing a message. */
static bool add_outputs(json_t *body, const struct rewind_settings *settings)
{
    json_t *config = json_object();

    (void)json_object_set_new(body, "config", config);
    for (size_t i = 0; i < settings->outputs.count; i++) {
        const char *text = settings->outputs.items[i], *equals = strchr(text, '=');
        char *key = equals ? mem_printf("output.%.*s", (int)(equals - text), text) : NULL;
        bool failed = !equals || equals == text || !equals[1] ||
                      json_object_set_new(config, key, json_string(equals + 1));
        mem_free(key);
        if (failed) {
            command_error(
                &settings->process.settings, "--output needs TOPIC=OTHER, not '%s'", text);
            return false;
        }
    }
    return true;
}

int process_rewind_run(struct settings *base)
{
    struct rewind_settings *settings = container_of(base, struct rewind_settings, process.settings);
    json_t *body = json_object(), *response;

    if (!add_position(body, settings) || !add_outputs(body, settings)) {
        json_decref(body);
        return EXIT_USAGE;
    }
    char *path = control_path("/v1/processors/", base->arguments.items[0], "/rewind");
    int code = process_request(&settings->process, "POST", path, body, &response);
    mem_free(path);
    if (code)
        return code;
    if (settings->process.json)
        print_json(json_incref(response));
    else
        terminal_print("%s: rewound\n", base->arguments.items[0]);
    json_decref(response);
    return EXIT_DONE;
}
