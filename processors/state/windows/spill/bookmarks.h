/*
 * bookmarks.h - the keys at which queries (store_read.h) continue. The cursor of a query is too
 * small for a key, so it holds a ticket. The oldest bookmarks are forgotten.
 */
#ifndef PROCESSORS_STATE_WINDOWS_SPILL_BOOKMARKS_H
#define PROCESSORS_STATE_WINDOWS_SPILL_BOOKMARKS_H

#include <stdint.h>

#include "protocol/base/bytes.h"

enum { BOOKMARKS_MAX = 64 };

/* A zeroed struct is valid and empty. */
struct bookmarks {
    struct bookmark {
        uint64_t ticket; /* 0: unused */
        struct out key;
    } marks[BOOKMARKS_MAX];
    uint64_t issued;
};

void bookmarks_done(struct bookmarks *bookmarks);
/* Return the key of a ticket; its data is NULL if the ticket is unknown. */
struct bytes bookmarks_get(const struct bookmarks *bookmarks, uint64_t ticket);
/* Keep a copy of `key` in place of the ticket `old`, if that is known. Returns the new ticket,
 * which is greater than any index of a row. */
uint64_t bookmarks_put(struct bookmarks *bookmarks, uint64_t old, struct bytes key);

#endif
