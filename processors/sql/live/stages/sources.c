/*
 * sources.c - the stages that turn the records of streams and tables into rows. See stage.h.
 *
 * A row has all columns of its relation, NULL where the query uses none. A further column has the
 * time of a stream's record if this is computed.
 */
#include "processors/sql/language/words.h"
#include "processors/sql/live/stages/build.h"
#include "processors/sql/live/tables.h"
#include "processors/sql/rows/table_key.h"

struct source {
    struct stage stage;
    const struct sql_expr *time; /* of a stream; compiled */
    size_t time_slot;
};

/* ---- running --------------------------------------------------------------------------------- */

struct sql_value *stage_read_record(
    struct stage_run *run, const struct stage *stage, const struct sql_record *record)
{
    struct sql_reader *reader = &run->outputs[stage->index].reader;
    const struct sql_from *from = stage->from;
    size_t count = from->relation->column_count + PSEUDO_COUNT;
    if (!sql_reader_read(reader, record, &run->task->frame.scratch)) {
        if (reader->status)
            run->verdict = live_unread(run->task, reader);
        else
            (void)sql_row_fails(&run->task->frame, "%s", reader->error);
        return NULL;
    }
    struct sql_value *values = stage_widen(run, NULL, 0, sql_from_width(from) + 1);
    for (size_t i = 0; i < count; i++) {
        if (from->used[i])
            values[i] = reader->values[i];
        /* The reader of a table reads several rows for one record. */
        if (values[i].tag == VALUE_TEXT && from->relation->kind == RELATION_TABLE)
            values[i].p = (const char *)stage_copy(run, value_bytes(values[i])).data;
    }
    return values;
}

/* Return a row with this key, and the position of the current record. */
static struct stage_row row_of_record(struct stage_run *run, struct bytes raw)
{
    const struct sql_record *record = run->record;
    struct sql_value *key = stage_widen(run, NULL, 0, 1);
    if (raw.data)
        *key = value_text(raw.data, raw.len);
    return (struct stage_row){
        .key = key, .time = record->ts, .partition = record->partition, .offset = record->offset
    };
}

static void run_stream(struct stage_run *run, const struct stage *stage)
{
    const struct source *source = (const struct source *)stage;
    if (!run->record || run->task->current->input != stage->topic ||
        sql_reader_skips(&run->outputs[stage->index].reader, run->record))
        return;
    struct stage_row row = row_of_record(run, run->record->key);
    struct sql_value *values = stage_read_record(run, stage, run->record);
    bool sets_time = run->plan->topics[stage->topic].flags & MR_IN_EVENT_TIME;
    if (values) {
        struct sql_value time = values[source->time_slot] = stage_eval(run, source->time, values);
        if (sets_time && (time.tag == VALUE_NULL || time.i < 0))
            (void)sql_row_fails(
                &run->task->frame, "the time of the record is missing, or before 1970");
        row.time = time.i;
    }
    if (!stage_fits(run, stage, &row) || !values)
        return;
    if (sets_time && !run->has_time)
        (void)run->task->task->h->event_time(run->task->task, row.time);
    run->has_time = true;
    row.values = values;
    stage_emit(run, stage, row);
}

static void emit_table_row(
    struct stage_run *run, const struct stage *stage, struct sql_record record, bool removes)
{
    struct stage_row row = row_of_record(run, stage_copy(run, record.key));
    row.removes = removes;
    row.values = stage_read_record(run, stage, &record);
    if (!stage_fits(run, stage, &row) || !row.values)
        return;
    if (!stage->key.raw) {
        struct sql_value *key = stage_alloc(run, stage->key.count * sizeof(*key));
        for (size_t i = 0; i < stage->key.count; i++)
            key[i] = row.values[stage->key.parts[i].slot];
        row.key = key;
    }
    stage_emit(run, stage, row);
}

static void run_table(struct stage_run *run, const struct stage *stage)
{
    const mr_rec *r = run->task->current;
    if (!run->record || r->input != stage->topic)
        return;
    if (!r->key.p) {
        run->verdict = live_misfit(run->task, "the record of a table has no key");
        return;
    }
    struct live_task *task = run->task;
    struct sql_record before = live_table_find(task, stage->topic, task->table_key, task->found);
    if (before.value.data)
        emit_table_row(run, stage, before, true);
    if (r->value.p)
        emit_table_row(run, stage,
            live_table_record(stage_bytes(&task->alias), run->record->value, task->found), false);
}

/* ---- planning -------------------------------------------------------------------------------- */

/* Return whether the time attributes of two relations over one topic have the same value. */
static bool is_same_time(const struct sql_expr *a, const struct sql_expr *b)
{
    if (a->kind != b->kind || a->arg_count != b->arg_count || !sql_type_equal(a->type, b->type))
        return false;
    if (a->kind == EXPR_COLUMN)
        return word_same(a->from->columns[a->column].name, b->from->columns[b->column].name);
    bool same = a->kind == EXPR_LITERAL ? sql_expr_equal(a, b) : a->function == b->function;
    for (size_t i = 0; i < a->arg_count && same; i++)
        same = is_same_time(a->args[i], b->args[i]);
    return same;
}

/* Return whether two tables over one topic have the same canonical keys. */
static bool have_same_keys(const struct sql_relation *a, const struct sql_relation *b)
{
    if (!sql_keys_vary(a) || !sql_keys_vary(b))
        return sql_keys_vary(a) == sql_keys_vary(b);
    bool same = a->key_count == b->key_count && a->json_key == b->json_key && !a->key == !b->key;
    for (size_t i = 0, j = 0; i < a->column_count && same; i++) {
        if (!a->definitions[i].key)
            continue;
        while (!b->definitions[j].key)
            j++;
        same = sql_type_equal(a->columns[i].type, b->columns[j].type) &&
               (a->key_count == 1 || bytes_equal(a->columns[i].name, b->columns[j].name));
        j++;
    }
    return same;
}

void stage_read_topic(
    struct stage_builder *builder, struct stage *stage, const struct sql_from *from, uint32_t flags)
{
    struct stage_plan *plan = builder->plan;
    const struct sql_relation *relation = from->relation;
    size_t index = 0;
    while (index < plan->topic_count &&
           !bytes_equal(plan->topics[index].from->relation->topic, relation->topic))
        index++;
    if (index == plan->topic_count)
        *SQL_APPEND(builder->arena, plan->topics, plan->topic_count) =
            (struct stage_topic){ from, 0 };
    const struct sql_from *other = plan->topics[index].from;
    if (index == LIVE_INPUTS_MAX)
        stage_refuse(builder, from->place,
            "a continuous query can read at most %d streams and tables", LIVE_INPUTS_MAX);
    else if (other->relation->kind != relation->kind)
        stage_refuse(builder, from->place,
            "a continuous query can't read one topic both as a stream and as a table");
    else if (relation->kind == RELATION_STREAM && !is_same_time(other->time, from->time))
        stage_refuse(builder, from->place,
            "the streams over one topic must have the same time in a continuous query");
    else if (relation->kind == RELATION_TABLE && !have_same_keys(other->relation, relation))
        stage_refuse(builder, from->place,
            "the tables over one topic must have the same PRIMARY KEY in a continuous query");
    else if (relation->kind == RELATION_TABLE)
        (void)live_check_table(from, builder->error);
    plan->topics[index].flags |= flags;
    stage->from = from;
    stage->topic = index;
    sql_literal_write(&builder->shape, relation->topic);
    for (size_t i = 0; i < relation->column_count + PSEUDO_COUNT; i++) {
        if (!from->used[i])
            continue;
        out_printf(&builder->shape, " %zu ", i);
        sql_name_write(&builder->shape, from->columns[i].name);
        sql_type_write(&builder->shape, from->columns[i].type);
    }
}

static struct stage_key raw_key(struct stage_builder *builder)
{
    struct stage_key key = { .raw = true };
    const struct sql_expr bytes = { .type = sql_type_of(SQL_BYTES) };
    stage_add_key_part(builder, &key, &bytes, NO_SLOT);
    return key;
}

/* Return the PRIMARY KEY of a table if the query reads all of it, otherwise its records' key. */
static struct stage_key table_key(struct stage_builder *builder, const struct sql_from *from)
{
    const struct sql_relation *relation = from->relation;
    struct stage_key key = { 0 };
    for (size_t i = 0; i < relation->column_count; i++) {
        if (relation->definitions[i].key && from->used[i])
            *SQL_APPEND(builder->arena, key.parts, key.count) =
                (struct stage_key_part){ from->columns[i], i, NO_SLOT };
    }
    if (!key.count || key.count < relation->key_count)
        key = raw_key(builder);
    key.unique = true;
    key.never_null = key.raw || (key.count == 1 && !relation->key_in_value);
    return key;
}

static void plan_stream(struct stage_builder *builder, struct stage_input *input,
    struct source *source, const struct sql_from *from)
{
    const struct sql_relation *relation = from->relation;
    bool log_time = relation->time_column == sql_pseudo_column(relation, PSEUDO_TS);
    stage_read_topic(builder, &source->stage, from,
        (log_time ? 0 : MR_IN_EVENT_TIME) | (live_reads_headers(from) ? MR_IN_HEADERS : 0));
    source->stage.key = raw_key(builder);
    source->time = stage_compile(builder, input, from->time);
    source->time_slot = stage_slot(source->time);
    if (source->time_slot == NO_SLOT) {
        source->time_slot = source->stage.width - 1;
        stage_add_name(builder, input, NULL, from->time, source->time_slot);
    }
    source->stage.columns[source->time_slot] = (struct stage_column){ .timed = true,
        .log_time = log_time,
        .lag_ms = relation->delay_ms + (builder->grace_ms > 0 ? builder->grace_ms : 0) };
}

struct stage_input stage_add_source(struct stage_builder *builder, const struct sql_from *from)
{
    static const struct stage_ops stream = { "stream", run_stream }, table = { "table", run_table };
    const struct sql_relation *relation = from->relation;
    bool is_table = relation && relation->kind == RELATION_TABLE;
    struct source *source = stage_new(
        builder, is_table ? &table : &stream, sizeof(*source), NULL, sql_from_width(from) + 1);
    struct stage_input input = { &source->stage };
    if (!relation || (!is_table && relation->kind != RELATION_STREAM)) {
        stage_refuse(builder, from->place,
            from->kind == FROM_UNNEST ? "the first relation must be a stream or a table"
                                      : "a continuous query reads only streams and tables");
        return input;
    }
    stage_add_name(builder, &input, from, NULL, 0);
    if (is_table) {
        stage_read_topic(builder, input.stage, from, MR_IN_CHANGES);
        input.stage->key = table_key(builder, from);
        input.stage->changes = true;
    } else {
        plan_stream(builder, &input, source, from);
    }
    stage_describe(builder, input.stage, "take each %s of the topic %.*s",
        is_table ? "change" : "record", (int)relation->topic.len,
        (const char *)relation->topic.data);
    return input;
}
