/*
 * topic_name.h - Kafka's rules for topic names, and a set of names that lives in an arena.
 *
 * A name has 1 to 249 characters of [a-zA-Z0-9._-] and is neither "." nor "..". Two topics may not
 * have names that differ only in '.' and '_', because Kafka's metrics write both characters as '_'.
 */
#ifndef BROKER_REQUEST_TOPIC_NAME_H
#define BROKER_REQUEST_TOPIC_NAME_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum { TOPIC_NAME_LEN_MAX = 249 };

/* Return NULL if the name is valid, else a static text with the reason. */
const char *topic_name_fault(struct bytes name);
/* The names of the topics in which Kafka keeps its own state. */
enum { TOPIC_NAMES_INTERNAL = 3 };
extern const char *const topic_names_internal[TOPIC_NAMES_INTERNAL];
/* Return whether the name is in topic_names_internal. Clients may not write to these topics. */
bool topic_name_is_internal(struct bytes name);

/* Return whether the name is reserved for Kafka's controllers, so no topic may have it. */
bool topic_name_is_reserved(struct bytes name);
/* Return whether the names are equal or differ only in '.' and '_'. */
bool topic_names_collide(struct bytes a, struct bytes b);

/* A hash table from keys to numbers, with a fixed capacity. It does not copy the keys. The hash has
 * a random seed, so that a client cannot choose keys that collide. */
struct name_set {
    struct name_entry *entries;
    size_t mask, count, count_max;
    uint64_t seed;
    bool folded; /* '.' and '_' compare as equal */
};

/* Create a set for at most `count_max` keys. Returns 0, or -ENOMEM if the arena's limit is
 * reached. */
int name_set_init(struct name_set *set, struct arena *arena, size_t count_max, uint64_t seed,
    bool folded) MUST_CHECK;
/* Add a key with the value `number`, and return true. If the set already has an equal key, return
 * false, and set *ret_key and *ret_number to the existing entry. `ret_key` may be NULL. */
bool name_set_add(struct name_set *set, struct bytes key, int32_t number, int32_t *ret_number,
    struct bytes *ret_key);
/* Return the number stored with `key`, or -1 if the key is not in the set. Unless `ret_key` is
 * NULL, set *ret_key to the key as it is stored in the set. */
int32_t name_set_find(const struct name_set *set, struct bytes key, struct bytes *ret_key);

#endif
