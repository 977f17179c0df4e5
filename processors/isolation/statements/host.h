/* host.h - answers what a worker asks of the catalog and the logs, on a thread of the broker. */
#ifndef PROCESSORS_ISOLATION_STATEMENTS_HOST_H
#define PROCESSORS_ISOLATION_STATEMENTS_HOST_H

#include "processors/isolation/child.h"
#include "processors/sql/adhoc/source.h"
#include "processors/sql/catalog/catalog.h"

struct host {
    /* Set by the caller; the rest must be zeroed. The source must have begin_read. */
    const struct child *child;
    const struct sql_catalog *catalog;
    const struct sql_source *source;

    /* ---- private ---- */
    struct host_read *reads; /* begun, or in use by the worker */
    size_t read_count, read_capacity;
    size_t begun_count;
    struct out head, data;
};

/* Handle an ASK. Returns 0, -EBADMSG, or an error of the socket. */
int host_answer(struct host *host, struct bytes message) MUST_CHECK;
/* End all reads, and free all memory. The host can be used again afterwards. */
void host_clear(struct host *host);

#endif
