/* See child.h. */
#include "processors/isolation/child.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "processors/isolation/spawn.h"
#include "processors/isolation/worker_self.h"
#include "processors/isolation/worker_thread.h"

enum { LOADED_MAX = 1 << 20 }; /* most bytes of declarations, or of an error message */

int child_init(struct child *child, const char *program)
{
    *child = (struct child){ .socket = -1, .program = program ? program : "/proc/self/exe" };
    (void)pthread_mutex_init(&child->lock, NULL);
    return shared_init(&child->shared);
}

void child_done(struct child *child)
{
    shared_done(&child->shared);
    (void)pthread_mutex_destroy(&child->lock);
}

/* ---- waiting --------------------------------------------------------------------------------- */

struct thread_sample child_sample(struct child *child)
{
    (void)pthread_mutex_lock(&child->lock);
    pid_t pid = child->thread ? getpid() : child->pid;
    pid_t tid = child->thread ? worker_thread_id(child->thread) : pid;
    (void)pthread_mutex_unlock(&child->lock);
    /* A worker that is about to start is not at fault. */
    return tid ? stall_sample(pid, tid) : (struct thread_sample){ THREAD_RUNS, 0 };
}

bool child_answers(struct child *child, struct stall *stall)
{
    struct pollfd ready = { .fd = child->socket, .events = POLLIN };
    int r = poll(&ready, 1, STALL_INTERVAL_MS);
    if (r == 0)
        stall_add(stall, STALL_INTERVAL_MS, child_sample(child));
    return r > 0;
}

/* ---- the end --------------------------------------------------------------------------------- */

void child_kill(struct child *child, const char *why)
{
    (void)pthread_mutex_lock(&child->lock);
    if (child->thread)
        worker_thread_kill(child->thread);
    if (child->thread || (child->pid && kill(child->pid, SIGKILL) == 0))
        (void)snprintf(child->why, sizeof(child->why), "%s", why);
    (void)pthread_mutex_unlock(&child->lock);
}

bool child_is_killed(struct child *child)
{
    (void)pthread_mutex_lock(&child->lock);
    bool killed = child->why[0];
    (void)pthread_mutex_unlock(&child->lock);
    return killed;
}

static enum child_fate end_process(const struct child *child, pid_t pid, char *to, size_t size)
{
    (void)kill(pid, SIGKILL); /* no effect on the status of a process that has ended */
    int status = spawn_wait(pid, to, size);
    spawn_reap(pid);
    if (child->is_sql && status == WORKER_EXIT_MEMORY)
        return CHILD_NO_MEMORY;
    return CHILD_ENDED;
}

enum child_fate child_end(struct child *child, char *to, size_t size)
{
    (void)pthread_mutex_lock(&child->lock); /* afterwards child_kill has no effect */
    struct worker_thread *thread = child->thread;
    pid_t pid = child->pid;
    child->thread = NULL;
    child->pid = 0;
    (void)pthread_mutex_unlock(&child->lock);
    enum child_fate fate = !thread                               ? end_process(child, pid, to, size)
                           : worker_thread_end(thread, to, size) ? CHILD_NO_MEMORY
                                                                 : CHILD_ENDED;
    if (fate == CHILD_NO_MEMORY)
        (void)snprintf(to, size, "has used up its memory");
    if (child->why[0]) {
        (void)snprintf(to, size, "%s", child->why);
        fate = CHILD_KILLED;
    }
    child->why[0] = '\0';
    scope_file_closing(child->socket);
    (void)close(child->socket);
    child->socket = -1;
    return fate;
}

/* ---- the start ------------------------------------------------------------------------------- */

static void limit_wait(const struct child *child, int ms)
{
    struct timeval limit = { ms / 1000, ms % 1000 * 1000 };
    (void)setsockopt(child->socket, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
}

/* Start a process or a thread, and let it get LOAD. */
static int begin(struct child *child, const struct message_load *load, struct out *head)
{
    struct worker_thread *thread = NULL;
    pid_t pid = 0;
    int r = *child->program ? spawn_worker(child->program, load->file, child->shared.stage_fd,
                                  child->shared.input_fd, &pid, &child->socket)
            : child->is_sql ? worker_thread_start(load, &child->shared, &thread, &child->socket)
                            : -ENOENT;
    if (r)
        return r;
    (void)pthread_mutex_lock(&child->lock);
    child->pid = pid;
    child->thread = thread;
    (void)pthread_mutex_unlock(&child->lock);
    if (thread)
        return 0;
    head->len = 0;
    message_load_write(load, head);
    return channel_send(
        child->socket, MESSAGE_LOAD, bytes_of(head->data, head->len), bytes_of(NULL, 0));
}

/* Return whether a start has failed because of the program, and not for lack of resources or
 * because of what it was to load. Then the process, if there was one, is ended. */
static bool is_unusable(struct child *child, int status)
{
    char text[CHILD_TEXT_SIZE];
    if (child->socket < 0)
        return status == -ENOENT || status == -ENOTDIR || status == -EACCES || status == -EPERM ||
               status == -ENOEXEC || status == -ENOSYS;
    if (status != -ECONNRESET)
        return false;
    (void)kill(child->pid, SIGKILL);
    int code = spawn_wait(child->pid, text, sizeof(text));
    if (code < 0 || code == WORKER_EXIT_MEMORY)
        return false;
    (void)child_end(child, text, sizeof(text));
    return true;
}

static int start(struct child *child, const struct message_load *load, int limit_ms,
    struct channel_header *ret, struct out *head)
{
    atomic_store(&child->shared.stage->waiting, false);
    int r = begin(child, load, head);
    if (r)
        return r;
    for (struct stall stall = { 0 }; !child_answers(child, &stall);) {
        bool stopped = stall.last.state == THREAD_STOPPED; /* nobody could cancel the wait */
        if ((stopped ? stall.elapsed_ms : stall_own_ms(&stall)) >= limit_ms)
            return -EAGAIN;
    }
    limit_wait(child, limit_ms);
    r = channel_receive(child->socket, ret, head, LOADED_MAX);
    limit_wait(child, 0);
    return r;
}

int child_start(struct child *child, const struct message_load *load, int limit_ms,
    struct channel_header *ret, struct out *head)
{
    child->is_sql = load->kind != WORKER_PLUGIN;
    int r = start(child, load, limit_ms, ret, head);
    if (r == 0 || !child->is_sql || !*child->program || !is_unusable(child, r))
        return r;
    child->program = "";
    return start(child, load, limit_ms, ret, head);
}
