/* See campaign.h. The probabilities are chosen so that a seed has only a few kinds of faults, and
 * some seeds have only crashes, because one fault can hide another. */
#include "tests/sim/storage/campaign.h"

#include "storage/log/log.h"
#include "tests/sim/machine/seeds.h"

enum { BIRTHS = 4 }; /* number of calls of birth() for each seed */

static void faults_draw(struct storage_model *model)
{
    struct sim_faults *faults = &model->sim.faults;
    struct random *r = &model->random;
    *faults = (struct sim_faults){
        .latency_max_ns = random_chance(r, 1, 2) ? 200000 : 20000000,
        .fua = random_chance(r, 1, 2),
        .no_direct = random_chance(r, 1, 4),
        .no_fallocate = random_chance(r, 1, 4),
        .cold_read = random_chance(r, 1, 2) ? 3000 : 0,
        .read_error = random_chance(r, 1, 5) ? 20 : 0,
        .write_error = random_chance(r, 1, 5) ? 5 : 0,
        .sync_error = random_chance(r, 1, 4) ? 20 : 0,
        .sync_no_space = random_chance(r, 1, 8) ? 10 : 0,
        .dir_error = random_chance(r, 1, 8) ? 20 : 0,
        .no_space = random_chance(r, 1, 5) ? 20 : 0,
        .spike = random_chance(r, 1, 5) ? 20 : 0,
        .capacity = random_chance(r, 1, 8) ? 400000 + random_below(r, 200000) : 0,
    };
}

/* In one of eight seeds, make one kind of fault much more frequent. */
static void storm_draw(struct storage_model *model)
{
    struct sim_faults *faults = &model->sim.faults;
    switch (random_below(&model->random, 32)) {
    case 0: faults->sync_error = 150; break;
    case 1: faults->write_error = 100; break;
    case 2: faults->spike = 1000; break;
    case 3: faults->no_space = 300; break;
    default: break;
    }
}

static void time_pass(struct storage_model *model, uint64_t longest_ns)
{
    bool late = random_chance(&model->random, 1, 8);
    model_run_until(
        model, model->sim.now_ns + (int64_t)random_below(&model->random, longest_ns), late);
}

static void clock_jump(struct storage_model *model)
{
    static const int64_t day_ms = INT64_C(86400000);
    int64_t most = random_chance(&model->random, 1, 2) ? 1000 : 3650 * day_ms;
    sim_jump(&model->sim, random_between(&model->random, -most, most));
}

/* Delete a topic, and half of the time create it again at once, with the same name. */
static void topic_change(struct storage_model *model)
{
    int slot = (int)random_below(&model->random, SLOTS);
    bool there = log_of(model, slot, 0) != NULL;
    do_topic(model, slot);
    if (there && !log_of(model, slot, 0) && random_chance(&model->random, 1, 2))
        do_topic(model, slot);
}

static void step_random(struct storage_model *model)
{
    uint64_t dice = random_below(&model->random, 1000);
    if (dice < 490)
        do_append(model);
    else if (dice < 500)
        do_large(model);
    else if (dice < 570)
        do_put(model);
    else if (dice < 580)
        topic_change(model);
    else if (dice < 588)
        do_raise(model);
    else if (dice < 590)
        clock_jump(model);
    else if (dice < 700)
        do_read(model);
    else
        time_pass(model, dice < 980 ? 3000000 : 2000000000);
    if (model->failed || model->sim.dead)
        return;
    storage_end_iteration(model->storage);
    const char *violation = storage_check_logs(model->storage);
    if (violation)
        fail(model, "a log's invariant is violated: %s", violation);
}

static void operation(struct storage_model *model)
{
    step_random(model);
    model->totals->operations++;
    if (random_chance(&model->random, 1, 300))
        model->sim.crash_after = (int64_t)random_below(&model->random, 40);
    if (model->failed || model->sim.dead || random_chance(&model->random, 1, 200))
        life_crash(model, random_chance(&model->random, 1, 2), true);
    else if (random_chance(&model->random, 1, 500))
        life_close(model);
    else if (random_chance(&model->random, 1, 1000))
        life_damage(model);
}

/* Start with an empty disk, and crash while the data directory is created and shortly after
 * that. */
static void birth(const struct campaign *campaign, uint64_t seed, struct history_totals *totals)
{
    struct storage_model model;
    model_begin(&model, seed, totals);
    model.sim.verbose = campaign->verbose;
    faults_draw(&model);
    model.sim.faults.capacity = 0;
    model.sim.faults.skip_sync = campaign->lie == LIE_SYNC;
    model.sim.faults.skip_sync_dir = campaign->lie == LIE_SYNC_DIR;
    model.sim.faults.skip_durable = campaign->lie == LIE_DURABLE;
    model.young = true;
    (void)life_open(&model);
    for (int life = 0; life < 3; life++) {
        for (int i = (int)random_below(&model.random, 12);
             i > 0 && !model.failed && !model.sim.dead; i--) {
            if (random_chance(&model.random, 1, 3))
                topic_change(&model);
            else if (random_chance(&model.random, 1, 2))
                do_append(&model);
            else
                do_put(&model);
            storage_end_iteration(model.storage);
            time_pass(&model, 100000000);
            totals->operations++;
        }
        life_crash(&model, random_chance(&model.random, 2, 3), true);
    }
    model.sim.faults = (struct sim_faults){ .latency_max_ns = 1000 };
    life_crash(&model, true, true);
    totals->births++;
    model_end(&model);
}

uint64_t campaign_run(const struct campaign *campaign, uint64_t seed, struct history_totals *totals)
{
    for (uint64_t i = 0; i < BIRTHS; i++)
        birth(campaign, seed ^ (i + 1) << 40, totals);

    struct storage_model model;
    model_begin(&model, seed, totals);
    model.sim.verbose = campaign->verbose;
    model.config.sync_files_max = seed % 4 == 3 ? 1 : 32;
    model.sim.exact_sync_all = seed % 8 == 3;
    model.config.segment_files_max = seed % 8 == 5 ? 1 : 1000;
    (void)life_open(&model);
    faults_draw(&model);
    storm_draw(&model);
    model.sim.faults.skip_sync = campaign->lie == LIE_SYNC;
    model.sim.faults.skip_sync_dir = campaign->lie == LIE_SYNC_DIR;
    model.sim.faults.skip_durable = campaign->lie == LIE_DURABLE;
    for (int i = 0; i < SLOTS; i++)
        do_topic(&model, i);
    for (size_t i = 0; i < campaign->operations; i++)
        operation(&model);
    model.sim.faults = (struct sim_faults){ .latency_max_ns = 1000 };
    life_crash(&model, true, true);
    uint64_t trace = sim_trace_hash(&model.sim);
    model_end(&model);
    return trace;
}

int campaign_rows(const struct history_totals *t, bool must)
{
    const struct seeds_row rows[] = {
        { "commits", t->commits },
        { "directories made", t->births },
        { "topics with flush.* alone", t->flushes },
        { "reads", t->reads },
        { "ring full", t->full },
        { "kills", t->kills },
        { "power cuts", t->powers },
        { "clean stops", t->closes },
        { "crashes in recovery", t->recovery_crashes },
        { "fail-stops", t->failures_stopped },
        { "commits lost unpromised", t->lost_commits },
        { "commits kept unacknowledged", t->kept_unacked },
        { "starts raised", t->raises },
        { "large batches", t->storage.large_batches },
        { "large batches given up", t->larges_given_up },
        { "duplicates checked", t->duplicates_checked },
        { "wal wraps", t->storage.wal_wraps },
        { "wal files recycled", t->storage.wal_files_recycled },
        { "write-backs", t->storage.writebacks },
        { "segment rolls", t->storage.rolls },
        { "segments sealed", t->storage.segments_finalized },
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
        { "no space at write-back", t->sim.sync_no_space },
        { "no room to start", t->freed },
        { "directory sync errors", t->sim.dir_errors },
        { "latency spikes", t->sim.spikes },
        { "clock jumps", t->sim.clock_jumps },
        { "bits flipped", t->flips },
        { "writes misdirected", t->misdirected },
        { "writes lost", t->zeroed },
        { "files deleted", t->deleted },
        { "damage refused at start", t->damage_refused },
        { "damage reported", t->damage_named },
        { "damage of no use", t->damage_harmless },
    };
    return seeds_rows(rows, ARRAY_COUNT(rows), must);
}
