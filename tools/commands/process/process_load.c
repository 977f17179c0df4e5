/* Loads a processor into the running broker. See process_load.h. */
#include "tools/commands/process/process_load.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/cli/print_json.h"

const struct option process_load_options[] = {
    { 'n', "name", "NAME", "name of the processor (default: the one its file declares)", NULL,
        OPTION_TEXT, offsetof(struct load_settings, name), 0, 0 },
    { 'c', "config", "KEY=VALUE", "a setting of the processor (repeatable)", NULL, OPTION_TEXTS,
        offsetof(struct load_settings, configs), 0, 0 },
    { 0, "replace", NULL,
        "take the place of the loaded processor of this name, and keep its settings,\n"
        "state and position",
        NULL, OPTION_SWITCH, offsetof(struct load_settings, replace), 0, 0 },
    { 0, "trusted", NULL,
        "run it in the broker's process: faster, but if it crashes, the broker crashes", NULL,
        OPTION_SWITCH, offsetof(struct load_settings, trusted), 0, 0 },
    { 0 },
};

static int parse_configs(const struct load_settings *settings, json_t *configs)
{
    for (size_t i = 0; i < settings->configs.count; i++) {
        const char *config = settings->configs.items[i], *equals = strchr(config, '=');
        if (!equals || equals == config) {
            command_error(
                &settings->process.settings, "--config needs KEY=VALUE, not '%s'", config);
            return EXIT_USAGE;
        }
        char *key = mem_strndup(config, (size_t)(equals - config));
        int failed = json_object_set_new(configs, key, json_string(equals + 1));
        mem_free(key);
        if (failed) {
            command_error(&settings->process.settings, "--config '%s' is not UTF-8", config);
            return EXIT_USAGE;
        }
    }
    return EXIT_DONE;
}

int process_load_body(const struct load_settings *settings, json_t *body)
{
    const char *file = settings->process.settings.arguments.items[0];
    char path[PATH_MAX];

    if (!realpath(file, path)) {
        command_error(&settings->process.settings, "cannot load %s: %s", file, strerror(errno));
        return EXIT_FAILED;
    }
    json_t *configs = json_object();
    int failed = json_object_set_new(body, "file", json_string(path));
    if (settings->name)
        failed |= json_object_set_new(body, "name", json_string(settings->name));
    if (settings->replace)
        failed |= json_object_set_new(body, "replace", json_true());
    if (settings->trusted)
        failed |= json_object_set_new(body, "trusted", json_true());
    if (settings->until_end)
        failed |= json_object_set_new(body, "until_end", json_true());
    if (settings->no_state)
        failed |= json_object_set_new(body, "no_state", json_true());
    failed |= json_object_set_new(body, "config", configs);
    if (!failed)
        return parse_configs(settings, configs);
    command_error(&settings->process.settings, "the file's path and the name must be UTF-8");
    return EXIT_USAGE;
}

int process_load_run(struct settings *base)
{
    struct load_settings *settings = container_of(base, struct load_settings, process.settings);
    json_t *body = json_object(), *response;

    int code = process_load_body(settings, body);
    if (code) {
        json_decref(body);
        return code;
    }
    code = process_request(&settings->process, "POST", "/v1/processors", body, &response);
    if (code)
        return code;
    const char *name = json_string_value(json_object_get(response, "name"));
    if (settings->process.json)
        print_json(json_incref(response));
    else
        terminal_print("%s: loaded\n", name ? name : "?");
    json_decref(response);
    return EXIT_DONE;
}
