/*
 * cluster.h - one simulated broker, its clients and the network between them, in one thread and
 * virtual time.
 *
 * The broker runs on a simulated machine (tests/memory_broker.h). It is killed or stopped and
 * starts again, while the clients continue to run. Everything that happens is an event at a time:
 * of the machine (timer, disk, job), or of the clients and the network (struct event). After the
 * events of one time the broker runs one turn.
 *
 * All choices follow from the seed. An error ends the process and prints the seed and the newest
 * lines of the trace.
 */
#ifndef TESTS_SIM_BROKER_CLUSTER_H
#define TESTS_SIM_BROKER_CLUSTER_H

#include "protocol/kafka/compress.h"
#include "tests/memory_broker.h"
#include "tests/sim/broker/group_model.h"
#include "tests/sim/broker/ledger.h"

enum { CLUSTER_LINES = 24, CLUSTER_LINE_SIZE = 160 };

/* The number of times that each event has happened in all runs. If a count is zero, the simulation
 * does not test this case. sim_broker.c has the names of the counts. */
struct totals {
    uint64_t steps;
    /* ends of the broker process */
    uint64_t kills, powers, stops, recovery_crashes, fail_stops;
    /* the network */
    uint64_t connects, resets, half_requests, stalls, broker_closes, parks, pauses;
    /* records */
    uint64_t requests, responses, batches_acked, batches_refused, records_checked, lost_unpromised;
    uint64_t retries, duplicates, gaps_refused, recoded, large_batches;
    uint64_t fetches, polls_woken, polls_expired, polls_starved, out_of_range, fenced, divergences;
    uint64_t list_offsets, epoch_lookups, scans;
    /* groups */
    uint64_t joins, rebalances, expired, left, commits, commits_refused, offset_fetches;
    uint64_t late, busy, retired, repeated, instances_fenced, generations_fenced, epochs_fenced,
        unreleased, revoked, resubscribed;
    uint64_t groups_deleted, deletions_refused, offsets_deleted, offsets_spared, upgrades,
        downgrades, led_by_broker, late_commits, late_beats;
    uint64_t offsets_expired, offsets_read, offsets_waited, groups_vanished, groups_ended;
    uint64_t txns_committed, txns_aborted, txns_fenced, txns_unsure, zombies, members_refused,
        offsets_unstable;
    /* topics */
    uint64_t created, deleted, auto_created, grown, described, settings_set, settings_told;
    struct storage_stats storage;
    struct sim_counts sim;
};

/* An event of a client or the network. `fire` finds the struct that contains the event by
 * container_of. */
struct event {
    struct heap_node node;
    void (*fire)(struct event *event);
};

struct sim_cluster {
    struct memory_broker server;
    /* determines the choices of the clients and the network; the machine has its own random
     * numbers */
    struct random random;
    struct heap events;
    struct list clients; /* struct sim_client */
    struct ledger ledger;
    struct group_model group_model;
    struct compressor compressor;
    struct arena scratch; /* memory of the request that is being built */
    struct totals *totals;
    uint64_t seed;
    uint64_t life;    /* number of broker starts so far */
    uint64_t moment;  /* number of requests and responses so far; the models use it to order them */
    bool calm;        /* the faults have ended; clients only finish their work */
    int64_t calm_ns;  /* time at which the faults ended */
    bool quiet;       /* clients send no new requests, except those that read data for checks */
    bool wal_failed;  /* the write-ahead log has failed: a real broker process would abort now */
    bool turn_is_due; /* an event has happened since the broker's last turn */
    bool was_parked;
    int64_t answers_short_ns; /* the last time at which the broker had no memory for responses */
    bool stopping, stopped, stopped_clean;
    bool verbose;
    uint32_t line_count;
    char lines[CLUSTER_LINES][CLUSTER_LINE_SIZE];
};

/* Create the machine and start the first broker. options: "key=value" of its configuration, with a
 * NULL at the end. They override the options that cluster.c sets. */
void cluster_init(struct sim_cluster *cluster, uint64_t seed, bool verbose, struct totals *totals,
    const char *const *options);
/* Free everything after cluster_end. */
void cluster_done(struct sim_cluster *cluster);

/* ---- time ---- */

void event_set(struct sim_cluster *cluster, struct event *event, int64_t after_ns);
void event_cancel(struct sim_cluster *cluster, struct event *event);
/* Run the next event, and restart the broker if the event killed it. */
void cluster_step(struct sim_cluster *cluster);
/* Run events for `ms` milliseconds of virtual time. */
void cluster_run(struct sim_cluster *cluster, int64_t ms);

/* Return whether the request was sent after the end of all faults. Earlier requests may have been
 * affected by a fault. */
static inline bool cluster_was_calm(const struct sim_cluster *cluster, int64_t sent_ns)
{
    return cluster->calm && sent_ns > cluster->calm_ns;
}

/* ---- lives ---- */

/* Kill the broker or cut the power, and start the broker again. Its recovery may crash, too. */
void cluster_crash(struct sim_cluster *cluster, bool power);
/* Stop the broker cleanly and start it again. power: cut the power in between. */
void cluster_restart(struct sim_cluster *cluster, bool power);
/* Stop the broker for the last time. */
void cluster_end(struct sim_cluster *cluster, bool power);
/* Choose the faults that the disk has from now on. */
void cluster_draw_faults(struct sim_cluster *cluster);
/* End all faults and let the clients finish. */
void cluster_end_faults(struct sim_cluster *cluster);

/* ---- trace ---- */

/* Add a line to the trace. --verbose prints it at once; a failure prints the newest lines. */
void cluster_log(struct sim_cluster *cluster, const char *format, ...) PRINTF_LIKE(2, 3);
/* Fail the run: print the seed and the trace, exit with 1. */
void cluster_fail(struct sim_cluster *cluster, const char *format, ...) PRINTF_LIKE(2, 3) NORETURN;

/* ---- chance ---- */

static inline bool cluster_chance(struct sim_cluster *cluster, uint32_t one, uint32_t in)
{
    return random_chance(&cluster->random, one, in);
}
/* Return a random number between low and high, inclusive. */
static inline int64_t cluster_pick(struct sim_cluster *cluster, int64_t low, int64_t high)
{
    return random_between(&cluster->random, low, high);
}

#endif
