/* Compares a timed table with rows on disk with sorted lists of all values that were ever added. */
#include "processors/state/tables/timed_table.h"
#include "tests/unit/processors/state/spill/spill_world.h"

enum { KEYS = 12, TTL = 300, NONE = -1, ITEMS_MAX = 8000, BATCHES = 250 };

/* In the order of their bytes. */
static const struct {
    const char *text;
    size_t len;
} keys[KEYS] = { { "", 0 }, { "\0", 1 }, { "\0\0", 2 }, { "\0\1", 2 }, { "\0\377", 2 }, { "a", 1 },
    { "a\0", 2 }, { "a\0b", 3 }, { "a\1", 2 }, { "ab", 2 }, { "\377", 1 }, { "\377\377", 2 } };

struct item {
    int64_t time;
    int id; /* counts the puts */
    bool null;
};

struct model {
    struct spill_world world; /* must be the first member */
    bool is_table;
    struct list_of_key {
        struct item *items; /* by time and id */
        int count;
    } of[KEYS];
    int next_id, committed_id;
};

static struct timed_table *table_of(struct model *model)
{
    return timed_table_of(model->world.store);
}

static struct state_store *create(struct spill_world *world)
{
    struct timed_table *table =
        timed_table_create(TTL, ((struct model *)world)->is_table, &world->undo_log);
    table->short_bytes = 500;
    return &table->store;
}

static void begin(struct model *model, uint64_t seed)
{
    model->world.create = create;
    model->world.now = 4 * TTL;
    for (int i = 0; i < KEYS; i++)
        model->of[i].items = mem_alloc(ITEMS_MAX * sizeof(struct item));
    world_begin(&model->world, seed);
}

static void end(struct model *model)
{
    world_end(&model->world);
    for (int i = 0; i < KEYS; i++)
        mem_free(model->of[i].items);
}

static struct bytes key_of(int key)
{
    return bytes_of(keys[key].text, keys[key].len);
}

/* ---- the lists ------------------------------------------------------------------------------- */

/* Return the index of the last item of a key that is not after `time`, or NONE. */
static int floor_of(const struct model *model, int key, int64_t time)
{
    int at = model->of[key].count - 1;
    while (at >= 0 && model->of[key].items[at].time > time)
        at--;
    return at;
}

static bool is_gone(const struct model *model, int key, int at, int64_t now)
{
    at += model->is_table;
    return at < model->of[key].count && model->of[key].items[at].time + TTL <= now;
}

static bool has_value(const struct model *model, int key, int at, int64_t now)
{
    return at >= 0 && !model->of[key].items[at].null && !is_gone(model, key, at, now);
}

static void put(struct model *model, int key, int64_t time, bool null)
{
    struct list_of_key *list = &model->of[key];
    struct item item = { time, model->next_id++, null };
    const struct store_row row = { key_of(key),
        null ? bytes_of(NULL, 0) : bytes_of(&item.id, sizeof(item.id)), time,
        (uint64_t)item.id % 3 };
    REQUIRE(timed_table_put(table_of(model), &row) == 0 && list->count < ITEMS_MAX);
    int at = floor_of(model, key, time) + 1;
    memmove(list->items + at + 1, list->items + at, (size_t)(list->count++ - at) * sizeof(item));
    list->items[at] = item;
}

static void forget_from(struct model *model, int id)
{
    for (struct list_of_key *list = model->of; list < model->of + KEYS; list++) {
        int kept = 0;
        for (int i = 0; i < list->count; i++) {
            if (list->items[i].id < id)
                list->items[kept++] = list->items[i];
        }
        list->count = kept;
    }
}

/* ---- checks ---------------------------------------------------------------------------------- */

static bool is_value(struct bytes value, const struct item *item)
{
    return bytes_equal(value, bytes_of(&item->id, sizeof(item->id)));
}

static void check_row(const struct store_row *row, int key, const struct item *item)
{
    REQUIRE(row->key.data && bytes_equal(row->key, key_of(key)) && is_value(row->value, item));
    REQUIRE(row->time == item->time && row->home == (uint64_t)item->id % 3);
}

static int64_t random_time(struct spill_world *world)
{
    return world->now - 2 * TTL + world_below(world, 2 * TTL + 30);
}

static void check_get(struct model *model, int key, int64_t time)
{
    int64_t now = model->world.now;
    int at = floor_of(model, key, time);
    struct bytes value = timed_table_get(table_of(model), key_of(key), time, now);
    REQUIRE(
        has_value(model, key, at, now) ? is_value(value, &model->of[key].items[at]) : !value.data);
}

static void change(struct model *model, int key)
{
    struct spill_world *world = &model->world;
    int64_t time = world->now - world_below(world, 3);
    if (world_chance(world, 5)) /* late, but by less than the time to live */
        time -= world_below(world, TTL / 2);
    else if (world_chance(world, 100))
        time += world_below(world, 3 * TTL);
    put(model, key, time, world_chance(world, 4));
}

/* Return a key. The last ones are so rare that all their values expire. */
static int random_key(struct spill_world *world)
{
    return world_below(world, 1 + world_below(world, 1 + world_below(world, KEYS)));
}

static void check_values(struct model *model, int key)
{
    struct spill_world *world = &model->world;
    const struct list_of_key *list = &model->of[key];
    int64_t from = world_chance(world, 8) ? INT64_MIN : random_time(world);
    int64_t to = world_chance(world, 8) ? INT64_MAX : random_time(world) + 30;
    struct item last = { from, NONE };
    struct timed_scan scan;
    struct store_row row;
    timed_scan_values(&scan, table_of(model), key_of(key), from, to, world->now);
    while (!world_chance(world, 20)) {
        if (world_chance(world, 10))
            change(model, key);
        int at = from == INT64_MIN && last.id == NONE ? 0 : floor_of(model, key, last.time - 1) + 1;
        while (at < list->count &&
               (!has_value(model, key, at, world->now) ||
                   (list->items[at].time == last.time && list->items[at].id <= last.id)))
            at++;
        bool more = at < list->count && list->items[at].time < to;
        REQUIRE(timed_scan_next(&scan, &row) == more);
        if (!more)
            break;
        last = list->items[at];
        check_row(&row, key, &last);
    }
    timed_scan_end(&scan);
}

static void check_keys(struct model *model)
{
    struct spill_world *world = &model->world;
    int low = world_below(world, KEYS), high = world_below(world, 2 * KEYS);
    int64_t time = random_time(world);
    struct timed_scan scan;
    struct store_row row;
    timed_scan_keys(&scan, table_of(model), low ? key_of(low) : bytes_of(NULL, 0),
        high < KEYS ? key_of(high) : bytes_of(NULL, 0), time, world->now);
    high = high < KEYS ? high : KEYS;
    for (int key = low; !world_chance(world, 20); key++) {
        if (world_chance(world, 4))
            change(model, world_below(world, KEYS));
        while (key < high && !has_value(model, key, floor_of(model, key, time), world->now))
            key++;
        REQUIRE(timed_scan_next(&scan, &row) == (key < high));
        if (key >= high)
            break;
        check_row(&row, key, &model->of[key].items[floor_of(model, key, time)]);
    }
    timed_scan_end(&scan);
}

struct reading {
    struct store_read read; /* must be the first member */
    bool seen[ITEMS_MAX];
};

static void note_row(struct store_read *read, const struct state_row *row)
{
    if (!row->value.data)
        return;
    uint32_t id = le_get32(row->value.data);
    REQUIRE(id < ITEMS_MAX && !((struct reading *)read)->seen[id]);
    ((struct reading *)read)->seen[id] = true;
}

static void check_query(struct model *model)
{
    struct spill_world *world = &model->world;
    int only = world_chance(world, 3) ? random_key(world) : NONE;
    int64_t time = world_chance(world, 3) ? world->now + world_below(world, TTL) : READ_ALL_TIMES;
    struct reading reading = { .read = { .time = time, .each = note_row } };
    if (only != NONE)
        reading.read.key = key_of(only);
    world_query(world, &reading.read);
    for (int key = 0; key < KEYS; key++) {
        int floor = floor_of(model, key, time);
        for (int at = 0; at < model->of[key].count; at++) {
            bool seen = reading.seen[model->of[key].items[at].id];
            if (only != NONE && key != only)
                REQUIRE(!seen);
            else if (time == READ_ALL_TIMES) /* expired rows can come until they are dropped */
                REQUIRE(seen || !has_value(model, key, at, world->now));
            else
                REQUIRE(seen == (at == floor && has_value(model, key, at, time)));
        }
    }
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void run_record(struct model *model)
{
    struct spill_world *world = &model->world;
    size_t mark = world->undo_log.count;
    int first_id = model->next_id;
    for (int i = world_below(world, 4); i > 0; i--)
        change(model, random_key(world));
    check_get(model, world_below(world, KEYS), random_time(world));
    check_get(model, world_below(world, KEYS), INT64_MAX);
    if (world_chance(world, 3))
        check_values(model, world_below(world, KEYS));
    if (world_chance(world, 8))
        check_keys(model);
    if (world_chance(world, 5)) {
        undo_log_rollback(&world->undo_log, mark);
        forget_from(model, first_id);
    }
}

static void run(uint64_t seed)
{
    struct model model = { .is_table = seed % 2 };
    struct spill_world *world = &model.world;
    begin(&model, seed);
    for (int batch = 0; batch < BATCHES; batch++) {
        for (int i = world_below(world, 6); i > 0; i--)
            run_record(&model);
        bool commit = !world_chance(world, 6);
        world->now += world_below(world, seed / 2 % 2 ? 100 : 15);
        world_finish(world, commit);
        if (!commit)
            forget_from(&model, model.committed_id);
        model.committed_id = model.next_id;
        if (world_chance(world, 15))
            check_query(&model);
        world_disturb(world);
    }
    world_restart(world, false);
    for (int key = 0; key < KEYS; key++)
        check_get(&model, key, INT64_MAX);
    end(&model);
}

TEST(spill_timed, agrees_with_lists)
{
    for (uint64_t seed = 1; seed <= world_seeds(12); seed++)
        run(seed);
}

TEST(spill_timed, old_values_leave_the_map_and_the_changelog)
{
    for (int is_table = 0; is_table < 2; is_table++) {
        struct model model = { .is_table = is_table };
        struct spill_world *world = &model.world;
        begin(&model, 1);
        put(&model, 0, world->now, false); /* stays in a table */
        for (int i = 0; i < 20 * TTL; i++) {
            put(&model, 1 + i % (KEYS - 1), world->now++, i % 7 == 0);
            world_finish(world, true);
            if (i % 30 == 29)
                world_flush(world, true);
            REQUIRE(world->map.count <= 2 * TTL);
            REQUIRE(world->log_count - world->log_start <= (is_table ? 10 * TTL : TTL + TTL / 4));
        }
        world_restart(world, false);
        for (int key = 0; key < KEYS; key++)
            check_get(&model, key, INT64_MAX);
        end(&model);
    }
}

TEST(spill_timed, keeps_the_longest_keys)
{
    static const uint8_t zeros[STORE_KEY_MAX + 1];
    struct model model = { 0 };
    begin(&model, 1);
    int64_t now = model.world.now;
    const struct store_row row = { bytes_of(zeros, STORE_KEY_MAX), bytes_text("v"), now };
    cr_assert_eq(timed_table_put(table_of(&model), &row), 0);
    world_finish(&model.world, true);
    world_flush(&model.world, true);
    cr_assert(bytes_equal_text(timed_table_get(table_of(&model), row.key, now, now), "v"));
    cr_assert_null(
        timed_table_get(table_of(&model), bytes_of(zeros, sizeof(zeros)), now, now).data);
    end(&model);
}
