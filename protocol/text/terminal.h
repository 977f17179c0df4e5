/*
 * terminal.h - all output of the programs on standard output and standard error.
 *
 * Records, names and the errors of servers are untrusted text. These functions filter such text, so
 * that it can't send escape sequences to a terminal or reorder the line. Before it exits, a program
 * calls terminal_flush to check for errors of stdout.
 */
#ifndef PROTOCOL_TEXT_TERMINAL_H
#define PROTOCOL_TEXT_TERMINAL_H

#include <stdarg.h>

#include "protocol/base/bytes.h"

struct terminal_character {
    size_t len;    /* in bytes; each byte of invalid UTF-8 counts as one character */
    uint32_t code; /* the code point; U+FFFD for invalid UTF-8 */
    /* False for invalid UTF-8, control characters (C0, DEL, C1), line and paragraph separators, and
     * controls of bidirectional text. */
    bool printable;
};

/* Return the first character of a text that is not empty. */
struct terminal_character terminal_character(struct bytes text);
/* Replace each character that is not printable by '?', and return the new length. With `lines`,
 * tabs and line ends stay; "\r\n" becomes "\n". */
size_t terminal_filter(char *text, size_t len, bool lines);

/* Print human-readable text on stdout. Unprintable characters are replaced (terminal_filter). */
void terminal_print(const char *format, ...) PRINTF_LIKE(1, 2);
void terminal_vprint(const char *format, va_list arguments) PRINTF_LIKE(1, 0);
/* Print a message on stderr. Unprintable characters are replaced, and URL passwords hidden. */
void terminal_message(const char *format, ...) PRINTF_LIKE(1, 2);
void terminal_vmessage(const char *format, va_list arguments) PRINTF_LIKE(1, 0);
/* Erase the line of a progress message on stderr, which must be a terminal. */
void terminal_erase_line(void);

/* Print compact JSON and a newline on stdout. Characters that are not printable become \uXXXX. */
void terminal_json(struct bytes json);
/* Write `data` to stdout unfiltered, for other programs to read. Returns false after an error. */
bool terminal_data(struct bytes data);

/* Return the first write error of stdout as -errno, or 0. Code that writes to stdout directly must
 * call this right afterwards, because stdio remembers that an error occurred but not its errno. */
int terminal_status(void);
/* Flush stdout and return terminal_status(). */
int terminal_flush(void);

#endif
