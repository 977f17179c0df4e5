/*
 * unload_list.h - the objects of a coordinator that may be removed from memory soon. A request
 * loads a group or a transaction from the store; a short time later a timer removes the object from
 * memory, unless the object is in use.
 */
#ifndef BROKER_PERSISTENCE_UNLOAD_LIST_H
#define BROKER_PERSISTENCE_UNLOAD_LIST_H

#include "protocol/base/list.h"
#include "storage/platform/platform.h"

enum { UNLOAD_AFTER_MS = 100 };

struct unload_list {
    struct list objects; /* the links that were passed to unload_list_add */
    struct timer timer;
    struct platform *platform;
};

/* Initialize the list. `fire` is called at most UNLOAD_AFTER_MS after an object was added, and must
 * empty the list. */
static inline void unload_list_init(
    struct unload_list *list, struct platform *platform, void (*fire)(struct timer *timer))
{
    list_init(&list->objects);
    list->platform = platform;
    list->timer.fire = fire;
}

/* Add the link of an object, unless it is in the list already. */
static inline void unload_list_add(struct unload_list *list, struct list *link)
{
    if (list_empty(&list->objects))
        timer_set(list->platform->timers, &list->timer,
            clock_after_ms(clock_monotonic_ns(list->platform->clock), UNLOAD_AFTER_MS));
    if (list_empty(link))
        list_append(&list->objects, link);
}

static inline void unload_list_done(struct unload_list *list)
{
    timer_cancel(list->platform->timers, &list->timer);
}

#endif
