/* The loop's thread of a broker in a program: its start, its turns and its end. See library.h. */
#include <errno.h>
#include <fenv.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/library/library.h"
#include "broker/network/watch.h"
#include "broker/server/server_files.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"
#include "storage/disk/disk_memory.h"

/* ---- the loop's thread ----------------------------------------------------------------------- */

static void set_state(millrace_broker *broker, enum library_state state)
{
    (void)pthread_mutex_lock(&broker->lock);
    broker->state = state;
    (void)pthread_cond_broadcast(&broker->changed);
    (void)pthread_mutex_unlock(&broker->lock);
}

static void begin_stop(millrace_broker *broker)
{
    if (broker->server.stopping)
        return;
    readers_detach(broker); /* before the state changes and the program may free them */
    set_state(broker, broker->server.failed ? LIBRARY_FAILING : LIBRARY_STOPPING);
    server_stop(&broker->server);
    calls_end(broker, broker->server.failed ? MILLRACE_EFAILED : MILLRACE_ECLOSED);
}

static void on_turn(void *context)
{
    millrace_broker *broker = context;
    struct server *server = &broker->server;
    if (server->stopping)
        return;
    if (broker->state == LIBRARY_STARTING && modules_are_loaded(broker))
        set_state(broker, broker->failure.text[0] ? LIBRARY_FAILED : LIBRARY_RUNNING);
    if (atomic_load(&broker->stop) || server->failed) {
        begin_stop(broker);
        return;
    }
    if (server->broker->space)
        units_retry(broker);
    calls_expire(broker);
    library_wake_readers(broker);
    if (!server->manual)
        calls_start(broker);
    else if (list_empty(&broker->quiet.link) && calls_exist(broker))
        server_when_quiet(server, &broker->quiet);
}

static void on_log(void *context, enum log_level level, const char *line)
{
    millrace_broker *broker = context;
    log_queue_add(&broker->log, (int)level, line);
    if (level == LOG_ERROR && broker->state == LIBRARY_STARTING && !broker->failure.text[0])
        (void)library_error(&broker->failure, MILLRACE_ESYSTEM, "%s", line);
}

static void on_failure(void *context, int status, const char *what)
{
    millrace_broker *broker = context;
    char line[sizeof(broker->failure.text)];
    (void)snprintf(line, sizeof(line), "the broker has failed: %s: %s", what, c_strerror(-status));
    (void)library_error(&broker->failure, MILLRACE_EFAILED, "%s", line);
    if (status == -ENOMEM)
        library_name_locked_memory(&broker->failure);
    log_queue_add(&broker->log, MILLRACE_LOG_FAILED, line);
    library_wake(broker);
}

/* Simulate a kill -9 or a power cut: snapshot the disk, as a restart would find it, before anything
 * else is written. */
static void on_end(void *context, bool power)
{
    millrace_broker *broker = context;
    if (broker->snapshot || disk_memory_copy(broker->disk, power, &broker->snapshot))
        return;
    atomic_store(&broker->ended, true);
    broker->server.failed = true;
    on_failure(broker, -ECANCELED, power ? "a power cut for a test" : "a kill -9 for a test");
}

static void on_wake(uv_poll_t *poll, int status, int events)
{
    uint64_t ignored;
    (void)!read(((const millrace_broker *)poll->data)->wake_fd, &ignored, sizeof(ignored));
}

static int poll_wakes(millrace_broker *broker)
{
    broker->wake_poll.data = broker;
    int status = watch_poll_init(&broker->server.loop, &broker->wake_poll, broker->wake_fd);
    return status ? status : uv_poll_start(&broker->wake_poll, UV_READABLE, on_wake);
}

static void set_workers(millrace_broker *broker, struct workers *workers)
{
    (void)pthread_mutex_lock(&broker->lock);
    broker->workers = workers;
    (void)pthread_mutex_unlock(&broker->lock);
}

static void on_closed(void *context)
{
    millrace_broker *broker = context;
    set_workers(broker, NULL); /* the server is about to free the workers */
    if (broker->wake_poll.data)
        uv_close((uv_handle_t *)&broker->wake_poll, NULL);
}

static void on_stuck(void *context, const char *why)
{
    millrace_broker *broker = context;
    log_queue_add(&broker->log, LOG_ERROR, why);
}

static char *listen_address(const struct server *server)
{
    const struct listeners *listeners = &server->listeners;
    if (!listeners->count)
        return mem_strdup("");
    const struct listener *listener = &listeners->items[0];
    const char *host = listener->config->host;
    return mem_printf("%s:%d", *host ? host : "127.0.0.1", (int)listener->port);
}

static void serve(void *context)
{
    millrace_broker *broker = context;
    struct server *server = &broker->server;
    struct server_options options = { .config = &broker->config,
        .warnings = (const char *)broker->report.warnings.data,
        .modules = broker->modules,
        .disk = broker->disk,
        .hooks = { .context = broker,
            .log = on_log,
            .failed = on_failure,
            .stuck = on_stuck,
            .end = on_end,
            .closed = on_closed,
            .turn = on_turn } };
    server_files_share(&broker->config, &options.sockets_max);
    int status = server_open(server, &options);
    if (status) {
        broker->failure.system = -status;
        if (!broker->failure.text[0])
            (void)library_system_error(&broker->failure, status, "can't start the broker");
        else if (status == -ENOMEM || status == -EAGAIN)
            library_name_locked_memory(&broker->failure);
        set_state(broker, LIBRARY_FAILED);
        return;
    }
    broker->address = listen_address(server);
    mem_keep(broker->address);
    CHECK(poll_wakes(broker) == 0);
    set_workers(broker, server->workers);
    if (server_run(server) && !server->failed)
        log_queue_add(&broker->log, LOG_WARNING, "not closed cleanly; the next start recovers");
    calls_end(broker, server->failed ? MILLRACE_EFAILED : MILLRACE_ECLOSED);
    if (broker->snapshot && !server->stuck) {
        broker->disk->table->destroy(broker->disk);
        broker->disk = broker->snapshot;
    }
    set_state(broker, server->stuck    ? LIBRARY_STUCK
                      : server->failed ? LIBRARY_FAILED
                                       : LIBRARY_STOPPED);
}

/* ---- failure without ending the process ------------------------------------------------------ */

void library_failing(struct scope *scope)
{
    millrace_broker *broker = container_of(scope, struct millrace_broker, scope);
    char line[LOG_FAILURE_MAX + 1];
    (void)snprintf(line, sizeof(line), "the broker has failed: %s", scope->text);
    log_queue_add_failure(&broker->log, MILLRACE_LOG_FAILED, line);
    library_wake(broker);
}

/* Clean up after the scope has failed and the loop's thread has left the server. End the calls,
 * then the threads, then free everything that the program and its readers no longer use. */
static void fail_alone(millrace_broker *broker)
{
    bool starting = broker->state == LIBRARY_STARTING && broker->scope.out_of_memory;
    (void)pthread_mutex_lock(&broker->lock);
    (void)library_error(&broker->failure, starting ? MILLRACE_ESYSTEM : MILLRACE_EFAILED,
        "the broker has failed: %s", broker->scope.text);
    broker->failure.system = starting ? ENOMEM : 0;
    library_name_locked_memory(&broker->failure);
    (void)pthread_mutex_unlock(&broker->lock);
    readers_abandon(broker);
    set_state(broker, LIBRARY_FAILING);
    calls_abandon(broker);
    struct timespec until = library_time_after(SERVER_STOP_MS);
    bool ended = server_abandon(&broker->server, &broker->scope, &until);
    if (ended) {
        set_workers(broker, NULL);
        scope_free(&broker->scope);
    }
    set_state(broker, ended ? LIBRARY_FAILED : LIBRARY_STUCK);
}

void *library_run(void *context)
{
    millrace_broker *broker = context;
    (void)fesetenv(FE_DFL_ENV); /* threads inherit the program's rounding mode and traps */
    scope_enter(&broker->scope);
    if (!scope_call(serve, broker))
        fail_alone(broker);
    return NULL;
}
