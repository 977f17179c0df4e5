/*
 * slides.h - the store for sliding windows (MR_WIN_SLIDE).
 *
 * For each record there is a result: the combination of all records of its key with times in
 * (t - size_ms, t], where t is the time of the record. Records of one key with the same time have
 * one result. Its window is [t - size_ms + 1, t + 1), and closes when the watermark reaches
 * t + 1 + grace_ms.
 *
 * If a record's own window has already ended for its partition, the record has no result. It still
 * counts in later windows that contain it and have not ended. If no such window is possible, the
 * record is late.
 *
 *     slide_series.c   the records of one key, and how they are combined
 *     slide_keys.c     the hash table of the keys
 *     slides.c         adds records, closes windows
 *     slide_report.c   reports changes
 *     slide_log.c      writes and restores the changelog
 *     spill/slide_spill.c   keeps keys on disk
 */
#ifndef PROCESSORS_STATE_WINDOWS_SLIDES_H
#define PROCESSORS_STATE_WINDOWS_SLIDES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "processors/state/tables/key_queue.h"
#include "processors/state/tables/row_queue.h"
#include "processors/state/windows/report_clock.h"
#include "processors/state/windows/slide_keys.h"
#include "processors/state/windows/window_store.h"

/* The points whose time is in [begin, begin + slides.part_ms). */
struct slide_part {
    int64_t begin;
    int64_t log_offset; /* all their changelog records are at this offset or later */
    size_t points;
};

struct key_spill;

struct slides {
    struct window_store base; /* must be the first member */
    struct slide_keys keys;
    struct key_queue queue;      /* the results that close next */
    struct row_queue unreported; /* keys with unreported results, ordered by key hash */
    struct row_queue expiring;   /* keys, by a lower bound of when their last point expires */
    struct report_clock clock;
    struct key_spill *spill; /* NULL: the store has no map on disk */
    size_t spill_bytes;      /* its share of store.bytes */

    /* State of the current write batch. Points that were already obsolete when it began can be
     * removed, because an undo goes back no further. */
    bool begun;
    uint32_t batch;      /* number of the write batch */
    int64_t needed_from; /* all results before this time were closed when the write batch began */
    struct slide_key **changed;
    size_t changed_count, changed_capacity;

    /* The changelog: see slide_log.c. */
    struct slide_part *parts; /* ordered by `begin` */
    size_t part_count, part_capacity;
    int64_t part_ms;
    struct slide_rewrite {
        /* A pass visits the keys in memory, and then those on disk. */
        enum { SLIDES_IDLE, SLIDES_IN_MEMORY, SLIDES_ON_DISK, SLIDES_COMPLETE } phase;
        size_t place;       /* the next key: an index in keys.places */
        int64_t log_offset; /* end of the changelog when the rewrite began */
        int64_t older_than; /* only parts with a lower log_offset are rewritten */
    } rewrite;
};

struct window_store *slides_create(
    const struct window_spec *spec, const mr_store_decl *decl, struct undo_log *undo_log);

/* ---- for the files of this store: slides.c --------------------------------------------------- */

/* Find or create a key. */
struct slide_key *slides_get_key(struct slides *slides, struct bytes key);
/* Create a key that is not in memory, without points. */
struct slide_key *slides_add_key(struct slides *slides, struct bytes key);
/* Free all keys in memory. */
void slides_drop_keys(struct slides *slides);
/* Update store.bytes after a key has changed. */
void slides_count_bytes(struct slides *slides, struct slide_key *key);
/* Update the queues after a point was inserted. */
void slides_queue_point(struct slides *slides, struct slide_key *key, size_t index);

/* Return the earliest time at which a key can have an open result. */
int64_t slides_open_from(const struct slides *slides, const struct slide_key *key);
/* Return the id of the result at `time`. */
struct window_id slides_window_id(
    const struct slides *slides, const struct slide_key *key, int64_t time);
/* Return the key of a result. */
struct slide_key *slides_key_of(struct slides *slides, const struct window_id *id);

/* ---- slide_report.c -------------------------------------------------------------------------- */

/* Note that the results from `from` up to, but not including, `to` have changed. */
void slides_note_results(struct slides *slides, struct slide_key *key, int64_t from, int64_t to);
/* Note that a key may have unreported results, but not before `time`. */
void slides_queue_unreported(struct slides *slides, struct slide_key *key, int64_t time);
/* Find the first unreported result of a key. */
bool slides_find_change(const struct slides *slides, const struct slide_key *key, int64_t *ret);
/* See struct window_ops. */
bool slides_changed(struct window_store *store, int64_t watermark, struct window_id *ret);
void slides_reported(struct window_store *store, const struct window_id *id);
bool slides_has_unreported(const struct window_store *store);
void slides_mark_unreported(struct window_store *store);

/* ---- slide_query.c --------------------------------------------------------------------------- */

void slides_query(struct state_store *store, struct store_read *read);
/* Read the results of a key from the cursor on. Returns false if read->effort is used up. */
bool slides_query_key(struct slides *slides, struct slide_key *key, struct store_read *read);

/* ---- spill/slide_spill.c: see struct store_ops ----------------------------------------------- */

int slides_attach(struct state_store *store, struct disk_map *map) MUST_CHECK;
void slides_flush(struct state_store *store);
void slides_evict(struct state_store *store, size_t keep);

/* ---- slide_log.c ----------------------------------------------------------------------------- */

extern const struct store_ops slides_store_ops;

/* Add a point to the count of its slide_part. Its changelog record is at `log_offset` or later. */
void slides_log_point(struct slides *slides, int64_t time, int64_t log_offset);
/* Undo slides_log_point. */
void slides_unlog_point(struct slides *slides, int64_t time);
/* Note that a point must be written to the changelog. */
void slides_note_dirty(struct slides *slides, struct slide_key *key, struct slide_point *point);
/* Add a key to `changed`. */
void slides_note_changed(struct slides *slides, struct slide_key *key);
/* Forget the parts that are not needed any more. Called at the start of a write batch. */
void slides_log_begin_batch(struct slides *slides);
/* Return the approximate size of a point's changelog record. */
size_t slides_record_size(const struct slide_key *key, const struct slide_point *point);

#endif
