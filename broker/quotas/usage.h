/*
 * usage.h - how much each client uses of its quotas: a table of rates with a memory limit.
 *
 * A row exists for each kind of quota and each user and client id (or address) that has a limit of
 * that kind. A row that was not used for USAGE_IDLE_MS is removed. If the table needs more than
 * USAGE_BYTES_MAX, the rows that were not used for the longest time are removed; their clients
 * begin again with a rate of 0.
 */
#ifndef BROKER_QUOTAS_USAGE_H
#define BROKER_QUOTAS_USAGE_H

#include "broker/quotas/quota.h"
#include "broker/quotas/rate.h"
#include "protocol/base/list.h"
#include "protocol/base/tree.h"

enum {
    USAGE_BYTES_MAX = 4 << 20,
    USAGE_IDLE_MS = 3600 * 1000,
};

struct usage {
    struct tree_node node;
    struct list link; /* in table->by_use */
    enum quota_kind kind;
    struct bytes first, second; /* user and client id, or only an address; empty: shared */
    int64_t used_ms;
    int64_t throttled_ms; /* sum of the times for which clients were throttled */
    struct bucket bucket; /* for QUOTA_MUTATION */
    struct rate *rate;    /* for all other kinds */
    size_t size;          /* bytes that count for USAGE_BYTES_MAX */
};

struct usage_table {
    struct tree by_key;
    struct list by_use; /* struct usage, least recently used first */
    size_t bytes;
    struct rate_window window;
};

void usage_table_init(struct usage_table *table, const struct rate_window *window);
void usage_table_done(struct usage_table *table);
/* Return the row of a client, and create the row if needed. The pointer is valid until the next
 * call. */
struct usage *usage_get(struct usage_table *table, enum quota_kind kind, struct bytes first,
    struct bytes second, int64_t now_ms);

#endif
