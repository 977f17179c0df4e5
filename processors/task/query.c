/* query.c - reads the rows of a store for other programs. See query.h and store_read.h. */
#include "processors/task/query.h"

#include <errno.h>

#include "processors/task/task_internal.h"

/* ---- rows as bytes --------------------------------------------------------------------------- */

/* An encoded row is u8 has | u8 clock | i64 number, start, end, time, tag | u32 length of the key
 * and of the value (UINT32_MAX: null) | key | value. Integers are little-endian. */
enum { NUMBERS = 5, HEAD_SIZE = 2 + 8 * NUMBERS + 2 * 4 };

static uint32_t length_of(struct bytes bytes)
{
    return bytes.data ? (uint32_t)bytes.len : UINT32_MAX;
}

void state_row_write(const struct state_row *row, struct out *out)
{
    const int64_t numbers[NUMBERS] = { row->number, row->start, row->end, row->time, row->tag };
    uint8_t *head = out_add(out, HEAD_SIZE);
    head[0] = row->has;
    head[1] = row->clock;
    for (size_t i = 0; i < NUMBERS; i++)
        le_put64(head + 2 + 8 * i, (uint64_t)numbers[i]);
    le_put32(head + HEAD_SIZE - 8, length_of(row->key));
    le_put32(head + HEAD_SIZE - 4, length_of(row->value));
    out_bytes(out, row->key.data, row->key.len);
    out_bytes(out, row->value.data, row->value.len);
}

/* Take a run of `len` bytes from the start of `from`. Returns false if it is too short. */
static bool take(struct bytes *from, uint32_t len, struct bytes *ret)
{
    *ret = bytes_of(NULL, 0);
    if (len == UINT32_MAX)
        return true;
    if (len > from->len)
        return false;
    *ret = bytes_of(from->data, len);
    *from = bytes_of(from->data + len, from->len - len);
    return true;
}

int state_row_read(struct bytes *from, struct state_row *ret)
{
    struct bytes head;
    int64_t numbers[NUMBERS];
    if (!take(from, HEAD_SIZE, &head))
        return -EBADMSG;
    for (size_t i = 0; i < NUMBERS; i++)
        numbers[i] = (int64_t)le_get64(head.data + 2 + 8 * i);
    *ret = (struct state_row){ .has = head.data[0],
        .clock = head.data[1],
        .number = numbers[0],
        .start = numbers[1],
        .end = numbers[2],
        .time = numbers[3],
        .tag = numbers[4] };
    return take(from, le_get32(head.data + HEAD_SIZE - 8), &ret->key) &&
                   take(from, le_get32(head.data + HEAD_SIZE - 4), &ret->value)
               ? 0
               : -EBADMSG;
}

/* ---- the query ------------------------------------------------------------------------------- */

struct reading {
    struct store_read read; /* must be the first member */
    struct task_query *query;
    size_t rows_max;
    bool counts;   /* the store is a MR_STORE_COUNT */
    bool versions; /* it is declared as MR_STORE_KV, but has versions: see lookups.h */
};

static bool is_wanted(const struct task_query *query, struct bytes key)
{
    return (!query->from.data || bytes_compare(key, query->from) >= 0) &&
           (!query->to.data || bytes_compare(key, query->to) < 0);
}

static void add_row(struct store_read *read, const struct state_row *row)
{
    struct reading *reading = (struct reading *)read;
    struct task_query *query = reading->query;
    if (!is_wanted(query, row->key))
        return;
    struct state_row found = *row;
    if (reading->versions)
        found = (struct state_row){ .key = row->key, .value = row->value };
    if (reading->counts) {
        found.has |= STATE_NUMBER;
        found.number = row->value.len == 8 ? (int64_t)be_get64(row->value.data) : 0;
        found.value = bytes_of(NULL, 0);
    }
    state_row_write(&found, &query->rows);
    if (++query->count >= reading->rows_max || query->rows.len >= QUERY_BYTES)
        read->effort = 0;
}

/* Return whether the range contains only the key `from`. */
static bool is_one_key(const struct task_query *query)
{
    struct bytes from = query->from, to = query->to;
    return from.data && to.data && to.len == from.len + 1 && to.data[from.len] == 0 &&
           bytes_begin_with(to, from);
}

void task_query(struct task *task, struct task_query *query)
{
    const struct task_store *store = &task->stores[query->store];
    bool global = store->spec->global && task->global;
    struct reading reading = {
        .read = { .key = is_one_key(query) ? query->from : bytes_of(NULL, 0),
            .time = store->versions ? TASK_TIME_MAX : query->time,
            .cursor = query->cursor,
            .effort = QUERY_EFFORT,
            .each = add_row },
        .query = query,
        .rows_max =
            query->rows_max && query->rows_max < QUERY_ROWS_MAX ? query->rows_max : QUERY_ROWS_MAX,
        .counts = store->spec->decl->kind == MR_STORE_COUNT,
        .versions = store->versions,
    };
    query->rows.len = query->count = 0;
    query->done = global && task->index > 0; /* all tasks have the same rows */
    if (query->done)
        return;
    if (global)
        store = &task->global->stores[query->store];
    store->rows->ops->read(store->rows, &reading.read);
    query->cursor = reading.read.cursor;
    query->done = reading.read.done;
}
