/* when.c - parses and prints dates and times. Only the offset of the local time zone comes from
 * the C library. */
#include "tools/cli/when.h"

#include <errno.h>
#include <inttypes.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "protocol/formats/iso_time.h"
#include "protocol/text/quantity.h"

/* Parse a text that has only digits. */
static bool parse_digits(const char *text, int64_t *ret)
{
    return !text[strspn(text, "0123456789")] && quantity_scale(bytes_text(text), 1, ret) == 0;
}

/* Parse the part after a minus sign: "5" or "10m". */
static int parse_before(const char *text, int64_t now_ms, struct when *ret)
{
    int64_t value;

    if (parse_digits(text, &value))
        *ret = (struct when){ WHEN_TAIL, value };
    else if (quantity_read(bytes_text(text), QUANTITY_DURATION, 0, &value) == 0 && value >= 0 &&
             value <= now_ms)
        *ret = (struct when){ WHEN_TIME, now_ms - value };
    else
        return -EINVAL;
    return 0;
}

int64_t when_now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_REALTIME, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int when_parse(const char *text, int64_t now_ms, struct when *ret)
{
    struct iso_time time;
    int64_t value;

    if (strcmp(text, "beginning") == 0 || strcmp(text, "earliest") == 0) {
        *ret = (struct when){ WHEN_BEGINNING, 0 };
        return 0;
    }
    if (strcmp(text, "end") == 0 || strcmp(text, "latest") == 0) {
        *ret = (struct when){ WHEN_END, 0 };
        return 0;
    }
    if (text[0] == '-')
        return parse_before(text + 1, now_ms, ret);
    bool unix_time = text[0] == '@';
    if (parse_digits(text + unix_time, &value)) {
        *ret = (struct when){ unix_time ? WHEN_TIME : WHEN_OFFSET, value };
        return 0;
    }
    if (iso_time_read(bytes_text(text), &time) < 0)
        return -EINVAL;
    *ret = (struct when){ WHEN_TIME, time.ms };
    return 0;
}

/* ---- printing ------------------------------------------------------------------------------- */

/* Return the offset of the local time zone at a time, in minutes east of UTC. */
static int local_offset(int64_t time_ms)
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm local;

    return localtime_r(&seconds, &local) ? (int)(local.tm_gmtoff / 60) : 0;
}

void when_write(struct out *out, int64_t time_ms, enum when_zone zone)
{
    static const int64_t end_ms = INT64_C(253402300800000); /* the year 10000 */
    int offset = zone == WHEN_LOCAL && time_ms >= 0 && time_ms < end_ms ? local_offset(time_ms) : 0;
    int64_t local_ms = time_ms + offset * INT64_C(60000);
    uint8_t text[ISO_TIME_SIZE_MAX];

    if (time_ms < 0 || local_ms < 0 || local_ms >= end_ms) {
        out_printf(out, "%" PRId64, time_ms);
        return;
    }
    out_bytes(out, text, iso_time_write(local_ms, text) - 1); /* without its Z */
    if (zone == WHEN_UTC)
        out_text(out, "Z");
    else
        out_printf(out, "%c%02d:%02d", offset < 0 ? '-' : '+', abs(offset) / 60, abs(offset) % 60);
}
