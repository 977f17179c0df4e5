/*
 * cursor_sized.h - encodes and decodes byte ranges, texts and lists that follow their length (u32).
 * The length UINT32_MAX means null. Errors are sticky, as in cursor.h.
 */
#ifndef PROTOCOL_BASE_CURSOR_SIZED_H
#define PROTOCOL_BASE_CURSOR_SIZED_H

#include <errno.h>

#include "protocol/base/arena.h"
#include "protocol/base/cursor.h"

static inline void out_sized(struct out *out, struct bytes run)
{
    out_u32(out, run.data ? (uint32_t)run.len : UINT32_MAX);
    if (run.data)
        out_bytes(out, run.data, run.len);
}

static inline void out_sized_text(struct out *out, const char *text)
{
    out_sized(out, bytes_text_or_null(text));
}

static inline struct bytes cursor_sized(struct cursor *cursor)
{
    uint32_t len = cursor_u32(cursor);
    return len == UINT32_MAX ? bytes_of(NULL, 0) : cursor_bytes(cursor, len);
}

/* Decode a length-prefixed string and return a NUL-terminated copy in the arena. Returns NULL for a
 * null string and after an error. A NUL in the string and a full arena are errors. */
static inline const char *cursor_sized_text(struct cursor *cursor, struct arena *arena)
{
    struct bytes text = cursor_sized(cursor);
    if (!text.data)
        return NULL;
    char *copy = memchr(text.data, 0, text.len) ? NULL : arena_alloc(arena, text.len + 1);
    if (copy)
        memcpy(copy, text.data, text.len);
    else
        cursor->bad = true;
    return copy;
}

/* Decode a count like cursor_count. A count above `max` is an error too. */
static inline size_t cursor_count_max(struct cursor *cursor, size_t size, size_t max)
{
    size_t count = cursor_count(cursor, size);
    cursor->bad |= count > max;
    return cursor->bad ? 0 : count;
}

/* Return the remaining bytes without advancing the cursor. */
static inline struct bytes cursor_rest(const struct cursor *cursor)
{
    return bytes_of(cursor->at, cursor->left);
}

/* Return 0 if there was no error and no bytes are left, otherwise -EBADMSG. */
static inline int cursor_end(const struct cursor *cursor)
{
    return cursor->bad || cursor->left ? -EBADMSG : 0;
}

#endif
