/* spill_internal.h - the inside of a struct store_spill, for the files of this folder. */
#ifndef PROCESSORS_STATE_SPILL_SPILL_INTERNAL_H
#define PROCESSORS_STATE_SPILL_SPILL_INTERNAL_H

#include "processors/state/spill/spill.h"
#include "protocol/base/random.h"

enum { SPILL_PARTS = 32 };

/* A place in the changelog. */
struct spill_mark {
    int64_t offset; /* all later records are at this offset or later */
    int64_t bytes;  /* size of all earlier records */
};

/* A range of the changelog, which ends where the next one begins. */
struct spill_part {
    struct spill_mark begin;
    int64_t newest; /* the greatest time of its rows */
};

/* What a restart needs. The meta data of the map is this struct, as it is in memory, followed by
 * spill.expire_from and spill.rewrite_from. */
struct spill_state {
    int64_t version;
    int64_t oldest, newest;      /* bounds of the times of the rows that can expire, and of all */
    int64_t pass_oldest;         /* becomes `oldest` when expiry has visited all rows */
    int64_t row_bytes;           /* estimated size of the records of all rows in the map */
    int64_t put_rows, put_bytes; /* number and size of all rows that were ever written */

    struct spill_part parts[SPILL_PARTS]; /* the needed changelog, oldest first */
    int64_t part_count;
    struct spill_mark end;
    int64_t rewriting;               /* 1 while the rows are written again */
    struct spill_mark rewrite_begin; /* the changelog is needed from here on after that */
    int64_t rewrite_bytes;           /* size of the rows that were visited */

    int64_t expire_from_len;
};

/* What spill_rewrite has done in this write batch. */
struct spill_rewritten {
    bool valid;    /* it was called, and was not undone */
    bool done;     /* it has reached the end of the map; otherwise `from` is the next key */
    size_t credit; /* the next value of spill.credit */
    size_t visited, written; /* in bytes */
    int64_t newest;
    struct out from;
};

struct spill_filter {
    uint64_t *words; /* NULL: there is no filter */
    size_t word_count;
    size_t deleted; /* rows that were deleted since it was created */
    bool complete;  /* otherwise it has only the groups before `from` */
    struct out from;
    size_t misses; /* reads that it might have spared, since the last step of building */
};

struct spill_query;

struct store_spill {
    struct state_store *store;
    struct disk_map *map;
    struct spill_spec spec;
    struct spill_state state;
    struct out expire_from, rewrite_from; /* the keys at which these passes continue */
    int64_t now, live_from;               /* times before live_from have expired */
    size_t credit;                        /* bytes that spill_rewrite may visit */
    struct spill_rewritten rewritten;
    struct spill_filter filter;
    struct spill_query *queries; /* a ring; NULL until a query pauses */
    size_t next_query;
    bool flushing;
    size_t flushed;              /* keys that this flush has written */
    struct random random;        /* chooses the samples for state.row_bytes */
    struct out key, high, value; /* memory for one call of the map */
};

/* Return the content of a buffer, which is never null. */
static inline struct bytes spill_bytes(const struct out *out)
{
    return bytes_or_empty(bytes_of(out->data, out->len));
}
static inline void spill_copy(struct out *to, struct bytes from)
{
    to->len = 0;
    out_bytes(to, from.data, from.len);
}
/* Return the name of the group of a key. */
static inline struct bytes spill_group(const struct store_spill *spill, struct bytes key)
{
    size_t suffix = spill->spec.group_suffix;
    return bytes_of(key.data, key.len < suffix ? 0 : key.len - suffix);
}
/* Return whether a row has expired by its own time. */
static inline bool spill_is_gone(const struct store_spill *spill, int64_t time)
{
    return !spill->spec.versions && time < spill->live_from;
}

/* Return the key of a row in the map. It is valid until the next call. */
struct bytes spill_map_key(struct store_spill *spill, struct bytes key);
/* Visit about `visits` rows, and delete those that have expired. */
void spill_delete_expired(struct store_spill *spill, size_t visits);

/* Drop the oldest parts of the changelog if all their rows have expired. */
void spill_log_expire(struct store_spill *spill);
/* Begin to write the rows again if the changelog is too long. The map must have all rows. */
void spill_log_flushed(struct store_spill *spill);

/* Return false if a group certainly has no rows. */
bool spill_filter_passes(const struct store_spill *spill, struct bytes group);
/* Note a read of a group that has passed, and that has found nothing or may find nothing. */
void spill_filter_missed(struct store_spill *spill, struct bytes group);
/* Drop the filter if it is outdated, at the end of a flush. */
void spill_filter_flushed(struct store_spill *spill);
void spill_filter_add(struct store_spill *spill, struct bytes key);
void spill_filter_free(struct store_spill *spill);
void spill_queries_free(struct store_spill *spill);

#endif
