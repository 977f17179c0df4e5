/*
 * jwks_source.h - the keys that verify the tokens of one listener. They are read at the start, and
 * then periodically, from the configured file or URL.
 *
 * All functions run on the event loop. The keys are read on the thread pool, except at the start.
 * If a read fails, the earlier keys stay in use, and the read is retried later. A JWKS without a
 * usable key does not count as a failure: its provider has withdrawn the earlier keys.
 */
#ifndef BROKER_AUTHENTICATION_JWKS_SOURCE_H
#define BROKER_AUTHENTICATION_JWKS_SOURCE_H

#include <stdatomic.h>

#include "broker/authentication/jwks.h"
#include "broker/config/config.h"
#include "storage/platform/platform.h"

/* One version of the keys. It is reference-counted, because jobs use it during a refresh. */
struct jwks_version {
    struct jwks keys;
    uint32_t references;
};
void jwks_version_unref(struct jwks_version *version);

struct jwks_source {
    const struct listener_config *listener;
    struct jwks_version *version;
    /* Called after each attempt to read the keys. */
    void (*updated)(struct jwks_source *source);
    void *context; /* for the owner's use */

    /* private to jwks_source.c */
    struct platform *platform;
    struct timer timer;
    struct work_job job;
    bool reading; /* `job` is running and owns the next three fields */
    bool is_jwks; /* the text was read, and `result` has its keys, if any */
    struct jwks result;
    struct out why;
    uint32_t failures; /* failed attempts since the last success */
    int64_t read_ns;   /* when the last attempt ended */
    atomic_bool stopping;
};

/* Read the keys for the first time, blocking for up to JWKS_TIMEOUT_MS. Before the call, zero the
 * struct and set `listener`. Returns 0, or logs the reason and returns -ENOKEY. */
int jwks_source_open(struct jwks_source *source, struct platform *platform) MUST_CHECK;
/* Start to read the keys again, because a token names an unknown key. Returns true if `updated`
 * will be called, and false if the keys were read less than JWKS_UNKNOWN_MS ago. */
bool jwks_source_refresh(struct jwks_source *source) MUST_CHECK;
/* Stop refreshing, and abort a running transfer. */
void jwks_source_stop(struct jwks_source *source);
/* Free the keys. Call this only after the thread pool has finished or dropped its jobs. Accepts a
 * zeroed struct. */
void jwks_source_done(struct jwks_source *source);

enum {
    JWKS_TIMEOUT_MS = 10000, /* timeout of an HTTP request */
    JWKS_UNKNOWN_MS = 10000,
};

#endif
