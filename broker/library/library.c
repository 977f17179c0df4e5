/* Opens, stops and closes a broker. See library.h. */
#include "broker/library/library.h"

#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/base/process.h"
#include "protocol/base/thread.h"
#include "storage/disk/disk_memory.h"

const bool mem_has_headers = true; /* see mem.c */

enum { STUCK_MS = SERVER_STOP_MS + 2000 }; /* how long millrace_close waits for the thread */

/* ---- open ------------------------------------------------------------------------------------ */

/* Read the configuration. Returns 0 or MILLRACE_EARGS. */
static int configure(millrace_broker *broker, const char *const *given, millrace_error *error)
{
    static const char memory_limit[] = "memory.limit=64MiB";
    struct config_machine machine = { .memory_available = 0 };
    bool has_dir = false;
    broker_config_init(&broker->config);
    broker->config.embedded = true;
    broker_config_set_option(&broker->config, memory_limit, &broker->report);
    for (size_t i = 0; given && given[i]; i++) {
        has_dir |= strncmp(given[i], "log.dir", 7) == 0;
        broker_config_set_option(&broker->config, given[i], &broker->report);
    }
    if (!has_dir)
        return library_error(error, MILLRACE_EARGS,
            "log.dirs must be given: a directory, or :memory: for data that end with the broker");
    if (!broker->report.errors.len)
        broker_config_finish(&broker->config, &machine, &broker->report);
    if (!broker->config.processors_program)
        broker->config.processors_program = library_program();
    out_bytes(&broker->report.warnings, "", 1);
    if (!broker->report.errors.len)
        return 0;
    const char *text = (const char *)broker->report.errors.data;
    return library_error(error, MILLRACE_EARGS, "%.*s", (int)strcspn(text, "\n"), text);
}

static int open_data(millrace_broker *broker, millrace_broker *copy_of, millrace_error *error)
{
    const struct broker_config *config = &broker->config;
    int status = 0;
    if (copy_of && (!copy_of->disk || !config->in_memory))
        return library_error(
            error, MILLRACE_EARGS, "copy_of: both brokers must have their data in memory");
    if (copy_of)
        status = disk_memory_copy(copy_of->disk, false, &broker->disk);
    else if (config->in_memory)
        status = disk_memory_create(&broker->disk, (uint64_t)config->memory_data_limit);
    return status ? library_system_error(error, status, "can't create the data in memory") : 0;
}

static void free_contents(void *context)
{
    millrace_broker *broker = context;
    broker_config_done(&broker->config);
    config_report_done(&broker->report);
    if (broker->disk)
        broker->disk->table->destroy(broker->disk);
    mem_free(broker->address);
    mem_free(broker->modules);
}

static void free_broker(millrace_broker *broker)
{
    if (!scope_call_in(&broker->own, free_contents, broker))
        scope_free(&broker->own);
    scope_done(&broker->own);
    scope_done(&broker->scope);
    if (broker->wake_fd >= 0)
        (void)close(broker->wake_fd);
    (void)pthread_cond_destroy(&broker->changed);
    (void)pthread_mutex_destroy(&broker->lock);
    mem_free(broker);
}

void library_unref(millrace_broker *broker)
{
    if (atomic_fetch_sub(&broker->references, 1) == 1)
        free_broker(broker);
}

static millrace_broker *create(void)
{
    millrace_broker *broker = mem_try_zalloc(sizeof(*broker));
    if (!broker)
        return NULL;
    if (scope_init(&broker->scope, library_failing) || scope_init(&broker->own, NULL)) {
        scope_done(&broker->scope);
        mem_free(broker);
        return NULL;
    }
    broker->owner = getpid();
    broker->wake_fd = -1;
    atomic_init(&broker->references, 1);
    (void)pthread_mutex_init(&broker->lock, NULL);
    library_init_condition(&broker->changed);
    list_init(&broker->calls);
    list_init(&broker->waiting);
    list_init(&broker->active);
    list_init(&broker->held);
    list_init(&broker->readers);
    list_init(&broker->quiet.link);
    broker->quiet.quiet = calls_quiet;
    return broker;
}

/* Start the thread, and wait until the broker serves. */
static int start(millrace_broker *broker, millrace_error *error)
{
    int status = -thread_start(&broker->thread, library_run, broker);
    if (status)
        return library_system_error(error, status, "can't start a thread");
    (void)pthread_mutex_lock(&broker->lock);
    while (broker->state == LIBRARY_STARTING)
        (void)pthread_cond_wait(&broker->changed, &broker->lock);
    bool runs = broker->state == LIBRARY_RUNNING;
    (void)pthread_mutex_unlock(&broker->lock);
    if (runs)
        return 0;
    millrace_error failure = broker->failure;
    millrace_stop(broker); /* the server still runs if a module was refused */
    (void)pthread_join(broker->thread, NULL);
    if (error)
        *error = failure;
    return failure.code;
}

/* Copy the options. The caller's struct may be shorter or longer than this library's. */
static int read_options(const millrace_options *given, millrace_options *ret, millrace_error *error)
{
    const uint8_t *bytes = (const uint8_t *)given;
    *ret = (millrace_options){ 0 };
    if (!given || given->size < offsetof(millrace_options, modules))
        return library_error(error, MILLRACE_EARGS, "options.size is not set");
    for (size_t i = sizeof(*ret); i < given->size; i++) {
        if (bytes[i])
            return library_error(
                error, MILLRACE_EARGS, "the options have a member that this library does not know");
    }
    memcpy(ret, given, given->size < sizeof(*ret) ? given->size : sizeof(*ret));
    if (ret->flags)
        return library_error(error, MILLRACE_EARGS, "options.flags must be 0");
    return 0;
}

/* Copy the array of pointers, not the modules. A processor may be reloaded from it at any time. */
static const mr_module **copy_modules(const mr_module *const *modules)
{
    size_t count = 0;
    while (modules && modules[count])
        count++;
    const mr_module **copy = mem_zalloc(count + 1, sizeof(*copy));
    if (count)
        memcpy(copy, modules, count * sizeof(*copy));
    return copy;
}

struct opening {
    millrace_broker *broker;
    const millrace_options *options;
    millrace_error *error;
    int code;
};

/* Copy the options. */
static void prepare(void *context)
{
    struct opening *opening = context;
    millrace_broker *broker = opening->broker;
    broker->modules = copy_modules(opening->options->modules);
    broker->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    opening->code = broker->wake_fd < 0
                        ? library_system_error(opening->error, -errno, "can't create an eventfd")
                        : configure(broker, opening->options->config, opening->error);
}

static int prepare_failed(const struct scope *scope, millrace_error *error)
{
    if (scope->out_of_memory)
        return library_system_error(error, -ENOMEM, "can't create the broker");
    return library_error(error, MILLRACE_EFAILED, "can't create the broker: %s", scope->text);
}

int millrace_open(millrace_broker **ret, const millrace_options *options, millrace_error *error)
{
    millrace_options known;
    *ret = NULL;
    int code = read_options(options, &known, error);
    if (code)
        return code;
    process_reserve_standard_files();
    millrace_broker *broker = create();
    if (!broker)
        return library_system_error(error, -ENOMEM, "can't create the broker");
    struct opening opening = { broker, &known, error, 0 };
    code = scope_call_in(&broker->own, prepare, &opening) ? opening.code
                                                          : prepare_failed(&broker->own, error);
    if (!code)
        code = open_data(broker, known.copy_of, error);
    if (!code) {
        int status = log_queue_init(&broker->log, known.log, known.context);
        code = status ? library_system_error(error, status, "can't start a thread")
                      : start(broker, error);
    }
    if (code) {
        log_queue_done(&broker->log);
        library_unref(broker);
    } else {
        *ret = broker;
    }
    return code;
}

const char *millrace_address(const millrace_broker *broker)
{
    return broker->address;
}

/* ---- stop and close -------------------------------------------------------------------------- */

void millrace_stop(millrace_broker *broker)
{
    if (library_is_child(broker) || atomic_exchange(&broker->stop, true))
        return;
    library_wake(broker);
}

int millrace_wait(millrace_broker *broker, int64_t timeout_ms, millrace_error *error)
{
    struct timespec until = library_time_after(timeout_ms > 0 ? timeout_ms : 0);
    int r = 0;
    if (library_is_child(broker))
        return library_error(error, MILLRACE_ECLOSED, "this is a forked child");
    int cancel_state; /* a cancelled thread would keep the lock */
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    (void)pthread_mutex_lock(&broker->lock);
    while (broker->state <= LIBRARY_FAILING && r == 0)
        r = timeout_ms < 0 ? pthread_cond_wait(&broker->changed, &broker->lock)
                           : pthread_cond_timedwait(&broker->changed, &broker->lock, &until);
    enum library_state state = broker->state;
    (void)pthread_mutex_unlock(&broker->lock);
    (void)pthread_setcancelstate(cancel_state, NULL);
    if (state <= LIBRARY_FAILING)
        return library_error(error, MILLRACE_ETIME, "the broker runs");
    if (state == LIBRARY_FAILED && error)
        *error = broker->failure;
    return state == LIBRARY_FAILED ? MILLRACE_EFAILED : 0;
}

int millrace_close(millrace_broker *broker, millrace_error *error)
{
    if (!broker)
        return 0;
    if (library_is_child(broker)) {
        server_leave_child(&broker->server);
        return 0;
    }
    if (library_is_callback(broker))
        return library_error(
            error, MILLRACE_EARGS, "a callback of the broker can't close it; call millrace_stop");
    millrace_stop(broker);
    int code = millrace_wait(broker, STUCK_MS, error);
    if (code == MILLRACE_ETIME || broker->state == LIBRARY_STUCK) {
        (void)pthread_detach(broker->thread); /* leak everything that the thread may still use */
        return library_error(error, MILLRACE_ESTUCK,
            "a callback of a processor has not returned; its code and data must stay");
    }
    (void)pthread_join(broker->thread, NULL);
    log_queue_done(&broker->log);
    library_unref(broker);
    return code;
}
