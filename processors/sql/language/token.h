/*
 * token.h - splits the text of a statement into tokens.
 *
 * The text may have a byte-order mark, any kind of line end, and no-break spaces.
 */
#ifndef SQL_TOKEN_H
#define SQL_TOKEN_H

#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"

enum { SQL_TEXT_MAX = 1 << 20, SQL_ERROR_SIZE = 400 };

/* Before a statement, this hint selects the meaning that it had when it was stored in format 7 or
 * earlier: see tools/manual/sql-upgrade.md. It is a TOKEN_SIGN, so it stays with the statement. */
#define SQL_DIALECT_7 "/*+ dialect 7 */"

/* Why a statement is refused, and where in its text. */
struct sql_error {
    uint32_t at, end;          /* byte positions */
    char text[SQL_ERROR_SIZE]; /* "": no error */
};
/* Set the error, unless there is one already. */
void sql_fail(struct sql_error *error, uint32_t at, uint32_t end, const char *format, ...)
    PRINTF_LIKE(4, 5);
void sql_vfail(struct sql_error *error, uint32_t at, uint32_t end, const char *format, va_list args)
    PRINTF_LIKE(4, 0);
/* Append the error text for the user, followed by the source line with a mark under the error. */
void sql_error_write(struct out *out, const struct sql_error *error, struct bytes text);

enum sql_token_kind {
    TOKEN_END,    /* of the text */
    TOKEN_WORD,   /* a name or a keyword */
    TOKEN_NAME,   /* a quoted name */
    TOKEN_NUMBER, /* digits, a point, an exponent */
    TOKEN_STRING, /* in single quotes */
    TOKEN_BYTES,  /* X'..' */
    TOKEN_SIGN,   /* an operator or a punctuation mark */
};

struct sql_token {
    enum sql_token_kind kind;
    uint32_t at, end;  /* byte positions in the text */
    struct bytes text; /* without quotes and escapes */
};

/* Split a text. The last token is TOKEN_END. The result is in the arena, or points into `text`.
 * Returns NULL after an error. */
const struct sql_token *sql_tokens(
    struct arena *arena, struct bytes text, size_t *ret_count, struct sql_error *error);
/* Return the position after the first statement of `text` and its semicolon. *ret_complete is false
 * if there is no semicolon, or if it is in a string or a comment that has no end. */
size_t sql_statement_end(struct bytes text, bool *ret_complete);

#endif
