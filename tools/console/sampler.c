/* sampler.c - see sampler.h. */
#include "tools/console/sampler.h"

#include "protocol/base/thread.h"
#include "tools/cli/when.h"
#include "tools/console/console.h"

enum {
    OPEN_MS = 60 * 1000,
    TICK_MS = 250,
    SHARE = 10, /* the thread works for at most 1/SHARE of the time */
};

static void *sampler_run(void *context)
{
    struct console *console = context;

    for (;;) {
        int64_t start_ms = session_now_ms();
        if (start_ms - atomic_load(&console->sampler.asked_ms) < OPEN_MS) {
            /* An error is shown when the page requests the same data. */
            if (history_is_due(&console->topics.ends, when_now_ms()))
                (void)!topics_refresh(&console->topics);
            if (history_is_due(&console->groups.lags, when_now_ms()))
                (void)!groups_refresh(&console->groups);
            if (history_is_due(&console->processors.records, when_now_ms()))
                processors_refresh(console);
        }
        int64_t work_ms = session_now_ms() - start_ms;
        session_sleep_ms(work_ms * (SHARE - 1) > TICK_MS ? work_ms * (SHARE - 1) : TICK_MS);
    }
    return NULL;
}

int sampler_start(struct console *console)
{
    pthread_t thread;

    atomic_store(&console->sampler.asked_ms, session_now_ms() - OPEN_MS);
    return thread_start(&thread, sampler_run, console);
}

void sampler_asked(struct sampler *sampler)
{
    atomic_store(&sampler->asked_ms, session_now_ms());
}
