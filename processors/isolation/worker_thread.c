/* See worker_thread.h. */
#include "processors/isolation/worker_thread.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "processors/isolation/worker_self.h"
#include "protocol/base/mem.h"
#include "protocol/base/process.h"
#include "protocol/base/thread.h"

struct worker_thread {
    struct worker_self self;
    struct message_load load; /* its texts are in `texts` */
    struct arena texts;
    pthread_t id;
    _Atomic pid_t tid;
    bool started;
    pthread_mutex_t lock;
    atomic_bool *cancel; /* protected by `lock`, like `stopped` */
    bool stopped;
};

/* ---- stopping -------------------------------------------------------------------------------- */

static void stop(void *context)
{
    struct worker_thread *thread = context;
    (void)pthread_mutex_lock(&thread->lock);
    thread->stopped = true;
    if (thread->cancel)
        atomic_store(thread->cancel, true);
    (void)pthread_mutex_unlock(&thread->lock);
    (void)shutdown(thread->self.socket, SHUT_RDWR);
}

static void cancel_by(struct worker_self *self, atomic_bool *flag)
{
    struct worker_thread *thread = container_of(self, struct worker_thread, self);
    (void)pthread_mutex_lock(&thread->lock);
    thread->cancel = flag;
    if (flag && thread->stopped)
        atomic_store(flag, true);
    (void)pthread_mutex_unlock(&thread->lock);
}

static void failing(struct scope *scope)
{
    stop(container_of(scope, struct worker_thread, self.scope));
}

void worker_thread_kill(struct worker_thread *thread)
{
    if (thread->load.kind == WORKER_QUERIES)
        scope_fail(&thread->self.scope, "it was cancelled");
    stop(thread);
}

/* End the thread, and release what it has. The scope of a failed broker calls this, too. */
static void release(void *context)
{
    struct worker_thread *thread = context;
    struct worker_self *self = &thread->self;
    stop(thread);
    if (thread->started)
        (void)pthread_join(thread->id, NULL);
    if (self->scope.files)
        scope_close_files(&self->scope);
    scope_free(&self->scope);
    scope_done(&self->scope);
    if (self->stage)
        (void)munmap(self->stage, sizeof(*self->stage));
    if (self->input)
        (void)munmap(self->input, SHARED_INPUT_BYTES);
    (void)close(self->socket);
    (void)pthread_mutex_destroy(&thread->lock);
}

bool worker_thread_end(struct worker_thread *thread, char *to, size_t size)
{
    const struct scope *scope = &thread->self.scope;
    scope_let_go(thread);
    release(thread);
    bool out_of_memory = scope->out_of_memory;
    if (atomic_load(&scope->failed))
        (void)snprintf(to, size, "has failed: %s", scope->text);
    else
        (void)snprintf(to, size, "has ended");
    arena_done(&thread->texts);
    mem_free(thread);
    return out_of_memory;
}

/* ---- starting -------------------------------------------------------------------------------- */

static void run_loop(void *context)
{
    struct worker_thread *thread = context;
    if (thread->load.kind == WORKER_STATEMENTS)
        statement_loop(&thread->self);
    else
        plugin_loop(&thread->self, &thread->load, NULL);
}

pid_t worker_thread_id(const struct worker_thread *thread)
{
    return atomic_load(&thread->tid);
}

static void *run(void *context)
{
    struct worker_thread *thread = context;
    atomic_store(&thread->tid, gettid());
    (void)pthread_setname_np(pthread_self(), "millrace-sql");
    scope_limit_memory(&thread->self.scope, (size_t)thread->load.memory_max);
    (void)scope_call_in(&thread->self.scope, run_loop, thread);
    cancel_by(&thread->self, NULL); /* the flag may have been on the stack */
    stop(thread);
    return NULL;
}

static int begin(
    struct worker_thread *thread, const struct message_load *load, const struct shared *shared)
{
    struct worker_self *self = &thread->self;
    struct out head = { 0 };
    if (scope_init(&self->scope, failing))
        return -ENOMEM;
    message_load_write(load, &head);
    int r = message_load_read(bytes_of(head.data, head.len), &thread->texts, &thread->load);
    thread->load.secrets = bytes_of(NULL, 0);
    out_done(&head);
    if (r)
        return r;
    /* The mappings are its own, because those of a failed broker go before this thread. */
    void *stage =
        mmap(NULL, sizeof(*self->stage), PROT_READ | PROT_WRITE, MAP_SHARED, shared->stage_fd, 0);
    if (stage == MAP_FAILED)
        return -errno;
    self->stage = stage;
    self->scope.waiting = &self->stage->waiting;
    self->input = shared->input ? shared_map_input(shared->input_fd) : NULL;
    if (shared->input && !self->input)
        return -ENOMEM;
    /* The thread must not belong to the scope of the broker, which would not wait for it. */
    struct scope_thread before = scope_thread;
    scope_enter(NULL);
    r = -thread_start(&thread->id, run, thread);
    scope_thread = before;
    thread->started = r == 0;
    return r;
}

int worker_thread_start(const struct message_load *load, const struct shared *shared,
    struct worker_thread **ret, int *ret_socket)
{
    struct worker_thread *thread = mem_zalloc(1, sizeof(*thread));
    int ends[2];
    process_reserve_standard_files();
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0) {
        int r = -errno;
        mem_free(thread);
        return r;
    }
    scope_file_opened(ends[0]);
    thread->self =
        (struct worker_self){ .socket = ends[1], .is_thread = true, .cancel_by = cancel_by };
    arena_init(&thread->texts, SIZE_MAX / 2);
    (void)pthread_mutex_init(&thread->lock, NULL);
    int r = begin(thread, load, shared);
    if (r == 0)
        r = scope_hold_child(thread, stop, release);
    if (r) {
        char text[SCOPE_TEXT_SIZE];
        (void)worker_thread_end(thread, text, sizeof(text));
        scope_file_closing(ends[0]);
        (void)close(ends[0]);
        return r;
    }
    *ret = thread;
    *ret_socket = ends[0];
    return 0;
}
