/* test_console.c - the parts of `millrace console` that need no cluster: checks of the host,
 * positions, and the JSON of records. */
#include <arpa/inet.h>
#include <errno.h>

#include "protocol/base/mem.h"
#include "tests/test.h"
#include "tools/console/guard.h"
#include "tools/console/routes/position.h"
#include "tools/console/routes/value.h"

static void expect(struct out *out, const char *text)
{
    cr_assert(bytes_equal_text(bytes_of(out->data, out->len), text), "%.*s is not %s",
        (int)out->len, (const char *)out->data, text);
    out_done(out);
}

/* ---- the host ------------------------------------------------------------------------------- */

static void set_address(struct guard *guard, const char *address)
{
    struct sockaddr_storage own = { 0 };
    struct sockaddr_in *four = (struct sockaddr_in *)&own;
    struct sockaddr_in6 *six = (struct sockaddr_in6 *)&own;

    if (inet_pton(AF_INET, address, &four->sin_addr) == 1) {
        four->sin_family = AF_INET;
        four->sin_port = htons(8080);
    } else {
        cr_assert_eq(inet_pton(AF_INET6, address, &six->sin6_addr), 1);
        six->sin6_family = AF_INET6;
        six->sin6_port = htons(8080);
    }
    guard_set(guard, "box.example", &own);
    cr_assert_str_eq(guard->numeric, address);
    cr_assert_eq(guard->port, 8080);
}

TEST(console, writes_by_default_only_on_loopback)
{
    static const struct {
        const char *address;
        bool local;
    } rows[] = { { "127.0.0.1", true }, { "127.1.2.3", true }, { "::1", true },
        { "0.0.0.0", false }, { "::", false }, { "10.0.0.1", false }, { "128.0.0.1", false },
        { "fe80::1", false } };
    struct guard guard;

    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        set_address(&guard, rows[i].address);
        cr_assert_eq(guard_writable(&guard, false, false), rows[i].local, "%s", rows[i].address);
        cr_assert(!guard_writable(&guard, true, false));
        cr_assert(guard_writable(&guard, false, true));
    }
}

TEST(console, accepts_its_own_host_only)
{
    static const char *const own[] = { "localhost", "LOCALHOST:1", "127.0.0.1:8080", "127.9.9.9",
        "[::1]", "[::1]:8080", "10.0.0.1:80", "box.example" };
    static const char *const foreign[] = { "", ":80", "example.com", "localhost.example.com",
        "127.0.0.1.example.com", "127.0.0.1:80:80", "localhost:x", "[::1", "[::1]x", "::1",
        "10.0.0.2", "localhost/" };
    struct guard guard;

    set_address(&guard, "10.0.0.1");
    for (size_t i = 0; i < ARRAY_COUNT(own); i++)
        cr_assert(guard_host(&guard, own[i]), "%s", own[i]);
    for (size_t i = 0; i < ARRAY_COUNT(foreign); i++)
        cr_assert(!guard_host(&guard, foreign[i]), "%s", foreign[i]);
    cr_assert(!guard_host(&guard, NULL));
    set_address(&guard, "0.0.0.0");
    cr_assert(guard_host(&guard, "10.0.0.2"));
    cr_assert(!guard_host(&guard, "example.com"));
}

TEST(console, accepts_its_own_origin_only)
{
    cr_assert(guard_origin(NULL, "localhost:8080"));
    cr_assert(guard_origin("http://localhost:8080", "localhost:8080"));
    cr_assert(!guard_origin("http://localhost:8081", "localhost:8080"));
    cr_assert(!guard_origin("https://localhost:8080", "localhost:8080"));
    cr_assert(!guard_origin("null", "localhost:8080"));
    cr_assert(!guard_origin("", "localhost:8080"));
}

/* ---- positions ------------------------------------------------------------------------------ */

TEST(console, parses_positions)
{
    static const char *const wrong[] = { "", "Newest", "-1", "@", "@-1", "@1x", "1x", "a0", "a0.",
        "a.1", "a0.1_2", "b0.1,1.2", "a99999999999.1", "b0.99999999999999999999" };
    struct position position;

    cr_assert_eq(position_parse(NULL, &position), 0);
    cr_assert_eq(position.kind, POSITION_NEWEST);
    cr_assert_eq(position_parse("earliest", &position), 0);
    cr_assert_eq(position.kind, POSITION_EARLIEST);
    cr_assert_eq(position_parse("17", &position), 0);
    cr_assert(position.kind == POSITION_OFFSET && position.number == 17);
    cr_assert_eq(position_parse("@17", &position), 0);
    cr_assert(position.kind == POSITION_TIME && position.number == 17);
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        cr_assert_eq(position_parse(wrong[i], &position), -EINVAL, "%s", wrong[i]);
}

TEST(console, continues_at_the_offsets_that_it_returned)
{
    struct out out = { 0 };
    struct position position;
    int32_t partition;
    int64_t offset;

    position_add(&out, POSITION_BEFORE, 0, 17);
    position_add(&out, POSITION_BEFORE, 12, INT64_MAX);
    out_bytes(&out, "", 1);
    cr_assert_str_eq((const char *)out.data, "b0.17_12.9223372036854775807");
    cr_assert_eq(position_parse((const char *)out.data, &position), 0);
    cr_assert_eq(position.kind, POSITION_BEFORE);
    cr_assert(position_next(&position.rest, &partition, &offset));
    cr_assert(partition == 0 && offset == 17);
    cr_assert(position_next(&position.rest, &partition, &offset));
    cr_assert(partition == 12 && offset == INT64_MAX);
    cr_assert(!position_next(&position.rest, &partition, &offset));
    out_done(&out);
}

/* ---- values --------------------------------------------------------------------------------- */

static void expect_value(struct bytes value, size_t max, bool cut, const char *text)
{
    struct out out = { 0 };

    cr_assert_eq(value_write(&out, value, max), cut);
    expect(&out, text);
}

TEST(console, writes_values_as_text_or_base64)
{
    expect_value(bytes_of(NULL, 0), 9, false, "null");
    expect_value(bytes_text(""), 9, false, "\"\"");
    expect_value(bytes_text("<b>\"\t\r\n"), 9, false, "\"<b>\\\"\\t\\u000d\\n\"");
    expect_value(bytes_text("\x1b"), 9, false, "{\"base64\":\"Gw==\"}");
    expect_value(bytes_text("\x7f"), 9, false, "{\"base64\":\"fw==\"}");
    expect_value(bytes_text("\xff"), 9, false, "{\"base64\":\"/w==\"}");
    expect_value(bytes_of("\0", 1), 9, false, "{\"base64\":\"AA==\"}");
}

TEST(console, cuts_values_between_characters)
{
    expect_value(bytes_text("abc"), 3, false, "\"abc\"");
    expect_value(bytes_text("abcd"), 3, true, "\"abc\"");
    expect_value(bytes_text("abé"), 3, true, "\"ab\"");
    expect_value(bytes_text("\U0001f600\U0001f600"), 7, true, "\"\U0001f600\"");
    expect_value(bytes_text("\xff\xfe\x80\x80"), 3, true, "{\"base64\":\"//6A\"}");
}

TEST(console, writes_a_record)
{
    const struct client_header headers[] = { { "n", bytes_text("v") }, { "\xff", { NULL, 0 } } };
    struct record record = { .partition = 1,
        .offset = 2,
        .timestamp_ms = 3,
        .key = { NULL, 0 },
        .value = bytes_text("four"),
        .headers = headers,
        .header_count = 2 };
    struct out out = { 0 };

    value_write_record(&out, &record, false);
    expect(&out, "{\"partition\":1,\"offset\":2,\"timestamp\":3,\"key\":null,\"value\":\"four\","
                 "\"headers\":[[\"n\",\"v\"],[{\"base64\":\"/w==\"},null]],\"size\":4}");
}
