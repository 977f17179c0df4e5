/*
 * The files that a schema can import although they are not among its `imports`: the
 * well-known types of Protocol Buffers, Google's common types and those of Confluent's registry.
 */
#include "protocol/formats/protobuf/protobuf_schema.h"

#define FILE_OF(package, text) "syntax = \"proto3\"; package " package "; " text
#define PROTOBUF(text)         FILE_OF("google.protobuf", text)
#define TYPE(text)             FILE_OF("google.type", text)
#define DECIMAL                                                                                    \
    FILE_OF("confluent.type", "message Decimal { bytes value = 1; uint32 precision = 2; "          \
                              "int32 scale = 3; }")

static const struct {
    const char *name, *text;
} files[] = {
    { "google/protobuf/timestamp.proto",
        PROTOBUF("message Timestamp { int64 seconds = 1; int32 nanos = 2; }") },
    { "google/protobuf/duration.proto",
        PROTOBUF("message Duration { int64 seconds = 1; int32 nanos = 2; }") },
    { "google/protobuf/wrappers.proto",
        PROTOBUF(
            "message DoubleValue { double value = 1; } message FloatValue { float value = 1; } "
            "message Int64Value { int64 value = 1; } message UInt64Value { uint64 value = 1; } "
            "message Int32Value { int32 value = 1; } message UInt32Value { uint32 value = 1; } "
            "message BoolValue { bool value = 1; } message StringValue { string value = 1; } "
            "message BytesValue { bytes value = 1; }") },
    { "google/protobuf/struct.proto",
        PROTOBUF(
            "enum NullValue { NULL_VALUE = 0; } message Struct { map<string, Value> fields = 1; } "
            "message ListValue { repeated Value values = 1; } "
            "message Value { oneof kind { NullValue null_value = 1; double number_value = 2; "
            "string string_value = 3; bool bool_value = 4; Struct struct_value = 5; "
            "ListValue list_value = 6; } }") },
    { "google/protobuf/any.proto",
        PROTOBUF("message Any { string type_url = 1; bytes value = 2; }") },
    { "google/protobuf/empty.proto", PROTOBUF("message Empty {}") },
    { "google/protobuf/field_mask.proto",
        PROTOBUF("message FieldMask { repeated string paths = 1; }") },
    { "google/protobuf/descriptor.proto", "" }, /* it defines only options, which are skipped */
    { "google/type/date.proto",
        TYPE("message Date { int32 year = 1; int32 month = 2; int32 day = 3; }") },
    { "google/type/timeofday.proto", TYPE("message TimeOfDay { int32 hours = 1; int32 minutes = 2; "
                                          "int32 seconds = 3; int32 nanos = 4; }") },
    { "google/type/datetime.proto",
        TYPE("import \"google/protobuf/duration.proto\"; "
             "message TimeZone { string id = 1; string version = 2; } "
             "message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; "
             "int32 minutes = 5; int32 seconds = 6; int32 nanos = 7; oneof time_offset { "
             "google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }") },
    { "google/type/dayofweek.proto",
        TYPE(
            "enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED = 0; MONDAY = 1; TUESDAY = 2; WEDNESDAY = 3; "
            "THURSDAY = 4; FRIDAY = 5; SATURDAY = 6; SUNDAY = 7; }") },
    { "google/type/month.proto",
        TYPE("enum Month { MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2; MARCH = 3; APRIL = 4; "
             "MAY = 5; JUNE = 6; JULY = 7; AUGUST = 8; SEPTEMBER = 9; OCTOBER = 10; NOVEMBER = 11; "
             "DECEMBER = 12; }") },
    { "google/type/money.proto",
        TYPE("message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }") },
    { "google/type/latlng.proto",
        TYPE("message LatLng { double latitude = 1; double longitude = 2; }") },
    { "google/type/decimal.proto", TYPE("message Decimal { string value = 1; }") },
    { "google/type/fraction.proto",
        TYPE("message Fraction { int64 numerator = 1; int64 denominator = 2; }") },
    { "confluent/meta.proto", "" }, /* empty: it defines only options */
    { "confluent/type/decimal.proto", DECIMAL },
    { "confluent/types/decimal.proto", "import \"confluent/type/decimal.proto\";" },
};

struct bytes protobuf_builtin(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        if (bytes_equal_text(name, files[i].name))
            return bytes_text(files[i].text);
    }
    return bytes_of(NULL, 0);
}
