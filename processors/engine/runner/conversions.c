/* Keeps the old rows of stores that are converted. See conversions.h. */
#include "processors/engine/runner/conversions.h"

#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"

/* Turn compaction off for the changelogs of a checkpoint whose old rows or tombstones are still
 * needed. With `clean`, also turn it on for the others. Returns whether any are needed. */
static bool update_logs(const struct storage *storage, struct bytes from, int32_t index, bool clean)
{
    struct task_checkpoint checkpoint;
    bool needed = false;
    if (task_checkpoint_read(from, &checkpoint))
        return false;
    for (size_t i = 0; i < checkpoint.store_count; i++) {
        const struct task_checkpoint_store *store = &checkpoint.stores[i];
        const struct topic *topic = storage_topic_by_id(storage, &store->changelog);
        struct log *log = topic ? topic_log(topic, index) : NULL;
        bool keeps = store->old_end >= 0 || task_checkpoint_has_files(&checkpoint);
        if (log && (clean || keeps))
            log_set_cleanable(log, !keeps);
        needed |= keeps;
    }
    task_checkpoint_done(&checkpoint);
    return needed;
}

/* If this entry of STORE_TASK is a checkpoint (key "processor/index"), protect its old rows. */
static bool restore_one(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    size_t at = key.len;
    int64_t index = 0;
    for (int64_t unit = 1;
         at > 0 && key.data[at - 1] >= '0' && key.data[at - 1] <= '9' && unit <= INT32_MAX;
         unit *= 10)
        index += unit * (key.data[--at] - '0');
    if (at > 1 && at < key.len && key.data[at - 1] == '/' && index <= INT32_MAX)
        (void)update_logs(context, value, (int32_t)index, false);
    return true;
}

void conversions_restore(struct storage *storage)
{
    store_each(storage, STORE_TASK, bytes_of("", 0), restore_one, storage);
}

void conversions_begin(struct runner *runner)
{
    runner->converts = task_is_converting(runner->loop.task) ||
                       task_checkpoint_has_files(&runner->loop.result->progress);
}

void conversions_committing(struct runner *runner)
{
    const struct out *checkpoint = &runner->loop.result->checkpoint;
    runner->converts |= task_checkpoint_has_files(&runner->loop.result->progress);
    if (runner->converts)
        runner->converted = !update_logs(runner->owner->storage,
            bytes_of(checkpoint->data, checkpoint->len), runner->index, false);
}

void conversions_committed(struct runner *runner)
{
    struct bytes checkpoint;
    if (!runner->converts || !runner->converted)
        return;
    char *key = runner_key(runner->processor, runner->index);
    if (store_get(runner->owner->storage, STORE_TASK, bytes_text(key), &checkpoint, NULL))
        (void)update_logs(runner->owner->storage, checkpoint, runner->index, true);
    mem_free(key);
    runner->converts = false;
}
