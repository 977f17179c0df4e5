/*
 * handle_produce.c - Produce, versions 3 to 13: appends record batches to partitions.
 *
 *   request ──▶ VALIDATE ──▶ COMMIT ──▶ response when the records are durable
 *
 *   VALIDATE  Check each batch, and recompress it if the topic wants another codec. Small batches
 *             are validated immediately, large ones on the thread pool (validation.h).
 *   COMMIT    Append the batches with log_commit, one write batch after the other. If the
 *             write-ahead log is full, the request waits for space and then continues.
 *
 * With acks=0 there is no response. Each partition has a separate result: an error in one partition
 * does not affect the other partitions.
 *
 * Order: the Produce requests of a connection are committed in the order in which they came. A
 * request that is validated early waits until the requests before it are committed. Requests of
 * different connections have no order.
 *
 * Write batches: up to APPENDS_MAX partitions are appended with one write batch, which is atomic.
 * The rest goes into further write batches. A record batch that is too large for a write batch is
 * first written to a segment of its own (storage/write/large_batch.h).
 *
 * Idempotent producers: the sequence of a batch is checked immediately before its commit, since the
 * producer's state may change while the request waits. A write batch has at most one record batch
 * per partition, so that each check sees all earlier batches. For a duplicate, the response has the
 * base offset of the original batch, and is sent when the original batch is durable.
 *
 * Transactions: all transactional batches of a request belong to one producer and to the
 * transactional id of the request.
 *   - Up to version 11 the transaction must contain the partition already (AddPartitionsToTxn).
 *     With transaction.partition.verification.enable=false this is not checked: records in a
 *     partition that was never added stay uncommitted until an administrator ends their
 *     transaction (WriteTxnMarkers).
 *   - Since version 12 (KIP-890) Produce adds the partition to the transaction, in the write batch
 *     that appends the records.
 *
 * Access: the client needs the right to write to each topic, and to the transactional id. A topic
 * that the client may not write to gets TOPIC_AUTHORIZATION_FAILED, even if the topic does not
 * exist. An unknown topic id, however, always gets UNKNOWN_TOPIC_ID.
 *
 * acks=all waits for this node only: it is the only replica, and min.insync.replicas counts as 1.
 *
 * A function that returns false or NULL because "the request has failed" has called request_fail.
 * Its caller must return immediately.
 */
#include <errno.h>
#include <inttypes.h>

#include "broker/persistence/commit.h"
#include "broker/records/validation.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/client_log.h"
#include "broker/request/connection_state.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "broker/transactions/handle_transactions.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "storage/write/error_text.h"
#include "storage/write/large_batch.h"

enum {
    APPENDS_MAX = 64,      /* most partitions in one write batch */
    APPEND_OVERHEAD = 128, /* bytes that an append adds to a write batch, besides its records */
    WRITE_BATCH_OVERHEAD = 1024,
};

/* One partition of the request, with its record batch. */
struct produce_part {
    struct preparation *preparation; /* the partition's batch; NULL: `row` is final */
    struct produce_response_partition_produce_response *row;
    struct uuid topic_id;
    int64_t append_ms; /* wall time of the append if the topic uses LogAppendTime; -1: CreateTime */
};

enum produce_state {
    PRODUCE_VALIDATING,
    PRODUCE_VALIDATED, /* waits for earlier requests, or is being committed */
    PRODUCE_COMMITTED, /* waits until the records are durable */
};

/* The state of a Produce request. It is freed with the response, or when the request is cancelled.
 * If the thread pool still validates or writes the batches at that time, the state is freed when
 * the pool has finished. */
struct produce {
    struct request *request; /* NULL: cancelled while the thread pool was working for it */
    struct buffer *frame;    /* the received bytes; the batches point into them */
    enum produce_state state;
    struct validation_job job;
    struct list commits; /* struct commit, linked by `mine`: write batches not durable yet */
    struct large_batch large;
    struct produce_part *large_part; /* the part whose batch is in `large` */
    size_t part_count, next;         /* parts before `next` are in a write batch or have an error */
    /* Whether the request has transactional batches, and the producer to which they all belong. */
    bool transactional;
    int64_t producer_id;
    int16_t producer_epoch;
    struct produce_part parts[];
};

static void produce_free(struct produce *produce)
{
    for (size_t i = 0; i < produce->job.count; i++)
        preparation_done(&produce->job.items[i]);
    mem_free(produce->job.items);
    buffer_unref(produce->frame);
    mem_free(produce);
}

static void produce_cancel(struct request *request)
{
    struct produce *produce = request->state;
    if (!produce)
        return;
    request->state = NULL;
    list_foreach_safe (node, next, &produce->commits)
        commit_forget(list_entry(node, struct commit, mine));
    produce->request = NULL;
    bool job_ended = produce->state != PRODUCE_VALIDATING || validation_cancel(&produce->job);
    if (job_ended && large_batch_cancel(&produce->large))
        produce_free(produce);
}

/* ---- the response -------------------------------------------------------------------------- */

static void produce_fail_row(
    struct produce_response_partition_produce_response *row, int16_t code, struct bytes message)
{
    row->error_code = code;
    row->base_offset = -1;
    row->error_message = message;
}

/* Returns the error message for a storage error, or null if the error code already names the
 * cause. */
static struct bytes produce_message_of(const struct request *request, int status)
{
    return status == -ENOSPC ? bytes_text(storage_error_text(request->broker->storage, status))
                             : bytes_of(NULL, 0);
}

/* Counts the errors in the response and returns whether there are any. */
static bool produce_count_errors(struct traffic *traffic, const struct produce_response *response)
{
    bool any = false;
    for (int32_t t = 0; t < response->responses_count; t++) {
        for (int32_t p = 0; p < response->responses[t].partition_responses_count; p++) {
            int16_t code = response->responses[t].partition_responses[p].error_code;
            traffic_count_error(traffic, code);
            any |= code != 0;
        }
    }
    return any;
}

/* Ends the request. If a request with acks=0 has an error, closes the connection, because no
 * response can report the error. */
static void produce_respond(struct request *request)
{
    const struct produce_request *body = request->body;
    bool has_errors = produce_count_errors(&request->broker->traffic, request->response);
    if (body->acks != 0)
        request_finish(request);
    else if (has_errors)
        request_fail(request, "a batch sent with acks=0 was refused");
    else
        request_drop(request);
}

/* Counts the records that the response acknowledges. */
static void produce_count_acknowledged(const struct produce *produce)
{
    const struct produce_request *body = produce->request->body;
    uint64_t records = 0;
    for (size_t i = 0; body->acks != 0 && i < produce->part_count; i++) {
        const struct produce_part *part = &produce->parts[i];
        if (part->preparation && part->row->error_code == 0)
            records += (uint64_t)part->preparation->view.last_offset_delta + 1;
    }
    produce->request->broker->traffic.acknowledged += records;
}

static void produce_finish(struct produce *produce)
{
    struct request *request = produce->request;
    produce_count_acknowledged(produce);
    request->state = NULL;
    produce_free(produce);
    produce_respond(request);
}

static int16_t produce_code_of(enum batch_outcome outcome)
{
    switch (outcome) {
    case BATCH_OK: return KAFKA_ERROR_NONE;
    case BATCH_BAD_SIZE:
    case BATCH_BAD_MAGIC:
    case BATCH_BAD_CRC: return KAFKA_ERROR_CORRUPT_MESSAGE;
    case BATCH_TOO_LARGE:
    case BATCH_BOMB: return KAFKA_ERROR_MESSAGE_TOO_LARGE;
    case BATCH_CODEC_UNKNOWN:
    case BATCH_CODEC_REFUSED: return KAFKA_ERROR_UNSUPPORTED_COMPRESSION_TYPE;
    case BATCH_BAD_TIMESTAMP: return KAFKA_ERROR_INVALID_TIMESTAMP;
    case BATCH_NO_MEMORY: return request_error_of(-ENOMEM);
    case BATCH_END:
    case BATCH_PARTIAL:
    case BATCH_OLD_MAGIC:
    case BATCH_NOT_ALONE:
    case BATCH_BAD_OFFSET:
    case BATCH_BAD_COUNT:
    case BATCH_CONTROL:
    case BATCH_BAD_SEQUENCE:
    case BATCH_BAD_COMPRESSION:
    case BATCH_BAD_RECORDS:
    case BATCH_NULL_KEY:
    case BATCH_OUTCOME_COUNT: break;
    }
    return KAFKA_ERROR_INVALID_RECORD;
}

static struct bytes produce_record_error_text(struct request *request,
    const struct produce_part *part, const struct batch_record_error *error)
{
    const struct topic *topic = storage_topic_by_id(request->broker->storage, &part->topic_id);
    switch (error->fault) {
    case RECORD_NO_KEY: /* the same text as Kafka's, because users search for it */
        return response_text(request,
            "Compacted topic cannot accept message without key in topic partition %s-%d.",
            topic ? topic->name : "", part->row->index);
    case RECORD_TIMESTAMP_TYPE:
        return bytes_text("a client must not send the timestamp type LogAppendTime");
    case RECORD_TIMESTAMP_RANGE: break;
    }
    return response_text(request, "timestamp %lld is outside the range that the topic accepts",
        (long long)error->timestamp);
}

static void produce_list_record_errors(struct request *request, const struct produce_part *part)
{
    const struct preparation *preparation = part->preparation;
    struct produce_response_partition_produce_response *row = part->row;
    if (preparation->error_count == 0 || request->version < 8)
        return;
    row->record_errors = response_array(request,
        &produce_response_batch_index_and_error_message_table, (int32_t)preparation->error_count);
    if (!row->record_errors)
        return;
    row->record_errors_count = (int32_t)preparation->error_count;
    for (uint32_t i = 0; i < preparation->error_count; i++) {
        row->record_errors[i].batch_index = preparation->errors[i].index;
        row->record_errors[i].batch_index_error_message =
            produce_record_error_text(request, part, &preparation->errors[i]);
    }
}

/* Returns whether the response includes the log start offset with this error. Kafka includes it for
 * batches that its log layer rejects, but not for batches that are rejected earlier. */
static bool produce_error_has_log_start(enum batch_outcome outcome)
{
    switch (outcome) {
    case BATCH_BAD_OFFSET:
    case BATCH_BAD_COUNT:
    case BATCH_CONTROL:
    case BATCH_BAD_SEQUENCE:
    case BATCH_CODEC_UNKNOWN:
    case BATCH_BAD_COMPRESSION:
    case BATCH_BAD_RECORDS:
    case BATCH_BAD_TIMESTAMP:
    case BATCH_NULL_KEY: return true;
    case BATCH_OK:
    case BATCH_END:
    case BATCH_PARTIAL:
    case BATCH_BAD_SIZE:
    case BATCH_BAD_MAGIC:
    case BATCH_OLD_MAGIC:
    case BATCH_BAD_CRC:
    case BATCH_NOT_ALONE:
    case BATCH_TOO_LARGE:
    case BATCH_CODEC_REFUSED:
    case BATCH_BOMB:
    case BATCH_NO_MEMORY:
    case BATCH_OUTCOME_COUNT: break;
    }
    return false;
}

/* Logs a batch that is rejected for its size, since some clients retry it forever. */
static void produce_log_size_error(struct request *request, const struct produce_part *part)
{
    const struct topic *topic = storage_topic_by_id(request->broker->storage, &part->topic_id);
    struct bytes why = part->row->error_message;
    broker_log_client(request->broker,
        "%s: a batch of %zu bytes for %s-%" PRId32 " (max.message.bytes=%zu) is refused: %.*s",
        request->connection->peer, part->preparation->len, topic ? topic->name : "?",
        part->row->index, part->preparation->rules.size_max, (int)why.len, (const char *)why.data);
}

/* Returns whether the batch passed the validation; if not, the row has the error. */
static bool produce_check_part(struct request *request, struct produce_part *part)
{
    const struct preparation *preparation = part->preparation;
    if (preparation->batch.data)
        return true;
    int16_t code = produce_code_of(preparation->outcome);
    struct bytes message = bytes_text(batch_outcome_text(preparation->outcome));
    if (preparation->segment_full) {
        code = KAFKA_ERROR_RECORD_LIST_TOO_LARGE;
        message = bytes_text("the batch is larger than segment.bytes");
    } else if (preparation->error) {
        code = preparation->error == -E2BIG ? KAFKA_ERROR_MESSAGE_TOO_LARGE
                                            : request_error_of(preparation->error);
        message = bytes_text("the batch could not be recompressed for the topic");
    }
    produce_fail_row(part->row, code, message);
    if (code == KAFKA_ERROR_MESSAGE_TOO_LARGE || code == KAFKA_ERROR_RECORD_LIST_TOO_LARGE)
        produce_log_size_error(request, part);
    const struct topic *topic = produce_error_has_log_start(preparation->outcome)
                                    ? storage_topic_by_id(request->broker->storage, &part->topic_id)
                                    : NULL;
    if (topic)
        part->row->log_start_offset = topic_log(topic, part->row->index)->start_offset;
    produce_list_record_errors(request, part);
    return false;
}

/* ---- transactions -------------------------------------------------------------------------- */

static bool produce_is_transactional(const struct produce_part *part)
{
    return part->preparation && batch_is_transactional(&part->preparation->view);
}

/* Returns whether this version of Produce adds the partitions to the transaction (KIP-890). */
static bool produce_adds_partitions(const struct request *request)
{
    return request->version >= 12;
}

static struct transaction_event produce_transaction_event(
    const struct request *request, const struct topic_partition *parts, size_t count)
{
    const struct produce *produce = request->state;
    return (struct transaction_event){ .kind = TRANSACTION_ADD,
        .protocol = produce_adds_partitions(request) ? TRANSACTION_V2 : TRANSACTION_V1,
        .producer_id = produce->producer_id,
        .epoch = produce->producer_epoch,
        .partitions = parts,
        .partition_count = count };
}

/* Checks that all transactional batches belong to one producer, and that the request has a
 * transactional id. Returns an error code for all batches, or 0. */
static int16_t produce_check_transaction(struct produce *produce)
{
    const struct produce_request *body = produce->request->body;
    for (size_t i = 0; i < produce->part_count; i++) {
        const struct produce_part *part = &produce->parts[i];
        if (!produce_is_transactional(part))
            continue;
        if (!body->transactional_id.data)
            return KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
        const struct batch_view *view = &part->preparation->view;
        if (produce->transactional && (view->producer_id != produce->producer_id ||
                                          view->producer_epoch != produce->producer_epoch))
            return KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING;
        produce->transactional = true;
        produce->producer_id = view->producer_id;
        produce->producer_epoch = view->producer_epoch;
    }
    return 0;
}

/* Checks whether the producer may write to the partition in its transaction. Returns 0 or a Kafka
 * error code. Call this function again before each write batch is committed, since the state of the
 * transaction may have changed. */
static int16_t produce_membership_code(struct request *request, const struct produce_part *part)
{
    const struct produce_request *body = request->body;
    struct transaction_event event = produce_transaction_event(request, NULL, 0);
    struct transaction_effects effects;
    const struct transaction *transaction =
        transaction_coordinator_find(request->broker->transactions, body->transactional_id);
    if (!transaction)
        return KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING;
    if (!produce_adds_partitions(request))
        event.kind = TRANSACTION_VERIFY;
    transaction_step(
        transaction, &event, clock_wall_ms(request->broker->platform->clock), &effects);
    struct topic_partition in = { part->topic_id, part->row->index };
    if (effects.error || produce_adds_partitions(request) ||
        transaction_has_partition(transaction, &in))
        return transaction_code_for(effects.error, 0, 1);
    return request->version >= 11 ? KAFKA_ERROR_TRANSACTION_ABORTABLE
                                  : KAFKA_ERROR_INVALID_TXN_STATE;
}

/* Checks a transactional batch against the log and the transaction coordinator. Returns false if it
 * is rejected; then the row has the error. */
static bool produce_check_membership(
    struct request *request, const struct log *log, struct produce_part *part)
{
    struct producer_state known;
    const struct batch_view *view = &part->preparation->view;
    if (!produce_adds_partitions(request) &&
        !request->broker->config->transaction_partition_verification)
        return true;
    /* A newer epoch in the log fences the producer, whatever its transactional id is. */
    bool fenced =
        log_producer(log, view->producer_id, &known) && known.epoch > view->producer_epoch;
    int16_t code =
        fenced ? KAFKA_ERROR_INVALID_PRODUCER_EPOCH : produce_membership_code(request, part);
    if (code) {
        produce_fail_row(part->row, code, response_error_text(code));
        return false;
    }
    /* Since KIP-890 each transaction has a new epoch, so its first batch has sequence 0. */
    if (produce_adds_partitions(request) && view->base_sequence != 0 &&
        !log_producer(log, view->producer_id, &known)) {
        produce_fail_row(part->row, KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER,
            bytes_text("the first batch of a transaction must have sequence 0"));
        return false;
    }
    return true;
}

/* The partitions that a write batch adds to the transaction. */
struct transaction_join {
    struct topic_partition parts[APPENDS_MAX];
    struct transaction_event event;
    struct transaction_effects effects;
};

/* Adds the partitions of the write batch to the transaction, if the request's version does so
 * (produce_adds_partitions). Returns a Kafka error code. After the write batch is committed, call
 * produce_apply_join. */
static int16_t produce_join_transaction(struct request *request, struct transaction_join *join,
    struct write_batch *writes, struct produce_part **chosen)
{
    const struct produce_request *body = request->body;
    size_t count = 0;
    join->effects = (struct transaction_effects){ 0 };
    for (size_t i = 0; i < writes->append_count; i++) {
        CHECK(chosen[i]);
        if (produce_is_transactional(chosen[i]))
            join->parts[count++] =
                (struct topic_partition){ chosen[i]->topic_id, chosen[i]->row->index };
    }
    join->event = produce_transaction_event(request, join->parts, count);
    if (count == 0 || !produce_adds_partitions(request))
        return 0;
    int status = transaction_coordinator_fill(request->broker->transactions, body->transactional_id,
        &join->event, 0, writes, &join->effects);
    return status ? transaction_code_of(status) : join->effects.error;
}

static void produce_apply_join(struct request *request, const struct transaction_join *join)
{
    const struct produce_request *body = request->body;
    transaction_coordinator_apply(
        request->broker->transactions, body->transactional_id, &join->event, &join->effects);
}

/* Returns how many bytes to reserve in a write batch for the state of the transaction. */
static size_t produce_join_size(const struct request *request)
{
    const struct produce_request *body = request->body;
    const struct produce *produce = request->state;
    if (!produce->transactional)
        return 0;
    const struct transaction *transaction =
        transaction_coordinator_find(request->broker->transactions, body->transactional_id);
    if (!transaction)
        return 0;
    return (transaction->partition_count + APPENDS_MAX) * sizeof(struct topic_partition) +
           body->transactional_id.len;
}

/* ---- commit -------------------------------------------------------------------------------- */

static void produce_commit_in_order(struct request *request);

/* Runs when a write batch of the request is durable. */
static void produce_committed(struct request *request)
{
    struct produce *produce = request->state;
    if (produce->state == PRODUCE_COMMITTED && list_empty(&produce->commits))
        produce_finish(produce);
}

/* Checks the epoch and sequence of an idempotent producer. Returns false if the batch is a
 * duplicate or is rejected. Then the row has the result, and the batch must not be appended. */
static bool produce_check_sequence(
    struct request *request, const struct log *log, struct produce_part *part)
{
    struct produce_response_partition_produce_response *row = part->row;
    int64_t base_offset, append_ms;
    uint64_t lsn;
    if (part->preparation->view.producer_id < 0)
        return true;
    row->log_start_offset = log->start_offset;
    if (part->preparation->view.producer_epoch < -1) {
        produce_fail_row(
            row, KAFKA_ERROR_INVALID_PRODUCER_EPOCH, bytes_text("the epoch is negative"));
        return false;
    }
    switch (log_check_producer(log, part->preparation->batch, &base_offset, &append_ms, &lsn)) {
    case PRODUCER_OK: return true;
    case PRODUCER_DUPLICATE:
        row->base_offset = base_offset;
        row->log_append_time_ms = append_ms;
        request_depends(request, lsn);
        return false;
    case PRODUCER_OUT_OF_ORDER:
        produce_fail_row(row, KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER,
            response_text(request, "sequence %d does not follow the last one of producer %lld",
                part->preparation->view.base_sequence,
                (long long)part->preparation->view.producer_id));
        return false;
    case PRODUCER_IN_TRANSACTION:
        produce_fail_row(row, KAFKA_ERROR_INVALID_TXN_STATE,
            response_text(request, "producer %lld has a transaction open on this partition",
                (long long)part->preparation->view.producer_id));
        return false;
    case PRODUCER_NO_ROOM:
        produce_fail_row(row, KAFKA_ERROR_POLICY_VIOLATION,
            bytes_text("the broker holds transactions.max open and aborted transactions"));
        return false;
    case PRODUCER_FENCED_EPOCH: break;
    }
    produce_fail_row(row, KAFKA_ERROR_INVALID_PRODUCER_EPOCH,
        response_text(request, "producer %lld has a newer epoch than %d",
            (long long)part->preparation->view.producer_id,
            part->preparation->view.producer_epoch));
    return false;
}

/* Returns the log of the part, or NULL if its topic was deleted; then the row has the error. */
static struct log *produce_find_log(struct request *request, struct produce_part *part)
{
    struct topic *topic = storage_topic_by_id(request->broker->storage, &part->topic_id);
    struct log *log = topic ? topic_log(topic, part->row->index) : NULL;
    if (log)
        return log;
    request_depends(request, storage_deletion_lsn(request->broker->storage));
    produce_fail_row(part->row,
        request->version < 13 ? KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION
                              : KAFKA_ERROR_UNKNOWN_TOPIC_ID,
        bytes_of(NULL, 0));
    return NULL;
}

static bool write_batch_has_log(const struct write_batch *writes, const struct log *log)
{
    for (size_t i = 0; i < writes->append_count; i++)
        if (writes->appends[i].log == log)
            return true;
    return false;
}

/* Returns how many bytes of appends fit into an empty write batch. */
static size_t write_batch_room(const struct request *request)
{
    return storage_write_batch_max(request->broker->storage) - WRITE_BATCH_OVERHEAD -
           produce_join_size(request);
}

/* Adds parts to an empty write batch until it is full, beginning with part `produce->next`. Sets
 * `chosen[i]` to the part whose batch is append number i of the write batch. Returns the index of
 * the first part that does not fit. */
static size_t produce_fill_batch(
    struct request *request, struct commit *commit, struct produce_part **chosen)
{
    struct produce *produce = request->state;
    struct write_batch *writes = &commit->writes;
    size_t room = write_batch_room(request), i;
    for (i = produce->next; i < produce->part_count && writes->append_count < APPENDS_MAX; i++) {
        struct produce_part *part = &produce->parts[i];
        struct log *log = part->preparation ? produce_find_log(request, part) : NULL;
        if (!log)
            continue;
        size_t cost = part->preparation->batch.len + APPEND_OVERHEAD;
        if (writes->append_count > 0 && (cost > room || write_batch_has_log(writes, log)))
            break;
        if (produce_is_transactional(part) && !produce_check_membership(request, log, part))
            continue;
        if (!produce_check_sequence(request, log, part))
            continue;
        chosen[writes->append_count] = part;
        write_batch_append(writes, log, part->preparation->batch);
        room -= cost < room ? cost : room;
    }
    return i;
}

static void produce_count_records(struct broker *broker, const struct write_batch *writes)
{
    for (size_t i = 0; i < writes->append_count; i++) {
        struct bytes batch = writes->appends[i].batch;
        struct topic_traffic *traffic = traffic_topic(broker, &writes->appends[i].log->topic->id);
        traffic->records_in += be_get32(batch.data + BATCH_AT_LAST_OFFSET_DELTA) + UINT64_C(1);
        traffic->bytes_in += batch.len;
    }
}

/* Sets the results in the rows of a write batch. If `appends` is NULL, all rows get the error
 * `code`. */
static void produce_fill_rows(struct produce_part **chosen,
    const struct write_batch_append *appends, size_t count, int16_t code, struct bytes message)
{
    for (size_t i = 0; i < count; i++) {
        struct produce_response_partition_produce_response *row = chosen[i]->row;
        if (!appends) {
            produce_fail_row(row, code, message);
            continue;
        }
        row->base_offset = appends[i].base_offset;
        row->log_append_time_ms = chosen[i]->append_ms;
        row->log_start_offset = appends[i].log->start_offset;
    }
}

static void produce_large_written(struct large_batch *large, int status)
{
    struct produce *produce = container_of(large, struct produce, large);
    if (!produce->request) {
        produce_free(produce);
        return;
    }
    if (status) {
        produce_fail_row(produce->large_part->row, request_error_of(status),
            produce_message_of(produce->request, status));
        produce->large_part->preparation = NULL;
    }
    produce_commit_in_order(produce->request);
}

/* Starts to write the batch of `append` to a file. Returns -EINPROGRESS on success;
 * produce_large_written is called later. On failure, sets the error in the row and returns 0. */
static int produce_write_large(
    struct request *request, struct produce_part *part, const struct write_batch_append *append)
{
    struct produce *produce = request->state;
    produce->large.log = append->log;
    produce->large.batch = append->batch;
    produce->large.done = produce_large_written;
    produce->large_part = part;
    int error = large_batch_write(request->broker->storage, &produce->large);
    if (!error)
        return -EINPROGRESS;
    produce_fail_row(part->row, request_error_of(error), produce_message_of(request, error));
    part->preparation = NULL;
    return 0;
}

/* Returns whether the write batch has only one record batch, which is too large for a write batch
 * and must first be written to a file (large_batch.h). */
static bool produce_needs_large(const struct request *request, const struct write_batch *writes)
{
    const struct produce *produce = request->state;
    return writes->append_count == 1 && produce->large.state == LARGE_BATCH_NONE &&
           writes->appends[0].batch.len + APPEND_OVERHEAD > write_batch_room(request);
}

/* Commits the next write batch. Returns 0 after committing it or setting an error in its rows.
 * Returns -EAGAIN if the write-ahead log is full. Returns -EINPROGRESS if a large batch must first
 * be written to a file; produce_large_written then continues the request. */
static int produce_commit_batch(struct request *request)
{
    const struct produce_request *body = request->body;
    struct produce *produce = request->state;
    struct produce_part *chosen[APPENDS_MAX] = { NULL };
    struct commit *commit = commit_create(request);
    commit->done = produce_committed;
    size_t next = produce_fill_batch(request, commit, chosen);
    size_t count = commit->writes.append_count;
    struct transaction_join join;
    if (count == 0 || chosen[0] != produce->large_part)
        /* If a large batch was written to a file but is not in this write batch, a check has
         * rejected it in the meantime: delete the file. */
        (void)large_batch_cancel(&produce->large);
    if (produce_needs_large(request, &commit->writes)) {
        CHECK(chosen[0]);
        int status = produce_write_large(request, chosen[0], &commit->writes.appends[0]);
        commit_drop(commit);
        return status;
    }
    int16_t code = produce_join_transaction(request, &join, &commit->writes, chosen);
    if (count == 0 || code) {
        commit_drop(commit);
        produce_fill_rows(chosen, NULL, count, code, bytes_of(NULL, 0));
    } else {
        commit->writes.acks = body->acks;
        int error = commit_run(commit);
        if (error == -EAGAIN)
            return error;
        produce_fill_rows(chosen, error ? NULL : commit->writes.appends, count,
            request_error_of(error), produce_message_of(request, error));
        if (!error) {
            produce_count_records(request->broker, &commit->writes);
            produce_apply_join(request, &join);
            list_append(&produce->commits, &commit->mine);
        }
    }
    (void)large_batch_cancel(&produce->large); /* does nothing after a successful commit */
    produce->next = next;
    return 0;
}

/* Commits all remaining batches of the request. Returns false if the request must wait for space in
 * the write-ahead log or for a large batch. Returns true if all batches are committed; then the
 * request may already be freed. */
static bool produce_commit(struct request *request)
{
    const struct produce_request *body = request->body;
    struct produce *produce = request->state;
    while (produce->next < produce->part_count) {
        int status = produce_commit_batch(request);
        if (status == -EAGAIN)
            request_park(request, produce_commit_in_order);
        if (status)
            return false;
    }
    produce->state = PRODUCE_COMMITTED;
    if (body->acks == 0)
        list_foreach_safe (node, following, &produce->commits)
            commit_forget(list_entry(node, struct commit, mine));
    if (list_empty(&produce->commits))
        produce_finish(produce);
    return true;
}

/* Returns the state of `request` if it is a Produce request that is not committed yet. Otherwise
 * returns NULL. */
static struct produce *produce_uncommitted(const struct request *request)
{
    if (request->api->key != API_PRODUCE)
        return NULL;
    struct produce *produce = request->state;
    return produce && produce->state != PRODUCE_COMMITTED ? produce : NULL;
}

static bool produce_is_first(const struct request *request)
{
    while ((request = request_before(request)))
        if (produce_uncommitted(request))
            return false;
    return true;
}

/* Commits this request and the validated Produce requests that follow it on the connection. */
static void produce_commit_in_order(struct request *request)
{
    while (request) {
        struct request *following = request_after(request);
        while (following && !produce_uncommitted(following))
            following = request_after(following);
        if (!produce_commit(request) || !following ||
            produce_uncommitted(following)->state != PRODUCE_VALIDATED)
            return;
        request = following;
    }
}

/* Continues the request after all its batches are validated. */
static void produce_validated(struct produce *produce)
{
    struct request *request = produce->request;
    produce->state = PRODUCE_VALIDATED;
    for (size_t i = 0; i < produce->part_count; i++)
        if (produce->parts[i].preparation && !produce_check_part(request, &produce->parts[i]))
            produce->parts[i].preparation = NULL;
    int16_t code = produce_check_transaction(produce);
    for (size_t i = 0; code && i < produce->part_count; i++) {
        if (produce->parts[i].preparation)
            produce_fail_row(produce->parts[i].row, code, response_error_text(code));
        produce->parts[i].preparation = NULL;
    }
    if (produce_is_first(request))
        produce_commit_in_order(request);
}

static void produce_job_done(struct validation_job *job, int status)
{
    struct produce *produce = container_of(job, struct produce, job);
    if (!produce->request || status)
        produce_free(produce); /* an error means that the broker stops and has ended all requests */
    else
        produce_validated(produce);
}

/* ---- the request --------------------------------------------------------------------------- */

static void produce_fill_preparation(struct preparation *preparation, const struct request *request,
    const struct topic_config *config, struct bytes records)
{
    /* Get a non-const pointer to the records, because the validation changes them in place. */
    preparation->data = request->frame->data + (records.data - request->frame->data);
    preparation->len = records.len;
    preparation->rules = (struct batch_rules){ .client = true,
        .zstd_refused = request->version < 7,
        .keys_required = config->cleanup_policy & CLEANUP_COMPACT,
        .log_append_time = config->timestamp_type == TIMESTAMP_APPEND,
        .size_max = (size_t)config->max_message_bytes,
        .now_ms = clock_wall_ms(request->broker->platform->clock),
        .before_max_ms = config->timestamp_before_max_ms,
        .after_max_ms = config->timestamp_after_max_ms };
    preparation->segment_bytes_max = (size_t)config->segment_bytes;
    preparation->codec = config->compression_type;
    preparation->level = COMPRESS_LEVEL_DEFAULT;
    if (config->compression_type == CODEC_GZIP)
        preparation->level = (int)config->compression_gzip_level;
    else if (config->compression_type == CODEC_LZ4)
        preparation->level = (int)config->compression_lz4_level;
    else if (config->compression_type == CODEC_ZSTD)
        preparation->level = (int)config->compression_zstd_level;
}

/* Finds the log of a partition. As in Kafka, only clients with the id "__admin_client" may write to
 * internal topics. Returns a Kafka error code. */
static int16_t produce_find_partition(struct request *request, struct bytes name,
    const struct topic *topic, int32_t partition, struct log **ret_log)
{
    if (!topic) {
        request_depends(request, storage_deletion_lsn(request->broker->storage));
        if (request->version >= 13)
            return KAFKA_ERROR_UNKNOWN_TOPIC_ID;
        return topic_name_is_internal(name) ? KAFKA_ERROR_INVALID_TOPIC_EXCEPTION
                                            : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (topic->is_virtual || (topic_name_is_internal(bytes_text(topic->name)) &&
                                 !bytes_equal_text(request->client_id, "__admin_client")))
        return KAFKA_ERROR_INVALID_TOPIC_EXCEPTION;
    *ret_log = topic_log(topic, partition);
    return *ret_log ? 0 : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Returns whether the transactional attribute is set in a batch. Safe for batches that are not
 * validated yet. */
static bool produce_claims_transaction(struct records batch)
{
    return batch.len >= BATCH_AT_ATTRIBUTES + sizeof(uint16_t) &&
           (be_get16(batch.data + BATCH_AT_ATTRIBUTES) & BATCH_ATTRIBUTE_TRANSACTIONAL);
}

/* Checks the client's right to use the transactional id. Returns an error code for all partitions
 * if the right is missing and the request has a transactional batch. Otherwise returns 0. */
static int16_t produce_id_refusal(const struct request *request)
{
    const struct produce_request *body = request->body;
    if (!body->transactional_id.data ||
        request_may(request, OPERATION_WRITE, ACCESS_TRANSACTIONAL_ID, body->transactional_id))
        return 0;
    for (int32_t t = 0; t < body->topic_data_count; t++)
        for (int32_t p = 0; p < body->topic_data[t].partition_data_count; p++)
            if (produce_claims_transaction(body->topic_data[t].partition_data[p].records))
                return KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return 0;
}

/* Returns the error code for a topic that the client may not write to, else 0. */
static int16_t produce_topic_refusal(
    const struct request *request, struct bytes name, const struct topic *topic)
{
    if (request->version >= 13 && !topic)
        return 0;
    return request_may(
               request, OPERATION_WRITE, ACCESS_TOPIC, topic ? bytes_text(topic->name) : name)
               ? 0
               : KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
}

/* Adds a partition to `produce`. If `code` is not 0, sets that error in the partition's row
 * instead. */
static void produce_add_part(struct produce *produce, struct bytes name, const struct topic *topic,
    int16_t code, const struct produce_request_partition_produce_data *asked,
    struct produce_response_partition_produce_response *row)
{
    struct request *request = produce->request;
    const struct produce_request *body = request->body;
    struct log *log = NULL;
    row->index = asked->index;
    if (!code && (body->acks < -1 || body->acks > 1))
        code = KAFKA_ERROR_INVALID_REQUIRED_ACKS;
    if (!code)
        code = produce_find_partition(request, name, topic, asked->index, &log);
    if (!code && !asked->records.data)
        code = KAFKA_ERROR_INVALID_RECORD;
    if (code) {
        produce_fail_row(row, code, bytes_of(NULL, 0));
        return;
    }
    struct preparation *preparation = &produce->job.items[produce->job.count++];
    produce_fill_preparation(preparation, request, &topic->config, records_bytes(asked->records));
    produce->parts[produce->part_count++] = (struct produce_part){ .preparation = preparation,
        .row = row,
        .topic_id = topic->id,
        .append_ms = preparation->rules.log_append_time ? preparation->rules.now_ms : -1 };
}

/* Creates the state of the request, with room for `part_count` partitions. Returns NULL if the
 * request has failed. */
static struct produce *produce_create(struct request *request, size_t part_count)
{
    struct produce *produce =
        mem_try_alloc(sizeof(*produce) + part_count * sizeof(produce->parts[0]));
    struct preparation *items = produce ? mem_try_alloc((part_count + 1) * sizeof(*items)) : NULL;
    if (!items) {
        mem_free(produce);
        request_fail(request, "no memory for the partitions of a produce request");
        return NULL;
    }
    memset(items, 0, (part_count + 1) * sizeof(*items));
    memset(produce, 0, sizeof(*produce));
    produce->request = request;
    produce->frame = buffer_ref(request->frame);
    produce->job.items = items;
    produce->job.done = produce_job_done;
    list_init(&produce->job.link);
    list_init(&produce->commits);
    request->state = produce;
    request->cancel = produce_cancel;
    return produce;
}

/* Creates the rows of the response and counts them. Returns false if the request has failed. */
static bool produce_create_rows(struct request *request, size_t *ret_count)
{
    const struct produce_request *body = request->body;
    struct produce_response *response = request->response;
    *ret_count = 0;
    response->responses = response_array(
        request, &produce_response_topic_produce_response_table, body->topic_data_count);
    if (!response->responses)
        return false;
    response->responses_count = body->topic_data_count;
    for (int32_t t = 0; t < body->topic_data_count; t++) {
        struct produce_response_topic_produce_response *topic = &response->responses[t];
        topic->name = body->topic_data[t].name;
        topic->topic_id = body->topic_data[t].topic_id;
        topic->partition_responses_count = body->topic_data[t].partition_data_count;
        topic->partition_responses = response_array(request,
            &produce_response_partition_produce_response_table, topic->partition_responses_count);
        if (!topic->partition_responses)
            return false;
        *ret_count += (size_t)topic->partition_responses_count;
    }
    return true;
}

void handle_produce(struct request *request)
{
    const struct produce_request *body = request->body;
    struct produce_response *response = request->response;
    struct broker *broker = request->broker;
    size_t count;
    if (!produce_create_rows(request, &count))
        return;
    struct produce *produce = produce_create(request, count);
    if (!produce)
        return;
    int16_t refusal = produce_id_refusal(request);
    for (int32_t t = 0; t < body->topic_data_count; t++) {
        const struct produce_request_topic_produce_data *data = &body->topic_data[t];
        const struct topic *topic = request->version < 13
                                        ? storage_topic(broker->storage, data->name)
                                        : storage_topic_by_id(broker->storage, &data->topic_id);
        int16_t code = refusal ? refusal : produce_topic_refusal(request, data->name, topic);
        for (int32_t p = 0; p < data->partition_data_count; p++)
            produce_add_part(produce, data->name, topic, code, &data->partition_data[p],
                &response->responses[t].partition_responses[p]);
    }
    if (validation_inline(broker->validation, produce->job.items, produce->job.count))
        produce_validated(produce);
    else
        validation_submit(broker->validation, &produce->job);
}
