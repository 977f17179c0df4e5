/* Compares a key-value table with rows on disk with an array. */
#include <errno.h>

#include "processors/state/tables/kv_table.h"
#include "tests/unit/processors/state/spill/spill_world.h"

enum { KEYS = 120, OF_GROUP = 4, TTL = 400, NONE = -1, KEY_SIZE = 2 + KV_GROUP_SUFFIX };

struct rows {
    struct {
        int64_t value, time;
    } of[KEYS];
};

struct model {
    struct spill_world world; /* must be the first member */
    int64_t ttl_ms;
    bool grouped;
    struct rows rows, committed;
};

static struct kv_table *table_of(struct model *model)
{
    return container_of(model->world.store, struct kv_table, store);
}

static struct state_store *create(struct spill_world *world)
{
    const struct model *model = (struct model *)world;
    struct kv_table *table = kv_table_create(model->ttl_ms, &world->undo_log);
    table->log.short_bytes = 500;
    table->grouped = model->grouped;
    return &table->store;
}

static void begin(struct model *model, uint64_t seed)
{
    model->world.create = create;
    for (int i = 0; i < KEYS; i++)
        model->rows.of[i].value = NONE;
    model->committed = model->rows;
    world_begin(&model->world, seed);
}

/* Return a key, or a bound of a scan. The keys have the order of the numbers. Without groups they
 * are empty, or begin with each other. */
static struct bytes key_of(const struct model *model, int number, bool bound, uint8_t to[KEY_SIZE])
{
    memset(to, 0, KEY_SIZE);
    if (!model->grouped) {
        to[0] = (uint8_t)(number / OF_GROUP);
        return bytes_of(to, (size_t)(number % OF_GROUP) + (number >= OF_GROUP));
    }
    to[1] = (uint8_t)(number / OF_GROUP);
    to[1 + KV_GROUP_BOUND] = (uint8_t)(number % OF_GROUP);
    return bytes_of(to, bound ? 2 + KV_GROUP_BOUND : KEY_SIZE);
}

/* Return the number of bytes of a value. Those of 8 bytes are counts. */
static size_t size_of(int64_t value)
{
    return value < 1000 ? 8 : 9 + (size_t)value % 20;
}

static bool is_value(struct bytes bytes, int64_t value)
{
    return bytes.len == size_of(value) && (int64_t)be_get64(bytes.data) == value;
}

static bool lives(const struct model *model, int number, int64_t now)
{
    return model->rows.of[number].value != NONE &&
           (!model->ttl_ms || model->rows.of[number].time + model->ttl_ms > now);
}

static void put(struct model *model, int number, int64_t value, int64_t time)
{
    uint8_t key[KEY_SIZE], bytes[32] = { 0 };
    be_put64(bytes, (uint64_t)value);
    const struct store_row row = { key_of(model, number, false, key),
        value == NONE ? bytes_of(NULL, 0) : bytes_of(bytes, size_of(value)), time,
        (uint64_t)number % 3 };
    REQUIRE(kv_table_put(table_of(model), &row) == 0);
    model->rows.of[number].value = value;
    model->rows.of[number].time = time;
}

static void add(struct model *model, int number, int64_t now)
{
    uint8_t key[KEY_SIZE];
    int64_t old = model->rows.of[number].value, sum;
    const struct store_row row = { key_of(model, number, false, key), .time = now,
        .home = (uint64_t)number % 3 };
    REQUIRE(kv_table_add(table_of(model), &row, 1, now, &sum) == 0);
    REQUIRE(sum == (lives(model, number, now) && size_of(old) == 8 ? old : 0) + 1);
    model->rows.of[number].value = sum;
    model->rows.of[number].time = now;
}

static void check_get(struct model *model, int number, int64_t now)
{
    uint8_t key[KEY_SIZE];
    struct bytes value = kv_table_get(table_of(model), key_of(model, number, false, key), now);
    REQUIRE(
        lives(model, number, now) ? is_value(value, model->rows.of[number].value) : !value.data);
}

static void change(struct model *model)
{
    struct spill_world *world = &model->world;
    int number = world_below(world, 1 + world_below(world, KEYS)), what = world_below(world, 8);
    int64_t time =
        world->now + (world_chance(world, 20) ? world_below(world, 6 * TTL) - 2 * TTL : 0);
    if (what < 3)
        put(model, number, 1000 + world_below(world, 1000), time);
    else if (what < 5)
        put(model, number, NONE, time);
    else if (what < 7)
        add(model, number, world->now);
    else
        check_get(model, number, world->now + world_below(world, 50));
}

/* Scan the keys from `low` to `high`, and perhaps change the table meanwhile. */
static void check_scan(struct model *model, int low, int high)
{
    struct spill_world *world = &model->world;
    uint8_t low_key[KEY_SIZE], high_key[KEY_SIZE], key[KEY_SIZE];
    int64_t now = world->now + world_below(world, 50);
    int mode = world_below(world, 5);
    struct kv_scan scan;
    struct store_row row;
    kv_scan_begin(&scan, table_of(model),
        low ? key_of(model, low, true, low_key) : bytes_of(NULL, 0),
        high < KEYS ? key_of(model, high, true, high_key) : bytes_of(NULL, 0), now);
    for (int i = low; !world_chance(world, 30); i++) {
        if (mode == 0)
            change(model);
        while (i < high && !lives(model, i, now))
            i++;
        REQUIRE(kv_scan_next(&scan, &row) == (i < high));
        if (i >= high)
            break;
        REQUIRE(bytes_equal(row.key, key_of(model, i, false, key)));
        REQUIRE(is_value(row.value, model->rows.of[i].value));
        REQUIRE(row.time == model->rows.of[i].time && row.home == (uint64_t)i % 3);
        if (mode == 1)
            put(model, i, NONE, now);
    }
    kv_scan_end(&scan);
}

struct reading {
    struct store_read read; /* must be the first member */
    struct model *model;
    int seen[KEYS];
};

static void note_row(struct store_read *read, const struct state_row *row)
{
    struct reading *reading = (struct reading *)read;
    uint8_t key[KEY_SIZE];
    int i = 0;
    while (i < KEYS && !bytes_equal(row->key, key_of(reading->model, i, false, key)))
        i++;
    REQUIRE(i < KEYS && !reading->seen[i]++);
    if (lives(reading->model, i, reading->model->world.now))
        REQUIRE(is_value(row->value, reading->model->rows.of[i].value));
    else /* memory can have an expired row that is not dropped yet */
        REQUIRE(reading->model->ttl_ms && !reading->model->world.attached);
}

static void check_query(struct model *model)
{
    uint8_t key[KEY_SIZE];
    int only = world_chance(&model->world, 2) ? world_below(&model->world, KEYS) : NONE;
    struct reading reading = { .read = { .time = READ_ALL_TIMES, .each = note_row },
        .model = model };
    if (only != NONE)
        reading.read.key = key_of(model, only, false, key);
    world_query(&model->world, &reading.read);
    for (int i = 0; i < KEYS; i++) {
        bool wanted = only == NONE || i == only;
        REQUIRE(wanted ? reading.seen[i] || !lives(model, i, model->world.now) : !reading.seen[i]);
    }
}

static void run_record(struct model *model)
{
    struct spill_world *world = &model->world;
    size_t mark = world->undo_log.count;
    struct rows before = model->rows;
    for (int i = world_below(world, 6); i > 0; i--)
        change(model);
    int low = world_chance(world, 3) ? 0 : world_below(world, KEYS);
    if (world_chance(world, 4))
        check_scan(model, low, world_chance(world, 3) ? KEYS : world_below(world, KEYS));
    low = world_below(world, KEYS / OF_GROUP) * OF_GROUP;
    check_scan(model, low, low + OF_GROUP - 1);
    if (world_chance(world, 5)) {
        undo_log_rollback(&world->undo_log, mark);
        model->rows = before;
    }
}

static void run(uint64_t seed)
{
    struct model model = { .ttl_ms = seed % 2 ? TTL : 0, .grouped = seed / 2 % 2 };
    struct spill_world *world = &model.world;
    begin(&model, seed);
    for (int batch = 0; batch < 300; batch++) {
        for (int i = world_below(world, 6); i > 0; i--)
            run_record(&model);
        bool commit = !world_chance(world, 6);
        world->now += world_below(world, 20);
        world_finish(world, commit);
        model.rows = model.committed = commit ? model.rows : model.committed;
        if (world_chance(world, 15))
            check_query(&model);
        world_disturb(world);
    }
    world_restart(world, false);
    for (int i = 0; i < KEYS; i++)
        check_get(&model, i, world->now);
    cr_assert_gt(world->log_start, 0);
    world_end(world);
}

TEST(spill_kv, agrees_with_an_array)
{
    for (uint64_t seed = 1; seed <= world_seeds(12); seed++)
        run(seed);
}

TEST(spill_kv, rows_that_never_change_keep_no_long_changelog)
{
    enum { CHANGES = 100 * KEYS };
    struct model model = { .grouped = true };
    struct spill_world *world = &model.world;
    begin(&model, 1);
    for (int i = 0; i < CHANGES; i++) {
        put(&model, i < KEYS ? i : i % 5, 1, 0);
        if (i % 4 == 3)
            world_finish(world, true);
        if (i % 40 == 39)
            world_flush(world, true);
        if (i % 1000 == 999)
            world_restart(world, true);
        REQUIRE(world->log_count - world->log_start <= 7 * KEYS);
    }
    cr_assert_leq(world->log_count, CHANGES + CHANGES / 2);
    world_restart(world, false);
    for (int i = 0; i < KEYS; i++)
        check_get(&model, i, 0);
    world_end(world);
}

static void put_number(struct model *model, uint32_t number, bool exists)
{
    uint8_t key[KEY_SIZE + 2] = { 0 };
    be_put32(key, number);
    const struct store_row row = { bytes_of(key, sizeof(key)),
        bytes_of(exists ? "v" : NULL, exists), model->world.now };
    REQUIRE(kv_table_put(table_of(model), &row) == 0);
}

TEST(spill_kv, expired_rows_leave_the_map_and_the_changelog)
{
    struct model model = { .ttl_ms = TTL };
    struct spill_world *world = &model.world;
    begin(&model, 1);
    for (uint32_t i = 0; i < 20 * TTL; i++) {
        put_number(&model, (uint32_t)random_u64(&world->random), true);
        world->now++;
        world_finish(world, true);
        if (i % 50 == 49)
            world_flush(world, true);
        REQUIRE(world->map.count <= 2 * TTL);
        REQUIRE(world->log_count - world->log_start <= TTL + TTL / 4);
    }
    cr_assert_eq(world->log_count, 20 * TTL, "no row is written twice");
    cr_assert_eq(world->store->bytes, 0);
    world_end(world);
}

/* Return whether a group has rows. */
static bool scan_group(struct model *model, uint32_t number)
{
    uint8_t low[4 + KV_GROUP_BOUND] = { 0 }, high[4 + KV_GROUP_BOUND] = { [4] = 1 };
    struct kv_scan scan;
    struct store_row row;
    be_put32(low, number);
    be_put32(high, number);
    kv_scan_begin(
        &scan, table_of(model), bytes_of(low, sizeof(low)), bytes_of(high, sizeof(high)), 0);
    bool found = kv_scan_next(&scan, &row);
    kv_scan_end(&scan);
    return found;
}

TEST(spill_kv, scans_of_missing_groups_seldom_read_the_map)
{
    enum { ROWS = 2000 };
    struct model model = { .grouped = true };
    begin(&model, 1);
    for (uint32_t i = 0; i < ROWS; i++)
        put_number(&model, 2 * i, true);
    world_finish(&model.world, true);
    world_flush(&model.world, true);
    world_restart(&model.world, true);
    cr_assert_eq(model.world.map.reads, 0, "a restart reads no rows");
    for (uint32_t i = 2 * ROWS; i-- > 0;)
        REQUIRE(scan_group(&model, i) == (i % 2 == 0));
    model.world.map.reads = 0;
    for (uint32_t i = 0; i < ROWS; i++)
        REQUIRE(!scan_group(&model, 2 * i + 1));
    cr_assert_lt(model.world.map.reads, ROWS / 20);
    world_end(&model.world);
}

TEST(spill_kv, new_keys_seldom_read_the_map)
{
    enum { ROWS = 20000 };
    struct model model = { 0 };
    size_t gets = 0;
    begin(&model, 1);
    for (uint32_t i = 0; i < ROWS; i++) {
        uint8_t key[4];
        int64_t count;
        size_t before = model.world.map.gets;
        be_put32(key, i % (ROWS - 100));
        const struct store_row row = { .key = bytes_of(key, sizeof(key)) };
        REQUIRE(kv_table_add(table_of(&model), &row, 1, 0, &count) == 0);
        REQUIRE(count == 1 + i / (ROWS - 100));
        gets += model.world.map.gets - before;
        if (i % 1000 == 999) {
            world_finish(&model.world, true);
            world_flush(&model.world, true);
        }
    }
    cr_assert_lt(gets, ROWS / 10);
    world_end(&model.world);
}

TEST(spill_kv, a_queue_does_not_read_its_deleted_rows_again)
{
    enum { ROWS = 1000 };
    struct model model = { 0 };
    struct kv_scan scan;
    struct store_row row;
    begin(&model, 1);
    for (uint32_t i = 0; i < ROWS; i++)
        put_number(&model, i, true);
    world_finish(&model.world, true);
    world_flush(&model.world, true);
    for (uint32_t i = 0; i < ROWS; i++) {
        kv_scan_begin(&scan, table_of(&model), bytes_of(NULL, 0), bytes_of(NULL, 0), 0);
        REQUIRE(kv_scan_next(&scan, &row) && be_get32(row.key.data) == i);
        kv_scan_end(&scan);
        put_number(&model, i, false);
        world_finish(&model.world, true);
    }
    cr_assert_lt(model.world.map.reads, 5 * ROWS);
    world_end(&model.world);
}

TEST(spill_kv, refuses_the_meta_data_of_another_store)
{
    struct model model = { 0 };
    begin(&model, 1);
    disk_map_set_meta(&model.world.map, bytes_text("something else"));
    cr_assert_eq(model.world.store->ops->attach(model.world.store, &model.world.map), -EBADMSG);
    world_end(&model.world);
}
