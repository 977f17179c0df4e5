/*
 * The list of processors, and the requests of the broker to load, unload and list them. processor.c
 * does the work for one processor. See processors.h.
 *
 * The callback `done` of a request must not be called during processors_load or processors_unload.
 * So if these functions refuse a request, a timer that expires at once calls `done`.
 */
#include "processors/engine/processors.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/engine/processor.h"
#include "processors/engine/rescale/rescale.h"
#include "processors/engine/rewind.h"
#include "processors/engine/runner/conversions.h"
#include "processors/engine/runner/runner.h"
#include "processors/isolation/secret_paths.h"
#include "processors/plugin/internal_topics.h"
#include "processors/plugin/targets.h"
#include "processors/state/disk/disk_files.h"
#include "protocol/base/mem.h"

/* ---- refused requests ------------------------------------------------------------------------ */

static void refused_timer_fired(struct timer *timer)
{
    struct processors *processors = container_of(timer, struct processors, refused_timer);
    struct list loads, unloads;
    list_init(&loads);
    list_init(&unloads);
    list_splice(&loads, &processors->refused_loads);
    list_splice(&unloads, &processors->refused_unloads);
    for (struct list *node; (node = list_pop(&loads));) {
        struct processors_load *load = list_entry(node, struct processors_load, link);
        load->done(load, load->status);
    }
    for (struct list *node; (node = list_pop(&unloads));) {
        struct processors_unload *unload = list_entry(node, struct processors_unload, link);
        unload->done(unload, unload->status);
    }
}

static void processors_respond_soon(struct processors *processors)
{
    timer_set(processors->platform->timers, &processors->refused_timer,
        clock_monotonic_ns(processors->platform->clock));
}

PRINTF_LIKE(4, 5)
void processors_refuse_load(struct processors *processors, struct processors_load *load, int status,
    const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(load->error, sizeof(load->error), format, args);
    va_end(args);
    load->status = status;
    list_append(&processors->refused_loads, &load->link);
    processors_respond_soon(processors);
}

PRINTF_LIKE(4, 5)
static void refuse_unload(struct processors *processors, struct processors_unload *unload,
    int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(unload->error, sizeof(unload->error), format, args);
    va_end(args);
    unload->status = status;
    list_append(&processors->refused_unloads, &unload->link);
    processors_respond_soon(processors);
}

/* ---- create, start, destroy ------------------------------------------------------------------ */

static void stop_timer_fired(struct timer *timer);

struct processors *processors_create(const struct processors_config *config,
    struct platform *platform, struct storage *storage, struct workers *workers)
{
    struct processors *processors = mem_zalloc(1, sizeof(*processors));
    processors->config = *config;
    if (!config->run_task)
        processors->config.run_task = task_run;
    processors->platform = platform;
    processors->storage = storage;
    processors->workers = workers;
    processors->plugin_dir = config->dir ? mem_printf("%s/plugins", config->dir)
                                         : mem_printf(P_tmpdir "/millrace-%016llx",
                                               (unsigned long long)random_u64(platform->random));
    processors->secrets = secret_paths_create();
    if (config->dir)
        secret_paths_add(processors->secrets, config->dir);
    processors->watchdog.fire = watchdog_fired;
    processors->stop_limit.fire = stop_timer_fired;
    processors->refused_timer.fire = refused_timer_fired;
    list_init(&processors->processors);
    runs_init(&processors->runs);
    list_init(&processors->rewinds);
    list_init(&processors->rescale_commits);
    list_init(&processors->changes);
    list_init(&processors->refused_loads);
    list_init(&processors->refused_unloads);
    return processors;
}

static bool processors_restore_one(
    void *context, struct bytes name, struct bytes value, uint64_t lsn)
{
    struct processors *processors = context;
    struct processor *processor;
    int status = registration_read(processors, name, value, &processor);
    if (status == 0) {
        change_add(change_create(processors), processor, false);
    } else {
        char *shown = mem_strndup((const char *)name.data, name.len);
        processor = processor_create(processors, shown, "?", NULL, 0);
        processor->instance = mem_strdup(shown);
        processor->state = PROCESSOR_FAILED;
        processor->registered = true;
        (void)snprintf(processor->reason, sizeof(processor->reason), "its registration %s",
            status == -EPROTO ? "was written by a newer version" : "is damaged");
        platform_log(processors->platform, LOG_ERROR, "processor '%s' can't be loaded: %s", shown,
            processor->reason);
        mem_free(shown);
    }
    list_append(&processors->processors, &processor->link);
    return true;
}

void processors_start(struct processors *processors)
{
    store_each(
        processors->storage, STORE_PROCESSOR, bytes_of("", 0), processors_restore_one, processors);
    conversions_restore(processors->storage);
    processor_open_next(processors);
}

void processors_destroy(struct processors *processors)
{
    if (!processors)
        return;
    timer_cancel(processors->platform->timers, &processors->watchdog);
    timer_cancel(processors->platform->timers, &processors->stop_limit);
    timer_cancel(processors->platform->timers, &processors->refused_timer);
    if (processors->timed_out)
        return; /* a running callback still uses this memory; the process is about to end */
    list_foreach_safe (node, following, &processors->processors) {
        struct processor *processor = list_entry(node, struct processor, link);
        processor_free(processor);
    }
    list_foreach_safe (node, following, &processors->changes)
        change_free(list_entry(node, struct change, link));
    runs_done(processors);
    rewinds_done(processors);
    rescale_commits_done(processors);
    if (!processors->config.dir)
        (void)!disk_files_remove(processors->plugin_dir); /* it also has the state on disk */
    mem_free(processors->plugin_dir);
    secret_paths_destroy(processors->secrets);
    mem_free(processors);
}

void processors_hide_path(void *processors, const char *path)
{
    secret_paths_add(((struct processors *)processors)->secrets, path);
}

/* ---- load, unload ---------------------------------------------------------------------------- */

size_t processors_count(const struct processors *processors)
{
    size_t count = 0;
    list_foreach (node, &processors->processors)
        count += !processor_is_reader(list_entry(node, struct processor, link));
    return count;
}

/* Return the last processor of this name, or NULL. */
static struct processor *processors_find(struct processors *processors, const char *name)
{
    struct processor *found = NULL;
    list_foreach (node, &processors->processors) {
        struct processor *processor = list_entry(node, struct processor, link);
        if (processor->name && strcmp(processor->name, name) == 0)
            found = processor;
    }
    return found;
}

static bool processors_has_instance(const struct processors *processors, const char *name)
{
    list_foreach (node, &processors->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (processor->instance && strcmp(processor->instance, name) == 0)
            return true;
    }
    return false;
}

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

/* Return whether a load continues with the state of a script of format 7. */
static bool replaces_old_text(struct processors *processors, const struct processors_load *load)
{
    list_foreach (node, &processors->processors) {
        const struct processor *old = list_entry(node, struct processor, link);
        if (load->replace && old->old_text &&
            strcmp(base_name(old->file), base_name(load->file)) == 0 &&
            (!load->name || strcmp(load->name, old->name) == 0 ||
                strcmp(load->name, old->instance) == 0))
            return true;
    }
    return false;
}

void processors_load(struct processors *processors, struct processors_load *load)
{
    size_t count = processors_count(processors);
    bool exists = load->name && (processors_find(processors, load->name) ||
                                    processors_has_instance(processors, load->name));
    load->error[0] = '\0';
    load->loaded_name = NULL;
    if (processors->stopping) {
        processors_refuse_load(processors, load, -ESHUTDOWN, "the broker is stopping");
    } else if (exists && !load->replace) {
        processors_refuse_load(processors, load, -EEXIST, PROCESSOR_EXISTS, load->name);
    } else if (count >= PROCESSORS_MAX) {
        processors_refuse_load(processors, load, -EMFILE,
            "%zu processors are loaded, and more are not allowed", count);
    } else {
        struct processor *processor = processor_create(
            processors, load->name, load->file, load->settings, load->setting_count);
        processor->unsaved = true;
        processor->trusted = load->trusted;
        processor->bounded = load->until_end;
        processor->old_text = replaces_old_text(processors, load);
        struct change *change = change_create(processors);
        change->load = load;
        change_add(change, processor, false);
        list_append(&processors->processors, &processor->link);
        processor_open_next(processors);
    }
}

/* Return whether a request to unload `name` applies to this processor. If `instance` is true,
 * `name` is the name of a loaded module. Otherwise it is the name of a processor. */
static bool is_meant(const struct processor *processor, const char *name, bool instance)
{
    const char *own = instance ? processor->instance : processor->name;
    return own && strcmp(own, name) == 0;
}

struct addition {
    struct processors *processors;
    const char *instance;
};

/* Add a processor that is not loaded, so that its state can be deleted. */
static void add_unloaded(struct processors *processors, const char *name, const char *instance)
{
    struct processor *processor = processor_create(processors, name, "", NULL, 0);
    processor->instance = mem_strdup(instance);
    processor->state = PROCESSOR_READY;
    list_append(&processors->processors, &processor->link);
}

static bool add_unloaded_part(void *context, const struct instance_part *part)
{
    const struct addition *addition = context;
    char *name = mem_strndup((const char *)part->name.data, part->name.len);
    if (part->kind == PART_PROCESSOR && !processors_find(addition->processors, name))
        add_unloaded(addition->processors, name, addition->instance);
    mem_free(name);
    return true;
}

/* Unload the processors that unload->name selects. Returns false if this is not possible now. */
static bool processors_unload_all(
    struct processors *processors, struct processors_unload *unload, bool instance)
{
    struct change *change = NULL;
    bool first = true, differ = false;
    list_foreach (node, &processors->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (!is_meant(processor, unload->name, instance))
            continue;
        differ |= !first && processor->change != change;
        change = processor->change;
        first = false;
    }
    if (differ || change)
        return !differ && change_cancel(change, unload);
    change = change_create(processors);
    change->unload = unload;
    change->forget = unload->forget;
    change->keep_dead_letters = unload->keep_dead_letters;
    change->instance = instance ? mem_strdup(unload->name) : NULL;
    list_foreach (node, &processors->processors) {
        struct processor *processor = list_entry(node, struct processor, link);
        if (is_meant(processor, unload->name, instance))
            change_add(change, processor, true);
    }
    change_advance(change);
    return true;
}

void processors_unload(struct processors *processors, struct processors_unload *unload)
{
    unload->error[0] = '\0';
    if (processors->stopping) {
        refuse_unload(processors, unload, -ESHUTDOWN, "the broker is stopping");
        return;
    }
    struct addition addition = { processors, unload->name };
    if (unload->forget &&
        !instance_each_part(processors, unload->name, add_unloaded_part, &addition) &&
        !processors_find(processors, unload->name) && processor_has_state(processors, unload->name))
        add_unloaded(processors, unload->name, unload->name);
    bool instance = processors_has_instance(processors, unload->name);
    const struct processor *found = processors_find(processors, unload->name);
    if (!instance && !found)
        refuse_unload(processors, unload, -ENOENT, "no processor '%s' is loaded", unload->name);
    else if (!instance && found->declaration &&
             internal_topics_used(found->module, found->declaration))
        refuse_unload(processors, unload, -EBUSY,
            "processor '%s' passes records to others of its module; unload all of them, with the "
            "name '%s'",
            unload->name, found->instance);
    else if (!processors_unload_all(processors, unload, instance))
        refuse_unload(processors, unload, -EBUSY,
            "processor '%s' is being loaded or unloaded; try again", unload->name);
    list_foreach_safe (node, following, &processors->processors) {
        struct processor *processor = list_entry(node, struct processor, link);
        if (processor->state == PROCESSOR_READY && !processor->change)
            processor_free(processor); /* add_unloaded has added it, but the request is refused */
    }
}

/* ---- skip ------------------------------------------------------------------------------------ */

int processors_skip(struct processors *processors, const char *name, char *error, size_t error_size)
{
    int skipped = 0;
    const struct processor *processor = processors_find(processors, name);
    if (!processor) {
        bool module = processors_has_instance(processors, name);
        (void)snprintf(error, error_size,
            module ? "'%s' has several processors; name the one that has failed"
                   : "no processor '%s' is loaded",
            name);
        return -ENOENT;
    }
    for (const struct processor *step = processor; step; step = processor_reader(step)) {
        for (size_t i = 0; step->state == PROCESSOR_RUNNING && i < step->runner_count; i++)
            skipped += runner_skip_failed(step->runners[i]);
    }
    if (skipped == 0) {
        (void)snprintf(error, error_size,
            "processor '%s' has not failed at a record, so there is nothing to skip", name);
        return -EBUSY;
    }
    return skipped;
}

/* ---- events ---------------------------------------------------------------------------------- */

void processors_space_available(struct processors *processors)
{
    list_foreach_safe (node, following, &processors->changes)
        change_space_available(list_entry(node, struct change, link));
    list_foreach_safe (node, following, &processors->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        for (size_t i = 0; i < processor->runner_count; i++)
            runner_space_available(processor->runners[i]);
    }
}

void processors_topics_changed(struct processors *processors)
{
    list_foreach_safe (node, following, &processors->processors) {
        struct processor *processor = list_entry(node, struct processor, link);
        size_t inputs = 0, now = 0;
        if (processor->state != PROCESSOR_RUNNING || processors->stopping || processor->bounded) {
            (void)rescale_note(processor);
            continue;
        }
        for (size_t i = 0; i < processor->runner_count; i++)
            inputs += processor->runners[i]->input_count;
        if (processor->workers[0].globals)
            inputs += processor->workers[0].globals->input_count;
        for (size_t i = 0; i < processor->settings.input_count; i++) {
            const struct topic *topic =
                storage_topic(processors->storage, bytes_text(processor->settings.inputs[i]));
            size_t copies =
                targets_read_whole(&processor->settings, i) ? processor->runner_count : 1;
            now += topic ? copies * (size_t)topic->log_count : 0;
        }
        if (now <= inputs)
            continue;
        if (!rescale_note(processor))
            continue;
        struct change *change = change_create(processors);
        change_add(change, processor, false);
        change_advance(change);
    }
}

/* ---- stop ------------------------------------------------------------------------------------ */

static bool processor_has_stopped(const struct processor *processor)
{
    return processor->state == PROCESSOR_FAILED || processor->state == PROCESSOR_QUEUED;
}

static void processors_end_stop(struct processors *processors, int status)
{
    void (*done)(void *context, int status) = processors->stop_done;
    processors->stop_done = NULL;
    timer_cancel(processors->platform->timers, &processors->stop_limit);
    runs_stop(processors);
    if (done)
        done(processors->stop_context, status);
}

void processors_check_stopped(struct processors *processors)
{
    if (!processors->stopping || !processors->stop_done)
        return;
    list_foreach (node, &processors->processors) {
        if (!processor_has_stopped(list_entry(node, struct processor, link)))
            return;
    }
    /* Complete the stop from a timer, because `done` may call processors_destroy, while the callers
     * of this function still use the processors. */
    timer_set(processors->platform->timers, &processors->stop_limit,
        clock_monotonic_ns(processors->platform->clock));
}

static void stop_timer_fired(struct timer *timer)
{
    struct processors *processors = container_of(timer, struct processors, stop_limit);
    int status = 0;
    list_foreach (node, &processors->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (processor_has_stopped(processor))
            continue;
        status = -ETIMEDOUT;
        platform_log(processors->platform, LOG_ERROR,
            "processor '%s' did not stop within %d ms and is abandoned; after a restart it "
            "continues "
            "from its last commit",
            processor->name ? processor->name : processor->file, PROCESSORS_STOP_MS);
    }
    processors->timed_out = status != 0;
    processors_end_stop(processors, status);
}

void processors_stop(
    struct processors *processors, void (*done)(void *context, int status), void *context)
{
    CHECK(!processors->stopping);
    processors->stopping = true;
    processors->stop_done = done;
    processors->stop_context = context;
    rewinds_stop(processors);
    timer_set(processors->platform->timers, &processors->stop_limit,
        clock_monotonic_ns(processors->platform->clock) + PROCESSORS_STOP_MS * CLOCK_NS_PER_MS);
    list_foreach_safe (node, following, &processors->changes)
        change_advance(list_entry(node, struct change, link));
    list_foreach_safe (node, following, &processors->processors) {
        struct processor *processor = list_entry(node, struct processor, link);
        if (!processor->change &&
            (processor->state == PROCESSOR_RUNNING || processor->state == PROCESSOR_FAILED))
            processor_stop(processor);
    }
    processors_check_stopped(processors);
}
