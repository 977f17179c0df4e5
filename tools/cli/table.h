/* table.h - prints tables with aligned columns. */
#ifndef TOOLS_CLI_TABLE_H
#define TOOLS_CLI_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include "protocol/base/check.h"

struct table {
    /* Titles of the columns, borrowed. A leading '>' right-aligns the column and is not printed. */
    const char *const *heads;
    size_t columns;
    char **cells; /* all cells, row by row */
    size_t count, capacity;
    size_t *widths; /* of the columns, if the table is printed in parts; otherwise NULL */
    bool continued; /* the titles were printed with an earlier part */
};

void table_init(struct table *table, const char *const *heads, size_t columns);
/* Add the next cell, from left to right; `columns` cells make a row. An empty text is printed as
 * "-". Control characters and invalid UTF-8 are printed as '?', so that a name cannot send
 * commands to a terminal. */
void table_cell(struct table *table, const char *format, ...) PRINTF_LIKE(2, 3);
/* Print the titles of the columns and all complete rows. If `to` is a terminal, the table is made
 * to fit its width. */
void table_print(const struct table *table, FILE *to);
/* Like table_print, for a terminal with `limit` columns; 0: no limit. Long texts of left-aligned
 * columns wrap, so that no text is lost; numbers are never split. */
void table_print_within(const struct table *table, size_t limit, FILE *to);
void table_done(struct table *table);

#endif
