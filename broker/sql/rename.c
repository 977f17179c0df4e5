/*
 * rename.c - executes ALTER TABLE a RENAME TO b, with which one query can replace another.
 *
 * If a query writes b, the statement waits until `a` has caught up. Then one write batch gives
 * the name to the new query, and the old one is deleted with its state and its topic.
 */
#include <errno.h>
#include <stdio.h>

#include "broker/sql/operation.h"
#include "processors/engine/listing.h"
#include "processors/sql/catalog/declaration.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

enum { CHECK_MS = 100 };

struct renaming {
    struct operation base; /* the entry `a` */
    struct operation *old; /* the query that `a` replaces, or NULL */
    char *name;            /* the new name, `b` */
    struct timer timer;
    struct list link; /* in service->renaming */
};

static void finish(struct renaming *renaming)
{
    mem_free(renaming->name);
    renaming->name = NULL;
    operation_finish(&renaming->base);
}

static void old_topic_deleted(struct operation *old)
{
    struct renaming *renaming = old->owner;
    operation_finish(old);
    finish(renaming);
}

static void old_query_stopped(struct operation *old)
{
    operation_delete_topic(old, old_topic_deleted);
}

static void renamed(struct operation *base)
{
    struct renaming *renaming = container_of(base, struct renaming, base);
    if (renaming->old)
        operation_stop_query(renaming->old, true, old_query_stopped);
    else
        finish(renaming);
}

static void rename_entry(struct renaming *renaming)
{
    struct operation *base = &renaming->base;
    declaration_rename(&base->entry.declaration, bytes_text(renaming->name), base->entry.topic);
    if (*base->entry.query)
        declaration_rename(&base->entry.query, bytes_text(renaming->name), base->entry.topic);
    (void)snprintf(base->message, sizeof(base->message), "%s is renamed to %s.", base->entry.name,
        renaming->name);
    char *before = base->entry.name;
    base->entry.name = mem_strdup(renaming->name);
    operation_move_entry(base, before, renamed);
    mem_free(before);
}

/* ---- waiting --------------------------------------------------------------------------------- */

struct lag_search {
    int64_t lag; /* -1: it is not known */
    const char *error;
};

static bool find_lag(void *context, const struct processors_info *info)
{
    struct lag_search *search = context;
    search->lag = strcmp(info->state, "RUNNING") == 0 ? info->lag : -1;
    search->error = info->error;
    return false;
}

static void stop_waiting(struct renaming *renaming, const char *reason)
{
    struct sql_service *service = renaming->base.service;
    list_remove(&renaming->link);
    timer_cancel(service->broker->platform->timers, &renaming->timer);
    if (!reason) {
        rename_entry(renaming);
        return;
    }
    operation_finish(renaming->old);
    mem_free(renaming->name);
    operation_fail(&renaming->base, 503, "%s", reason);
}

static void check(struct timer *timer)
{
    struct renaming *renaming = container_of(timer, struct renaming, timer);
    const struct platform *platform = renaming->base.service->broker->platform;
    struct lag_search search = { -1, NULL };
    processors_look(renaming->base.service->broker->processors, renaming->base.entry.processor,
        find_lag, &search);
    if (search.error || search.lag == 0)
        stop_waiting(renaming, search.error);
    else
        timer_set(platform->timers, timer,
            clock_monotonic_ns(platform->clock) + CHECK_MS * CLOCK_NS_PER_MS);
}

void sql_renames_stop(struct sql_service *service, const struct sql_call *call)
{
    list_foreach_safe (node, next, &service->renaming) {
        struct renaming *renaming = list_entry(node, struct renaming, link);
        if (!call || renaming->base.call == call)
            stop_waiting(renaming, "the statement was cancelled");
    }
}

/* ---- the statement --------------------------------------------------------------------------- */

/* Prepare to delete the query that currently has the new name. If it may not be deleted, respond
 * with an error and return false. */
static bool take_old(struct renaming *renaming, struct sql_call *call)
{
    struct sql_service *service = renaming->base.service;
    struct operation *old = operation_create(service, NULL);
    old->entry.name = mem_strdup(renaming->name);
    if (!operation_take_entry(old)) {
        operation_finish(old);
        return true;
    }
    old->owner = renaming;
    if (!*old->entry.query)
        sql_call_fail(call, 409, "%s is not the result of a query; DROP it first", old->entry.name);
    else if (sql_check_unread(service, call, old->entry.name))
        renaming->old = old;
    if (!renaming->old)
        operation_finish(old);
    return renaming->old;
}

void sql_rename_statement(struct sql_service *service, struct sql_call *call)
{
    const struct sql_statement *statement = call->execution->statement;
    struct renaming *renaming = mem_zalloc(1, sizeof(*renaming));
    struct operation *base = &renaming->base;
    base->service = service;
    base->entry.name = mem_strndup((const char *)statement->name.data, statement->name.len);
    renaming->name = mem_strndup((const char *)statement->new_name.data, statement->new_name.len);
    bool ready = false;
    if (!operation_take_entry(base) || base->entry.kind == ENTRY_INSERT ||
        base->entry.kind == ENTRY_VIEW)
        sql_call_fail(call, 404, "there is no stream or table %s", base->entry.name);
    else if (c_strcasecmp(base->entry.name, renaming->name) == 0)
        sql_call_fail(call, 400, "%s has this name already", base->entry.name);
    else if (sql_check_unread(service, call, base->entry.name))
        ready = take_old(renaming, call);
    if (!ready) {
        mem_free(renaming->name);
        operation_finish(base);
        return;
    }
    base->call = call;
    renaming->timer.fire = check;
    if (!renaming->old) {
        rename_entry(renaming);
        return;
    }
    list_append(&service->renaming, &renaming->link);
    check(&renaming->timer);
}
