/*
 * Remembers where the queries of a store with rows on disk continue. See spill.h.
 *
 * A key does not fit into a struct state_cursor. So the last positions are kept here, and the
 * cursor has a hash of its position. A query whose position was replaced by QUERIES newer ones, or
 * was lost by a restart, begins again.
 */
#include <xxhash.h>

#include "processors/state/spill/spill_internal.h"
#include "protocol/base/mem.h"

enum { QUERIES = 1024, CURSOR_HASH = 0, CURSOR_KIND = 2 };
#define KIND_SPILLED UINT64_MAX /* no cursor of a store in memory has this value */

struct spill_query {
    uint64_t hash; /* 0: unused */
    struct state_cursor origin, within;
    struct out key;
};

struct spill_position spill_query_resume(
    const struct store_spill *spill, const struct store_read *read)
{
    if (read->cursor.at[CURSOR_KIND] != KIND_SPILLED)
        return (struct spill_position){ .origin = read->cursor };
    for (size_t i = 0; spill->queries && i < QUERIES; i++) {
        const struct spill_query *query = &spill->queries[i];
        if (query->hash && query->hash == read->cursor.at[CURSOR_HASH])
            return (
                struct spill_position){ query->origin, spill_bytes(&query->key), query->within };
    }
    return (struct spill_position){ 0 };
}

void spill_query_pause(
    struct store_spill *spill, struct store_read *read, const struct spill_position *position)
{
    const struct state_cursor cursors[] = { position->origin, position->within };
    struct spill_query query = { .origin = position->origin, .within = position->within };
    if (!spill->queries)
        spill->queries = mem_zalloc(QUERIES, sizeof(*spill->queries));
    spill_copy(&query.key, position->key);
    query.hash = 1 | XXH3_64bits_withSeed(position->key.data, position->key.len,
                         XXH3_64bits(cursors, sizeof(cursors)));
    struct spill_query *oldest = &spill->queries[spill->next_query++ % QUERIES];
    out_done(&oldest->key);
    *oldest = query;
    read->cursor =
        (struct state_cursor){ { [CURSOR_HASH] = query.hash, [CURSOR_KIND] = KIND_SPILLED } };
}

void spill_queries_free(struct store_spill *spill)
{
    for (size_t i = 0; spill->queries && i < QUERIES; i++)
        out_done(&spill->queries[i].key);
    mem_free(spill->queries);
}
