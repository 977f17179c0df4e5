/*
 * put_durability.h - lets the puts of a write batch complete without a sync.
 *
 * By default, a write batch with a put completes when it is on stable media. The checkpoint of a
 * stream processor needs this only if the processor's topics do: a power cut loses only the end of
 * the write-ahead log, so the position, the state and the outputs of a step are lost together, and
 * the processor repeats the step.
 */
#ifndef STORAGE_PUT_DURABILITY_H
#define STORAGE_PUT_DURABILITY_H

#include "storage/storage.h"

/* Set the durability that the puts added so far need before `done` runs. Records that need more
 * still delay the whole write batch. */
void write_batch_set_put_durability(struct write_batch *writes, enum durability level);

#endif
