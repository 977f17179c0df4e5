/* See log_line.h. Dates are formatted without the C library, which would read time zone files. */
#include "storage/platform/log_line.h"

#include <stdio.h>

#include "protocol/formats/iso_time.h"
#include "protocol/text/terminal.h"

size_t log_line_format(
    char *to, size_t size, int64_t wall_ms, enum log_level level, const char *text)
{
    static const char *const names[] = { "ERROR", "WARN ", "INFO ", "DEBUG" };
    uint8_t time[ISO_TIME_SIZE_MAX];
    int time_len = (int)iso_time_write(wall_ms, time);
    int len = snprintf(to, size, "%.*s %s %s", time_len, (const char *)time, names[level], text);
    size_t used = len < 0 ? 0 : (size_t)len;
    if (used > size - 2)
        used = size - 2;
    used = terminal_filter(to, used, false);
    to[used] = '\n';
    to[used + 1] = 0;
    return used + 1;
}
