/*
 * live_cases.c - see live_cases.h.
 *
 * The queries use only what both engines define in the same way. Values are from small sets, so
 * that groups and joins find partners; numbers of the type DOUBLE are multiples of 1/4, so that
 * their sums are exact. Records can be out of order by at most DISORDER_MS, which is less than the
 * grace period of all windows.
 */
#include "tests/unit/processors/sql/live/live_cases.h"

#include <stdio.h>

#include "tests/unit/processors/sql/live/nested_cases.h"

enum {
    START_MS = 1000000000, /* the first record of the streams */
    RECORDS_MAX = 40,
    PARTITIONS_MAX = 3,
    STEP_MS = 4000,
    DISORDER_MS = 3000,
    COLUMNS_MAX = 16,
    DEPTH_MAX = 2, /* of expressions */
};

const char live_declarations[] =
    "CREATE STREAM s (a BIGINT, b VARCHAR, c DOUBLE, d DECIMAL(8,2), f BOOLEAN, "
    "tags ARRAY<VARCHAR>);"
    "CREATE STREAM r (a BIGINT, b VARCHAR, c DOUBLE);"
    "CREATE STREAM s2 (a BIGINT, b VARCHAR, c DOUBLE) WITH (topic = 's');"
    "CREATE TABLE t (k VARCHAR PRIMARY KEY, v BIGINT, w VARCHAR);"
    "CREATE TABLE u (k BIGINT PRIMARY KEY, w VARCHAR, x DOUBLE);\n";

const char *const live_form_names[LIVE_FORMS] = {
    [LIVE_ROWS] = "rows of a stream",
    [LIVE_GROUPS] = "groups",
    [LIVE_WINDOWS] = "groups of windows",
    [LIVE_SESSIONS] = "sessions",
    [LIVE_TOP_ROWS] = "first rows",
    [LIVE_TOP_GROUPS] = "first groups",
    [LIVE_STREAM_JOIN] = "joins of streams",
    [LIVE_TABLE_ROWS] = "rows of tables",
    [LIVE_TABLE_GROUPS] = "groups of tables",
    [LIVE_RESULT_ROWS] = "rows of results",
    [LIVE_RESULT_GROUPS] = "groups of results",
    [LIVE_TOP_CHANGES] = "first rows that change",
    [LIVE_NESTED] = "queries over subqueries",
};

static const char *const texts[] = { "x", "y", "z", "Zz", "" };

/* A column that the query can use. */
struct column {
    const char *name;
    char type; /* n BIGINT, d DOUBLE, m DECIMAL, v VARCHAR, b BOOLEAN */
};

struct maker {
    struct random random;
    struct live_case *made;
    struct out *text;
    struct column columns[COLUMNS_MAX];
    size_t column_count;
    int depth;
    /* An error leaves out the whole record. Its other rows can matter for sessions, for ROW_NUMBER,
     * for the partners of a stream and for other elements of an array. */
    bool no_errors;
    bool parallel; /* see live_case_make_parallel */
};

static size_t below(struct maker *maker, size_t bound)
{
    return (size_t)random_below(&maker->random, bound);
}

static bool chance(struct maker *maker, uint32_t percent)
{
    return random_chance(&maker->random, percent, 100);
}

/* ---- records --------------------------------------------------------------------------------- */

static void add_text(struct maker *maker, struct out *value, const char *name)
{
    if (chance(maker, 90))
        out_printf(value, ",\"%s\":\"%s\"", name, texts[below(maker, ARRAY_COUNT(texts))]);
}

static void make_stream_value(struct maker *maker, struct out *value)
{
    value->len = 0;
    out_printf(value, "{\"e\":%d", (int)below(maker, 9));
    if (chance(maker, 90))
        out_printf(value, ",\"a\":%d", (int)below(maker, 5));
    else if (chance(maker, 20))
        out_text(value, ",\"a\":\"none\""); /* does not fit */
    add_text(maker, value, "b");
    if (chance(maker, 90))
        out_printf(value, ",\"c\":%g", (double)random_between(&maker->random, -8, 8) / 4);
    if (chance(maker, 90))
        out_printf(value, ",\"d\":%d.%02d", (int)below(maker, 4), (int)below(maker, 100));
    if (chance(maker, 80))
        out_printf(value, ",\"f\":%s", chance(maker, 50) ? "true" : "false");
    if (chance(maker, 80)) {
        out_text(value, ",\"tags\":[");
        for (size_t i = 0, count = below(maker, 4); i < count; i++)
            out_printf(value, "%s\"%s\"", i ? "," : "", texts[below(maker, ARRAY_COUNT(texts))]);
        out_text(value, "]");
    }
    out_bytes(value, "}", 2);
}

static void fill_stream(struct maker *maker, const char *topic)
{
    struct out value = { 0 };
    size_t partitions = 1 + below(maker, PARTITIONS_MAX), count = 1 + below(maker, RECORDS_MAX);
    int64_t now = START_MS;
    for (size_t i = 0; i < count; i++) {
        char key[8];
        int64_t late = chance(maker, 30) ? (int64_t)below(maker, DISORDER_MS) : 0;
        late *= maker->parallel ? 8 : 1;
        now += (int64_t)below(maker, chance(maker, 10) ? 5 * STEP_MS : STEP_MS);
        (void)snprintf(key, sizeof(key), "k%d", (int)below(maker, 9));
        make_stream_value(maker, &value);
        sql_topics_add(&maker->made->topics, topic, (int)below(maker, partitions), now - late,
            chance(maker, 80) ? key : NULL, (const char *)value.data);
    }
    out_done(&value);
}

/* Fill the tables: their rows change several times, and some are deleted. Streams are joined with
 * the last rows, also if these are newer than the records of the stream. */
static void fill_tables(struct maker *maker)
{
    struct out value = { 0 };
    int64_t start = chance(maker, 50) ? START_MS : 0;
    for (size_t i = 0, count = 2 + below(maker, RECORDS_MAX); i < count; i++) {
        char key[8];
        bool first = i < 2 ? i : chance(maker, 50), deletes = chance(maker, 15);
        size_t row = below(maker, ARRAY_COUNT(texts) - 1);
        if (first)
            (void)snprintf(key, sizeof(key), "%s", texts[row]);
        else
            (void)snprintf(key, sizeof(key), "%d", (int)row);
        value.len = 0;
        out_printf(&value, "{\"v\":%d", (int)below(maker, 5));
        add_text(maker, &value, "w");
        if (chance(maker, 90))
            out_printf(&value, ",\"x\":%g", (double)below(maker, 9) / 4);
        out_bytes(&value, "}", 2);
        sql_topics_add(&maker->made->topics, first ? "t" : "u", (int)(row % 2),
            start + (int64_t)i * STEP_MS, key, deletes ? NULL : (const char *)value.data);
    }
    out_done(&value);
}

/* ---- expressions ----------------------------------------------------------------------------- */

static void add_column(struct maker *maker, const char *name, char type)
{
    CHECK(maker->column_count < COLUMNS_MAX);
    maker->columns[maker->column_count++] = (struct column){ name, type };
}

/* Write a column of this type. There must be one. */
static void write_column(struct maker *maker, char type)
{
    size_t at = below(maker, maker->column_count);
    while (maker->columns[at].type != type)
        at = (at + 1) % maker->column_count;
    out_text(maker->text, maker->columns[at].name);
}

static void write_condition(struct maker *maker);

/* Write an expression. Each letter of a form stands for an expression of this type, # for a small
 * number, and ? for a condition. */
static void write_expr(struct maker *maker, char type)
{
    static const struct {
        char type;
        const char *form;
    } forms[] = { { 'n', "(N + #)" }, { 'n', "(N % 3)" }, { 'n', "LENGTH(V)" },
        { 'n', "COALESCE(N, #)" }, { 'n', "CASE WHEN ? THEN N ELSE N END" }, { 'n', "(N * N)" },
        { 'n', "(N / N)" }, { 'd', "(D * 2)" }, { 'd', "CAST(N AS DOUBLE)" }, { 'd', "(D + N)" },
        { 'd', "ABS(D)" }, { 'v', "UPPER(V)" }, { 'v', "(V || '-' || V)" },
        { 'v', "COALESCE(V, 'none')" }, { 'v', "SUBSTR(V, 1, 1)" }, { 'v', "CAST(N AS VARCHAR)" },
        { 'b', "(?)" } };
    if (maker->depth >= DEPTH_MAX || type == 'm' || chance(maker, 60)) {
        write_column(maker, type);
        return;
    }
    size_t at = below(maker, ARRAY_COUNT(forms));
    while (forms[at].type != type || (maker->no_errors && strchr(forms[at].form, '/')))
        at = (at + 1) % ARRAY_COUNT(forms);
    maker->depth++;
    for (const char *c = forms[at].form; *c; c++) {
        bool word = c[1] >= 'A' && c[1] <= 'Z';
        word |= c > forms[at].form && c[-1] >= 'A' && c[-1] <= 'Z';
        if (*c == '#')
            out_printf(maker->text, "%d", (int)below(maker, 4));
        else if (*c == '?')
            write_condition(maker);
        else if ((*c == 'N' || *c == 'V' || *c == 'D') && !word)
            write_expr(maker, (char)(*c - 'A' + 'a'));
        else
            out_bytes(maker->text, c, 1);
    }
    maker->depth--;
}

static void write_condition(struct maker *maker)
{
    static const char *const compare[] = { "=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM" };
    static const char types[] = { 'n', 'd', 'v' };
    size_t kind = below(maker, maker->depth < DEPTH_MAX ? 7 : 4);
    maker->depth++;
    out_text(maker->text, kind == 5 ? "NOT (" : "(");
    if (kind < 2) {
        char type = types[below(maker, sizeof(types))];
        write_expr(maker, type);
        out_printf(maker->text, " %s ", compare[below(maker, ARRAY_COUNT(compare))]);
        write_expr(maker, type);
    } else if (kind == 2) {
        write_expr(maker, 'v');
        out_text(maker->text, chance(maker, 50) ? " IN ('x', 'Zz')" : " LIKE '%z'");
    } else if (kind == 3) {
        write_expr(maker, types[below(maker, sizeof(types))]);
        out_text(maker->text, chance(maker, 50) ? " IS NULL" : " IS NOT NULL");
    } else {
        write_condition(maker);
        out_text(maker->text, kind == 4 ? " AND " : " OR ");
        write_condition(maker);
    }
    out_text(maker->text, ")");
    maker->depth--;
}

static void write_where(struct maker *maker)
{
    if (chance(maker, 60))
        return;
    out_text(maker->text, " WHERE ");
    write_condition(maker);
}

/* ---- relations ------------------------------------------------------------------------------- */

static void see_stream(struct maker *maker)
{
    add_column(maker, "s.a", 'n');
    add_column(maker, "s.b", 'v');
    add_column(maker, "s.c", 'd');
    add_column(maker, "s.d", 'm');
    add_column(maker, "s.f", 'b');
}

/* Write the stream, perhaps with its tags and with tables. `from` is the stream itself. */
static void write_stream(struct maker *maker, const char *from)
{
    see_stream(maker);
    if (strcmp(from, "s") == 0 && chance(maker, 20)) {
        out_text(maker->text, " FROM (SELECT a, b, c * 2 AS c, d, NOT f AS f, tags FROM s");
        out_text(maker->text, chance(maker, 50) ? " WHERE a < 3) AS s" : ") AS s");
    } else {
        out_printf(maker->text, " FROM %s", from);
    }
    if (chance(maker, 25)) {
        out_text(maker->text, chance(maker, 50) ? " LEFT JOIN" : " JOIN");
        out_text(maker->text, " t ON t.k = s.b");
        out_text(maker->text, chance(maker, 20) ? " AND t.v > 1" : "");
        add_column(maker, "t.v", 'n');
        add_column(maker, "t.w", 'v');
    }
    if (chance(maker, 25)) {
        out_text(maker->text, chance(maker, 50) ? " LEFT JOIN" : " JOIN");
        out_text(maker->text, " u ON s.a = u.k");
        add_column(maker, "u.w", 'v');
        add_column(maker, "u.x", 'd');
    }
    if (chance(maker, 25)) {
        out_text(maker->text, ", UNNEST(s.tags) AS g(tag)");
        maker->no_errors = !maker->parallel;
        add_column(maker, "g.tag", 'v');
        if (maker->parallel) /* it fails for the empty tag */
            add_column(maker, "(6 / LENGTH(g.tag))", 'n');
    }
}

/* Make the query whose result is the table w, and write this table, perhaps with another one. */
static void write_result(struct maker *maker)
{
    struct out *text = maker->text;
    maker->text = &maker->made->inner;
    out_text(maker->text, "SELECT s.b AS k, s.a AS v, COUNT(*) AS n, SUM(s.c) AS x");
    write_stream(maker, "s");
    write_where(maker);
    out_text(maker->text, " GROUP BY s.b, s.a");
    out_text(maker->text, chance(maker, 30) ? " HAVING COUNT(*) < 3" : "");
    maker->text = text;
    maker->column_count = 0;
    add_column(maker, "w.k", 'v');
    add_column(maker, "w.v", 'n');
    add_column(maker, "w.n", 'n');
    add_column(maker, "w.x", 'd');
    out_text(text, " FROM w");
    if (chance(maker, 40)) {
        out_text(text, chance(maker, 50) ? " LEFT JOIN u ON u.k = w.n" : " JOIN u ON w.v = u.k");
        add_column(maker, "u.w", 'v');
        add_column(maker, "u.x", 'd');
    }
}

/* Write one or two tables. */
static void write_tables(struct maker *maker)
{
    bool both = chance(maker, 60), first = both || chance(maker, 50);
    if (maker->made->form == LIVE_RESULT_ROWS || maker->made->form == LIVE_RESULT_GROUPS) {
        write_result(maker);
        return;
    }
    if (first) {
        add_column(maker, "t.k", 'v');
        add_column(maker, "t.v", 'n');
        add_column(maker, "t.w", 'v');
    }
    if (!first || both) {
        add_column(maker, "u.k", 'n');
        add_column(maker, "u.w", 'v');
    }
    add_column(maker, first && !both ? "CAST(t.v AS DOUBLE)" : "u.x", 'd');
    out_text(maker->text, first ? " FROM t" : " FROM u");
    if (both) {
        out_text(maker->text, chance(maker, 50) ? " LEFT JOIN" : " JOIN");
        out_text(maker->text, " u ON u.k = t.v");
        out_text(maker->text, chance(maker, 20) ? " AND u.x > 1" : "");
    }
    if (maker->made->form == LIVE_TABLE_GROUPS && chance(maker, 30)) {
        out_printf(maker->text, ", UNNEST(ARRAY[%s.w, 'x']) AS g(tag)", first ? "t" : "u");
        add_column(maker, "g.tag", 'v');
    }
}

/* ---- SELECT lists ---------------------------------------------------------------------------- */

/* Return a type of an expression. Tables have no columns of some types. */
static char any_type(struct maker *maker)
{
    static const char types[] = { 'n', 'd', 'v', 'm', 'b' };
    return types[below(maker, maker->made->form >= LIVE_TABLE_ROWS ? 3 : sizeof(types))];
}

/* Write expressions with the names x0, x1 and so on. */
static void write_items(struct maker *maker)
{
    for (size_t i = 0, count = 1 + below(maker, 4); i < count; i++) {
        out_text(maker->text, i ? ", " : " ");
        write_expr(maker, any_type(maker));
        out_printf(maker->text, " AS x%zu", i);
    }
}

static void write_ordered_aggregate(struct maker *maker)
{
    static const char *const forms[][2] = { { "FIRST(", ")" }, { "LAST(", ")" },
        { "EARLIEST_BY_OFFSET(", ")" }, { "LATEST_BY_OFFSET(", ", 2)" }, { "ARRAY_AGG(", ")" },
        { "ANY_VALUE(", ")" }, { "MAX_BY(", ", s.a)" } };
    size_t at = below(maker, ARRAY_COUNT(forms));
    out_text(maker->text, forms[at][0]);
    write_expr(maker, any_type(maker));
    out_text(maker->text, forms[at][1]);
}

static void write_aggregate(struct maker *maker)
{
    static const struct {
        const char *start, *end, *types;
    } forms[] = { { "COUNT(", ")", "ndvmb" }, { "COUNT(DISTINCT ", ")", "ndvmb" },
        { "SUM(", ")", "ndm" }, { "SUM(DISTINCT ", ")", "ndm" }, { "AVG(", ")", "ndm" },
        { "AVG(DISTINCT ", ")", "nd" }, { "MIN(", ")", "ndvm" }, { "MAX(", ")", "ndvm" },
        { "TOPK(", ", 2)", "ndv" }, { "COLLECT_SET(", ")", "nvd" }, { "COLLECT_LIST(", ")", "nv" },
        { "MEDIAN(", ")", "ndm" }, { "MODE(", ")", "nvm" }, { "STRING_AGG(DISTINCT ", ")", "nv" },
        { "TOPKDISTINCT(", ", 2)", "nv" } };
    size_t at = below(maker, ARRAY_COUNT(forms) + 2);
    size_t kinds = maker->made->form >= LIVE_TABLE_ROWS ? 2 : 5;
    /* A join or another query can change the order of a list, so it is sorted. */
    bool sorts = at < ARRAY_COUNT(forms) && strcmp(forms[at].start, "COLLECT_LIST(") == 0;
    out_text(maker->text, sorts ? "ARRAY_SORT(" : "");
    if (at >= ARRAY_COUNT(forms)) {
        out_text(maker->text, "COUNT(*)");
    } else {
        out_text(maker->text, forms[at].start);
        size_t types = strlen(forms[at].types);
        write_expr(maker, forms[at].types[below(maker, types < kinds ? types : kinds)]);
        out_text(maker->text, forms[at].end);
    }
    if (chance(maker, 15)) {
        out_text(maker->text, " FILTER (WHERE ");
        write_condition(maker);
        out_text(maker->text, ")");
    }
    out_text(maker->text, sorts ? ")" : "");
}

/* Write SELECT with groups and aggregates. `window`: the column of a window, or NULL. `from`: the
 * text of FROM and WHERE. */
static void write_groups(struct maker *maker, const char *window, struct bytes from)
{
    struct out groups = { 0 }, *text = maker->text;
    size_t count = below(maker, 3), items = 0;
    out_text(text, "SELECT ");
    if (window) {
        out_printf(&groups, "%s", window);
        if (chance(maker, 80))
            out_printf(text, "%s AS x%zu, ", window, items++);
    }
    for (size_t i = 0; i < count; i++) {
        struct out group = { 0 };
        maker->text = &group;
        write_expr(maker, any_type(maker));
        maker->text = text;
        out_text(&groups, groups.len ? ", " : "");
        out_bytes(&groups, group.data, group.len);
        if (chance(maker, 90))
            out_printf(text, "%.*s AS x%zu, ", (int)group.len, (const char *)group.data, items++);
        out_done(&group);
    }
    for (size_t i = 0, aggregates = 1 + below(maker, 4); i < aggregates; i++) {
        out_text(text, i ? ", " : "");
        if (maker->parallel && chance(maker, 30))
            write_ordered_aggregate(maker);
        else
            write_aggregate(maker);
        out_printf(text, " AS x%zu", items++);
    }
    out_bytes(text, from.data, from.len);
    if (groups.len)
        out_printf(text, " GROUP BY %.*s", (int)groups.len, (const char *)groups.data);
    maker->made->global = !groups.len;
    if (chance(maker, 25)) {
        out_text(text, " HAVING ");
        write_aggregate(maker);
        out_text(text, " IS DISTINCT FROM NULL");
        if (chance(maker, 70))
            out_printf(text, " AND COUNT(*) %s %d", chance(maker, 50) ? "<" : ">",
                1 + (int)below(maker, 3));
    }
    out_done(&groups);
}

/* ---- queries --------------------------------------------------------------------------------- */

static void make_rows(struct maker *maker)
{
    struct out from = { 0 }, *text = maker->text;
    maker->text = &from;
    maker->made->table = maker->made->form >= LIVE_TABLE_ROWS;
    if (maker->made->table)
        write_tables(maker);
    else
        write_stream(maker, "s");
    write_where(maker);
    maker->text = text;
    out_text(text, "SELECT");
    write_items(maker);
    out_bytes(text, from.data, from.len);
    out_done(&from);
}

static void make_groups(struct maker *maker)
{
    static const char *const windows[] = {
        "TUMBLE(TABLE s, DESCRIPTOR(_ts), INTERVAL '10' SECOND) AS s",
        "TUMBLE(TABLE s, DESCRIPTOR(_ts), INTERVAL '10' SECOND, INTERVAL '3' SECOND) AS s",
        "HOP(TABLE s, DESCRIPTOR(_ts), INTERVAL '5' SECOND, INTERVAL '15' SECOND) AS s",
        "HOP(TABLE s, DESCRIPTOR(_ts), INTERVAL '4' SECOND, INTERVAL '10' SECOND) AS s",
    };
    struct out from = { 0 }, *text = maker->text;
    enum live_form form = maker->made->form;
    maker->text = &from;
    if (form >= LIVE_TABLE_ROWS) {
        write_tables(maker);
    } else if (form == LIVE_SESSIONS) { /* both engines make sessions of the stream's own columns */
        see_stream(maker);
        out_text(&from, " FROM SESSION(TABLE s, DESCRIPTOR(_ts), INTERVAL '6' SECOND) AS s");
    } else {
        write_stream(
            maker, form == LIVE_WINDOWS ? windows[below(maker, ARRAY_COUNT(windows))] : "s");
    }
    write_where(maker);
    maker->text = text;
    bool window = form == LIVE_WINDOWS || form == LIVE_SESSIONS;
    write_groups(maker, window ? "window_start" : NULL, bytes_of(from.data, from.len));
    out_done(&from);
    maker->made->table = true;
    if (window && chance(maker, 40))
        maker->made->emit = " EMIT FINAL";
}

static void make_top_rows(struct maker *maker)
{
    struct out from = { 0 }, partition = { 0 }, *text = maker->text;
    static const char parts[] = { 'n', 'v', 'b' };
    maker->text = &from;
    write_stream(maker, "s");
    write_where(maker);
    maker->text = &partition;
    write_expr(maker, parts[below(maker, sizeof(parts))]);
    maker->text = text;
    out_text(text, "SELECT * FROM (SELECT");
    write_items(maker);
    out_printf(text, ", %.*s AS p, ROW_NUMBER() OVER (PARTITION BY %.*s ORDER BY ",
        (int)partition.len, (const char *)partition.data, (int)partition.len,
        (const char *)partition.data);
    write_expr(maker, any_type(maker));
    out_text(text, chance(maker, 50) ? " DESC" : "");
    out_text(text, chance(maker, 20) ? " NULLS FIRST" : "");
    for (size_t i = 0; i < maker->column_count; i++) /* so that no two rows are equal */
        out_printf(text, ", %s", maker->columns[i].name);
    out_printf(text, ") AS rn%.*s) WHERE rn <= %d", (int)from.len, (const char *)from.data,
        1 + (int)below(maker, 3));
    out_done(&from);
    out_done(&partition);
    maker->made->table = true;
}

/* Make a query for the first rows of tables, or the first groups of a stream. */
static void make_top_changes(struct maker *maker)
{
    struct out *text = maker->text;
    int limit = 1 + (int)below(maker, 3);
    maker->made->table = true;
    if (chance(maker, 50) || maker->parallel) {
        out_text(text, "SELECT * FROM (SELECT s.b AS x0, s.a AS x1, SUM(s.c) AS x2, ROW_NUMBER() "
                       "OVER (PARTITION BY s.b ORDER BY ");
        see_stream(maker);
        write_aggregate(maker);
        out_text(text, chance(maker, 50) ? " DESC, s.a) AS rn FROM s" : ", s.a) AS rn FROM s");
        write_where(maker);
        out_printf(text, " GROUP BY s.b, s.a) WHERE rn <= %d", limit);
        return;
    }
    struct out from = { 0 };
    maker->text = &from;
    write_tables(maker);
    write_where(maker);
    maker->text = text;
    out_text(text, "SELECT * FROM (SELECT");
    write_items(maker);
    out_text(text, ", ROW_NUMBER() OVER (PARTITION BY ");
    write_expr(maker, 'v');
    out_text(text, " ORDER BY ");
    write_expr(maker, 'n');
    out_printf(text, "%s, %s) AS rn%.*s) WHERE rn <= %d", chance(maker, 50) ? " DESC" : "",
        maker->columns[0].name, (int)from.len, (const char *)from.data, limit);
    out_done(&from);
}

static void make_top_groups(struct maker *maker)
{
    struct out from = { 0 }, *text = maker->text;
    bool final = chance(maker, 50);
    maker->text = &from;
    write_stream(maker, chance(maker, 50)
                            ? "TUMBLE(TABLE s, DESCRIPTOR(_ts), INTERVAL '20' SECOND) AS s"
                            : "HOP(TABLE s, DESCRIPTOR(_ts), INTERVAL '5' SECOND, INTERVAL '15' "
                              "SECOND) AS s");
    write_where(maker);
    maker->text = text;
    out_text(text, "SELECT * FROM (SELECT window_start, s.b AS x0, s.a AS x1, ");
    bool any = final || chance(maker, 50); /* the engine itself can order by COUNT(*) */
    if (any)
        write_aggregate(maker);
    else
        out_text(text, "COUNT(*)");
    out_printf(text, " AS n, ROW_NUMBER() OVER (PARTITION BY window_start%s ORDER BY ",
        any && chance(maker, 30) ? ", s.b" : "");
    if (any && chance(maker, 50))
        out_text(text, "SUM(s.c), ");
    out_printf(text, "COUNT(*) DESC, s.b, s.a) AS rn%.*s GROUP BY window_start, s.b, s.a",
        (int)from.len, (const char *)from.data);
    out_printf(text, ") WHERE rn <= %d", 1 + (int)below(maker, 3));
    out_done(&from);
    maker->made->table = true;
    maker->made->emit = final ? " EMIT FINAL" : " EMIT CHANGES";
}

static void make_stream_join(struct maker *maker)
{
    static const char *const joins[] = { "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN" };
    struct out from = { 0 }, *text = maker->text;
    maker->text = &from;
    see_stream(maker);
    add_column(maker, "r.a", 'n');
    add_column(maker, "r.b", 'v');
    add_column(maker, "r.c", 'd');
    out_printf(&from, " FROM s %s %s WITHIN ", joins[below(maker, ARRAY_COUNT(joins))],
        chance(maker, 25) ? "s2 AS r" : "r");
    out_text(&from, chance(maker, 50) ? "5 SECONDS" : "(3 SECONDS, 8 SECONDS)");
    out_text(&from, " GRACE PERIOD 20 SECONDS ON r.a = s.a");
    out_text(&from, chance(maker, 30) ? " AND r.b = s.b" : "");
    out_text(&from, chance(maker, 30) ? " AND r.c > s.c" : "");
    write_where(maker);
    maker->text = text;
    out_text(text, "SELECT");
    write_items(maker);
    out_bytes(text, from.data, from.len);
    out_done(&from);
}

static void make_nested(struct maker *maker)
{
    nested_case_make(maker->made, &maker->random);
}

static void make_case(struct live_case *ret, uint64_t seed, bool parallel)
{
    static const enum live_form parallel_forms[] = { LIVE_ROWS, LIVE_GROUPS, LIVE_WINDOWS,
        LIVE_WINDOWS, LIVE_TOP_ROWS, LIVE_TOP_GROUPS, LIVE_TOP_CHANGES };
    static void (*const make[LIVE_FORMS])(struct maker *) = {
        [LIVE_ROWS] = make_rows,
        [LIVE_GROUPS] = make_groups,
        [LIVE_WINDOWS] = make_groups,
        [LIVE_SESSIONS] = make_groups,
        [LIVE_TOP_ROWS] = make_top_rows,
        [LIVE_TOP_GROUPS] = make_top_groups,
        [LIVE_STREAM_JOIN] = make_stream_join,
        [LIVE_TABLE_ROWS] = make_rows,
        [LIVE_TABLE_GROUPS] = make_groups,
        [LIVE_RESULT_ROWS] = make_rows,
        [LIVE_RESULT_GROUPS] = make_groups,
        [LIVE_TOP_CHANGES] = make_top_changes,
        [LIVE_NESTED] = make_nested,
    };
    struct maker maker = { .random = random_seeded(seed), .made = ret, .text = &ret->select };
    maker.parallel = parallel;
    *ret = (struct live_case){ .emit = "" };
    sql_topics_init(&ret->topics);
    fill_stream(&maker, "s");
    fill_stream(&maker, "r");
    fill_tables(&maker);
    ret->form = chance(&maker, 30) ? LIVE_NESTED : (enum live_form)below(&maker, LIVE_NESTED);
    if (parallel)
        ret->form = parallel_forms[below(&maker, ARRAY_COUNT(parallel_forms))];
    maker.no_errors = ret->form == LIVE_SESSIONS || ret->form == LIVE_TOP_ROWS ||
                      ret->form == LIVE_TOP_GROUPS || ret->form == LIVE_TOP_CHANGES ||
                      ret->form == LIVE_STREAM_JOIN;
    make[ret->form](&maker);
    *out_add(&ret->select, 1) = '\0';
    *out_add(&ret->inner, 1) = '\0';
}

void live_case_make(struct live_case *ret, uint64_t seed)
{
    make_case(ret, seed, false);
}

void live_case_make_parallel(struct live_case *ret, uint64_t seed)
{
    make_case(ret, seed, true);
}

void live_case_done(struct live_case *made)
{
    sql_topics_done(&made->topics);
    out_done(&made->select);
    out_done(&made->inner);
}
