/*
 * timer_index.h - the timers in the map on disk, in the order in which they are due.
 *
 * The rows of the timers are in the map like those of any key-value table. This index has a further
 * entry for each of them, whose key is
 *     u8 1 + clock | u64 time + 2^63 | u64 timer_order | the name of the timer
 * with big-endian integers, and whose value is the home of its row.
 */
#ifndef PROCESSORS_STATE_TABLES_TIMER_INDEX_H
#define PROCESSORS_STATE_TABLES_TIMER_INDEX_H

#include "processors/state/tables/due_queue.h"

/* Return the number that orders timers with equal times. */
uint64_t timer_order(struct bytes name);
/* Prepare the change of a timer. If the index has an entry for its row in memory, adds the key of
 * that entry to `outdated`, which spares the flush a read. */
void timer_index_note_change(struct kv_table *rows, struct bytes name, struct out *outdated);
/* Flush the rows of the timers, update the index, and free `outdated`. */
void timer_index_flush(struct kv_table *rows, struct out *outdated);
/* Load some timers of a clock into `rows`, from *next on, of which only `at` and `order` count.
 * Calls `each` for those that were not in memory. Moves *next to the first timer that is left; its
 * time is INT64_MAX if there is none. */
void timer_index_load(struct kv_table *rows, uint16_t clock, struct due_item *next,
    store_row_fn *each, void *context);
/* Return the time of the last timer of a clock that is not in memory; INT64_MIN if none. */
int64_t timer_index_last(struct kv_table *rows, uint16_t clock);

#endif
