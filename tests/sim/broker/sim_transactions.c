/*
 * sim_transactions - simulates a broker with transactional producers.
 *
 *     sim_transactions [FIRST-SEED [COUNT [STEPS]]] and the options of seeds.h
 *
 * Several producers share each transactional id; they use both versions of the transaction
 * protocol. A consumer reads with read_committed. Connections stall and break, producers disappear
 * or sleep, the disk fails, and the broker is killed, loses power, stops and starts. txn_model.h
 * checks the responses. Then the faults end, open transactions time out, and the consumer reads
 * everything again, also after a clean stop and a power cut. If a run fails, the program prints its
 * seed and the end of its trace, and exits with 1. With 50 seeds or more, a count of zero is also
 * an error.
 */
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/base/mem.h"
#include "tests/sim/broker/txn_model.h"
#include "tests/sim/machine/seeds.h"

enum {
    TRANSACTORS = 6,
    SETTLE_MS_MAX = 240000,
    SETTLE_MS_STEP = 50,
    ASK_MS = 3000,
    THIN_MS = 50,
};

/* A cluster with the model of its transactions. */
struct stage {
    struct sim_cluster cluster; /* must be the first member */
    struct txn_model txns;
    struct sim_client *transactors[TRANSACTORS];
    struct sim_client *reader;
};

struct txn_model *txn_model_of(struct sim_cluster *cluster)
{
    return &container_of(cluster, struct stage, cluster)->txns;
}

static void trouble(struct sim_cluster *cluster)
{
    switch (random_below(&cluster->random, 20000)) {
    case 0:
    case 1:
    case 2: cluster->server.sim.crash_after = (int64_t)random_below(&cluster->random, 40); break;
    case 3:
    case 4:
    case 5: cluster_crash(cluster, false); break;
    case 6:
    case 7:
    case 8: cluster_crash(cluster, true); break;
    case 9: cluster_restart(cluster, false); break;
    case 10: cluster_restart(cluster, true); break;
    case 11:
    case 12: cluster_draw_faults(cluster); break;
    default: break;
    }
}

static bool is_settled(const struct stage *stage)
{
    for (int i = 0; i < TRANSACTORS; i++)
        if (sim_txn_producer_busy(stage->transactors[i]))
            return false;
    return sim_txn_reader_done(stage->reader);
}

static void settle(struct stage *stage)
{
    struct sim_cluster *cluster = &stage->cluster;
    for (int64_t ms = 0; ms < SETTLE_MS_MAX; ms += SETTLE_MS_STEP) {
        if (is_settled(stage))
            return;
        cluster_run(cluster, SETTLE_MS_STEP);
    }
    cluster_fail(
        cluster, "faults have ended, and yet a transaction is open or something cannot be read");
}

/* Check that every transaction is visible completely or not at all. */
static void check_txns(struct stage *stage)
{
    struct txn_model *txns = &stage->txns;
    for (size_t i = 0; i < txns->count; i++) {
        struct txn *txn = &txns->txns[i];
        bool all = true, nothing = true;
        for (int part = 0; part < TXN_PARTS; part++) {
            all &= txn->seen[part] == txn->sent[part];
            nothing &= txn->seen[part] == 0;
        }
        bool fine = txn->outcome == TXN_COMMITTED     ? all
                    : txn->outcome == TXN_COMMIT_SENT ? all || nothing
                                                      : nothing;
        if (!fine)
            cluster_fail(&stage->cluster, "transaction %zu (fate %d) was seen %s", i + 1,
                txn->outcome,
                all       ? "though it was aborted"
                : nothing ? "not at all"
                          : "in part");
        if (txn->outcome == TXN_COMMIT_SENT) {
            txns->counts->resolved_all += all;
            txns->counts->resolved_nothing += !all;
            txn->outcome = all ? TXN_COMMITTED : TXN_ABORTED;
        }
    }
}

static void read_all(struct stage *stage)
{
    stage->cluster.quiet = false;
    sim_txn_reader_again(stage->reader);
    settle(stage);
    check_txns(stage);
    /* Give the reader time to fetch the committed offsets, which must belong to the transactions
     * that it has read. */
    stage->cluster.quiet = true;
    cluster_run(&stage->cluster, ASK_MS);
}

static void finish(struct stage *stage)
{
    struct sim_cluster *cluster = &stage->cluster;
    cluster_log(cluster, "cluster: faults have ended");
    cluster_end_faults(cluster);
    cluster_run(cluster, THIN_MS); /* some producers disappear, together with the broker */
    cluster_crash(cluster, cluster_chance(cluster, 1, 2));
    /* Let the reader find all batches. read_all then reads them a second time and compares. */
    settle(stage);
    read_all(stage);
    cluster_restart(cluster, cluster_chance(cluster, 1, 2));
    read_all(stage);
    cluster_crash(cluster, true);
    read_all(stage);
    cluster_end(cluster, cluster_chance(cluster, 1, 2));
}

struct simulation {
    struct totals totals;
    struct txn_counts counts;
};

static uint64_t run(void *context, uint64_t seed, uint64_t steps, bool verbose)
{
    struct simulation *simulation = context;
    struct stage *stage = mem_zalloc(1, sizeof(*stage));
    struct sim_cluster *cluster = &stage->cluster;
    stage->txns.counts = &simulation->counts;
    cluster_init(cluster, seed, verbose, &simulation->totals, (const char *[]){ NULL });
    for (int i = 0; i < TRANSACTORS; i++)
        stage->transactors[i] = sim_txn_producer_create(cluster, i);
    stage->reader = sim_txn_reader_create(cluster, 0);
    for (uint64_t i = 0; i < steps; i++) {
        cluster_step(cluster);
        if (cluster->server.broker)
            transaction_coordinator_check(cluster->server.broker->transactions);
        trouble(cluster);
    }
    finish(stage);
    uint64_t trace = sim_trace_hash(&cluster->server.sim);
    cluster_done(cluster);
    mem_free(stage->txns.txns);
    for (int i = 0; i < TXN_PARTS; i++)
        mem_free(stage->txns.sights[i]);
    mem_free(stage);
    return trace;
}

static int tables(const void *context, bool must)
{
    const struct simulation *simulation = context;
    const struct totals *t = &simulation->totals;
    const struct txn_counts *c = &simulation->counts;
    const struct seeds_row rows[] = {
        { "transactions begun", c->begun },
        { "commits acknowledged", c->committed },
        { "aborts acknowledged", c->aborted },
        { "left by a producer that died", c->left },
        { "left until their time is up", c->late },
        { "refused to the fenced", c->fenced },
        { "... that were zombies", c->zombies },
        { "requests sent again", c->retries },
        { "batches sent again", c->duplicates },
        { "answer lost, all was there", c->resolved_all },
        { "answer lost, nothing was", c->resolved_nothing },
        { "offsets put", c->offsets },
        { "offsets not stable", c->unstable },
        { "aborted batches passed over", c->aborted_skipped },
        { "reads", c->reads },
        { "connections cut", t->resets },
        { "kills", t->kills },
        { "power cuts", t->powers },
        { "clean stops", t->stops },
        { "crashes in recovery", t->recovery_crashes },
        { "checkpoints", t->storage.checkpoints },
        { "segment rolls", t->storage.rolls },
        { "cold reads", t->storage.reads_cold },
        { "records replayed", t->storage.replayed_records },
    };
    return seeds_rows(rows, ARRAY_COUNT(rows), must);
}

static uint64_t happened(const void *context)
{
    const struct simulation *simulation = context;
    return simulation->totals.steps;
}

int main(int argc, char **argv)
{
    struct simulation simulation = { 0 };
    struct seeds seeds = { 1, 50, 20000, "steps", 50, run, happened, tables, NULL, &simulation };
    return seeds_run(&seeds, argc, argv);
}
