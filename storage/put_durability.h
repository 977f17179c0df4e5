/*
 * put_durability.h - lets the puts of a write batch complete without a sync.
 *
 * By default, a write batch with a put completes when it is on stable media. A stream processor
 * saves its input position and state with puts, and needs a sync only if its topics require one.
 * This is safe because a power cut loses only the end of the write-ahead log. The position, the
 * state and the output records are then lost together, and the processor reads the same input
 * again.
 */
#ifndef STORAGE_PUT_DURABILITY_H
#define STORAGE_PUT_DURABILITY_H

#include "storage/storage.h"

/* Set how durable the puts added so far must be before `done` runs. If the records in the write
 * batch require more durability, `done` still waits for that. */
void write_batch_set_put_durability(struct write_batch *writes, enum durability level);

#endif
