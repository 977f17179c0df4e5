/*
 * bytes.h - runs of bytes, a growable output buffer, and integers of fixed size in memory.
 *
 * Integers on the wire are big-endian (be_*), those in Millrace's own disk formats little-endian
 * (le_*).
 */
#ifndef BASE_BYTES_H
#define BASE_BYTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "protocol/base/check.h"

/* A run of bytes in memory. The struct does not own the memory. data == NULL is Kafka's null; an
 * empty run has data != NULL. */
struct bytes {
    const uint8_t *data;
    size_t len;
};

static inline struct bytes bytes_of(const void *data, size_t len)
{
    return (struct bytes){ (const uint8_t *)data, len };
}
static inline struct bytes bytes_text(const char *text)
{
    return bytes_of(text, strlen(text));
}
/* Return the text as bytes, or null for NULL. */
static inline struct bytes bytes_text_or_null(const char *text)
{
    return text ? bytes_text(text) : bytes_of(NULL, 0);
}
/* Return `run`, or empty bytes if `run` is null. */
static inline struct bytes bytes_or_empty(struct bytes run)
{
    return run.data ? run : bytes_of("", 0);
}
static inline bool bytes_equal(struct bytes a, struct bytes b)
{
    return a.len == b.len &&
           (a.len == 0 || (a.data && b.data && memcmp(a.data, b.data, a.len) == 0));
}
static inline bool bytes_equal_text(struct bytes a, const char *text)
{
    return bytes_equal(a, bytes_text(text));
}
/* Compare in byte order. Returns < 0, 0 or > 0. A prefix sorts before the longer run; null equals
 * empty. */
static inline int bytes_compare(struct bytes a, struct bytes b)
{
    size_t shorter = a.len < b.len ? a.len : b.len;
    int order = shorter ? memcmp(a.data, b.data, shorter) : 0;
    return order ? order : (a.len > b.len) - (a.len < b.len);
}
/* Compare two elements of an array of `char *`, for qsort and bsearch. */
static inline int text_compare_elements(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}
static inline bool bytes_begin_with(struct bytes run, struct bytes prefix)
{
    return run.len >= prefix.len &&
           (prefix.len == 0 || memcmp(run.data, prefix.data, prefix.len) == 0);
}
/* Return a pointer to the end of the run, after its last byte. Returns NULL for null, because in C
 * even NULL + 0 is undefined. */
static inline const uint8_t *bytes_end(struct bytes run)
{
    return run.data ? run.data + run.len : NULL;
}

/* Return the value of a hexadecimal digit, or -1 for another character. */
static inline int hex_value(int c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Return whether the run is well-formed UTF-8: no overlong forms, no surrogates, nothing above
 * U+10FFFF. */
bool bytes_utf8(struct bytes run);

/* A growable output buffer. A zeroed struct is valid and empty. The functions that append abort
 * when memory runs out. So before you append data whose size a client or a file determines, check
 * the size or call out_reserve. */
struct out {
    uint8_t *data;
    size_t len, capacity;
};
void out_done(struct out *out);
/* Allocate memory for `size` more bytes, so that adding them cannot abort. Use it for sizes that
 * come from a client or a file. Returns 0 or -ENOMEM. */
int out_reserve(struct out *out, size_t size) MUST_CHECK;
/* Add `size` bytes for the caller to fill, and return a pointer to them, which is valid until the
 * next addition. */
static inline uint8_t *out_add(struct out *to, size_t size);
static inline void out_bytes(struct out *to, const void *data, size_t len);
static inline void out_text(struct out *to, const char *text);
void out_printf(struct out *out, const char *format, ...) PRINTF_LIKE(2, 3)
    __attribute__((nonnull(2)));

/* Grow the buffer so that `size` more bytes fit. This is the slow path of out_add. */
void out_grow(struct out *out, size_t size);
static inline uint8_t *out_add(struct out *to, size_t size)
{
    if (size > to->capacity - to->len || !to->data)
        out_grow(to, size);
    uint8_t *at = to->data + to->len;
    to->len += size;
    return at;
}

static inline void out_bytes(struct out *to, const void *data, size_t len)
{
    CHECK(data || !len);
    if (len)
        memcpy(out_add(to, len), data, len);
}

static inline void out_text(struct out *to, const char *text)
{
    out_bytes(to, text, strlen(text));
}

#define BYTES_DEFINE_INT(bits)                                                                     \
    static inline uint##bits##_t be_get##bits(const void *at)                                      \
    {                                                                                              \
        uint##bits##_t v;                                                                          \
        memcpy(&v, at, sizeof(v));                                                                 \
        return __builtin_bswap##bits(v);                                                           \
    }                                                                                              \
    static inline void be_put##bits(void *at, uint##bits##_t v)                                    \
    {                                                                                              \
        v = __builtin_bswap##bits(v);                                                              \
        memcpy(at, &v, sizeof(v));                                                                 \
    }                                                                                              \
    static inline uint##bits##_t le_get##bits(const void *at)                                      \
    {                                                                                              \
        uint##bits##_t v;                                                                          \
        memcpy(&v, at, sizeof(v));                                                                 \
        return v;                                                                                  \
    }                                                                                              \
    static inline void le_put##bits(void *at, uint##bits##_t v)                                    \
    {                                                                                              \
        memcpy(at, &v, sizeof(v));                                                                 \
    }
BYTES_DEFINE_INT(16)
BYTES_DEFINE_INT(32)
BYTES_DEFINE_INT(64)
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "le_* assume a little-endian machine");

#endif
