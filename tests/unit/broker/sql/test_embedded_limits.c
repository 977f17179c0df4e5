/* The limits of SQL in an embedded broker that has no program for worker processes. */
#include <millrace/millrace.h>

#include "protocol/base/bytes.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

static millrace_broker *open_broker(void)
{
    static const char *const config[] = { "log.dirs=:memory:", "clock=manual", "num.partitions=2",
        "processors.program=/nonexistent/millrace", NULL };
    millrace_options options = { .size = sizeof(options), .config = config };
    millrace_error error = { 0 };
    millrace_broker *broker;
    cr_assert_eq(millrace_open(&broker, &options, &error), 0, "%s", error.text);
    return broker;
}

/* Execute a statement, and expect a text in its response or its error. */
static void expect(millrace_broker *broker, const char *sql, const char *wanted)
{
    char *body = mem_printf("{\"sql\": \"%s\", \"memory\": 1048576}", sql), *response = NULL;
    millrace_error error = { 0 };
    int r = millrace_ask(broker, "POST /v1/sql", body, &response, &error);
    const char *text = r ? error.text : response;
    cr_expect(strstr(text, wanted), "%.60s: %s", sql, text);
    millrace_free(response);
    mem_free(body);
}

/* Return a statement with an expression that needs 600 MB for a row whose column s is 'a'. */
static char *greedy(const char *before, const char *after)
{
    static const int factors[] = { 100, 100, 3000 };
    struct out text = { 0 };
    out_text(&text, before);
    for (int term = 0; term < 20; term++) {
        out_text(&text, term ? " + " : "");
        out_text(&text, "LENGTH(REPLACE(REPLACE(REPLACE(s");
        for (size_t i = 0; i < ARRAY_COUNT(factors); i++) {
            out_text(&text, ", 'a', '");
            memset(
                out_add(&text, (size_t)factors[i]), i < 2 ? 'a' : 'b' + term, (size_t)factors[i]);
            out_text(&text, "')");
        }
        out_text(&text, ")");
    }
    out_bytes(&text, after, strlen(after) + 1);
    return (char *)text.data;
}

TEST(embedded_limits, a_statement_exhausts_only_its_own_memory)
{
    char *statements[] = { greedy("SELECT ", " FROM t"), greedy("SELECT SUM(", ") FROM t") };
    millrace_broker *broker = open_broker();
    expect(broker, "CREATE STREAM t (s VARCHAR)", "declared");
    expect(broker, "INSERT INTO t VALUES ('a'), ('a')", "2 rows");
    for (size_t i = 0; i < ARRAY_COUNT(statements); i++) { /* the second has several threads */
        expect(broker, statements[i], "needs more memory than its limit of 260 MiB");
        expect(broker, "SELECT COUNT(*) FROM t", "[[2]]");
        mem_free(statements[i]);
    }
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(embedded_limits, a_query_exhausts_only_its_own_memory)
{
    char *script =
        greedy("{\"file\": \"builtin:sql\", \"config\": {\"memory.max\": \"16m\", \"sql\": "
               "\"CREATE STREAM t (s VARCHAR); CREATE STREAM o AS SELECT ",
            " AS n FROM t\"}}");
    millrace_error error = { 0 };
    millrace_broker *broker = open_broker();
    expect(broker, "CREATE STREAM t (s VARCHAR)", "declared");
    cr_assert_eq(
        millrace_ask(broker, "POST /v1/processors", script, NULL, &error), 0, "%s", error.text);
    expect(broker, "INSERT INTO t VALUES ('a'), ('a'), ('b')", "3 rows");
    cr_assert_eq(millrace_pass(broker, 60000, &error), 0, "%s", error.text);
    expect(broker, "SELECT _value FROM o", "{\\\"n\\\":20}");
    expect(broker, "SELECT dead FROM system.processors", "[[2]]");
    cr_assert_eq(millrace_close(broker, NULL), 0);
    mem_free(script);
}

TEST(embedded_limits, a_statement_is_cancelled_after_its_time)
{
    static const char *const config[] = {
        "log.dirs=:memory:", "processors.program=/nonexistent/millrace", NULL
    };
    millrace_options options = { .size = sizeof(options), .config = config };
    millrace_error error = { 0 };
    millrace_broker *broker;
    cr_assert_eq(millrace_open(&broker, &options, &error), 0, "%s", error.text);
    cr_expect_neq(millrace_ask(broker, "POST /v1/sql",
                      "{\"timeout_ms\": 50, \"sql\": \"WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL "
                      "SELECT n + 1 FROM t) SELECT COUNT(*) FROM t\"}",
                      NULL, &error),
        0);
    cr_expect(strstr(error.text, "has taken too long"), "%s", error.text);
    expect(broker, "SELECT 41 + 1", "[[42]]");
    cr_assert_eq(millrace_close(broker, NULL), 0);
}
