/* Continuous queries that run as stages: their records, keys and refusals. test_live_fuzz compares
 * their rows with those of SELECT. */
#include <errno.h>

#include "processors/sql/language/token.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

static const char declarations[] =
    "CREATE STREAM orders (item VARCHAR, n BIGINT) WITH (on_error = 'drop');"
    "CREATE STREAM paid (item VARCHAR, n BIGINT);"
    "CREATE TABLE prices (item VARCHAR PRIMARY KEY, price BIGINT);"
    "CREATE TABLE stock (item VARCHAR PRIMARY KEY, n BIGINT);\n";

static void fill(struct sql_topics *topics)
{
    sql_topics_init(topics);
    sql_topics_add(topics, "prices", 0, 1000, "tea", "{\"price\":1}");
    sql_topics_add(topics, "prices", 0, 3000, "tea", "{\"price\":2}");
    sql_topics_add(topics, "prices", 0, 4500, "jam", "{\"price\":7}");
    sql_topics_add(topics, "prices", 0, 11000, "tea", NULL);
    sql_topics_add(topics, "stock", 0, 2000, "tea", "{\"n\":5}");
    sql_topics_add(topics, "stock", 0, 5000, "oil", "{\"n\":6}");
    sql_topics_add(topics, "orders", 0, 2000, "o1", "{\"item\":\"tea\",\"n\":1}");
    sql_topics_add(topics, "orders", 0, 3000, "o2", "{\"item\":\"tea\",\"n\":4}");
    sql_topics_add(topics, "orders", 0, 4000, "o3", "{\"item\":\"jam\",\"n\":0}");
    sql_topics_add(topics, "orders", 0, 12000, "o4", "{\"item\":\"tea\",\"n\":4}");
    sql_topics_add(topics, "paid", 0, 3500, "p1", "{\"item\":\"tea\",\"n\":9}");
}

struct example {
    const char *query, *records;
};

/* Compare what the queries write, or with `part` only a part of it. */
static void check_examples(const struct example *examples, size_t count, bool part)
{
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < count; i++) {
        char *script = mem_printf("%s%s", declarations, examples[i].query);
        char *records = sql_test_live(&topics, script, FORM_RECORDS);
        cr_expect(part ? strstr(records, examples[i].records) != NULL
                       : strcmp(records, examples[i].records) == 0,
            "%s\n%s", examples[i].query, records);
        mem_free(records);
        mem_free(script);
    }
    sql_topics_done(&topics);
}
#define CHECK_EXAMPLES(examples) check_examples((examples), ARRAY_COUNT(examples), false)

TEST(stages, write_one_record_for_each_change)
{
    static const struct example examples[] = {
        { "CREATE STREAM o AS SELECT DISTINCT item FROM orders",
            "o tea {\"item\":\"tea\"}\no jam {\"item\":\"jam\"}\n" },
        { "CREATE TABLE o AS SELECT c, COUNT(*) AS k FROM (SELECT item, COUNT(*) AS c FROM orders "
          "GROUP BY item) GROUP BY c",
            "o 1 {\"c\":1,\"k\":1}\no 1 NULL\no 2 {\"c\":2,\"k\":1}\no 1 {\"c\":1,\"k\":1}\n"
            "o 2 NULL\no 3 {\"c\":3,\"k\":1}\n" },
        { "CREATE TABLE o AS SELECT DISTINCT MAX(n) > 3 AS big FROM orders GROUP BY item",
            "o false {\"big\":false}\no false NULL\no true {\"big\":true}\n"
            "o false {\"big\":false}\n" },
        { "CREATE TABLE o AS SELECT COALESCE(p.item, s.item) AS item, price, n FROM prices p FULL "
          "JOIN stock s ON p.item = s.item",
            "o tea {\"item\":\"tea\",\"price\":1,\"n\":null}\n"
            "o tea {\"item\":\"tea\",\"price\":1,\"n\":5}\n"
            "o tea {\"item\":\"tea\",\"price\":2,\"n\":5}\n"
            "o jam {\"item\":\"jam\",\"price\":7,\"n\":null}\n"
            "o oil {\"item\":\"oil\",\"price\":null,\"n\":6}\n"
            "o tea {\"item\":\"tea\",\"price\":null,\"n\":5}\n" },
        /* A row that can't be computed is left out, and the one before it is deleted. */
        { "CREATE TABLE o AS WITH g AS (SELECT item, MAX(n) AS m FROM orders GROUP BY item) SELECT "
          "item, 12 / (4 - m) AS x FROM g",
            "o tea {\"item\":\"tea\",\"x\":4}\no tea NULL\no jam {\"item\":\"jam\",\"x\":3}\n" },
        { "CREATE STREAM o WITH (on_error = 'dead') AS WITH w AS (SELECT 4 / n AS x FROM orders) "
          "SELECT x FROM w WHERE x > 1",
            "o o1 {\"x\":4}\no.dead o3 {\"item\":\"jam\",\"n\":0}\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(stages, declare_the_key_of_the_result)
{
    struct out declaration = { 0 };
    struct sql_error error = { 0 };
    char *script = mem_printf("%sCREATE TABLE o AS SELECT COALESCE(s.item, p.item) AS it, price "
                              "FROM prices p FULL JOIN stock s ON p.item = s.item",
        declarations);
    cr_assert_eq(sql_module_check(bytes_text(script), &declaration, &error), 0, "%s", error.text);
    *out_add(&declaration, 1) = '\0';
    cr_expect(strstr((char *)declaration.data, "(it VARCHAR PRIMARY KEY, price BIGINT)"));
    out_done(&declaration);
    mem_free(script);
}

TEST(stages, give_joins_of_streams_their_key)
{
    static const struct example examples[] = {
        { "CREATE STREAM o AS SELECT o.n, p.n AS m FROM orders o LEFT JOIN paid p ON p.item = "
          "o.item AND p._ts BETWEEN o._ts AND o._ts + INTERVAL '1' SECOND",
            "o tea {\"n\":4,\"m\":9}\no tea {\"n\":1,\"m\":null}\no jam {\"n\":0,\"m\":null}\n"
            "o tea {\"n\":4,\"m\":null}\n" },
        { "CREATE STREAM o AS SELECT o.n FROM paid p RIGHT JOIN orders o WITHIN 1 SECOND ON o.item "
          "= COALESCE(p.item, '') WHERE o.n < 2 OR p.n = 9",
            "o tea {\"n\":4}\no tea {\"n\":1}\no jam {\"n\":0}\n" },
        /* The order with n = 1 is stored, but outside of the range, so it is not even read. */
        { "CREATE STREAM o WITH (grace = '1 minute') AS SELECT o.n FROM orders o JOIN paid p ON "
          "p.item = o.item AND p.n / (o.n - 1) > 0 AND p._ts BETWEEN o._ts AND o._ts + INTERVAL "
          "'1' SECOND",
            "o tea {\"n\":4}\n" },
        { SQL_DIALECT_7 "CREATE STREAM o AS SELECT o.n FROM orders o JOIN paid p WITHIN 1 SECOND "
                        "ON o.item = p.item",
            "o p1 {\"n\":4}\n" },
        { "CREATE STREAM o AS SELECT a.n, b.n AS m FROM TUMBLE(TABLE orders, DESCRIPTOR(_ts), "
          "INTERVAL '3' SECOND) a JOIN TUMBLE(TABLE paid, DESCRIPTOR(_ts), INTERVAL '3' SECOND) b "
          "ON a.window_start = b.window_start AND a.item = b.item",
            "o tea {\"n\":4,\"m\":9}\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(stages, find_the_row_of_a_time)
{
#define AS_OF                                                                                      \
    "AS SELECT price FROM orders o LEFT JOIN prices FOR SYSTEM_TIME AS OF o._ts AS p ON p.item = " \
    "o.item"
#define PRICES                                                                                     \
    "o o1 {\"price\":1}\no o2 {\"price\":2}\no o3 {\"price\":null}\no o4 {\"price\":null}\n"
    static const struct example examples[] = {
        { "CREATE STREAM o " AS_OF, PRICES },
        { "CREATE STREAM o WITH (grace = '5 seconds') " AS_OF, PRICES },
        /* The time of a row is after that of its record, and so after the next version. */
        { "CREATE STREAM later (item VARCHAR, t AS _ts + INTERVAL '1' SECOND, WATERMARK FOR t) "
          "WITH (topic = 'orders'); CREATE STREAM o AS SELECT price FROM later JOIN prices FOR "
          "SYSTEM_TIME AS OF t ON prices.item = later.item",
            "o o1 {\"price\":2}\no o2 {\"price\":2}\no o3 {\"price\":7}\n" },
    };
    CHECK_EXAMPLES(examples);
    struct sql_topics topics;
    fill(&topics);
    char *script = mem_printf("%s%s", declarations, &AS_OF[3]);
    char *rows = sql_test_select(&topics, script, ENGINE_ANY, 0);
    cr_expect_str_eq(rows, "1\n2\nNULL\nNULL\n");
    mem_free(rows);
    mem_free(script);
    sql_topics_done(&topics);
}

TEST(stages, do_what_each_clause_says)
{
    static const struct example examples[] = {
        { "CREATE STREAM o AS SELECT n - LAG(n) OVER (PARTITION BY item ORDER BY _ts) AS d FROM "
          "orders",
            "o o1 {\"d\":null}\no o2 {\"d\":3}\no o3 {\"d\":null}\no o4 {\"d\":0}\n" },
        { "CREATE STREAM o AS SELECT LAG(NULLIF(n, 0)) IGNORE NULLS OVER (ORDER BY _ts) AS l FROM "
          "orders",
            "o o1 {\"l\":null}\no o2 {\"l\":1}\no o3 {\"l\":4}\no o4 {\"l\":4}\n" },
        { "CREATE STREAM o AS SELECT window_end AS e FROM TUMBLE(TABLE paid, DESCRIPTOR(_ts), "
          "INTERVAL '1' MINUTE)",
            "o p1 {\"e\":\"1970-01-01T00:01:00.000Z\"}\n" },
        { "CREATE STREAM o AS SELECT n, window_end FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY "
          "window_start ORDER BY n DESC) AS rn FROM TUMBLE(TABLE orders, DESCRIPTOR(_ts), INTERVAL "
          "'1' MINUTE)) WHERE rn = 1 EMIT FINAL",
            "o {\"rn\":1,\"window_start\":\"1970-01-01T00:00:00.000Z\"} "
            "{\"n\":4,\"window_end\":\"1970-01-01T00:01:00.000Z\"}\n" },
        /* Without the window in PARTITION BY, there is one list for all windows. */
        { "CREATE TABLE o AS SELECT n FROM (SELECT n, ROW_NUMBER() OVER (ORDER BY n) AS rn FROM "
          "TUMBLE(TABLE orders, DESCRIPTOR(_ts), INTERVAL '5' SECOND)) WHERE rn = 1",
            "o 1 {\"n\":1}\no 1 {\"n\":0}\n" },
        { "CREATE STREAM o AS SELECT x FROM paid JOIN UNNEST(ARRAY[1, 9]) AS u(x) ON x = n",
            "o p1 {\"x\":9}\n" },
        { "CREATE STREAM o AS SELECT * FROM (SELECT n FROM paid UNION ALL SELECT 0.5 FROM orders "
          "WHERE n = 0) PARTITION BY n",
            "o 9.0 {\"n\":9.0}\no 0.5 {\"n\":0.5}\n" },
        { "CREATE STREAM o AS WITH w AS (SELECT UPPER(item) AS i, _ts AS t FROM orders WHERE n > "
          "0) SELECT COUNT(*) AS c FROM SESSION(TABLE w PARTITION BY i, DESCRIPTOR(t), INTERVAL "
          "'1' MINUTE) GROUP BY i, window_start EMIT FINAL",
            "o {\"key\":\"TEA\",\"window_start\":\"1970-01-01T00:00:02.000Z\"} {\"c\":3}\n" },
        { "CREATE TABLE o AS SELECT item, n FROM orders WHERE item = 'tea' QUALIFY ROW_NUMBER() "
          "OVER (ORDER BY n DESC) = 1 AND n > 1",
            "o 1 {\"item\":\"tea\",\"n\":4}\n" },
        { "CREATE TABLE o AS SELECT item, n FROM prices FULL JOIN stock USING (item) WHERE n = 6",
            "o oil {\"item\":\"oil\",\"n\":6}\n" },
        { "CREATE STREAM o AS SELECT * FROM (SELECT window_end AS e, LAST(item) AS i, "
          "COLLECT_LIST(n) AS l FROM TUMBLE(TABLE orders, DESCRIPTOR(_ts), INTERVAL '1' DAY, TIME "
          "ZONE 'Asia/Tokyo') GROUP BY window_end) EMIT FINAL",
            "o 1970-01-01T15:00:00.000Z "
            "{\"e\":\"1970-01-01T15:00:00.000Z\",\"i\":\"tea\",\"l\":[1,4,0,4]}\n" },
        /* An earlier release ignored this ON. */
        { SQL_DIALECT_7
            "CREATE STREAM o AS SELECT x FROM paid JOIN UNNEST(ARRAY[1, 9]) AS u(x) ON x = n",
            "o p1 {\"x\":1}\no p1 {\"x\":9}\n" },
        { "INSERT INTO stock SELECT item, MAX(c) AS n FROM (SELECT item, n, COUNT(*) AS c FROM "
          "orders GROUP BY item, n) GROUP BY item",
            "stock tea {\"item\":\"tea\",\"n\":1}\nstock jam {\"item\":\"jam\",\"n\":1}\n"
            "stock tea {\"item\":\"tea\",\"n\":2}\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(stages, refuse_with_the_cause)
{
    static const struct example examples[] = {
        { "CREATE STREAM o AS SELECT * FROM (SELECT n FROM orders LIMIT 2)", "ORDER BY and LIMIT" },
        { "CREATE STREAM o AS SELECT n FROM orders EXCEPT SELECT n FROM paid", "no INTERSECT" },
        { "CREATE STREAM o AS SELECT n FROM orders EMIT EVERY INTERVAL '1' SECOND",
            "EMIT EVERY is for" },
        { "CREATE STREAM o AS SELECT SUM(n) OVER (ORDER BY _ts) s FROM orders", "OVER only for" },
        { "CREATE STREAM o AS SELECT LAG(n) OVER (ORDER BY n) s FROM orders", "their time" },
        { "CREATE TABLE o AS SELECT ROW_NUMBER() OVER (ORDER BY n) r FROM orders",
            "needs a limit" },
        { "CREATE TABLE o AS SELECT item FROM orders GROUP BY item HAVING MAX(n) > (SELECT 1)",
            "can't contain another query" },
        { "CREATE TABLE o AS SELECT SUM((SELECT 1)) s FROM orders", "can't contain another query" },
        { "CREATE TABLE o AS SELECT COUNT(*) c FROM orders GROUP BY n PARTITION BY n",
            "PARTITION BY is for streams" },
        { "CREATE TABLE o AS SELECT DISTINCT item, NOW() AS t FROM prices", "taken back" },
        { "CREATE TABLE o AS SELECT p.item FROM prices p JOIN stock s ON price < n",
            "needs values that are equal" },
        { "CREATE STREAM o AS SELECT o.n FROM orders o, paid p WHERE o.n = p.n", "joined by time" },
        { "CREATE STREAM o AS SELECT window_end FROM SESSION(TABLE paid, DESCRIPTOR(_ts), INTERVAL "
          "'1' MINUTE)",
            "sessions are only for GROUP BY" },
        { "CREATE STREAM o AS SELECT price FROM orders o JOIN prices FOR SYSTEM_TIME AS OF NOW() p "
          "ON p.item = o.item",
            "AS OF needs the time attribute" },
        { "CREATE TABLE g AS SELECT item, SUM(n) AS s FROM paid GROUP BY item; CREATE STREAM o AS "
          "SELECT s FROM orders o JOIN g FOR SYSTEM_TIME AS OF o._ts ON g.item = o.item",
            "AS OF needs every version" },
        { "CREATE TABLE g AS SELECT item, SUM(n) AS s FROM paid GROUP BY item; CREATE VIEW v AS "
          "SELECT s FROM orders o JOIN g FOR SYSTEM_TIME AS OF o._ts ON g.item = o.item; CREATE "
          "STREAM o AS SELECT s FROM v",
            "AS OF needs every version" },
        { "CREATE TABLE o AS SELECT COUNT(*) c FROM orders GROUP BY ROLLUP (item, n)", "ROLLUP" },
        { "CREATE STREAM o AS WITH RECURSIVE r AS (SELECT n FROM paid UNION ALL SELECT n - 1 FROM "
          "r WHERE n > 0) SELECT n FROM r",
            "can't be recursive" },
        { "INSERT INTO stock SELECT DISTINCT item, price AS n FROM prices", "tell its rows apart" },
    };
    check_examples(examples, ARRAY_COUNT(examples), true);
}

/* A window closes with more rows than one call of a timer takes. */
TEST(stages, close_large_windows)
{
    enum { ROWS = 450 };
    struct sql_topics topics;
    char value[32];
    sql_topics_init(&topics);
    for (int i = 1; i <= ROWS; i++) {
        (void)snprintf(value, sizeof(value), "{\"n\":%d}", i);
        sql_topics_add(&topics, "orders", 0, 1000, NULL, value);
    }
    char *script = mem_printf(
        "%sCREATE STREAM o AS SELECT SUM(d) AS d, COUNT(DISTINCT rn) AS c, SUM(rn * n) AS s FROM "
        "(WITH l AS (SELECT n - LAG(n, 1, 0) OVER (ORDER BY _ts) AS d, n, _ts "
        "AS t FROM orders) SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start ORDER BY n) AS "
        "rn FROM "
        "TUMBLE(TABLE l, DESCRIPTOR(t), INTERVAL '1' MINUTE)) WHERE rn <= 440 GROUP BY window_end "
        "EMIT FINAL",
        declarations);
    char *records = sql_test_live(&topics, script, FORM_RECORDS);
    cr_expect_str_eq(records, "o 1970-01-01T00:01:00.000Z {\"d\":440,\"c\":440,\"s\":28491540}\n");
    mem_free(records);
    mem_free(script);
    sql_topics_done(&topics);
}

TEST(stages, keep_their_state_only_if_it_fits)
{
#define COUNTS(window) "SELECT item, COUNT(*) AS c FROM " window " GROUP BY item"
    static const struct {
        const char *before, *after;
        int result;
    } changes[] = {
        { "STREAM o AS SELECT * FROM (SELECT DISTINCT item FROM orders)",
            "STREAM o AS SELECT item, 1 AS x FROM (SELECT DISTINCT item FROM orders) WHERE item > "
            "''",
            0 },
        { "STREAM o AS SELECT DISTINCT item FROM orders",
            "STREAM o AS SELECT DISTINCT UPPER(item) AS item FROM orders", -EEXIST },
        { "TABLE o AS SELECT MAX(c) m FROM (" COUNTS("orders") ")",
            "TABLE o AS SELECT MIN(c) m FROM (" COUNTS("orders") ")", -EEXIST },
        { "TABLE o AS " COUNTS("orders"), "TABLE o AS SELECT * FROM (" COUNTS("orders") ")",
            -EEXIST },
        { "TABLE o AS SELECT * FROM (" COUNTS("orders") ")", "TABLE o AS " COUNTS("orders"),
            -EEXIST },
    };
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        struct out refusal = { 0 };
        struct sql_error error = { 0 };
        char *before = mem_printf("%sCREATE %s", declarations, changes[i].before);
        char *after = mem_printf("%sCREATE %s", declarations, changes[i].after);
        cr_expect_eq(
            sql_module_check_change(bytes_text(before), bytes_text(after), &refusal, &error),
            changes[i].result, "%s\n%s", changes[i].after, error.text);
        out_done(&refusal);
        mem_free(before);
        mem_free(after);
    }
}
