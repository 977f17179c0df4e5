/*
 * varint.h - the variable-length integers in records: zig-zag encoded, least significant seven bits
 * first, like sint32 and sint64 of Protocol Buffers.
 *
 * A number of 32 bits has at most 5 bytes, one of 64 bits at most 10. A number with more bits than
 * its type is an error, because another implementation could ignore the additional bits and read a
 * different number. Like Kafka, the functions accept a number with more bytes than it needs. They
 * always write the shortest form.
 */
#ifndef PROTOCOL_BASE_VARINT_H
#define PROTOCOL_BASE_VARINT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/check.h"

enum { VARINT_SIZE_MAX = 5, VARLONG_SIZE_MAX = 10 };

static inline uint64_t varint_zigzag(int64_t value)
{
    return (uint64_t)value << 1 ^ (uint64_t)(value >> 63);
}

static inline int64_t varint_unzigzag(uint64_t raw)
{
    return (int64_t)(raw >> 1 ^ -(raw & 1));
}

/* Read an unsigned number of up to `bits` bits from [at, end). Returns a pointer to the byte after
 * the number, or NULL if the number is cut short, too long or too large. */
const uint8_t *varint_read_raw(const uint8_t *at, const uint8_t *end, int bits, uint64_t *ret);

/* Read a number of up to `bits` bits. Nearly all numbers in records have one or two bytes, so these
 * cases come first. A field usually has the same number of bytes in consecutive records, so the CPU
 * predicts the branches well. */
static inline bool varint_read_bits(const uint8_t **at, const uint8_t *end, int bits, int64_t *ret)
{
    const uint8_t *from = *at;
    uint64_t raw;
    if (from < end && from[0] < 0x80) {
        raw = from[0];
        *at = from + 1;
    } else if (end - from >= 2 && from[1] < 0x80) {
        raw = (uint64_t)(from[0] & 0x7f) | (uint64_t)from[1] << 7;
        *at = from + 2;
    } else {
        uint64_t longer; /* a separate variable, so that `raw` can stay in a register */
        from = varint_read_raw(from, end, bits, &longer);
        if (!from)
            return false;
        raw = longer;
        *at = from;
    }
    *ret = varint_unzigzag(raw);
    return true;
}

/* Read a number and move *at past it. Returns false and changes nothing if the bytes are not a
 * valid number. */
static inline bool varint_read(const uint8_t **at, const uint8_t *end, int32_t *ret)
{
    int64_t value;
    if (!varint_read_bits(at, end, 32, &value))
        return false;
    *ret = (int32_t)value;
    return true;
}

static inline bool varlong_read(const uint8_t **at, const uint8_t *end, int64_t *ret)
{
    return varint_read_bits(at, end, 64, ret);
}

/* Return how many bytes varint_write needs for `value`; at most VARINT_SIZE_MAX for 32-bit
 * values. */
static inline size_t varint_size(int64_t value)
{
    uint64_t raw = varint_zigzag(value) | 1;
    return (size_t)(70 - __builtin_clzll(raw)) / 7;
}

/* Write an unsigned number in 1 to VARLONG_SIZE_MAX bytes at `to`. Returns a pointer to the byte
 * after them. */
static inline uint8_t *varint_write_raw(uint8_t *to, uint64_t raw)
{
    for (; raw >= 0x80; raw >>= 7)
        *to++ = (uint8_t)(raw | 0x80);
    *to++ = (uint8_t)raw;
    return to;
}

/* Write 1 to VARLONG_SIZE_MAX bytes at `to` and return a pointer to the byte after them. */
static inline uint8_t *varint_write(uint8_t *to, int64_t value)
{
    return varint_write_raw(to, varint_zigzag(value));
}

#endif
