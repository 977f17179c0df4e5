/*
 * migrate.h - converts the rows of a store whose version was raised: see `migrate` in
 * millrace/processor.h.
 *
 * The old rows are restored as they are in the changelog, and the first steps of the task pass them
 * to the plugin, which writes the new rows to the (empty) store. The new rows are appended to the
 * same changelog. Until all rows are converted, each checkpoint names the old version and the part
 * of the changelog with the old rows. So after a crash the conversion begins again, and rows of the
 * earlier attempt are ignored. No input is processed before the conversion ends.
 */
#ifndef PROCESSORS_TASK_MIGRATE_H
#define PROCESSORS_TASK_MIGRATE_H

#include "processors/include/millrace/processor.h"
#include "processors/state/tables/kv_table.h"
#include "processors/state/windows/window_store.h"
#include "processors/task/checkpoint.h"
#include "protocol/base/arena.h"

struct task;
struct task_store;

enum { MIGRATION_ROWS = 256 };

struct migration {
    mr_store_decl old; /* only kind, version and name are set */
    int64_t size_ms, step_ms, offset_ms;
    uint16_t window_kind;
    int64_t old_end;   /* the old rows are before this offset of the changelog; -1: not known yet */
    int64_t new_begin; /* the new rows begin here */
    struct undo_log undo_log;    /* always empty */
    struct kv_table *rows;       /* the old rows, by the keys of their changelog records; or NULL */
    struct window_store *slides; /* the old rows of sliding windows; or NULL */
    struct kv_scan scan; /* of `rows`; each call of `migrate` begins it again at the cursor */
    struct migration_cursor {
        struct store_row row; /* the row that is being read, which is in memory */
        /* How many bytes of its value were read; 0: read the next row. In `slides`: the next point
         * of the key. */
        size_t at;
        size_t place; /* in `slides`: the key, an index in slide_keys.places */
        bool begun, done;
    } cursor, rollback_cursor;
    /* Data about each row in the current call of `migrate`. */
    uint64_t homes[MIGRATION_ROWS];
    int64_t times[MIGRATION_ROWS];
    struct window_old windows[MIGRATION_ROWS];
    struct arena accs; /* aligned copies of the accumulators of slices */
};

/* Return whether the rows of a saved store can be converted. */
bool migration_is_possible(const struct task *task, const struct task_store *store,
    const struct task_checkpoint_store *saved);
/* Prepare the conversion of a store. */
struct migration *migration_create(const struct task_checkpoint_store *saved, const char *name);
void migration_free(struct migration *migration); /* accepts NULL */
/* Set the fields of a checkpoint that describe the old rows. */
void migration_save(const struct migration *migration, struct task_checkpoint_store *to);
/* Return whether a checkpoint describes the old rows. */
bool migration_matches(
    const struct migration *migration, const struct task_checkpoint_store *saved);
/* Return the old window of the current row, or NULL if the store now has other windows. */
const struct window_old *task_old_window(const struct task *task, const struct task_store *store);

/* ---- migrate_rows.c -------------------------------------------------------------------------- */

/* Create, or free, the store that holds the old rows. */
void migration_create_rows(struct migration *migration, int64_t closed_end);
void migration_free_rows(struct migration *migration);
/* Restore one old row from a changelog record. Returns -EBADMSG if the record is damaged. */
int migration_restore(
    struct migration *migration, const struct store_row *row, int64_t offset) MUST_CHECK;
/* Flush migration->rows to its map on disk, or evict its rows: see struct store_ops. */
void migration_flush(struct migration *migration);
void migration_evict(struct migration *migration, size_t keep);
/* Read the next old row as row `index` of the current call. Returns false at the end. */
bool migration_next_row(struct migration *migration, size_t index, mr_row *ret);

#endif
