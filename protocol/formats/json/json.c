/* json.c - see json.h. */
#include "protocol/formats/json/json.h"

#include <math.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "protocol/formats/shortest.h"

/* ---- strings --------------------------------------------------------------------------------- */

/* Find the first quote, backslash or control character. `high` gets the bits of the bytes before
 * it. */
static inline const char *find_special(const char *at, const char *end, unsigned *high)
{
#ifdef __SSE2__
    const __m128i quote = _mm_set1_epi8('"'), backslash = _mm_set1_epi8('\\');
    const __m128i control = _mm_set1_epi8(0x1f);
    for (; end - at >= 16; at += 16) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)at);
        __m128i found =
            _mm_or_si128(_mm_cmpeq_epi8(bytes, quote), _mm_cmpeq_epi8(bytes, backslash));
        found = _mm_or_si128(found, _mm_cmpeq_epi8(_mm_max_epu8(bytes, control), control));
        unsigned mask = (unsigned)_mm_movemask_epi8(found);
        unsigned above = (unsigned)_mm_movemask_epi8(bytes);
        if (mask) {
            *high |= above & ((mask & -mask) - 1);
            return at + __builtin_ctz(mask);
        }
        *high |= above;
    }
#endif
    for (; at < end && *at != '"' && *at != '\\' && (uint8_t)*at >= 0x20; at++)
        *high |= (uint8_t)*at & 0x80;
    return at;
}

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

const char *json_read_string(const char *at, const char *end, struct json_string *ret)
{
    const char *from = at;
    unsigned high = 0;
    ret->escaped = false;
    for (size_t len;; at += len) {
        at = find_special(at, end, &high);
        if (at < end && *at == '"')
            break;
        len = at < end && *at == '\\' ? escape_len(at, end) : 0;
        if (!len)
            return NULL;
        ret->escaped = true;
    }
    ret->raw = bytes_of(from, (size_t)(at - from));
    ret->ascii = !high;
    return at + 1;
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

static const char *skip_digits(const char *at, const char *end)
{
    const char *from = at;
    while (at < end && *at >= '0' && *at <= '9')
        at++;
    return at == from ? NULL : at;
}

static const char *skip_number(const char *at, const char *end)
{
    at += *at == '-';
    if (at < end && *at == '0')
        at++;
    else if (!(at = skip_digits(at, end)))
        return NULL;
    if (at < end && *at == '.' && !(at = skip_digits(at + 1, end)))
        return NULL;
    if (at < end && (*at == 'e' || *at == 'E')) {
        at++;
        at += at < end && (*at == '+' || *at == '-');
        at = skip_digits(at, end);
    }
    return at;
}

static const char *skip_word(const char *at, const char *end, const char *word)
{
    size_t len = strlen(word);
    return (size_t)(end - at) >= len && memcmp(at, word, len) == 0 ? at + len : NULL;
}

static const char *skip_simple(const char *at, const char *end)
{
    struct json_string string;
    switch (*at) {
    case '"': return json_read_string(at + 1, end, &string);
    case 't': return skip_word(at, end, "true");
    case 'f': return skip_word(at, end, "false");
    case 'n': return skip_word(at, end, "null");
    case '-':
    case '0':
    case '1':
    case '2':
    case '3':
    case '4':
    case '5':
    case '6':
    case '7':
    case '8':
    case '9': return skip_number(at, end);
    default: return NULL;
    }
}

/* Skip the name of a member and its colon. */
static const char *skip_name(const char *at, const char *end)
{
    struct json_string name;
    if (at >= end || *at != '"' || !(at = json_read_string(at + 1, end, &name)))
        return NULL;
    at = json_space(at, end);
    return at < end && *at == ':' ? json_space(at + 1, end) : NULL;
}

const char *json_skip(const char *at, const char *end)
{
    uint8_t objects[JSON_DEPTH_MAX]; /* whether each open level is an object */
    size_t depth = 0;
    while (at && at < end) {
        if (*at == '{' || *at == '[') {
            bool object = *at == '{';
            if (depth == JSON_DEPTH_MAX)
                return NULL;
            objects[depth++] = object;
            at = json_space(at + 1, end);
            if (at < end && *at != (object ? '}' : ']')) {
                at = object ? skip_name(at, end) : at;
                continue; /* with the first value */
            }
        } else {
            at = skip_simple(at, end);
        }
        /* After a value: close levels until another value follows. */
        for (;;) {
            if (!at || !depth)
                return at;
            at = json_space(at, end);
            if (at >= end)
                return NULL;
            if (*at != (objects[depth - 1] ? '}' : ']'))
                break;
            at++;
            depth--;
        }
        if (*at != ',')
            return NULL;
        at = json_space(at + 1, end);
        at = objects[depth - 1] ? skip_name(at, end) : at;
    }
    return NULL;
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
    *iter = (struct json_iter){ 0 };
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
    const char *after = at < end ? json_skip(at, end) : NULL;
    if (!after)
        return false;
    *ret_value = bytes_of(at, (size_t)(after - at));
    iter->at = json_space(after, end);
    iter->started = true;
    iter->failed = false;
    return true;
}

/* ---- writing --------------------------------------------------------------------------------- */

size_t json_plain_len(struct bytes text)
{
    const char *from = (const char *)text.data;
    unsigned high = 0;
    return (size_t)(find_special(from, from + text.len, &high) - from);
}

size_t json_escape(uint8_t c, uint8_t to[JSON_ESCAPE_SIZE_MAX])
{
    static const char letters[] = "\"\"\\\\\bb\ff\nn\rr\tt"; /* pairs: character, letter */
    static const char hex[] = "0123456789abcdef";
    to[0] = '\\';
    for (size_t i = 0; i < sizeof(letters) - 1; i += 2) {
        if ((uint8_t)letters[i] == c) {
            to[1] = (uint8_t)letters[i + 1];
            return 2;
        }
    }
    memcpy(to + 1, "u00", 3);
    to[4] = (uint8_t)hex[c >> 4];
    to[5] = (uint8_t)hex[c & 15];
    return 6;
}

void json_write_string(struct out *out, struct bytes text)
{
    CHECK(text.data || !text.len);
    *out_add(out, 1) = '"';
    while (text.len) {
        size_t plain = json_plain_len(text);
        out_bytes(out, text.data, plain);
        text = bytes_of(text.data + plain, text.len - plain);
        if (!text.len)
            break;
        uint8_t escape[JSON_ESCAPE_SIZE_MAX];
        out_bytes(out, escape, json_escape(text.data[0], escape));
        text = bytes_of(text.data + 1, text.len - 1);
    }
    *out_add(out, 1) = '"';
}

void json_write_int(struct out *out, int64_t value)
{
    uint8_t *text = out_add(out, SHORTEST_SIZE_MAX);
    size_t sign = value < 0;
    uint64_t size = sign ? 0 - (uint64_t)value : (uint64_t)value;
    text[0] = '-';
    out->len -= SHORTEST_SIZE_MAX - sign - shortest_uint(size, text + sign);
}

void json_write_double(struct out *out, double value)
{
    if (!isfinite(value)) {
        out_text(out, "null");
        return;
    }
    size_t len = shortest_double(value, out_add(out, SHORTEST_SIZE_MAX));
    out->len -= SHORTEST_SIZE_MAX - len;
    if (fabs(value) < SHORTEST_PLAIN_END && value == (double)(int64_t)value)
        out_text(out, ".0"); /* so that it is no BIGINT */
}

void json_write_compact(struct out *out, struct bytes value)
{
    const char *at = (const char *)value.data, *end = (const char *)bytes_end(value);
    struct json_string string;
    while (at < end) {
        const char *from = at;
        if (*at == '"') {
            at = json_read_string(at + 1, end, &string);
            CHECK(at);
        } else {
            while (
                at < end && *at != '"' && *at != ' ' && *at != '\n' && *at != '\t' && *at != '\r')
                at++;
        }
        out_bytes(out, from, (size_t)(at - from));
        at = json_space(at, end);
    }
}
