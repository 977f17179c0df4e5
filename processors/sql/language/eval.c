/* eval.c - the memory of a frame. See eval.h. */
#include "processors/sql/language/eval.h"

#include <stdarg.h>
#include <stdio.h>

#include "protocol/base/mem.h"

enum { BLOCK_SIZE = 4096 - 32 };

void *sql_scratch_alloc(struct sql_scratch *scratch, size_t size)
{
    size = (size + 15) & ~(size_t)15;
    if (!scratch->blocks || scratch->blocks->size - scratch->used < size) {
        size_t least = scratch->blocks ? 2 * scratch->blocks->size : BLOCK_SIZE;
        size_t block_size = size > least ? size : least;
        struct sql_block *block = mem_alloc(sizeof(*block) + block_size);
        block->next = scratch->blocks;
        block->size = block_size;
        scratch->blocks = block;
        scratch->used = 0;
    }
    char *memory = scratch->blocks->data + scratch->used;
    scratch->used += size;
    return memory;
}

/* Free the blocks. If `keep` is set, keep the first block. */
static void free_blocks(struct sql_scratch *scratch, bool keep)
{
    struct sql_block *block = scratch->blocks;
    if (keep && block) {
        block = block->next;
        scratch->blocks->next = NULL;
    } else {
        scratch->blocks = NULL;
    }
    for (struct sql_block *next; block; block = next) {
        next = block->next;
        mem_free(block);
    }
}

void sql_scratch_trim(struct sql_scratch *scratch)
{
    free_blocks(scratch, scratch->blocks->size <= SQL_SCRATCH_KEPT_MAX);
}

void sql_scratch_done(struct sql_scratch *scratch)
{
    free_blocks(scratch, false);
}

struct sql_value sql_row_fails(struct sql_frame *frame, const char *format, ...)
{
    va_list args;
    if (!frame->failed) {
        va_start(args, format);
        (void)vsnprintf(frame->error, sizeof(frame->error), format, args);
        va_end(args);
    }
    frame->failed = true;
    return value_null();
}

struct sql_value sql_text_result(struct sql_frame *frame, struct bytes text)
{
    if (text.len > SQL_TEXT_VALUE_MAX)
        return sql_row_fails(frame, "a text is longer than %d MiB", SQL_TEXT_VALUE_MAX >> 20);
    char *copy = sql_scratch_alloc(&frame->scratch, text.len + 1);
    if (text.len)
        memcpy(copy, text.data, text.len);
    return value_text(copy, text.len);
}
