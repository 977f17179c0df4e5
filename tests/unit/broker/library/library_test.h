/* library_test.h - calls of millrace/millrace.h that must succeed. */
#ifndef TESTS_UNIT_BROKER_LIBRARY_LIBRARY_TEST_H
#define TESTS_UNIT_BROKER_LIBRARY_LIBRARY_TEST_H

#include <millrace/millrace.h>

#include "tests/test.h"

#define LIST(...)  ((const char *const[]){ __VA_ARGS__, NULL })
#define TEXT(text) mr_bytes(text, sizeof(text) - 1)

static const char *const in_memory[] = { "log.dirs=:memory:", NULL };
static const char *const posts[] = { "posts", NULL };

static inline millrace_broker *open_with(const char *const *config, const mr_module *const *modules)
{
    millrace_options options = { .size = sizeof(options), .config = config, .modules = modules };
    millrace_error error = { 0 };
    millrace_broker *broker;
    cr_assert_eq(millrace_open(&broker, &options, &error), 0, "%s", error.text);
    return broker;
}

static inline void put(
    millrace_broker *broker, const char *topic, const char *key, const char *value)
{
    millrace_error error = { 0 };
    cr_assert_eq(millrace_send(broker, topic, mr_bytes(key, strlen(key)),
                     mr_bytes(value, strlen(value)), &error),
        0, "%s", error.text);
}

static inline millrace_reader *reader_of(
    millrace_broker *broker, const char *const *topics, const char *const *config)
{
    millrace_error error = { 0 };
    millrace_reader *reader;
    cr_assert_eq(
        millrace_reader_open(&reader, broker, topics, config, &error), 0, "%s", error.text);
    return reader;
}

/* Expects the values of the next records, separated by blanks. */
static inline void expect(millrace_reader *reader, int64_t timeout_ms, const char *values)
{
    char got[500] = "";
    const mr_rec *records;
    int count = millrace_read(reader, &records, timeout_ms, NULL);
    cr_assert(count >= 0, "%d", count);
    for (int i = 0; i < count; i++) {
        size_t len = strlen(got);
        (void)snprintf(got + len, sizeof(got) - len, "%s%.*s", i ? " " : "",
            (int)records[i].value.n, records[i].value.p);
    }
    cr_assert_str_eq(got, values);
}

static inline void ask(millrace_broker *broker, const char *what, const char *body)
{
    millrace_error error = { 0 };
    cr_assert_eq(millrace_ask(broker, what, body, NULL, &error), 0, "%s", error.text);
}

#endif
