/*
 * mem.h - memory allocation. All other code of the program uses these functions, not malloc.
 *
 * The functions without "try" in their names never return NULL: if memory runs out, they call
 * check_failed. That call does not return, so never use them while holding a lock that other
 * threads need. Use them for sizes that the program chooses. For a size that comes from a client or
 * a file, check it first and use mem_try_alloc.
 */
#ifndef BASE_MEM_H
#define BASE_MEM_H

#include <stddef.h>
#include <string.h>

#include "protocol/base/check.h"

/* Return `size` bytes, not zeroed. Free them with mem_free. */
void *mem_alloc(size_t size) __attribute__((malloc, returns_nonnull));
/* Return `count` * `size` zeroed bytes; fails if the product overflows. */
void *mem_zalloc(size_t count, size_t size) __attribute__((malloc, returns_nonnull));
/* Like realloc. `pointer` may be NULL. */
void *mem_realloc(void *pointer, size_t size) __attribute__((returns_nonnull));
/* Like malloc: returns NULL if memory runs out. */
void *mem_try_alloc(size_t size) MUST_CHECK;
/* Return `size` zeroed bytes, or NULL if memory runs out. */
void *mem_try_zalloc(size_t size) MUST_CHECK;
/* Like realloc: returns NULL if memory runs out; `pointer` stays valid then. */
void *mem_try_realloc(void *pointer, size_t size) MUST_CHECK;
/* Return a copy of a NUL-terminated text, or NULL if memory runs out. */
char *mem_try_strdup(const char *text) MUST_CHECK;
/* Return a copy of `len` bytes, with a NUL added, or NULL if memory runs out. */
char *mem_try_strndup(const char *text, size_t len) MUST_CHECK;
/* Return `size` zeroed bytes for data that is accessed in random order. From 2 MiB on, the memory
 * uses huge pages if the system allows, which makes such accesses faster. Free the memory with
 * mem_free_huge, not with mem_free. */
void *mem_zalloc_huge(size_t size) __attribute__((malloc, returns_nonnull));
/* Free memory that mem_zalloc_huge has returned, with the same size. Accepts NULL. */
void mem_free_huge(void *pointer, size_t size);
/* Return a copy of a NUL-terminated text. */
char *mem_strdup(const char *text) __attribute__((malloc, returns_nonnull));
/* Return a copy of `len` bytes, with a NUL added. */
char *mem_strndup(const char *text, size_t len) __attribute__((malloc, returns_nonnull));
/* Return a text formatted as by sprintf, in new memory. */
char *mem_printf(const char *format, ...) PRINTF_LIKE(1, 2);
/* Free memory that a function of this file has returned. Accepts NULL. */
void mem_free(void *pointer);
/* Return how many bytes a copy of `text` takes, with its NUL; 0 for NULL. */
static inline size_t mem_text_size(const char *text)
{
    return text ? strlen(text) + 1 : 0;
}

/* Grow `array` until at least `need` elements fit. `*capacity`, the number of elements that fit, is
 * doubled each time. The caller must limit `need`, because mem_grow fails if memory runs out. */
#define mem_grow(array, capacity, need)                                                            \
    ((array) = mem_grow_if_full((array), (capacity), (need), sizeof(*(array))))
/* Grow an array that is too small. This is the slow path of mem_grow. */
void *mem_grow_bytes(void *array, size_t *capacity, size_t need, size_t element_size);
static inline void *mem_grow_if_full(
    void *array, size_t *capacity, size_t need, size_t element_size)
{
    return need <= *capacity ? array : mem_grow_bytes(array, capacity, need, element_size);
}

#endif
