/*
 * Rewinds processors: they start again without state, at other positions.
 *
 * A rewind loads the processors once more, from the same private copy of their file, and lets them
 * replace the old ones (change.c). One write batch replaces the checkpoints, deletes the
 * contents of the changelogs and stores the settings. So after a crash, either the old processors
 * continue or the new ones start. To rewind to a time, the offsets of all inputs are looked up
 * first.
 */
#include "processors/engine/rewind.h"

#include <errno.h>
#include <string.h>

#include "processors/engine/processor.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

/* The offset of a partition at the time to which a processor is rewound. */
struct rewind_lookup {
    struct log_find_time find;
    struct processors_rewind *rewind;
    struct uuid topic;
    int32_t partition;
    bool running;
    int64_t offset; /* -1: there is no later record */
};

static void load_done(struct processors_load *load, int status)
{
    struct processors_rewind *rewind = container_of(load, struct processors_rewind, load);
    list_remove(&rewind->link);
    mem_free(rewind->lookups);
    rewind->error = load->error;
    rewind->done(rewind, status);
}

/* ---- positions ------------------------------------------------------------------------------- */

/* Return the offset that the lookup by time has found. A partition without a lookup was created
 * after the request, so it is read from its start. */
static int64_t found_offset(const struct processors_rewind *rewind, const struct log *log)
{
    for (size_t i = 0; i < rewind->lookup_count; i++) {
        const struct rewind_lookup *lookup = &rewind->lookups[i];
        if (uuid_equal(lookup->topic, log->topic->id) && lookup->partition == log->partition)
            return lookup->offset < 0 ? log->high_watermark : lookup->offset;
    }
    return log->start_offset;
}

int64_t rewind_position(const struct processors_rewind *rewind, const struct log *log)
{
    int64_t end = log->high_watermark, position = end;
    switch (rewind->to) {
    case REWIND_EARLIEST: position = log->start_offset; break;
    case REWIND_LATEST: break;
    case REWIND_OFFSET: position = rewind->number; break;
    case REWIND_TAIL: position = rewind->number < end ? end - rewind->number : 0; break;
    case REWIND_TIME: position = found_offset(rewind, log); break;
    }
    if (position < log->start_offset)
        return log->start_offset;
    return position < end ? position : end;
}

/* ---- the change ------------------------------------------------------------------------------ */

static bool is_meant(const struct processors_rewind *rewind, const struct processor *processor)
{
    return processor->instance && strcmp(processor->instance, rewind->name) == 0;
}

/* Return whether a processor of the module has the setting. */
static bool has_key(const struct processors_rewind *rewind, const char *key)
{
    list_foreach (node, &rewind->owner->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (is_meant(rewind, processor) && settings_has_key(processor->declaration, key))
            return true;
    }
    return false;
}

/* Check that the processors can be rewound now. If not, the request is refused. */
static bool check(struct processors_rewind *rewind)
{
    struct processors *owner = rewind->owner;
    struct processors_load *load = &rewind->load;
    const struct processor *broken = NULL;
    bool found = false, busy = false;
    list_foreach (node, &owner->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (!is_meant(rewind, processor))
            continue;
        found = true;
        busy |= processor->change != NULL;
        broken = processor->has_settings ? broken : processor;
    }
    if (owner->stopping)
        processors_refuse_load(owner, load, -ESHUTDOWN, "the broker is stopping");
    else if (!found)
        processors_refuse_load(
            owner, load, -ENOENT, "no processor or module '%s' is loaded", rewind->name);
    else if (busy)
        processors_refuse_load(owner, load, -EBUSY,
            "processor '%s' is being loaded or unloaded; try again", rewind->name);
    else if (broken)
        processors_refuse_load(
            owner, load, -EINVAL, "'%s' can't be loaded: %s", broken->name, broken->reason);
    for (size_t i = 0; found && i < load->setting_count && !load->error[0]; i++) {
        if (!has_key(rewind, load->settings[i].key))
            processors_refuse_load(owner, load, -EINVAL, "'%s' has no setting '%s'", rewind->name,
                load->settings[i].key);
    }
    return !load->error[0];
}

/* Create the processor that replaces `old`, and add it to the change. */
static void add_successor(struct change *change, const struct processor *old)
{
    const struct processors_load *load = change->load;
    struct processor *processor =
        processor_create(old->owner, old->name, old->file, load->settings, load->setting_count);
    processor->copy = old->copy ? mem_strdup(old->copy) : NULL;
    processor->declared_name = old->declared_name ? mem_strdup(old->declared_name) : NULL;
    processor->instance = mem_strdup(old->instance);
    processor->trusted = old->trusted;
    processor->bounded = old->bounded;
    processor->old_text = old->old_text;
    processor->unsaved = true;
    processor_limit_config(processor, old->declaration);
    processor_keep_settings(processor, old); /* a query is opened from one of them */
    change_add(change, processor, false);
    list_append(&old->owner->processors, &processor->link);
}

static void begin_change(struct processors_rewind *rewind)
{
    struct processors *owner = rewind->owner;
    if (!check(rewind))
        return;
    struct change *change = change_create(owner);
    change->load = &rewind->load;
    list_foreach (node, &owner->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (is_meant(rewind, processor) && !processor->change)
            add_successor(change, processor);
    }
    processor_open_next(owner);
}

/* ---- looking up a time ----------------------------------------------------------------------- */

/* Continue after one more lookup has ended. */
static void end_lookup(struct processors_rewind *rewind)
{
    if (--rewind->lookups_left > 0)
        return;
    if (rewind->status)
        processors_refuse_load(rewind->owner, &rewind->load, rewind->status,
            "can't find the time in the inputs: %s", c_strerror(-rewind->status));
    else
        begin_change(rewind);
}

static void lookup_done(struct log_find_time *find, int status)
{
    struct rewind_lookup *lookup = container_of(find, struct rewind_lookup, find);
    struct processors_rewind *rewind = lookup->rewind;
    lookup->running = false;
    lookup->offset = find->offset;
    if (status)
        rewind->status = status;
    end_lookup(rewind);
}

static void add_lookups(struct processors_rewind *rewind, const struct topic *topic)
{
    size_t count = rewind->lookup_count, capacity = count;
    for (size_t i = 0; topic && i < count; i++) {
        if (uuid_equal(rewind->lookups[i].topic, topic->id))
            return; /* several processors read the topic */
    }
    for (int32_t p = 0; topic && p < topic->log_count; p++) {
        mem_grow(rewind->lookups, &capacity, count + 1);
        struct log *log = topic->logs[p];
        rewind->lookups[count++] = (struct rewind_lookup){
            .find = { .log = log,
                .target_ms = rewind->number,
                .end_offset = log->high_watermark,
                .done = lookup_done },
            .rewind = rewind,
            .topic = topic->id,
            .partition = p,
        };
    }
    rewind->lookup_count = count;
}

static void find_offsets(struct processors_rewind *rewind)
{
    struct processors *owner = rewind->owner;
    list_foreach (node, &owner->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        for (size_t i = 0; is_meant(rewind, processor) && i < processor->settings.input_count; i++)
            add_lookups(
                rewind, storage_topic(owner->storage, bytes_text(processor->settings.inputs[i])));
    }
    rewind->lookups_left = rewind->lookup_count + 1; /* + 1 for the end_lookup below */
    for (size_t i = 0; i < rewind->lookup_count; i++) {
        struct rewind_lookup *lookup = &rewind->lookups[i];
        int status = log_find_time(owner->storage, &lookup->find);
        lookup->running = status == -EINPROGRESS;
        if (!lookup->running)
            lookup_done(&lookup->find, status);
    }
    end_lookup(rewind);
}

/* ---- requests -------------------------------------------------------------------------------- */

void processors_rewind(struct processors *processors, struct processors_rewind *rewind)
{
    rewind->owner = processors;
    rewind->lookups = NULL;
    rewind->lookup_count = rewind->lookups_left = 0;
    rewind->status = 0;
    rewind->load = (struct processors_load){
        .name = rewind->name,
        .settings = rewind->settings,
        .setting_count = rewind->setting_count,
        .replace = true,
        .rewind = rewind,
        .done = load_done,
    };
    list_append(&processors->rewinds, &rewind->link);
    if (rewind->to == REWIND_TIME && check(rewind))
        find_offsets(rewind);
    else if (rewind->to != REWIND_TIME)
        begin_change(rewind);
}

static void cancel_lookups(struct processors_rewind *rewind)
{
    for (size_t i = 0; i < rewind->lookup_count; i++) {
        if (rewind->lookups[i].running)
            log_find_cancel(&rewind->lookups[i].find);
        rewind->lookups[i].running = false;
    }
}

void rewinds_stop(struct processors *processors)
{
    list_foreach (node, &processors->rewinds) {
        struct processors_rewind *rewind = list_entry(node, struct processors_rewind, link);
        if (rewind->lookups_left == 0)
            continue; /* no lookup runs; change.c will answer the request */
        cancel_lookups(rewind);
        rewind->lookups_left = 0;
        processors_refuse_load(processors, &rewind->load, -ESHUTDOWN, "the broker is stopping");
    }
}

void rewinds_done(struct processors *processors)
{
    list_foreach_safe (node, following, &processors->rewinds) {
        struct processors_rewind *rewind = list_entry(node, struct processors_rewind, link);
        cancel_lookups(rewind);
        mem_free(rewind->lookups);
        list_remove(&rewind->link);
    }
}
