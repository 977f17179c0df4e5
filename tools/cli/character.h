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

/* Change the locale of this thread to UTF-8. In another one, all characters beyond ASCII have the
 * width 1. Returns the locale for character_end, which restores it. */
locale_t character_begin(void);
void character_end(locale_t before);
/* Return the character at the start of a text that is not empty. An invalid byte is a character of
 * its own. */
struct character character_at(const char *text);

#endif
