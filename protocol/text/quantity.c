/* Reads durations and sizes. See quantity.h. */
#include "protocol/text/quantity.h"

#include <errno.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>

#include "protocol/text/c_locale.h"
#include "protocol/text/trim.h"

enum { NUMBER_LEN_MAX = 63 };
#define REAL_MAX 1e15 /* above this, a double is too coarse to show a fraction */

static const struct unit {
    const char *names[3];
    int64_t factor;
} sizes[] = {
    { { "k", "KiB" }, INT64_C(1) << 10 },
    { { "m", "MiB" }, INT64_C(1) << 20 },
    { { "g", "GiB" }, INT64_C(1) << 30 },
    { { "t", "TiB" }, INT64_C(1) << 40 },
    { { NULL }, 0 },
}, durations[] = {
    { { "ms", "millis", "millisecond" }, 1 },
    { { "s", "sec", "second" }, 1000 },
    { { "m", "min", "minute" }, 60000 },
    { { "h", "hour" }, 3600000 },
    { { "d", "day" }, 86400000 },
    { { "week" }, 604800000 },
    { { NULL }, 0 },
};

static int64_t find_unit(const struct unit *unit, const uint8_t *name, size_t len)
{
    for (; unit->factor; unit++) {
        for (size_t i = 0; i < ARRAY_COUNT(unit->names) && unit->names[i]; i++) {
            if (strlen(unit->names[i]) == len &&
                c_strncasecmp(unit->names[i], (const char *)name, len) == 0)
                return unit->factor;
        }
    }
    return 0;
}

int64_t quantity_unit(struct bytes name, enum quantity kind)
{
    if (kind == QUANTITY_SIZE)
        return find_unit(sizes, name.data, name.len);
    if (kind == QUANTITY_COUNT || (kind == QUANTITY_DURATION && bytes_equal_text(name, "M")))
        return 0;
    int64_t factor = find_unit(durations, name.data, name.len);
    bool plural = name.len > 3 && (name.data[name.len - 1] | 0x20) == 's';
    return factor || !plural ? factor : find_unit(durations, name.data, name.len - 1);
}

int quantity_scale(struct bytes number, int64_t unit, int64_t *ret)
{
    char text[NUMBER_LEN_MAX + 1] = "", *end;
    if (!number.len || number.len > NUMBER_LEN_MAX || !unit)
        return -EINVAL;
    memcpy(text, number.data, number.len);
    errno = 0;
    int64_t whole = strtoimax(text, &end, 10);
    if (end == text + number.len) {
        if (errno || __builtin_mul_overflow(whole, unit, &whole))
            return -EINVAL;
    } else {
        double real = c_strtod(text, &end) * (double)unit;
        if (end != text + number.len || !(fabs(real) <= REAL_MAX))
            return -EINVAL;
        /* Allow for the rounding of doubles: 1.001 * 1000 is 1000.9999999999999. */
        whole = (int64_t)(real < 0 ? real - 0.5 : real + 0.5);
        if (fabs(real - (double)whole) > fabs(real) * DBL_EPSILON)
            return -EINVAL;
    }
    *ret = whole;
    return 0;
}

int quantity_read(struct bytes text, enum quantity kind, int64_t plain, int64_t *ret)
{
    text = text_trim(text);
    if (!text.len)
        return -EINVAL;
    size_t len = text.data[0] == '-' || text.data[0] == '+';
    while (len < text.len && (c_isdigit(text.data[len]) || text.data[len] == '.'))
        len++;
    struct bytes unit = text_trim(bytes_of(text.data + len, text.len - len));
    if (!unit.len && kind != QUANTITY_INTERVAL && memchr(text.data, '.', len))
        return -EINVAL; /* refuse "1.000", which means a thousand in many countries */
    return quantity_scale(
        bytes_of(text.data, len), unit.len ? quantity_unit(unit, kind) : plain, ret);
}
