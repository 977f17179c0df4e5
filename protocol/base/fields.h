/*
 * fields.h - writes and reads the fields of the messages between the broker and a worker process.
 *
 * Integers are little-endian. A text or a run of bytes is its length (u32) and its bytes; the
 * length UINT32_MAX means NULL.
 *
 * The reader does not trust the bytes. If a field does not fit into the unread bytes, `failed` is
 * set, and this field and all later ones are read as 0 or NULL. So the caller checks only once, at
 * the end (fields_end).
 */
#ifndef PROTOCOL_BASE_FIELDS_H
#define PROTOCOL_BASE_FIELDS_H

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

/* ---- writing --------------------------------------------------------------------------------- */

static inline void field_put8(struct out *out, uint8_t v)
{
    *out_add(out, 1) = v;
}
static inline void field_put16(struct out *out, uint16_t v)
{
    le_put16(out_add(out, 2), v);
}
static inline void field_put32(struct out *out, uint32_t v)
{
    le_put32(out_add(out, 4), v);
}
static inline void field_put64(struct out *out, int64_t v)
{
    le_put64(out_add(out, 8), (uint64_t)v);
}
static inline void field_put_bytes(struct out *out, struct bytes run)
{
    field_put32(out, run.data ? (uint32_t)run.len : UINT32_MAX);
    if (run.data)
        out_bytes(out, run.data, run.len);
}
static inline void field_put_text(struct out *out, const char *text)
{
    field_put_bytes(out, bytes_text_or_null(text));
}

/* ---- reading --------------------------------------------------------------------------------- */

struct fields {
    struct bytes left;
    bool failed;
};

static inline struct fields fields_of(struct bytes from)
{
    return (struct fields){ from, false };
}

/* Return the next `len` bytes, or NULL if there are fewer. */
static inline const uint8_t *fields_take(struct fields *from, size_t len)
{
    if (from->failed || from->left.len < len) {
        from->failed = true;
        return NULL;
    }
    const uint8_t *at = from->left.data;
    from->left = bytes_of(at + len, from->left.len - len);
    return at;
}

static inline uint8_t field_get8(struct fields *from)
{
    const uint8_t *at = fields_take(from, 1);
    return at ? *at : 0;
}
static inline uint16_t field_get16(struct fields *from)
{
    const uint8_t *at = fields_take(from, 2);
    return at ? le_get16(at) : 0;
}
static inline uint32_t field_get32(struct fields *from)
{
    const uint8_t *at = fields_take(from, 4);
    return at ? le_get32(at) : 0;
}
static inline int64_t field_get64(struct fields *from)
{
    const uint8_t *at = fields_take(from, 8);
    return at ? (int64_t)le_get64(at) : 0;
}

/* Return a run of bytes inside the message; data is NULL for NULL and after a failure. */
static inline struct bytes field_get_bytes(struct fields *from)
{
    uint32_t len = field_get32(from);
    if (from->failed || len == UINT32_MAX)
        return bytes_of(NULL, 0);
    const uint8_t *at = fields_take(from, len);
    return bytes_of(at, at ? len : 0);
}

/* Return a copy of a text in the arena; NULL for NULL and after a failure. Fails if the text
 * contains a NUL, or if the arena is full. */
static inline const char *field_get_text(struct fields *from, struct arena *arena)
{
    struct bytes text = field_get_bytes(from);
    if (!text.data)
        return NULL;
    char *copy = memchr(text.data, 0, text.len) ? NULL : arena_alloc(arena, text.len + 1);
    if (copy)
        memcpy(copy, text.data, text.len);
    else
        from->failed = true;
    return copy;
}

/* Read the length of a list whose elements have at least `size` bytes each. Fails if the length is
 * greater than `max`, or if the unread bytes are too few for so many elements. */
static inline size_t field_get_count(struct fields *from, size_t size, size_t max)
{
    size_t count = field_get32(from);
    if (count > max || count * size > from->left.len)
        from->failed = true;
    return from->failed ? 0 : count;
}

/* Return 0 if all fields were read and no bytes are left, otherwise -EBADMSG. */
static inline int fields_end(const struct fields *from)
{
    return from->failed || from->left.len ? -EBADMSG : 0;
}

#endif
