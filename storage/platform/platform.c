/* See platform.h. */
#include "storage/platform/platform.h"

#include <stdarg.h>
#include <stdio.h>

#include "protocol/text/url_passwords.h"

void platform_log(struct platform *platform, enum log_level level, const char *format, ...)
{
    char line[1024];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    if (platform->log)
        platform->log(platform->log_context, level, url_passwords_hide(line));
}
