/*
 * Opens the file of a processor, and finds out whether the processor can run. See processor.c.
 *
 * The work pool opens one file at a time. Then the loop combines the declaration with the
 * configuration. Last, the worker thread calls the plugin's `create` and `destroy` once: a request
 * to load a processor succeeds only if `create` does. Nothing has changed in storage until then.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "processors/engine/processor.h"
#include "processors/plugin/internal_topics.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

/* Return the memory limit of the worker process: memory.max, or half of the machine's memory. */
static size_t processor_memory_max(const struct processor *processor)
{
    int64_t given = settings_memory_max(processor->config, processor->config_count);
    long pages = sysconf(_SC_PHYS_PAGES), page_size = sysconf(_SC_PAGESIZE);
    if (given)
        return (size_t)given;
    return pages > 0 && page_size > 0 ? (size_t)pages / 2 * (size_t)page_size : 0;
}

/* Load the private copy `path`, or the `text` of a built-in module, in a worker process. */
static int processor_open_process(struct processor *processor, const char *path, const char *text)
{
    const struct worker_process_config config = {
        .program = processor->owner->config.worker_program,
        .path = path,
        .file = processor->file,
        .memory_max = processor_memory_max(processor),
        .secrets = processor->owner->secrets,
        .sql = text || !plugin_is_native(path),
        .text = text,
    };
    int r = worker_process_create(
        &config, &processor->workers[0].process, processor->reason, sizeof(processor->reason));
    if (r == 0)
        processor->module = worker_process_module(processor->workers[0].process);
    return r;
}

/* Copy the plugin, and load it in a worker process. */
static int processor_open_isolated(struct processor *processor, const char *path)
{
    struct processors *owner = processor->owner;
    const char *program = owner->config.worker_program;
    struct plugin_copy copy;
    if (program && !*program && plugin_is_native(path))
        return processor_refuse(processor,
            "a processor in a file needs the program `millrace`, which is not in PATH; "
            "processors.program can name it");
    int r = plugin_make_copy(
        &copy, path, owner->plugin_dir, processor->reason, sizeof(processor->reason));
    if (r)
        return r;
    r = processor_open_process(processor, copy.path, NULL);
    if (r == 0)
        processor->plugin.path = mem_strdup(copy.path);
    plugin_end_copy(&copy, r == 0);
    return r;
}

/* Make the module from a text: in a worker process, or in this one if SQL is not isolated. */
static int processor_open_text(struct processor *processor, const char *text)
{
    if (processor->owner->config.isolates_sql && !processor->trusted)
        return processor_open_process(processor, "", text);
    int r = plugin_open_text(
        &processor->plugin, processor->file, text, processor->reason, sizeof(processor->reason));
    processor->module = processor->plugin.module;
    return r;
}

static int processor_open_builtin(struct processor *processor)
{
    const struct processors_config *config = &processor->owner->config;
    const struct plugin_builtin builtin = { processor->file, config->builtins, processor->config,
        processor->config_count };
    const char *text = plugin_builtin_text(&builtin);
    if (text)
        return processor_open_text(processor, text);
    int r = plugin_open_builtin(
        &processor->plugin, &builtin, processor->reason, sizeof(processor->reason));
    processor->module = processor->plugin.module;
    return r;
}

/* Open a script of format 7 from the text of its private copy. */
static int processor_open_old_text(struct processor *processor, const char *path)
{
    struct processors *owner = processor->owner;
    struct plugin_copy copy;
    char *text, *reason = processor->reason;
    int r = plugin_make_copy(&copy, path, owner->plugin_dir, reason, sizeof(processor->reason));
    if (r)
        return r;
    r = plugin_read_upgraded(copy.path, &text, reason, sizeof(processor->reason));
    if (r == 0)
        r = processor_open_text(processor, text);
    if (r == 0)
        processor->plugin.path = mem_strdup(copy.path);
    plugin_end_copy(&copy, r == 0);
    mem_free(text);
    return r;
}

/* Open the file or the built-in module of a processor. Runs in the work pool. */
static void processor_open_run(struct work_job *job)
{
    struct processor *processor = container_of(job, struct processor, open_job);
    if (plugin_is_builtin(processor->file)) {
        processor->open_status = processor_open_builtin(processor);
        return;
    }
    const char *dir = processor->owner->plugin_dir;
    char *path =
        processor->copy ? mem_printf("%s/%s", dir, processor->copy) : mem_strdup(processor->file);
    if (!processor->owner->config.dir && access(path, F_OK) != 0) {
        /* The data in memory came from another broker, which has deleted its copy. */
        mem_free(path);
        path = mem_strdup(processor->file);
    }
    if (processor->old_text) {
        processor->open_status = processor_open_old_text(processor, path);
    } else if (processor->trusted ||
               !(plugin_is_native(path) || processor->owner->config.isolates_sql)) {
        processor->open_status = plugin_open(
            &processor->plugin, path, dir, processor->reason, sizeof(processor->reason));
        processor->module = processor->plugin.module;
    } else {
        processor->open_status = processor_open_isolated(processor, path);
    }
    mem_free(path);
}

/* ---- choosing the processors of the module --------------------------------------------------- */

static int refuse_choice(struct processor *processor, const char *wanted)
{
    struct out names = { 0 };
    for (size_t i = 0; processor->module->processors[i]; i++)
        out_printf(&names, "%s'%s'", i ? ", " : "", processor->module->processors[i]->name);
    (void)processor_refuse(processor, "%s has the processors %.*s, not '%s'", processor->file,
        (int)names.len, (const char *)names.data, wanted);
    out_done(&names);
    return -EINVAL;
}

/* Check that every given setting is known to at least one processor of the module. */
static int check_keys(struct processor *processor)
{
    const mr_module *module = processor->module;
    for (size_t i = 0; i < processor->config_count; i++) {
        const char *key = processor->config[i].key;
        bool found = false;
        for (size_t j = 0; module->processors[j]; j++)
            found |= settings_has_key(module->processors[j], key);
        if (!found)
            return processor_refuse(
                processor, "no processor of module '%s' has a key '%s'", module->name, key);
    }
    return 0;
}

/* Load another processor of the module in the same change. It opens the same private copy, because
 * the file may change in the meantime. Frees `name`. */
static void add_sibling(struct processor *first, const mr_processor *declaration, char *name)
{
    struct processors *owner = first->owner;
    struct processor *sibling =
        processor_create(owner, name, first->file, first->config, first->config_count);
    mem_free(name);
    sibling->copy = first->copy ? mem_strdup(first->copy) : NULL;
    sibling->declared_name = mem_strdup(declaration->name);
    sibling->instance = mem_strdup(first->instance);
    sibling->trusted = first->trusted;
    sibling->bounded = first->bounded;
    sibling->old_text = first->old_text;
    sibling->unsaved = true;
    processor_limit_config(sibling, declaration);
    change_add(first->change, sibling, false);
    list_append(&owner->processors, &sibling->link);
}

/* Load all processors of the module. `processor` becomes the first of them. */
static int choose_all(struct processor *processor)
{
    const mr_module *module = processor->module;
    const mr_processor *const *all = module->processors;
    bool prefixed = processor->name;
    size_t count = settings_list_count((const void *const *)all), listed = 0;
    for (size_t i = 0; i < count; i++)
        listed += !(all[i]->flags & MODULE_READER);
    if (processors_count(processor->owner) + listed - 1 > PROCESSORS_MAX)
        return processor_refuse(processor,
            "with its %zu processors, more than %d processors would be loaded", listed,
            PROCESSORS_MAX);
    int r = check_keys(processor);
    if (r)
        return r;
    processor->instance = mem_strdup(prefixed ? processor->name : module->name ? module->name : "");
    mem_free(processor->name);
    processor->name = prefixed ? mem_printf("%s-%s", processor->instance, all[0]->name)
                               : mem_strdup(all[0]->name);
    processor->declared_name = mem_strdup(all[0]->name);
    for (size_t i = 1; i < count; i++)
        add_sibling(processor, all[i],
            prefixed ? mem_printf("%s-%s", processor->instance, all[i]->name)
                     : mem_strdup(all[i]->name));
    processor->declaration = all[0];
    processor_limit_config(processor, all[0]);
    return 0;
}

/* Load the reader of a processor with it. */
static int add_reader(struct processor *processor, const mr_processor *reader)
{
    int r = check_keys(processor);
    if (r)
        return r;
    add_sibling(processor, reader, mem_printf("%s" MODULE_READER_SUFFIX, processor->name));
    processor_limit_config(processor, processor->declaration);
    return 0;
}

/* Find the processor's declaration in the module, and set the processor's missing names. If the
 * module has several processors, the name in the load request selects one. If no processor has that
 * name, all are loaded. */
static int processor_choose_declaration(struct processor *processor)
{
    const char *wanted = processor->declared_name ? processor->declared_name : processor->name;
    const mr_processor *chosen = wanted ? module_processor(processor->module, wanted) : NULL;
    if (!chosen && processor->declared_name)
        return refuse_choice(processor, wanted);
    if (!chosen)
        chosen = module_processor(processor->module, NULL);
    if (!chosen)
        return choose_all(processor);
    const mr_processor *reader =
        processor->declared_name ? NULL : module_reader(processor->module, chosen);
    if (!processor->declared_name && !reader && internal_topics_used(processor->module, chosen))
        return processor_refuse(processor,
            "processor '%s' passes records to others of its module, so all of them must be loaded: "
            "choose a name that none of them has",
            chosen->name);
    processor->declaration = chosen;
    if (!processor->declared_name)
        processor->declared_name = mem_strdup(chosen->name);
    if (!processor->name)
        processor->name = mem_strdup(chosen->name);
    if (!processor->instance)
        processor->instance = mem_strdup(processor->name);
    return reader ? add_reader(processor, reader) : 0;
}

/* ---- names and settings ---------------------------------------------------------------------- */

bool processor_shares_name(const struct processor *processor, const struct processor *other)
{
    const char *const own[] = { processor->name, processor->instance };
    const char *const others[] = { other->name, other->instance };
    for (size_t i = 0; i < ARRAY_COUNT(own) * ARRAY_COUNT(others); i++) {
        const char *a = own[i / 2], *b = others[i % 2];
        if (a && b && strcmp(a, b) == 0)
            return true;
    }
    return false;
}

static int check_name(struct processor *processor, const char *name)
{
    if (module_name_valid(name, MODULE_NAME_MAX))
        return 0;
    return processor_refuse(processor,
        "'%.100s' is not a valid name: expected 1 to %d characters of a-z A-Z 0-9 . _ -, but not . "
        "or ..",
        name, MODULE_NAME_MAX);
}

/* Check the names, and find the loaded processor that this one replaces. */
static int processor_check_name(struct processor *processor, const struct processor **ret_replaced)
{
    const struct processors_load *load = processor->change->load;
    int r = check_name(processor, processor->instance);
    if (r == 0 && !(processor->declaration->flags & MODULE_READER))
        r = check_name(processor, processor->name);
    if (r || processor->registered)
        return r;
    list_foreach (node, &processor->owner->processors) {
        const struct processor *other = list_entry(node, struct processor, link);
        if (other->change == processor->change || !processor_shares_name(processor, other))
            continue;
        if (!load->replace) {
            (void)processor_refuse(processor, PROCESSOR_EXISTS,
                strcmp(processor->name, other->name) == 0 ? other->name : processor->instance);
            return -EEXIST;
        }
        if (other->change) {
            (void)processor_refuse(
                processor, "processor '%s' is being loaded or unloaded; try again", other->name);
            return -EBUSY;
        }
        if (strcmp(processor->name, other->name) == 0)
            *ret_replaced = other;
    }
    return 0;
}

/* Parse the settings. The processor inherits each setting of `replaced` (may be NULL) that the
 * request does not set. */
static int processor_read_settings(struct processor *processor, const struct processor *replaced)
{
    for (size_t i = 0; i < processor->config_count; i++) {
        const char *key = processor->config[i].key;
        if (internal_topics_renamed(processor->module, key))
            return processor_refuse(
                processor, "%s: this topic is internal to the module, and can't be replaced", key);
    }
    if (replaced)
        processor_keep_settings(processor, replaced);
    int r = settings_init(&processor->settings, processor->declaration, processor->config,
        processor->config_count, processor->reason, sizeof(processor->reason));
    processor->has_settings = r == 0;
    if (r)
        return r;
    internal_topics_set(&processor->settings, processor->module, processor->instance);
    if (processor->workers[0].process)
        worker_process_choose(processor->workers[0].process, processor->declared_name,
            processor->instance, processor->config, processor->config_count);
    return 0;
}

/* ---- the first call of `create` -------------------------------------------------------------- */

/* Create and destroy one instance of the plugin. Runs on the worker thread. */
static void processor_trial_run(struct work_job *job)
{
    struct processor *processor = container_of(job, struct processor, trial_job);
    struct task *task = processor->trial;
    processor_run_task(processor, task, TASK_CREATE);
    processor->trial_status = task_result(task)->status;
    if (task_result(task)->status != TASK_IDLE)
        (void)snprintf(
            processor->reason, sizeof(processor->reason), "%s", task_result(task)->reason);
    processor_run_task(processor, task, TASK_END);
}

/* Make the processor READY after it was opened and tried, and continue its change. `status` is 0,
 * or an error that processor->reason explains. The error is ignored if a request to unload the
 * processor has arrived in the meantime. */
static void processor_end_opening(struct processor *processor, int status)
{
    struct change *change = processor->change;
    processor->state = PROCESSOR_READY;
    bool alone = !processor->instance || strcmp(processor->name, processor->instance) == 0 ||
                 processor_is_reader(processor);
    if (status && !change->unload)
        change_fail(change, status, "%s%s%s", alone ? "" : processor->name, alone ? "" : ": ",
            processor->reason);
    change_advance(change);
}

static void processor_trial_done(struct work_job *job)
{
    struct processor *processor = container_of(job, struct processor, trial_job);
    task_destroy(processor->trial);
    processor->trial = NULL;
    processor->workers[0].watch.watched = false;
    /* The runners of a registered processor call `create` again, and report a failure. */
    bool failed = !processor->registered && processor->trial_status != TASK_IDLE;
    processor_end_opening(processor, failed ? -EINVAL : 0);
}

static void processor_try(struct processor *processor)
{
    struct processors *owner = processor->owner;
    processor->state = PROCESSOR_TRYING;
    processor->trial = task_create(&processor->settings, 0);
    processor->trial_job =
        (struct work_job){ .run = processor_trial_run, .done = processor_trial_done };
    watchdog_start(owner);
    work_submit(processor->workers[0].thread, &processor->trial_job);
}

/* ---- opening --------------------------------------------------------------------------------- */

static int start_first_worker(struct processor *processor)
{
    int r = processor_start_worker(processor, &processor->workers[0]);
    if (r)
        (void)processor_refuse(processor, "can't start a thread for it: %s", c_strerror(-r));
    return r;
}

static int processor_use_file(struct processor *processor)
{
    const struct processor *replaced = NULL;
    int r = processor_choose_declaration(processor);
    if (r == 0)
        r = processor_check_name(processor, &replaced);
    if (r == 0)
        r = processor_read_settings(processor, replaced);
    if (r)
        return r;
    processor_name_targets(processor);
    r = processor_check_topics(processor);
    if (r == 0)
        r = processor_check_plan(processor);
    if (r == 0)
        r = processor_check_checkpoints(processor);
    return r ? r : start_first_worker(processor);
}

static void processor_opened(struct work_job *job)
{
    struct processor *processor = container_of(job, struct processor, open_job);
    struct processors *owner = processor->owner;
    owner->opening = NULL;
    int r = processor->open_status;
    if (r == 0 && processor->plugin.path && !processor->copy)
        processor->copy = mem_strdup(strrchr(processor->plugin.path, '/') + 1);
    bool wanted = !processor->leaving && !processor->change->status && !owner->stopping;
    if (r == 0 && wanted)
        r = processor_use_file(processor);
    if (r || !wanted) {
        processor_end_opening(processor, r);
        processor_open_next(owner);
        return;
    }
    const struct worker_process *process = processor->workers[0].process;
    const char *warning = process ? worker_process_warning(process) : NULL;
    if (warning)
        platform_log(
            owner->platform, LOG_WARNING, "processor '%s' runs %s", processor->name, warning);
    processor_try(processor);
    processor_open_next(owner);
}

void processor_open_next(struct processors *owner)
{
    if (owner->opening || owner->stopping)
        return;
    list_foreach (node, &owner->processors) {
        struct processor *processor = list_entry(node, struct processor, link);
        if (processor->state != PROCESSOR_QUEUED)
            continue;
        owner->opening = processor;
        processor->state = PROCESSOR_OPENING;
        processor->open_job =
            (struct work_job){ .run = processor_open_run, .done = processor_opened };
        work_submit(owner->platform->work, &processor->open_job);
        return;
    }
}
