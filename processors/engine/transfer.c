/* Converts between the checkpoints in STORE_TASK and saved tasks. See transfer.h. */
#include "processors/engine/transfer.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/engine/processor.h"
#include "processors/engine/runner/journal.h"
#include "processors/engine/runner/runner.h"
#include "processors/loop/saved_task.h"
#include "protocol/base/mem.h"

PRINTF_LIKE(3, 4)
static int refuse(struct transfer *transfer, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(transfer->error, sizeof(transfer->error), format, args);
    va_end(args);
    return status;
}

void transfer_done(struct transfer *transfer)
{
    for (size_t i = 0; i < transfer->count; i++)
        out_done(&transfer->tasks[i]);
    mem_free(transfer->tasks);
    transfer->tasks = NULL;
    transfer->count = 0;
}

bool transfer_is_loaded(const struct processors *processors, const char *name)
{
    list_foreach (node, &processors->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (processor->name && strcmp(processor->name, name) == 0)
            return true;
    }
    return false;
}

struct part_visit {
    void (*each)(void *context, struct bytes processor);
    void *context;
};

static bool visit_part(void *context, const struct instance_part *part)
{
    const struct part_visit *visit = context;
    if (part->kind == PART_PROCESSOR)
        visit->each(visit->context, part->name);
    return true;
}

void transfer_each_part(const struct processors *processors, const char *name,
    void (*each)(void *context, struct bytes processor), void *context)
{
    struct part_visit visit = { each, context };
    (void)instance_each_part(processors, name, visit_part, &visit);
}

/* ---- export ---------------------------------------------------------------------------------- */

/* Name the topics of a checkpoint, and remove the inputs that were deleted. Returns false if a
 * changelog was deleted. */
static bool name_topics(const struct storage *storage, struct saved_task *saved)
{
    struct task_checkpoint *checkpoint = &saved->checkpoint;
    size_t kept = 0;
    saved->inputs = mem_zalloc(checkpoint->input_count, sizeof(*saved->inputs));
    saved->changelogs = mem_zalloc(checkpoint->store_count, sizeof(*saved->changelogs));
    for (size_t i = 0; i < checkpoint->input_count; i++) {
        const struct topic *topic = storage_topic_by_id(storage, &checkpoint->inputs[i].topic);
        if (!topic)
            continue;
        saved->inputs[kept] = bytes_text(topic->name);
        checkpoint->inputs[kept++] = checkpoint->inputs[i];
    }
    checkpoint->input_count = kept;
    for (size_t i = 0; i < checkpoint->store_count; i++) {
        const struct topic *topic = storage_topic_by_id(storage, &checkpoint->stores[i].changelog);
        if (!topic)
            return false;
        saved->changelogs[i] = bytes_text(topic->name);
    }
    return true;
}

/* Return a lower bound for the processor's number of tasks, derived from one saved task. Tasks that
 * have never committed have no checkpoint, so the bound comes from the partition counts of the
 * topics. */
static size_t least_tasks(const struct storage *storage, const struct saved_task *saved, int index)
{
    int32_t most = index + 1;
    if (saved->checkpoint.store_count) {
        int32_t partitions = storage_topic(storage, saved->changelogs[0])->log_count;
        return (size_t)(partitions > most ? partitions : most);
    }
    for (size_t i = 0; i < saved->checkpoint.input_count; i++) {
        int32_t partitions = storage_topic(storage, saved->inputs[i])->log_count;
        most = partitions > most ? partitions : most;
    }
    return (size_t)most;
}

/* Return the number of tasks if a saved task shows it by reading several partitions of a topic (see
 * module_fixed_tasks); otherwise 0. */
static size_t exact_tasks(const struct saved_task *saved, int index)
{
    int32_t step = 0;
    for (size_t i = 0; i < saved->checkpoint.input_count; i++) {
        int32_t distance = saved->checkpoint.inputs[i].partition - index;
        step = distance > 0 && (!step || distance < step) ? distance : step;
    }
    return step > index && !saved->checkpoint.store_count ? (size_t)step : 0;
}

/* Export a task. *exact is the number of tasks once it is known, and otherwise 0. */
static int export_task(const struct storage *storage, struct bytes value, int index,
    struct transfer *transfer, size_t *exact)
{
    struct saved_task saved = { 0 };
    if (task_checkpoint_read(value, &saved.checkpoint))
        return refuse(transfer, -EINVAL, "the checkpoint of task %d can't be read", index);
    bool named = name_topics(storage, &saved);
    if (named) {
        size_t count = least_tasks(storage, &saved, index);
        *exact = *exact ? *exact : exact_tasks(&saved, index);
        count = *exact > (size_t)index ? *exact : count > transfer->count ? count : transfer->count;
        transfer->count = count < PROCESSORS_TASKS_MAX ? count : PROCESSORS_TASKS_MAX;
        saved_task_write(&saved, &transfer->tasks[index]);
    }
    saved_task_done(&saved);
    return named ? 0 : refuse(transfer, -EINVAL, "a changelog of task %d was deleted", index);
}

int transfer_export(
    const struct processors *processors, const char *name, struct transfer *transfer)
{
    struct bytes value;
    char *key = mem_printf("%s/growth", name);
    bool grows = store_get(processors->storage, STORE_TASK, bytes_text(key), &value, NULL);
    mem_free(key);
    if (grows && !transfer_is_loaded(processors, name))
        return refuse(transfer, -EBUSY,
            "the state of '%s' is moving to more tasks; load it until that is done", name);
    int r = 0;
    size_t exact = 0;
    transfer->tasks = mem_zalloc(PROCESSORS_TASKS_MAX, sizeof(*transfer->tasks));
    for (int i = 0; r == 0 && i < PROCESSORS_TASKS_MAX; i++) {
        key = mem_printf("%s/%d", name, i);
        if (store_get(processors->storage, STORE_TASK, bytes_text(key), &value, NULL))
            r = export_task(processors->storage, value, i, transfer, &exact);
        mem_free(key);
        if (r == 0 && journal_exists(processors->storage, name, i) &&
            !transfer_is_loaded(processors, name))
            r = refuse(transfer, -EBUSY,
                "'%s' has outputs left to write; load it until that is done", name);
    }
    return r;
}

/* ---- import ---------------------------------------------------------------------------------- */

/* Return the partition if it exists and reaches `offset`. Otherwise sets the error message. */
static const struct log *find_log(const struct storage *storage, struct bytes name,
    int32_t partition, int64_t offset, struct transfer *transfer)
{
    const struct topic *topic = storage_topic(storage, name);
    const struct log *log = topic && partition >= 0 ? topic_log(topic, partition) : NULL;
    if (log && offset >= 0 && offset <= log->end_offset)
        return log;
    (void)refuse(transfer, -EINVAL, "there is no offset %lld in partition %d of the topic '%.*s'",
        (long long)offset, (int)partition, (int)name.len, (const char *)name.data);
    return NULL;
}

/* Check the offsets of a saved task, and give it the ids of this broker's topics. */
static int find_topics(const struct storage *storage, struct saved_task *saved, int32_t index,
    struct transfer *transfer)
{
    for (size_t i = 0; i < saved->checkpoint.input_count; i++) {
        struct task_checkpoint_input *input = &saved->checkpoint.inputs[i];
        const struct log *log =
            find_log(storage, saved->inputs[i], input->partition, input->position, transfer);
        if (!log)
            return -EINVAL;
        input->topic = log->topic->id;
    }
    for (size_t i = 0; i < saved->checkpoint.store_count; i++) {
        struct task_checkpoint_store *store = &saved->checkpoint.stores[i];
        const struct log *log =
            find_log(storage, saved->changelogs[i], index, store->log_start, transfer);
        if (!log)
            return -EINVAL;
        if (store->old_end >= 0) /* compaction may have removed the old rows */
            return refuse(transfer, -EINVAL, "task %d is converting the rows of a store", index);
        if (log->last_stable_offset < log->end_offset)
            return refuse(transfer, -EBUSY, "'%s' has an open transaction", log->topic->name);
        store->changelog = log->topic->id;
    }
    return 0;
}

static int import_task(const struct storage *storage, const char *name, int32_t index,
    struct transfer *transfer, struct write_batch *writes)
{
    struct saved_task saved;
    struct out value = { 0 };
    int r =
        saved_task_read(bytes_of(transfer->tasks[index].data, transfer->tasks[index].len), &saved);
    if (r)
        return refuse(transfer, -EINVAL, "task %d %s", (int)index,
            r == -EPROTO ? "was written by a newer version" : "is damaged");
    r = find_topics(storage, &saved, index, transfer);
    if (r == 0) {
        char *key = mem_printf("%s/%d", name, (int)index);
        task_checkpoint_forget_files(&saved.checkpoint);
        task_checkpoint_write(&saved.checkpoint, &value);
        write_batch_put(writes, STORE_TASK, bytes_text(key), bytes_of(value.data, value.len));
        mem_free(key);
    }
    out_done(&value);
    saved_task_done(&saved);
    return r;
}

static bool delete_entry(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    write_batch_put(context, STORE_TASK, key, (struct bytes){ NULL, 0 });
    return true;
}

int transfer_import(const struct processors *processors, const char *name,
    struct transfer *transfer, struct write_batch *writes)
{
    if (!*name || strchr(name, '/'))
        return refuse(transfer, -EINVAL, "'%s' is not the name of a processor", name);
    if (transfer_is_loaded(processors, name))
        return refuse(transfer, -EBUSY, "processor '%s' is loaded; unload it first", name);
    /* This also deletes the times of writers, which belong to the old positions. */
    char *prefix = mem_printf("%s/", name);
    store_each(processors->storage, STORE_TASK, bytes_text(prefix), delete_entry, writes);
    mem_free(prefix);
    int r = 0;
    bool any = false;
    for (size_t i = 0; r == 0 && i < transfer->count; i++) {
        if (transfer->tasks[i].len)
            r = import_task(processors->storage, name, (int32_t)i, transfer, writes);
        any |= transfer->tasks[i].len > 0;
    }
    return any ? r : refuse(transfer, -EINVAL, "there is no task to import");
}
