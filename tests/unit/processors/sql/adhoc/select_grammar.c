/*
 * select_grammar.c - see select_grammar.h.
 *
 * The letters of the types are those of function signatures in eval.h: b i m d v t for BOOLEAN,
 * BIGINT, DECIMAL, DOUBLE, VARCHAR and TIMESTAMP. In a form, $ and such a letter stand for any
 * expression of this type.
 */
#include "tests/unit/processors/sql/adhoc/select_grammar.h"

enum { DEPTH_MAX = 3, COLUMNS_MAX = 4 };

const char select_declaration[] =
    "CREATE STREAM t (i BIGINT, j BIGINT, m DECIMAL(10,2), n DECIMAL(6,3), d DOUBLE, e DOUBLE, "
    "s VARCHAR, u VARCHAR, b BOOLEAN, c BOOLEAN, t TIMESTAMP, a ARRAY<BIGINT>, w ARRAY<VARCHAR>, "
    "g STRUCT<x BIGINT, y VARCHAR>, h AS i % 5);";

/* ---- records --------------------------------------------------------------------------------- */

struct texts {
    const char *const *all;
    size_t count;
};
/* Return these texts. */
#define RETURN_TEXTS(...)                                                                          \
    do {                                                                                           \
        static const char *const all[] = { __VA_ARGS__ };                                          \
        return (struct texts){ all, ARRAY_COUNT(all) };                                            \
    } while (0)

static const char *one_of(struct random *random, struct texts texts)
{
    return texts.all[random_below(random, texts.count)];
}

/* Return JSON values for a column; the last one has a wrong type. */
static struct texts json_values(char type)
{
    switch (type) {
    case 'i':
        RETURN_TEXTS("0", "1", "2", "3", "-1", "7", "42", "\"5\"", "1e2", "9223372036854775807",
            "-9223372036854775808", "9223372036854775806", "1000000", "-3", "\"x\"");
    case 'm': RETURN_TEXTS("0", "1.25", "-1.25", "0.1", "\"12.5\"", "999", "-0.05", "2.5", "0.001");
    case 'd': /* no 1e300 with both signs: what is left of their sum depends on the order */
        RETURN_TEXTS("0", "-0.0", "1.5", "-2.5", "0.1", "0.2", "1e300", "-1e30", "1e-300", "3",
            "\"NaN\"", "9007199254740993", "2.5", "true");
    case 'v':
        RETURN_TEXTS("\"\"", "\"a\"", "\"A\"", "\"ab\"", "\"b\"", "\"\\u00e4\"", "\"b\xc3\x84\"",
            "\"\xe2\x82\xac\"", "\"\xf0\x9f\x98\x80 a\"", "\" a \"", "\"a%b_c\"", "\"1\"",
            "\"-7.5\"", "\"#one #Two\"", "\"a,b,,c\"", "12", "true", "\"\\u0000z\"",
            "\"2026-01-31\"", "\"\xff\"");
    case 'b': RETURN_TEXTS("true", "false", "\"yes\"", "\"false\"", "\"maybe\"");
    case 't':
        RETURN_TEXTS("\"2026-01-31T10:20:30Z\"", "0", "1769854830123",
            "\"1969-12-31 23:59:59.999\"", "\"2024-02-29\"", "\"31.1.2026\"");
    case 'a': RETURN_TEXTS("[]", "[1,2,3]", "[1, null, 1]", "[-5]", "[\"a\"]", "{}");
    case 'w': RETURN_TEXTS("[]", "[\"a\",\"b\"]", "[\"\xc3\xa4\", null]", "[\"a\",\"a\"]", "1");
    default: RETURN_TEXTS("{\"x\":1,\"y\":\"a\"}", "{ \"y\" : \"b\" }", "{}", "{\"x\":null}", "[]");
    }
}

void select_write_record(struct random *random, struct out *out)
{
    static const char names[] = "ijmndesubctawg", types[] = "iimmddvvbbtawg";
    const char *before = "{";
    for (size_t i = 0; names[i]; i++) {
        struct texts values = json_values(types[i]);
        if (random_chance(random, 1, 10))
            continue; /* a missing field */
        values.count -= random_chance(random, 199, 200);
        out_printf(out, "%s\"%c\":%s", before, names[i],
            random_chance(random, 1, 8) ? "null" : one_of(random, values));
        before = random_chance(random, 1, 4) ? " , " : ",";
    }
    out_text(out, *before == '{' ? "{}" : "}");
}

/* ---- expressions ----------------------------------------------------------------------------- */

static struct texts leaves(char type)
{
    switch (type) {
    case 'i':
        RETURN_TEXTS("i", "j", "h", "_offset", "_partition", "0", "1", "2", "-1", "10",
            "9223372036854775807", "NULL", "g.x", "a[1]");
    case 'm':
        RETURN_TEXTS("m", "n", "m", "n", "CAST('1.5' AS DECIMAL(4,1))", "CAST(2 AS DECIMAL(8,2))");
    case 'd': RETURN_TEXTS("d", "e", "0.0", "1.5", "2.0", "-0.1", "1e300");
    case 'v':
        RETURN_TEXTS("s", "u", "_value", "g.y", "w[1]", "''", "'a'", "'\xc3\xa4'", "'b'", "','",
            "'it''s'", "s", "u");
    case 'b': RETURN_TEXTS("b", "c", "TRUE", "FALSE", "NULL", "b", "c");
    default: RETURN_TEXTS("t", "_ts", "t", "TIMESTAMP '2026-01-31 10:00'");
    }
}

static struct texts forms(char type)
{
    switch (type) {
    case 'i':
        RETURN_TEXTS("$i + $i", "$i - $i", "$i * $i", "$i / $i", "$i % $i", "-$i", "ABS($i)",
            "LENGTH($v)", "INSTR($v, $v)", "CASE WHEN $b THEN $i ELSE $i END",
            "CASE WHEN $b THEN $i WHEN $b THEN $i END", "COALESCE($i, $i)", "NULLIF($i, $i)",
            "CAST($d AS BIGINT)", "CAST($v AS BIGINT)", "CAST($m AS BIGINT)", "CAST($b AS BIGINT)",
            "CAST($t AS BIGINT)", "EXTRACT(HOUR FROM $t)", "EXTRACT(DOW FROM $t)",
            "GREATEST($i, $i)", "LEAST($i, $i, $i)", "IF($b, $i, $i)", "CARDINALITY(a)",
            "CARDINALITY(SPLIT($v, $v))", "SIGN($d)", "HASH($v)", "ROUND($i)");
    case 'm':
        RETURN_TEXTS("$m + $m", "$m - $m", "-$m", "ABS($m)", "ROUND($m)", "FLOOR($m)", "CEIL($m)",
            "CAST($d AS DECIMAL(9,2))", "CAST($v AS DECIMAL(9,2))", "CAST($m AS DECIMAL(5,1))",
            "COALESCE($m, $m)", "GREATEST($m, $m)", "m * n", "CASE WHEN $b THEN $m ELSE $m END");
    case 'd':
        RETURN_TEXTS("$d + $d", "$d - $d", "$d * $d", "$d / $d", "$d % $d", "-$d", "ABS($d)",
            "ROUND($d)", "ROUND($d, 1)", "FLOOR($d)", "CEIL($d)", "SQRT($d)", "$i + $d", "$m / $d",
            "CAST($i AS DOUBLE)", "CAST($v AS DOUBLE)", "CAST($m AS DOUBLE)", "POWER($d, 2)",
            "COALESCE($d, $i)", "CASE WHEN $b THEN $d ELSE $i END", "NULLIF($d, $d)");
    case 'v':
        RETURN_TEXTS("$v || $v", "$v || $i", "$v || $d", "UPPER($v)", "LOWER($v)", "SUBSTR($v, $i)",
            "SUBSTR($v, $i, $i)", "LEFT($v, $i)", "RIGHT($v, $i)", "TRIM($v)",
            "REPLACE($v, $v, $v)", "REVERSE($v)", "SPLIT_PART($v, $v, $i)", "LPAD($v, 5, $v)",
            "RPAD($v, 3, $v)", "CAST($i AS VARCHAR)", "CAST($d AS VARCHAR)", "CAST($m AS VARCHAR)",
            "CAST($b AS VARCHAR)", "CAST($t AS VARCHAR)", "COALESCE($v, $v)", "NULLIF($v, $v)",
            "CASE WHEN $b THEN $v ELSE $v END", "REGEXP_REPLACE($v, '[a-c]+', '<$0>')",
            "REGEXP_EXTRACT($v, '(\\w)\\w*', 1)", "_value ->> 's'", "_value -> 'a'",
            "GREATEST($v, $v)", "DATE_FORMAT($t, 'yyyy-MM')", "CAST(HASHTAGS($v) AS VARCHAR)");
    case 'b':
        RETURN_TEXTS("$b AND $b", "$b OR $b", "NOT $b", "$b AND $b", "$i = $i", "$i < $i",
            "$i >= $i", "$d = $d", "$d <> $d", "$d > $d", "$m <= $m", "$m = $i", "$i < $d",
            "$v = $v", "$v < $v", "$v <> $v", "$t < $t", "$i IS NULL", "$v IS NOT NULL",
            "$b IS NULL", "$i IS DISTINCT FROM $i", "$v IS NOT DISTINCT FROM $v",
            "$i IN ($i, $i, NULL)", "$v IN ($v, $v)", "$i NOT IN ($i, $i)", "$i BETWEEN $i AND $i",
            "$v LIKE '%a_'", "$v LIKE $v", "$v ILIKE 'A%'", "STARTS_WITH($v, $v)",
            "REGEXP_LIKE($v, '^[a-z]')", "CASE WHEN $b THEN $b ELSE $b END",
            "ARRAY_CONTAINS(a, $i)", "$b = $b", "$d IN ($i, $d)");
    default:
        RETURN_TEXTS("DATE_TRUNC('hour', $t)", "DATE_TRUNC('month', $t)", "$t + INTERVAL '1' DAY",
            "TO_TIMESTAMP($i)", "COALESCE($t, $t)", "CASE WHEN $b THEN $t END",
            "CAST($v AS TIMESTAMP)");
    }
}

/* A relation of FROM, and the column that it adds to those of `t`. */
struct source {
    const char *text, *column;
    char type; /* of the column; 0: there is none */
};

struct writing {
    struct random *random;
    struct out *out;
    const struct source *source;
};

static void write_expr(struct writing *to, char type, int depth);

/* Append a form with an expression in place of each $ and letter. */
static void write_form(struct writing *to, const char *form, int depth)
{
    for (; *form; form++) {
        if (*form != '$' || !strchr("imdvbt", form[1])) {
            out_bytes(to->out, form, 1);
            continue;
        }
        write_expr(to, *++form, depth + 1);
    }
}

static void write_expr(struct writing *to, char type, int depth)
{
    if (type == to->source->type && random_chance(to->random, 1, 4)) {
        out_text(to->out, to->source->column);
        return;
    }
    if (depth >= DEPTH_MAX || random_chance(to->random, 1, 2)) {
        out_text(to->out, one_of(to->random, leaves(type)));
        return;
    }
    out_text(to->out, "(");
    write_form(to, one_of(to->random, forms(type)), depth);
    out_text(to->out, ")");
}

static char any_type(struct writing *to)
{
    return "iimddvvvbt"[random_below(to->random, 10)];
}

/* ---- queries --------------------------------------------------------------------------------- */

static void write_aggregate(struct writing *to)
{
    static const char *const all[] = { "COUNT(*)", "COUNT($i)", "COUNT($v)", "SUM($i)", "SUM($m)",
        "SUM($d)", "AVG($d)", "AVG($i)", "AVG($m)", "MIN($i)", "MAX($i)", "MIN($d)", "MAX($d)",
        "MIN($v)", "MAX($v)", "MIN($t)", "MAX($m)", "MAX($b)", "COUNT(DISTINCT $i)",
        "COUNT(DISTINCT $v)", "COUNT(DISTINCT $d)", "SUM(DISTINCT $i)", "SUM(DISTINCT $m)",
        "AVG(DISTINCT $i)", "TOPK($i, 2)", "COLLECT_SET($v)", "COLLECT_SET($i)", "FIRST(s)",
        "LAST(i)" };
    write_form(to, all[random_below(to->random, ARRAY_COUNT(all))], 0);
    if (random_chance(to->random, 1, 5))
        write_form(to, " FILTER (WHERE $b)", 0);
}

/* Append the SELECT list. Returns the number of its columns. With groups, the first columns are
 * those of GROUP BY. */
static size_t write_items(struct writing *to, struct out *groups, bool grouped)
{
    size_t count = 1 + random_below(to->random, COLUMNS_MAX), keys = random_below(to->random, 3);
    for (size_t i = 0; i < count; i++) {
        out_text(to->out, i ? ", " : "SELECT ");
        if (!grouped || i < keys) {
            write_expr(to, any_type(to), 1);
            out_text(groups, i ? ", " : " GROUP BY ");
            out_printf(groups, "%zu", i + 1);
        } else {
            write_aggregate(to);
        }
        out_printf(to->out, " AS c%zu", i + 1);
    }
    return count;
}

static void write_order(struct writing *to, size_t columns)
{
    static const char *const nulls[] = { "", "", " NULLS FIRST", " NULLS LAST" };
    size_t first = random_below(to->random, columns);
    for (size_t i = 0; i < columns; i++)
        out_printf(to->out, "%s%zu%s%s", i ? ", " : " ORDER BY ", (first + i) % columns + 1,
            random_chance(to->random, 1, 2) ? " DESC" : "", nulls[random_below(to->random, 4)]);
    if (random_chance(to->random, 1, 2))
        out_printf(to->out, " LIMIT %d", (int)random_below(to->random, 8));
    if (random_chance(to->random, 1, 4))
        out_printf(to->out, " OFFSET %d", (int)random_below(to->random, 5));
}

bool select_write_query(struct random *random, struct out *out)
{
    static const struct source sources[] = { { "t" }, { "t" }, { "t" },
        { "t, UNNEST(w) AS x(z)", "z", 'v' }, { "t, UNNEST(HASHTAGS(s)) AS x(z)", "z", 'v' },
        { "t LEFT JOIN UNNEST(a) WITH ORDINALITY AS x(z, o) ON TRUE", "z", 'i' },
        { "t CROSS JOIN UNNEST(a) WITH ORDINALITY AS x(z, o)", "o", 'i' },
        { "t CROSS JOIN UNNEST(w) AS x(z) LEFT JOIN UNNEST(a) AS y(q) ON TRUE", "q", 'i' },
        { "t LEFT JOIN UNNEST(a) AS x(z) ON TRUE CROSS JOIN UNNEST(w) AS y(q)", "z", 'i' },
        { "TUMBLE(TABLE t, DESCRIPTOR(t), INTERVAL '1' DAY)", "window_start", 't' },
        { "HOP(TABLE t, DESCRIPTOR(_ts), INTERVAL '1' HOUR, INTERVAL '2' HOUR)", "window_end",
            't' } };
    bool grouped = random_chance(random, 1, 2), ordered = random_chance(random, 1, 2);
    struct out groups = { 0 };
    struct writing to = { random, out, &sources[random_below(random, ARRAY_COUNT(sources))] };
    size_t columns = write_items(&to, &groups, grouped);
    out_printf(out, " FROM %s", to.source->text);
    if (random_chance(random, 1, 3))
        write_form(&to, " WHERE $b", 0);
    if (grouped && groups.len)
        out_bytes(out, groups.data, groups.len);
    if (grouped && random_chance(random, 1, 4)) {
        out_text(out, " HAVING ");
        write_aggregate(&to);
        out_text(out, " IS NOT NULL");
    }
    if (ordered)
        write_order(&to, columns);
    out_done(&groups);
    return ordered;
}
