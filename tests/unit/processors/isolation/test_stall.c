/* Which time without progress is the fault of a thread, and what the kernel says about threads. */
#include "processors/isolation/stall.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/test.h"

/* Return the time that counts after 11 intervals, in each of which the thread uses `cpu_ms`. */
static int64_t own_ms(enum thread_state state, int64_t interval_ms, int64_t cpu_ms)
{
    struct stall stall = { 0 };
    for (int i = 0; i < 11; i++)
        stall_add(&stall, interval_ms, (struct thread_sample){ state, 5000 + i * cpu_ms });
    cr_assert_eq(stall.elapsed_ms, 11 * interval_ms);
    return stall_own_ms(&stall);
}

TEST(stall, counts_only_the_time_of_the_thread)
{
    cr_assert_eq(own_ms(THREAD_RUNS, 200, 200), 2000, "it spins");
    cr_assert_eq(own_ms(THREAD_RUNS, 200, 10), 100, "it spins on a busy machine");
    cr_assert_eq(own_ms(THREAD_RUNS, 200, 0), 0, "it starves");
    cr_assert_eq(own_ms(THREAD_STOPPED, 200, 0), 0);
    cr_assert_eq(own_ms(THREAD_SLEEPS, 200, 0), 2200);
    cr_assert_eq(own_ms(THREAD_WAITS_FOR_DISK, 30, 0), 11);
    cr_assert_eq(own_ms(THREAD_RUNS, 3600000, 3600000), 10 * STALL_INTERVAL_MAX_MS, "suspended");
    cr_assert_eq(own_ms(THREAD_SLEEPS, 3600000, 0), 11 * STALL_INTERVAL_MAX_MS, "suspended");
}

static int64_t own_cpu_ms(void)
{
    struct timespec now;
    cr_assert_eq(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now), 0);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

TEST(stall, samples_a_running_thread_whatever_its_name_is)
{
    cr_assert_eq(prctl(PR_SET_NAME, "a) T 1 (b"), 0);
    while (own_cpu_ms() < 60)
        continue;
    struct thread_sample sample = stall_sample(getpid(), gettid());
    cr_assert_eq(sample.state, THREAD_RUNS);
    /* The kernel rounds the user time and the system time down to 10 ms. */
    cr_assert(sample.cpu_ms >= 30 && sample.cpu_ms <= own_cpu_ms(), "%d", (int)sample.cpu_ms);
}

TEST(stall, samples_a_child)
{
    int status;
    pid_t child = fork();
    if (child == 0) {
        for (;;) {
            (void)raise(SIGSTOP);
            (void)pause();
        }
    }
    cr_assert_eq(waitpid(child, &status, WUNTRACED), child);
    enum thread_state stopped = stall_sample(child, child).state, state;
    (void)kill(child, SIGCONT);
    while ((state = stall_sample(child, child).state) != THREAD_SLEEPS && state != THREAD_STOPPED)
        (void)usleep(1000);
    (void)kill(child, SIGKILL);
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(stopped, THREAD_STOPPED);
    cr_assert_eq(state, THREAD_SLEEPS);
    cr_assert_eq(stall_sample(child, child).state, THREAD_SLEEPS, "all time counts without /proc");
}
