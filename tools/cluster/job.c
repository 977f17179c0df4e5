/* Loads the processors of a job, and gives them the names that they have in a broker. See job.h. */
#include "tools/cluster/job.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "processors/loop/saved_task.h"
#include "processors/plugin/internal_topics.h"
#include "processors/plugin/module.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "storage/platform/log_line.h"

int64_t job_now_ns(void)
{
    struct clock clock = clock_real();
    return clock_monotonic_ns(&clock);
}

int64_t job_wall_ms(void)
{
    struct clock clock = clock_real();
    return clock_wall_ms(&clock);
}

void job_log(enum log_level level, const char *format, ...)
{
    char text[2 * JOB_ERROR_SIZE], line[sizeof(text) + 64];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)log_line_format(line, sizeof(line), job_wall_ms(), level, text);
    terminal_message("%s", line);
}

PRINTF_LIKE(2, 3)
static int refuse(char error[JOB_ERROR_SIZE], const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(error, JOB_ERROR_SIZE, format, args);
    va_end(args);
    return -EINVAL;
}

/* The processors to run, and the settings that they share. */
struct choice {
    const mr_processor *alone[2];
    const mr_processor *const *all;
    const char *instance;
    struct setting *given;
    size_t given_count;
};

/* Choose the processors by the option --name: see struct processors_load. */
static int choose(const struct job *job, struct choice *choice, char error[JOB_ERROR_SIZE])
{
    const mr_module *module = job->plugin.module;
    const char *name = job->options->name;
    const mr_processor *one = name ? module_processor(module, name) : NULL;
    choice->alone[0] = one = one ? one : module_processor(module, NULL);
    choice->all = one ? choice->alone : module->processors;
    choice->instance = name ? name : one ? one->name : module->name ? module->name : "";
    if (one && internal_topics_used(module, one))
        return refuse(error,
            "processor '%s' passes records to others of its module, so all of them must run: "
            "choose a name that none of them has",
            one->name);
    return 0;
}

static int split_settings(const struct job *job, struct choice *choice, char error[JOB_ERROR_SIZE])
{
    const struct texts *texts = &job->options->configs;
    choice->given = mem_zalloc(texts->count, sizeof(*choice->given));
    for (size_t i = 0; i < texts->count; i++) {
        if (settings_split(texts->items[i], &choice->given[i], error, JOB_ERROR_SIZE))
            return -EINVAL;
        choice->given_count++;
        if (internal_topics_renamed(job->plugin.module, choice->given[i].key))
            return refuse(error, "%s: this topic is internal to the module, and can't be replaced",
                choice->given[i].key);
    }
    return 0;
}

static int add_processor(struct job *job, const struct choice *choice,
    const mr_processor *declaration, char error[JOB_ERROR_SIZE])
{
    struct job_processor *processor = &job->processors[job->processor_count];
    struct task_settings *settings = &processor->settings;
    int r = settings_init_shared(settings, declaration, choice->all, choice->given,
        choice->given_count, error, JOB_ERROR_SIZE);
    if (r)
        return r;
    job->processor_count++;
    processor->job = job;
    processor->name = choice->alone[0] ? mem_strdup(choice->instance)
                      : job->options->name
                          ? mem_printf("%s-%s", choice->instance, declaration->name)
                          : mem_strdup(declaration->name);
    if (!module_name_valid(processor->name, MODULE_NAME_MAX))
        return refuse(error,
            "'%.100s' is not a valid name: expected 1 to %d characters of a-z A-Z 0-9 . _ -",
            processor->name, MODULE_NAME_MAX);
    internal_topics_set(settings, job->plugin.module, choice->instance);
    processor->compression = settings->compression;
    settings->compression = CODEC_NONE;
    processor->checkpoints = mem_printf("%s" SAVED_TASK_TOPIC_SUFFIX, processor->name);
    processor->targets = targets_name(settings, processor->name, &processor->target_count);
    return targets_check(
        settings, processor->targets, processor->target_count, error, JOB_ERROR_SIZE);
}

static int add_processors(struct job *job, char error[JOB_ERROR_SIZE])
{
    struct choice choice = { 0 };
    int r = choose(job, &choice, error);
    if (r == 0)
        r = split_settings(job, &choice, error);
    job->processors =
        mem_zalloc(settings_list_count((const void *const *)choice.all), sizeof(*job->processors));
    for (size_t i = 0; r == 0 && choice.all[i]; i++)
        r = add_processor(job, &choice, choice.all[i], error);
    for (size_t i = 0; i < choice.given_count; i++) {
        mem_free((void *)(uintptr_t)choice.given[i].key);
        mem_free((void *)(uintptr_t)choice.given[i].value);
    }
    mem_free(choice.given);
    return r;
}

int job_load(struct plugin *plugin, const struct settings *command)
{
    const char *file = command->arguments.items[0];
    char path[PATH_MAX], error[JOB_ERROR_SIZE];
    if (!realpath(file, path)) {
        command_error(command, "cannot load %s: %s", file, strerror(errno));
        return EXIT_FAILED;
    }
    if (!plugin_check(file, error, sizeof(error)) &&
        !plugin_load(plugin, path, file, error, sizeof(error)))
        return EXIT_DONE;
    command_error(command, "%s", error);
    return EXIT_FAILED;
}

int job_open(struct job *job, const struct job_options *options)
{
    char error[JOB_ERROR_SIZE];
    *job = (struct job){ .options = options };
    int code = job_load(&job->plugin, &options->common.settings);
    if (code || add_processors(job, error) == 0)
        return code;
    command_error(&options->common.settings, "%s", error);
    return EXIT_USAGE;
}

void job_done(struct job *job)
{
    for (size_t i = 0; i < job->processor_count; i++) {
        struct job_processor *processor = &job->processors[i];
        for (size_t j = 0; j < processor->target_count; j++)
            mem_free(processor->targets[j]);
        mem_free(processor->targets);
        mem_free(processor->checkpoints);
        mem_free(processor->name);
        layout_done(&processor->layout);
        settings_done(&processor->settings);
    }
    mem_free(job->processors);
    plugin_close(&job->plugin);
}
