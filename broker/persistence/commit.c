/* See commit.h. */
#include "broker/persistence/commit.h"

#include <errno.h>

#include "broker/request/broker.h"
#include "protocol/base/mem.h"

void commit_drop(struct commit *commit)
{
    if (!commit)
        return;
    list_remove(&commit->link);
    list_remove(&commit->mine);
    write_batch_done(&commit->writes);
    mem_free(commit);
}

static void commit_done(struct write_batch *writes)
{
    struct commit *commit = container_of(writes, struct commit, writes);
    struct request *request = commit->request;
    void (*done)(struct request *) = commit->done ? commit->done : request_finish;
    commit_forget(commit);
    commit_drop(commit);
    if (request)
        done(request);
}

struct commit *commit_create_background(struct broker *broker)
{
    struct commit *commit = mem_zalloc(1, sizeof(*commit));
    write_batch_init(&commit->writes, commit_done);
    commit->broker = broker;
    list_init(&commit->mine);
    list_init(&commit->link);
    return commit;
}

struct commit *commit_create(struct request *request)
{
    struct commit *commit = commit_create_background(request->broker);
    commit->request = request;
    return commit;
}

static void cancel_waiting(struct request *request)
{
    commit_forget(request->commit);
}

int commit_run(struct commit *commit)
{
    struct request *request = commit->request;
    int error = log_commit(commit->broker->storage, &commit->writes);
    if (error) {
        commit_drop(commit);
        return error;
    }
    list_append(&commit->broker->commits, &commit->link);
    if (request)
        request->committed = true;
    if (request && !commit->done) {
        request->commit = commit;
        request->cancel = cancel_waiting;
    }
    return 0;
}

int commit_run_or_park(struct commit *commit, void (*again)(struct request *request))
{
    struct request *request = commit->request; /* commit_run frees the commit after an error */
    if (commit->writes.put_count == 0 && commit->writes.append_count == 0) {
        commit_drop(commit);
        request_finish(request);
        return 0;
    }
    int status = commit_run(commit);
    if (status != -EAGAIN)
        return status ? status : 1;
    request_park(request, again);
    return 0;
}

void commit_forget(struct commit *commit)
{
    if (!commit)
        return;
    if (commit->request)
        commit->request->commit = NULL;
    commit->request = NULL;
    list_remove(&commit->mine);
}

void commits_destroy(struct broker *broker)
{
    struct list *node;
    while ((node = list_first(&broker->commits)))
        commit_drop(list_entry(node, struct commit, link));
}
