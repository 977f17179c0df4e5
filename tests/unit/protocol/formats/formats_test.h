/* formats_test.h - bytes from hexadecimal text and comparisons, for tests of record formats. */
#ifndef TESTS_UNIT_PROTOCOL_FORMATS_FORMATS_TEST_H
#define TESTS_UNIT_PROTOCOL_FORMATS_FORMATS_TEST_H

#include "protocol/base/bytes.h"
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
