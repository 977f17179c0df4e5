/*
 * Checks that the stored state of a query was written by the tasks that the query has now. Other
 * tasks would read records again, or miss the rows of their groups. See MODULE_TASKS in module.h.
 */
#include <string.h>

#include "processors/engine/processor.h"
#include "processors/plugin/module.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"

struct plan_check {
    const struct processor *processor;
    size_t prefix_len;
    int32_t tasks;
    bool fits;
};

/* Check that a checkpoint has only partitions that its task will read. */
static bool check_task(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct plan_check *check = context;
    struct task_checkpoint checkpoint;
    int32_t index = 0;
    for (size_t i = check->prefix_len; i < key.len; i++) {
        if (key.data[i] < '0' || key.data[i] > '9' || index > PROCESSORS_TASKS_MAX)
            return true; /* it is no checkpoint */
        index = 10 * index + key.data[i] - '0';
    }
    if (task_checkpoint_read(value, &checkpoint))
        return true; /* runner_create will report this */
    for (size_t i = 0; i < checkpoint.input_count; i++) {
        const struct task_checkpoint_input *input = &checkpoint.inputs[i];
        const struct topic *topic =
            storage_topic_by_id(check->processor->owner->storage, &input->topic);
        check->fits &= !topic || input->partition % check->tasks == index ||
                       targets_read_whole_topic(&check->processor->settings, topic->name);
    }
    task_checkpoint_done(&checkpoint);
    return check->fits;
}

static bool checkpoints_fit(const struct processor *processor, int32_t tasks)
{
    char *prefix = mem_printf("%s/", processor->name);
    struct plan_check check = { processor, strlen(prefix), tasks, true };
    store_each(processor->owner->storage, STORE_TASK, bytes_text(prefix), check_task, &check);
    mem_free(prefix);
    return check.fits;
}

/* Return whether the query had a reader if it has one now, and the same tasks after it. */
static bool steps_fit(const struct processor *processor, int32_t tasks)
{
    const struct processors *owner = processor->owner;
    if (module_reader(processor->module, processor->declaration)) {
        const struct topic *between =
            storage_topic(owner->storage, bytes_text(processor->settings.inputs[0]));
        return between ? between->log_count == tasks : !processor_has_state(owner, processor->name);
    }
    char *reader = mem_printf("%s" MODULE_READER_SUFFIX, processor->name);
    bool had_reader = processor_has_state(owner, reader);
    mem_free(reader);
    return !had_reader;
}

/* Check that no two tasks of a new query write the same partition of its output. */
static int check_output(struct processor *processor)
{
    const struct topic *output =
        storage_topic(processor->owner->storage, bytes_text(processor->settings.outputs[0]));
    int32_t tasks = processor_task_count(processor);
    if (!(processor->declaration->flags & MODULE_KEEPS_PARTITION) || !output ||
        output->log_count % tasks == 0 || processor_has_state(processor->owner, processor->name))
        return 0;
    return processor_refuse(processor,
        "its %d tasks would mix their records in the %d partitions of '%s'; the property tasks "
        "must divide that number",
        tasks, output->log_count, output->name);
}

int processor_check_plan(struct processor *processor)
{
    int32_t tasks = module_planned_tasks(processor->declaration);
    if (!tasks || processor->registered)
        return 0;
    if (checkpoints_fit(processor, tasks) && steps_fit(processor, tasks))
        return check_output(processor);
    return processor_refuse(processor,
        "its state is that of a query with another number of tasks; give that number in the "
        "property tasks, or delete the state with `process unload --forget`");
}
