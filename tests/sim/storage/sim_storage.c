/*
 * sim_storage - simulates a storage with faults and crashes.
 *
 *     sim_storage [FIRST-SEED [COUNT [OPERATIONS]]] [--lie=WHAT] and the options of seeds.h
 *
 * Each seed runs random commits and reads. Meanwhile the disk fails, and the process is killed,
 * loses power, stops and starts. Crashes also happen during recovery. history.h checks the result.
 *
 * --lie=sync, sync_dir, durable: these calls return success without an effect. The checks must
 * detect this, so the test suite expects a failure.
 *
 * If a run fails, the program prints its seed, the error and the command that repeats it, and exits
 * with 1. A count of zero in the final table is also an error.
 */
#include <string.h>

#include "tests/sim/machine/seeds.h"
#include "tests/sim/storage/campaign.h"

struct simulation {
    enum lie lie;
    struct history_totals totals;
};

static bool option(void *context, const char *argument)
{
    static const char *const lies[] = { [LIE_SYNC] = "--lie=sync",
        [LIE_SYNC_DIR] = "--lie=sync_dir",
        [LIE_DURABLE] = "--lie=durable" };
    struct simulation *simulation = context;
    for (enum lie lie = LIE_SYNC; lie <= LIE_DURABLE; lie++) {
        if (strcmp(argument, lies[lie]) == 0)
            simulation->lie = lie;
    }
    return simulation->lie != LIE_NONE;
}

static uint64_t run(void *context, uint64_t seed, uint64_t operations, bool verbose)
{
    struct simulation *simulation = context;
    struct campaign campaign = { operations, verbose, simulation->lie };
    return campaign_run(&campaign, seed, &simulation->totals);
}

static uint64_t happened(const void *context)
{
    const struct simulation *simulation = context;
    return simulation->totals.operations;
}

static int tables(const void *context, bool must)
{
    const struct simulation *simulation = context;
    return campaign_rows(&simulation->totals, must);
}

int main(int argc, char **argv)
{
    struct simulation simulation = { 0 };
    struct seeds seeds = { 1, 200, 1000, "operations", 500, run, happened, tables, option,
        &simulation };
    return seeds_run(&seeds, argc, argv);
}
