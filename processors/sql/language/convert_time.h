/* convert_time.h - DATE, TIME and intervals of months: their texts, and CAST from and to them. */
#ifndef SQL_CONVERT_TIME_H
#define SQL_CONVERT_TIME_H

#include "processors/sql/language/eval.h"

/* The days of a DATE are within this distance from 1970, so that each is also a TIMESTAMP. */
#define SQL_DATE_DAYS_MAX (INT64_MAX / 86400000)

/* Return whether a type is DATE, TIME or an interval of months. */
static inline bool sql_is_calendar(struct sql_type type)
{
    return type.kind == SQL_DATE || type.kind == SQL_TIME || type.kind == SQL_MONTHS;
}

/* Append 2026-01-31, 10:00:05.250 or 1 year 2 months. */
void sql_calendar_write(struct out *out, int64_t value, struct sql_type type);
/* Read such a text. A DATE and a TIME can also be that part of a timestamp, as it is written. */
bool sql_calendar_read(struct bytes text, struct sql_type type, int64_t *ret);
/* Return whether a text is a value of the type and no more than that. */
bool sql_calendar_fits(struct bytes text, struct sql_type type);
/* Like sql_time_read, but don't apply the offset from UTC. */
bool sql_local_time_read(struct bytes text, int64_t *ret_ms);
/* Return why a text in a statement, which would be read as ms, is refused as a TIMESTAMP; or NULL.
 * Its digits are more likely a date, or seconds. */
const char *sql_time_literal_fault(struct bytes text);
/* Read a JSON number: days since 1970 or ms since midnight, as Kafka Connect writes them. */
bool sql_calendar_read_number(struct bytes json, struct sql_type type, struct sql_value *ret);
/* Read an INTERVAL of ms, such as '-1 day 2 hours'. */
bool sql_interval_read(struct bytes text, int64_t *ret_ms);
/* Return whether CAST converts between two different types, of which neither is VARCHAR. */
bool sql_calendar_converts(struct sql_type from, struct sql_type to);
/* Convert a value that is not NULL between two such types. */
struct sql_value sql_calendar_convert(int64_t value, struct sql_type from, struct sql_type to);

#endif
