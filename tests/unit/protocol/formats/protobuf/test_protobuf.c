/* Protobuf: schemas, and messages in both directions. */
#include "protocol/formats/protobuf/protobuf.h"

#include <errno.h>
#include <stdio.h>

#include "protocol/base/random.h"
#include "protocol/formats/json/json_write.h"
#include "protocol/formats/protobuf/protobuf_schema.h"
#include "tests/unit/protocol/formats/formats_test.h"

static struct protobuf_schema *parse(const char *text)
{
    struct protobuf_schema *schema = NULL;
    char error[300] = "";
    cr_assert_eq(protobuf_schema_parse(bytes_text(text), NULL, 0, &schema, error, sizeof(error)), 0,
        "%s", error);
    return schema;
}

/* Convert bytes of the first message to JSON, and expect this text. */
static void expect_json(const char *schema_text, const char *hex, const char *json)
{
    struct protobuf_schema *schema = parse(schema_text);
    struct out data = { 0 }, text = { 0 };
    const struct protobuf_message *message = protobuf_message_by_name(schema, NULL);

    cr_assert_eq(
        protobuf_to_json(message, bytes_or_empty(from_hex(&data, hex)), &text), 0, "%s", hex);
    expect_text(&text, json);
    out_done(&data);
    out_done(&text);
    protobuf_schema_free(schema);
}

/* Convert JSON to bytes, and expect these. */
static void expect_data(const char *schema_text, const char *json, const char *hex)
{
    struct protobuf_schema *schema = parse(schema_text);
    struct out data = { 0 }, expected = { 0 };
    char error[200] = "";

    cr_assert_eq(protobuf_from_json(protobuf_message_by_name(schema, NULL), bytes_text(json), &data,
                     error, sizeof(error)),
        0, "%s", error);
    expect_bytes(bytes_of(data.data, data.len), from_hex(&expected, hex));
    out_done(&data);
    out_done(&expected);
    protobuf_schema_free(schema);
}

/* Expect that JSON is refused with this message. */
static void expect_error(const char *schema_text, const char *json, const char *expected)
{
    struct protobuf_schema *schema = parse(schema_text);
    struct out data = { 0 };
    char error[200] = "";

    out_text(&data, "old");
    cr_assert_eq(protobuf_from_json(protobuf_message_by_name(schema, NULL), bytes_text(json), &data,
                     error, sizeof(error)),
        -EINVAL);
    cr_assert_str_eq(error, expected);
    expect_text(&data, "old");
    out_done(&data);
    protobuf_schema_free(schema);
}

/* A message with all types, and its bytes, which protobuf 7.37.1 for Python has written. */
static const char order_schema[] =
    "syntax = \"proto3\";\n"
    "package shop;\n"
    "import \"google/protobuf/timestamp.proto\";\n"
    "import \"google/protobuf/wrappers.proto\";\n"
    "import \"google/protobuf/struct.proto\";\n"
    "// An order.\n"
    "message Order {\n"
    "  reserved 100 to 200, 300;\n"
    "  enum State { NEW = 0; SENT = 1; LOST = -1; }\n"
    "  message Item { string name = 1; int32 count = 2; repeated Item parts = 3; }\n"
    "  double a = 1; float b = 2; int32 c = 3; int64 d = 4; uint32 e = 5; uint64 f = 6;\n"
    "  sint32 g = 7; sint64 h = 8; fixed32 i = 9; fixed64 j = 10; sfixed32 k = 11; sfixed64 l = "
    "12;\n"
    "  bool m = 13; string n = 14; bytes o = 15; State state = 16;\n"
    "  repeated int32 packed = 17; repeated int32 single = 18 [packed = false];\n"
    "  repeated string tags = 19; Item item = 20; repeated Item items = 21;\n"
    "  map<string, int64> stock = 22; map<int32, Item> by_id = 23;\n"
    "  oneof pay { string card = 24; int32 cash = 25; Item goods = 26; }\n"
    "  optional int32 maybe = 27; optional string unset = 28;\n"
    "  google.protobuf.Timestamp created = 29; google.protobuf.Int64Value wrapped = 30;\n"
    "  google.protobuf.StringValue no_wrapped = 31; google.protobuf.Struct any = 32;\n"
    "  repeated State states = 33; int32 zero = 34;\n"
    "  google.protobuf.Value value = 536870911 [(x) = { a: [1, 2] }, deprecated = true];\n"
    "}\n"
    "message Other { int32 a = 1; message Inner { int32 b = 1; } }\n";
static const char order_hex[] =
    "09555555555555d53f15cdcccc3d18ffffffffffffffffff01208080808080808080800128ffffffff0f30ff"
    "ffffffffffffffff01380940ffffffffffffffffff014d0100000051ffffffffffffffff5dffffffff61feff"
    "ffffffffffff6801720368c3a97a0200ff8001018a010d01ffffffffffffffffff01ac029001049001059a01"
    "01789a01009a010179a2010a0a01691a050a01701002aa01021001aa0100b201050a016b1000ba010b080712"
    "070a05736576656ec2010476697361d80100ea010b08a0a5f7cb0610c0a9d33af2010082022a0a280a017312"
    "2332210a0911000000000000f83f0a0208000a0220010a0c2a0a0a080a017812031a01798a020c0001ffffff"
    "ffffffffffff01faffffff0f020800";
static const char order_json[] =
    "{\"a\":0.3333333333333333,\"b\":0.1,\"c\":-1,\"d\":-9223372036854775808,\"e\":4294967295,"
    "\"f\":18446744073709551615,\"g\":-5,\"h\":-9223372036854775808,\"i\":1,"
    "\"j\":18446744073709551615,\"k\":-1,\"l\":-2,\"m\":true,\"n\":\"h\xc3\xa9\",\"o\":\"AP8=\","
    "\"state\":\"SENT\",\"packed\":[1,-1,300],\"single\":[4,5],\"tags\":[\"x\",\"\",\"y\"],"
    "\"item\":{\"name\":\"i\",\"count\":0,\"parts\":[{\"name\":\"p\",\"count\":2,\"parts\":[]}]},"
    "\"items\":[{\"name\":\"\",\"count\":1,\"parts\":[]},{\"name\":\"\",\"count\":0,\"parts\":[]}],"
    "\"stock\":{\"k\":0},\"by_id\":{\"7\":{\"name\":\"seven\",\"count\":0,\"parts\":[]}},"
    "\"card\":\"visa\",\"cash\":null,\"goods\":null,\"maybe\":0,\"unset\":null,"
    "\"created\":\"2026-01-31T10:00:00.123Z\",\"wrapped\":0,\"no_wrapped\":null,"
    "\"any\":{\"s\":[1.5,null,true,{\"x\":\"y\"}]},\"states\":[\"NEW\",\"SENT\",\"LOST\"],"
    "\"zero\":0,\"value\":null}";

TEST(protobuf, converts_all_types)
{
    char last[sizeof(order_hex)];

    expect_json(order_schema, order_hex, order_json);
    /* A null in the field `value` means that it is not set, so the last eight bytes are missing. */
    memcpy(last, order_hex, sizeof(order_hex));
    last[sizeof(last) - 1 - 2 * 8] = 0;
    expect_data(order_schema, order_json, last);
}

/* Convert damaged data, which can still be a message. */
static void convert_damaged(
    const struct protobuf_message *message, struct bytes data, struct out *text)
{
    text->len = 0;
    out_text(text, "old");
    int r = protobuf_to_json(message, data, text);
    cr_assert(r == 0 || r == -EBADMSG, "%d", r);
    cr_assert(r == 0 || text->len == strlen("old"), "%zu bytes", text->len);
}

TEST(protobuf, survives_damaged_messages)
{
    struct protobuf_schema *schema = parse(order_schema);
    const struct protobuf_message *message = protobuf_message_by_name(schema, NULL);
    struct random random = random_seeded(1);
    struct out data = { 0 }, text = { 0 };
    struct bytes whole = from_hex(&data, order_hex);

    for (size_t len = 0; len < whole.len; len++) {
        /* A copy of this length lets AddressSanitizer see a read past its end. */
        uint8_t *part = malloc(len + 1);
        memcpy(part + 1, whole.data, len);
        convert_damaged(message, bytes_of(part + 1, len), &text);
        for (int i = 0; i < 100 && len; i++) {
            part[1 + random_below(&random, len)] = (uint8_t)random_u64(&random);
            convert_damaged(message, bytes_of(part + 1, len), &text);
        }
        free(part);
    }
    out_done(&data);
    out_done(&text);
    protobuf_schema_free(schema);
}

#define PROTO3(text) "syntax = \"proto3\"; message M { " text " }"
#define PROTO2(text) "syntax = \"proto2\"; message M { " text " }"

TEST(protobuf, reads_fields_in_any_order)
{
    const char *schema = PROTO3("int32 a = 1; repeated int32 b = 2; M c = 3; "
                                "oneof o { int32 d = 4; M e = 5; }");

    /* The last value counts, lists are joined whether packed or not, and messages are merged. */
    expect_json(schema,
        "1002"
        "0801"
        "1a020805"
        "120203041005"
        "1a021007"
        "0802",
        "{\"a\":2,\"b\":[2,3,4,5],\"c\":{\"a\":5,\"b\":[7],\"c\":null,\"d\":null,\"e\":null},"
        "\"d\":null,\"e\":null}");
    /* A oneof has the last field that was set; what it had before is gone. */
    expect_json(schema,
        "2001"
        "2a00",
        "{\"a\":0,\"b\":[],\"c\":null,\"d\":null,\"e\":{\"a\":0,\"b\":[],\"c\":null,\"d\":null,"
        "\"e\":null}}");
    expect_json(schema,
        "2a020801"
        "2001"
        "2a021001",
        "{\"a\":0,\"b\":[],\"c\":null,\"d\":null,\"e\":{\"a\":0,\"b\":[1],\"c\":null,\"d\":null,"
        "\"e\":null}}");
}

TEST(protobuf, skips_unknown_fields)
{
    const char *schema = PROTO3("int32 a = 1;");

    expect_json(schema,
        "5001"
        "5100000000000000005202ffff5500000000"
        "0807",
        "{\"a\":7}");
    expect_json(schema,
        "53"
        "5b5c"
        "0801"
        "54"
        "0807",
        "{\"a\":7}"); /* groups, one in the other */
    expect_json(schema,
        "0a020102"
        "0807",
        "{\"a\":7}"); /* a field with another wire type */
    expect_json(schema, "", "{\"a\":0}");
}

/* Expect that bytes are refused. */
static void expect_refused(const char *schema_text, const char *hex)
{
    struct protobuf_schema *schema = parse(schema_text);
    struct out data = { 0 }, text = { 0 };

    cr_assert_eq(
        protobuf_to_json(protobuf_message_by_name(schema, NULL), from_hex(&data, hex), &text),
        -EBADMSG, "%s", hex);
    out_done(&data);
    out_done(&text);
    protobuf_schema_free(schema);
}

TEST(protobuf, refuses_hostile_bytes)
{
    const char *schema = PROTO3("int32 a = 1; M m = 2; string s = 3; repeated fixed32 f = 4;");

    expect_refused(schema, "08");
    expect_refused(schema, "0001");
    expect_refused(schema, "12ffffffff0f");
    expect_refused(schema, "1a01ff");
    expect_refused(schema, "2203010203");
    expect_refused(schema, "53");
    expect_refused(schema, "535c");
    expect_refused(schema, "54");
    expect_refused(schema, "0f");
    expect_refused(schema, "08ffffffffffffffffff7f");
}

TEST(protobuf, limits_the_depth)
{
    struct protobuf_schema *schema = parse(PROTO3("M m = 1;"));
    const struct protobuf_message *message = protobuf_message_by_name(schema, NULL);
    struct out data = { 0 }, text = { 0 }, json = { 0 };
    uint8_t deeper[200] = { 0x0a };
    char error[200];

    for (int i = 1; i < FORMATS_DEPTH_MAX; i++)
        out_text(&json, "{\"m\":");
    out_text(&json, "{}");
    for (int i = 1; i < FORMATS_DEPTH_MAX; i++)
        out_text(&json, "}");
    cr_assert_eq(
        protobuf_from_json(message, bytes_of(json.data, json.len), &data, error, sizeof(error)), 0);
    cr_assert_eq(protobuf_to_json(message, bytes_of(data.data, data.len), &text), 0);
    /* One level more, in both directions. */
    cr_assert_eq(data.len, 2 * (FORMATS_DEPTH_MAX - 1));
    deeper[1] = (uint8_t)data.len;
    memcpy(deeper + 2, data.data, data.len);
    cr_assert_eq(protobuf_to_json(message, bytes_of(deeper, data.len + 2), &text), -EBADMSG);
    text.len = 0;
    out_text(&text, "{\"m\":");
    out_bytes(&text, json.data, json.len);
    out_text(&text, "}");
    cr_assert_eq(
        protobuf_from_json(message, bytes_of(text.data, text.len), &data, error, sizeof(error)),
        -EINVAL);
    cr_assert(strstr(error, "is nested too deeply"), "%s", error);
    out_done(&data);
    out_done(&text);
    out_done(&json);
    protobuf_schema_free(schema);
}

TEST(protobuf, reads_many_scattered_items)
{
    struct protobuf_schema *schema = parse(PROTO3("repeated int32 a = 1; repeated int32 b = 2;"));
    struct out data = { 0 }, text = { 0 };

    for (int i = 0; i < 1000000; i++)
        out_bytes(&data, "\x08\x01\x10\x02", 4);
    cr_assert_eq(protobuf_to_json(
                     protobuf_message_by_name(schema, NULL), bytes_of(data.data, data.len), &text),
        0);
    cr_assert_eq(text.len, 2 * (2000000 + 5) + 3);
    out_done(&data);
    out_done(&text);
    protobuf_schema_free(schema);
}

TEST(protobuf, knows_defaults_of_proto2)
{
    const char *schema =
        PROTO2("required int32 a = 1; optional int32 b = 2; "
               "optional int32 c = 3 [default = -0x10]; "
               "optional string d = 4 [json_name = \"x\", default = \"a\\n\\x41\"]; "
               "optional double e = 5 [default = inf]; "
               "optional E f = 6 [default = Y]; repeated int32 g = 7; "
               "repeated int32 h = 8 [packed = true]; enum E { X = 1; Y = 2; } "
               "extensions 100 to max; extend M { optional int32 i = 100; }");

    expect_json(schema, "0801",
        "{\"a\":1,\"b\":null,\"c\":-16,\"d\":\"a\\nA\",\"e\":\"Infinity\",\"f\":\"Y\",\"g\":[],"
        "\"h\":[]}");
    expect_data(schema, "{\"a\":0,\"b\":0,\"g\":[1,2],\"h\":[1,2]}",
        "08001000380138024202"
        "0102");
    expect_error(schema, "{\"b\":1}", "the field 'a' is missing");
}

TEST(protobuf, converts_unknown_enum_values_and_numbers_in_strings)
{
    const char *schema = PROTO3("enum E { A = 0; B = 1; } E e = 1; int64 n = 2; uint64 u = 3;");

    expect_json(schema, "0805", "{\"e\":\"5\",\"n\":0,\"u\":0}");
    expect_data(schema, "{\"e\":\"5\",\"n\":\"-1\",\"u\":\"18446744073709551615\"}",
        "080510ffffffffffffffffff0118ffffffffffffffffff01");
    expect_data(schema, "{\"e\":\"B\",\"n\":3.0}", "08011003");
    expect_error(schema, "{\"e\":\"C\"}", "the field 'e' must be a name of the enum, not \"C\"");
    expect_error(
        schema, "{\"u\":-1}", "the field 'u' must be an integer from 0 to 2^64 - 1, not -1");
    expect_error(schema, "{\"x\":-1}", "the field 'x' is not in the schema");
}

TEST(protobuf, accepts_one_field_of_a_oneof)
{
    const char *schema = PROTO3("oneof o { int32 a = 1; int32 b = 2; } oneof p { int32 c = 3; }");

    expect_data(schema, "{\"a\":0,\"b\":null,\"c\":0}", "08001800");
    expect_error(schema, "{\"a\":1,\"b\":2}", "the record has two values for the same oneof");
}

TEST(protobuf, writes_long_messages)
{
    struct protobuf_schema *schema = parse(PROTO3("M m = 1; string s = 2;"));
    const struct protobuf_message *message = protobuf_message_by_name(schema, NULL);
    struct out json = { 0 }, data = { 0 }, text = { 0 };
    char error[200], letters[20000];

    memset(letters, 'x', sizeof(letters));
    for (int len = 100; len < 20000; len *= 2) {
        json.len = data.len = text.len = 0;
        out_printf(&json, "{\"m\":{\"m\":null,\"s\":\"%.*s\"},\"s\":\"\"}", len, letters);
        cr_assert_eq(
            protobuf_from_json(message, bytes_of(json.data, json.len), &data, error, sizeof(error)),
            0);
        cr_assert_eq(protobuf_to_json(message, bytes_of(data.data, data.len), &text), 0);
        expect_bytes(bytes_of(text.data, text.len), bytes_of(json.data, json.len));
    }
    out_done(&json);
    out_done(&data);
    out_done(&text);
    protobuf_schema_free(schema);
}

TEST(protobuf, finds_messages)
{
    struct protobuf_schema *schema = parse(order_schema);
    const struct protobuf_message *inner = protobuf_message_by_name(schema, "shop.Other.Inner");
    int32_t indexes[FORMATS_DEPTH_MAX];

    cr_assert_not_null(inner);
    cr_assert_eq(protobuf_message_by_name(schema, "Other.Inner"), inner);
    cr_assert_eq(protobuf_message_indexes(inner, indexes), 2);
    cr_assert_eq(indexes[0], 1);
    cr_assert_eq(indexes[1], 0);
    cr_assert_eq(protobuf_message_by_indexes(schema, indexes, 2), inner);
    indexes[1] = 1;
    cr_assert_null(protobuf_message_by_indexes(schema, indexes, 2));
    cr_assert_null(protobuf_message_by_indexes(schema, indexes, 0));
    cr_assert_null(protobuf_message_by_name(schema, "ther"));
    cr_assert_null(protobuf_message_by_name(schema, "shop.Order.State"));
    protobuf_schema_free(schema);
}

TEST(protobuf, describes_columns)
{
    struct protobuf_schema *schema = parse(order_schema);
    struct out text = { 0 };

    protobuf_columns(protobuf_message_by_name(schema, NULL), &text);
    expect_text(&text,
        "\"a\" DOUBLE, \"b\" DOUBLE, \"c\" BIGINT, \"d\" BIGINT, \"e\" BIGINT, \"f\" BIGINT, "
        "\"g\" BIGINT, \"h\" BIGINT, \"i\" BIGINT, \"j\" BIGINT, \"k\" BIGINT, \"l\" BIGINT, "
        "\"m\" BOOLEAN, \"n\" VARCHAR, \"o\" BYTES, \"state\" VARCHAR, \"packed\" ARRAY<BIGINT>, "
        "\"single\" ARRAY<BIGINT>, \"tags\" ARRAY<VARCHAR>, "
        "\"item\" STRUCT<\"name\" VARCHAR, \"count\" BIGINT, \"parts\" ARRAY<VARCHAR>>, "
        "\"items\" ARRAY<STRUCT<\"name\" VARCHAR, \"count\" BIGINT, \"parts\" ARRAY<VARCHAR>>>, "
        "\"stock\" MAP<VARCHAR,BIGINT>, "
        "\"by_id\" MAP<VARCHAR,STRUCT<\"name\" VARCHAR, \"count\" BIGINT, \"parts\" "
        "ARRAY<VARCHAR>>>, "
        "\"card\" VARCHAR, \"cash\" BIGINT, "
        "\"goods\" STRUCT<\"name\" VARCHAR, \"count\" BIGINT, \"parts\" ARRAY<VARCHAR>>, "
        "\"maybe\" BIGINT, \"unset\" VARCHAR, \"created\" TIMESTAMP, \"wrapped\" BIGINT, "
        "\"no_wrapped\" VARCHAR, \"any\" VARCHAR, \"states\" ARRAY<VARCHAR>, \"zero\" BIGINT, "
        "\"value\" VARCHAR");
    out_done(&text);
    protobuf_schema_free(schema);
}

/* Only the messages of the built-in files have a JSON form of their own. */
TEST(protobuf, treats_messages_named_like_built_in_ones_as_others)
{
    static const struct {
        const char *fields, *columns, *hex, *json;
    } cases[] = {
        { "BoolValue b = 1; } message BoolValue { BoolValue value = 1; }",
            "\"b\" STRUCT<\"value\" VARCHAR>", "0a020a00", "{\"b\":{\"value\":{\"value\":null}}}" },
        { "BoolValue b = 1; } message BoolValue {}", "\"b\" VARCHAR", "0a00", "{\"b\":{}}" },
        { "Value v = 1; } message Value { int32 a = 1; }", "\"v\" STRUCT<\"a\" BIGINT>", "0a020805",
            "{\"v\":{\"a\":5}}" },
        { "Timestamp t = 1; } message Timestamp { string s = 1; }", "\"t\" STRUCT<\"s\" VARCHAR>",
            "0a030a0178", "{\"t\":{\"s\":\"x\"}}" },
        { "NullValue n = 1; } enum NullValue { A = 0; B = 1; }", "\"n\" VARCHAR", "0801",
            "{\"n\":\"B\"}" },
        /* The import does not make the rest of the schema built in. */
        { "BoolValue b = 1; } import \"google/protobuf/timestamp.proto\"; message BoolValue {}",
            "\"b\" VARCHAR", "0a00", "{\"b\":{}}" },
    };
    struct out schema_text = { 0 }, text = { 0 };

    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        schema_text.len = 0;
        out_printf(&schema_text, "syntax = \"proto3\"; package google.protobuf; message M { %s",
            cases[i].fields);
        *out_add(&schema_text, 1) = 0;
        struct protobuf_schema *schema = parse((const char *)schema_text.data);
        protobuf_columns(protobuf_message_by_name(schema, "google.protobuf.M"), &text);
        expect_text(&text, cases[i].columns);
        protobuf_schema_free(schema);
        expect_json((const char *)schema_text.data, cases[i].hex, cases[i].json);
        expect_data((const char *)schema_text.data, cases[i].json, cases[i].hex);
    }
    out_done(&schema_text);
    out_done(&text);
}

TEST(protobuf, reads_imports)
{
    const struct protobuf_file imports[] = {
        { bytes_text("b.proto"), bytes_text("syntax=\"proto3\"; package p.q; import \"c.proto\"; "
                                            "message B { C c = 1; enum E { Z = 0; } }") },
        { bytes_text("c.proto"), bytes_text("syntax=\"proto3\"; package p; import \"b.proto\"; "
                                            "message C { int32 n = 1; }") },
    };
    struct protobuf_schema *schema;
    struct out data = { 0 }, text = { 0 };
    char error[200] = "";

    cr_assert_eq(protobuf_schema_parse(
                     bytes_text("import public 'b.proto'; import \"c.proto\"; package p.r; "
                                "message A { optional q.B b = 1; optional .p.q.B.E e = 2; }"),
                     imports, 2, &schema, error, sizeof(error)),
        0, "%s", error);
    cr_assert_eq(protobuf_to_json(protobuf_message_by_name(schema, NULL),
                     from_hex(&data, "0a040a020805"
                                     "1000"),
                     &text),
        0);
    expect_text(&text, "{\"b\":{\"c\":{\"n\":5}},\"e\":\"Z\"}");
    out_done(&data);
    out_done(&text);
    protobuf_schema_free(schema);
}

TEST(protobuf, refuses_wrong_schemas)
{
    static const struct {
        const char *text, *error;
    } wrong[] = {
        { PROTO2("optional group Old = 1 { }"),
            "the schema, line 1: the group 'Old' is not supported; use a message" },
        { "syntax = \"proto4\";",
            "the schema, line 1: the syntax 'proto4' is not supported, only proto2 and proto3" },
        { "edition = \"2077\";",
            "the schema, line 1: the edition '2077' is not supported, only 2023" },
        { "\n\nmessage M {", "the schema, line 3: a field expected, but the file ends" },
        { "\nmessage M { int32 a 1; }", "the schema, line 2: '=' expected, not '1'" },
        { "message M { int32 a = 0; }", "the schema, line 1: a field has the number 0" },
        { "message M { X a = 1; }", "the type 'X' of the field 'M.a' is not defined" },
        { "message M { int32 a = 1; int32 b = 1; }", "two fields of 'M' have the number 1" },
        { "message M {} enum M { A = 0; }", "the schema, line 1: 'M' is defined twice" },
        { "enum E { }", "the schema, line 1: an enum has no values" },
        { "import \"x.proto\";", "the schema, line 1: the import 'x.proto' is missing" },
        { "/* x", "the schema, line 1: a comment has no end" },
        { "import \"x", "the schema, line 1: a string has no end" },
        { "hello", "the schema, line 1: a statement begins with 'hello'" },
        { "option x = { ", "the schema, line 1: ';' expected, but the file ends" },
    };
    struct protobuf_schema *schema;
    struct out deep = { 0 };
    char error[300];

    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        cr_assert_eq(protobuf_schema_parse(
                         bytes_text(wrong[i].text), NULL, 0, &schema, error, sizeof(error)),
            -EINVAL, "%s", wrong[i].text);
        cr_assert_str_eq(error, wrong[i].error);
    }
    for (int i = 0; i < 10000; i++)
        out_text(&deep, "message M { ");
    cr_assert_eq(protobuf_schema_parse(
                     bytes_of(deep.data, deep.len), NULL, 0, &schema, error, sizeof(error)),
        -EINVAL);
    cr_assert_str_eq(error, "the schema, line 1: the messages are nested too deeply");
    out_done(&deep);
}

/* Write a random message: its fields, and the messages that they use, which come after it. */
static void random_schema(struct random *random, struct out *text, int messages)
{
    static const char *const types[] = { "double", "float", "int32", "int64", "uint32", "uint64",
        "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool", "string",
        "bytes" };
    out_text(text, "syntax = \"proto3\";");
    for (int i = 0; i < messages; i++) {
        out_printf(text, "message M%d {", i);
        for (int j = 0, count = (int)random_below(random, 8); j < count; j++) {
            static const char *const labels[] = { "", "", "optional ", "repeated " };
            const char *label = labels[random_below(random, 4)];
            if (i + 1 < messages && random_chance(random, 1, 3))
                out_printf(text, "%sM%d f%d = %d;", label,
                    (int)random_between(random, i + 1, messages - 1), j, (j + 1) * (i + 1));
            else
                out_printf(text, "%s%s f%d = %d;", label, types[random_below(random, 15)], j,
                    (j + 1) * (i + 1));
        }
        out_text(text, "}");
    }
}

static void random_message(
    struct random *random, const struct protobuf_message *message, struct output *json);

static void random_value(
    struct random *random, const struct protobuf_field *field, struct output *json)
{
    uint64_t bits = random_u64(random) >> random_below(random, 64);
    switch (field->kind) {
    case PROTOBUF_DOUBLE: json_add_double(json, (double)bits / 7); break;
    case PROTOBUF_FLOAT: json_add_float(json, (float)bits / 7); break;
    case PROTOBUF_INT32:
    case PROTOBUF_SINT32:
    case PROTOBUF_SFIXED32: json_add_int(json, (int32_t)bits); break;
    case PROTOBUF_INT64:
    case PROTOBUF_SINT64:
    case PROTOBUF_SFIXED64: json_add_int(json, (int64_t)bits); break;
    case PROTOBUF_UINT32:
    case PROTOBUF_FIXED32: json_add_uint(json, (uint32_t)bits); break;
    case PROTOBUF_UINT64:
    case PROTOBUF_FIXED64: json_add_uint(json, bits); break;
    case PROTOBUF_BOOL: json_add_bool(json, bits & 1); break;
    case PROTOBUF_STRING: json_add_string(json, bytes_of("\"\0\nabcde", bits % 8)); break;
    case PROTOBUF_BYTES: json_add_base64(json, bytes_of(&bits, bits % 8)); break;
    case PROTOBUF_MESSAGE: random_message(random, field->message, json); break;
    case PROTOBUF_ENUM: break;
    }
}

/* Write a random message as protobuf_to_json writes it. */
static void random_message(
    struct random *random, const struct protobuf_message *message, struct output *json)
{
    output_byte(json, '{');
    for (const struct protobuf_field *field = message->fields; field; field = field->next) {
        json_add_string(json, field->name.text);
        output_byte(json, ':');
        if (field->repeated) {
            output_byte(json, '[');
            for (uint64_t i = random_below(random, 3); i > 0; i--) {
                random_value(random, field, json);
                output_byte(json, ',');
            }
            json_close(json, ']');
        } else if (!field->implicit && random_chance(random, 1, 3)) {
            json_add_null(json);
        } else {
            random_value(random, field, json);
        }
        output_byte(json, ',');
    }
    json_close(json, '}');
}

TEST(protobuf, reads_random_messages_that_it_writes)
{
    for (uint64_t seed = 0; seed < 2000; seed++) {
        struct random random = random_seeded(seed);
        struct out text = { 0 }, value = { 0 }, data = { 0 }, back = { 0 };
        struct output to = output_to(&value);
        char error[200] = "";

        random_schema(&random, &text, 5);
        *out_add(&text, 1) = 0;
        struct protobuf_schema *schema = parse((const char *)text.data);
        const struct protobuf_message *message = protobuf_message_by_name(schema, NULL);
        random_message(&random, message, &to);
        cr_assert_eq(protobuf_from_json(
                         message, bytes_of(value.data, value.len), &data, error, sizeof(error)),
            0, "seed %d: %s", (int)seed, error);
        cr_assert_eq(
            protobuf_to_json(message, bytes_or_empty(bytes_of(data.data, data.len)), &back), 0,
            "seed %d", (int)seed);
        *out_add(&value, 1) = 0;
        expect_text(&back, (const char *)value.data);
        protobuf_schema_free(schema);
        out_done(&text);
        out_done(&value);
        out_done(&data);
        out_done(&back);
    }
}

TEST(protobuf, reads_editions_and_map_entries)
{
    expect_json("edition = \"2023\"; message M { int32 a = 1; int32 b = 2 [features.field_presence "
                "= IMPLICIT]; }",
        "", "{\"a\":null,\"b\":0}");
    expect_json(
        "edition = \"2023\"; option features.field_presence = IMPLICIT; message M { int32 a = 1; "
        "int32 b = 2 [deprecated = true, features.field_presence = EXPLICIT]; }",
        "", "{\"a\":0,\"b\":null}");
    expect_json("message M { repeated E m = 1; message E { option map_entry = true; optional "
                "string key = 1; "
                "optional int32 value = 2; } }",
        "0a030a016b", "{\"m\":{\"k\":0}}");
}

TEST(protobuf, has_the_files_that_serializers_do_not_register)
{
    static const char *const names[] = { "type/calendar_period", "type/color", "type/expr",
        "type/interval", "type/localized_text", "type/phone_number", "type/postal_address",
        "type/quaternion", "protobuf/api", "protobuf/source_context", "protobuf/type" };
    char text[200];
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        (void)snprintf(text, sizeof(text),
            "import \"google/%s.proto\"; message M { optional int32 n = 1; }", names[i]);
        expect_json(text, "0801", "{\"n\":1}");
    }
    expect_json("import \"google/protobuf/descriptor.proto\"; message M { optional int32 n = 1; "
                "optional google.protobuf.FieldDescriptorProto.Type kind = 2; }",
        "0801", "{\"n\":1,\"kind\":null}");
}

/* confluent-kafka for Python writes the indexes 0, 1 for this message. */
TEST(protobuf, finds_a_message_whose_index_counts_map_entries)
{
    static const int32_t indexes[] = { 0, 1 };
    struct protobuf_schema *schema = parse("message M { map<string, int32> m = 1; message In {} }");
    cr_assert_eq(
        protobuf_message_by_indexes(schema, indexes, 2), protobuf_message_by_name(schema, "M.In"));
    protobuf_schema_free(schema);
}
