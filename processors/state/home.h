/*
 * home.h - the record key to which a row of state belongs, as hashes. See HOME_ROW_KEY in store.h.
 *
 * Kafka's clients choose the partition of a record by a hash of its key: murmur2 in Java and in
 * most other clients, CRC-32 by default in librdkafka. Both hashes are kept, because the producers'
 * choice is not known.
 */
#ifndef PROCESSORS_STATE_HOME_H
#define PROCESSORS_STATE_HOME_H

#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/kafka/record.h"

/* The header of a changelog record whose row does not belong to the record key that equals its own
 * key: the value of store_row.home (u64, big-endian). */
#define HOME_HEADER "home"

enum partitioner { PARTITIONER_MURMUR2, PARTITIONER_CRC32 };

/* Return both hashes of a record key, with bit 63 set. */
uint64_t home_hash(struct bytes record_key);
/* Return the home of the row that a changelog record holds: the value of HOME_HEADER, or
 * HOME_ROW_KEY. */
uint64_t home_of_record(const struct record_view *record);
/* Return the partition, out of `count`, for a value of home_hash. */
int32_t home_partition(uint64_t home, enum partitioner partitioner, int32_t count);

#endif
