/* The main thread of a job. See service.h. */
#include "tools/cluster/service.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/server/notify.h"
#include "protocol/base/mem.h"
#include "tools/cli/interrupt.h"
#include "tools/cluster/metrics.h"

enum { TURN_MS = 50, MAINTENANCE_MS = 5000 };

struct service {
    struct job job;
    struct member *members;
    size_t member_count;
    pthread_mutex_t lock;
    struct job_metrics metrics;
    struct notify notify;
    struct interrupt interrupt;
    int state_fd; /* holds the lock on --state-dir; or -1 */
};

/* Create the directory of the snapshots, and lock it against other processes. */
static int lock_state(struct service *service, const struct job_options *options)
{
    const char *path = options->state_dir;
    if (mkdir(path, 0700) == 0 || errno == EEXIST)
        service->state_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (service->state_fd >= 0 && access(path, W_OK) == 0 &&
        flock(service->state_fd, LOCK_EX | LOCK_NB) == 0)
        return EXIT_DONE;
    command_error(&options->common.settings, "--state-dir %s: %s", path,
        errno == EWOULDBLOCK ? "another process uses it; each one needs its own" : strerror(errno));
    return EXIT_FAILED;
}

/* Raise the limit of open files: each task has two clients, and each client has connections and
 * pipes for every broker. */
static void raise_file_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit))
        return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit); /* the old limit is enough for a few tasks */
}

static int start(struct service *service, const struct job_options *options)
{
    struct job *job = &service->job;
    int code = clients_check(&options->common);
    if (!code)
        code = job_open(job, options, NULL);
    if (!code && options->state_dir)
        code = lock_state(service, options);
    if (!code && options->metrics)
        code = job_metrics_listen(&service->metrics, options);
    if (!code)
        code = job_plan(job);
    service->members = mem_zalloc(job->processor_count, sizeof(*service->members));
    for (size_t i = 0; !code && i < job->processor_count; i++, service->member_count++)
        code = member_open(&service->members[i], &job->processors[i], &service->lock);
    if (!code)
        code = layout_create(job, &service->members[0].session);
    for (size_t i = 0; !code && i < job->processor_count; i++) {
        code = member_join(&service->members[i]);
        job_log(LOG_INFO, "%s has %d tasks on %s", job->processors[i].name,
            job->processors[i].layout.tasks, service->members[i].session.bootstrap);
    }
    if (!code && options->metrics)
        code = job_metrics_serve(&service->metrics, service->members, service->member_count);
    return code;
}

/* Run until a signal arrives or a processor fails. Returns an exit code. */
static int run(struct service *service)
{
    int64_t maintenance_ns = clock_after_ms(job_now_ns(), MAINTENANCE_MS), watchdog_ns = 0;
    while (!service->interrupt.happened) {
        int64_t now = job_now_ns();
        bool maintains = now >= maintenance_ns;
        for (size_t i = 0; i < service->member_count; i++) {
            struct member *member = &service->members[i];
            member_poll(member, TURN_MS);
            if (maintains && !member->failed) {
                member_check_layout(member);
                member_trim(member, service->members);
            }
            if (member->failed)
                return EXIT_FAILED;
        }
        if (maintains)
            maintenance_ns = clock_after_ms(job_now_ns(), MAINTENANCE_MS);
        if (service->notify.watchdog_ns && now >= watchdog_ns) {
            notify_send(&service->notify, "WATCHDOG=1");
            watchdog_ns = now + service->notify.watchdog_ns / 4;
        }
        (void)interrupt_wait(&service->interrupt, -1, TURN_MS);
    }
    return EXIT_DONE;
}

/* Stop all members. Returns false if one of them lingers, so that nothing can be freed. */
static bool stop(struct service *service)
{
    bool stuck = false, lingers = false;
    for (size_t i = 0; i < service->member_count; i++)
        member_stop(&service->members[i]);
    job_metrics_close(&service->metrics);
    for (size_t i = 0; i < service->member_count; i++) {
        member_close(&service->members[i]);
        stuck |= service->members[i].stuck;
        lingers |= service->members[i].lingers;
    }
    if (stuck) /* the plugin still runs, so nothing can be freed */
        _exit(EXIT_FAILED);
    if (lingers)
        return false;
    mem_free(service->members);
    job_done(&service->job);
    if (service->state_fd >= 0)
        (void)close(service->state_fd);
    return true;
}

int service_run(const struct job_options *options)
{
    struct service service = { .lock = PTHREAD_MUTEX_INITIALIZER, .state_fd = -1 };
    notify_init(
        &service.notify, getenv("NOTIFY_SOCKET"), getenv("WATCHDOG_USEC"), getenv("WATCHDOG_PID"));
    raise_file_limit();
    interrupt_open(&service.interrupt);
    int code = start(&service, options);
    bool started = !code;
    if (started) {
        notify_send(&service.notify, "READY=1");
        code = run(&service);
        notify_send(&service.notify, "STOPPING=1");
    }
    bool freed = stop(&service);
    if (started)
        job_log(LOG_INFO, "stopped");
    if (!freed)
        _exit(code);
    interrupt_close(&service.interrupt);
    return code;
}
