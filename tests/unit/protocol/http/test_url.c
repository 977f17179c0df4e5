/* The parts of URLs. */
#include <errno.h>

#include "protocol/http/url.h"
#include "tests/test.h"

TEST(url, decodes_a_url)
{
    struct url url;

    cr_assert_eq(url_parse(bytes_text("/a%2Fb+c?key=d+e%26&&empty=&x=1=2&%C3%A9=%C3%BC"), &url), 0);
    cr_assert_str_eq(url.path, "/a/b+c");
    cr_assert_str_eq(url_get(&url, "key"), "d e&");
    cr_assert_null(url_get(&url, "empty"));
    cr_assert_null(url_get(&url, "none"));
    cr_assert_str_eq(url_get(&url, "x"), "1=2");
    cr_assert_str_eq(url_get(&url, "é"), "ü");
    url_done(&url);
}

TEST(url, refuses_a_malformed_url)
{
    static const char *const wrong[] = { "/%", "/%4", "/%4g", "/%00", "/%ff", "/?a=%ff", "/?%0=1" };
    struct url url;
    struct out many = { 0 };

    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        cr_assert_eq(url_parse(bytes_text(wrong[i]), &url), -EINVAL, "%s", wrong[i]);
        url_done(&url);
    }
    out_text(&many, "/?");
    for (int i = 0; i <= URL_PARAMETERS_MAX; i++)
        out_text(&many, "a=b&");
    cr_assert_eq(url_parse(bytes_of(many.data, many.len), &url), -EINVAL);
    url_done(&url);
    out_done(&many);
}

TEST(url, reads_whole_numbers)
{
    static const char *const wrong[] = { "", "-", "+1", " 1", "1 ", "1.0", "0x1", "11", "-11",
        "99999999999999999999" };
    int64_t number = 0;

    cr_assert_eq(url_integer("-10", -10, 10, &number), 0);
    cr_assert_eq(number, -10);
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
        cr_assert_eq(url_integer(wrong[i], -10, 10, &number), -EINVAL, "%s", wrong[i]);
    cr_assert_eq(url_integer("-1", 0, 10, &number), -EINVAL);
    cr_assert_eq(number, -10);
}
