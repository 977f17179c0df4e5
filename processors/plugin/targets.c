/* See targets.h. */
#include "processors/plugin/targets.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "processors/plugin/module.h"
#include "protocol/base/mem.h"

char **targets_name(const struct task_settings *settings, const char *processor, size_t *ret_count)
{
    char **targets = mem_zalloc(settings->output_count + settings->store_count + 1, sizeof(char *));
    size_t count = 0;
    for (size_t i = 0; i < settings->output_count; i++)
        targets[count++] = mem_strdup(settings->outputs[i]);
    for (size_t i = 0; i < settings->store_count; i++) {
        const mr_store_decl *store = settings->stores[i].decl;
        targets[count++] = store->kind == STORE_TIMERS
                               ? mem_printf("%s.timers", processor)
                               : mem_printf("%s-%s-changelog", processor, store->name);
    }
    size_t len = strlen(processor), suffix = strlen(MODULE_READER_SUFFIX);
    len -= settings->processor->flags & MODULE_READER && len > suffix ? suffix : 0;
    targets[count++] = mem_printf("%.*s.dead", (int)len, processor);
    *ret_count = count;
    return targets;
}

static bool is_among(const char *topic, char *const *topics, size_t count)
{
    bool found = false;
    for (size_t i = 0; i < count; i++)
        found |= strcmp(topics[i], topic) == 0;
    return found;
}

static int refuse_use(const char *topic, const char *use, char *error, size_t error_size)
{
    (void)snprintf(error, error_size,
        "topic '%s' is used %s; set another name in the configuration", topic, use);
    return -EINVAL;
}

int targets_check(const struct task_settings *settings, char *const *targets, size_t count,
    char *error, size_t error_size)
{
    for (size_t i = 0; i < count; i++) {
        if (strlen(targets[i]) > MODULE_TOPIC_NAME_MAX) {
            (void)snprintf(error, error_size,
                "the topic name '%.100s...' would be longer than %d characters", targets[i],
                MODULE_TOPIC_NAME_MAX);
            return -EINVAL;
        }
        if (is_among(targets[i], settings->inputs, settings->input_count))
            return refuse_use(targets[i], "as input and as output", error, error_size);
        if (is_among(targets[i], targets, i))
            return refuse_use(targets[i], "for two outputs", error, error_size);
    }
    for (size_t i = 0; i < settings->input_count; i++) {
        if (is_among(settings->inputs[i], settings->inputs, i))
            return refuse_use(settings->inputs[i], "for two inputs", error, error_size);
    }
    return 0;
}

/* Return whether a key reaches the same task in two topics with these numbers of partitions. */
static bool reach_same_task(int32_t a, int32_t b, int32_t tasks)
{
    return a == b || (a % tasks == 0 && b % tasks == 0);
}

int targets_check_joined(const struct task_settings *settings, const int32_t *partitions,
    int32_t tasks, char *error, size_t error_size)
{
    size_t first = SIZE_MAX;
    for (size_t i = 0; i < settings->input_count; i++) {
        if (!(settings->processor->inputs[i]->flags & MR_IN_COPARTITION))
            continue;
        first = i < first ? i : first;
        if (!reach_same_task(partitions[i], partitions[first], tasks)) {
            (void)snprintf(error, error_size,
                "topics '%s' and '%s' must have the same number of partitions, but have %d and %d",
                settings->inputs[first], settings->inputs[i], partitions[first], partitions[i]);
            return -EINVAL;
        }
    }
    return 0;
}

int targets_check_tables(const struct task_settings *settings, const int32_t *partitions,
    int32_t tasks, char *error, size_t error_size)
{
    const mr_in_decl *const *inputs = settings->processor->inputs;
    for (size_t stream = 0; stream < settings->input_count; stream++) {
        for (size_t table = 0; table < settings->input_count; table++) {
            if (inputs[stream]->role != MR_IN_STREAM || inputs[table]->role != MR_IN_TABLE ||
                targets_read_whole(settings, table) ||
                reach_same_task(partitions[stream], partitions[table], tasks))
                continue;
            (void)snprintf(error, error_size,
                "the stream '%s' has %d partition%s and the table '%s' has %d, so lookups miss "
                "rows; give both the same number, or use MR_IN_GLOBAL or MR_P_ONE_TASK",
                settings->inputs[stream], partitions[stream], partitions[stream] == 1 ? "" : "s",
                settings->inputs[table], partitions[table]);
            return -EINVAL;
        }
    }
    return 0;
}

bool targets_read_whole(const struct task_settings *settings, size_t input)
{
    return module_planned_tasks(settings->processor) > 1 &&
           settings->processor->inputs[input]->role == MR_IN_TABLE;
}

bool targets_read_whole_topic(const struct task_settings *settings, const char *topic)
{
    for (size_t i = 0; i < settings->input_count; i++) {
        if (targets_read_whole(settings, i) && strcmp(settings->inputs[i], topic) == 0)
            return true;
    }
    return false;
}
