/*
 * grammar.h - creates and changes requests with the help of the schema tables, with values that are
 * meaningful to the broker.
 *
 * The decoder refuses almost all random bytes. So here the name of a field determines its value:
 * one of a few topic and group names, a small or extreme number, or a complete record batch. Ids
 * that only the broker knows (topics, members, producers, generations) are placeholders.
 * grammar_learn collects these ids from responses, and grammar_bind puts them into later requests.
 * So an input can contain requests that depend on earlier responses.
 */
#ifndef TESTS_FUZZ_GRAMMAR_H
#define TESTS_FUZZ_GRAMMAR_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/arena.h"
#include "protocol/base/random.h"
#include "protocol/kafka/codec.h"

struct grammar {
    struct random random;
    struct arena *arena;
    int16_t version;
    bool full; /* arrays have two elements, nothing is null, texts are short */
};

/* Fill every field of the version; arrays get 0 to 3 elements. */
void grammar_fill(struct grammar *grammar, const struct struct_table *table, void *body);
/* Change one field. Returns false if there is no field. */
bool grammar_change(struct grammar *grammar, const struct struct_table *table, void *body);

/* Give array number `which` `count` elements with different texts and numbers. Returns false if
 * there is no such array, or if the arena is full. */
bool grammar_crowd(struct grammar *grammar, const struct struct_table *table, void *body,
    size_t which, int32_t count);

enum { GRAMMAR_KNOWN = 4, GRAMMAR_NAME_SIZE = 128 };

/* The last ids that responses contained. Initially all zero. */
struct grammar_known {
    struct uuid topics[GRAMMAR_KNOWN];
    char members[GRAMMAR_KNOWN][GRAMMAR_NAME_SIZE];
    uint32_t topic_count, member_count;
    int32_t generation, member_epoch, session;
    int64_t producer_id;
    int16_t producer_epoch;
};

/* Collect the ids of a response, by the names of its fields. */
void grammar_learn(struct grammar_known *known, const struct struct_table *table, int16_t version,
    const void *body);
/* Replace the placeholders of a decoded request. Returns whether there were any. Texts and records
 * are copied into `arena`. */
bool grammar_bind(const struct grammar_known *known, struct arena *arena,
    const struct struct_table *table, int16_t version, void *body);

#endif
