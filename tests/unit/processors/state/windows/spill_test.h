/*
 * spill_test.h - moves a store to disk at random points of a model test, as a task does: it
 * flushes, evicts, continues from the map after a restart, or loses the map.
 */
#ifndef TESTS_UNIT_PROCESSORS_STATE_WINDOWS_SPILL_TEST_H
#define TESTS_UNIT_PROCESSORS_STATE_WINDOWS_SPILL_TEST_H

#include "processors/state/store.h"
#include "processors/state/store_read.h"
#include "protocol/base/random.h"
#include "tests/level.h"
#include "tests/test.h"
#include "tests/unit/processors/state/disk/disk_test.h"

/* A zeroed struct never spills. */
struct spill_test {
    struct disk_test disk;
    struct random random;
    uint16_t map; /* the number of the store's map */
    bool attached;
    int64_t flushed_at; /* the changelog offset of the last flush */
    size_t flushes, reopened, lost;
};

/* Return how many seeds a test runs. */
static inline uint64_t spill_test_seeds(uint64_t normal)
{
    return level_is_long() ? 20 * normal : normal;
}

/* Prepare for a new store. */
static inline void spill_test_begin(struct spill_test *test, uint64_t seed)
{
    if (!test->disk.state)
        disk_test_begin(&test->disk);
    test->random = random_seeded(~seed);
    test->attached = false;
}

/* Flush a store that reflects the changelog up to `offset`, and evict its rows. */
static inline void spill_test_flush(
    struct spill_test *test, struct state_store *store, int64_t offset, size_t keep)
{
    if (!test->attached)
        cr_assert_eq(store->ops->attach(store, disk_state_map(test->disk.state, ++test->map)), 0);
    test->attached = true;
    store->ops->flush(store);
    disk_test_commit(&test->disk);
    store->ops->evict(store, keep);
    test->flushed_at = offset;
    test->flushes++;
}

/* Flush in one of `calls` calls, and evict all, some or none of the rows. */
static inline void spill_test_maybe_flush(
    struct spill_test *test, struct state_store *store, int64_t offset, uint64_t calls)
{
    if (!test->disk.state || random_below(&test->random, calls))
        return;
    size_t share = random_below(&test->random, 5);
    spill_test_flush(test, store, offset, share < 3 ? 0 : store->bytes / (share - 2));
}

/* Give a new store the map of the old one, or lose it. Returns the offset from which to restore. */
static inline int64_t spill_test_restart(
    struct spill_test *test, struct state_store *store, int64_t log_start)
{
    if (!test->attached)
        return log_start;
    test->attached = random_chance(&test->random, 3, 4);
    test->lost += !test->attached;
    test->reopened += test->attached;
    if (!test->attached)
        return log_start;
    cr_assert_eq(store->ops->attach(store, disk_state_map(test->disk.state, test->map)), 0);
    return test->flushed_at;
}

/* Run a query in small steps. Once the store has a map, there are flushes between them. */
static inline void spill_test_query(
    struct spill_test *test, struct state_store *store, struct store_read *read)
{
    while (!read->done) {
        read->effort = random_between(&test->random, 1, 20);
        store->ops->read(store, read);
        if (test->attached)
            spill_test_maybe_flush(test, store, store->log_next, 40);
    }
}

static inline void spill_test_end(struct spill_test *test)
{
    cr_assert_eq(disk_state_error(test->disk.state), 0);
    disk_test_end(&test->disk);
}

#endif
