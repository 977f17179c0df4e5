/* Runs of bytes and output buffers. See bytes.h. */
#include "protocol/base/bytes.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "protocol/base/mem.h"

/* Return how many bytes follow the first byte of the UTF-8 character at `at`, or -1 if the
 * character is invalid or cut short. */
static int utf8_following(const uint8_t *at, size_t left)
{
    uint8_t lead = at[0], low = 0x80, high = 0xbf;
    int following;
    if (lead < 0x80)
        return 0;
    if (lead < 0xc2 || lead > 0xf4)
        return -1;
    if (lead < 0xe0)
        following = 1;
    else if (lead < 0xf0)
        following = 2;
    else
        following = 3;
    if (lead == 0xe0)
        low = 0xa0; /* lower values would be overlong forms of shorter characters */
    else if (lead == 0xed)
        high = 0x9f; /* higher values are surrogates, which UTF-8 does not allow */
    else if (lead == 0xf0)
        low = 0x90;
    else if (lead == 0xf4)
        high = 0x8f;
    if (left <= (size_t)following || at[1] < low || at[1] > high)
        return -1;
    for (int i = 2; i <= following; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return -1;
    }
    return following;
}

bool bytes_utf8(struct bytes run)
{
    size_t i = 0;
    while (i < run.len) {
        /* Most texts are names in ASCII. So if the next eight bytes are all ASCII, skip them at
         * once. */
        if (run.len - i >= 8 && !(le_get64(run.data + i) & UINT64_C(0x8080808080808080))) {
            i += 8;
            continue;
        }
        int following = utf8_following(run.data + i, run.len - i);
        if (following < 0)
            return false;
        i += (size_t)following + 1;
    }
    return true;
}

void out_done(struct out *out)
{
    mem_free(out->data);
    *out = (struct out){ 0 };
}

int out_reserve(struct out *out, size_t size)
{
    if (size <= out->capacity - out->len)
        return 0;
    if (size > SIZE_MAX / 2 - out->len)
        return -ENOMEM;
    uint8_t *data = mem_try_realloc(out->data, out->len + size);
    if (!data)
        return -ENOMEM;
    out->data = data;
    out->capacity = out->len + size;
    return 0;
}

void out_grow(struct out *out, size_t size)
{
    /* Allocate at least one byte, even for size 0: the result of out_add must not be NULL, because
     * callers do pointer arithmetic with it. */
    mem_grow(out->data, &out->capacity, out->len + size + (out->data ? 0 : 1));
}

void out_printf(struct out *out, const char *format, ...)
{
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    int len = vsnprintf(NULL, 0, format, args);
    va_end(args);
    CHECK(len >= 0);
    /* Make room for the NUL that vsnprintf writes after the text, but do not count it. */
    uint8_t *at = out_add(out, (size_t)len + 1);
    (void)vsnprintf((char *)at, (size_t)len + 1, format, again);
    va_end(again);
    out->len--;
}
