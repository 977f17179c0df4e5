/*
 * timers.h - the timers of a task. See mr_timer in millrace/processor.h.
 *
 * A changelog record has the name of a timer as its key (u16 clock | i64 tag | u8 1 and the key's
 * bytes, or u8 0 for a null key; integers are big-endian) and its time (i64) as its value.
 */
#ifndef PROCESSORS_STATE_TABLES_TIMERS_H
#define PROCESSORS_STATE_TABLES_TIMERS_H

#include <stdbool.h>
#include <stdint.h>

#include "processors/state/store.h"

enum { TIMER_CLOCKS = 2, TIMER_NAME_HEAD = 11, TIMER_KEY_MAX = STORE_KEY_MAX - TIMER_NAME_HEAD };

struct task_timers;

/* A timer. Its name is (clock, key, tag). */
struct timer_entry {
    uint16_t clock; /* MR_CLOCK_* */
    int64_t at, tag;
    struct bytes key; /* data NULL: a timer of the whole task */
    uint64_t home;    /* HOME_ROW_KEY: the record key is `key` */
};

/* Create an empty store. */
struct task_timers *task_timers_create(struct undo_log *undo_log);
struct state_store *task_timers_store(struct task_timers *timers);
/* Set or move a timer; `at` MR_NEVER removes it. Returns -EINVAL if the clock does not exist, or if
 * the key is longer than TIMER_KEY_MAX. */
int task_timers_set(struct task_timers *timers, const struct timer_entry *timer) MUST_CHECK;
/* Return the time of the next timer of a clock; INT64_MAX if there is none. */
int64_t task_timers_next(struct task_timers *timers, uint16_t clock);
/* Return the time of the last timer of a clock; INT64_MIN if there is none. Looks at all timers in
 * memory. */
int64_t task_timers_last(struct task_timers *timers, uint16_t clock);
/* Remove the first timer of the clock whose time is `until` or earlier. Timers are ordered by time,
 * those with equal times by a hash of their names. So the order does not depend on when they were
 * set, and is the same after a restart. ret->key is valid until the write batch ends. */
bool task_timers_take(
    struct task_timers *timers, uint16_t clock, int64_t until, struct timer_entry *ret);

#endif
