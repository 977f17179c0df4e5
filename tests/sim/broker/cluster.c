/*
 * See cluster.h.
 *
 * A step runs the next event of the clients, the network or the machine. The broker runs a turn
 * before the clock advances, so that the changes of events with the same time share one write to
 * the write-ahead log.
 *
 * When the broker process ends, all connections end, too, and the broker is destroyed. ledger_crash
 * marks unsynced data in the model, and client_forget reports the lost connections to the clients.
 * Then the broker starts again. Its recovery may also crash, even several times.
 */
#include "tests/sim/broker/cluster.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/groups/group_coordinator.h"
#include "broker/request/connection_state.h"
#include "broker/request/memory.h"
#include "tests/sim/broker/client.h"

enum {
    /* in nanoseconds; the times of client events are rounded up to multiples of this value, so that
     * one write to the write-ahead log can contain several write batches */
    TICK_NS = 10000,
    SCRATCH_MAX = 64 << 20,
    OPEN_TRIES_MAX = 300,
    STOP_STEPS_MAX = 2000000,
};

/* ---- trace ---- */

void cluster_log(struct sim_cluster *cluster, const char *format, ...)
{
    va_list args;
    char *line = cluster->lines[cluster->line_count++ % CLUSTER_LINES];
    int len =
        snprintf(line, CLUSTER_LINE_SIZE, "[%12.3f ms] ", (double)cluster->server.sim.now_ns / 1e6);
    va_start(args, format);
    (void)vsnprintf(line + len, (size_t)(CLUSTER_LINE_SIZE - len), format, args);
    va_end(args);
    if (cluster->verbose)
        (void)fprintf(stderr, "%s\n", line);
}

void cluster_fail(struct sim_cluster *cluster, const char *format, ...)
{
    va_list args;
    uint32_t first = cluster->line_count > CLUSTER_LINES ? cluster->line_count - CLUSTER_LINES : 0;
    for (uint32_t i = first; i < cluster->line_count; i++)
        (void)fprintf(stderr, "  %s\n", cluster->lines[i % CLUSTER_LINES]);
    (void)fprintf(stderr, "seed %" PRIu64 ", %.3f ms: ", cluster->seed,
        (double)cluster->server.sim.now_ns / 1e6);
    va_start(args, format);
    (void)vfprintf(stderr, format, args);
    va_end(args);
    (void)fputc('\n', stderr); /* seeds.c has printed how to repeat the run with its full trace */
    exit(1);
}

/* ---- time ---- */

void event_set(struct sim_cluster *cluster, struct event *event, int64_t after_ns)
{
    int64_t at = cluster->server.sim.now_ns + (after_ns > 0 ? after_ns : 0);
    heap_remove(&cluster->events, &event->node);
    heap_insert(&cluster->events, &event->node, (at + TICK_NS - 1) / TICK_NS * TICK_NS);
}

void event_cancel(struct sim_cluster *cluster, struct event *event)
{
    heap_remove(&cluster->events, &event->node);
}

static int64_t next_event_ns(const struct sim_cluster *cluster)
{
    struct heap_node *first = heap_first(&cluster->events);
    return first ? first->key : INT64_MAX;
}

static void check_limits(struct sim_cluster *cluster)
{
    const struct broker *broker = cluster->server.broker;
    const struct broker_memory *memory = &broker->memory;
    size_t count = broker->connection_count + 1;
    /* Memory may exceed its limits by one frame, and a record batch is sent even if no memory is
     * left for it. So allow for both. */
    size_t largest = (size_t)cluster->server.config.socket_request_max_bytes;
    if (memory->frames > (size_t)cluster->server.config.frames_bytes_max + largest ||
        memory->requests > (size_t)cluster->server.config.requests_bytes_max +
                               count * (size_t)cluster->server.config.request_arena_max_bytes ||
        memory->responses > (size_t)cluster->server.config.responses_bytes_max + 2 * largest +
                                count * CONNECTION_OUTPUT_MAX)
        cluster_fail(cluster, "memory beyond its limits: frames %zu, requests %zu, answers %zu",
            memory->frames, memory->requests, memory->responses);
    if (broker_response_room(broker) == 0)
        cluster->answers_short_ns = cluster->server.sim.now_ns;
    bool parked = !list_empty(&broker->parked);
    cluster->totals->parks += parked && !cluster->was_parked;
    cluster->was_parked = parked;
}

static void turn(struct sim_cluster *cluster)
{
    cluster->turn_is_due = false;
    broker_turn(cluster->server.broker);
    group_coordinator_check(cluster->server.broker->groups);
    cluster->server.sim.disk.table->flush(&cluster->server.sim.disk);
    check_limits(cluster);
}

static bool is_dying(const struct sim_cluster *cluster)
{
    return cluster->server.sim.dead || cluster->wal_failed;
}

static void step_alive(struct sim_cluster *cluster)
{
    int64_t event_ns = next_event_ns(cluster), sim_ns = sim_next_ns(&cluster->server.sim);
    int64_t next = event_ns < sim_ns ? event_ns : sim_ns;
    if (cluster->turn_is_due && next > cluster->server.sim.now_ns) {
        turn(cluster);
        return;
    }
    cluster->turn_is_due = true;
    if (event_ns > sim_ns) {
        (void)sim_step(&cluster->server.sim);
        return;
    }
    if (event_ns == INT64_MAX)
        cluster_fail(cluster, "nothing will ever happen again");
    struct heap_node *first = heap_first(&cluster->events);
    heap_remove(&cluster->events, first);
    if (event_ns > cluster->server.sim.now_ns)
        cluster->server.sim.now_ns = event_ns;
    struct event *event = container_of(first, struct event, node);
    event->fire(event);
}

void cluster_step(struct sim_cluster *cluster)
{
    cluster->totals->steps++;
    step_alive(cluster);
    if (is_dying(cluster))
        cluster_crash(cluster, cluster_chance(cluster, 1, 2));
}

void cluster_run(struct sim_cluster *cluster, int64_t ms)
{
    int64_t until = cluster->server.sim.now_ns + ms * CLOCK_NS_PER_MS;
    while (cluster->server.sim.now_ns < until)
        cluster_step(cluster);
}

/* ---- lives ---- */

void cluster_draw_faults(struct sim_cluster *cluster)
{
    struct sim_faults *faults = &cluster->server.sim.faults;
    faults->latency_max_ns = cluster_chance(cluster, 1, 2) ? 200000 : 20000000;
    faults->fua = cluster_chance(cluster, 1, 2);
    faults->no_direct = cluster_chance(cluster, 1, 4);
    faults->no_fallocate = cluster_chance(cluster, 1, 4);
    faults->cold_read = cluster_chance(cluster, 1, 2) ? 3000 : 0;
    faults->read_error = cluster_chance(cluster, 1, 6) ? 20 : 0;
    faults->write_error = cluster_chance(cluster, 1, 8) ? 10 : 0;
    faults->sync_error = cluster_chance(cluster, 1, 8) ? 30 : 0;
    faults->no_space = cluster_chance(cluster, 1, 5) ? 50 : 0;
}

void cluster_end_faults(struct sim_cluster *cluster)
{
    cluster->calm = true;
    cluster->calm_ns = cluster->server.sim.now_ns;
    cluster->server.sim.crash_after = -1;
    cluster->server.sim.faults = (struct sim_faults){ .latency_max_ns = 200000 };
}

static void on_failed(void *context, int status, const char *what)
{
    struct sim_cluster *cluster = context;
    cluster_log(cluster, "broker: the write-ahead log failed: %s (%s)", what, strerror(-status));
    cluster->wal_failed = true;
    cluster->totals->fail_stops++;
}

static void stats_add(struct sim_cluster *cluster)
{
    struct storage_stats now = storage_stats(cluster->server.broker->storage);
    uint64_t *sum = (uint64_t *)&cluster->totals->storage;
    const uint64_t *add = (const uint64_t *)&now;
    for (size_t i = 0; i < sizeof(now) / sizeof(*add); i++)
        sum[i] += add[i];
}

static void life_open(struct sim_cluster *cluster)
{
    for (int tries = 0;; tries++) {
        if (!cluster->calm && tries < 6 && cluster_chance(cluster, 1, 3))
            cluster->server.sim.crash_after = (int64_t)random_below(&cluster->random, 60);
        cluster->wal_failed = false;
        int status = memory_broker_launch(&cluster->server, on_failed, cluster);
        if (status == 0)
            break;
        if (!cluster->server.sim.dead && !(status == -EIO || status == -ENOSPC))
            cluster_fail(cluster, "broker_open: %s", strerror(-status));
        if (tries > OPEN_TRIES_MAX)
            cluster_fail(cluster, "broker_open fails for ever: %s", strerror(-status));
        cluster->totals->recovery_crashes++;
        bool kill = cluster_chance(cluster, 1, 2);
        if (kill)
            sim_kill(&cluster->server.sim);
        else
            sim_power(&cluster->server.sim);
        if (!kill || status == -EIO) /* -EIO: a sync may have failed, which can lose data */
            ledger_crash(cluster, true);
        sim_restart(&cluster->server.sim);
    }
    cluster->server.sim.crash_after = -1;
    cluster->life++;
    cluster->turn_is_due = true;
    cluster_log(cluster, "broker: opened");
    ledger_settle(cluster);
}

static void clients_disconnect(struct sim_cluster *cluster, bool drain)
{
    list_foreach (node, &cluster->clients)
        client_disconnect(list_entry(node, struct sim_client, link), drain);
}

static void clients_forget(struct sim_cluster *cluster)
{
    list_foreach (node, &cluster->clients)
        client_forget(list_entry(node, struct sim_client, link));
}

/* Free the broker after its process has ended, and report the end to the models and clients. */
static void life_bury(struct sim_cluster *cluster, bool power)
{
    clients_disconnect(cluster, false);
    stats_add(cluster);
    broker_destroy(cluster->server.broker);
    cluster->server.broker = NULL;
    cluster->stopping = false;
    /* A failed sync may lose unsynced writes, as a power cut does. */
    ledger_crash(cluster, power || cluster->wal_failed);
    clients_forget(cluster);
    if (cluster->server.sim.buffers.out)
        cluster_fail(
            cluster, "%zu bytes of buffers outlive the broker", cluster->server.sim.buffers.out);
    sim_restart(&cluster->server.sim);
}

static void life_kill(struct sim_cluster *cluster, bool power)
{
    cluster_log(cluster, "cluster: %s", power ? "the power goes" : "the broker is killed");
    if (power)
        sim_power(&cluster->server.sim);
    else
        sim_kill(&cluster->server.sim);
    *(power ? &cluster->totals->powers : &cluster->totals->kills) += 1;
    life_bury(cluster, power);
}

void cluster_crash(struct sim_cluster *cluster, bool power)
{
    life_kill(cluster, power);
    life_open(cluster);
}

static void on_stopped(void *context, int status)
{
    struct sim_cluster *cluster = context;
    /* If the disk is full, the last checkpoint may fail. Then this was not a clean stop. */
    if (status < 0 && status != -ENOSPC && !is_dying(cluster))
        cluster_fail(cluster, "broker_close: %s", strerror(-status));
    cluster->stopped = true;
    cluster->stopped_clean = status == 0;
}

static void life_stop(struct sim_cluster *cluster, bool power)
{
    cluster_log(cluster, "cluster: the broker stops");
    cluster->stopping = true;
    cluster->stopped = false;
    broker_close(cluster->server.broker, on_stopped, cluster);
    for (int i = 0; !cluster->stopped && !is_dying(cluster); i++) {
        if (i > STOP_STEPS_MAX)
            cluster_fail(cluster, "broker_close never ends");
        step_alive(cluster);
    }
    if (!cluster->stopped) {
        life_kill(cluster, power);
        return;
    }
    cluster->totals->stops++;
    cluster_log(cluster, "cluster: the broker has stopped%s", power ? ", then the power goes" : "");
    clients_disconnect(cluster, true);
    if (cluster->stopped_clean)
        ledger_settle(cluster);
    if (power)
        sim_power(&cluster->server.sim);
    else
        sim_kill(&cluster->server.sim);
    life_bury(cluster, power);
}

void cluster_restart(struct sim_cluster *cluster, bool power)
{
    life_stop(cluster, power);
    life_open(cluster);
}

void cluster_end(struct sim_cluster *cluster, bool power)
{
    life_stop(cluster, power);
}

/* ---- start and end ---- */

enum { OPTIONS_MAX = 32 };

static const char *const defaults[] = { "num.partitions=2", "group.min.session.timeout.ms=1000",
    "group.initial.rebalance.delay.ms=100", "group.consumer.min.session.timeout.ms=1000",
    "group.consumer.session.timeout.ms=3000", "group.consumer.min.heartbeat.interval.ms=100",
    "group.consumer.heartbeat.interval.ms=700", "group.consumer.assignment.interval.ms=100",
    "group.share.record.lock.duration.ms=2000", "group.share.delivery.count.limit=5",
    "group.share.session.timeout.ms=3000", "group.share.heartbeat.interval.ms=700",
    "log.retention.check.interval.ms=2000" };

static void configure(struct sim_cluster *cluster, const char *const *options)
{
    struct broker_config *config = &cluster->server.config;
    const char *all[OPTIONS_MAX] = { 0 };
    size_t count = 0;
    for (; count < ARRAY_COUNT(defaults); count++)
        all[count] = defaults[count];
    for (; *options; options++) {
        CHECK(count < OPTIONS_MAX - 1);
        all[count++] = *options;
    }
    memory_broker_configure(&cluster->server, all);
    cluster->server.endpoint.host = bytes_text("broker.sim");
    /* These values are much smaller than the configuration allows, so that the limits are
     * reached. */
    config->wal_file_bytes = cluster_chance(cluster, 2, 3)   ? 64 << 10
                             : cluster_chance(cluster, 1, 2) ? 256 << 10
                                                             : 2 << 20;
    config->wal_files_max = 4;
    config->topic_defaults.segment_bytes = config->wal_file_bytes > 1 << 20 ? 300000 : 20000;
    config->writeback_age_ms = 200;
    config->checkpoint_ms = cluster_chance(cluster, 1, 2) ? 1000 : 5000;
    config->disk_free_min_bytes = 1;
    config->socket_request_max_bytes = 1 << 20;
    config->frames_bytes_max = cluster_chance(cluster, 1, 2) ? 64 << 10 : 4 << 20;
    config->requests_bytes_max = cluster_chance(cluster, 1, 2) ? 16 << 10 : 4 << 20;
    config->responses_bytes_max = cluster_chance(cluster, 1, 2) ? 64 << 10 : 8 << 20;
    config->inflight_requests_max = cluster_chance(cluster, 1, 2) ? 3 : 64;
}

void cluster_init(struct sim_cluster *cluster, uint64_t seed, bool verbose, struct totals *totals,
    const char *const *options)
{
    memset(cluster, 0, sizeof(*cluster));
    cluster->seed = seed;
    cluster->verbose = verbose;
    cluster->totals = totals;
    cluster->random = random_seeded(seed ^ 0xb40ce4);
    list_init(&cluster->clients);
    arena_init(&cluster->scratch, SCRATCH_MAX);
    compressor_init(&cluster->compressor);
    ledger_init(&cluster->ledger);
    sim_init(&cluster->server.sim, seed);
    cluster->server.sim.verbose = verbose;
    configure(cluster, options);
    cluster_draw_faults(cluster);
    life_open(cluster);
}

void cluster_done(struct sim_cluster *cluster)
{
    uint64_t *sum = (uint64_t *)&cluster->totals->sim;
    const uint64_t *add = (const uint64_t *)&cluster->server.sim.counts;
    for (size_t i = 0; i < sizeof(cluster->server.sim.counts) / sizeof(*add); i++)
        sum[i] += add[i];
    struct list *node;
    while ((node = list_first(&cluster->clients))) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        client->destroy(client);
    }
    heap_done(&cluster->events);
    ledger_done(&cluster->ledger);
    group_model_done(&cluster->group_model);
    compressor_done(&cluster->compressor);
    arena_done(&cluster->scratch);
    broker_config_done(&cluster->server.config);
    sim_done(&cluster->server.sim);
}
