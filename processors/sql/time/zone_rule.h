/* zone_rule.h - the yearly rule at the end of a zone's file, such as CET-1CEST,M3.5.0,M10.5.0/3. */
#ifndef PROCESSORS_SQL_TIME_ZONE_RULE_H
#define PROCESSORS_SQL_TIME_ZONE_RULE_H

#include "processors/sql/time/zone.h"

struct zone_type {
    int64_t offset_ms;
    char abbreviation[ZONE_ABBREVIATION_SIZE];
};

/* When the clocks are changed. */
struct zone_change {
    char form;            /* M: month, week, day; J: day from 1, without leap days; 0: day from 0 */
    int month, week, day; /* week 5 is the last one, and its day 0 is Sunday */
    int64_t clock_ms;     /* local time before the change; can be beyond the day */
};

struct zone_rule {
    struct zone_type standard, daylight;
    bool has_daylight;
    struct zone_change start, end;
};

/* Read the variable TZ of POSIX, with the extension of RFC 9636, 3.3.2. */
bool zone_rule_read(struct bytes text, struct zone_rule *ret);
struct zone_period zone_rule_period_at(const struct zone_rule *rule, int64_t instant);

#endif
