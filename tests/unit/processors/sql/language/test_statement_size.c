/* Small statements that would become large: the parser and the binder refuse them. */
#include "processors/sql/language/token.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/sql/sql_test.h"

struct growing {
    const char *start, *open, *middle, *close, *end; /* `open` and `close` stand there many times */
    int times;
    const char *rows;
};

static char *run(const struct growing *statement)
{
    struct sql_topics topics;
    struct out script = { 0 };
    sql_topics_init(&topics);
    sql_topics_add(&topics, "t", 0, 1, NULL, "{\"a\":5}");
    out_text(&script, "CREATE STREAM t (a BIGINT);");
    out_text(&script, statement->start);
    for (int i = 0; i < statement->times; i++)
        out_text(&script, statement->open);
    out_text(&script, statement->middle);
    for (int i = 0; i < statement->times; i++)
        out_text(&script, statement->close);
    out_text(&script, statement->end);
    *out_add(&script, 1) = '\0';
    char *rows = sql_test_select(&topics, (const char *)script.data, ENGINE_ANY, 0);
    out_done(&script);
    sql_topics_done(&topics);
    return rows;
}

TEST(statement_size, has_a_limit)
{
    static const char complex[] = "error: the statement is too complex";
    static const struct growing statements[] = {
        { "SELECT a", "", "", " BETWEEN 1 AND 1", " FROM t", 60, complex },
        { "SELECT ", "CASE ", "a", " WHEN 1 THEN 1 WHEN 2 THEN 2 END", " FROM t", 60, complex },
        { "SELECT a", ",1+1", "", "", " FROM t", 200000, complex },
        { "", "SELECT *,* FROM (", "SELECT * FROM t", ") x", "", 30,
            "error: a query can have at most 10000 columns" },
        { "", "EXPLAIN ", "SELECT 1", "", "", 100000, "error: more than 256 " },
        { "SELECT a", "+1", "", "", " FROM t", 100000,
            "error: the expression has more than 1000 " },
        { "SELECT 1 FROM ", "(", "t", ")", "", 100000, "error: more than 256 " },
        { "SELECT 1 FROM t", ",t", "", "", "", 1000, "error: a statement can have at most 1000 " },
        { "SELECT 1 FROM t GROUP BY CUBE (a", ",a", "", "", ")", 12,
            "error: GROUP BY can have at most 4096 " },
        { "SELECT ", "true > ALL (SELECT ", "true", ")", "", 60, complex },
        { "SELECT ", "+ ", "a", "", " FROM t", 400000, "5\n" },
        { "SELECT COUNT(*) FROM (VALUES (1, 'a')", ",(2, 'b')", "", "", ")", 9999, "10000\n" },
        { "", "SELECT a + a - a AS a FROM (", "SELECT a FROM t", ")", "", 100, "5\n" },
        { "SELECT ", "(SELECT ", "a", ")", " FROM t", 100, "5\n" },
        { "SELECT COUNT(*) FROM t", " JOIN t USING (a)", "", "", "", 60, "1\n" },
        { "SELECT a FROM t", " UNION SELECT a FROM t", "", "", "", 500, "5\n" },
        { "SELECT a FROM t WHERE ", "a = 1 OR ", "a = 5", "", "", 2000, "5\n" },
        { "SELECT COUNT(*) FROM (SELECT 1", " UNION ALL SELECT 2", "", "", ")", 1999, "2000\n" },
    };
    for (size_t i = 0; i < ARRAY_COUNT(statements); i++) {
        char *rows = run(&statements[i]);
        const char *wanted = statements[i].rows;
        cr_expect(strncmp(rows, wanted, strlen(wanted)) == 0, "%zu: %.200s", i, rows);
        mem_free(rows);
    }
}

/* A computed column stands for its expression wherever it is used. */
TEST(statement_size, counts_computed_columns)
{
    struct sql_topics topics;
    struct out script = { 0 };
    sql_topics_init(&topics);
    sql_topics_add(&topics, "t", 0, 1, NULL, "{\"a0\":5}");
    out_text(&script, "CREATE STREAM t (a0 BIGINT");
    for (int i = 1; i <= 60; i++)
        out_printf(&script, ",a%d AS a%d+a%d", i, i - 1, i - 1);
    out_text(&script, ");SELECT a60 FROM t");
    *out_add(&script, 1) = '\0';
    char *rows = sql_test_select(&topics, (const char *)script.data, ENGINE_ANY, 0);
    cr_expect_str_eq(rows, "error: the statement is too complex", "%s", rows);
    mem_free(rows);
    out_done(&script);
    sql_topics_done(&topics);
}

/* Each of many queries reads the one before it twice. */
static void check_chain(const char *start, bool views, const char *wanted)
{
    struct out text = { 0 };
    out_text(&text, start);
    for (int i = 1; i <= 60; i++)
        out_printf(&text, "%s q%d AS (SELECT x.a + y.a - x.a AS a FROM q%d x, q%d y)",
            views ? "; CREATE VIEW" : ",", i, i - 1, i - 1);
    out_text(&text, views ? ";" : "");
    *out_add(&text, 1) = '\0';
    char *rows =
        run(&(struct growing){ (const char *)text.data, "", "", "", " SELECT a FROM q60" });
    cr_expect(strncmp(rows, wanted, strlen(wanted)) == 0, "%.200s", rows);
    mem_free(rows);
    out_done(&text);
}

TEST(statement_size, does_not_grow_with_shared_queries)
{
    check_chain("WITH q0 AS (SELECT a FROM t)", false, "5\n");
    check_chain("CREATE VIEW q0 AS SELECT a FROM t", true,
        "error: in the view q60: a statement can have at most 1000 relations");
}
