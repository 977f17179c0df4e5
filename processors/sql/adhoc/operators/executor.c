/* executor.c - see executor.h. */
#include "processors/sql/adhoc/operators/executor.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/rows/writer.h"

enum {
    STACK_MAX = 2 << 20, /* a thread has 8 MiB; expressions need the rest */
    PLAN_MIN = 4 << 20,  /* a plan may be this large whatever the memory limit is */
    LIST_MIN = 64 << 10, /* and so may the list of an aggregate */
    SMALL_SHARE = 256,   /* rows that take this part of the limit are not worth moving */
};

struct owned {
    struct owned *older;
    void *object;
    void (*done)(void *object);
};

void executor_init(struct executor *executor, struct sql_run *run)
{
    *executor = (struct executor){
        .run = run, .frame.now_ms = run->now_ms, .stack = (uintptr_t)__builtin_frame_address(0)
    };
    arena_init(&executor->arena, SIZE_MAX / 2);
}

void executor_done(struct executor *executor)
{
    for (struct owned *owned = executor->owned; owned; owned = owned->older)
        owned->done(owned->object);
    sql_frame_done(&executor->frame);
    arena_done(&executor->arena);
}

void executor_fail(struct executor *executor, int status, const char *format, ...)
{
    va_list args;
    if (executor->status)
        return;
    executor->status = status;
    va_start(args, format);
    (void)vsnprintf(executor->run->error, sizeof(executor->run->error), format, args);
    va_end(args);
}

void executor_lacks_memory(struct executor *executor, struct bytes what)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "%.*s", (int)what.len, (const char *)what.data);
    if (!executor->status)
        executor->status = sql_run_lacks_memory(executor->run, name, executor->run->memory_max);
}

void executor_check_list(struct executor *executor, const struct sql_expr *aggregate, size_t size)
{
    if (size > executor->run->memory_max && size > LIST_MIN)
        executor_lacks_memory(executor, aggregate->names[0]);
}

bool executor_continues(struct executor *executor)
{
    if (!executor->status && sql_run_cancelled(executor->run))
        executor->status = -ECANCELED;
    return !executor->status;
}

bool executor_descends(struct executor *executor)
{
    if (executor->stack > (uintptr_t)__builtin_frame_address(0) + STACK_MAX)
        executor_fail(executor, -EINVAL, "too many queries depend on each other in a chain");
    return executor_continues(executor);
}

/* Rows leave a quarter of the limit to the cache of the temporary file and to the lists of
 * aggregates. */
bool executor_is_full(const struct executor *executor, size_t size)
{
    size_t limit = executor->run->memory_max, used = atomic_load(&executor->run->memory);
    return used > limit / 4 * 3 && (size > limit / SMALL_SHARE || used > limit);
}

static void count_plan(struct executor *executor)
{
    size_t size = executor->arena.used;
    (void)sql_run_takes_memory(executor->run, size - executor->counted);
    if (size > PLAN_MIN && size > executor->run->memory_max)
        executor_lacks_memory(executor, bytes_text("the plan of the query"));
    executor->counted = size;
}

void *executor_alloc(struct executor *executor, size_t count, size_t size)
{
    void *memory = sql_new(&executor->arena, (count ? count : 1) * size);
    count_plan(executor);
    return memory;
}

void *executor_own(struct executor *executor, size_t size, void (*done)(void *object))
{
    struct owned *owned = executor_alloc(executor, 1, sizeof(*owned));
    *owned = (struct owned){ executor->owned, executor_alloc(executor, 1, size), done };
    executor->owned = owned;
    return owned->object;
}

static void buffer_done(void *buffer)
{
    out_done(buffer);
}

struct out *executor_buffer(struct executor *executor)
{
    return executor_own(executor, sizeof(struct out), buffer_done);
}

/* ---- operators ------------------------------------------------------------------------------- */

void exprs_add(struct executor *executor, struct exprs *exprs, const struct sql_expr *expr)
{
    *SQL_APPEND(&executor->arena, exprs->items, exprs->count) = expr;
    count_plan(executor);
}

static void op_done(void *object)
{
    struct sql_op *op = object;
    if (op->type->done)
        op->type->done(op);
    sql_scratch_done(&op->scratch);
}

void *op_new(struct executor *executor, const struct op_type *type, struct sql_op *input)
{
    struct sql_op *op = executor_own(executor, type->size, op_done);
    *op = (struct sql_op){ .type = type, .executor = executor, .input = input, .ended = true };
    return op;
}

void op_open(struct sql_op *op)
{
    op->ended = !executor_descends(op->executor);
    if (!op->ended)
        op->type->open(op);
}

void op_open_input(struct sql_op *op)
{
    op_open(op->input);
}

static void swap_scratch(struct sql_op *op)
{
    struct sql_scratch other = op->executor->frame.scratch;
    op->executor->frame.scratch = op->scratch;
    op->scratch = other;
}

struct sql_frame *op_begin(struct sql_op *op)
{
    sql_scratch_reset(&op->scratch);
    swap_scratch(op);
    return &op->executor->frame;
}

bool op_end(struct sql_op *op)
{
    struct sql_frame *frame = &op->executor->frame;
    swap_scratch(op);
    if (!frame->failed)
        return true;
    sql_run_misfit(op->executor->run, frame->error);
    frame->failed = false;
    return false;
}

bool op_test(struct sql_op *op, const struct exprs *conditions)
{
    if (!conditions->count)
        return true;
    struct sql_frame *frame = op_begin(op);
    size_t i = 0;
    while (i < conditions->count && value_is_true(sql_run(conditions->items[i], frame)) &&
           !frame->failed)
        i++;
    return op_end(op) && i == conditions->count;
}

/* ---- values from outer queries --------------------------------------------------------------- */

void exprs_write_key(const struct exprs *exprs, struct sql_frame *frame, struct out *key)
{
    for (size_t i = 0; i < exprs->count; i++) {
        struct sql_value value = sql_run(exprs->items[i], frame);
        sql_write_sortable(key, &value, 1);
    }
}

struct outer_watch watch_of(struct executor *executor, struct exprs columns)
{
    return (
        struct outer_watch){ columns, executor_buffer(executor), executor_buffer(executor), false };
}

bool watch_changed(struct outer_watch *watch, struct sql_frame *frame)
{
    struct out *now = watch->now;
    now->len = 0;
    exprs_write_key(&watch->columns, frame, now);
    if (watch->valid && bytes_equal(buffer_bytes(now), buffer_bytes(watch->last)))
        return false;
    watch->now = watch->last;
    watch->last = now;
    watch->valid = true;
    return true;
}
