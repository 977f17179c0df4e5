/* rows.c - the stages for conditions, windows and UNNEST, which keep no state. See stage.h. */
#include "processors/plugin/settings.h"
#include "processors/sql/language/window.h"
#include "processors/sql/live/stages/build.h"

enum {
    ZONE_SHIFT_MAX_MS = 3 * 3600000, /* by how much a change of the clocks makes a window longer */
};

/* ---- conditions ------------------------------------------------------------------------------ */

struct filter {
    struct stage stage;
    struct stage_conditions conditions;
};

static void run_filter(struct stage_run *run, const struct stage *stage)
{
    const struct stage_conditions *conditions = &((const struct filter *)stage)->conditions;
    for (const struct stage_row *row = stage_rows(run, stage->inputs[0]); row; row = row->next) {
        bool holds = stage_holds(run, conditions->exprs, conditions->count, row->values);
        if (stage_fits(run, stage, row) && holds)
            stage_emit(run, stage, *row);
    }
}

void stage_add_filter(
    struct stage_builder *builder, struct stage_input *input, struct stage_conditions conditions)
{
    static const struct stage_ops ops = { "filter", run_filter };
    if (!conditions.count || stage_failed(builder))
        return;
    struct filter *filter =
        stage_new(builder, &ops, sizeof(*filter), input->stage, input->stage->width);
    filter->conditions.exprs =
        stage_compile_all(builder, input, conditions.exprs, conditions.count);
    filter->conditions.count = conditions.count;
    input->stage = &filter->stage;
    stage_inherit_columns(input->stage);
    stage_describe(builder, input->stage, "keep the rows for which the conditions are true");
}

/* ---- windows --------------------------------------------------------------------------------- */

struct windows {
    struct stage stage;
    const struct sql_window *window;
    size_t time_slot, first_slot;
};

static void run_windows(struct stage_run *run, const struct stage *stage)
{
    const struct windows *windows = (const struct windows *)stage;
    const struct sql_window *window = windows->window;
    for (const struct stage_row *row = stage_rows(run, stage->inputs[0]); row; row = row->next) {
        int64_t time = row->values[windows->time_slot].i;
        if (!zone_covers(time))
            (void)sql_row_fails(&run->task->frame, "the time of the row is out of range");
        if (!stage_fits(run, stage, row))
            continue;
        time = sql_window_scale(window, time);
        int64_t into = time % window->step_ms;
        int64_t last = time - into - (into < 0 ? window->step_ms : 0);
        for (int64_t start = last; start + window->size_ms > time; start -= window->step_ms) {
            struct stage_row copy = *row;
            struct sql_value *values =
                stage_widen(run, row->values, stage->inputs[0]->width, stage->width);
            int64_t end = sql_window_bound(window, start + window->size_ms);
            values[windows->first_slot + WINDOW_START] = value_int(sql_window_bound(window, start));
            values[windows->first_slot + WINDOW_END] = value_int(end);
            values[windows->first_slot + WINDOW_TIME] = value_int(end - 1);
            copy.values = values;
            stage_emit(run, stage, copy);
        }
    }
}

static bool check_window(struct stage_builder *builder, const struct stage *input,
    const struct sql_window *window, size_t slot)
{
    if (window->kind == WINDOW_SESSION)
        stage_refuse(builder, window->place,
            "in a continuous query, sessions are only for GROUP BY directly over one stream, with "
            "the columns of PARTITION BY and the window; create a table of that first");
    else if (slot == NO_SLOT || !input->columns[slot].timed)
        stage_refuse(builder, window->time->place,
            "the windows of a continuous query need the time attribute of the stream: declare it "
            "with WATERMARK FOR, or use _ts");
    else if (window->size_ms / window->step_ms > WINDOW_STEPS_MAX)
        stage_refuse(
            builder, window->place, "the size of HOP can be at most %d steps", WINDOW_STEPS_MAX);
    return !stage_failed(builder);
}

void stage_add_window(
    struct stage_builder *builder, struct stage_input *input, const struct sql_from *from)
{
    static const struct stage_ops ops = { "windows", run_windows };
    const struct sql_window *window = &from->window;
    size_t slot = stage_slot(stage_compile(builder, input, window->time));
    if (!check_window(builder, input->stage, window, slot))
        return;
    size_t width = from->window_column + WINDOW_COLUMNS;
    struct windows *windows = stage_new(builder, &ops, sizeof(*windows), input->stage,
        width > input->stage->width ? width : input->stage->width);
    struct stage *stage = input->stage = &windows->stage;
    windows->window = window;
    windows->time_slot = slot;
    windows->first_slot = from->window_column;
    stage_inherit_columns(stage);
    stage->key.unique &= window->size_ms == window->step_ms;
    int64_t lag_ms = stage->columns[slot].lag_ms;
    if (builder->grace_ms < 0)
        lag_ms += window->grace_ms >= 0
                      ? window->grace_ms
                      : sql_window_default_grace(window, builder->statement->query);
    const int64_t last_ms[WINDOW_COLUMNS] = { window->size_ms - 1, -1, 0 };
    builder->window_count++;
    for (size_t i = 0; i < WINDOW_COLUMNS; i++)
        stage->columns[from->window_column + i] = (struct stage_column){ .timed = true,
            .lag_ms = lag_ms + last_ms[i],
            .window = builder->window_count,
            .last_ms = last_ms[i] };
    if (window->zone) { /* the end does not follow from the start */
        struct stage_column *start = &stage->columns[from->window_column + WINDOW_START];
        start->window = ++builder->window_count;
        start->lag_ms += ZONE_SHIFT_MAX_MS;
        out_text(&builder->shape, zone_name(window->zone));
    }
    out_printf(
        &builder->shape, "%lld %lld", (long long)window->step_ms, (long long)window->offset_ms);
    stage_describe(builder, stage,
        "give each row its windows of %lld ms; late records count for %lld ms more",
        (long long)window->size_ms, (long long)lag_ms);
}

/* ---- UNNEST ---------------------------------------------------------------------------------- */

struct unnest {
    struct stage stage;
    const struct sql_expr *array;
    struct stage_conditions on;
    bool outer;
};

/* Emit a row with each element of its array. Returns whether there was one. */
static bool emit_elements(
    struct stage_run *run, const struct unnest *unnest, const struct stage_row *row)
{
    const struct stage *stage = &unnest->stage;
    size_t width = stage->inputs[0]->width;
    struct sql_type type = unnest->array->type.nested->fields[0].type;
    struct sql_elements elements = sql_elements_of(stage_eval(run, unnest->array, row->values));
    struct sql_value element;
    bool found = !stage_fits(run, stage, row);
    for (int64_t count = 1; sql_next_element(&elements, &run->task->frame.scratch, type, &element);
         count++) {
        struct stage_row copy = *row;
        struct sql_value *values = stage_widen(run, row->values, width, stage->width);
        values[width] = element;
        values[width + 1] = value_int(count);
        copy.values = values;
        bool holds = stage_holds(run, unnest->on.exprs, unnest->on.count, values);
        if (stage_fits(run, stage, row) && holds)
            stage_emit(run, stage, copy);
        found |= holds;
    }
    if (elements.failed)
        (void)sql_row_fails(
            &run->task->frame, "an element of an array has another type than declared");
    return !stage_fits(run, stage, row) || found;
}

static void run_unnest(struct stage_run *run, const struct stage *stage)
{
    const struct unnest *unnest = (const struct unnest *)stage;
    for (const struct stage_row *row = stage_rows(run, stage->inputs[0]); row; row = row->next) {
        if (emit_elements(run, unnest, row) || !unnest->outer)
            continue;
        struct stage_row copy = *row;
        copy.values = stage_widen(run, row->values, stage->inputs[0]->width, stage->width);
        stage_emit(run, stage, copy);
    }
}

void stage_add_unnest(struct stage_builder *builder, struct stage_input *input,
    const struct sql_from *from, struct stage_conditions on)
{
    static const struct stage_ops ops = { "unnest", run_unnest };
    size_t width = input->stage->width;
    if (from->join == JOIN_RIGHT || from->join == JOIN_FULL || from->window.kind || from->as_of ||
        from->expr->type.kind != SQL_ARRAY)
        stage_refuse(builder, from->place,
            "in a continuous query, UNNEST takes an ARRAY and is joined by JOIN or LEFT JOIN");
    struct unnest *unnest = stage_new(builder, &ops, sizeof(*unnest), input->stage, width + 2);
    unnest->array = stage_compile(builder, input, from->expr);
    unnest->outer = from->join == JOIN_LEFT;
    input->stage = &unnest->stage;
    input->stage->key.unique = false;
    stage_inherit_columns(input->stage);
    stage_add_name(builder, input, from, NULL, width);
    unnest->on = (struct stage_conditions){ stage_compile_all(builder, input, on.exprs, on.count),
        on.count };
    out_printf(&builder->shape, "%d", unnest->outer);
    stage_describe(builder, input->stage, "continue with each element of UNNEST");
}
