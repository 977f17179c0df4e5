/*
 * The requests of a task's own producer to the coordinators. See own_producer.h.
 *
 * Source: KIP-98. The versions are from before KIP-890, so all transactions of an attempt have the
 * same epoch. An EndTxn request that arrives late would commit a part of the next transaction. So
 * it is not repeated if its response is lost: the attempt ends, and the next one raises the epoch.
 */
#include "protocol/base/mem.h"
#include "protocol/base/numbers.h"
#include "tools/cluster/client/own_producer.h"

enum { KEY_GROUP = 0, KEY_TRANSACTION = 1 };

/* The first error of a response, and its topic if it has one. */
struct failure {
    rd_kafka_resp_err_t error;
    struct bytes topic;
};

union response {
    struct find_coordinator_response find;
    struct init_producer_id_response init;
    struct add_partitions_to_txn_response partitions;
    struct add_offsets_to_txn_response group;
    struct txn_offset_commit_response offsets;
    struct end_txn_response end;
};

struct call {
    const char *what;
    enum api_key key;
    const void *request;
    union response response;
    bool in_doubt; /* the request may have been sent, and has no response */
};

/* ---- one try --------------------------------------------------------------------------------- */

static rd_kafka_resp_err_t await_response(struct own_producer *producer,
    struct own_connection *broker, int64_t end_ns, union response *ret)
{
    for (;;) {
        (void)connections_poll(&producer->brokers, -1,
            int64_min(end_ns, clock_after_ms(job_now_ns(), WORKER_POLL_MS)));
        rd_kafka_resp_err_t error = connection_receive(&producer->brokers, broker, 0, ret);
        if (error != RD_KAFKA_RESP_ERR__IN_PROGRESS)
            return error;
        if (job_now_ns() >= end_ns || attempt_is_overdue(producer->attempt))
            break;
    }
    connection_close(broker);
    return RD_KAFKA_RESP_ERR__TIMED_OUT;
}

/* Connect if necessary, send the request, and wait for the response. */
static rd_kafka_resp_err_t exchange(
    struct own_producer *producer, struct own_connection *broker, int64_t end_ns, struct call *call)
{
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    if (!broker->link.open) {
        error = connection_open(&producer->brokers, broker);
        error = error ? error : await_response(producer, broker, end_ns, NULL);
    }
    if (error)
        return error;
    error = connection_send(&producer->brokers, broker, call->key, call->request);
    error = error ? error : await_response(producer, broker, end_ns, &call->response);
    call->in_doubt = error;
    return error;
}

/* Ask a broker, each time another one, for the coordinator of the transactions or of the group. */
static rd_kafka_resp_err_t find_coordinator(
    struct own_producer *producer, bool of_group, int64_t end_ns, struct own_connection **ret)
{
    const struct job_processor *processor = producer->attempt->processor;
    const struct find_coordinator_request request = {
        .key = bytes_text(of_group ? processor->name : producer->transactional_id),
        .key_type = of_group ? KEY_GROUP : KEY_TRANSACTION,
    };
    struct call call = { .key = API_FIND_COORDINATOR, .request = &request };
    const struct rd_kafka_metadata *metadata;
    struct own_connection *asked = NULL;
    rd_kafka_resp_err_t error =
        client_metadata(producer->brokers.rk, processor->checkpoints, WORKER_CALL_MS, &metadata);
    if (error)
        return error;
    if (metadata->broker_cnt > 0) {
        const struct rd_kafka_metadata_broker *broker =
            &metadata->brokers[producer->searches++ % (unsigned)metadata->broker_cnt];
        asked = connections_at(&producer->brokers, bytes_text(broker->host), broker->port);
    }
    rd_kafka_metadata_destroy(metadata);
    error = asked ? exchange(producer, asked, end_ns, &call) : RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN;
    error = error ? error : (rd_kafka_resp_err_t)call.response.find.error_code;
    if (!error)
        *ret = connections_at(&producer->brokers, call.response.find.host, call.response.find.port);
    return error;
}

/* Keep the first error, but not the one that only says that another partition has failed. */
static void add_failure(struct failure *failure, int16_t code, struct bytes topic)
{
    if (code && (!failure->error || failure->error == RD_KAFKA_RESP_ERR_OPERATION_NOT_ATTEMPTED))
        *failure = (struct failure){ (rd_kafka_resp_err_t)code, topic };
}

static struct failure partitions_failure(const struct add_partitions_to_txn_response *response)
{
    struct failure failure = { 0 };
    for (int32_t i = 0; i < response->results_by_topic_v3_and_below_count; i++) {
        const struct add_partitions_to_txn_response_topic_result *topic =
            &response->results_by_topic_v3_and_below[i];
        for (int32_t j = 0; j < topic->results_by_partition_count; j++)
            add_failure(&failure, topic->results_by_partition[j].partition_error_code, topic->name);
    }
    return failure;
}

static struct failure offsets_failure(const struct txn_offset_commit_response *response)
{
    struct failure failure = { 0 };
    for (int32_t i = 0; i < response->topics_count; i++) {
        const struct txn_offset_commit_response_topic *topic = &response->topics[i];
        for (int32_t j = 0; j < topic->partitions_count; j++)
            add_failure(&failure, topic->partitions[j].error_code, topic->name);
    }
    return failure;
}

static struct failure response_failure(const struct call *call)
{
    const union response *response = &call->response;
    if (call->key == API_ADD_PARTITIONS_TO_TXN)
        return partitions_failure(&response->partitions);
    if (call->key == API_TXN_OFFSET_COMMIT)
        return offsets_failure(&response->offsets);
    int code = call->key == API_INIT_PRODUCER_ID     ? response->init.error_code
               : call->key == API_ADD_OFFSETS_TO_TXN ? response->group.error_code
                                                     : response->end.error_code;
    return (struct failure){ .error = (rd_kafka_resp_err_t)code };
}

static struct failure try_call(struct own_producer *producer, int64_t end_ns, struct call *call)
{
    bool of_group = call->key == API_TXN_OFFSET_COMMIT;
    struct own_connection **broker =
        of_group ? &producer->group_coordinator : &producer->coordinator;
    struct failure failure = { 0 };
    if (!*broker)
        failure.error = find_coordinator(producer, of_group, end_ns, broker);
    if (*broker)
        failure.error = exchange(producer, *broker, end_ns, call);
    if (!failure.error)
        failure = response_failure(call);
    if (failure.error && failure.error != RD_KAFKA_RESP_ERR_CONCURRENT_TRANSACTIONS &&
        client_error_can_pass(failure.error))
        *broker = NULL; /* it may have moved */
    return failure;
}

/* Send a request to its coordinator until it succeeds, or fails for good. */
static int run_call(struct own_producer *producer, struct call *call)
{
    for (struct retry retry = retry_begin(producer);;) {
        struct failure failure = try_call(producer, retry.end_ns, call);
        if (!failure.error)
            return 0;
        if (call->key == API_END_TXN && call->in_doubt)
            return attempt_error(producer->attempt, call->what, failure.error);
        char *what = failure.topic.len
                         ? mem_printf("%s of %.*s", call->what, (int)failure.topic.len,
                               (const char *)failure.topic.data)
                         : mem_strdup(call->what);
        int r = retry_judge(producer, &retry, what, failure.error);
        mem_free(what);
        if (r)
            return r;
        (void)connections_poll(&producer->brokers, -1, retry_pause(&retry));
    }
}

/* ---- the requests ---------------------------------------------------------------------------- */

int coordinator_take_over(struct own_producer *producer)
{
    struct init_producer_id_request request;
    struct call call = { "taking over the task", API_INIT_PRODUCER_ID, &request };
    codec_defaults(&init_producer_id_request_message, &request);
    request.transactional_id = bytes_text(producer->transactional_id);
    request.transaction_timeout_ms = producer->transaction_timeout_ms;
    int r = run_call(producer, &call);
    producer->format.producer_id = call.response.init.producer_id;
    producer->format.producer_epoch = call.response.init.producer_epoch;
    return r;
}

int coordinator_enroll(struct own_producer *producer)
{
    struct add_partitions_to_txn_request_topic *topics =
        mem_zalloc(producer->attempt->processor->target_count + 1, sizeof(*topics));
    int32_t *indexes = mem_zalloc(producer->partition_count, sizeof(*indexes)), *next = indexes;
    int32_t count = 0;
    for (size_t i = 0; i < producer->partition_count; i++) {
        struct own_partition *partition = &producer->partitions[i];
        if (partition->enrolled || !outbox_has_batch(&partition->outbox))
            continue;
        if (!count || !bytes_equal_text(topics[count - 1].name, partition->topic))
            topics[count++] =
                (struct add_partitions_to_txn_request_topic){ bytes_text(partition->topic), next };
        topics[count - 1].partitions_count++;
        *next++ = partition->index;
        partition->enrolled = true;
    }
    const struct add_partitions_to_txn_request request = {
        .v3_and_below_transactional_id = bytes_text(producer->transactional_id),
        .v3_and_below_producer_id = producer->format.producer_id,
        .v3_and_below_producer_epoch = producer->format.producer_epoch,
        .v3_and_below_topics = topics,
        .v3_and_below_topics_count = count,
    };
    struct call call = { "adding partitions", API_ADD_PARTITIONS_TO_TXN, &request };
    int r = count ? run_call(producer, &call) : 0;
    mem_free(indexes);
    mem_free(topics);
    return r;
}

/* Send the offsets to the coordinator of the group. */
static int commit_offsets(
    struct own_producer *producer, const rd_kafka_topic_partition_list_t *offsets)
{
    struct txn_offset_commit_request request;
    struct txn_offset_commit_request_partition *entries =
        mem_zalloc((size_t)offsets->cnt, sizeof(*entries));
    struct call call = { "committing offsets", API_TXN_OFFSET_COMMIT, &request };
    codec_defaults(&txn_offset_commit_request_message, &request);
    request.transactional_id = bytes_text(producer->transactional_id);
    request.group_id = bytes_text(producer->attempt->processor->name);
    request.producer_id = producer->format.producer_id;
    request.producer_epoch = producer->format.producer_epoch;
    request.topics = mem_zalloc((size_t)offsets->cnt, sizeof(*request.topics));
    for (int i = 0; i < offsets->cnt; i++) {
        const rd_kafka_topic_partition_t *offset = &offsets->elems[i];
        if (i == 0 || strcmp(offset[-1].topic, offset->topic) != 0)
            request.topics[request.topics_count++] =
                (struct txn_offset_commit_request_topic){ bytes_text(offset->topic), &entries[i] };
        request.topics[request.topics_count - 1].partitions_count++;
        entries[i] = (struct txn_offset_commit_request_partition){
            .partition_index = offset->partition,
            .committed_offset = offset->offset,
            .committed_leader_epoch = -1,
            .committed_metadata = bytes_of(offset->metadata, offset->metadata_size),
        };
    }
    int r = run_call(producer, &call);
    mem_free(request.topics);
    mem_free(entries);
    return r;
}

int coordinator_add_offsets(struct own_producer *producer, rd_kafka_topic_partition_list_t *offsets)
{
    const struct add_offsets_to_txn_request request = {
        .transactional_id = bytes_text(producer->transactional_id),
        .producer_id = producer->format.producer_id,
        .producer_epoch = producer->format.producer_epoch,
        .group_id = bytes_text(producer->attempt->processor->name),
    };
    struct call call = { "committing offsets", API_ADD_OFFSETS_TO_TXN, &request };
    if (!offsets->cnt)
        return 0;
    rd_kafka_topic_partition_list_sort(offsets, NULL, NULL);
    int r = run_call(producer, &call);
    return r ? r : commit_offsets(producer, offsets);
}

static struct end_txn_request end_request(const struct own_producer *producer, bool commits)
{
    return (struct end_txn_request){
        .transactional_id = bytes_text(producer->transactional_id),
        .producer_id = producer->format.producer_id,
        .producer_epoch = producer->format.producer_epoch,
        .committed = commits,
    };
}

int coordinator_commit(struct own_producer *producer)
{
    const struct end_txn_request request = end_request(producer, true);
    struct call call = { "committing", API_END_TXN, &request };
    int r = run_call(producer, &call);
    if (r)
        return r;
    for (size_t i = 0; i < producer->partition_count; i++)
        producer->partitions[i].enrolled = false;
    return 0;
}

/* Return whether the coordinator may have an open transaction with records. */
static bool has_enrolled(const struct own_producer *producer)
{
    for (size_t i = 0; i < producer->partition_count; i++) {
        if (producer->partitions[i].enrolled)
            return true;
    }
    return false;
}

void coordinator_abort(struct own_producer *producer)
{
    const struct end_txn_request request = end_request(producer, false);
    struct call call = { .key = API_END_TXN, .request = &request };
    if (has_enrolled(producer))
        (void)try_call(producer, clock_after_ms(job_now_ns(), WORKER_CALL_MS), &call);
}
