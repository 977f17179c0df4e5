/*
 * setup_files.h - the small files of `millrace serve --secure`.
 *
 * They are read and written before the storage has opened its disk. Each file is written under a
 * temporary name and then renamed, so it is never incomplete.
 */
#ifndef BROKER_SETUP_SETUP_FILES_H
#define BROKER_SETUP_SETUP_FILES_H

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

enum setup_state {
    SETUP_NEW,      /* the directory is missing or empty */
    SETUP_PARTIAL,  /* a first start has not finished: the file `marker` exists */
    SETUP_COMPLETE, /* the file `last` exists */
    SETUP_FOREIGN,  /* the directory has other files */
};

/* Return the state of a directory in `ret_state`. Returns 0 or -errno. */
int setup_directory_state(const char *directory, const char *marker, const char *last,
    enum setup_state *ret_state) MUST_CHECK;
/* Create the directory if it is missing, and let only its owner use it. Returns 0 or -errno. */
int setup_directory_create(const char *directory) MUST_CHECK;
/* Return the absolute path of a directory, or NULL and set errno. Free it with mem_free. */
char *setup_directory_path(const char *directory);

/* Create or replace a file that only its owner can read, and make it durable. Returns 0 or
 * -errno. */
int setup_file_write(const char *directory, const char *name, struct bytes text) MUST_CHECK;
bool setup_file_exists(const char *directory, const char *name);
/* Create a file if it is missing, and lock it until its descriptor is closed. Returns the
 * descriptor, -EWOULDBLOCK if another process has the lock, or another -errno. */
int setup_file_lock(const char *directory, const char *name) MUST_CHECK;
/* Remove a file. Returns 0 or -errno. */
int setup_file_remove(const char *directory, const char *name) MUST_CHECK;

#endif
