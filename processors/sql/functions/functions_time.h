/* functions_time.h - what the functions of times share. */
#ifndef PROCESSORS_SQL_FUNCTIONS_FUNCTIONS_TIME_H
#define PROCESSORS_SQL_FUNCTIONS_FUNCTIONS_TIME_H

#include "processors/sql/functions/functions.h"
#include "processors/sql/language/convert_time.h"
#include "processors/sql/time/calendar.h"
#include "processors/sql/time/pattern.h"

#define TIME_UNITS_TEXT                                                                            \
    "the unit must be YEAR, QUARTER, MONTH, WEEK, DAY, HOUR, MINUTE, SECOND or MILLISECOND"

/* The `data` of a call with time zones or a pattern. */
struct time_call {
    struct zone_cache zones;
    const struct pattern *pattern; /* NULL unless it is a constant */
    enum time_unit unit;
};

/* Make the time_call, and load the constant zones: the arguments from `first` on. Returns an error
 * text or NULL. The function's `release` must be time_release. */
const char *time_prepare(struct sql_expr *expr, struct arena *arena, size_t first);
void time_release(struct sql_expr *expr);
/* Return the zone of an argument, or NULL if that is NULL or the row fails. */
const struct zone *time_zone_arg(const struct sql_expr *expr, size_t i, struct sql_frame *frame);
/* Return the unit that the first argument names, or UNIT_NONE if that is no constant unit. */
enum time_unit time_unit_arg(const struct sql_expr *expr);

static inline struct sql_value time_out_of_range(struct sql_frame *frame)
{
    return sql_row_fails(frame, "a time is outside the range of its type");
}

/* Add units to a TIMESTAMP, a DATE or a TIME, as is the call's result. A TIME wraps at midnight. */
struct sql_value time_add(const struct sql_expr *expr, struct sql_frame *frame, int64_t time,
    int64_t count, enum time_unit unit);

#endif
