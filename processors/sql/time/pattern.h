/*
 * pattern.h - writes and reads times by a pattern: that of Java's DateTimeFormatter, such as
 * yyyy-MM-dd HH:mm, or that of strftime, such as %Y-%m-%d %H:%M. Names are English.
 */
#ifndef PROCESSORS_SQL_TIME_PATTERN_H
#define PROCESSORS_SQL_TIME_PATTERN_H

#include "processors/sql/time/zone_cache.h"

enum { PATTERN_PARTS_MAX = 200, PATTERN_ERROR_SIZE = ZONE_ERROR_SIZE };

enum pattern_flags {
    PATTERN_STRFTIME = 1, /* also without a %; otherwise a % selects the patterns of strftime */
    PATTERN_READS = 2,    /* refuse what can only be written */
    PATTERN_NO_DATE = 4,  /* refuse the fields of a date */
    PATTERN_LENIENT = 8,  /* refuse nothing, but take it as plain text */
};

enum pattern_field {
    /* of the date */
    PATTERN_ERA, /* 1 from the year 1 on, and 0 before */
    PATTERN_YEAR,
    PATTERN_YEAR_OF_ERA,
    PATTERN_YEAR_2000, /* two digits, read as 2000 to 2099 */
    PATTERN_YEAR_1969, /* two digits, read as 1969 to 2068 */
    PATTERN_CENTURY,
    PATTERN_ISO_YEAR,
    PATTERN_QUARTER,
    PATTERN_MONTH,
    PATTERN_ISO_WEEK,
    PATTERN_SUNDAY_WEEK,
    PATTERN_MONDAY_WEEK,
    PATTERN_DAY_OF_YEAR,
    PATTERN_DAY,
    PATTERN_WEEKDAY,    /* Monday is 1 */
    PATTERN_SUNDAY_DAY, /* Sunday is 0 */
    PATTERN_EPOCH,      /* seconds since 1970 */
    /* of the time of day */
    PATTERN_PM,
    PATTERN_HOUR,
    PATTERN_HOUR_1_24,
    PATTERN_HOUR_0_11,
    PATTERN_HOUR_1_12,
    PATTERN_MINUTE,
    PATTERN_SECOND,
    PATTERN_FRACTION,
    PATTERN_MS_OF_DAY,
    /* others */
    PATTERN_OFFSET,
    PATTERN_ZONE,
    PATTERN_TEXT,
    PATTERN_OPEN, /* [ and ] enclose what a text may lack */
    PATTERN_CLOSE,
    PATTERN_FIELDS
};

enum pattern_style {
    STYLE_ZEROS,  /* a number of at least `width` digits */
    STYLE_BLANKS, /* the same, with blanks before it */
    STYLE_SIGNED, /* with zeros, and a plus if it has more digits */
    STYLE_SHORT,  /* Jan, PM, CEST, GMT+2 */
    STYLE_LONG,   /* January, Europe/Berlin, GMT+02:00 */
    STYLE_NARROW, /* J */
    STYLE_LOWER,  /* pm */
    STYLE_X,      /* an offset as by `width` letters x */
    STYLE_X_OR_Z, /* the same, but Z for UTC */
};

struct pattern_part {
    uint8_t field, style, width;
    struct bytes text; /* of PATTERN_TEXT; points into the pattern's text, or to a constant */
};

struct pattern {
    size_t count;
    struct pattern_part parts[PATTERN_PARTS_MAX];
};

/* Parse a pattern. Returns false after writing `error`. */
bool pattern_compile(
    struct bytes text, unsigned flags, struct pattern *ret, char error[PATTERN_ERROR_SIZE]);

/* Append an instant as the local time of a zone. `zone` is NULL for UTC. */
void pattern_write(
    struct out *out, const struct pattern *pattern, int64_t instant, const struct zone *zone);

struct pattern_time {
    int64_t local;   /* as it is written; fields that are missing are those of 1970-01-01 00:00 */
    int64_t instant; /* by the text's offset or zone, or else by the one given */
};
/* Read a time. Returns false if the text does not fit, or its fields contradict each other or the
 * calendar. `zone` is NULL for UTC; `cache` is for zones that the text names. */
bool pattern_read(const struct pattern *pattern, struct bytes text, const struct zone *zone,
    struct zone_cache *cache, struct pattern_time *ret);

/* ---- for the pattern*.c files ---------------------------------------------------------------- */

/* Return a field before PATTERN_OFFSET of a local time. */
int64_t pattern_value(enum pattern_field field, int64_t local);
/* Return the name of a field's value, in STYLE_SHORT or STYLE_LONG. */
struct bytes pattern_name(enum pattern_field field, int64_t value, enum pattern_style style);

#endif
