/*
 * index.h - the sparse index of a segment, in memory: finds the position of an offset or a
 * timestamp.
 *
 * Each entry describes the start of one batch. A lookup returns the last entry at or before the
 * target. From this entry on, the reader reads one batch header after the other until it finds the
 * target. Entries are at least `step` bytes apart. When there are INDEX_ENTRIES_MAX entries, every
 * second entry is removed and the step at least doubles. So an index never takes more than 256 KiB.
 *
 * An index may start in the middle of its segment, at `from`: after a restart, or after it was
 * freed to save memory. Lookups below `from` return NULL. Then the reader builds the missing part
 * from the file.
 */
#ifndef STORAGE_SEGMENT_INDEX_H
#define STORAGE_SEGMENT_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* After a lookup the event loop may have to read all headers up to the next entry. So a new index
 * has a step of at most INDEX_STEP_MAX bytes, even if index.interval.bytes is larger. */
enum { INDEX_ENTRIES_MAX = 16384, INDEX_STEP_DEFAULT = 4096, INDEX_STEP_MAX = 65536 };

struct index_entry {
    uint32_t offset;       /* base offset of the batch minus that of the segment */
    uint32_t position;     /* position of the batch in the file */
    int64_t max_timestamp; /* largest timestamp of all earlier batches; negative if there is none */
};

struct index {
    struct index_entry *entries;
    size_t count, capacity;
    uint32_t step; /* minimum distance of entries, in bytes */
    uint32_t from; /* batches before this position are not in the index */
};

/* Initialize an empty index without allocating memory. */
void index_init(struct index *index, uint32_t step, uint32_t from);
void index_done(struct index *index);
/* Add a batch. Batches must come in ascending order. */
void index_add(struct index *index, const struct index_entry *batch);
/* Return the last entry with an offset ≤ `offset`, or NULL if there is none. */
const struct index_entry *index_floor(const struct index *index, uint32_t offset);
/* Return the number of entries with a position ≤ `position`. This is also the array index of the
 * first entry after `position`. */
size_t index_count_until(const struct index *index, uint64_t position);
/* Return the entry from which to search for the first batch that reaches `timestamp`. This is the
 * last entry before which all timestamps are smaller. Returns NULL if there is no such entry. */
const struct index_entry *index_floor_time(const struct index *index, int64_t timestamp);
/* Put the entries of `built` before those of `index`. Both are indexes of the same segment, and
 * `built` starts at the beginning of the file. Takes ownership of the memory of `built`. */
void index_prepend(struct index *index, struct index *built);
/* Remove all entries. Batches that are added later start at position `from` or after it. */
void index_drop(struct index *index, uint32_t from);
static inline size_t index_bytes(const struct index *index)
{
    return index->capacity * sizeof(*index->entries);
}

#endif
