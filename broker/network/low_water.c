/* See low_water.h. Linux makes a socket readable below its mark if the client has disconnected or
 * the receive window is nearly closed, and when the mark is lowered (tcp_epollin_ready,
 * tcp_set_rcvlowat). */
#include "broker/network/low_water.h"

#include <sys/socket.h>

static void set_bytes(struct low_water *mark, int bytes)
{
    int value = bytes ? bytes : 1;
    /* An error is ignored: a kernel without the option only wakes the event loop more often. */
    (void)setsockopt(mark->fd, SOL_SOCKET, SO_RCVLOWAT, &value, sizeof(value));
    mark->bytes = bytes;
    list_remove(&mark->link);
}

static void remove_marks(struct timer *timer)
{
    struct low_waters *all = container_of(timer, struct low_waters, timer);
    for (struct list *node; (node = list_first(&all->raised));)
        set_bytes(list_entry(node, struct low_water, link), 0);
}

void low_water_set(struct low_waters *all, struct low_water *mark, size_t missing)
{
    int bytes = missing > LOW_WATER_MAX ? LOW_WATER_MAX : (int)missing;
    if (bytes < LOW_WATER_MIN)
        bytes = 0;
    if (bytes == mark->bytes)
        return;
    set_bytes(mark, bytes);
    if (!bytes)
        return;
    list_append(&all->raised, &mark->link);
    if (!timer_is_set(&all->timer))
        timer_set(all->platform->timers, &all->timer,
            clock_after_ms(clock_monotonic_ns(all->platform->clock), LOW_WATER_MS));
}

void low_water_init(struct low_water *mark, int fd)
{
    *mark = (struct low_water){ .fd = fd };
    list_init(&mark->link);
}

void low_water_done(struct low_water *mark)
{
    list_remove(&mark->link);
}

void low_waters_init(struct low_waters *all, struct platform *platform)
{
    *all = (struct low_waters){ .platform = platform, .timer.fire = remove_marks };
    list_init(&all->raised);
}

void low_waters_done(struct low_waters *all)
{
    if (timer_is_set(&all->timer))
        timer_cancel(all->platform->timers, &all->timer);
}
