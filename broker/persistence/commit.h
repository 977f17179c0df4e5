/*
 * commit.h - one write batch that the broker writes to the write-ahead log. A "commit" is always
 * such a write batch here, and not the OffsetCommit of a consumer.
 *
 *   create → fill commit->writes (write_batch_put, ...) → commit_run, or commit_drop
 *
 * A commit is freed when its write batch is done, or when commit_run returns an error. Commits in
 * flight are in broker->commits. In a simulated crash their write batches are never done, and
 * commits_destroy frees them.
 */
#ifndef BROKER_PERSISTENCE_COMMIT_H
#define BROKER_PERSISTENCE_COMMIT_H

#include "broker/request/request.h"
#include "storage/storage.h"

struct commit {
    struct write_batch writes;
    struct broker *broker;
    struct request *request; /* the request that waits for the commit, or NULL */
    /* Optional callback for a request with several commits. If set, it is called instead of
     * request_finish. The handler must then call commit_forget when the request is cancelled. */
    void (*done)(struct request *request);
    struct list mine; /* link for a list that the handler keeps; unlinked before `done` runs */
    struct list link; /* in broker->commits */
};

/* Create an empty commit for a request. The commit finishes the request when the write batch is as
 * durable as its topics and acks require. A successful commit_run replaces request->cancel. */
struct commit *commit_create(struct request *request);
/* Create an empty commit for which no request waits. */
struct commit *commit_create_background(struct broker *broker);
/* Pass the write batch to log_commit, and return log_commit's result. On success the commit exists
 * at least until the next turn of the event loop. On an error the commit is freed. */
int commit_run(struct commit *commit) MUST_CHECK;
/* Run a commit for which a request waits. Returns
 *
 *   1    the write batch is in flight, and the request waits for it
 *   0    the write batch was empty and the request is finished, or the write-ahead log is full and
 *        the request is parked until `again` is called. It may already be freed: return at once.
 *   < 0  another error of log_commit: set it in the response and finish the request */
int commit_run_or_park(struct commit *commit, void (*again)(struct request *request)) MUST_CHECK;
/* Free a commit that was not run. NULL is allowed. */
void commit_drop(struct commit *commit);
/* Detach the commit from its request, so that the commit no longer finishes the request. Use this
 * when the request is cancelled or does not wait. NULL is allowed. */
void commit_forget(struct commit *commit);

/* Free all commits in flight. Call this function only if their write batches will never
 * complete. */
void commits_destroy(struct broker *broker);

#endif
