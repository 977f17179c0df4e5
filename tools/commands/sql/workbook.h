/*
 * workbook.h - writes a workbook for spreadsheet programs (.xlsx: Office Open XML, ECMA-376).
 *
 * Unlike in CSV, each cell has a type. So a text is never taken for a formula, a number or a date,
 * and the reader's language and encoding do not matter. The file is written as the rows come, and
 * is valid only after workbook_finish.
 *
 * The first error is stored (workbook_error); after it, the functions that add something do
 * nothing.
 */
#ifndef TOOLS_COMMANDS_SQL_WORKBOOK_H
#define TOOLS_COMMANDS_SQL_WORKBOOK_H

#include "protocol/base/bytes.h"

struct workbook;

/* `write` gets the bytes of the file. */
struct workbook *workbook_create(void (*write)(void *context, struct bytes data), void *context);
void workbook_destroy(struct workbook *book);

/* Begin the next sheet, or the next row of the sheet. */
void workbook_sheet(struct workbook *book);
void workbook_row(struct workbook *book);

/* Add the next cell of the row. */
void workbook_empty(struct workbook *book);
void workbook_text(struct workbook *book, struct bytes text);
void workbook_boolean(struct workbook *book, bool value);
/* Add a number in the syntax of JSON. If it is `exact` and has more digits than a spreadsheet
 * keeps, it becomes a text. */
void workbook_number(struct workbook *book, struct bytes number, bool exact);

/* Write the end of the file. */
void workbook_finish(struct workbook *book);
/* Return a message that names the spreadsheet limit that was exceeded, or NULL. */
const char *workbook_error(const struct workbook *book);

#endif
