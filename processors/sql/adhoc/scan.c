/*
 * scan.c - runs a query with one relation on several threads. See run.h.
 *
 * The threads take chunks of the topic. With groups, each thread fills a separate hash table, and
 * the tables are merged at the end. Without groups, one thread reads the partitions one after the
 * other, so that the rows come in the order of the log.
 */
#include <errno.h>
#include <unistd.h>

#include "processors/sql/adhoc/groups.h"
#include "processors/sql/adhoc/result.h"
#include "processors/sql/adhoc/rows.h"
#include "processors/sql/rows/writer.h"
#include "protocol/base/mem.h"
#include "protocol/base/scope.h"
#include "protocol/base/thread.h"

bool sql_scan_fits(const struct sql_query *query)
{
    const struct sql_from *first = query->from;
    if (query->needs_operators || query->other || query->with || query->distinct || !first ||
        !first->relation || first->window.kind == WINDOW_SESSION)
        return false;
    for (const struct sql_from *from = first->next; from; from = from->next) {
        bool always =
            !from->on || (from->on->kind == EXPR_LITERAL && value_is_true(from->on->constant));
        if (from->kind != FROM_UNNEST || !always || from->join == JOIN_RIGHT ||
            from->join == JOIN_FULL)
            return false;
    }
    return true;
}

/* ---- one thread ------------------------------------------------------------------------------ */

/* An array of UNNEST. */
struct array {
    const struct sql_from *from;
    struct sql_elements elements;                /* the remaining elements */
    struct sql_value values[2];                  /* the current element and its number */
    int64_t count;                               /* rows produced from this array so far */
    struct sql_scratch scratch, element_scratch; /* for the array's text; for the current element */
};

struct worker {
    struct sql_run *run;
    struct sql_rows rows;
    struct sql_scratch scratch; /* reset for each record; the frame's is reset for each row */
    struct sql_frame frame;
    struct array *arrays;
    size_t array_count;
    size_t level; /* which input advances next: 0 is the topic, and i is arrays[i - 1] */
    struct sql_groups groups;
    struct sql_result *result; /* NULL: rows go into groups */
    pthread_t thread;
    bool started;
    int status;
};

/* Return whether a condition is true. AND stops at the first operand that is not true, so a later
 * one can't make the row fail. */
static bool is_true(const struct sql_expr *condition, struct sql_frame *frame)
{
    if (condition->kind == EXPR_CALL && bytes_equal_text(condition->names[0], "and"))
        return is_true(condition->args[0], frame) && is_true(condition->args[1], frame);
    return value_is_true(sql_run(condition, frame)) && !frame->failed;
}

/* Add the row of the frame to the groups or to the result. */
static int take_row(struct worker *worker)
{
    const struct sql_query *query = worker->run->query;
    struct sql_frame *frame = &worker->frame;
    const struct sql_value *pseudo =
        worker->rows.reader.values + worker->rows.reader.relation->column_count;
    int r = 0;
    sql_scratch_reset(&frame->scratch);
    frame->failed = false;
    if (query->where && !is_true(query->where, frame)) {
        r = 0;
    } else if (worker->result) {
        const struct bytes none = { NULL, 0 };
        r = sql_result_add(worker->result, frame, none);
    } else {
        const struct sql_value record[3] = { pseudo[PSEUDO_TS], pseudo[PSEUDO_PARTITION],
            pseudo[PSEUDO_OFFSET] };
        r = sql_groups_add(&worker->groups, frame, record) ? 0 : -E2BIG;
    }
    if (frame->failed)
        sql_run_misfit(worker->run, frame->error);
    return r;
}

/* Start to iterate over the current row's array. If computing it fails, it counts as empty. */
static void begin_array(struct worker *worker, struct array *array)
{
    struct sql_frame *frame = &worker->frame;
    struct sql_scratch former = array->scratch;
    sql_scratch_reset(&frame->scratch);
    frame->failed = false;
    array->elements = sql_elements_of(sql_run(array->from->expr, frame));
    array->scratch = frame->scratch;
    frame->scratch = former;
    array->count = 0;
    if (frame->failed)
        sql_run_misfit(worker->run, frame->error);
}

/* Move to the next element. A LEFT JOIN has a row of NULLs for an array without elements. */
static bool next_element(struct worker *worker, struct array *array)
{
    struct sql_type type = array->from->expr->type.nested->fields[0].type;
    sql_scratch_reset(&array->element_scratch);
    if (sql_next_element(&array->elements, &array->element_scratch, type, &array->values[0])) {
        array->values[1] = value_int(++array->count);
        return true;
    }
    if (array->elements.failed)
        sql_run_misfit(worker->run, SQL_ELEMENT_MISFIT);
    if (array->count || array->from->join != JOIN_LEFT)
        return false;
    array->elements = (struct sql_elements){ 0 };
    array->values[0] = array->values[1] = value_null();
    array->count = 1;
    return true;
}

/* Move the frame to the next row: a row of the topic with one element of each array. One record can
 * produce very many rows, so the caller can stop after any row and continue later. */
static bool next_row(struct worker *worker)
{
    while (!sql_run_cancelled(worker->run)) {
        bool found = worker->level ? next_element(worker, &worker->arrays[worker->level - 1])
                                   : sql_rows_next(&worker->rows);
        if (found && worker->level == worker->array_count)
            return true;
        if (found)
            begin_array(worker, &worker->arrays[worker->level++]);
        else if (worker->level)
            worker->level--;
        else
            return false;
    }
    worker->status = -ECANCELED;
    return false;
}

static void run_worker(struct worker *worker)
{
    while (worker->status == 0 && next_row(worker)) {
        worker->status = take_row(worker);
        if (worker->result && !worker->result->kept &&
            (worker->result->finished || worker->result->paused))
            break;
    }
    if (worker->status == 0 && !sql_groups_finish(&worker->groups))
        worker->status = -E2BIG;
    if (worker->status)
        sql_scanner_stop(worker->rows.scanner, worker->status, NULL);
}

static void *worker_main(void *context)
{
    run_worker(context);
    return NULL;
}

static void worker_init(struct worker *worker, struct sql_scanner *scanner,
    const struct sql_aggregates *aggregates, struct sql_result *result)
{
    struct sql_run *run = scanner->run;
    *worker = (struct worker){ .run = run, .result = result };
    size_t count = 0;
    for (const struct sql_from *from = run->query->from; from; from = from->next)
        count++;
    worker->arrays = mem_zalloc(count, sizeof(*worker->arrays));
    sql_rows_init(&worker->rows, scanner, &worker->scratch);
    sql_groups_init(&worker->groups, run, aggregates);
    worker->frame.now_ms = run->now_ms;
    worker->frame.rows[run->query->from->index] = worker->rows.reader.values;
    for (const struct sql_from *from = run->query->from->next; from; from = from->next) {
        struct array *array = &worker->arrays[worker->array_count++];
        array->from = from;
        worker->frame.rows[from->index] = array->values;
    }
}

static void worker_done(struct worker *worker)
{
    sql_rows_done(&worker->rows);
    sql_frame_done(&worker->frame);
    sql_groups_done(&worker->groups);
    for (size_t i = 0; i < worker->array_count; i++) {
        sql_scratch_done(&worker->arrays[i].scratch);
        sql_scratch_done(&worker->arrays[i].element_scratch);
    }
    sql_scratch_done(&worker->scratch);
    mem_free(worker->arrays);
}

/* ---- groups ---------------------------------------------------------------------------------- */

/* Add the groups to the result, which sorts them. */
static int write_groups(struct sql_run *run, struct sql_groups *groups, struct sql_result *result)
{
    const struct sql_query *query = run->query;
    struct sql_value *keys = mem_zalloc(query->group_count + 1, sizeof(*keys));
    struct sql_value *values = mem_zalloc(query->aggregate_count + 1, sizeof(*values));
    struct sql_frame frame = { .groups = keys, .aggregates = values, .now_ms = run->now_ms };
    int r = query->group_count || sql_groups_add_total(groups) ? 0 : -E2BIG;
    struct group_cursor cursor = { 0 };
    for (struct sql_group *group; r == 0 && (group = group_table_next(&groups->table, &cursor));) {
        struct bytes key = bytes_of(group->key, group->key_len);
        sql_scratch_reset(&frame.scratch);
        frame.failed = false;
        CHECK(sql_read_sortable(key, &frame.scratch, keys, query->group_count));
        sql_group_values(groups, group, &frame, values);
        if (!query->having_output || is_true(query->having_output, &frame))
            r = sql_result_add(result, &frame, key);
        if (frame.failed)
            sql_run_misfit(run, frame.error);
    }
    mem_free(keys);
    mem_free(values);
    sql_frame_done(&frame);
    return r;
}

/* ---- the query ------------------------------------------------------------------------------- */

static int count_threads(const struct sql_run *run)
{
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    int threads = run->threads ? run->threads : cores > 0 ? (int)cores : 1;
    enum sql_relation_kind kind = run->query->from->relation->kind;
    if (!run->query->grouped || kind == RELATION_LIST || kind == RELATION_FILE)
        return 1;
    return threads < SQL_THREADS_MAX ? threads : SQL_THREADS_MAX;
}

/* Run all workers; the first one on this thread. */
static int run_workers(struct worker *workers, int count, struct sql_scanner *scanner)
{
    sql_scanner_read_ahead(scanner, true);
    for (int i = 1; i < count; i++)
        workers[i].started = thread_start(&workers[i].thread, worker_main, &workers[i]) == 0;
    run_worker(&workers[0]);
    for (int i = 1; i < count; i++) {
        if (workers[i].started)
            (void)pthread_join(workers[i].thread, NULL);
    }
    scope_check(); /* a thread that has run out of memory has left its work unfinished */
    sql_scanner_read_ahead(scanner, false);
    int r = scanner->status;
    for (int i = 0; i < count && r == 0; i++)
        r = workers[i].status;
    for (int i = 1; i < count && r == 0; i++)
        r = sql_groups_merge(&workers[0].groups, &workers[i].groups) ? 0 : -E2BIG;
    return r;
}

struct sql_scan {
    struct sql_scanner scanner;
    struct sql_aggregates aggregates;
    struct sql_result result;
    struct worker workers[SQL_THREADS_MAX];
    int worker_count;
    bool computed; /* all rows are in `result` */
};

/* Read all input first, if the rows must be grouped or sorted. */
static int compute(struct sql_run *run, struct sql_scan *scan)
{
    int r = run_workers(scan->workers, scan->worker_count, &scan->scanner);
    if (r == 0 && run->query->grouped)
        r = write_groups(run, &scan->workers[0].groups, &scan->result);
    if (r == 0)
        sql_result_order(&scan->result);
    scan->computed = true;
    return r;
}

int sql_scan_open(struct sql_run *run)
{
    const struct sql_query *query = run->query;
    struct sql_needed needed = SQL_NEEDED_ALL;
    struct sql_scan *scan = mem_zalloc(1, sizeof(*scan));
    if (query->where)
        sql_needed_by(&needed, query->from, query->where);
    scan->aggregates = sql_aggregates_of(run->arena, query);
    sql_result_init(&scan->result, run);
    run->scan = scan;
    int r = sql_scanner_open(&scan->scanner, run, query->from, &needed);
    if (r == 0) {
        scan->worker_count = count_threads(run);
        for (int i = 0; i < scan->worker_count; i++)
            worker_init(&scan->workers[i], &scan->scanner, &scan->aggregates,
                query->grouped ? NULL : &scan->result);
        r = scan->result.kept && !scan->result.finished ? compute(run, scan) : 0;
    }
    if (r == -E2BIG)
        sql_scan_close(run);
    return r;
}

int sql_scan_next(struct sql_run *run)
{
    struct sql_scan *scan = run->scan;
    if (scan->computed)
        return sql_result_pass(&scan->result);
    scan->result.paused = false;
    if (!scan->result.finished)
        run_worker(&scan->workers[0]);
    int r = scan->scanner.status ? scan->scanner.status : scan->workers[0].status;
    return r ? r : scan->result.paused && !scan->result.finished;
}

void sql_scan_close(struct sql_run *run)
{
    struct sql_scan *scan = run->scan;
    if (!scan)
        return;
    for (int i = 0; i < scan->worker_count; i++)
        worker_done(&scan->workers[i]);
    sql_scanner_done(&scan->scanner);
    sql_result_done(&scan->result);
    mem_free(scan);
    run->scan = NULL;
}
