/* query_message.c - see query_message.h. */
#include "processors/isolation/query_message.h"

static void put_cursor(const struct state_cursor *cursor, struct out *out)
{
    for (size_t i = 0; i < ARRAY_COUNT(cursor->at); i++)
        out_u64(out, cursor->at[i]);
}

static struct state_cursor get_cursor(struct cursor *from)
{
    struct state_cursor cursor;
    for (size_t i = 0; i < ARRAY_COUNT(cursor.at); i++)
        cursor.at[i] = cursor_u64(from);
    return cursor;
}

void query_write(const struct task_query *query, struct out *out)
{
    out_u32(out, query->store);
    out_sized(out, query->from);
    out_sized(out, query->to);
    out_u64(out, query->time);
    put_cursor(&query->cursor, out);
    out_u32(out, (uint32_t)query->rows_max);
}

void query_read(struct cursor *from, size_t store_count, struct task_query *query)
{
    query->store = cursor_u32(from);
    query->from = cursor_sized(from);
    query->to = cursor_sized(from);
    query->time = cursor_i64(from);
    query->cursor = get_cursor(from);
    query->rows_max = cursor_u32(from);
    from->bad |= query->store >= store_count;
}

void query_result_write(const struct task_query *query, struct out *out)
{
    out_u8(out, query->done);
    out_u32(out, (uint32_t)query->count);
    put_cursor(&query->cursor, out);
}

const char *query_result_accept(struct task_query *query, struct bytes head, struct out *rows)
{
    struct cursor from = cursor_of(head);
    bool done = cursor_u8(&from);
    size_t count = cursor_u32(&from);
    struct state_cursor cursor = get_cursor(&from);
    struct bytes left = bytes_of(rows->data, rows->len);
    struct state_row row;
    for (size_t i = 0; i < count; i++) {
        if (state_row_read(&left, &row))
            return "damaged rows of a store";
    }
    if (cursor_end(&from) || left.len)
        return "a damaged answer to a query";
    const struct out swapped = query->rows;
    query->rows = *rows;
    *rows = swapped;
    query->done = done;
    query->count = count;
    query->cursor = cursor;
    return NULL;
}
