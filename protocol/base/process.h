/* process.h - handles closed standard files and locked memory in a program that embeds a broker. */
#ifndef BASE_PROCESS_H
#define BASE_PROCESS_H

#include <stdint.h>

/* Open a placeholder for each of the descriptors 0 to 2 that the host program has closed. Call this
 * before opening a file or socket. Otherwise the new descriptor could get one of these numbers, and
 * then receive the program's output or be replaced by its next dup2. The placeholders stay open,
 * but act as if closed: read and write fail with EBADF, and child processes do not inherit them. */
void process_reserve_standard_files(void);

/* Return RLIMIT_MEMLOCK if that limit applies to all new memory, which is so after mlockall with
 * MCL_FUTURE. Otherwise return 0. */
uint64_t process_locked_memory_limit(void);

#endif
