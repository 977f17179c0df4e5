/*
 * aborted_transaction.h - an aborted transaction in one log. Footers and fetch responses contain
 * lists of them.
 */
#ifndef STORAGE_SEGMENT_ABORTED_TRANSACTION_H
#define STORAGE_SEGMENT_ABORTED_TRANSACTION_H

#include <stdint.h>

struct aborted_transaction {
    int64_t producer_id;
    int64_t first_offset; /* base offset of its first batch */
    int64_t last_offset;  /* offset of its abort marker */
    /* The last stable offset right after the abort. In a list ordered by last_offset, all later
     * transactions start at or after this offset. So a search for transactions that start below
     * this offset can stop here. */
    int64_t last_stable_offset;
};

#endif
