/* campaign.h - runs random operations, faults and crashes of a storage for one seed. sim_storage
 * and sim_mutants use it. */
#ifndef TESTS_SIM_STORAGE_CAMPAIGN_H
#define TESTS_SIM_STORAGE_CAMPAIGN_H

#include "tests/sim/storage/history.h"

enum lie { LIE_NONE, LIE_SYNC, LIE_SYNC_DIR, LIE_DURABLE };

struct campaign {
    size_t operations; /* per seed */
    bool verbose;
    /* kind of sync that reports success without an effect; see sim_faults.skip_sync */
    enum lie lie;
};

/* Run a seed. Exits with 1 if a check of history.h fails. Returns the hash of the trace. */
uint64_t campaign_run(
    const struct campaign *campaign, uint64_t seed, struct history_totals *totals);
/* Print the counts. Returns the number of counts that are zero, or 0 if `must` is false. */
int campaign_rows(const struct history_totals *totals, bool must);

#endif
