/*
 * The operators of ad-hoc queries: their results, their costs, and their limits.
 * tests/wire/processors/sql_plans.py compares random plans with DuckDB.
 */
#include <errno.h>
#include <stdio.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/live/script.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

enum { LITTLE_MEMORY = 20000, MANY = 3000 };

static const char declarations[] =
    "CREATE STREAM s (id BIGINT, k VARCHAR, x DOUBLE, price DECIMAL(30,2), at TIMESTAMP);"
    "CREATE STREAM t (id BIGINT, k BIGINT, z BIGINT, mail VARCHAR);"
    "CREATE TABLE prices (k BIGINT PRIMARY KEY, price BIGINT);";

/* s has 4 rows. t has MANY, one each second, with k = id % 10 and z = 0. */
static void fill(struct sql_topics *topics)
{
    static const char *const rows[] = {
        "{\"id\":1,\"k\":\"a\",\"x\":1.0,\"price\":5,\"at\":\"2026-02-28T12:00:00Z\"}",
        "{\"id\":2,\"k\":\"b\",\"x\":1.4,\"price\":5.25,\"at\":\"2026-03-30T23:00:00Z\"}",
        "{\"id\":3,\"k\":\"a\",\"x\":9.0,\"price\":0.05,\"at\":\"2026-03-31T01:00:00Z\"}",
        "{\"id\":4}",
    };
    char value[100];
    sql_topics_init(topics);
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        sql_topics_add(topics, "s", (int)i % 2, (int64_t)i * 1000, NULL, rows[i]);
    for (int i = 0; i < MANY; i++) {
        (void)snprintf(
            value, sizeof(value), "{\"id\":%d,\"k\":%d,\"z\":0,\"mail\":\"User%d\"}", i, i % 10, i);
        sql_topics_add(topics, "t", 0, i * 1000, NULL, value);
    }
}

struct example {
    const char *query, *rows;
};

static void check_examples(const struct example *examples, size_t count, size_t memory)
{
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < count; i++) {
        char *script = mem_printf("%s%s", declarations, examples[i].query);
        char *rows = sql_test_select(&topics, script, ENGINE_ANY, memory);
        cr_expect_str_eq(rows, examples[i].rows, "%.300s\n%s", examples[i].query, rows);
        mem_free(rows);
        mem_free(script);
    }
    sql_topics_done(&topics);
}

/* Check the examples in memory, and with the temporary file. */
#define CHECK_EXAMPLES(examples)                                                                   \
    (check_examples((examples), ARRAY_COUNT(examples), 0),                                         \
        check_examples((examples), ARRAY_COUNT(examples), LITTLE_MEMORY))

/* This condition fails for each pair of rows that a join checks, so the skipped rows count them. */
#define COUNTED        " 1 / (a.z + b.z) = 1 AND "
#define CHECKED(count) "skipped " #count ": division by zero\n"

TEST(operators, joins_check_only_pairs_that_an_index_finds)
{
    static const struct example examples[] = {
        { "SELECT 1 FROM t a JOIN t b ON" COUNTED "LOWER(a.mail) = LOWER(b.mail)", CHECKED(3000) },
        { "SELECT COUNT(*) FROM t a FULL JOIN t b ON" COUNTED "a.id = b.id + 1",
            "6000\n" CHECKED(2999) },
        { "SELECT COUNT(*) FROM t a RIGHT JOIN t b ON" COUNTED "a.id IS NOT DISTINCT FROM b.id",
            "3000\n" CHECKED(3000) },
        { "SELECT 1 FROM t a JOIN t b ON" COUNTED "(a.id = b.id OR a.id = b.id + 2000)",
            CHECKED(4000) },
        { "SELECT 1 FROM t a JOIN t b ON" COUNTED "a.id IN (b.id, b.id + 2000)", CHECKED(4000) },
        { "SELECT 1 FROM t a JOIN t b ON" COUNTED "b.id > a.id AND b.id < a.id + 2",
            CHECKED(2999) },
        { "SELECT 1 FROM t a JOIN t b ON" COUNTED
          "a.k = b.k AND a.id BETWEEN b.id - 5 AND b.id + 10",
            CHECKED(5990) },
        { "SELECT 1 FROM t a JOIN t b ON" COUNTED "ABS(a.id - b.id) <= 1", CHECKED(8998) },
        /* An operand of OR has the lower bound, and another column the upper one. */
        { "SELECT COUNT(*) FROM s a JOIN t b ON (b.id > a.id + 2980 OR b.id = a.id) AND b.k <= "
          "a.id",
            "18\n" },
        { "SELECT 1 FROM t a JOIN t b WITHIN 10 SECONDS ON" COUNTED "a.k = b.k", CHECKED(8980) },
        { "SELECT 1 FROM t a, t b, t c WHERE" COUNTED "a.id = c.id AND c.mail = b.mail",
            CHECKED(3000) },
        { "SELECT 1 FROM t a WHERE EXISTS (SELECT 1 FROM t b WHERE" COUNTED "b.id = a.id)",
            CHECKED(3000) },
        /* The subquery runs once for each of the 10 values of k. */
        { "SELECT 1 FROM t a WHERE id IN (SELECT id FROM t b WHERE" COUNTED "b.k = a.k)",
            CHECKED(3000) },
        { "WITH w AS (SELECT 1 / z AS q FROM t) SELECT * FROM w UNION ALL SELECT * FROM w",
            CHECKED(3000) },
    };
    CHECK_EXAMPLES(examples);
}

/* This condition fails for each tenth row of b, and is true for the others. */
#define SOME " 1 / (b.k + a.z) >= 0 AND "

TEST(operators, subqueries_stop_at_the_nearest_row)
{
    static const struct example examples[] = {
        { "SELECT SUM((SELECT MAX(id) FROM t b WHERE" SOME "b.id < a.id)) FROM t a",
            "4495202\n" CHECKED(300) },
        { "SELECT SUM((SELECT MIN(id) FROM t b WHERE" SOME "b.id >= a.id)) FROM t a",
            "4498800\n" CHECKED(300) },
        { "SELECT SUM((SELECT id FROM t b WHERE" SOME
          "b.z = a.z AND b._ts <= a._ts ORDER BY b._ts DESC LIMIT 1)) FROM t a",
            "4498201\n" CHECKED(300) },
        { "SELECT (SELECT MAX(mail) FROM t b WHERE b.mail > 'User' || a.id AND b.mail <= 'User3'), "
          "(SELECT MAX(x) FROM s b WHERE b.x > a.x), (SELECT MIN(k) FROM s b WHERE b.id > a.id), "
          "(SELECT id FROM t b WHERE b.k < a.id ORDER BY k DESC LIMIT 1 OFFSET 1) FROM s a "
          "ORDER BY id",
            "User3|9.0|a|10\nUser3|9.0|a|11\nNULL|NULL|NULL|12\nNULL|NULL|NULL|13\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(operators, computes_subqueries)
{
    static const struct example examples[] = {
        { "SELECT k IN (SELECT k FROM s WHERE id > 2), k IN (SELECT k FROM s WHERE id > 9) FROM s "
          "ORDER BY id",
            "true|false\nNULL|false\ntrue|false\nNULL|false\n" },
        { "SELECT k, (SELECT MAX(id) FROM s b WHERE b.k = a.k), COUNT(*) FROM s a GROUP BY k",
            "a|3|2\nb|2|1\nNULL|NULL|1\n" },
        { "SELECT (SELECT id FROM s b WHERE b.k = a.k) FROM s a",
            "error: a query in an expression has more than one row" },
        { "SELECT * FROM (WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) "
          "SELECT n FROM r) q LIMIT 2 OFFSET 5000",
            "5001\n5002\n" },
        { "SELECT * FROM (WITH RECURSIVE r(n) AS (SELECT 0 UNION SELECT (t.id + 7) % 3000 FROM t "
          "JOIN r ON t.id = r.n) SELECT COUNT(*) FROM r) q",
            "3000\n" },
        { "SELECT price FROM s WHERE id = 3 UNION ALL SELECT COUNT(*) FROM s", "0.05\n4.00\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(operators, computes_frames_of_each_type)
{
    static const struct example examples[] = {
        { "SELECT COUNT(*) OVER (ORDER BY x RANGE 0.5 PRECEDING) FROM s", "1\n2\n1\n1\n" },
        { "SELECT SUM(price) OVER (ORDER BY price DESC RANGE 0.25 PRECEDING) FROM s",
            "5.25\n10.25\n0.05\nNULL\n" },
        /* Both March 30 and March 31 are a month after February 28. */
        { "SELECT COUNT(*) OVER (ORDER BY at RANGE INTERVAL '1' MONTH PRECEDING) FROM s",
            "1\n1\n3\n1\n" },
        { "SELECT LAG(price, 1, 9.99) OVER (ORDER BY id) FROM s", "9.99\n5.00\n5.25\n0.05\n" },
        { "SELECT COLLECT_LIST(id) OVER w, MEDIAN(id) OVER w, STRING_AGG(k, '') OVER w, "
          "VAR_POP(id) OVER w FROM s WINDOW w AS (ORDER BY id DESC ROWS 1 PRECEDING)",
            "[4]|4.0|NULL|0.0\n[4,3]|3.5|a|0.25\n[3,2]|2.5|ab|0.25\n[2,1]|1.5|ba|0.25\n" },
        { "SELECT SUM(a), SUM(b), MAX(c) FROM (SELECT MIN(id) OVER (ORDER BY id ROWS 999 "
          "PRECEDING) "
          "a, COUNT(*) OVER (ORDER BY k GROUPS 1 PRECEDING) b, COUNT(DISTINCT mail) OVER (ORDER BY "
          "id) c FROM t) q",
            "2001000|1710000|3000\n" },
        { "SELECT SUM(n) FROM (SELECT COUNT(DISTINCT id % 100) OVER (ORDER BY id ROWS 999 "
          "PRECEDING) n FROM t) q",
            "295050\n" },
        { "SELECT k, RANK() OVER (ORDER BY SUM(id) DESC), SUM(COUNT(*)) OVER () FROM s GROUP BY k "
          "ORDER BY k",
            "a|1|4\nb|3|4\nNULL|1|4\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(operators, keeps_the_order_of_rows)
{
    static const struct example examples[] = {
        { "SELECT id FROM (SELECT * FROM t) q ORDER BY k DESC LIMIT 2 OFFSET 1", "19\n29\n" },
        { "SELECT FIRST(id), LATEST_BY_OFFSET(id), COLLECT_LIST(id) FROM (SELECT id FROM s ORDER "
          "BY id DESC) q",
            "4|1|[4,3,2,1]\n" },
        { "SELECT FIRST(a.id), FIRST(b.id), LAST(b.id) FROM s a JOIN s b ON a.id = 5 - b.id",
            "1|1|4\n" },
        { "SELECT COUNT(*), SUM(n), MAX(m) FROM (SELECT a.id % 2500, COUNT(DISTINCT b.k) n, "
          "MAX(b.mail) m FROM t a JOIN t b ON a.id = b.id GROUP BY 1) q",
            "2500|2500|User999\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(operators, makes_windows_over_a_query)
{
    static const struct example examples[] = {
        { "WITH w AS (SELECT _ts AS at FROM s) SELECT COUNT(*) FROM HOP(TABLE w, DESCRIPTOR(at), "
          "INTERVAL '2' SECOND, INTERVAL '4' SECOND) GROUP BY window_start",
            "2\n4\n2\n" },
        { "WITH w AS (SELECT _ts AS at FROM t WHERE id IN (1, 3, 6)) SELECT window_start, "
          "window_end, COUNT(*) FROM SESSION(TABLE w, DESCRIPTOR(at), INTERVAL '2' SECOND) "
          "GROUP BY 1, 2 HAVING COUNT(*) > 1",
            "1970-01-01T00:00:01.000Z|1970-01-01T00:00:05.000Z|2\n" },
        /* WHERE must not remove the partners before the join. */
        { "SELECT COUNT(*) FROM s a LEFT JOIN SESSION(TABLE s, DESCRIPTOR(_ts), INTERVAL '1' "
          "SECOND) b ON a.id = b.id + 1 WHERE b.id IS NULL",
            "1\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(operators, finds_the_row_of_a_time)
{
    static const struct {
        int64_t time;
        const char *value;
    } records[] = { { 5000, "{\"price\":1}" }, { 31000, NULL }, { 21000, "{\"price\":9}" },
        { 21000, "{\"price\":2}" }, { 35000, "{\"price\":3}" }, { 45000, "{\"price\":[]}" } };
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(records); i++)
        sql_topics_add(&topics, "prices", 0, records[i].time, "1", records[i].value);
    char *script = mem_printf(
        "%sSELECT id, price FROM t LEFT JOIN prices FOR SYSTEM_TIME AS OF "
        "t._ts AS p ON p.k = t.k AND p._ts > TIMESTAMP '1970-01-01' WHERE t.k = 1 AND id < 60",
        declarations);
    for (size_t memory = 0; memory < 2; memory++) {
        static const char expected[] = "1|NULL\n11|1\n21|2\n31|NULL\n41|3\n51|NULL\nskipped 1: ";
        char *rows = sql_test_select(&topics, script, ENGINE_ANY, memory);
        cr_expect(strncmp(rows, expected, strlen(expected)) == 0, "%s", rows);
        mem_free(rows);
    }
    mem_free(script);
    sql_topics_done(&topics);
}

/* Each query reads the one before it twice, so there are 2^15 ways through the chain. */
TEST(operators, computes_each_query_of_a_chain_once)
{
    struct out text = { 0 };
    out_text(&text, "WITH w0 AS (SELECT id FROM t WHERE 1 / (id - 1) < 0)");
    for (int i = 1; i <= 15; i++)
        out_printf(
            &text, ", w%d AS (SELECT a.id + b.id + 1 AS id FROM w%d a, w%d b)", i, i - 1, i - 1);
    out_text(&text, " SELECT id FROM w15");
    *out_add(&text, 1) = '\0';
    check_examples(&(struct example){ (const char *)text.data, "32767\n" CHECKED(1) }, 1, 0);
    out_done(&text);
}

struct taking {
    struct sql_run run;
    struct sql_topics topics;
    struct sql_script script;
    struct sql_prepared prepared;
    int rows;
};

static bool take_one(void *context, const struct sql_value *values)
{
    ((struct taking *)context)->rows++;
    return false;
}

static void begin_taking(struct taking *taking, const char *query)
{
    struct sql_error error = { 0 };
    fill(&taking->topics);
    cr_assert(sql_script_read(&taking->script, bytes_text(declarations), &error) == 0);
    struct arena *arena = &taking->script.arena;
    struct sql_names names = sql_script_names(&taking->script);
    struct sql_statement *statement = sql_parse(arena, bytes_text(query), &error);
    cr_assert(statement && !sql_bind(arena, statement->query, &names, &taking->prepared, &error));
    taking->run = (struct sql_run){ .source = &taking->topics.source,
        .query = statement->query,
        .arena = arena,
        .memory_max = LITTLE_MEMORY,
        .row = take_one,
        .context = taking };
    cr_assert_eq(sql_run_next(&taking->run), 1);
    cr_assert_eq(taking->rows, 1);
}

static void end_taking(struct taking *taking)
{
    sql_run_done(&taking->run);
    sql_release(&taking->prepared);
    sql_script_done(&taking->script);
    sql_topics_done(&taking->topics);
}

TEST(operators, pauses_and_can_be_cancelled)
{
    struct taking taking = { 0 };
    begin_taking(&taking, "SELECT a.id FROM t a, t b, t c WHERE a.id + b.id + c.id < 2");
    cr_expect_eq(sql_run_next(&taking.run), 1);
    atomic_store(&taking.run.cancelled, true);
    cr_expect_eq(sql_run_next(&taking.run), -ECANCELED);
    cr_expect_eq(taking.rows, 2);
    end_taking(&taking);
}

TEST(operators, reads_what_the_topics_had_at_the_start)
{
    struct taking taking = { 0 };
    begin_taking(&taking, "SELECT 1 UNION ALL SELECT id FROM s");
    sql_topics_add(&taking.topics, "s", 0, 9000, NULL, "{\"id\":5}");
    while (sql_run_next(&taking.run) == 1)
        continue;
    cr_expect_eq(taking.rows, 5);
    end_taking(&taking);
}
