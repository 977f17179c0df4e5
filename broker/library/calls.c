/* Errors, and the calls that the program makes to the loop's thread. See library.h. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "broker/library/library.h"
#include "protocol/base/process.h"
#include "protocol/text/c_locale.h"

enum { NS_PER_S = 1000000000 };

/* ---- errors ---------------------------------------------------------------------------------- */

PRINTF_LIKE(3, 0)
static int set_error(millrace_error *error, millrace_error what, const char *format, va_list args)
{
    if (error) {
        *error = what;
        (void)vsnprintf(error->text, sizeof(error->text), format, args);
    }
    return what.code;
}

int library_error(millrace_error *error, int code, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)set_error(error, (millrace_error){ .code = code }, format, args);
    va_end(args);
    return code;
}

static int closed_error(millrace_error *error)
{
    return library_error(error, MILLRACE_ECLOSED, "the broker was stopped");
}

/* Return the error of a broker that has failed. */
static int failed_error(const millrace_broker *broker, millrace_error *error)
{
    if (error)
        *error = broker->failure;
    return MILLRACE_EFAILED;
}

int library_stopped(const millrace_broker *broker, millrace_error *error)
{
    return broker->server.failed ? failed_error(broker, error) : closed_error(error);
}

int library_refused(millrace_error *error, int16_t kafka, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    int code =
        set_error(error, (millrace_error){ MILLRACE_EREFUSED, kafka, 0, 0, "" }, format, args);
    va_end(args);
    return code;
}

int library_system_error(millrace_error *error, int status, const char *what)
{
    int code = library_error(error, MILLRACE_ESYSTEM, "%s: %s", what, c_strerror(-status));
    if (error)
        error->system = -status;
    if (error && (status == -ENOMEM || status == -EAGAIN))
        library_name_locked_memory(error);
    return code;
}

void library_name_locked_memory(millrace_error *error)
{
    uint64_t limit = process_locked_memory_limit();
    size_t len = strlen(error->text);
    if (limit)
        (void)snprintf(error->text + len, sizeof(error->text) - len,
            "; after mlockall, RLIMIT_MEMLOCK (ulimit -l) limits all memory to %llu KiB",
            (unsigned long long)limit / 1024);
}

/* Return the error for a broker that is not running. The caller holds the lock. */
static int state_error(const millrace_broker *broker, millrace_error *error)
{
    bool failed = broker->state == LIBRARY_FAILED || broker->state == LIBRARY_FAILING;
    return failed ? failed_error(broker, error) : closed_error(error);
}

/* ---- calls ----------------------------------------------------------------------------------- */

bool library_is_child(const millrace_broker *broker)
{
    return getpid() != broker->owner;
}

bool library_is_callback(millrace_broker *broker)
{
    pthread_t self = pthread_self();
    if (pthread_equal(self, broker->thread) ||
        (broker->log.log && pthread_equal(self, broker->log.thread)))
        return true;
    (void)pthread_mutex_lock(&broker->lock);
    bool found = broker->workers && workers_threads_include(broker->workers, self);
    (void)pthread_mutex_unlock(&broker->lock);
    return found;
}

struct timespec library_time_after(int64_t ms)
{
    struct clock clock = clock_real();
    int64_t at_ns = clock_after_ms(clock_monotonic_ns(&clock), ms);
    return (struct timespec){ at_ns / NS_PER_S, at_ns % NS_PER_S };
}

void library_init_condition(pthread_cond_t *condition)
{
    pthread_condattr_t attributes;
    (void)pthread_condattr_init(&attributes);
    (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    (void)pthread_cond_init(condition, &attributes);
    (void)pthread_condattr_destroy(&attributes);
}

void library_wake(const millrace_broker *broker)
{
    const uint64_t one = 1;
    int error = errno;
    (void)!write(broker->wake_fd, &one, sizeof(one)); /* fails only if a wake-up is pending */
    errno = error;
}

int library_call(millrace_broker *broker, struct call *call, int64_t timeout_ms)
{
    if (library_is_child(broker))
        return library_error(call->error, MILLRACE_ECLOSED, "this is a forked child");
    if (library_is_callback(broker))
        return library_error(call->error, MILLRACE_EARGS,
            "a callback of the broker calls it, and would wait for itself");
    struct timespec until = library_time_after(timeout_ms > 0 ? timeout_ms : 0);
    int cancel_state; /* the loop's thread uses our stack until the call ends */
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    call->broker = broker;
    library_init_condition(&call->finished);
    (void)pthread_mutex_lock(&broker->lock);
    if (broker->state != LIBRARY_RUNNING) {
        call->result = state_error(broker, call->error);
        call->done = true;
    } else {
        list_append(&broker->calls, &call->link);
        list_append(&broker->waiting, &call->waiting);
        library_wake(broker);
    }
    while (!call->done) {
        int r = timeout_ms > 0 && !call->expired
                    ? pthread_cond_timedwait(&call->finished, &broker->lock, &until)
                    : pthread_cond_wait(&call->finished, &broker->lock);
        if (r == ETIMEDOUT && !call->done) {
            call->expired = true;
            library_wake(broker);
        }
    }
    (void)pthread_mutex_unlock(&broker->lock);
    (void)pthread_cond_destroy(&call->finished);
    (void)pthread_setcancelstate(cancel_state, NULL);
    return call->result;
}

static void return_call(struct call *call)
{
    millrace_broker *broker = call->broker;
    (void)pthread_mutex_lock(&broker->lock);
    call->done = true;
    list_remove(&call->waiting);
    (void)pthread_cond_signal(&call->finished);
    (void)pthread_mutex_unlock(&broker->lock);
}

void calls_abandon(millrace_broker *broker)
{
    (void)pthread_mutex_lock(&broker->lock);
    for (struct list *node; (node = list_pop(&broker->waiting));) {
        struct call *call = list_entry(node, struct call, waiting);
        call->result = failed_error(broker, call->error);
        call->done = true;
        (void)pthread_cond_signal(&call->finished);
    }
    (void)pthread_mutex_unlock(&broker->lock);
}

void library_finish(struct call *call, int result)
{
    call->result = result;
    call->running = false;
    list_remove(&call->link);
    if (call->broker->server.manual && !call->broker->server.stopping)
        list_append(&call->broker->held, &call->link);
    else
        return_call(call);
}

static void start_call(struct call *call)
{
    call->running = true;
    list_append(&call->broker->active, &call->link);
    call->run(call);
}

void calls_start(millrace_broker *broker)
{
    struct list calls;
    list_init(&calls);
    (void)pthread_mutex_lock(&broker->lock);
    list_splice(&calls, &broker->calls);
    (void)pthread_mutex_unlock(&broker->lock);
    for (struct list *node; (node = list_pop(&calls));)
        start_call(list_entry(node, struct call, link));
}

void calls_expire(millrace_broker *broker)
{
    list_foreach_safe (node, next, &broker->active) {
        struct call *call = list_entry(node, struct call, link);
        (void)pthread_mutex_lock(&broker->lock);
        bool expired = call->expired;
        (void)pthread_mutex_unlock(&broker->lock);
        if (expired && call->give_up)
            call->give_up(call, MILLRACE_ETIME);
    }
}

void calls_quiet(struct quiet_waiter *waiter)
{
    millrace_broker *broker = container_of(waiter, struct millrace_broker, quiet);
    for (struct list *node; (node = list_pop(&broker->held));)
        return_call(list_entry(node, struct call, link));
    calls_start(broker);
}

bool calls_exist(millrace_broker *broker)
{
    (void)pthread_mutex_lock(&broker->lock);
    bool has = !list_empty(&broker->calls);
    (void)pthread_mutex_unlock(&broker->lock);
    return has || !list_empty(&broker->held);
}

void calls_end(millrace_broker *broker, int code)
{
    calls_start(broker); /* these calls then fail, because the broker stops */
    list_foreach_safe (node, next, &broker->active) {
        struct call *call = list_entry(node, struct call, link);
        if (call->give_up)
            call->give_up(call, code);
    }
    for (struct list *node; (node = list_pop(&broker->held));)
        return_call(list_entry(node, struct call, link));
}
