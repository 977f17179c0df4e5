/*
 * crc32c.h - CRC-32C (Castagnoli), the checksum of Kafka's record batches (RFC 3720, B.4).
 *
 * Pure functions, usable from any thread. They use the CPU's crc instruction if there is one; the
 * result is always the same.
 */
#ifndef PROTOCOL_BASE_CRC32C_H
#define PROTOCOL_BASE_CRC32C_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Return the checksum of `len` bytes. `seed` is 0, or the checksum of the preceding bytes if `data`
 * continues them. `data` may be NULL if `len` is 0. */
uint32_t crc32c(uint32_t seed, const void *data, size_t len);

/* Return the checksum of A followed by B, given the checksums of A and B and the length of B. Reads
 * no data; costs about log2(len_b) multiplications. */
uint32_t crc32c_combine(uint32_t crc_a, uint32_t crc_b, uint64_t len_b);

/* Return the new checksum of a run of bytes after a part of it has changed. `crc` is the old
 * checksum of the whole run. `part_before` and `part_now` are the checksums of the changed part
 * alone. `len_after` is the number of bytes after that part. */
uint32_t crc32c_patch(uint32_t crc, uint32_t part_before, uint32_t part_now, uint64_t len_after);

/* The two implementations of crc32c(), for tests and benchmarks. Call crc32c_by_instruction only if
 * crc32c_has_instruction() returns true. */
uint32_t crc32c_by_table(uint32_t seed, const void *data, size_t len);
bool crc32c_has_instruction(void);
uint32_t crc32c_by_instruction(uint32_t seed, const void *data, size_t len);

#endif
