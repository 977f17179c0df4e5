/*
 * server.c - the event loop around a broker. See server.h.
 *
 * In one turn of the loop, libuv runs the timers that are due, calls server_turn, and waits for
 * events. When data arrives at a socket, the broker reads and handles the requests in it. The next
 * server_turn resumes requests that waited, starts one group commit for all new writes, sends the
 * responses, and sets the single uv_timer to the next deadline. An idle broker does not wake up.
 *
 * If the storage fails to write or sync a file, the broker can make no more records durable, so the
 * server stops. If the disk is only full, it continues.
 */
#include "broker/server/server.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/random.h>
#include <unistd.h>

#include "broker/network/watch.h"
#include "broker/server/server_disk.h"
#include "protocol/base/mem.h"
#include "protocol/base/thread.h"
#include "protocol/text/c_locale.h"

/* ---- the log ---- */

static void server_log(void *context, enum log_level level, const char *text)
{
    struct server *server = context;
    const struct broker_config *config = server->broker ? server->broker->config : server->config;
    if ((int32_t)level <= config->log_level)
        server->hooks.log(server->hooks.context, level, text);
}

static void log_lines(struct server *server, const char *lines)
{
    while (lines && *lines) {
        size_t len = strcspn(lines, "\n");
        platform_log(&server->platform, LOG_WARNING, "%.*s", (int)(len < 1000 ? len : 1000), lines);
        lines += len + (lines[len] == '\n');
    }
}

/* Warn if a file size limit (ulimit -f) will make segments smaller. */
static void log_file_limit(struct server *server)
{
    if (server->config->file_size_max)
        platform_log(&server->platform, LOG_WARNING,
            "ulimit -f limits files to %llu bytes: segments end before that, whatever "
            "segment.bytes is",
            (unsigned long long)server->config->file_size_max);
}

static void log_start(struct server *server)
{
    static const char *const promises[] = {
        [DURABILITY_ACKS] = "an ack of acks=all means on stable media, of acks=1 on stable media "
                            "within durability.interval.ms",
        [DURABILITY_FSYNC] = "every ack means on stable media",
        [DURABILITY_INTERVAL] = "every ack means on stable media within durability.interval.ms",
        [DURABILITY_OS] = "every ack means written to the log, safe from a kill -9 but not from a "
                          "power cut (as Apache Kafka)",
    };
    enum durability mode = topic_durability(&server->config->topic_defaults);
    platform_log(&server->platform, LOG_INFO, "Millrace %s, data in %s, disk by %s",
        MILLRACE_VERSION, server->config->log_dir, server->platform.disk->table->name);
    platform_log(&server->platform, LOG_INFO, "durability: %s", promises[mode]);
}

/* ---- time ---- */

static int64_t now(struct server *server)
{
    return clock_monotonic_ns(server->platform.clock);
}

static int64_t manual_monotonic(struct clock *clock)
{
    return atomic_load_explicit(&((struct manual_clock *)clock)->now_ns, memory_order_relaxed);
}

static int64_t manual_boot(struct clock *clock)
{
    return ((struct manual_clock *)clock)->wall_start_ms;
}

static int64_t manual_wall(struct clock *clock)
{
    return manual_boot(clock) + manual_monotonic(clock) / CLOCK_NS_PER_MS;
}

static void open_clock(struct server *server)
{
    int64_t start_ms = server->config->clock_start_ms;
    server->manual = server->config->clock_manual;
    server->clock.clock = clock_real();
    if (!server->manual)
        return;
    server->clock.wall_start_ms = start_ms >= 0 ? start_ms : clock_wall_ms(&server->clock.clock);
    server->clock.clock = (struct clock){ manual_monotonic, manual_wall, manual_boot };
}

static void run_timers(void *context)
{
    struct server *server = context;
    server->timer_at = INT64_MAX;
    timers_run(&server->timers, now(server));
}

static void timer_fired(uv_timer_t *timer)
{
    (void)scope_call(run_timers, timer->data);
}

static void set_timer(struct server *server)
{
    int64_t next = timers_next(&server->timers);
    if (server->manual && next > now(server))
        next = INT64_MAX; /* real time does not matter */
    if (next == server->timer_at)
        return;
    server->timer_at = next;
    if (next == INT64_MAX) {
        CHECK(uv_timer_stop(&server->timer) == 0);
        return;
    }
    int64_t wait = next - now(server);
    uint64_t wait_ms = wait <= 0 ? 0 : (uint64_t)((wait + CLOCK_NS_PER_MS - 1) / CLOCK_NS_PER_MS);
    uv_update_time(&server->loop);
    CHECK(uv_timer_start(&server->timer, timer_fired, wait_ms, 0) == 0);
}

/* Return whether no job and no disk operation is running. */
static bool has_no_jobs(const struct server *server)
{
    const struct disk *disk = server->platform.disk;
    return server->work.running == 0 && workers_threads_are_idle(server->workers) &&
           (!disk || disk->table->is_idle(disk));
}

/* With clock=manual: advance the clock to the next timer, or call the quiet_waiters if idle. */
static void step_time(struct server *server)
{
    int64_t next = timers_next(&server->timers), until = server->pass_until_ns;
    if (!has_no_jobs(server) || next <= now(server))
        return;
    if (next > until)
        next = until;
    if (next > now(server)) {
        atomic_store_explicit(&server->clock.now_ns, next, memory_order_relaxed);
        timers_run(&server->timers, next);
        server_wake(server);
        return;
    }
    struct list waiters;
    list_init(&waiters);
    list_splice(&waiters, &server->quiet_waiters);
    if (list_empty(&waiters))
        return;
    for (struct list *node; (node = list_pop(&waiters));) {
        struct quiet_waiter *waiter = list_entry(node, struct quiet_waiter, link);
        waiter->quiet(waiter);
    }
    server_wake(server); /* the waiters may have caused new work */
}

void server_when_quiet(struct server *server, struct quiet_waiter *waiter)
{
    list_append(&server->quiet_waiters, &waiter->link);
    server_wake(server);
}

void server_pass(struct server *server, int64_t ms)
{
    server->pass_until_ns = clock_after_ms(now(server), ms);
    server_wake(server);
}

/* ---- one turn of the event loop ---- */

static void finish_close(struct server *server);

static void take_turn(void *context)
{
    struct server *server = context;
    struct broker *broker = server->broker;
    bool room; /* connections wait for memory, and sent responses have freed some */
    sql_service_turn(&server->sql);
    if (server->closing) {
        finish_close(server);
        return;
    }
    if (server->hooks.turn)
        server->hooks.turn(server->hooks.context);
    do {
        broker_turn(broker);
        size_t responses = broker->memory.responses;
        listeners_flush(&server->listeners);
        room = broker->memory.responses < responses &&
               (!list_empty(&broker->response_waiters) || !list_empty(&broker->memory_waiters));
    } while (room || !list_empty(&broker->runnable));
    server->platform.disk->table->flush(server->platform.disk);
    if (server->manual)
        step_time(server);
    set_timer(server);
}

static void server_turn(uv_prepare_t *prepare)
{
    if (!scope_call(take_turn, prepare->data))
        uv_stop(prepare->loop);
}

void server_wake(struct server *server)
{
    wakeup_send(&server->wake);
}

static void wake_for_jobs(void *context)
{
    server_wake(context);
}

static void finish_jobs(void *context)
{
    struct server *server = context;
    work_threads_poll(&server->work);
    workers_threads_poll(server->workers);
}

static void jobs_ready(struct wakeup *wake)
{
    (void)scope_call(finish_jobs, container_of(wake, struct server, wake));
}

static void finish_operations(void *context)
{
    struct disk *disk = context;
    disk->table->poll(disk);
}

/* Handle finished disk operations. `status` is ignored, because each operation has its own
 * result. */
static void disk_ready(uv_poll_t *poll, int status, int events)
{
    (void)scope_call(finish_operations, ((const struct server *)poll->data)->platform.disk);
}

/* ---- stop ---- */

static void close_handles(struct server *server)
{
    uv_close((uv_handle_t *)&server->turn, NULL);
    uv_close((uv_handle_t *)&server->timer, NULL);
    wakeup_close(&server->wake);
    if (server->disk_polled)
        uv_close((uv_handle_t *)&server->disk_poll, NULL);
    if (server->hooks.closed)
        server->hooks.closed(server->hooks.context);
}

/* Stop the loop without freeing anything, because a thread still uses the server. */
static void leave(struct server *server, const char *why)
{
    server->hooks.stuck(server->hooks.context, why);
    server->stuck = true;
    uv_stop(&server->loop);
}

/* End the event loop if no job or disk operation is running. A clean stop leaves none. */
static void finish_close(struct server *server)
{
    if (!has_no_jobs(server))
        return;
    server->closing = false;
    timer_cancel(&server->timers, &server->overdue);
    listeners_close_sockets(&server->listeners); /* sends pending responses first */
    control_close(&server->control);
    metrics_listener_close(&server->metrics);
    close_handles(server);
}

static void broker_closed(void *context, int status)
{
    struct server *server = context;
    server->status = status;
    if (status == -ETIMEDOUT) {
        leave(server, "a stream processor still runs");
        return;
    }
    if (status && !server->failed)
        platform_log(&server->platform, LOG_ERROR, "the data directory could not be closed: %s",
            c_strerror(-status));
    server->closing = true;
    server_wake(server);
}

static void stop_overdue(struct timer *timer)
{
    struct server *server = container_of(timer, struct server, overdue);
    platform_log(&server->platform, LOG_ERROR,
        "not stopped within %d s; exiting now, the next start recovers", SERVER_STOP_MS / 1000);
    leave(server, "stopping takes too long");
}

void server_stop(struct server *server)
{
    if (server->stopping)
        return;
    server->stopping = true;
    sql_service_stop(&server->sql);
    listeners_stop(&server->listeners);
    server->overdue.fire = stop_overdue;
    timer_set(&server->timers, &server->overdue, now(server) + SERVER_STOP_MS * CLOCK_NS_PER_MS);
    broker_close(server->broker, broker_closed, server);
}

static void broker_failed(void *context, int status, const char *what)
{
    struct server *server = context;
    if (server->failed)
        return;
    server->failed = true;
    server->hooks.failed(server->hooks.context, status, what);
}

/* ---- start ---- */

static void open_random(struct server *server)
{
    uint64_t seed;
    if (getrandom(&seed, sizeof(seed), 0) != sizeof(seed))
        seed = (uint64_t)now(server) ^ (uint64_t)getpid() << 32;
    server->random = random_seeded(seed);
}

static void open_platform(struct server *server)
{
    open_clock(server);
    buffer_pool_init(&server->buffers, (size_t)server->config->buffers_kept_max);
    work_threads_init(&server->work, wake_for_jobs, server);
    server->workers = workers_threads_create(wake_for_jobs, server);
    server->platform = (struct platform){
        .clock = &server->clock.clock,
        .work = &server->work.work,
        .timers = &server->timers,
        .random = &server->random,
        .buffers = &server->buffers,
        .log = server_log,
        .log_context = server,
    };
    open_random(server);
}

static void open_handles(struct server *server)
{
    CHECK(uv_prepare_init(&server->loop, &server->turn) == 0);
    CHECK(uv_timer_init(&server->loop, &server->timer) == 0);
    server->turn.data = server->timer.data = server;
    server->timer_at = INT64_MAX;
}

static int watch_disk(struct server *server)
{
    struct disk *disk = server->platform.disk;
    int fd = disk->table->poll_descriptor(disk);
    int status = watch_poll_init(&server->loop, &server->disk_poll, fd);
    server->disk_polled = status == 0;
    server->disk_poll.data = server;
    if (!status)
        status = uv_poll_start(&server->disk_poll, UV_READABLE, disk_ready);
    return status;
}

static int open_broker(struct server *server, const mr_module *const *modules)
{
    const char *dir = server->config->log_dir;
    int status = broker_open(&server->broker, server->config, &server->platform, server->workers,
        modules, broker_failed, server);
    if (status == -EBUSY)
        platform_log(&server->platform, LOG_ERROR,
            "another broker uses the data directory %s; stop it or set log.dirs", dir);
    else if (status == -EPROTO || status == -EUCLEAN)
        platform_log(&server->platform, LOG_ERROR,
            "the data directory %s can't be used; see the error above", dir);
    else if (status && status != -ENOKEY) /* token_verifier_create has logged the reason */
        platform_log(
            &server->platform, LOG_ERROR, "data directory %s: %s", dir, c_strerror(-status));
    return status;
}

static void pass_for_control(void *context, int64_t ms, struct quiet_waiter *waiter)
{
    server_pass(context, ms);
    server_when_quiet(context, waiter);
}

static void end_for_control(void *context, bool power)
{
    struct server *server = context;
    server->hooks.end(server->hooks.context, power);
}

/* Start the control API and the listener for metrics. */
static void open_http(struct server *server)
{
    struct metrics_source source = {
        .broker = server->broker, .listeners = &server->listeners, .started_ns = now(server)
    };
    struct control_options options = {
        .broker = server->broker,
        .config = server->config,
        .source = source,
        .sql = &server->sql,
        .loop = &server->loop,
        .context = server,
        .pass = server->manual ? pass_for_control : NULL,
        .end = end_for_control,
    };
    control_open(&server->control, &options);
    metrics_listener_open(&server->metrics, &source, server->config->metrics_listener,
        &server->platform, &server->loop);
}

/* Bind the listeners, open the disk and the broker, then accept connections. */
static int start(struct server *server, const struct server_options *options)
{
    int status = listeners_bind(
        &server->listeners, server->config, &server->platform, &server->loop, options->sockets_max);
    server->listeners.file_ranges.count_max = options->file_ranges_max;
    server->platform.disk = options->disk;
    server->own_disk = !options->disk;
    if (!status && !options->disk)
        status = server_disk_open(server->config, &server->platform);
    if (!status)
        status = watch_disk(server);
    if (!status)
        status = open_broker(server, options->modules);
    if (!status)
        status = uv_prepare_start(&server->turn, server_turn);
    if (status)
        return status;
    log_start(server);
    sql_service_open(&server->sql, server->broker, server->workers, wake_for_jobs, server);
    server->sql.manual = server->manual;
    open_http(server);
    return listeners_start(&server->listeners, server->broker);
}

static void free_parts(struct server *server)
{
    control_done(&server->control);
    listeners_done(&server->listeners);
    sql_service_done(&server->sql);
    if (server->broker)
        broker_destroy(server->broker);
    server->broker = NULL;
    workers_threads_destroy(server->workers);
    server->workers = NULL;
    work_threads_done(&server->work);
    wakeup_done(&server->wake);
    if (server->platform.disk && server->own_disk)
        server->platform.disk->table->destroy(server->platform.disk);
    server->platform.disk = NULL;
    timers_done(&server->timers);
    buffer_pool_done(&server->buffers);
    (void)uv_loop_close(&server->loop); /* fails only after a failed start */
    server->loop_opened = false;
}

int server_open(struct server *server, const struct server_options *options)
{
    server->config = options->config;
    server->hooks = options->hooks;
    list_init(&server->quiet_waiters);
    int status = watch_loop_init(&server->loop);
    if (status)
        return status;
    status = wakeup_open(&server->wake, &server->loop, jobs_ready);
    if (status) {
        (void)uv_loop_close(&server->loop);
        return status;
    }
    server->loop_opened = true;
    open_platform(server);
    open_handles(server);
    log_lines(server, options->warnings);
    log_file_limit(server);
    status = start(server, options);
    if (status) {
        listeners_stop(&server->listeners);
        control_close(&server->control);
        metrics_listener_close(&server->metrics);
        close_handles(server);
        (void)uv_run(&server->loop, UV_RUN_DEFAULT);
        work_threads_done(&server->work); /* first: jobs may still use the broker's memory */
        free_parts(server);
    }
    return status;
}

static void close_handle(uv_handle_t *handle, void *context)
{
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

bool server_abandon(struct server *server, struct scope *scope, const struct timespec *until)
{
    struct disk *disk = server->platform.disk;
    scope_end_children(scope);
    sql_service_abandon(&server->sql);
    bool ended = !server->workers || workers_threads_abandon(server->workers, until);
    work_threads_done(&server->work);
    if (disk)
        disk->table->abandon(disk);
    server->listeners.count = 0; /* for server_leave_child */
    if (server->loop_opened) {
        uv_walk(&server->loop, close_handle, NULL);
        while (uv_loop_close(&server->loop) == UV_EBUSY)
            (void)uv_run(&server->loop, UV_RUN_NOWAIT);
    }
    server->loop_opened = false;
    scope_close_files(scope);
    return ended;
}

void server_leave_child(struct server *server)
{
    for (size_t i = 0; i < server->listeners.count; i++) {
        const struct listener *listener = &server->listeners.items[i];
        for (size_t j = 0; j < listener->port_count; j++)
            (void)close(listener->ports[j].fd);
    }
}

int server_run(struct server *server)
{
    thread_prefer_latency();
    (void)uv_run(&server->loop, UV_RUN_DEFAULT);
    scope_check();
    if (!server->stuck)
        free_parts(server);
    return server->status;
}
