/*
 * sim_broker - simulates a broker with producers, consumers, group members and an admin client.
 *
 *     sim_broker [FIRST-SEED [COUNT [STEPS]]] and the options of seeds.h
 *
 * Each seed runs STEPS events. Meanwhile connections stall and break, the disk fails, and the
 * broker is killed, loses power, stops and starts. ledger.h and group_model.h check the responses.
 * Then the faults end, and the following must be true:
 *
 *   1. Every request gets a response or its connection is closed, every batch is acknowledged,
 *      every group becomes stable.
 *   2. A scan of all logs finds what ledger.h expects, and the broker uses no memory for requests.
 *   3. Both are still true after a clean stop and after a power cut.
 *
 * If a run fails, the program prints its seed and the end of its trace, and exits with 1. With 50
 * seeds or more, a count of zero in the final table is also an error.
 */
#include <inttypes.h>

#include "protocol/base/mem.h"
#include "tests/sim/broker/sim_clients.h"
#include "tests/sim/machine/seeds.h"

enum {
    PRODUCERS = 4,
    CONSUMERS = 3,
    MEMBERS = 9,
    SETTLE_MS_MAX = 240000,
    SETTLE_MS_STEP = 50,
    QUIET_MS = 30000,
};

struct cast {
    struct sim_client *producers[PRODUCERS];
    struct sim_client *scanner;
};

static struct cast cast_make(struct sim_cluster *cluster)
{
    struct cast cast;
    cluster->group_model.topics[0] =
        (struct group_model_topic){ slots[SLOT_ACKED].name, .slot = SLOT_ACKED };
    cluster->group_model.topics[1] =
        (struct group_model_topic){ slots[SLOT_SYNCED].name, .slot = SLOT_SYNCED };
    (void)sim_admin_create(cluster, 0);
    for (int i = 0; i < PRODUCERS; i++)
        cast.producers[i] = sim_producer_create(cluster, i);
    for (int i = 0; i < CONSUMERS; i++)
        (void)sim_consumer_create(cluster, i);
    for (int i = 0; i < MEMBERS; i++)
        (void)sim_member_create(cluster, i,
            &(struct member_style){
                .group = i % 3, .seat = i, .pace_ms = 120, .session_ms = 3000, .fixed = i < 2 });
    cast.scanner = sim_scanner_create(cluster, 0);
    return cast;
}

/* ---- the busy part ---- */

static void trouble(struct sim_cluster *cluster, const struct cast *cast)
{
    switch (random_below(&cluster->random, 40000)) {
    case 0:
    case 1:
    case 2:
    case 3:
    case 4: cluster->server.sim.crash_after = (int64_t)random_below(&cluster->random, 40); break;
    case 5:
    case 6:
    case 7: cluster_crash(cluster, false); break;
    case 8:
    case 9:
    case 10: cluster_crash(cluster, true); break;
    case 11:
    case 12: cluster_restart(cluster, false); break;
    case 13:
    case 14: cluster_restart(cluster, true); break;
    case 15:
    case 16:
    case 17:
    case 18:
    case 19:
    case 20: cluster_draw_faults(cluster); break;
    case 21:
    case 22:
    case 23:
        if (sim_scanner_done(cast->scanner))
            sim_scanner_begin(cast->scanner);
        break;
    default: break;
    }
}

/* ---- coming to rest ---- */

/* Return the reason why the clients have not finished yet, or NULL. */
static const char *unsettled(struct sim_cluster *cluster, const struct cast *cast)
{
    for (int i = 0; i < PRODUCERS; i++) {
        if (sim_producer_pending(cast->producers[i]))
            return "a producer has batches that are not acknowledged";
    }
    return sim_members_unsettled(cluster);
}

static void settle(struct sim_cluster *cluster, const struct cast *cast)
{
    const char *why = "";
    for (int64_t ms = 0; ms < SETTLE_MS_MAX; ms += SETTLE_MS_STEP) {
        why = unsettled(cluster, cast);
        if (!why)
            return;
        cluster_run(cluster, SETTLE_MS_STEP);
    }
    cluster_fail(cluster, "faults have ended, and yet: %s", why);
}

static void scan(struct sim_cluster *cluster, const struct cast *cast)
{
    /* whether this function has begun a scan; an earlier scan may still be running */
    bool begun = false;
    for (int64_t ms = 0; ms < SETTLE_MS_MAX; ms += SETTLE_MS_STEP) {
        bool done = sim_scanner_done(cast->scanner);
        if (done && begun)
            return;
        if (done)
            sim_scanner_begin(cast->scanner);
        begun |= done;
        cluster_run(cluster, SETTLE_MS_STEP);
    }
    cluster_fail(cluster, "the scan of all logs does not end");
}

/* Stop the clients from sending requests, and check that the broker then uses no memory for
 * requests. */
static void rest(struct sim_cluster *cluster)
{
    cluster->quiet = true;
    cluster_run(cluster, QUIET_MS);
    list_foreach (node, &cluster->clients) {
        struct sim_client *client = list_entry(node, struct sim_client, link);
        if (client->call_count) {
            const struct sim_call *call =
                list_entry(list_first(&client->calls), struct sim_call, link);
            cluster_fail(cluster, "%s: %s %d (%" PRId32 ") was never answered", client->name,
                call->schema->name, call->version, call->correlation);
        }
    }
    const struct broker_memory *memory = &cluster->server.broker->memory;
    if (memory->frames || memory->requests || memory->responses || cluster->server.sim.buffers.out)
        cluster_fail(cluster,
            "at rest, and %zu bytes of frames, %zu of requests, %zu of answers, %zu of "
            "buffers are held",
            memory->frames, memory->requests, memory->responses, cluster->server.sim.buffers.out);
    cluster->quiet = false;
}

static void finish(struct sim_cluster *cluster, const struct cast *cast)
{
    cluster_log(cluster, "cluster: faults have ended");
    cluster_end_faults(cluster);
    settle(cluster, cast);
    scan(cluster, cast);
    rest(cluster);
    cluster_restart(cluster, cluster_chance(cluster, 1, 2));
    scan(cluster, cast);
    cluster_crash(cluster, true);
    settle(cluster, cast);
    scan(cluster, cast);
    rest(cluster);
    cluster_end(cluster, cluster_chance(cluster, 1, 2));
}

static uint64_t run(void *totals, uint64_t seed, uint64_t steps, bool verbose)
{
    struct sim_cluster *cluster = mem_zalloc(1, sizeof(*cluster));
    cluster_init(cluster, seed, verbose, totals, (const char *[]){ NULL });
    struct cast cast = cast_make(cluster);
    for (uint64_t i = 0; i < steps; i++) {
        cluster_step(cluster);
        trouble(cluster, &cast);
    }
    finish(cluster, &cast);
    uint64_t trace = sim_trace_hash(&cluster->server.sim);
    cluster_done(cluster);
    mem_free(cluster);
    return trace;
}

/* ---- counts ---- */

static int client_rows(const struct totals *t, bool must)
{
    const struct seeds_row rows[] = {
        { "connections", t->connects },
        { "connections cut", t->resets },
        { "cut inside a request", t->half_requests },
        { "closed by the broker", t->broker_closes },
        { "answers not read for long", t->stalls },
        { "reading paused", t->pauses },
        { "ring full, parked", t->parks },
        { "requests", t->requests },
        { "answers", t->responses },
        { "batches acknowledged", t->batches_acked },
        { "batches refused", t->batches_refused },
        { "batches sent again", t->retries },
        { "duplicates answered", t->duplicates },
        { "gaps refused", t->gaps_refused },
        { "batches recoded", t->recoded },
        { "batches over 64 KiB", t->large_batches },
        { "lost without a promise", t->lost_unpromised },
        { "records compared", t->records_checked },
        { "logs scanned", t->scans },
        { "fetches", t->fetches },
        { "long polls woken", t->polls_woken },
        { "long polls expired", t->polls_expired },
        { "polls short of memory", t->polls_starved },
        { "offsets out of range", t->out_of_range },
        { "old leader epochs fenced", t->fenced },
        { "divergences returned", t->divergences },
        { "offsets listed", t->list_offsets },
        { "ends of epochs", t->epoch_lookups },
        { "joins", t->joins },
        { "rebalances", t->rebalances },
        { "members expired", t->expired },
        { "members left", t->left },
        { "offsets committed", t->commits },
        { "commits refused", t->commits_refused },
        { "offsets fetched", t->offset_fetches },
        { "topics created", t->created },
        { "topics deleted", t->deleted },
        { "topics made by asking", t->auto_created },
        { "topics grown", t->grown },
        { "descriptions", t->described },
        { "values set at run time", t->settings_set },
        { "values described", t->settings_told },
    };
    return seeds_rows(rows, ARRAY_COUNT(rows), must);
}

static int machine_rows(const struct totals *t, bool must)
{
    const struct seeds_row rows[] = {
        { "kills", t->kills },
        { "power cuts", t->powers },
        { "clean stops", t->stops },
        { "crashes in recovery", t->recovery_crashes },
        { "fail-stops", t->fail_stops },
        { "wal wraps", t->storage.wal_wraps },
        { "wal files recycled", t->storage.wal_files_recycled },
        { "write-backs", t->storage.writebacks },
        { "segment rolls", t->storage.rolls },
        { "segments deleted", t->storage.segments_deleted },
        { "checkpoints", t->storage.checkpoints },
        { "ring reads", t->storage.reads_ring },
        { "warm reads", t->storage.reads_warm },
        { "cold reads", t->storage.reads_cold },
        { "records replayed", t->storage.replayed_records },
        { "sectors lost", t->sim.sectors_lost },
        { "names lost", t->sim.names_lost },
        { "torn writes", t->sim.torn_writes },
        { "read errors", t->sim.read_errors },
        { "write errors", t->sim.write_errors },
        { "sync errors", t->sim.sync_errors },
        { "no space", t->sim.no_space },
    };
    return seeds_rows(rows, ARRAY_COUNT(rows), must);
}

static int tables(const void *context, bool must)
{
    return client_rows(context, must) + machine_rows(context, must);
}

static uint64_t happened(const void *context)
{
    const struct totals *totals = context;
    return totals->steps;
}

int main(int argc, char **argv)
{
    struct totals totals = { 0 };
    struct seeds seeds = { 1, 50, 20000, "steps", 50, run, happened, tables, NULL, &totals };
    return seeds_run(&seeds, argc, argv);
}
