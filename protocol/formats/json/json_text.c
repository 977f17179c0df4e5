/* json_text.c - a JSON scanner. It checks a whole text, and returns the members or items of a text
 * that has passed the check. */
#include "protocol/formats/json/json_text.h"

#include <errno.h>
#include <stdio.h>

enum { DEPTH_MAX = 2048 }; /* depth of nested arrays and objects; the same limit as in jansson */

struct scan {
    const uint8_t *at, *end;
    const char *wrong; /* error message, or NULL */
};

static int scan_peek(const struct scan *scan)
{
    return scan->at < scan->end ? *scan->at : -1;
}

static void skip_space(struct scan *scan)
{
    while (scan_peek(scan) == ' ' || scan_peek(scan) == '\t' || scan_peek(scan) == '\n' ||
           scan_peek(scan) == '\r')
        scan->at++;
}

static bool scan_fail(struct scan *scan, const char *wrong)
{
    scan->wrong = scan->at < scan->end ? wrong : "the text ends too early";
    return false;
}

static bool scan_expect(struct scan *scan, char c, const char *wrong)
{
    skip_space(scan);
    if (scan_peek(scan) != c)
        return scan_fail(scan, wrong);
    scan->at++;
    return true;
}

static bool is_hex(int c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
}

/* Scan the part of an escape after its backslash. */
static bool scan_escape(struct scan *scan)
{
    int c = scan_peek(scan);

    if (c <= 0 || !strchr("\"\\/bfnrtu", c))
        return scan_fail(scan, "unknown escape after a backslash");
    scan->at++;
    for (int i = 0; c == 'u' && i < 4; i++, scan->at++)
        if (!is_hex(scan_peek(scan)))
            return scan_fail(scan, "\\u needs four hexadecimal digits");
    return true;
}

static bool scan_string(struct scan *scan, const char *wrong)
{
    if (!scan_expect(scan, '"', wrong))
        return false;
    for (int c; (c = scan_peek(scan)) != '"';) {
        if (c < 0x20)
            return scan_fail(scan, "a control character in a string must be escaped");
        scan->at++;
        if (c == '\\' && !scan_escape(scan))
            return false;
    }
    scan->at++;
    return true;
}

static size_t skip_digits(struct scan *scan)
{
    const uint8_t *from = scan->at;

    while (scan_peek(scan) >= '0' && scan_peek(scan) <= '9')
        scan->at++;
    return (size_t)(scan->at - from);
}

static bool scan_number(struct scan *scan)
{
    scan->at += scan_peek(scan) == '-';
    bool zero = scan_peek(scan) == '0';
    size_t digits = skip_digits(scan);
    if (digits == 0 || (zero && digits > 1))
        return scan_fail(scan, digits ? "a number must not begin with 0" : "a value is expected");
    if (scan_peek(scan) == '.') {
        scan->at++;
        if (skip_digits(scan) == 0)
            return scan_fail(scan, "a number needs digits after its point");
    }
    if (scan_peek(scan) != 'e' && scan_peek(scan) != 'E')
        return true;
    scan->at++;
    scan->at += scan_peek(scan) == '+' || scan_peek(scan) == '-';
    return skip_digits(scan) > 0 || scan_fail(scan, "a number needs digits in its exponent");
}

static bool scan_word(struct scan *scan)
{
    static const char *const words[] = { "true", "false", "null" };
    struct bytes rest = bytes_of(scan->at, (size_t)(scan->end - scan->at));

    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (bytes_begin_with(rest, bytes_text(words[i]))) {
            scan->at += strlen(words[i]);
            return true;
        }
    return scan_fail(scan, "a value is expected");
}

static bool scan_scalar(struct scan *scan)
{
    int c = scan_peek(scan);

    if (c == '"')
        return scan_string(scan, "");
    return c == '-' || (c >= '0' && c <= '9') ? scan_number(scan) : scan_word(scan);
}

static bool scan_name(struct scan *scan)
{
    return scan_string(scan, "a name in quotes is expected") &&
           scan_expect(scan, ':', "a colon is expected after a name");
}

/* Move from the end of a value to the next value, and leave the arrays and objects that end
 * in between. `closing` has the closing brackets of all open arrays and objects, the
 * innermost at [*depth - 1]. */
static bool scan_end(struct scan *scan, const char *closing, size_t *depth)
{
    while (*depth > 0) {
        char close = closing[*depth - 1];
        skip_space(scan);
        if (scan_peek(scan) == ',') {
            scan->at++;
            return close == ']' || scan_name(scan);
        }
        if (!scan_expect(scan, close,
                close == ']' ? "a comma or ] is expected" : "a comma or } is expected"))
            return false;
        --*depth;
    }
    return true;
}

/* Scan one value of any kind. */
static bool scan_value(struct scan *scan)
{
    char closing[DEPTH_MAX];
    size_t depth = 0;

    do {
        skip_space(scan);
        int open = scan_peek(scan);
        if (open != '{' && open != '[') {
            if (!scan_scalar(scan) || !scan_end(scan, closing, &depth))
                return false;
            continue;
        }
        if (depth == DEPTH_MAX)
            return scan_fail(scan, "the value is nested too deeply");
        char close = open == '{' ? '}' : ']';
        closing[depth++] = close;
        scan->at++;
        skip_space(scan);
        if (scan_peek(scan) == close ? !scan_end(scan, closing, &depth)
                                     : open == '{' && !scan_name(scan))
            return false;
    } while (depth > 0);
    return true;
}

int json_text_check(struct bytes text, struct bytes *ret, char *error, size_t error_size)
{
    struct scan scan = { text.data, text.data + text.len, NULL };

    skip_space(&scan);
    const uint8_t *start = scan.at;
    if (!bytes_utf8(text)) {
        (void)snprintf(error, error_size, "not JSON: the text is not UTF-8");
        return -EINVAL;
    }
    if (scan_value(&scan)) {
        *ret = bytes_of(start, (size_t)(scan.at - start));
        skip_space(&scan);
        if (scan.at == scan.end)
            return 0;
        scan.wrong = "unexpected text after the value";
    }
    (void)snprintf(error, error_size, "not JSON: %s (at byte %zu)", scan.wrong,
        (size_t)(scan.at - text.data) + 1);
    return -EINVAL;
}

/* ---- members and items ---------------------------------------------------------------------- */

/* Move to the next member or item. Returns false if there is none. */
static bool scan_next_part(struct scan *scan)
{
    skip_space(scan);
    if (scan_peek(scan) == '}' || scan_peek(scan) == ']')
        return false;
    scan->at++;
    skip_space(scan);
    return scan_peek(scan) != '}' && scan_peek(scan) != ']';
}

static bool json_text_next(struct bytes *rest, struct bytes *ret_name, struct bytes *ret_value)
{
    struct scan scan = { rest->data, rest->data + rest->len, NULL };

    if (!scan_next_part(&scan))
        return false;
    if (ret_name) {
        const uint8_t *name = scan.at;
        CHECK(scan_string(&scan, ""));
        *ret_name = bytes_of(name, (size_t)(scan.at - name));
        CHECK(scan_expect(&scan, ':', ""));
        skip_space(&scan);
    }
    const uint8_t *value = scan.at;
    CHECK(scan_value(&scan));
    *ret_value = bytes_of(value, (size_t)(scan.at - value));
    *rest = bytes_of(scan.at, (size_t)(scan.end - scan.at));
    return true;
}

bool json_text_member(struct bytes *rest, struct bytes *ret_name, struct bytes *ret_value)
{
    return json_text_next(rest, ret_name, ret_value);
}

bool json_text_item(struct bytes *rest, struct bytes *ret_value)
{
    return json_text_next(rest, NULL, ret_value);
}
