/*
 * history.c - all rows that a table has had, for FOR SYSTEM_TIME AS OF. See operators.h.
 *
 * A row is valid from the time of its record until that of the next record with its key. That next
 * record can also be one that deletes the row, or one that does not fit.
 */
#include "processors/sql/adhoc/operators/operators.h"
#include "processors/sql/rows/writer.h"

/* A stored row is: u64 time | u64 length of the record's key in the stored key | u8 whether the row
 * exists | its columns. */
enum { TIME_AT = 0, KEY_LEN_AT = 8, EXISTS_AT = 16, COLUMNS_AT = 17 };

struct history {
    struct sql_op op;
    struct row_slots slots;
    size_t width;
    struct row_store *rows;
    struct row_cursor *cursor, *scout; /* `scout` is one row ahead */
    struct out *key, *row;
};

static void open_history(struct sql_op *op)
{
    struct history *history = container_of(op, struct history, op);
    row_store_clear(history->rows);
    op_open(op->input);
    while (op_next(op->input)) {
        const struct sql_value *record = op->input->values;
        history->key->len = history->row->len = 0;
        uint8_t *head = out_add(history->row, COLUMNS_AT);
        sql_write_sortable(history->key, &record[VERSION_KEY], 1);
        le_put64(head + TIME_AT, (uint64_t)record[VERSION_TIME].i);
        le_put64(head + KEY_LEN_AT, history->key->len);
        head[EXISTS_AT] = value_is_true(record[VERSION_EXISTS]);
        sql_write_sortable(history->key, &record[VERSION_TIME], 1);
        if (head[EXISTS_AT])
            row_slots_write(&history->slots, history->row);
        row_store_add(history->rows, buffer_bytes(history->key), buffer_bytes(history->row));
    }
    row_cursor_scan(history->cursor, history->rows);
    row_cursor_scan(history->scout, history->rows);
    (void)row_cursor_next(history->scout);
}

static bool next_history(struct sql_op *op)
{
    struct history *history = container_of(op, struct history, op);
    struct sql_value *times = history->slots.items[0]->restored + history->width;
    for (const struct stored_row *row; (row = row_cursor_next(history->cursor));) {
        const struct stored_row *next = row_cursor_next(history->scout);
        struct bytes key = bytes_of(row->key.data, le_get64(row->row.data + KEY_LEN_AT));
        bool replaced = next && bytes_begin_with(next->key, key);
        if (!row->row.data[EXISTS_AT] || (replaced && bytes_equal(next->key, row->key)))
            continue;
        row_slots_read(&history->slots, row->row.data + COLUMNS_AT);
        times[HISTORY_FIRST] = value_int((int64_t)le_get64(row->row.data + TIME_AT));
        times[HISTORY_LAST] =
            value_int(replaced ? (int64_t)le_get64(next->row.data + TIME_AT) - 1 : INT64_MAX);
        return true;
    }
    row_store_clear(history->rows);
    return false;
}

struct sql_op *op_history(struct sql_op *read, const struct sql_from *from, const bool *used)
{
    static const struct op_type type = { sizeof(struct history), open_history, next_history, NULL };
    struct executor *executor = read->executor;
    struct history *history = op_new(executor, &type, read);
    history->width = sql_from_width(from);
    struct row_slot *slot = row_slot_new(
        executor, &executor->frame.rows[from->index], history->width + HISTORY_COLUMNS, used);
    slot->count -= HISTORY_COLUMNS;
    history->slots = row_slots_of(executor, slot);
    history->rows = row_store_new(executor);
    history->cursor = row_cursor_new(executor);
    history->scout = row_cursor_new(executor);
    history->key = executor_buffer(executor);
    history->row = executor_buffer(executor);
    return &history->op;
}
