/*
 * repartition.h - moves the rows of a stopped processor to more tasks. rescale.h decides when.
 *
 *  1. Read a part of the rows, and of the records in the new partitions, to find out which
 *     partitioner hash the producers use (state/home.h).
 *  2. Add the missing partitions of the changelogs, and store where the old rows end.
 *  3. Read the old rows, and append each to the changelog of the task that gets its key. Rows that
 *     stay are written again, too. So the new state does not depend on anything before it.
 *  4. Store the checkpoints of all tasks, delete the old rows, and delete the stored marks.
 *
 * Steps 2 and 4 are one write batch each, step 3 needs many. After a crash in step 3, the whole
 * move is repeated: it reads up to the stored ends, so it does not find the rows that it wrote.
 */
#ifndef PROCESSORS_ENGINE_RESCALE_REPARTITION_H
#define PROCESSORS_ENGINE_RESCALE_REPARTITION_H

#include "processors/engine/rescale/rescale.h"

struct repartition;

/* Begin to move the state of a processor that is READY. It is MOVING until the move ends; then its
 * change continues. If the move fails, the change fails. */
void repartition_begin(struct rescale *rescale);
/* Cancel the move. It ends as soon as no write batch is in flight. */
void repartition_cancel(struct repartition *move);
/* Free a move. It must have ended, except after a simulated crash. Accepts NULL. */
void repartition_free(struct repartition *move);

#endif
