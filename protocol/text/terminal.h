/*
 * terminal.h - all output of the programs on standard output and standard error.
 *
 * Records, names and the errors of servers are untrusted text. In a message they must not send
 * commands to a terminal or reorder the line. Before it exits, a program calls terminal_flush to
 * check for errors of stdout.
 */
#ifndef PROTOCOL_TEXT_TERMINAL_H
#define PROTOCOL_TEXT_TERMINAL_H

#include <stdarg.h>

#include "protocol/base/bytes.h"

struct terminal_character {
    size_t len;    /* in bytes; a byte that is not valid UTF-8 is a character of its own */
    uint32_t code; /* the code point; U+FFFD for such a byte */
    /* false: not valid, a control character (C0, DEL, C1), a separator of lines or paragraphs, or a
     * control of bidirectional text */
    bool printable;
};

/* Return the first character of a text that is not empty. */
struct terminal_character terminal_character(struct bytes text);
/* Replace each character that is not printable by '?', and return the new length. With `lines`,
 * tabs and line ends stay; "\r\n" becomes "\n". */
size_t terminal_filter(char *text, size_t len, bool lines);

/* Print text for people on stdout, filtered. */
void terminal_print(const char *format, ...) PRINTF_LIKE(1, 2);
void terminal_vprint(const char *format, va_list arguments) PRINTF_LIKE(1, 0);
/* Print a message on stderr, filtered, and without the passwords of URLs. */
void terminal_message(const char *format, ...) PRINTF_LIKE(1, 2);
void terminal_vmessage(const char *format, va_list arguments) PRINTF_LIKE(1, 0);
/* Erase the line of a progress message on stderr, which must be a terminal. */
void terminal_erase_line(void);

/* Print compact JSON and a newline on stdout. Characters that are not printable become \uXXXX. */
void terminal_json(struct bytes json);
/* Write data for programs to stdout byte for byte. Returns false after an error. */
bool terminal_data(struct bytes data);

/* Return the first error of stdout as -errno, or 0. Call it right after writing to stdout with
 * other functions than these: stdio keeps only the fact of an error, not its cause. */
int terminal_status(void);
/* Flush stdout and return terminal_status(). */
int terminal_flush(void);

#endif
