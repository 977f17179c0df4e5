/* Compares a timed table with an array of all values that were ever added. Changes, undo, write
 * batches, expiry, scans and restarts come in random order. */
#include "processors/state/tables/timed_table.h"

#include <errno.h>
#include <stdio.h>

#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { KEYS = 30, TTL = 1000, NONE = -1, VALUE_MAX = 40000 };

struct item {
    int key, value; /* value NONE: null */
    int64_t time;
};

struct record {
    uint8_t *bytes;
    size_t key_len, value_len;
    uint64_t home;
};

struct world {
    struct timed_table *table;
    struct undo_log undo_log;
    struct random random;
    bool is_table;
    int value_size; /* values are padded to this size */
    int speed;      /* greatest time between two records */
    int64_t now;
    struct item *items; /* in the order of insertion */
    size_t count, capacity, committed;
    struct record *log; /* the changelog */
    size_t log_count, log_capacity, log_start;
};

static const struct bytes null_bytes = { NULL, 0 };

static struct bytes key_of(int number, char to[8])
{
    /* The keys have the same order as the numbers. */
    return bytes_of(to, (size_t)snprintf(to, 8, "k%04d", number));
}

static uint64_t home_of(const struct item *item)
{
    return item->value % 3 ? HOME_ROW_KEY : (uint64_t)item->value + 5;
}

/* ---- the array ------------------------------------------------------------------------------- */

/* Return the item of a key that comes directly after `item` in the order of time and insertion;
 * after the time `from`, if `item` is NULL. */
static const struct item *next_item(
    const struct world *world, int key, const struct item *item, int64_t from)
{
    const struct item *best = NULL;
    int64_t time = item ? item->time : from;
    for (size_t i = 0; i < world->count; i++) {
        const struct item *at = &world->items[i];
        if (at->key == key && (at->time > time || (at->time == time && item && at > item)) &&
            (!best || at->time < best->time))
            best = at;
    }
    return best;
}

/* Return the last item of a key whose time is not after `time`. */
static const struct item *floor_item(const struct world *world, int key, int64_t time)
{
    const struct item *best = NULL;
    for (size_t i = 0; i < world->count; i++) {
        const struct item *at = &world->items[i];
        if (at->key == key && at->time <= time && (!best || at->time >= best->time))
            best = at;
    }
    return best;
}

static bool is_visible(const struct world *world, const struct item *item, int64_t now)
{
    if (!item || item->value == NONE)
        return false;
    const struct item *gone_by = world->is_table ? next_item(world, item->key, item, 0) : item;
    return !gone_by || gone_by->time + TTL > now;
}

/* ---- checks ---------------------------------------------------------------------------------- */

static void check_value(struct bytes value, const struct item *item)
{
    char text[16];
    int len = snprintf(text, sizeof(text), "%d,", item->value);
    cr_assert(value.len >= (size_t)len && memcmp(value.data, text, (size_t)len) == 0);
}

static void check_row(const struct store_row *row, const struct item *item)
{
    char key[8];
    cr_assert(bytes_equal(row->key, key_of(item->key, key)));
    cr_assert_eq(row->time, item->time);
    cr_assert_eq(row->home, home_of(item));
    check_value(row->value, item);
}

static void check_lookups(struct world *world)
{
    char key[8];
    for (int i = 0; i < KEYS; i++) {
        int64_t time = random_between(&world->random, world->now - 2 * TTL, world->now + 20);
        const struct item *item = floor_item(world, i, time);
        struct bytes value = timed_table_get(world->table, key_of(i, key), time, world->now);
        cr_assert_eq(value.data != NULL, is_visible(world, item, world->now));
        if (value.data)
            check_value(value, item);
    }
}

static void check_scan_of_values(struct world *world)
{
    char key[8];
    int number = (int)random_below(&world->random, KEYS);
    int64_t from = random_between(&world->random, world->now - 2 * TTL, world->now + 20);
    int64_t to = random_between(&world->random, from - 1, world->now + 40);
    struct timed_scan scan;
    struct store_row row;
    timed_scan_values(&scan, world->table, key_of(number, key), from, to, world->now);
    const struct item *item = next_item(world, number, NULL, from - 1);
    for (; item && item->time < to; item = next_item(world, number, item, 0)) {
        if (!is_visible(world, item, world->now))
            continue;
        cr_assert(timed_scan_next(&scan, &row));
        check_row(&row, item);
    }
    cr_assert_not(timed_scan_next(&scan, &row));
}

static void check_scan_of_keys(struct world *world)
{
    char low_text[8], high_text[8];
    int low = (int)random_below(&world->random, KEYS);
    int high = (int)random_between(&world->random, low, KEYS);
    int64_t time = random_between(&world->random, world->now - TTL, world->now + 20);
    struct timed_scan scan;
    struct store_row row;
    timed_scan_keys(&scan, world->table, low ? key_of(low, low_text) : null_bytes,
        high < KEYS ? key_of(high, high_text) : null_bytes, time, world->now);
    for (int i = low; i < high; i++) {
        const struct item *item = floor_item(world, i, time);
        if (!is_visible(world, item, world->now))
            continue;
        cr_assert(timed_scan_next(&scan, &row));
        check_row(&row, item);
    }
    cr_assert_not(timed_scan_next(&scan, &row));
}

/* ---- changes --------------------------------------------------------------------------------- */

static void put(struct world *world, int key, int64_t time, int value)
{
    static char padded[VALUE_MAX]; /* only the start changes */
    char key_text[8];
    struct item item = { key, value, time < 0 ? 0 : time };
    int len = snprintf(padded, sizeof(padded), "%d,", value);
    size_t size = (size_t)(len > world->value_size ? len : world->value_size);
    struct store_row row = { .key = key_of(key, key_text),
        .value = value == NONE ? null_bytes : bytes_of(padded, size),
        .time = item.time,
        .home = home_of(&item) };
    cr_assert_eq(timed_table_put(world->table, &row), 0);
    mem_grow(world->items, &world->capacity, world->count + 1);
    world->items[world->count++] = item;
}

static void log_row(void *context, const struct store_row *row)
{
    struct world *world = context;
    mem_grow(world->log, &world->log_capacity, world->log_count + 1);
    struct record *record = &world->log[world->log_count++];
    *record = (struct record){ mem_alloc(row->key.len + row->value.len), row->key.len,
        row->value.len, row->home };
    memcpy(record->bytes, row->key.data, row->key.len);
    memcpy(record->bytes + row->key.len, row->value.data, row->value.len);
}

static void truncate_log(struct world *world, size_t count)
{
    while (world->log_count > count)
        mem_free(world->log[--world->log_count].bytes);
}

/* End the write batch. A write batch can also fail after its changes were written. */
static void finish(struct world *world, bool write, bool commit)
{
    struct state_store *store = timed_table_store(world->table);
    size_t before = world->log_count;
    if (write) {
        store->ops->each_change(store, log_row, world);
        int64_t start = store->ops->changelog_start(store);
        if (commit)
            world->log_start = start == INT64_MAX ? world->log_count : (size_t)start;
    }
    if (!commit) {
        undo_log_rollback(&world->undo_log, 0);
        truncate_log(world, before);
        world->count = world->committed;
    }
    store->ops->clear_changes(store);
    undo_log_discard(&world->undo_log);
    world->committed = world->count;
    cr_assert_eq(store->dirty_bytes, 0);
    store->ops->expire(store, world->now - (int64_t)random_below(&world->random, 50));
    store->log_next = (int64_t)world->log_count;
}

static void create(struct world *world)
{
    world->table = timed_table_create(TTL, world->is_table, &world->undo_log);
}

static void destroy(struct world *world)
{
    timed_table_store(world->table)->ops->destroy(timed_table_store(world->table));
}

static void restart(struct world *world)
{
    destroy(world);
    create(world);
    struct state_store *store = timed_table_store(world->table);
    for (size_t i = world->log_start; i < world->log_count; i++) {
        const struct record *record = &world->log[i];
        struct store_row row = { .key = bytes_of(record->bytes, record->key_len),
            .value = bytes_of(record->bytes + record->key_len, record->value_len),
            .home = record->home };
        cr_assert_eq(store->ops->restore(store, &row, (int64_t)i), 0);
    }
    store->log_next = (int64_t)world->log_count;
    store->ops->expire(store, world->now);
}

static void end(struct world *world)
{
    destroy(world);
    truncate_log(world, 0);
    undo_log_done(&world->undo_log);
    mem_free(world->items);
    mem_free(world->log);
}

/* ---- tests ----------------------------------------------------------------------------------- */

static int64_t random_time(struct world *world)
{
    if (random_chance(&world->random, 1, 8)) /* late, but not later than the time to live */
        return world->now - (int64_t)random_below(&world->random, TTL / 2);
    if (random_chance(&world->random, 1, 40)) /* far ahead of the others */
        return world->now + (int64_t)random_below(&world->random, 20 * TTL);
    return world->now - (int64_t)random_below(&world->random, 4);
}

/* Return a key. Some keys come more often than others. */
static int random_key(struct world *world)
{
    return (int)random_below(&world->random, 1 + random_below(&world->random, KEYS));
}

static void run_step(struct world *world)
{
    size_t mark = world->undo_log.count, before = world->count;
    world->now += (int64_t)random_below(&world->random, (uint64_t)world->speed);
    for (uint64_t i = random_below(&world->random, 5); i-- > 0;) {
        int value = random_chance(&world->random, 1, 5) ? NONE : (int)world->count;
        put(world, random_key(world), random_time(world), value);
    }
    if (random_chance(&world->random, 1, 5)) {
        undo_log_rollback(&world->undo_log, mark);
        world->count = before;
    }
    if (random_chance(&world->random, 1, 5))
        check_lookups(world);
    if (random_chance(&world->random, 1, 5))
        check_scan_of_values(world);
    if (random_chance(&world->random, 1, 20))
        check_scan_of_keys(world);
    if (random_chance(&world->random, 1, 8))
        finish(world, random_chance(&world->random, 1, 2), false);
    else if (random_chance(&world->random, 1, 4))
        finish(world, true, true);
}

static void run(uint64_t seed, bool is_table, int value_size, int speed)
{
    struct world world = { .random = random_seeded(seed),
        .is_table = is_table,
        .value_size = value_size,
        .speed = speed,
        .now = 5 };
    create(&world);
    for (int step = 0; step < 500; step++) {
        run_step(&world);
        if (random_chance(&world.random, 1, 40)) {
            finish(&world, true, true);
            restart(&world);
            check_lookups(&world);
        }
    }
    finish(&world, true, true);
    restart(&world);
    for (int i = 0; i < 10; i++) {
        check_lookups(&world);
        check_scan_of_values(&world);
        check_scan_of_keys(&world);
    }
    end(&world);
}

TEST(timed_table, agrees_with_an_array)
{
    for (uint64_t seed = 1; seed <= 30; seed++)
        run(seed, seed % 2, 0, 20);
}

/* With large values the changelog becomes long, so old rows are written again. */
TEST(timed_table, agrees_with_an_array_when_values_are_large)
{
    for (uint64_t seed = 1; seed <= 10; seed++)
        run(seed, seed % 2, VALUE_MAX, TTL / 3);
}

/* ---- the start of the changelog -------------------------------------------------------------- */

/* Write so many large values of one key that old rows must be written again. */
static void write_much(struct world *world, int key)
{
    world->value_size = VALUE_MAX;
    for (int i = 0; i < 100; i++) {
        world->now += 2 * TTL;
        put(world, key, world->now, i);
        finish(world, true, i % 3 > 0);
    }
    world->value_size = 0;
}

static void check_start_moves(bool is_table)
{
    struct world world = { .random = random_seeded(1), .is_table = is_table, .now = 5 };
    create(&world);
    for (int i = 1; i < KEYS; i++) /* in a stream, these values are far ahead */
        put(&world, i, is_table ? 5 : 1000 * TTL, i);
    finish(&world, true, true);
    for (int i = 0; i < 3; i++) {
        write_much(&world, 0);
        size_t bytes = 0;
        for (size_t j = world.log_start; j < world.log_count; j++)
            bytes += world.log[j].value_len;
        cr_assert(bytes < 2 << 20);
        cr_assert(world.log_count - world.log_start < 80);
        restart(&world);
        check_lookups(&world);
    }
    end(&world);
}

TEST(timed_table, old_rows_do_not_keep_the_whole_changelog)
{
    check_start_moves(true);
    check_start_moves(false);
}

enum { DELETED, STAYS, FILLS };

/* Check that the key DELETED is gone, also after a restart. */
static void check_deleted(struct world *world)
{
    for (int i = 0; i < 3; i++) {
        world->now += 2 * TTL;
        put(world, FILLS, world->now, 0);
        finish(world, true, true);
    }
    cr_assert(world->log_start > 1);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(world->table->key_count, 2);
        restart(world);
    }
}

TEST(timed_table, late_values_of_deleted_keys_are_not_restored)
{
    struct world world = { .random = random_seeded(1), .is_table = true, .now = 20 };
    create(&world);
    put(&world, DELETED, 10, 1);
    put(&world, DELETED, 20, NONE);
    world.value_size = VALUE_MAX; /* this value fills the segment of the log */
    put(&world, FILLS, 20, 1);
    world.value_size = 0;
    finish(&world, true, true);
    put(&world, STAYS, 20, 1);
    put(&world, DELETED, 15, 2);
    finish(&world, true, true);
    check_deleted(&world);
    end(&world);
}

TEST(timed_table, a_scan_shows_the_changes_ahead_of_it)
{
    struct world world = { .random = random_seeded(1), .now = 5 };
    struct timed_scan keys, values;
    struct store_row row;
    create(&world);
    put(&world, 0, 5, 1);
    put(&world, 0, 6, 2);
    put(&world, 1, 5, 3);
    timed_scan_keys(&keys, world.table, null_bytes, null_bytes, 10, 10);
    timed_scan_values(&values, world.table, bytes_text("k0000"), INT64_MIN, INT64_MAX, 10);
    cr_assert(timed_scan_next(&keys, &row));
    cr_assert(timed_scan_next(&values, &row));
    cr_assert_eq(timed_table_put(world.table, &row), 0); /* key and value point into the table */
    cr_assert(bytes_equal_text(timed_table_get(world.table, row.key, 5, 10), "1,"));
    put(&world, 0, 4, 4);
    put(&world, 1, 7, NONE);
    put(&world, 2, 7, 5);
    cr_assert(timed_scan_next(&keys, &row) && bytes_equal_text(row.value, "5,"));
    cr_assert_not(timed_scan_next(&keys, &row));
    cr_assert(timed_scan_next(&values, &row) && bytes_equal_text(row.value, "1,"));
    cr_assert(timed_scan_next(&values, &row) && bytes_equal_text(row.value, "2,"));
    cr_assert_not(timed_scan_next(&values, &row));
    finish(&world, true, true);
    end(&world);
}

TEST(timed_table, frees_memory_and_refuses_what_is_not_valid)
{
    struct world world = { .random = random_seeded(1), .now = 5 };
    create(&world);
    struct state_store *store = timed_table_store(world.table);
    size_t before = store->bytes;
    for (int i = 0; i < 100000; i++) {
        put(&world, i, 5, i);
        if (i % 1000 == 999)
            finish(&world, true, true);
    }
    cr_assert(store->bytes > before);
    store->ops->expire(store, 5 + TTL);
    cr_assert_eq(store->bytes, before);
    cr_assert_eq(store->ops->changelog_start(store), INT64_MAX);

    struct store_row row = { .value = bytes_text("1") };
    cr_assert_eq(timed_table_put(world.table, &row), -EINVAL);
    row = (struct store_row){ .key = bytes_text("a"), .time = -1 };
    cr_assert_eq(timed_table_put(world.table, &row), -EINVAL);
    static const uint8_t zeros[20] = { 0 };
    row = (struct store_row){ .key = bytes_of(zeros, 13), .value = bytes_of(zeros, 1) };
    cr_assert_eq(store->ops->restore(store, &row, 0), 0);
    row.value.len = 2; /* a null value has no bytes */
    cr_assert_eq(store->ops->restore(store, &row, 0), -EBADMSG);
    row.value = null_bytes;
    cr_assert_eq(store->ops->restore(store, &row, 0), -EBADMSG);
    row = (struct store_row){ .key = bytes_of(zeros, 11), .value = bytes_of(zeros, 1) };
    cr_assert_eq(store->ops->restore(store, &row, 0), -EBADMSG);
    end(&world);
}
