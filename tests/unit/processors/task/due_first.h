/* due_first.h - code that test processors of version 0.2 share. */
#ifndef TESTS_UNIT_PROCESSORS_TASK_DUE_FIRST_H
#define TESTS_UNIT_PROCESSORS_TASK_DUE_FIRST_H

#include "processors/plugin/module.h"
#include "tests/unit/processors/task/task_plugins.h"

/* Return a copy of a processor as module_copy makes it for a module that needs version 0.2. */
static inline mr_processor due_first(const mr_processor *from)
{
    mr_processor processor = *from;
    processor.flags |= MODULE_DUE_FIRST;
    return processor;
}

/* Begin with a task that waits for the first partition only. */
static inline struct world *begin_with_one_partition(const mr_processor *processor)
{
    struct world *world = begin_with(processor);
    world_start(world);
    for (int i = 1; i < WORLD_PARTITIONS; i++)
        world->task->request.inputs[i].active = false;
    return world;
}

/* Produce one record; `key` and `value` can be NULL. */
static inline void produce(
    struct world *world, int partition, int64_t ts, const char *key, const char *value)
{
    struct world_record record = { ts, key, value };
    world_produce(world, partition, &record, 1);
}

/* Return the output as lines "time key=value", one for each record, in the order of emission. */
static inline const char *output(const struct world *world)
{
    static char lines[1 << 18];
    size_t len = 0;
    char *text = world_text(world, 0);
    for (char *line = strtok(text, "\n"); line; line = strtok(NULL, "\n")) {
        char *at = strchr(strchr(line, ' ') + 1, ' ') + 1; /* skips partition and offset */
        len += (size_t)snprintf(lines + len, sizeof(lines) - len, "%s\n", at);
        cr_assert(len < sizeof(lines));
    }
    lines[len] = '\0';
    mem_free(text);
    return lines;
}

static inline void expect_output(const struct world *world, const char *expected)
{
    const char *found = output(world);
    cr_assert_str_eq(found, expected, "got:\n%s\nexpected:\n%s", found, expected);
}

#endif
