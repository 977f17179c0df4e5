/*
 * eval.h - computes the values of expressions.
 *
 * A frame has the row for which they are computed, and the memory of their results. Several frames
 * can use the same expressions at the same time, on different threads.
 */
#ifndef SQL_EVAL_H
#define SQL_EVAL_H

#include "processors/sql/language/syntax.h"

struct sql_binder;

enum {
    SQL_FROM_MAX = 1000,           /* relations of a statement */
    SQL_TEXT_VALUE_MAX = 64 << 20, /* the longest text that a function returns */
};

/* Memory for the texts of one row. */
struct sql_scratch {
    struct sql_block {
        struct sql_block *next;
        size_t size;
        _Alignas(16) char data[];
    } * blocks;  /* newest first */
    size_t used; /* bytes used in the newest block */
};
enum { SQL_SCRATCH_KEPT_MAX = 1 << 20 }; /* sql_scratch_reset frees a larger block */
/* Return memory that is valid until sql_scratch_reset, aligned to 16 bytes. */
void *sql_scratch_alloc(struct sql_scratch *scratch, size_t size) __attribute__((returns_nonnull));
void sql_scratch_done(struct sql_scratch *scratch);
/* Free the blocks that are not worth keeping. For sql_scratch_reset. */
void sql_scratch_trim(struct sql_scratch *scratch);
static inline void sql_scratch_reset(struct sql_scratch *scratch)
{
    scratch->used = 0;
    if (scratch->blocks && (scratch->blocks->next || scratch->blocks->size > SQL_SCRATCH_KEPT_MAX))
        sql_scratch_trim(scratch);
}

struct sql_frame {
    const struct sql_value *groups, *aggregates; /* the values of the current group */
    struct sql_scratch scratch;
    int64_t now_ms;
    uint64_t sequence; /* grows with each row that an aggregate takes, to keep their order */
    void *match;       /* pcre2's memory; or NULL */
    void *locale;      /* for Unicode case mapping; or NULL */
    /* Set if a value can't be computed for this row, for example after an overflow or a failed
     * conversion. The result is then NULL. */
    bool failed;
    char error[200];
    const struct sql_value *rows[SQL_FROM_MAX]; /* by sql_from.index */
};
/* Zero a frame but for its many rows. For code that makes a frame for each record. */
static inline void sql_frame_init(struct sql_frame *frame)
{
    memset(frame, 0, offsetof(struct sql_frame, rows));
}
void sql_frame_done(struct sql_frame *frame);
/* Mark the frame as failed, with this message. Returns an SQL NULL. */
struct sql_value sql_row_fails(struct sql_frame *frame, const char *format, ...) PRINTF_LIKE(2, 3);

struct sql_value run_literal(const struct sql_expr *expr, struct sql_frame *frame);
struct sql_value run_column(const struct sql_expr *expr, struct sql_frame *frame);

/* Compute an expression. Most are columns or literals, which need no call. */
static inline struct sql_value sql_run(const struct sql_expr *expr, struct sql_frame *frame)
{
    if (expr->run == run_column)
        return frame->rows[expr->from->index][expr->column];
    if (expr->run == run_literal)
        return expr->constant;
    return expr->run(expr, frame);
}

/* ---- functions ------------------------------------------------------------------------------- */

/*
 * The signature has a letter for each argument, and after > the letter of the result:
 *     b i m d v y t n   BOOLEAN BIGINT DECIMAL DOUBLE VARCHAR BYTES TIMESTAMP INTERVAL
 *     D T Y             DATE, TIME, an interval of months
 *     a p s             any ARRAY, MAP or STRUCT
 *     *                 any type; all arguments with * have the same one
 *     .                 any type, each its own
 *     +                 the argument before can be repeated
 * The result can also be 1 (the type of the first argument), e (of its elements), f (of its field),
 * * (the common type), [ (an array of the common type), V (ARRAY<VARCHAR>), or . (set by `bind`).
 * An argument m is a BIGINT or a DECIMAL of any precision and scale. The result is then 1, or a
 * DECIMAL for a sum (m), a product (M) or a rounded number (R).
 */
struct sql_function {
    const char *name, *signature;
    struct sql_value (*run)(const struct sql_expr *expr, struct sql_frame *frame);
    const char *help; /* for SHOW FUNCTIONS; NULL for operators, aliases and further signatures */
    /* Prepare expr->data, for example from a constant argument. May be NULL. Returns an error text
     * or NULL. */
    const char *(*prepare)(struct sql_expr *expr, struct arena *arena);
    void (*release)(struct sql_expr *expr); /* free what `prepare` has allocated; or NULL */
    int variant; /* chooses the behaviour of a `run` or `prepare` that several rows share */
    bool not_in_dialect_7; /* there, the call converts its arguments for another row */
    /* Convert arguments and set expr->type where the signature can't say how. May be NULL. */
    void (*bind)(struct sql_binder *binder, struct sql_expr *expr);
};

/* Return a copy of a text in the memory of the frame. */
struct sql_value sql_text_result(struct sql_frame *frame, struct bytes text);

enum sql_aggregate_kind {
    AGGREGATE_NONE,
    AGGREGATE_COUNT,
    AGGREGATE_SUM,
    AGGREGATE_AVG,
    AGGREGATE_MIN,
    AGGREGATE_MAX,
    AGGREGATE_TOPK,
    AGGREGATE_COLLECT_LIST,
    AGGREGATE_STRING_AGG,
    AGGREGATE_FIRST,
    AGGREGATE_LAST,
    /* These count how often each value occurs. */
    AGGREGATE_PERCENTILE_CONT,
    AGGREGATE_PERCENTILE_DISC,
    AGGREGATE_MODE,
    AGGREGATE_HISTOGRAM,
    /* These are computed from moments: see rows/moments.h. */
    AGGREGATE_VAR_SAMP,
    AGGREGATE_VAR_POP,
    AGGREGATE_STDDEV_SAMP,
    AGGREGATE_STDDEV_POP,
    AGGREGATE_COVAR_SAMP, /* from here on, with two arguments */
    AGGREGATE_COVAR_POP,
    AGGREGATE_CORR,
    AGGREGATE_REGR_SLOPE,
    AGGREGATE_REGR_INTERCEPT,
};

/* The variant of an aggregate's sql_function is its kind and these flags. */
enum {
    AGGREGATE_KIND_MASK = 0xff,
    AGGREGATE_DISTINCT = 1 << 8,     /* also without the word */
    AGGREGATE_ORDERED = 1 << 9,      /* it can have ORDER BY */
    AGGREGATE_KEEPS_NULLS = 1 << 10, /* unless the call says otherwise */
    AGGREGATE_BY_OFFSET = 1 << 11,   /* within a partition, offsets order the rows, not times */
    AGGREGATE_BY_LEAST = 1 << 12,    /* the second argument orders the rows */
    AGGREGATE_BY_GREATEST = 1 << 13,
    AGGREGATE_ANY_ROW = 1 << 14, /* it also takes rows that have no order */
};
/* The aggregates have no `run`. Rows of one name follow each other, and a NULL name ends them. */
extern const struct sql_function sql_aggregate_functions[];

/* Call `each` for all functions, operators and aggregates: see functions/functions.h. */
void sql_each_function(
    void (*each)(void *context, const struct sql_function *function), void *context);

/* ---- conversions: convert.c ------------------------------------------------------------------ */

/* Convert a value to another type, as CAST does. */
struct sql_value sql_convert(
    struct sql_frame *frame, struct sql_value value, struct sql_type from, struct sql_type to);
/* The part of sql_convert for numbers: cast.c. The value must not be NULL. */
struct sql_value sql_convert_number(
    struct sql_frame *frame, struct sql_value value, struct sql_type from, struct sql_type to);
/* Return whether CAST can convert between the types. */
bool sql_can_convert(struct sql_type from, struct sql_type to);
/* Append a value as text: TIMESTAMP as ISO 8601, BYTES as base64. NULL is empty. */
void sql_text_write(struct out *out, struct sql_value value, struct sql_type type);
/* Append a value as JSON. */
void sql_json_write(struct out *out, struct sql_value value, struct sql_type type);
/* Read a value from its text. Returns false if the text does not have this form. The result can
 * point into the text. */
bool sql_text_take(
    struct sql_scratch *scratch, struct bytes text, struct sql_type type, struct sql_value *ret);
/* Like sql_text_take, for types that need no memory. Returns false for a wide DECIMAL. */
bool sql_text_read(struct bytes text, struct sql_type type, struct sql_value *ret);
/* Read the JSON value at *at, and move *at to its end. Numbers and booleans may be quoted. Returns
 * false if the value has another type or is malformed. If it is malformed, *at becomes NULL. */
bool sql_json_take(struct sql_scratch *scratch, const char **at, const char *end,
    struct sql_type type, struct sql_value *ret);
/* Like sql_json_take, for a text that is exactly one valid JSON value. */
static inline bool sql_json_read(
    struct sql_scratch *scratch, struct bytes json, struct sql_type type, struct sql_value *ret)
{
    const char *at = (const char *)json.data;
    return sql_json_take(scratch, &at, at + json.len, type, ret);
}

/* An iterator over the elements of an array. A zeroed struct has no elements left. */
struct sql_elements {
    const char *at, *end;
    bool failed; /* an element has another type, or the text is malformed */
    bool plain;  /* see VALUE_PLAIN_ELEMENTS */
};
struct sql_elements sql_elements_of(struct sql_value array);
bool sql_next_element(struct sql_elements *elements, struct sql_scratch *scratch,
    struct sql_type type, struct sql_value *ret);

/* ---- times: convert_time.c ------------------------------------------------------------------- */

/* Read 2026-01-31, 2026-01-31T10:00, 2026-01-31 10:00:05.250+02:00 and the like. */
bool sql_time_read(struct bytes text, int64_t *ret_ms);
/* Append 2026-01-31T10:00:05.250Z. */
void sql_time_write(struct out *out, int64_t time_ms);

#endif
