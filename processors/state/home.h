/*
 * home.h - hashes of the record key to which a row of state belongs. See store.h for their use.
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

/* A changelog record has this header if its row belongs to a record key other than the row's own
 * key. The value is store_row.home (u64, big-endian). */
#define HOME_HEADER "home"

enum partitioner { PARTITIONER_MURMUR2, PARTITIONER_CRC32 };

/* Return both hashes of a record key, with bit 63 set. */
uint64_t home_hash(struct bytes record_key);
/* Return the record key hashes of a changelog record: its HOME_HEADER, or else HOME_ROW_KEY. */
uint64_t home_of_record(const struct record_view *record);
/* Return the partition, out of `count`, for a value of home_hash. */
int32_t home_partition(uint64_t home, enum partitioner partitioner, int32_t count);

#endif
