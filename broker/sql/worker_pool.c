/* worker_pool.c - see worker_pool.h. */
#include "broker/sql/worker_pool.h"

#include "protocol/base/mem.h"

enum { IDLE_MAX = 2, IDLE_MS = 60000 };

static void end_process(struct work_job *job)
{
    statement_worker_stop(container_of(job, struct sql_worker, ending)->process);
}

static void process_ended(struct work_job *job)
{
    struct sql_worker *worker = container_of(job, struct sql_worker, ending);
    struct sql_service *service = worker->service;
    service->workers->stop(service->workers, worker->thread);
    log_source_turn(&service->source); /* returns the buffers to the shared memory */
    statement_worker_destroy(worker->process);
    mem_free(worker);
}

void sql_worker_end(struct sql_worker *worker)
{
    worker->ending = (struct work_job){ .run = end_process, .done = process_ended };
    work_submit(worker->thread, &worker->ending);
}

static struct sql_worker *leave_pool(struct sql_worker *worker)
{
    list_remove(&worker->link);
    worker->service->idle_count--;
    timer_cancel(worker->service->broker->platform->timers, &worker->timer);
    return worker;
}

static void idle_too_long(struct timer *timer)
{
    sql_worker_end(leave_pool(container_of(timer, struct sql_worker, timer)));
}

void sql_worker_give_back(struct sql_worker *worker)
{
    struct sql_service *service = worker->service;
    const struct platform *platform = service->broker->platform;
    if (service->stopping || service->idle_count >= IDLE_MAX) {
        sql_worker_end(worker);
        return;
    }
    list_prepend(&service->idle, &worker->link);
    service->idle_count++;
    timer_set(platform->timers, &worker->timer,
        clock_monotonic_ns(platform->clock) + IDLE_MS * CLOCK_NS_PER_MS);
}

void sql_workers_stop(struct sql_service *service)
{
    list_foreach_safe (node, next, &service->idle)
        sql_worker_end(leave_pool(list_entry(node, struct sql_worker, link)));
}

int sql_worker_take(struct sql_service *service, struct sql_worker **ret)
{
    if (service->idle_count) {
        *ret = leave_pool(list_entry(list_first(&service->idle), struct sql_worker, link));
        return 0;
    }
    struct sql_worker *worker = mem_zalloc(1, sizeof(*worker));
    worker->service = service;
    worker->timer.fire = idle_too_long;
    worker->access.source = &service->source;
    worker->source = log_access_source(&worker->access);
    worker->catalog = log_source_catalog(&service->source);
    int r = statement_worker_create(service->broker->config->processors_program, &worker->catalog,
        &worker->source, &worker->process);
    if (r == 0) {
        worker->access.buffers = statement_worker_buffers(worker->process);
        r = service->workers->start(service->workers, "millrace-sql", &worker->thread);
        if (r)
            statement_worker_destroy(worker->process);
    }
    if (r)
        mem_free(worker);
    else
        *ret = worker;
    return r;
}
