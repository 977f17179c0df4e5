/*
 * nested_cases.c - see nested_cases.h.
 *
 * Every query has the columns a BIGINT, b VARCHAR, c DOUBLE and ts TIMESTAMP, so any of them can be
 * a part of another one. A form is a text in which %X stands for a query of the kind X.
 */
#include "tests/unit/processors/sql/live/nested_cases.h"

#include <string.h>

enum { DEPTH_MAX = 3, LAST_MS = 1000000000 + 1800 * 1000 };

/* The kinds of queries:
 *     S  a stream whose ts is its time
 *     F  ts is the start of a window, and the query can have EMIT FINAL
 *     A  any query
 * and %J is the kind of a join, %N a number from 1 to 3, %G the columns of a group. */
static const struct form {
    char kind;
    bool leaf;
    const char *text;
} forms[] = {
    { 'S', true, "SELECT a, b, c, _ts AS ts FROM s WHERE a IS DISTINCT FROM 99" },
    { 'S', true, "SELECT a, b, c, _ts AS ts FROM r WHERE a IS DISTINCT FROM 99" },
    { 'S', true,
        "SELECT a, g.tag AS b, c, _ts AS ts FROM s LEFT JOIN UNNEST(tags) AS g(tag) ON g.tag <> "
        "'y' WHERE a IS DISTINCT FROM 99" },
    { 'S', true,
        "SELECT s.a, u.w AS b, s.c, s._ts AS ts FROM s LEFT JOIN u ON u.k = s.a AND u.x > s.c "
        "WHERE s.a IS DISTINCT FROM 99" },
    { 'S', true,
        "SELECT r.a, s.b, r.c, s._ts AS ts FROM s LEFT JOIN r WITHIN (%N SECONDS, 8 SECONDS) ON "
        "r.b = s.b AND r.a <> 99 WHERE s.a IS DISTINCT FROM 99" },
    { 'S', false,
        "SELECT t.v AS a, x.b, x.c, x.ts FROM (%S) x LEFT JOIN t FOR SYSTEM_TIME AS OF x.ts ON t.k "
        "= x.b AND t.v <> %N" },
    { 'S', false, "SELECT * FROM (%S) x UNION ALL SELECT * FROM (%S) y" },
    { 'S', false,
        "SELECT x.a, y.b, x.c + y.c AS c, x.ts FROM (%S) x LEFT JOIN (%S) y ON x.a = y.a AND y.ts "
        "BETWEEN x.ts - INTERVAL '%N' SECOND AND x.ts + INTERVAL '9' SECOND" },
    { 'S', false,
        "SELECT x.a, y.b, y.c, y.ts FROM (%S) x, (%S) y WHERE x.b = y.b AND y.ts > x.ts AND y.ts - "
        "INTERVAL '1%N' SECOND < x.ts" },
    { 'S', false,
        "SELECT a, LAG(b, %N, 'first') OVER (PARTITION BY a ORDER BY ts, b, c) AS b, c, ts FROM "
        "(%S) x" },
    { 'S', false, "SELECT a - LAG(a) OVER (ORDER BY ts, a DESC, b, c) AS a, b, c, ts FROM (%S) x" },

    { 'F', true,
        "SELECT %G, window_start AS ts FROM TUMBLE(TABLE s, DESCRIPTOR(_ts), INTERVAL '%N0' "
        "SECOND) WHERE a IS DISTINCT FROM 99 GROUP BY b, window_start, window_end" },
    { 'F', true,
        "SELECT a, b, c, window_start AS ts FROM HOP(TABLE r, DESCRIPTOR(_ts), INTERVAL '10' "
        "SECOND, INTERVAL '%N5' SECOND) WHERE a IS DISTINCT FROM 99" },
    { 'F', false,
        "SELECT * FROM (WITH x AS (%S) SELECT a, b, c, window_start AS ts FROM TUMBLE(TABLE x, "
        "DESCRIPTOR(ts), "
        "INTERVAL '20' SECOND, INTERVAL '%N0' SECOND)) y" },
    { 'F', true,
        "SELECT x.a, y.b, y.c, x.window_start AS ts FROM TUMBLE(TABLE s, DESCRIPTOR(_ts), INTERVAL "
        "'%N0' SECOND) x JOIN TUMBLE(TABLE r, DESCRIPTOR(_ts), INTERVAL '%N0' SECOND) y ON "
        "x.window_start = y.window_start AND x.a = y.a AND x.b = y.b WHERE x.a <> 99" },
    { 'F', false, "SELECT %G, ts FROM (%F) x GROUP BY b, ts" },
    { 'F', false, "SELECT DISTINCT a % 2 AS a, b, ABS(c) AS c, ts FROM (%F) x" },
    { 'F', false,
        "SELECT rn AS a, b, c, ts FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY ts ORDER BY a "
        "DESC, b, c) AS rn FROM (%F) x) y WHERE rn <= %N" },
    { 'F', false,
        "SELECT y.a, x.b, y.c, x.ts FROM (%F) x LEFT JOIN (%F) y ON x.ts = y.ts AND x.a >= y.a AND "
        "x.b = y.b" },
    { 'F', false, "SELECT * FROM (%F) x UNION SELECT * FROM (%F) y" },

    { 'A', true,
        "SELECT v AS a, k AS b, 0.5 * v AS c, TIMESTAMP '2000-01-01 00:00:00' AS ts FROM t" },
    { 'A', true, "SELECT k AS a, w AS b, x AS c, TIMESTAMP '2000-01-01 00:00:00' AS ts FROM u" },
    { 'A', true, "%S" },
    { 'A', true, "%F" },
    { 'A', true,
        "SELECT COALESCE(x.k, y.k) AS a, y.w AS b, x.x AS c, TIMESTAMP '2000-01-01 00:00:00' AS ts "
        "FROM (SELECT * FROM u WHERE x > 0.5) x %J (SELECT * FROM u WHERE w > 'x') y ON x.k = "
        "y.k" },
    { 'A', true,
        "SELECT u.k AS a, t.k AS b, u.x AS c, TIMESTAMP '2000-01-01 00:00:00' AS ts FROM t %J u ON "
        "t.v = u.k" },
    { 'A', false, "SELECT %G, MAX(ts) AS ts FROM (%A) x GROUP BY b" },
    { 'A', false,
        "SELECT a, MIN(b) AS b, SUM(c) AS c, MIN(ts) AS ts FROM (%A) x GROUP BY a HAVING COUNT(*) "
        "<> %N" },
    { 'A', false,
        "SELECT COUNT(*) AS a, MAX(b) AS b, MIN(c) AS c, MAX(ts) AS ts FROM (%A) x WHERE a > %N" },
    { 'A', false,
        "SELECT DISTINCT a, b, 1.5 AS c, TIMESTAMP '2000-01-01 00:00:00' AS ts FROM (%A) x" },
    { 'A', false,
        "SELECT * FROM (WITH x AS (%A) SELECT p.a, p.b, q.c, p.ts FROM x p %J (SELECT b, MAX(c) AS "
        "c FROM x GROUP BY b) q ON p.b = q.b AND p.c = q.c) y" },
    { 'A', false, "SELECT * FROM (%A) x UNION ALL SELECT * FROM (%A) y" },
    { 'A', false, "SELECT y.a, x.b, y.c, x.ts FROM (%A) x %J (%A) y ON x.b = y.b AND x.a = y.a" },
    { 'A', false,
        "SELECT x.a, y.b, y.c, y.ts FROM (%A) x %J (%A) y ON x.a = y.a + 1 AND x.c < y.c WHERE x.b "
        "IS DISTINCT FROM 'z'" },
    { 'A', false, "SELECT x.a, y.b, y.c, y.ts FROM (%F) x %J (%F) y ON x.a = y.a AND x.ts = y.ts" },
    { 'A', false,
        "SELECT x.a, y.b, x.c, y.ts FROM (%S) x %J (%F) y ON x.b = y.b AND x.ts BETWEEN y.ts AND "
        "y.ts + INTERVAL '20' SECOND" },
    { 'A', false,
        "SELECT x.a, y.b, x.c, y.ts FROM (%S) x %J (%S) y ON x.a = y.a AND x.ts <= y.ts + INTERVAL "
        "'%N' SECOND" },
    { 'A', false,
        "SELECT a, b, c, ts FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY b ORDER BY c DESC, a, "
        "ts) AS rn FROM (%A) x) y WHERE rn <= %N AND a > 0" },
    { 'A', false,
        "SELECT * FROM (SELECT ROW_NUMBER() OVER (ORDER BY COUNT(*) DESC, b) AS a, b, SUM(c) AS c, "
        "MAX(ts) AS ts FROM (%A) x GROUP BY b) y WHERE a = %N" },
};

static const char *pick(struct random *random, const char *const *texts, size_t count)
{
    return texts[random_below(random, count)];
}

static void write_query(struct out *out, struct random *random, char kind, int depth)
{
    static const char *const joins[] = { "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN" };
    static const char *const groups[] = { "COUNT(*) AS a, b, SUM(c) AS c",
        "COUNT(DISTINCT a) AS a, b, MAX(c) AS c",
        "MIN(a) FILTER (WHERE c > 0) AS a, b, SUM(DISTINCT c) AS c",
        "CARDINALITY(COLLECT_LIST(b)) AS a, b, MEDIAN(c) AS c" };
    bool leaf = random_below(random, DEPTH_MAX) < (uint64_t)depth;
    const struct form *form;
    do
        form = &forms[random_below(random, ARRAY_COUNT(forms))];
    while (form->kind != kind || (leaf && !form->leaf));
    for (const char *c = form->text; *c; c++) {
        if (*c != '%' || c[1] == ' ')
            out_bytes(out, c, 1);
        else if (*++c == 'J')
            out_text(out, pick(random, joins, ARRAY_COUNT(joins)));
        else if (*c == 'G')
            out_text(out, pick(random, groups, ARRAY_COUNT(groups)));
        else if (*c == 'N')
            out_printf(out, "%d", 1 + (int)random_below(random, 3));
        else
            write_query(out, random, *c, depth + 1);
    }
}

void nested_case_make(struct live_case *made, struct random *random)
{
    struct sql_topics *topics = &made->topics;
    bool final = random_chance(random, 1, 5);
    write_query(&made->select, random, final ? 'F' : 'A', 0);
    made->global = true;
    made->emit = final ? " EMIT FINAL" : "";
    for (size_t i = 0; i < topics->count; i++) {
        const char *name = topics->topics[i].name;
        bool table = strcmp(name, "t") == 0 || strcmp(name, "u") == 0;
        for (size_t p = 0; p < 2 * topics->topics[i].partition_count;
             p++) /* the second confirms the time */
            sql_topics_add(topics, name, (int)p / 2, LAST_MS, "99", table ? NULL : "{\"a\":99}");
    }
}
