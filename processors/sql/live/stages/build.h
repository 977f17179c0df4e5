/*
 * build.h - turns a bound query into stages. See stages.h.
 *
 * Each stage_add_* function puts a stage on top of a `struct stage_input`, and changes this so that
 * it describes the new stage. After an error they still make a valid stage, but nothing runs it.
 */
#ifndef SQL_STAGE_BUILD_H
#define SQL_STAGE_BUILD_H

#include "processors/sql/language/parse.h"
#include "processors/sql/live/stages/stage.h"

enum { STAGES_MAX = 500 };

struct stage_builder {
    struct arena *arena;
    struct sql_error *error;
    const struct sql_statement *statement;
    struct stage_plan *plan;
    enum sql_misfit on_error;
    struct out shape;
    size_t shape_len;    /* of the part that ends with the last stage that has state */
    int64_t grace_ms;    /* the property grace; -1: not given */
    size_t window_count; /* see stage_column.window */
    bool final;          /* EMIT FINAL applies to the query that is being planned */
};

/* A stage, and where its rows have the columns and expressions of the query. */
struct stage_input {
    struct stage *stage;
    const struct stage_name {
        const struct sql_from *from; /* all columns of this relation, from `slot` on; or NULL */
        const struct sql_expr *expr; /* or this expression */
        size_t slot;
        const struct stage_name *next;
    } * names;
};

/* Conditions that must all be true. */
struct stage_conditions {
    struct sql_expr **exprs;
    size_t count;
};

/* ---- build.c --------------------------------------------------------------------------------- */

static inline bool stage_failed(const struct stage_builder *builder)
{
    return *builder->error->text;
}
void stage_refuse(struct stage_builder *builder, struct sql_place place, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* Allocate a stage of `size` bytes with `width` columns. It begins with the key of its input, which
 * may be NULL. */
void *stage_new(struct stage_builder *builder, const struct stage_ops *ops, size_t size,
    const struct stage *input, size_t width);
/* Copy the columns of the stage's first input to its own first ones. */
void stage_inherit_columns(struct stage *stage);
/* Finish a stage: set its text for EXPLAIN, and add it to the shape. */
void stage_describe(struct stage_builder *builder, struct stage *stage, const char *format, ...)
    PRINTF_LIKE(3, 4);
void stage_add_name(struct stage_builder *builder, struct stage_input *input,
    const struct sql_from *from, const struct sql_expr *expr, size_t slot);
/* Return a copy of an expression that reads the rows of `input`. */
struct sql_expr *stage_compile(
    struct stage_builder *builder, const struct stage_input *input, const struct sql_expr *expr);
struct sql_expr **stage_compile_all(struct stage_builder *builder, const struct stage_input *input,
    struct sql_expr *const *exprs, size_t count);
/* Return the compiled expression that reads a column. */
struct sql_expr *stage_column_expr(
    struct stage_builder *builder, size_t slot, struct sql_type type);
/* Append the operands of AND. `expr` may be NULL. */
void stage_split(struct stage_builder *builder, struct sql_expr *expr, struct stage_conditions *to);
/* Compile GROUP BY or PARTITION BY. */
struct stage_partition stage_compile_partition(struct stage_builder *builder,
    const struct stage_input *input, struct sql_expr *const *exprs, size_t count);
/* Append a part to a key. `original` gives it a name, until the SELECT list does. */
void stage_add_key_part(struct stage_builder *builder, struct stage_key *key,
    const struct sql_expr *original, size_t slot);

/* ---- the stages ------------------------------------------------------------------------------ */

/* sources.c */
struct stage_input stage_add_source(struct stage_builder *builder, const struct sql_from *from);
/* Let a stage read the topic of a relation. `flags` are MR_IN_*. */
void stage_read_topic(struct stage_builder *builder, struct stage *stage,
    const struct sql_from *from, uint32_t flags);
/* Read a record of the stage's relation. Returns a copy of the values, or NULL if it does not fit;
 * then the frame has failed or the verdict is set. */
struct sql_value *stage_read_record(
    struct stage_run *run, const struct stage *stage, const struct sql_record *record);

/* rows.c */
void stage_add_filter(
    struct stage_builder *builder, struct stage_input *input, struct stage_conditions conditions);
void stage_add_window(
    struct stage_builder *builder, struct stage_input *input, const struct sql_from *from);
void stage_add_unnest(struct stage_builder *builder, struct stage_input *input,
    const struct sql_from *from, struct stage_conditions on);
/* select.c: the SELECT list with PARTITION BY, and UNION ALL. */
void stage_add_select(
    struct stage_builder *builder, struct stage_input *input, const struct sql_query *query);
void stage_add_union(
    struct stage_builder *builder, struct stage_input *input, const struct stage *other);

/* groups.c */
void stage_add_groups(
    struct stage_builder *builder, struct stage_input *input, const struct sql_query *query);
void stage_add_distinct(
    struct stage_builder *builder, struct stage_input *input, const struct sql_query *query);

/* join_plan.c: join `right`, which is the relation `from` of `query`. */
void stage_add_join(struct stage_builder *builder, struct stage_input *left,
    const struct stage_input *right, const struct sql_from *from, struct stage_conditions on);
/* lookup.c: find the row of a table for each row of a stream. */
void stage_add_lookup(struct stage_builder *builder, struct stage_input *input,
    const struct sql_from *from, struct stage_conditions on);

/* ranks.c: ROW_NUMBER() <= limit. */
void stage_add_ranks(struct stage_builder *builder, struct stage_input *input,
    const struct sql_expr *call, size_t limit);
/* order.c: hold rows back until they can be passed on in order. order[0] must be a time with a lag.
 * The expressions of `order` are compiled. */
void stage_add_wait(struct stage_builder *builder, struct stage_input *input,
    const struct sql_order *order, size_t count);
void stage_add_lag(
    struct stage_builder *builder, struct stage_input *input, const struct sql_expr *call);
/* Compile ORDER BY of a window function. */
struct sql_order *stage_compile_order(
    struct stage_builder *builder, const struct stage_input *input, const struct sql_over *over);
/* Append the values of ORDER BY, so that their bytes have its order. */
void stage_write_order(struct stage_run *run, const struct sql_order *order, size_t count,
    const struct stage_row *row);
/* Append the position of a row's record. */
void stage_write_position(struct out *out, const struct stage_row *row);

/* output.c: choose the key of the records, and check that the result fits the statement. */
void stage_plan_output(
    struct stage_builder *builder, struct stage_input *input, struct live_query *query);

#endif
