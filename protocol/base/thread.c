/* Starts threads. See thread.h. */
#include "protocol/base/thread.h"

#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/scope.h"

/* The arguments for a new thread that belongs to a scope. */
struct beginning {
    struct scope *scope;
    void *(*run)(void *context);
    void *context;
};

static void call(void *context)
{
    struct beginning *begin = context, copy = *begin;
    mem_free(begin);
    (void)copy.run(copy.context);
}

static void *run_in_scope(void *context)
{
    struct scope *scope = ((const struct beginning *)context)->scope;
    scope_enter(scope);
    (void)scope_call(call, context);
    atomic_fetch_sub(&scope->helpers, 1);
    return NULL;
}

int thread_start(pthread_t *ret, void *(*run)(void *context), void *context)
{
    static const int faults[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGTRAP, SIGSYS };
    struct beginning *begin = NULL;
    sigset_t most, before;
    if (scope_thread.scope) {
        begin = mem_try_alloc(sizeof(*begin));
        if (!begin)
            return ENOMEM;
        *begin = (struct beginning){ scope_thread.scope, run, context };
        atomic_fetch_add(&scope_thread.scope->helpers, 1);
    }
    (void)sigfillset(&most);
    for (size_t i = 0; i < ARRAY_COUNT(faults); i++)
        (void)sigdelset(&most, faults[i]);
    (void)pthread_sigmask(SIG_SETMASK, &most, &before);
    int status =
        pthread_create(ret, NULL, begin ? run_in_scope : run, begin ? (void *)begin : context);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (status && begin) {
        atomic_fetch_sub(&scope_thread.scope->helpers, 1);
        mem_free(begin);
    }
    return status;
}

void thread_prefer_latency(void)
{
    enum { RESET_ON_FORK = 1, SLICE_NS = 300 * 1000 };
    struct { /* struct sched_attr, which glibc has only since 2.41 */
        uint32_t size, policy;
        uint64_t flags;
        int32_t nice;
        uint32_t priority;
        uint64_t runtime, deadline, period;
    } attributes = { 0 };
    /* Skip a thread with a negative nice value: RESET_ON_FORK would reset it in new threads. */
    if (syscall(SYS_sched_getattr, 0, &attributes, sizeof(attributes), 0) ||
        attributes.policy != SCHED_OTHER || attributes.nice < 0)
        return;
    attributes.flags = RESET_ON_FORK;
    attributes.runtime = SLICE_NS;
    (void)syscall(SYS_sched_setattr, 0, &attributes, 0); /* only a hint */
}
