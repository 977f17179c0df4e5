/*
 * text_rows.h - splits a text file into rows while it reads it, so that memory does not grow with
 * the file.
 *
 * The file can be UTF-8, or UTF-16 with a byte-order mark. Rows end with LF, CR LF or CR. Empty
 * rows, also those that have only delimiters, are skipped.
 */
#ifndef SQL_TEXT_ROWS_H
#define SQL_TEXT_ROWS_H

#include "protocol/text/encoding.h"

enum {
    TEXT_BLOCK = 256 << 10,  /* how much is read at once */
    TEXT_ROW_MAX = 64 << 20, /* bytes of a row */
};

struct text_rows {
    int fd;
    uint8_t delimiter; /* separates cells (quoted cells can span lines); 0: no cells */
    struct out text;   /* what was read and converted */
    size_t at, looked; /* start of the next row; how far its end has been searched for */
    size_t row_at;     /* where the last row begins */
    uint64_t line;     /* the line number at `looked` */
    uint64_t row_line; /* line number at which the last row begins, from 1 */
    uint64_t dropped;  /* how much of the text before `text` was dropped */
    uint64_t after_cr; /* the position in the whole text after the last CR */
    bool in_quotes;
    size_t closed; /* the position in the row after the last closing quote */
    bool begun, ended;
    enum text_mark mark;
    struct utf16 utf16;
    char error[200]; /* "": none */
};

/* Open a regular file. Returns 0 or -errno. */
int text_rows_open(struct text_rows *rows, const char *path) MUST_CHECK;
void text_rows_done(struct text_rows *rows);
/* Begin again at the start of the file. */
void text_rows_rewind(struct text_rows *rows);
/* Return the next row, without its end. It is valid until the next call. Returns false at the end,
 * and after an error. */
bool text_rows_next(struct text_rows *rows, struct bytes *ret);
/* Let text_rows_next return the last row again. */
void text_rows_back(struct text_rows *rows);
/* Set the error, unless there is one already. No further rows are read. */
void text_rows_fail(struct text_rows *rows, const char *format, ...) PRINTF_LIKE(2, 3);
/* Check that a row is UTF-8 without zero bytes. If not, set the error and return false. */
bool text_rows_check(struct text_rows *rows, struct bytes row);

#endif
