/* fetch.c - fetches records or a schema for a statement, on a separate thread. See service.h. */
#include "broker/sql/service.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

struct fetching {
    struct sql_service *service;
    struct sql_call *call;
    struct work *worker;
    struct work_job job;
};

static void fetch(struct work_job *job)
{
    const struct fetching *fetching = container_of(job, struct fetching, job);
    const struct sql_service *service = fetching->service;
    sql_execution_fetch(fetching->call->execution, &service->source.source, &service->ended);
}

static void fetched(struct work_job *job)
{
    struct fetching *fetching = container_of(job, struct fetching, job);
    struct workers *workers = fetching->service->workers;
    workers->stop(workers, fetching->worker);
    sql_call_continue(fetching->service, fetching->call);
    mem_free(fetching);
}

void sql_call_fetch(struct sql_service *service, struct sql_call *call)
{
    struct work *worker;
    int r = service->workers->start(service->workers, "millrace-sql", &worker);
    if (r) {
        sql_call_fail(call, 503, "can't start a thread: %s", c_strerror(-r));
        return;
    }
    struct fetching *fetching = mem_alloc(sizeof(*fetching));
    *fetching = (struct fetching){ service, call, worker, { .run = fetch, .done = fetched } };
    work_submit(worker, &fetching->job);
}
