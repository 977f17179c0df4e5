/*
 * handle_init_producer_id.c - InitProducerId (versions 0-6): gives a producer its producer id and
 * epoch.
 *
 * Without a transactional id every request gets a new producer id with epoch 0. As in Kafka, this
 * is so even if the request has the producer's old id (versions 3 and up). The producer then
 * restarts its sequence numbers.
 *
 * With a transactional id the epoch rises, which fences earlier producers. An open transaction is
 * aborted first, and the client retries after CONCURRENT_TRANSACTIONS. A producer that sends its id
 * and epoch (versions 3 and up, KIP-360) recovers from an error without losing its id.
 *
 * Two-phase commit (version 6, KIP-939) is refused, as Kafka 4.3 does with its default settings.
 */
#include <errno.h>
#include <string.h>

#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/request.h"
#include "broker/transactions/handle_transactions.h"
#include "broker/transactions/producer_ids.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

static void init_idempotent(struct request *request)
{
    struct init_producer_id_response *response = request->response;
    int64_t id;
    uint64_t lsn;
    int error = producer_ids_next(request->broker->producer_ids, &id, &lsn);
    if (error == -EAGAIN) {
        request_park(request, init_idempotent);
        return;
    }
    response->error_code = request_error_of(error);
    if (!error) {
        response->producer_id = id;
        response->producer_epoch = 0;
        request_depends(request, lsn);
    }
    request_finish(request);
}

static int16_t init_transactional_error(const struct request *request)
{
    const struct init_producer_id_request *body = request->body;
    if (body->transactional_id.len == 0 ||
        memchr(body->transactional_id.data, '\0', body->transactional_id.len))
        return KAFKA_ERROR_INVALID_REQUEST;
    if (body->enable2_pc)
        return KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    if (body->keep_prepared_txn)
        return KAFKA_ERROR_UNSUPPORTED_VERSION;
    if (body->transaction_timeout_ms <= 0 ||
        body->transaction_timeout_ms > request->broker->config->transaction_max_timeout_ms)
        return KAFKA_ERROR_INVALID_TRANSACTION_TIMEOUT;
    return KAFKA_ERROR_NONE;
}

static void init_transactional(struct request *request)
{
    const struct init_producer_id_request *body = request->body;
    struct init_producer_id_response *response = request->response;
    struct transaction_event event = { .kind = TRANSACTION_INIT,
        .producer_id = body->producer_id,
        .epoch = body->producer_epoch,
        .timeout_ms = body->transaction_timeout_ms };
    struct transaction_effects effects = {
        .error = init_transactional_error(request), .producer_id = -1, .epoch = -1
    };
    if (!effects.error) {
        uint64_t lsn;
        int status = transaction_coordinator_step(
            request->broker->transactions, body->transactional_id, &event, &effects, &lsn);
        if (status == -EAGAIN) {
            request_park(request, init_transactional);
            return;
        }
        if (status)
            effects.error = transaction_code_of(status);
        request_depends(request, lsn);
    }
    response->error_code = transaction_code_for(effects.error, request->version, 4);
    response->producer_id = effects.error ? -1 : effects.producer_id;
    response->producer_epoch = effects.error ? -1 : effects.epoch;
    request_finish(request);
}

/* Returns 0 if the client may get a producer id, or else a Kafka authorization error. Without a
 * transactional id, the right to write to any topic suffices. */
static int16_t init_access_error(const struct request *request)
{
    const struct init_producer_id_request *body = request->body;
    if (body->transactional_id.data)
        return request_may(
                   request, OPERATION_WRITE, ACCESS_TRANSACTIONAL_ID, body->transactional_id)
                   ? KAFKA_ERROR_NONE
                   : KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return request_may_on_cluster_quietly(request, OPERATION_IDEMPOTENT_WRITE) ||
                   request_may_on_any(request, OPERATION_WRITE, ACCESS_TOPIC)
               ? KAFKA_ERROR_NONE
               : KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
}

void handle_init_producer_id(struct request *request)
{
    const struct init_producer_id_request *body = request->body;
    struct init_producer_id_response *response = request->response;
    int16_t error = init_access_error(request);
    if (!error && (body->producer_id == -1) != (body->producer_epoch == -1))
        error = KAFKA_ERROR_INVALID_REQUEST;
    if (error) {
        response->error_code = error;
        response->producer_epoch = -1;
        request_finish(request);
        return;
    }
    if (body->transactional_id.data)
        init_transactional(request);
    else
        init_idempotent(request);
}
