/*
 * quotas.h - throttles clients according to the quotas in the store.
 *
 * A client over a quota gets its response at once, with a throttle time, and then its connection is
 * not read for that time (connection_throttle). request_finish and request_drop call
 * `broker->charge`, which counts every request. That pointer is NULL while no client has a quota.
 * Handlers call the functions below where a quota changes what they do.
 *
 * For the quota request_percentage, the time of a request is the time that its handler runs on the
 * event loop.
 */
#ifndef BROKER_QUOTAS_QUOTAS_H
#define BROKER_QUOTAS_QUOTAS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/quotas/usage.h"

struct broker;
struct request;

struct quotas {
    /* For each kind of quota, a bit mask of the entity forms (see form_of) that have such a limit.
     * Checking the mask avoids most lookups in the store. */
    uint32_t forms[QUOTA_KINDS];
    struct usage_table clients;
    struct usage_table mutations; /* measured over controller.quota.window.* */
};

struct quotas *quotas_create(struct broker *broker);
void quotas_destroy(struct quotas *quotas);
/* Reload the quotas from the store. Call this after each change. */
void quotas_changed(struct broker *broker);

/* Return how many bytes of records a Fetch may return, so that the client is not over its quota for
 * longer than a window. */
int64_t quotas_fetch_max(const struct request *request);
/* Charge the record bytes of a Fetch to the client's quota. If the client is over a quota, returns
 * false and does not charge the bytes. The response must then have no records. */
bool quotas_allow_fetch(struct request *request, size_t bytes);

/* Charge the record bytes of a ShareFetch to the client's quota. The client has already acquired
 * the records, so they are always sent, and throttling happens afterwards. */
void quotas_count_fetch(struct request *request, size_t bytes);

/* Charge partitions that the request creates or deletes to the client's quota. Returns false if the
 * caller must refuse the change with THROTTLING_QUOTA_EXCEEDED. Older request versions do not have
 * this error, so their clients are only throttled. */
bool quotas_allow_mutation(struct request *request, int32_t partitions);
/* Refund the partitions that were charged for this request. Call this function before the request
 * is handled again from the start. */
void quotas_restart_mutations(struct request *request);

/* Charge a new connection to the quota of its IP address, which must be numeric. Returns 0 if the
 * connection is allowed. Otherwise returns how many milliseconds the caller must wait before it
 * closes the connection. */
int64_t quotas_refuse_connection(struct broker *broker, const char *address);

#endif
