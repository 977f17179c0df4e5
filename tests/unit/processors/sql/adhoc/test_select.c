/* Ad-hoc queries over topics in memory. Both engines must give the same rows. */
#include <errno.h>
#include <sys/resource.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/live/script.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

#define TEN_TIMES(text) text text text text text text text text text text

static const char declarations[] =
    "CREATE STREAM posts (id BIGINT, \"user\" VARCHAR, text VARCHAR, price DOUBLE,"
    "  geo STRUCT<lat DOUBLE, city VARCHAR>, tags ARRAY<VARCHAR>, sent TIMESTAMP,"
    "  cost DECIMAL(10,2), ok BOOLEAN, sent_hour AS EXTRACT(HOUR FROM sent));"
    "CREATE TABLE users (id VARCHAR PRIMARY KEY, name VARCHAR, age BIGINT);"
    "CREATE STREAM cells (a BIGINT, b VARCHAR, c DOUBLE) WITH (format = 'delimited');";

static void fill(struct sql_topics *topics)
{
    sql_topics_init(topics);
    sql_topics_add(topics, "posts", 0, 1000000, "k1",
        "{\"id\":1,\"user\":\"ann\",\"text\":\"hello #World #b\",\"price\":1.25,"
        "\"geo\":{\"lat\":1.5,\"city\":\"Ulm\"},\"tags\":[\"x\",\"y\"],"
        "\"sent\":\"2026-01-31T10:20:30Z\",\"cost\":12.50,\"ok\":true}");
    sql_topics_add(topics, "posts", 1, 1001000, "k2",
        "{\"id\":2, \"user\":\"bob\", \"text\":\"#b \\u00e4\\\"\", \"price\":2}");
    sql_topics_add(topics, "posts", 0, 1015000, "k3",
        "{\"id\":3,\"user\":\"ann\",\"text\":\"x #world #c\",\"price\":null,\"cost\":\"0.1\"}");
    sql_topics_add(topics, "posts", 1, 1016000, NULL,
        "{\"id\":\"4\",\"user\":\"ann\",\"text\":\"x #b\",\"price\":\"0.1\",\"ok\":\"FALSE\"}");
    sql_topics_add(topics, "users", 0, 1000, "ann", "{\"name\":\"Ann\",\"age\":30}");
    sql_topics_add(topics, "users", 0, 1000, "bob", "{\"name\":\"Bob\",\"age\":40}");
    sql_topics_add(topics, "users", 0, 1001, "ann", "{\"name\":\"Anna\",\"age\":31}");
    sql_topics_add(topics, "users", 0, 1001, "eve", "{\"name\":\"Eve\",\"age\":31}");
    sql_topics_add(topics, "users", 0, 1002, "eve", NULL);
    sql_topics_add(topics, "cells", 0, 1000, NULL, "1,\"a \"\"b\"\", c\",0.5\r\n");
    sql_topics_add(topics, "cells", 0, 1000, NULL, "2,,");
    sql_topics_add(topics, "cells", 0, 1000, NULL, "3,\"\",1e3");
}

struct example {
    const char *query, *rows;
};

/* Run each query by the operators and, if it can, by the scan. */
static void check_examples(const struct example *examples, size_t count)
{
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < count; i++) {
        char *script = mem_printf("%s%s", declarations, examples[i].query);
        char *scanned = sql_test_select(&topics, script, ENGINE_SCAN, 0);
        char *planned = sql_test_select(&topics, script, ENGINE_OPERATORS, 0);
        cr_expect_str_eq(
            planned, examples[i].rows, "%s\noperators: %s", examples[i].query, planned);
        if (strcmp(scanned, "error: scan.c can't run this query") != 0)
            cr_expect_str_eq(scanned, examples[i].rows, "%s\nscan: %s", examples[i].query, scanned);
        mem_free(scanned);
        mem_free(planned);
        mem_free(script);
    }
    sql_topics_done(&topics);
}
#define CHECK_EXAMPLES(examples) check_examples((examples), ARRAY_COUNT(examples))

TEST(select, reads_columns)
{
    static const struct example examples[] = {
        { "SELECT id, \"user\", price FROM posts",
            "1|ann|1.25\n3|ann|NULL\n2|bob|2.0\n4|ann|0.1\n" },
        { "SELECT id, geo.city, tags[2], sent, cost, ok FROM posts WHERE id IN (1, 3, 4)",
            "1|Ulm|y|2026-01-31T10:20:30.000Z|12.50|true\n3|NULL|NULL|NULL|0.10|NULL\n"
            "4|NULL|NULL|NULL|NULL|false\n" },
        { "SELECT geo, tags, sent_hour FROM posts WHERE id = 1",
            "{\"lat\":1.5,\"city\":\"Ulm\"}|[\"x\",\"y\"]|10\n" },
        { "SELECT _key, _ts, _partition, _offset FROM posts WHERE _partition = 1 AND _offset >= 1",
            "NULL|1970-01-01T00:16:56.000Z|1|1\n" },
        { "SELECT text FROM posts WHERE id = 2", "#b \xc3\xa4\"\n" },
        { "SELECT * FROM cells", "1|a \"b\", c|0.5\n2|NULL|NULL\n3||1000.0\n" },
        { "SELECT * FROM users", "bob|Bob|40\nann|Anna|31\n" },
        { "SELECT id FROM posts ORDER BY price DESC, id LIMIT 2 OFFSET 1", "1\n4\n" },
        { "SELECT id FROM posts ORDER BY price NULLS FIRST", "3\n4\n1\n2\n" },
        { "SELECT id FROM posts WHERE _ts > TIMESTAMP '1970-01-01 00:16:50' ORDER BY 1", "3\n4\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select, groups)
{
    static const struct example examples[] = {
        { "SELECT \"user\", COUNT(*) n, SUM(price), AVG(price), MIN(text), MAX(id), "
          "COUNT(DISTINCT ok), SUM(cost) FROM posts GROUP BY \"user\" ORDER BY n DESC",
            "ann|3|1.35|0.675|hello #World #b|4|2|12.60\nbob|1|2.0|2.0|#b \xc3\xa4\"|2|0|NULL\n" },
        { "SELECT tag, COUNT(*) AS n FROM posts, UNNEST(HASHTAGS(text)) AS t(tag) GROUP BY tag "
          "ORDER BY n DESC, tag LIMIT 2",
            "#b|3\n#world|2\n" },
        { "SELECT \"user\", COUNT(price), COUNT(*) FROM posts GROUP BY \"user\" ORDER BY 1",
            "ann|2|3\nbob|1|1\n" },
        { "SELECT COUNT(id), COUNT(id + 1), COUNT(id + 2), COUNT(id + 3), COUNT(id + 4), "
          "COUNT(id + 5), COUNT(id + 6), COUNT(id + 7), COUNT(price) FROM posts",
            "4|4|4|4|4|4|4|4|3\n" },
        { "SELECT COUNT(*), SUM(id), MAX(text) FROM posts WHERE id > 100", "0|NULL|NULL\n" },
        { "SELECT \"user\" FROM posts GROUP BY \"user\" HAVING COUNT(*) > 1", "ann\n" },
        { "SELECT COLLECT_LIST(id), TOPK(id, 2), COLLECT_SET(\"user\"), FIRST(id), LAST(id) "
          "FROM posts",
            "[1,2,3,4]|[4,3]|[\"ann\",\"bob\"]|1|4\n" },
        { "SELECT COUNT(*) FILTER (WHERE price > 1), SUM(id + 1) / COUNT(*) FROM posts", "2|3\n" },
        { "SELECT window_start, window_end, COUNT(*) FROM TABLE(TUMBLE(TABLE posts, "
          "DESCRIPTOR(_ts), INTERVAL '10' SECOND)) GROUP BY window_start, window_end",
            "1970-01-01T00:16:40.000Z|1970-01-01T00:16:50.000Z|2\n"
            "1970-01-01T00:16:50.000Z|1970-01-01T00:17:00.000Z|2\n" },
        { "SELECT window_start, SUM(id) FROM HOP(TABLE posts, DESCRIPTOR(_ts), INTERVAL '10' "
          "SECOND, INTERVAL '20' SECOND) GROUP BY 1",
            "1970-01-01T00:16:30.000Z|3\n1970-01-01T00:16:40.000Z|10\n"
            "1970-01-01T00:16:50.000Z|7\n" },
        { "SELECT \"user\", window_start, window_end, COUNT(*) FROM posts WINDOW SESSION (10 "
          "SECONDS) GROUP BY \"user\" ORDER BY 2",
            "ann|1970-01-01T00:16:40.000Z|1970-01-01T00:16:40.000Z|1\n"
            "bob|1970-01-01T00:16:41.000Z|1970-01-01T00:16:41.000Z|1\n"
            "ann|1970-01-01T00:16:55.000Z|1970-01-01T00:16:56.000Z|2\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select, combines_relations)
{
    static const struct example examples[] = {
        { "SELECT p.id, u.name FROM posts p JOIN users u ON p.\"user\" = u.id ORDER BY p.id",
            "1|Anna\n2|Bob\n3|Anna\n4|Anna\n" },
        { "SELECT u.id, COUNT(p.id) FROM users u LEFT JOIN posts p ON p.\"user\" = u.id AND p.id > "
          "2 GROUP BY u.id",
            "ann|2\nbob|0\n" },
        { "WITH w AS (SELECT \"user\" u, COUNT(*) c FROM posts GROUP BY 1) "
          "SELECT * FROM w WHERE c = (SELECT MAX(c) FROM w)",
            "ann|3\n" },
        { "SELECT p.id, u.name FROM posts p, users u WHERE UPPER(p.\"user\") = UPPER(u.id) AND 4 / "
          "(p.id - 1) > 1 ORDER BY 1",
            "2|Bob\n3|Anna\nskipped 1: division by zero\n" },
        { "SELECT id FROM posts WHERE \"user\" IN (SELECT id FROM users WHERE age > 35) "
          "UNION SELECT 99 ORDER BY 1 DESC",
            "99\n2\n" },
        { "SELECT id, ROW_NUMBER() OVER (PARTITION BY \"user\" ORDER BY id DESC), "
          "SUM(id) OVER (ORDER BY id) FROM posts ORDER BY id",
            "1|3|1\n2|1|3\n3|2|6\n4|1|10\n" },
        { "SELECT id FROM users u WHERE EXISTS (SELECT * FROM posts p WHERE p.\"user\" = u.id AND "
          "p.price = 2)",
            "bob\n" },
        { "SELECT (SELECT id FROM posts) FROM users",
            "error: a query in an expression has more than one row" },
        { "VALUES (1, 'a'), (2.5, NULL)", "1.0|a\n2.5|NULL\n" },
        { "SELECT 'x' UNION ALL SELECT name FROM users WHERE id = 'ann' ORDER BY 1", "Anna\nx\n" },
        { "SELECT id FROM posts UNION ALL SELECT name FROM users",
            "error: the column id has different types" },
        { "SELECT CASE WHEN id = 1 THEN \"user\" ELSE 5 END FROM posts",
            "error: the results of CASE have different types" },
        { "SELECT CASE WHEN id = 1 THEN 5 ELSE '6' END FROM posts WHERE id < 3 ORDER BY 1",
            "5\n6\n" },
        { "SELECT CAST('5 minutes' AS INTERVAL), CAST('250' AS INTERVAL) FROM posts WHERE id = 1",
            "300000|250\n" },
        { "SELECT DISTINCT \"user\" FROM posts ORDER BY 1", "ann\nbob\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select, computes_values)
{
    static const struct example examples[] = {
        { "SELECT 1 + 2 * 3, 7 / 2, 7 % 4, -7 / 2, 7 / 2.0, 9007199254740993 + 0",
            "7|3|3|-3|3.5|9007199254740993\n" },
        { "SELECT CAST('12.345' AS DECIMAL(10,3)) * 2, CAST(12.345 AS DECIMAL(10,2)), CAST(2.9 AS "
          "BIGINT)",
            "24.690|12.35|2\n" },
        { "SELECT 'a' || 'b' || 1, UPPER('stra\xc3\x9f"
          "e \xc3\xa4'), LENGTH('\xc3\xa4"
          "b'), "
          "SUBSTR('hello', 2, 3), SUBSTR('hello', -2), SPLIT_PART('a,b,c', ',', 2)",
            "ab1|STRA\xc3\x9f"
            "E \xc3\x84|2|ell|lo|b\n" },
        { "SELECT 'abc' LIKE 'a%', 'ABC' LIKE 'a%', 'ABC' ILIKE 'a_c', '100%' LIKE '100\\%', "
          "REGEXP_EXTRACT('id=42', 'id=(\\d+)', 1), REGEXP_REPLACE('a1b2', '\\d', '#')",
            "true|false|true|true|42|a#b#\n" },
        { "SELECT TIMESTAMP '2026-01-31 10:00' + INTERVAL '1' DAY, DATE_TRUNC('month', TIMESTAMP "
          "'2026-02-28'), DATE_FORMAT(TIMESTAMP '2026-02-03 04:05:06', 'dd.MM.yyyy HH:mm'), "
          "TO_TIMESTAMP('03/02/2026', 'dd/MM/yyyy')",
            "2026-02-01T10:00:00.000Z|2026-02-01T00:00:00.000Z|03.02.2026 04:05|"
            "2026-02-03T00:00:00.000Z\n" },
        { "SELECT NULL AND FALSE, NULL OR TRUE, NOT NULL, NULL = NULL, NULL IS NULL, 1 IS DISTINCT "
          "FROM NULL, COALESCE(NULL, 2), CASE WHEN 1 > 2 THEN 'a' ELSE 'b' END",
            "false|true|NULL|NULL|true|true|2|b\n" },
        { "SELECT '{\"a\":[1,{\"b\":\"x\"}]}' -> 'a' -> 1 ->> 'b', CARDINALITY(ARRAY[1,2]), "
          "GREATEST(1, 3, 2), ROUND(2.5), ROUND(-2.345, 2), ABS(-3)",
            "x|2|3|3.0|-2.35|3\n" },
        { "SELECT 1 / 0", "error: division by zero" },
        { "SELECT 9223372036854775807 + 1", "error: 9223372036854775807 + 1 is too large" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select, skips_records_that_do_not_fit)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add(&topics, "t", 0, 1, NULL, "{\"a\":1}");
    sql_topics_add(&topics, "t", 0, 2, NULL, "{\"a\":\"x\"}");
    sql_topics_add(&topics, "t", 0, 3, NULL, "{\"a\":2,}");
    sql_topics_add(&topics, "t", 0, 4, NULL, "{\"b\":2}");
    char *rows = sql_test_select(
        &topics, "CREATE STREAM t (a BIGINT, b BIGINT);SELECT a FROM t", ENGINE_SCAN, 0);
    cr_expect_str_eq(rows, "1\nNULL\nskipped 2: the column a is no BIGINT: \"x\"\n", "%s", rows);
    mem_free(rows);
    sql_topics_done(&topics);
}

TEST(select, names_the_mistake)
{
    static const struct example examples[] = {
        { "SELECT usr FROM posts", "error: there is no column usr; did you mean user?" },
        { "SELECT id, COUNT(*) FROM posts", "error: the column id must be in GROUP BY or inside of "
                                            "an aggregate such as MAX" },
        { "SELECT UPER(text) FROM posts", "error: there is no function UPER; did you mean upper?" },
        { "SELECT id + text FROM posts",
            "error: + can't combine BIGINT, VARCHAR; CAST(x AS type) converts a value" },
        { "SELECT id FROM posts WHERE text", "error: WHERE needs a condition, which is true or "
                                             "false" },
        { "SELECT id FROM posts u, users u2 WHERE id = 1",
            "error: several relations have a column id: write relation.id" },
        { "SELECT \xe2\x80\x98x\xe2\x80\x99", "error: this is a typographic quote: write '" },
        { "SELECT id FROM posts LIMIT",
            "error: expected a value or a column, but the statement ends "
            "here" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(select, takes_long_conditions)
{
    enum { TERMS = 600 };
    struct sql_topics topics;
    struct out script = { 0 };
    sql_topics_init(&topics);
    sql_topics_add(&topics, "t", 0, 1, NULL, "{\"a\":599}");
    sql_topics_add(&topics, "t", 0, 1, NULL, "{\"a\":600}");
    out_text(&script, "CREATE STREAM t (a BIGINT);SELECT a FROM t WHERE a = 0");
    for (int i = 1; i < TERMS; i++)
        out_printf(&script, " OR a = %d", i);
    *out_add(&script, 1) = '\0';
    for (int engine = ENGINE_SCAN; engine <= ENGINE_OPERATORS; engine++) {
        char *rows =
            sql_test_select(&topics, (const char *)script.data, (enum sql_engine)engine, 0);
        cr_expect_str_eq(rows, "599\n", "%s", rows);
        mem_free(rows);
    }
    out_done(&script);
    sql_topics_done(&topics);
}

struct taking {
    struct sql_run *run;
    int rows;
    bool cancels;
};

static bool take_one(void *context, const struct sql_value *values)
{
    struct taking *taking = context;
    taking->rows++;
    atomic_store(&taking->run->cancelled, taking->cancels);
    return taking->cancels;
}

/* One record has a million rows here. */
TEST(select, stops_between_the_elements_of_arrays)
{
    struct sql_topics topics;
    struct sql_script script;
    struct sql_error error = { 0 };
    struct sql_prepared prepared = { 0 };
    struct out value = { 0 };
    sql_topics_init(&topics);
    out_text(&value, "{\"a\":[0");
    for (int i = 1; i < 1000; i++)
        out_printf(&value, ",%d", i);
    out_text(&value, "]}");
    sql_topics_add_bytes(&topics, "t", 0, 1, bytes_of(NULL, 0), bytes_of(value.data, value.len));
    cr_assert(
        sql_script_read(&script, bytes_text("CREATE STREAM t (a ARRAY<BIGINT>);"), &error) == 0);
    struct sql_names names = sql_script_names(&script);
    struct sql_statement *statement = sql_parse(&script.arena,
        bytes_text("SELECT x, y FROM t, UNNEST(a) AS b(x), UNNEST(a) AS c(y) LIMIT 4"), &error);
    cr_assert(
        statement && sql_bind(&script.arena, statement->query, &names, &prepared, &error) == 0);
    for (int cancels = 0; cancels < 2; cancels++) {
        struct taking taking = { .cancels = cancels };
        struct sql_run run = { .source = &topics.source,
            .query = statement->query,
            .arena = &script.arena,
            .memory_max = SQL_MEMORY_DEFAULT,
            .engine = ENGINE_SCAN,
            .row = take_one,
            .context = &taking };
        taking.run = &run;
        for (int i = 1; i <= 4 && !cancels; i++) {
            cr_expect_eq(sql_run_next(&run), i < 4);
            cr_expect_eq(taking.rows, i);
        }
        if (cancels)
            cr_expect_eq(sql_run_next(&run), -ECANCELED);
        cr_expect_eq(taking.rows, cancels ? 1 : 4);
        sql_run_done(&run);
    }
    sql_release(&prepared);
    sql_script_done(&script);
    out_done(&value);
    sql_topics_done(&topics);
}

/* The record has 250,000 rows here, and a text of 4,000 bytes is computed for each: 1 GB together.
 * The address sanitizer keeps up to 256 MiB of freed memory. */
TEST(select, frees_the_memory_of_each_row)
{
    struct sql_topics topics;
    struct out value = { 0 };
    struct rusage before, after;
    sql_topics_init(&topics);
    out_text(&value, "{\"a\":[0");
    for (int i = 1; i < 500; i++)
        out_printf(&value, ",%d", i);
    out_text(&value, "]}");
    sql_topics_add_bytes(&topics, "t", 0, 1, bytes_of(NULL, 0), bytes_of(value.data, value.len));
    char *script = mem_printf("CREATE STREAM t (a ARRAY<BIGINT>);SELECT COUNT(*) FROM t, "
                              "UNNEST(a) AS b(x), UNNEST(a) AS c(y) WHERE x || '%04000d' <> 'x'",
        0);
    cr_assert(getrusage(RUSAGE_SELF, &before) == 0);
    char *rows = sql_test_select(&topics, script, ENGINE_SCAN, 0);
    cr_assert(getrusage(RUSAGE_SELF, &after) == 0);
    cr_expect_str_eq(rows, "250000\n", "%s", rows);
    cr_expect_lt(after.ru_maxrss - before.ru_maxrss, 400 << 10);
    mem_free(rows);
    mem_free(script);
    out_done(&value);
    sql_topics_done(&topics);
}

/* What needs more memory than a query may have is computed by the operators, with a file. */
TEST(select, needs_little_memory)
{
    static const struct example examples[] = {
        { "SELECT COUNT(*), SUM(n) FROM (SELECT a, COUNT(*) n FROM t GROUP BY a) g",
            "10000|20000\n" },
        { "SELECT a, COUNT(*) n FROM t GROUP BY a ORDER BY a DESC LIMIT 1", "9999|2\n" },
        { "SELECT COUNT(DISTINCT a) FROM t", "10000\n" },
        { "SELECT a FROM t ORDER BY a DESC LIMIT 1 OFFSET 15000", "2499\n" },
        { "SELECT CARDINALITY(COLLECT_LIST(a)) FROM t",
            "error: COLLECT_LIST needs more memory than the limit of 97 KiB; this option raises "
            "it: "
            "--memory" },
    };
    struct sql_topics topics;
    char value[64];
    sql_topics_init(&topics);
    for (int i = 0; i < 20000; i++) {
        (void)snprintf(value, sizeof(value), "{\"a\":%d}", i % 10000);
        sql_topics_add(&topics, "t", 0, i, NULL, value);
    }
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        char *script = mem_printf("CREATE STREAM t (a BIGINT);%s", examples[i].query);
        char *rows = sql_test_select(&topics, script, ENGINE_ANY, 100000);
        char *own = sql_test_select(&topics, script, ENGINE_SCAN, 100000);
        cr_expect_str_eq(rows, examples[i].rows, "%s\n%s", script, rows);
        cr_expect(i == 0 || strstr(own, "the query needs more memory than the limit"), "%s", own);
        mem_free(rows);
        mem_free(own);
        mem_free(script);
    }
    sql_topics_done(&topics);
}

/* The limit holds after each record, also for a topic with few of them. */
TEST(select, limits_the_keys_of_a_table)
{
    struct sql_topics topics;
    char key[32];
    sql_topics_init(&topics);
    for (int i = 0; i < 2000; i++) {
        (void)snprintf(key, sizeof(key), "%d", i);
        sql_topics_add(&topics, "t", 0, i, key, "{\"a\":1}");
    }
    char *rows = sql_test_select(&topics,
        "CREATE TABLE t (id VARCHAR PRIMARY KEY, a BIGINT);SELECT a FROM t WHERE id = '7'",
        ENGINE_SCAN, 2048);
    cr_expect_str_eq(rows,
        "error: the list of the table's keys needs more memory than the limit of 32 KiB; this "
        "option raises it: --memory",
        "%s", rows);
    mem_free(rows);
    sql_topics_done(&topics);
}

TEST(select, finds_hashtags_of_each_length)
{
    static const struct example examples[] = {
        { "SELECT HASHTAGS('#'), HASHTAGS('# ##a#B_9.#'), HASHTAGS('x#\xc3\x84z@[`{/:')",
            "[]|[\"#a\",\"#b_9\"]|[\"#\xc3\x84z\"]\n" },
        { "SELECT HASHTAGS('#Go\xf0\x9f\x9a\x80 #go\xe2\x80\xa6#\xc3\xa9Z\xc3\xa9\xc2\xa0x "
          "#\xe2\x9d\xa4')",
            "[\"#go\",\"#go\",\"#\xc3\xa9z\xc3\xa9\"]\n" },
        { "SELECT tag FROM cells, UNNEST(HASHTAGS('#ABCDEFG #ABCDEFGH #ABCDEFGHIJKLMNO "
          "#ABCDEFGHIJKLMNOP#ABCDEFGHIJKLMNOPZ')) AS t(tag) WHERE a = 1",
            "#abcdefg\n#abcdefgh\n#abcdefghijklmno\n#abcdefghijklmnop\n#abcdefghijklmnopz\n" },
        { "SELECT LENGTH(tag) FROM cells, UNNEST(HASHTAGS('#" TEN_TIMES(
              "0123456789") " #x" TEN_TIMES("0123456789") "')) AS t(tag) WHERE a = 1",
            "101\n" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}
