/*
 * runs.h - bounded runs: requests to load processors that wait until these have processed
 * everything (processors_load.until_end).
 */
#ifndef PROCESSORS_ENGINE_RUNS_H
#define PROCESSORS_ENGINE_RUNS_H

#include "processors/engine/processors.h"

struct processor;

struct runs {
    struct list waiting; /* struct processors_load */
    struct timer timer;  /* fires at once after something has changed */
};

void runs_init(struct runs *runs);
void runs_done(struct processors *owner);
/* Keep the request open until its processors have all finished, one has failed, or they are
 * unloaded. Then call its `done`. `name` is the name under which they were loaded. */
void runs_wait(struct processors *owner, struct processors_load *load, const char *name);
/* Check soon whether requests can be answered. Call this after a processor has finished, failed or
 * stopped. */
void runs_changed(struct processors *owner);
/* Respond to all requests, because the broker is stopping. */
void runs_stop(struct processors *owner);
/* Return whether all tasks of the processor have finished. */
bool runs_has_finished(const struct processor *processor);

#endif
