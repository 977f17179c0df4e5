/* row.h - turns rows into bytes for a store, and back. */
#ifndef SQL_ROW_H
#define SQL_ROW_H

#include "processors/sql/adhoc/operators/executor.h"

void row_pack(struct out *out, const struct sql_value *values, size_t count);
/* Read what row_pack has written, and return its end. The texts point into the bytes. */
const uint8_t *row_unpack(const uint8_t *at, struct sql_value *ret, size_t count);

/* A row from which expressions read: that of a relation, or the values of a group or a window. */
struct row_slot {
    const struct sql_value **row; /* such as &frame->rows[index] */
    struct sql_value *restored;   /* what *row points to after row_slots_read */
    uint32_t *columns;            /* those that are needed */
    size_t count;
};
/* Make a slot. `used` says which of the columns are needed; NULL: all. */
struct row_slot *row_slot_new(
    struct executor *executor, const struct sql_value **row, size_t width, const bool *used);

struct row_slots {
    struct row_slot **items;
    size_t count;
};
void row_slots_add(struct executor *executor, struct row_slots *slots, struct row_slot *slot);
/* Return the list with one slot. */
struct row_slots row_slots_of(struct executor *executor, struct row_slot *slot);
/* Append the current rows. */
void row_slots_write(const struct row_slots *slots, struct out *out);
/* Make the rows at `at` the current ones. */
void row_slots_read(const struct row_slots *slots, const uint8_t *at);
/* Make rows of NULLs the current ones. */
void row_slots_clear(const struct row_slots *slots);

#endif
