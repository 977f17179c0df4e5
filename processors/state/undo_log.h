/*
 * undo_log.h - how to undo the effects of the current write batch.
 *
 * State (windows, key-value tables, output batches) is changed in place, and each change adds an
 * entry here. If the plugin drops a record, the entries that were added since that record are
 * undone. If a write batch fails, all entries are undone. If it succeeds, they are discarded. The
 * watermark, the counters and the positions in the inputs are not in this log; undo_write_batch in
 * task.c resets them. An undo log belongs to one task and is used on the thread that runs the task.
 */
#ifndef PROCESSORS_STATE_UNDO_LOG_H
#define PROCESSORS_STATE_UNDO_LOG_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/mem.h"

struct undo_entry;

struct undo_kind {
    void (*undo)(struct undo_entry *undo);
    /* Frees the old value when the change is kept. May be NULL. */
    void (*discard)(struct undo_entry *undo);
};

struct undo_entry {
    const struct undo_kind *kind;
    void *object;
    union undo_value {
        void *pointer;
        int64_t number;
    } a, b; /* data for the functions of `kind` */
};

/* A zeroed log is valid and empty. */
struct undo_log {
    struct undo_entry *entries;
    size_t count, capacity;
};

void undo_log_done(struct undo_log *undo_log); /* the log must be empty */
/* Undo the changes of all entries from index `mark` on, newest first, and remove these entries. */
void undo_log_rollback(struct undo_log *undo_log, size_t mark);
/* Keep all changes and empty the log. */
void undo_log_discard(struct undo_log *undo_log);

static inline void undo_log_add(struct undo_log *undo_log, const struct undo_kind *kind,
    void *object, union undo_value a, union undo_value b)
{
    mem_grow(undo_log->entries, &undo_log->capacity, undo_log->count + 1);
    undo_log->entries[undo_log->count++] = (struct undo_entry){ kind, object, a, b };
}

#endif
