/* Hashes of record keys. See home.h. */
#include "processors/state/home.h"

#include <zlib.h>

#include "processors/state/store.h"
#include "protocol/base/murmur2.h"

uint64_t home_hash(struct bytes record_key)
{
    uint64_t crc = crc32_z(0, record_key.data, record_key.len);
    return UINT64_C(1) << 63 | (uint64_t)(murmur2(record_key) & INT32_MAX) << 32 | crc;
}

uint64_t home_of_record(const struct record_view *record)
{
    struct bytes left = record->headers;
    struct record_header header;
    while (left.len && record_header_next(&left, &header)) {
        if (bytes_equal_text(header.key, HOME_HEADER) && header.value.len == 8)
            return be_get64(header.value.data);
    }
    return HOME_ROW_KEY;
}

int32_t home_partition(uint64_t home, enum partitioner partitioner, int32_t count)
{
    uint32_t hash =
        partitioner == PARTITIONER_CRC32 ? (uint32_t)home : (uint32_t)(home >> 32) & INT32_MAX;
    return (int32_t)(hash % (uint32_t)count);
}
