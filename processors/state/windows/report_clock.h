/*
 * report_clock.h - when a window store reports early results with MR_EMIT_EVERY: as soon as the
 * watermark has passed a multiple of every_ms.
 *
 * A round of reports can take several write batches. The checkpoint stores only whether a round has
 * begun (`has_unreported` in window_store.h). The time of the next round follows from closed_end.
 * So the reports are the same after a restart.
 */
#ifndef PROCESSORS_STATE_WINDOWS_REPORT_CLOCK_H
#define PROCESSORS_STATE_WINDOWS_REPORT_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

#include "processors/state/partition_clock.h"
#include "processors/state/undo_log.h"
#include "processors/state/windows/window_store.h"

#define REPORT_CLOCK_NEW ((struct report_clock){ .at = TASK_NO_TIME })

struct report_clock {
    int64_t at; /* the next round begins at this watermark; TASK_NO_TIME: not known yet */
    bool begun;
};

/* Update the clock when the watermark may have changed. `handled` is the watermark at which the
 * store last closed windows, or TASK_NO_TIME. */
void report_clock_update(struct report_clock *clock, int64_t every_ms, int64_t handled,
    int64_t watermark, struct undo_log *undo_log);
/* End the round that has begun. */
void report_clock_end_round(
    struct report_clock *clock, int64_t every_ms, int64_t watermark, struct undo_log *undo_log);

/* Update the clock, and return whether the store must report its changes at this watermark, in any
 * emit mode. `delay` is the time from the end of a window until it closes. */
bool report_clock_is_due(
    struct report_clock *clock, const struct window_store *store, int64_t delay, int64_t watermark);
/* Return the watermark at which the next round begins; INT64_MAX if there are no rounds. */
static inline int64_t report_clock_next(
    const struct report_clock *clock, const struct window_store *store)
{
    return store->spec.emit == MR_EMIT_EVERY ? clock->at : INT64_MAX;
}

#endif
