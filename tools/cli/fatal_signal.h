/* fatal_signal.h - calls a function before a signal ends the process. */
#ifndef TOOLS_CLI_FATAL_SIGNAL_H
#define TOOLS_CLI_FATAL_SIGNAL_H

#include <stddef.h>
#include <stdint.h>

/* Call `last` when the process crashes, or when SIGINT, SIGTERM, SIGHUP or SIGQUIT ends it. The
 * function may only call what is safe in a signal handler (signal-safety(7)). Signals that already
 * have a handler, for example of a sanitizer, keep it. */
void fatal_signal_watch(void (*last)(void *context, int signal), void *context);
/* Do not call the function any more. */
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
