/* test_quota_rates.c - the parts of quotas that need no broker: rates, precedence, and the table of
 * clients. */
#include "broker/quotas/usage.h"
#include "tests/test.h"

/* ---- rates ---- */

/* Times and values with the throttle times that Apache Kafka computes for them, with a limit of 100
 * per second. */
static const struct {
    int32_t samples, sample_seconds;
    int64_t gap_ms; /* since the previous row */
    double value;
    int64_t throttle_ms;
} rows[] = {
    { 11, 1, 916, 873, 0 },
    { 11, 1, 33, 1476, 13457 },
    { 11, 1, 1638, 276, 15579 },
    { 11, 1, 971, 1938, 34988 },
    { 11, 1, 1640, 1805, 53398 },
    { 11, 1, 1121, -200, 51277 },
    { 11, 1, 1462, 1608, 66895 },
    { 11, 1, 487, 1583, 83238 },
    { 11, 1, 1496, 685, 89592 },
    { 11, 1, 9000, 1102, 38797 },
    { 11, 1, 1350, 778, 15300 },
    { 11, 1, 1527, 461, 12533 },
    { 11, 1, 30000, 268, 0 },
    { 11, 1, 365, 1495, 7265 },
    { 3, 2, 46, 92, 0 },
    { 3, 2, 1327, 1761, 13203 },
    { 3, 2, 800, 242, 16823 },
    { 3, 2, 5, 886, 25678 },
    { 3, 2, 1406, 1129, 35562 },
    { 3, 2, 427, -200, 33135 },
    { 3, 2, 812, 873, 43053 },
    { 3, 2, 1381, 1297, 54642 },
    { 3, 2, 354, 150, 55788 },
    { 3, 2, 9000, 1252, 8520 },
    { 3, 2, 1260, 1665, 23910 },
    { 3, 2, 153, 1779, 41547 },
    { 3, 2, 30000, 129, 0 },
    { 3, 2, 367, 1923, 16153 },
    { 1, 1, 1020, 817, 8169 },
    { 1, 1, 789, 1927, 26651 },
    { 1, 1, 926, 960, 35325 },
    { 1, 1, 319, 1617, 25451 },
    { 1, 1, 996, 370, 28155 },
    { 1, 1, 153, -200, 1547 },
    { 1, 1, 1038, 1648, 16479 },
    { 1, 1, 559, 37, 16291 },
    { 1, 1, 68, 395, 20173 },
    { 1, 1, 9000, 652, 6519 },
    { 1, 1, 686, 726, 13094 },
    { 1, 1, 1271, 953, 9529 },
    { 1, 1, 30000, 1240, 12399 },
    { 1, 1, 1533, 1161, 11609 },
};

TEST(quota_rates, are_those_of_kafka)
{
    enum { MEMORY = 1000 };
    _Alignas(struct rate) uint8_t memory[MEMORY];
    struct rate *rate = (struct rate *)memory;
    int64_t now_ms = 1000000;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct rate_window window = rate_window_of(rows[i].samples, rows[i].sample_seconds);
        cr_assert_leq(rate_size(&window), MEMORY);
        if (i == 0 || rows[i].samples != rows[i - 1].samples)
            memset(memory, 0, MEMORY);
        now_ms += rows[i].gap_ms;
        rate_add(rate, &window, rows[i].value, now_ms);
        cr_assert_eq(rate_excess_ms(rate, &window, 100, now_ms), rows[i].throttle_ms, "row %zu", i);
    }
}

/* A window with very many samples gets as long as it should be, but with fewer samples. */
TEST(quota_rates, samples_are_limited)
{
    struct rate_window window = rate_window_of(INT32_MAX, 3);
    cr_assert_eq(window.samples, RATE_SAMPLES_MAX);
    cr_assert_eq(window.sample_ms, INT64_C(3000) * INT32_MAX / RATE_SAMPLES_MAX);
}

TEST(quota_rates, a_bucket_holds_the_tokens_of_a_window)
{
    struct rate_window window = rate_window_of(11, 1);
    struct bucket bucket = { 0 };
    static const struct {
        int64_t gap_ms;
        double taken, left;
        int64_t debt_ms;
    } steps[] = { { 0, 10, 12, 0 }, { 0, 20, -8, 4000 }, { 1000, 0, -6, 3000 }, { 5000, 3, 1, 0 },
        { 60000, 1, 21, 0 } };
    int64_t now_ms = 1000000;
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        now_ms += steps[i].gap_ms;
        bucket_fill(&bucket, &window, 2, now_ms);
        bucket.tokens -= steps[i].taken;
        cr_assert_float_eq(bucket.tokens, steps[i].left, 1e-9, "step %zu", i);
        cr_assert_eq(bucket_debt_ms(&bucket, 2), steps[i].debt_ms, "step %zu", i);
    }
}

/* ---- precedence ---- */

/* The entities in Kafka's order, as "USER/CLIENT"; * is the default. */
static const char *const order[] = { "ada/app", "ada/*", "ada/", "*/app", "*/*", "*/", "/app",
    "/*" };

/* Return 1 + the index of the entity in `order` if it is set. context: the first index that is. */
static double set_from(void *context, const struct quota_entity *entity)
{
    char text[20] = "";
    for (int type = QUOTA_USER; type <= QUOTA_CLIENT_ID; type++) {
        const struct quota_name *name = &entity->names[type];
        SAY(text, "%s", type == QUOTA_CLIENT_ID ? "/" : "");
        if (name->present)
            SAY(text, "%.*s", name->text.data ? (int)name->text.len : 1,
                name->text.data ? (const char *)name->text.data : "*");
    }
    for (size_t i = 0; i < ARRAY_COUNT(order); i++)
        if (strcmp(order[i], text) == 0)
            return i >= *(size_t *)context ? (double)i + 1 : 0;
    cr_assert_fail("%s", text);
    return 0;
}

TEST(quota_rates, the_most_specific_entity_counts)
{
    for (size_t first = 0; first <= ARRAY_COUNT(order); first++) {
        struct quota_match match =
            quota_find(bytes_text("ada"), bytes_text("app"), set_from, &first);
        if (first == ARRAY_COUNT(order)) {
            cr_assert_eq(match.limit, 0);
            break;
        }
        cr_assert_eq(match.limit, first + 1);
        cr_assert_eq(match.by_user, order[first][0] != '/');
        cr_assert_eq(match.by_client_id, strchr(order[first], '/')[1] != 0);
    }
    size_t first = 0; /* a client without an id has only the limits of its user */
    cr_assert_eq(quota_find(bytes_text("ada"), bytes_of("", 0), set_from, &first).limit, 3);
}

/* ---- the table of clients ---- */

TEST(quota_rates, the_table_does_not_grow_for_ever)
{
    enum { CLIENTS = 50000 };
    struct rate_window window = rate_window_of(11, 1);
    struct usage_table table;
    char name[20] = "client";
    usage_table_init(&table, &window);
    for (int i = 0; i < CLIENTS; i++) {
        (void)snprintf(name, sizeof(name), "client%d", i);
        struct usage *usage =
            usage_get(&table, QUOTA_PRODUCE, bytes_text("ada"), bytes_text(name), i);
        rate_add(usage->rate, &window, 1, i);
        cr_assert_leq(table.bytes, USAGE_BYTES_MAX);
    }
    size_t kept = table.by_key.count;
    cr_assert(kept > 1000 && kept < CLIENTS);
    struct usage *last = usage_get(
        &table, QUOTA_PRODUCE, bytes_text("ada"), bytes_text(name), CLIENTS + USAGE_IDLE_MS / 2);
    cr_assert_eq(last->rate->count, 1); /* the newest row was kept */
    cr_assert_eq(table.by_key.count, kept);
    (void)usage_get(
        &table, QUOTA_PRODUCE, bytes_text("bob"), bytes_text(name), CLIENTS + USAGE_IDLE_MS);
    cr_assert_eq(table.by_key.count, 2); /* the others were idle for an hour */
    usage_table_done(&table);
}
