/*
 * Splits a stream into frames. See frame.h.
 *
 *     block:  | returned frames | waiting bytes | room |
 *             0                 taken           len    capacity
 *
 * A small frame usually arrives completely in the block. It becomes a slice with a reference to the
 * block, and when no bytes are waiting after it, the input releases the block.
 *
 * A new block gets the size of the last frame, as a guess for the next frame. But the first read
 * into the block is short (PROBE bytes). It shows the size of the frame before most of the frame is
 * read; then exactly the rest of the frame is read. If the block is too small, the few waiting
 * bytes are copied to a larger block. So most of a large frame is never copied. Beyond TRUST bytes
 * the block grows only as bytes arrive, by doubling, because the declared size may be wrong.
 *
 * Invariants
 *  - taken <= len <= capacity
 *  - the block is NULL, or has waiting bytes, or is new
 *  - a block never contains bytes after a frame that is larger than PROBE
 */
#include "protocol/kafka/frame.h"

#include <errno.h>
#include <string.h>

enum { PREFIX = 4, PROBE = 4096, TRUST = 1024 * 1024 };

static size_t size_min(size_t a, size_t b)
{
    return a < b ? a : b;
}

static size_t size_max_of(size_t a, size_t b)
{
    return a > b ? a : b;
}

void frame_input_init(struct frame_input *input, struct buffer_pool *pool, size_t size_max)
{
    CHECK(size_max <= INT32_MAX);
    *input = (struct frame_input){ .pool = pool, .size_max = size_max };
}

void frame_input_done(struct frame_input *input)
{
    buffer_unref(input->buffer);
    input->buffer = NULL;
}

static size_t frame_bytes_waiting(const struct frame_input *input)
{
    return input->buffer ? input->buffer->len - input->taken : 0;
}

static bool begins_with_tls(const uint8_t *at)
{
    /* A TLS record of type handshake, version 3.0 to 3.4. */
    return at[0] == 0x16 && at[1] == 3 && at[2] <= 4;
}

static bool begins_with_http(const uint8_t *at)
{
    static const char starts[][5] = { "GET ", "POST", "PUT ", "HEAD", "OPTI", "DELE", "PATC",
        "CONN", "TRAC", "PRI " };
    for (size_t i = 0; i < ARRAY_COUNT(starts); i++) {
        if (memcmp(at, starts[i], PREFIX) == 0)
            return true;
    }
    return false;
}

/* Return whether the bytes are text, such as the start of SSH, AMQP, Redis or a PROXY line. As a
 * frame size, such bytes would mean at least 512 MiB, so the peer probably does not use Kafka's
 * protocol. */
static bool begins_with_letters(const uint8_t *at)
{
    for (size_t i = 0; i < PREFIX; i++)
        if ((at[i] < 0x20 && at[i] != '\r' && at[i] != '\n') || at[i] > 0x7e)
            return false;
    return at[0] >= 0x20;
}

static int frame_refuse(struct frame_input *input, int error, const char *reason)
{
    input->error = error;
    input->reason = reason;
    return error;
}

/* Find the size of the next frame, without its prefix. Returns 0, -EAGAIN if the size has not
 * arrived yet, or an error of frame_input_next. */
static int frame_front_size(struct frame_input *input, size_t *ret_size)
{
    if (input->error)
        return input->error;
    if (frame_bytes_waiting(input) < PREFIX)
        return -EAGAIN;
    const uint8_t *at = input->buffer->data + input->taken;
    int32_t size = (int32_t)be_get32(at);
    if (size >= 0 && (size_t)size <= input->size_max) {
        *ret_size = (size_t)size;
        return 0;
    }
    if (begins_with_tls(at))
        return frame_refuse(input, -EPROTO, "the peer speaks TLS, this listener does not");
    if (begins_with_http(at))
        return frame_refuse(input, -EPROTO, "the peer speaks HTTP, this is a Kafka listener");
    if (size < 0)
        return frame_refuse(input, -EBADMSG, "negative frame size");
    if (begins_with_letters(at))
        return frame_refuse(input, -EPROTO,
            "the peer speaks no Kafka: it sent text instead of the size of a request");
    input->refused_size = size;
    return frame_refuse(input, -EMSGSIZE, "frame larger than the limit");
}

/* Move the bytes of the incomplete frame to the start of a block with this capacity. Resizes the
 * current block if it is large and holds nothing else. Returns 0 or -ENOMEM. */
static int frame_move_to_block(struct frame_input *input, size_t capacity)
{
    size_t count = frame_bytes_waiting(input);
    if (count >= TRUST && input->taken == 0 && input->buffer->references == 1) {
        struct buffer *grown = buffer_resize(input->buffer, capacity);
        if (grown)
            input->buffer = grown;
        return grown ? 0 : -ENOMEM;
    }
    struct buffer *block = buffer_create(input->pool, capacity);
    if (!block)
        return -ENOMEM;
    if (count)
        memcpy(block->data, input->buffer->data + input->taken, count);
    block->len = count;
    buffer_unref(input->buffer);
    input->buffer = block;
    input->taken = 0;
    return 0;
}

/* Return the capacity for a new block. `total` is the size of the frame with its length prefix, or
 * 0 while that is unknown. */
static size_t frame_block_capacity(const struct frame_input *input, size_t total)
{
    if (total == 0)
        return size_max_of(PROBE, size_min(PREFIX + input->expected, TRUST));
    return size_max_of(PROBE, size_min(total, size_max_of(TRUST, 2 * frame_bytes_waiting(input))));
}

/* Return whether the rest of the frame can be received into the current block. */
static bool frame_fits_block(const struct frame_input *input, size_t total)
{
    const struct buffer *block = input->buffer;
    if (!block || block->len == block->capacity)
        return false;
    /* The frame's size is not known yet, so at most 3 of its bytes have arrived. If there is little
     * room after them, use a new block: copying 3 bytes is cheaper than a short read. */
    if (total == 0)
        return block->capacity - block->len >= PROBE / 4;
    return block->capacity - input->taken >= size_min(total, TRUST);
}

int frame_input_reserve(struct frame_input *input, uint8_t **ret_at, size_t *ret_len)
{
    size_t size = 0, total = 0, limit = PROBE;
    int status = frame_front_size(input, &size);
    if (status && status != -EAGAIN)
        return status;
    if (!status)
        total = PREFIX + size;
    CHECK(total == 0 || frame_bytes_waiting(input) < total);
    if (!frame_fits_block(input, total)) {
        status = frame_move_to_block(input, frame_block_capacity(input, total));
        if (status)
            return status;
    }
    if (total > PROBE)
        limit = total - frame_bytes_waiting(input);
    *ret_at = input->buffer->data + input->buffer->len;
    *ret_len = size_min(limit, input->buffer->capacity - input->buffer->len);
    return 0;
}

void frame_input_received(struct frame_input *input, size_t len)
{
    CHECK(input->buffer && len <= input->buffer->capacity - input->buffer->len);
    input->buffer->len += len;
}

int frame_input_next(struct frame_input *input, struct frame *ret_frame)
{
    size_t size;
    int status = frame_front_size(input, &size);
    if (!status && frame_bytes_waiting(input) < PREFIX + size)
        status = -EAGAIN;
    if (status == -EAGAIN && frame_bytes_waiting(input) == 0) {
        buffer_unref(input->buffer);
        input->buffer = NULL;
        input->taken = 0;
    }
    if (status)
        return status;
    ret_frame->buffer = buffer_ref(input->buffer);
    ret_frame->bytes = bytes_of(input->buffer->data + input->taken + PREFIX, size);
    input->taken += PREFIX + size;
    input->expected = size;
    return 0;
}

struct bytes frame_input_peek(const struct frame_input *input)
{
    size_t have = frame_bytes_waiting(input);
    if (input->error || have < PREFIX)
        return bytes_of(NULL, 0);
    const uint8_t *at = input->buffer->data + input->taken;
    if (have - PREFIX < be_get32(at))
        return bytes_of(NULL, 0);
    return bytes_of(at + PREFIX, be_get32(at));
}

size_t frame_input_wanted(const struct frame_input *input)
{
    size_t have = frame_bytes_waiting(input);
    if (input->error)
        return 0;
    if (have < PREFIX)
        return PREFIX - have;
    size_t size = be_get32(input->buffer->data + input->taken);
    if (size > input->size_max) /* frame_input_next will refuse it */
        return 1;
    return have < PREFIX + size ? PREFIX + size - have : 1;
}
