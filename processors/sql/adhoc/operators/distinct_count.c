/* distinct_count.c - see distinct_count.h. */
#include "processors/sql/adhoc/operators/distinct_count.h"

/* The numbers of the neighbours with the same value. */
struct links {
    int64_t before, after; /* -1 and INT64_MAX: none */
};

struct distinct_count {
    struct row_store *keys;  /* of the rows, until they are linked */
    struct row_store *links; /* by the number of a row */
    struct row_cursor *cursor, *scout;
    uint64_t start, end;
    int64_t count;
};

struct distinct_count *distinct_count_new(struct executor *executor)
{
    struct distinct_count *counter = executor_alloc(executor, 1, sizeof(*counter));
    counter->keys = row_store_new(executor);
    counter->links = row_store_new(executor);
    counter->cursor = row_cursor_new(executor);
    counter->scout = row_cursor_new(executor);
    return counter;
}

void distinct_count_reset(struct distinct_count *counter)
{
    row_store_clear(counter->keys);
    row_store_clear(counter->links);
    counter->start = counter->end = 0;
    counter->count = 0;
}

void distinct_count_add(struct distinct_count *counter, struct bytes key)
{
    row_store_add(counter->keys, key, bytes_text(""));
}

static void link_rows(struct distinct_count *counter)
{
    struct links links = { .before = -1 };
    row_cursor_scan(counter->cursor, counter->keys);
    row_cursor_scan(counter->scout, counter->keys);
    (void)row_cursor_next(counter->scout);
    for (const struct stored_row *row; (row = row_cursor_next(counter->cursor));) {
        const struct stored_row *next = row_cursor_next(counter->scout);
        bool same = next && bytes_equal(next->key, row->key);
        links.after = same ? (int64_t)next->number : INT64_MAX;
        if (row->key.len)
            row_store_add(counter->links, bytes_of(&row->number, sizeof(row->number)),
                bytes_of(&links, sizeof(links)));
        links.before = same ? (int64_t)row->number : -1;
    }
    row_store_clear(counter->keys);
}

/* Return whether a row counts, and no other row of the frame has its value. */
static bool is_alone(struct distinct_count *counter, uint64_t number)
{
    struct links links;
    row_cursor_find(counter->cursor, counter->links, bytes_of(&number, sizeof(number)));
    const struct stored_row *row = row_cursor_next(counter->cursor);
    if (!row)
        return false;
    memcpy(&links, row->row.data, sizeof(links));
    return links.before < (int64_t)counter->start && links.after >= (int64_t)counter->end;
}

int64_t distinct_count_of(struct distinct_count *counter, uint64_t start, uint64_t end)
{
    if (row_store_count(counter->keys))
        link_rows(counter);
    if (start < counter->start || end < counter->end || start >= counter->end) {
        counter->start = counter->end = start;
        counter->count = 0;
    }
    for (; counter->end < end; counter->end++)
        counter->count += is_alone(counter, counter->end);
    for (; counter->start < start; counter->start++)
        counter->count -= is_alone(counter, counter->start);
    return counter->count;
}
