/* test_group_table.c - the table of an ad-hoc query's groups, with keys of all lengths. */
#include "processors/sql/adhoc/group_table.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { GROUPS = 100000, KEY_MAX = 80, LONG_KEY = 5 << 20 }; /* longer than a block */

/* Write the key of a group: its number, and up to KEY_MAX further bytes. */
static struct bytes write_key(uint32_t number, uint8_t *key)
{
    struct random random = random_seeded(number);
    size_t len = number % 5000 == 4999 ? LONG_KEY : 4 + random_below(&random, KEY_MAX);
    memset(key, (int)number, len);
    memcpy(key, &number, sizeof(number));
    return bytes_of(key, len);
}

static void check_table(size_t value_size, size_t value_align)
{
    struct sql_run run = { .memory_max = SIZE_MAX };
    struct group_table table;
    struct group_cursor cursor = { 0 };
    uint8_t *key = mem_alloc(LONG_KEY);
    group_table_init(&table, &run, value_size, value_align);
    for (uint32_t i = 0; i < 2 * GROUPS; i++) { /* in the second half, each key is there */
        struct bytes text = write_key(i % GROUPS, key);
        struct sql_group *group = group_table_find(&table, text, group_table_hash(text));
        cr_assert(group && group->key_len == text.len);
        uint64_t *value = group_value(&table, group);
        cr_assert_eq((uintptr_t)value % value_align, 0);
        cr_assert_eq(*value, i < GROUPS ? 0 : i % GROUPS + 1);
        *value = i % GROUPS + 1;
    }
    cr_expect_eq(table.count, GROUPS);
    for (uint32_t i = 0; i < GROUPS; i++) {
        struct sql_group *group = group_table_next(&table, &cursor);
        cr_assert(group && *(uint64_t *)group_value(&table, group) == i + 1);
        cr_assert(bytes_equal(bytes_of(group->key, group->key_len), write_key(i, key)));
    }
    cr_expect_null(group_table_next(&table, &cursor));
    group_table_done(&table);
    mem_free(key);
}

TEST(group_table, finds_each_group)
{
    check_table(8, 8);
    check_table(3 * 32, 16);
}

TEST(group_table, ends_at_the_limit)
{
    struct sql_run run = { .memory_max = 1 << 20 };
    struct group_table table;
    uint32_t count = 0;
    group_table_init(&table, &run, 8, 8);
    for (; count < GROUPS; count++) {
        struct bytes key = bytes_of((uint8_t *)&count, sizeof(count));
        if (!group_table_find(&table, key, group_table_hash(key)))
            break;
    }
    cr_expect_geq(count, 10000, "%u", count);
    cr_expect_lt(count, 1 << 20 >> 5, "%u", count);
    group_table_done(&table);
}
