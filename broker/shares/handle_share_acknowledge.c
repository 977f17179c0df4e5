/*
 * handle_share_acknowledge.c - ShareAcknowledge (versions 1-2): a member accepts, releases, rejects
 * or renews records that it has acquired.
 *
 * If one acknowledgement of a partition is invalid, none of the partition's acknowledgements are
 * applied. The changes are first made in memory and then committed in a write batch. The response
 * waits until they are durable. If the write-ahead log is full, the request waits for space, and
 * then commits the same changes again. If the write batch fails for another reason, the client gets
 * an error, although the changes remain in memory. The next write batch then includes these
 * changes. If the broker restarts before that, the records may be delivered again.
 */
#include <errno.h>

#include "broker/persistence/mutation.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/shares/share_config.h"
#include "broker/shares/share_request.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

static void share_acknowledge_refuse(struct request *request, int16_t code)
{
    struct share_acknowledge_response *response = request->response;
    response->error_code = code;
    response->error_message = response_error_text(code);
    request_finish(request);
}

static void share_acknowledge_save(struct request *request)
{
    struct share_acknowledge_response *response = request->response;
    int status = share_coordinator_save(request->broker->shares);
    if (status == -EAGAIN) {
        request_park(request, share_acknowledge_save);
        return;
    }
    for (int32_t t = 0; status && t < response->responses_count; t++)
        for (int32_t p = 0; p < response->responses[t].partitions_count; p++) {
            struct share_acknowledge_response_partition_data *row =
                &response->responses[t].partitions[p];
            if (!row->error_code)
                row->error_code = KAFKA_ERROR_KAFKA_STORAGE_ERROR;
        }
    if (!MUTANT(SHARE_ACK_BEFORE_DURABLE))
        request_depends(request, storage_appended_lsn(request->broker->storage));
    request_finish(request);
}

/* Applies the acknowledgements of one partition and fills its row. Returns false if the request has
 * failed. */
static bool share_acknowledge_partition(struct request *request,
    const struct share_session *session,
    const struct share_acknowledge_request_acknowledge_topic *topic, int32_t index,
    struct share_acknowledge_response_partition_data *row)
{
    const struct share_acknowledge_request *body = request->body;
    const struct share_acknowledge_request_acknowledge_partition *from = &topic->partitions[index];
    struct share_ack *acks = share_request_alloc_acks(request, from->acknowledgement_batches_count);
    if (!acks)
        return false;
    for (int32_t i = 0; i < from->acknowledgement_batches_count; i++) {
        const struct share_acknowledge_request_acknowledgement_batch *batch =
            &from->acknowledgement_batches[i];
        acks[i] = (struct share_ack){ batch->first_offset, batch->last_offset,
            batch->acknowledge_types, batch->acknowledge_types_count };
    }
    struct share_partition_acks partition_acks = { { topic->topic_id, from->partition_index }, acks,
        (size_t)from->acknowledgement_batches_count, body->is_renew_ack };
    row->partition_index = from->partition_index;
    row->error_code = share_request_acknowledge(request, session, &partition_acks);
    if (row->error_code)
        row->error_message = response_error_text(row->error_code);
    return true;
}

/* Applies all acknowledgements of the request and fills the response. Returns false if the request
 * has failed. */
static bool share_acknowledge_topics(struct request *request, const struct share_session *session)
{
    const struct share_acknowledge_request *body = request->body;
    struct share_acknowledge_response *response = request->response;
    response->responses = response_array(
        request, &share_acknowledge_response_topic_response_table, body->topics_count);
    if (!response->responses)
        return false;
    response->responses_count = body->topics_count;
    for (int32_t t = 0; t < body->topics_count; t++) {
        const struct share_acknowledge_request_acknowledge_topic *topic = &body->topics[t];
        struct share_acknowledge_response_topic_response *rows = &response->responses[t];
        rows->topic_id = topic->topic_id;
        rows->partitions = response_array(
            request, &share_acknowledge_response_partition_data_table, topic->partitions_count);
        if (!rows->partitions)
            return false;
        rows->partitions_count = topic->partitions_count;
        for (int32_t p = 0; p < topic->partitions_count; p++)
            if (!share_acknowledge_partition(request, session, topic, p, &rows->partitions[p]))
                return false;
    }
    return true;
}

void handle_share_acknowledge(struct request *request)
{
    const struct share_acknowledge_request *body = request->body;
    struct share_acknowledge_response *response = request->response;
    struct broker *broker = request->broker;
    int16_t code;
    if (body->group_id.data &&
        !request_may(request, OPERATION_READ, ACCESS_GROUP, body->group_id)) {
        share_acknowledge_refuse(request, KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED);
        return;
    }
    if (!share_request_has_ids(body->group_id, body->member_id)) {
        share_acknowledge_refuse(request, KAFKA_ERROR_INVALID_REQUEST);
        return;
    }
    if (body->share_session_epoch == SHARE_SESSION_FIRST) {
        share_acknowledge_refuse(request, KAFKA_ERROR_INVALID_SHARE_SESSION_EPOCH);
        return;
    }
    struct share_session *session = share_request_session(
        request, body->group_id, body->member_id, body->share_session_epoch, &code);
    if (!session) {
        share_acknowledge_refuse(request, code);
        return;
    }
    response->acquisition_lock_timeout_ms = share_config_lock_ms(broker, body->group_id);
    if (!share_acknowledge_topics(request, session))
        return;
    if (body->share_session_epoch == SHARE_SESSION_FINAL)
        share_session_close(broker->shares, session);
    share_acknowledge_save(request);
}
