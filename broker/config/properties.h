/*
 * properties.h - reads Java's .properties files, key by key.
 *
 *   - A line that begins with # or ! is a comment.
 *   - A backslash at the end of a line continues it on the next one, whose leading blanks are
 *     skipped.
 *   - The first unescaped =, : or blank separates key and value.
 *   - Escapes are \t \n \r \f, \uXXXX (UTF-16; surrogate pairs are combined), and \x for any other
 *     x.
 *
 * The text may be UTF-8 or UTF-16, with or without a byte-order mark. If several files were joined
 * into one, later lines may begin with such a mark, too: it is skipped. Reference:
 * java.util.Properties.load.
 */
#ifndef BROKER_CONFIG_PROPERTIES_H
#define BROKER_CONFIG_PROPERTIES_H

#include "protocol/base/bytes.h"

struct properties {
    struct bytes text;  /* as UTF-8: the caller's text, or a part of `decoded` */
    struct out decoded; /* the text converted from UTF-16 */
    int status;         /* -EILSEQ: the text begins as UTF-16, but is not valid */
    size_t at;
    int line;              /* line number of the last key, from 1 */
    int next_line;         /* number of the line at `at`; private */
    struct out key, value; /* the last key and value, without escapes */
};

void properties_init(struct properties *properties, struct bytes text);
void properties_done(struct properties *properties);
/* Reads the next key and value, which are valid until the next call. Returns -ENOENT at the end.
 * Returns -EBADMSG if line number `line` has an invalid \u escape or a NUL; the next call continues
 * after that line. Returns -EILSEQ once if the text is invalid UTF-16. */
int properties_next(struct properties *properties) MUST_CHECK;

/* Appends a value with the escapes that a properties file needs. */
void properties_put_value(struct out *out, const char *value);

#endif
