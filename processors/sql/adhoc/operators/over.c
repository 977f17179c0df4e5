/*
 * over.c - window functions. See operators.h.
 *
 * The input is sorted by PARTITION BY and ORDER BY. Then one partition at a time is copied to a
 * list, in which a row is: the values of OVER_HEAD | CALL_VALUES for each call | the input row.
 */
#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/adhoc/operators/over_frame.h"
#include "processors/sql/adhoc/operators/sliding.h"
#include "processors/sql/rows/writer.h"

/* What a row has for a call: how many of `values` are before it, its second argument (or that of
 * NTILE), and the default of LAG and LEAD. */
enum { CALL_RANK, CALL_NUMBER, CALL_DEFAULT, CALL_VALUES };

struct call {
    const struct sql_expr *expr;
    size_t at; /* index of its CALL_VALUES in a row */
    struct over_edge start, end;
    struct sliding *sliding; /* of an aggregate; otherwise NULL */
    /* For LAG, FIRST_VALUE and the like: the first argument of each row; with IGNORE NULLS, only
     * those that are not NULL. Otherwise NULL. */
    struct row_store *values;
    struct row_cursor *value_cursor, *rank_cursor;
    struct sql_value argument;
};

struct over {
    struct sql_op op;
    struct over_plan *plan;
    struct row_slots slots;
    struct call *calls;
    size_t width;             /* of the values before the input row */
    struct row_store *sorted; /* a row is: u64 length of the partition's key | the input row */
    struct row_cursor *sorted_cursor, *cursor, *peer_cursor;
    const struct stored_row *ahead; /* the first row of the next partition */
    struct over_partition partition;
    uint64_t next;
    struct out *key, *peer_key, *row;
    struct sql_value *values, *other_values, *results;
};

/* ---- partitions ------------------------------------------------------------------------------ */

static void sort_row(struct over *over)
{
    const struct sql_over *spec = over->plan->over;
    struct sql_frame *frame = op_begin(&over->op);
    over->key->len = over->row->len = 0;
    for (size_t i = 0; i < spec->partition_count; i++) {
        struct sql_value value = sql_run(spec->partition[i], frame);
        sql_write_sortable(over->key, &value, 1);
    }
    le_put64(out_add(over->row, 8), over->key->len);
    for (size_t i = 0; i < spec->order_count; i++)
        sql_write_order(over->key, &spec->order[i], sql_run(spec->order[i].expr, frame));
    row_slots_write(&over->slots, over->row);
    if (op_end(&over->op))
        row_store_add(over->sorted, buffer_bytes(over->key), buffer_bytes(over->row));
}

static void open_over(struct sql_op *op)
{
    struct over *over = container_of(op, struct over, op);
    row_store_clear(over->sorted);
    op_open(op->input);
    while (op_next(op->input))
        sort_row(over);
    row_cursor_scan(over->sorted_cursor, over->sorted);
    over->ahead = row_cursor_next(over->sorted_cursor);
    over->partition.count = over->next = 0;
}

static void prepare_call(struct call *call, struct sql_frame *frame, struct sql_value *ret)
{
    const struct sql_expr *expr = call->expr;
    size_t first = call->values ? 1 : 0;
    if (call->sliding) {
        sliding_prepare(call->sliding, frame);
        return;
    }
    if (call->values)
        call->argument = sql_run(expr->args[0], frame);
    ret[CALL_RANK] = value_int(call->values ? (int64_t)row_store_count(call->values) : 0);
    ret[CALL_NUMBER] = first < expr->arg_count ? sql_run(expr->args[first], frame) : value_int(1);
    ret[CALL_DEFAULT] = expr->arg_count > 2 ? sql_run(expr->args[2], frame) : value_null();
}

static void add_to_call(struct over *over, struct call *call)
{
    if (call->sliding)
        sliding_add(call->sliding);
    if (!call->values || (call->expr->ignore_nulls && value_is_null(call->argument)))
        return;
    over->row->len = 0;
    row_pack(over->row, &call->argument, 1);
    row_store_append(call->values, buffer_bytes(over->row));
}

/* Add a sorted row to the partition, unless an argument can't be computed for it. */
static void add_row(struct over *over, const struct stored_row *row)
{
    const struct sql_over *spec = over->plan->over;
    struct bytes input = bytes_of(row->row.data + 8, row->row.len - 8);
    row_slots_read(&over->slots, input.data);
    struct sql_frame *frame = op_begin(&over->op);
    if (spec->order_count)
        over->values[OVER_KEY] = sql_run(spec->order->expr, frame);
    for (size_t i = 0; i < over->plan->calls.count; i++)
        prepare_call(&over->calls[i], frame, over->values + over->calls[i].at);
    if (!op_end(&over->op))
        return;
    if (!over->partition.count++ || !bytes_equal(row->key, buffer_bytes(over->peer_key))) {
        over->values[OVER_GROUP].i++;
        over->peer_key->len = 0;
        out_bytes(over->peer_key, row->key.data, row->key.len);
    }
    for (size_t i = 0; i < over->plan->calls.count; i++)
        add_to_call(over, &over->calls[i]);
    over->row->len = 0;
    row_pack(over->row, over->values, over->width);
    out_bytes(over->row, input.data, input.len);
    row_store_append(over->partition.rows, buffer_bytes(over->row));
}

static void clear_partition(struct over *over)
{
    row_store_clear(over->partition.rows);
    over->partition.count = over->partition.peers_end = over->next = 0;
    over->values[OVER_GROUP] = value_int(0);
    for (struct call *call = over->calls; call < over->calls + over->plan->calls.count; call++) {
        call->start.at = call->end.at = 0;
        if (call->sliding)
            sliding_reset(call->sliding);
        if (call->values)
            row_store_clear(call->values);
    }
}

static void load_partition(struct over *over)
{
    over->key->len = 0;
    out_bytes(over->key, over->ahead->key.data, le_get64(over->ahead->row.data));
    for (; over->ahead && bytes_begin_with(over->ahead->key, buffer_bytes(over->key));
         over->ahead = row_cursor_next(over->sorted_cursor))
        add_row(over, over->ahead);
    if (!over->ahead)
        row_store_clear(over->sorted);
}

static void find_peers(struct over *over)
{
    struct over_partition *partition = &over->partition;
    struct sql_value group;
    partition->peers_start = partition->current;
    for (const struct stored_row *row;
         (row = row_cursor_at(over->peer_cursor, partition->rows, ++partition->peers_end));) {
        (void)row_unpack(row->row.data, &group, 1);
        if (group.i != partition->head[OVER_GROUP].i)
            break;
    }
}

/* ---- functions ------------------------------------------------------------------------------- */

/* Return how many of a call's `values` belong to the rows before this one. */
static sql_wide rank_of(struct over *over, struct call *call, uint64_t number)
{
    if (!call->expr->ignore_nulls)
        return number;
    const struct stored_row *row = row_cursor_at(call->rank_cursor, over->partition.rows, number);
    if (!row)
        return row_store_count(call->values);
    (void)row_unpack(row->row.data, over->other_values, call->at + CALL_RANK + 1);
    return over->other_values[call->at + CALL_RANK].i;
}

static struct sql_value value_at(struct call *call, sql_wide index, struct sql_value otherwise)
{
    const struct stored_row *row =
        index < 0 ? NULL : row_cursor_at(call->value_cursor, call->values, (uint64_t)index);
    if (row)
        (void)row_unpack(row->row.data, &otherwise, 1);
    return otherwise;
}

/* Compute LAG or LEAD for a row that is `distance` rows later. */
static struct sql_value neighbour(struct over *over, struct call *call, sql_wide distance)
{
    uint64_t current = over->partition.current;
    struct sql_value otherwise = over->values[call->at + CALL_DEFAULT];
    if (distance > 0)
        return value_at(call, rank_of(over, call, current + 1) + distance - 1, otherwise);
    sql_wide rank = rank_of(over, call, current);
    if (distance == 0 && rank == rank_of(over, call, current + 1))
        return value_null(); /* IGNORE NULLS has left the current row out */
    return value_at(call, rank + distance, otherwise);
}

/* Compute the functions that read the frame. */
static struct sql_value framed(struct over *over, struct call *call, struct sql_frame *frame)
{
    uint64_t start = over_edge_find(&call->start, &over->partition);
    uint64_t end = over_edge_find(&call->end, &over->partition);
    end = end < start ? start : end;
    if (call->sliding)
        return sliding_value(call->sliding, start, end, frame);
    sql_wide first = rank_of(over, call, start), after = rank_of(over, call, end);
    sql_wide index = call->expr->over->function == OVER_LAST_VALUE
                         ? after - 1
                         : first + over->values[call->at + CALL_NUMBER].i - 1;
    return index >= first && index < after ? value_at(call, index, value_null()) : value_null();
}

/* The first buckets have one row more than the others. */
static struct sql_value ntile(
    const struct over_partition *partition, int64_t buckets, struct sql_frame *frame)
{
    if (buckets < 1)
        return sql_row_fails(frame, "NTILE needs a number from 1 on");
    uint64_t size = partition->count / (uint64_t)buckets;
    uint64_t larger = partition->count % (uint64_t)buckets, in_larger = larger * (size + 1);
    uint64_t bucket = partition->current < in_larger || !size
                          ? partition->current / (size + 1)
                          : larger + (partition->current - in_larger) / size;
    return value_int((int64_t)bucket + 1);
}

static struct sql_value compute(struct over *over, struct call *call, struct sql_frame *frame)
{
    const struct over_partition *partition = &over->partition;
    struct sql_value number = call->sliding ? value_int(0) : over->values[call->at + CALL_NUMBER];
    double count = (double)partition->count;
    if (value_is_null(number))
        return number;
    switch (call->expr->over->function) {
    case OVER_ROW_NUMBER: return value_int((int64_t)partition->current + 1);
    case OVER_RANK: return value_int((int64_t)partition->peers_start + 1);
    case OVER_DENSE_RANK: return partition->head[OVER_GROUP];
    case OVER_NTILE: return ntile(partition, number.i, frame);
    case OVER_PERCENT_RANK:
        return value_double(count > 1 ? (double)partition->peers_start / (count - 1) : 0);
    case OVER_CUME_DIST: return value_double((double)partition->peers_end / count);
    case OVER_LAG: return neighbour(over, call, -(sql_wide)number.i);
    case OVER_LEAD: return neighbour(over, call, number.i);
    case OVER_AGGREGATE:
    case OVER_FIRST_VALUE:
    case OVER_LAST_VALUE:
    case OVER_NTH_VALUE:
    default: return framed(over, call, frame);
    }
}

/* ---- the operator ---------------------------------------------------------------------------- */

static bool next_over(struct sql_op *op)
{
    struct over *over = container_of(op, struct over, op);
    struct over_partition *partition = &over->partition;
    do {
        while (over->next == partition->count) {
            clear_partition(over);
            if (!over->ahead)
                return false;
            load_partition(over);
        }
        partition->current = over->next++;
        const struct stored_row *row =
            row_cursor_at(over->cursor, partition->rows, partition->current);
        if (!row)
            return false;
        row_slots_read(&over->slots, row_unpack(row->row.data, over->values, over->width));
        memcpy(partition->head, over->values, sizeof(partition->head));
        if (partition->current == partition->peers_end)
            find_peers(over);
        struct sql_frame *frame = op_begin(op);
        for (size_t i = 0; i < over->plan->calls.count; i++)
            over->results[i] = compute(over, &over->calls[i], frame);
    } while (!op_end(op));
    over->plan->results = over->results;
    return true;
}

static void init_call(struct executor *executor, struct call *call, const struct sql_expr *expr)
{
    call->expr = expr;
    call->start = (struct over_edge){ expr->over, false, row_cursor_new(executor), 0 };
    call->end = (struct over_edge){ expr->over, true, row_cursor_new(executor), 0 };
    if (expr->aggregate) {
        call->sliding = sliding_new(executor, expr);
    } else if (expr->arg_count && expr->over->function != OVER_NTILE) {
        call->values = row_store_new(executor);
        call->value_cursor = row_cursor_new(executor);
        call->rank_cursor = row_cursor_new(executor);
    }
}

struct sql_op *op_over(struct sql_op *input, struct over_plan *plan, struct row_slots slots)
{
    static const struct op_type type = { sizeof(struct over), open_over, next_over, NULL };
    struct executor *executor = input->executor;
    struct over *over = op_new(executor, &type, input);
    over->plan = plan;
    over->slots = slots;
    over->calls = executor_alloc(executor, plan->calls.count, sizeof(*over->calls));
    over->width = OVER_HEAD;
    for (size_t i = 0; i < plan->calls.count; i++) {
        init_call(executor, &over->calls[i], plan->calls.items[i]);
        over->calls[i].at = over->width;
        over->width += over->calls[i].sliding ? 0 : CALL_VALUES;
    }
    over->sorted = row_store_new(executor);
    over->partition.rows = row_store_new(executor);
    over->sorted_cursor = row_cursor_new(executor);
    over->cursor = row_cursor_new(executor);
    over->peer_cursor = row_cursor_new(executor);
    over->key = executor_buffer(executor);
    over->peer_key = executor_buffer(executor);
    over->row = executor_buffer(executor);
    over->values = executor_alloc(executor, over->width, sizeof(*over->values));
    over->other_values = executor_alloc(executor, over->width, sizeof(*over->values));
    over->results = executor_alloc(executor, plan->calls.count, sizeof(*over->results));
    return &over->op;
}
