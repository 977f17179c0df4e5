/* base64.c - see base64.h. */
#include "protocol/text/base64.h"

#include <errno.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_write(struct out *out, struct bytes bytes)
{
    for (size_t i = 0; i < bytes.len; i += 3) {
        size_t n = bytes.len - i < 3 ? bytes.len - i : 3;
        uint32_t bits = (uint32_t)bytes.data[i] << 16;
        bits |= n > 1 ? (uint32_t)bytes.data[i + 1] << 8 : 0;
        bits |= n > 2 ? bytes.data[i + 2] : 0;
        char four[4] = { digits[bits >> 18], digits[bits >> 12 & 63],
            n > 1 ? digits[bits >> 6 & 63] : '=', n > 2 ? digits[bits & 63] : '=' };
        out_bytes(out, four, sizeof(four));
    }
}

static int digit_value(uint8_t c)
{
    const char *at = c ? strchr(digits, c) : NULL;

    return at ? (int)(at - digits) : -1;
}

int base64_read(struct bytes text, uint8_t *to, size_t *ret_len)
{
    size_t len = 0;

    if (text.len % 4 != 0)
        return -EINVAL;
    for (size_t i = 0; i < text.len; i += 4) {
        bool last = i + 4 == text.len;
        size_t pads = 0;
        if (last && text.data[i + 3] == '=')
            pads = text.data[i + 2] == '=' ? 2 : 1;
        uint32_t bits = 0;
        for (size_t j = 0; j < 4; j++) {
            int value = j >= 4 - pads ? 0 : digit_value(text.data[i + j]);
            if (value < 0)
                return -EINVAL;
            bits = bits << 6 | (uint32_t)value;
        }
        if ((pads == 1 && bits & 0xff) || (pads == 2 && bits & 0xffff))
            return -EINVAL;
        for (size_t j = 0; j < 3 - pads; j++)
            to[len++] = (uint8_t)(bits >> (16 - 8 * j));
    }
    *ret_len = len;
    return 0;
}

int base64_read_url(struct bytes text, uint8_t *to, size_t *ret_len)
{
    uint32_t bits = 0;
    size_t count = 0, len = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        int value = c == '-' ? 62 : c == '_' ? 63 : c == '+' || c == '/' ? -1 : digit_value(c);
        if (value < 0)
            return -EINVAL;
        bits = bits << 6 | (uint32_t)value;
        count += 6;
        if (count >= 8) {
            count -= 8;
            to[len++] = (uint8_t)(bits >> count);
        }
    }
    if (count == 6 || bits & ((1U << count) - 1))
        return -EINVAL;
    *ret_len = len;
    return 0;
}
