/* Types, schema resolution, keys and properties of the record formats. The Avro records were
 * written by fastavro, which also resolves them to the same values. */
#include "protocol/base/mem.h"
#include "tests/unit/processors/remote/fake_registry.h"
#include "tests/unit/processors/sql/sql_test.h"
#include "tests/unit/protocol/formats/formats_test.h"

/* In a script, the words TYPED and URL stand for this schema and for the registry. */
static const char typed[] =
    "{\"type\":\"record\",\"name\":\"R\",\"fields\":[{\"name\":\"d\",\"type\":{\"type\":\"bytes\","
    "\"logicalType\":\"decimal\",\"precision\":38,\"scale\":2}},{\"name\":\"day\",\"type\":{"
    "\"type\":\"int\",\"logicalType\":\"date\"}},{\"name\":\"t\",\"type\":{\"type\":\"int\","
    "\"logicalType\":\"time-millis\"}},{\"name\":\"us\",\"type\":{\"type\":\"long\","
    "\"logicalType\":\"timestamp-micros\"}},{\"name\":\"x\",\"type\":{\"type\":\"array\",\"items\":"
    "\"double\"}},{\"name\":\"f\",\"type\":\"float\"}]}";

struct example {
    const char *script, *expected; /* a part of the result */
};

static void answer(const struct fake_registry *fake, int connection)
{
    static const struct fake_answer answers[] = {
        { "GET /schemas/ids/1 ", 200,
            "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R\\\",\\\"fields\\\":[{"
            "\\\"name\\\":\\\"name\\\",\\\"type\\\":\\\"string\\\"},{\\\"name\\\":\\\"gone\\\","
            "\\\"type\\\":\\\"long\\\"},{\\\"name\\\":\\\"n\\\",\\\"type\\\":\\\"int\\\"},{"
            "\\\"name\\\":\\\"raw\\\",\\\"type\\\":\\\"bytes\\\"},{\\\"name\\\":\\\"e\\\","
            "\\\"type\\\":{\\\"type\\\":\\\"enum\\\",\\\"name\\\":\\\"E\\\",\\\"symbols\\\":["
            "\\\"A\\\",\\\"NEW\\\"]}},{\\\"name\\\":\\\"u\\\",\\\"type\\\":[\\\"null\\\",{"
            "\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"Old\\\",\\\"fields\\\":[{\\\"name\\\":"
            "\\\"a\\\",\\\"type\\\":\\\"int\\\"}]}]}]}\"}" },
        { "GET /schemas/ids/2 ", 200,
            "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R\\\",\\\"fields\\\":[{"
            "\\\"name\\\":\\\"u\\\",\\\"type\\\":[\\\"null\\\",\\\"string\\\",{\\\"type\\\":"
            "\\\"record\\\",\\\"name\\\":\\\"In\\\",\\\"fields\\\":[{\\\"name\\\":\\\"b\\\","
            "\\\"type\\\":\\\"long\\\",\\\"aliases\\\":[\\\"a\\\"]},{\\\"name\\\":\\\"c\\\","
            "\\\"type\\\":\\\"string\\\",\\\"default\\\":\\\"z\\\"}],\\\"aliases\\\":[\\\"Old\\\"]}"
            "]},{\\\"name\\\":\\\"full\\\",\\\"type\\\":\\\"string\\\",\\\"aliases\\\":["
            "\\\"name\\\"]},{\\\"name\\\":\\\"n\\\",\\\"type\\\":\\\"double\\\"},{\\\"name\\\":"
            "\\\"raw\\\",\\\"type\\\":\\\"string\\\"},{\\\"name\\\":\\\"e\\\",\\\"type\\\":{"
            "\\\"type\\\":\\\"enum\\\",\\\"name\\\":\\\"E\\\",\\\"symbols\\\":[\\\"A\\\","
            "\\\"OTHER\\\"],\\\"default\\\":\\\"OTHER\\\"}},{\\\"name\\\":\\\"k\\\",\\\"type\\\":"
            "\\\"int\\\",\\\"default\\\":3}]}\"}" },
        { "GET /schemas/ids/3 ", 200,
            "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"Key\\\",\\\"fields\\\":[{"
            "\\\"name\\\":\\\"id\\\",\\\"type\\\":\\\"int\\\"}]}\"}" },
        { "GET /subjects/users-key/versions/latest ", 200,
            "{\"id\":3,\"version\":1,\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":"
            "\\\"Key\\\",\\\"fields\\\":[{\\\"name\\\":\\\"id\\\",\\\"type\\\":\\\"int\\\"}]}\"}" },
        { "GET /subjects/changed-key/versions/latest ", 200,
            "{\"id\":3,\"version\":2,\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":"
            "\\\"Key\\\",\\\"fields\\\":[{\\\"name\\\":\\\"id\\\",\\\"type\\\":\\\"int\\\"}]}\"}" },
        { "GET /schemas/ids/4 ", 200,
            "{\"schemaType\":\"PROTOBUF\",\"schema\":\"syntax = \\\"proto3\\\"; message Item { "
            "string sku = 1; } message Order { int64 id = 1; }\"}" },
        { "GET /schemas/ids/5 ", 200,
            "{\"schemaType\":\"PROTOBUF\",\"schema\":\"syntax = \\\"proto3\\\"; message Order { "
            "int64 number = 1; string note = 2; }\"}" },
        { "GET /schemas/ids/6 ", 200,
            "{\"schema\":\"{\\\"type\\\":\\\"record\\\",\\\"name\\\":\\\"R\\\",\\\"fields\\\":[{"
            "\\\"name\\\":\\\"name\\\",\\\"type\\\":\\\"string\\\"},{\\\"name\\\":\\\"more\\\","
            "\\\"type\\\":\\\"int\\\"}]}\"}" },
        { "GET /schemas/ids/7 ", 200, "{\"schema\":\"[\\\"null\\\",\\\"long\\\"]\"}" },
        { "POST /subjects/out-key/versions ", 200, "{\"id\":7}" },
        { "GET /schemas/ids/8 ", 200, "{\"schemaType\":\"JSON\",\"schema\":\"{}\"}" },
        { "POST /subjects/out-value/versions ", 200, "{\"id\":8}" },
    };
    fake_send(fake, connection, answers, ARRAY_COUNT(answers));
}

/* Add a record whose key and value are in hexadecimal. */
static void add(struct sql_topics *topics, const char *topic, const char *key, const char *value)
{
    struct out keys = { 0 }, values = { 0 };
    sql_topics_add_bytes(topics, topic, 0, 1000, from_hex(&keys, key),
        value ? from_hex(&values, value) : bytes_of(NULL, 0));
    out_done(&keys);
    out_done(&values);
}

static char *replaced(const char *text, const char *word, const char *by)
{
    const char *at = strstr(text, word);
    return at ? mem_printf("%.*s%s%s", (int)(at - text), text, by, at + strlen(word))
              : mem_strdup(text);
}

static char *run_select(const struct sql_topics *topics, const char *script)
{
    return sql_test_select(topics, script, ENGINE_ANY, 0);
}

static char *run_live(const struct sql_topics *topics, const char *script)
{
    return sql_test_live(topics, script, FORM_TABLE);
}

static char *select_written(const struct sql_topics *topics, const char *script, const char *select)
{
    struct sql_topics written;
    sql_topics_init(&written);
    char *shown = sql_test_live_to(topics, script, &written);
    if (!shown)
        shown = run_select(&written, select);
    sql_topics_done(&written);
    return shown;
}

/* Return the keys and values that a script writes to `out`, in base64. */
static char *run_written(const struct sql_topics *topics, const char *script)
{
    return select_written(topics, script,
        "CREATE STREAM out (k BYTES KEY, v BYTES) WITH (format='raw'); "
        "SELECT k, v FROM out WHERE _value IS NULL OR v IS NOT NULL");
}

static char *run_stamp(const struct sql_topics *topics, const char *script)
{
    return select_written(
        topics, script, "CREATE STREAM out (v BYTES) WITH (format='raw'); SELECT _ts FROM out");
}

static void check(const struct sql_topics *topics, const struct example *examples, size_t count,
    char *(*run)(const struct sql_topics *topics, const char *script))
{
    struct fake_registry fake;
    fake_start(&fake, answer);
    for (size_t i = 0; i < count; i++) {
        char *first = replaced(examples[i].script, "TYPED", typed);
        char *script = replaced(first, "URL", fake.url), *result = run(topics, script);
        cr_expect(strstr(result, examples[i].expected), "%s\n%s", examples[i].script, result);
        mem_free(first);
        mem_free(script);
        mem_free(result);
    }
    fake_stop(&fake);
}

TEST(format_types, keeps_the_values_of_avro)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add(&topics, "t", "",
        "20f6b64f090ffdccec3bb66faf21c70cb288c002c4d7aa220104000000000000f87f000000000000f0ff00cdcc"
        "cc3d");
    static const struct example selects[] = {
        { "CREATE STREAM t WITH (format='avro', schema='TYPED'); SELECT d, day, t, us, x, f = 0.1 "
          "FROM t",
            "-123456789012345678901234567890123456.78|2026-01-31|10:00:01.250|1969-12-31T23:59:59."
            "999Z|[\"NaN\",\"-Infinity\"]|true\n" },
        { "CREATE STREAM t (us BIGINT, day BIGINT) WITH (format='avro', schema='TYPED'); SELECT * "
          "FROM t",
            "-1|20484\n" },
        { "CREATE STREAM t (us VARCHAR) WITH (format='avro', schema='TYPED'); SELECT * FROM t",
            "1969-12-31T23:59:59.999999Z\n" },
        { "CREATE STREAM t (d DECIMAL(38,1)) WITH (format='avro', schema='TYPED'); SELECT * FROM t",
            "skipped 1: the column d is no DECIMAL(38,1): -1234" },
        { "/*+ dialect 7 */ CREATE STREAM t WITH (format='avro', schema='TYPED'); SELECT d || '', "
          "day, t || '' FROM t",
            "-123456789012345678901234567890123456.78|2026-01-31T00:00:00.000Z|10:00:01.250\n" },
    };
    check(&topics, selects, ARRAY_COUNT(selects), run_select);
    sql_topics_done(&topics);
}

TEST(format_types, keeps_the_values_of_protobuf)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add(&topics, "t", "", "08ffffffffffffffffff01120708ea0f1001181f1a060a0203b61802");
    static const struct example selects[] = {
        { "CREATE STREAM t (u DECIMAL(20,0), day DATE, d DECIMAL(5,2)) WITH (format='protobuf', "
          "schema='syntax = \"proto3\"; import \"google/type/date.proto\"; import "
          "\"confluent/type/decimal.proto\"; message M { uint64 u = 1; google.type.Date day = 2; "
          "confluent.type.Decimal d = 3; }'); SELECT * FROM t",
            "18446744073709551615|2026-01-31|9.50\n" },
        { "CREATE STREAM t WITH (format='protobuf', schema='syntax = \"proto3\"; import "
          "\"google/type/date.proto\"; import \"confluent/type/decimal.proto\"; message M { uint64 "
          "u = 1; google.type.Date day = 2; confluent.type.Decimal d = 3; }'); SELECT u FROM t",
            "skipped 1: the column u is no BIGINT: 18446744073709551615\n" },
        { "CREATE STREAM t (u DECIMAL(20,0)) WITH (format='protobuf_nosr'); SELECT * FROM t",
            "error: Protobuf has no type for u" },
        { "CREATE STREAM t (u BIGINT) WITH (format='protobuf_nosr'); SELECT * FROM t", "-1\n" },
    };
    check(&topics, selects, ARRAY_COUNT(selects), run_select);
    sql_topics_done(&topics);
}

TEST(format_types, resolves_schemas)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add(&topics, "t", "", "000000000106616e6e0a0404686902020e");
    add(&topics, "p", "", "000000000402020807");
    add(&topics, "p", "", "0000000004000a0178");
    static const struct example selects[] = {
        { "CREATE STREAM t (\"full\" VARCHAR, n DOUBLE, raw VARCHAR, e VARCHAR, k BIGINT, u "
          "STRUCT<b BIGINT, c VARCHAR>) WITH (format='avro', registry='URL', reader_schema_id=2); "
          "SELECT * FROM t",
            "ann|2.0|hi|OTHER|3|{\"b\":7,\"c\":\"z\"}\n" },
        { "CREATE STREAM t (NAME VARCHAR, raw VARCHAR) WITH (format='avro', registry='URL'); "
          "SELECT * FROM t",
            "ann|hi\n" },
        { "/*+ dialect 7 */ CREATE STREAM t (raw VARCHAR) WITH (format='avro', registry='URL'); "
          "SELECT * FROM t",
            "aGk=\n" },
        { "CREATE STREAM t (more BIGINT) WITH (format='avro', registry='URL', reader_schema_id=6); "
          "SELECT * FROM t",
            "skipped 1: the field more is missing and has no default\n" },
        { "CREATE STREAM t (id BIGINT) WITH (format='avro', registry='URL', reader_schema_id=3); "
          "SELECT * FROM t",
            "skipped 1: the value has the schema 1, which is for another type of record\n" },
        { "CREATE STREAM p (number BIGINT, note VARCHAR) WITH (format='protobuf', registry='URL', "
          "reader_schema_id=5); SELECT * FROM p",
            "7|\nskipped 1: the value has another message than the stream: Item\n" },
        { "CREATE STREAM p (id BIGINT) WITH (format='protobuf', registry='URL'); SELECT * FROM p",
            "7\nskipped 1: the value has none of the columns: its message is Item\n" },
    };
    check(&topics, selects, ARRAY_COUNT(selects), run_select);
    sql_topics_done(&topics);
}

TEST(format_types, reads_and_joins_keys)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add(&topics, "users", "000000000302", "000000000106616e6e0a0404686902020e");
    add(&topics, "k", "00000001", "7b2276223a317d");
    add(&topics, "k", "3ff8000000000000", "7b2276223a327d");
    add(&topics, "c", "613b31", "7b7d");
    add(&topics, "changed", "000000000302", "7b226e616d65223a2261227d");
    add(&topics, "changed", "00000000070202", "7b226e616d65223a2262227d"); /* also the key 1 */
    add(&topics, "s", "", "7b226964223a317d");
    static const struct example selects[] = {
        { "CREATE TABLE users (id BIGINT PRIMARY KEY, name VARCHAR) WITH (format='avro', "
          "registry='URL'); SELECT * FROM users",
            "1|ann\n" },
        { "CREATE STREAM k (id INT KEY, v BIGINT) WITH (key_format='KAFKA'); SELECT * FROM k",
            "1|1\nskipped 1: the key has 8 bytes, but the format kafka has 4 for an INT\n" },
        { "CREATE STREAM k (id DOUBLE KEY, v BIGINT) WITH (key_format='KAFKA'); SELECT * FROM k",
            "1.5|2\nskipped 1" },
        { "/*+ dialect 7 */ CREATE STREAM c (id BOOLEAN KEY, v BIGINT) WITH (key_format='KAFKA'); "
          "SELECT v FROM c",
            "NULL\n" },
        { "CREATE STREAM c (a VARCHAR KEY, b BIGINT KEY, v BIGINT) WITH (key_format='DELIMITED', "
          "key_delimiter=';'); SELECT * FROM c",
            "a|1|NULL\n" },
    };
    check(&topics, selects, ARRAY_COUNT(selects), run_select);
    static const struct example lives[] = {
        { "CREATE STREAM s (id BIGINT); CREATE TABLE users (id BIGINT PRIMARY KEY, name VARCHAR) "
          "WITH (format='avro', registry='URL'); CREATE STREAM out AS SELECT name FROM s JOIN "
          "users ON users.id = s.id",
            "{\"name\":\"ann\"}\n" },
        { "CREATE STREAM s (id BIGINT); CREATE TABLE k (id INT PRIMARY KEY, v BIGINT) WITH "
          "(key_format='KAFKA'); CREATE STREAM out AS SELECT v FROM s JOIN k ON k.id = s.id",
            "{\"v\":1}\n" },
        { "CREATE STREAM s (id BIGINT); CREATE TABLE changed (id BIGINT PRIMARY KEY, name VARCHAR) "
          "WITH (format='json', key_format='avro', registry='URL'); CREATE STREAM out AS SELECT "
          "name FROM s JOIN changed ON changed.id = s.id",
            "{\"name\":\"b\"}\n" },
        { "CREATE STREAM s (id BIGINT); CREATE TABLE changed (id BIGINT PRIMARY KEY, name VARCHAR) "
          "WITH (key_format='avro', registry='URL', key_in_value='true'); CREATE STREAM out AS "
          "SELECT name FROM s JOIN changed ON changed.id = s.id",
            "has several versions" },
    };
    check(&topics, lives, ARRAY_COUNT(lives), run_live);
    sql_topics_done(&topics);
}

TEST(format_types, writes_keys_and_values)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add(&topics, "t", "35", "7b2276223a2261227d");
    static const struct example writtens[] = {
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH (key_format='KAFKA') "
          "AS SELECT * FROM t",
            "AAAAAAAAAAU=|eyJpZCI6NSwidiI6ImEifQ==\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH (key_format='AVRO', "
          "registry='URL') AS SELECT * FROM t",
            "AAAAAAcCCg==|eyJpZCI6NSwidiI6ImEifQ==\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH "
          "(key_format='PROTOBUF_NOSR') AS SELECT * FROM t",
            "CAU=|eyJpZCI6NSwidiI6ImEifQ==\n" },
        { "CREATE STREAM t (id BIGINT KEY); CREATE STREAM out WITH (format='avro', "
          "wrap_single_value=false, "
          "schema='{\"type\":\"long\",\"logicalType\":\"timestamp-micros\"}') AS SELECT id + 0 AS "
          "us FROM t",
            "NQ==|Cg==\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH (key_format='NONE') "
          "AS SELECT * FROM t",
            "NULL|eyJpZCI6NSwidiI6ImEifQ==\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH "
          "(wrap_single_value=false) AS SELECT * FROM t",
            "NQ==|ImEi\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH (format='avro', "
          "wrap_single_value=false) AS SELECT v FROM t",
            "NQ==|AgJh\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH "
          "(value_format='KAFKA') AS SELECT id * 2 AS n FROM t",
            "NQ==|AAAAAAAAAAo=\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH (format='JSON_SR', "
          "registry='URL') AS SELECT * FROM t",
            "NQ==|AAAAAAh7ImlkIjo1LCJ2IjoiYSJ9\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out (n INT KEY, v VARCHAR) "
          "WITH (key_format='KAFKA', format='raw'); INSERT INTO out SELECT id + 1 AS n, v FROM t",
            "AAAABg==|YQ==\n" },
        { "CREATE STREAM t (id BIGINT KEY, v VARCHAR); CREATE STREAM out WITH (key_format='KAFKA') "
          "AS SELECT v FROM t",
            "key_format needs all key columns" },
    };
    check(&topics, writtens, ARRAY_COUNT(writtens), run_written);
    sql_topics_done(&topics);
}

TEST(format_types, reads_cells_bare_values_and_tombstones)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add(&topics, "c", "", "efbbbf312c61476b3d0d");
    add(&topics, "c", "", "0d");
    add(&topics, "c", "", "32");
    add(&topics, "j", "6b", "5b315d");
    add(&topics, "j", "6b", NULL);
    static const struct example selects[] = {
        { "CREATE STREAM c (n BIGINT, b BYTES) WITH (format='delimited'); SELECT n, b = X'6869' "
          "FROM c",
            "1|true\nskipped 2: the value is a blank line\n" },
        { "/*+ dialect 7 */ CREATE STREAM c (n BIGINT, b VARCHAR) WITH (format='delimited'); "
          "SELECT * FROM c",
            "1|aGk=\n2|NULL\nskipped 1" },
        { "CREATE STREAM j (a ARRAY<BIGINT>) WITH (wrap_single_value=false); SELECT COUNT(*), "
          "MIN(a[1]) FROM j",
            "1|1\n" },
        { "CREATE STREAM j (a ARRAY<BIGINT>) WITH (wrap_single_value=false); SELECT COUNT(*), "
          "COUNT(_value) FROM j",
            "2|1\n" },
    };
    check(&topics, selects, ARRAY_COUNT(selects), run_select);
    static const struct example writtens[] = {
        { "CREATE STREAM j (a VARCHAR) WITH (format='raw'); CREATE STREAM out WITH (format='raw') "
          "AS SELECT a || '' AS b FROM j",
            "aw==|WzFd\naw==|NULL\n" },
    };
    check(&topics, writtens, ARRAY_COUNT(writtens), run_written);
    static const struct example lives[] = {
        { "CREATE STREAM j (a VARCHAR) WITH (format='raw'); CREATE TABLE out AS SELECT _key AS k, "
          "COUNT(*) AS n FROM j GROUP BY _key",
            "{\"k\":\"k\",\"n\":1}\n" },
        { "CREATE STREAM j (a VARCHAR) WITH (format='raw'); CREATE TABLE out AS SELECT COUNT(*) AS "
          "n FROM (SELECT DISTINCT a FROM j)",
            "{\"n\":1}\n" },
    };
    check(&topics, lives, ARRAY_COUNT(lives), run_live);
    sql_topics_done(&topics);
}

TEST(format_types, takes_times_from_columns)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add(&topics, "t", "", "7b226d73223a3132303030302c2273223a2230322e30312e31393730227d");
    static const struct example selects[] = {
        { "CREATE STREAM t (ms BIGINT, s VARCHAR) WITH (timestamp='ms'); SELECT *, rowtime FROM t",
            "120000|02.01.1970|1970-01-01T00:02:00.000Z\n" },
        { "CREATE STREAM t (ms BIGINT, s VARCHAR) WITH (timestamp='s', "
          "timestamp_format='dd.MM.yyyy'); SELECT rowtime FROM t",
            "1970-01-02T00:00:00.000Z\n" },
    };
    check(&topics, selects, ARRAY_COUNT(selects), run_select);
    static const struct example lives[] = {
        { "CREATE STREAM t (ms BIGINT, s VARCHAR) WITH (timestamp='ms'); CREATE TABLE out AS "
          "SELECT window_start AS w, COUNT(*) AS n FROM t WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY "
          "s",
            "\"w\":\"1970-01-01T00:02:00.000Z\"" },
    };
    check(&topics, lives, ARRAY_COUNT(lives), run_live);
    static const struct example stamps[] = {
        { "CREATE STREAM t (ms BIGINT, s VARCHAR); CREATE STREAM out WITH (timestamp='ms') AS "
          "SELECT * FROM t",
            "1970-01-01T00:02:00.000Z\n" },
        { "CREATE STREAM t (ms BIGINT, s VARCHAR); CREATE STREAM out WITH (timestamp='s', "
          "timestamp_format='dd.MM.yyyy') AS SELECT * FROM t",
            "1970-01-02T00:00:00.000Z\n" },
        { "CREATE STREAM t (ms BIGINT, s VARCHAR); /*+ dialect 7 */ CREATE STREAM out WITH "
          "(timestamp='ms') AS SELECT * FROM t",
            "1970-01-01T00:00:01.000Z\n" },
    };
    check(&topics, stamps, ARRAY_COUNT(stamps), run_stamp);
    sql_topics_done(&topics);
}

TEST(format_types, refuses_properties_without_effect)
{
    struct sql_topics topics;
    sql_topics_init(&topics);
    add(&topics, "t", "", "7b2261223a34317d");
    static const struct example selects[] = {
        { "CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (grace='1 second'); SELECT a "
          "FROM t",
            "grace has no effect here" },
        { "CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (delimiter=';'); SELECT a FROM "
          "t",
            "delimiter has no effect here" },
        { "CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (registry='http://x'); SELECT "
          "a FROM t",
            "registry has no effect here" },
        { "CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (format='json', "
          "value_format='json'); SELECT a FROM t",
            "format is given twice" },
        { "CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (wrap_single_value=false); "
          "SELECT a FROM t",
            "values with one column" },
        { "CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (key_format='none'); SELECT a "
          "FROM t",
            "no key columns" },
        { "CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (key_format='kafka'); SELECT a "
          "FROM t",
            "can't have the column k" },
        { "CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (timestamp='a', "
          "timestamp_format='yyyy'); SELECT a FROM t",
            "needs a VARCHAR column" },
        { "/*+ dialect 7 */ CREATE STREAM t (k BOOLEAN KEY, a BIGINT, b BIGINT) WITH (grace='1 "
          "second', delimiter=';', registry='x', start='latest', start='latest'); SELECT a FROM t",
            "41\n" },
    };
    check(&topics, selects, ARRAY_COUNT(selects), run_select);
    sql_topics_done(&topics);
}
