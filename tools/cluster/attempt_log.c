/* The messages of an attempt: why it has failed, and why it waits. See worker.h. */
#include <stdarg.h>
#include <stdio.h>

#include "tools/cluster/worker.h"

int attempt_fail(struct attempt *attempt, int status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(attempt->worker->reason, sizeof(attempt->worker->reason), format, args);
    va_end(args);
    return status;
}

void attempt_log_wait(
    const struct attempt *attempt, int64_t *next_ns, const char *what, const char *why)
{
    int64_t now = job_now_ns();
    if (now < *next_ns)
        return;
    if (*next_ns)
        job_log(LOG_WARNING, "%s: task %d is still waiting for %s: %s", attempt->processor->name,
            attempt->worker->index, what, why);
    *next_ns = clock_after_ms(now, WORKER_WARN_MS);
}
