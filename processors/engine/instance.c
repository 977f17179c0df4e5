/*
 * Stores the parts (processors and private topics) of a module with several processors. With this
 * list, `process unload --forget` can also delete the state of parts that are no longer loaded.
 *
 * The parts are the value of STORE_TASK under the key "/<instance>". (The keys of checkpoints begin
 * with the name of a processor, which has no slash.) The value is
 *
 *     u8 version | for each part: u8 kind | text
 */
#include <string.h>

#include "processors/engine/processor.h"
#include "protocol/base/cursor_sized.h"
#include "protocol/base/mem.h"

enum { PARTS_VERSION = 1 };

static char *parts_key(const char *instance)
{
    return mem_printf("/%s", instance);
}

/* Return a cursor over the stored parts, after the version byte. It is `bad` if none are stored. */
static struct cursor stored_parts(const struct processors *owner, const char *instance)
{
    char *key = parts_key(instance);
    struct bytes value;
    struct cursor parts = { .bad = true };
    if (store_get(owner->storage, STORE_TASK, bytes_text(key), &value, NULL))
        parts = cursor_of(value);
    parts.bad |= cursor_u8(&parts) != PARTS_VERSION;
    mem_free(key);
    return parts;
}

static bool next_part(struct cursor *parts, struct instance_part *ret)
{
    *ret = (struct instance_part){ .kind = (enum instance_part_kind)cursor_u8(parts) };
    ret->name = cursor_sized(parts);
    return !parts->bad && ret->name.data;
}

bool instance_each_part(const struct processors *owner, const char *instance,
    bool (*each)(void *context, const struct instance_part *part), void *context)
{
    struct cursor parts = stored_parts(owner, instance);
    bool exists = !parts.bad;
    struct instance_part part;
    while (next_part(&parts, &part) && each(context, &part))
        ;
    return exists;
}

struct search {
    struct instance_part wanted;
    bool found;
};

static bool compare_part(void *context, const struct instance_part *part)
{
    struct search *search = context;
    search->found =
        part->kind == search->wanted.kind && bytes_equal(part->name, search->wanted.name);
    return !search->found;
}

static void add_part(const struct processors *owner, const char *instance,
    enum instance_part_kind kind, const char *name, struct out *value)
{
    struct search search = { { kind, bytes_text(name) }, false };
    (void)instance_each_part(owner, instance, compare_part, &search);
    if (search.found)
        return;
    out_u8(value, (uint8_t)kind);
    out_sized_text(value, name);
}

void instance_save_parts(
    const struct change *change, const char *instance, struct write_batch *writes)
{
    const struct processors *owner = change->owner;
    struct cursor old = stored_parts(owner, instance);
    struct out value = { 0 };
    out_u8(&value, PARTS_VERSION);
    if (!old.bad)
        out_bytes(&value, old.at, old.left);
    size_t before = value.len;
    list_foreach (node, &owner->processors) {
        const struct processor *p = list_entry(node, struct processor, link);
        if (p->change != change || p->leaving)
            continue;
        add_part(owner, instance, PART_PROCESSOR, p->name, &value);
        for (size_t i = 0; i < p->target_count; i++) {
            if (i >= p->settings.output_count ||
                p->settings.processor->outputs[i]->flags & MR_TOPIC_INTERNAL)
                add_part(owner, instance, PART_TOPIC, p->targets[i], &value);
        }
    }
    char *key = parts_key(instance);
    if (value.len > before)
        write_batch_put(writes, STORE_TASK, bytes_text(key), bytes_of(value.data, value.len));
    mem_free(key);
    out_done(&value);
}

struct deletion {
    const struct change *change;
    struct write_batch *writes;
    int status;
};

static bool delete_part(void *context, const struct instance_part *part)
{
    struct deletion *deletion = context;
    struct storage *storage = deletion->change->owner->storage;
    struct topic *topic = part->kind == PART_TOPIC ? storage_topic(storage, part->name) : NULL;
    if (topic && change_keeps_topic(deletion->change, topic))
        return true;
    int r = topic ? write_batch_delete_topic(deletion->writes, storage, topic) : 0;
    deletion->status = r == -ESTALE ? 0 : r; /* the write batch already deletes the topic */
    return deletion->status == 0;
}

int instance_delete_parts(
    const struct change *change, const char *instance, struct write_batch *writes)
{
    struct deletion deletion = { change, writes, 0 };
    char *key = parts_key(instance);
    if (instance_each_part(change->owner, instance, delete_part, &deletion))
        write_batch_put(writes, STORE_TASK, bytes_text(key), (struct bytes){ NULL, 0 });
    mem_free(key);
    return deletion.status;
}
