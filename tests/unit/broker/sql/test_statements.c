/* SQL statements that a broker executes: broker/sql/. */
#include <millrace/millrace.h>

#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/remote/fake_registry.h"

enum { LINES_SIZE = 1000 };

/* Execute a statement, and set the text of *ret to its error; after success it is empty. */
static void execute(millrace_broker *broker, const char *sql, millrace_error *ret)
{
    char *body = mem_printf("{\"sql\": \"%s\"}", sql);
    *ret = (millrace_error){ 0 };
    (void)millrace_ask(broker, "POST /v1/sql", body, NULL, ret);
    mem_free(body);
}

/* Keep the lines about SQL statements that have changed something. */
static void log_line(void *context, int level, const char *line)
{
    char *lines = context;
    size_t len = strlen(lines);
    const char *audit = strstr(line, "audit: SQL: ");
    if (audit)
        (void)snprintf(lines + len, LINES_SIZE - len, "%s\n", audit + strlen("audit: SQL: "));
}

static millrace_broker *open_broker(char *lines, const char *option)
{
    const char *const config[] = { "log.dirs=:memory:", option, NULL };
    millrace_options options = {
        .size = sizeof(options), .config = config, .log = log_line, .context = lines
    };
    millrace_error error = { 0 };
    millrace_broker *broker;
    cr_assert_eq(millrace_open(&broker, &options, &error), 0, "%s", error.text);
    return broker;
}

TEST(statements, logs_only_changes)
{
    static const char *const statements[] = { "DROP STREAM IF EXISTS t",
        "CREATE STREAM t (n BIGINT)", "CREATE STREAM IF NOT EXISTS t (n BIGINT)",
        "CREATE STREAM o AS SELECT n FROM t", "RESUME o", "PAUSE o", "PAUSE o", "RESUME o",
        "DROP STREAM o", "DROP STREAM IF EXISTS o" };
    static const char expected[] =
        "Stream t is declared.\nQuery o is running.\nQuery o is paused.\n"
        "Query o is running.\no is dropped.\n";
    char lines[LINES_SIZE] = "";
    millrace_error error;
    millrace_broker *broker = open_broker(lines, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(statements); i++) {
        execute(broker, statements[i], &error);
        cr_expect_str_eq(error.text, "", "%s: %s", statements[i], error.text);
    }
    cr_assert_eq(millrace_close(broker, NULL), 0);
    cr_expect_str_eq(lines, expected, "%s", lines);
}

static void answer(const struct fake_registry *fake, int connection)
{
    static const struct fake_answer answers[] = {
        { "GET /subjects/orders-value/versions/latest ", 200,
            "{\"id\":1,\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"Order\\\","
            "\\\"fields\\\":[{\\\"name\\\":\\\"id\\\",\\\"type\\\":\\\"long\\\"}]}\"}" },
    };
    fake_send(fake, connection, answers, ARRAY_COUNT(answers));
}

/* The statement is checked again when it has the columns of the registry. */
TEST(statements, marks_the_place_of_an_error)
{
    static const char expected[] = "there is no column m\n"
                                   "line 2:  CREATE STREAM orders (twice AS m * 2)\n"
                                   "                               ^~~~~";
    char lines[LINES_SIZE] = "";
    struct fake_registry fake;
    millrace_error error;
    millrace_broker *broker = open_broker(lines, NULL);
    fake_start(&fake, answer);
    char *statement = mem_printf("-- all orders\\n CREATE STREAM orders (twice AS m * 2)\\n"
                                 "WITH (format='avro', registry='%s')",
        fake.url);
    execute(broker, statement, &error);
    cr_expect_str_eq(error.text, expected, "%s", error.text);
    fake_stop(&fake);
    cr_assert_eq(millrace_close(broker, NULL), 0);
    mem_free(statement);
}

/* The first record is older than the query. */
TEST(statements, reads_properties_in_any_letter_case)
{
    static const char *const statements[] = { "CREATE STREAM t (n BIGINT)",
        "INSERT INTO t VALUES (1)", "CREATE STREAM o WITH (start = 'Latest') AS SELECT n FROM t",
        "INSERT INTO t VALUES (2)" };
    char lines[LINES_SIZE] = "", *rows = NULL;
    millrace_error error = { 0 };
    millrace_broker *broker = open_broker(lines, "clock=manual");
    for (size_t i = 0; i < ARRAY_COUNT(statements); i++) {
        execute(broker, statements[i], &error);
        cr_expect_str_eq(error.text, "", "%s: %s", statements[i], error.text);
    }
    execute(broker, "CREATE STREAM p WITH (start = 'last') AS SELECT n FROM t", &error);
    cr_expect(strstr(error.text, "start must be earliest, latest"), "%s", error.text);
    cr_assert_eq(millrace_pass(broker, 1000, &error), 0, "%s", error.text);
    cr_assert_eq(
        millrace_ask(broker, "POST /v1/sql", "{\"sql\": \"SELECT n FROM o\"}", &rows, &error), 0);
    cr_expect(strstr(rows, "[[2]]"), "%s", rows);
    millrace_free(rows);
    cr_assert_eq(millrace_close(broker, NULL), 0);
}

TEST(statements, insert_refuses_what_it_would_misread)
{
    static const char *const refusals[][2] = {
        { "INSERT INTO t (n, N) VALUES (1, 2)", "the column N is named twice" },
        { "INSERT INTO t (at) VALUES ('20240131')", "would be ms since 1970" },
    };
    char lines[LINES_SIZE] = "";
    millrace_error error = { 0 };
    millrace_broker *broker = open_broker(lines, NULL);
    execute(broker, "CREATE STREAM t (n BIGINT, at TIMESTAMP)", &error);
    for (size_t i = 0; i < ARRAY_COUNT(refusals); i++) {
        execute(broker, refusals[i][0], &error);
        cr_expect(strstr(error.text, refusals[i][1]), "%s: %s", refusals[i][0], error.text);
    }
    cr_assert_eq(millrace_close(broker, NULL), 0);
}
