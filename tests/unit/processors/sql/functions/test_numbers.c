/* Arithmetic, conversions and functions of numbers. Where the manual lists no difference, the
 * results are those of DuckDB. */
#include "processors/sql/language/decimal.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

#define NINES "99999999999999999999999999999999999999"

struct example {
    const char *query, *rows;
};

static void check_examples(const struct example *examples, size_t count)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add(&topics, "t", 0, 1, NULL,
        "{\"i\":1,\"m\":19.99,\"w\":12345678901234567890.123,\"d\":0.29,\"s\":\"1\"}");
    sql_topics_add(&topics, "t", 0, 2, NULL,
        "{\"i\":9007199254740993,\"m\":-1.05,\"w\":\"-9.5\",\"d\":9007199254740992,\"s\":\"NA\"}");
    sql_topics_add(&topics, "big", 0, 1, NULL, NINES);
    sql_topics_add(&topics, "big", 0, 1, NULL, NINES);
    sql_topics_add(&topics, "big", 0, 1, NULL, "-" NINES);
    for (size_t i = 0; i < count; i++) {
        char *script = mem_printf(
            "CREATE STREAM t (i BIGINT, m DECIMAL(10,2), w DECIMAL(30,3), d DOUBLE, s VARCHAR);"
            "CREATE STREAM big (x DECIMAL(38,0)) WITH (format = 'delimited');%s",
            examples[i].query);
        char *rows = sql_test_select(&topics, script, ENGINE_ANY, 0);
        cr_expect_str_eq(rows, examples[i].rows, "%s\n%s", examples[i].query, rows);
        mem_free(rows);
        mem_free(script);
    }
    sql_topics_done(&topics);
}
#define CHECK_EXAMPLES(examples) check_examples((examples), ARRAY_COUNT(examples))

TEST(numbers, reads_and_rounds_digits)
{
    static const struct {
        const char *text;
        enum sql_rounding rounding;
        const char *result; /* with two places; NULL: refused */
    } cases[] = { { "1.005", ROUND_HALF_AWAY, "1.01" }, { "-1.005", ROUND_HALF_EVEN, "-1.00" },
        { "1.00500001", ROUND_HALF_EVEN, "1.01" }, { "1.005", ROUND_NEVER, NULL },
        { "-1e-99999999999", ROUND_FLOOR, "-0.01" }, { "5e-4", ROUND_HALF_AWAY, "0.00" },
        { "+.5E1", ROUND_NEVER, "5.00" }, { "0e99999", ROUND_NEVER, "0.00" },
        { "1." NINES NINES, ROUND_TO_ZERO, "1.99" }, { NINES, ROUND_NEVER, NULL },
        { NINES "e-2", ROUND_NEVER, "999999999999999999999999999999999999.99" },
        { NINES "9e-3", ROUND_HALF_AWAY, NULL }, { "1e18", ROUND_NEVER, "1000000000000000000.00" },
        { ".", ROUND_NEVER, NULL }, { "1e", ROUND_NEVER, NULL }, { "1.2.3", ROUND_NEVER, NULL },
        { "-", ROUND_NEVER, NULL } };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct out text = { 0 };
        sql_wide number;
        bool valid = sql_decimal_read(bytes_text(cases[i].text), 2, cases[i].rounding, &number);
        cr_assert_eq(valid, cases[i].result != NULL, "%s", cases[i].text);
        if (!valid)
            continue;
        sql_decimal_write(&text, number, 2);
        cr_expect(
            bytes_equal_text(bytes_of(text.data, text.len), cases[i].result), "%s", cases[i].text);
        out_done(&text);
    }
}

TEST(numbers, decimals_are_exact)
{
    static const struct example examples[] = {
        { "SELECT m * 1.19, m + 0.001, m - i, m % 2, -w, ABS(w), w * m FROM t",
            "23.7881|19.991|18.99|1.99|-12345678901234567890.123|12345678901234567890.123|"
            "246790121235679012123.55877\n"
            "-1.2495|-1.049|-9007199254740994.05|-1.05|9.500|9.500|9.97500\n" },
        { "SELECT w FROM t WHERE w < m OR w > 12345678901234567890.122 ORDER BY w",
            "-9.500\n12345678901234567890.123\n" },
        { "SELECT SUM(w), MIN(w), MAX(w), SUM(m * i), COUNT(DISTINCT w) FROM t",
            "12345678901234567880.623|-9.500|12345678901234567890.123|-9457559217478022.66|2\n" },
        { "SELECT SUM(x) FROM big", NINES "\n" },
        { "SELECT SUM(x) FROM big WHERE x > 0", "skipped 1: SUM is too large for its type\n" },
        { "SELECT x + 1 FROM big", "-99999999999999999999999999999999999998\n"
                                   "skipped 2: a number has more digits than DECIMAL(38,0)\n" },
        { "SELECT COUNT(*) FROM t WHERE m BETWEEN 20.00 - 0.01 AND 19.98 + 0.01", "1\n" },
        { "SELECT COALESCE(0.5, i, m), COALESCE(m, i, 0.125) FROM t LIMIT 1", "0.50|19.990\n" },
        { "SELECT m = '19.994' FROM t",
            "error: this number has more digits than DECIMAL(10,2): write it without quotes" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(numbers, literals_are_exact_beside_each_other)
{
    static const struct example examples[] = {
        { "SELECT 0.1 + 0.2, 0.1 + 0.2 = 0.3, 1.50, 1.5 * 2, 1e-1 + 2e-1, 1.0 / 4, -0.1 * 3",
            "0.3|true|1.5|3.0|0.30000000000000004|0.25|-0.3\n" },
        { "SELECT 0.1234567890123456789012, -" NINES ", 9223372036854775808 - 1",
            "0.1234567890123456789012|-" NINES "|9223372036854775807\n" },
        { "SELECT i * (0.1 + 0.20), i * 3.14159265358979323846 FROM t LIMIT 1",
            "0.3|3.141592653589793\n" },
        { "VALUES (0.5), (9007199254740993)", "0.5\n9007199254740993.0\n" },
        { "SELECT 9" NINES,
            "error: this number has more than 38 digits; with a point it is a DOUBLE" },
        { "SELECT -(-9223372036854775808)", "error: -(-9223372036854775808) is too large" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(numbers, compares_bigint_and_double_exactly)
{
    static const struct example examples[] = {
        { "SELECT i = d, i > d, -i < -d, i IN (d, 5), d = 9007199254740993, i = "
          "9007199254740993.0, "
          "i < CAST('NaN' AS DOUBLE) FROM t WHERE i > 1.5",
            "false|true|true|false|false|true|true\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(numbers, rounds)
{
    static const struct example examples[] = {
        { "SELECT ROUND(m, 1), BROUND(m, 1), TRUNC(m, 1), FLOOR(m), CEIL(m, 1), ROUND(m, -1), "
          "ROUND(m, i), ROUND(i, -1), ROUND(w) FROM t",
            "20.0|20.0|19.9|19.00|20.0|20|20.00|0|12345678901234567890.000\n"
            "-1.1|-1.0|-1.0|-2.00|-1.0|0|-1.05|9007199254740990|-10.000\n" },
        { "SELECT ROUND(1.005, 2), ROUND(CAST(9.99 AS DECIMAL(3,2))), TRUNC(d, 2), BROUND(25e-1), "
          "ROUND(1e-20, 16), ROUND(125e1, -2), ROUND(1e300, 5), ROUND(d, NULL) FROM t LIMIT 1",
            "1.01|10.00|0.29|2.0|0.0|1300.0|1e300|NULL\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(numbers, casts)
{
    static const struct example examples[] = {
        { "SELECT TRY_CAST(s AS BIGINT), TRY_CAST(i AS INT), TRY_CAST(w AS DECIMAL(3,0)) FROM t",
            "1|1|NULL\nNULL|NULL|-10\n" },
        { "SELECT TRY_CAST(1 / (i - 1) AS INT) FROM t", "0\nskipped 1: division by zero\n" },
        { "SELECT 128::TINYINT", "error: 128 is outside the range of TINYINT" },
        { "SELECT CAST(-32768 AS SMALLINT), CAST(16777217 AS REAL), TRY_CAST(1e39 AS REAL), "
          "CAST('\xc3\xa4xy' AS VARCHAR(2)), CAST(5 AS CHAR(3)), TRY_CAST('1e999' AS DOUBLE)",
            "-32768|16777216.0|NULL|\xc3\xa4x|5  |NULL\n" },
        { "SELECT CAST('1.005' AS DECIMAL(4,2)), CAST(1e30 AS DECIMAL(38,2)), CAST(w AS DOUBLE), "
          "TRY_CAST(w AS BIGINT), CAST(w AS VARCHAR) FROM t LIMIT 1",
            "1.01|1000000000000000000000000000000.00|1.2345678901234567e19|NULL|"
            "12345678901234567890.123\n" },
        { "SELECT ARRAY[1e308 * 10, CAST('NaN' AS DOUBLE)], ARRAY[-1e308 * 10][1]",
            "[\"Infinity\",\"NaN\"]|-Infinity\n" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(numbers, computes_functions)
{
    static const struct example examples[] = {
        { "SELECT MOD(-7, 3), LOG(10, 1000), LOG2(8), POW(2, 10), CBRT(-8), DEGREES(PI()), COS(0)",
            "-1|3.0|3.0|1024.0|-2.0|180.0|1.0\n" },
        { "SELECT BITAND(12, 10), BITOR(12, 10), BITXOR(12, 10), BITNOT(0), BIT_COUNT(-1), "
          "SHIFTLEFT(1, 4), SHIFTRIGHT(-8, 1)",
            "8|14|6|-1|64|16|-4\n" },
        { "SELECT WIDTH_BUCKET(5.3, 0.2, 10.6, 5), WIDTH_BUCKET(-2.1, 1.3, 3.4, 3), "
          "WIDTH_BUCKET(8.1, 0, 5.7, 4), WIDTH_BUCKET(-0.9, 5.2, 0.5, 2)",
            "3|0|5|3\n" },
        { "SELECT ROUND(GEO_DISTANCE(0, 0, 0, 90)), ROUND(GEO_DISTANCE(90, 0, -90, 0, 'Miles'))",
            "10008.0|12438.0\n" },
        { "SELECT NVL(NULL, 2), NVL2(NULL, 1, 2), ISNAN(1), NANVL('NaN'::DOUBLE, 1), TRY_DIVIDE(1, "
          "0)",
            "2|2|false|1.0|NULL\n" },
        { "SELECT LN(0)", "error: ln(0) is not a number" },
        { "SELECT POWER(-8, 0.5)", "error: power(-8, 0.5) is not a number" },
        { "SELECT LOG(5)", "error: the base of LOG(x) differs between databases: write LN(x), "
                           "LOG10(x) or LOG(base, x)" },
    };
    CHECK_EXAMPLES(examples);
}

TEST(numbers, dialect_7_keeps_its_types)
{
    static const struct example examples[] = {
        { SQL_DIALECT_7 "SELECT m * 0.5, ROUND(m, 2), ROUND(m, 1), m % 2, CAST(i AS INT) FROM t "
                        "WHERE i > 1",
            "-0.525|-1.05|-1.1|-1.05|9007199254740993\n" },
        { SQL_DIALECT_7 "SELECT m * i * 10 FROM t",
            "199.90\nskipped 1: a number has more digits than DECIMAL(18,2)\n" },
    };
    CHECK_EXAMPLES(examples);
}
