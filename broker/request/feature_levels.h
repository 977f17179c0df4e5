/*
 * feature_levels.h - the features of Kafka 4.3 (KIP-584), and the level that the broker supports.
 *
 * ApiVersions returns the levels. Clients use them to choose a protocol (transaction.version, for
 * example), and kafka-features prints them. The levels are fixed in the program.
 */
#ifndef BROKER_REQUEST_FEATURE_LEVELS_H
#define BROKER_REQUEST_FEATURE_LEVELS_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

struct feature {
    const char *name;
    int16_t min, max; /* lowest and highest level of Kafka 4.3 */
    int16_t level;    /* the level in force; 0: the feature is off */
};

const struct feature *features(size_t *ret_count);
/* Return the feature, or NULL if Kafka has no feature of this name. */
const struct feature *feature_find(struct bytes name);
/* Return the epoch of the feature levels. Raise EPOCH in feature_levels.c whenever you change a
 * level, because a client that has several responses uses the one with the highest epoch. */
int64_t features_epoch(void);

#endif
