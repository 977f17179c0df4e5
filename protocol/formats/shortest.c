/*
 * Finds the shortest decimal text of a binary number. See shortest.h.
 *
 * This is Raffaello Giulietti's algorithm ("The Schubfach way to render doubles", 2020). A number
 * is c * 2^q. All decimals between the midpoints to its two neighbours read back as it. There is a
 * power of ten, 10^k, of which one to ten multiples lie in this interval. The algorithm computes
 * the number and both midpoints in units of 10^k / 4, as integers with a sticky lowest bit, and
 * chooses a multiple of 10^(k+1) if one lies inside, otherwise the nearest multiple of 10^k.
 */
#include "protocol/formats/shortest.h"

#include <stdbool.h>
#include <string.h>

#include "protocol/base/bytes.h"
#include "protocol/formats/powers_of_ten.h"

__extension__ typedef unsigned __int128 uint128;

enum {
    POINT_MIN = -3, /* with the decimal point outside this range, an exponent is used */
    POINT_MAX = 16,
};

/* A number: digits * 10^exponent. */
struct digits {
    uint64_t digits;
    int exponent;
};

/* Return the upper 64 bits of the product, with the lowest bit set if any bit below is set. */
static uint64_t multiply_sticky(const uint64_t power[2], uint64_t factor)
{
    uint128 low = (uint128)power[1] * factor;
    uint128 high = (uint128)power[0] * factor + (uint64_t)(low >> 64);
    return (uint64_t)(high >> 64) | ((uint64_t)high > 1);
}

/* Return the shortest decimal for c * 2^q. `closer` is true for a power of two: the next double
 * below it is only half as far away as the next one above. */
static struct digits shortest_digits(uint64_t c, int q, bool closer)
{
    int k = (q * 1262611 - (closer ? 524031 : 0)) >> 22; /* floor(log10(size of the interval)) */
    int shift = q + ((-k * 1741647) >> 19) + 1;          /* 1741647 / 2^19 is log2(10) */
    const uint64_t *power = powers[-k - POWERS_FIRST];
    uint64_t odd = c & 1; /* for an odd c, exclude the midpoints: they round to even */
    uint64_t lower = multiply_sticky(power, (4 * c - 2 + closer) << shift) + odd;
    uint64_t middle = multiply_sticky(power, 4 * c << shift);
    uint64_t upper = multiply_sticky(power, (4 * c + 2) << shift) - odd;
    uint64_t unit = middle / 4, ten = unit / 10;
    if (unit >= 10) {
        bool below = lower <= 40 * ten, above = 40 * ten + 40 <= upper;
        if (below != above)
            return (struct digits){ ten + above, k + 1 };
    }
    bool below = lower <= 4 * unit, above = 4 * unit + 4 <= upper;
    if (below != above)
        return (struct digits){ unit + above, k };
    uint64_t half = 4 * unit + 2;
    bool up = middle > half || (middle == half && unit & 1);
    return (struct digits){ unit + up, k };
}

/* Convert a number below 10^8 to eight digit values, one per byte, with the first digit in the
 * lowest byte. Each step splits all parts of the word at once: by 10^4, then 100, then 10. */
static inline uint64_t eight_digits(uint64_t value)
{
    uint64_t high = value / 10000, word = high | (value - high * 10000) << 32;
    high = (word * 10486) >> 20 & UINT64_C(0x0000007f0000007f);
    word = high | (word - high * 100) << 16;
    high = (word * 103) >> 10 & UINT64_C(0x000f000f000f000f);
    return high | (word - high * 10) << 8;
}

size_t shortest_uint(uint64_t value, uint8_t *to)
{
    const uint64_t zeros = UINT64_C(0x3030303030303030), unit = 100000000;
    uint64_t parts[2];
    size_t count = 0;
    for (; value >= unit; value /= unit)
        parts[count++] = value % unit;
    uint64_t first = eight_digits(value);
    size_t skipped = (size_t)__builtin_ctzll(first | UINT64_C(1) << 56) / 8, len = 8 - skipped;
    le_put64(to, (first | zeros) >> 8 * skipped);
    for (; count; len += 8)
        le_put64(to + len, eight_digits(parts[--count]) | zeros);
    return len;
}

/* Write the digits with a decimal point after the first `point` digits. */
static size_t write_plain(const uint8_t *digits, int count, int point, uint8_t *to)
{
    size_t len = (size_t)count;
    if (point <= 0) {
        size_t first = (size_t)(2 - point);
        memset(to, '0', first);
        to[1] = '.';
        memcpy(to + first, digits, len);
        return first + len;
    }
    size_t whole = (size_t)point;
    if (whole >= len) {
        memset(to, '0', POINT_MAX);
        memcpy(to, digits, len);
        return whole;
    }
    memcpy(to, digits, POINT_MAX); /* copying a fixed size is faster */
    to[whole] = '.';
    memcpy(to + whole + 1, digits + whole, len - whole);
    return len + 1;
}

static size_t write_digits(struct digits number, uint8_t *to)
{
    uint8_t digits[20] = { 0 }, *at = to;
    if (number.digits % 100000000 == 0) /* remove trailing zeros in large steps first */
        number = (struct digits){ number.digits / 100000000, number.exponent + 8 };
    int count = (int)shortest_uint(number.digits, digits);
    int point = count + number.exponent;
    while (count > 1 && digits[count - 1] == '0')
        count--;
    if (point >= POINT_MIN && point <= POINT_MAX)
        return write_plain(digits, count, point, to);
    at += write_plain(digits, count, 1, at);
    *at++ = 'e';
    if (point < 1)
        *at++ = '-';
    return (size_t)(at - to) + shortest_uint((uint64_t)(point < 1 ? 1 - point : point - 1), at);
}

/* Write a non-negative IEEE 754 number, given its fraction field and its biased exponent. */
static size_t write_number(
    uint64_t fraction, int fraction_bits, int exponent, int bias, uint8_t *to)
{
    uint64_t c = exponent ? fraction | UINT64_C(1) << fraction_bits : fraction;
    int q = (exponent ? exponent : 1) - bias - fraction_bits;
    if (c == 0) {
        *to = '0';
        return 1;
    }
    if (q <= 0 && q >= -fraction_bits && !(c & ((UINT64_C(1) << -q) - 1)))
        return write_digits((struct digits){ c >> -q, 0 }, to); /* an integer */
    return write_digits(shortest_digits(c, q, fraction == 0 && exponent > 1), to);
}

size_t shortest_double(double value, uint8_t to[SHORTEST_SIZE_MAX])
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof(bits));
    size_t sign = bits >> 63;
    to[0] = '-';
    return sign + write_number(bits & ((UINT64_C(1) << 52) - 1), 52, (int)(bits >> 52 & 0x7ff),
                      1023, to + sign);
}

size_t shortest_float(float value, uint8_t to[SHORTEST_SIZE_MAX])
{
    uint32_t bits;
    memcpy(&bits, &value, sizeof(bits));
    size_t sign = bits >> 31;
    to[0] = '-';
    return sign +
           write_number(bits & ((1U << 23) - 1), 23, (int)(bits >> 23 & 0xff), 127, to + sign);
}
