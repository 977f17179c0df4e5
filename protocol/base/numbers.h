/* numbers.h - arithmetic that several folders need. */
#ifndef PROTOCOL_NUMBERS_H
#define PROTOCOL_NUMBERS_H

#include <stdint.h>

static inline int64_t int64_min(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static inline int64_t int64_max(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

#endif
