/* Messages of HTTP: their parts, however the input is split, and their limits. */
#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/http/message.h"
#include "tests/test.h"

enum { BODY_MAX = 8 };

#define CHUNKED "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"

/* Read `*text` in parts of `step` bytes, and advance it. */
static int read_in_steps(
    struct http_message *message, enum http_kind kind, const char **text, size_t step)
{
    int status = -EAGAIN;
    http_message_init(message, kind, BODY_MAX);
    while (status == -EAGAIN && **text) {
        struct bytes input = bytes_of(*text, strnlen(*text, step));
        status = http_message_read(message, &input);
        *text = (const char *)input.data;
    }
    return status;
}

static bool has_body(const struct http_message *message, const char *text)
{
    return bytes_equal_text(bytes_of(message->body.data, message->body.len), text);
}

static void expect_request(const char *text, size_t step)
{
    struct http_message request;
    cr_assert_eq(read_in_steps(&request, HTTP_READ_REQUEST, &text, step), 0, "%s", request.problem);
    cr_assert_str_eq(text, "GET");
    cr_assert_str_eq(request.method, "PUT");
    cr_assert_str_eq((const char *)request.target.data, "/a?b");
    const char *first = http_header(&request, "name", NULL);
    const char *second = http_header(&request, "name", first);
    cr_assert_str_eq(first, "Empty");
    cr_assert_str_eq(second, "2");
    cr_assert_null(http_header(&request, "name", second));
    cr_assert_str_eq(http_header(&request, "Empty", NULL), "");
    cr_assert(has_body(&request, "a\nb\r\ncde"));
    cr_assert(request.keep_alive);
    http_message_done(&request);
}

TEST(http_message, reads_a_request_in_parts_of_any_size)
{
    static const char *const texts[] = {
        "PUT /a?b HTTP/1.1\r\nName: Empty\r\nEmpty:\r\nNAME: 2\r\nContent-Length: 8\r\n\r\n"
        "a\nb\r\ncdeGET",
        "\nPUT /a?b HTTP/1.1\nName: Empty\nEmpty: \nNAME: 2\r\nContent-Length: 8\n\na\nb\r\ncdeGET",
        "PUT /a?b HTTP/1.1\r\nName: Empty\r\nEmpty:\r\nNAME: 2\r\nTransfer-Encoding: chunked\r\n"
        "\r\n2;x=y\r\na\n\r\n6\r\nb\r\ncde\r\n0\r\nName: a trailer\r\n\r\nGET",
    };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        for (size_t step = 1; step <= strlen(texts[i]); step++)
            expect_request(texts[i], step);
}

TEST(http_message, knows_the_last_request_of_a_connection)
{
    const char *texts[] = { "GET / HTTP/1.0\r\n\r\n", "GET / HTTP/1.1\r\nConnection: close\r\n\r\n",
        "GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n" };
    struct http_message request;
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        cr_assert_eq(read_in_steps(&request, HTTP_READ_REQUEST, &texts[i], 100), 0);
        cr_assert_not(request.keep_alive);
        http_message_done(&request);
    }
}

TEST(http_message, ends_a_response_with_the_connection_if_it_has_no_length)
{
    const char *whole = "HTTP/1.1 404 X\r\n\r\nab";
    const char *cut = "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab";
    struct http_message response;
    cr_assert_eq(read_in_steps(&response, HTTP_READ_RESPONSE, &whole, 100), -EAGAIN);
    cr_assert(http_message_end(&response));
    cr_assert(response.status == 404 && has_body(&response, "ab"));
    http_message_done(&response);
    cr_assert_eq(read_in_steps(&response, HTTP_READ_RESPONSE, &cut, 100), -EAGAIN);
    cr_assert_not(http_message_end(&response));
    http_message_done(&response);
}

/* Read a request with `count` letters between two texts. */
static int status_of(const char *before, size_t count, const char *after)
{
    struct http_message request;
    struct out out = { 0 };
    out_text(&out, before);
    memset(out_add(&out, count), 'a', count);
    out_bytes(&out, after, strlen(after) + 1);
    const char *text = (const char *)out.data;
    int status = read_in_steps(&request, HTTP_READ_REQUEST, &text, out.len);
    http_message_done(&request);
    out_done(&out);
    return status;
}

TEST(http_message, applies_the_limits)
{
    static const char start[] = "GET / HTTP/1.1\r\nA: ", end[] = "\r\n\r\n";
    size_t room = HTTP_HEAD_MAX - strlen(start) - strlen(end);
    cr_assert_eq(status_of(start, room, end), 0);
    cr_assert_eq(status_of(start, room + 1, end), -E2BIG);
    cr_assert_eq(status_of("GET /", HTTP_HEAD_MAX, ""), -ENAMETOOLONG);
    cr_assert_eq(status_of(CHUNKED "1;", HTTP_HEAD_MAX, ""), -E2BIG);
    cr_assert_eq(status_of(CHUNKED "0\r\nA: ", HTTP_HEAD_MAX, ""), -E2BIG);
    cr_assert_eq(status_of(CHUNKED "1\r\na\r\n8\r\n", BODY_MAX, ""), -EFBIG);
    cr_assert_eq(status_of("PUT / HTTP/1.1\r\nContent-Length: 9\r\n\r\n", 9, ""), -EFBIG);
}

TEST(http_message, refuses_a_malformed_request)
{
    static const char *const texts[] = { "hello\r\n", "GET / HTTP/1.1\r\nA: b\1c\r\n\r\n",
        "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", CHUNKED "z\r\n",
        "PUT / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
        "PUT / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n" };
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        cr_assert_eq(status_of(texts[i], 0, ""), -EPROTO, "%s", texts[i]);
}
