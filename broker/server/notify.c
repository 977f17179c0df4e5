/* notify.c - implements the protocol that sd_notify(3) and sd_watchdog_enabled(3) describe. */
#include "broker/server/notify.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const int64_t ns_per_us = 1000;

/* Return the number in the text; 0 if the text is NULL or not a valid number. */
static int64_t notify_parse_number(const char *text)
{
    char *end;
    if (!text || *text < '0' || *text > '9')
        return 0;
    errno = 0;
    int64_t number = strtoll(text, &end, 10);
    return errno || *end ? 0 : number;
}

void notify_init(struct notify *notify, const char *socket_path, const char *watchdog_usec,
    const char *watchdog_pid)
{
    *notify = (struct notify){ .address = { .sun_family = AF_UNIX } };
    size_t len = socket_path ? strlen(socket_path) : 0;
    if (len < 2 || len >= sizeof(notify->address.sun_path) || !strchr("/@", socket_path[0]))
        return;
    memcpy(notify->address.sun_path, socket_path, len);
    if (socket_path[0] == '@')
        notify->address.sun_path[0] = '\0'; /* a first byte of 0 marks an abstract socket */
    notify->address_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    int64_t limit_us = notify_parse_number(watchdog_usec);
    if (limit_us <= INT64_MAX / ns_per_us &&
        (!watchdog_pid || notify_parse_number(watchdog_pid) == getpid()))
        notify->watchdog_ns = limit_us * ns_per_us;
}

void notify_send(const struct notify *notify, const char *state)
{
    if (notify->address_len == 0)
        return;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;
    /* Errors are ignored: the broker also runs without a service manager. */
    (void)sendto(fd, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&notify->address,
        notify->address_len);
    (void)close(fd);
}
