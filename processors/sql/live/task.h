/*
 * task.h - runs a continuous query as a processor: the callbacks of processor.h.
 *
 * For each record, live_batch reads its columns. live_join (join.c) combines them with the rows of
 * other relations. live_sink then writes the result or adds it to the stores.
 */
#ifndef SQL_TASK_H
#define SQL_TASK_H

#include "processors/include/millrace/processor.h"
#include "processors/sql/live/plan.h"
#include "processors/sql/rows/encode.h"
#include "processors/sql/rows/reader.h"

enum {
    LIVE_PARTS_MAX = 16,  /* relations of a continuous query */
    LIVE_INPUTS_MAX = 12, /* each input can need a store, and the query needs four more */
    NO_STORE = -1,
    LIVE_ACC_HEAD = 8, /* the first bytes of an accumulator: see accumulator.c */
};

/* The rows of the store `state`. The first byte of their keys is their kind. */
enum live_row {
    ROW_SHAPE,      /* which query has written the state: see shape.c */
    ROW_SHOWN,      /* hashes of emitted rows: see groups.c and top.c */
    ROW_LIST,       /* lists of groups: see top.c */
    ROW_VALUE,      /* see values.c */
    ROW_SEEN,       /* see values.c */
    ROW_DISTINCT,   /* see values.c */
    ROW_LOOKUP,     /* see changes.c */
    ROW_RANKED,     /* see ranks.c */
    ROW_SORT_KEY,   /* see ranks.c */
    ROW_ALIAS,      /* see tables.h */
    ROW_STAGE = 64, /* see stages/state.c */
};

/* A relation of the query. */
struct live_part {
    const struct sql_from *from;
    int input; /* index of its input; -1: it has none */
    int store; /* holds a joined stream's records; see join_streams.c */
    /* The equality conditions of ON, as pairs own[i] = others[i]. own[i] uses this relation, and
     * others[i] uses the relations before it. */
    struct sql_expr **own, **others;
    size_t equal_count;
    struct sql_expr *rest; /* the other conditions of ON; or NULL */
    bool event_time;       /* the record's time is taken from a column */
    /* For streams with an inner join: the conditions of WHERE on this relation alone */
    struct sql_expr **filters;
    size_t filter_count;
};

/* An input that is a table: see tables.h. */
struct live_table {
    const struct sql_relation *relation; /* NULL: the input is a stream */
    uint16_t store;
    bool aliases;
    bool changes; /* its changes can change the result */
};

struct live_table_buffer {
    struct out bytes;
    struct sql_header header;
};

/* A query as a processor. All of its tasks share this struct, which never changes. */
struct live_query {
    struct live_plan plan;
    /* If this is set, the query has no parts, and `plan` describes only its output. */
    struct stage_plan *stages;
    struct live_part parts[LIVE_PARTS_MAX];
    size_t part_count;
    struct live_table tables[LIVE_INPUTS_MAX]; /* for each input */
    int group_store;                           /* the groups, or the lists of ROW_NUMBER */
    int value_store;                           /* the values of windows: see values.c */
    int list_store;                            /* the entries of lists in windows: see values.c */
    int state_store;                           /* see enum live_row */
    bool keeps_shown;                          /* the state store has ROW_SHOWN rows */
    /* Index of the stream that is joined to the first one; 0: none. A record of this stream matches
     * a record of the first stream if it is at most before_ms older or after_ms newer. */
    size_t stream_part;
    int64_t before_ms, after_ms, join_grace_ms;
    enum sql_misfit on_error;
    const struct sql_relation *output; /* what the query writes; NULL: a topic, as JSON */
    struct bytes shape;                /* see shape.h */
    int32_t tasks;                     /* that read its inputs: see parallel/tasks.h */
    int32_t partitions; /* if above 0, the keys of the result go to this many partitions only */
    bool sends; /* this is the query's reader: it has no stores, and sends the rows of groups */
};

/* The change of a table that is being processed: see changes.c. */
struct live_change {
    size_t part;
    struct sql_record record; /* the new row; its canonical key is live_task.table_key */
    mr_buf first;             /* the canonical key of the row of the first table */
    mr_buf first_key;         /* the key of its record */
    struct live_change_row {
        bool exists;
        bool has_key;
        struct out key, value;
    } rows[2]; /* the result of row `first` before and after the change */
};

struct live_task {
    const struct live_query *query;
    mr_task *task;
    struct stage_run *stages; /* or NULL */
    struct sql_frame frame;
    struct sql_reader readers[LIVE_PARTS_MAX]; /* one for each part that is a relation */
    struct sql_value unnested[LIVE_PARTS_MAX][2];
    struct sql_value record[3]; /* time, partition and offset of the current record */
    int64_t time;               /* time of the current record */
    int64_t newest;             /* the greatest time that this task has seen; 0: none */
    int64_t row_ts;             /* time of the joined row; INT64_MIN: use the record's time */
    const mr_rec *current;
    struct bytes table_key; /* of the current record: see live_table_begin */
    struct out alias;
    struct sql_key_reader *key_readers[LIVE_INPUTS_MAX];
    struct live_table_buffer found[LIVE_PARTS_MAX]; /* for each part; stages use the first */
    struct live_table_buffer changed;               /* for the current record */
    struct live_change change;
    struct out touched; /* see ranks.c */
    bool checked;       /* the state is known to belong to this query */
    bool changing;      /* a change of a table, or of an earlier result, is being processed */
    bool removes;       /* the current row is retracted, not added */
    struct sql_value *groups, *aggregates, *results, *outer_results;
    struct sql_encoder *encoder;
    struct live_stamp *stamp; /* see properties.h; or NULL */
    int64_t stamp_ms;
    struct out key, value, accumulator;
    bool null_value; /* emit null instead of `value` */
};

/* The callbacks. The first value of task->self is the struct live_query. */
int live_create(mr_task *t) MR_CB;
void live_destroy(mr_task *t) MR_CB;
int live_batch(mr_task *t, mr_batch *batch) MR_CB;
int live_window(mr_task *t, const mr_window *window, mr_rows *rows) MR_CB;
int live_timer(mr_task *t, const mr_timer *timer) MR_CB;
int live_merge(mr_acc *to, mr_buf other) MR_CB;
int live_migrate(mr_task *t, uint16_t store, const mr_store_decl *old, mr_rows *rows) MR_CB;

/* ---- for the files of this folder ------------------------------------------------------------ */

/* Check that the stored state belongs to this query, and return a verdict (MR_OK or MR_FATAL). If
 * `keeps` is set, also store the query's shape, and skip the check from then on. */
int live_check_state(struct live_task *task, bool keeps);
/* Return the next row of a window, or NULL at the end. If the state belongs to another query,
 * return NULL and set *ret_verdict. */
const mr_row *live_next_row(struct live_task *task, mr_rows *rows, int *ret_verdict);
/* Begin the accumulator of a row: see accumulator.c. */
void live_acc_begin(struct live_task *task);
/* Make the accumulator of `rows` rows for a query whose first aggregate is COUNT(*). */
void live_acc_of_count(struct live_task *task, int64_t rows);
/* Return the list of an aggregate in an accumulator; no entries if it is older than that. */
struct sql_entries live_acc_list(
    const struct live_task *task, struct bytes accumulator, size_t index);
/* Compute the values of the aggregates. Returns false if the accumulator is damaged. */
bool live_acc_read(struct live_task *task, struct bytes accumulator);
/* Handle a record that can't be read or computed, as on_error says. Returns the MR_* verdict. */
int live_misfit(struct live_task *task, const char *reason);
/* Count a row that has come too late. */
void live_late(struct live_task *task);
/* Return the MR_* verdict after sql_reader_read has failed. If a schema registry does not answer,
 * the engine retries the record later. Reading may block on the registry, because this thread runs
 * no event loop. */
int live_unread(struct live_task *task, const struct sql_reader *reader);
/* Combine the current row with the relations from `part` on, and pass each result to live_sink. */
int live_join(struct live_task *task, size_t part);
/* Write the canonical key of the table's row that is looked up to task->key. Returns false if a
 * part of it is NULL. */
bool live_lookup_key(struct live_task *task, const struct live_part *part);
/* Return the timestamp for a row that the engine reports. This is the end of its window or, without
 * windows, the time of the newest record. INT64_MIN means the current time. */
int64_t live_result_time(const struct live_task *task, const mr_window *window);
/* Add the row of the frame to the result, if it passes WHERE. */
int live_sink(struct live_task *task);
/* Compute the result row of the frame. */
void live_compute(struct live_task *task);
/* Encode the result row into task->key and task->value. The parameters are those of live_write. If
 * a value can't be computed or encoded, returns false and leaves the reason in the frame. */
bool live_format(struct live_task *task, int64_t rank, bool deletes, bool *ret_has_key);
/* Emit a record. Pass NULL for a null key or a null value. */
void live_emit(struct live_task *task, const struct out *key, const struct out *value, int64_t ts);
/* Write the result row. `rank` is that of ROW_NUMBER, or 0. `deletes`: write a null value, because
 * the row is no longer part of the result. `ts`: its time, or INT64_MIN for the current one. */
int live_write(struct live_task *task, int64_t rank, bool deletes, int64_t ts);
/* Read a group from a row of the window store, and find out whether it belongs to the result. */
int live_group_shows(
    struct live_task *task, const mr_window *window, const mr_row *row, bool *ret_shows);
/* Set the values of a group from a row of the window store. Returns false if the row is damaged. */
bool live_read_group(struct live_task *task, const mr_window *window, const mr_row *row);
/* Make task->accumulator for the frame's row, which is added to the group task->key or retracted.
 * The frame fails if it can't be computed. Only for queries without windows. */
void live_group_accumulate(struct live_task *task);
/* Add the frame's row to its GROUP BY group. See groups.c. */
int live_group_add(struct live_task *task);
/* Store the values of the current row for the group task->key, and update the row's accumulator
 * accordingly. See values.c. */
void live_values_add(struct live_task *task);
/* Append these values to a list of entries instead. live_values_take stores such a list for a
 * group, and returns false if it is damaged. */
void live_values_write(struct live_task *task, struct out *list);
bool live_values_take(struct live_task *task, struct bytes group, struct sql_entries list);
/* Compute the aggregates that depend on the group's stored values. */
void live_values_read(
    struct live_task *task, const mr_window *window, struct bytes group, struct bytes accumulator);
/* Process new values of a window. */
int live_values_report(struct live_task *task, const mr_window *window, mr_rows *rows);
int live_lists_report(struct live_task *task, const mr_window *window, mr_rows *rows);
/* Process a record that changes a table. See changes.c. */
int live_change(struct live_task *task, const struct sql_record *record, size_t part);
/* Buffer the result row until it is known whether it has changed. */
int live_change_keep(struct live_task *task);
/* Leave out a row that does not fit. Returns MR_OK. */
int live_change_misfit(struct live_task *task, const char *reason);
/* Return the row of a table with the key task->key, and record the look-up in ROW_LOOKUP. */
struct sql_record live_change_look_up(struct live_task *task, size_t part);
/* For ROW_NUMBER (top.c): add a row to its top-N list, report changed lists, and merge lists. */
int live_top_add(struct live_task *task);
int live_top_report(struct live_task *task, const mr_window *window, mr_rows *rows);
int live_top_merge(mr_acc *to, mr_buf other) MR_CB;
/* Append a top-N list entry for the row in task->results. `position` is the time, partition and
 * offset of its record. If it is NULL, the entry has only the row, and the store's key gives the
 * order. */
void live_top_entry(struct live_task *task, const struct sql_value position[3], struct out *to);
/* Emit the ranks of a list whose rows have changed. */
int live_top_list(struct live_task *task, const mr_window *window, const mr_row *row);
/* Compute the sort key of the row in task->results, for ROW_NUMBER over rows that can change
 * (ranks.c). `start` is the start of the row's window, or 0. */
void live_rank_row(struct live_task *task, int64_t start, mr_buf name, struct live_change_row *ret);
/* Store a row under its new sort key. If row->exists is false, remove the row. */
void live_rank_move(
    struct live_task *task, int64_t start, mr_buf name, const struct live_change_row *row);
/* Emit the ranks whose rows have changed. `window` is NULL if the query has no windows. */
int live_rank_report(struct live_task *task, const mr_window *window);
/* Delete rows of a window that has closed. */
int live_rank_clean(struct live_task *task, const mr_timer *timer);
int live_rank_groups(struct live_task *task, const mr_window *window, mr_rows *rows);
/* Compute the top N of groups that are reported once, by EMIT FINAL. */
int live_top_choose(struct live_task *task, const mr_window *window, mr_rows *rows);
/* Store the current record of the stream `part`, and join it with the stored records of the other
 * stream. */
int live_join_streams(struct live_task *task, size_t part);
/* Return whether the query has an outer join of streams, whose rows wait for partners. */
bool live_join_waits(const struct live_query *query);
/* Emit the record of a timer, if it has found no partner. */
int live_join_lone(struct live_task *task, const mr_timer *timer);

/* Return whether the last row of a window was taken. `count` is rows->n at the start of the
 * callback. The engine lowers rows->n if the write batch is full, and then calls again. */
static inline bool live_rows_end(const mr_rows *rows, uint32_t count)
{
    return rows->flags & MR_ROWS_LAST && rows->next == count;
}

/* Begin the key of a row of the store `state`. */
static inline void live_row_key(struct out *key, enum live_row row)
{
    key->len = 0;
    *out_add(key, 1) = (uint8_t)row;
}
/* Return a row of the store `state`; p is NULL if it does not exist. */
static inline mr_buf live_row_get(struct live_task *task, const struct out *key)
{
    const mr_buf bytes = { (const char *)key->data, key->len };
    return mr_get(task->task, (uint16_t)task->query->state_store, bytes);
}
/* Set a row of the store `state`, or delete it if the value is null. */
static inline void live_row_put(struct live_task *task, const struct out *key, mr_buf value)
{
    const mr_buf bytes = { (const char *)key->data, key->len };
    (void)mr_put(task->task, (uint16_t)task->query->state_store, bytes, value);
}
/* Write the first key after all keys that begin with `prefix`. */
static inline void live_row_end(struct out *key, const struct out *prefix)
{
    size_t len = prefix->len;
    while (prefix->data[len - 1] == UINT8_MAX) /* ends at the first byte, an enum live_row */
        len--;
    key->len = 0;
    memcpy(out_add(key, len), prefix->data, len);
    key->data[len - 1]++;
}
/* Scan the rows from one key up to another. */
static inline mr_iter *live_row_scan(
    struct live_task *task, const struct out *from, const struct out *to)
{
    const mr_range range = { sizeof(range), (uint16_t)task->query->state_store, 0,
        { (const char *)from->data, from->len }, { (const char *)to->data, to->len }, 0, 0 };
    return task->task->h->scan(task->task, &range);
}

static inline mr_buf live_buf(const struct out *out)
{
    return mr_bytes(out->data ? (const char *)out->data : "", out->len);
}

#endif
