/*
 * encoding.h - converts text files to UTF-8 if an editor or shell has saved them as UTF-16.
 *
 * The byte-order mark at the start of a text shows its encoding. A mark of UTF-8 is removed. Text
 * with a mark of UTF-16 is converted. Text without a mark is returned unchanged, even if it is not
 * valid UTF-8.
 *
 * For a whole file use text_decode. For a stream, call text_mark with its first bytes; if the mark
 * is one of UTF-16, convert the rest with a struct utf16.
 */
#ifndef PROTOCOL_TEXT_ENCODING_H
#define PROTOCOL_TEXT_ENCODING_H

#include "protocol/base/bytes.h"

enum text_mark {
    TEXT_MARK_NONE,
    TEXT_MARK_UTF8,
    TEXT_MARK_UTF16_LE,
    TEXT_MARK_UTF16_BE,
    TEXT_MARK_PARTIAL, /* `start` may be the beginning of a mark: call again with more bytes */
};

/* Return the byte-order mark with which `start` begins. *ret_len gets the mark's length. */
enum text_mark text_mark(struct bytes start, size_t *ret_len);

/* Converts UTF-16 to UTF-8. The text may arrive in pieces of any size. */
struct utf16 {
    bool big_endian;
    uint8_t half; /* the first byte of a code unit that was cut by the end of a piece */
    bool has_half;
    uint16_t high; /* a high surrogate that waits for its low surrogate, or 0 */
};

/* Append `piece` to `out` as UTF-8. Returns 0, or -EILSEQ if a surrogate has no partner. */
int utf16_add(struct utf16 *utf16, struct bytes piece, struct out *out) MUST_CHECK;
/* Check that the text does not end inside a character. Returns 0 or -EILSEQ. */
int utf16_end(const struct utf16 *utf16) MUST_CHECK;

/* Convert the whole file `text` to UTF-8 without a mark. *ret points into `text`, or into `out`
 * if the text was converted. Returns 0, or -EILSEQ if a mark of UTF-16 is followed by invalid
 * UTF-16. */
int text_decode(struct bytes text, struct out *out, struct bytes *ret) MUST_CHECK;

#endif
