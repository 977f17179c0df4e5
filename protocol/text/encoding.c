/* Text encodings. See encoding.h. Reference: the Unicode Standard, section 3.9 (UTF-16) and 3.10
 * (byte-order marks). */
#include "protocol/text/encoding.h"

#include <errno.h>

static const struct {
    enum text_mark mark;
    size_t len;
    uint8_t bytes[3];
} marks[] = {
    { TEXT_MARK_UTF8, 3, { 0xef, 0xbb, 0xbf } },
    { TEXT_MARK_UTF16_LE, 2, { 0xff, 0xfe } },
    { TEXT_MARK_UTF16_BE, 2, { 0xfe, 0xff } },
};

enum text_mark text_mark(struct bytes start, size_t *ret_len)
{
    *ret_len = 0;
    for (size_t i = 0; i < ARRAY_COUNT(marks); i++) {
        struct bytes mark = bytes_of(marks[i].bytes, marks[i].len);
        if (bytes_begin_with(start, mark)) {
            *ret_len = mark.len;
            return marks[i].mark;
        }
        if (bytes_begin_with(mark, start))
            return TEXT_MARK_PARTIAL;
    }
    return TEXT_MARK_NONE;
}

static void utf8_append(struct out *out, uint32_t c)
{
    static const uint8_t lead[] = { 0, 0, 0xc0, 0xe0, 0xf0 };
    uint8_t text[4];
    size_t len = 1;
    if (c >= 0x10000)
        len = 4;
    else if (c >= 0x800)
        len = 3;
    else if (c >= 0x80)
        len = 2;
    for (size_t i = len; i-- > 1; c >>= 6)
        text[i] = (uint8_t)(0x80 | (c & 0x3f));
    text[0] = (uint8_t)(lead[len] | c);
    out_bytes(out, text, len);
}

static int utf16_add_code_unit(struct utf16 *utf16, uint16_t code_unit, struct out *out)
{
    bool high = code_unit >= 0xd800 && code_unit < 0xdc00,
         low = code_unit >= 0xdc00 && code_unit < 0xe000;

    if (low != (utf16->high != 0))
        return -EILSEQ;
    if (low)
        utf8_append(out, 0x10000 + ((uint32_t)(utf16->high - 0xd800) << 10) + (code_unit - 0xdc00));
    else if (!high)
        utf8_append(out, code_unit);
    utf16->high = high ? code_unit : 0;
    return 0;
}

int utf16_add(struct utf16 *utf16, struct bytes piece, struct out *out)
{
    for (size_t i = 0; i < piece.len; i++) {
        uint8_t byte = piece.data[i];
        utf16->has_half = !utf16->has_half;
        if (utf16->has_half) {
            utf16->half = byte;
            continue;
        }
        uint8_t first = utf16->big_endian ? utf16->half : byte;
        uint8_t second = utf16->big_endian ? byte : utf16->half;
        int error = utf16_add_code_unit(utf16, (uint16_t)(first << 8 | second), out);
        if (error)
            return error;
    }
    return 0;
}

int utf16_end(const struct utf16 *utf16)
{
    return utf16->has_half || utf16->high ? -EILSEQ : 0;
}

int text_decode(struct bytes text, struct out *out, struct bytes *ret)
{
    size_t len;
    enum text_mark mark = text_mark(text, &len);

    *ret = text;
    if (len == 0)
        return 0;
    struct bytes rest = bytes_of(text.data + len, text.len - len);
    *ret = rest;
    if (mark != TEXT_MARK_UTF16_LE && mark != TEXT_MARK_UTF16_BE)
        return 0;
    struct utf16 utf16 = { .big_endian = mark == TEXT_MARK_UTF16_BE };
    size_t before = out->len;
    int error = utf16_add(&utf16, rest, out);
    if (!error)
        error = utf16_end(&utf16);
    *ret = bytes_of(out_add(out, 0) - (out->len - before), out->len - before);
    return error;
}
