/* secret_paths.h - the files and directories that plugins in worker processes must not read. The
 * list only grows. One thread adds to it, and others may read it meanwhile. */
#ifndef PROCESSORS_ISOLATION_SECRET_PATHS_H
#define PROCESSORS_ISOLATION_SECRET_PATHS_H

#include "protocol/base/bytes.h"

struct secret_paths;

struct secret_paths *secret_paths_create(void);
void secret_paths_destroy(struct secret_paths *paths);

/* Add a path, which need not exist yet. It is resolved whenever a worker process starts. */
void secret_paths_add(struct secret_paths *paths, const char *path);
/* Append all paths, each with its NUL. */
void secret_paths_write(const struct secret_paths *paths, struct out *out);

#endif
