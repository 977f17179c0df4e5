/* When early results are due. See report_clock.h. */
#include "processors/state/windows/report_clock.h"

static void undo_set(struct undo_entry *undo)
{
    struct report_clock *clock = undo->object;
    *clock = (struct report_clock){ undo->a.number, undo->b.number };
}

static const struct undo_kind set_kind = { undo_set, NULL };

static void set(struct report_clock *clock, int64_t at, bool begun, struct undo_log *undo_log)
{
    undo_log_add(undo_log, &set_kind, clock, (union undo_value){ .number = clock->at },
        (union undo_value){ .number = clock->begun });
    *clock = (struct report_clock){ at, begun };
}

/* Return the first multiple of every_ms after `time`; INT64_MAX if it is too large. */
static int64_t next_multiple(int64_t time, int64_t every_ms)
{
    int64_t since = time % every_ms, rest = since < 0 ? -since : every_ms - since;
    return time > INT64_MAX - rest ? INT64_MAX : time + rest;
}

void report_clock_update(struct report_clock *clock, int64_t every_ms, int64_t handled,
    int64_t watermark, struct undo_log *undo_log)
{
    if (watermark == TASK_NO_TIME)
        return;
    if (clock->at == TASK_NO_TIME) {
        int64_t since = handled == TASK_NO_TIME ? watermark : handled;
        set(clock, next_multiple(since, every_ms), clock->begun, undo_log);
    }
    if (watermark >= clock->at && !clock->begun)
        set(clock, clock->at, true, undo_log);
}

void report_clock_end_round(
    struct report_clock *clock, int64_t every_ms, int64_t watermark, struct undo_log *undo_log)
{
    set(clock, next_multiple(watermark, every_ms), false, undo_log);
}

bool report_clock_is_due(
    struct report_clock *clock, const struct window_store *store, int64_t delay, int64_t watermark)
{
    if (store->spec.emit != MR_EMIT_EVERY)
        return store->spec.emit == MR_EMIT_CHANGES;
    bool handled = store->closed_end != WINDOWS_NONE_CLOSED;
    report_clock_update(clock, store->spec.every_ms,
        handled ? store->closed_end + delay : TASK_NO_TIME, watermark, store->store.undo_log);
    return clock->begun;
}
