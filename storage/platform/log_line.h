/* log_line.h - formats one line of the log: "2026-11-21T12:34:05.123Z INFO  text\n". */
#ifndef STORAGE_PLATFORM_LOG_LINE_H
#define STORAGE_PLATFORM_LOG_LINE_H

#include <stddef.h>
#include <stdint.h>

#include "storage/platform/platform.h"

/* Write the line into `to`, cut to `size` bytes, and return its length. Control characters become
 * '?', so that text from a client cannot forge a line. */
size_t log_line_format(
    char *to, size_t size, int64_t wall_ms, enum log_level level, const char *text);

#endif
