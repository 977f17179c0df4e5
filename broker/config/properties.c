/* See properties.h. */
#include "broker/config/properties.h"

#include <errno.h>

#include "protocol/text/encoding.h"

/* Returns whether the text is UTF-16 without a byte-order mark. A properties file begins with an
 * ASCII character, so in UTF-16 exactly one of its first two bytes is 0. */
static bool properties_is_unmarked_utf16(struct bytes text)
{
    return text.len >= 2 && (text.data[0] == 0) != (text.data[1] == 0);
}

void properties_init(struct properties *properties, struct bytes text)
{
    *properties = (struct properties){ .text = text, .next_line = 1 };
    if (properties_is_unmarked_utf16(text)) {
        struct utf16 utf16 = { .big_endian = text.data[0] == 0 };
        properties->status = utf16_add(&utf16, text, &properties->decoded);
        if (!properties->status)
            properties->status = utf16_end(&utf16);
        properties->text = bytes_of(properties->decoded.data, properties->decoded.len);
    } else {
        properties->status = text_decode(text, &properties->decoded, &properties->text);
    }
    if (properties->text.len && properties->text.data[properties->text.len - 1] == 0x1a)
        properties->text.len--; /* drop Ctrl-Z, the end-of-file mark of DOS */
}

void properties_done(struct properties *properties)
{
    out_done(&properties->key);
    out_done(&properties->value);
    out_done(&properties->decoded);
}

static bool properties_at_end(const struct properties *p)
{
    return p->at == p->text.len;
}

static bool properties_is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\f';
}

/* Skips a byte-order mark. Lines after the first can begin with one if several files were
 * joined. */
static void properties_skip_mark(struct properties *p)
{
    static const uint8_t mark[] = { 0xef, 0xbb, 0xbf };
    struct bytes rest = bytes_of(p->text.data + p->at, p->text.len - p->at);
    if (bytes_begin_with(rest, bytes_of(mark, sizeof(mark))))
        p->at += sizeof(mark);
}

static void properties_skip_blanks(struct properties *p)
{
    while (!properties_at_end(p) && properties_is_blank(p->text.data[p->at]))
        p->at++;
}

/* Skips one line end: \n, \r or \r\n. Returns false if there is none. */
static bool properties_take_newline(struct properties *p)
{
    if (properties_at_end(p) || (p->text.data[p->at] != '\n' && p->text.data[p->at] != '\r'))
        return false;
    if (p->text.data[p->at] == '\r' && p->at + 1 < p->text.len && p->text.data[p->at + 1] == '\n')
        p->at++;
    p->at++;
    p->next_line++;
    return true;
}

static void properties_skip_line(struct properties *p)
{
    while (!properties_at_end(p) && p->text.data[p->at] != '\n' && p->text.data[p->at] != '\r')
        p->at++;
    (void)properties_take_newline(p);
}

/* Reads the four hexadecimal digits of a \u escape. */
static int properties_hex4(struct properties *p, uint32_t *ret_unit)
{
    uint32_t unit = 0;
    if (p->text.len - p->at < 4)
        return -EBADMSG;
    for (int i = 0; i < 4; i++) {
        int digit = hex_value(p->text.data[p->at]);
        if (digit < 0)
            return -EBADMSG;
        unit = unit << 4 | (uint32_t)digit;
        p->at++;
    }
    *ret_unit = unit;
    return 0;
}

static void properties_add_utf8(struct out *to, uint32_t c)
{
    uint8_t bytes[4];
    size_t len = 0;
    if (c < 0x80) {
        bytes[len++] = (uint8_t)c;
    } else if (c < 0x800) {
        bytes[len++] = (uint8_t)(0xc0 | c >> 6);
    } else if (c < 0x10000) {
        bytes[len++] = (uint8_t)(0xe0 | c >> 12);
        bytes[len++] = (uint8_t)(0x80 | (c >> 6 & 0x3f));
    } else {
        bytes[len++] = (uint8_t)(0xf0 | c >> 18);
        bytes[len++] = (uint8_t)(0x80 | (c >> 12 & 0x3f));
        bytes[len++] = (uint8_t)(0x80 | (c >> 6 & 0x3f));
    }
    if (c >= 0x80)
        bytes[len++] = (uint8_t)(0x80 | (c & 0x3f));
    out_bytes(to, bytes, len);
}

/* Reads the digits after "\u", and a second escape if they are a high surrogate. */
static int properties_take_unicode(struct properties *p, struct out *to)
{
    uint32_t c, low;
    if (properties_hex4(p, &c) || c == 0)
        return -EBADMSG;
    if (c >= 0xd800 && c < 0xdc00) {
        if (p->text.len - p->at < 6 || memcmp(p->text.data + p->at, "\\u", 2) != 0)
            return -EBADMSG;
        p->at += 2;
        if (properties_hex4(p, &low) || low < 0xdc00 || low > 0xdfff)
            return -EBADMSG;
        c = 0x10000 + ((c - 0xd800) << 10) + (low - 0xdc00);
    } else if (c >= 0xdc00 && c <= 0xdfff) {
        return -EBADMSG;
    }
    properties_add_utf8(to, c);
    return 0;
}

/* Reads the rest of an escape after its backslash. */
static int properties_take_escape(struct properties *p, struct out *to)
{
    if (properties_at_end(p))
        return 0;
    if (properties_take_newline(p)) {
        properties_skip_blanks(p);
        return 0;
    }
    uint8_t c = p->text.data[p->at++];
    switch (c) {
    case 't': c = '\t'; break;
    case 'n': c = '\n'; break;
    case 'r': c = '\r'; break;
    case 'f': c = '\f'; break;
    case 'u': return properties_take_unicode(p, to);
    default: break;
    }
    out_bytes(to, &c, 1);
    return 0;
}

/* Reads a key up to its separator, or a value up to the end of its line. An escaped line end does
 * not end the text. */
static int properties_take_text(struct properties *p, struct out *to, bool key)
{
    while (!properties_at_end(p)) {
        uint8_t c = p->text.data[p->at];
        if (c == '\n' || c == '\r' || (key && (c == '=' || c == ':' || properties_is_blank(c))))
            return 0;
        if (c == 0)
            return -EBADMSG;
        p->at++;
        if (c != '\\')
            out_bytes(to, &c, 1);
        else if (properties_take_escape(p, to))
            return -EBADMSG;
    }
    return 0;
}

static int properties_take_pair(struct properties *p)
{
    if (properties_take_text(p, &p->key, true))
        return -EBADMSG;
    properties_skip_blanks(p);
    if (!properties_at_end(p) && (p->text.data[p->at] == '=' || p->text.data[p->at] == ':')) {
        p->at++;
        properties_skip_blanks(p);
    }
    return properties_take_text(p, &p->value, false);
}

int properties_next(struct properties *p)
{
    if (p->status) {
        int status = p->status;
        p->status = 0;
        p->line = 1;
        p->at = p->text.len;
        return status;
    }
    for (;;) {
        if (!properties_at_end(p))
            properties_skip_mark(p);
        properties_skip_blanks(p);
        if (properties_at_end(p))
            return -ENOENT;
        if (properties_take_newline(p))
            continue;
        if (p->text.data[p->at] != '#' && p->text.data[p->at] != '!')
            break;
        properties_skip_line(p);
    }
    p->line = p->next_line;
    p->key.len = p->value.len = 0;
    int status = properties_take_pair(p);
    properties_skip_line(p);
    return status;
}

void properties_put_value(struct out *out, const char *value)
{
    static const char plain[] = "\t\n\f\r\\", escaped[] = "tnfr\\";
    if (*value == ' ')
        out_text(out, "\\");
    for (; *value; value++) {
        const char *at = strchr(plain, *value);
        if (at)
            out_printf(out, "\\%c", escaped[at - plain]);
        else
            out_bytes(out, value, 1);
    }
}
