/* The warning of a task that waits. The test provides the clock and the log of the job. */
#include <stdarg.h>
#include <stdio.h>

#include "tests/test.h"
#include "tools/cluster/worker.h"

static int64_t now_ms;
static int line_count;
static char last_line[JOB_ERROR_SIZE];

int64_t job_now_ns(void)
{
    return now_ms * CLOCK_NS_PER_MS;
}

void job_log(enum log_level level, const char *format, ...)
{
    va_list args;
    cr_assert_eq(level, LOG_WARNING);
    va_start(args, format);
    (void)vsnprintf(last_line, sizeof(last_line), format, args);
    va_end(args);
    line_count++;
}

TEST(attempt_log, warns_every_30_s_from_the_first_failure)
{
    static const struct {
        int64_t ms;
        int lines;
    } failures[] = { { 100000, 0 }, { 129999, 0 }, { 130000, 1 }, { 130001, 1 }, { 159999, 1 },
        { 500000, 2 }, { 500001, 2 }, { 530000, 3 } };
    char name[] = "words";
    struct job_processor processor = { .name = name };
    struct worker worker = { .index = 3 };
    const struct attempt attempt = { .worker = &worker, .processor = &processor };
    int64_t next_ns = 0;
    for (size_t i = 0; i < ARRAY_COUNT(failures); i++) {
        now_ms = failures[i].ms;
        attempt_log_wait(&attempt, &next_ns, "lines", "no leader");
        cr_assert_eq(line_count, failures[i].lines, "at %lld ms", (long long)now_ms);
    }
    cr_assert_str_eq(last_line, "words: task 3 is still waiting for lines: no leader");
}
