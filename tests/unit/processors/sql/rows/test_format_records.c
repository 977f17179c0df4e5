/* Streams and tables whose records are Avro, Protobuf, delimited or raw. */
#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tests/unit/processors/remote/fake_registry.h"
#include "tests/unit/processors/sql/sql_test.h"

#define AVRO                                                                                       \
    "'{\"type\":\"record\",\"name\":\"post\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"},"     \
    "{\"name\":\"user\",\"type\":[\"null\",\"string\"]},"                                          \
    "{\"name\":\"tags\",\"type\":{\"type\":\"array\",\"items\":\"string\"}}]}'"
#define PROTO                                                                                      \
    "'syntax = \"proto3\"; message Other { int64 x = 1; }"                                         \
    " message Post { int64 id = 1; string user = 2; repeated string tags = 3; }'"

static void add_hex(struct sql_topics *topics, const char *topic, const char *hex)
{
    uint8_t data[64];
    size_t len = strlen(hex) / 2;
    cr_assert(len <= sizeof(data));
    for (size_t i = 0; i < len; i++)
        data[i] = (uint8_t)(hex_value(hex[2 * i]) << 4 | hex_value(hex[2 * i + 1]));
    sql_topics_add_bytes(topics, topic, 0, 1000, bytes_text("k"), bytes_of(data, len));
}

struct example {
    const char *script, *rows;
};

static void check_select(
    const struct sql_topics *topics, const struct example *examples, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *rows = sql_test_select(topics, examples[i].script, ENGINE_ANY, 0);
        cr_expect_str_eq(rows, examples[i].rows, "%s\n%s", examples[i].script, rows);
        mem_free(rows);
    }
}

static void check_live(
    const struct sql_topics *topics, const struct example *examples, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *records = sql_test_live(topics, examples[i].script, FORM_RECORDS);
        cr_expect_str_eq(records, examples[i].rows, "%s\n%s", examples[i].script, records);
        mem_free(records);
    }
}

TEST(format_records, reads_avro)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add_hex(&topics, "t",
        "0a0206616e6e0402780279"
        "00");                                 /* 5, ann, [x, y] */
    add_hex(&topics, "t", "00000000070c0000"); /* schema 7: 6, null, [] */
    add_hex(&topics, "t", "0a0206616e");       /* ends in the middle */
    static const struct example examples[] = {
        { "CREATE STREAM t WITH (format='avro', schema=" AVRO "); SELECT * FROM t",
            "5|ann|[\"x\",\"y\"]\n6|NULL|[]\nskipped 1: the value does not fit the schema\n" },
        { "CREATE STREAM t (k VARCHAR KEY, id2 AS id * 2) WITH (format='avro', schema=" AVRO
          "); SELECT k, id, id2, tags[1] FROM t",
            "k|5|10|x\nk|6|12|NULL\nskipped 1: the value does not fit the schema\n" },
        { "CREATE STREAM t WITH (format='avro', schema_id=7, schema=" AVRO "); SELECT id FROM t",
            "6\nskipped 2: the value does not begin with a schema id\n" },
        { "CREATE STREAM t WITH (format='avro', schema_id=8, schema=" AVRO
          "); SELECT id FROM t WHERE _offset = 1",
            "skipped 1: the value has the schema 7, not 8\n" },
        { "CREATE STREAM t WITH (format='avro', framed='false', schema=" AVRO "); SELECT id FROM t",
            "5\nskipped 2: the value does not fit the schema\n" },
        { "CREATE STREAM t (id BIGINT, nam VARCHAR) WITH (format='avro', schema=" AVRO
          "); SELECT id FROM t",
            "error: the schema has no field nam" },
        { "CREATE STREAM t WITH (format='avro'); SELECT id FROM t",
            "error: the format needs a schema: write WITH (schema = '...')" },
        { "CREATE STREAM t WITH (format='avro', schema='{\"type\":\"long\"}'); SELECT id FROM t",
            "error: the schema must be a record with fields, unless wrap_single_value is false" },
    };
    check_select(&topics, examples, ARRAY_COUNT(examples));
    sql_topics_done(&topics);
}

#define LIST                                                                                       \
    "'{\"type\":\"record\",\"name\":\"r\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"},"        \
    "{\"name\":\"xs\",\"type\":{\"type\":\"array\",\"items\":\"int\"}}]}'"

TEST(format_records, does_not_guess_the_framing_of_avro)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add_hex(&topics, "t", "00080806040a00");   /* valid in both forms */
    add_hex(&topics, "t", "000a020202020200"); /* begins like a frame */
    static const struct example examples[] = {
        { "CREATE STREAM t WITH (format='avro', schema=" LIST "); SELECT * FROM t",
            "0|[1,1,1,1,1]\nskipped 1: the value fits the schema both with and without a schema id "
            "at its start: set the property framed to true or false\n" },
        { "CREATE STREAM t WITH (format='avro', framed='false', schema=" LIST "); SELECT * FROM t",
            "0|[4,3,2,5]\n0|[1,1,1,1,1]\n" },
        { "/*+ dialect 7 */ CREATE STREAM t WITH (format='avro', schema=" LIST "); SELECT * FROM t",
            "5|[]\n0|[1,1,1,1,1]\n" },
    };
    check_select(&topics, examples, ARRAY_COUNT(examples));
    sql_topics_done(&topics);
}

TEST(format_records, reads_protobuf)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add_hex(&topics, "t", "08051203616e6e1a01781a0179"); /* 5, ann, [x, y] */
    add_hex(&topics, "t", "0000000007020208062a0179");   /* schema 7, second message: 6, field 5 */
    add_hex(&topics, "t", "0000000007000806");           /* schema 7, first message */
    add_hex(&topics, "t", "08051203616e");               /* ends in the middle */
    static const struct example examples[] = {
        { "CREATE STREAM t WITH (format='protobuf', message='Post', schema=" PROTO
          "); SELECT * FROM t",
            "5|ann|[\"x\",\"y\"]\n6||[]\n"
            "skipped 2: the value has another message than the stream\n" },
        { "CREATE STREAM t WITH (format='protobuf', message='Pst', schema=" PROTO
          "); SELECT * FROM t",
            "error: the schema is not understood: it has no message Pst" },
        { "CREATE STREAM t (id BIGINT) WITH (format='protobuf'); SELECT * FROM t",
            "error: the format protobuf needs the text of a .proto file: write WITH (schema = "
            "'...')" },
    };
    check_select(&topics, examples, ARRAY_COUNT(examples));
    sql_topics_done(&topics);
}

TEST(format_records, reads_and_writes_in_continuous_queries)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add_hex(&topics, "t",
        "0a0206616e6e0402780279"
        "00");
    add_hex(&topics, "t", "0a02");
    static const struct example examples[] = {
        { "CREATE STREAM t WITH (format='avro', schema=" AVRO
          "); CREATE STREAM out AS SELECT id, \"user\" FROM t",
            "out k {\"id\":5,\"user\":\"ann\"}\nout.dead k \n\x02\n" },
        /* without a schema, each column can be null: its value follows the branch 1 */
        { "CREATE STREAM t WITH (format='avro', on_error='drop', schema=" AVRO
          "); CREATE STREAM out WITH (format='avro') AS SELECT id, \"user\" FROM t",
            "out k \x02\x0a\x02\x06"
            "ann\n" },
        { "CREATE STREAM t WITH (format='avro', on_error='drop', schema=" AVRO
          "); CREATE STREAM out WITH (format='protobuf', message='Post', schema=" PROTO
          ") AS SELECT \"user\", id FROM t",
            "out k \x08\x05\x12\x03"
            "ann\n" },
        { "CREATE STREAM t WITH (format='avro', on_error='drop', schema=" AVRO
          "); CREATE STREAM out (\"user\" VARCHAR, n BIGINT) WITH (format='delimited', "
          "delimiter=';', topic='o'); INSERT INTO out SELECT id AS n, 'a;\"' || \"user\" AS "
          "\"user\" FROM t",
            "o k \"a;\"\"ann\";5\n" },
        { "CREATE STREAM t WITH (format='avro', on_error='drop', schema=" AVRO
          "); CREATE STREAM out WITH (format='raw') AS SELECT \"user\" FROM t",
            "out k ann\n" },
    };
    check_live(&topics, examples, ARRAY_COUNT(examples));
    sql_topics_done(&topics);
}

TEST(format_records, reads_keys_and_cells)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    sql_topics_add(&topics, "j", 0, 1000, "7", "{\"a\":1}");
    sql_topics_add(&topics, "j", 0, 1000, "{\"id\": 8}", "{\"a\":2}");
    sql_topics_add(&topics, "j", 0, 1000, "x", "{\"a\":3}");
    sql_topics_add(&topics, "s", 0, 1000, "\"b\"", "{\"a\":1}");
    sql_topics_add(&topics, "s", 0, 1000, "{\"id\":\"c\"}", "{\"a\":2}");
    add_hex(&topics, "f", "00000000077b2261223a317d"); /* schema 7: {"a":1} */
    sql_topics_add(&topics, "c", 0, 1000, "k", "a\tb \"c\"\t\"d\te\"");
    sql_topics_add(&topics, "c", 0, 1000, "k", "\t\"\"\t\"\"\"\"");
    sql_topics_add(&topics, "c", 0, 1000, "k", "\t\t\"d");
    sql_topics_add(&topics, "c", 0, 1000, "k", "a\tb\tc\td");
    static const struct example examples[] = {
        { "CREATE TABLE j (id BIGINT PRIMARY KEY, a BIGINT) WITH (key_format='json'); SELECT * "
          "FROM j",
            "7|1\n8|2\nskipped 1: the column id is no BIGINT: x\n" },
        { "CREATE TABLE s (id VARCHAR PRIMARY KEY, a BIGINT) WITH (key_format='json'); SELECT * "
          "FROM s",
            "b|1\nc|2\n" },
        { "CREATE STREAM f (a BIGINT); SELECT a FROM f", "1\n" },
        { "CREATE STREAM c (k VARCHAR KEY, x VARCHAR, y VARCHAR, z VARCHAR) WITH "
          "(format='delimited', delimiter='TAB'); SELECT * FROM c",
            "k|a|b \"c\"|d\te\nk|NULL||\"\nskipped 2: a quote is missing in the value\n" },
        { "CREATE STREAM c (k VARCHAR KEY, v VARCHAR) WITH (format='raw'); SELECT v FROM c WHERE "
          "_offset = 3",
            "a\tb\tc\td\n" },
        { "CREATE STREAM c (v VARCHAR, w VARCHAR) WITH (format='raw'); SELECT v FROM c",
            "error: the format raw has only one column for the value; 2 are declared" },
    };
    check_select(&topics, examples, ARRAY_COUNT(examples));
    sql_topics_done(&topics);
}

/* Answer as a registry with one schema. */
static void answer(const struct fake_registry *fake, int connection)
{
    static const char found[] =
        "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{\"schema\":\"{\\\"type\\\":\\\"record\\\","
        "\\\"name\\\":\\\"post\\\",\\\"fields\\\":[{\\\"name\\\":\\\"id\\\",\\\"type\\\":"
        "\\\"long\\\"}]}\"}",
                      missing[] =
                          "HTTP/1.1 404 X\r\nConnection: close\r\n\r\n{\"error_code\":40403}";
    const char *text = strstr(fake->last, "/schemas/ids/1 ") ? found : missing;
    (void)!send(connection, text, strlen(text), MSG_NOSIGNAL);
}

/* Run a query on the stream t, whose schemas are in a registry. */
static void expect_registered(const struct sql_topics *topics, const char *url, const char *columns,
    const char *schema, const char *expected)
{
    char *script = mem_printf("CREATE STREAM t %s WITH (format='avro', registry='%s'%s); SELECT * "
                              "FROM t",
        columns, url, schema);
    char *rows = sql_test_select(topics, script, ENGINE_ANY, 0);
    cr_expect(strstr(rows, expected) == rows, "%s\n%s", script, rows);
    mem_free(rows);
    mem_free(script);
}

TEST(format_records, reads_schemas_from_a_registry)
{
    static const char newer[] =
        ", schema='{\"type\":\"record\",\"name\":\"post\",\"fields\":[{\"name\":\"id\",\"type\":"
        "\"long\"},{\"name\":\"likes\",\"type\":\"int\",\"default\":3}]}'";
    struct fake_registry fake;
    struct sql_topics topics;
    sql_topics_init(&topics);
    add_hex(&topics, "t", "000000000154"); /* 42 */
    add_hex(&topics, "t", "000000000254"); /* the registry does not have the schema 2 */
    fake_start(&fake, answer);
    expect_registered(&topics, fake.url, "(id BIGINT, likes BIGINT)", "",
        "42|NULL\nskipped 1: the schema registry 127.0.0.1:");
    /* the field was added later, and has a default */
    expect_registered(&topics, fake.url, "", newer, "42|3\nskipped 1: ");
    expect_registered(&topics, fake.url, "", "", "error: a script must declare the columns");
    char *script = mem_printf("CREATE STREAM t (id BIGINT) WITH (format='avro', registry='%s', "
                              "on_error='drop'); CREATE STREAM out AS SELECT id FROM t",
        fake.url);
    char *records = sql_test_live(&topics, script, FORM_RECORDS);
    cr_expect_str_eq(records, "out k {\"id\":42}\n");
    mem_free(records);
    mem_free(script);
    fake_stop(&fake);
    expect_registered(
        &topics, fake.url, "(id BIGINT)", "", "error: the schema registry 127.0.0.1:");
    expect_registered(&topics, "x", "(id BIGINT)", "", "error: the URL of the schema registry");
    sql_topics_done(&topics);
}
