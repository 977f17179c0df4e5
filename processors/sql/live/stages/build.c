/* build.c - makes stages and compiles their expressions. See build.h. */
#include "processors/sql/live/stages/build.h"

#include <stdarg.h>
#include <stdio.h>

#include "processors/sql/language/words.h"
#include "processors/sql/live/shape.h"

void stage_refuse(struct stage_builder *builder, struct sql_place place, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    sql_vfail(builder->error, place.at, place.end, format, args);
    va_end(args);
}

/* ---- stages ---------------------------------------------------------------------------------- */

void *stage_new(struct stage_builder *builder, const struct stage_ops *ops, size_t size,
    const struct stage *input, size_t width)
{
    struct stage_plan *plan = builder->plan;
    struct stage *stage = sql_new(builder->arena, size);
    *stage =
        (struct stage){ .ops = ops, .index = plan->count, .inputs = { input }, .width = width };
    stage->columns = sql_new(builder->arena, (width + 1) * sizeof(*stage->columns));
    if (input) {
        stage->key = input->key;
        stage->changes = input->changes;
    }
    if (plan->count == STAGES_MAX)
        stage_refuse(builder, builder->statement->place,
            "a continuous query can have at most %d steps; each use of a WITH query has its own",
            STAGES_MAX);
    *SQL_APPEND(builder->arena, plan->stages, plan->count) = stage;
    return stage;
}

void stage_inherit_columns(struct stage *stage)
{
    const struct stage *input = stage->inputs[0];
    memcpy(stage->columns, input->columns, input->width * sizeof(*input->columns));
}

void stage_describe(struct stage_builder *builder, struct stage *stage, const char *format, ...)
{
    enum { TEXT_SIZE = 400 };
    char *text = sql_new(builder->arena, TEXT_SIZE);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, TEXT_SIZE, format, args);
    va_end(args);
    stage->text = text;
    out_printf(&builder->shape, " %s %zu %d:", stage->ops->name, stage->key.count, stage->changes);
    for (size_t i = 0; i < stage->width; i++)
        out_printf(&builder->shape, "%lld,", (long long)stage->columns[i].lag_ms);
    if (stage->ops->has_state)
        builder->shape_len = builder->shape.len;
}

void stage_add_key_part(struct stage_builder *builder, struct stage_key *key,
    const struct sql_expr *original, size_t slot)
{
    struct sql_column column = { .name = bytes_text("key"), .type = original->type };
    if (original->kind == EXPR_COLUMN && original->from)
        column.name = original->from->columns[original->column].name;
    *SQL_APPEND(builder->arena, key->parts, key->count) =
        (struct stage_key_part){ column, slot, NO_SLOT };
}

/* ---- expressions ----------------------------------------------------------------------------- */

void stage_add_name(struct stage_builder *builder, struct stage_input *input,
    const struct sql_from *from, const struct sql_expr *expr, size_t slot)
{
    struct stage_name *name = sql_new(builder->arena, sizeof(*name));
    *name = (struct stage_name){ from, expr, slot, input->names };
    input->names = name;
}

struct sql_expr *stage_column_expr(struct stage_builder *builder, size_t slot, struct sql_type type)
{
    struct sql_expr *leaf = sql_new(builder->arena, sizeof(*leaf));
    *leaf = (struct sql_expr){
        .kind = EXPR_COLUMN, .bound = true, .type = type, .column = (uint32_t)slot, .run = run_group
    };
    return leaf;
}

static size_t find_slot(const struct stage_input *input, const struct sql_expr *expr)
{
    for (const struct stage_name *name = input->names; name; name = name->next) {
        if (name->expr && sql_expr_equal(name->expr, expr))
            return name->slot;
        if (name->from && expr->kind == EXPR_COLUMN && expr->from == name->from)
            return name->slot + expr->column;
    }
    return NO_SLOT;
}

/* Return whether a call can have another value each time, as NOW() has. */
static bool is_volatile(const struct sql_expr *expr)
{
    return expr->kind == EXPR_CALL && !expr->arg_count && !sql_is_nested(expr->type) &&
           !word_equal(expr->names[0], "pi") && !word_equal(expr->names[0], "e");
}

static void check_expr(
    struct stage_builder *builder, const struct stage_input *input, const struct sql_expr *expr)
{
    if (expr->over)
        stage_refuse(builder, expr->place,
            "a continuous query can use OVER only for LAG, and for ROW_NUMBER() ... <= n");
    else if (expr->query || expr->kind == EXPR_COLUMN)
        stage_refuse(builder, expr->place,
            "a continuous query can't contain another query here, or use the columns of an outer "
            "one; join it in FROM");
    else if (!expr->run || expr->aggregate)
        stage_refuse(builder, expr->place, "a continuous query can't compute this");
    else if (input->stage->changes && is_volatile(expr))
        stage_refuse(builder, expr->place,
            "the rows change here, and a row can be taken back only if it has the same values "
            "again: this function would give another one");
}

static struct sql_expr *compile(
    struct stage_builder *builder, const struct stage_input *input, const struct sql_expr *expr)
{
    size_t slot = find_slot(input, expr);
    if (slot == NO_SLOT)
        check_expr(builder, input, expr);
    if (slot != NO_SLOT)
        return stage_column_expr(builder, slot, expr->type);
    struct sql_expr *copy = sql_new(builder->arena, sizeof(*copy));
    *copy = *expr;
    if (stage_failed(builder) || sql_tree_full(builder->arena, expr->place, builder->error))
        return copy;
    copy->args = sql_new(builder->arena, (expr->arg_count + 1) * sizeof(*copy->args));
    for (size_t i = 0; i < expr->arg_count; i++)
        copy->args[i] = compile(builder, input, expr->args[i]);
    return copy;
}

struct sql_expr *stage_compile(
    struct stage_builder *builder, const struct stage_input *input, const struct sql_expr *expr)
{
    if (!stage_failed(builder))
        live_shape_expr(&builder->shape, expr);
    return compile(builder, input, expr);
}

struct sql_expr **stage_compile_all(struct stage_builder *builder, const struct stage_input *input,
    struct sql_expr *const *exprs, size_t count)
{
    struct sql_expr **compiled = sql_new(builder->arena, (count + 1) * sizeof(*compiled));
    for (size_t i = 0; i < count; i++)
        compiled[i] = stage_compile(builder, input, exprs[i]);
    return compiled;
}

struct stage_partition stage_compile_partition(struct stage_builder *builder,
    const struct stage_input *input, struct sql_expr *const *exprs, size_t count)
{
    struct stage_partition partition = { stage_compile_all(builder, input, exprs, count), count };
    for (size_t i = 0; i < count; i++) {
        size_t slot = stage_slot(partition.exprs[i]);
        partition.closes |= slot != NO_SLOT && input->stage->columns[slot].window;
    }
    builder->plan->timer_count += partition.closes;
    return partition;
}

void stage_split(struct stage_builder *builder, struct sql_expr *expr, struct stage_conditions *to)
{
    if (expr && expr->kind == EXPR_CALL && word_equal(expr->names[0], "and")) {
        for (size_t i = 0; i < expr->arg_count; i++)
            stage_split(builder, expr->args[i], to);
    } else if (expr) {
        *SQL_APPEND(builder->arena, to->exprs, to->count) = expr;
    }
}
