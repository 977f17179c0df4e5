/* Aggregates in a SELECT and in continuous queries. Where the manual lists no difference, the
 * results are those of DuckDB. */
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

#define COLUMNS "i BIGINT, s VARCHAR, d DOUBLE, m DECIMAL(30,2), ok BOOLEAN"
#define DAYS                                                                                       \
    "TABLE(TUMBLE(TABLE t, DESCRIPTOR(_ts), INTERVAL '1' DAY)) GROUP BY window_start, window_end"

static const char declarations[] =
    "CREATE STREAM t (" COLUMNS ");CREATE TABLE u (k VARCHAR PRIMARY KEY, " COLUMNS ");";

struct example {
    const char *call, *result; /* as JSON */
};

/* In partition 0, the times fall while the offsets rise. */
static void fill(struct sql_topics *topics)
{
    sql_topics_init(topics);
    sql_topics_add(
        topics, "t", 0, 30, NULL, "{\"i\":3,\"s\":\"home\",\"d\":1,\"m\":0.1,\"ok\":true}");
    sql_topics_add(
        topics, "t", 0, 20, NULL, "{\"i\":1,\"s\":\"search\",\"d\":2,\"m\":0.2,\"ok\":false}");
    sql_topics_add(
        topics, "t", 0, 10, NULL, "{\"i\":3,\"s\":\"cart\",\"d\":4,\"m\":0.3,\"ok\":true}");
    sql_topics_add(topics, "t", 1, 5, NULL, "{\"i\":2,\"s\":\"ad\",\"d\":9}");
    sql_topics_add(topics, "t", 1, 40, NULL, "{\"i\":7}");
    sql_topics_add(
        topics, "u", 0, 1, "a", "{\"i\":9,\"s\":\"gone\",\"d\":\"Infinity\",\"m\":5,\"ok\":false}");
    sql_topics_add(topics, "u", 0, 2, "b", "{\"i\":2,\"s\":\"y\",\"d\":1e30,\"m\":1e25}");
    sql_topics_add(topics, "u", 0, 3, "c", "{\"i\":2,\"s\":\"z\",\"d\":1,\"m\":0.5,\"ok\":true}");
    sql_topics_add(topics, "u", 0, 4, "b", "{\"i\":2,\"s\":\"x\",\"d\":3,\"m\":-2}");
    sql_topics_add(topics, "u", 0, 5, "d", "{\"i\":1}");
    sql_topics_add(topics, "u", 0, 6, "a", NULL);
}

static void check_select(const struct sql_topics *topics, const char *query, const char *expected)
{
    char *script = mem_printf("%s%s", declarations, query);
    static const enum sql_engine engines[] = { ENGINE_ANY, ENGINE_OPERATORS };
    for (size_t i = 0; i < ARRAY_COUNT(engines); i++) {
        char *rows = sql_test_select(topics, script, engines[i], 0);
        cr_expect_str_eq(rows, expected, "%s\n%s", query, rows);
        mem_free(rows);
    }
    mem_free(script);
}

/* Expect that the only row of a continuous query has this value. */
static void check_live(
    const struct sql_topics *topics, const char *hint, struct example example, const char *from)
{
    char *script = mem_printf(
        "%s%sCREATE TABLE o AS SELECT %s AS x FROM %s", declarations, hint, example.call, from);
    char *rows = sql_test_live(topics, script, FORM_TABLE);
    char *expected = mem_printf("\"x\":%s}\n", example.result);
    const char *found = strstr(rows, "\"x\":");
    cr_expect(
        found && strcmp(found, expected) == 0, "%s FROM %s\n%.300s", example.call, from, rows);
    mem_free(expected);
    mem_free(rows);
    mem_free(script);
}

static void check_everywhere(const struct sql_topics *topics, const struct example *examples,
    size_t count, const char *relation)
{
    static const char *const windows[] = { DAYS, DAYS " EMIT FINAL",
        ("TABLE(SESSION(TABLE t, DESCRIPTOR(_ts), INTERVAL '1' HOUR)) GROUP BY window_start, "
         "window_end EMIT FINAL") };
    for (size_t i = 0; i < count; i++) {
        char *query = mem_printf("SELECT ARRAY[%s] FROM %s", examples[i].call, relation);
        char *expected = mem_printf("[%s]\n", examples[i].result);
        check_select(topics, query, expected);
        check_live(topics, "", examples[i], relation);
        for (size_t j = 0; j < ARRAY_COUNT(windows) && *relation == 't'; j++)
            check_live(topics, "", examples[i], windows[j]);
        mem_free(expected);
        mem_free(query);
    }
}

static void check_examples(const struct example *examples, size_t count, const char *relation)
{
    struct sql_topics topics;
    fill(&topics);
    check_everywhere(&topics, examples, count, relation);
    sql_topics_done(&topics);
}

TEST(aggregates, follow_the_order_of_records)
{
    static const struct example examples[] = {
        { "COLLECT_LIST(s)", "[\"ad\",\"home\",\"search\",\"cart\"]" },
        { "ARRAY_AGG(d)", "[9.0,1.0,2.0,4.0,null]" },
        { "ARRAY_AGG(i ORDER BY d DESC NULLS FIRST)", "[7,2,3,1,3]" },
        { "ARRAY_AGG(DISTINCT i ORDER BY i DESC)", "[7,3,2,1]" },
        { "ARRAY_AGG(i) FILTER (WHERE i > 7)", "null" },
        { "MAX_BY(i, ARRAY[0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, i * 2])", "7" },
        { "COLLECT_SET(i)", "[1,2,3,7]" },
        { "STRING_AGG(i, '-')", "\"2-3-1-3-7\"" },
        { "LISTAGG(s, '') WITHIN GROUP (ORDER BY i, s)", "\"searchadcarthome\"" },
        { "FIRST(s)", "\"ad\"" },
        { "LAST(s)", "null" },
        { "LAST(s, TRUE)", "\"home\"" },
        { "LAST(s ORDER BY s) IGNORE NULLS", "\"search\"" },
        { "ANY_VALUE(m)", "0.30" },
        { "EARLIEST_BY_OFFSET(m)", "0.10" },
        { "LATEST_BY_OFFSET(s)", "\"cart\"" },
        { "LATEST_BY_OFFSET(s, FALSE)", "null" },
        { "LATEST_BY_OFFSET(i, 3)", "[1,3,7]" },
        { "EARLIEST_BY_OFFSET(i, 2)", "[2,3]" },
        { "MAX_BY(s, i)", "null" },
        { "ARG_MAX(s, i)", "\"cart\"" },
        { "MIN_BY(i, d, 2)", "[3,1]" },
    };
    check_examples(examples, ARRAY_COUNT(examples), "t");
}

TEST(aggregates, compute_statistics)
{
    static const struct example examples[] = {
        { "COUNT_IF(ok)", "2" },
        { "BOOL_AND(ok)", "false" },
        { "BOOL_OR(ok)", "true" },
        { "COUNT_DISTINCT(i)", "4" },
        { "TOPKDISTINCT(i, 3)", "[7,3,2]" },
        { "TOPK(i, 3)", "[7,3,3]" },
        { "AVG(m)", "0.2" },
        { "AVG(CASE i WHEN 1 THEN 9007199254740993 WHEN 2 THEN -9007199254740992 END)", "0.5" },
        { "SUM(DISTINCT m)", "0.60" },
        { "MEDIAN(d)", "3.0" },
        { "MEDIAN(s)", "\"cart\"" },
        { "MEDIAN(DISTINCT i)", "2.5" },
        { "MEDIAN(_ts)", "\"1970-01-01T00:00:00.020Z\"" },
        { "PERCENTILE_CONT(0.9) WITHIN GROUP (ORDER BY i)", "5.4" },
        { "PERCENTILE_DISC(0.25) WITHIN GROUP (ORDER BY d DESC)", "9.0" },
        { "PERCENTILE(m, ARRAY[0, 0.25, 1])", "[0.1,0.15,0.3]" },
        { "APPROX_PERCENTILE(i, 0.4, 100)", "2" },
        { "MODE(i)", "3" },
        { "MODE() WITHIN GROUP (ORDER BY d DESC)", "9.0" },
        { "HISTOGRAM(i)", "{\"1\":1,\"2\":1,\"3\":2,\"7\":1}" },
        { "VARIANCE(i)", "5.2" },
        { "VAR_POP(d + 1e12)", "9.5" },
        { "STDDEV(i * 0 + 0.1)", "0.0" },
        { "STDDEV_POP(DISTINCT i) FILTER (WHERE i > 2)", "2.0" },
        { "STDDEV(i) FILTER (WHERE i = 7)", "null" },
        { "COVAR_POP(i, d)", "-0.25" },
        { "CORR(i, -i)", "-1.0" },
        { "CORR(i, 1)", "null" },
        { "REGR_SLOPE(2 * d + 1, d)", "2.0" },
        { "REGR_INTERCEPT(2 * d + 1, d)", "1.0" },
    };
    check_examples(examples, ARRAY_COUNT(examples), "t");
}

TEST(aggregates, retract_the_rows_of_a_table)
{
    static const struct example examples[] = {
        { "SUM(m)", "-1.50" },
        { "MAX(m)", "0.50" },
        { "SUM(d)", "4.0" },
        { "VARIANCE(d)", "2.0" },
        { "CORR(d, m)", "-1.0" },
        { "MEDIAN(i)", "2.0" },
        { "HISTOGRAM(i)", "{\"1\":1,\"2\":2}" },
        { "BOOL_AND(ok)", "true" },
        { "ARRAY_AGG(s)", "[\"x\",\"z\",null]" },
        { "MAX_BY(s, i)", "\"x\"" },
        { "STRING_AGG(s ORDER BY d)", "\"z,x\"" },
        { "LAST(s ORDER BY m NULLS FIRST)", "\"z\"" },
        { "ANY_VALUE(s)", "\"x\"" },
        { "TOPKDISTINCT(i, 2)", "[2,1]" },
    };
    check_examples(examples, ARRAY_COUNT(examples), "u");
}

TEST(aggregates, take_many_rows_and_long_values)
{
    static const struct example examples[] = {
        { "VARIANCE(i)", "7525.0" },
        { "QUANTILE(i, 0.07)", "21" },
        { "MODE(i % 7)", "1" },
        { "LENGTH(STRING_AGG(s))", "70599" },
        { "COLLECT_LIST(s)[299]", "\"x\"" },
        { "LENGTH(COLLECT_LIST(s)[2])", "70001" },
        { "LATEST_BY_OFFSET(i, 2)", "[299,300]" },
    };
    struct sql_topics topics;
    sql_topics_init(&topics);
    for (int i = 1; i <= 300; i++) {
        char *value = mem_printf("{\"i\":%d,\"s\":\"%*s\"}", i, i == 2 ? 70001 : 1, "x");
        sql_topics_add(&topics, "t", i % 2, i, NULL, value);
        mem_free(value);
    }
    check_everywhere(&topics, examples, ARRAY_COUNT(examples), "t");
    sql_topics_done(&topics);
}

TEST(aggregates, keep_the_order_of_subqueries_and_arrays)
{
    struct sql_topics topics;
    fill(&topics);
    check_select(&topics,
        "SELECT FIRST(s), LAST(s), COLLECT_LIST(i), MAX_BY(s, d) FROM (SELECT * FROM t WHERE "
        "_partition = 0)",
        "cart|home|[3,1,3]|cart\n");
    check_select(&topics,
        "SELECT FIRST(s), LATEST_BY_OFFSET(s), COLLECT_LIST(i) FROM (SELECT * FROM (SELECT s, i "
        "FROM t) WHERE i < 7)",
        "ad|cart|[2,3,1,3]\n");
    check_select(&topics, "SELECT FIRST(s), COLLECT_LIST(i) FROM (SELECT * FROM t ORDER BY s DESC)",
        "search|[1,3,3,2,7]\n");
    check_select(&topics, "SELECT COLLECT_LIST(u.k) FROM t JOIN u ON t.i = u.i + 1 AND u.k <> 'b'",
        "[\"d\",\"c\",\"c\"]\n");
    check_select(&topics,
        "SELECT LAST(s) OVER w, STRING_AGG(s) OVER w, MEDIAN(i) OVER w, VARIANCE(i) OVER w FROM t "
        "WHERE d > 1 WINDOW w AS (ORDER BY d ROWS 1 PRECEDING) ORDER BY d",
        "search|search|1.0|NULL\ncart|search,cart|2.0|2.0\nad|cart,ad|2.5|0.5\n");
    check_select(&topics,
        "SELECT COLLECT_LIST(e) FROM t, UNNEST(ARRAY[i, 0, -1]) AS a(e) WHERE i = 7", "[7,0,-1]\n");
    sql_topics_done(&topics);
}

TEST(aggregates, dialect_7_keeps_its_state)
{
    static const struct example examples[] = { { "COLLECT_LIST(i)", "[1,2,3,3,7]" },
        { "LATEST_BY_OFFSET(s)", "\"home\"" }, { "LAST(s)", "\"home\"" },
        { "COLLECT_SET(i)", "[1,2,3,7]" } };
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++)
        check_live(&topics, SQL_DIALECT_7, examples[i], "t");
    sql_topics_done(&topics);
}

TEST(aggregates, name_the_mistake)
{
    static const struct example examples[] = {
        { "SUM(i ORDER BY d)", "SUM can't have this ORDER BY" },
        { "LISTAGG(s)", "listagg needs 2 arguments" },
        { "STRING_AGG(s, s)", "STRING_AGG needs a separator in quotes" },
        { "PERCENTILE(i, 50)", "PERCENTILE needs a constant from 0 to 1, or an ARRAY of them" },
        { "ARRAY_AGG(DISTINCT i ORDER BY d)",
            "ARRAY_AGG with DISTINCT can only be ordered by its argument" },
        { "STDDEV(s)", "STDDEV needs numbers" },
        { "COUNT_IF(*)", "only COUNT can have *" },
        { "ABS(i ORDER BY i)", "only aggregates can have ORDER BY and WITHIN GROUP" },
    };
    struct sql_topics topics;
    fill(&topics);
    for (size_t i = 0; i < ARRAY_COUNT(examples); i++) {
        char *query = mem_printf("SELECT %s FROM t", examples[i].call);
        char *error = mem_printf("error: %s", examples[i].result);
        check_select(&topics, query, error);
        mem_free(error);
        mem_free(query);
    }
    sql_topics_done(&topics);
}
