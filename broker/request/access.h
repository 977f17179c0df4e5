/*
 * access.h - checks whether the client of a request may perform an operation on a resource.
 *
 * A handler calls these functions before it reads or changes the resource, and responds to a
 * refusal with the error code of Kafka's handler. Without an authorizer every client may perform
 * all operations.
 *
 * Refusals are logged (client_log.h). Where a refusal is routine, use a function with "quietly" in
 * its name: to filter a list, or before another check that may still allow the request.
 */
#ifndef BROKER_REQUEST_ACCESS_H
#define BROKER_REQUEST_ACCESS_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/request/acl_operation.h"
#include "protocol/base/bytes.h"

struct request;

/* The name of the only resource of the type ACCESS_CLUSTER. */
#define ACCESS_CLUSTER_NAME "kafka-cluster"

/* Types of resources, with Kafka's numbers. */
enum access_type {
    ACCESS_TOPIC = 2,
    ACCESS_GROUP = 3,
    ACCESS_CLUSTER = 4,
    ACCESS_TRANSACTIONAL_ID = 5,
    ACCESS_DELEGATION_TOKEN = 6,
    ACCESS_USER = 7,
};

/* Return whether the client may perform an operation, such as OPERATION_READ, on a resource. */
bool request_may(
    const struct request *request, int32_t operation, enum access_type type, struct bytes name);
/* Return whether the client may perform an operation on the cluster. */
bool request_may_on_cluster(const struct request *request, int32_t operation);
/* Like request_may and request_may_on_cluster, but without logging. */
bool request_may_quietly(
    const struct request *request, int32_t operation, enum access_type type, struct bytes name);
bool request_may_on_cluster_quietly(const struct request *request, int32_t operation);
/* Return whether the client may perform an operation on at least one resource of a type. The
 * resource does not have to exist. */
bool request_may_on_any(const struct request *request, int32_t operation, enum access_type type);
/* Return the operations that the client may perform on a resource, as OPERATION_* bits. Responses
 * report this value as "authorized operations". */
int32_t request_operations(const struct request *request, enum access_type type, struct bytes name);
/* Return the operations that the client may perform on the cluster. */
int32_t request_operations_on_cluster(const struct request *request);

#endif
