/*
 * Loads, restarts and unloads processors. See struct change and its phases in engine.h.
 *
 *  1. Open the new processors and try them (processor_open.c), until all of them are READY.
 *  2. Stop the processors that leave (are unloaded or replaced), and those that restart. They
 *     commit what they have done.
 *  3. Move the state of processors that get more tasks (rescale.h).
 *  4. Commit one write batch. It creates the missing topics of the processors that stay, and stores
 *     their registrations, from which a restart loads them. It deletes the registrations of the
 *     processors that leave and, if requested, their state.
 *  5. Start the processors that stay, and free the others.
 *
 * If one step fails, storage is unchanged: the new processors are freed, and those that they would
 * have replaced continue.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "processors/engine/positions.h"
#include "processors/engine/rescale/repartition.h"
#include "processors/engine/rescale/rescale.h"
#include "processors/engine/state_files.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/write/error_text.h"

/* Return the processor of the change that follows `after` in the list of processors, or the first
 * one if `after` is NULL. Returns NULL at the end. */
static struct processor *change_next(const struct change *change, const struct processor *after)
{
    const struct list *end = &change->owner->processors;
    for (struct list *node = after ? after->link.next : end->next; node != end; node = node->next) {
        struct processor *processor = list_entry(node, struct processor, link);
        if (processor->change == change)
            return processor;
    }
    return NULL;
}

#define change_foreach(change, p)                                                                  \
    for (struct processor *p = change_next(change, NULL); p; p = change_next(change, p))

struct change *change_create(struct processors *owner)
{
    struct change *change = mem_zalloc(1, sizeof(*change));
    change->owner = owner;
    list_append(&owner->changes, &change->link);
    return change;
}

void change_free(struct change *change)
{
    if (change->phase == CHANGE_COMMITTING) { /* after a simulated crash, `done` is not called */
        list_remove(&change->writes.link);
        write_batch_done(&change->writes);
    }
    list_remove(&change->link);
    mem_free(change->instance);
    mem_free(change);
}

void change_add(struct change *change, struct processor *processor, bool leaving)
{
    processor->change = change;
    processor->leaving = leaving;
}

void change_fail(struct change *change, int status, const char *format, ...)
{
    if (change->status)
        return;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(change->reason, sizeof(change->reason), format, args);
    va_end(args);
    change->status = status;
}

/* ---- the end of a change --------------------------------------------------------------------- */

/* Free the change and respond to its requests. `name` names the loaded processor or module. */
static void change_end(struct change *change, int status, const char *name)
{
    struct processors *owner = change->owner;
    struct processors_load *load = change->load;
    struct processors_unload *unload = change->unload;
    if (load && unload) /* see change_cancel */
        (void)snprintf(load->error, sizeof(load->error), "it was unloaded");
    else if (load && status)
        (void)snprintf(load->error, sizeof(load->error), "%s", change->reason);
    if (unload && status)
        (void)snprintf(unload->error, sizeof(unload->error), "%s", change->reason);
    change_free(change);
    if (load && load->until_end && !unload && !status) {
        runs_wait(owner, load, name);
    } else if (load) {
        load->loaded_name = name;
        load->done(load, unload ? -EBUSY : status);
    }
    if (unload)
        unload->done(unload, status);
    processor_open_next(owner);
    processors_check_stopped(owner);
}

/* Return a processor to its state before the failed change, if possible. */
static void undo_one(const struct change *change, struct processor *processor)
{
    struct processors *owner = processor->owner;
    bool replaced = processor->leaving && change->load;
    processor->change = NULL;
    processor->leaving = false;
    if (processor->state != PROCESSOR_READY)
        return; /* it was not stopped */
    if (!processor->registered) {
        processor_free(processor);
    } else if (replaced && processor->has_settings && !owner->stopping &&
               rescale_reopen(processor)) {
        processor_start(processor);
    } else {
        processor->state = PROCESSOR_FAILED;
        if (!replaced)
            (void)processor_refuse(processor, "%s", change->reason);
        if (!owner->stopping && !change->unload)
            platform_log(owner->platform, LOG_ERROR, "processor '%s' can't be loaded: %s",
                processor->name, processor->reason);
    }
}

static void change_undo(struct change *change)
{
    for (struct processor *next, *p = change_next(change, NULL); p; p = next) {
        next = change_next(change, p);
        undo_one(change, p);
    }
    change_end(change, change->status, NULL);
}

/* ---- the commit ------------------------------------------------------------------------------ */

/* Return whether a processor of this name will still be loaded after the change. */
static bool change_keeps(const struct change *change, const char *name)
{
    change_foreach (change, p) {
        if (!p->leaving && strcmp(p->name, name) == 0)
            return true;
    }
    return false;
}

static void change_committed(struct write_batch *writes)
{
    struct change *change = container_of(writes, struct change, writes);
    struct platform *platform = change->owner->platform;
    char *name = NULL;
    change->phase = CHANGE_PREPARED;
    write_batch_done(writes);
    for (struct processor *next, *p = change_next(change, NULL); p; p = next) {
        next = change_next(change, p);
        if (!p->leaving)
            continue;
        if (!change_keeps(change, p->name)) {
            platform_log(platform, LOG_INFO, "processor '%s' is unloaded%s", p->name,
                change->forget ? ", with its state" : "");
            state_files_delete(p);
        }
        processor_free(p);
    }
    for (struct processor *next, *p = change_next(change, NULL); p; p = next) {
        next = change_next(change, p);
        if (!name)
            name = mem_strdup(p->instance);
        p->registered = true;
        p->unsaved = false;
        p->change = NULL;
        processor_start(p);
    }
    change_end(change, 0, name);
    mem_free(name);
}

/* Add the missing topics and the registration of a processor that stays loaded to `writes`. The
 * caller has already added its output topics. */
static int build_staying(struct write_batch *writes, struct processor *processor)
{
    const struct processors_load *load = processor->change->load;
    if (load && load->no_state && processor_has_state(processor->owner, processor->name)) {
        (void)processor_refuse(processor,
            "there is state of a processor '%s'; choose another name, continue from this state "
            "with --keep-state, or delete it with `process unload --forget`",
            processor->name);
        return -EEXIST;
    }
    int r = processor_check_partitions(processor);
    if (r == 0)
        r = processor_add_topics(processor, writes);
    if (r || !processor->unsaved)
        return r;
    if (load && load->rewind)
        r = positions_rewind(processor, writes);
    else
        positions_add(processor, writes);
    if (r) {
        (void)processor_refuse(processor, "can't delete its state: %s", c_strerror(-r));
        return r;
    }
    struct out entry = { 0 };
    registration_write(processor, &entry);
    write_batch_put(
        writes, STORE_PROCESSOR, bytes_text(processor->name), bytes_of(entry.data, entry.len));
    out_done(&entry);
    return 0;
}

static int build_leaving(struct change *change, struct processor *processor)
{
    if (processor->registered && !change_keeps(change, processor->name))
        write_batch_put(&change->writes, STORE_PROCESSOR, bytes_text(processor->name),
            (struct bytes){ NULL, 0 });
    int r = change->forget ? processor_delete_state(processor, &change->writes) : 0;
    if (r)
        (void)processor_refuse(
            processor, "it has stopped, but can't delete its state: %s", c_strerror(-r));
    return r;
}

static int change_build(struct change *change)
{
    const char *instance = NULL; /* set if the change loads several processors */
    size_t added = 0;
    int r = 0;
    write_batch_init(&change->writes, change_committed);
    /* An output of one processor can be an input of another one. The declaration of the output
     * decides how the topic is created. */
    change_foreach (change, p) {
        if (r == 0 && !p->leaving)
            r = processor_add_outputs(p, &change->writes);
        if (!p->leaving && p->unsaved && added++)
            instance = p->instance;
    }
    change_foreach (change, p) {
        if (r == 0)
            r = p->leaving ? build_leaving(change, p) : build_staying(&change->writes, p);
        if (r)
            change_fail(change, r, "%s", p->reason);
    }
    if (r == 0 && instance)
        instance_save_parts(change, instance, &change->writes);
    if (r == 0 && change->forget && change->instance) {
        r = instance_delete_parts(change, change->instance, &change->writes);
        if (r)
            change_fail(change, r, "can't delete its state: %s", c_strerror(-r));
    }
    return r;
}

static void change_commit(struct change *change)
{
    int r = change_build(change);
    if (r == 0 && change->writes.put_count == 0) {
        change_committed(&change->writes);
        return;
    }
    if (r == 0)
        r = log_commit(change->owner->storage, &change->writes);
    if (r == 0) {
        change->phase = CHANGE_COMMITTING;
        return;
    }
    write_batch_done(&change->writes);
    if (r == -EAGAIN) {
        change->phase = CHANGE_RING_FULL;
        return;
    }
    change_fail(change, r, "can't %s its registration: %s", change->unload ? "delete" : "store",
        storage_error_text(change->owner->storage, r));
    change_undo(change);
}

void change_space_available(struct change *change)
{
    if (change->phase != CHANGE_RING_FULL)
        return;
    change->phase = CHANGE_MOVING; /* the inputs may have got more partitions in the meantime */
    change_advance(change);
}

/* ---- before the commit ----------------------------------------------------------------------- */

/* Return whether a processor of the change is still queued, opening, trying, stopping or moving. */
static bool change_is_busy(const struct change *change)
{
    change_foreach (change, p) {
        if (p->state == PROCESSOR_QUEUED || p->state == PROCESSOR_OPENING ||
            p->state == PROCESSOR_TRYING || p->state == PROCESSOR_STOPPING ||
            p->state == PROCESSOR_MOVING)
            return true;
    }
    return false;
}

/* Find the loaded processors that the new ones replace, and add them to the change as leaving. */
static void change_take_replaced(struct change *change)
{
    list_foreach (node, &change->owner->processors) {
        struct processor *other = list_entry(node, struct processor, link);
        if (other->change == change)
            continue;
        change_foreach (change, p) {
            if (p->leaving || !processor_shares_name(p, other))
                continue;
            if (other->change ||
                (other->state != PROCESSOR_RUNNING && other->state != PROCESSOR_FAILED)) {
                change_fail(change, -EBUSY, "processor '%s' is being loaded or unloaded; try again",
                    other->name);
                return;
            }
            change_add(change, other, true);
            break;
        }
    }
}

/* Check that the processors that stay can run with the partitions that their inputs have now. Each
 * phase ends with this, because a topic can get more partitions at any time. */
static void check_partitions(struct change *change)
{
    change_foreach (change, p) {
        if (p->leaving || change->status)
            continue;
        rescale_open(p);
        int r = processor_check_partitions(p);
        if (r)
            change_fail(change, r, "%s", p->reason);
    }
}

/* End CHANGE_OPENING, when the new processors are READY: stop the change's running processors. */
static void end_opening(struct change *change)
{
    if (change->load && !change->unload)
        change_take_replaced(change);
    check_partitions(change);
    if (change->status)
        return;
    change->phase = CHANGE_STOPPING;
    change_foreach (change, p) {
        if (p->state == PROCESSOR_RUNNING || p->state == PROCESSOR_FAILED)
            processor_stop(p);
    }
}

/* End CHANGE_STOPPING, when all processors are READY: begin the state moves that are due. */
static void end_stopping(struct change *change)
{
    check_partitions(change);
    if (change->status)
        return;
    change->phase = CHANGE_MOVING;
    change_foreach (change, p) {
        if (!p->leaving && p->rescale && p->rescale->ready)
            repartition_begin(p->rescale);
    }
}

static void end_moving(struct change *change)
{
    check_partitions(change);
    change->phase = CHANGE_PREPARED;
}

/* Skip opening files if the change has failed or unloads. Cancel state moves if it has failed. */
static void cancel_needless_work(struct change *change)
{
    change_foreach (change, p) {
        if (p->state == PROCESSOR_QUEUED && (change->status || change->unload))
            p->state = PROCESSOR_READY;
        if (p->state == PROCESSOR_MOVING && change->status)
            repartition_cancel(p->rescale->repartition);
    }
}

void change_advance(struct change *change)
{
    static void (*const end_phase[CHANGE_PREPARED])(struct change *) = {
        [CHANGE_OPENING] = end_opening,
        [CHANGE_STOPPING] = end_stopping,
        [CHANGE_MOVING] = end_moving,
    };
    if (change->advancing || change->phase >= CHANGE_PREPARED)
        return;
    change->advancing = true;
    if (change->owner->stopping && !change->unload)
        change_fail(change, -ESHUTDOWN, "the broker is stopping");
    cancel_needless_work(change);
    while (change->phase < CHANGE_PREPARED && !change->status && !change_is_busy(change))
        end_phase[change->phase](change);
    change->advancing = false;
    if (change_is_busy(change))
        return;
    if (change->status)
        change_undo(change);
    else
        change_commit(change);
}

bool change_cancel(struct change *change, struct processors_unload *unload)
{
    if (change->unload || change->status || change->phase != CHANGE_OPENING)
        return false;
    bool works = false; /* a job runs, so the unload does not end during this call */
    change_foreach (change, p)
        works |= p->state == PROCESSOR_OPENING || p->state == PROCESSOR_TRYING;
    if (!works)
        return false;
    change_foreach (change, p)
        p->leaving = true;
    change->unload = unload;
    change->forget = unload->forget;
    change->keep_dead_letters = unload->keep_dead_letters;
    change_advance(change);
    return true;
}
