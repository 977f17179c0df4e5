/* The undo log. See undo_log.h. */
#include "processors/state/undo_log.h"

#include "protocol/base/check.h"

void undo_log_done(struct undo_log *undo_log)
{
    CHECK(undo_log->count == 0);
    mem_free(undo_log->entries);
    *undo_log = (struct undo_log){ 0 };
}

void undo_log_rollback(struct undo_log *undo_log, size_t mark)
{
    while (undo_log->count > mark) {
        struct undo_entry *undo = &undo_log->entries[--undo_log->count];
        undo->kind->undo(undo);
    }
}

void undo_log_discard(struct undo_log *undo_log)
{
    for (size_t i = 0; i < undo_log->count; i++) {
        struct undo_entry *undo = &undo_log->entries[i];
        if (undo->kind->discard)
            undo->kind->discard(undo);
    }
    undo_log->count = 0;
}
