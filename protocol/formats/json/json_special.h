/* json_special.h - finds the bytes that a JSON string must escape. */
#ifndef PROTOCOL_FORMATS_JSON_JSON_SPECIAL_H
#define PROTOCOL_FORMATS_JSON_JSON_SPECIAL_H

#include <stdint.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* Return the position of the first quote, backslash or control character, or `end`. Makes *high
 * nonzero if a byte before that position is not ASCII. */
static inline const char *json_special(const char *at, const char *end, unsigned *high)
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

#endif
