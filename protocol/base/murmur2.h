/*
 * murmur2.h - the hash with which Kafka's Java client chooses the partition for a key.
 *
 * librdkafka uses the same hash if `partitioner` is "murmur2" or "murmur2_random". Its default,
 * "consistent_random", uses CRC-32 instead.
 */
#ifndef PROTOCOL_BASE_MURMUR2_H
#define PROTOCOL_BASE_MURMUR2_H

#include <stdint.h>

#include "protocol/base/bytes.h"

/* MurmurHash2, 32 bits, seed 0x9747b28c. */
uint32_t murmur2(struct bytes key);

/* Return the partition of a non-null key in a topic with `count` > 0 partitions: the hash without
 * its sign bit, modulo `count`. */
static inline int32_t murmur2_partition(struct bytes key, int32_t count)
{
    return (int32_t)((murmur2(key) & INT32_MAX) % (uint32_t)count);
}

#endif
