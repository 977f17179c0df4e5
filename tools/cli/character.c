/* character.c - see character.h. */
#include "tools/cli/character.h"

#include <stdint.h>
#include <string.h>
#include <wchar.h>

#include "protocol/text/terminal.h"

enum { UTF8_MAX = 4 }; /* bytes of a character */

locale_t character_begin(void)
{
    locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);

    return utf8 ? uselocale(utf8) : (locale_t)0;
}

void character_end(locale_t before)
{
    if (before)
        freelocale(uselocale(before));
}

/* Return the width of a character beyond ASCII, or 1 if the C library does not know it. */
static size_t wide_width(wchar_t code)
{
    int width = wcwidth(code);

    return width < 0 ? 1 : (size_t)width;
}

struct character character_at(const char *text)
{
    struct terminal_character one = terminal_character(bytes_of(text, strnlen(text, UTF8_MAX)));

    if (!one.printable)
        return (struct character){ one.len, 1, "?", 1 };
    size_t width = one.code < 0x7f ? 1 : wide_width((wchar_t)one.code);
    return (struct character){ one.len, width, text, one.len };
}
