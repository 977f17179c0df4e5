/*
 * epochs.h - the leader epochs of one log: which epoch starts at which offset (KIP-101, KIP-320).
 * The list is built from the appended batches, also in a replay. Checkpoints store it.
 */
#ifndef STORAGE_SEGMENT_EPOCHS_H
#define STORAGE_SEGMENT_EPOCHS_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/cursor.h"

struct epoch_start {
    int64_t offset;
    int32_t epoch;
};

/* The epochs of a log, in ascending order. A zeroed struct is an empty list. */
struct epochs {
    struct epoch_start *starts;
    size_t count, capacity;
};

void epochs_done(struct epochs *epochs);
/* Record that a batch with leader epoch `epoch` was appended at `offset`. Changes nothing if the
 * log already has this epoch or a later one. */
void epochs_add(struct epochs *epochs, int32_t epoch, int64_t offset);
/* Remove epochs that end at or before `offset`, the new log start offset. If the first remaining
 * epoch started earlier, it starts at `offset` now. */
void epochs_trim(struct epochs *epochs, int64_t offset);
/* Set *ret to the response to OffsetForLeaderEpoch for epoch `asked`; see log_epoch_end in
 * storage.h. `latest`: the current epoch. `end`: the log end offset. */
void epochs_end(const struct epochs *epochs, int32_t latest, int64_t end, int32_t asked,
    struct epoch_start *ret);
/* Return the leader epoch of the batch at `offset`, or -1 if it is unknown. */
int32_t epochs_at(const struct epochs *epochs, int64_t offset);

void epochs_save(const struct epochs *epochs, struct out *out);
/* Load the epochs that epochs_save has stored. Sets cursor->bad on errors. */
void epochs_load(struct epochs *epochs, struct cursor *cursor);

#endif
