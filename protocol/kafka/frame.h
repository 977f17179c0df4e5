/*
 * frame.h - splits a stream of bytes into length-prefixed frames. It does not use a socket itself,
 * and copies very few bytes.
 *
 * A frame is a big-endian int32 size and that many bytes. The bytes are received directly into
 * reference-counted buffers, and a frame is a slice of such a buffer:
 *
 *     for each readable event
 *         frame_input_reserve(&input, &at, &len)       where to read to, and how much at most
 *         ... read n <= len bytes to `at` ...
 *         frame_input_received(&input, n)
 *         while (frame_input_next(&input, &frame) == 0)
 *             ... use frame, buffer_unref(frame.buffer) when done with it ...
 *
 * Small frames share a block of 4 KiB, so one read can return many of them. A larger frame has a
 * block of its own, which never gets bytes that follow the frame. Between frames no memory is held,
 * so an idle connection needs none.
 *
 * A frame has at most `size_max` bytes, which is checked before memory is allocated for it. A frame
 * over 1 MiB gets its memory only as its bytes arrive (at most twice as much as has been received).
 */
#ifndef PROTOCOL_KAFKA_FRAME_H
#define PROTOCOL_KAFKA_FRAME_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/buffer.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

struct frame {
    struct buffer *buffer; /* with one reference, which the caller must release */
    struct bytes bytes;    /* the content of the frame, without its size field; in `buffer` */
};

struct frame_input {
    struct buffer_pool *pool; /* may be NULL */
    size_t size_max;          /* set by the owner: socket.request.max.bytes */
    struct buffer *buffer;    /* the block that is being filled, or NULL */
    size_t taken;             /* bytes of `buffer` that were returned in frames */
    size_t expected;          /* size of the last frame, as a guess for the next */
    /* if not 0, all further calls of frame_input_next return this error */
    int error;
    const char *reason;   /* static text for the log, set with error */
    int32_t refused_size; /* with -EMSGSIZE: the size of the refused frame */
};

/* Initialize an input for frames of up to `size_max` bytes, at most 2^31 - 1. */
void frame_input_init(struct frame_input *input, struct buffer_pool *pool, size_t size_max);
/* Free the memory of the input. Frames that were returned stay valid. Accepts a zeroed input. */
void frame_input_done(struct frame_input *input);

/* Provide memory into which the caller reads the next bytes of the stream: *ret_len bytes, at least
 * one, at *ret_at. The memory is valid until the next call with this input. Call this only at the
 * start, or after frame_input_next has returned -EAGAIN. Returns 0, -ENOMEM, or the error of
 * frame_input_next. */
int frame_input_reserve(struct frame_input *input, uint8_t **ret_at, size_t *ret_len) MUST_CHECK;
/* Add the `len` bytes that were received into the reserved memory. */
void frame_input_received(struct frame_input *input, size_t len);

/*
 * Take the next whole frame from the stream. Returns 0, -EAGAIN if more bytes are needed, or an
 * error after which the rest of the stream cannot be used:
 *   -EMSGSIZE  the size is above size_max
 *   -EBADMSG   the size is negative
 *   -EPROTO    the peer does not use Kafka's protocol: instead of a size there is the start of a
 *              TLS or HTTP connection, or other text
 */
int frame_input_next(struct frame_input *input, struct frame *ret_frame) MUST_CHECK;

/* Return the content of the next whole frame without taking it; null if no whole frame has
 * arrived. */
struct bytes frame_input_peek(const struct frame_input *input);

/* Return the smallest number of bytes that must arrive before the next frame can be complete, at
 * least 1. Returns 0 after an error. */
size_t frame_input_wanted(const struct frame_input *input);

#endif
