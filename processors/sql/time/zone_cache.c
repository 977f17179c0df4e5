/* zone_cache.c - see zone_cache.h. */
#include "processors/sql/time/zone_cache.h"

#include <stdatomic.h>
#include <xxhash.h>

#include "protocol/base/mem.h"

struct zone_entry {
    struct zone_entry *next;
    struct zone *zone;
};

const struct zone *zone_cache_find(
    struct zone_cache *cache, struct bytes name, char error[ZONE_ERROR_SIZE])
{
    struct zone_entry *_Atomic *list =
        &cache->lists[XXH3_64bits(name.data, name.len) % ARRAY_COUNT(cache->lists)];
    for (const struct zone_entry *entry = atomic_load(list); entry; entry = entry->next) {
        if (bytes_equal_text(name, zone_name(entry->zone)))
            return entry->zone;
    }
    struct zone *zone = zone_load(name, error);
    if (!zone)
        return NULL;
    /* Two threads may add the same zone, which does no harm. */
    struct zone_entry *entry = mem_alloc(sizeof(*entry));
    *entry = (struct zone_entry){ atomic_load(list), zone };
    while (!atomic_compare_exchange_weak(list, &entry->next, entry))
        continue;
    return zone;
}

void zone_cache_done(struct zone_cache *cache)
{
    for (size_t i = 0; i < ARRAY_COUNT(cache->lists); i++) {
        for (struct zone_entry *entry = atomic_exchange(&cache->lists[i], NULL), *next; entry;
             entry = next) {
            next = entry->next;
            mem_free(entry->zone);
            mem_free(entry);
        }
    }
}
