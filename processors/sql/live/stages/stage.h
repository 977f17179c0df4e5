/*
 * stage.h - what all stages share: their description, and their rows. See stages.h.
 *
 * A row is an array of values. Expressions are compiled so that they read it by index (build.h).
 *
 * TIME. The `lag_ms` of a column promises that no row with the value v in this column is added or
 * retracted once the time of the query has passed v + lag_ms. So state for v can be deleted by a
 * timer at v + lag_ms + 1, its deadline. A stage that emits rows at a deadline has a greater lag
 * than its input, so the timers of later stages fire later. Late records break the promise of their
 * source: a stage drops a row if it has deleted the state for it.
 */
#ifndef SQL_STAGE_H
#define SQL_STAGE_H

#include "processors/sql/live/stages/stages.h"
#include "processors/sql/rows/writer.h"

#define NO_SLOT SIZE_MAX
enum { STAGE_CHUNK = 200 }; /* rows that one call of a timer emits or deletes */

struct stage_column {
    bool timed;    /* it is a time, never NULL, and lag_ms is valid */
    bool log_time; /* it is the time by which the engine orders the records */
    bool unused;   /* no later stage reads it */
    int64_t lag_ms;
    /* Of a window's bound: a number that the bounds of one window share, otherwise 0; and what to
     * add to the value for the last ms of the window. */
    size_t window;
    int64_t last_ms;
};

/* The values that go with each row and become the key of its record. */
struct stage_key {
    struct stage_key_part {
        struct sql_column column;
        size_t slot;     /* the column that has the same value; or NO_SLOT */
        size_t fallback; /* the column that has it if that one is NULL; or NO_SLOT */
    } * parts;
    size_t count;
    bool raw;        /* the only part is the key of an input record, as it is */
    bool unique;     /* no two rows have the same key */
    bool never_null; /* no part is NULL */
};

struct stage_row {
    struct stage_row *next;
    const struct sql_value *values, *key;
    int64_t time, partition, offset; /* of the record that it comes from */
    bool removes;                    /* it retracts an equal row */
};

struct stage_ops {
    const char *name; /* for the shape */
    /* Process the rows of the inputs, and the current record if the stage reads its topic. */
    void (*run)(struct stage_run *run, const struct stage *stage);
    /* Process a timer of the stage. May be NULL. */
    void (*expire)(struct stage_run *run, const struct stage *stage, const mr_timer *timer);
    bool has_state;
};

/* The first member of the struct of each kind of stage. */
struct stage {
    const struct stage_ops *ops;
    size_t index;
    const struct stage *inputs[2];
    struct stage_column *columns;
    size_t width;
    struct stage_key key;
    bool changes;                /* it can retract rows */
    const struct sql_from *from; /* the stream or table that it reads; or NULL */
    size_t topic;                /* of `from`: index in stage_plan.topics */
    const char *text;            /* for EXPLAIN */
};

struct stage_run {
    struct live_task *task;
    const struct stage_plan *plan;
    struct stage_output {
        struct stage_row *first, *last;
        struct sql_reader reader;    /* of stage.from */
    } * outputs;                     /* for each stage */
    const struct sql_record *record; /* NULL for a timer */
    int64_t now;                     /* the watermark, or the time of the timer */
    bool started;                    /* the state is known to have seen a record */
    bool starts;                     /* the current record is the first one of the query */
    bool has_time;                   /* the engine has the current record's event time */
    int verdict;
    uint16_t allocations;  /* counted for the watchdog: see stage_alloc */
    struct out key, value; /* for any use within a stage */
};

/* ---- rows: run.c ----------------------------------------------------------------------------- */

/* Return the rows that a stage has emitted for the current record or timer. */
static inline const struct stage_row *stage_rows(
    const struct stage_run *run, const struct stage *stage)
{
    return run->outputs[stage->index].first;
}
/* Emit a copy of `row`; its values are not copied. */
void stage_emit(struct stage_run *run, const struct stage *stage, struct stage_row row);
/* Return memory that is valid until the next record or timer. */
void *stage_alloc(struct stage_run *run, size_t size);
struct bytes stage_copy(struct stage_run *run, struct bytes bytes);
/* Return `width` values: the first `count` of `values`, and then NULL. */
struct sql_value *stage_widen(
    struct stage_run *run, const struct sql_value *values, size_t count, size_t width);
/* Compute compiled expressions for a row. */
struct sql_value stage_eval(
    struct stage_run *run, const struct sql_expr *expr, const struct sql_value *row);
struct sql_value *stage_eval_all(struct stage_run *run, struct sql_expr *const *exprs, size_t count,
    const struct sql_value *row);
/* Return whether all conditions are true. Call stage_fits afterwards. */
bool stage_holds(struct stage_run *run, struct sql_expr *const *conditions, size_t count,
    const struct sql_value *row);
/* Return whether everything since the last call could be computed for `row`. If not, apply
 * on_error; the caller leaves the row out. */
bool stage_fits(struct stage_run *run, const struct stage *stage, const struct stage_row *row);

/* Rows in the order of some bytes, and then in the order in which they were added. */
struct stage_sorted {
    struct stage_entry {
        struct bytes key;
        const struct stage_row *row;
        size_t index;
        int64_t deadline;
    } * entries;
    size_t count;
};
/* Make room for all rows of a stage. */
struct stage_sorted stage_sorted_for(struct stage_run *run, const struct stage *stage);
void stage_sort(struct stage_sorted *sorted);
/* Return the index after the entries that have the key of the entry `at`. */
size_t stage_same_key(const struct stage_sorted *sorted, size_t at);

/* ---- state: state.c -------------------------------------------------------------------------- */

/* Begin the key of a row of the state in run->key. A stage can have several lists of rows. */
enum { STAGE_PREFIX = 4 };
void stage_begin_key(struct stage_run *run, const struct stage *stage, uint8_t list);
/* Return a copy of a row of the state; its data is NULL if there is none. */
struct bytes stage_get(struct stage_run *run, struct bytes key);
/* Set a row of the state, or delete it if the data of `value` is NULL. */
void stage_put(struct stage_run *run, struct bytes key, struct bytes value);

/* Copies of rows of the state. */
struct stage_stored {
    struct stage_stored *next;
    struct bytes key, value;
};
/* Return up to `limit` rows from the key `from` to the last key that begins with `prefix`. */
struct stage_stored *stage_scan(
    struct stage_run *run, struct bytes prefix, struct bytes from, size_t limit);
/* Delete the rows whose keys begin with `prefix`. If they are many, the timer fires again. */
void stage_delete(struct stage_run *run, struct bytes prefix, const mr_timer *timer);
/* Let stage_ops.expire be called at a deadline, unless this is MR_NEVER. */
void stage_set_timer(
    struct stage_run *run, const struct stage *stage, struct bytes key, int64_t at);
enum { STAGE_TAG_SHIFT = 16 }; /* the higher bits of a timer's tag are free for its stage */

/* Append a row of `stage` in its stored form. */
void stage_write_row(struct out *out, const struct stage *stage, const struct stage_row *row);
/* Return the part of a stored row that has its values and its key. */
struct bytes stage_row_content(struct bytes stored);
/* Append a hash of that part. */
void stage_write_hash(struct out *out, struct bytes stored);
/* Read a stored row. Returns false, and ends the query, if it is damaged. */
bool stage_read_row(
    struct stage_run *run, const struct stage *stage, struct bytes stored, struct stage_row *ret);
/* End the query because of a damaged row. Returns false. */
bool stage_damaged(struct stage_run *run);

/* The expressions of GROUP BY or PARTITION BY, over the rows of a stage's input. */
struct stage_partition {
    struct sql_expr **exprs;
    size_t count;
    bool closes; /* one of them is the bound of a window */
};
/* Sort the rows of the input by their partitions, without those that are late. The key of an entry
 * is one of the state: the stage's list 0, and the values of the partition. */
struct stage_sorted stage_partition_rows(
    struct stage_run *run, const struct stage *stage, const struct stage_partition *partition);
/* Read the values of a partition from such a key. Returns `width` values, or NULL after damage. */
struct sql_value *stage_partition_values(
    struct stage_run *run, const struct stage_partition *partition, struct bytes key, size_t width);
/* Return the last ms of the window that a partition with these values belongs to. */
int64_t stage_window_time(const struct stage *stage, const struct stage_partition *partition,
    const struct sql_value *values);

static inline struct bytes stage_bytes(const struct out *out)
{
    return bytes_of(out->data, out->len);
}

/* Return the column that a compiled expression is, or NO_SLOT. */
static inline size_t stage_slot(const struct sql_expr *expr)
{
    return expr->run == run_group ? expr->column : NO_SLOT;
}

/* Write the rows of the last stage: output.c. */
void stage_write_result(struct stage_run *run, const struct stage *stage);

#endif
