/* test_store_read.c - reading the rows of all kinds of stores in many short calls, while the stores
 * change. */
#include "processors/state/store_read.h"

#include "processors/state/tables/kv_table.h"
#include "processors/state/tables/timed_table.h"
#include "processors/state/tables/timers.h"
#include "processors/state/windows/window_store.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { KEYS = 300, ROWS_MAX = 20000 };

static struct undo_log undo_log;

/* The texts of rows, sorted. */
struct lines {
    char *lines[ROWS_MAX];
    size_t count;
};

static void lines_add(struct lines *lines, const char *format, ...) PRINTF_LIKE(2, 3);
static void lines_add(struct lines *lines, const char *format, ...)
{
    char text[200];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    cr_assert(lines->count < ROWS_MAX);
    lines->lines[lines->count++] = mem_strdup(text);
}

static void lines_sort(struct lines *lines)
{
    if (lines->count)
        qsort(lines->lines, lines->count, sizeof(*lines->lines), text_compare_elements);
}

static void expect_same(struct lines *a, struct lines *b)
{
    lines_sort(a);
    lines_sort(b);
    for (size_t i = 0; i < a->count && i < b->count; i++)
        cr_assert_str_eq(a->lines[i], b->lines[i], "%zu: %s, %s", i, a->lines[i], b->lines[i]);
    cr_assert_eq(a->count, b->count, "%zu and %zu", a->count, b->count);
    for (size_t i = 0; i < a->count; i++) {
        mem_free(a->lines[i]);
        mem_free(b->lines[i]);
    }
    mem_free(a);
    mem_free(b);
}

struct test_read {
    struct store_read read; /* must be the first member */
    struct lines *lines;
};

static void add_line(struct store_read *read, const struct state_row *row)
{
    struct lines *lines = ((struct test_read *)read)->lines;
    lines_add(lines, "%.*s %lld-%lld@%lld %lld %.*s", (int)row->key.len,
        (const char *)row->key.data, (long long)row->start, (long long)row->end,
        (long long)row->time, (long long)row->number, row->value.data ? (int)row->value.len : 4,
        row->value.data ? (const char *)row->value.data : "null");
}

/* Read all rows with little effort in each call. Calls `between` after each of them. */
static struct lines *read_all(struct state_store *store, const struct store_read *wanted,
    void (*between)(struct state_store *store, struct random *random))
{
    struct test_read test = { *wanted, mem_zalloc(1, sizeof(struct lines)) };
    struct random random = random_seeded(5);
    test.read.each = add_line;
    for (int calls = 0; !test.read.done; calls++) {
        cr_assert(calls < ROWS_MAX);
        test.read.effort = random_between(&random, 1, 7);
        store->ops->read(store, &test.read);
        if (between)
            between(store, &random);
    }
    return test.lines;
}

static struct lines *without_others(struct lines *lines)
{
    size_t kept = 0;
    for (size_t i = 0; i < lines->count; i++) {
        if (lines->lines[i][0] == 'o')
            mem_free(lines->lines[i]);
        else
            lines->lines[kept++] = lines->lines[i];
    }
    lines->count = kept;
    return lines;
}

static const struct store_read everything = { .time = READ_ALL_TIMES };

static const char *random_key(struct random *random, char text[16])
{
    (void)snprintf(text, 16, "k%d", (int)random_below(random, KEYS));
    return text;
}

/* ---- windows --------------------------------------------------------------------------------- */

static const mr_store_decl counts = { .size = sizeof(counts), .kind = MR_STORE_WINDOW_COUNT };

static void add_number(
    struct state_store *store, const char *key, int64_t time, int64_t partition_time)
{
    struct window_store *windows = container_of(store, struct window_store, store);
    const struct window_add add = {
        .key = bytes_text(key), .time = time, .partition_time = partition_time, .number = 1
    };
    cr_assert(windows->ops->add(windows, &add) >= 0);
}

static void add_random(struct state_store *store, struct random *random, int count)
{
    char key[16];
    for (int i = 0; i < count; i++) {
        int64_t time = random_between(random, 100, 400);
        /* Some records come too late for some of their windows. */
        int64_t before = random_chance(random, 1, 3) ? time + random_between(random, 0, 60) : 0;
        add_number(store, random_key(random, key), time, before);
    }
}

/* Close all windows, and return their rows. */
static struct lines *close_all(struct window_store *store)
{
    struct lines *lines = mem_zalloc(1, sizeof(*lines));
    struct window_rows rows = { 0 };
    struct window_id id;
    while (store->ops->due(store, INT64_MAX, &id)) {
        store->ops->read(store, &id, false, &rows);
        for (size_t i = 0; i < rows.count; i++)
            lines_add(lines, "%.*s %lld-%lld@0 %lld null", (int)rows.rows[i].key_len,
                (const char *)rows.rows[i].key, (long long)id.start, (long long)id.end,
                (long long)rows.rows[i].num);
        store->ops->close(store, &id);
    }
    window_rows_done(&rows);
    return lines;
}

static void read_windows(uint16_t kind, int64_t size_ms, int64_t step_ms)
{
    const struct window_spec spec = {
        .kind = kind, .size_ms = size_ms, .step_ms = step_ms, .grace_ms = 5
    };
    struct window_store *store = window_store_create(&spec, &counts, &undo_log);
    struct random random = random_seeded(3);
    add_random(&store->store, &random, 2000);
    store->ops->advance(store, 130);
    struct window_id id;
    while (store->ops->due(store, 150, &id))
        store->ops->close(store, &id);
    struct lines *found = read_all(&store->store, &everything, NULL);
    cr_assert(found->count > KEYS);
    expect_same(found, close_all(store));
    store->store.ops->clear_changes(&store->store);
    undo_log_discard(&undo_log);
    store->store.ops->destroy(&store->store);
    undo_log_done(&undo_log);
}

TEST(store_read, returns_the_rows_of_open_windows)
{
    read_windows(MR_WIN_TUMBLE, 50, 50);
    read_windows(MR_WIN_HOP, 60, 20);
    read_windows(MR_WIN_HOP, 60, 25);
    read_windows(MR_WIN_SLIDE, 40, 40);
    read_windows(MR_WIN_SESSION, 3, 3);
}

TEST(store_read, returns_the_windows_of_a_time_and_a_key)
{
    for (int slide = 0; slide <= 1; slide++) {
        const struct window_spec spec = {
            .kind = slide ? MR_WIN_SLIDE : MR_WIN_HOP, .size_ms = 20, .step_ms = slide ? 20 : 10
        };
        struct window_store *store = window_store_create(&spec, &counts, &undo_log);
        for (int64_t time = 0; time < 100; time += 10) {
            add_number(&store->store, "a", time, TASK_NO_TIME);
            add_number(&store->store, "b", time, TASK_NO_TIME);
        }
        const struct store_read a_at_45 = { .key = bytes_text("a"), .time = 45 };
        struct lines *found = read_all(&store->store, &a_at_45, NULL);
        struct lines *expected = mem_zalloc(1, sizeof(*expected));
        if (slide) {
            lines_add(expected, "a 31-51@0 2 null");
            lines_add(expected, "a 41-61@0 2 null");
        } else {
            lines_add(expected, "a 30-50@0 2 null");
            lines_add(expected, "a 40-60@0 2 null");
        }
        expect_same(found, expected);
        store->store.ops->clear_changes(&store->store);
        undo_log_discard(&undo_log);
        store->store.ops->destroy(&store->store);
    }
    undo_log_done(&undo_log);
}

/* ---- key-value tables and timers ------------------------------------------------------------- */

static void put_others(struct state_store *store, struct random *random)
{
    char key[32];
    for (int i = 0; i < 10; i++) {
        (void)snprintf(key, sizeof(key), "other%d", (int)random_below(random, 1 << 20));
        const struct store_row row = { .key = bytes_text(key), .value = bytes_text("x") };
        cr_assert_eq(kv_table_put(container_of(store, struct kv_table, store), &row), 0);
    }
}

TEST(store_read, returns_each_row_of_a_table_once)
{
    struct state_store *store = &kv_table_create(0, &undo_log)->store;
    struct lines *expected = mem_zalloc(1, sizeof(*expected));
    char key[16];
    for (int i = 0; i < 3 * KEYS; i++) {
        (void)snprintf(key, sizeof(key), "k%d", i % (2 * KEYS));
        const struct store_row row = { .key = bytes_text(key),
            .value = bytes_text_or_null(i < 2 * KEYS ? "value" : NULL) };
        cr_assert_eq(kv_table_put(container_of(store, struct kv_table, store), &row), 0);
        if (i >= KEYS && i < 2 * KEYS)
            lines_add(expected, "%s 0-0@0 0 value", key);
    }
    expect_same(without_others(read_all(store, &everything, put_others)), expected);
    const struct store_read one = { .key = bytes_text("k301"), .time = READ_ALL_TIMES };
    expected = mem_zalloc(1, sizeof(*expected));
    lines_add(expected, "k301 0-0@0 0 value");
    expect_same(read_all(store, &one, put_others), expected);
    store->ops->clear_changes(store);
    undo_log_discard(&undo_log);
    store->ops->destroy(store);
    undo_log_done(&undo_log);
}

TEST(store_read, returns_timers)
{
    struct task_timers *timers = task_timers_create(&undo_log);
    struct state_store *store = task_timers_store(timers);
    struct lines *expected = mem_zalloc(1, sizeof(*expected));
    for (int i = 0; i < KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "k%d", i);
        const struct timer_entry timer = { .at = i, .tag = 7, .key = bytes_text(key) };
        cr_assert_eq(task_timers_set(timers, &timer), 0);
        lines_add(expected, "%s 0-0@%d 0 null", key, i);
    }
    expect_same(read_all(store, &everything, NULL), expected);
    store->ops->clear_changes(store);
    undo_log_discard(&undo_log);
    store->ops->destroy(store);
    undo_log_done(&undo_log);
}

/* ---- timed tables ---------------------------------------------------------------------------- */

static void put_value(struct state_store *store, const char *key, int64_t time, const char *value)
{
    const struct store_row row = {
        .key = bytes_text(key), .value = bytes_text_or_null(value), .time = time
    };
    cr_assert_eq(timed_table_put(timed_table_of(store), &row), 0);
}

/* Add new keys, so that the hash table grows. */
static void add_other_keys(struct state_store *store, struct random *random)
{
    char key[32];
    for (int i = 0; i < 5; i++) {
        (void)snprintf(key, sizeof(key), "other%d", (int)random_below(random, 1 << 20));
        put_value(store, key, 1, "x");
    }
}

TEST(store_read, returns_each_value_of_a_timed_table_once)
{
    struct state_store *store = timed_table_store(timed_table_create(1000, false, &undo_log));
    struct lines *expected = mem_zalloc(1, sizeof(*expected)),
                 *at_20 = mem_zalloc(1, sizeof(*at_20));
    char key[16];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "k%d", i);
        for (int time = 0; time < i % 7 * 10; time += 10) {
            put_value(store, key, time, time == 30 ? NULL : "v");
            lines_add(expected, "%s 0-0@%d 0 %s", key, time, time == 30 ? "null" : "v");
            if (time != 10)
                continue;
            put_value(store, key, time, "w"); /* a second value of the same time */
            lines_add(expected, "%s 0-0@10 0 w", key);
        }
        if (i % 7)
            lines_add(at_20, "%s 0-0@%d 0 %s", key, i % 7 > 2 ? 20 : i % 7 * 10 - 10,
                i % 7 == 2 ? "w" : "v");
    }
    expect_same(without_others(read_all(store, &everything, add_other_keys)), expected);
    const struct store_read then = { .time = 25 };
    expect_same(without_others(read_all(store, &then, NULL)), at_20);
    store->ops->clear_changes(store);
    undo_log_discard(&undo_log);
    store->ops->destroy(store);
    undo_log_done(&undo_log);
}
