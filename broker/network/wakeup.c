/* See wakeup.h. */
#include "broker/network/wakeup.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "broker/network/watch.h"
#include "protocol/base/list.h"
#include "protocol/base/scope.h"

static void wakeup_readable(uv_poll_t *poll, int status, int events)
{
    struct wakeup *wakeup = container_of(poll, struct wakeup, poll);
    eventfd_t count;
    (void)eventfd_read(wakeup->fd, &count); /* fails only if the counter is 0 */
    (void)atomic_exchange(&wakeup->pending, false);
    wakeup->woken(wakeup);
}

int wakeup_open(struct wakeup *wakeup, uv_loop_t *loop, void (*woken)(struct wakeup *wakeup))
{
    *wakeup = (struct wakeup){ .woken = woken, .fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK) };
    if (wakeup->fd < 0)
        return -errno;
    scope_file_opened(wakeup->fd);
    int status = watch_poll_init(loop, &wakeup->poll, wakeup->fd);
    if (status)
        wakeup_done(wakeup);
    else
        CHECK(uv_poll_start(&wakeup->poll, UV_READABLE, wakeup_readable) == 0);
    return status;
}

void wakeup_send(struct wakeup *wakeup)
{
    if (!atomic_exchange(&wakeup->pending, true))
        (void)eventfd_write(wakeup->fd, 1); /* can't fail: the counter is at most 1 */
}

void wakeup_close(struct wakeup *wakeup)
{
    uv_close((uv_handle_t *)&wakeup->poll, NULL);
}

void wakeup_done(struct wakeup *wakeup)
{
    (void)atomic_exchange(&wakeup->pending, true); /* keeps late senders off the descriptor */
    scope_file_closing(wakeup->fd);
    (void)close(wakeup->fd);
}
