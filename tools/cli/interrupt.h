/*
 * interrupt.h - lets a command handle SIGINT and SIGTERM when it is ready to stop.
 *
 * After interrupt_open these signals no longer end the process, so the command must check for them.
 * SIGPIPE is ignored; writing to a closed pipe returns EPIPE.
 */
#ifndef TOOLS_CLI_INTERRUPT_H
#define TOOLS_CLI_INTERRUPT_H

#include <stdbool.h>

struct interrupt {
    int fd;
    bool happened;
};

/* Start to receive the signals. All other threads must block both signals, or the signals would end
 * the process; librdkafka's threads block them. */
void interrupt_open(struct interrupt *interrupt);
void interrupt_close(struct interrupt *interrupt);
/* Return whether a signal has arrived since interrupt_open, or since `happened` was reset. */
bool interrupt_happened(struct interrupt *interrupt);
/* Wait until `fd` (-1: none) is readable, a signal arrives, or `timeout_ms` has passed. Returns
 * whether fd is readable. */
bool interrupt_wait(struct interrupt *interrupt, int fd, int timeout_ms);
/* Return whether the reading end of the pipe `fd` is closed. */
bool interrupt_reader_gone(int fd);

#endif
