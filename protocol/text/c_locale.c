/* Functions of the C library in the locale "C". See c_locale.h. */
#include "protocol/text/c_locale.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* Return the locale "C". glibc returns a static object for this locale, so the call can't fail and
 * the result needs no freeing. */
static locale_t c_locale(void)
{
    return newlocale(LC_ALL_MASK, "C", (locale_t)0);
}

int c_strcasecmp(const char *a, const char *b)
{
    return c_strncasecmp(a, b, SIZE_MAX);
}

int c_strncasecmp(const char *a, const char *b, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        int order = c_tolower((unsigned char)a[i]) - c_tolower((unsigned char)b[i]);
        if (order || !a[i])
            return order;
    }
    return 0;
}

const char *c_strcasestr(const char *text, const char *part)
{
    size_t len = strlen(part);
    while (c_strncasecmp(text, part, len) != 0) {
        if (!*text++)
            return NULL;
    }
    return text;
}

double c_strtod(const char *text, char **ret_end)
{
    return strtod_l(text, ret_end, c_locale());
}

float c_strtof(const char *text, char **ret_end)
{
    return strtof_l(text, ret_end, c_locale());
}

struct double_text c_format_double(const char *format, double value)
{
    struct double_text result;
    locale_t before = c_locale_begin();
    (void)strfromd(result.text, sizeof(result.text), format, value);
    c_locale_end(before);
    return result;
}

const char *c_strerror(int error)
{
    const char *text = strerrordesc_np(error);
    return text ? text : "Unknown error";
}

const char *c_strsignal(int signal)
{
    const char *text = sigdescr_np(signal);
    return text ? text : "Unknown signal";
}

locale_t c_locale_begin(void)
{
    return uselocale(c_locale());
}

void c_locale_end(locale_t before)
{
    (void)uselocale(before);
}
