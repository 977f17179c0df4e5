/* Avro: schemas, and records in both directions. */
#include "protocol/formats/avro/avro.h"

#include <errno.h>

#include "protocol/base/random.h"
#include "protocol/formats/avro/avro_schema.h"
#include "protocol/formats/json/json_write.h"
#include "tests/unit/protocol/formats/formats_test.h"

static struct avro_schema *parse(const char *json)
{
    struct avro_schema *schema = NULL;
    char error[200] = "";
    cr_assert_eq(avro_schema_parse(bytes_text(json), NULL, 0, &schema, error, sizeof(error)), 0,
        "%s", error);
    return schema;
}

/* Convert JSON to Avro, and expect these bytes. Then convert them back, and expect `back`. */
static void expect_both(
    const char *schema_json, const char *json, const char *hex, const char *back)
{
    struct avro_schema *schema = parse(schema_json);
    struct out data = { 0 }, expected = { 0 }, text = { 0 };
    char error[200] = "";

    cr_assert_eq(avro_from_json(schema, bytes_text(json), &data, error, sizeof(error)), 0, "%s: %s",
        json, error);
    expect_bytes(bytes_of(data.data, data.len), from_hex(&expected, hex));
    cr_assert_eq(avro_to_json(schema, bytes_or_empty(bytes_of(data.data, data.len)), &text), 0);
    expect_text(&text, back);
    out_done(&data);
    out_done(&expected);
    out_done(&text);
    avro_schema_free(schema);
}

/* Expect that JSON is refused with this message. */
static void expect_error(const char *schema_json, const char *json, const char *expected)
{
    struct avro_schema *schema = parse(schema_json);
    struct out data = { 0 };
    char error[200] = "";

    out_text(&data, "old");
    cr_assert_eq(avro_from_json(schema, bytes_text(json), &data, error, sizeof(error)), -EINVAL);
    cr_assert_str_eq(error, expected);
    expect_text(&data, "old");
    out_done(&data);
    avro_schema_free(schema);
}

/* A record with all types, and its bytes, which fastavro 1.14.0 has written. */
static const char order_schema[] =
    "{'type':'record','name':'Order','namespace':'shop','fields':["
    "{'name':'id','type':'long'},"
    "{'name':'count','type':'int'},"
    "{'name':'paid','type':'boolean'},"
    "{'name':'weight','type':'float'},"
    "{'name':'total','type':'double'},"
    "{'name':'raw','type':'bytes'},"
    "{'name':'note','type':['null','string'],'default':null},"
    "{'name':'state','type':{'type':'enum','name':'State','symbols':['NEW','SENT']}},"
    "{'name':'tags','type':{'type':'array','items':'string'}},"
    "{'name':'stock','type':{'type':'map','values':'long'}},"
    "{'name':'hash','type':{'type':'fixed','name':'Hash','size':4}},"
    "{'name':'price','type':{'type':'bytes','logicalType':'decimal','precision':9,'scale':2}},"
    "{'name':'tax','type':{'type':'fixed','name':'Tax','size':6,'logicalType':'decimal',"
    "'precision':12,'scale':3}},"
    "{'name':'key','type':{'type':'string','logicalType':'uuid'}},"
    "{'name':'day','type':{'type':'int','logicalType':'date'}},"
    "{'name':'at','type':{'type':'int','logicalType':'time-millis'}},"
    "{'name':'at_us','type':{'type':'long','logicalType':'time-micros'}},"
    "{'name':'created','type':{'type':'long','logicalType':'timestamp-millis'}},"
    "{'name':'changed','type':{'type':'long','logicalType':'timestamp-micros'}},"
    "{'name':'local','type':{'type':'long','logicalType':'local-timestamp-millis'}},"
    "{'name':'previous','type':['null','Order']},"
    "{'name':'any','type':['null','long','string',{'type':'array','items':'int'},'State']}]}";
static const char order_hex[] =
    "ffffffffffffffffff01ffffffff0f01cdcccc3d555555555555d53f0600ff10020468690204026106c3a90a"
    "000402780202790900deadbeef04fb1e00000000007d4866383164346661652d376465632d313164302d6137"
    "36352d30306130633931653662663688c002f6c5aa22feffbadd8305f685f6b78267f0a19ef284eba4068084"
    "f6b7826702ffffffffffffffffff01ffffffff0f01cdcccc3d555555555555d53f0600ff10000204026106c3"
    "a90a000402780202790900deadbeef04fb1e00000000007d4866383164346661652d376465632d313164302d"
    "613736352d30306130633931653662663688c002f6c5aa22feffbadd8305f685f6b78267f0a19ef284eba406"
    "8084f6b78267000604020400040874657874";
#define ORDER_START                                                                                \
    "{\"id\":-9223372036854775808,\"count\":-2147483648,\"paid\":true,\"weight\":0.1,"             \
    "\"total\":0.3333333333333333,\"raw\":\"AP8Q\",\"note\":"
#define ORDER_REST                                                                                 \
    ",\"state\":\"SENT\",\"tags\":[\"a\",\"\xc3\xa9\\n\"],\"stock\":{\"x\":1,\"y\":-5},"           \
    "\"hash\":\"3q2+7w==\",\"price\":-12.50,\"tax\":0.125,"                                        \
    "\"key\":\"f81d4fae-7dec-11d0-a765-00a0c91e6bf6\",\"day\":\"2026-01-31T00:00:00.000Z\","       \
    "\"at\":\"10:00:00.123\",\"at_us\":\"23:59:59.999999\","                                       \
    "\"created\":\"2026-01-31T10:00:00.123Z\",\"changed\":\"2026-01-31T10:00:00.123Z\","           \
    "\"local\":\"2026-01-31T10:00:00.000Z\",\"previous\":"
static const char order_json[] =
    ORDER_START "\"hi\"" ORDER_REST ORDER_START "null" ORDER_REST "null,\"any\":[1,2]},"
                "\"any\":\"text\"}";

/* Return a copy with double quotes in place of single ones. Free it with free(). */
static char *quoted(const char *text)
{
    char *copy = strdup(text);
    for (char *at = copy; *at; at++)
        *at = *at == '\'' ? '"' : *at;
    return copy;
}

TEST(avro, converts_all_types)
{
    char *schema = quoted(order_schema);

    expect_both(schema, order_json, order_hex, order_json);
    free(schema);
}

TEST(avro, refuses_each_part_of_a_record)
{
    char *json = quoted(order_schema);
    struct avro_schema *schema = parse(json);
    struct out data = { 0 }, text = { 0 };
    struct bytes whole = from_hex(&data, order_hex);

    out_text(&text, "old");
    for (size_t len = 0; len < whole.len; len++) {
        /* A copy of this length lets AddressSanitizer see a read past its end. */
        uint8_t *part = malloc(len + 1);
        memcpy(part + 1, whole.data, len);
        cr_assert_eq(avro_to_json(schema, bytes_of(part + 1, len), &text), -EBADMSG, "%zu", len);
        free(part);
    }
    out_text(&data, "x");
    cr_assert_eq(avro_to_json(schema, bytes_of(data.data, data.len), &text), -EBADMSG);
    expect_text(&text, "old");
    out_done(&data);
    out_done(&text);
    avro_schema_free(schema);
    free(json);
}

#define RECORD(fields) "{\"type\":\"record\",\"name\":\"r\",\"fields\":[" fields "]}"

TEST(avro, fills_in_defaults)
{
    const char *schema =
        RECORD("{\"name\":\"a\",\"type\":\"int\",\"default\":5},"
               "{\"name\":\"b\",\"type\":\"bytes\",\"default\":\"\\u0001\\u00ff\"},"
               "{\"name\":\"c\",\"type\":[\"string\",\"null\"],\"default\":\"x\"},"
               "{\"name\":\"d\",\"type\":[\"string\",\"null\"]},"
               "{\"name\":\"e\",\"type\":{\"type\":\"long\",\"logicalType\":\"timestamp-micros\"},"
               "\"default\":1000},"
               "{\"name\":\"f\",\"type\":{\"type\":\"record\",\"name\":\"s\",\"fields\":["
               "{\"name\":\"g\",\"type\":\"int\",\"default\":-1}]},\"default\":{}}");

    expect_both(schema, "{}", "0a0401ff00027802d00f01",
        "{\"a\":5,\"b\":\"Af8=\",\"c\":\"x\",\"d\":null,\"e\":\"1970-01-01T00:00:00.001Z\","
        "\"f\":{\"g\":-1}}");
    /* A default of the wrong type is like none, as in other programs. */
    expect_error(RECORD("{\"name\":\"a\",\"type\":\"int\",\"default\":\"x\"}"), "{}",
        "the field 'a' is missing and has no default");
}

TEST(avro, accepts_members_in_any_order_and_numbers_as_strings)
{
    const char *schema =
        RECORD("{\"name\":\"a\",\"type\":\"long\"},{\"name\":\"b\",\"type\":\"double\"},"
               "{\"name\":\"c\",\"type\":\"boolean\"},{\"name\":\"d\",\"type\":"
               "{\"type\":\"long\",\"logicalType\":\"timestamp-micros\"}}");

    expect_both(schema,
        "{\"d\":\"1970-01-01T01:00:00.000002+01:00\",\"c\":\"true\",\"b\":\"1.5\","
        "\"a\":\"9223372036854775807\"}",
        "feffffffffffffffff01000000000000f83f0104",
        "{\"a\":9223372036854775807,\"b\":1.5,\"c\":true,\"d\":\"1970-01-01T00:00:00.000Z\"}");
    expect_both(schema, "{\"a\":3.0,\"b\":\"-Infinity\",\"c\":false,\"d\":7}",
        "06000000000000f0ff00b06d",
        "{\"a\":3,\"b\":\"-Infinity\",\"c\":false,\"d\":\"1970-01-01T00:00:00.007Z\"}");
}

TEST(avro, chooses_the_branch_of_a_union)
{
    const char *schema =
        "[\"string\",\"int\",\"double\",{\"type\":\"long\",\"logicalType\":\"timestamp-millis\"},"
        "{\"type\":\"enum\",\"name\":\"e\",\"symbols\":[\"ON\"]},"
        "{\"type\":\"map\",\"values\":\"int\"},"
        "{\"type\":\"record\",\"name\":\"r\",\"fields\":[{\"name\":\"a\",\"type\":\"int\"}]}]";

    expect_both(schema, "\"x\"", "000278", "\"x\"");
    expect_both(schema, "5", "020a", "5");
    expect_both(schema, "5.5", "040000000000001640", "5.5");
    expect_both(schema, "\"1970-01-01T00:00:00.001Z\"", "0602", "\"1970-01-01T00:00:00.001Z\"");
    expect_both(schema, "\"ON\"", "0800", "\"ON\"");
    expect_both(schema, "{\"b\":1}", "0a0202620200", "{\"b\":1}");
    expect_both(schema, "{\"a\":1}", "0c02", "{\"a\":1}");
    expect_error(schema, "true", "the record must be of a type of the union, not true");
    expect_both("[\"null\",{\"type\":\"int\",\"logicalType\":\"time-millis\"},\"boolean\"]",
        "\"10:00:00.123\"", "02f6c5aa22", "\"10:00:00.123\"");
}

TEST(avro, names_the_wrong_field)
{
    const char *schema = RECORD("{\"name\":\"a\",\"type\":{\"type\":\"array\",\"items\":{\"type\":"
                                "\"record\",\"name\":\"s\","
                                "\"fields\":[{\"name\":\"b\",\"type\":\"int\"}]}}}");

    expect_error(schema, "{\"a\":[{\"b\":1},{\"b\":\"x\"}]}",
        "the field 'a.b' must be an integer, not \"x\"");
    expect_error(schema, "{\"a\":[{\"b\":2147483648}]}",
        "the field 'a.b' must be an integer of 32 bits, not 2147483648");
    expect_error(schema, "{\"a\":[{}]}", "the field 'a.b' is missing and has no default");
    expect_error(schema, "{\"a\":[],\"c\":1}", "the field 'c' is not in the schema");
    expect_error(schema, "{\"a\":[],\"a\":[]}", "the record has two members of the same name");
    expect_error(schema, "[]", "the record must be an object, not []");
    expect_error(schema, "{", "the record is no valid JSON");
    expect_error("{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":4,\"scale\":2}",
        "123.45", "the record must be a number that fits DECIMAL(4,2), not 123.45");
    expect_error("{\"type\":\"fixed\",\"name\":\"f\",\"size\":2}", "\"AQ==\"",
        "the record must be 2 bytes in base64, not \"AQ==\"");
}

/* Expect that bytes are refused. */
static void expect_refused(const char *schema_json, const char *hex)
{
    struct avro_schema *schema = parse(schema_json);
    struct out data = { 0 }, text = { 0 };

    (void)from_hex(&data, hex);
    cr_assert_eq(avro_to_json(schema, bytes_of(data.data, data.len), &text), -EBADMSG, "%s", hex);
    out_done(&data);
    out_done(&text);
    avro_schema_free(schema);
}

TEST(avro, refuses_hostile_bytes)
{
    const char *list = RECORD("{\"name\":\"next\",\"type\":[\"null\",\"r\"]}");
    char deep[2 * 70 + 1] = "";

    expect_refused("{\"type\":\"array\",\"items\":\"null\"}", "feffffffffffffffff01");
    expect_refused("{\"type\":\"array\",\"items\":\"null\"}", "ffffffffffffffffff0100");
    expect_refused("{\"type\":\"array\",\"items\":\"long\"}", "feffffff0f02");
    expect_refused("\"bytes\"", "feffffffffffffffff01");
    expect_refused("\"bytes\"", "01");
    expect_refused("\"string\"", "02ff");
    expect_refused("\"boolean\"", "02");
    expect_refused("\"int\"", "8080808010"); /* 2^32, which has 33 bits */
    expect_refused("{\"type\":\"enum\",\"name\":\"e\",\"symbols\":[\"A\"]}", "02");
    expect_refused("[\"null\"]", "02");
    expect_refused("[\"null\"]", "01");
    for (int i = 0; i < 69; i++)
        strcat(deep, "02");
    strcat(deep, "00");
    expect_refused(list, deep);
    deep[2 * 64] = 0;
    memcpy(deep + 2 * 63, "00", 2);
    struct avro_schema *schema = parse(list);
    struct out data = { 0 }, text = { 0 };
    cr_assert_eq(avro_to_json(schema, from_hex(&data, deep), &text), 0);
    out_done(&data);
    out_done(&text);
    avro_schema_free(schema);
}

TEST(avro, reads_blocks_with_sizes)
{
    struct avro_schema *schema = parse("{\"type\":\"array\",\"items\":\"int\"}");
    struct out data = { 0 }, text = { 0 };

    cr_assert_eq(avro_to_json(schema, from_hex(&data, "03040204020600"), &text), 0);
    expect_text(&text, "[1,2,3]");
    out_done(&data);
    out_done(&text);
    avro_schema_free(schema);
}

TEST(avro, skips_nullable_fields)
{
    struct avro_schema *schema = parse(RECORD("{\"name\":\"a\",\"type\":[\"null\",\"string\"]},"
                                              "{\"name\":\"b\",\"type\":\"int\"}"));
    static const char *const valid[] = { "0202780a", "000a" }, *const wrong[] = { "040a", "0204" };
    struct avro_schema *as = parse(RECORD("{\"name\":\"b\",\"type\":\"int\"}"));
    struct out data = { 0 }, text = { 0 };
    struct datums datums = { 0 };

    for (size_t i = 0; i < 2; i++) {
        cr_assert_eq(avro_read(schema, as, from_hex(&data, wrong[i]), &datums), -EBADMSG);
        int status = avro_read(schema, as, from_hex(&data, valid[i]), &datums);
        cr_assert_eq(decoded_to_json(status, &datums, &text), 0);
        expect_text(&text, "{\"b\":5}");
    }
    avro_schema_free(as);
    out_done(&data);
    out_done(&text);
    avro_schema_free(schema);
}

TEST(avro, describes_columns)
{
    char *json = quoted(order_schema);
    struct avro_schema *schema = parse(json);
    struct out text = { 0 };

    avro_columns(schema, true, &text);
    expect_text(&text,
        "\"id\" BIGINT, \"count\" BIGINT, \"paid\" BOOLEAN, \"weight\" DOUBLE, \"total\" DOUBLE, "
        "\"raw\" BYTES, \"note\" VARCHAR, \"state\" VARCHAR, \"tags\" ARRAY<VARCHAR>, "
        "\"stock\" MAP<VARCHAR,BIGINT>, \"hash\" BYTES, \"price\" DECIMAL(9,2), "
        "\"tax\" DECIMAL(12,3), \"key\" VARCHAR, \"day\" TIMESTAMP, \"at\" VARCHAR, "
        "\"at_us\" VARCHAR, \"created\" TIMESTAMP, \"changed\" TIMESTAMP, \"local\" TIMESTAMP, "
        "\"previous\" VARCHAR, \"any\" VARCHAR");
    avro_schema_free(schema);
    free(json);
    schema = parse(RECORD("{\"name\":\"a\",\"type\":[\"null\",{\"type\":\"record\",\"name\":\"s\","
                          "\"fields\":[{\"name\":\"b\",\"type\":\"int\"},{\"name\":\"c\",\"type\":"
                          "[\"int\",\"null\",\"long\"]}]}]}"));
    avro_columns(schema, true, &text);
    expect_text(&text, "\"a\" STRUCT<\"b\" BIGINT, \"c\" BIGINT>");
    avro_schema_free(schema);
    out_done(&text);
}

TEST(avro, limits_the_columns_of_a_schema_that_repeats_its_types)
{
    struct out json = { 0 }, text = { 0 };

    /* Each record has two fields of the type before it. */
    out_text(&json,
        "[{\"type\":\"record\",\"name\":\"r0\",\"fields\":[{\"name\":\"a\",\"type\":\"int\"}]}");
    for (int i = 1; i < 60; i++)
        out_printf(&json,
            ",{\"type\":\"record\",\"name\":\"r%d\",\"fields\":["
            "{\"name\":\"a\",\"type\":\"r%d\"},{\"name\":\"b\",\"type\":\"r%d\",\"default\":{}}]}",
            i, i - 1, i - 1);
    out_text(&json, "]");
    *out_add(&json, 1) = 0;
    struct avro_schema *all = parse((const char *)json.data);
    struct avro_schema last = { .root = all->root->fields[59].type };
    avro_columns(&last, false, &text);
    cr_assert_lt(text.len, 2 << 20);
    avro_schema_free(all);
    out_done(&json);
    out_done(&text);
}

TEST(avro, uses_referenced_schemas_and_namespaces)
{
    static const char *const texts[] = { "{\"type\":\"enum\",\"name\":\"a.E\",\"symbols\":[\"X\"]}",
        "{\"type\":\"record\",\"name\":\"R\",\"namespace\":\"a\",\"fields\":["
        "{\"name\":\"e\",\"type\":\"E\"}]}" };
    struct bytes references[] = { bytes_text(texts[0]), bytes_text(texts[1]) };
    struct avro_schema *schema;
    struct out data = { 0 }, text = { 0 };
    char error[200];

    cr_assert_eq(avro_schema_parse(bytes_text("{\"type\":\"array\",\"items\":\"a.R\"}"), references,
                     2, &schema, error, sizeof(error)),
        0);
    cr_assert_eq(avro_to_json(schema, from_hex(&data, "020000"), &text), 0);
    expect_text(&text, "[{\"e\":\"X\"}]");
    avro_schema_free(schema);
    out_done(&data);
    out_done(&text);
}

TEST(avro, refuses_wrong_schemas)
{
    static const struct {
        const char *json, *error;
    } wrong[] = { { "{", "the schema is no valid JSON" },
        { "\"x\"", "the type 'x' is not defined" },
        { "5", "a type is neither a name, an object nor an array" },
        { "{}", "a type has no member 'type'" }, { "[]", "a union has no branches" },
        { "[[\"int\"]]", "a union is a branch of another union" },
        { "{\"type\":\"record\",\"name\":\"r\"}", "the record 'r' has no fields" },
        { "{\"type\":\"record\",\"fields\":[]}", "a record, enum or fixed has no name" },
        { RECORD("{\"type\":\"int\"}"), "a field has no name" },
        { RECORD("{\"name\":\"a\"}"), "the field 'a' has no type" },
        { RECORD("{\"name\":\"a\",\"type\":\"x.y\"}"), "the type 'x.y' is not defined" },
        { "{\"type\":\"fixed\",\"name\":\"f\"}", "the fixed 'f' has no size" },
        { "{\"type\":\"array\"}", "an array has no items, or a map no values" },
        { "[{\"type\":\"fixed\",\"name\":\"f\",\"size\":1},{\"type\":\"fixed\",\"name\":\"f\","
          "\"size\":1}]",
            "the type 'f' is defined twice" } };
    struct avro_schema *schema;
    char error[200];

    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        cr_assert_eq(
            avro_schema_parse(bytes_text(wrong[i].json), NULL, 0, &schema, error, sizeof(error)),
            -EINVAL);
        cr_assert_str_eq(error, wrong[i].error);
    }
}

/* Write a random type. Named types get the numbers from *names on. */
static void random_type(struct random *random, struct out *json, int depth, int *names)
{
    static const char *const simple[] = { "\"int\"", "\"long\"", "\"float\"", "\"double\"",
        "\"bytes\"", "\"string\"", "\"boolean\"", "\"null\"",
        "{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":40,\"scale\":3}",
        "{\"type\":\"long\",\"logicalType\":\"timestamp-micros\"}",
        "[\"null\",\"long\",\"boolean\",{\"type\":\"array\",\"items\":\"string\"}]" };
    uint64_t choice = random_below(random, depth > 0 ? 18 : 11);
    if (choice < ARRAY_COUNT(simple)) {
        out_text(json, simple[choice]);
    } else if (choice < 13) {
        out_text(json,
            choice == 11 ? "{\"type\":\"map\",\"values\":" : "{\"type\":\"array\",\"items\":");
        random_type(random, json, depth - 1, names);
        out_text(json, "}");
    } else if (choice == 13) {
        out_printf(json, "{\"type\":\"fixed\",\"name\":\"n%d\",\"size\":%d}", (*names)++,
            (int)random_below(random, 9));
    } else {
        out_printf(json, "{\"type\":\"record\",\"name\":\"n%d\",\"fields\":[", (*names)++);
        for (int i = 0, count = (int)random_below(random, 6); i < count; i++) {
            out_printf(json, "%s{\"name\":\"f%d\",\"type\":", i ? "," : "", i);
            random_type(random, json, depth - 1, names);
            out_text(json, "}");
        }
        out_text(json, "]}");
    }
}

static void random_text(struct random *random, struct output *json, bool base64)
{
    uint8_t text[12];
    size_t len = random_below(random, sizeof(text));
    for (size_t i = 0; i < len; i++)
        text[i] = (uint8_t)random_below(random, base64 ? 256 : 128);
    cr_assert(base64 ? json_add_base64(json, bytes_of(text, len))
                     : json_add_string(json, bytes_of(text, len)));
}

/* Write a random value of a type, as avro_to_json writes it. */
static void random_value(struct random *random, const struct avro_type *type, struct output *json)
{
    uint64_t bits = random_u64(random) >> random_below(random, 64);
    uint8_t fixed[9] = { 1, 2, 3 };
    switch (type->kind) {
    case AVRO_NULL: json_add_null(json); break;
    case AVRO_BOOLEAN: json_add_bool(json, bits & 1); break;
    case AVRO_INT: json_add_int(json, (int32_t)bits); break;
    case AVRO_LONG:
        if (type->logical == AVRO_TIMESTAMP)
            json_add_time(json, (int64_t)bits / 1000);
        else
            json_add_int(json, (int64_t)bits);
        break;
    case AVRO_FLOAT: json_add_float(json, (float)bits / 7); break;
    case AVRO_DOUBLE: json_add_double(json, (double)bits / 7); break;
    case AVRO_BYTES:
        if (type->logical == AVRO_DECIMAL)
            out_printf(json->out, "%lld.%03d", (long long)bits, (int)(bits % 1000));
        else
            random_text(random, json, true);
        break;
    case AVRO_STRING: random_text(random, json, false); break;
    case AVRO_ENUM: break;
    case AVRO_FIXED: json_add_base64(json, bytes_of(fixed, type->size)); break;
    case AVRO_UNION: random_value(random, type->fields[bits % type->count].type, json); break;
    case AVRO_RECORD:
        output_byte(json, '{');
        for (size_t i = 0; i < type->count; i++) {
            json_add_string(json, type->fields[i].name.text);
            output_byte(json, ':');
            random_value(random, type->fields[i].type, json);
            output_byte(json, ',');
        }
        json_close(json, '}');
        break;
    case AVRO_ARRAY:
    case AVRO_MAP:
        output_byte(json, type->kind == AVRO_MAP ? '{' : '[');
        for (size_t i = 0; i < bits % 4; i++) {
            if (type->kind == AVRO_MAP)
                out_printf(json->out, "\"%zu\":", i);
            random_value(random, type->fields[0].type, json);
            output_byte(json, ',');
        }
        json_close(json, type->kind == AVRO_MAP ? '}' : ']');
        break;
    }
}

TEST(avro, reads_random_records_that_it_writes)
{
    for (uint64_t seed = 0; seed < 3000; seed++) {
        struct random random = random_seeded(seed);
        struct out json = { 0 }, value = { 0 }, data = { 0 }, back = { 0 };
        struct output to = output_to(&value);
        char error[200] = "";
        int names = 0;

        random_type(&random, &json, 4, &names);
        *out_add(&json, 1) = 0;
        struct avro_schema *schema = parse((const char *)json.data);
        random_value(&random, schema->root, &to);
        cr_assert_eq(
            avro_from_json(schema, bytes_of(value.data, value.len), &data, error, sizeof(error)), 0,
            "seed %d: %s", (int)seed, error);
        *out_add(&data, 1) = 0;
        cr_assert_eq(avro_to_json(schema, bytes_of(data.data, data.len - 1), &back), 0, "seed %d",
            (int)seed);
        *out_add(&value, 1) = 0;
        expect_text(&back, (const char *)value.data);
        /* Damaged bytes must not do harm. */
        for (int i = 0; i < 20 && data.len > 1; i++) {
            data.data[random_below(&random, data.len - 1)] = (uint8_t)random_u64(&random);
            if (avro_to_json(schema, bytes_of(data.data, data.len - 1), &back) == 0)
                back.len = 0;
        }
        avro_schema_free(schema);
        out_done(&json);
        out_done(&value);
        out_done(&data);
        out_done(&back);
    }
}
