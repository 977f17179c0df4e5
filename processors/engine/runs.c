/* Responds to the requests for bounded runs. See runs.h. */
#include "processors/engine/runs.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "processors/engine/engine.h"
#include "processors/engine/runner/runner.h"
#include "protocol/base/mem.h"

bool runs_has_finished(const struct processor *processor)
{
    bool finished = processor->state == PROCESSOR_RUNNING;
    for (size_t i = 0; finished && i < processor->runner_count; i++)
        finished = processor->runners[i]->state == RUNNER_FINISHED;
    return finished;
}

/* Return why a processor has failed, or NULL. */
static const char *failure(const struct processor *processor)
{
    if (processor->state == PROCESSOR_FAILED)
        return processor->reason;
    for (size_t i = 0; i < processor->runner_count; i++) {
        if (processor->runners[i]->state == RUNNER_FAILED)
            return processor->runners[i]->reason;
    }
    return NULL;
}

/* Return the status of a request: -EINPROGRESS if it must wait. */
static int check(const struct processors *owner, struct processors_load *load)
{
    int status = -ECANCELED;
    bool finished = true;
    (void)snprintf(load->error, sizeof(load->error), "it was unloaded");
    list_foreach (node, &owner->processors) {
        const struct processor *processor = list_entry(node, struct processor, link);
        if (!processor->instance || strcmp(processor->instance, load->run_name) != 0)
            continue;
        const char *reason = failure(processor);
        if (reason) {
            (void)snprintf(load->error, sizeof(load->error), "%s", reason);
            return -EIO;
        }
        /* Keep looking for a failed processor: this one may be paused behind it
         * (runner_pause.c). */
        finished &= runs_has_finished(processor);
        status = 0;
    }
    return finished ? status : -EINPROGRESS;
}

static void respond(struct processors_load *load, int status)
{
    char *name = load->run_name;
    list_remove(&load->link);
    load->done(load, status); /* may free the request */
    mem_free(name);
}

static void timer_fired(struct timer *timer)
{
    struct processors *owner = container_of(timer, struct processors, runs.timer);
    list_foreach_safe (node, following, &owner->runs.waiting) {
        struct processors_load *load = list_entry(node, struct processors_load, link);
        int status = check(owner, load);
        if (status != -EINPROGRESS)
            respond(load, status);
    }
}

void runs_init(struct runs *runs)
{
    list_init(&runs->waiting);
    runs->timer.fire = timer_fired;
}

void runs_done(struct processors *owner)
{
    timer_cancel(owner->platform->timers, &owner->runs.timer);
    list_foreach_safe (node, following, &owner->runs.waiting) {
        struct processors_load *load = list_entry(node, struct processors_load, link);
        list_remove(&load->link);
        mem_free(load->run_name);
    }
}

void runs_changed(struct processors *owner)
{
    if (!list_empty(&owner->runs.waiting))
        timer_set(owner->platform->timers, &owner->runs.timer,
            clock_monotonic_ns(owner->platform->clock));
}

void runs_wait(struct processors *owner, struct processors_load *load, const char *name)
{
    load->loaded_name = load->run_name = mem_strdup(name);
    list_append(&owner->runs.waiting, &load->link);
    if (load->started)
        load->started(load);
    runs_changed(owner);
}

void runs_stop(struct processors *owner)
{
    for (struct list *node; (node = list_first(&owner->runs.waiting));) {
        struct processors_load *load = list_entry(node, struct processors_load, link);
        (void)snprintf(load->error, sizeof(load->error),
            "the broker is stopping; the run continues when it starts again");
        respond(load, -ESHUTDOWN);
    }
}
