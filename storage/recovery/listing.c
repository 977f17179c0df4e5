/* The names of the files in a directory. See listing.h. */
#include "storage/recovery/listing.h"

#include "protocol/base/mem.h"

void listing_add(struct listing *listing, char *name)
{
    mem_grow(listing->names, &listing->capacity, listing->count + 1);
    listing->names[listing->count++] = name;
}

static void add_name(void *listing, const char *name)
{
    listing_add(listing, mem_strdup(name));
}

int listing_read(struct listing *listing, struct disk *disk, const char *path)
{
    return disk->table->list(disk, path, add_name, listing);
}

bool listing_has(const struct listing *listing, const char *name)
{
    for (size_t i = 0; i < listing->count; i++) {
        if (strcmp(listing->names[i], name) == 0)
            return true;
    }
    return false;
}

void listing_done(struct listing *listing)
{
    for (size_t i = 0; i < listing->count; i++)
        mem_free(listing->names[i]);
    mem_free(listing->names);
    *listing = (struct listing){ 0 };
}
