/*
 * window.h - the bounds of windows, for both engines.
 *
 * TUMBLE and HOP cut a *scale* at multiples of their step. It is the time minus the offset;
 * in a time zone, the latest local time that its clocks have shown. So a day there can have 23 or
 * 25 hours, and each time is between the bounds of its windows.
 */
#ifndef SQL_WINDOW_H
#define SQL_WINDOW_H

#include "processors/sql/language/bind.h"
#include "processors/sql/time/zone.h"

/* Check the sizes of a window, set those that follow from them, and load its zone. */
void bind_window_bounds(struct sql_binder *binder, struct sql_window *window);

/* Convert a time, for which zone_covers must hold, to the scale. */
static inline int64_t sql_window_scale(const struct sql_window *window, int64_t time)
{
    return (window->zone ? zone_reached(window->zone, time) : time) - window->offset_ms;
}
/* Convert the start or the end of a window from the scale to a time. */
static inline int64_t sql_window_bound(const struct sql_window *window, int64_t scaled)
{
    scaled += window->offset_ms;
    return window->zone ? zone_first_reached(window->zone, scaled) : scaled;
}

/* Return the grace of a window whose query states none. */
int64_t sql_window_default_grace(const struct sql_window *window, const struct sql_query *query);

#endif
