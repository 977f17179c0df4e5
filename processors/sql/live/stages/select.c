/* select.c - the stages for the SELECT list and for UNION ALL. See stage.h. */
#include "processors/sql/live/stages/build.h"

/* ---- the SELECT list ------------------------------------------------------------------------- */

struct select {
    struct stage stage;
    struct sql_expr **items;
    struct sql_expr **key; /* of PARTITION BY; NULL: the rows keep their keys */
};

static void run_select(struct stage_run *run, const struct stage *stage)
{
    const struct select *select = (const struct select *)stage;
    for (const struct stage_row *row = stage_rows(run, stage->inputs[0]); row; row = row->next) {
        struct stage_row result = *row;
        result.values = stage_eval_all(run, select->items, stage->width, row->values);
        if (select->key)
            result.key = stage_eval_all(run, select->key, stage->key.count, row->values);
        if (stage_fits(run, stage, row))
            stage_emit(run, stage, result);
    }
}

/* Return whether a compiled expression has the value of a key's part. */
static bool is_key_part(const struct sql_expr *expr, const struct stage_key_part *part)
{
    if (part->slot == NO_SLOT || part->fallback == NO_SLOT)
        return part->slot != NO_SLOT && stage_slot(expr) == part->slot;
    if (!sql_is_call(expr, "coalesce", 2))
        return false;
    size_t a = stage_slot(expr->args[0]), b = stage_slot(expr->args[1]);
    return (a == part->slot && b == part->fallback) || (b == part->slot && a == part->fallback);
}

/* Find the parts of the key among the columns of the result. */
static void find_key(
    struct stage_builder *builder, struct select *select, const struct sql_query *query)
{
    struct stage_key *key = &select->stage.key;
    const struct stage_key_part *before = key->parts;
    key->parts = sql_new(builder->arena, (key->count + 1) * sizeof(*key->parts));
    for (size_t i = 0; i < key->count; i++) {
        key->parts[i] = (struct stage_key_part){ before[i].column, NO_SLOT, NO_SLOT };
        for (size_t j = query->item_count; j-- > 0;) {
            if (select->key ? !sql_expr_equal(select->key[i], select->items[j])
                            : !is_key_part(select->items[j], &before[i]))
                continue;
            key->parts[i].column.name = query->items[j].name;
            key->parts[i].slot = j;
        }
    }
}

static void plan_partition(struct stage_builder *builder, const struct stage_input *input,
    struct select *select, const struct sql_query *query)
{
    if (input->stage->changes)
        stage_refuse(builder, query->partition[0]->place,
            "PARTITION BY is for streams; the rows of a table keep its PRIMARY KEY");
    select->key = stage_compile_all(builder, input, query->partition, query->partition_count);
    select->stage.key = (struct stage_key){ 0 };
    for (size_t i = 0; i < query->partition_count; i++)
        stage_add_key_part(builder, &select->stage.key, query->partition[i], NO_SLOT);
}

void stage_add_select(
    struct stage_builder *builder, struct stage_input *input, const struct sql_query *query)
{
    static const struct stage_ops ops = { "select", run_select };
    struct select *select =
        stage_new(builder, &ops, sizeof(*select), input->stage, query->item_count);
    select->items = sql_new(builder->arena, (query->item_count + 1) * sizeof(*select->items));
    for (size_t i = 0; i < query->item_count; i++) {
        select->items[i] = stage_compile(builder, input, query->items[i].expr);
        size_t slot = stage_slot(select->items[i]);
        if (slot != NO_SLOT)
            select->stage.columns[i] = input->stage->columns[slot];
    }
    if (query->partition_count)
        plan_partition(builder, input, select, query);
    find_key(builder, select, query);
    *input = (struct stage_input){ &select->stage };
    stage_describe(builder, input->stage, "compute the %zu columns of SELECT", query->item_count);
}

/* ---- UNION ALL ------------------------------------------------------------------------------- */

static void run_union(struct stage_run *run, const struct stage *stage)
{
    for (size_t side = 0; side < 2; side++) {
        for (const struct stage_row *row = stage_rows(run, stage->inputs[side]); row;
             row = row->next)
            stage_emit(run, stage, *row);
    }
}

/* Return whether the keys of two stages have the same form. */
static bool is_same_key(const struct stage_key *a, const struct stage_key *b)
{
    bool same = a->raw == b->raw && a->count == b->count;
    for (size_t i = 0; i < a->count && same; i++)
        same = a->parts[i].slot == b->parts[i].slot &&
               sql_type_equal(a->parts[i].column.type, b->parts[i].column.type);
    return same;
}

void stage_add_union(
    struct stage_builder *builder, struct stage_input *input, const struct stage *other)
{
    static const struct stage_ops ops = { "union", run_union };
    const struct stage *first = input->stage;
    struct stage *stage = input->stage =
        stage_new(builder, &ops, sizeof(*stage), first, first->width);
    stage->inputs[1] = other;
    stage->changes |= other->changes;
    stage->key.unique = stage->key.never_null = false;
    if (!is_same_key(&first->key, &other->key))
        stage->key = (struct stage_key){ 0 };
    for (size_t i = 0; i < stage->width; i++) {
        const struct stage_column *a = &first->columns[i], *b = &other->columns[i];
        if (!a->timed || !b->timed)
            continue;
        stage->columns[i] = a->lag_ms > b->lag_ms ? *a : *b;
        stage->columns[i].log_time = a->log_time && b->log_time;
        stage->columns[i].window = a->window && b->window ? ++builder->window_count : 0;
    }
    stage_describe(builder, stage, "add the rows of step %zu", first->index + 1);
}
