/*
 * compress.h - Kafka's four compression codecs behind one interface.
 *
 * Compressed data comes from clients, so the sizes that it declares are not trusted. The output
 * buffer grows while data is decompressed, and decompression stops at a limit. The Java client,
 * librdkafka and older clients can read what this module writes (compress.c describes the formats).
 *
 * A compressor keeps the codecs' contexts (some hundred KiB each, created at first use) for the
 * next batch. Use one per thread.
 *
 * Sources: KIP-110 (zstd), KIP-390 (levels), RFC 1952, the LZ4 frame format 1.6, snappy-java's
 * stream format ("xerial").
 */
#ifndef PROTOCOL_KAFKA_COMPRESS_H
#define PROTOCOL_KAFKA_COMPRESS_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* Bits 0-2 of a batch's attributes. The values 5 to 7 are unused. */
enum codec {
    CODEC_NONE = 0,
    CODEC_GZIP = 1,
    CODEC_SNAPPY = 2,
    CODEC_LZ4 = 3,
    CODEC_ZSTD = 4,
    CODEC_COUNT
};

enum {
    /* The default of each codec, as in Kafka's clients: gzip 6, lz4 fast, zstd 3. */
    COMPRESS_LEVEL_DEFAULT = INT_MIN,
    /*
     * Limit against decompression bombs. Output of up to COMPRESS_RATIO_FREE bytes is always
     * allowed. Larger output may be at most COMPRESS_RATIO_MAX times the compressed size. (The
     * highest possible ratio is 1,032 for gzip, 255 for lz4 and 22 for snappy; zstd has no limit.)
     */
    COMPRESS_RATIO_MAX = 1100,
    COMPRESS_RATIO_FREE = 64 << 20,
    /* Contexts and scratch memory of more bytes than this are freed after use. */
    COMPRESS_KEEP_MAX = 8 << 20,
    /* zstd frames with a larger window are refused (2^27 is the default limit of zstd itself). */
    COMPRESS_ZSTD_WINDOW_LOG_MAX = 27,
};

struct compressor {
    void *inflate, *deflate;               /* struct z_stream_s, or NULL until used */
    int deflate_level;                     /* compression level of `deflate` */
    void *lz4_compress, *lz4_decompress;   /* struct LZ4F_cctx_s, LZ4F_dctx_s */
    void *zstd_compress, *zstd_decompress; /* struct ZSTD_CCtx_s, ZSTD_DCtx_s */
    struct out scratch;                    /* see compressor_scratch */
};

/* Initialize a compressor. Allocates no memory yet. */
void compressor_init(struct compressor *compressor);
/* Free the contexts. Accepts a zeroed compressor. */
void compressor_done(struct compressor *compressor);
/* Return an empty output buffer, valid until the next call or compressor_done. Frees the buffer's
 * memory first if it is larger than COMPRESS_KEEP_MAX. */
struct out *compressor_scratch(struct compressor *compressor);

/* Return the name that compression.type uses: "none", "gzip", "snappy", "lz4" or "zstd"; "?" for an
 * unknown codec. */
const char *codec_name(enum codec codec);
/* Find the codec with this name. Returns false if there is none. */
bool codec_by_name(struct bytes name, enum codec *ret);

/*
 * Decompress `from` and append the result, at most `size_max` bytes, to `out`. Returns 0, or one of
 * these errors, after which `out` has its old length:
 *   -EBADMSG  not this format, cut short, or followed by other bytes
 *   -E2BIG    more than `size_max`, or beyond COMPRESS_RATIO_MAX
 *   -ENOTSUP  an unknown codec
 *   -ENOMEM   no memory for the output or for a context
 * CODEC_NONE copies the bytes.
 */
int compressor_unpack(struct compressor *compressor, enum codec codec, struct bytes from,
    size_t size_max, struct out *out) MUST_CHECK;

/*
 * Compress `from` (less than 2 GiB) and append the result to `out`. An empty `from` gives a
 * complete, empty stream. `level`: gzip 1-9, lz4 1-17, zstd -131072 to 22; a value outside the
 * range is replaced by the nearest valid one; snappy ignores the level. Returns 0, -ENOTSUP or
 * -ENOMEM. After an error `out` has its old length.
 */
int compressor_pack(struct compressor *compressor, enum codec codec, int level, struct bytes from,
    struct out *out) MUST_CHECK;

/* Return whether Kafka's Java client can read this payload. It can't read lz4 frames with linked
 * blocks or with a content checksum, so a broker must not store those unchanged. */
bool compress_portable(enum codec codec, struct bytes payload);

#endif
