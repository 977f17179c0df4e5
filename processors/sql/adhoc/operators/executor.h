/*
 * executor.h - what the operators of one ad-hoc query share: a frame, memory, and the first error.
 *
 * An operator is an iterator that pulls rows from its input. The operators of FROM, GROUP BY and
 * OVER point the frame at their row. Those that make the result of a query set `values`. In both
 * cases the row is valid until the next call of the operator.
 *
 * After an error, every operator behaves as if its rows had ended. So only the code that passes
 * rows on to the caller must check the status.
 */
#ifndef SQL_EXECUTOR_H
#define SQL_EXECUTOR_H

#include "processors/sql/adhoc/run.h"

struct executor {
    struct sql_run *run;
    struct sql_frame frame;
    int status;          /* the first error */
    struct arena arena;  /* of the plan */
    size_t counted;      /* how much of it the query's memory has */
    struct owned *owned; /* see executor_own */
    struct spill *spill; /* NULL until rows exceed the memory limit */
    uintptr_t stack;     /* where the stack was when the caller entered */
};

void executor_init(struct executor *executor, struct sql_run *run);
void executor_done(struct executor *executor);
/* Set the error, unless there is one already. */
void executor_fail(struct executor *executor, int status, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Set the error that `what` needs more memory than the query may have. */
void executor_lacks_memory(struct executor *executor, struct bytes what);
/* Set that error if the list of an aggregate, which can't leave the memory, is too large. */
void executor_check_list(struct executor *executor, const struct sql_expr *aggregate, size_t size);
/* Return whether there is no error, and the query is not cancelled. */
bool executor_continues(struct executor *executor);
/* Like executor_continues, for functions that recurse. Sets an error if the stack is too deep. */
bool executor_descends(struct executor *executor);
/* Return whether a holder of `size` bytes of rows must move them to the temporary file. */
bool executor_is_full(const struct executor *executor, size_t size);

/* Return zeroed memory that lasts as long as the executor. Sets an error if the plan is too
 * large. */
void *executor_alloc(struct executor *executor, size_t count, size_t size)
    __attribute__((returns_nonnull));
/* Like executor_alloc for one object. executor_done calls `done` for it, the newest first. */
void *executor_own(struct executor *executor, size_t size, void (*done)(void *object))
    __attribute__((returns_nonnull));
/* Return an empty buffer that executor_done frees. */
struct out *executor_buffer(struct executor *executor) __attribute__((returns_nonnull));

static inline struct bytes buffer_bytes(const struct out *buffer)
{
    return bytes_or_empty(bytes_of(buffer->data, buffer->len));
}

/* ---- operators ------------------------------------------------------------------------------- */

struct exprs {
    const struct sql_expr **items;
    size_t count;
};
void exprs_add(struct executor *executor, struct exprs *exprs, const struct sql_expr *expr);

struct sql_op;
struct op_type {
    size_t size;                     /* of a struct whose first member is a struct sql_op */
    void (*open)(struct sql_op *op); /* go to the first row; it can be called again at any time */
    bool (*next)(struct sql_op *op); /* not called again after it has returned false */
    void (*done)(struct sql_op *op); /* may be NULL */
};

struct sql_op {
    const struct op_type *type;
    struct executor *executor;
    struct sql_op *input;
    const struct sql_value *values;
    struct sql_scratch scratch; /* see op_begin */
    bool ended;
};

/* Return a zeroed operator of a type. */
void *op_new(struct executor *executor, const struct op_type *type, struct sql_op *input)
    __attribute__((returns_nonnull));
void op_open(struct sql_op *op);
/* Move to the next row. Returns false at the end and after an error. */
static inline bool op_next(struct sql_op *op)
{
    op->ended = op->ended || op->executor->status || !op->type->next(op);
    return !op->ended;
}
/* Open the input. It is `open` of the operators that have no state. */
void op_open_input(struct sql_op *op);

/* Begin to compute expressions. Their texts are valid until the operator's next op_begin. */
struct sql_frame *op_begin(struct sql_op *op);
/* End what op_begin has begun. If an expression has failed, counts the row as skipped and returns
 * false. */
bool op_end(struct sql_op *op);
/* Return whether all conditions are true. It stops at the first one that is not. */
bool op_test(struct sql_op *op, const struct exprs *conditions);

/* ---- values from outer queries --------------------------------------------------------------- */

/* Append the values of expressions as a key. */
void exprs_write_key(const struct exprs *exprs, struct sql_frame *frame, struct out *key);

/* Shows whether stored rows are still valid for the current row of the outer queries. */
struct outer_watch {
    struct exprs columns; /* of outer queries, on which the rows depend */
    struct out *last, *now;
    bool valid;
};
struct outer_watch watch_of(struct executor *executor, struct exprs columns);
/* Return true at the first call, and if a column has changed since the last one. */
bool watch_changed(struct outer_watch *watch, struct sql_frame *frame);

#endif
