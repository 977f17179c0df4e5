/*
 * handle_transaction_offsets.c - TxnOffsetCommit (versions 0-5): adds offsets to an open
 * transaction. They become the group's committed offsets when the transaction is committed, and are
 * deleted when it is aborted.
 *
 * The transaction checks the producer id and epoch. If the request names a member, the group checks
 * that member (KIP-447). Up to version 4, the client must first add the group to the transaction
 * with AddOffsetsToTxn; since version 5, TxnOffsetCommit itself adds the group. One write batch
 * contains all offsets and the new state of the transaction.
 *
 * While the offsets are pending, OffsetFetch returns UNSTABLE_OFFSET_COMMIT to clients that require
 * stable offsets.
 *
 * If the write-ahead log is full, the request waits for space (request_park) and is then handled
 * again. If the connection closes before the response, the offsets stay in the transaction.
 */
#include <errno.h>

#include "broker/groups/group_coordinator.h"
#include "broker/groups/handle_groups.h"
#include "broker/persistence/commit.h"
#include "broker/persistence/mutation.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/transactions/handle_transactions.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

struct addition {
    struct topic_partition partition;
    struct transaction_event event;
    struct transaction_effects effects;
    size_t cost; /* sum of the results of transaction_put_offset */
    struct write_batch *writes;
    struct group *group;
    struct group_offset_client client;
};

/* Return the error code to send for an error of a group. TxnOffsetCommit has generations but no
 * member epochs, so STALE_MEMBER_EPOCH becomes ILLEGAL_GENERATION. */
static int16_t classic_generation_error(int16_t error)
{
    return error == KAFKA_ERROR_STALE_MEMBER_EPOCH ? KAFKA_ERROR_ILLEGAL_GENERATION : error;
}

static int16_t transaction_offset_add(struct request *request, struct addition *addition,
    const struct topic *topic, const struct txn_offset_commit_request_partition *asked)
{
    const struct txn_offset_commit_request *body = request->body;
    if (asked->committed_metadata.len > (size_t)request->broker->config->offset_metadata_max_bytes)
        return KAFKA_ERROR_OFFSET_METADATA_TOO_LARGE;
    int16_t error =
        addition->client.by_partition
            ? classic_generation_error(addition->group->operations->check_commit_partition(
                  addition->group, &addition->client, &topic->id, asked->partition_index))
            : KAFKA_ERROR_NONE;
    if (error)
        return error;
    struct committed_offset offset = {
        .offset = asked->committed_offset,
        .leader_epoch = asked->committed_leader_epoch,
        .commit_ms = clock_wall_ms(request->broker->platform->clock),
        .metadata = asked->committed_metadata.data ? asked->committed_metadata : bytes_of("", 0),
    };
    addition->cost += transaction_put_offset(addition->writes, body->producer_id, body->group_id,
        &topic->id, asked->partition_index, &offset);
    return KAFKA_ERROR_NONE;
}

/* Fill the response with a row for each partition of the request. If `error` is set, every row gets
 * that error. Otherwise a row gets an error only if its partition does not exist or the client
 * lacks permission. Adds the number of rows without an error to *valid. Returns false if the
 * request has failed. */
static bool transaction_offsets_fill(struct request *request, int16_t error, int32_t *valid)
{
    const struct txn_offset_commit_request *body = request->body;
    struct txn_offset_commit_response *response = request->response;
    response->topics =
        response_array(request, &txn_offset_commit_response_topic_table, body->topics_count);
    if (!response->topics)
        return false;
    response->topics_count = body->topics_count;
    for (int32_t t = 0; t < body->topics_count; t++) {
        const struct txn_offset_commit_request_topic *asked = &body->topics[t];
        struct txn_offset_commit_response_topic *row = &response->topics[t];
        int16_t fault = error;
        if (!fault && !request_may(request, OPERATION_READ, ACCESS_TOPIC, asked->name))
            fault = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
        const struct topic *topic = fault ? NULL : response_topic(request, asked->name, NULL);
        row->name = asked->name;
        row->partitions = response_array(
            request, &txn_offset_commit_response_partition_table, asked->partitions_count);
        if (!row->partitions)
            return false;
        row->partitions_count = asked->partitions_count;
        for (int32_t p = 0; p < asked->partitions_count; p++) {
            int32_t index = asked->partitions[p].partition_index;
            bool known = topic && topic_log(topic, index);
            row->partitions[p].partition_index = index;
            row->partitions[p].error_code =
                fault || known ? fault : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
            *valid += !row->partitions[p].error_code;
        }
    }
    return true;
}

/* Add the offsets of all partitions that have no error yet to the write batch. */
static void transaction_offsets_add(struct request *request, struct addition *addition)
{
    const struct txn_offset_commit_request *body = request->body;
    struct txn_offset_commit_response *response = request->response;
    for (int32_t t = 0; t < body->topics_count; t++) {
        const struct txn_offset_commit_request_topic *asked = &body->topics[t];
        const struct topic *topic = response_topic(request, asked->name, NULL);
        for (int32_t p = 0; topic && p < asked->partitions_count; p++) {
            int16_t *error = &response->topics[t].partitions[p].error_code;
            if (!*error)
                *error = transaction_offset_add(request, addition, topic, &asked->partitions[p]);
        }
    }
}

/* Set `error` for every partition that has no error yet, and send the response. */
static void transaction_offsets_refuse(struct request *request, int16_t error)
{
    struct txn_offset_commit_response *response = request->response;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            if (!response->topics[t].partitions[p].error_code)
                response->topics[t].partitions[p].error_code = error;
    request_finish(request);
}

static int16_t transaction_offsets_check_group(struct request *request, struct addition *addition)
{
    const struct txn_offset_commit_request *body = request->body;
    struct group_coordinator *coordinator = request->broker->groups;
    struct group *group = group_coordinator_find(coordinator, body->group_id);
    if (!group && body->generation_id >= 0)
        return KAFKA_ERROR_ILLEGAL_GENERATION;
    if (!group)
        group = group_coordinator_find_or_create(coordinator, body->group_id, GROUP_CLASSIC);
    if (!group)
        return KAFKA_ERROR_POLICY_VIOLATION; /* too many groups; clients do not retry this error */
    addition->group = group;
    addition->client = (struct group_offset_client){ .member_id = body->member_id,
        .instance_id = body->group_instance_id,
        .epoch = body->generation_id,
        .version = request->version,
        .transactional = true };
    if (MUTANT(TRANSACTION_OFFSETS_OF_ANY_MEMBER))
        return KAFKA_ERROR_NONE;
    return classic_generation_error(group->operations->check_commit(
        group, &addition->client, clock_monotonic_ns(request->broker->platform->clock)));
}

/* Return the error code that Kafka sends in a TxnOffsetCommit response for an error of the
 * transaction. */
static int16_t transaction_offsets_error(const struct request *request, int16_t code)
{
    if (code == KAFKA_ERROR_TRANSACTION_ABORTABLE && request->version < 4)
        return KAFKA_ERROR_INVALID_TXN_STATE;
    return transaction_code_for(code, 0, 1);
}

static int16_t transaction_offsets_check(struct request *request, struct addition *addition)
{
    const struct txn_offset_commit_request *body = request->body;
    if (!group_id_valid(body->group_id))
        return KAFKA_ERROR_INVALID_GROUP_ID;
    if (body->transactional_id.len == 0)
        return KAFKA_ERROR_INVALID_REQUEST;
    addition->partition = transaction_offsets_partition(body->group_id);
    addition->event = (struct transaction_event){
        .kind = request->version >= 5 ? TRANSACTION_ADD : TRANSACTION_VERIFY,
        .protocol = request->version >= 5 ? TRANSACTION_V2 : TRANSACTION_V1,
        .producer_id = body->producer_id,
        .epoch = body->producer_epoch,
        .partitions = &addition->partition,
        .partition_count = 1,
    };
    const struct transaction *transaction =
        transaction_coordinator_find(request->broker->transactions, body->transactional_id);
    if (!transaction)
        return KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING;
    struct transaction_effects effects;
    transaction_step(
        transaction, &addition->event, clock_wall_ms(request->broker->platform->clock), &effects);
    int16_t code = transaction_offsets_error(request, effects.error);
    return code ? code : transaction_offsets_check_group(request, addition);
}

static void transaction_offsets_commit(
    struct request *request, struct addition *addition, struct commit *commit)
{
    const struct txn_offset_commit_request *body = request->body;
    struct transaction_coordinator *transactions = request->broker->transactions;
    int status = transaction_coordinator_fill(transactions, body->transactional_id,
        &addition->event, addition->cost, &commit->writes, &addition->effects);
    if (status < 0) {
        commit_drop(commit);
        transaction_offsets_refuse(request, transaction_code_of(status));
        return;
    }
    status = commit_run_or_park(commit, handle_txn_offset_commit);
    if (status > 0)
        transaction_coordinator_apply(
            transactions, body->transactional_id, &addition->event, &addition->effects);
    if (status < 0)
        transaction_offsets_refuse(request, status == -EMSGSIZE
                                                ? KAFKA_ERROR_INVALID_COMMIT_OFFSET_SIZE
                                                : KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE);
}

void handle_txn_offset_commit(struct request *request)
{
    const struct txn_offset_commit_request *body = request->body;
    struct addition addition = { .cost = 0 };
    int32_t valid = 0;
    int16_t error = transaction_offsets_refusal(request, body->transactional_id, body->group_id);
    if (!transaction_offsets_fill(request, error, &valid))
        return;
    if (valid == 0) {
        request_finish(request);
        return;
    }
    error = transaction_offsets_check(request, &addition);
    if (error) {
        transaction_offsets_refuse(request, error);
        return;
    }
    struct commit *commit = commit_create(request);
    addition.writes = &commit->writes;
    transaction_offsets_add(request, &addition);
    if (addition.cost > 0) {
        transaction_offsets_commit(request, &addition, commit);
        return;
    }
    commit_drop(commit);
    request_finish(request);
}
