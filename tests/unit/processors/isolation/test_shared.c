/* Tests the memory that the broker shares with a worker process. */
#include "processors/isolation/shared.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>

#include "tests/test.h"

enum { BLOCK = 32 << 20, SMALL = 100 };

TEST(shared, buffers_are_visible_to_the_other_process)
{
    struct shared shared;
    cr_assert_eq(shared_init(&shared), 0);
    struct buffer *first = buffer_create(&shared.buffers, SMALL);
    struct buffer *second = buffer_create(&shared.buffers, SMALL);
    memcpy(second->data, "text", 5);
    int64_t place = shared_place(&shared, bytes_of(second->data, 5));
    cr_assert(place > 0);
    const uint8_t *theirs = shared_map_input(shared.input_fd);
    cr_assert(theirs);
    cr_assert_str_eq((const char *)theirs + place, "text");
    buffer_unref(first);
    buffer_unref(second);
    shared_done(&shared);
}

TEST(shared, the_other_process_cannot_write)
{
    struct shared shared;
    cr_assert_eq(shared_init(&shared), 0);
    void *memory =
        mmap(NULL, SHARED_INPUT_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, shared.input_fd, 0);
    cr_assert_eq(memory, MAP_FAILED);
    cr_assert_eq(errno, EACCES);
    shared_done(&shared);
}

TEST(shared, buffers_come_from_the_heap_when_the_memory_is_full)
{
    struct shared shared;
    cr_assert_eq(shared_init(&shared), 0);
    struct buffer *buffers[SHARED_INPUT_BYTES / BLOCK + 1];
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++)
        buffers[i] = buffer_create(&shared.buffers, BLOCK);
    struct buffer *last = buffers[ARRAY_COUNT(buffers) - 1];
    last->data[BLOCK - 1] = 1;
    cr_assert_eq(shared_place(&shared, bytes_of(buffers[0]->data, BLOCK)), 0);
    cr_assert_eq(shared_place(&shared, bytes_of(last->data, BLOCK)), -1);
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++)
        buffer_unref(buffers[i]);
    /* A free block is used again. */
    struct buffer *again = buffer_create(&shared.buffers, BLOCK);
    cr_assert(shared_place(&shared, bytes_of(again->data, BLOCK)) >= 0);
    buffer_unref(again);
    shared_done(&shared);
}

TEST(shared, trim_frees_the_pages_of_unused_buffers)
{
    struct shared shared;
    cr_assert_eq(shared_init(&shared), 0);
    struct buffer *buffer = buffer_create(&shared.buffers, BLOCK);
    uint8_t *data = buffer->data;
    memset(data, 7, BLOCK);
    shared_trim(&shared);
    cr_assert_eq(data[0], 7, "the buffer is in use");
    buffer_unref(buffer);
    shared_trim(&shared);
    cr_assert_eq(data[0], 0);
    cr_assert_eq(shared.buffers.region_used, 0);
    shared_done(&shared);
}
