/* when.h - parses the positions for `consume --from` and `--to`, and prints times. */
#ifndef TOOLS_CLI_WHEN_H
#define TOOLS_CLI_WHEN_H

#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum when_kind {
    WHEN_BEGINNING,
    WHEN_END,
    WHEN_OFFSET, /* `number` is an offset */
    WHEN_TAIL,   /* start `number` records before the end of each partition */
    WHEN_TIME,   /* `number` is a time in milliseconds since 1970 (UTC) */
};

struct when {
    enum when_kind kind;
    int64_t number;
};

/* Return the present time in milliseconds since 1970. */
int64_t when_now_ms(void);
/* Parse "beginning" or "earliest", "end" or "latest", an offset, or:
 *     -5                               the last 5 records
 *     2026-01-31, 2026-01-31T12:30,    a date or time (ISO 8601) in UTC
 *     2026-01-31T12:30:05.250+02:00    with a time zone
 *     @1767225600000                   milliseconds since 1970
 *     -90s, -10m, -2h, -1d             before now
 * Returns 0 or -EINVAL. */
int when_parse(const char *text, int64_t now_ms, struct when *ret) MUST_CHECK;

/* The time zones of when_write. */
enum when_zone { WHEN_UTC, WHEN_LOCAL };
/* Append a time as RFC 3339 with milliseconds, such as 2026-01-31T12:30:00.250Z. A time that has no
 * such form (before 1970, which includes -1 for no time, or after the year 9999) is appended as a
 * number. */
void when_write(struct out *out, int64_t time_ms, enum when_zone zone);

#endif
