/* ARRAY, MAP and STRUCT: how records become values, and their conversions and order. */
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

#define OLD "/*+ dialect 7 */ "

/* Run a query over the stream t, whose records are the lines of a text. After "error: " in `rows`
 * comes a part of the message. */
static void check(const char *columns, const char *lines, const char *query, const char *rows)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    for (const char *at = lines; *at; at += *at == '\n') {
        size_t len = strcspn(at, "\n");
        sql_topics_add_bytes(&topics, "t", 0, 1000, bytes_of(NULL, 0), bytes_of(at, len));
        at += len;
    }
    char *script = mem_printf("CREATE STREAM t %s; %s", columns, query);
    char *found = strstr(query, "CREATE") ? sql_test_live(&topics, script, FORM_TABLE)
                                          : sql_test_select(&topics, script, ENGINE_ANY, 0);
    if (strncmp(rows, "error: ", 7) == 0)
        cr_expect(strstr(found, rows + 7), "%s\n%s", query, found);
    else
        cr_expect_str_eq(found, rows, "%s\n%s", query, found);
    mem_free(found);
    mem_free(script);
    sql_topics_done(&topics);
}

static void check_select(const char *query, const char *rows)
{
    check("(a BIGINT)", "{}", query, rows);
}

TEST(nested, a_struct_has_exactly_its_fields)
{
    const char *columns = "(s STRUCT<city VARCHAR, zip BIGINT, at STRUCT<x DOUBLE>>)";
    const char *lines = "{\"s\":{\"zip\":\"1\", \"card\":7, \"city\":\"C\\u006frk\"}}\n"
                        "{\"s\":{\"city\":\"Cork\",\"zip\":1.0,\"at\":null}}\n"
                        "{\"s\":{\"at\":{\"x\":1,\"y\":2}}}";
    check(columns, lines, "SELECT s, COUNT(*) FROM t GROUP BY s ORDER BY s",
        "{\"city\":\"Cork\",\"zip\":1,\"at\":null}|2\n"
        "{\"city\":null,\"zip\":null,\"at\":{\"x\":1.0}}|1\n");
    check("(s STRUCT<a BIGINT>) WITH (format = 'raw')", "{ \"b\":1, \"a\":2 }", "SELECT s FROM t",
        "{\"a\":2}\n");
}

TEST(nested, maps_and_arrays_are_canonical)
{
    check("(m MAP<VARCHAR, DECIMAL(4,2)>, a ARRAY<VARCHAR>, d ARRAY<DOUBLE>)",
        "{\"m\":{\"b\":1,\"\\u0061\":2,\"b\":\"3.5\"},\"a\":[\"\\/\", 1,{\"x\": 2},\"\\ud800\"],"
        "\"d\":[-0.0,1e2,\"NaN\"]}",
        "SELECT m, a, d, d[3] FROM t",
        "{\"a\":2.00,\"b\":3.50}|[\"/\",\"1\",\"{\\\"x\\\":2}\",\"\xef\xbf\xbd\"]|"
        "[0.0,100.0,\"NaN\"]|NaN\n");
}

TEST(nested, a_part_of_another_type_makes_a_misfit)
{
    check("(n BIGINT, a ARRAY<BIGINT>, v ARRAY<VARCHAR>, m MAP<VARCHAR, BOOLEAN>)",
        "{\"n\":1,\"a\":[1,\"x\"]}\n{\"n\":2,\"a\":[1.5]}\n{\"n\":3,\"v\":[\"\xff\"]}\n"
        "{\"n\":4,\"m\":{\"\xff\":true}}\n{\"n\":5,\"m\":{\"k\":[]}}\n{\"n\":6,\"a\":{}}\n"
        "{\"n\":7,\"a\":[],\"v\":[\"\xc3\xa4\"],\"m\":{}}",
        "SELECT * FROM t",
        "7|[]|[\"\xc3\xa4\"]|{}\nskipped 6: the column a is no ARRAY<BIGINT>: [1,\"x\"]\n");
}

TEST(nested, the_exact_name_wins_over_another_letter_case)
{
    const char *lines = "{\"userId\":1,\"s\":{\"CITY\":1}}\n"
                        "{\"userid\":2,\"USERID\":\"x\",\"s\":{\"city\":2,\"City\":\"x\"}}\n"
                        "{\"USERID\":9,\"user\\u0069d\":3,\"s\":{\"City\":9,\"city\":3}}\n"
                        "{\"userid\":null,\"userId\":9,\"s\":{\"city\":null,\"City\":9}}\n"
                        "{\"userid\":\"x\",\"userid\":5,\"S\":{\"city\":\"x\",\"city\":5}}";
    check("(userid BIGINT, s STRUCT<city BIGINT>)", lines, "SELECT userid, s.city FROM t",
        "1|1\n2|2\n3|3\nNULL|NULL\n5|5\n");
    check("(s STRUCT<a BIGINT, \"A\" BIGINT>)", "{\"s\":{\"A\":1}}", "SELECT s.a, s.\"A\" FROM t",
        "NULL|1\n");
}

TEST(nested, constructors)
{
    check_select("SELECT STRUCT(a := 1, 'x' AS b, a AS c, 2), NAMED_STRUCT('k', [1]), ROW(1, 2), "
                 "{'a': 1, b: ARRAY(2, 3)} FROM t",
        "{\"a\":1,\"b\":\"x\",\"c\":null,\"col4\":2}|{\"k\":[1]}|{\"col1\":1,\"col2\":2}|"
        "{\"a\":1,\"b\":[2,3]}\n");
    check_select("SELECT MAP('b' := 1, 'a' := 2.5), MAP('a', 1, 'a', 2), MAP['a', [1]], MAP(), "
                 "AS_MAP(['y', 'x'], [1, 2]), ARRAY[]",
        "{\"a\":2.5,\"b\":1.0}|{\"a\":2}|{\"a\":[1]}|{}|{\"x\":2,\"y\":1}|[]\n");
    check("(map MAP<VARCHAR, BIGINT>, struct BIGINT)", "{\"map\":{\"a\":1},\"struct\":2}",
        "SELECT map[LEFT('ab', 1)], struct regexp FROM t", "1|2\n");
    check_select("SELECT STRUCT(a := 1, A := 2)", "error: two fields named A");
    check_select("SELECT MAP(1, 2)", "error: the keys of a MAP are VARCHAR");
    check_select("SELECT MAP('a', 1, 'b')", "error: needs a key and a value");
}

TEST(nested, conversions_convert_each_part)
{
    check_select("SELECT CAST([1, 2] AS ARRAY<DOUBLE>), CAST(MAP('a', '1') AS MAP<VARCHAR, INT>), "
                 "CAST(' [1.0, \"2\"]' AS ARRAY<BIGINT>), TRY_CAST(['x'] AS ARRAY<BIGINT>)",
        "[1.0,2.0]|{\"a\":1}|[1,2]|NULL\n");
    check_select("SELECT CAST({b: 1, a: 2, c: 3} AS STRUCT<A VARCHAR, b BIGINT>), "
                 "CAST({a: 1} AS STRUCT<z BIGINT, a BIGINT>), CAST(ROW(1, 2) AS ROW<x INT, y INT>)",
        "{\"A\":\"2\",\"b\":1}|{\"z\":null,\"a\":1}|{\"x\":1,\"y\":2}\n");
    check_select("SELECT {a: 1, b: 2.0} = {b: 2, a: 1.0}, ROW(1) = {a: 1}, [1] = '[ 1 ]', "
                 "CASE WHEN TRUE THEN [{a: 1}] ELSE [{a: 0.5}] END",
        "true|true|true|[{\"a\":1.0}]\n");
    check_select("SELECT CAST({a: 1, b: 2} AS STRUCT<a INT, c INT>)", "error: can't convert");
    check("(v VARCHAR)", "{\"v\":\"[ 10 ]\"}", "SELECT v = [10], [9] < v FROM t", "true|true\n");
    check_select("SELECT CAST(NULL AS STRUCT<a INT, a INT>)", "error: two fields named a");
    check_select("SELECT {a: 1} = {b: 1}", "error: can't combine");
    check_select("SELECT [1] = [TRUE]", "error: can't combine");
}

TEST(nested, order_goes_by_contents)
{
    const char *lines = "{\"a\":[10]}\n{\"a\":[9,1]}\n{\"a\":[9]}\n{\"a\":[null]}\n{\"a\":[-1]}";
    check("(a ARRAY<BIGINT>)", lines, "SELECT a FROM t ORDER BY a",
        "[-1]\n[9]\n[9,1]\n[10]\n[null]\n");
    check("(a ARRAY<DOUBLE>)", lines, "SELECT MIN(a), MAX(a), TOPK(a, 2) FROM t WHERE a < [11]",
        "[-1.0]|[10.0]|[[10.0],[9.0,1.0]]\n");
    check("(a ARRAY<BIGINT>)", lines,
        "SELECT MAX_BY(_offset, a), ARRAY_AGG(_offset ORDER BY a || SEQUENCE(0, 9)), MEDIAN(a), "
        "QUANTILE(a, [0, 0.5]), COLLECT_SET(a) FROM t WHERE _offset < 3",
        "0|[2,1,0]|[9,1]|[[9],[9,1]]|[[9],[9,1],[10]]\n");
    check("(a ARRAY<BIGINT>)", lines,
        "CREATE TABLE o AS SELECT 'k' AS k, MAX(a) FROM t WHERE a[1] > 0 GROUP BY 'k'",
        "o k {\"k\":\"k\",\"MAX\":[10]}\n");
}

TEST(nested, dialect_7_keeps_its_keys)
{
    const char *columns = "(s STRUCT<a BIGINT, b BIGINT>, v VARCHAR)";
    const char *line = "{\"s\":{\"b\":1, \"x\":2},\"v\":\"[1.0]\"}";
    check(columns, line, OLD "CREATE TABLE o AS SELECT s, COUNT(*) AS n FROM t GROUP BY s",
        "o {\"b\":1,\"x\":2} {\"s\":{\"b\":1,\"x\":2},\"n\":1}\n");
    check(columns, line, "CREATE TABLE o AS SELECT s, COUNT(*) AS n FROM t GROUP BY s",
        "o {\"a\":null,\"b\":1} {\"s\":{\"a\":null,\"b\":1},\"n\":1}\n");
    check(columns, line,
        OLD "CREATE TABLE o AS SELECT CAST(v AS ARRAY<BIGINT>) AS c, [1] || [2] AS j, "
            "MAX([s.b]) AS m FROM t GROUP BY 1",
        "o [1.0] {\"c\":[1.0],\"j\":\"[1][2]\",\"m\":[1]}\n");
}
