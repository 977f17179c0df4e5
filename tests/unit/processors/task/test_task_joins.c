/* Tests timed stores as plugins use them: to join two streams, and as a table with a past. */
#include "tests/unit/processors/task/due_first.h"

static const mr_in_decl orders_in = { .size = sizeof(orders_in), .topic = "orders" };

/* ---- two streams ----------------------------------------------------------------------------- */

enum { ORDERS, PAYMENTS, WITHIN = 30, RECORDS = 400 };

static const mr_in_decl payments_in = { .size = sizeof(payments_in), .topic = "payments" };
static const mr_store_decl orders = {
    .size = sizeof(orders), .kind = MR_STORE_TIMED, .ttl_ms = 2 * WITHIN + 2, .name = "orders"
};
static const mr_store_decl payments = {
    .size = sizeof(payments), .kind = MR_STORE_TIMED, .ttl_ms = 2 * WITHIN + 2, .name = "payments"
};
LIST(mr_in_decl, streams, &orders_in, &payments_in);
LIST(mr_store_decl, both, &orders, &payments);

static void emit_pair(mr_task *t, mr_buf key, mr_buf order, mr_buf payment)
{
    char pair[64];
    int n = snprintf(pair, sizeof(pair), "%.*s+%.*s", (int)order.n, order.p, (int)payment.n,
        payment.p ? payment.p : "");
    mr_emit(t, 0, key, mr_bytes(pair, (size_t)n));
}

/* Write each order with each payment that comes at most WITHIN before or after it. */
static int join(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));) {
        int64_t now = t->h->current_time(t);
        mr_row other;
        mr_put(t, r->input, r->key, r->value);
        mr_iter *near = mr_near(t, !r->input, r->key, now, WITHIN);
        while (t->h->next(t, near, &other))
            emit_pair(t, r->key, r->input == ORDERS ? r->value : other.value,
                r->input == ORDERS ? other.value : r->value);
        if (r->input == ORDERS)
            mr_timer_at(t, r->key, now, now + WITHIN + 1);
    }
    return MR_OK;
}

/* Write the orders of the time `tag` if they have no payments. */
static int find_unpaid(mr_task *t, const mr_timer *due)
{
    mr_row row;
    if (t->h->next(t, mr_near(t, PAYMENTS, due->key, due->tag, WITHIN), &row))
        return MR_OK;
    mr_iter *unpaid = mr_near(t, ORDERS, due->key, due->tag, 0);
    while (t->h->next(t, unpaid, &row))
        emit_pair(t, row.key, row.value, mr_bytes(NULL, 0));
    return MR_OK;
}

static const mr_processor joins = { .size = sizeof(joins),
    .flags = MR_P_ONE_TASK,
    .name = "joins",
    .inputs = streams,
    .outputs = outs,
    .stores = both,
    .batch = join,
    .timer = find_unpaid };

struct event {
    int64_t ts;
    char key[4], value[8];
};

/* Produce RECORDS records to each input. The last ones come much later, so that all timers of the
 * others are due. */
static void produce_events(struct world *world, struct event events[2][RECORDS])
{
    struct random random = random_seeded(3);
    for (int input = 0; input < 2; input++) {
        int64_t now = 100;
        for (int i = 0; i < RECORDS; i++) {
            struct event *event = &events[input][i];
            now += i == RECORDS - 1 ? 1000 : random_between(&random, 0, 10);
            event->ts = now;
            (void)snprintf(event->key, sizeof(event->key), "k%d", (int)random_below(&random, 30));
            (void)snprintf(event->value, sizeof(event->value), "%c%d", input ? 'p' : 'o', i);
            produce(world, input, event->ts, event->key, event->value);
        }
    }
}

/* Expect the output to have a record once, and return 1. */
static int expect_once(const char *found, const char *order, const char *payment)
{
    char line[32];
    (void)snprintf(line, sizeof(line), "=%s+%s\n", order, payment);
    const char *at = strstr(found, line);
    cr_assert(at, "%s is missing", line);
    cr_assert_not(strstr(at + 1, line), "%s comes twice", line);
    return 1;
}

static void check_joined(const char *found, struct event events[2][RECORDS])
{
    int expected = 0, lines = 0;
    for (int i = 0; i < RECORDS - 1; i++) {
        const struct event *order = &events[ORDERS][i];
        int paid = 0;
        for (int j = 0; j < RECORDS; j++) {
            const struct event *payment = &events[PAYMENTS][j];
            if (strcmp(order->key, payment->key) == 0 && llabs(order->ts - payment->ts) <= WITHIN)
                paid += expect_once(found, order->value, payment->value);
        }
        expected += paid ? paid : expect_once(found, order->value, "");
    }
    for (const char *at = found; (at = strchr(at, '\n')); at++)
        lines++;
    cr_assert_eq(lines, expected);
    cr_assert(expected > RECORDS);
}

TEST(task_joins, find_each_pair_once_also_with_crashes)
{
    static struct event events[2][RECORDS];
    for (uint64_t seed = 1; seed <= 10; seed++) {
        mr_processor processor = due_first(&joins);
        struct world *world = begin_with(&processor);
        produce_events(world, events);
        world->random = random_seeded(seed);
        world->crashes = seed > 1;
        world_run(world);
        cr_assert_neq(world->task->result.status, TASK_FAILED, "%s", world->task->result.reason);
        check_joined(output(world), events);
        cr_assert(seed == 1 || world->crashed > 0);
        /* Values are dropped after their time to live. */
        cr_assert(world->task->stores[ORDERS].rows->bytes < 10000);
        end_world(world);
    }
}

/* ---- a table with a past --------------------------------------------------------------------- */

static const mr_in_decl prices_in = {
    .size = sizeof(prices_in), .role = MR_IN_TABLE, .topic = "prices"
};
static const mr_store_decl prices = {
    .size = sizeof(prices), .kind = MR_STORE_TIMED, .ttl_ms = 100, .name = "prices"
};
LIST(mr_in_decl, priced, &orders_in, &prices_in);
LIST(mr_store_decl, prices_only, &prices);
enum { PRICES = 1 };

static int add_price(mr_task *t, mr_batch *b)
{
    for (const mr_rec *r; (r = mr_next(b));)
        emit_pair(t, r->key, r->value, mr_get(t, 0, r->key));
    return MR_OK;
}

static const mr_processor prices_orders = { .size = sizeof(prices_orders),
    .flags = MR_P_ONE_TASK,
    .name = "prices-orders",
    .inputs = priced,
    .outputs = outs,
    .stores = prices_only,
    .batch = add_price };

TEST(task_joins, late_records_find_the_table_as_it_was_at_their_time)
{
    mr_processor processor = due_first(&prices_orders);
    struct world *world = begin_with(&processor);
    produce(world, PRICES, 10, "tea", "3");
    produce(world, PRICES, 200, "tea", "4");
    produce(world, PRICES, 220, "tea", NULL);
    produce(world, PRICES, 240, "tea", "5");
    produce(world, ORDERS, 250, "tea", "a");
    produce(world, ORDERS, 230, "tea", "b");
    produce(world, ORDERS, 210, "tea", "c");
    produce(world, ORDERS, 190, "tea", "d");
    produce(world, ORDERS, 5, "tea", "e");
    produce(world, ORDERS, 310, "tea", "f");
    world_run(world);
    cr_assert_str_eq(output(world),
        "250 tea=a+5\n230 tea=b+\n210 tea=c+4\n190 tea=d+3\n5 tea=e+\n310 tea=f+5\n");
    end_world(world);
}
