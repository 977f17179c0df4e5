/* spill_world.h - does with one store what a task does: write batches, a changelog that is trimmed,
 * flushes, and restarts with or without the map. */
#ifndef TESTS_UNIT_PROCESSORS_STATE_SPILL_SPILL_WORLD_H
#define TESTS_UNIT_PROCESSORS_STATE_SPILL_SPILL_WORLD_H

#include "processors/state/store.h"
#include "processors/state/store_read.h"
#include "protocol/base/numbers.h"
#include "protocol/base/random.h"
#include "tests/level.h"
#include "tests/unit/processors/state/spill/array_map.h"

struct logged {
    struct held key, value;
    int64_t time;
    uint64_t home;
};

struct spill_world {
    struct state_store *(*create)(struct spill_world *world);
    struct state_store *store;
    struct undo_log undo_log;
    struct random random;
    struct disk_map map;
    bool attached;
    int64_t now; /* the time for `expire` */
    struct logged *log;
    size_t log_count, log_capacity;
    size_t log_start;   /* from here the store can be restored without the map */
    size_t log_flushed; /* and from here with it */
};

static inline uint64_t world_seeds(uint64_t normal)
{
    return level_is_long() ? 20 * normal : normal;
}

static inline bool world_chance(struct spill_world *world, uint32_t one_in)
{
    return random_chance(&world->random, 1, one_in);
}

static inline int world_below(struct spill_world *world, int bound)
{
    return (int)random_below(&world->random, (uint64_t)bound);
}

static inline void world_begin(struct spill_world *world, uint64_t seed)
{
    world->random = random_seeded(seed);
    world->store = world->create(world);
}

static inline void world_log_row(void *context, const struct store_row *row)
{
    struct spill_world *world = context;
    mem_grow(world->log, &world->log_capacity, world->log_count + 1);
    struct logged *record = &world->log[world->log_count++];
    *record = (struct logged){ .time = row->time, .home = row->home };
    (void)hold(&record->key, row->key);
    (void)hold(&record->value, row->value);
}

static inline void world_truncate(struct spill_world *world, size_t count)
{
    for (; world->log_count > count; world->log_count--) {
        let_go(&world->log[world->log_count - 1].key);
        let_go(&world->log[world->log_count - 1].value);
    }
}

static inline void world_next_batch(struct spill_world *world)
{
    world->store->log_next = (int64_t)world->log_count;
    world->store->filter_bytes = 1 << 20;
    if (world->store->ops->expire)
        world->store->ops->expire(world->store, world->now);
}

/* End the write batch. One that fails may have written its changes. */
static inline void world_finish(struct spill_world *world, bool commit)
{
    struct state_store *store = world->store;
    size_t before = world->log_count;
    if (commit || world_chance(world, 2))
        store->ops->each_change(store, world_log_row, world);
    if (commit) {
        int64_t start = int64_min(store->ops->changelog_start(store), (int64_t)before);
        world->log_start = (size_t)int64_max(start, (int64_t)world->log_start);
    } else {
        undo_log_rollback(&world->undo_log, 0);
        world_truncate(world, before);
    }
    store->ops->clear_changes(store);
    undo_log_discard(&world->undo_log);
    world_next_batch(world);
}

/* Flush a store that has the changelog up to `offset`. */
static inline void world_flush_at(struct spill_world *world, size_t offset, bool evict)
{
    struct state_store *store = world->store;
    if (!world->attached)
        REQUIRE(store->ops->attach(store, &world->map) == 0);
    world->attached = world->map.flushing = true;
    REQUIRE(world->map.cursors == 0);
    store->ops->flush(store);
    world->map.flushing = false;
    map_commit(&world->map);
    world->log_flushed = offset;
    store->ops->evict(store, evict ? 0 : SIZE_MAX);
}

static inline void world_flush(struct spill_world *world, bool evict)
{
    world_flush_at(world, world->log_count, evict);
}

static inline void world_restart(struct spill_world *world, bool keep_map)
{
    world->store->ops->destroy(world->store);
    struct state_store *store = world->store = world->create(world);
    world->attached &= keep_map;
    if (world->attached)
        REQUIRE(store->ops->attach(store, &world->map) == 0);
    else
        map_done(&world->map);
    bool flushes = world_chance(world, 2);
    for (size_t i = world->attached ? world->log_flushed : world->log_start; i < world->log_count;
         i++) {
        const struct logged *record = &world->log[i];
        const struct store_row row = { held_bytes(record->key), held_bytes(record->value),
            record->time, record->home };
        REQUIRE(store->ops->restore(store, &row, (int64_t)i) == 0);
        if (flushes && world_chance(world, 60))
            world_flush_at(world, i + 1, world_chance(world, 2));
    }
    world_next_batch(world);
}

/* Between two write batches, perhaps flush or restart. */
static inline void world_disturb(struct spill_world *world)
{
    if (world_chance(world, 4))
        world_flush(world, !world_chance(world, 3));
    if (world_chance(world, 12))
        world_restart(world, !world_chance(world, 3));
}

/* Run a query in short calls, with flushes between them. */
static inline void world_query(struct spill_world *world, struct store_read *read)
{
    while (!read->done) {
        read->effort = 1 + world_below(world, 8);
        world->store->ops->read(world->store, read);
        if (world_chance(world, 10))
            world_flush(world, world_chance(world, 2));
    }
}

static inline void world_end(struct spill_world *world)
{
    undo_log_rollback(&world->undo_log, 0);
    world->store->ops->destroy(world->store);
    map_done(&world->map);
    world_truncate(world, 0);
    mem_free(world->log);
    undo_log_done(&world->undo_log);
}

#endif
