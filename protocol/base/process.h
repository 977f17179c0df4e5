/* process.h - handles closed standard files and locked memory in a program that embeds a broker. */
#ifndef BASE_PROCESS_H
#define BASE_PROCESS_H

#include <stdint.h>

/* Occupy those of the descriptors 0 to 2 that the program has closed. Call it before a descriptor
 * is created: otherwise that one would get the program's output, or be replaced by its next dup2.
 * The placeholders stay. They act like closed descriptors: read and write fail with EBADF, and
 * child processes do not inherit them. */
void process_reserve_standard_files(void);

/* Return RLIMIT_MEMLOCK if it limits new memory, because the program has called mlockall with
 * MCL_FUTURE; otherwise 0. */
uint64_t process_locked_memory_limit(void);

#endif
