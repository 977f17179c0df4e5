/* Changes of running continuous queries: CREATE OR REPLACE. */
#include <errno.h>

#include "processors/sql/language/token.h"
#include "processors/sql/live/module.h"
#include "protocol/base/mem.h"
#include "tests/sim/processors/engine.h"
#include "tests/test.h"

#define DECLARATIONS                                                                               \
    "CREATE STREAM posts (who VARCHAR, n BIGINT);"                                                 \
    "CREATE TABLE users (id VARCHAR PRIMARY KEY, age BIGINT);"

static const char *const first =
    DECLARATIONS "CREATE TABLE o WITH (partitions = 1) AS SELECT who, COUNT(*) "
                 "AS c FROM posts GROUP BY who";

#define REBUILD                                                                                    \
    "These statements build the new query beside the running one, and let it take the place when " \
    "it has caught up:\n"

TEST(live_changes, compares_the_state)
{
    static const struct {
        const char *before, *after, *refusal; /* NULL: the query can continue */
    } examples[] = {
        { "CREATE TABLE o AS SELECT who, COUNT(*) AS c FROM posts GROUP BY who",
            "CREATE OR REPLACE TABLE o AS SELECT who AS w, COUNT(*) AS c, SUM(n) AS s FROM posts "
            "WHERE n > 1 GROUP BY who",
            NULL },
        { "CREATE STREAM o AS SELECT who FROM posts",
            "CREATE STREAM o AS SELECT n + 1 AS m FROM posts", NULL },
        { "CREATE TABLE o AS SELECT id FROM users WHERE age > 1",
            "CREATE OR REPLACE TABLE o AS SELECT id, age FROM users WHERE age > 1", NULL },
        { "CREATE TABLE o AS SELECT id FROM users WHERE age > 1",
            "CREATE OR REPLACE TABLE o AS SELECT id FROM users WHERE age > 2",
            "the query can't continue with its state after a change of WHERE. " REBUILD
            "CREATE TABLE o_2 AS SELECT id FROM users WHERE age > 2;\n"
            "ALTER TABLE o_2 RENAME TO o;\n" },
        { "CREATE TABLE o AS SELECT who, COUNT(*) AS c FROM posts GROUP BY who",
            "CREATE OR REPLACE TABLE o WITH (topic = 't', grace = '1 second') AS SELECT n, "
            "COUNT(*) "
            "AS c FROM posts GROUP BY n ; ",
            "the query can't continue with its state after a change of the topic. " REBUILD
            "CREATE TABLE o_2 WITH (topic = 't_2', grace = '1 second') AS SELECT n, COUNT(*) AS c "
            "FROM posts GROUP BY n;\nALTER TABLE o_2 RENAME TO o;\n" },
        { "CREATE TABLE o WITH (KAFKA_TOPIC = 't') AS SELECT id FROM users WHERE age > 1",
            "CREATE OR REPLACE TABLE o WITH (KAFKA_TOPIC = 't') AS SELECT id FROM users WHERE age "
            "> 2",
            "the query can't continue with its state after a change of WHERE. " REBUILD
            "CREATE TABLE o_2 WITH (topic = 't_2') AS SELECT id FROM users WHERE age > 2;\n"
            "ALTER TABLE o_2 RENAME TO o;\n" },
        { "CREATE TABLE o WITH (TOPIC = 't') AS SELECT id FROM users WHERE age > 1",
            "CREATE OR REPLACE TABLE o WITH (TOPIC = 't') AS SELECT id FROM users WHERE age > 2",
            "the query can't continue with its state after a change of WHERE. " REBUILD
            "CREATE TABLE o_2 WITH (topic = 't_2') AS SELECT id FROM users WHERE age > 2;\n"
            "ALTER TABLE o_2 RENAME TO o;\n" },
        { "CREATE TABLE o_2 AS SELECT who, SUM(n) AS c, MAX(n) AS m FROM posts GROUP BY who",
            "CREATE OR REPLACE TABLE o_2 AS SELECT who, MAX(n) AS m, SUM(n) AS c FROM posts GROUP "
            "BY who",
            "the query can't continue with its state after a change of the aggregates. " REBUILD
            "CREATE TABLE o_3 AS SELECT who, MAX(n) AS m, SUM(n) AS c FROM posts GROUP BY who;\n"
            "ALTER TABLE o_3 RENAME TO o_2;\n" },
        { "CREATE TABLE o AS SELECT id FROM users WHERE age > 1",
            "CREATE OR REPLACE TABLE o AS SELECT id FROM users WHERE age > 2 -- adults",
            "the query can't continue with its state after a change of WHERE. " REBUILD
            "CREATE TABLE o_2 AS SELECT id FROM users WHERE age > 2;\n"
            "ALTER TABLE o_2 RENAME TO o;\n" },
    };
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        struct out refusal = { 0 };
        struct sql_error error = { 0 };
        char *before = mem_printf("%s%s", DECLARATIONS, examples[i].before);
        char *after = mem_printf("%s%s", DECLARATIONS, examples[i].after);
        int r = sql_module_check_change(bytes_text(before), bytes_text(after), &refusal, &error);
        *out_add(&refusal, 1) = '\0';
        cr_expect_eq(r, examples[i].refusal ? -EEXIST : 0, "%s: %s", after, error.text);
        cr_expect_str_eq((char *)refusal.data, examples[i].refusal ? examples[i].refusal : "");
        out_done(&refusal);
        mem_free(before);
        mem_free(after);
    }
}

static int load(struct engine *engine, bool replaces, const char *script, char *error)
{
    char *setting = mem_printf("sql=%s", script);
    const char *const settings[] = { setting, NULL };
    int r = (replaces ? engine_replace : engine_load)(engine, "builtin:sql", NULL, settings, error);
    mem_free(setting);
    return r;
}

static void produce(struct engine *engine, int64_t ts, const char *value)
{
    const struct engine_record record = { ts, NULL, value };
    engine_produce(engine, "posts", 0, &record, 1);
    engine_settle(engine, "o");
}

/* Add aggregates to a query, which has counted two records. Return what it has written. */
static char *add_aggregates(const char *from)
{
    static const char *const aggregates[] = { "COUNT(*) AS c", "COUNT(*) AS c, SUM(n) AS s",
        "COUNT(*) AS c, SUM(n) AS s, MAX(who) AS m, COUNT(DISTINCT n) AS d" };
    struct engine *engine = mem_alloc(sizeof(*engine));
    char error[PROCESSORS_ERROR_SIZE] = "";
    engine_begin(engine, 1, NULL);
    engine_open(engine);
    engine_make_topic(engine, "posts", 1);
    for (size_t i = 0; i < ARRAY_COUNT(aggregates); i++) {
        char *script =
            mem_printf("%sCREATE TABLE o WITH (partitions = 1) AS SELECT who, %s FROM %s",
                DECLARATIONS, aggregates[i], from);
        cr_assert_eq(load(engine, i > 0, script, error), 0, "%s", error);
        mem_free(script);
        if (i == 0)
            produce(engine, 1000, "{\"who\":\"ann\",\"n\":5}");
        produce(engine, 2000 + (int64_t)i, "{\"who\":\"ann\",\"n\":7}");
    }
    char *text = engine_text(engine, "o");
    engine_end(engine);
    mem_free(engine);
    return text;
}

/* The groups keep their counts, and the sums begin with the next record. */
TEST(live_changes, adds_aggregates_to_groups)
{
    char *text = add_aggregates("posts GROUP BY who");
    static const char expected[] =
        "0 0 1000 ann={\"who\":\"ann\",\"c\":1}\n0 1 2000 ann={\"who\":\"ann\",\"c\":2}\n"
        "0 2 2001 ann={\"who\":\"ann\",\"c\":3,\"s\":7}\n"
        "0 3 2002 ann={\"who\":\"ann\",\"c\":4,\"s\":14,\"m\":\"ann\",\"d\":1}\n";
    cr_expect_str_eq(text, expected, "%s", text);
    mem_free(text);
}

TEST(live_changes, adds_aggregates_to_windows)
{
    char *text =
        add_aggregates("HOP(TABLE posts, DESCRIPTOR(_ts), INTERVAL '1' MINUTE, INTERVAL '2' "
                       "MINUTE) GROUP BY who, window_start");
    static const char expected[] = "{\"who\":\"ann\",\"c\":4,\"s\":14,\"m\":\"ann\",\"d\":1}\n";
    size_t rows = 0;
    for (const char *at = text; (at = strstr(at, expected)); at++)
        rows++;
    cr_expect_eq(rows, 2, "%s", text);
    mem_free(text);
}

TEST(live_changes, refuses_the_state_of_another_query)
{
    struct engine *engine = mem_alloc(sizeof(*engine));
    char error[PROCESSORS_ERROR_SIZE] = "";
    engine_begin(engine, 1, NULL);
    engine_open(engine);
    engine_make_topic(engine, "posts", 1);
    cr_assert_eq(load(engine, false, first, error), 0, "%s", error);
    produce(engine, 1000, "{\"who\":\"ann\",\"n\":5}");
    cr_assert_eq(load(engine, true,
                     DECLARATIONS "CREATE TABLE o AS SELECT n, COUNT(*) AS c FROM "
                                  "posts GROUP BY n",
                     error),
        0, "%s", error);
    produce(engine, 2000, "{\"who\":\"ann\",\"n\":5}");
    struct engine_info info = engine_info(engine, "o");
    cr_expect_str_eq(info.state, "FAILED");
    cr_expect(strstr(info.error, "can't continue with its state after a change of GROUP BY"), "%s",
        info.error);
    engine_end(engine);
    mem_free(engine);
}
