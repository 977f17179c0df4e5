/* Compares a table of keyed state with an array. Changes, undo, write batches, scans and restarts
 * come in random order. */
#include <errno.h>
#include <malloc.h>
#include <stdio.h>

#include "processors/state/tables/kv_table.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { KEYS = 200, NONE = -1, SHORT_BYTES = 500, MANY = 250000 };

struct model {
    /* the values now, at the start of the write batch, and at the start of the current record */
    int now[KEYS], writes[KEYS], record[KEYS];
};

static int kv_put(struct kv_table *table, struct bytes key, struct bytes value)
{
    return kv_table_put(table, &(struct store_row){ .key = key, .value = value });
}

/* Return a row whose time and home depend on its value. */
static struct store_row row_of(struct bytes key, struct bytes value)
{
    int64_t number = value.data ? value.data[0] : 0;
    return (struct store_row){ key, value, (int64_t)value.len * 1000 + number,
        number % 3 ? HOME_ROW_KEY : HOME_NONE + (uint64_t)number };
}

static void check_row(const struct store_row *row)
{
    struct store_row expected = row_of(row->key, row->value);
    cr_assert_eq(row->time, expected.time);
    cr_assert(!row->value.data || row->home == expected.home);
}

static int kv_restore(struct kv_table *table, struct bytes key, struct bytes value)
{
    return kv_table_restore(table, &(struct store_row){ .key = key, .value = value });
}

static struct bytes key_of(int number, char to[8])
{
    /* The keys have the same order as the numbers. */
    return bytes_of(to, (size_t)snprintf(to, 8, "k%04d", number));
}

static struct bytes value_of(int number, char to[16])
{
    return number == NONE ? (struct bytes){ NULL, 0 }
                          : bytes_of(to, (size_t)snprintf(to, 16, "%d", number));
}

static void check_all(struct kv_table *table, const int *expected, int low, int high)
{
    char key[8], value[16], low_text[8], high_text[8];
    for (int i = 0; i < KEYS; i++) {
        struct bytes now = kv_table_get(table, key_of(i, key), 0);
        cr_assert_eq(now.data == NULL, expected[i] == NONE);
        cr_assert(expected[i] == NONE || bytes_equal(now, value_of(expected[i], value)));
    }
    struct kv_scan scan;
    struct store_row found;
    kv_scan_begin(&scan, table, key_of(low, low_text), key_of(high, high_text), 0);
    for (int i = low; i < high; i++) {
        if (expected[i] == NONE)
            continue;
        cr_assert(kv_scan_next(&scan, &found));
        cr_assert(bytes_equal(found.key, key_of(i, key)));
        cr_assert(bytes_equal(found.value, value_of(expected[i], value)));
        check_row(&found);
    }
    cr_assert_not(kv_scan_next(&scan, &found));
}

/* The changelog, and the offset in the last checkpoint. */
struct changelog {
    struct record {
        int number, value;
    } * records;
    size_t count, capacity;
    int64_t start;
};

static void log_row(void *context, const struct store_row *row)
{
    struct changelog *log = context;
    char text[16] = "";
    memcpy(text, row->key.data + 1, 4);
    struct record record = { (int)strtol(text, NULL, 10), NONE };
    check_row(row);
    memset(text, 0, sizeof(text));
    if (row->value.data) {
        memcpy(text, row->value.data, row->value.len);
        record.value = (int)strtol(text, NULL, 10);
    }
    mem_grow(log->records, &log->capacity, log->count + 1);
    log->records[log->count++] = record;
}

/* Write the changes of a write batch. Checks that the changelog has the values `now`. */
static int64_t write_changes(struct kv_table *table, struct changelog *log, const int *now)
{
    int logged[KEYS];
    size_t before = log->count;
    memset(logged, 0xff, sizeof(logged));
    table->store.log_next = (int64_t)log->count;
    table->store.ops->each_change(&table->store, log_row, log);
    cr_assert_leq(log->count - before, 3 * table->dirty_count, "too many old rows");
    int64_t start = table->store.ops->changelog_start(&table->store);
    start = start < (int64_t)before ? start : (int64_t)before;
    cr_assert_geq(start, log->start);
    for (size_t i = (size_t)log->start; i < log->count; i++) {
        const struct record *record = &log->records[i];
        cr_assert(i < before || record->value != NONE || logged[record->number] != NONE,
            "a tombstone for a key that was never written");
        logged[record->number] = record->value;
    }
    cr_assert_arr_eq(logged, now, sizeof(logged));
    return start;
}

static void restart(struct kv_table *table, struct undo_log *undo_log, const struct changelog *log)
{
    char key[8], value[16];
    kv_table_done(table);
    kv_table_init(table, undo_log);
    table->log.short_bytes = SHORT_BYTES;
    for (size_t i = (size_t)log->start; i < log->count; i++) {
        struct store_row row =
            row_of(key_of(log->records[i].number, key), value_of(log->records[i].value, value));
        cr_assert_eq(table->store.ops->restore(&table->store, &row, (int64_t)i), 0);
    }
}

/* Change up to three keys. The lower a key is, the more often it changes. */
static void change_keys(struct kv_table *table, struct random *random, int *now)
{
    for (uint64_t i = random_below(random, 4); i-- > 0;) {
        char key[8], value[16];
        int number = (int)random_below(random, random_below(random, KEYS) + 1);
        int to = random_chance(random, 1, 3) ? NONE : (int)random_below(random, 100000);
        now[number] = to;
        struct store_row row = row_of(key_of(number, key), value_of(to, value));
        cr_assert_eq(kv_table_put(table, &row), 0);
    }
}

static void run(uint64_t seed)
{
    struct random random = random_seeded(seed);
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    struct model model;
    struct changelog log = { 0 };
    memset(&model, 0xff, sizeof(model)); /* sets all values to NONE */
    kv_table_init(&table, &undo_log);
    table.log.short_bytes = SHORT_BYTES;
    for (int step = 0; step < 400; step++) {
        size_t mark = undo_log.count;
        memcpy(model.record, model.now, sizeof(model.now));
        change_keys(&table, &random, model.now);
        if (random_chance(&random, 1, 5)) {
            undo_log_rollback(&undo_log, mark);
            memcpy(model.now, model.record, sizeof(model.now));
        }
        if (random_chance(&random, 1, 10)) {
            int low = (int)random_below(&random, KEYS);
            check_all(&table, model.now, low, (int)random_between(&random, low, KEYS));
        }
        size_t committed = log.count;
        bool sealed = random_chance(&random, 1, 5);
        int64_t start = sealed ? write_changes(&table, &log, model.now) : 0;
        if (random_chance(&random, 1, 15)) {
            undo_log_rollback(&undo_log, 0);
            kv_table_clear_changes(&table);
            memcpy(model.now, model.writes, sizeof(model.now));
            log.count = committed;
        } else if (sealed) {
            kv_table_clear_changes(&table);
            undo_log_discard(&undo_log);
            memcpy(model.writes, model.now, sizeof(model.now));
            log.start = start;
            if (random_chance(&random, 1, 5))
                restart(&table, &undo_log, &log);
        }
    }
    undo_log_rollback(&undo_log, 0);
    kv_table_clear_changes(&table);
    check_all(&table, model.writes, 0, KEYS);
    cr_assert_gt(log.start, 0);
    kv_table_done(&table);
    undo_log_done(&undo_log);
    mem_free(log.records);
}

TEST(kv_table, agrees_with_an_array)
{
    for (uint64_t seed = 1; seed <= 100; seed++)
        run(seed);
}

TEST(kv_table, rows_that_never_change_keep_no_long_changelog)
{
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    struct changelog log = { 0 };
    int now[KEYS];
    char key[8], value[16];
    kv_table_init(&table, &undo_log);
    table.log.short_bytes = SHORT_BYTES;
    for (int i = 0; i < 100 * KEYS; i++) {
        int number = i < KEYS ? i : i % 5;
        now[number] = i;
        struct store_row row = row_of(key_of(number, key), value_of(i, value));
        cr_assert_eq(kv_table_put(&table, &row), 0);
        if (i < KEYS - 1 || i % 3 != 1)
            continue;
        log.start = write_changes(&table, &log, now);
        kv_table_clear_changes(&table);
        undo_log_discard(&undo_log);
        cr_assert_leq((int64_t)log.count - log.start, 5 * KEYS);
    }
    /* For each changed row the table writes at most one old row. */
    cr_assert_leq(log.count, 2 * 100 * KEYS);
    kv_table_done(&table);
    undo_log_done(&undo_log);
    mem_free(log.records);
}

static void check_next(struct kv_scan *scan, const char *key, const char *value)
{
    struct store_row row;
    cr_assert(kv_scan_next(scan, &row));
    cr_assert(bytes_equal_text(row.key, key) && bytes_equal_text(row.value, value));
}

TEST(kv_table, a_scan_shows_the_changes_ahead_of_it)
{
    const struct bytes null = { NULL, 0 };
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    struct kv_scan scan;
    struct store_row row;
    kv_table_init(&table, &undo_log);
    for (const char *key = "bdfh"; *key; key++)
        cr_assert_eq(kv_put(&table, bytes_of(key, 1), bytes_text("1")), 0);
    kv_scan_begin(&scan, &table, null, null, 0);
    cr_assert_eq(kv_put(&table, bytes_text("a"), bytes_text("2")), 0);
    cr_assert(kv_scan_next(&scan, &row) && bytes_equal_text(row.key, "a"));
    cr_assert_eq(kv_put(&table, row.key, row.value), 0); /* key and value point into the table */
    check_next(&scan, "b", "1");
    cr_assert_eq(kv_put(&table, bytes_text("b"), null), 0);
    cr_assert_eq(kv_put(&table, bytes_text("d"), null), 0);
    cr_assert_eq(kv_put(&table, bytes_text("aa"), bytes_text("3")), 0);
    cr_assert_eq(kv_put(&table, bytes_text("c"), bytes_text("4")), 0);
    check_next(&scan, "c", "4");
    cr_assert_eq(kv_put(&table, bytes_text("c"), bytes_text("a longer value")), 0);
    cr_assert_eq(kv_put(&table, bytes_text("f"), bytes_text("5")), 0);
    check_next(&scan, "f", "5");
    check_next(&scan, "h", "1");
    cr_assert_not(kv_scan_next(&scan, &row));
    kv_table_clear_changes(&table);
    undo_log_discard(&undo_log);
    kv_table_done(&table);
    undo_log_done(&undo_log);
}

TEST(kv_table, undone_changes_leave_nothing_behind)
{
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    kv_table_init(&table, &undo_log);
    cr_assert_eq(kv_put(&table, bytes_text("a"), bytes_text("1")), 0);
    struct kv_table before = table;
    size_t mark = undo_log.count;
    cr_assert_eq(kv_put(&table, bytes_text("a"), bytes_text("234")), 0);
    cr_assert_eq(kv_put(&table, bytes_text("b"), bytes_text("5")), 0);
    cr_assert_eq(kv_put(&table, bytes_text("b"), (struct bytes){ NULL, 0 }), 0);
    undo_log_rollback(&undo_log, mark);
    cr_assert_eq(table.count, 1);
    cr_assert_eq(table.store.bytes, before.store.bytes);
    cr_assert_eq(table.dirty_count, 1);
    cr_assert_eq(table.store.dirty_bytes, before.store.dirty_bytes);
    kv_table_clear_changes(&table);
    undo_log_discard(&undo_log);
    kv_table_done(&table);
    undo_log_done(&undo_log);
}

static void keep_changes(struct kv_table *table, struct undo_log *undo_log)
{
    kv_table_clear_changes(table);
    undo_log_discard(undo_log);
}

TEST(kv_table, refuses_wrong_rows)
{
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    struct bytes null = { NULL, 0 }, one = bytes_text("1");
    uint8_t *large = mem_zalloc(1, KV_TABLE_VALUE_MAX + 1);
    kv_table_init(&table, &undo_log);
    cr_assert_eq(kv_put(&table, null, one), -EINVAL);
    cr_assert_eq(kv_put(&table, bytes_of(large, KV_TABLE_KEY_MAX + 1), one), -EINVAL);
    cr_assert_eq(kv_put(&table, one, bytes_of(large, KV_TABLE_VALUE_MAX + 1)), -EINVAL);
    cr_assert_eq(kv_restore(&table, null, one), -EBADMSG);
    cr_assert_eq(kv_restore(&table, bytes_of(large, KV_TABLE_KEY_MAX + 1), one), -EBADMSG);
    cr_assert_eq(table.count, 0);
    /* the longest key and value, and the shortest */
    struct bytes key = bytes_of(large, KV_TABLE_KEY_MAX),
                 value = bytes_of(large, KV_TABLE_VALUE_MAX);
    cr_assert_eq(kv_put(&table, key, value), 0);
    cr_assert_eq(kv_put(&table, bytes_of("", 0), bytes_of("", 0)), 0);
    cr_assert(bytes_equal(kv_table_get(&table, key, 0), value));
    cr_assert(kv_table_get(&table, bytes_of("", 0), 0).data);
    cr_assert_eq(kv_table_get(&table, bytes_of("", 0), 0).len, 0);
    keep_changes(&table, &undo_log);
    kv_table_done(&table);
    undo_log_done(&undo_log);
    mem_free(large);
}

/* Insert many rows, so that the index grows and the memory of the rows has chunks of all sizes.
 * Some of the keys have the same hash. */
TEST(kv_table, finds_each_of_many_rows)
{
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    kv_table_init(&table, &undo_log);
    for (uint64_t i = 0; i < MANY; i++) {
        struct bytes key = bytes_of(&i, sizeof(i));
        cr_assert_eq(kv_put(&table, key, key), 0);
        if (i % 10000 == 9999)
            keep_changes(&table, &undo_log);
    }
    cr_assert_leq(table.store.bytes, MANY * 66);
    uint64_t missing = MANY;
    const struct bytes keys[] = { bytes_of(&missing, sizeof(missing)), { NULL, 0 } };
    kv_table_prefetch(&table, keys, ARRAY_COUNT(keys)); /* has no visible effect */
    for (uint64_t i = 0; i < MANY; i++) {
        struct bytes key = bytes_of(&i, sizeof(i)), value = kv_table_get(&table, key, 0);
        cr_assert(bytes_equal(value, key));
        cr_assert_eq((uintptr_t)value.data % 8, 0);
        if (i % 100)
            cr_assert_eq(kv_put(&table, key, (struct bytes){ NULL, 0 }), 0);
    }
    keep_changes(&table, &undo_log);
    cr_assert_eq(table.count, MANY / 100);
    for (uint64_t i = 0; i < MANY; i++)
        cr_assert_eq(kv_table_get(&table, bytes_of(&i, sizeof(i)), 0).data != NULL, i % 100 == 0);
    kv_table_done(&table);
    undo_log_done(&undo_log);
}

static int add(
    struct kv_table *table, struct bytes key, int64_t delta, int64_t time, int64_t *count)
{
    struct store_row at = { .key = key, .time = time, .home = HOME_ROW_KEY };
    return kv_table_add(table, &at, delta, time, count);
}

TEST(kv_table, counts)
{
    struct undo_log undo_log = { 0 };
    struct kv_table *table = kv_table_create(1000, &undo_log);
    struct bytes key = bytes_text("a");
    int64_t count = 0;
    cr_assert_eq(add(table, key, 5, 10, &count), 0);
    cr_assert_eq(count, 5);
    size_t mark = undo_log.count;
    cr_assert_eq(add(table, key, -7, 20, &count), 0);
    cr_assert_eq(count, -2);
    cr_assert_eq(add(table, key, 1, 20, &count), 0);
    cr_assert_eq(count, -1);
    cr_assert_eq(add(table, key, INT64_MIN, 20, &count), -ERANGE);
    cr_assert_eq(add(table, (struct bytes){ NULL, 0 }, 1, 20, &count), -EINVAL);
    cr_assert_eq((int64_t)be_get64(kv_table_get(table, key, 20).data), -1);
    undo_log_rollback(&undo_log, mark);
    cr_assert_eq((int64_t)be_get64(kv_table_get(table, key, 20).data), 5);
    cr_assert(kv_table_get(table, key, 1009).data);
    cr_assert_not(kv_table_get(table, key, 1010).data);
    /* the time to live of the count has ended */
    cr_assert_eq(add(table, key, 3, 1010, &count), 0);
    cr_assert_eq(count, 3);
    keep_changes(table, &undo_log);
    table->store.ops->destroy(&table->store);
    undo_log_done(&undo_log);
}

TEST(kv_table, handles_follow_their_rows)
{
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    struct store_row row;
    struct bytes a = bytes_text("a"), b = bytes_text("b"), null = { NULL, 0 };
    kv_table_init(&table, &undo_log);
    cr_assert_eq(kv_put(&table, a, bytes_text("1")), 0);
    cr_assert_eq(kv_put(&table, b, bytes_text("2")), 0);
    struct kv_handle handle = kv_table_handle(&table, a);
    keep_changes(&table, &undo_log);
    cr_assert_eq(kv_put(&table, a, bytes_text("3")), 0);
    cr_assert_eq(kv_put(&table, a, bytes_text("a longer value")), 0);
    cr_assert(kv_table_row(&table, handle, &row));
    cr_assert(bytes_equal_text(row.value, "a longer value"));
    cr_assert_eq(kv_put(&table, a, null), 0);
    cr_assert_not(kv_table_row(&table, handle, &row));
    undo_log_rollback(&undo_log, 0);
    kv_table_clear_changes(&table);
    cr_assert(kv_table_row(&table, handle, &row));
    cr_assert(bytes_equal(row.key, a) && bytes_equal_text(row.value, "1"));
    cr_assert_eq(kv_put(&table, a, null), 0);
    keep_changes(&table, &undo_log);
    cr_assert_not(kv_table_row(&table, handle, &row));
    /* Another row can get the same index. */
    cr_assert_eq(kv_put(&table, a, bytes_text("4")), 0);
    struct kv_handle next = kv_table_handle(&table, a);
    cr_assert_eq(next.index, handle.index);
    cr_assert_not(kv_table_row(&table, handle, &row));
    cr_assert(kv_table_row(&table, next, &row));
    cr_assert(bytes_equal_text(row.value, "4"));
    keep_changes(&table, &undo_log);
    kv_table_done(&table);
    undo_log_done(&undo_log);
}

static void count_tombstone(void *context, const struct store_row *row)
{
    *(size_t *)context += !row->value.data;
}

TEST(kv_table, handles_can_begin_before_an_undo)
{
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    struct store_row row;
    struct bytes a = bytes_text("a"), b = bytes_text("b");
    kv_table_init(&table, &undo_log);
    cr_assert_eq(kv_put(&table, a, bytes_text("1")), 0);
    cr_assert_eq(kv_put(&table, b, bytes_text("2")), 0);
    keep_changes(&table, &undo_log);
    cr_assert_eq(kv_put(&table, a, bytes_text("3")), 0);
    cr_assert_eq(kv_put(&table, b, bytes_text("4")), 0);
    struct kv_handle handles[] = { kv_table_handle(&table, a), kv_table_handle(&table, b) };
    undo_log_rollback(&undo_log, 0);
    kv_table_clear_changes(&table);
    cr_assert_eq(kv_table_handle(&table, a).index, handles[0].index);
    cr_assert_eq(kv_table_handle(&table, b).index, handles[1].index);
    cr_assert(kv_table_row(&table, handles[0], &row) && bytes_equal_text(row.value, "1"));
    cr_assert(kv_table_row(&table, handles[1], &row) && bytes_equal_text(row.value, "2"));
    kv_table_done(&table);
    undo_log_done(&undo_log);
}

/* Each row is inserted once, or changes later, with a time close to the newest one. */
TEST(kv_table, drops_rows_after_their_time_to_live)
{
    enum { ROWS = 60000, TTL = 5000, LATE = 100 };
    struct undo_log undo_log = { 0 };
    struct random random = random_seeded(1);
    struct kv_table *table = kv_table_create(TTL, &undo_log);
    int64_t *times = mem_zalloc(ROWS, sizeof(*times)), start = 0, now = LATE;
    size_t tombstones = 0, most = 0;
    for (int64_t i = 0; i < ROWS; i++, now++) {
        uint64_t number = random_chance(&random, 1, 3) && i ? random_below(&random, i) : i;
        struct bytes key = bytes_of(&number, sizeof(number));
        times[number] = now - (int64_t)random_below(&random, LATE);
        struct store_row row = { key, key, times[number], HOME_ROW_KEY };
        cr_assert_eq(kv_table_put(table, &row), 0);
        if (i % 50)
            continue;
        table->store.log_next = i;
        table->store.ops->each_change(&table->store, count_tombstone, &tombstones);
        int64_t next = table->store.ops->changelog_start(&table->store);
        cr_assert_geq(next, start);
        start = next < i ? next : i;
        keep_changes(table, &undo_log);
        table->store.ops->expire(&table->store, now);
        most = table->count > most ? table->count : most;
    }
    keep_changes(table, &undo_log);
    cr_assert_eq(tombstones, 0);
    cr_assert_leq(most, TTL * 5 / 4);
    cr_assert_geq(start, ROWS - 2 * TTL);
    for (uint64_t i = 0; i < ROWS; i++) {
        bool lives = times[i] && now < times[i] + TTL;
        cr_assert_eq(kv_table_get(table, bytes_of(&i, sizeof(i)), now).data != NULL, lives);
    }
    table->store.ops->expire(&table->store, now + TTL);
    cr_assert_eq(table->count, 0);
    cr_assert_eq(table->store.ops->changelog_start(&table->store), INT64_MAX);
    table->store.ops->destroy(&table->store);
    undo_log_done(&undo_log);
    mem_free(times);
}

TEST(kv_table, accounts_for_its_memory)
{
    enum { ROWS = 5000 };
    struct undo_log undo_log = { 0 };
    struct kv_table table;
    struct bytes value = bytes_text("a value of some length");
    size_t heap = mallinfo2().uordblks;
    kv_table_init(&table, &undo_log);
    for (int round = 0; round < 3; round++) {
        for (uint32_t i = 0; i < ROWS; i++)
            cr_assert_eq(kv_put(&table, bytes_of(&i, sizeof(i)), value), 0);
        keep_changes(&table, &undo_log);
        undo_log_done(&undo_log);
        /* The memory of the write batch does not count. */
        size_t batch = table.dirty_capacity * sizeof(block_ref) + table.before.capacity;
        cr_assert(round || mallinfo2().uordblks - heap <= table.store.bytes + batch + 8000);
        cr_assert_leq(table.store.bytes, (size_t)ROWS * 90);
        for (uint32_t i = 0; i < ROWS; i++)
            cr_assert_eq(kv_put(&table, bytes_of(&i, sizeof(i)), (struct bytes){ NULL, 0 }), 0);
        keep_changes(&table, &undo_log);
        cr_assert_eq(table.count, 0);
        cr_assert_leq(table.store.bytes, 8000);
    }
    kv_table_done(&table);
    undo_log_done(&undo_log);
}
