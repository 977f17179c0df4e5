/* See share_request.h. Error codes follow Kafka 4.3's KafkaApis and SharePartitionManager. */
#include "broker/shares/share_request.h"

#include "broker/request/access.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/shares/share_config.h"
#include "protocol/kafka/error.h"

bool share_request_has_ids(struct bytes group, struct bytes member)
{
    return group.data && group.len > 0 && member.data && member.len > 0;
}

struct share_session *share_request_session(struct request *request, struct bytes group,
    struct bytes member, int32_t epoch, int16_t *ret_code)
{
    struct share_session *session = share_session_find(request->broker->shares, group, member);
    if (!session) {
        *ret_code = KAFKA_ERROR_SHARE_SESSION_NOT_FOUND;
        return NULL;
    }
    if (epoch != SHARE_SESSION_FINAL && epoch != session->epoch) {
        *ret_code = KAFKA_ERROR_INVALID_SHARE_SESSION_EPOCH;
        return NULL;
    }
    if (epoch != SHARE_SESSION_FINAL)
        session->epoch = share_session_next_epoch(session->epoch);
    *ret_code = KAFKA_ERROR_NONE;
    return session;
}

struct share_ack *share_request_alloc_acks(struct request *request, int32_t count)
{
    return request_alloc(request, ((size_t)count + 1) * sizeof(struct share_ack));
}

static bool acks_renew(const struct share_partition_acks *acks)
{
    for (size_t i = 0; i < acks->ack_count; i++)
        for (int32_t a = 0; a < acks->acks[i].type_count; a++)
            if (acks->acks[i].types[a] == SHARE_ACK_RENEW)
                return true;
    return false;
}

int16_t share_request_acknowledge(struct request *request, const struct share_session *session,
    const struct share_partition_acks *acks)
{
    struct broker *broker = request->broker;
    struct topic *topic = response_topic(request, bytes_of(NULL, 0), &acks->partition.topic_id);
    struct log *log = topic ? topic_log(topic, acks->partition.partition) : NULL;
    if (!topic)
        return KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    if (acks_renew(acks) && !acks->renews)
        return KAFKA_ERROR_INVALID_REQUEST;
    if (!request_may(request, OPERATION_READ, ACCESS_TOPIC, bytes_text(topic->name)))
        return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    if (!log)
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    if (acks_renew(acks) && !share_config_allows_renewal(broker, session->group))
        return KAFKA_ERROR_INVALID_RECORD_STATE;
    return share_coordinator_acknowledge(broker->shares, session, log, acks->acks, acks->ack_count);
}
