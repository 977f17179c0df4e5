/*
 * shortest.h - writes a double or a float as the shortest decimal text that reads back as the same
 * number.
 *
 * The text is a JSON number: "0.1", "12.5", "3", "1e16", "2.5e-7". It has an exponent if the number
 * is below 0.0001 or not below 1e16.
 */
#ifndef PROTOCOL_FORMATS_SHORTEST_H
#define PROTOCOL_FORMATS_SHORTEST_H

#include <stddef.h>
#include <stdint.h>

enum { SHORTEST_SIZE_MAX = 32 };
#define SHORTEST_PLAIN_END 1e16

/* Write the text of a finite number, without a NUL. Return its length. */
size_t shortest_double(double value, uint8_t to[SHORTEST_SIZE_MAX]);
size_t shortest_float(float value, uint8_t to[SHORTEST_SIZE_MAX]);

/* Write an integer in decimal, without a NUL, and return its length. `to` needs room for 20 bytes,
 * and all of them may be overwritten. */
size_t shortest_uint(uint64_t value, uint8_t *to);

#endif
