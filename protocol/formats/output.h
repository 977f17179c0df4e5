/*
 * output.h - appends to a buffer whose length is limited, so that bad data cannot make it grow
 * without end.
 *
 * The functions that append return false if the buffer would exceed `len_max` or if memory runs
 * out; output_status then returns the error.
 */
#ifndef PROTOCOL_FORMATS_OUTPUT_H
#define PROTOCOL_FORMATS_OUTPUT_H

#include "protocol/base/bytes.h"

enum {
    FORMATS_DEPTH_MAX = 64,     /* maximum nesting depth of data */
    FORMATS_LEN_MAX = 64 << 20, /* maximum size of a record in bytes, as JSON or binary */
};

struct output {
    struct out *out;
    size_t len_max; /* limits out->len */
    bool no_memory;
};

/* Return an output that appends up to FORMATS_LEN_MAX bytes to `out`. */
static inline struct output output_to(struct out *out)
{
    return (struct output){ .out = out, .len_max = out->len + FORMATS_LEN_MAX };
}
/* Return the error after a function has returned false: -EBADMSG or -ENOMEM. */
int output_status(const struct output *to);

/* Grow the buffer if the limit allows it. This is the slow path of output_room. */
uint8_t *output_grow(struct output *to, size_t size);
/* Make room for `size` more bytes and return a pointer to it, or NULL on failure. After writing
 * there, the caller adds the number of bytes written to out->len. */
static inline uint8_t *output_room(struct output *to, size_t size)
{
    struct out *out = to->out;
    if (size > out->capacity - out->len || size > to->len_max - out->len || !out->data)
        return output_grow(to, size);
    return out->data + out->len;
}
static inline bool output_bytes(struct output *to, struct bytes bytes)
{
    uint8_t *at = output_room(to, bytes.len);
    if (!at)
        return false;
    if (bytes.len)
        memcpy(at, bytes.data, bytes.len);
    to->out->len += bytes.len;
    return true;
}
static inline bool output_byte(struct output *to, uint8_t byte)
{
    uint8_t *at = output_room(to, 1);
    if (!at)
        return false;
    *at = byte;
    to->out->len++;
    return true;
}

#endif
