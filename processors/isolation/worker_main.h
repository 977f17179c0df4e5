/* worker_main.h - the program of a worker process, which runs a plugin or SQL for the broker. */
#ifndef PROCESSORS_ISOLATION_WORKER_MAIN_H
#define PROCESSORS_ISOLATION_WORKER_MAIN_H

/* Serve the broker over the descriptors of spawn.h, and exit when the broker ends. Returns only if
 * these descriptors are missing: it then prints a message and returns an exit status. */
int worker_main(void);

#endif
