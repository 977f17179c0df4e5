/* test_config_print.c - the printed configuration is a valid configuration file, and reading it
 * gives the same configuration. */
#include "broker/config/config_print.h"
#include "protocol/base/mem.h"
#include "tests/test.h"

#include <strings.h>

static const struct config_machine machine = { .home = "/home/ada" };

/* Reads a properties text and returns the printed configuration; free it with mem_free. `*warnings`
 * gets the length of the warnings. */
static char *printed(const char *text, size_t *warnings)
{
    struct broker_config config;
    struct config_report report = { 0 };
    struct out out = { 0 };
    broker_config_init(&config);
    broker_config_set_properties(&config, "f", bytes_text(text), &report);
    broker_config_finish(&config, &machine, &report);
    cr_assert_eq(report.errors.len, 0, "%.*s", (int)report.errors.len, report.errors.data);
    *warnings = report.warnings.len;
    broker_config_print(&config, &out);
    char *copy = mem_strndup((const char *)out.data, out.len);
    out_done(&out);
    config_report_done(&report);
    broker_config_done(&config);
    return copy;
}

/* Removes the comments, which name the source of each value. */
static char *without_comments(const char *text)
{
    struct out out = { 0 };
    while (*text) {
        size_t len = strcspn(text, "\n") + 1;
        if (*text != '#')
            out_bytes(&out, text, len);
        text += len;
    }
    char *copy = mem_strndup((const char *)out.data, out.len);
    out_done(&out);
    return copy;
}

static void expect_round_trip(const char *text)
{
    size_t warnings;
    char *first = printed(text, &warnings), *second = printed(first, &warnings);
    cr_assert_eq(warnings, 0, "the printed file has nothing to warn of");
    char *values = without_comments(first), *again = without_comments(second);
    cr_assert(strcasecmp(values, again) == 0, "%s\n---- became\n%s", values, again);
    mem_free(values);
    mem_free(again);
    mem_free(first);
    mem_free(second);
}

TEST(config_print, defaults_survive_a_round_trip)
{
    expect_round_trip("");
}

TEST(config_print, values_survive_a_round_trip)
{
    expect_round_trip("log.dirs=/a\\\\b c/\\u00e9 \nbroker.rack=\\ first\\tsecond\\n\\#\n"
                      "listeners=IN://127.0.0.1:1,OUT://:2\nnode.id=7\nmemory.limit=128MiB\n"
                      "listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT\n"
                      "listener.name.in.max.connections=3\nlog.retention.hours=1\n");
}

TEST(config_print, prints_a_properties_file)
{
    size_t warnings;
    char *text = printed("broker.rack=a\\\\b\nlistener.name.plaintext.max.connections=3\n"
                         "ssl.key.password=hush7\nlisteners=PLAINTEXT://:1,SSL://:2,"
                         "SASL_SSL://:3\nsasl.enabled.mechanisms=PLAIN\n"
                         "listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common."
                         "security.plain.PlainLoginModule required user_ann=\"hush9\";\n"
                         "listener.name.ssl.ssl.key.password=hush8\n",
        &warnings);
    cr_assert(strstr(text, "\nbroker.rack=a\\\\b\n#     file, supported. "));
    cr_assert(strstr(text, "\n# advertised.listeners=\n#     default, supported. "), "a null");
    cr_assert(strstr(text, "\nlistener.name.plaintext.max.connections=3\n"));
    cr_assert(strstr(text, "\n# ssl.key.password=(hidden)\n"));
    cr_assert(strstr(text, "\n# num.io.threads=8\n#     default, without effect"));
    cr_assert(strstr(text, "\n# listener.name.ssl.ssl.key.password=(hidden)\n"));
    cr_assert(strstr(text, "\n# listener.name.sasl_ssl.plain.sasl.jaas.config=(hidden)\n"));
    cr_assert_null(strstr(text, "hush"));
    mem_free(text);
}
