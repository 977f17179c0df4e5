/* The keys at which queries continue. See bookmarks.h. */
#include "processors/state/windows/spill/bookmarks.h"

#include <stddef.h>

#define FIRST_TICKET (UINT64_C(1) << 62)

void bookmarks_done(struct bookmarks *bookmarks)
{
    for (size_t i = 0; i < BOOKMARKS_MAX; i++)
        out_done(&bookmarks->marks[i].key);
}

struct bytes bookmarks_get(const struct bookmarks *bookmarks, uint64_t ticket)
{
    for (size_t i = 0; ticket && i < BOOKMARKS_MAX; i++) {
        const struct bookmark *mark = &bookmarks->marks[i];
        if (mark->ticket == ticket)
            return bytes_or_empty(bytes_of(mark->key.data, mark->key.len));
    }
    return bytes_of(NULL, 0);
}

uint64_t bookmarks_put(struct bookmarks *bookmarks, uint64_t old, struct bytes key)
{
    struct bookmark *mark = bookmarks->marks;
    for (size_t i = 1; i < BOOKMARKS_MAX && (!old || mark->ticket != old); i++) {
        struct bookmark *other = &bookmarks->marks[i];
        if (other->ticket < mark->ticket || (old && other->ticket == old))
            mark = other;
    }
    mark->key.len = 0;
    out_bytes(&mark->key, key.data, key.len);
    return mark->ticket = FIRST_TICKET + bookmarks->issued++;
}
