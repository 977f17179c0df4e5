/* properties.c - see properties.h. */
#include "processors/sql/live/properties.h"

#include "processors/sql/language/parse.h"
#include "processors/sql/language/words.h"
#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"

/* ---- keys ------------------------------------------------------------------------------------ */

/* Return whether the keys of the input can be copied as they are. */
static bool copies_keys(const struct live_query *query)
{
    const struct sql_from *from = query->plan.statement->query->from;
    while (from && from->query)
        from = from->query->from;
    if (!from || !from->relation ||
        word_same(from->relation->key_format, query->output->key_format))
        return true;
    return !from->relation->key_count;
}

void live_check_key_format(const struct live_query *query, struct sql_error *error)
{
    const struct live_plan *plan = &query->plan;
    const struct sql_statement *statement = plan->statement;
    const struct sql_relation *output = query->output;
    struct sql_place place = statement->name_place;
    size_t count = live_key_parts(plan);
    if (!output || statement->dialect_7 || statement->kind != STATEMENT_CREATE_AS ||
        !sql_property(statement, "key_format").data || output->no_key)
        return;
    if (count ? count == output->key_count || sql_property_is(statement, "key_format", "text, json")
              : copies_keys(query))
        return;
    sql_fail(error, place.at, place.end, "key_format needs all key columns in the result: %s",
        plan->top.limit ? "select those of PARTITION BY, and ROW_NUMBER"
                        : "select them, or choose others with PARTITION BY");
}

bool live_encode_key(struct live_task *task, struct sql_row key)
{
    struct sql_frame *frame = &task->frame;
    const struct sql_relation *output = task->query->output;
    if (frame->failed)
        return false;
    int status = sql_encode_key(output, key, &task->key, frame->error, sizeof(frame->error));
    frame->failed = status < 0;
    return status == 0;
}

bool live_key_from_row(struct live_task *task, const struct sql_value *row, bool *ret_has_key)
{
    const struct live_plan *plan = &task->query->plan;
    const struct sql_relation *output = task->query->output;
    const struct sql_query *query = plan->statement->query;
    struct sql_column columns[SQL_KEY_COLUMNS_MAX];
    struct sql_value values[SQL_KEY_COLUMNS_MAX];
    size_t count = 0;
    if (plan->statement->kind != STATEMENT_INSERT || plan->statement->dialect_7 || !plan->appends ||
        !output || !output->key_count || output->key_count > SQL_KEY_COLUMNS_MAX)
        return false;
    for (size_t i = 0; i < output->column_count; i++) {
        size_t j = 0;
        if (!output->definitions[i].key)
            continue;
        while (
            j < query->column_count && !word_same(query->columns[j].name, output->columns[i].name))
            j++;
        if (j == query->column_count)
            return false;
        columns[count] =
            (struct sql_column){ .name = output->columns[i].name, .type = query->columns[j].type };
        values[count++] = row[j];
    }
    task->key.len = 0;
    *ret_has_key = live_encode_key(task, (struct sql_row){ columns, values, count });
    return true;
}

/* ---- times ----------------------------------------------------------------------------------- */

/* The declaration of the output has the query's property timestamp, so the time of a record is that
 * of its row as a later query would read it. */
struct live_stamp {
    struct arena arena;
    struct sql_prepared prepared;
    const struct sql_query *query; /* selects the time from the output */
    struct sql_frame frame;
};

struct live_stamp *live_stamp_create(const struct live_query *query)
{
    const struct sql_statement *statement = query->plan.statement;
    struct sql_error error = { 0 };
    if (statement->dialect_7 || !sql_property(statement, "timestamp").data ||
        query->output->time_column >= query->output->column_count)
        return NULL;
    struct live_stamp *stamp = mem_zalloc(1, sizeof(*stamp));
    arena_init(&stamp->arena, SQL_ARENA_MAX);
    stamp->query = sql_select_column(
        &stamp->arena, query->output, query->output->time_column, &stamp->prepared, &error);
    CHECK(!*error.text); /* sql_declare has done the same */
    return stamp;
}

void live_stamp_destroy(struct live_stamp *stamp)
{
    if (!stamp)
        return;
    sql_frame_done(&stamp->frame);
    sql_release(&stamp->prepared);
    arena_done(&stamp->arena);
    mem_free(stamp);
}

void live_stamp_row(struct live_task *task, const struct sql_value *row)
{
    struct live_stamp *stamp = task->stamp;
    sql_scratch_reset(&stamp->frame.scratch);
    stamp->frame.failed = false;
    stamp->frame.rows[stamp->query->from->index] = row;
    struct sql_value time = sql_run(stamp->query->outputs[0], &stamp->frame);
    if (stamp->frame.failed)
        (void)sql_row_fails(&task->frame, "%s", stamp->frame.error);
    else if (value_is_null(time) || time.i < 0)
        (void)sql_row_fails(
            &task->frame, "the column of the property timestamp is NULL, or before 1970");
    task->stamp_ms = time.i;
}
