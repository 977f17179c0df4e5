/*
 * Runs and stops one processor. See engine.h.
 *
 *   QUEUED ─▶ OPENING ─▶ TRYING ─▶ READY ─▶ RUNNING ─▶ STOPPING ─▶ READY ─▶ freed, or RUNNING again
 *
 *  - OPENING, TRYING: see processor_open.c.
 *  - READY: the processor has no runners and waits until its change is committed (change.c).
 *  - RUNNING: the runners restore the state and process records. Each runner can fail on its own.
 *  - STOPPING: every runner commits what it has done.
 *  - MOVING, between STOPPING and READY: its state moves to more tasks (rescale.h).
 *
 * If a registered processor can't be loaded after a restart, it is listed as FAILED and stays
 * registered until it is unloaded.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/engine/processor.h"
#include "processors/engine/rescale/rescale.h"
#include "processors/engine/runner/globals.h"
#include "processors/engine/runner/runner.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"

/* ---- memory ---------------------------------------------------------------------------------- */

struct processor *processor_create(struct processors *owner, const char *name, const char *file,
    const struct setting *config, size_t config_count)
{
    struct processor *processor = mem_zalloc(1, sizeof(*processor));
    processor->owner = owner;
    processor->name = name ? mem_strdup(name) : NULL;
    processor->file = mem_strdup(file);
    processor->config = mem_zalloc(config_count, sizeof(*processor->config));
    processor->config_count = config_count;
    for (size_t i = 0; i < config_count; i++) {
        processor->config[i].key = mem_strdup(config[i].key);
        processor->config[i].value = mem_strdup(config[i].value);
    }
    processor->workers = mem_zalloc(1, sizeof(*processor->workers));
    processor->worker_count = 1;
    list_init(&processor->link);
    return processor;
}

static void free_setting(const struct setting *setting)
{
    /* memcpy removes the const: processor_create has allocated these texts */
    char *key, *value;
    memcpy(&key, &setting->key, sizeof(key));
    memcpy(&value, &setting->value, sizeof(value));
    mem_free(key);
    mem_free(value);
}

static void processor_free_runners(struct processor *processor)
{
    globals_free(processor);
    for (size_t i = 0; i < processor->runner_count; i++)
        runner_free(processor->runners[i]);
    mem_free(processor->runners);
    processor->runners = NULL;
    processor->runner_count = processor->runners_left = 0;
}

void processor_free_targets(struct processor *processor)
{
    for (size_t i = 0; i < processor->target_count; i++)
        mem_free(processor->targets[i]);
    mem_free(processor->targets);
    processor->targets = NULL;
    processor->target_count = 0;
}

void processor_free(struct processor *processor)
{
    runs_changed(processor->owner);
    rescale_free(processor);
    processor_free_runners(processor);
    processor_free_targets(processor);
    task_destroy(processor->trial); /* not NULL only after a simulated crash */
    if (processor->has_settings)
        settings_done(&processor->settings);
    processor_free_workers(processor);
    plugin_close(&processor->plugin);
    for (size_t i = 0; i < processor->config_count; i++)
        free_setting(&processor->config[i]);
    mem_free(processor->config);
    warnings_done(&processor->warnings);
    mem_free(processor->deleted_input.partitions);
    list_remove(&processor->link);
    mem_free(processor->name);
    mem_free(processor->instance);
    mem_free(processor->file);
    mem_free(processor->copy);
    mem_free(processor->declared_name);
    mem_free(processor);
}

/* ---- errors ---------------------------------------------------------------------------------- */

int processor_refuse(struct processor *processor, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(processor->reason, sizeof(processor->reason), format, args);
    va_end(args);
    return -EINVAL;
}

void processor_warn(struct processor *processor, const char *kind, const char *format, ...)
{
    struct platform *platform = processor->owner->platform;
    char text[PROCESSORS_ERROR_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (warnings_set(&processor->warnings, kind, clock_wall_ms(platform->clock), text))
        platform_log(platform, LOG_WARNING, "processor '%s': %s",
            processor->name ? processor->name : processor->file,
            warnings_find(&processor->warnings, kind)->text);
}

/* ---- settings -------------------------------------------------------------------------------- */

void processor_limit_config(struct processor *processor, const mr_processor *declaration)
{
    size_t kept = 0;
    for (size_t i = 0; i < processor->config_count; i++) {
        if (settings_has_key(declaration, processor->config[i].key))
            processor->config[kept++] = processor->config[i];
        else
            free_setting(&processor->config[i]);
    }
    processor->config_count = kept;
}

void processor_keep_settings(struct processor *processor, const struct processor *from)
{
    size_t own = processor->config_count;
    processor->config =
        mem_realloc(processor->config, (own + from->config_count) * sizeof(*processor->config));
    for (size_t i = 0; i < from->config_count; i++) {
        const struct setting *setting = &from->config[i];
        size_t j = 0;
        while (j < own && strcmp(processor->config[j].key, setting->key) != 0)
            j++;
        if (j == own)
            processor->config[processor->config_count++] =
                (struct setting){ mem_strdup(setting->key), mem_strdup(setting->value) };
    }
}

/* ---- readers --------------------------------------------------------------------------------- */

/* Return whether `reader` has the name of the reader of `processor`, and was loaded with it. */
static bool reads_for(const struct processor *reader, const struct processor *processor)
{
    size_t len = processor->name ? strlen(processor->name) : 0;
    if (!len || !reader->name || strncmp(reader->name, processor->name, len) != 0 ||
        strcmp(reader->name + len, MODULE_READER_SUFFIX) != 0 || !reader->instance ||
        !processor->instance || strcmp(reader->instance, processor->instance) != 0)
        return false;
    return reader->unsaved == processor->unsaved &&
           (!reader->declaration || reader->declaration->flags & MODULE_READER);
}

bool processor_is_reader(const struct processor *processor)
{
    list_foreach (node, &processor->owner->processors) {
        if (reads_for(processor, list_entry(node, struct processor, link)))
            return true;
    }
    return false;
}

const struct processor *processor_reader(const struct processor *processor)
{
    list_foreach (node, &processor->owner->processors) {
        const struct processor *other = list_entry(node, struct processor, link);
        if (reads_for(other, processor))
            return other;
    }
    return NULL;
}

/* ---- creating and running -------------------------------------------------------------------- */

void processor_start(struct processor *processor)
{
    if (processor->owner->stopping) {
        processor->state = PROCESSOR_FAILED;
        (void)processor_refuse(processor, "stopped");
        return;
    }
    processor->state = PROCESSOR_RUNNING;
    rescale_open(processor);
    int32_t count = processor->task_count = processor_task_count(processor);
    processor_warn_of_partitions(processor);
    processor_set_workers(processor, (size_t)count);
    processor->runners = mem_zalloc((size_t)count, sizeof(struct runner *));
    for (int32_t i = 0; i < count; i++)
        processor->runners[processor->runner_count++] = runner_create(processor, i);
    globals_start(processor);
    for (int32_t i = 0; i < count; i++)
        runner_start(processor->runners[i]);
    rescale_start(processor);
    platform_log(processor->owner->platform, LOG_INFO, "processor '%s' (%s) runs with %d task%s",
        processor->name, processor->file, count, count == 1 ? "" : "s");
}

static void processor_stopped(struct processor *processor)
{
    processor_free_runners(processor);
    if (processor->change) {
        processor->state = PROCESSOR_READY;
        change_advance(processor->change);
    } else {
        processor->state = PROCESSOR_FAILED;
        (void)processor_refuse(processor, "stopped");
        processors_check_stopped(processor->owner);
    }
}

void processor_runner_finished(struct processor *processor)
{
    if (runs_has_finished(processor))
        platform_log(processor->owner->platform, LOG_INFO,
            "processor '%s' has processed all of its input", processor->name);
    runs_changed(processor->owner);
    /* Wake the bounded runs: readers of this processor's internal topics may wait for it to
     * finish. */
    list_foreach (node, &processor->owner->processors) {
        const struct processor *other = list_entry(node, struct processor, link);
        for (size_t i = 0; other->bounded && i < other->runner_count; i++)
            runner_continue(other->runners[i]);
    }
}

void processor_runner_stopped(struct processor *processor)
{
    CHECK(processor->runners_left > 0);
    if (--processor->runners_left == 0 && globals_stop(processor) == 0)
        processor_stopped(processor);
}

void processor_stop(struct processor *processor)
{
    processor->state = PROCESSOR_STOPPING;
    processor->runners_left = processor->runner_count;
    if (processor->runners_left == 0) {
        processor_stopped(processor);
        return;
    }
    /* Copy runner_count: if the last runner stops during runner_stop, the processor may be
     * freed. */
    size_t count = processor->runner_count;
    for (size_t i = 0; i < count; i++)
        runner_stop(processor->runners[i]);
}
