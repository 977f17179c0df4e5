/* shape.c - see shape.h. */
#include "processors/sql/live/shape.h"

#include <xxhash.h>

#include "processors/sql/language/parse.h"
#include "processors/sql/language/window.h"
#include "processors/sql/live/stages/stages.h"

/* The name of the last lines of a shape. */
#define AGGREGATES "the aggregates"

/* ---- expressions ----------------------------------------------------------------------------- */

static void write_exprs(struct out *out, struct sql_expr *const *exprs, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        out_text(out, i ? ", " : "");
        live_shape_expr(out, exprs[i]);
    }
}

static void write_column(struct out *out, const struct sql_expr *expr)
{
    const struct sql_from *from = expr->from;
    const struct sql_relation *relation = from->relation;
    out_printf(out, "%u.", from->index);
    sql_name_write(out, from->columns[expr->column].name);
    if (relation && expr->column < relation->column_count &&
        relation->definitions[expr->column].expr) {
        out_text(out, " = ");
        live_shape_expr(out, relation->definitions[expr->column].expr);
    }
}

/* Write a constant. Texts are written in hex, because a newline would end the shape's line. */
static void write_constant(struct out *out, struct sql_value value)
{
    if (value.tag == VALUE_TEXT) {
        for (uint32_t i = 0; i < value.n; i++)
            out_printf(out, "%02x", (uint8_t)value.p[i]);
    } else if (value.tag != VALUE_NULL) { /* a DOUBLE is written as its bits */
        out_printf(out, "%lld", (long long)value.i);
    }
}

void live_shape_expr(struct out *out, const struct sql_expr *expr)
{
    sql_type_write(out, expr->type);
    out_printf(out, ":%d:", (int)expr->kind);
    if (expr->kind == EXPR_COLUMN && expr->from) {
        write_column(out, expr);
        return;
    }
    for (size_t i = 0; i < expr->name_count; i++)
        sql_name_write(out, expr->names[i]);
    if (expr->kind == EXPR_LITERAL)
        write_constant(out, expr->constant);
    if (expr->cast.length || expr->cast.bits || expr->cast.tries)
        out_printf(out, "%u %d %d %d", expr->cast.length, expr->cast.bits, expr->cast.pads,
            expr->cast.tries);
    for (size_t i = 0; i < expr->order_count; i++)
        out_printf(out, " ORDER %d%d", expr->order[i].descending, expr->order[i].nulls_first);
    if (expr->ignore_nulls || expr->respect_nulls)
        out_printf(out, " NULLS %d", expr->ignore_nulls);
    out_text(out, expr->distinct ? "(DISTINCT " : "(");
    write_exprs(out, expr->args, expr->arg_count);
    out_text(out, ")");
    if (expr->filter) {
        out_text(out, " FILTER ");
        live_shape_expr(out, expr->filter);
    }
}

/* ---- parts of the query ---------------------------------------------------------------------- */

/* Write the relations. Conditions are part of the shape only if the state holds rows that have
 * passed them. */
static void write_relations(struct out *out, const struct live_query *query)
{
    bool conditions = query->stream_part || query->plan.retracts;
    for (size_t i = 0; i < query->part_count; i++) {
        const struct sql_from *from = query->parts[i].from;
        out_printf(out, " %d ", (int)from->join);
        if (from->relation)
            sql_literal_write(out, from->relation->topic);
        else
            live_shape_expr(out, from->expr);
        if (from->on && conditions)
            live_shape_expr(out, from->on);
        /* The stored rows of a stream join contain the used columns, so these are in the shape. */
        for (size_t j = 0; from->relation && query->stream_part && j < sql_from_width(from); j++) {
            if (!from->used[j])
                continue;
            out_text(out, ", ");
            sql_name_write(out, from->columns[j].name);
            sql_type_write(out, from->columns[j].type);
        }
    }
    if (query->stream_part)
        out_printf(
            out, " WITHIN %lld %lld", (long long)query->before_ms, (long long)query->after_ms);
}

static void write_windows(struct out *out, const struct live_plan *plan)
{
    const struct sql_window *window = plan->window ? &plan->window->window : NULL;
    if (!window)
        return;
    out_printf(out, "%d %lld %lld %lld ", (int)window->kind, (long long)window->size_ms,
        (long long)window->step_ms, (long long)window->offset_ms);
    if (window->zone)
        out_printf(out, "%s ", zone_name(window->zone));
    live_shape_expr(out, window->time);
}

static void write_top(struct out *out, const struct live_plan *plan)
{
    const struct live_top *top = &plan->top;
    out_printf(out, "%zu %d ", top->limit, top->by_engine);
    write_exprs(out, top->partition, top->partition_count);
    for (size_t i = 0; i < top->order_count; i++) {
        out_printf(out, "%d%d ", top->order[i].descending, top->order[i].nulls_first);
        live_shape_expr(out, top->order[i].expr);
    }
    for (size_t i = 0; plan->sink == SINK_TOP && i < plan->query->item_count; i++) {
        if (i != top->item)
            live_shape_expr(out, plan->query->items[i].expr);
    }
}

/* Write which key the records of the result have. */
static void write_key(struct out *out, const struct live_plan *plan)
{
    for (size_t i = 0; i < plan->key_count; i++) {
        sql_type_write(out, plan->key_columns[i].type);
        if (plan->key_count > 1 || plan->top.limit) /* the names are in the key */
            sql_name_write(out, plan->key_columns[i].name);
    }
}

/* Write the rest of the shape of a query with stages, from the content of the line FROM on. */
static void write_stages(struct out *out, const struct live_query *query)
{
    const struct stage_plan *stages = query->stages;
    for (size_t i = 0; i < stages->topic_count; i++) {
        out_printf(out, "%u ", stages->topics[i].flags & ~(uint32_t)MR_IN_HEADERS);
        sql_literal_write(out, stages->topics[i].from->relation->topic);
    }
    out_text(out, "\nthe steps that have state, or of those before them\t");
    write_constant(out, value_text(stages->shape.data, stages->shape.len));
    out_text(out, "\nthe key\t");
    write_key(out, &query->plan);
    out_text(out, "\n");
}

void live_shape_write(struct out *out, const struct live_query *query)
{
    const struct live_plan *plan = &query->plan;
    struct bytes topic = sql_property(plan->statement, "topic");
    out_printf(out, "the kind of the result\t%d %d", (int)plan->sink, plan->statement->table);
    out_text(out, "\nthe topic\t");
    sql_literal_write(out, topic.data ? topic : plan->statement->name);
    static const char *const formats[] = { "format", "schema", "message" };
    out_text(out, "\nthe format\t");
    for (size_t i = 0; i < ARRAY_COUNT(formats); i++) {
        struct bytes value = bytes_or_empty(sql_property(plan->statement, formats[i]));
        out_printf(out, "%llx ", (unsigned long long)XXH3_64bits(value.data, value.len));
    }
    if (query->output && query->output->key && plan->statement->kind == STATEMENT_CREATE_AS)
        out_printf(out, "keys %d", (int)query->output->key->format);
    out_text(out, "\nFROM\t");
    if (query->stages) {
        write_stages(out, query);
        return;
    }
    write_relations(out, query);
    out_text(out, "\nthe window\t");
    write_windows(out, plan);
    out_printf(out, "\nEMIT\t%d", (int)plan->emit);
    out_text(out, "\nGROUP BY\t");
    write_exprs(out, plan->query->groups, plan->query->group_count);
    out_text(out, "\nROW_NUMBER\t");
    write_top(out, plan);
    out_text(out, "\nthe key\t");
    write_key(out, plan);
    out_text(out, "\nWHERE\t");
    if (plan->retracts && plan->query->where)
        live_shape_expr(out, plan->query->where);
    out_printf(out, "\nHAVING\t%d\n", query->keeps_shown);
    for (size_t i = 0; i < plan->query->aggregate_count; i++) {
        out_text(out, AGGREGATES "\t");
        live_shape_expr(out, plan->query->aggregates[i]);
        if (plan->kept && (plan->kept[i].packed || plan->keep[i] == KEEP_LIST))
            out_text(out, " in entries"); /* dialect 7 stores the same call in another way */
        out_text(out, "\n");
    }
    /* Forbid added aggregates here: they would retract rows that they never counted. */
    if (plan->retracts || !plan->query->aggregate_count)
        out_text(out, AGGREGATES "\tend\n");
}

/* ---- comparison ------------------------------------------------------------------------------ */

/* Remove the first line from a text, and return it. */
static struct bytes next_line(struct bytes *text)
{
    const uint8_t *end = text->len ? memchr(text->data, '\n', text->len) : NULL;
    struct bytes line = bytes_of(text->data, end ? (size_t)(end - text->data) : text->len);
    size_t taken = line.len + (end != NULL);
    *text = bytes_of(text->data + taken, text->len - taken);
    return line;
}

bool live_shape_continues(struct bytes shape, struct bytes before, struct bytes *ret_part)
{
    while (before.len) {
        struct bytes old = next_line(&before), line = next_line(&shape);
        const uint8_t *tab = memchr(old.data, '\t', old.len);
        *ret_part = bytes_of(old.data, tab ? (size_t)(tab - old.data) : old.len);
        if (!bytes_equal(old, line))
            return false;
    }
    return true; /* only aggregates can follow, because each shape has the other lines */
}
