/*
 * top_terminal.h - uses a terminal as a screen without scrolling, and reads its size and keys. The
 * terminal's old state is restored at the end, even if a signal ends the process.
 */
#ifndef TOOLS_COMMANDS_TOP_TOP_TERMINAL_H
#define TOOLS_COMMANDS_TOP_TOP_TERMINAL_H

#include <stdbool.h>
#include <stddef.h>
#include <termios.h>

#include "protocol/base/bytes.h"

enum {
    TOP_KEY_NONE = 0, /* the time is over, or the size of the terminal has changed */
    TOP_KEY_LEFT = 256,
    TOP_KEY_RIGHT,
    TOP_KEY_END, /* the terminal is gone */
};

struct top_terminal {
    struct termios before;
    size_t columns, rows;
};

/* Switch to the screen. Returns false if standard input or output is not a terminal. */
bool top_terminal_open(struct top_terminal *terminal);
void top_terminal_close(struct top_terminal *terminal);
/* Show `text` from the top left corner on. Its lines end with TOP_LINE_END. */
void top_terminal_show(const struct bytes *text);
/* Wait for a key, at most `timeout_ms`. Returns a character, or one of the keys above. */
int top_terminal_key(struct top_terminal *terminal, int timeout_ms);

/* Clears the rest of the line, and begins the next one. */
#define TOP_LINE_END "\033[K\n"

#endif
