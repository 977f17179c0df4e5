/* uuid_text.h - UUIDs as text in the form of RFC 9562: "f81d4fae-7dec-11d0-a765-00a0c91e6bf6". */
#ifndef PROTOCOL_FORMATS_UUID_TEXT_H
#define PROTOCOL_FORMATS_UUID_TEXT_H

#include "protocol/base/bytes.h"

enum { UUID_SIZE = 16, UUID_TEXT_SIZE = 36 };

/* Return whether the text form has a hyphen before byte `i` of the UUID. */
static inline bool uuid_hyphen_before(int i)
{
    return i == 4 || i == 6 || i == 8 || i == 10;
}

static inline void uuid_text_write(const uint8_t uuid[UUID_SIZE], uint8_t to[UUID_TEXT_SIZE])
{
    static const char digits[] = "0123456789abcdef";
    for (int i = 0; i < UUID_SIZE; i++) {
        if (uuid_hyphen_before(i))
            *to++ = '-';
        *to++ = (uint8_t)digits[uuid[i] >> 4];
        *to++ = (uint8_t)digits[uuid[i] & 15];
    }
}

/* Parse the text form of a UUID. Returns false if the text is malformed. */
static inline bool uuid_text_read(struct bytes text, uint8_t to[UUID_SIZE])
{
    const uint8_t *at = text.data;
    if (text.len != UUID_TEXT_SIZE)
        return false;
    for (int i = 0; i < UUID_SIZE; i++, at += 2) {
        if (uuid_hyphen_before(i) && *at++ != '-')
            return false;
        int high = hex_value(at[0]), low = hex_value(at[1]);
        if (high < 0 || low < 0)
            return false;
        to[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

#endif
