/*
 * c_locale.h - functions of the C library as they work in the locale "C".
 *
 * A program that embeds the broker, or a plugin, may set another locale. That locale may have a
 * decimal comma, letters above 127, another lower case of 'I' (Turkish), and translated messages
 * that are not UTF-8. So tools/checks/tidy.py bans the locale-dependent functions.
 *
 * The threads of the broker keep the program's locale, because they run the program's callbacks.
 */
#ifndef PROTOCOL_TEXT_C_LOCALE_H
#define PROTOCOL_TEXT_C_LOCALE_H

#include <locale.h>
#include <stdbool.h>
#include <stddef.h>

static inline bool c_isdigit(int c)
{
    return c >= '0' && c <= '9';
}

static inline int c_tolower(int c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

static inline int c_toupper(int c)
{
    return c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c;
}

static inline bool c_isalpha(int c)
{
    return c_tolower(c) >= 'a' && c_tolower(c) <= 'z';
}

static inline bool c_isalnum(int c)
{
    return c_isalpha(c) || c_isdigit(c);
}

static inline bool c_isxdigit(int c)
{
    return c_isdigit(c) || (c_tolower(c) >= 'a' && c_tolower(c) <= 'f');
}

static inline bool c_isspace(int c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static inline bool c_isprint(int c)
{
    return c >= ' ' && c <= '~';
}

int c_strcasecmp(const char *a, const char *b);
int c_strncasecmp(const char *a, const char *b, size_t len);
const char *c_strcasestr(const char *text, const char *part);

double c_strtod(const char *text, char **ret_end);
float c_strtof(const char *text, char **ret_end);

struct double_text {
    char text[32];
};
/* Format a number for use as an argument: c_format_double("%.15g", value).text. `format` is %e or
 * %g, with a precision of at most 17. */
struct double_text c_format_double(const char *format, double value);

/* Return the English description of an errno or a signal. It is never NULL and stays valid. */
const char *c_strerror(int error);
const char *c_strsignal(int signal);

/* Switch the calling thread to the locale "C", before calling a locale-dependent library. Returns
 * the previous locale; pass it to c_locale_end to switch back. */
locale_t c_locale_begin(void);
void c_locale_end(locale_t before);

#endif
