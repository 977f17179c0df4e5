/* Deletes the stored state of a processor: checkpoints, changelogs and the dead-letter topic. */
#include <errno.h>
#include <string.h>

#include "processors/engine/processor.h"
#include "protocol/base/mem.h"

static bool note_found(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    bool *found = context;
    *found = true;
    return false;
}

bool processor_has_state(const struct processors *owner, const char *name)
{
    bool found = false;
    char *prefix = mem_printf("%s/", name);
    store_each(owner->storage, STORE_TASK, bytes_text(prefix), note_found, &found);
    mem_free(prefix);
    return found;
}

bool change_keeps_topic(const struct change *change, const struct topic *topic)
{
    static const char dead[] = ".dead";
    size_t len = strlen(topic->name);
    if (!change->keep_dead_letters || len < sizeof(dead) ||
        strcmp(topic->name + len - (sizeof(dead) - 1), dead) != 0)
        return false;
    bool keeps = false;
    for (int32_t p = 0; p < topic->log_count; p++)
        keeps |= topic->logs[p]->end_offset > topic->logs[p]->start_offset;
    return keeps;
}

struct deletion {
    const struct change *change;
    struct storage *storage;
    struct write_batch *writes;
    int status; /* the first error */
};

/* Delete a topic, unless it is NULL, the change keeps it, or the write batch already deletes it. */
static void delete_topic(struct deletion *deletion, struct topic *topic)
{
    if (!topic || deletion->status || change_keeps_topic(deletion->change, topic))
        return;
    int r = write_batch_delete_topic(deletion->writes, deletion->storage, topic);
    deletion->status = r == -ESTALE ? 0 : r;
}

/* Delete a checkpoint, and the changelogs that it names. */
static bool delete_checkpoint(void *context, struct bytes key, struct bytes value, uint64_t lsn)
{
    struct deletion *deletion = context;
    struct task_checkpoint checkpoint;
    write_batch_put(deletion->writes, STORE_TASK, key, (struct bytes){ NULL, 0 });
    if (task_checkpoint_read(value, &checkpoint))
        return true;
    for (size_t i = 0; i < checkpoint.store_count; i++)
        delete_topic(
            deletion, storage_topic_by_id(deletion->storage, &checkpoint.stores[i].changelog));
    task_checkpoint_done(&checkpoint);
    return deletion->status == 0;
}

/* Also deletes the changelogs that only the checkpoints name: the plugin file may be missing, or
 * may now declare other stores. */
int processor_delete_state(const struct processor *processor, struct write_batch *writes)
{
    struct deletion deletion = { processor->change, processor->owner->storage, writes, 0 };
    char *dead = mem_printf("%s.dead", processor->name),
         *prefix = mem_printf("%s/", processor->name);
    delete_topic(&deletion, storage_topic(deletion.storage, bytes_text(dead)));
    for (size_t i = processor->settings.output_count; i < processor->target_count; i++)
        delete_topic(&deletion, storage_topic(deletion.storage, bytes_text(processor->targets[i])));
    store_each(deletion.storage, STORE_TASK, bytes_text(prefix), delete_checkpoint, &deletion);
    mem_free(dead);
    mem_free(prefix);
    return deletion.status;
}
