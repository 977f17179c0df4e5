/* Loads the processors of a job, and gives them the names that they have in a broker. See job.h. */
#include "tools/cluster/job.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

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

/* Check the selected processors and their settings by the same rules as a broker. */
static int check_selection(const struct job *job, char error[JOB_ERROR_SIZE])
{
    const struct selection *selection = &job->selection;
    if (selection->alone && internal_topics_used(job->plugin.module, selection->alone))
        return refuse(error,
            "processor '%s' passes records to others of its module, so all of them must run: "
            "choose a name that none of them has",
            selection->alone->name);
    for (size_t i = 0; i < selection->given_count; i++) {
        if (internal_topics_renamed(job->plugin.module, selection->given[i].key))
            return refuse(error, "%s: this topic is internal to the module, and can't be replaced",
                selection->given[i].key);
    }
    for (size_t i = 0; i < selection->count; i++) {
        const struct selected_processor *one = &selection->processors[i];
        if (!(one->settings.processor->flags & MODULE_READER) &&
            !module_name_valid(one->name, MODULE_NAME_MAX))
            return refuse(error,
                "'%.100s' is not a valid name: expected 1 to %d characters of a-z A-Z 0-9 . _ -",
                one->name, MODULE_NAME_MAX);
        if (targets_check(&one->settings, one->targets, one->target_count, error, JOB_ERROR_SIZE))
            return -EINVAL;
    }
    return 0;
}

int job_load(struct plugin *plugin, const struct settings *command)
{
    char error[JOB_ERROR_SIZE];
    if (plugin_load_file(plugin, command->arguments.items[0], error, sizeof(error)) == 0)
        return EXIT_DONE;
    command_error(command, "%s", error);
    return EXIT_FAILED;
}

static int load_script(struct plugin *plugin, const struct settings *command, const char *script)
{
    char error[JOB_ERROR_SIZE];
    if (plugin_open_text(plugin, command->arguments.items[0], script, error, sizeof(error)) == 0)
        return EXIT_DONE;
    command_error(command, "%s", error);
    return EXIT_FAILED;
}

int job_open(struct job *job, const struct job_options *options, const char *script)
{
    char error[JOB_ERROR_SIZE];
    *job = (struct job){ .options = options };
    int code = script ? load_script(&job->plugin, &options->common.settings, script)
                      : job_load(&job->plugin, &options->common.settings);
    if (code)
        return code;
    if (selection_init(&job->selection, job->plugin.module, options->name, options->configs.items,
            options->configs.count, error, sizeof(error)) ||
        check_selection(job, error)) {
        command_error(&options->common.settings, "%s", error);
        return EXIT_USAGE;
    }
    job->processor_count = job->selection.count;
    job->processors = mem_zalloc(job->processor_count, sizeof(*job->processors));
    for (size_t i = 0; i < job->processor_count; i++) {
        const struct selected_processor *one = &job->selection.processors[i];
        job->processors[i] = (struct job_processor){ .job = job,
            .name = one->name,
            .settings = one->settings,
            .compression = one->compression,
            .targets = one->targets,
            .target_count = one->target_count,
            .checkpoints = mem_printf("%s" SAVED_TASK_TOPIC_SUFFIX, one->name) };
    }
    return EXIT_DONE;
}

void job_done(struct job *job)
{
    for (size_t i = 0; i < job->processor_count; i++) {
        mem_free(job->processors[i].checkpoints);
        layout_done(&job->processors[i].layout);
    }
    mem_free(job->processors);
    selection_done(&job->selection);
    plugin_close(&job->plugin);
}

bool job_writes(const struct job *job, const char *topic)
{
    bool found = false;
    for (size_t i = 0; i < job->processor_count; i++) {
        for (size_t j = 0; j < job->processors[i].settings.output_count; j++)
            found |= strcmp(job->processors[i].targets[j], topic) == 0;
    }
    return found;
}
