/* Statements that mean something else in other engines: each has their answer, or is refused. */
#include "processors/sql/language/dialect.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

/* A statement, and its result. After "error: " comes a part of the message. */
struct example {
    const char *statement, *result;
};

/* In e, the record of b connects the two of a to one session with a gap of 2 seconds. */
static void check_examples(const struct example *examples, size_t count)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add(&topics, "e", 0, 1000, NULL, "{\"k\":\"a\",\"n\":1,\"at\":\"2025\"}");
    sql_topics_add(&topics, "e", 0, 3000, NULL, "{\"k\":\"b\",\"n\":2,\"x\":1.55}");
    sql_topics_add(&topics, "e", 0, 5000, NULL, "{\"k\":\"a\",\"n\":3}");
    for (const struct example *one = examples; one < examples + count; one++) {
        char *script = mem_printf("CREATE STREAM e (k VARCHAR, n BIGINT, x DOUBLE, at TIMESTAMP);"
                                  "CREATE TABLE names (id VARCHAR PRIMARY KEY, m BIGINT); %s",
            one->statement);
        char *result = strstr(one->statement, " o AS ")
                           ? sql_test_live(&topics, script, FORM_TABLE)
                           : sql_test_select(&topics, script, ENGINE_ANY, 0);
        if (strncmp(one->result, "error: ", 7) == 0)
            cr_expect(strstr(result, one->result + 7), "%s\n%s", one->statement, result);
        else
            cr_expect_str_eq(result, one->result, "%s\n%s", one->statement, result);
        mem_free(result);
        mem_free(script);
    }
    sql_topics_done(&topics);
}

TEST(pitfalls, digits_in_quotes_are_no_date)
{
    static const char refused[] = "error: would be ms since 1970";
    static const struct example examples[] = {
        { "SELECT TIMESTAMP '20240131'", refused },
        { "SELECT TIMESTAMP '1706659200'", refused },
        { "SELECT CAST('20240131103000' AS TIMESTAMP)", refused },
        { "SELECT ' 202401311030 '::TIMESTAMP", refused },
        { "SELECT TO_TIMESTAMP('20240131')", refused },
        { "SELECT n FROM e WHERE _ts BETWEEN '20240101' AND '20241231'", refused },
        { "SELECT n FROM e WHERE _ts > '2025'", refused },
        { "SELECT n FROM e WHERE _ts IN ('2025')", refused },
        { "SELECT TIMESTAMP '1706659200000', TIMESTAMP '0', at FROM e WHERE n = 1",
            "2024-01-31T00:00:00.000Z|1970-01-01T00:00:00.000Z|1970-01-01T00:00:02.025Z\n" },
        { SQL_DIALECT_7 "SELECT n FROM e WHERE _ts > '2025' AND _ts < TIMESTAMP '4000'", "2\n" },
        { SQL_DIALECT_7 "CREATE STREAM old (n BIGINT, late AS _ts > '4000') WITH (topic = 'e');"
                        "SELECT n FROM old WHERE late",
            "3\n" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(pitfalls, minutes_are_no_months)
{
    static const struct example examples[] = {
        { "SELECT TO_DATE('2024-03-15', 'yyyy-mm-dd')", "error: the month is M" },
        { "SELECT STRPTIME('2024-03', '%Y-%M')", "error: the month is M" },
        { "SELECT DATE_FORMAT(_ts, 'yyyy-mm-dd HH:mm') FROM e", "error: the month is M" },
        { "SELECT DATE_FORMAT(_ts, 'yyyy-MM-dd HH:MM') FROM e", "error: the minute is m" },
        { "SELECT DATE_FORMAT(_ts, 'dd HH:mm'), DATE_FORMAT(_ts, 'mm:ss'), "
          "DATE_FORMAT(_ts, 'yyyy-DDD HH:mm'), DATE_FORMAT(_ts, 'HH MM/dd') FROM e WHERE n = 1",
            "01 00:00|00:01|1970-001 00:00|00 01/01\n" },
        { SQL_DIALECT_7 "SELECT DATE_FORMAT(_ts, 'yyyy-mm') FROM e WHERE n = 1", "1970-00\n" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(pitfalls, unnest_in_the_list_does_not_feed_window_functions)
{
    static const char refused[] = "error: in a subquery";
    static const struct example examples[] = {
        { "SELECT UNNEST([1, 2]), SUM(n) OVER () FROM e", refused },
        { "SELECT EXPLODE([1, 2]) FROM e QUALIFY ROW_NUMBER() OVER () = 1", refused },
        { "SELECT UNNEST([1, 2]) FROM e ORDER BY RANK() OVER (ORDER BY n)", refused },
        { "SELECT UNNEST(ARRAY_AGG(n)) FROM e", refused },
        { "SELECT UNNEST([LAG(n) OVER ()]) FROM e", refused },
        { "SELECT UNNEST([1, 2]), s FROM (SELECT SUM(n) OVER () AS s FROM e LIMIT 1)",
            "1|6\n2|6\n" },
        { "SELECT UNNEST((SELECT ARRAY_AGG(n) FROM e))", "1\n2\n3\n" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(pitfalls, concatenation_does_not_append_to_an_array)
{
    static const struct example examples[] = {
        { "SELECT ARRAY[1] || 2", "error: ARRAY_APPEND" },
        { "SELECT TRUE || ARRAY[FALSE]", "error: ARRAY_APPEND" },
        { "SELECT 'tags: ' || ARRAY[1] || 2, ARRAY[1] || NULL", "tags: [1]2|NULL\n" },
        { SQL_DIALECT_7 "SELECT ARRAY[1] || 2", "[1]2\n" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

TEST(pitfalls, numeric_without_a_precision_keeps_the_digits)
{
    static const struct example examples[] = {
        { "SELECT 1.55::NUMERIC, CAST(-1.55 AS NUMERIC), 1.55::DECIMAL(5,3)::DECIMAL",
            "1.55|-1.55|1.550\n" },
        { "SELECT ROUND(x::NUMERIC, 1), ROUND('1.55'::NUMERIC, 1), ROUND(n::NUMERIC / 3, 2) "
          "FROM e WHERE n = 2",
            "1.6|1.6|0.67\n" },
        { "SELECT 9223372036854775807::NUMERIC, NULL::NUMERIC", "9223372036854775807|NULL\n" },
        { "SELECT CAST(1.55 AS DECIMAL), 1.55::NUMERIC(5)", "2|2\n" },
        { SQL_DIALECT_7 "SELECT 1.55::NUMERIC", "2\n" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}

#define SESSIONS(table) " FROM TABLE(SESSION(TABLE " table ", DESCRIPTOR(_ts), 2 SECONDS)) "
#define STARTS          "SELECT k, UNIX_MILLIS(window_start)"

TEST(pitfalls, sessions_come_after_where_and_groups_of_their_own_query)
{
    static const struct example examples[] = {
        { STARTS SESSIONS("e") "WHERE k = 'b'", "b|3000\n" },
        { STARTS SESSIONS("e") "GROUP BY k, window_start", "a|1000\na|5000\nb|3000\n" },
        { STARTS " FROM (SELECT *" SESSIONS("e") ") WHERE k = 'b'", "b|1000\n" },
    };
    check_examples(examples, ARRAY_COUNT(examples));
}
