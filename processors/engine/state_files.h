/*
 * state_files.h - where the tasks keep state that does not fit into memory: state/NAME.tasks/N in
 * the data directory. These files are a cache, and no part of a backup.
 */
#ifndef PROCESSORS_ENGINE_STATE_FILES_H
#define PROCESSORS_ENGINE_STATE_FILES_H

#include "processors/engine/engine.h"

/* Let a new task use its directory, and delete files there that its checkpoint does not name. */
void state_files_assign(const struct processor *processor, struct task *task);
/* Delete the files of a processor that has stopped. */
void state_files_delete(const struct processor *processor);

#endif
