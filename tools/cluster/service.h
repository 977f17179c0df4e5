/*
 * service.h - `millrace process run FILE -b CLUSTER`: runs processors on a Kafka cluster until a
 * signal arrives. Several such processes share the tasks. See README.md.
 */
#ifndef CLUSTER_SERVICE_H
#define CLUSTER_SERVICE_H

#include "tools/cluster/job.h"

/* Returns an exit code: EXIT_DONE after SIGINT and SIGTERM. */
int service_run(const struct job_options *options) MUST_CHECK;

#endif
