/* totals.h - the main loop of a simulation that counts what has happened in its runs. */
#ifndef TESTS_SIM_PROCESSORS_TOTALS_H
#define TESTS_SIM_PROCESSORS_TOTALS_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Call `perform` for the seeds of the arguments [FIRST-SEED [COUNT]], and print the totals. Returns
 * the exit status, which is 1 if a run has failed or a total is zero. */
static inline int totals_run_seeds(int argc, char **argv, int (*perform)(uint64_t, uint64_t *),
    uint64_t *totals, const char *const *names, size_t total_count)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 10;
    int status = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        if (perform(seed, totals))
            return 1;
    }
    for (size_t i = 0; i < total_count; i++) {
        (void)printf("%12" PRIu64 " %s\n", totals[i], names[i]);
        if (totals[i] == 0)
            (void)fprintf(stderr, "no %s: this run proves nothing\n", names[i]);
        status |= totals[i] == 0;
    }
    return status;
}

#endif
