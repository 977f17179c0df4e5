/* Tests inputs that are tables: when their changes are visible, and how they survive a restart. */
#include "tests/unit/processors/task/due_first.h"

static const mr_in_decl orders_in = { .size = sizeof(orders_in), .topic = "orders" };
static const mr_in_decl customers_in = {
    .size = sizeof(customers_in), .role = MR_IN_TABLE, .topic = "customers"
};
static const mr_in_decl first_in = {
    .size = sizeof(first_in), .role = MR_IN_TABLE, .flags = MR_IN_FIRST, .topic = "customers"
};
static const mr_store_decl customers = {
    .size = sizeof(customers), .kind = MR_STORE_KV, .name = "customers"
};
LIST(mr_in_decl, joined, &orders_in, &customers_in);
LIST(mr_in_decl, joined_first, &orders_in, &first_in);
LIST(mr_store_decl, customers_only, &customers);
enum { ORDERS, CUSTOMERS };

static int enrich(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[64];
        mr_buf customer = mr_get(t, 0, r->key);
        int n = snprintf(value, sizeof(value), "%.*s+%.*s", (int)r->value.n, r->value.p,
            (int)customer.n, customer.p ? customer.p : "");
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
    }
    return MR_OK;
}

static const mr_processor enriches = { .size = sizeof(enriches),
    .flags = MR_P_ONE_TASK,
    .name = "enriches",
    .inputs = joined,
    .outputs = outs,
    .stores = customers_only,
    .batch = enrich };

static void produce_orders(struct world *world)
{
    produce(world, CUSTOMERS, 10, "ann", "v1");
    produce(world, CUSTOMERS, 20, "ann", "v2");
    produce(world, CUSTOMERS, 30, "ann", NULL);
    produce(world, CUSTOMERS, 40, "ann", "v3");
    produce(world, ORDERS, 5, "ann", "a");
    produce(world, ORDERS, 10, "ann", "b");
    produce(world, ORDERS, 25, "ann", "c");
    produce(world, ORDERS, 35, "ann", "d");
    produce(world, ORDERS, 50, "ann", "e");
}

TEST(task_tables, a_lookup_finds_the_table_as_it_was_at_the_time_of_the_record)
{
    mr_processor processor = due_first(&enriches);
    struct world *world = begin_with(&processor);
    produce_orders(world);
    world_run(world);
    expect_output(world, "5 ann=a+\n10 ann=b+v1\n25 ann=c+v2\n35 ann=d+\n50 ann=e+v3\n");
    cr_assert_eq(world->task->counters.records, 9);
    end_world(world);
}

TEST(task_tables, can_be_read_before_all_streams)
{
    mr_processor processor = due_first(&enriches);
    processor.inputs = joined_first;
    struct world *world = begin_with(&processor);
    produce_orders(world);
    world_start(world);
    produce(world, CUSTOMERS, 45, "ann", "v4"); /* after the start: in the order of time */
    world_run(world);
    expect_output(world, "5 ann=a+v3\n10 ann=b+v3\n25 ann=c+v3\n35 ann=d+v3\n50 ann=e+v4\n");
    end_world(world);
}

/* ---- changes that the plugin gets ------------------------------------------------------------ */

static const mr_in_decl changes_in = {
    .size = sizeof(changes_in), .role = MR_IN_TABLE, .flags = MR_IN_CHANGES, .topic = "customers"
};
LIST(mr_in_decl, changes_only, &changes_in);

static int show_change(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        char value[64];
        mr_buf before = mr_get(t, 0, r->key);
        int n = snprintf(value, sizeof(value), "%.*s->%.*s", (int)before.n, before.p,
            (int)r->value.n, r->value.p ? r->value.p : "");
        mr_emit(t, 0, r->key, mr_bytes(value, (size_t)n));
        if (r->value.n == 1)
            return MR_DROP; /* undoes the output, but not the change of the table */
    }
    return MR_OK;
}

TEST(task_tables, pass_their_changes_with_the_value_before)
{
    mr_processor processor = due_first(&enriches);
    processor.inputs = changes_only;
    processor.batch = show_change;
    struct world *world = begin_with(&processor);
    produce(world, 0, 10, "a", "v1");
    produce(world, 0, 20, "a", "x");
    produce(world, 0, 30, "a", "v3");
    produce(world, 0, 40, "a", NULL);
    world_run(world);
    expect_output(world, "10 a=->v1\n30 a=x->v3\n40 a=v3->\n");
    end_world(world);
}

/* ---- random runs ----------------------------------------------------------------------------- */

/* With crashes, the output is the same as without. */
TEST(task_tables, survive_crashes)
{
    char *expected = NULL;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        mr_processor processor = due_first(&enriches);
        struct world *world = begin_with(&processor);
        world->random = random_seeded(seed);
        world->crashes = seed > 1;
        produce_random(world, 3, 0);
        world_run(world);
        if (expected)
            cr_assert_str_eq(output(world), expected, "seed %llu", (unsigned long long)seed);
        else
            expected = mem_strdup(output(world));
        cr_assert(seed == 1 || world->crashed > 0);
        end_world(world);
    }
    cr_assert(strlen(expected) > 1000);
    mem_free(expected);
}

static int write_table(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        mr_put(t, 0, r->key, r->value);
    return MR_OK;
}

TEST(task_tables, only_their_topic_changes_them)
{
    mr_processor processor = due_first(&enriches);
    processor.batch = write_table;
    struct world *world = begin_with(&processor);
    produce(world, ORDERS, 10, "a", "b");
    world_run(world);
    cr_assert_eq(world->task->result.status, TASK_FAILED);
    cr_assert(strstr(world->task->result.reason, "store 'customers' is a table"), "%s",
        world->task->result.reason);
    end_world(world);
}
