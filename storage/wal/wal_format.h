/*
 * wal_format.h - encodes and decodes the headers in the files of the write-ahead log. For wal*.c,
 * tests and tools that read these files.
 *
 *   file    a block of 4096 bytes with the file's header, then records. The header is stored twice,
 *           at 0 and at 2048: if a write is torn at any sector, one copy is intact.
 *   record  a header of 64 bytes, the payload, zeros up to a multiple of 64
 *
 * A record's header contains the hash of the header before it (`chain`). So a record is valid only
 * if it still follows the same record as when it was written. The magic number and the checksum of
 * a record depend on a random id of the directory. Clients can't know this id, so they can't send
 * bytes that look like a header.
 *
 * Integers are little-endian. To change the format, raise WAL_FORMAT and keep reading the old one.
 */
#ifndef STORAGE_WAL_WAL_FORMAT_H
#define STORAGE_WAL_WAL_FORMAT_H

#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/check.h"

enum {
    WAL_FORMAT = 1,
    WAL_BLOCK = 4096,
    WAL_HEADER_SIZE = 64, /* size of a record's header; records are aligned to it */
    WAL_FILE_HEADER_COPY = 2048,
    WAL_FILE_BYTES_MIN = 64 << 10,
    WAL_FILE_BYTES_MAX = 1 << 30,
};

/* Upper limit of LSNs, which no log reaches. A file header with a higher position is invalid. */
static const uint64_t wal_lsn_max = UINT64_MAX >> 2;

/* Values that are the same in all write-ahead files of a directory. */
struct wal_format {
    uint64_t directory_id; /* a random secret */
    uint32_t file_bytes;   /* a power of two */
};

struct wal_file_header {
    struct wal_format format;
    uint64_t number; /* LSN of the file's first byte, divided by file_bytes */
    uint64_t chain;  /* `chain` of the file's first record */
    uint32_t incarnation;
    /* directory_id of the old files that this file replaces (wal_files_replace); 0: none */
    uint64_t replaces;
};

void wal_file_header_encode(uint8_t *block, const struct wal_file_header *header);
/* Decodes the header of a file. If a write was torn, the two copies may differ. Then returns the
 * copy with the higher file number. -ENODATA: no copy is valid. -EPROTONOSUPPORT: the format is
 * unknown. */
int wal_file_header_decode(const uint8_t *block, struct wal_file_header *ret_head) MUST_CHECK;

enum wal_record_flag {
    WAL_MORE = 1, /* more records of this group follow */
};

struct wal_record {
    uint64_t lsn;
    uint64_t durable_lsn; /* wal_durable when the record was appended */
    uint64_t chain;       /* wal_record_chain of the header before this one */
    int64_t base_offset;  /* in a RESUME record: the LSN at which the log ended before wal_open */
    uint32_t len, checked_len;
    uint32_t payload_crc; /* crc32c of the first checked_len bytes */
    uint32_t log;
    uint32_t incarnation; /* number of the wal_open that wrote the record */
    uint8_t type, flags;
};

void wal_record_encode(
    uint8_t *header, const struct wal_record *record, const struct wal_format *format);
/* Decodes a record's header. Returns false if it is damaged or belongs to another directory, or if
 * its values are impossible. A decoded record is completely inside its file. */
bool wal_record_decode(const uint8_t *header, struct wal_record *ret_record,
    const struct wal_format *format) MUST_CHECK;
/* Returns the magic number that begins every record header in this data directory. */
uint32_t wal_record_magic(const struct wal_format *format);
/* Returns the hash of an encoded header, which the next record contains as `chain`. */
uint64_t wal_record_chain(const uint8_t *header, const struct wal_format *format);

static inline uint64_t wal_round_up(uint64_t value, uint64_t power_of_two)
{
    return (value + power_of_two - 1) & ~(power_of_two - 1);
}

#endif
