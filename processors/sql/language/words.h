/* words.h - the words of the language: names are compared without regard to the case of A to Z. */
#ifndef SQL_WORDS_H
#define SQL_WORDS_H

#include <stdbool.h>

#include "protocol/base/bytes.h"
#include "protocol/text/c_locale.h"

/* The arguments for the format %.*s. */
#define BYTES_ARG(bytes) (int)(bytes).len, (const char *)(bytes).data

static inline bool word_equal(struct bytes word, const char *text)
{
    size_t len = strlen(text);
    return word.len == len && c_strncasecmp((const char *)word.data, text, len) == 0;
}
static inline bool word_same(struct bytes a, struct bytes b)
{
    return a.len == b.len && c_strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0;
}
/* Return whether a word is a reserved keyword, so that it needs quotes to be a name. */
bool word_is_reserved(struct bytes word);

#endif
