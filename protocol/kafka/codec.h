/*
 * codec.h - decodes Kafka's messages into C structs and encodes them.
 *
 * The structs and the tables that describe them are generated from messages.schema into
 * "protocol/kafka/messages.h". The rules of the encoding: KIP-482 (flexible versions, tags) and the
 * protocol guide of Apache Kafka.
 *
 * Members of the structs
 *   string, bytes  struct bytes; data == NULL is null, an empty one has data != NULL
 *   records        struct records, below
 *   array          `struct x *things; int32_t things_count;` count -1 is null
 *   struct         embedded; a nullable one is a pointer, NULL is null
 *
 * One struct serves all versions of a message. Members that a version does not have get their
 * defaults when decoding and are left out when encoding. Always start from codec_defaults (or
 * codec_array for elements), because not all defaults are zero, and a zeroed string is null.
 */
#ifndef PROTOCOL_KAFKA_CODEC_H
#define PROTOCOL_KAFKA_CODEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/kafka/uuid.h"

enum { CODEC_STRING_LEN_MAX = 32767 };

/*
 * Record batches in a message. The codec does not read them.
 *   null        data == NULL and source == NULL
 *   in memory   `len` bytes at `data`, in memory that the struct does not own
 *   elsewhere   data == NULL, source != NULL: `len` bytes in a file or a reference-counted buffer.
 *               The code that sends the message reads them from `source`, which the codec does not
 *               use. codec_encode needs `externals` for them.
 * Decoding returns only the first two.
 */
struct records {
    const uint8_t *data;
    size_t len;
    void *source;
};

static inline struct bytes records_bytes(struct records records)
{
    return bytes_of(records.data, records.len);
}

/* A range of versions, both ends included. Empty if min > max. */
struct versions {
    int16_t min, max;
};

static inline bool versions_have(struct versions versions, int16_t version)
{
    return version >= versions.min && version <= versions.max;
}

/* ---- tables (generated) ---- */

enum field_type {
    FIELD_BOOL,
    FIELD_INT8,
    FIELD_INT16,
    FIELD_UINT16,
    FIELD_INT32,
    FIELD_UINT32,
    FIELD_INT64,
    FIELD_FLOAT64,
    FIELD_UUID,
    FIELD_STRING,
    FIELD_BYTES,
    FIELD_RECORDS,
    FIELD_STRUCT,
};

struct struct_table;

struct field {
    const char *name;                 /* Kafka's name of the field */
    const struct struct_table *child; /* table of the struct, or of an array's structs */
    int64_t initial;                  /* default of a number or bool; for a float64 its bits */
    uint32_t offset;                  /* offset of the member in the C struct */
    uint32_t count_offset;            /* offset of the member with an array's count */
    struct versions versions, nullable, tagged;
    uint8_t type; /* enum field_type; for an array, the type of its elements */
    uint8_t tag;
    bool array, initial_null, never_flexible;
};

/* Return how many bytes a number (or each number of an array) has on the wire, which is also its
 * size in C. Returns 0 for types of variable length and for structs. */
size_t field_width(const struct field *field);

struct struct_table {
    const char *name; /* Kafka's name of the struct */
    const struct field *fields;
    const uint8_t *tags; /* indices of the tagged fields, ordered by tag */
    uint32_t size;       /* size of the C struct */
    uint16_t field_count;
    uint8_t tag_count;
};

struct message {
    const char *name;
    const struct struct_table *body;
    struct versions versions, flexible;
};

/* A Kafka API. `served` are the versions that the broker supports. `advertised` are the versions
 * that ApiVersions lists. */
struct api_schema {
    const char *name;
    const struct message *request, *response;
    struct versions served, advertised;
    int16_t key;
};

/* ---- defaults ---- */

/* Set all members of `body` to their defaults. `body` is a struct of message->body->size bytes.
 * Allocates no memory. */
void codec_defaults(const struct message *message, void *body);
void struct_defaults(const struct struct_table *table, void *to);
/* Return an array of `count` >= 0 structs with their defaults; NULL if the arena's limit is reached
 * or memory runs out. For arrays of numbers and strings use arena_alloc. */
void *codec_array(struct arena *arena, const struct struct_table *table, int32_t count) MUST_CHECK;

/* ---- decoding ---- */

/* The arena into which a request is decoded is limited to codec_arena_max, so that a small request
 * with large counts cannot use much memory. Elements take more memory than bytes on the wire (an
 * empty string takes 16 bytes of memory, but only one or two bytes on the wire), so a large array
 * of tiny elements is refused. An array always fits if its elements have names of at least twelve
 * characters. With names of five characters, ten thousand elements fit (tested by test_codec). */
enum { CODEC_ARENA_MIN = 64 * 1024, CODEC_ARENA_FACTOR = 4 };

static inline size_t codec_arena_max(size_t input_size)
{
    return CODEC_ARENA_MIN + CODEC_ARENA_FACTOR * input_size;
}

/* A position in the input, and the first error. After an error, functions that read do nothing. */
struct reader {
    const uint8_t *at, *end;
    int error;          /* 0 or -errno, see codec_decode */
    const char *field;  /* Kafka's name of the malformed field, or NULL */
    const char *reason; /* static text for the log, or NULL */
};

static inline struct reader reader_of(struct bytes input)
{
    const uint8_t *end = input.len ? input.data + input.len : input.data; /* data may be NULL */
    return (struct reader){ .at = input.data, .end = end };
}
static inline size_t reader_left(const struct reader *reader)
{
    return (size_t)(reader->end - reader->at);
}

/*
 * Decode a message body and move `reader` past it; the caller decides whether more bytes may
 * follow. Strings, bytes and records point into the input. Arrays and nullable structs are
 * allocated in `arena`, which can be NULL for a message without them. `body` is complete only on
 * success. Returns 0 or reader->error:
 *   -EBADMSG  malformed: cut short, null where it is not allowed, a count larger than the input,
 *             bad UTF-8, ...
 *   -ENOMEM   the arena's limit is reached
 *   -ENOTSUP  the message has no such version
 */
int codec_decode(const struct message *message, int16_t version, struct reader *reader,
    struct arena *arena, void *body) MUST_CHECK;

/* ---- encoding ---- */

/* Record batches that the encoder has not copied into its output. The sender must insert them after
 * the first `position` bytes of the output. A list of these is ordered by position, and several
 * entries can have the same position. */
struct external {
    size_t position; /* where in `out` the records belong */
    struct records records;
};

/* A zeroed list is valid and empty. */
struct externals {
    struct external *items;
    size_t count, capacity;
    size_t len; /* total size of the records, in bytes */
};
void externals_done(struct externals *externals);

/* An array whose elements are already encoded, for responses with long arrays. To use it, let the
 * pointer of the message's array point to this struct, and set the count of the array to
 * CODEC_ENCODED. Only for encoding. */
enum { CODEC_ENCODED = -2 };
struct encoded_array {
    const struct records *runs; /* bytes of the elements, in order */
    size_t run_count;
    int32_t count; /* number of elements */
};
/* Append one encoded element of an array to `out`. The element is a struct described by `table`.
 * Returns 0, or -EINVAL for the same reasons as codec_encode. */
int codec_encode_element(const struct message *message, int16_t version,
    const struct struct_table *table, const void *element, struct out *out) MUST_CHECK;

/*
 * Append an encoded message body to `out`. With `externals`, record bytes are not copied: each
 * non-empty records field adds an entry to the list and nothing to `out`, while all length prefixes
 * count its bytes. If `externals` is NULL, record bytes are copied into `out`. Returns 0, or one of
 * these errors, after which `out` and `externals` are unchanged:
 *   -EINVAL   null where it is not allowed, a string over 32767 bytes, bytes over 2^31 - 1, or
 *             records that are not in memory although `externals` is NULL
 *   -ENOTSUP  the message has no such version
 */
int codec_encode(const struct message *message, int16_t version, const void *body, struct out *out,
    struct externals *externals) MUST_CHECK;

#endif
