/* formats_test.h - bytes from hexadecimal text and comparisons, for tests of record formats. */
#ifndef TESTS_UNIT_PROTOCOL_FORMATS_FORMATS_TEST_H
#define TESTS_UNIT_PROTOCOL_FORMATS_FORMATS_TEST_H

#include "protocol/formats/avro/avro.h"
#include "protocol/formats/json/datum_json.h"
#include "protocol/formats/protobuf/protobuf.h"
#include "tests/test.h"

/* Append the bytes of a hexadecimal text. */
static inline struct bytes from_hex(struct out *out, const char *hex)
{
    size_t from = out->len;
    for (; *hex; hex += 2) {
        int high = hex_value(hex[0]), low = hex_value(hex[1]);
        cr_assert(high >= 0 && low >= 0);
        *out_add(out, 1) = (uint8_t)(high << 4 | low);
    }
    return out->len > from ? bytes_of(out->data + from, out->len - from) : bytes_of("", 0);
}

/* Append a decoded record as JSON unless `status` is an error, and free it. */
static inline int decoded_to_json(int status, struct datums *datums, struct out *json)
{
    if (!status)
        status = datum_to_json(datums->values, json);
    datums_done(datums);
    return status;
}

static inline int avro_to_json(
    const struct avro_schema *schema, struct bytes data, struct out *json)
{
    struct datums datums = { 0 };
    return decoded_to_json(avro_read(schema, NULL, data, &datums), &datums, json);
}

static inline int protobuf_to_json(
    const struct protobuf_message *message, struct bytes data, struct out *json)
{
    struct datums datums = { 0 };
    return decoded_to_json(protobuf_read(message, NULL, data, &datums), &datums, json);
}

/* Compare what was written with `expected`, and empty the buffer. */
static inline void expect_text(struct out *out, const char *expected)
{
    cr_assert(bytes_equal_text(bytes_of(out->data, out->len), expected), "'%.*s' is not '%s'",
        (int)out->len, (const char *)out->data, expected);
    out->len = 0;
}

static inline void expect_bytes(struct bytes got, struct bytes expected)
{
    for (size_t i = 0; i < got.len && i < expected.len; i++)
        cr_assert_eq(got.data[i], expected.data[i], "byte %zu: %02x, expected %02x", i, got.data[i],
            expected.data[i]);
    cr_assert_eq(got.len, expected.len);
}

#endif
