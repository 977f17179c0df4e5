/*
 * sandbox.h - limits what a worker process can do, before it loads a plugin.
 *
 * A plugin can read files except the broker's secrets (landlock.h), use memory up to a limit, and
 * start threads. All other system calls fail with EPERM, such as those that write files, open
 * sockets, start programs or send signals.
 *
 * SQL is Millrace's own code, which the process guards against faults. It can read every file that
 * the broker can, and connect to schema registries. Statements can also create temporary files, but
 * not open existing files for writing.
 *
 * A process that is started for state on disk can also change the files in one directory. This
 * needs Landlock, also for SQL.
 *
 * The process ends when the broker ends, even if the plugin is in an endless loop.
 */
#ifndef PROCESSORS_ISOLATION_SANDBOX_H
#define PROCESSORS_ISOLATION_SANDBOX_H

#include "processors/isolation/protocol.h"

/* Apply all limits to this process, which must have only one thread. Returns NULL if all of them
 * apply. Otherwise returns `missing`, filled with a text "without ..." that names the limits that
 * the kernel lacks. The other limits still apply. Sets *ret_may_write if the process can write in
 * load->state_dir. */
const char *sandbox_enter(
    const struct message_load *load, bool *ret_may_write, char *missing, size_t size) MUST_CHECK;
/* Set the memory limit of a process that executes statements, for the next statement. */
void sandbox_limit_memory(size_t size);

#endif
