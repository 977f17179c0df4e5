/* Checks and names the internal topics of a module. See internal_topics.h. */
#include "processors/plugin/internal_topics.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/plugin/idle_settings.h"
#include "processors/plugin/module.h"
#include "protocol/base/mem.h"

/* Return the output of the processor with this declared name, or NULL. */
static const mr_out_decl *find_output(const mr_processor *processor, const char *topic)
{
    for (size_t i = 0; processor->outputs && processor->outputs[i]; i++) {
        if (strcmp(processor->outputs[i]->topic, topic) == 0)
            return processor->outputs[i];
    }
    return NULL;
}

static const mr_in_decl *find_input(const mr_processor *processor, const char *topic)
{
    for (size_t i = 0; processor->inputs[i]; i++) {
        if (strcmp(processor->inputs[i]->topic, topic) == 0)
            return processor->inputs[i];
    }
    return NULL;
}

const mr_processor *internal_topic_writer(const mr_module *module, const char *topic)
{
    for (size_t i = 0; module->processors[i]; i++) {
        const mr_out_decl *output = find_output(module->processors[i], topic);
        if (output && output->flags & MR_TOPIC_INTERNAL)
            return module->processors[i];
    }
    return NULL;
}

bool internal_topics_used(const mr_module *module, const mr_processor *processor)
{
    bool used = false;
    for (size_t i = 0; processor->inputs[i]; i++)
        used |= internal_topic_writer(module, processor->inputs[i]->topic) != NULL;
    for (size_t i = 0; processor->outputs && processor->outputs[i]; i++)
        used |= processor->outputs[i]->flags & MR_TOPIC_INTERNAL;
    return used;
}

bool internal_topics_renamed(const mr_module *module, const char *key)
{
    bool topic = strncmp(key, "input.", 6) == 0 || strncmp(key, "output.", 7) == 0;
    return topic && internal_topic_writer(module, strchr(key, '.') + 1);
}

/* ---- checking -------------------------------------------------------------------------------- */

struct topic_check {
    const mr_module *module;
    const mr_processor *writer;
    const char *topic;
    char *error;
    size_t error_size;
};

PRINTF_LIKE(2, 3)
static int refuse(const struct topic_check *check, const char *format, ...)
{
    char text[400];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)snprintf(check->error, check->error_size, "processor '%s': internal topic '%s': %s",
        check->writer->name, check->topic, text);
    return -EINVAL;
}

static int check_reader(
    const struct topic_check *check, const mr_processor *reader, const mr_in_decl *input)
{
    if (reader == check->writer)
        return refuse(check, "the processor reads its own output");
    if (input->role == MR_IN_GLOBAL)
        return refuse(check, "processor '%s' reads it as a global table", reader->name);
    if (input->flags & MR_IN_EVENT_TIME)
        return refuse(check,
            "processor '%s' reads it with MR_IN_EVENT_TIME: set the time of the records in '%s', "
            "with event_time",
            reader->name, check->writer->name);
    return 0;
}

static int check_topic(const struct topic_check *check, const mr_out_decl *output)
{
    size_t readers = 0;
    if (output->flags & MR_TOPIC_COMPACT)
        return refuse(check, "it can't be compacted, because its records are deleted");
    for (size_t i = 0; check->module->processors[i]; i++) {
        const mr_processor *other = check->module->processors[i];
        const mr_in_decl *input = find_input(other, check->topic);
        int r = input ? check_reader(check, other, input) : 0;
        if (r)
            return r;
        readers += input != NULL;
        if (other != check->writer && find_output(other, check->topic))
            return refuse(
                check, "processor '%s' writes it, too; give each a topic of its own", other->name);
    }
    return readers ? 0
                   : refuse(check, "no other processor of the module has an input of this name");
}

/* Return the processors whose internal topics the given one reads: bit i means processors[i]. */
static uint64_t find_writers(const mr_module *module, const mr_processor *processor)
{
    uint64_t writers = 0;
    for (size_t i = 0; processor->inputs[i]; i++) {
        const mr_processor *writer = internal_topic_writer(module, processor->inputs[i]->topic);
        for (size_t j = 0; writer && module->processors[j]; j++)
            writers |= (uint64_t)(module->processors[j] == writer) << j;
    }
    return writers;
}

/* Set sources[i] to the bit mask of all processors upstream of processors[i]. */
static void find_sources(const mr_module *module, size_t count, uint64_t *sources)
{
    for (size_t i = 0; i < count; i++)
        sources[i] = find_writers(module, module->processors[i]);
    for (size_t through = 0; through < count; through++) {
        for (size_t i = 0; i < count; i++)
            sources[i] |= sources[i] >> through & 1 ? sources[through] : 0;
    }
}

/* Return a processor that gets records which depend on its own output, or NULL. */
static const mr_processor *find_circle(const mr_module *module, size_t count)
{
    uint64_t sources[MODULE_PROCESSORS_MAX];
    find_sources(module, count, sources);
    for (size_t i = 0; i < count; i++) {
        if (sources[i] >> i & 1)
            return module->processors[i];
    }
    return NULL;
}

int internal_topics_check(const mr_module *module, char *error, size_t error_size)
{
    size_t count = settings_list_count((const void *const *)module->processors);
    for (size_t i = 0; i < count; i++) {
        const mr_processor *writer = module->processors[i];
        for (size_t j = 0; writer->outputs && writer->outputs[j]; j++) {
            const mr_out_decl *output = writer->outputs[j];
            struct topic_check check = { module, writer, output->topic, error, error_size };
            int r = output->flags & MR_TOPIC_INTERNAL ? check_topic(&check, output) : 0;
            if (r)
                return r;
        }
    }
    const mr_processor *circle = find_circle(module, count);
    if (!circle)
        return 0;
    (void)snprintf(error, error_size,
        "processor '%s': through internal topics, it gets records that depend on its own output",
        circle->name);
    return -EINVAL;
}

/* ---- settings -------------------------------------------------------------------------------- */

/* Return whether results of a processor downstream of `writer` wait for a time. */
static bool readers_wait(const mr_module *module, const mr_processor *writer)
{
    size_t count = settings_list_count((const void *const *)module->processors);
    uint64_t sources[MODULE_PROCESSORS_MAX], own = 0;
    bool waits = false;
    find_sources(module, count, sources);
    for (size_t i = 0; i < count; i++)
        own |= (uint64_t)(module->processors[i] == writer) << i;
    for (size_t i = 0; i < count; i++)
        waits |= sources[i] & own && idle_results_wait(module->processors[i], NULL);
    return waits;
}

static void set_name(char **to, const char *instance, const char *declared)
{
    mem_free(*to);
    *to = mem_printf("%s-%s-repartition", instance, declared);
}

void internal_topics_set(
    struct task_settings *settings, const mr_module *module, const char *instance)
{
    const mr_processor *processor = settings->processor;
    for (size_t i = 0; i < settings->input_count; i++) {
        const char *declared = processor->inputs[i]->topic;
        settings->internal[i] = internal_topic_writer(module, declared) != NULL;
        if (settings->internal[i])
            set_name(&settings->inputs[i], instance, declared);
    }
    for (size_t i = 0; i < settings->output_count; i++) {
        if (processor->outputs[i]->flags & MR_TOPIC_INTERNAL)
            set_name(&settings->outputs[i], instance, processor->outputs[i]->topic);
    }
    idle_set_defaults(settings, readers_wait(module, processor));
}
