/*
 * messages.h - fill any message with random values and compare two messages, for tests of the
 * codec.
 *
 * messages_fill and messages_equal read the generated schema tables. They use the codec only for
 * default values, so errors of the codec do not affect them.
 */
#ifndef TESTS_MESSAGES_H
#define TESTS_MESSAGES_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/arena.h"
#include "protocol/base/random.h"
#include "protocol/kafka/codec.h"

enum fill {
    FILL_DEFAULTS, /* every field has its default */
    FILL_NULLS,    /* like FILL_RANDOM, but every field that may be null in this version is null */
    FILL_RANDOM,   /* no field has its default; arrays have 1 to 3 elements */
};

struct filler {
    struct random random;
    struct arena *arena;
    enum fill fill;
    int16_t version; /* fields that do not exist in this version keep their defaults */
};

void messages_fill(struct filler *filler, const struct struct_table *table, void *body);
bool messages_equal(const struct struct_table *table, const void *a, const void *b);

#endif
