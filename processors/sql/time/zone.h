/*
 * zone.h - time zones, from the files of the system's tzdata.
 *
 * An *instant* is ms since 1970 in UTC. A *local time* is what the clocks of a zone show, counted
 * in the same way. Both must be within ZONE_TIME_MAX of 1970, give or take a million years.
 */
#ifndef PROCESSORS_SQL_TIME_ZONE_H
#define PROCESSORS_SQL_TIME_ZONE_H

#include "protocol/base/arena.h"
#include "protocol/base/bytes.h"

#define ZONE_TIME_MAX (INT64_C(1) << 62)

enum { ZONE_NAME_MAX = 64, ZONE_ABBREVIATION_SIZE = 12, ZONE_ERROR_SIZE = 200 };

static inline bool zone_covers(int64_t time)
{
    return time >= -ZONE_TIME_MAX && time <= ZONE_TIME_MAX;
}

/* A zone does not change, so several threads can use it. */
struct zone;

/*
 * Load a zone: a name such as Europe/Berlin, from $TZDIR or /usr/share/zoneinfo; or UTC or an
 * offset such as +05:30 or UTC-8, which need no file. Returns NULL after writing `error`. Free the
 * zone with mem_free.
 */
struct zone *zone_load(struct bytes name, char error[ZONE_ERROR_SIZE]);
/* Make a zone of the contents of a file (RFC 9636). Returns NULL if they are not valid. */
struct zone *zone_parse(struct bytes name, struct bytes file);
/* Copy a zone into an arena. Returns NULL if that is full. */
const struct zone *zone_copy(struct arena *arena, const struct zone *zone);
const char *zone_name(const struct zone *zone);

/* A time during which the clocks of a zone are not changed. */
struct zone_period {
    int64_t offset_ms;        /* local time minus UTC */
    int64_t until;            /* the instant after its last one */
    const char *abbreviation; /* such as CEST */
};
struct zone_period zone_period_at(const struct zone *zone, int64_t instant);

static inline int64_t zone_local(const struct zone *zone, int64_t instant)
{
    return instant + zone_period_at(zone, instant).offset_ms;
}
/* Return the instant of a local time. One that is skipped or repeated has the offset from before
 * the change, as in Java and Python. */
int64_t zone_instant(const struct zone *zone, int64_t local);

/* Return the latest local time that the clocks have shown: it stands still while they repeat. */
int64_t zone_reached(const struct zone *zone, int64_t instant);
/* Return the first instant at which the clocks have reached a local time. */
int64_t zone_first_reached(const struct zone *zone, int64_t local);

/* Read an offset at the start of a text: +2, -08, +0530, +05:30 or +05:30:15. Returns its length,
 * or 0. */
size_t zone_offset_read(struct bytes text, int64_t *ret_ms);

#endif
