/*
 * store_read.h - reads the rows of a store for people and other programs: `millrace process query`.
 *
 * A read is made of many short calls, between which the task processes records. Rows come in no
 * particular order. A row that exists throughout the read is returned exactly once. There are two
 * exceptions: if the task is restored during the read, rows can be missing or come twice; and a
 * late record can hide its key in a hopping window.
 */
#ifndef PROCESSORS_STATE_STORE_READ_H
#define PROCESSORS_STATE_STORE_READ_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "protocol/base/bytes.h"

/* The fields of a row besides its key. */
enum {
    STATE_NUMBER = 1, /* `number`; without this flag: `value` */
    STATE_WINDOW = 2, /* `start` and `end` */
    STATE_TIME = 4,   /* `time`: the time of a timer, or of a value in a timed store */
    STATE_TIMER = 8,  /* `clock` and `tag`, and no value */
};

/* A row of any kind of store. */
struct state_row {
    uint8_t has; /* STATE_* */
    uint8_t clock;
    struct bytes key, value; /* data NULL: null */
    int64_t number, start, end, time, tag;
};

/* Where a read continues. Each kind of store uses it in its own way; zeroed: at the start. */
struct state_cursor {
    uint64_t at[3];
};

#define READ_ALL_TIMES INT64_MIN

struct store_read {
    struct bytes key; /* read only the rows with this key; data NULL: all rows */
    /* Read only the windows that contain this time, and a timed store's values as of this time.
     * READ_ALL_TIMES: no such limit. */
    int64_t time;
    struct state_cursor cursor;
    /* Work budget: the store lowers it for each row that it visits, and returns at 0 or less. */
    int64_t effort;
    bool done; /* set by the store: there are no more rows */
    void (*each)(struct store_read *read, const struct state_row *row);
};

/* Encode a row, and append it to `out`. */
void state_row_write(const struct state_row *row, struct out *out);
/* Decode a row from the start of `from` and advance `from`. *ret points into those bytes. Returns
 * -EBADMSG if the row is damaged. */
int state_row_read(struct bytes *from, struct state_row *ret) MUST_CHECK;

#endif
