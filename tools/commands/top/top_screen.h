/*
 * top_screen.h - draws the figures of `millrace top` as lines of text.
 *
 * A line never has more columns than asked for. Control characters in names become '?', so that a
 * name cannot send commands to the terminal.
 */
#ifndef TOOLS_COMMANDS_TOP_TOP_SCREEN_H
#define TOOLS_COMMANDS_TOP_TOP_SCREEN_H

#include <stddef.h>

#include "protocol/base/bytes.h"
#include "tools/commands/top/top_figures.h"

struct top_screen {
    size_t columns, rows;
    enum top_order order;  /* the title of this column gets a '*' */
    const char *line_end;  /* written after each line */
    const char *last_line; /* such as a list of the keys; NULL: none */
};

/* Append the screen to `out`. `rows` 0: no limit, so all topics, groups and processors appear. */
void top_screen_draw(
    const struct top_screen *screen, const struct top_figures *figures, struct out *out);

/* Write a count or a rate with at most 5 characters: 0.25, 7, 12.5k, 3.1M. */
enum { TOP_NUMBER_SIZE = 16 };
void top_number(char text[TOP_NUMBER_SIZE], double number);
/* Write a number of bytes like top_number, but in powers of 1024: 512B, 1.5K, 20M. */
void top_bytes(char text[TOP_NUMBER_SIZE], double bytes);

#endif
