/*
 * notify.h - sends messages to the service manager (systemd), each as one datagram; see
 * sd_notify(3).
 *
 * The caller reads the environment variables NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID, and
 * passes their values to notify_init.
 */
#ifndef BROKER_SERVER_NOTIFY_H
#define BROKER_SERVER_NOTIFY_H

#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

struct notify {
    struct sockaddr_un address;
    socklen_t address_len; /* 0: no service manager */
    int64_t watchdog_ns;   /* longest time between two WATCHDOG=1 messages; 0: no watchdog */
};

/* Initialize `notify` from the values of NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID. A value is
 * NULL if its variable is not set. If `watchdog_pid` is the id of another process, the service
 * manager expects no watchdog messages from this process. */
void notify_init(struct notify *notify, const char *socket_path, const char *watchdog_usec,
    const char *watchdog_pid);
/* Send `state`, which is one or more lines NAME=VALUE, to the service manager. Does nothing if
 * there is no service manager. */
void notify_send(const struct notify *notify, const char *state);

#endif
