/* rewind.h - starts processors again at other positions. processors.h has the request. */
#ifndef PROCESSORS_ENGINE_REWIND_H
#define PROCESSORS_ENGINE_REWIND_H

#include "processors/engine/processors.h"

/* Return the position in a partition to which the request rewinds. */
int64_t rewind_position(const struct processors_rewind *rewind, const struct log *log);
/* Refuse the requests that still look up offsets, because the broker is stopping. */
void rewinds_stop(struct processors *processors);
/* Free the memory of the requests, after a simulated crash. */
void rewinds_done(struct processors *processors);

#endif
