/* The forms of a query. The answers are those of DuckDB where it has the form, with NULL in the
 * comparison of rows as in the standard. */
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

struct example {
    const char *query, *rows; /* of an error, only the start */
};

static void check(const struct example *examples, size_t count)
{
    static const char declarations[] =
        "CREATE STREAM t (id BIGINT, g VARCHAR, price DECIMAL(8,2), n BIGINT);"
        "CREATE STREAM u (id BIGINT, s VARCHAR);"
        "CREATE STREAM app.user-events (a BIGINT, twice AS a * 2, loud AS UPPER(s), s VARCHAR, m "
        "MAP<VARCHAR, BIGINT>);";
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add(&topics, "t", 0, 1, NULL, "{\"id\":1,\"g\":\"a\",\"price\":5,\"n\":5}");
    sql_topics_add(&topics, "t", 0, 2, NULL, "{\"id\":2,\"g\":\"a\",\"price\":0.05,\"n\":7}");
    sql_topics_add(&topics, "t", 0, 3, NULL, "{\"id\":3,\"g\":\"b\",\"price\":2.5}");
    sql_topics_add(&topics, "u", 0, 1, NULL, "{\"id\":2,\"s\":\"x\"}");
    sql_topics_add(&topics, "u", 0, 2, NULL, "{\"id\":3,\"s\":\"y\"}");
    sql_topics_add(&topics, "u", 0, 3, NULL, "{\"id\":4,\"s\":\"z\"}");
    sql_topics_add(
        &topics, "app.user-events", 0, 1, NULL, "{\"a\":3,\"s\":\"ab\",\"m\":{\"p\":1,\"q\":2}}");
    for (const struct example *example = examples; example < examples + count; example++) {
        char *text = mem_printf("%s%s", declarations, example->query);
        char *rows = sql_test_select(&topics, text, ENGINE_ANY, 0);
        size_t len = strlen(example->rows) + (strncmp(example->rows, "error: ", 7) != 0);
        cr_expect(strncmp(rows, example->rows, len) == 0, "%s gives %s", example->query, rows);
        mem_free(rows);
        mem_free(text);
    }
    sql_topics_done(&topics);
}

TEST(grammar, set_operations)
{
    static const struct example examples[] = {
        { "SELECT 1 AS x UNION SELECT 2 INTERSECT SELECT 2 ORDER BY x", "1\n2\n" },
        { "(SELECT 1 AS x UNION SELECT 2) INTERSECT SELECT 2", "2\n" },
        { "SELECT id FROM t EXCEPT (SELECT id FROM u EXCEPT SELECT 2) ORDER BY 1", "1\n2\n" },
        { "(SELECT id FROM t ORDER BY id DESC LIMIT 1) UNION ALL (SELECT id FROM u ORDER BY id "
          "LIMIT 1) ORDER BY id",
            "2\n3\n" },
        { "(SELECT id FROM t ORDER BY id LIMIT 2) ORDER BY id DESC", "2\n1\n" },
        { "(SELECT id FROM t ORDER BY id LIMIT 2) LIMIT 3 OFFSET 1", "2\n" },
        { "SELECT price FROM t WHERE id = 2 UNION ALL VALUES (7) ORDER BY 1", "0.05\n7.00\n" },
        { "SELECT MAX(n) FROM t UNION ALL SELECT price FROM t WHERE id = 2 ORDER BY 1",
            "0.05\n7.00\n" },
        { "VALUES (2), (1) ORDER BY 1", "1\n2\n" },
        { "SELECT id FROM t ORDER BY id OFFSET 1 ROW FETCH FIRST ROW ONLY", "2\n" },
        { "SELECT id FROM t ORDER BY id OFFSET 2 LIMIT ALL", "3\n" },
        { "SELECT id FROM t WHERE id IN ((SELECT 1) UNION (SELECT 3)) ORDER BY 1", "1\n3\n" },
        { "SELECT ((SELECT 1) + 2)", "3\n" },
        { "SELECT g FROM t INTERSECT ALL SELECT 'a' FROM u", "a\na\n" },
        { "SELECT g FROM t EXCEPT ALL SELECT 'a' ORDER BY 1", "a\nb\n" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, with)
{
    static const struct example examples[] = {
        { "WITH t AS (SELECT id + 10 AS id FROM t) SELECT MIN(id) FROM t", "11\n" },
        { "WITH t AS (SELECT 9 AS id) SELECT * FROM (SELECT id FROM t) x", "9\n" },
        { "WITH a AS (SELECT MAX(id) AS m FROM u), u AS (SELECT 0 AS id) SELECT m, id FROM a, u",
            "4|0\n" },
        { "WITH w AS (SELECT 1 AS x) SELECT * FROM w, (WITH w AS (SELECT 2 AS x) SELECT x AS y "
          "FROM w) v",
            "1|2\n" },
        { "WITH w(a) AS (SELECT id FROM t) SELECT COUNT(*) FROM w, w v WHERE w.a < v.a", "3\n" },
        { "WITH RECURSIVE r(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM r WHERE i < 4) SELECT "
          "SUM(i) FROM r",
            "10\n" },
        { "WITH RECURSIVE r(p) AS (SELECT MAX(price) FROM t UNION SELECT 3 FROM r) SELECT p FROM r "
          "ORDER BY p",
            "3.00\n5.00\n" },
        { "WITH RECURSIVE r(i) AS (SELECT 1 UNION SELECT i * 1.5 FROM r) SELECT * FROM r",
            "error: this value does not fit" },
        { "WITH RECURSIVE r(i) AS (SELECT 1 UNION SELECT r.i FROM r, r s) SELECT * FROM r",
            "error: r can read itself only once" },
        { "WITH w AS (SELECT 1), w AS (SELECT 2) SELECT * FROM w",
            "error: WITH has two queries w" },
        { "WITH w(a, b) AS (SELECT 1) SELECT * FROM w", "error: there are more names than" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, joins)
{
    static const struct example examples[] = {
        { "SELECT * FROM (SELECT id, g FROM t) a FULL JOIN u USING (id) ORDER BY id",
            "1|a|NULL\n2|a|x\n3|b|y\n4|NULL|z\n" },
        { "SELECT id, t.id FROM t RIGHT JOIN u USING (id) ORDER BY 1", "2|2\n3|3\n4|NULL\n" },
        { "SELECT id FROM t FULL JOIN u USING (id) FULL JOIN (VALUES (4), (5)) v(id) USING (id) "
          "ORDER BY 1",
            "1\n2\n3\n4\n5\n" },
        { "SELECT id, s FROM t NATURAL JOIN u ORDER BY id", "2|x\n3|y\n" },
        { "SELECT * FROM u NATURAL LEFT JOIN (SELECT id, g FROM t) v ORDER BY id",
            "2|x|a\n3|y|b\n4|z|NULL\n" },
        { "SELECT COUNT(*) FROM u a, t RIGHT JOIN u ON t.id = u.id", "9\n" },
        { "SELECT t.id, s, x FROM t LEFT JOIN (u JOIN (VALUES (2, 'x')) v(id, x) USING (id)) ON "
          "t.id = u.id ORDER BY 1",
            "1|NULL|NULL\n2|x|x\n3|NULL|NULL\n" },
        { "SELECT * FROM (VALUES (2)) a(id) JOIN ((VALUES (2, 3)) v(id, x) JOIN u USING (id)) "
          "USING (id)",
            "2|3|x\n" },
        { "SELECT * FROM u a JOIN u b ON a.id = b.id + 1 ORDER BY 1", "3|y|2|x\n4|z|3|y\n" },
        { "SELECT * EXCLUDE (price, n) FROM t WHERE id = 1", "1|a\n" },
        { "SELECT * EXCEPT (t.id, price, n) FROM t, u WHERE t.id + u.id = 3", "a|2|x\n" },
        { "SELECT * EXCEPT (nope) FROM t", "error: this is no column of *" },
        { "SELECT 1 FROM t SEMI JOIN u ON true", "error: there is no semi join" },
        { "SELECT 1 FROM t ANTI JOIN u ON true", "error: there is no anti join" },
        { "SELECT 1 FROM t JOIN u USING (g)",
            "error: the right side of this join has no column g" },
        { "SELECT 1 FROM t, (SELECT t.id) x", "error: a query in FROM can't use" },
        { "SELECT COUNT(u.*) FROM t LEFT JOIN u ON false", "error: name a column here" },
        { "SELECT COUNT(DISTINCT *) FROM t", "error: name a column here" },
        { "/*+ dialect 7 */ SELECT COUNT(*) FROM t semi JOIN u ON semi.id = u.id", "2\n" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, comparisons)
{
    static const struct example examples[] = {
        { "SELECT id FROM t WHERE price IN (SELECT n FROM t)", "1\n" },
        { "SELECT id FROM t WHERE n IN (SELECT price FROM t)", "1\n" },
        { "SELECT 1 WHERE 'a' || '' IN (SELECT id FROM t)",
            "error: the column of this query has another type" },
        { "SELECT false = 1 IN (2), true = 'a' LIKE 'b', true IS DISTINCT FROM 1 = 1, 1 = 2 IS "
          "NULL",
            "true|false|false|false\n" },
        { "SELECT n ISNULL, n NOTNULL, n > 5 IS UNKNOWN, n > 5 IS NOT TRUE FROM t ORDER BY id",
            "false|true|false|true\nfalse|true|false|false\ntrue|false|true|true\n" },
        { "SELECT id FROM t WHERE (g, id) > ('a', 1) AND (g, id) <> ('b', 4) ORDER BY id",
            "2\n3\n" },
        { "SELECT (1, NULL) = (2, 1), (1, NULL) = (1, 1), (1, NULL) < (2, 0), (1, 2) <= (1, 2)",
            "false|NULL|true|true\n" },
        { "SELECT id FROM t WHERE (id, g) IN ((1, 'a'), (3, 'a'))", "1\n" },
        { "SELECT (id, n) IN (SELECT id, 7 FROM u) FROM t ORDER BY id", "false\ntrue\nNULL\n" },
        { "SELECT (id, 7) IN (SELECT id, n FROM t) FROM u ORDER BY id", "true\nNULL\nfalse\n" },
        { "SELECT id >= ALL (SELECT id FROM t), id > ANY (SELECT id FROM u), id = SOME (SELECT id "
          "FROM u) FROM t ORDER BY id",
            "false|false|false\nfalse|false|true\ntrue|true|true\n" },
        { "SELECT 9 > ALL (SELECT n FROM t), 6 > ALL (SELECT n FROM t), 1 > ANY (SELECT n FROM t), "
          "NULL < ALL (SELECT 1 WHERE false)",
            "NULL|false|NULL|true\n" },
        { "SELECT 2 = ALL (SELECT 2), 2 = ALL (SELECT id FROM u), 2 <> ANY (SELECT id FROM u), 1 "
          "<> ALL (SELECT id FROM u)",
            "true|false|true|true\n" },
        { "SELECT 1 > ALL (SELECT 1, 2)", "error: this query must have 1 column" },
        { "SELECT (1, 2) = (1, 2, 3)", "error: a row of 2 values is compared with one of 3" },
        { "SELECT 1e", "error: a name can't begin with a digit" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, aliases)
{
    static const struct example examples[] = {
        { "SELECT g, SUM(n) AS n FROM t GROUP BY g HAVING n > 10", "a|12\n" },
        { "SELECT -id AS id FROM t ORDER BY id + 0", "-1\n-2\n-3\n" },
        { "SELECT -id AS m FROM t ORDER BY m + 0", "-3\n-2\n-1\n" },
        { "SELECT g, COUNT(*) AS c FROM t GROUP BY g ORDER BY c * 2, g", "b|1\na|2\n" },
        { "SELECT CAST(10 - id * 3 AS VARCHAR), CAST(id AS VARCHAR) FROM (SELECT id * 5 AS id FROM "
          "t) ORDER BY id",
            "-5|5\n-20|10\n-35|15\n" },
        { "SELECT LENGTH(g) FROM (SELECT g || id * 5 AS g, -id AS length FROM t) ORDER BY length",
            "3\n3\n2\n" },
        { "SELECT MAX(id) FROM t GROUP BY g ORDER BY max DESC", "3\n2\n" },
        { "SELECT *, COUNT(*) FROM u GROUP BY 1, 2 ORDER BY 1 LIMIT 1", "2|x|1\n" },
        { "SELECT g, 1, COUNT(*) FROM t GROUP BY ALL ORDER BY ALL DESC", "b|1|1\na|1|2\n" },
        { "SELECT DISTINCT g FROM t ORDER BY UPPER(g) DESC", "b\na\n" },
        { "SELECT DISTINCT g FROM t ORDER BY id", "error: after SELECT DISTINCT" },
        { "SELECT t.id, u.id FROM t, u ORDER BY id", "error: the result has several columns id" },
        { "SELECT COUNT(*) FROM t GROUP BY 1", "error: GROUP BY can't use an aggregate" },
        { "SELECT (SELECT MAX(t.id) FROM u) FROM t",
            "error: this aggregate has only columns of an outer query" },
        { "SELECT (SELECT t.id) FROM t GROUP BY g", "error: the column id must be in GROUP BY" },
        { "SELECT g, (SELECT COUNT(*) FROM t i WHERE i.g = t.g) FROM t GROUP BY g ORDER BY g",
            "a|2\nb|1\n" },
        { "SELECT DATE '2026-01-01' + 1 MONTH", "error: MONTH would only name this column" },
        { "SELECT * x FROM t", "error: * stands for several columns" },
        { "SELECT * FROM (SELECT id FROM t EMIT CHANGES)",
            "error: EMIT and PARTITION BY must stand" },
        { "SELECT id qualify, id offset FROM t WHERE id = 1", "1|1\n" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, window_functions)
{
    static const struct example examples[] = {
        { "SELECT LAG(price, 1, 9.99) OVER w, LEAD(id, 1, 0) OVER w FROM t WINDOW w AS (ORDER BY "
          "id) ORDER BY id",
            "9.99|2\n5.00|3\n0.05|0\n" },
        { "SELECT SUM(id) OVER (v ROWS 1 PRECEDING) FROM t WINDOW w AS (PARTITION BY g), v AS (w "
          "ORDER BY id) ORDER BY id",
            "1\n3\n3\n" },
        { "SELECT COUNT(*) OVER (ORDER BY id RANGE 0.5 PRECEDING), COUNT(*) OVER (ORDER BY price "
          "RANGE 3 PRECEDING) FROM t ORDER BY id",
            "1|2\n1|1\n1|2\n" },
        { "SELECT id FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY g ORDER BY id DESC) = 1 ORDER "
          "BY -id",
            "3\n2\n" },
        { "SELECT g, RANK() OVER (ORDER BY COUNT(*)) AS r FROM t GROUP BY g QUALIFY r > 1 OR g = "
          "'c'",
            "a|2\n" },
        { "SELECT DISTINCT g FROM t QUALIFY COUNT(*) OVER (PARTITION BY g) > 1 ORDER BY g", "a\n" },
        { "SELECT id FROM t WHERE ROW_NUMBER() OVER () = 1",
            "error: a function with OVER can't be used here" },
        { "SELECT SUM(id) OVER (ROWS 1.5 PRECEDING) FROM t",
            "error: ROWS and GROUPS count with a whole number" },
        { "SELECT SUM(id) OVER (ROWS 1 FOLLOWING) FROM t",
            "error: this frame ends before it starts" },
        { "SELECT SUM(id) OVER w FROM t", "error: there is no window w" },
        { "SELECT SUM(id) OVER (ORDER BY n) FROM t GROUP BY id",
            "error: the column n must be in GROUP BY" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, grouping_sets)
{
    static const struct example examples[] = {
        { "SELECT g, id, COUNT(*), GROUPING(g, id) FROM t WHERE id > 1 GROUP BY ROLLUP (g, id) "
          "ORDER BY 4, 1, 2",
            "a|2|1|0\nb|3|1|0\na|NULL|1|1\nb|NULL|1|1\nNULL|NULL|2|3\n" },
        { "SELECT g, n > 5, SUM(id) FROM t GROUP BY CUBE (1, 2) ORDER BY GROUPING(g), 1, 2, 3",
            "a|false|1\na|true|2\na|NULL|3\nb|NULL|3\nb|NULL|3\nNULL|false|1\nNULL|true|2\nNULL|"
            "NULL|3\nNULL|NULL|6\n" },
        { "SELECT g, COUNT(*), COUNT(g) FROM t WHERE false GROUP BY GROUPING SETS ((g), ())",
            "NULL|0|0\n" },
        { "SELECT g, s, COUNT(*) FROM t JOIN u USING (id) GROUP BY g, GROUPING SETS (s, (g, s), "
          "()) HAVING GROUPING(s) = 1 ORDER BY g",
            "a|NULL|1\nb|NULL|1\n" },
        { "SELECT COUNT(*) FROM t GROUP BY ()", "3\n" },
        { "SELECT GROUPING(g) FROM t GROUP BY g", "error: GROUPING is for the result of ROLLUP" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, arrays_as_rows)
{
    static const struct example examples[] = {
        { "SELECT id, EXPLODE(ARRAY[id, 10]) + 1 AS x FROM u WHERE id = 2 ORDER BY x",
            "2|3\n2|11\n" },
        { "SELECT EXPLODE(ARRAY[1]), EXPLODE(ARRAY[2])",
            "error: a SELECT list can have only one EXPLODE" },
        { "SELECT SUM(EXPLODE(ARRAY[1]))", "error: a query with groups needs UNNEST" },
        { "SELECT id, w FROM u LATERAL VIEW EXPLODE(SPLIT('a b', ' ')) v AS w WHERE id = 2 ORDER "
          "BY w",
            "2|a\n2|b\n" },
        { "SELECT id, x FROM u LATERAL VIEW OUTER EXPLODE(CASE WHEN id = 2 THEN ARRAY[7] END) v AS "
          "x ORDER BY id",
            "2|7\n3|NULL\n4|NULL\n" },
        { "SELECT id, x FROM u LEFT JOIN UNNEST(ARRAY[2, 4]) AS v(x) ON x = id ORDER BY id",
            "2|2\n3|NULL\n4|4\n" },
        { "SELECT k, v FROM `app.user-events` CROSS JOIN UNNEST(m) AS e(k, v) ORDER BY k",
            "p|1\nq|2\n" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, names)
{
    static const struct example examples[] = {
        { "SELECT e.twice FROM app.user-events AS e", "6\n" },
        { "SELECT * EXCEPT (m) FROM app.user-events", "3|6|AB|ab\n" },
        { "/*+ dialect 7 */ SELECT twice FROM (SELECT * FROM app.user-events)", "NULL\n" },
        { "SELECT loud FROM (SELECT loud FROM app.user-events)", "AB\n" },
        { "/*+ dialect 7 */ SELECT upper FROM (SELECT loud FROM app.user-events)", "AB\n" },
        { "SELECT twice FROM app.user-events AS e(b, twice, loud, a)", "6\n" },
    };
    check(examples, ARRAY_COUNT(examples));
}

TEST(grammar, views)
{
    static const struct example examples[] = {
        { "CREATE VIEW v (k) AS SELECT id, g FROM t WHERE id > 1; SELECT a.k, b.g FROM v a JOIN v "
          "b ON a.k < b.k",
            "2|b\n" },
        { "CREATE VIEW v AS SELECT * FROM t JOIN u ON t.id + 2 = u.id; SELECT id, id_1 FROM v "
          "ORDER BY 1",
            "1|3\n2|4\n" },
        { "CREATE VIEW v AS SELECT MAX(id) AS m FROM t; WITH t AS (SELECT 9 AS id) SELECT m FROM v",
            "3\n" },
        { "CREATE VIEW v AS SELECT s FROM t; SELECT (SELECT 1 FROM v) FROM u",
            "error: in the view v: there is no column s" },
        { "CREATE VIEW v AS SELECT * FROM w; CREATE VIEW w AS SELECT * FROM v; SELECT * FROM v",
            "error: in the view v: the view v reads itself" },
        { "CREATE VIEW t AS SELECT 1; SELECT 1", "error: t is a stream or a table" },
    };
    check(examples, ARRAY_COUNT(examples));
}
