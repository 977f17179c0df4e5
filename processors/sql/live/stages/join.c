/*
 * join.c - joins the rows of two stages. See join.h.
 *
 * Each side has a list of rows in the state. The key is
 *     the values that must be equal | its time, if the join has a range | the hash of the row
 * and the value is
 *     u64 how often the side has this row | u64 number of its partners | the row
 */
#include "processors/sql/live/stages/join.h"

#include "protocol/base/numbers.h"

enum { COUNTS_SIZE = 16 };

/* A row of the state. */
struct kept {
    uint64_t copies, partners;
    struct stage_row row;
};

static bool read_kept(
    struct stage_run *run, const struct stage *input, struct bytes value, struct kept *ret)
{
    if (value.len < COUNTS_SIZE) {
        (void)stage_damaged(run);
        return false;
    }
    ret->copies = be_get64(value.data);
    ret->partners = be_get64(value.data + 8);
    return stage_read_row(
        run, input, bytes_of(value.data + COUNTS_SIZE, value.len - COUNTS_SIZE), &ret->row);
}

static void put_kept(
    struct stage_run *run, const struct stage *input, struct bytes key, const struct kept *kept)
{
    run->value.len = 0;
    be_put64(out_add(&run->value, 8), kept->copies);
    be_put64(out_add(&run->value, 8), kept->partners);
    stage_write_row(&run->value, input, &kept->row);
    stage_put(run, key, kept->copies ? stage_bytes(&run->value) : bytes_of(NULL, 0));
}

/* ---- joined rows ----------------------------------------------------------------------------- */

/* Return the values of the joined row. `other` may be NULL. */
static struct sql_value *joined_values(struct stage_run *run, const struct stage_join *join,
    size_t side, const struct stage_row *own, const struct stage_row *other)
{
    const struct stage *stage = &join->stage;
    struct sql_value *values = stage_widen(run, NULL, 0, stage->width);
    memcpy(values + join->sides[side].first, own->values,
        stage->inputs[side]->width * sizeof(*values));
    if (other)
        memcpy(values + join->sides[!side].first, other->values,
            stage->inputs[!side]->width * sizeof(*values));
    return values;
}

static const struct sql_value *joined_key(struct stage_run *run, const struct stage_join *join,
    const struct stage_row *const rows[2], const struct sql_value *values)
{
    const struct stage *stage = &join->stage;
    if (join->key == JOIN_KEY_EQUAL)
        return stage_eval_all(run, join->sides[!rows[0]].equal, join->key_count, values);
    if (join->key == JOIN_KEY_LEFT || join->key == JOIN_KEY_RIGHT)
        return rows[1] && (join->key == JOIN_KEY_RIGHT || !rows[0]) ? rows[1]->key : rows[0]->key;
    struct sql_value *key = stage_widen(run, NULL, 0, stage->key.count);
    size_t left = stage->inputs[0]->key.count;
    for (size_t i = 0; i < stage->key.count; i++) {
        const struct stage_row *row = rows[i >= left];
        if (row)
            key[i] = row->key[i < left ? i : i - left];
    }
    return key;
}

/* Emit a joined row several times. `other` may be NULL. It has the position of the newer row. */
static void emit_joined(struct stage_run *run, const struct stage_join *join, size_t side,
    const struct stage_row *own, const struct stage_row *other, int64_t copies)
{
    const struct stage_row *const rows[2] = { side ? other : own, side ? own : other };
    struct stage_row row = other && other->time > own->time ? *other : *own;
    row.values = joined_values(run, join, side, own, other);
    row.key = joined_key(run, join, rows, row.values);
    row.removes = copies < 0;
    for (int64_t i = copies < 0 ? -copies : copies; i > 0; i--)
        stage_emit(run, &join->stage, row);
}

/* ---- rows of the inputs ---------------------------------------------------------------------- */

/* Count a new or retracted partner of a stored row of an outer side. */
static void count_partner(struct stage_run *run, const struct stage_join *join, size_t side,
    struct bytes key, struct kept *kept, bool removes)
{
    bool was_lone = !kept->partners;
    if (removes ? was_lone : !was_lone && join->sides[side].waits)
        return;
    kept->partners = removes ? kept->partners - 1 : kept->partners + 1;
    put_kept(run, join->stage.inputs[side], key, kept);
    if (!join->sides[side].waits && was_lone != !kept->partners)
        emit_joined(run, join, side, &kept->row, NULL, (int64_t)kept->copies * (removes ? 1 : -1));
}

/* Return the stored rows of a side that can be partners of the row with these joined values. */
static const struct stage_stored *find_candidates(struct stage_run *run,
    const struct stage_join *join, size_t side, const struct sql_value *values,
    const struct sql_value *equal)
{
    stage_begin_key(run, &join->stage, (uint8_t)side);
    sql_write_sortable(&run->key, equal, join->equal_count);
    size_t len = run->key.len;
    struct bytes prefixes[2];
    for (size_t i = 0; i < 2; i++) {
        const struct stage_join_bound *limit = &join->sides[side].limits[i];
        struct sql_value time = limit->expr ? stage_eval(run, limit->expr, values) : value_null();
        run->key.len = len;
        if (time.tag == VALUE_INT && !__builtin_add_overflow(time.i, limit->ms, &time.i))
            sql_write_sortable(&run->key, &time, 1);
        prefixes[i] = stage_copy(run, stage_bytes(&run->key));
    }
    return bytes_compare(prefixes[0], prefixes[1]) > 0 && prefixes[1].len > len
               ? NULL
               : stage_scan(run, prefixes[1], prefixes[0], SIZE_MAX);
}

/* Join a row with the stored rows of the other side, and return the number of its partners. */
static uint64_t join_partners(struct stage_run *run, const struct stage_join *join, size_t side,
    const struct stage_row *row, const struct sql_value *equal)
{
    const struct stage *stage = &join->stage;
    struct sql_value *values = joined_values(run, join, side, row, NULL);
    uint64_t partners = 0;
    for (const struct stage_stored *stored = find_candidates(run, join, !side, values, equal);
         stored && run->verdict == MR_OK; stored = stored->next) {
        struct kept other = { 0 };
        if (!read_kept(run, stage->inputs[!side], stored->value, &other))
            break;
        memcpy(values + join->sides[!side].first, other.row.values,
            stage->inputs[!side]->width * sizeof(*values));
        bool holds = stage_holds(run, join->rest.exprs, join->rest.count, values);
        if (!stage_fits(run, stage, row) || !holds)
            continue;
        partners += other.copies;
        emit_joined(
            run, join, side, row, &other.row, (int64_t)other.copies * (row->removes ? -1 : 1));
        if (join->sides[!side].outer)
            count_partner(run, join, !side, stored->key, &other, row->removes);
    }
    return partners;
}

/* Return the time from which no row with the times of this one is added or retracted. */
static int64_t own_deadline(
    const struct stage_join *join, const struct stage *input, const struct stage_row *row)
{
    int64_t deadline = MR_NEVER;
    for (size_t i = 0; i < input->width; i++) {
        if (input->columns[i].timed)
            deadline = int64_min(
                deadline, row->values[i].i + input->columns[i].lag_ms + join->grace_ms + 1);
    }
    return deadline;
}

/* Return the time from which a row gets no new partner; INT64_MIN if it can have none. */
static int64_t partner_deadline(struct stage_run *run, const struct stage_join *join, size_t side,
    const struct sql_value *values, const struct sql_value *equal)
{
    const struct stage_join_side *own = &join->sides[side];
    int64_t deadline = MR_NEVER;
    for (size_t i = 0; i < join->equal_count; i++) {
        if (equal[i].tag == VALUE_NULL)
            return INT64_MIN;
    }
    for (size_t i = 0; i < own->bound_count; i++) {
        struct sql_value time = stage_eval(run, own->bounds[i].expr, values);
        if (time.tag == VALUE_NULL)
            return INT64_MIN;
        int64_t at;
        if (!__builtin_add_overflow(time.i, own->bounds[i].ms + 1, &at))
            deadline = int64_min(deadline, at);
    }
    return deadline;
}

/* Add a row to the state, or remove it. Returns whether the row has no partner. */
static bool keep_row(struct stage_run *run, const struct stage_join *join, size_t side,
    const struct sql_value *equal, struct kept kept, int64_t deadline)
{
    const struct stage *input = join->stage.inputs[side];
    struct kept before = { 0 };
    stage_begin_key(run, &join->stage, (uint8_t)side);
    sql_write_sortable(&run->key, equal, join->equal_count);
    const struct stage_join_side *own = &join->sides[side];
    if (own->time_slot != NO_SLOT)
        sql_write_sortable(&run->key, &kept.row.values[own->time_slot - own->first], 1);
    run->value.len = 0;
    stage_write_row(&run->value, input, &kept.row);
    stage_write_hash(&run->key, stage_bytes(&run->value));
    struct bytes key = stage_bytes(&run->key), stored = stage_get(run, key);
    if (stored.data ? !read_kept(run, input, stored, &before) : kept.row.removes)
        return false;
    if (stored.data) /* some of its partners may have expired */
        kept.partners = before.partners;
    else
        stage_set_timer(run, &join->stage, key, deadline);
    kept.copies = kept.row.removes ? before.copies - 1 : before.copies + 1;
    put_kept(run, input, key, &kept);
    if (!kept.copies && deadline != MR_NEVER)
        (void)mr_timer_at(
            run->task->task, live_buf(&run->key), (int64_t)join->stage.index, MR_NEVER);
    return !kept.partners;
}

static void take_row(
    struct stage_run *run, const struct stage_join *join, size_t side, const struct stage_row *row)
{
    const struct stage_join_side *own = &join->sides[side];
    const struct stage *input = join->stage.inputs[side];
    const struct sql_value *values = joined_values(run, join, side, row, NULL);
    const struct sql_value *equal = stage_eval_all(run, own->equal, join->equal_count, values);
    int64_t deadline = partner_deadline(run, join, side, values, equal);
    if (!stage_fits(run, &join->stage, row))
        return;
    bool lone = true, waits = false;
    if (deadline != INT64_MIN) {
        int64_t own_end = own_deadline(join, input, row);
        if (own_end <= run->now && join->sides[!side].expires)
            live_late(run->task); /* its partners may have expired */
        if (input->changes)
            deadline = int64_max(deadline, own_end);
        if (input->changes && deadline <= run->now)
            return;
        struct kept kept = { 0, join_partners(run, join, side, row, equal), *row };
        lone =
            deadline > run->now ? keep_row(run, join, side, equal, kept, deadline) : !kept.partners;
        waits = own->waits && deadline > run->now;
    }
    if (own->outer && lone && !waits)
        emit_joined(run, join, side, row, NULL, row->removes ? -1 : 1);
}

static void run_join(struct stage_run *run, const struct stage *stage)
{
    for (size_t side = 0; side < 2; side++) {
        for (const struct stage_row *row = stage_rows(run, stage->inputs[side]);
             row && run->verdict == MR_OK; row = row->next)
            take_row(run, (const struct stage_join *)stage, side, row);
    }
}

static void expire_row(struct stage_run *run, const struct stage *stage, const mr_timer *timer)
{
    const struct stage_join *join = (const struct stage_join *)stage;
    struct bytes key = bytes_of(timer->key.p, timer->key.n);
    size_t side = key.data[STAGE_PREFIX - 1] != 0;
    struct bytes stored = join->sides[side].waits ? stage_get(run, key) : bytes_of(NULL, 0);
    struct kept kept = { 0 };
    if (stored.data && read_kept(run, stage->inputs[side], stored, &kept) && !kept.partners)
        emit_joined(run, join, side, &kept.row, NULL, (int64_t)kept.copies);
    stage_put(run, key, bytes_of(NULL, 0));
}

const struct stage_ops stage_join_ops = { "join", run_join, expire_row, true };
