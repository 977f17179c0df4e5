/* live_engine.h - runs a continuous query on the simulated machine of tests/sim, with crashes. */
#ifndef TESTS_UNIT_PROCESSORS_SQL_LIVE_LIVE_ENGINE_H
#define TESTS_UNIT_PROCESSORS_SQL_LIVE_LIVE_ENGINE_H

#include "tests/unit/processors/sql/sql_test.h"

/* What the broker lists of a query. */
struct live_counts {
    int32_t tasks;
    uint64_t records, late, skipped;
};

/* Run the query `o` of a script over the topics, and add what it writes to other topics. Its
 * process is killed, or loses power, again and again. Returns NULL, or "error: ...". */
char *live_engine_run(const struct sql_topics *topics, const char *script, uint64_t seed,
    struct sql_topics *written, struct live_counts *ret);

#endif
