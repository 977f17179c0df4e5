/*
 * infer.c - finds the columns of a topic, and the schemas of a registry, on a thread of its own.
 * See operation.h.
 */
#include "processors/sql/adhoc/infer.h"

#include <errno.h>
#include <stdio.h>

#include "broker/sql/operation.h"
#include "processors/sql/adhoc/registered.h"
#include "processors/sql/rows/written.h"
#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

struct inferring {
    struct operation *operation;
    void (*next)(struct operation *operation);
    struct work *worker;
    struct work_job job;
    struct out declaration; /* the new one; empty: it stays */
    int code;               /* of HTTP, if there is an error */
    char error[SQL_ERROR_SIZE];
};

static void inferred(struct work_job *job)
{
    struct inferring *inferring = container_of(job, struct inferring, job);
    struct operation *operation = inferring->operation;
    struct workers *workers = operation->service->workers;
    struct bytes text = bytes_of(inferring->declaration.data, inferring->declaration.len);
    workers->stop(workers, inferring->worker);
    if (text.len && !*inferring->error) {
        mem_free(operation->declaration);
        operation->declaration = mem_strndup((const char *)text.data, text.len);
    }
    if (*inferring->error)
        operation_fail(operation, inferring->code, "%s", inferring->error);
    else
        inferring->next(operation);
    out_done(&inferring->declaration);
    mem_free(inferring);
}

/* Execute `run` on a thread, and continue with `next`. */
static void start(struct operation *operation, void (*run)(struct work_job *job),
    void (*next)(struct operation *operation))
{
    struct workers *workers = operation->service->workers;
    struct inferring *inferring = mem_zalloc(1, sizeof(*inferring));
    int r = workers->start(workers, "millrace-sql", &inferring->worker);
    if (r) {
        operation_fail(operation, 503, "can't start a thread: %s", c_strerror(-r));
        mem_free(inferring);
        return;
    }
    inferring->operation = operation;
    inferring->next = next;
    inferring->job = (struct work_job){ .run = run, .done = inferred };
    work_submit(inferring->worker, &inferring->job);
}

/* ---- the columns of records ------------------------------------------------------------------ */

static void infer(struct work_job *job)
{
    struct inferring *inferring = container_of(job, struct inferring, job);
    const struct operation *operation = inferring->operation;
    int r = sql_infer(&operation->service->source.source, bytes_text(operation->topic),
        bytes_text(operation->name), bytes_text(operation->properties ? operation->properties : ""),
        &inferring->declaration);
    inferring->code = r == -ENODATA ? 400 : 503;
    if (r == -ENODATA)
        (void)snprintf(inferring->error, sizeof(inferring->error),
            "the topic %s has no records, so its columns are not known: declare them",
            operation->topic);
    else if (r)
        (void)snprintf(inferring->error, sizeof(inferring->error), "the topic %s can't be read: %s",
            operation->topic, c_strerror(-r));
}

void operation_infer(struct operation *operation, void (*next)(struct operation *operation))
{
    if (storage_topic(operation->service->broker->storage, bytes_text(operation->topic)))
        start(operation, infer, next);
    else
        operation_fail(operation, 404, "there is no topic %s", operation->topic);
}

/* ---- schema registries ----------------------------------------------------------------------- */

static void complete(struct work_job *job)
{
    struct inferring *inferring = container_of(job, struct inferring, job);
    const struct operation *operation = inferring->operation;
    struct sql_error error = { 0 };
    inferring->code = 400;
    if (!sql_registered(&operation->service->source.source, bytes_text(operation->declaration),
            &operation->service->ended, &inferring->declaration, &error))
        (void)snprintf(inferring->error, sizeof(inferring->error), "%s", error.text);
}

void operation_complete(struct operation *operation, void (*next)(struct operation *operation))
{
    start(operation, complete, next);
}

static void register_schema(struct work_job *job)
{
    struct inferring *inferring = container_of(job, struct inferring, job);
    const struct registry_schema *ignored;
    int status = sql_written_schema(inferring->operation->written->relations[0], &ignored,
        inferring->error, sizeof(inferring->error));
    inferring->code = status == -EIO ? 503 : status == -EEXIST ? 409 : 400;
    if (status == 0)
        *inferring->error = '\0';
}

void operation_register(struct operation *operation, void (*next)(struct operation *operation))
{
    registry_cancel_by(
        operation->written->relations[0]->schema.registry, &operation->service->ended);
    start(operation, register_schema, next);
}
