/* describe_cluster.h - the operations on the cluster that Metadata and DescribeCluster return. */
#ifndef BROKER_TOPICS_DESCRIBE_CLUSTER_H
#define BROKER_TOPICS_DESCRIBE_CLUSTER_H

#include <stdint.h>

struct request;

/* Return the operations that the client may perform on the cluster, as bits. Returns 0 if the
 * client may not describe the cluster. */
int32_t describe_cluster_operations(const struct request *request);

#endif
