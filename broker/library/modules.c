/*
 * Loads the modules of the program. See library.h.
 *
 * A module that was loaded when the broker last stopped is reloaded automatically. So only new
 * modules need a load request.
 */
#include <string.h>

#include "broker/library/library.h"
#include "processors/engine/processors.h"
#include "protocol/base/mem.h"

struct module_load {
    struct processors_load load;
    millrace_broker *broker;
    char *file;
};

struct module_search {
    const char *file;
    bool found, loading;
    millrace_error *failure;
};

static void module_loaded(struct processors_load *load, int status)
{
    struct module_load *module = container_of(load, struct module_load, load);
    if (status && !module->broker->failure.text[0])
        (void)library_error(&module->broker->failure, MILLRACE_EARGS, "module %s: %s",
            strchr(module->file, ':') + 1, load->error);
    module->broker->modules_left--;
    mem_free(module->file);
    mem_free(module);
}

static void load_module(millrace_broker *broker, const char *file)
{
    struct module_load *module = mem_zalloc(1, sizeof(*module));
    module->broker = broker;
    module->file = mem_strdup(file);
    module->load.file = module->file;
    module->load.done = module_loaded;
    broker->modules_left++;
    processors_load(broker->server.broker->processors, &module->load);
}

static bool look(void *context, const struct processors_info *info)
{
    struct module_search *search = context;
    if (strcmp(info->file, search->file) != 0)
        return true;
    search->found = true;
    search->loading |= strcmp(info->state, "LOADING") == 0;
    if (strcmp(info->state, "FAILED") == 0 && !search->failure->text[0])
        (void)library_error(search->failure, MILLRACE_EARGS, "processor %s: %s", info->name,
            info->error ? info->error : "failed");
    return true;
}

static struct module_search find(millrace_broker *broker, const char *name)
{
    char *file = mem_printf("builtin:%s", name);
    struct module_search search = { .file = file, .failure = &broker->failure };
    processors_each(broker->server.broker->processors, look, &search);
    if (!search.found && !broker->modules_asked)
        load_module(broker, file);
    mem_free(file);
    return search;
}

bool modules_are_loaded(millrace_broker *broker)
{
    bool loading = false;
    for (size_t i = 0; broker->modules && broker->modules[i]; i++)
        loading |= find(broker, broker->modules[i]->name).loading;
    broker->modules_asked = true;
    return !loading && !broker->modules_left;
}
