/*
 * daemon.c - runs a server as a process of its own. See daemon.h.
 *
 * If the storage fails to write or sync a file, the process logs the error and aborts, because it
 * can make no more records durable.
 */
#include "broker/server/daemon.h"

#include <errno.h>
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "broker/server/notify.h"
#include "broker/server/server.h"
#include "broker/server/server_files.h"
#include "broker/setup/secure_setup.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/platform/log_line.h"

enum {
    LOG_LINE_SIZE = 1280,
    REPEATED_SIGNAL_MS = 500, /* a second signal within this time is ignored as a duplicate */
    SIGNALS_MAX = 6,
};

struct daemon {
    struct server server;
    uv_signal_t signals[SIGNALS_MAX];
    size_t signal_count;
    struct notify notify;
    struct timer watchdog;
    struct secure_setup *setup; /* NULL: without --secure */
    int64_t stopping_ns;        /* when stopping began */
};

/* ---- the log ---- */

static void write_line(int fd, enum log_level level, const char *text)
{
    struct clock clock = clock_real();
    char line[LOG_LINE_SIZE];
    size_t len = log_line_format(line, sizeof(line), clock_wall_ms(&clock), level, text);
    ssize_t written = write(fd, line, len);
    (void)written; /* a failure to log cannot be logged */
}

static void log_to_stderr(void *context, enum log_level level, const char *text)
{
    write_line(STDERR_FILENO, level, text);
}

/* Print the line that Kafka logs when it has started. Scripts and Testcontainers wait for this
 * line, and some modules of Testcontainers read only standard output. */
static void print_started(const struct broker_config *config)
{
    char text[200];
    if (config->log_level < LOG_INFO)
        return;
    (void)snprintf(text, sizeof(text),
        "[KafkaServer id=%" PRId32
        "] started. Kafka Server started. Transitioning from RECOVERY to "
        "RUNNING.",
        config->node_id);
    write_line(STDOUT_FILENO, LOG_INFO, text);
}

/* ---- the service manager ---- */

/* Send a watchdog message to the service manager, and set the timer for the next one. If the event
 * loop hangs, these messages stop. Then the service manager treats the broker as failed. */
static void feed_watchdog(struct timer *timer)
{
    struct daemon *daemon = container_of(timer, struct daemon, watchdog);
    struct server *server = &daemon->server;
    notify_send(&daemon->notify, "WATCHDOG=1");
    timer_set(&server->timers, timer,
        clock_monotonic_ns(server->platform.clock) + daemon->notify.watchdog_ns / 2);
}

/* ---- stop ---- */

static void on_stop_signal(uv_signal_t *handle, int number)
{
    struct daemon *daemon = handle->data;
    struct server *server = &daemon->server;
    struct clock clock = clock_real();
    int64_t now = clock_monotonic_ns(&clock);
    if (!server->stopping) {
        daemon->stopping_ns = now;
        platform_log(&server->platform, LOG_INFO, "stopping (SIG%s)", sigabbrev_np(number));
        notify_send(&daemon->notify, "STOPPING=1");
        server_stop(server);
        return;
    }
    /* Ignore SIGHUP, and a signal that quickly follows the first one: a closing terminal or a
     * service manager may send SIGHUP together with another signal. */
    if (number == SIGHUP || now - daemon->stopping_ns < REPEATED_SIGNAL_MS * CLOCK_NS_PER_MS)
        return;
    platform_log(&server->platform, LOG_WARNING, "second signal: exiting at once");
    _exit(128 + number);
}

/* Ignore a signal that has a harmless meaning for other servers, but would end this process by
 * default: a JVM prints its threads on SIGQUIT, and log rotation sends SIGUSR1 or SIGUSR2. */
static void on_other_signal(uv_signal_t *handle, int number)
{
    struct daemon *daemon = handle->data;
    platform_log(&daemon->server.platform, LOG_INFO,
        "SIG%s has no effect; SIGTERM, SIGINT and SIGHUP stop the broker", sigabbrev_np(number));
}

static void server_failed(void *context, int status, const char *what)
{
    struct daemon *daemon = context;
    platform_log(&daemon->server.platform, LOG_ERROR,
        "%s: %s. No record can be made durable any more, so the broker exits; the next start "
        "recovers",
        what, c_strerror(-status));
    abort();
}

static void server_stuck(void *context, const char *why)
{
    _exit(EXIT_FAILURE);
}

static void server_end(void *context, bool power)
{
    _exit(128 + SIGKILL); /* the data were in memory */
}

static void server_closed(void *context)
{
    struct daemon *daemon = context;
    timer_cancel(&daemon->server.timers, &daemon->watchdog);
    if (daemon->setup)
        secure_setup_stop(daemon->setup);
    for (size_t i = 0; i < daemon->signal_count; i++)
        uv_close((uv_handle_t *)&daemon->signals[i], NULL);
}

/* ---- start ---- */

/* Set the signal mask and the signal actions, which this process inherits from its parent. SIGPIPE
 * and SIGXFSZ are ignored, so that system calls return EPIPE and EFBIG instead. SIGTTOU is ignored,
 * so that a terminal cannot stop the broker when it writes to the terminal from the background. */
static void prepare_signals(void)
{
    sigset_t none;
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN);
    (void)signal(SIGTTOU, SIG_IGN);
    (void)signal(SIGCHLD, SIG_DFL); /* if ignored, the exit status of child processes is lost */
}

/* Use few malloc arenas and return freed memory to the system, so that a small broker uses little
 * memory. */
static void tune_memory(void)
{
    (void)mallopt(M_ARENA_MAX, 2);
    (void)mallopt(M_MMAP_THRESHOLD, 256 * 1024);
    (void)mallopt(M_TRIM_THRESHOLD, 1024 * 1024);
    (void)mallopt(M_TOP_PAD, 64 * 1024);
}

/* Raise the soft limits of open files and of file sizes to their maxima. */
static void raise_limits(void)
{
    static const int limits[] = { RLIMIT_NOFILE, RLIMIT_FSIZE };
    for (size_t i = 0; i < ARRAY_COUNT(limits); i++) {
        struct rlimit limit;
        if (getrlimit(limits[i], &limit))
            continue;
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(limits[i], &limit);
    }
}

/* Disable core dumps, which would contain passwords, keys and records. The limit is 1 byte, because
 * with 0 the kernel would still pipe them to a program such as systemd-coredump. The hard limit
 * stays, so that an operator can enable core dumps with prlimit. */
static void avoid_core_dumps(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_CORE, &limit) || limit.rlim_max == 0)
        return;
    limit.rlim_cur = 1;
    (void)setrlimit(RLIMIT_CORE, &limit);
}

static void watch_signal(struct daemon *daemon, int number, uv_signal_cb call)
{
    CHECK(daemon->signal_count < SIGNALS_MAX);
    uv_signal_t *handle = &daemon->signals[daemon->signal_count++];
    CHECK(uv_signal_init(&daemon->server.loop, handle) == 0);
    handle->data = daemon;
    CHECK(uv_signal_start(handle, call, number) == 0);
}

static void watch_signals(struct daemon *daemon)
{
    struct sigaction hangup;
    watch_signal(daemon, SIGINT, on_stop_signal);
    watch_signal(daemon, SIGTERM, on_stop_signal);
    /* nohup starts the process with SIGHUP ignored. The signal must stay ignored then. */
    if (sigaction(SIGHUP, NULL, &hangup) || hangup.sa_handler != SIG_IGN)
        watch_signal(daemon, SIGHUP, on_stop_signal);
    watch_signal(daemon, SIGQUIT, on_other_signal);
    watch_signal(daemon, SIGUSR1, on_other_signal);
    watch_signal(daemon, SIGUSR2, on_other_signal);
}

int daemon_run(struct broker_config *config, const char *warnings, struct secure_setup *setup)
{
    struct daemon *daemon = mem_zalloc(1, sizeof(*daemon));
    struct server *server = &daemon->server;
    struct server_options options = { .config = config,
        .warnings = warnings,
        .hooks = { .context = daemon,
            .log = log_to_stderr,
            .failed = server_failed,
            .stuck = server_stuck,
            .closed = server_closed,
            .end = server_end } };
    tune_memory();
    prepare_signals();
    raise_limits();
    avoid_core_dumps();
    server_files_share(config, &options.sockets_max);
    options.file_ranges_max = server_files_for_ranges(options.sockets_max);
    notify_init(
        &daemon->notify, getenv("NOTIFY_SOCKET"), getenv("WATCHDOG_USEC"), getenv("WATCHDOG_PID"));
    int status = server_open(server, &options);
    if (!status) {
        watch_signals(daemon);
        if (setup)
            secure_setup_start(setup, &server->listeners);
        daemon->setup = setup;
        print_started(config);
        notify_send(&daemon->notify, "READY=1");
        daemon->watchdog.fire = feed_watchdog;
        if (daemon->notify.watchdog_ns)
            feed_watchdog(&daemon->watchdog);
        status = server_run(server);
        log_to_stderr(NULL, LOG_INFO, "stopped");
    }
    mem_free(daemon);
    return status;
}
