/* result.c - see result.h. */
#include "processors/sql/adhoc/result.h"

#include <errno.h>
#include <stdlib.h>

#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"

void sql_result_init(struct sql_result *result, struct sql_run *run)
{
    const struct sql_query *query = run->query;
    *result = (struct sql_result){ .run = run, .kept = query->grouped || query->order_count };
    result->skip = query->offset ? (uint64_t)query->offset->constant.i : 0;
    result->left = query->limit ? (uint64_t)query->limit->constant.i : UINT64_MAX;
    result->finished = !result->left;
    result->values = mem_zalloc(query->column_count + 1, sizeof(*result->values));
}

void sql_result_done(struct sql_result *result)
{
    for (size_t i = 0; i < result->count; i++)
        mem_free(result->rows[i].data);
    mem_free(result->rows);
    mem_free(result->values);
    out_done(&result->row);
}

/* Pass a row on, unless OFFSET skips it. */
static void pass(struct sql_result *result)
{
    struct sql_run *run = result->run;
    if (result->finished)
        return;
    if (result->skip) {
        result->skip--;
        return;
    }
    result->left--;
    result->finished = !result->left;
    result->paused |= !run->row(run->context, result->values);
}

static int compare_rows(const void *a, const void *b)
{
    const struct sql_result_row *x = a, *y = b;
    return bytes_compare(bytes_of(x->data, x->order_len), bytes_of(y->data, y->order_len));
}

/* Drop the rows that LIMIT does not need. */
static void cut(struct sql_result *result, size_t needed)
{
    qsort(result->rows, result->count, sizeof(*result->rows), compare_rows);
    for (size_t i = needed; i < result->count; i++) {
        atomic_fetch_sub(&result->run->memory, result->rows[i].len + sizeof(*result->rows));
        mem_free(result->rows[i].data);
    }
    result->count = result->count < needed ? result->count : needed;
}

/* Buffer the encoded row. Returns -E2BIG if memory is used up. */
static int keep(struct sql_result *result, size_t order_len)
{
    struct sql_run *run = result->run;
    size_t size = result->row.len + sizeof(*result->rows);
    uint64_t needed = result->left == UINT64_MAX ? UINT64_MAX : result->left + result->skip;
    if (!sql_run_takes_memory(run, size))
        return -E2BIG;
    mem_grow(result->rows, &result->capacity, result->count + 1);
    struct sql_result_row *row = &result->rows[result->count++];
    row->data = mem_alloc(result->row.len + 1);
    memcpy(row->data, result->row.data, result->row.len);
    row->len = (uint32_t)result->row.len;
    row->order_len = (uint32_t)order_len;
    if (result->count / 2 > needed && result->count > 1000)
        cut(result, (size_t)needed);
    return 0;
}

int sql_result_add(struct sql_result *result, struct sql_frame *frame, struct bytes tie)
{
    const struct sql_query *query = result->run->query;
    for (size_t i = 0; i < query->column_count; i++)
        result->values[i] = sql_run(query->outputs[i], frame);
    if (frame->failed)
        return 0;
    if (!result->kept) {
        pass(result);
        return 0;
    }
    result->row.len = 0;
    for (size_t i = 0; i < query->order_count; i++)
        sql_write_order(&result->row, &query->order[i], sql_run(query->order_outputs[i], frame));
    out_bytes(&result->row, tie.data, tie.len);
    size_t order_len = result->row.len;
    sql_write_sortable(&result->row, result->values, query->column_count);
    return frame->failed ? 0 : keep(result, order_len);
}

void sql_result_order(struct sql_result *result)
{
    if (result->count)
        qsort(result->rows, result->count, sizeof(*result->rows), compare_rows);
}

bool sql_result_pass(struct sql_result *result)
{
    const struct sql_query *query = result->run->query;
    struct sql_scratch scratch = { 0 };
    result->paused = false;
    while (result->next < result->count && !result->finished && !result->paused) {
        const struct sql_result_row *row = &result->rows[result->next++];
        sql_scratch_reset(&scratch);
        CHECK(sql_read_sortable(bytes_of(row->data + row->order_len, row->len - row->order_len),
            &scratch, result->values, query->column_count));
        pass(result);
    }
    sql_scratch_done(&scratch);
    return result->next < result->count && !result->finished;
}
