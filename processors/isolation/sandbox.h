/*
 * sandbox.h - limits what a worker process can do, before it loads a plugin.
 *
 * A plugin can read files except the broker's secrets (landlock.h), use memory up to a limit, and
 * start threads. All other system calls fail with EPERM, such as those that write files, open
 * sockets, start programs or send signals.
 *
 * The process ends when the broker ends, even if the plugin is in an endless loop.
 */
#ifndef PROCESSORS_ISOLATION_SANDBOX_H
#define PROCESSORS_ISOLATION_SANDBOX_H

#include "processors/isolation/protocol.h"

/* Apply all limits to this process, which must have only one thread. Returns NULL if all of them
 * apply. Otherwise returns `missing`, filled with a text "without ..." that names the limits that
 * the kernel lacks. The other limits still apply. */
const char *sandbox_enter(const struct message_load *load, char *missing, size_t size) MUST_CHECK;

#endif
