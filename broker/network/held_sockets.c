/* See held_sockets.h. */
#include "broker/network/held_sockets.h"

#include <unistd.h>

#include "protocol/base/check.h"
#include "protocol/base/scope.h"

static void close_first(struct held_sockets *held)
{
    int fd = held->items[held->first].fd;
    scope_file_closing(fd);
    (void)close(fd);
    held->first = (held->first + 1) % HELD_SOCKETS_MAX;
    held->count--;
}

/* Close the oldest socket, and the following ones whose deadline is not later. */
static void end_hold(struct timer *timer)
{
    struct held_sockets *held = container_of(timer, struct held_sockets, end);
    int64_t now_ns = held->items[held->first].until_ns;
    while (held->count > 0 && held->items[held->first].until_ns <= now_ns)
        close_first(held);
    if (held->count > 0)
        timer_set(held->timers, &held->end, held->items[held->first].until_ns);
}

void held_sockets_init(struct held_sockets *held, struct timers *timers)
{
    *held = (struct held_sockets){ .timers = timers, .end.fire = end_hold };
}

void held_sockets_add(struct held_sockets *held, int fd, int64_t until_ns)
{
    if (held->count == HELD_SOCKETS_MAX)
        close_first(held);
    held->items[(held->first + held->count++) % HELD_SOCKETS_MAX] =
        (struct held_socket){ fd, until_ns };
    timer_set(held->timers, &held->end, held->items[held->first].until_ns);
}

void held_sockets_close(struct held_sockets *held)
{
    while (held->count > 0)
        close_first(held);
    if (held->timers)
        timer_cancel(held->timers, &held->end);
}
