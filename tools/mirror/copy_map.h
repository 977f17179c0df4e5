/*
 * copy_map.h - the offsets that the copied records of one partition have at the source and at the
 * target, and the progress records that store them.
 *
 * The offsets differ, because markers of transactions, aborted records and the gaps of compaction
 * are not copied, and because the mirror's own transactions add markers.
 *
 * A progress record is the JSON object
 *
 *     {"from": cluster id, "topic", "partition", "generation", "runs": [[source, target, count]]}
 */
#ifndef MIRROR_COPY_MAP_H
#define MIRROR_COPY_MAP_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "protocol/base/check.h"

/* Records that have consecutive offsets on both sides. */
struct offset_run {
    int64_t source, target, count;
};

/* A zeroed struct is empty. */
struct copy_map {
    struct offset_run *runs; /* ascending on both sides */
    size_t count, capacity;
    /* Raised when the topic was created again on one side. Runs of lower generations are
     * ignored. */
    int64_t generation;
};
void copy_map_done(struct copy_map *map);

/* Append a run, which must come after all others on both sides. */
void copy_map_add(struct copy_map *map, struct offset_run run);
/* Return the offsets after the last run, with the count 0. They are 0 if the map is empty. */
struct offset_run copy_map_end(const struct copy_map *map);
/* Return the target offset of the first copied record whose source offset is at least `offset`.
 * Returns `otherwise` if there is no such record. */
int64_t copy_map_translate(const struct copy_map *map, int64_t offset, int64_t otherwise);

/* Return `count` runs, from `first` on, as the member "runs" of a progress record. */
json_t *copy_map_as_json(const struct copy_map *map, size_t first, size_t count);
/* Add the runs of a progress record to the map; the records may come in any order. `back` means
 * that the record describes a copy from the target to the source. Call copy_map_sort after the last
 * record. Returns 0 or -EBADMSG. */
int copy_map_read(struct copy_map *map, const json_t *record, bool back) MUST_CHECK;
/* Order the runs that were read. Returns -EBADMSG if they contradict each other. */
int copy_map_sort(struct copy_map *map) MUST_CHECK;

#endif
