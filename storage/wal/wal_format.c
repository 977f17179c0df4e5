/* See wal_format.h. */
#include "storage/wal/wal_format.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "protocol/base/bytes.h"
#include "protocol/base/crc32c.h"
#include "storage/wal/durability_rules.h"
#include "storage/wal/wal.h"

enum { RECORD_MAGIC = 0x4c41576d };
static const uint8_t file_magic[8] = { 'M', 'R', 'W', 'A', 'L', 'F', 'I', 'L' };

/* A file's header: 0 magic, 8 format, 12 file_bytes, 16 number, 24 directory_id, 32 chain,
 * 40 incarnation, 44 replaces, 52 zeros, 60 crc32c of the 60 bytes before. */
enum { FILE_HEADER_CRC = 60 };

void wal_file_header_encode(uint8_t *block, const struct wal_file_header *header)
{
    memset(block, 0, WAL_BLOCK);
    memcpy(block, file_magic, sizeof(file_magic));
    le_put32(block + 8, WAL_FORMAT);
    le_put32(block + 12, header->format.file_bytes);
    le_put64(block + 16, header->number);
    le_put64(block + 24, header->format.directory_id);
    le_put64(block + 32, header->chain);
    le_put32(block + 40, header->incarnation);
    le_put64(block + 44, header->replaces);
    le_put32(block + FILE_HEADER_CRC, crc32c(0, block, FILE_HEADER_CRC));
    memcpy(block + WAL_FILE_HEADER_COPY, block, WAL_HEADER_SIZE);
}

static int file_header_decode_copy(const uint8_t *at, struct wal_file_header *ret_head)
{
    if (memcmp(at, file_magic, sizeof(file_magic)) != 0 ||
        (DURABILITY_RULE(WAL_FILE_HEADER_CRC) &&
            le_get32(at + FILE_HEADER_CRC) != crc32c(0, at, FILE_HEADER_CRC)))
        return -ENODATA;
    if (le_get32(at + 8) != WAL_FORMAT)
        return -EPROTONOSUPPORT;
    uint32_t file_bytes = le_get32(at + 12);
    uint64_t number = le_get64(at + 16);
    if (file_bytes < WAL_FILE_BYTES_MIN || file_bytes > WAL_FILE_BYTES_MAX ||
        (file_bytes & (file_bytes - 1)) || number > wal_lsn_max / file_bytes)
        return -ENODATA;
    *ret_head = (struct wal_file_header){
        .format = { .directory_id = le_get64(at + 24), .file_bytes = file_bytes },
        .number = number,
        .chain = le_get64(at + 32),
        .incarnation = le_get32(at + 40),
        .replaces = le_get64(at + 44),
    };
    return 0;
}

int wal_file_header_decode(const uint8_t *block, struct wal_file_header *ret_head)
{
    struct wal_file_header first, second;
    int first_status = file_header_decode_copy(block, &first);
    int second_status = file_header_decode_copy(block + WAL_FILE_HEADER_COPY, &second);
    if (first_status == 0 && (second_status < 0 || first.number >= second.number))
        *ret_head = first;
    else if (second_status == 0)
        *ret_head = second;
    else
        return first_status == -EPROTONOSUPPORT ? first_status : second_status;
    return 0;
}

uint32_t wal_record_magic(const struct wal_format *format)
{
    return RECORD_MAGIC ^ (uint32_t)format->directory_id;
}

/* A record's header: 0 magic, 4 crc32c of the bytes from 8 on, 8 lsn, 16 durable_lsn, 24 chain,
 * 32 base_offset, 40 len, 44 checked_len, 48 payload_crc, 52 log, 56 incarnation, 60 type,
 * 61 flags, 62 format, 63 zero. */
static uint32_t record_crc(const uint8_t *header, const struct wal_format *format)
{
    return crc32c((uint32_t)(format->directory_id >> 32), header + 8, WAL_HEADER_SIZE - 8);
}

void wal_record_encode(
    uint8_t *header, const struct wal_record *record, const struct wal_format *format)
{
    le_put32(header, wal_record_magic(format));
    le_put64(header + 8, record->lsn);
    le_put64(header + 16, record->durable_lsn);
    le_put64(header + 24, record->chain);
    le_put64(header + 32, (uint64_t)record->base_offset);
    le_put32(header + 40, record->len);
    le_put32(header + 44, record->checked_len);
    le_put32(header + 48, record->payload_crc);
    le_put32(header + 52, record->log);
    le_put32(header + 56, record->incarnation);
    header[60] = record->type;
    header[61] = record->flags;
    header[62] = WAL_FORMAT;
    header[63] = 0;
    le_put32(header + 4, record_crc(header, format));
}

static bool record_is_sane(const struct wal_record *record, const struct wal_format *format)
{
    uint64_t at = record->lsn % format->file_bytes;
    bool user = record->type >= WAL_USER;
    bool pad = record->type == WAL_PAD;
    if (pad ? (at + WAL_HEADER_SIZE + record->len) % WAL_BLOCK != 0 : !user && record->len != 0)
        return false;
    return record->lsn % WAL_HEADER_SIZE == 0 && record->lsn <= UINT64_MAX >> 1 &&
           at >= WAL_BLOCK && at + WAL_HEADER_SIZE + record->len <= format->file_bytes &&
           record->checked_len <= record->len && record->durable_lsn <= record->lsn &&
           (user || pad || record->type == WAL_MARK || record->type == WAL_RESUME) &&
           (record->flags == 0 || (user && record->flags == WAL_MORE));
}

bool wal_record_decode(
    const uint8_t *header, struct wal_record *ret_record, const struct wal_format *format)
{
    if (le_get32(header) != wal_record_magic(format) ||
        (DURABILITY_RULE(WAL_HEADER_CRC) && le_get32(header + 4) != record_crc(header, format)) ||
        header[62] != WAL_FORMAT)
        return false;
    struct wal_record record = {
        .lsn = le_get64(header + 8),
        .durable_lsn = le_get64(header + 16),
        .chain = le_get64(header + 24),
        .base_offset = (int64_t)le_get64(header + 32),
        .len = le_get32(header + 40),
        .checked_len = le_get32(header + 44),
        .payload_crc = le_get32(header + 48),
        .log = le_get32(header + 52),
        .incarnation = le_get32(header + 56),
        .type = header[60],
        .flags = header[61],
    };
    if (!record_is_sane(&record, format))
        return false;
    *ret_record = record;
    return true;
}

uint64_t wal_record_chain(const uint8_t *header, const struct wal_format *format)
{
    return XXH3_64bits_withSeed(header, WAL_HEADER_SIZE, format->directory_id);
}
