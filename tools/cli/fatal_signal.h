/* fatal_signal.h - calls a function before a signal ends the process. */
#ifndef TOOLS_CLI_FATAL_SIGNAL_H
#define TOOLS_CLI_FATAL_SIGNAL_H

#include <stddef.h>
#include <stdint.h>

/* Call `last` when the process crashes, or when SIGINT, SIGTERM, SIGHUP or SIGQUIT ends it. `last`
 * must be async-signal-safe (signal-safety(7)). A signal that already has a handler, for example a
 * sanitizer's, keeps that handler. */
void fatal_signal_watch(void (*last)(void *context, int signal), void *context);
/* Stop calling the function that was passed to fatal_signal_watch. */
void fatal_signal_forget(void);

/* A text that is made in a signal handler. The end is cut off if it does not fit. */
struct signal_text {
    char text[512];
    size_t len;
};
void signal_text_add(struct signal_text *text, const char *more);
void signal_text_add_number(struct signal_text *text, uint64_t number);
/* Write the text to a descriptor. */
void signal_text_write(const struct signal_text *text, int fd);

#endif
