/* Columns that a schema registry has, and schemas that are registered for written records. */
#include "processors/sql/session/registered.h"

#include "processors/sql/language/parse.h"
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/remote/fake_registry.h"
#include "tests/unit/processors/sql/sql_test.h"

#define ORDER                                                                                      \
    "{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"Order\\\",\\\"fields\\\":["                     \
    "{\\\"name\\\":\\\"id\\\",\\\"type\\\":\\\"long\\\"},"                                         \
    "{\\\"name\\\":\\\"Note\\\",\\\"type\\\":[\\\"null\\\",\\\"string\\\"]}]}"
#define PROTO                                                                                      \
    "syntax = \\\"proto3\\\"; message Other { int64 x = 1; } "                                     \
    "message Post { int64 id = 1; repeated string tags = 2; }"

static void answer(const struct fake_registry *fake, int connection)
{
    static const struct fake_answer answers[] = {
        { "GET /subjects/orders-value/versions/latest ", 200,
            "{\"id\":1,\"schema\":\"" ORDER "\"}" },
        { "GET /schemas/ids/1 ", 200, "{\"schema\":\"" ORDER "\"}" },
        { "GET /schemas/ids/2 ", 200, "{\"schemaType\":\"PROTOBUF\",\"schema\":\"" PROTO "\"}" },
        /* what is registered for `out` and `pout` */
        { "POST /subjects/out-value/versions ", 200, "{\"id\":3}" },
        { "GET /schemas/ids/3 ", 200,
            "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"value\\\",\\\"fields\\\":["
            "{\\\"name\\\":\\\"n\\\",\\\"type\\\":[\\\"null\\\",\\\"long\\\"]}]}\"}" },
        { "POST /subjects/pout-value/versions ", 200, "{\"id\":4}" },
        { "GET /schemas/ids/4 ", 200,
            "{\"schemaType\":\"PROTOBUF\",\"schema\":\"syntax = \\\"proto3\\\"; message Value { "
            "optional int64 n = 1; }\"}" },
        { "POST /subjects/orders-value/versions ", 409, "{\"message\":\"NAME_MISMATCH\"}" },
    };
    fake_send(fake, connection, answers, ARRAY_COUNT(answers));
}

/* Complete a statement, in which URL stands for that of the registry; "error: ..." after an
 * error. */
static char *completed(
    const struct sql_topics *topics, const struct fake_registry *fake, const char *text)
{
    const char *url = strstr(text, "URL");
    char *whole = mem_printf("%.*s%s%s", (int)(url - text), text, fake->url, url + 3);
    struct sql_error error = { 0 };
    struct out result = { 0 };
    struct arena arena;
    arena_init(&arena, SQL_ARENA_MAX);
    const struct sql_statement *statement = sql_parse(&arena, bytes_text(whole), &error);
    cr_assert(statement && sql_is_incomplete(statement), "%s: %s", text, error.text);
    char *shown = sql_registered(&topics->source, bytes_text(whole), NULL, &result, &error)
                      ? mem_strndup((const char *)result.data, result.len)
                      : mem_printf("error: %s", error.text);
    char *shown_url = strstr(shown, fake->url);
    if (shown_url) { /* the port differs in each run */
        memcpy(shown_url, "URL", 3);
        memmove(shown_url + 3, shown_url + strlen(fake->url),
            strlen(shown_url + strlen(fake->url)) + 1);
    }
    out_done(&result);
    arena_done(&arena);
    mem_free(whole);
    return shown;
}

TEST(registered, completes_declarations)
{
    static const struct {
        const char *text, *expected;
    } cases[] = {
        { "CREATE STREAM orders WITH (format='avro', registry='URL')",
            "CREATE STREAM orders (id BIGINT, Note VARCHAR) WITH (format='avro', "
            "registry='URL', reader_schema_id = 1)" },
        { "CREATE TABLE t (k VARCHAR PRIMARY KEY, twice AS id * 2 -- computed\n) WITH "
          "(topic='orders', format='avro', registry='URL')",
            "CREATE TABLE t (k VARCHAR PRIMARY KEY, twice AS id * 2 -- computed\n, id BIGINT, "
            "Note VARCHAR) WITH (topic='orders', format='avro', registry='URL', reader_schema_id = "
            "1)" },
        /* the column of the key has the name of a field */
        { "CREATE TABLE orders (id BIGINT PRIMARY KEY) WITH (format='avro', registry='URL')",
            "CREATE TABLE orders (id BIGINT PRIMARY KEY, Note VARCHAR) WITH (format='avro', "
            "registry='URL', reader_schema_id = 1)" },
        { "CREATE OR REPLACE STREAM o FROM TOPIC orders WITH (format='avro', registry='URL', "
          "on_error='drop')",
            "CREATE OR REPLACE STREAM o (id BIGINT, Note VARCHAR) WITH (topic = 'orders', "
            "format='avro', registry='URL', on_error='drop', reader_schema_id = 1)" },
        /* no subject has this name: the newest record decides, also about the message */
        { "CREATE STREAM posts WITH (format='protobuf', registry='URL')",
            "CREATE STREAM posts (id BIGINT, tags ARRAY<VARCHAR>) WITH (format='protobuf', "
            "registry='URL', reader_schema_id = 2, message = 'Post')" },
        { "CREATE STREAM posts WITH (format='protobuf', message='Other', registry='URL')",
            "CREATE STREAM posts (x BIGINT) WITH (format='protobuf', message='Other', "
            "registry='URL', reader_schema_id = 2)" },
        { "CREATE STREAM x WITH (format='avro', schema_id=1, registry='URL')",
            "CREATE STREAM x (id BIGINT, Note VARCHAR) WITH (format='avro', schema_id=1, "
            "registry='URL')" },
    };
    struct fake_registry fake;
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add_bytes(&topics, "posts", 1, 2000, bytes_text("k"), /* the second message */
        bytes_of("\0\0\0\0\2\2\2\x08\6", 9));
    sql_topics_add_bytes(
        &topics, "posts", 0, 1000, bytes_text("k"), bytes_of("\0\0\0\0\1\x54\0", 7));
    fake_start(&fake, answer);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char *shown = completed(&topics, &fake, cases[i].text);
        cr_expect_str_eq(shown, cases[i].expected, "%s\n%s", cases[i].text, shown);
        mem_free(shown);
    }
    fake_stop(&fake);
    sql_topics_done(&topics);
}

TEST(registered, explains_missing_schemas)
{
    static const struct {
        const char *text, *expected;
    } cases[] = {
        { "CREATE STREAM x WITH (format='avro', registry='URL')",
            "has no subject x-value, and the topic has no record with a schema id" },
        { "CREATE STREAM plain WITH (format='avro', registry='URL')",
            "has no subject plain-value, and the topic has no record with a schema id" },
        { "CREATE STREAM orders WITH (format='protobuf', registry='URL')",
            "is for Avro, not Protobuf" },
        { "CREATE STREAM x WITH (format='protobuf', schema_id=2, message='Pst', registry='URL')",
            "has no message Pst" },
        { "CREATE STREAM x WITH (format='avro', schema_id=9, registry='URL')",
            "has answered 404: not found" },
    };
    struct fake_registry fake;
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add(&topics, "plain", 0, 1000, "k", "{}");
    fake_start(&fake, answer);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        char *shown = completed(&topics, &fake, cases[i].text);
        cr_expect(strncmp(shown, "error: the schema", 17) == 0 && strstr(shown, cases[i].expected),
            "%s\n%s", cases[i].text, shown);
        cr_expect(strstr(shown, fake.host), "it names the registry: %s", shown);
        cr_expect_null(strstr(shown, "cret"));
        mem_free(shown);
    }
    fake_stop(&fake);
    sql_topics_done(&topics);
}

/* Run a continuous query, and return the values that it writes in base64; or its error. */
static char *written(const struct sql_topics *topics, const char *script, const char *topic)
{
    struct sql_topics results;
    sql_topics_init(&results);
    char *shown = sql_test_live_to(topics, script, &results);
    char *select = mem_printf("CREATE STREAM r (v BYTES) WITH (format='raw', topic='%s'); SELECT v "
                              "FROM r",
        topic);
    if (!shown)
        shown = sql_test_select(&results, select, ENGINE_ANY, 0);
    mem_free(select);
    sql_topics_done(&results);
    return shown;
}

TEST(registered, registers_what_queries_write)
{
    static const struct {
        const char *query, *topic, *expected;
        const char *posted; /* in the last request */
    } cases[] = {
        /* 0, the id 3, the branch 1 and the number 5 */
        { "CREATE STREAM out WITH (format='avro', registry='%s') AS SELECT n FROM t", "out",
            "AAAAAAMCCg==\n", "GET /schemas/ids/3 " },
        /* 0, the id 4, the first message, field 1 and the number 5 */
        { "CREATE STREAM pout WITH (format='protobuf', registry='%s') AS SELECT n FROM t", "pout",
            "AAAAAAQACAU=\n", "GET /schemas/ids/4 " },
        /* the newest version of the subject has this column, and another one that can be null */
        { "CREATE STREAM o WITH (format='avro', topic='orders', registry='%s') AS SELECT n AS id "
          "FROM t",
            "orders", "AAAAAAEKAA==\n", "GET /subjects/orders-value/versions/latest " },
        { "CREATE STREAM o WITH (format='avro', topic='orders', registry='%s') AS SELECT n FROM t",
            "orders", "has answered 409: NAME_MISMATCH",
            "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"value\\\",\\\"fields\\\":["
            "{\\\"name\\\":\\\"n\\\",\\\"type\\\":[\\\"null\\\",\\\"long\\\"],\\\"default\\\":null}"
            "]}\"}" },
        { "CREATE STREAM out WITH (format='protobuf', registry='%s') AS SELECT '[[1]]'::"
          "ARRAY<ARRAY<BIGINT>> AS a FROM t",
            "out", "Protobuf has no lists or maps directly inside of others", "" },
    };
    struct fake_registry fake;
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add(&topics, "t", 0, 1000, "k", "{\"n\":5}");
    fake_start(&fake, answer);
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        const char *url = strstr(cases[i].query, "%s");
        char *script = mem_printf("CREATE STREAM t (n BIGINT); %.*s%s%s",
            (int)(url - cases[i].query), cases[i].query, fake.url, url + 2);
        char *shown = written(&topics, script, cases[i].topic);
        cr_expect(strstr(shown, cases[i].expected), "%s\n%s", script, shown);
        cr_expect(strstr(fake.last, cases[i].posted), "%s\n%s", script, fake.last);
        mem_free(shown);
        mem_free(script);
    }
    fake_stop(&fake);
    sql_topics_done(&topics);
}
