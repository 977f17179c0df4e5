/* cluster_version.h - finds out which version of Kafka's protocol a cluster has. */
#ifndef TOOLS_KAFKA_CLUSTER_VERSION_H
#define TOOLS_KAFKA_CLUSTER_VERSION_H

#include <stddef.h>
#include <stdint.h>

#include "protocol/base/check.h"

/* Ask a broker for the cluster's feature level "metadata.version", over a connection without TLS
 * and authentication. Returns the level, 0 if the broker does not report it, or -1 if it does
 * not respond. */
int cluster_feature_level(const char *host, uint16_t port, int timeout_ms) MUST_CHECK;
/* Return the release of Kafka that introduced a feature level, such as "4.0"; NULL if unknown. */
const char *cluster_release(int level);

#endif
