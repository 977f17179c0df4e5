/* remote.h - the catalog and the logs of the broker, as a worker sees them: each call is a message.
 * Several threads can use them at the same time. */
#ifndef PROCESSORS_ISOLATION_STATEMENTS_REMOTE_H
#define PROCESSORS_ISOLATION_STATEMENTS_REMOTE_H

#include "processors/isolation/worker_self.h"
#include "processors/sql/adhoc/source.h"
#include "processors/sql/catalog/catalog.h"

struct remote {
    struct sql_catalog catalog;
    struct sql_source source;
    const struct worker_self *self;
    pthread_mutex_t lock; /* held from sending a message until its answer is received */
    atomic_uint_fast64_t last_id;
};

void remote_init(struct remote *remote, const struct worker_self *self);
void remote_done(struct remote *remote);

#endif
