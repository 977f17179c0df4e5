/* metrics.h - serves the figures of the tasks that run in this process to Prometheus. */
#ifndef CLUSTER_METRICS_H
#define CLUSTER_METRICS_H

#include "tools/cluster/member.h"

/* A zeroed struct is closed. */
struct job_metrics {
    const struct member *members;
    size_t member_count;
    pthread_t thread;
    int fd;
    bool listens, serves;
};

/* Listen at the address of --metrics. Returns an exit code. */
int job_metrics_listen(struct job_metrics *metrics, const struct job_options *options) MUST_CHECK;
/* Start a thread that answers requests. The members must have joined their groups. Returns an exit
 * code. */
int job_metrics_serve(
    struct job_metrics *metrics, const struct member *members, size_t count) MUST_CHECK;
void job_metrics_close(struct job_metrics *metrics);

#endif
