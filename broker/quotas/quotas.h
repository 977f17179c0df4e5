/*
 * quotas.h - throttles clients according to the quotas in the store.
 *
 * A client over a quota gets its response at once, with a throttle time, and then its connection is
 * not read for that time (connection_throttle). request_finish and request_drop call
 * `broker->charge`, which counts every request; it is NULL while no client has a quota. Handlers
 * call the functions below where a quota changes what they do.
 *
 * The time of requests is the time for which the event loop runs their handlers.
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
    /* For each kind, a bit mask of the entity forms (see form_of) that have a limit; 0: none. It
     * saves most lookups in the store. */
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
/* Count the records of a Fetch. Returns false if the response must have none, because the client is
 * over a quota. Then the records are not counted. */
bool quotas_allow_fetch(struct request *request, size_t bytes);

/* Count records that a ShareFetch returns. The client has acquired them, so it gets them, and is
 * throttled afterwards. */
void quotas_count_fetch(struct request *request, size_t bytes);

/* Count partitions that the request creates or deletes. Returns false if the client is over its
 * quota and the version of the request has the error THROTTLING_QUOTA_EXCEEDED: then refuse the
 * change. Clients of older versions are only throttled. */
bool quotas_allow_mutation(struct request *request, int32_t partitions);
/* Refund the mutations that the request has counted, because it starts again. */
void quotas_restart_mutations(struct request *request);

/* Count a new connection. Returns 0, or for how many milliseconds the connection must be held
 * before it is closed. `address` is numeric. */
int64_t quotas_refuse_connection(struct broker *broker, const char *address);

#endif
