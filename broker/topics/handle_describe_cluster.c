/*
 * handle_describe_cluster.c - DescribeCluster, versions 0 to 2: returns the cluster id and this
 * node, with the address that the client's listener advertises.
 */
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/topics/describe_cluster.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

enum { ENDPOINT_BROKERS = 1, ENDPOINT_CONTROLLERS = 2 };

int32_t describe_cluster_operations(const struct request *request)
{
    return request_may_on_cluster(request, OPERATION_DESCRIBE)
               ? request_operations_on_cluster(request)
               : 0;
}

static int16_t describe_cluster_endpoint_code(const struct request *request, int8_t type)
{
    if (request->version == 0)
        return KAFKA_ERROR_INVALID_REQUEST;
    return type == ENDPOINT_CONTROLLERS ? KAFKA_ERROR_MISMATCHED_ENDPOINT_TYPE
                                        : KAFKA_ERROR_UNSUPPORTED_ENDPOINT_TYPE;
}

void handle_describe_cluster(struct request *request)
{
    const struct describe_cluster_request *body = request->body;
    struct describe_cluster_response *response = request->response;
    const struct broker_config *config = request->broker->config;
    if (body->endpoint_type != ENDPOINT_BROKERS) {
        response->error_code = describe_cluster_endpoint_code(request, body->endpoint_type);
        response->error_message = response_text(request,
            "endpoint type %d is not supported: this is a broker (type 1)", body->endpoint_type);
        request_finish(request);
        return;
    }
    struct describe_cluster_response_broker *self =
        response_array(request, &describe_cluster_response_broker_table, 1);
    if (!self)
        return;
    self->broker_id = config->node_id;
    self->host = request_advertised_host(request);
    self->port = request_advertised_port(request);
    if (config->rack)
        self->rack = bytes_text(config->rack);
    response->brokers = self;
    response->brokers_count = 1;
    response->cluster_id = bytes_text(broker_cluster_id(request->broker));
    response->controller_id = config->node_id;
    if (body->include_cluster_authorized_operations)
        response->cluster_authorized_operations = describe_cluster_operations(request);
    request_finish(request);
}
