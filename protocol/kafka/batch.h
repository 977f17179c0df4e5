/*
 * batch.h - Kafka's record batch, format 2 ("magic 2"): read, check, modify and validate it.
 *
 *      0 base offset i64       21 attributes i16            43 producer id i64
 *      8 length i32 (*)        23 last offset delta i32     51 producer epoch i16
 *     12 leader epoch i32      27 base timestamp i64        53 base sequence i32
 *     16 magic i8              35 max timestamp i64         57 count i32
 *     17 crc u32                                            61 records, compressed or not
 *     (*) number of bytes after this field
 *
 * The crc (CRC-32C) covers the bytes from the attributes on. Base offset, length, leader epoch and
 * magic are not protected by it. The broker sets base offset and leader epoch itself. If the length
 * is wrong, the crc is computed over other bytes and does not match. If the magic is wrong, the
 * batch is refused, because only 2 is accepted.
 *
 * Source: KIP-98. The rules for batches from clients are those of Kafka 4.3, with the differences
 * listed at batch_validate.
 */
#ifndef PROTOCOL_KAFKA_BATCH_H
#define PROTOCOL_KAFKA_BATCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/kafka/compress.h"

enum {
    BATCH_AT_BASE_OFFSET = 0,
    BATCH_AT_LENGTH = 8,
    BATCH_AT_LEADER_EPOCH = 12,
    BATCH_AT_MAGIC = 16,
    BATCH_AT_CRC = 17,
    BATCH_AT_ATTRIBUTES = 21,
    BATCH_AT_LAST_OFFSET_DELTA = 23,
    BATCH_AT_BASE_TIMESTAMP = 27,
    BATCH_AT_MAX_TIMESTAMP = 35,
    BATCH_AT_PRODUCER_ID = 43,
    BATCH_AT_PRODUCER_EPOCH = 51,
    BATCH_AT_BASE_SEQUENCE = 53,
    BATCH_AT_COUNT = 57,
    BATCH_HEADER_SIZE = 61,
    BATCH_PREFIX_SIZE = 12, /* base offset and length; the length field does not count them */
    BATCH_MAGIC = 2,

    BATCH_ATTRIBUTE_CODEC = 0x07, /* mask for the value of enum codec */
    BATCH_ATTRIBUTE_LOG_APPEND_TIME = 0x08,
    BATCH_ATTRIBUTE_TRANSACTIONAL = 0x10,
    BATCH_ATTRIBUTE_CONTROL = 0x20,
    /* If set, the base timestamp is the time from which compaction may delete tombstones
     * (KIP-534). */
    BATCH_ATTRIBUTE_DELETE_HORIZON = 0x40,
};
/* The largest batch that the length field can express. */
#define BATCH_SIZE_MAX ((size_t)INT32_MAX + BATCH_PREFIX_SIZE)

/* The result of checking a batch, detailed enough to choose Kafka's error code. */
enum batch_outcome {
    BATCH_OK = 0,
    BATCH_END,             /* no bytes are left */
    BATCH_PARTIAL,         /* the bytes end inside a batch */
    BATCH_BAD_SIZE,        /* the length field is smaller than a header */
    BATCH_BAD_MAGIC,       /* an unknown format */
    BATCH_OLD_MAGIC,       /* formats 0 and 1 */
    BATCH_BAD_CRC,         /* the checksum differs */
    BATCH_NOT_ALONE,       /* more bytes follow a batch that must be the only one */
    BATCH_BAD_OFFSET,      /* the base offset in a client's batch is not 0 */
    BATCH_TOO_LARGE,       /* larger than the rules allow */
    BATCH_BAD_COUNT,       /* no records, or offset range and count disagree */
    BATCH_CONTROL,         /* a control batch from a client */
    BATCH_BAD_SEQUENCE,    /* a producer id without a sequence */
    BATCH_CODEC_UNKNOWN,   /* codec 5, 6 or 7 */
    BATCH_CODEC_REFUSED,   /* zstd in a request whose version does not allow it */
    BATCH_BAD_COMPRESSION, /* the records do not decompress */
    BATCH_BOMB,            /* the records decompress to more than the rules allow */
    BATCH_BAD_RECORDS,     /* the records are malformed, or not as many as declared */
    BATCH_BAD_TIMESTAMP,   /* a timestamp is outside the limits, or its type is not allowed */
    BATCH_NULL_KEY,        /* a record for a compacted topic has no key */
    BATCH_NO_MEMORY,
    BATCH_OUTCOME_COUNT
};

/* Return a description such as "the batch's checksum does not match". Static text. */
const char *batch_outcome_text(enum batch_outcome outcome);

/* ---- view ---------------------------------------------------------------------------------- */

/* A batch with its header decoded. It points into the bytes of the batch. */
struct batch_view {
    const uint8_t *data;
    size_t size;          /* bytes of the whole batch */
    struct bytes records; /* as stored: compressed if the codec says so */
    int64_t base_offset;
    int32_t leader_epoch;
    uint32_t crc;
    uint16_t attributes;
    int32_t last_offset_delta;
    int64_t base_timestamp, max_timestamp;
    int64_t producer_id; /* -1: none */
    int16_t producer_epoch;
    int32_t base_sequence;
    int32_t count;
};

static inline enum codec batch_codec(const struct batch_view *batch)
{
    return (enum codec)(batch->attributes & BATCH_ATTRIBUTE_CODEC);
}
static inline bool batch_is_control(const struct batch_view *batch)
{
    return batch->attributes & BATCH_ATTRIBUTE_CONTROL;
}
static inline bool batch_is_transactional(const struct batch_view *batch)
{
    return batch->attributes & BATCH_ATTRIBUTE_TRANSACTIONAL;
}
static inline bool batch_is_log_append_time(const struct batch_view *batch)
{
    return batch->attributes & BATCH_ATTRIBUTE_LOG_APPEND_TIME;
}
static inline int64_t batch_last_offset(const struct batch_view *batch)
{
    return (int64_t)((uint64_t)batch->base_offset + (uint64_t)batch->last_offset_delta);
}
/* Add `by` >= 0 to a sequence number. After 2^31 - 1, sequence numbers start at 0 again. */
static inline int32_t batch_sequence_add(int32_t sequence, int32_t by)
{
    return (int32_t)(((uint32_t)sequence + (uint32_t)by) & INT32_MAX);
}
/* Return the sequence number of the last record, or -1 if the batch has none. */
static inline int32_t batch_last_sequence(const struct batch_view *batch)
{
    return batch->base_sequence < 0
               ? -1
               : batch_sequence_add(batch->base_sequence, batch->last_offset_delta);
}

/* Decode the header of the batch at the start of `from`. Returns BATCH_OK, BATCH_END,
 * BATCH_PARTIAL, BATCH_BAD_SIZE, BATCH_BAD_MAGIC or BATCH_OLD_MAGIC, and sets `ret` only for
 * BATCH_OK. The checksum is verified by batch_check, not here. */
enum batch_outcome batch_parse(struct bytes from, struct batch_view *ret) MUST_CHECK;
/* Decode the header like batch_parse, but `from` needs only the first BATCH_HEADER_SIZE bytes of
 * the batch. Use this for scans that do not read the records. ret->size is the size of the whole
 * batch, even if `from` is shorter; ret->records is null. */
enum batch_outcome batch_parse_header(struct bytes from, struct batch_view *ret) MUST_CHECK;
/* Decode the first of the consecutive batches in `run`, and advance `run` past it. Returns the
 * results of batch_parse. If the result is not BATCH_OK, `run` is unchanged. */
enum batch_outcome batch_next(struct bytes *run, struct batch_view *ret) MUST_CHECK;
/* Set *ret_end to the offset after the last whole batch in `run`; leave it unchanged if there is
 * none. Returns BATCH_END if `run` has only whole batches, otherwise the error of batch_parse. */
enum batch_outcome batch_run_end(struct bytes run, int64_t *ret_end);
/* Verify the checksum. Returns BATCH_OK or BATCH_BAD_CRC. */
enum batch_outcome batch_check(const struct batch_view *batch) MUST_CHECK;

/* Return the records of the batch, decompressed if necessary. *ret points into the batch if the
 * records are not compressed, else into the compressor's scratch buffer, which is valid until its
 * next use. Returns 0 or an error of compressor_unpack. `size_max` limits the decompressed size; it
 * does not apply to uncompressed records. */
int batch_records(const struct batch_view *batch, struct compressor *compressor, size_t size_max,
    struct bytes *ret) MUST_CHECK;

/* ---- changes in place ---------------------------------------------------------------------- */

/* Set a field that the checksum does not cover. `batch` points to a whole batch. */
void batch_set_base_offset(uint8_t *batch, int64_t offset);
void batch_set_leader_epoch(uint8_t *batch, int32_t epoch);
/* Set the timestamp type and the largest timestamp of the batch, and update the checksum without
 * reading the records. The old checksum must be correct. */
void batch_set_timestamp(uint8_t *batch, bool log_append_time, int64_t max_timestamp);
/* Compute the checksum of the whole batch and set it. */
void batch_set_crc(uint8_t *batch);

/* ---- validation of produced batches -------------------------------------------------------- */

struct batch_rules {
    /* True if the batch is from a client. False if it is from a coordinator, which may write
     * control batches, any offset range, and batches without a sequence. */
    bool client;
    bool zstd_refused;  /* set for Produce requests before version 7 */
    bool keys_required; /* set for compacted topics */
    /* message.timestamp.type is LogAppendTime. If false, the limits below apply to timestamps. */
    bool log_append_time;
    size_t size_max;         /* max.message.bytes: limit for the whole batch, as received */
    size_t decompressed_max; /* limit for compressed records after decompression */
    int64_t now_ms;
    /* How far a timestamp may be before or after now_ms; INT64_MAX: no limit. */
    int64_t before_max_ms, after_max_ms;
};

enum record_fault {
    RECORD_NO_KEY,
    RECORD_TIMESTAMP_RANGE, /* outside the limits */
    RECORD_TIMESTAMP_TYPE,  /* the client set LogAppendTime, which only the broker may do */
};

struct batch_record_error {
    int32_t index; /* index of the record in the batch, from 0 */
    enum record_fault fault;
    int64_t timestamp;
};

enum { BATCH_ERRORS_MAX = 64 };

struct batch_verdict {
    enum batch_outcome outcome;
    /* The decompressed records; null if an error was found before decompression. */
    struct bytes records;
    /* The largest timestamp of the records, or now_ms if rules->log_append_time is set. The caller
     * passes it to batch_set_timestamp. */
    int64_t max_timestamp;
    bool rebuild; /* the batch must be rewritten with batch_rebuild before it is stored */
    /* Number of invalid records, for BATCH_BAD_TIMESTAMP and BATCH_NULL_KEY. */
    uint32_t error_count;
    struct batch_record_error errors[BATCH_ERRORS_MAX]; /* the first invalid records */
};

/*
 * Check whether the bytes that a produce request has for one partition may be appended. The checks
 * are in Kafka's order: a single batch and its format, zstd, base offset 0, size, checksum, offset
 * range and count, no control batch, sequence; then the records (well formed, as many as declared,
 * no bytes after the last one); then the key and the timestamp of each record. Changes nothing.
 *
 * `ret_view` is set if a whole batch was found. If the outcome is BATCH_OK
 *   - set base offset and leader epoch, call batch_set_timestamp(batch, rules.log_append_time,
 *     verdict.max_timestamp), and append the batch;
 *   - but call batch_rebuild first if verdict.rebuild is set. It is set if the offsets of the
 *     records are not 0, 1, 2, ..., or if some clients can't read the compressed bytes
 *     (compress_portable).
 *
 * Differences from Kafka
 *   - bytes after the batch are refused even if they are not a whole batch
 *   - offsets of records are also checked if the batch is not compressed
 *   - lengths below -1 are errors, not nulls
 *   - varints that exceed their type are errors
 *   - bytes after the end of a compressed stream are errors
 *   - linked lz4 blocks are rewritten, not refused
 *   - if a client sets LogAppendTime for a CreateTime topic, the timestamps of the records are
 *     checked, because consumers will see them
 */
void batch_validate(struct bytes from, const struct batch_rules *rules,
    struct compressor *compressor, struct batch_view *ret_view, struct batch_verdict *ret);

/* How batch_rebuild writes the records. */
struct batch_recoding {
    enum codec codec;
    int level;
    bool log_append_time;
};
/*
 * Rewrite a batch and append it to `out`. This is needed if verdict->rebuild is set, or if the
 * topic's compression.type differs from the codec of the batch. The records get the offsets 0 to
 * n - 1 and are compressed as `recoding` says. The type of the timestamps and the largest timestamp
 * are set as by batch_set_timestamp. Everything else is unchanged.
 *
 * `verdict` comes from batch_validate with the outcome BATCH_OK, and verdict->records must still be
 * valid. Returns 0, -ENOMEM, -E2BIG (too large for the format) or -ENOTSUP (an unknown codec).
 */
int batch_rebuild(const struct batch_view *batch, const struct batch_verdict *verdict,
    const struct batch_recoding *recoding, struct compressor *compressor,
    struct out *out) MUST_CHECK;

#endif
