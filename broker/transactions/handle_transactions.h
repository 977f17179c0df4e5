/*
 * handle_transactions.h - error codes that the handlers of transactional requests share.
 */
#ifndef BROKER_TRANSACTIONS_HANDLE_TRANSACTIONS_H
#define BROKER_TRANSACTIONS_HANDLE_TRANSACTIONS_H

#include <stdint.h>

#include "protocol/base/bytes.h"

struct request;

/* Translates an error code for old request versions: returns INVALID_PRODUCER_EPOCH instead of
 * PRODUCER_FENCED if `version` is lower than `knows_fenced`, the first version that has
 * PRODUCER_FENCED. Returns all other codes unchanged. */
int16_t transaction_code_for(int16_t code, int16_t version, int16_t knows_fenced);
/* Returns the Kafka error code for a status of transaction_coordinator_step. */
int16_t transaction_code_of(int status);
/* Checks that the client may add offsets of the group to the transaction. Returns 0 or a Kafka
 * authorization error. */
int16_t transaction_offsets_refusal(
    const struct request *request, struct bytes transactional_id, struct bytes group);

#endif
