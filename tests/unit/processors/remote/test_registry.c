/* The client of a schema registry, with a small registry on a thread of the test. */
#include "processors/remote/registry.h"

#include <errno.h>

#include "protocol/formats/protobuf/protobuf.h"
#include "tests/unit/processors/remote/fake_registry.h"
#include "tests/unit/protocol/formats/formats_test.h"

#define AVRO                                                                                       \
    "\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R\\\",\\\"fields\\\":[{\\\"name\\\":\\\"a\\\","  \
    "\\\"type\\\":\\\"long\\\"},{\\\"name\\\":\\\"b\\\",\\\"type\\\":\\\"string\\\"}]"
#define PROTO "syntax = \\\"proto3\\\"; package shop; "

/* What the registry answers. A body of NULL closes the connection without an answer. */
static const struct {
    const char *path;
    int code;
    const char *body;
} answers[] = {
    { "/schemas/ids/1", 200, "{\"schema\":\"{" AVRO "}\"}" },
    { "/schemas/ids/2", 200,
        "{\"schemaType\":\"PROTOBUF\",\"schema\":\"" PROTO "message Order { int32 c = 3; } "
        "message Other { int32 a = 1; message Inner { int32 b = 1; } }\"}" },
    { "/schemas/ids/3", 200, "{\"schemaType\":\"JSON\",\"schema\":\"{}\"}" },
    { "/schemas/ids/4", 200,
        "{\"schemaType\":\"PROTOBUF\",\"schema\":\"" PROTO "import \\\"in/b.proto\\\"; "
        "message A { B b = 1; "
        "}\",\"references\":[{\"name\":\"in/b.proto\",\"subject\":\"in/b.proto\","
        "\"version\":2}]}" },
    { "/subjects/in%2Fb.proto/versions/2?deleted=true", 200,
        "{\"id\":40,\"schemaType\":\"PROTOBUF\",\"schema\":\"" PROTO "import \\\"c\\\"; "
        "message B { C c = 1; "
        "}\",\"references\":[{\"name\":\"c\",\"subject\":\"c\",\"version\":1}]}" },
    { "/subjects/c/versions/1?deleted=true", 200,
        "{\"id\":41,\"schemaType\":\"PROTOBUF\",\"schema\":\"" PROTO "message C { int32 n = 1; }\","
        "\"references\":[{\"name\":\"in/b.proto\",\"subject\":\"in/b.proto\",\"version\":2}]}" },
    { "/schemas/ids/5", 200,
        "{\"schema\":\"{\\\"type\\\":\\\"array\\\",\\\"items\\\":\\\"R\\\"}\",\"references\":["
        "{\"name\":\"R\",\"subject\":\"R\",\"version\":7}]}" },
    { "/subjects/R/versions/7?deleted=true", 200, "{\"id\":1,\"schema\":\"{" AVRO "}\"}" },
    { "/schemas/ids/10", 200, "{\"schema\":\"\\\"what\\\"\"}" },
    { "/schemas/ids/11", 200, "hello" },
    { "/schemas/ids/12", 302, "{}" },
    { "/schemas/ids/13", 500, "{\"error_code\":50001,\"message\":\"no store\"}" },
    { "/schemas/ids/14", 200, NULL },
    { "/schemas/ids/15", 200, "{\"schemaType\":\"XML\",\"schema\":\"\"}" },
    { "/schemas/ids/16", 401, "{}" },
    { "/schemas/ids/17", 404, "<html>404 page not found</html>" },
    { "/schemas/ids/18", 404, "{\"error_code\":404,\"message\":\"HTTP 404 Not Found\"}" },
    { "/schemas/ids/19", 422, "{\"message\":\"no route\"}" },
    { "/schemas/guids/00112233-4455-6677-8899-aabbccddeeff", 200, "{\"schema\":\"{" AVRO "}\"}" },
};

static void answer(const struct fake_registry *fake, int connection)
{
    char path[200] = "", head[200];
    (void)sscanf(fake->last, "GET %199s", path);
    const char *body = "{\"error_code\":40403,\"message\":\"Schema not found\"}";
    int code = 404;
    for (size_t i = 0; i < ARRAY_COUNT(answers); i++) {
        if (!strcmp(path, answers[i].path)) {
            code = answers[i].code;
            body = answers[i].body;
        }
    }
    if (!body)
        return;
    /* Number 20 is too large. */
    size_t size = strcmp(path, "/schemas/ids/20") ? strlen(body) : 2 << 20;
    char *whole = calloc(1, size + 1);
    memcpy(whole, body, strlen(body));
    (void)snprintf(head, sizeof(head),
        "HTTP/1.1 %d X\r\nLocation: /schemas/ids/1\r\nContent-Length: %zu\r\nConnection: "
        "close\r\n\r\n",
        code, size);
    if (send(connection, head, strlen(head), MSG_NOSIGNAL) > 0)
        (void)!send(connection, whole, size, MSG_NOSIGNAL);
    free(whole);
}

static struct registry *connect_to(const struct fake_registry *fake)
{
    struct registry *registry = NULL;
    char error[200] = "";
    cr_assert_eq(registry_create(fake->url, &registry, error, sizeof(error)), 0, "%s", error);
    return registry;
}

/* Convert a framed record to JSON, and write its frame again. `name` is that of a Protobuf message,
 * or NULL for the first one. */
static void expect_both(
    struct registry *registry, const char *hex, const char *json, const char *name)
{
    const struct registry_schema *schema;
    const struct protobuf_message *message = NULL;
    struct out data = { 0 }, text = { 0 }, frame = { 0 };
    struct bytes record = from_hex(&data, hex), rest;
    char error[300] = "";
    uint32_t id;

    cr_assert(registry_frame(record, &id, &rest));
    cr_assert_eq(registry_schema(registry, id, &schema, error, sizeof(error)), 0, "%s", error);
    if (schema->format == REGISTRY_PROTOBUF) {
        message = registry_read_place(schema->protobuf, &rest);
        cr_assert_eq(message, protobuf_message_by_name(schema->protobuf, name));
        cr_assert_eq(protobuf_to_json(message, rest, &text), 0);
    } else if (schema->format == REGISTRY_AVRO) {
        cr_assert_eq(avro_to_json(schema->avro, rest, &text), 0);
    } else {
        out_bytes(&text, rest.data, rest.len);
    }
    expect_text(&text, json);
    registry_write_frame(&frame, id, message);
    expect_bytes(bytes_of(frame.data, frame.len), bytes_of(record.data, record.len - rest.len));
    out_done(&data);
    out_done(&text);
    out_done(&frame);
}

/* The framed records are what the serializers of confluent-kafka 2.16.2 for Python have written. */
TEST(registry, converts_framed_records)
{
    struct fake_registry fake;
    fake_start(&fake, answer);
    struct registry *registry = connect_to(&fake);

    for (int i = 0; i < 10; i++)
        expect_both(registry, "00000000013606666f6f", "{\"a\":27,\"b\":\"foo\"}", NULL);
    cr_assert_eq(atomic_load(&fake.requests), 1);
    cr_assert(strstr(fake.last, "Authorization: Basic bWU6c2VAY3JldA=="), "%s", fake.last);
    expect_both(registry, "0000000002001805", "{\"c\":5}", NULL);
    expect_both(registry, "000000000202020801", "{\"a\":1}", "Other");
    expect_both(registry, "00000000020402000802", "{\"b\":2}", "Other.Inner");
    expect_both(registry, "00000000037b7d", "{}", NULL);
    registry_destroy(registry);
    fake_stop(&fake);
}

TEST(registry, fetches_references)
{
    struct fake_registry fake;
    fake_start(&fake, answer);
    struct registry *registry = connect_to(&fake);

    expect_both(registry, "0000000004000a040a020805", "{\"b\":{\"c\":{\"n\":5}}}", NULL);
    cr_assert_eq(atomic_load(&fake.requests), 3);
    expect_both(registry, "0000000005023606666f6f00", "[{\"a\":27,\"b\":\"foo\"}]", NULL);
    registry_destroy(registry);
    fake_stop(&fake);
}

TEST(registry, explains_failures)
{
    static const struct {
        uint32_t id;
        int status;
        const char *error; /* after the host */
    } cases[] = { { 9, -ENOENT, " has answered 404: Schema not found" },
        { 10, -EINVAL, "the schema 10 is not understood: the type 'what' is not defined" },
        { 11, -EIO, " has not answered JSON" }, { 12, -EIO, " has answered 302" },
        { 13, -EIO, " has answered 500: no store" }, { 14, -EIO, " cannot be read: " },
        { 15, -EINVAL, "the schema 15 has the unknown type 'XML'" },
        { 16, -EACCES, " has answered 401" }, { 17, -EIO, " has answered 404" },
        { 18, -EIO, " has answered 404" }, { 19, -EIO, " has answered 422" },
        { 20, -EIO, " cannot be read: " } };
    const struct registry_schema *schema;
    struct fake_registry fake;
    char error[300], whole[300];
    fake_start(&fake, answer);
    struct registry *registry = connect_to(&fake);

    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        (void)snprintf(whole, sizeof(whole), "the schema registry %s%s", fake.host, cases[i].error);
        const char *expected = cases[i].error[0] == ' ' ? whole : cases[i].error;
        cr_assert_eq(registry_schema(registry, cases[i].id, &schema, error, sizeof(error)),
            cases[i].status, "%u: %s", cases[i].id, error);
        cr_assert_eq(
            strncmp(error, expected, strlen(expected)), 0, "'%s' is not '%s'", error, expected);
        cr_assert_null(strstr(error, "cret"));
    }
    /* A moment later the same failure needs no request. */
    int requests = atomic_load(&fake.requests);
    cr_assert_eq(registry_schema(registry, 13, &schema, error, sizeof(error)), -EIO);
    cr_assert_eq(atomic_load(&fake.requests), requests);
    fake_stop(&fake);
    cr_assert_eq(registry_schema(registry, 1, &schema, error, sizeof(error)), -EIO);
    registry_destroy(registry);
}

TEST(registry, refuses_records_without_a_frame_and_wrong_urls)
{
    static const char *const records[] = { "", "00000000", "010000000100", "7b7d7b7d7b7d" };
    static const char *const urls[] = { "", "localhost:8081", "ftp://host", "http://",
        "http:///x" };
    struct registry *registry;
    struct out data = { 0 };
    struct bytes tag, rest;
    char error[300];

    for (size_t i = 0; i < ARRAY_COUNT(urls); i++)
        cr_assert_eq(registry_create(urls[i], &registry, error, sizeof(error)), -EINVAL);
    for (size_t i = 0; i < ARRAY_COUNT(records); i++)
        cr_assert(!registry_split(from_hex(&data, records[i]), &tag, &rest), "%s", records[i]);
    out_done(&data);
}

TEST(registry, finds_schemas_by_guid_with_any_password)
{
    const struct registry_schema *schema;
    struct fake_registry fake;
    struct registry *registry;
    struct out data = { 0 };
    struct bytes tag, rest;
    char url[100], error[300] = "";
    fake_start(&fake, answer);
    (void)snprintf(url, sizeof(url), "http://me:1/a+b@c#d?e:%% %%2F@%s", fake.host);
    cr_assert_eq(registry_create(url, &registry, error, sizeof(error)), 0);
    cr_assert_str_eq(registry_host(registry), fake.host);
    cr_assert(registry_split(from_hex(&data, "0100112233445566778899aabbccddeeff07"), &tag, &rest));
    cr_assert_eq(rest.len, 1);
    cr_assert_eq(registry_tagged(registry, tag, &schema, error, sizeof(error)), 0, "%s", error);
    cr_assert_str_eq(schema->name, "00112233-4455-6677-8899-aabbccddeeff");
    cr_assert(strstr(fake.last, "Basic bWU6MS9hK2JAYyNkP2U6JSAv"), "%s", fake.last);
    out_done(&data);
    registry_destroy(registry);
    fake_stop(&fake);
}

static void *convert_many(void *context)
{
    for (int i = 0; i < 200; i++) {
        expect_both(context, "00000000013606666f6f", "{\"a\":27,\"b\":\"foo\"}", NULL);
        expect_both(context, "0000000002001805", "{\"c\":5}", NULL);
    }
    return NULL;
}

TEST(registry, serves_several_threads)
{
    struct fake_registry fake;
    pthread_t threads[4];
    fake_start(&fake, answer);
    struct registry *registry = connect_to(&fake);

    for (size_t i = 0; i < ARRAY_COUNT(threads); i++)
        cr_assert_eq(pthread_create(&threads[i], NULL, convert_many, registry), 0);
    for (size_t i = 0; i < ARRAY_COUNT(threads); i++)
        (void)pthread_join(threads[i], NULL);
    registry_destroy(registry);
    fake_stop(&fake);
}

#define CONFLICT                                                                                   \
    "Schema being registered is incompatible with an earlier schema for subject "                  \
    "\\\"old-value\\\", details: [{errorType:'READER_FIELD_MISSING_DEFAULT_VALUE', "               \
    "description:'The field 'n' at path '/fields/1' in the new schema has no default value'}]"

static void answer_subjects(const struct fake_registry *fake, int connection)
{
    static const struct fake_answer subjects[] = {
        { "GET /subjects/shop%2Forders-value/versions/latest ", 200,
            "{\"subject\":\"shop/orders-value\",\"version\":3,\"id\":7,\"schema\":\"{" AVRO
            "}\"}" },
        { "POST /subjects/new-value/versions ", 200, "{\"id\":8}" },
        { "GET /schemas/ids/8 ", 200, "{\"schema\":\"{" AVRO "}\"}" },
        { "POST /subjects/old-value/versions ", 409,
            "{\"error_code\":409,\"message\":\"" CONFLICT "\"}" },
        { "POST /subjects/bad-value/versions ", 422,
            "{\"error_code\":42201,\"message\":\"Invalid schema\"}" },
        { "GET /subjects/odd-value/versions/latest ", 200, "{\"schema\":\"{" AVRO "}\"}" },
    };
    fake_send(fake, connection, subjects, ARRAY_COUNT(subjects));
}

TEST(registry, finds_the_newest_schema_of_a_subject)
{
    const struct registry_schema *schema = NULL, *again = NULL;
    struct fake_registry fake;
    char error[300] = "";
    fake_start(&fake, answer_subjects);
    struct registry *registry = connect_to(&fake);

    cr_assert_eq(registry_newest(registry, bytes_text("shop/orders-value"), &schema, NULL, error,
                     sizeof(error)),
        0, "%s", error);
    cr_assert_eq(schema->id, 7);
    cr_assert_not_null(schema->avro);
    /* the schema is known by its id, too */
    cr_assert_eq(registry_schema(registry, 7, &again, error, sizeof(error)), 0);
    cr_assert_eq(again, schema);
    cr_assert_eq(atomic_load(&fake.requests), 1);
    cr_assert_eq(
        registry_newest(registry, bytes_text("x-value"), &schema, NULL, error, sizeof(error)),
        -ENOENT);
    cr_assert_eq(
        registry_newest(registry, bytes_text("odd-value"), &schema, NULL, error, sizeof(error)),
        -EIO);
    cr_assert(strstr(error, "has answered without an id"), "%s", error);
    registry_destroy(registry);
    fake_stop(&fake);
}

TEST(registry, registers_schemas)
{
    const struct registry_schema *schema = NULL;
    struct fake_registry fake;
    struct bytes text = bytes_text("\"a\"");
    char error[600] = "";
    fake_start(&fake, answer_subjects);
    struct registry *registry = connect_to(&fake);

    cr_assert_eq(registry_register(registry, bytes_text("new-value"), REGISTRY_AVRO, text, &schema,
                     error, sizeof(error)),
        0, "%s", error);
    cr_assert_eq(schema->id, 8);
    cr_assert_eq(registry_register(registry, bytes_text("old-value"), REGISTRY_PROTOBUF, text,
                     &schema, error, sizeof(error)),
        -EEXIST);
    cr_assert(strstr(error, "has no default value'}]"), "the whole reason is quoted: %s", error);
    cr_assert_null(strstr(error, "cret"));
    cr_assert(strstr(fake.last, "Content-Type: application/vnd.schemaregistry.v1+json\r\n"));
    cr_assert_str_eq(strstr(fake.last, "\r\n\r\n") + 4,
        "{\"schemaType\":\"PROTOBUF\",\"schema\":\"\\\"a\\\"\"}");
    cr_assert_eq(registry_register(registry, bytes_text("bad-value"), REGISTRY_AVRO, text, &schema,
                     error, sizeof(error)),
        -EINVAL);
    cr_assert_str_eq(strstr(fake.last, "\r\n\r\n") + 4, "{\"schema\":\"\\\"a\\\"\"}");
    registry_destroy(registry);
    fake_stop(&fake);
}
