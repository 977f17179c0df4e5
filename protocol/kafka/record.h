/*
 * record.h - the records in a batch: read them, build a batch of them, and control records.
 *
 *     record: varint length | int8 attributes | varlong timestamp delta | varint offset delta
 *           | varint key len (-1: null) key | varint value len (-1: null) value
 *           | varint header count | { varint key len, key, varint value len (-1: null), value }
 *
 * All varints are zig-zag (varint.h). `length` counts the bytes after itself. Offset and timestamp
 * are relative to the batch's base. Source: KIP-98, KIP-82 (headers).
 *
 * Keys, values and headers point into the records' bytes and are valid as long as those are.
 */
#ifndef PROTOCOL_KAFKA_RECORD_H
#define PROTOCOL_KAFKA_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/varint.h"
#include "protocol/kafka/batch.h"
#include "protocol/kafka/compress.h"

/* ---- reading ------------------------------------------------------------------------------- */

/* One record. A batch_builder uses only timestamp, key, value, headers and header_count. */
struct record_view {
    int64_t offset;
    int64_t timestamp;    /* ms; the batch's max_timestamp if its type is LogAppendTime */
    struct bytes key;     /* data NULL: null */
    struct bytes value;   /* data NULL: null */
    struct bytes headers; /* encoded, see record_header_next */
    int32_t header_count;
    int32_t offset_delta; /* offset - the batch's base offset */
    int64_t timestamp_delta;
    struct bytes whole; /* the encoded record, including its length */
};

struct record_header {
    struct bytes key;   /* never null; UTF-8 by convention, not checked */
    struct bytes value; /* data NULL: null */
};

struct record_reader {
    const uint8_t *at, *end;
    int32_t left; /* records still expected */
    int64_t base_offset, base_timestamp;
    int64_t append_time; /* timestamp of every record, if has_append_time */
    bool has_append_time;
    int error; /* 0 or -EBADMSG; after an error no more records are read */
};

/* Start to read the records of `batch`. `records` are the decompressed bytes (batch_records). */
void record_reader_init(
    struct record_reader *reader, const struct batch_view *batch, struct bytes records);
/* Read the next record. Returns false at the end or after an error; call record_reader_end then. */
bool record_next(struct record_reader *reader, struct record_view *ret);
/* Return why record_next has returned false: 0 at the end; -EBADMSG if the records are malformed,
 * or not as many as the batch declares. */
int record_reader_end(const struct record_reader *reader) MUST_CHECK;

/* Remove the next header from `headers` and return it. Returns false if none is left. */
bool record_header_next(struct bytes *headers, struct record_header *ret);

/* Read and check one record from [*at, end), and move *at past it. Sets all of `ret` except offset
 * and timestamp. Returns false if the record is malformed. Inline because validation calls it for
 * every record. */
static inline bool record_parse(const uint8_t **at, const uint8_t *end, struct record_view *ret);

/* ---- building ------------------------------------------------------------------------------ */

/* Append one header to a run of encoded headers. */
void record_header_add(struct out *headers, struct bytes key, struct bytes value);

/* The header of a new batch. Start from batch_options_plain or batch_options_like. */
struct batch_options {
    enum codec codec;
    int level;
    int64_t base_offset;
    int32_t leader_epoch;
    int64_t producer_id; /* -1: none; then epoch and sequence are -1 as well */
    int16_t producer_epoch;
    int32_t base_sequence;
    uint16_t attributes; /* BATCH_ATTRIBUTE_*, without the codec */
    /* Used if BATCH_ATTRIBUTE_LOG_APPEND_TIME is set or if there are no records. Otherwise the
     * batch gets the greatest timestamp of its records. */
    int64_t max_timestamp;
    int64_t base_timestamp;    /* BATCH_TIMESTAMP_OF_FIRST: use the timestamp of the first record */
    int32_t last_offset_delta; /* -1: use the offset delta of the last record */
};
#define BATCH_TIMESTAMP_OF_FIRST INT64_MIN

/* Return options with offset 0, no producer, leader epoch -1 and CreateTime. */
struct batch_options batch_options_plain(enum codec codec);
/* Return the options of an existing batch, with its codec at the default level. Used to remove
 * records from a batch without changing its base timestamp and last offset. */
struct batch_options batch_options_like(const struct batch_view *batch);

struct batch_builder {
    struct batch_options options;
    struct out records; /* encoded, not compressed */
    int32_t count;
    int32_t last_delta; /* offset delta of the last record; -1: no record yet */
    int64_t base_timestamp, max_timestamp;
};

/* Start a batch. The builder must be zeroed or have been used before; its memory is reused. */
void batch_builder_begin(struct batch_builder *builder, const struct batch_options *options);
void batch_builder_done(struct batch_builder *builder);
/* batch_builder_size returns the current size of the batch before compression.
 * batch_builder_size_with returns what that size would be after appending `record`. (Compression
 * can enlarge incompressible data, by less than 1 % + 64 bytes.) */
size_t batch_builder_size(const struct batch_builder *builder);
size_t batch_builder_size_with(
    const struct batch_builder *builder, const struct record_view *record);
/* Return whether the uncompressed batch has at most `max` bytes after appending `record`. */
static inline bool batch_builder_fits(
    const struct batch_builder *builder, const struct record_view *record, size_t max);
/* Append a record at the next offset. Returns 0; -E2BIG if the batch would exceed 2 GiB or 2^31
 * records; or -ENOMEM. After an error the batch is unchanged. */
int batch_builder_append(
    struct batch_builder *builder, const struct record_view *record) MUST_CHECK;
/* Append a record at the offset base offset + `offset_delta`. Returns -EINVAL if this offset is not
 * after the last record, or the errors of batch_builder_append. */
int batch_builder_append_at(struct batch_builder *builder, int32_t offset_delta,
    const struct record_view *record) MUST_CHECK;
/* Append an encoded record unchanged. The options must come from batch_options_like for the
 * record's batch, because the record contains its offset and timestamp relative to the base of that
 * batch. Returns the errors of batch_builder_append_at. */
int batch_builder_copy(struct batch_builder *builder, const struct record_view *record) MUST_CHECK;
/* Append all records of a batch at the next offsets. This is faster than batch_builder_append,
 * because only the first fields of each record are read. The batch must be valid, not compressed,
 * and have CreateTime. Each record grows by at most RECORD_GROWTH_MAX bytes. Returns the errors of
 * batch_builder_append. */
int batch_builder_append_batch(
    struct batch_builder *builder, const struct batch_view *batch) MUST_CHECK;
enum { RECORD_GROWTH_MAX = 9 + 4 + 1 }; /* timestamp delta, offset delta, length */
/* Append the finished batch to `out`. The builder is unchanged. Returns 0, -ENOMEM, -E2BIG or
 * -ENOTSUP; after an error `out` has its old length. A batch without records is not compressed, and
 * its base timestamp is -1 unless BATCH_ATTRIBUTE_DELETE_HORIZON is set. `compressor` may be NULL
 * for CODEC_NONE. */
int batch_builder_finish(
    struct batch_builder *builder, struct compressor *compressor, struct out *out) MUST_CHECK;

/* ---- control records ----------------------------------------------------------------------- */

/* The type in a control record's key. */
enum control_type {
    CONTROL_ABORT = 0,
    CONTROL_COMMIT = 1,
    CONTROL_LEADER_CHANGE = 2,
    CONTROL_SNAPSHOT_HEADER = 3,
    CONTROL_SNAPSHOT_FOOTER = 4,
    CONTROL_KRAFT_VERSION = 5,
    CONTROL_KRAFT_VOTERS = 6,
    CONTROL_UNKNOWN = -1 /* a newer type: skip it */
};

struct control_marker {
    enum control_type type;
    /* epoch of the coordinator that ended the transaction; -1 if the record is no commit or abort
     * marker */
    int32_t coordinator_epoch;
};

/* Read the first record of a control batch (BATCH_ATTRIBUTE_CONTROL). Returns 0, or -EBADMSG if it
 * is not a control record. */
int control_parse(
    const struct batch_view *batch, struct bytes records, struct control_marker *ret) MUST_CHECK;
/* Append to `out` the marker that commits or aborts the transaction of a producer: a batch with one
 * control record. The batch has base offset 0 and leader epoch -1 until the caller sets them. */
void control_build(struct out *out, const struct batch_options *producer, bool commit,
    int32_t coordinator_epoch, int64_t timestamp);

/* ---- implementation of the inline functions ------------------------------------------------ */

/* The fields of a record without key, value and headers have at most this size. */
enum { RECORD_FIELDS_MAX = 1 + 6 * VARLONG_SIZE_MAX };

static inline bool batch_builder_fits(
    const struct batch_builder *builder, const struct record_view *record, size_t max)
{
    /* The exact size takes longer to compute, and matters only if the batch is nearly full. */
    size_t most = BATCH_HEADER_SIZE + builder->records.len + record->key.len + record->value.len +
                  record->headers.len + RECORD_FIELDS_MAX;
    return most <= max || batch_builder_size_with(builder, record) <= max;
}

/* Read a length and that many bytes; a length of -1 means null. Returns false if they are
 * malformed. */
static inline bool record_run_read(const uint8_t **at, const uint8_t *end, struct bytes *ret)
{
    int32_t len;
    if (!varint_read(at, end, &len) || len < -1 || len > end - *at)
        return false;
    *ret = (struct bytes){ len < 0 ? NULL : *at, len < 0 ? 0 : (size_t)len };
    *at += len < 0 ? 0 : len;
    return true;
}

/* Return whether `headers` consists of exactly `count` valid headers. */
bool record_headers_check(struct bytes headers, int32_t count);

static inline bool record_parse(const uint8_t **at, const uint8_t *end, struct record_view *ret)
{
    const uint8_t *from = *at;
    int32_t len;
    if (!varint_read(at, end, &len) || len < 1 || len > end - *at)
        return false;
    end = *at + len;
    ++*at; /* skip the attributes, which are unused */
    if (!varlong_read(at, end, &ret->timestamp_delta) ||
        !varint_read(at, end, &ret->offset_delta) || !record_run_read(at, end, &ret->key) ||
        !record_run_read(at, end, &ret->value) || !varint_read(at, end, &ret->header_count))
        return false;
    ret->headers = bytes_of(*at, (size_t)(end - *at));
    *at = end;
    ret->whole = bytes_of(from, (size_t)(end - from));
    return (ret->header_count == 0 && ret->headers.len == 0) ||
           record_headers_check(ret->headers, ret->header_count);
}

#endif
