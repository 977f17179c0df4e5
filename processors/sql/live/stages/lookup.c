/*
 * lookup.c - the stage that finds the row of a table for each row of a stream. See stage.h.
 *
 * A plain join finds the present row, in the engine's copy of the table. FOR SYSTEM_TIME AS OF
 * needs earlier rows, too. So the state has a version for each record of the table, with the key
 *     u32 length of the table's key | this key | the record's time, inverted: the newest is first
 * Its value is empty if the row is deleted, and otherwise
 *     u32 length of the key's alias (tables.h) | this alias | the value of the record
 * A version is deleted HISTORY_MS after the rows of the stream should have passed the next one.
 */
#include "processors/sql/live/parts.h"
#include "processors/sql/live/stages/build.h"
#include "processors/sql/live/tables.h"

enum { HISTORY_MS = 3600 * 1000 };

struct lookup {
    struct stage stage;
    struct live_part part; /* the values of the key; `others` are compiled */
    struct stage_conditions on;
    size_t time_slot; /* of AS OF; otherwise NO_SLOT */
    int64_t keep_ms;  /* how long a version is kept after the next one */
};

/* ---- versions -------------------------------------------------------------------------------- */

static void write_version_key(
    struct stage_run *run, const struct stage *stage, struct bytes key, int64_t time)
{
    stage_begin_key(run, stage, 0);
    be_put32(out_add(&run->key, 4), (uint32_t)key.len);
    out_bytes(&run->key, key.data, key.len);
    be_put64(out_add(&run->key, 8), ~(uint64_t)(time < 0 ? 0 : time));
}

/* Return the versions from that with this key on, newest first. */
static struct stage_stored *versions_from(struct stage_run *run, struct bytes key, size_t limit)
{
    return stage_scan(run, bytes_of(key.data, key.len - 8), key, limit);
}

static void add_version(struct stage_run *run, const struct lookup *lookup)
{
    const struct sql_record *record = run->record;
    if (!record->key.data) {
        run->verdict = live_misfit(run->task, "the record of a table has no key");
        return;
    }
    write_version_key(run, &lookup->stage, run->task->table_key, record->ts);
    run->value.len = 0;
    if (record->value.data) {
        sql_put_entry(&run->value, stage_bytes(&run->task->alias));
        out_bytes(&run->value, record->value.data, record->value.len);
    }
    stage_put(run, stage_bytes(&run->key), bytes_or_empty(stage_bytes(&run->value)));
    stage_set_timer(run, &lookup->stage, stage_bytes(&run->key), record->ts + lookup->keep_ms);
}

/* Delete the versions before that of the timer, and also this one if it deletes the row. */
static void expire_versions(struct stage_run *run, const struct stage *stage, const mr_timer *timer)
{
    struct bytes key = bytes_of(timer->key.p, timer->key.n);
    if (key.len < STAGE_PREFIX + 4 + 8) {
        (void)stage_damaged(run);
        return;
    }
    for (const struct stage_stored *version = versions_from(run, key, STAGE_CHUNK); version;
         version = version->next) {
        if (!bytes_equal(version->key, key) || !version->value.len)
            stage_put(run, version->key, bytes_of(NULL, 0));
    }
}

/* ---- running --------------------------------------------------------------------------------- */

/* Find the table's record with this key. Returns false if it is no longer known. */
static bool find_record(struct stage_run *run, const struct lookup *lookup,
    const struct stage_row *row, struct bytes key, struct sql_record *ret)
{
    const struct stage *stage = &lookup->stage;
    if (lookup->time_slot == NO_SLOT) {
        *ret = live_table_find(run->task, stage->topic, key, run->task->found);
        return true;
    }
    int64_t time = row->values[lookup->time_slot].i;
    write_version_key(run, stage, key, time);
    const struct stage_stored *version = versions_from(run, stage_bytes(&run->key), 1);
    if (version) {
        struct sql_entries rest = { version->value.data, bytes_end(version->value) };
        struct bytes alias;
        if (sql_next_entry(&rest, &alias))
            *ret = live_table_record(
                alias, bytes_of(rest.at, (size_t)(rest.end - rest.at)), run->task->found);
    }
    return version || time + lookup->keep_ms > run->now;
}

static void look_up(struct stage_run *run, const struct lookup *lookup, const struct stage_row *row)
{
    const struct stage *stage = &lookup->stage;
    size_t width = stage->inputs[0]->width;
    struct sql_record record = { .ts = -1, .offset = -1, .partition = -1 };
    struct stage_row joined = *row;
    struct sql_value *values = stage_widen(run, row->values, width, stage->width);
    run->task->frame.groups = row->values;
    if (live_lookup_key(run->task, &lookup->part)) {
        struct bytes key = stage_copy(run, stage_bytes(&run->task->key));
        if (!find_record(run, lookup, row, key, &record)) {
            live_late(run->task);
            return;
        }
    }
    const struct sql_value *found =
        record.value.data ? stage_read_record(run, stage, &record) : NULL;
    if (found)
        memcpy(values + width, found, (stage->width - width) * sizeof(*values));
    bool holds = found && stage_holds(run, lookup->on.exprs, lookup->on.count, values);
    if (!stage_fits(run, stage, row) || (!holds && stage->from->join != JOIN_LEFT))
        return;
    joined.values = holds ? values : stage_widen(run, row->values, width, stage->width);
    stage_emit(run, stage, joined);
}

static void run_lookup(struct stage_run *run, const struct stage *stage)
{
    const struct lookup *lookup = (const struct lookup *)stage;
    if (lookup->time_slot != NO_SLOT && run->record && run->task->current->input == stage->topic)
        add_version(run, lookup);
    for (const struct stage_row *row = stage_rows(run, stage->inputs[0]);
         row && run->verdict == MR_OK; row = row->next)
        look_up(run, lookup, row);
}

/* ---- planning -------------------------------------------------------------------------------- */

/* Return the column with the time of AS OF. Its rows wait for the versions up to their time, unless
 * the engine passes the records in the order of this time, and none may be late. */
static size_t plan_as_of(
    struct stage_builder *builder, struct stage_input *input, const struct sql_from *from)
{
    const struct sql_relation *relation = from->relation;
    struct sql_order *order = sql_new(builder->arena, sizeof(*order));
    order->expr = stage_compile(builder, input, from->as_of);
    size_t slot = stage_slot(order->expr);
    if (!relation || relation->kind != RELATION_TABLE || input->stage->changes)
        stage_refuse(builder, from->place, "FOR SYSTEM_TIME AS OF joins a stream with a table");
    else if (relation->time_column != sql_pseudo_column(relation, PSEUDO_TS))
        stage_refuse(builder, from->place,
            "the rows of a table are valid from the times of their records, so the table can't "
            "have WATERMARK FOR or the property timestamp here");
    else if (slot == NO_SLOT || !input->stage->columns[slot].timed)
        stage_refuse(builder, from->as_of->place,
            "AS OF needs the time attribute of the stream: the column of WATERMARK FOR, or _ts; a "
            "plain join finds the present row");
    else if (!input->stage->columns[slot].log_time || input->stage->columns[slot].lag_ms)
        stage_add_wait(builder, input, order, 1);
    builder->plan->timer_count++;
    return slot;
}

void stage_add_lookup(struct stage_builder *builder, struct stage_input *input,
    const struct sql_from *from, struct stage_conditions on)
{
    static const struct stage_ops ops = { "lookup", run_lookup, expire_versions, true };
    size_t time_slot = from->as_of ? plan_as_of(builder, input, from) : NO_SLOT;
    size_t width = input->stage->width;
    if (stage_failed(builder))
        return;
    struct lookup *lookup =
        stage_new(builder, &ops, sizeof(*lookup), input->stage, width + sql_from_width(from));
    struct live_part *part = &lookup->part;
    part->from = from;
    for (size_t i = 0; i < on.count; i++)
        (void)live_find_equal(builder->arena, part, on.exprs[i]);
    (void)live_check_lookup(part, builder->error);
    part->others = stage_compile_all(builder, input, part->others, part->equal_count);
    lookup->time_slot = time_slot;
    if (from->as_of)
        lookup->keep_ms = input->stage->columns[time_slot].lag_ms + HISTORY_MS;
    input->stage = &lookup->stage;
    stage_inherit_columns(input->stage);
    stage_read_topic(builder, input->stage, from, from->as_of ? MR_IN_CHANGES : MR_IN_FIRST);
    part->input = (int)input->stage->topic;
    stage_add_name(builder, input, from, NULL, width);
    lookup->on = (struct stage_conditions){ stage_compile_all(builder, input, on.exprs, on.count),
        on.count };
    out_printf(&builder->shape, "%d", from->join);
    stage_describe(builder, input->stage, "find its row in a copy of the table %.*s%s",
        (int)from->relation->topic.len, (const char *)from->relation->topic.data,
        from->as_of ? ", as it was at the time of the row" : "");
}
