/* Decimal numbers as bytes and as text. See decimal.h. */
#include "protocol/formats/json/decimal.h"

#include <errno.h>

#include "protocol/formats/shortest.h"

enum {
    WORDS_MAX = DECIMAL_SIZE_MAX / 4,
    PIECE = 1000 * 1000 * 1000, /* a number is converted in pieces of nine digits */
    PIECE_DIGITS = 9,
    TEXT_MAX = (DECIMAL_SIZE_MAX * 8 / 29 + 1) * PIECE_DIGITS, /* nine digits cover over 29 bits */
};

/* A number without its sign, in 32-bit words, the least significant one first. */
struct magnitude {
    uint32_t words[WORDS_MAX];
    size_t count; /* words up to the last one that is not zero */
};

/* Return the absolute value of a two's complement number of at most DECIMAL_SIZE_MAX bytes. */
static struct magnitude read_bytes(struct bytes number, bool negative)
{
    struct magnitude value = { .count = (number.len + 3) / 4 };
    uint64_t carry = negative;
    for (size_t i = 0; i < value.count * 4; i++) {
        uint8_t byte = i < number.len ? number.data[number.len - 1 - i] : negative ? 0xff : 0;
        value.words[i / 4] |= (uint32_t)byte << 8 * (i % 4);
    }
    for (size_t i = 0; i < value.count && negative; i++) {
        carry += ~value.words[i];
        value.words[i] = (uint32_t)carry;
        carry >>= 32;
    }
    while (value.count && !value.words[value.count - 1])
        value.count--;
    return value;
}

/* Divide by PIECE and return the remainder. */
static uint32_t take_piece(struct magnitude *value)
{
    uint64_t rest = 0;
    for (size_t i = value->count; i-- > 0;) {
        rest = rest << 32 | value->words[i];
        value->words[i] = (uint32_t)(rest / PIECE);
        rest %= PIECE;
    }
    while (value->count && !value->words[value->count - 1])
        value->count--;
    return (uint32_t)rest;
}

/* Write the decimal digits at the end of `text`, and return the index of the first. 0 has none. */
static size_t write_magnitude(struct magnitude *value, uint8_t text[TEXT_MAX])
{
    size_t at = TEXT_MAX;
    while (value->count > 2) {
        uint32_t piece = take_piece(value);
        for (int i = 0; i < PIECE_DIGITS; i++, piece /= 10)
            text[--at] = (uint8_t)('0' + piece % 10);
    }
    uint64_t rest = (uint64_t)(value->count > 1 ? value->words[1] : 0) << 32;
    rest |= value->count > 0 ? value->words[0] : 0;
    for (; rest; rest /= 10)
        text[--at] = (uint8_t)('0' + rest % 10);
    return at;
}

bool decimal_to_json(struct output *json, struct bytes number, int scale)
{
    uint8_t text[TEXT_MAX];
    if (number.len > DECIMAL_SIZE_MAX)
        return false;
    bool negative = number.len && number.data[0] >= 0x80;
    struct magnitude value = read_bytes(number, negative);
    size_t from = write_magnitude(&value, text), digits = TEXT_MAX - from;
    size_t after = (size_t)scale, zeros = digits <= after ? after - digits + 1 : 0;
    uint8_t *at = output_room(json, 2 + digits + zeros);
    if (!at)
        return false;
    uint8_t *start = at;
    if (negative)
        *at++ = '-';
    size_t total = digits + zeros;
    for (size_t i = 0; i < total; i++) {
        if (i == total - after)
            *at++ = '.';
        *at++ = i < zeros ? '0' : text[from + i - zeros];
    }
    json->out->len += (size_t)(at - start);
    return true;
}

/* Set *value to *value * 10 + digit. The caller ensures that the result fits. */
static void add_digit(struct magnitude *value, uint32_t digit)
{
    uint64_t carry = digit;
    for (size_t i = 0; i < value->count; i++) {
        carry += (uint64_t)value->words[i] * 10;
        value->words[i] = (uint32_t)carry;
        carry >>= 32;
    }
    if (carry)
        value->words[value->count++] = (uint32_t)carry;
}

/* Convert number * 10^scale to an integer. -ERANGE: it does not fit `precision` and `scale`. */
static int read_digits(
    const struct json_number *number, int precision, int scale, struct magnitude *ret)
{
    bool point = memchr(number->digits.data, '.', number->digits.len);
    int64_t left = (int64_t)number->digits.len - point + number->exponent + scale;
    int digits = 0;
    for (size_t i = 0; i < number->digits.len; i++) {
        uint8_t c = number->digits.data[i];
        if (c == '.')
            continue;
        if (left-- <= 0) {
            if (c != '0')
                return -ERANGE;
            continue;
        }
        digits += digits || c != '0';
        if (digits > precision)
            return -ERANGE;
        add_digit(ret, (uint32_t)(c - '0'));
    }
    for (; left > 0 && digits; left--) {
        if (++digits > precision)
            return -ERANGE;
        add_digit(ret, 0);
    }
    return 0;
}

int decimal_from_json(const struct json_value *value, int precision, int scale,
    uint8_t to[DECIMAL_SIZE_MAX], size_t *ret_len)
{
    struct json_number number;
    struct magnitude digits = { 0 };
    size_t len = 0;
    if ((value->kind != JSON_IS_NUMBER && value->kind != JSON_IS_STRING) ||
        !json_number_split(value->text, &number))
        return -EINVAL;
    int status = read_digits(&number, precision, scale, &digits);
    if (status)
        return status;
    /* Write the two's complement from the last byte to the first, with one extra byte for the sign.
     * Then drop the leading bytes that only repeat the sign. */
    uint32_t carry = number.negative;
    size_t size = digits.count * 4 + 1;
    for (size_t i = 0; i < size; i++) {
        uint32_t byte = i < size - 1 ? digits.words[i / 4] >> 8 * (i % 4) & 0xff : 0;
        carry += number.negative ? byte ^ 0xff : byte;
        to[size - 1 - i] = (uint8_t)carry;
        carry >>= 8;
    }
    while (len + 1 < size && (to[len] == 0 || to[len] == 0xff) && !((to[len] ^ to[len + 1]) & 0x80))
        len++;
    memmove(to, to + len, size - len);
    *ret_len = size - len;
    return 0;
}
