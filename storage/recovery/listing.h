/* listing.h - the names of the files in a directory. */
#ifndef STORAGE_RECOVERY_LISTING_H
#define STORAGE_RECOVERY_LISTING_H

#include <stddef.h>

#include "storage/platform/disk.h"

/* A list of file names. A zeroed struct is an empty list. */
struct listing {
    char **names;
    size_t count, capacity;
};

/* Add a name. The listing takes ownership of it. */
void listing_add(struct listing *listing, char *name);
/* Add the names in a directory, in any order. Returns 0 or -errno. Call listing_done in any
 * case. */
int listing_read(struct listing *listing, struct disk *disk, const char *path);
bool listing_has(const struct listing *listing, const char *name);
void listing_done(struct listing *listing);

#endif
