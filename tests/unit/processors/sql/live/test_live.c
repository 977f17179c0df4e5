/* Continuous queries over topics in memory. */
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

enum { GROUPS = 2820 };

static const char declarations[] =
    "CREATE STREAM posts (id BIGINT, \"user\" VARCHAR, text VARCHAR, price DOUBLE);"
    "CREATE TABLE users (id VARCHAR PRIMARY KEY, name VARCHAR);"
    "CREATE STREAM likes (post BIGINT, who VARCHAR);"
    "CREATE STREAM others (post BIGINT, who VARCHAR) WITH (topic = 'likes');"
    "CREATE TABLE items (id VARCHAR PRIMARY KEY, shop VARCHAR, price BIGINT);"
    "CREATE TABLE shops (name VARCHAR PRIMARY KEY, town VARCHAR);\n";

static void fill(struct sql_topics *topics)
{
    sql_topics_init(topics);
    sql_topics_add(topics, "users", 0, 1000, "ann", "{\"name\":\"Ann\"}");
    sql_topics_add(topics, "posts", 0, 1000000, "k1",
        "{\"id\":1,\"user\":\"ann\",\"text\":\"a #x #y\",\"price\":1.5}");
    sql_topics_add(topics, "posts", 1, 1001000, "k2",
        "{\"id\":2,\"user\":\"bob\",\"text\":\"#x\",\"price\":2}");
    sql_topics_add(topics, "likes", 0, 1002000, NULL, "{\"post\":1,\"who\":\"bob\"}");
    sql_topics_add(topics, "users", 0, 1010000, "ann", "{\"name\":\"Anna\"}");
    sql_topics_add(
        topics, "posts", 0, 1015000, "k3", "{\"id\":3,\"user\":\"ann\",\"text\":\"#z\"}");
    sql_topics_add(topics, "posts", 1, 1016000, "k4", "{\"id\":4");
    sql_topics_add(topics, "likes", 0, 1040000, NULL, "{\"post\":3,\"who\":\"eve\"}");
    sql_topics_add(topics, "timed", 0, 1000, "t1", "{\"id\":1,\"at\":\"2026-01-31\"}");
    sql_topics_add(topics, "items", 0, 1000, "i1", "{\"shop\":\"a\",\"price\":3}");
    sql_topics_add(topics, "items", 0, 2000, "i2", "{\"shop\":\"a\",\"price\":5}");
    sql_topics_add(topics, "items", 0, 3000, "i3", "{\"shop\":\"b\",\"price\":4}");
    sql_topics_add(topics, "shops", 0, 4000, "b", "{\"town\":\"Ulm\"}");
    sql_topics_add(topics, "items", 0, 5000, "i1", "{\"shop\":\"b\",\"price\":7}");
    sql_topics_add(topics, "items", 0, 6000, "i4", "{\"shop\":\"b\",\"price\":1}");
    sql_topics_add(topics, "items", 0, 7000, "i4", NULL);
    sql_topics_add(topics, "items", 0, 8000, "i2", NULL);
    sql_topics_add(topics, "shops", 0, 9000, "b", "{\"town\":\"Bonn\"}");
}

struct example {
    const char *query;
    enum sql_test_form form;
    const char *records;
};

static void check_examples(const struct example *examples, size_t count)
{
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < count; i++) {
        char *script = mem_printf("%s%s", declarations, examples[i].query);
        char *records = sql_test_live(&topics, script, examples[i].form);
        char *dead = strstr(records, ".dead");
        while (dead && dead > records && dead[-1] != '\n') /* dead letters come last in a table */
            dead--;
        if (dead && examples[i].form == FORM_TABLE)
            *dead = '\0';
        cr_expect_str_eq(records, examples[i].records, "%s\n%s", examples[i].query, records);
        mem_free(records);
        mem_free(script);
    }
    sql_topics_done(&topics);
}
#define CHECK_EXAMPLES(examples) check_examples((examples), ARRAY_COUNT(examples))

TEST(live, writes_rows)
{
    static const struct example examples[] = {
        { "CREATE STREAM out AS SELECT id, UPPER(\"user\") AS u FROM posts WHERE price > 1 OR "
          "price "
          "IS NULL",
            FORM_RECORDS,
            "out k1 {\"id\":1,\"u\":\"ANN\"}\nout k2 {\"id\":2,\"u\":\"BOB\"}\n"
            "out k3 {\"id\":3,\"u\":\"ANN\"}\nout.dead k4 {\"id\":4\n" },
        { "CREATE STREAM out WITH (on_error = 'drop') AS SELECT id, tag FROM posts, "
          "UNNEST(HASHTAGS(text)) AS t(tag) PARTITION BY tag",
            FORM_RECORDS,
            "out #x {\"id\":1,\"tag\":\"#x\"}\nout #y {\"id\":1,\"tag\":\"#y\"}\n"
            "out #x {\"id\":2,\"tag\":\"#x\"}\nout #z {\"id\":3,\"tag\":\"#z\"}\n" },
        { "CREATE STREAM out WITH (on_error = 'drop') AS SELECT u || '!' AS v FROM (SELECT "
          "UPPER(\"user\") AS u, price FROM posts WHERE id > 1) AS p WHERE price IS NULL",
            FORM_RECORDS, "out k3 {\"v\":\"ANN!\"}\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(live, keeps_groups)
{
    static const struct example examples[] = {
        { "CREATE TABLE out AS SELECT \"user\", COUNT(*) AS n, SUM(price) s, MIN(text) t FROM "
          "posts "
          "GROUP BY \"user\"",
            FORM_TABLE,
            "out ann {\"user\":\"ann\",\"n\":2,\"s\":1.5,\"t\":\"#z\"}\n"
            "out bob {\"user\":\"bob\",\"n\":1,\"s\":2.0,\"t\":\"#x\"}\n" },
        { "CREATE TABLE out WITH (key_format = 'json') AS SELECT \"user\", COUNT(*) AS n FROM "
          "posts "
          "WHERE id = 1 GROUP BY \"user\"",
            FORM_TABLE, "out \"ann\" {\"user\":\"ann\",\"n\":1}\n" },
        { "CREATE TABLE out AS SELECT \"user\", COUNT(*) AS n FROM posts GROUP BY \"user\" HAVING "
          "COUNT(*) < 2",
            FORM_TABLE, "out bob {\"user\":\"bob\",\"n\":1}\n" },
        { "CREATE TABLE out AS SELECT window_start, COUNT(*) AS n FROM TUMBLE(TABLE posts, "
          "DESCRIPTOR(_ts), INTERVAL '10' SECOND) GROUP BY window_start EMIT FINAL",
            FORM_RECORDS,
            "out 1970-01-01T00:16:40.000Z {\"window_start\":\"1970-01-01T00:16:40.000Z\",\"n\":2}\n"
            "out 1970-01-01T00:16:50.000Z {\"window_start\":\"1970-01-01T00:16:50.000Z\","
            "\"n\":2}\n" },
        { "CREATE TABLE out AS SELECT \"user\", COUNT(*) AS n FROM SESSION(TABLE posts PARTITION "
          "BY "
          "\"user\", DESCRIPTOR(_ts), INTERVAL '1' MINUTE) GROUP BY \"user\", window_start",
            FORM_TABLE,
            "out {\"user\":\"ann\",\"window_start\":\"1970-01-01T00:16:40.000Z\"} "
            "{\"user\":\"ann\",\"n\":2}\n"
            "out {\"user\":\"bob\",\"window_start\":\"1970-01-01T00:16:41.000Z\"} "
            "{\"user\":\"bob\",\"n\":1}\n" },
        { "CREATE TABLE out AS SELECT \"user\", window_start, window_end, MAX(id) AS m FROM posts "
          "WINDOW SESSION (5 SECONDS) GROUP BY \"user\"",
            FORM_TABLE,
            "out {\"user\":\"ann\",\"window_start\":\"1970-01-01T00:16:40.000Z\"} "
            "{\"user\":\"ann\",\"window_start\":\"1970-01-01T00:16:40.000Z\","
            "\"window_end\":\"1970-01-01T00:16:40.000Z\",\"m\":1}\n"
            "out {\"user\":\"ann\",\"window_start\":\"1970-01-01T00:16:55.000Z\"} "
            "{\"user\":\"ann\",\"window_start\":\"1970-01-01T00:16:55.000Z\","
            "\"window_end\":\"1970-01-01T00:16:55.000Z\",\"m\":3}\n"
            "out {\"user\":\"bob\",\"window_start\":\"1970-01-01T00:16:41.000Z\"} "
            "{\"user\":\"bob\",\"window_start\":\"1970-01-01T00:16:41.000Z\","
            "\"window_end\":\"1970-01-01T00:16:41.000Z\",\"m\":2}\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(live, keeps_the_first_rows)
{
    static const struct example examples[] = {
        { "CREATE TABLE out AS SELECT tag, n, rn FROM (SELECT window_start, tag, COUNT(*) AS n, "
          "ROW_NUMBER() OVER (PARTITION BY window_start ORDER BY COUNT(*) DESC, tag) AS rn FROM "
          "TUMBLE(TABLE posts, DESCRIPTOR(_ts), INTERVAL '1' MINUTE), UNNEST(HASHTAGS(text)) AS "
          "t(tag) GROUP BY window_start, tag) WHERE rn <= 2 EMIT FINAL",
            FORM_TABLE,
            "out {\"rn\":1,\"window_start\":\"1970-01-01T00:16:00.000Z\"} "
            "{\"tag\":\"#x\",\"n\":2,\"rn\":1}\n"
            "out {\"rn\":2,\"window_start\":\"1970-01-01T00:16:00.000Z\"} "
            "{\"tag\":\"#y\",\"n\":1,\"rn\":2}\n" },
        { "CREATE TABLE out AS SELECT \"user\", id FROM (SELECT \"user\", id, ROW_NUMBER() OVER "
          "(PARTITION BY \"user\" ORDER BY id DESC) AS rn FROM posts) WHERE rn = 1",
            FORM_TABLE,
            "out ann {\"user\":\"ann\",\"id\":3}\n"
            "out bob {\"user\":\"bob\",\"id\":2}\n" },
        { "CREATE TABLE out AS SELECT \"user\", s FROM (SELECT window_start, \"user\", SUM(id) AS "
          "s, "
          "ROW_NUMBER() OVER (PARTITION BY window_start ORDER BY SUM(id) DESC) AS rn FROM "
          "TUMBLE(TABLE posts, DESCRIPTOR(_ts), INTERVAL '1' MINUTE) GROUP BY window_start, "
          "\"user\") WHERE rn <= 1 EMIT FINAL",
            FORM_TABLE,
            "out {\"rn\":1,\"window_start\":\"1970-01-01T00:16:00.000Z\"} "
            "{\"user\":\"ann\",\"s\":4}\n" },
    };
    CHECK_EXAMPLES(examples);
}

/* The time of the records comes from a column that the query does not name, or from a computed one.
 * */
TEST(live, reads_the_time_column)
{
    static const struct example examples[] = {
        { "CREATE STREAM timed (id BIGINT, at TIMESTAMP, WATERMARK FOR at AS at - INTERVAL '1' "
          "SECOND); CREATE STREAM out AS SELECT id FROM timed",
            FORM_RECORDS, "out t1 {\"id\":1}\n" },
        { "CREATE STREAM timed (id BIGINT, at VARCHAR, ts AS CAST(at AS TIMESTAMP), WATERMARK FOR "
          "ts AS ts - INTERVAL '1' SECOND); CREATE TABLE out AS SELECT window_start, COUNT(*) AS n "
          "FROM TUMBLE(TABLE timed, DESCRIPTOR(ts), INTERVAL '1' DAY) GROUP BY window_start",
            FORM_RECORDS,
            "out 2026-01-31T00:00:00.000Z {\"window_start\":\"2026-01-31T00:00:00.000Z\",\"n\":1}"
            "\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(live, joins)
{
    static const struct example examples[] = {
        { "CREATE STREAM out AS SELECT p.id, u.name FROM posts p LEFT JOIN users u ON p.\"user\" = "
          "u.id",
            FORM_TABLE,
            "out k1 {\"id\":1,\"name\":\"Anna\"}\nout k2 {\"id\":2,\"name\":null}\n"
            "out k3 {\"id\":3,\"name\":\"Anna\"}\n" },
        { "CREATE STREAM out AS SELECT p.id, l.who FROM posts p JOIN likes l WITHIN INTERVAL '10' "
          "SECOND ON l.post = p.id",
            FORM_TABLE, "out 1 {\"id\":1,\"who\":\"bob\"}\n" },
        { "CREATE STREAM out AS SELECT a.who, b.who AS other FROM likes a JOIN others b WITHIN 1 "
          "MINUTE ON b.post <> a.post AND LENGTH(a.who) = b.post WHERE a.post = 1",
            FORM_RECORDS, "out 3 {\"who\":\"bob\",\"other\":\"eve\"}\n" },
        { "CREATE STREAM out AS SELECT p.id, l.who FROM posts p LEFT JOIN likes l WITHIN INTERVAL "
          "'10' SECOND ON l.post = p.id PARTITION BY p.id",
            FORM_TABLE,
            "out 1 {\"id\":1,\"who\":\"bob\"}\nout 2 {\"id\":2,\"who\":null}\n"
            "out 3 {\"id\":3,\"who\":null}\n" },
    };
    CHECK_EXAMPLES(examples);
}

/* A change of a table removes what the old row has added. */
TEST(live, follows_tables)
{
    static const struct example examples[] = {
        { "CREATE TABLE out AS SELECT id, price FROM items WHERE price > 3", FORM_RECORDS,
            "out i2 {\"id\":\"i2\",\"price\":5}\nout i3 {\"id\":\"i3\",\"price\":4}\n"
            "out i1 {\"id\":\"i1\",\"price\":7}\nout i2 NULL\n" },
        { "CREATE TABLE out AS SELECT shop, COUNT(*) AS n, SUM(price) s, AVG(price) a, MIN(price) "
          "m, COLLECT_LIST(price) l, COUNT(DISTINCT price) d FROM items GROUP BY shop",
            FORM_TABLE,
            "out b {\"shop\":\"b\",\"n\":2,\"s\":11,\"a\":5.5,\"m\":4,\"l\":[4,7],\"d\":2}\n" },
        { "CREATE TABLE out AS SELECT i.id, s.town FROM items i JOIN shops s ON i.shop = s.name",
            FORM_RECORDS,
            "out i3 {\"id\":\"i3\",\"town\":\"Ulm\"}\nout i1 {\"id\":\"i1\",\"town\":\"Ulm\"}\n"
            "out i4 {\"id\":\"i4\",\"town\":\"Ulm\"}\nout i4 NULL\n"
            "out i1 {\"id\":\"i1\",\"town\":\"Bonn\"}\n"
            "out i3 {\"id\":\"i3\",\"town\":\"Bonn\"}\n" },
        { "CREATE TABLE out AS SELECT s.town, SUM(i.price) p FROM items i LEFT JOIN shops s ON "
          "i.shop = s.name GROUP BY s.town",
            FORM_TABLE, "out Bonn {\"town\":\"Bonn\",\"p\":11}\n" },
    };
    CHECK_EXAMPLES(examples);
}

/* When a row leaves the first ones, the next one takes its place. */
TEST(live, ranks_rows_that_change)
{
    static const struct example examples[] = {
        { "CREATE TABLE out AS SELECT id, price FROM (SELECT id, price, ROW_NUMBER() OVER "
          "(PARTITION BY shop ORDER BY price DESC) AS rn FROM items) WHERE rn <= 1",
            FORM_RECORDS,
            "out {\"rn\":1,\"shop\":\"a\"} {\"id\":\"i1\",\"price\":3}\n"
            "out {\"rn\":1,\"shop\":\"a\"} {\"id\":\"i2\",\"price\":5}\n"
            "out {\"rn\":1,\"shop\":\"b\"} {\"id\":\"i3\",\"price\":4}\n"
            "out {\"rn\":1,\"shop\":\"b\"} {\"id\":\"i1\",\"price\":7}\n"
            "out {\"rn\":1,\"shop\":\"a\"} NULL\n" },
        { "CREATE TABLE out AS SELECT u, s FROM (SELECT \"user\" AS u, SUM(id) AS s, ROW_NUMBER() "
          "OVER (ORDER BY SUM(id) DESC) AS rn FROM posts GROUP BY \"user\") WHERE rn <= 2",
            FORM_TABLE, "out 1 {\"u\":\"ann\",\"s\":4}\nout 2 {\"u\":\"bob\",\"s\":2}\n" },
    };
    CHECK_EXAMPLES(examples);
}

/* Each result is written once, also when its window closes. */
TEST(live, writes_only_changes)
{
    static const struct example examples[] = {
        { "CREATE TABLE out WITH (on_error = 'drop') AS SELECT window_start, COUNT(DISTINCT "
          "\"user\") AS n FROM TUMBLE("
          "TABLE posts, DESCRIPTOR(_ts), INTERVAL '1' MINUTE) GROUP BY window_start",
            FORM_RECORDS,
            "out 1970-01-01T00:16:00.000Z {\"window_start\":\"1970-01-01T00:16:00.000Z\","
            "\"n\":2}\n" },
        { "CREATE TABLE out AS SELECT \"user\", SUM(DISTINCT id % 2) AS n FROM HOP(TABLE posts, "
          "DESCRIPTOR(_ts), INTERVAL '1' MINUTE, INTERVAL '1' MINUTE) GROUP BY \"user\", "
          "window_start EMIT FINAL",
            FORM_TABLE,
            "out {\"user\":\"ann\",\"window_start\":\"1970-01-01T00:16:00.000Z\"} "
            "{\"user\":\"ann\",\"n\":1}\n"
            "out {\"user\":\"bob\",\"window_start\":\"1970-01-01T00:16:00.000Z\"} "
            "{\"user\":\"bob\",\"n\":0}\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(live, keeps_the_group_after_one_whose_having_fails)
{
    static const struct example examples[] = {
        { "CREATE TABLE out WITH (on_error = 'drop') AS SELECT id FROM TUMBLE(TABLE posts, "
          "DESCRIPTOR(_ts), INTERVAL '1' MINUTE) GROUP BY id, window_start HAVING 10 / (id - 2) > "
          "0 "
          "EMIT FINAL",
            FORM_TABLE,
            "out {\"id\":3,\"window_start\":\"1970-01-01T00:16:00.000Z\"} {\"id\":3}\n" },
    };
    CHECK_EXAMPLES(examples);
}

/* The groups of a window are reported in several write batches, which end within a call. */
TEST(live, ranks_many_groups)
{
    struct sql_topics topics;
    struct out expected = { 0 };
    char value[64];
    sql_topics_init(&topics);
    for (int i = 0; i < GROUPS; i++) {
        (void)snprintf(value, sizeof(value), "{\"a\":%d,\"b\":\"user-%d\"}", i, i);
        sql_topics_add(&topics, "many", 0, 1000 + i, NULL, value);
    }
    char *records = sql_test_live(&topics,
        "CREATE STREAM many (a BIGINT, b VARCHAR);"
        "CREATE TABLE out AS SELECT b FROM (SELECT window_start, b, SUM(a) AS n, ROW_NUMBER() OVER "
        "(PARTITION BY window_start ORDER BY SUM(a) DESC) AS rn FROM TUMBLE(TABLE many, "
        "DESCRIPTOR(_ts), INTERVAL '1' HOUR) GROUP BY window_start, b) WHERE rn <= 10 EMIT FINAL",
        FORM_RECORDS);
    for (int i = 1; i <= 10; i++)
        out_printf(&expected,
            "out {\"rn\":%d,\"window_start\":\"1970-01-01T00:00:00.000Z\"} {\"b\":\"user-%d\"}\n",
            i, GROUPS - i);
    *out_add(&expected, 1) = '\0';
    cr_expect_str_eq(records, (char *)expected.data, "%s", records);
    out_done(&expected);
    mem_free(records);
    sql_topics_done(&topics);
}

/* A declared table reads its key columns from the keys of the records. */
TEST(live, inserts_into_tables)
{
    static const struct example examples[] = {
        { "CREATE TABLE out (k VARCHAR PRIMARY KEY, n BIGINT); INSERT INTO out SELECT NULLIF("
          "\"user\", 'ann') AS k, id AS n FROM posts WHERE id < 3 PARTITION BY NULLIF(\"user\", "
          "'ann')",
            FORM_RECORDS,
            "out.dead k1 {\"id\":1,\"user\":\"ann\",\"text\":\"a #x #y\",\"price\":1.5}\n"
            "out bob {\"k\":\"bob\",\"n\":2}\nout.dead k4 {\"id\":4\n" },
        { "CREATE TABLE out (k VARCHAR PRIMARY KEY, n BIGINT); INSERT INTO out SELECT "
          "NULLIF(\"user\", 'ann') AS k, COUNT(*) AS n FROM posts GROUP BY NULLIF(\"user\", 'ann')",
            FORM_TABLE, "out bob {\"k\":\"bob\",\"n\":1}\n" },
        { "CREATE TABLE out (k VARCHAR PRIMARY KEY, n BIGINT) WITH (key_format = 'json'); INSERT "
          "INTO out SELECT \"user\" AS k, COUNT(*) AS n FROM posts GROUP BY \"user\"",
            FORM_TABLE,
            "out \"ann\" {\"k\":\"ann\",\"n\":2}\nout \"bob\" {\"k\":\"bob\",\"n\":1}\n" },
    };
    CHECK_EXAMPLES(examples);
}

/* The rows in the state can have any number of columns. */
TEST(live, ranks_wide_rows)
{
    enum { WIDTH = 300 };
    struct sql_topics topics;
    struct out script = { 0 };
    fill(&topics);
    out_printf(
        &script, "%sCREATE TABLE out AS SELECT x0, x%d FROM (SELECT ", declarations, WIDTH - 1);
    for (int i = 0; i < WIDTH; i++)
        out_printf(&script, "id + %d AS x%d, ", i, i);
    out_text(&script, "ROW_NUMBER() OVER (ORDER BY id DESC) AS rn FROM posts) WHERE rn = 1");
    *out_add(&script, 1) = '\0';
    char *records = sql_test_live(&topics, (char *)script.data, FORM_TABLE);
    cr_expect(strstr(records, "{\"x0\":3,\"x299\":302}\n"), "%s", records);
    mem_free(records);
    out_done(&script);
    sql_topics_done(&topics);
}

TEST(live, refuses_what_never_ends)
{
    static const struct {
        const char *query, *error;
    } examples[] = {
        { "CREATE STREAM o AS SELECT id FROM posts ORDER BY id",
            "a continuous query has no end, so it can't have ORDER BY and LIMIT" },
        { "CREATE STREAM o AS SELECT COUNT(*) n FROM posts",
            "the result has rows that change: write CREATE TABLE" },
        { "CREATE TABLE o AS SELECT id FROM posts", "a table needs GROUP BY or ROW_NUMBER" },
        { "CREATE STREAM o AS SELECT p.id FROM posts p JOIN likes l ON l.post = p.id",
            "two streams are joined by time: add WITHIN" },
        { "CREATE STREAM o AS SELECT id FROM posts WHERE id IN (SELECT post FROM likes)",
            "a continuous query can't contain another query here" },
        { "INSERT INTO likes SELECT price AS post, id AS who FROM items",
            "the result has rows that change, and likes is a stream" },
        { "INSERT INTO items SELECT \"user\" AS id, COUNT(*) AS price FROM posts GROUP BY \"user\" "
          "EMIT FINAL",
            "EMIT FINAL needs a window, which can end" },
        { "CREATE TABLE o AS SELECT LAST(price) p FROM items GROUP BY shop",
            "the rows of a table have no order: use MIN or MAX" },
        { "CREATE STREAM o AS SELECT i.id FROM items i JOIN posts p ON p.\"user\" = i.id",
            "write the stream first: FROM stream JOIN table" },
        { "CREATE TABLE o AS SELECT id, _ts FROM items",
            "a continuous query has only the key and the value of a table's rows" },
    };
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        char *script = mem_printf("%s%s", declarations, examples[i].query);
        char *records = sql_test_live(&topics, script, FORM_RECORDS);
        cr_expect(strstr(records, examples[i].error), "%s\n%s", examples[i].query, records);
        mem_free(records);
        mem_free(script);
    }
    sql_topics_done(&topics);
}
