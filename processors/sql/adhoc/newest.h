/*
 * newest.h - finds the newest record of each key of a table, which is the key's row.
 *
 * Within a partition it is the last one. Between partitions it is the one that a continuous query
 * takes last: see ORDER OF THE RECORDS in processors/task/task.h. That order doubles the memory, so
 * it is kept only for a table that has a key in several partitions. Keys are identified by their
 * hashes.
 */
#ifndef SQL_NEWEST_H
#define SQL_NEWEST_H

#include "processors/sql/adhoc/source.h"
#include "processors/state/partition_clock.h"
#include "protocol/kafka/record.h"

struct sql_newest {
    /* Records are numbered through all partitions: the number is bases[partition] + offset. */
    uint64_t *bases;
    struct newest_slot {
        uint64_t hash; /* 0: a free slot */
        uint64_t number;
    } * slots;
    struct newest_order {
        int64_t time;
        uint64_t count; /* of the records directly before that have the same time */
    } * orders;         /* one for each slot; NULL unless `ordered` */
    size_t count, capacity;
    bool ordered;
    int64_t now_ms;

    /* The partition that is being added. */
    size_t partition;
    uint64_t first_number;
    struct partition_clock clock;
    struct newest_order order;
    struct newest_slot unconfirmed; /* a record whose time depends on the next one */
};

void sql_newest_init(struct sql_newest *newest, const struct sql_offsets *partitions, size_t count,
    bool ordered, int64_t now_ms);
void sql_newest_done(struct sql_newest *newest);
/* Add the next record, in the order of partitions and offsets. Returns false if an earlier
 * partition has its key, and `ordered` is not set: begin again with it. */
bool sql_newest_add(struct sql_newest *newest, struct bytes key, size_t partition,
    const struct record_view *record);
/* Finish after the last record. */
void sql_newest_finish(struct sql_newest *newest);
/* Return the memory that the keys take, in bytes. */
size_t sql_newest_size(const struct sql_newest *newest);
/* Return whether a record is the newest of its key. */
bool sql_newest_is(
    const struct sql_newest *newest, struct bytes key, size_t partition, int64_t offset);

#endif
