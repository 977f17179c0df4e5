/* zone_cache.h - loads each time zone once. Several threads can use a cache at the same time. */
#ifndef PROCESSORS_SQL_TIME_ZONE_CACHE_H
#define PROCESSORS_SQL_TIME_ZONE_CACHE_H

#include "processors/sql/time/zone.h"

/* Starts zeroed. Its size is bounded, because only valid names are kept. */
struct zone_cache {
    struct zone_entry *_Atomic lists[32];
};

/* Return a zone that lives as long as the cache, or NULL after writing `error`. */
const struct zone *zone_cache_find(
    struct zone_cache *cache, struct bytes name, char error[ZONE_ERROR_SIZE]);
void zone_cache_done(struct zone_cache *cache);

#endif
