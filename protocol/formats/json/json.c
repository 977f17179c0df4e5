/* Scans JSON texts. See json.h. */
#include "protocol/formats/json/json.h"

#include "protocol/formats/json/json_special.h"

/* ---- strings --------------------------------------------------------------------------------- */

/* Return the length of the escape at a backslash, or 0 if it is malformed. */
static size_t escape_len(const char *at, const char *end)
{
    if (end - at < 2)
        return 0;
    if (at[1] != 'u')
        return memchr("\"\\/bfnrt", at[1], 8) ? 2 : 0;
    if (end - at < 6)
        return 0;
    for (int i = 2; i < 6; i++) {
        if (hex_value((uint8_t)at[i]) < 0)
            return 0;
    }
    return 6;
}

/*
 * Scan a string and return its closing quote. If it is malformed, return the position of the fault.
 */
static inline const char *string_end(const char *at, const char *end, struct json_string *ret)
{
    const char *from = at;
    unsigned high = 0;
    ret->escaped = false;
    for (size_t len;; at += len) {
        at = json_special(at, end, &high);
        if (at == end || *at != '\\' || !(len = escape_len(at, end)))
            break;
        ret->escaped = true;
    }
    ret->raw = bytes_of(from, (size_t)(at - from));
    ret->ascii = !high;
    return at;
}

const char *json_read_string(const char *at, const char *end, struct json_string *ret)
{
    at = string_end(at, end, ret);
    return at < end && *at == '"' ? at + 1 : NULL;
}

static unsigned code_unit(const uint8_t *at)
{
    return (unsigned)(hex_value(at[0]) << 12 | hex_value(at[1]) << 8 | hex_value(at[2]) << 4 |
                      hex_value(at[3]));
}

static size_t write_utf8(char *to, unsigned code)
{
    if (code < 0x80) {
        to[0] = (char)code;
        return 1;
    }
    size_t len = code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    static const uint8_t first[] = { 0, 0, 0xc0, 0xe0, 0xf0 };
    for (size_t i = len - 1; i > 0; i--, code >>= 6)
        to[i] = (char)(0x80 | (code & 0x3f));
    to[0] = (char)(first[len] | code);
    return len;
}

size_t json_unescape(struct bytes raw, char *to)
{
    static const char letters[] = "bfnrt", meanings[] = "\b\f\n\r\t";
    const uint8_t *at = raw.data, *end = bytes_end(raw);
    size_t len = 0;
    while (at < end) {
        const uint8_t *next = memchr(at, '\\', (size_t)(end - at));
        size_t plain = (size_t)((next ? next : end) - at);
        memcpy(to + len, at, plain);
        len += plain;
        at += plain;
        if (!next)
            break;
        if (at[1] != 'u') {
            const char *letter = strchr(letters, at[1]);
            to[len++] = letter ? meanings[letter - letters] : (char)at[1];
            at += 2;
            continue;
        }
        unsigned code = code_unit(at + 2);
        at += 6;
        if (code >= 0xd800 && code < 0xdc00 && end - at >= 6 && at[0] == '\\' && at[1] == 'u' &&
            code_unit(at + 2) >= 0xdc00 && code_unit(at + 2) < 0xe000) {
            code = 0x10000 + ((code - 0xd800) << 10) + (code_unit(at + 2) - 0xdc00);
            at += 6;
        } else if (code >= 0xd800 && code < 0xe000) {
            code = 0xfffd;
        }
        len += write_utf8(to + len, code);
    }
    return len;
}

bool json_string_is(const struct json_string *string, struct bytes name)
{
    if (!string->escaped)
        return bytes_equal(string->raw, name);
    char text[512];
    if (string->raw.len > sizeof(text))
        return false; /* longer than any name */
    return bytes_equal(bytes_of(text, json_unescape(string->raw, text)), name);
}

/* ---- values ---------------------------------------------------------------------------------- */

/* The functions of this section return the end of what they have scanned, or NULL. They are inlined
 * so that json_skip, whose `scan` is NULL, does not pay for tokens and error messages. */
#define SCANNER static inline __attribute__((always_inline))

SCANNER const char *fail(struct json_scan *scan, const char *at, const char *error)
{
    if (scan) {
        scan->error = error;
        scan->error_at = at;
    }
    return NULL;
}

SCANNER const char *token(struct json_scan *scan, const char *from, const char *to, bool escaped)
{
    if (to && scan && scan->token && !scan->token(scan, bytes_of(from, to - from), escaped))
        return fail(scan, from, "the value is too large");
    return to;
}

SCANNER const char *scan_string(const char *from, const char *end, struct json_scan *scan)
{
    struct json_string string;
    const char *at = json_read_string(from + 1, end, &string);
    if (at || !scan)
        return token(scan, from, at, string.escaped);
    at = (const char *)bytes_end(string.raw);
    if (at == end || *at != '\\')
        return fail(scan, at, "a control character in a string must be escaped");
    if (++at == end || *at != 'u')
        return fail(scan, at, "unknown escape after a backslash");
    for (at++; at < end && hex_value((uint8_t)*at) >= 0;)
        at++;
    return fail(scan, at, "\\u needs four hexadecimal digits");
}

SCANNER const char *scan_digits(
    const char *from, const char *end, struct json_scan *scan, const char *error)
{
    const char *at = from;
    while (at < end && *at >= '0' && *at <= '9')
        at++;
    return at == from ? fail(scan, at, error) : at;
}

SCANNER const char *scan_number(const char *from, const char *end, struct json_scan *scan)
{
    const char *digits = from + (*from == '-');
    const char *at = scan_digits(digits, end, scan, "a value is expected");
    if (at && *digits == '0' && at - digits > 1)
        return fail(scan, at, "a number must not begin with 0");
    if (at && at < end && *at == '.')
        at = scan_digits(at + 1, end, scan, "a number needs digits after its point");
    if (at && at < end && (*at == 'e' || *at == 'E')) {
        at++;
        at += at < end && (*at == '+' || *at == '-');
        at = scan_digits(at, end, scan, "a number needs digits in its exponent");
    }
    return token(scan, from, at, false);
}

SCANNER const char *scan_word(
    const char *at, const char *end, struct json_scan *scan, const char *word)
{
    size_t len = strlen(word);
    if ((size_t)(end - at) < len || memcmp(at, word, len) != 0)
        return fail(scan, at, "a value is expected");
    return token(scan, at, at + len, false);
}

SCANNER const char *scan_scalar(const char *at, const char *end, struct json_scan *scan)
{
    switch (*at) {
    case '"': return scan_string(at, end, scan);
    case 't': return scan_word(at, end, scan, "true");
    case 'f': return scan_word(at, end, scan, "false");
    case 'n': return scan_word(at, end, scan, "null");
    default: return scan_number(at, end, scan);
    }
}

/* Scan the name of a member, its colon and the space after it. */
SCANNER const char *scan_name(const char *at, const char *end, struct json_scan *scan)
{
    if (at == end || *at != '"')
        return fail(scan, at, "a name in quotes is expected");
    if (!(at = scan_string(at, end, scan)))
        return NULL;
    at = json_space(at, end);
    if (at == end || *at != ':')
        return fail(scan, at, "a colon is expected after a name");
    return json_space(at + 1, end);
}

/* Scan from the end of a value to the next value, past commas, names and closing brackets. */
SCANNER const char *scan_gap(
    const char *at, const char *end, struct json_scan *scan, const char *closing, size_t *depth)
{
    for (; at && *depth; --*depth) {
        char close = closing[*depth - 1];
        at = json_space(at, end);
        if (at < end && *at == ',') {
            at = json_space(at + 1, end);
            return close == '}' ? scan_name(at, end, scan) : at;
        }
        if (at == end || *at != close)
            return fail(
                scan, at, close == '}' ? "a comma or } is expected" : "a comma or ] is expected");
        at = token(scan, at, at + 1, false);
    }
    return at;
}

SCANNER const char *scan_value(
    const char *at, const char *end, size_t depth_max, struct json_scan *scan)
{
    char closing[JSON_DEPTH_CEILING]; /* the closing bracket of each open array or object */
    size_t depth = 0;
    do {
        if (at >= end)
            return fail(scan, at, "a value is expected");
        if (*at != '{' && *at != '[') {
            at = scan_gap(scan_scalar(at, end, scan), end, scan, closing, &depth);
            continue;
        }
        if (depth == depth_max)
            return fail(scan, at, "the value is nested too deeply");
        char close = closing[depth++] = *at == '{' ? '}' : ']';
        if (!token(scan, at, at + 1, false))
            return NULL;
        at = json_space(at + 1, end);
        if (at < end && *at == close)
            at = scan_gap(at, end, scan, closing, &depth);
        else if (close == '}')
            at = scan_name(at, end, scan);
    } while (at && depth);
    return at;
}

static const char *skip_value(const char *at, const char *end, size_t depth_max)
{
    return scan_value(at, end, depth_max, NULL);
}

const char *json_skip(const char *at, const char *end)
{
    return skip_value(at, end, JSON_DEPTH_MAX);
}

struct bytes json_scan(struct bytes text, size_t depth_max, struct json_scan *scan)
{
    CHECK(depth_max <= JSON_DEPTH_CEILING && text.data);
    const char *end = (const char *)bytes_end(text), *at = json_space((const char *)text.data, end);
    const char *after = scan_value(at, end, depth_max, scan);
    if (after && json_space(after, end) == end)
        return bytes_of(at, (size_t)(after - at));
    if (after)
        (void)fail(scan, json_space(after, end), "unexpected text after the value");
    else if (scan->error_at == end)
        scan->error = "the text ends too early";
    return bytes_of(NULL, 0);
}

struct bytes json_value(struct bytes text)
{
    const char *end = (const char *)bytes_end(text), *at = (const char *)text.data;
    at = at ? json_space(at, end) : end;
    const char *after = at < end ? json_skip(at, end) : NULL;
    if (!after || json_space(after, end) != end)
        return bytes_of(NULL, 0);
    return bytes_of(at, (size_t)(after - at));
}

bool json_open(struct json_iter *iter, struct bytes text)
{
    *iter = (struct json_iter){ .depth_max = JSON_DEPTH_MAX };
    if (!text.len || (text.data[0] != '{' && text.data[0] != '['))
        return false;
    iter->object = text.data[0] == '{';
    iter->end = (const char *)bytes_end(text);
    iter->at = json_space((const char *)text.data + 1, iter->end);
    return true;
}

bool json_next(struct json_iter *iter, struct json_string *ret_name, struct bytes *ret_value)
{
    const char *at = iter->at, *end = iter->end;
    iter->failed = true;
    if (at >= end)
        return false;
    if (*at == (iter->object ? '}' : ']')) {
        iter->failed = false;
        return false;
    }
    if (iter->started && *at != ',')
        return false;
    at = iter->started ? json_space(at + 1, end) : at;
    if (iter->object) {
        if (at >= end || *at != '"' || !(at = json_read_string(at + 1, end, ret_name)))
            return false;
        at = json_space(at, end);
        if (at >= end || *at != ':')
            return false;
        at = json_space(at + 1, end);
    }
    const char *after = skip_value(at, end, iter->depth_max);
    if (!after)
        return false;
    *ret_value = bytes_of(at, (size_t)(after - at));
    iter->at = json_space(after, end);
    iter->started = true;
    iter->failed = false;
    return true;
}
