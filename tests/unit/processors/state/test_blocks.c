/* Allocates and frees blocks in random order, and checks their contents. */
#include "processors/state/blocks.h"
#include "protocol/base/mem.h"
#include "protocol/base/random.h"
#include "tests/test.h"

enum { BLOCKS = 500 };

struct used_block {
    block_ref ref;
    size_t size;
    uint8_t fill;
};

static void check_block(const struct blocks *blocks, const struct used_block *block)
{
    const uint8_t *memory = blocks_at(blocks, block->ref);
    cr_assert_eq((uintptr_t)memory % BLOCK_UNIT, 0);
    cr_assert_geq(block_size(memory), block->size);
    cr_assert_leq(block_size(memory), block->size + 15);
    for (size_t i = 0; i < block->size; i++)
        cr_assert_eq(memory[i], block->fill);
}

/* Check that blocks_next finds all blocks once, from the cursor or from the start. */
static void check_order(const struct blocks *blocks, size_t count)
{
    size_t found = 0, after_cursor = 0;
    for (block_ref ref = 0; (ref = blocks_next(blocks, ref));) {
        found++;
        after_cursor += ref > blocks->cursor;
    }
    cr_assert_eq(found, count);
    for (block_ref ref = blocks->cursor; (ref = blocks_next(blocks, ref));)
        after_cursor--;
    cr_assert_eq(after_cursor, 0);
}

static void run(uint64_t seed)
{
    struct random random = random_seeded(seed);
    struct blocks blocks = { 0 };
    struct used_block used[BLOCKS];
    size_t count = 0, bytes = 0, most = 0;
    /* at first mostly allocate, then mostly free */
    for (int step = 0; step < 4000; step++) {
        bool add = random_chance(&random, step < 2000 ? 2 : 1, 3);
        if (add && count < BLOCKS) {
            size_t size = 5 + random_below(&random, random_chance(&random, 1, 10) ? 3000 : 100);
            struct used_block block = { blocks_alloc(&blocks, size), size, (uint8_t)step };
            memset(blocks_at(&blocks, block.ref), block.fill, size);
            used[count++] = block;
            bytes += size;
            most = bytes > most ? bytes : most;
        } else if (!add && count) {
            size_t i = random_below(&random, count);
            check_block(&blocks, &used[i]);
            blocks_free(&blocks, used[i].ref);
            bytes -= used[i].size;
            used[i] = used[--count];
        }
        if (count && random_chance(&random, 1, 20))
            blocks.cursor = used[random_below(&random, count)].ref;
        if (random_chance(&random, 1, 50))
            check_order(&blocks, count);
    }
    for (size_t i = 0; i < count; i++)
        check_block(&blocks, &used[i]);
    cr_assert_leq(blocks.bytes, 2 * most + 4096);
    while (count)
        blocks_free(&blocks, used[--count].ref);
    check_order(&blocks, 0);
    cr_assert_leq(blocks.bytes, most, "free chunks are kept");
    blocks_done(&blocks);
}

TEST(blocks, keep_their_contents)
{
    for (uint64_t seed = 1; seed <= 50; seed++)
        run(seed);
}

TEST(blocks, can_be_large)
{
    struct blocks blocks = { 0 };
    struct used_block used[] = { { .size = 5 << 20, .fill = 1 }, { .size = 7, .fill = 2 },
        { .size = 300 << 10, .fill = 3 }, { .size = 2 << 20, .fill = 4 },
        { .size = (2 << 20) - 12, .fill = 5 } };
    for (size_t i = 0; i < ARRAY_COUNT(used); i++) {
        used[i].ref = blocks_alloc(&blocks, used[i].size);
        memset(blocks_at(&blocks, used[i].ref), used[i].fill, used[i].size);
    }
    check_order(&blocks, ARRAY_COUNT(used));
    for (size_t i = 0; i < ARRAY_COUNT(used); i++)
        check_block(&blocks, &used[i]);
    blocks_free(&blocks, used[0].ref);
    blocks_free(&blocks, used[3].ref);
    check_order(&blocks, ARRAY_COUNT(used) - 2);
    cr_assert_leq(blocks.bytes, 5 << 20);
    blocks_done(&blocks);
}

TEST(blocks, fill_many_chunks)
{
    enum { COUNT = 300000, SIZE = 44 };
    struct blocks blocks = { 0 };
    block_ref *refs = mem_alloc(COUNT * sizeof(*refs));
    for (uint32_t i = 0; i < COUNT; i++) {
        refs[i] = blocks_alloc(&blocks, SIZE);
        *(uint32_t *)blocks_at(&blocks, refs[i]) = i;
    }
    cr_assert_leq(blocks.bytes, COUNT * (SIZE + 4) + (4 << 20));
    for (uint32_t i = 0; i < COUNT; i++) {
        cr_assert_eq(*(uint32_t *)blocks_at(&blocks, refs[i]), i);
        if (i % 1000)
            blocks_free(&blocks, refs[i]);
    }
    check_order(&blocks, COUNT / 1000);
    /* The free memory between the remaining blocks can be used again. */
    size_t before = blocks.bytes;
    for (int i = 0; i < COUNT / 100; i++)
        (void)blocks_alloc(&blocks, (size_t)i % 2000);
    cr_assert_leq(blocks.bytes, before);
    mem_free(refs);
    blocks_done(&blocks);
}
