/*
 * worker_pool.h - the workers that execute statements. A few of them wait for the next statement,
 * so that a short one need not wait for the start of a process.
 */
#ifndef BROKER_SQL_WORKER_POOL_H
#define BROKER_SQL_WORKER_POOL_H

#include "broker/sql/service.h"
#include "processors/isolation/statements/statement_worker.h"

struct sql_worker {
    struct statement_worker *process;
    struct work *thread; /* waits for the process, and answers it */

    /* ---- private ---- */
    struct sql_service *service;
    struct list link; /* in service->idle */
    struct timer timer;
    struct work_job ending;
    struct log_access access;
    struct sql_source source;
    struct sql_catalog catalog;
};

/* Take an idle worker, or create one. Returns 0 or -errno. */
int sql_worker_take(struct sql_service *service, struct sql_worker **ret) MUST_CHECK;
/* Keep a worker for a later statement, or end it if enough are idle. */
void sql_worker_give_back(struct sql_worker *worker);
/* End a worker, whose thread must have no job. It is freed later. */
void sql_worker_end(struct sql_worker *worker);
void sql_workers_stop(struct sql_service *service);

#endif
