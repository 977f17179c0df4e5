/* Tests that the library works the same in each locale of its program, and leaves it alone. */
#include <errno.h>
#include <locale.h>
#include <millrace/millrace.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/base/bytes.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

/* LeakSanitizer calls this. glibc does not free its copy of LOCPATH. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
    return "leak:argz_add_sep\n";
}

/* Compile a locale, and let the process use it. */
static void use_locale(const char *language, const char *characters)
{
    char directory[] = "/tmp/millrace-locale-XXXXXX";
    cr_assert(mkdtemp(directory));
    char *compile =
        mem_printf("localedef -i %s -f %s %s/%s", language, characters, directory, language);
    char *remove = mem_printf("rm -r %s", directory);
    bool compiled = system(compile) == 0;
    cr_assert_eq(setenv("LOCPATH", directory, 1), 0);
    bool set = setlocale(LC_ALL, language);
    cr_assert_eq(system(remove), 0);
    cr_assert(compiled && set, "'%s' needs the package locales", compile);
    mem_free(compile);
    mem_free(remove);
}

static millrace_broker *open_broker(void)
{
    static const char *const config[] = { "log.dirs=:memory:", "clock=manual",
        "log.cleaner.min.cleanable.ratio=0.75", "listeners=internal://127.0.0.1:0",
        "listener.security.protocol.map=INTERNAL:plaintext", "inter.broker.listener.name=INTERNAL",
        "log.segment.bytes=1MIB", NULL };
    millrace_options options = { .size = sizeof(options), .config = config };
    millrace_error error;
    millrace_broker *broker;
    cr_assert_eq(millrace_open(&broker, &options, &error), 0, "%s", error.text);
    return broker;
}

/* Expect a part of the response, or of the error. */
static void expect(millrace_broker *broker, const char *what, const char *body, const char *part)
{
    millrace_error error;
    char *answer;
    int code = millrace_ask(broker, what, body, &answer, &error);
    const char *text = code ? error.text : answer;
    cr_assert(strstr(text, part), "%s %s: %s", what, body ? body : "", text);
    millrace_free(answer);
}

static void expect_sql(millrace_broker *broker, const char *sql, const char *part)
{
    char *body = mem_printf("{\"sql\": \"%s\"}", sql);
    expect(broker, "POST /v1/sql", body, part);
    mem_free(body);
}

static void check_sql(millrace_broker *broker)
{
    expect_sql(broker, "CREATE STREAM PRICES (ID BIGINT, v DOUBLE)", "is declared");
    expect_sql(broker, "CREATE STREAM doubled AS SELECT v * 2.5 AS w FROM prices", "doubled");
    expect_sql(broker, "insert into prices (id, v) values (1, 2.75)", "message");
    expect_sql(broker, "SELECT _value FROM prices LIMIT 1", "2.75");
    expect_sql(broker, "SELECT w FROM doubled", "[[6.875]]");
    expect_sql(broker, "SELECT CAST('1.5' AS DOUBLE), CAST(0.25 AS STRING)", "[[1.5,\"0.25\"]]");
    expect_sql(broker, "SELECT upper('i'), lower('I'), upper('\\u00e4i')",
        "[[\"I\",\"i\",\"\xc3\x84I\"]]");
    expect_sql(broker, "SELECT a.v + 0.125 FROM prices a JOIN doubled b ON a.v < b.w ORDER BY 1",
        "[[2.875]]"); /* the operators run this */
    expect_sql(broker, "SELECT sqrt(-1.5)", "sqrt(-1.5) is not a number");
}

static void check_broker(millrace_broker *broker)
{
    const struct lconv *numbers = localeconv(); /* one struct for all threads */
    char *point = mem_strdup(numbers->decimal_point);
    cr_assert_str_neq(point, ".");
    check_sql(broker);
    expect(broker, "POST /v1/topics",
        "{\"name\": \"t\", \"config\": {\"min.cleanable.dirty.ratio\": \"0,25\"}}",
        "a number from 0 to 1");
    expect(broker, "POST /v1/topics",
        "{\"name\": \"t\", \"config\": {\"min.cleanable.dirty.ratio\": \"0.25\"}}",
        "\"name\":\"t\"");
    expect(broker, "POST /v1/sql", "{\"sql\": 1.5}", "sql");
    expect(broker, "GET /v1/metrics", NULL, "[0.0");
    cr_assert_eq(millrace_close(broker, NULL), 0);
    cr_assert_str_eq(numbers->decimal_point, point);
    cr_assert_eq(uselocale((locale_t)0), LC_GLOBAL_LOCALE);
    mem_free(point);
}

static void check_system_error(void)
{
    static const char *const config[] = { "log.dirs=/dev/null/a/b", NULL };
    millrace_options options = { .size = sizeof(options), .config = config };
    millrace_error error;
    millrace_broker *broker;
    cr_assert_eq(millrace_open(&broker, &options, &error), MILLRACE_ESYSTEM);
    cr_assert_eq(error.system, ENOTDIR);
    cr_assert_str_eq(error.text, "data directory /dev/null/a/b: Not a directory");
}

static void check_locale(const char *language, const char *characters)
{
    millrace_broker *opened_before = open_broker();
    use_locale(language, characters);
    check_broker(opened_before);
    check_broker(open_broker());
    check_system_error();
}

TEST(locales, german_has_a_decimal_comma_and_translated_errors)
{
    check_locale("de_DE", "ISO-8859-1");
}

TEST(locales, turkish_has_other_cases_of_i)
{
    check_locale("tr_TR", "ISO-8859-9");
}

TEST(locales, pashto_has_a_decimal_point_of_two_bytes)
{
    check_locale("ps_AF", "UTF-8");
}
