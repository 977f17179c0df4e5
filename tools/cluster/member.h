/*
 * member.h - the membership of this process in the consumer group of one processor.
 *
 * The members subscribe to NAME.checkpoints, which has a partition for each task, and fetch
 * nothing. The assignment is cooperative and sticky, so a rebalance stops only the tasks that move.
 * Only the main thread calls these functions.
 */
#ifndef CLUSTER_MEMBER_H
#define CLUSTER_MEMBER_H

#include "tools/cluster/worker.h"

struct member {
    struct job_processor *processor;
    struct session session;
    pthread_mutex_t *lock;   /* protects `workers`, which other threads read */
    struct worker **workers; /* by task number; NULL: the task does not run in this process */
    bool joined;
    bool assigned; /* the group has assigned tasks to it, even if none */
    bool lingers;  /* it has left, but its client can't be destroyed: the process must exit */
    bool failed;   /* the processor has failed; the reason was logged */
    bool stuck;    /* a plugin callback hangs, so the process must exit without waiting for it */
    int bad_layouts;
    bool trim_refused;
};

/* Create the client. Returns an exit code. Call member_close in any case. */
int member_open(
    struct member *member, struct job_processor *processor, pthread_mutex_t *lock) MUST_CHECK;
/* Join the group. The processor must have its layout. Returns an exit code. */
int member_join(struct member *member) MUST_CHECK;
/* Handle rebalances and errors, and check whether a worker has failed or hangs. */
void member_poll(struct member *member, int64_t passed_ms);
/* Restart the tasks if partitions were added to one of the processor's topics. */
void member_check_layout(struct member *member);
/* Delete the records of the processor's internal outputs that all readers have processed. `all` is
 * the array with the member of each processor of the job. */
void member_trim(struct member *member, const struct member *all);
/* Ask all workers to stop. */
void member_stop(struct member *member);
/* Wait for the workers, and leave the group. */
void member_close(struct member *member);

#endif
