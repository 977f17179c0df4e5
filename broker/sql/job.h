/*
 * job.h - lets a worker execute a statement, within the statement's time.
 *
 * At most SQL_RUNNING_MAX jobs have a worker, apart from those of open cursors. The others wait in
 * a queue. A job keeps its worker while its reply has `more`.
 */
#ifndef BROKER_SQL_JOB_H
#define BROKER_SQL_JOB_H

#include "broker/sql/service.h"

struct sql_job {
    /* The owner may change these between two replies. */
    void (*done)(struct sql_job *job); /* called for each reply; may free the job */
    void *owner;
    struct sql_request request;

    struct sql_service *service;
    struct sql_reply reply; /* has two more statuses of its own: -ETIMEDOUT and -ENOMEM */
    char follow[SQL_FOLLOW_NAME_SIZE]; /* see sql_request.follow */

    /* ---- private ---- */
    struct list link; /* in service->queue or service->jobs */
    enum { JOB_QUEUED, JOB_RUNNING, JOB_RESTING } state;
    struct sql_worker *worker;
    bool counted;  /* in service->running_count */
    int cancelled; /* -ECANCELED or -ETIMEDOUT; otherwise 0 */
    struct work_job work;
    struct timer timer;
    int64_t limit_ms, used_ns, since_ns;
};

/* Create call->job, with the call as its owner, and start it. `done` can run before this
 * returns. */
void sql_job_start(
    struct sql_service *service, struct sql_call *call, void (*done)(struct sql_job *job));
/* Compute the next reply, after one with `more`. `done` can run before this returns. */
void sql_job_next(struct sql_job *job);
/* Let a job keep its worker without keeping others in the queue. The caller limits these jobs. */
void sql_job_set_aside(struct sql_job *job);
/* Make the reply that is awaited, or else the next one, a failure. `done` can run before this
 * returns. */
void sql_job_cancel(struct sql_job *job);
/* Free a job that awaits no reply. Accepts NULL. */
void sql_job_free(struct sql_job *job);
/* Start jobs from the queue. Call this in each turn of the event loop. */
void sql_jobs_turn(struct sql_service *service);
void sql_jobs_stop(struct sql_service *service);

#endif
