/* character.h - the characters of a UTF-8 text on a terminal. */
#ifndef TOOLS_CLI_CHARACTER_H
#define TOOLS_CLI_CHARACTER_H

#include <locale.h>
#include <stddef.h>

struct character {
    size_t len;        /* in bytes */
    size_t width;      /* in columns: 2 for CJK and emoji, 0 for combining characters */
    const char *shown; /* the character itself, or "?" if the terminal could misread it */
    size_t shown_len;
};

/* Change the locale of this thread to UTF-8; in other locales, all non-ASCII characters have the
 * width 1. Returns the previous locale, which character_end restores. */
locale_t character_begin(void);
void character_end(locale_t before);
/* Return the first character of `text`, which must not be empty. An invalid byte counts as one
 * character. */
struct character character_at(const char *text);

#endif
