/* test_history.c - the numbers that `millrace console` keeps for its plots. */
#include "tools/console/history.h"

#include "tests/test.h"

enum { START_MS = 1000000 };

static void add(struct history *history, int64_t time_ms, int64_t a, int64_t b)
{
    const struct history_entry entries[] = { { "a", a }, { "b", b } };

    history_add(history, time_ms, entries, 2);
}

static void expect(json_t *found, const char *text)
{
    char *written = json_dumps(found, JSON_COMPACT | JSON_REAL_PRECISION(6));

    cr_assert_str_eq(written, text);
    free(written);
    json_decref(found);
}

TEST(history, computes_rates)
{
    struct history history;

    history_open(&history);
    cr_assert(history_rate(&history, "a", START_MS) < 0);
    add(&history, START_MS, 10, -1);
    cr_assert(history_rate(&history, "a", START_MS) < 0);
    add(&history, START_MS + 999, 99, 99); /* too early */
    add(&history, START_MS + 1000, 20, 5);
    add(&history, START_MS + 5999, 99, 99); /* too early */
    add(&history, START_MS + 6000, 30, 5);
    cr_assert_eq(history_rate(&history, "a", START_MS + 6000), 2);
    cr_assert_eq(history_rate(&history, "b", START_MS + 6000), 0);
    cr_assert(history_rate(&history, "a", START_MS + 60000) < 0, "an old rate is not current");
    cr_assert(history_rate(&history, "c", START_MS + 6000) < 0);
    expect(
        history_values(&history, "a", START_MS + 6000), "[[1000000,10],[1001000,20],[1006000,30]]");
    expect(history_rates(&history, "a", START_MS + 6000), "[[1001000,10.0],[1006000,2.0]]");
    expect(history_rates(&history, "b", START_MS + 6000), "[[1006000,0.0]]");
    expect(history_values(&history, "c", START_MS + 6000), "[]");
    history_done(&history);
}

TEST(history, leaves_out_a_number_that_starts_again)
{
    struct history history;

    history_open(&history);
    for (int i = 0; i < 4; i++)
        add(&history, START_MS + i * HISTORY_STEP_MS, i == 2 ? 0 : 10 * i, 0);
    expect(history_rates(&history, "a", START_MS + 15000), "[[1005000,2.0],[1015000,6.0]]");
    history_done(&history);
}

TEST(history, keeps_ten_minutes)
{
    struct history history;
    int64_t now_ms = 0;

    history_open(&history);
    for (int i = 0; i < 3 * HISTORY_SAMPLES; i++) {
        now_ms = START_MS + i * HISTORY_STEP_MS;
        add(&history, now_ms, i, i);
    }
    json_t *values = history_values(&history, "a", now_ms);
    cr_assert_eq(json_array_size(values), HISTORY_SAMPLES);
    cr_assert_eq(
        json_integer_value(json_array_get(json_array_get(values, 0), 1)), 2 * HISTORY_SAMPLES);
    json_decref(values);
    json_t *rates = history_rates(&history, "a", now_ms);
    cr_assert_eq(json_array_size(rates), HISTORY_SAMPLES - 1);
    json_decref(rates);
    expect(history_values(&history, "a", now_ms + HISTORY_MS + 1), "[]");
    history_done(&history);
}

TEST(history, forgets_names_that_are_gone)
{
    const struct history_entry first[] = { { "a", 1 }, { "c", 3 }, { "e", 5 } };
    const struct history_entry second[] = { { "b", 2 }, { "c", 4 }, { "d", 4 } };
    struct history history;

    history_open(&history);
    history_add(&history, START_MS, first, 3);
    history_add(&history, START_MS + HISTORY_STEP_MS, second, 3);
    cr_assert_eq(history.count, 3);
    expect(history_values(&history, "c", START_MS), "[[1000000,3],[1005000,4]]");
    expect(history_values(&history, "d", START_MS), "[[1005000,4]]");
    expect(history_values(&history, "e", START_MS), "[]");
    history_add(&history, START_MS + 2 * HISTORY_STEP_MS, NULL, 0);
    cr_assert_eq(history.count, 0);
    history_done(&history);
}
