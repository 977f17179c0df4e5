/*
 * result.h - the rows of a result: sorts them, removes duplicates, and passes them on.
 */
#ifndef SQL_RESULT_H
#define SQL_RESULT_H

#include "processors/sql/adhoc/run.h"

struct sql_result {
    struct sql_run *run;
    bool kept;           /* rows are buffered until the input ends */
    uint64_t skip, left; /* OFFSET and LIMIT */
    bool finished;       /* no further row is needed */
    bool paused;         /* the caller has enough rows for now */
    struct sql_result_row {
        uint8_t *data; /* the values of ORDER BY, then those of the row */
        uint32_t order_len, len;
    } * rows;
    size_t count, capacity;
    size_t next; /* the row to be passed on next */
    struct out row;
    struct sql_value *values;
};

void sql_result_init(struct sql_result *result, struct sql_run *run);
void sql_result_done(struct sql_result *result);
/* Add the frame's row to the result. `tie` orders rows whose ORDER BY values are equal. Returns 0,
 * or -E2BIG if memory is used up. */
int sql_result_add(struct sql_result *result, struct sql_frame *frame, struct bytes tie) MUST_CHECK;
/* Sort the buffered rows. */
void sql_result_order(struct sql_result *result);
/* Pass buffered rows to run->row until it returns false. Returns whether rows are left. */
bool sql_result_pass(struct sql_result *result);

#endif
