/*
 * time_windows.c - adds window_start, window_end and window_time to rows. See operators.h.
 *
 * For TUMBLE and HOP over a topic, rows.c does this itself. A row without a time has no window.
 */
#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"

/* ---- TUMBLE and HOP -------------------------------------------------------------------------- */

struct fixed {
    struct sql_op op;
    const struct sql_from *from;
    const struct sql_expr *time;
    struct sql_value *row;
    struct sql_windows windows;
};

static void open_fixed(struct sql_op *op)
{
    container_of(op, struct fixed, op)->windows.begun = false;
    op_open(op->input);
}

static bool next_fixed(struct sql_op *op)
{
    struct fixed *fixed = container_of(op, struct fixed, op);
    const struct sql_value **row = &op->executor->frame.rows[fixed->from->index];
    while (!sql_windows_next(&fixed->windows, fixed->from, fixed->row)) {
        if (!op_next(op->input))
            return false;
        memcpy(fixed->row, *row, fixed->from->window_column * sizeof(*fixed->row));
        struct sql_value time = sql_run(fixed->time, op_begin(op));
        fixed->windows = sql_windows_of(&fixed->from->window, op_end(op) ? time : value_null());
    }
    *row = fixed->row;
    return executor_continues(op->executor);
}

struct sql_op *op_fixed_windows(
    struct sql_op *input, const struct sql_from *from, const struct sql_expr *time)
{
    static const struct op_type type = { sizeof(struct fixed), open_fixed, next_fixed, NULL };
    struct fixed *fixed = op_new(input->executor, &type, input);
    fixed->from = from;
    fixed->time = time;
    fixed->row = executor_alloc(input->executor, sql_from_width(from), sizeof(*fixed->row));
    return &fixed->op;
}

/* ---- SESSION --------------------------------------------------------------------------------- */

enum { TIME_SIZE = 9 }; /* of a sortable time, with which a key ends */

/* A session has the rows with equal keys whose times are at most the gap apart. */
struct sessions {
    struct sql_op op;
    const struct sql_from *from;
    struct row_slots slots; /* the columns before those of the window */
    const struct sql_expr *time;
    struct exprs keys;
    struct row_store *rows;
    struct row_cursor *cursor, *scout; /* `scout` finds the end of the session */
    const struct stored_row *ahead;    /* the first row of the next session */
    uint64_t left;                     /* rows of the current session */
    struct out *key, *row;
};

static void open_sessions(struct sql_op *op)
{
    struct sessions *sessions = container_of(op, struct sessions, op);
    row_store_clear(sessions->rows);
    op_open(op->input);
    while (op_next(op->input)) {
        struct sql_frame *frame = op_begin(op);
        struct sql_value time = sql_run(sessions->time, frame);
        sessions->key->len = sessions->row->len = 0;
        exprs_write_key(&sessions->keys, frame, sessions->key);
        sql_write_sortable(sessions->key, &time, 1);
        if (!op_end(op) || value_is_null(time))
            continue;
        row_slots_write(&sessions->slots, sessions->row);
        row_store_add(sessions->rows, buffer_bytes(sessions->key), buffer_bytes(sessions->row));
    }
    row_cursor_scan(sessions->cursor, sessions->rows);
    row_cursor_scan(sessions->scout, sessions->rows);
    sessions->ahead = row_cursor_next(sessions->scout);
    sessions->left = 0;
}

static struct bytes keys_of(const struct stored_row *row)
{
    return bytes_of(row->key.data, row->key.len - TIME_SIZE);
}

static int64_t time_of(struct sessions *sessions, const struct stored_row *row)
{
    struct sql_value time;
    CHECK(sql_read_sortable(
        bytes_of(bytes_end(keys_of(row)), TIME_SIZE), &sessions->op.scratch, &time, 1));
    return time.i;
}

static void begin_session(struct sessions *sessions)
{
    const struct sql_window *window = &sessions->from->window;
    int64_t start = time_of(sessions, sessions->ahead), last;
    sessions->key->len = 0;
    out_bytes(sessions->key, sessions->ahead->key.data, keys_of(sessions->ahead).len);
    do {
        last = time_of(sessions, sessions->ahead);
        sessions->left++;
        sessions->ahead = row_cursor_next(sessions->scout);
    } while (sessions->ahead &&
             bytes_equal(keys_of(sessions->ahead), buffer_bytes(sessions->key)) &&
             (sql_wide)time_of(sessions, sessions->ahead) - last <= window->size_ms);
    struct sql_value *columns = sessions->slots.items[0]->restored + sessions->from->window_column;
    columns[WINDOW_START] = value_int(start);
    columns[WINDOW_END] = value_int(last + window->end_gap_ms);
    columns[WINDOW_TIME] = value_int(last + window->end_gap_ms - 1);
}

static bool next_session_row(struct sql_op *op)
{
    struct sessions *sessions = container_of(op, struct sessions, op);
    if (!sessions->left && sessions->ahead)
        begin_session(sessions);
    const struct stored_row *row = row_cursor_next(sessions->cursor);
    if (!row) {
        row_store_clear(sessions->rows);
        return false;
    }
    sessions->left--;
    row_slots_read(&sessions->slots, row->row.data);
    return true;
}

struct sql_op *op_sessions(struct sql_op *input, const struct sql_from *from, const bool *used,
    const struct sql_expr *time, struct exprs keys)
{
    static const struct op_type type = { sizeof(struct sessions), open_sessions, next_session_row,
        NULL };
    struct executor *executor = input->executor;
    struct sessions *sessions = op_new(executor, &type, input);
    struct row_slot *slot =
        row_slot_new(executor, &executor->frame.rows[from->index], sql_from_width(from), used);
    while (slot->count && slot->columns[slot->count - 1] >= from->window_column)
        slot->count--;
    sessions->from = from;
    sessions->slots = row_slots_of(executor, slot);
    sessions->time = time;
    sessions->keys = keys;
    sessions->rows = row_store_new(executor);
    sessions->cursor = row_cursor_new(executor);
    sessions->scout = row_cursor_new(executor);
    sessions->key = executor_buffer(executor);
    sessions->row = executor_buffer(executor);
    return &sessions->op;
}
