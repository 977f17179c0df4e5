/*
 * Lookups behind internal topics: each order must find the price that its product had at its time,
 * however fast the tasks are that pass the orders or the prices on.
 */
#include "protocol/base/murmur2.h"
#include "tests/unit/processors/engine/internal_modules.h"

/* Orders are id -> product. Prices are product -> price. */
static int rekey(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_emit(t, 0, r->value, r->key);
    return MR_OK;
}

static int forward(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_emit(t, 0, r->key, r->value);
    return MR_OK;
}

/* An order whose id begins with 't' looks its price up 25 ms later, in a timer. */
static int look(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        if (r->value.p[0] == 't')
            mr_timer_at(t, r->key, 0, r->ts + 25);
        else
            mr_emit(t, 0, r->value, mr_get(t, 0, r->key));
    }
    return MR_OK;
}

static int look_later(mr_task *t, const mr_timer *timer)
{
    mr_emit(t, 0, mr_bytes("timer", 5), mr_get(t, 0, timer->key));
    return MR_OK;
}

#define INPUT(name, role, topic)                                                                   \
    static const mr_in_decl name = { sizeof(name), role, 0, 0, 0, topic }
#define OUTPUT(name, flags, topic)                                                                 \
    static const mr_out_decl name##_decl = { sizeof(mr_out_decl), flags, topic, 0, 0 };            \
    LIST(mr_out_decl, name, &name##_decl)
INPUT(by_product, MR_IN_STREAM, "by-product");
INPUT(prices, MR_IN_TABLE, "prices");
INPUT(price_records, MR_IN_STREAM, "prices");
INPUT(moved_prices, MR_IN_TABLE, "moved");
OUTPUT(to_by_product, MR_TOPIC_INTERNAL, "by-product");
OUTPUT(to_moved, MR_TOPIC_INTERNAL, "moved");
OUTPUT(to_priced, 0, "priced");
static const mr_store_decl table = { .size = sizeof(table), .kind = MR_STORE_KV, .name = "prices" };
LIST(mr_store_decl, table_only, &table);
LIST(mr_in_decl, mover_in, &price_records);
LIST(mr_in_decl, direct_in, &by_product, &prices);
LIST(mr_in_decl, moved_in, &by_product, &moved_prices);

static const mr_processor rekeyer = { sizeof(rekeyer), 0, "rekey", "1", "", lines_in, to_by_product,
    .batch = rekey };
static const mr_processor mover = { sizeof(mover), 0, "move", "1", "", mover_in, to_moved,
    .batch = forward };
static const mr_processor direct = { sizeof(direct), 0, "look", "1", "", direct_in, to_priced,
    table_only, .batch = look, .timer = look_later };
static const mr_processor moved = { sizeof(moved), 0, "look", "1", "", moved_in, to_priced,
    table_only, .batch = look, .timer = look_later };
LIST(mr_processor, stream_list, &rekeyer, &direct);
LIST(mr_processor, both_list, &rekeyer, &mover, &moved);
MODULE(stream_moves, "stream", stream_list);
MODULE(both_move, "both", both_list);
LIST(mr_module, lookup_modules, &stream_moves, &both_move);

static const char *const products[] = { "tea", "rice", "salt", "milk", "figs" };
enum { ORDERS = 300, START_MS = 1000000 };

static struct engine *begin_lookups(uint64_t seed)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    engine_begin(engine, seed, lookup_modules);
    engine->config.unread_bytes_max = seed % 2 ? 0 : 1000;
    engine_open(engine);
    engine_make_topic(engine, "lines", PARTITIONS);
    engine_make_topic(engine, "prices", PARTITIONS);
    engine_make_topic(engine, "priced", 1);
    return engine;
}

static void set_price(struct engine *engine, int64_t ts, const char *product, const char *price)
{
    const struct engine_record record = { ts, product, price };
    engine_produce(
        engine, "prices", murmur2_partition(bytes_text(product), PARTITIONS), &record, 1);
}

static void order(
    struct engine *engine, int32_t partition, int64_t ts, const char *id, const char *product)
{
    const struct engine_record record = { ts, id, product };
    engine_produce(engine, "lines", partition, &record, 1);
}

/* Produce orders and prices in the order of their time, `pause_ms` apart. Returns the results. */
static char *trade(struct engine *engine, struct random *random, int64_t pause_ms)
{
    char now[ARRAY_COUNT(products)][16] = { "" }, id[16];
    struct out expected = { 0 };
    for (int i = 0; i < ORDERS; i++) {
        int64_t ts = START_MS + 20 * i;
        size_t changed = random_below(random, ARRAY_COUNT(products));
        size_t wanted = random_below(random, ARRAY_COUNT(products));
        bool deletes = random_chance(random, 1, 8);
        (void)snprintf(now[changed], sizeof(now[changed]), "%d", i);
        set_price(engine, ts, products[changed], deletes ? NULL : now[changed]);
        if (deletes)
            now[changed][0] = '\0';
        (void)snprintf(id, sizeof(id), "o%03d", i);
        order(engine, (int32_t)random_below(random, PARTITIONS), ts + 10 * (i % 2), id,
            products[wanted]);
        out_printf(&expected, "%s=%s\n", id, now[wanted]);
        engine_pass(engine, pause_ms);
    }
    out_bytes(&expected, "", 1);
    return (char *)expected.data;
}

static void compare(const char *module, uint64_t seed, bool live)
{
    struct random random = random_seeded(seed);
    struct engine *engine = begin_lookups(seed);
    if (live)
        load(engine, module, NULL);
    char *expected = trade(engine, &random, live ? 20 : 0);
    engine_pass(engine, 100);
    if (!live)
        load(engine, module, NULL);
    for (int crashes = 0; crashes < 3; crashes++) {
        for (uint64_t turns = random_below(&random, 60); turns > 0; turns--)
            (void)engine_turn(engine);
        engine_crash(engine, random_chance(&random, 1, 2));
    }
    engine_pass(engine, 20000);
    expect(engine, "priced", expected);
    cr_assert_eq(engine_info(engine, "look").lag, 0);
    mem_free(expected);
    end(engine);
}

TEST(internal_tables, stored_orders_find_the_prices_of_their_time)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        compare("builtin:stream", seed, false);
        compare("builtin:both", seed, false);
    }
}

TEST(internal_tables, live_orders_find_the_prices_of_their_time)
{
    compare("builtin:stream", 1, true);
    compare("builtin:both", 2, true);
}

TEST(internal_tables, neither_an_order_nor_the_table_waits_for_long)
{
    struct engine *engine = begin_lookups(1);
    load(engine, "builtin:stream", NULL);
    set_price(engine, START_MS, "tea", "1");
    set_price(engine, START_MS + 20, "tea", "2");
    order(engine, 0, START_MS + 10, "o1", "tea");
    engine_pass(engine, 500);
    expect(engine, "priced", "o1=1\n");
    cr_assert_eq(engine_info(engine, "look").lag, 1); /* older orders may come */
    engine_pass(engine, 6000);
    cr_assert_eq(engine_info(engine, "look").lag, 0);
    /* The writers are idle, so the change does not wait, and overtakes the order. */
    set_price(engine, START_MS + 7001, "tea", "3");
    engine_pass(engine, 200);
    cr_assert_eq(engine_info(engine, "look").lag, 0);
    order(engine, 1, START_MS + 7000, "o2", "tea");
    engine_pass(engine, 500);
    expect(engine, "priced", "o1=1\no2=2\n");
    end(engine);
}

TEST(internal_tables, a_timer_finds_the_price_of_its_time)
{
    struct engine *engine = begin_lookups(1);
    for (int i = 0; i < 10; i++)
        set_price(engine, START_MS + 10 * i, "tea", (char[]){ (char)('0' + i), '\0' });
    order(engine, 0, START_MS + 1, "t", "tea");
    load(engine, "builtin:stream", NULL);
    engine_pass(engine, 20000);
    expect(engine, "priced", "timer=2\n");
    end(engine);
}

/* ---- partitions that do not fit -------------------------------------------------------------- */

TEST(internal_tables, a_new_processor_needs_partitions_that_fit)
{
    char error[PROCESSORS_ERROR_SIZE];
    struct engine *engine = begin_lookups(1);
    engine_add_partitions(engine, "prices", PARTITIONS + 1);
    cr_assert_eq(engine_load(engine, "builtin:stream", NULL, NULL, error), -EINVAL);
    cr_assert(strstr(error, "has 4 partitions and the table 'prices' has 5"), "%s", error);
    end(engine);
}

TEST(internal_tables, a_running_processor_continues_with_a_warning)
{
    struct engine *engine = begin_lookups(1);
    load(engine, "builtin:stream", NULL);
    order(engine, 0, START_MS, "o1", "tea");
    engine_pass(engine, 500);
    cr_assert_not(engine_has_logged(engine, "so lookups miss rows"));
    engine_add_partitions(engine, "prices", PARTITIONS + 1);
    engine_pass(engine, 500);
    cr_assert(engine_has_logged(engine, "so lookups miss rows"));
    engine_crash(engine, false);
    order(engine, 0, START_MS, "o2", "tea");
    engine_pass(engine, 500);
    cr_assert_str_eq(engine_info(engine, "look").state, "RUNNING");
    expect(engine, "priced", "o1=\no2=\n");
    end(engine);
}
