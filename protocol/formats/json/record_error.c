/* Messages about JSON that does not fit a schema. See record_error.h. */
#include "protocol/formats/json/record_error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

enum { SHOWN_VALUE_MAX = 40, SHOWN_NAME_MAX = 100, SHOWN_LEVELS_MAX = 8 };

/* Append to the message, and truncate it if it is full. */
static PRINTF_LIKE(3, 4) void append(
    const struct record_error *error, size_t *len, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int more =
        *len < error->size ? vsnprintf(error->text + *len, error->size - *len, format, args) : 0;
    va_end(args);
    *len += more > 0 ? (size_t)more : 0;
}

/* Return how many bytes of `text` fit into `max` without splitting a UTF-8 character. */
static int cut(struct bytes text, size_t max)
{
    size_t len = text.len < max ? text.len : max;
    while (len < text.len && len > 0 && (text.data[len] & 0xc0) == 0x80)
        len--;
    return (int)len;
}

/* Start the error message with the path of the field. Returns the length written. */
static size_t begin(const struct record_error *error)
{
    const struct record_path *levels[SHOWN_LEVELS_MAX];
    size_t count = 0, len = 0;
    for (const struct record_path *path = error->path; path && count < SHOWN_LEVELS_MAX;
         path = path->parent)
        levels[count++] = path;
    append(error, &len, count ? "the field '" : "the record ");
    while (count-- > 0)
        append(error, &len, "%.*s%s", cut(levels[count]->name, SHOWN_NAME_MAX),
            (const char *)levels[count]->name.data, count ? "." : "' ");
    return len;
}

int record_error_set(struct record_error *error, const char *problem)
{
    size_t len = begin(error);
    append(error, &len, "%s", problem);
    return -EINVAL;
}

int record_error_expected(
    struct record_error *error, const char *expected, const struct json_value *value)
{
    size_t len = begin(error);
    const char *quote = value->kind == JSON_IS_STRING ? "\"" : "";
    int shown = cut(value->text, SHOWN_VALUE_MAX);
    append(error, &len, "must be %s, not %s%.*s%s%s", expected, quote, shown,
        (const char *)value->text.data, (size_t)shown < value->text.len ? "..." : "", quote);
    return -EINVAL;
}

int record_error_unknown(struct record_error *error, struct bytes name)
{
    struct record_path path = { error->path, name };
    struct record_error inner = { error->text, error->size, &path };
    return record_error_set(&inner, "is not in the schema");
}
