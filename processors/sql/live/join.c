/* join.c - combines a row with arrays and tables. See task.h. */
#include "processors/sql/live/tables.h"
#include "processors/sql/live/task.h"
#include "processors/sql/rows/table_key.h"
#include "processors/sql/rows/writer.h"

/* Set all columns of a relation to NULL. */
static void clear_part(struct live_task *task, size_t part)
{
    const struct sql_from *from = task->query->parts[part].from;
    struct sql_value *values = from->relation ? task->readers[part].values : task->unnested[part];
    for (size_t i = 0; i < (from->relation ? sql_from_width(from) : 2); i++)
        values[i] = value_null();
}

/* Continue the join once for each element of the UNNEST array. */
static int join_elements(struct live_task *task, size_t part)
{
    const struct sql_from *from = task->query->parts[part].from;
    struct sql_type type = from->expr->type.nested->fields[0].type;
    struct sql_elements elements = sql_elements_of(sql_run(from->expr, &task->frame));
    struct sql_value *values = task->unnested[part];
    int64_t count = 0;
    while (sql_next_element(&elements, &task->frame.scratch, type, &values[0])) {
        values[1] = value_int(++count);
        int verdict = live_join(task, part + 1);
        if (verdict != MR_OK)
            return verdict;
    }
    if (elements.failed)
        return live_misfit(task, "an element of an array has another type than declared");
    if (count || from->join != JOIN_LEFT)
        return task->frame.failed ? live_misfit(task, task->frame.error) : MR_OK;
    clear_part(task, part);
    return live_join(task, part + 1);
}

bool live_lookup_key(struct live_task *task, const struct live_part *part)
{
    const struct sql_relation *relation = part->from->relation;
    struct sql_value values[SQL_KEY_COLUMNS_MAX];
    struct sql_column columns[SQL_KEY_COLUMNS_MAX];
    size_t count = 0;
    bool complete = true;
    for (size_t i = 0; i < relation->column_count && count < SQL_KEY_COLUMNS_MAX; i++) {
        if (!relation->definitions[i].key)
            continue;
        for (size_t j = 0; j < part->equal_count; j++) {
            if (part->own[j]->column == i)
                values[count] = sql_run(part->others[j], &task->frame);
        }
        complete &= values[count].tag != VALUE_NULL;
        columns[count++] = relation->columns[i];
    }
    task->key.len = 0;
    char ignored[200]; /* no row has a key that its format can't hold */
    struct sql_row key = { columns, values, count };
    if (task->query->tables[part->input].aliases)
        return complete && sql_write_canonical_key(&task->key, relation, key);
    return sql_encode_key(relation, key, &task->key, ignored, sizeof(ignored)) == 0 && complete;
}

/* Continue with the row of a table, as it is at the time of the record. */
static int join_table(struct live_task *task, size_t index)
{
    const struct live_part *part = &task->query->parts[index];
    struct sql_reader *reader = &task->readers[index];
    struct sql_record record = { 0 };
    if (live_lookup_key(task, part))
        record = task->changing ? live_change_look_up(task, index)
                                : live_table_find(task, (size_t)part->input,
                                      bytes_of(task->key.data, task->key.len), &task->found[index]);
    if (record.value.data) {
        if (!sql_reader_read(reader, &record, &task->frame.scratch))
            return live_unread(task, reader);
        bool fits = !part->rest || value_is_true(sql_run(part->rest, &task->frame));
        if (task->frame.failed)
            return live_misfit(task, task->frame.error);
        if (fits)
            return live_join(task, index + 1);
    }
    if (part->from->join != JOIN_LEFT)
        return MR_OK;
    clear_part(task, index);
    return live_join(task, index + 1);
}

int live_join(struct live_task *task, size_t part)
{
    if (part == task->query->part_count)
        return live_sink(task);
    const struct sql_from *from = task->query->parts[part].from;
    if (part == task->query->stream_part) /* join_streams.c has set its row */
        return live_join(task, part + 1);
    return from->kind == FROM_UNNEST ? join_elements(task, part) : join_table(task, part);
}
