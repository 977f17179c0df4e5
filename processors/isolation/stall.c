/* Samples threads by /proc/PID/task/TID/stat: see proc_pid_stat(5), and stall.h. */
#include "processors/isolation/stall.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "protocol/base/numbers.h"

enum {
    PATH_SIZE = 64,
    STAT_SIZE = 512, /* enough for the fields up to FIELD_STIME */
    FIELD_PPID = 4,
    FIELD_UTIME = 14,
    FIELD_STIME = 15,
};

static enum thread_state state_of(char letter)
{
    switch (letter) {
    case 'R': return THREAD_RUNS;
    case 'D': return THREAD_WAITS_FOR_DISK;
    case 'T':
    case 't': return THREAD_STOPPED;
    default: return THREAD_SLEEPS;
    }
}

static bool read_stat(pid_t pid, pid_t tid, char text[STAT_SIZE])
{
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof(path), "/proc/%d/task/%d/stat", (int)pid, (int)tid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t len = read(fd, text, STAT_SIZE - 1);
    (void)close(fd);
    text[len > 0 ? len : 0] = '\0';
    return len > 0;
}

struct thread_sample stall_sample(pid_t pid, pid_t tid)
{
    const struct thread_sample unknown = { THREAD_SLEEPS, 0 };
    char text[STAT_SIZE];
    long long fields[FIELD_STIME + 1];
    /* The name of the thread is in parentheses, and can contain any character. */
    char *at = read_stat(pid, tid, text) ? strrchr(text, ')') : NULL;
    if (!at || strlen(at) < strlen(") S"))
        return unknown;
    enum thread_state state = state_of(at[2]);
    at += strlen(") S");
    for (int i = FIELD_PPID; i <= FIELD_STIME; i++)
        fields[i] = strtoll(at, &at, 10);
    if (pid != getpid() && fields[FIELD_PPID] != getpid()) /* /proc is of another PID namespace */
        return unknown;
    return (struct thread_sample){ state,
        (fields[FIELD_UTIME] + fields[FIELD_STIME]) * 1000 / sysconf(_SC_CLK_TCK) };
}

void stall_add(struct stall *stall, int64_t interval_ms, struct thread_sample sample)
{
    int64_t most_us = 1000 * int64_min(interval_ms, STALL_INTERVAL_MAX_MS);
    /* The first sample has no predecessor to compare with. */
    int64_t cpu_us = stall->elapsed_ms ? 1000 * (sample.cpu_ms - stall->last.cpu_ms) : 0;
    int64_t waited_us = sample.state == THREAD_SLEEPS           ? most_us
                        : sample.state == THREAD_WAITS_FOR_DISK ? most_us / STALL_DISK_DIVISOR
                                                                : 0;
    stall->own_us += int64_min(int64_max(cpu_us, waited_us), most_us);
    stall->elapsed_ms += interval_ms;
    stall->last = sample;
}
