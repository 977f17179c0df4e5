/* position.c - see position.h. */
#include "tools/console/routes/position.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "protocol/http/url.h"

/* Read digits. Returns false if there are none or the number is above `max`. */
static bool read_number(const char **at, int64_t max, int64_t *ret)
{
    char *end;

    if (**at < '0' || **at > '9')
        return false;
    errno = 0;
    long long number = strtoll(*at, &end, 10);
    *at = end;
    *ret = number;
    return !errno && number <= max;
}

bool position_next(const char **rest, int32_t *ret_partition, int64_t *ret_offset)
{
    int64_t partition;

    if (!read_number(rest, INT32_MAX, &partition) || *(*rest)++ != '.' ||
        !read_number(rest, INT64_MAX, ret_offset))
        return false;
    *ret_partition = (int32_t)partition;
    if (**rest == '_')
        ++*rest;
    return true;
}

static bool is_list(const char *text)
{
    int32_t partition;
    int64_t offset;

    while (*text)
        if (!position_next(&text, &partition, &offset))
            return false;
    return true;
}

int position_parse(const char *text, struct position *ret)
{
    *ret = (struct position){ .kind = POSITION_NEWEST };
    if (!text || strcmp(text, "newest") == 0)
        return 0;
    if (strcmp(text, "earliest") == 0) {
        ret->kind = POSITION_EARLIEST;
        return 0;
    }
    if (*text == 'a' || *text == 'b') {
        ret->kind = *text == 'a' ? POSITION_AFTER : POSITION_BEFORE;
        ret->rest = text + 1;
        return is_list(ret->rest) ? 0 : -EINVAL;
    }
    ret->kind = *text == '@' ? POSITION_TIME : POSITION_OFFSET;
    return url_integer(text + (*text == '@'), 0, INT64_MAX, &ret->number);
}

void position_add(struct out *out, enum position_kind kind, int32_t partition, int64_t offset)
{
    if (out->len == 0)
        out_text(out, kind == POSITION_AFTER ? "a" : "b");
    else
        out_text(out, "_");
    out_printf(out, "%" PRId32 ".%" PRId64, partition, offset);
}
