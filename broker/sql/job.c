/* job.c - see job.h. */
#include "broker/sql/job.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "broker/sql/follow.h"
#include "broker/sql/worker_pool.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

/* After a longer statement its worker ends. That returns all its memory, and the start of another
 * one costs little in comparison. */
enum { SHORT_MS = 250 };

static int64_t now_ns(const struct sql_job *job)
{
    return clock_monotonic_ns(job->service->broker->platform->clock);
}

static void begin_timing(struct sql_job *job)
{
    job->since_ns = now_ns(job);
    int64_t left_ms = job->limit_ms - job->used_ns / CLOCK_NS_PER_MS;
    timer_set(job->service->broker->platform->timers, &job->timer,
        clock_after_ms(job->since_ns, left_ms > 0 ? left_ms : 0));
}

void sql_job_set_aside(struct sql_job *job)
{
    struct sql_service *service = job->service;
    service->running_count -= job->counted;
    job->counted = false;
    if (!list_empty(&service->queue))
        service->source.wake(service->source.context); /* for sql_jobs_turn */
}

static void let_go(struct sql_job *job, bool reusable)
{
    if (job->worker && reusable)
        sql_worker_give_back(job->worker);
    else if (job->worker)
        sql_worker_end(job->worker);
    job->worker = NULL;
    sql_job_set_aside(job);
}

/* Pass the reply to the owner. */
static void finish(struct sql_job *job)
{
    timer_cancel(job->service->broker->platform->timers, &job->timer);
    job->used_ns += now_ns(job) - job->since_ns;
    job->state = JOB_RESTING;
    job->request.text = bytes_of(NULL, 0); /* these belong to the first call */
    job->request.files = NULL;
    list_remove(&job->link);
    list_append(&job->service->jobs, &job->link);
    if (job->cancelled == -ETIMEDOUT)
        sql_reply_fail(&job->reply, -ETIMEDOUT,
            "the query has taken too long: its limit is %" PRId64
            " ms; this option raises it: --timeout",
            job->limit_ms);
    else if (job->cancelled)
        sql_reply_fail(&job->reply, -ECANCELED, "cancelled");
    if (!job->reply.more)
        let_go(job, !job->cancelled && job->used_ns < SHORT_MS * CLOCK_NS_PER_MS);
    job->done(job);
}

static void run(struct work_job *work)
{
    struct sql_job *job = container_of(work, struct sql_job, work);
    statement_worker_run(job->worker->process, &job->request, &job->reply);
}

static void ran(struct work_job *work)
{
    finish(container_of(work, struct sql_job, work));
}

static void submit(struct sql_job *job)
{
    job->state = JOB_RUNNING;
    job->work = (struct work_job){ .run = run, .done = ran };
    work_submit(job->worker->thread, &job->work);
}

void sql_job_next(struct sql_job *job)
{
    begin_timing(job);
    if (job->cancelled)
        finish(job);
    else
        submit(job);
}

void sql_jobs_turn(struct sql_service *service)
{
    while (service->running_count < SQL_RUNNING_MAX && !list_empty(&service->queue)) {
        struct sql_job *job = list_entry(list_pop(&service->queue), struct sql_job, link);
        list_append(&service->jobs, &job->link);
        int r = sql_worker_take(service, &job->worker);
        if (r) {
            sql_reply_fail(
                &job->reply, -EIO, "can't start a worker for the statement: %s", c_strerror(-r));
            finish(job);
            continue;
        }
        job->counted = true;
        service->running_count++;
        job->request.now_ms = clock_wall_ms(service->broker->platform->clock);
        submit(job);
    }
}

/* ---- cancelling ------------------------------------------------------------------------------ */

static void cancel(struct sql_job *job, int status)
{
    if (!job->cancelled)
        job->cancelled = status;
    if (job->state == JOB_RUNNING)
        statement_worker_kill(job->worker->process);
    else if (job->state == JOB_QUEUED)
        finish(job);
}

void sql_job_cancel(struct sql_job *job)
{
    cancel(job, -ECANCELED);
}

static void time_over(struct timer *timer)
{
    cancel(container_of(timer, struct sql_job, timer), -ETIMEDOUT);
}

void sql_jobs_stop(struct sql_service *service)
{
    while (!list_empty(&service->queue))
        sql_job_cancel(list_entry(list_first(&service->queue), struct sql_job, link));
    list_foreach (node, &service->jobs)
        sql_job_cancel(list_entry(node, struct sql_job, link));
    sql_workers_stop(service);
}

/* ---- create and free ------------------------------------------------------------------------- */

void sql_job_start(
    struct sql_service *service, struct sql_call *call, void (*done)(struct sql_job *job))
{
    struct sql_job *job = call->job = mem_zalloc(1, sizeof(*job));
    job->done = done;
    job->owner = call;
    job->service = service;
    job->timer.fire = time_over;
    job->limit_ms = call->timeout_ms ? call->timeout_ms : SQL_TIMEOUT_MS;
    (void)snprintf(
        job->follow, sizeof(job->follow), SQL_FOLLOW_PREFIX "%" PRIu64, ++service->last_id);
    job->request =
        (struct sql_request){ .rows_max = call->rows_max ? call->rows_max : SQL_PAGE_ROWS,
            .as_text = call->as_text,
            .text = bytes_of(call->text.data, call->end),
            .files = call->files,
            .follow = job->follow,
            .memory_max = call->memory_max ? call->memory_max : SQL_MEMORY_DEFAULT };
    list_append(&service->queue, &job->link);
    begin_timing(job);
    if (service->stopping)
        sql_job_cancel(job);
    else
        sql_jobs_turn(service);
}

void sql_job_free(struct sql_job *job)
{
    if (!job)
        return;
    CHECK(job->state == JOB_RESTING);
    let_go(job, false);
    list_remove(&job->link);
    sql_reply_done(&job->reply);
    mem_free(job);
}
