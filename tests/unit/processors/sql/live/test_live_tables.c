/* Tables whose records write one key in several ways, and changes with many results. */
#include "processors/sql/language/token.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

#define DECLARATIONS                                                                               \
    "CREATE STREAM s (id BIGINT, d DECIMAL(4,2), b VARCHAR);"                                      \
    "CREATE TABLE t (id BIGINT PRIMARY KEY, v BIGINT);"                                            \
    "CREATE TABLE m (d DECIMAL(4,2) PRIMARY KEY, v BIGINT);"                                       \
    "CREATE TABLE j (id BIGINT, b VARCHAR, v BIGINT, PRIMARY KEY (id, b));"                        \
    "CREATE TABLE f (k VARCHAR PRIMARY KEY, id BIGINT);"

static void fill(struct sql_topics *topics)
{
    sql_topics_init(topics);
    sql_topics_add(topics, "f", 0, 500, "x", "{\"id\":1}");
    sql_topics_add(topics, "f", 0, 500, "y", "{\"id\":2}");
    sql_topics_add(topics, "t", 0, 1000, "1", "{\"v\":1}");
    sql_topics_add(topics, "t", 0, 1001, "01", "{\"v\":2}");
    sql_topics_add(topics, "t", 0, 1002, "2", "{\"v\":3}");
    sql_topics_add(topics, "t", 0, 1003, "002", NULL);
    sql_topics_add(topics, "t", 0, 1004, "03", "{\"v\":4}");
    sql_topics_add(topics, "t", 0, 1005, "3", "{\"v\":5}");
    sql_topics_add(topics, "m", 0, 1000, "1.5", "{\"v\":6}");
    sql_topics_add(topics, "j", 0, 1000, "{\"b\":\"x\",\"id\":1}", "{\"v\":7}");
    sql_topics_add(topics, "j", 0, 1001, "{ \"id\": 1, \"b\": \"x\" }", "{\"v\":8}");
    sql_topics_add(topics, "s", 0, 2000, "a", "{\"id\":1,\"d\":1.50,\"b\":\"x\"}");
    sql_topics_add(topics, "s", 0, 2001, "b", "{\"id\":2}");
    sql_topics_add(topics, "s", 0, 2002, "c", "{\"id\":3}");
}

static void check_live(const struct sql_topics *topics, const char *script, const char *expected)
{
    char *records = sql_test_live(topics, script, FORM_TABLE);
    cr_expect(strcmp(records, expected) == 0, "%s\n%s", script, records);
    mem_free(records);
}

TEST(live_tables, find_a_row_by_the_value_of_its_key)
{
#define FOUND "o a {\"v\":2}\no c {\"v\":5}\n"
    static const char *const examples[][2] = {
        { "STREAM o AS SELECT v FROM s JOIN t ON t.id = s.id", FOUND },
        { "STREAM o AS SELECT v FROM (SELECT DISTINCT id FROM s) s JOIN t ON t.id = s.id",
            "o 1 {\"v\":2}\no 3 {\"v\":5}\n" },
        { "STREAM o AS SELECT v FROM s JOIN t FOR SYSTEM_TIME AS OF s._ts ON t.id = s.id", FOUND },
        { "STREAM o AS SELECT v FROM s JOIN m ON m.d = s.d", "o a {\"v\":6}\n" },
        { "STREAM o AS SELECT v FROM s JOIN j ON j.id = s.id AND j.b = s.b", "o a {\"v\":8}\n" },
        { "TABLE o AS SELECT v FROM f JOIN t ON t.id = f.id", "o x {\"v\":2}\n" },
        { "TABLE o AS SELECT id, v FROM t", "o 1 {\"id\":1,\"v\":2}\no 3 {\"id\":3,\"v\":5}\n" },
        { "TABLE o AS SELECT 0 AS g, SUM(v) AS v FROM t GROUP BY g", "o 0 {\"g\":0,\"v\":7}\n" },
        { "TABLE o AS SELECT 0 AS g, SUM(v) AS v FROM (SELECT v FROM t UNION ALL SELECT 0 FROM f) "
          "GROUP BY g",
            "o 0 {\"g\":0,\"v\":7}\n" },
    };
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        char *script = mem_printf(DECLARATIONS "CREATE %s", examples[i][0]);
        check_live(&topics, script, examples[i][1]);
        mem_free(script);
    }
    check_live(&topics,
        DECLARATIONS SQL_DIALECT_7 "CREATE STREAM o AS SELECT v FROM s JOIN t ON t.id = s.id",
        "o a {\"v\":1}\no b {\"v\":3}\no c {\"v\":5}\n");
    sql_topics_done(&topics);
}

/* The records of a table that is looked up neither close a window nor keep it open. */
TEST(live_tables, leave_the_time_to_the_stream)
{
    static const int64_t times[] = { 2000, 2500, 12000, 3000, 13000, 25000, 14000 };
    struct sql_topics topics;
    sql_topics_init(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(times); i++) {
        sql_topics_add(&topics, "s", 0, times[i], "a", "{\"id\":1}");
        sql_topics_add(&topics, "t", 0, 1000 + 3000 * (int64_t)i, "01", "{\"v\":1}");
    }
    check_live(&topics,
        DECLARATIONS
        "CREATE TABLE o AS SELECT SUM(v) AS v FROM TUMBLE(TABLE s, DESCRIPTOR(_ts), INTERVAL '10' "
        "SECOND) s JOIN t ON t.id = s.id GROUP BY window_start EMIT FINAL",
        "o 1970-01-01T00:00:00.000Z {\"v\":2}\no 1970-01-01T00:00:10.000Z {\"v\":2}\no "
        "1970-01-01T00:00:20.000Z {\"v\":1}\n");
    sql_topics_done(&topics);
}

TEST(live_tables, select_one_row_for_each_key)
{
    static const char *const examples[][2] = {
        { DECLARATIONS "SELECT v FROM t ORDER BY v", "2\n5\n" },
        { DECLARATIONS "SELECT v FROM j", "8\n" },
        { DECLARATIONS
            "SELECT v FROM s JOIN t FOR SYSTEM_TIME AS OF s._ts ON t.id = s.id ORDER BY v",
            "2\n5\n" },
        { SQL_DIALECT_7 "CREATE TABLE t (id BIGINT PRIMARY KEY, v BIGINT); SELECT COUNT(*) FROM t",
            "5\n" },
    };
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        char *rows = sql_test_select(&topics, examples[i][0], ENGINE_ANY, 0);
        cr_expect(strcmp(rows, examples[i][1]) == 0, "%s\n%s", examples[i][0], rows);
        mem_free(rows);
    }
    sql_topics_done(&topics);
}

/* The last change writes 100 rows of 64 KiB. */
TEST(live_tables, follow_a_change_with_many_results)
{
    static const char *const firsts[] = { "f", "(SELECT DISTINCT k, id FROM f) f" };
    struct sql_topics topics;
    char key[16];
    sql_topics_init(&topics);
    for (int i = 0; i < 100; i++) {
        (void)snprintf(key, sizeof(key), "%d", i);
        sql_topics_add(&topics, "f", 0, 1000, key, "{\"id\":1}");
    }
    sql_topics_add(&topics, "t", 0, 2000, "1", "{\"v\":1}");
    sql_topics_add(&topics, "t", 0, 3000, "1", "{\"v\":65536}");
    for (size_t i = 0; i < ARRAY_COUNT(firsts); i++) {
        char *script = mem_printf(DECLARATIONS "CREATE TABLE o AS SELECT k, REPEAT('x', v) AS x "
                                               "FROM %s JOIN t ON t.id = f.id",
            firsts[i]);
        char *records = sql_test_live(&topics, script, FORM_TABLE);
        size_t changed = 0;
        for (char *line = strtok(records, "\n"); line; line = strtok(NULL, "\n"))
            changed += strlen(line) > 65536;
        cr_expect_eq(changed, 100, "%s: %zu", firsts[i], changed);
        mem_free(records);
        mem_free(script);
    }
    sql_topics_done(&topics);
}

TEST(live_tables, refuse_as_of_for_the_table_of_groups)
{
    struct sql_topics topics;
    fill(&topics);
    char *records = sql_test_live(&topics,
        DECLARATIONS "CREATE TABLE g AS SELECT id, COUNT(*) AS n FROM s GROUP BY id;"
                     "CREATE STREAM o AS SELECT n FROM s JOIN g FOR SYSTEM_TIME AS OF s._ts "
                     "ON g.id = s.id",
        FORM_TABLE);
    cr_expect(strstr(records, "the query of g writes only the last one"), "%s", records);
    mem_free(records);
    sql_topics_done(&topics);
}

/* The change of t has 6 MB of results, and takes several write batches. */
TEST(live_tables, write_each_result_of_a_large_change_once)
{
    struct sql_topics topics;
    char key[32];
    size_t count = 0;
    sql_topics_init(&topics);
    for (int i = 0; i < 600; i++) {
        (void)snprintf(key, sizeof(key), "%03d", i);
        sql_topics_add(&topics, "f", 0, 1000, key, "{\"id\":1}");
    }
    sql_topics_add(&topics, "t", 0, 2000, "1", "{\"v\":10000}");
    char *records = sql_test_live(&topics,
        DECLARATIONS
        "CREATE TABLE o AS SELECT k, REPEAT('x', v) AS x FROM f LEFT JOIN t ON t.id = f.id",
        FORM_RECORDS);
    for (char *line = strtok(records, "\n"); line; line = strtok(NULL, "\n")) {
        if (strlen(line) < 10000)
            continue;
        (void)snprintf(key, sizeof(key), "o %03zu ", count);
        cr_assert(strncmp(line, key, strlen(key)) == 0, "%s: %.20s", key, line);
        count++;
    }
    cr_assert_eq(count, 600);
    mem_free(records);
    sql_topics_done(&topics);
}
