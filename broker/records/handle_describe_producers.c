/*
 * handle_describe_producers.c - DescribeProducers, version 0 (KIP-664): lists the idempotent
 * producers that write to a partition. If a producer has an open transaction, its row has the first
 * offset of the transaction.
 *
 * The response waits until all current records are durable, because they determine the state of the
 * producers.
 */
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

static bool describe_producers_count(void *context, const struct producer_state *producer)
{
    ++*(int32_t *)context;
    return true;
}

static bool describe_producers_add(void *context, const struct producer_state *producer)
{
    struct describe_producers_response_partition_response *row = context;
    row->active_producers[row->active_producers_count++] =
        (struct describe_producers_response_producer_state){
            .producer_id = producer->id,
            .producer_epoch = producer->epoch,
            .last_sequence = producer->last_sequence,
            .last_timestamp = producer->last_ms,
            .coordinator_epoch = producer->coordinator_epoch,
            .current_txn_start_offset = producer->first_offset,
        };
    return true;
}

/* Fills the row of a partition. Returns false if the request has failed. */
static bool describe_producers_partition(struct request *request, const struct topic *topic,
    int16_t fault, struct describe_producers_response_partition_response *row)
{
    struct log *log = topic ? topic_log(topic, row->partition_index) : NULL;
    int32_t count = 0;
    if (fault || !log) {
        row->error_code = fault ? fault : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        if (fault || !topic) /* Kafka sends no message if only the partition does not exist */
            row->error_message = response_error_text(row->error_code);
        return true;
    }
    log_each_producer(log, describe_producers_count, &count);
    row->active_producers =
        response_array(request, &describe_producers_response_producer_state_table, count);
    if (row->active_producers)
        log_each_producer(log, describe_producers_add, row);
    return row->active_producers;
}

void handle_describe_producers(struct request *request)
{
    const struct describe_producers_request *body = request->body;
    struct describe_producers_response *response = request->response;
    response->topics = response_array(
        request, &describe_producers_response_topic_response_table, body->topics_count);
    if (!response->topics)
        return;
    response->topics_count = body->topics_count;
    for (int32_t t = 0; t < body->topics_count; t++) {
        const struct describe_producers_request_topic_request *asked = &body->topics[t];
        struct describe_producers_response_topic_response *rows = &response->topics[t];
        struct topic *topic = response_topic(request, asked->name, NULL);
        int16_t fault = topic_name_fault(asked->name) ? KAFKA_ERROR_INVALID_TOPIC_EXCEPTION : 0;
        if (!fault && !request_may(request, OPERATION_READ, ACCESS_TOPIC, asked->name))
            fault = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
        rows->name = asked->name;
        rows->partitions_count = asked->partition_indexes_count;
        rows->partitions = response_array(
            request, &describe_producers_response_partition_response_table, rows->partitions_count);
        if (!rows->partitions)
            return;
        for (int32_t p = 0; p < rows->partitions_count; p++) {
            rows->partitions[p].partition_index = asked->partition_indexes[p];
            if (!describe_producers_partition(request, topic, fault, &rows->partitions[p]))
                return;
        }
    }
    request_depends(request, storage_appended_lsn(request->broker->storage));
    request_finish(request);
}
