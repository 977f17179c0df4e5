/*
 * handle_transactions.c - AddPartitionsToTxn (versions 0-5), AddOffsetsToTxn (0-4) and EndTxn
 * (0-5).
 *
 *   request ──▶ event ──▶ transaction_coordinator_step ──▶ response, once its changes are durable
 *
 * If the write-ahead log is full, the request waits for space and is then handled again from the
 * start. This repeats events that have already succeeded, but their repetition changes nothing.
 *
 * Clients send AddPartitionsToTxn up to version 3. Versions 4 and up are for brokers: a request can
 * name several transactions, and it can ask for a check only, without adding partitions.
 */
#include <errno.h>
#include <string.h>

#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/transactions/handle_transactions.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

int16_t transaction_code_for(int16_t code, int16_t version, int16_t knows_fenced)
{
    return code == KAFKA_ERROR_PRODUCER_FENCED && version < knows_fenced
               ? KAFKA_ERROR_INVALID_PRODUCER_EPOCH
               : code;
}

int16_t transaction_code_of(int status)
{
    switch (status) {
    case 0: return KAFKA_ERROR_NONE;
    /* Too many ids or partitions: return a code after which clients do not retry, because a retry
     * would not help. */
    case -E2BIG: return KAFKA_ERROR_POLICY_VIOLATION;
    default: return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    }
}

/* ---- AddPartitionsToTxn -------------------------------------------------------------------- */

struct addition {
    struct bytes id;
    struct transaction_event event;
    const struct add_partitions_to_txn_request_topic *topics;
    int32_t topic_count;
    bool refused; /* a partition cannot be added, so no partition is added */
    struct add_partitions_to_txn_response_topic_result *results;
};

/* Looks up a topic whose partitions the client wants to add. Returns 0, or the Kafka error code for
 * all partitions of the topic. Internal topics are refused, because clients may not write to them.
 * Versions 4 and up come only from brokers; their right is checked once for the whole request, not
 * here. */
static int16_t addition_find_topic(
    struct request *request, struct bytes name, const struct topic **ret_topic)
{
    *ret_topic = NULL;
    bool of_client = request->version < 4;
    if (of_client && !request_may(request, OPERATION_WRITE, ACCESS_TOPIC, name))
        return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    *ret_topic = response_topic(request, name, NULL);
    if (!*ret_topic)
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    if (!(*ret_topic)->is_virtual)
        return KAFKA_ERROR_NONE;
    return of_client ? KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED : KAFKA_ERROR_INVALID_TOPIC_EXCEPTION;
}

/* Allocates the result rows, which list the partitions of the request. Returns false if the request
 * has failed. */
static bool addition_alloc_results(struct request *request, struct addition *addition)
{
    addition->results = response_array(
        request, &add_partitions_to_txn_response_topic_result_table, addition->topic_count);
    for (int32_t t = 0; addition->results && t < addition->topic_count; t++) {
        const struct add_partitions_to_txn_request_topic *asked = &addition->topics[t];
        struct add_partitions_to_txn_response_topic_result *result = &addition->results[t];
        result->name = asked->name;
        result->results_by_partition = response_array(request,
            &add_partitions_to_txn_response_partition_result_table, asked->partitions_count);
        if (!result->results_by_partition)
            return false;
        result->results_by_partition_count = asked->partitions_count;
        for (int32_t p = 0; p < asked->partitions_count; p++)
            result->results_by_partition[p].partition_index = asked->partitions[p];
    }
    return addition->results != NULL;
}

/* Collects the event's partitions, and sets the errors of partitions that cannot be added. Returns
 * false if the request has failed. */
static bool addition_check_partitions(struct request *request, struct addition *addition)
{
    size_t count = 0;
    for (int32_t t = 0; t < addition->topic_count; t++)
        count += (size_t)addition->topics[t].partitions_count;
    struct topic_partition *partitions = request_alloc(request, count * sizeof(*partitions) + 1);
    if (!partitions)
        return false;
    addition->event.partitions = partitions;
    for (int32_t t = 0; t < addition->topic_count; t++) {
        struct add_partitions_to_txn_response_topic_result *result = &addition->results[t];
        const struct topic *topic;
        int16_t error = addition_find_topic(request, result->name, &topic);
        for (int32_t p = 0; p < result->results_by_partition_count; p++) {
            int32_t index = result->results_by_partition[p].partition_index;
            if (!error && topic_log(topic, index)) {
                partitions[addition->event.partition_count++] =
                    (struct topic_partition){ topic->id, index };
                continue;
            }
            result->results_by_partition[p].partition_error_code =
                error ? error : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
            addition->refused = true;
        }
    }
    return true;
}

/* Sets the error `code` for every partition that has no error yet. */
static void addition_set_error(struct addition *addition, int16_t code)
{
    for (int32_t t = 0; t < addition->topic_count; t++) {
        struct add_partitions_to_txn_response_topic_result *result = &addition->results[t];
        for (int32_t p = 0; p < result->results_by_partition_count; p++)
            if (!result->results_by_partition[p].partition_error_code)
                result->results_by_partition[p].partition_error_code = code;
    }
}

/* Sets TRANSACTION_ABORTABLE for the partitions that are not in the transaction. */
static void addition_report_missing(struct request *request, struct addition *addition)
{
    const struct transaction *transaction =
        transaction_coordinator_find(request->broker->transactions, addition->id);
    size_t next = 0;
    for (int32_t t = 0; t < addition->topic_count; t++) {
        struct add_partitions_to_txn_response_topic_result *result = &addition->results[t];
        for (int32_t p = 0; p < result->results_by_partition_count; p++)
            if (!transaction_has_partition(transaction, &addition->event.partitions[next++]))
                result->results_by_partition[p].partition_error_code =
                    KAFKA_ERROR_TRANSACTION_ABORTABLE;
    }
}

/* Applies the event of one transaction and fills its result rows. Sets *ret_failed if the request
 * has failed. Returns -EAGAIN if the write-ahead log is full, and 0 otherwise. */
static int addition_run(struct request *request, struct addition *addition, bool *ret_failed)
{
    struct transaction_effects effects;
    uint64_t lsn;
    *ret_failed = !addition_alloc_results(request, addition);
    if (*ret_failed)
        return 0;
    if (request->version < 4 &&
        !request_may(request, OPERATION_WRITE, ACCESS_TRANSACTIONAL_ID, addition->id)) {
        addition_set_error(addition, KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
        return 0;
    }
    *ret_failed = !addition_check_partitions(request, addition);
    if (*ret_failed)
        return 0;
    if (addition->id.len == 0 || addition->refused) {
        addition_set_error(addition, addition->id.len == 0 ? KAFKA_ERROR_INVALID_REQUEST
                                                           : KAFKA_ERROR_OPERATION_NOT_ATTEMPTED);
        return 0;
    }
    int status = transaction_coordinator_step(
        request->broker->transactions, addition->id, &addition->event, &effects, &lsn);
    if (status == -EAGAIN)
        return status;
    int16_t code = status ? transaction_code_of(status) : effects.error;
    request_depends(request, lsn);
    if (code == KAFKA_ERROR_TRANSACTION_ABORTABLE)
        addition_report_missing(request, addition);
    else
        addition_set_error(addition, transaction_code_for(code, request->version, 2));
    return 0;
}

static void add_partitions_v3(struct request *request)
{
    const struct add_partitions_to_txn_request *body = request->body;
    struct add_partitions_to_txn_response *response = request->response;
    struct addition addition = { .id = body->v3_and_below_transactional_id,
        .event = { .kind = TRANSACTION_ADD,
            .protocol = TRANSACTION_V1,
            .producer_id = body->v3_and_below_producer_id,
            .epoch = body->v3_and_below_producer_epoch },
        .topics = body->v3_and_below_topics,
        .topic_count = body->v3_and_below_topics_count };
    bool failed;
    if (addition_run(request, &addition, &failed) == -EAGAIN) {
        request_park(request, handle_add_partitions_to_txn);
        return;
    }
    response->results_by_topic_v3_and_below = addition.results;
    response->results_by_topic_v3_and_below_count = body->v3_and_below_topics_count;
    if (!failed)
        request_finish(request);
}

static void add_partitions_v4(struct request *request)
{
    const struct add_partitions_to_txn_request *body = request->body;
    struct add_partitions_to_txn_response *response = request->response;
    if (!request_may_on_cluster(request, OPERATION_CLUSTER_ACTION)) {
        response->error_code = KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
        request_finish(request);
        return;
    }
    response->results_by_transaction = response_array(
        request, &add_partitions_to_txn_response_result_table, body->transactions_count);
    if (!response->results_by_transaction)
        return;
    response->results_by_transaction_count = body->transactions_count;
    for (int32_t i = 0; i < body->transactions_count; i++) {
        const struct add_partitions_to_txn_request_transaction *asked = &body->transactions[i];
        struct addition addition = { .id = asked->transactional_id,
            .event = { .kind = asked->verify_only ? TRANSACTION_VERIFY : TRANSACTION_ADD,
                .protocol = TRANSACTION_V2,
                .producer_id = asked->producer_id,
                .epoch = asked->producer_epoch },
            .topics = asked->topics,
            .topic_count = asked->topics_count };
        bool failed;
        if (addition_run(request, &addition, &failed) == -EAGAIN) {
            request_park(request, handle_add_partitions_to_txn);
            return;
        }
        if (failed)
            return;
        response->results_by_transaction[i].transactional_id = asked->transactional_id;
        response->results_by_transaction[i].topic_results = addition.results;
        response->results_by_transaction[i].topic_results_count = asked->topics_count;
    }
    request_finish(request);
}

void handle_add_partitions_to_txn(struct request *request)
{
    if (request->version < 4)
        add_partitions_v3(request);
    else
        add_partitions_v4(request);
}

/* ---- AddOffsetsToTxn, EndTxn --------------------------------------------------------------- */

/* Applies the event and commits its changes. ret_effects->error is an error code of the newest
 * request version; the caller translates it for older versions. Returns false if the write-ahead
 * log is full. The request is then parked, and `again` is called when there is space. */
static bool transaction_run_event(struct request *request, struct bytes id,
    struct transaction_event *event, void (*again)(struct request *request),
    struct transaction_effects *ret_effects)
{
    uint64_t lsn;
    if (id.len == 0) {
        *ret_effects = (struct transaction_effects){
            .error = KAFKA_ERROR_INVALID_REQUEST, .producer_id = -1, .epoch = -1
        };
        return true;
    }
    int status =
        transaction_coordinator_step(request->broker->transactions, id, event, ret_effects, &lsn);
    if (status == -EAGAIN) {
        request_park(request, again);
        return false;
    }
    if (status)
        *ret_effects = (struct transaction_effects){
            .error = transaction_code_of(status), .producer_id = -1, .epoch = -1
        };
    request_depends(request, lsn);
    return true;
}

int16_t transaction_offsets_refusal(
    const struct request *request, struct bytes transactional_id, struct bytes group)
{
    if (!request_may(request, OPERATION_WRITE, ACCESS_TRANSACTIONAL_ID, transactional_id))
        return KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return request_may(request, OPERATION_READ, ACCESS_GROUP, group)
               ? KAFKA_ERROR_NONE
               : KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
}

void handle_add_offsets_to_txn(struct request *request)
{
    const struct add_offsets_to_txn_request *body = request->body;
    struct add_offsets_to_txn_response *response = request->response;
    struct topic_partition part = transaction_offsets_partition(body->group_id);
    struct transaction_event event = { .kind = TRANSACTION_ADD,
        .protocol = TRANSACTION_V1,
        .producer_id = body->producer_id,
        .epoch = body->producer_epoch,
        .partitions = &part,
        .partition_count = 1 };
    struct transaction_effects effects;
    response->error_code =
        transaction_offsets_refusal(request, body->transactional_id, body->group_id);
    if (response->error_code) {
        request_finish(request);
        return;
    }
    if (!transaction_run_event(
            request, body->transactional_id, &event, handle_add_offsets_to_txn, &effects))
        return;
    response->error_code = transaction_code_for(effects.error, request->version, 2);
    request_finish(request);
}

void handle_end_txn(struct request *request)
{
    const struct end_txn_request *body = request->body;
    struct end_txn_response *response = request->response;
    struct transaction_event event = { .kind = TRANSACTION_END,
        .protocol = request->version >= 5 ? TRANSACTION_V2 : TRANSACTION_V1,
        .producer_id = body->producer_id,
        .epoch = body->producer_epoch,
        .committed = body->committed };
    struct transaction_effects effects;
    if (!request_may(request, OPERATION_WRITE, ACCESS_TRANSACTIONAL_ID, body->transactional_id)) {
        response->error_code = KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        request_finish(request);
        return;
    }
    if (!transaction_run_event(request, body->transactional_id, &event, handle_end_txn, &effects))
        return;
    response->error_code = transaction_code_for(effects.error, request->version, 2);
    if (request->version >= 5) {
        response->producer_id = effects.producer_id;
        response->producer_epoch = effects.epoch;
    }
    request_finish(request);
}
