/*
 * daemon.h - the process of `millrace serve`: signals, limits, messages to the service manager, and
 * the log on standard error.
 *
 * SIGTERM, SIGINT and SIGHUP stop the broker: it closes the listeners, refuses further requests,
 * writes a checkpoint, and sends the pending responses. The process ends within SERVER_STOP_MS. A
 * second SIGTERM or SIGINT ends the process at once; the next start then recovers from the
 * write-ahead log. If SIGHUP was ignored at the start (nohup), it stays ignored.
 */
#ifndef BROKER_SERVER_DAEMON_H
#define BROKER_SERVER_DAEMON_H

#include "broker/config/config.h"

struct secure_setup;

/* Run the broker until it is stopped. Returns 0, or -errno after logging the error. `warnings` are
 * lines to log at the start. `setup` is NULL without --secure. */
int daemon_run(
    struct broker_config *config, const char *warnings, struct secure_setup *setup) MUST_CHECK;

#endif
