/*
 * handle_replicas.c - ElectLeaders (versions 0 to 2), AlterPartitionReassignments (0 and 1),
 * ListPartitionReassignments (0) and AlterReplicaLogDirs (1 and 2).
 *
 * This node is the only replica of every partition and has one data directory. So no election is
 * needed, the current assignment is the only valid one, and no reassignment is ever in progress.
 * The responses are those of a Kafka cluster with one broker.
 */
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

static int16_t replicas_refusal(const struct request *request, int32_t operation)
{
    return request_may_on_cluster(request, operation) ? 0
                                                      : KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
}

/* ---- ElectLeaders -------------------------------------------------------------------------- */

enum { ELECTION_PREFERRED = 0, ELECTION_UNCLEAN = 1 };

static bool elect_leaders_topic(struct request *request, int32_t t)
{
    const struct elect_leaders_request *body = request->body;
    struct elect_leaders_response *response = request->response;
    const struct elect_leaders_request_topic_partitions *asked = &body->topic_partitions[t];
    struct elect_leaders_response_replica_election_result *rows =
        &response->replica_election_results[t];
    struct topic *topic = response_topic(request, asked->topic, NULL);
    rows->topic = asked->topic;
    rows->partition_result_count = asked->partitions_count;
    rows->partition_result = response_array(
        request, &elect_leaders_response_partition_result_table, asked->partitions_count);
    for (int32_t p = 0; rows->partition_result && p < asked->partitions_count; p++) {
        struct elect_leaders_response_partition_result *row = &rows->partition_result[p];
        bool exists = topic && topic_log(topic, asked->partitions[p]);
        row->partition_id = asked->partitions[p];
        row->error_code =
            exists ? KAFKA_ERROR_ELECTION_NOT_NEEDED : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        if (response->error_code)
            row->error_code = response->error_code;
        row->error_message = response_error_text(row->error_code);
    }
    return rows->partition_result;
}

/* Fills the response to a request without a list of topics, which means all topics. Each topic gets
 * a row without partitions, because a row lists only partitions that had an election. */
static bool elect_leaders_all(struct request *request)
{
    struct elect_leaders_response *response = request->response;
    struct storage *storage = request->broker->storage;
    response->replica_election_results =
        response_array(request, &elect_leaders_response_replica_election_result_table,
            (int32_t)storage_topic_count(storage));
    if (!response->replica_election_results)
        return false;
    request_depends(request, storage_deletion_lsn(storage));
    for (struct topic *t = storage_topic_next(storage, NULL); t;
         t = storage_topic_next(storage, t)) {
        char *name = response_strdup(request, bytes_text(t->name));
        if (!name)
            return false;
        request_depends(request, t->lsn);
        response->replica_election_results[response->replica_election_results_count++].topic =
            bytes_text(name);
    }
    return true;
}

void handle_elect_leaders(struct request *request)
{
    const struct elect_leaders_request *body = request->body;
    struct elect_leaders_response *response = request->response;
    int8_t type = request->version == 0 ? ELECTION_PREFERRED : body->election_type;
    response->error_code = replicas_refusal(request, OPERATION_ALTER);
    if (!response->error_code && type != ELECTION_PREFERRED && type != ELECTION_UNCLEAN)
        response->error_code = KAFKA_ERROR_INVALID_REQUEST;
    if (body->topic_partitions_count < 0) {
        if (response->error_code || elect_leaders_all(request))
            request_finish(request);
        return;
    }
    response->replica_election_results = response_array(request,
        &elect_leaders_response_replica_election_result_table, body->topic_partitions_count);
    if (!response->replica_election_results)
        return;
    response->replica_election_results_count = body->topic_partitions_count;
    for (int32_t t = 0; t < body->topic_partitions_count; t++)
        if (!elect_leaders_topic(request, t))
            return;
    request_finish(request);
}

/* ---- AlterPartitionReassignments, ListPartitionReassignments ------------------------------- */

static void alter_reassignment(struct request *request, const struct topic *topic,
    const struct alter_partition_reassignments_request_reassignable_partition *asked,
    struct alter_partition_reassignments_response_reassignable_partition_response *row)
{
    int32_t self = request->broker->config->node_id, count = asked->replicas_count, other = self;
    row->partition_index = asked->partition_index;
    row->error_message = bytes_of(NULL, 0);
    const struct alter_partition_reassignments_response *response = request->response;
    if (response->error_code || !topic || !topic_log(topic, asked->partition_index)) {
        row->error_code =
            response->error_code ? response->error_code : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        row->error_message = response_error_text(row->error_code);
        return;
    }
    if (count < 0) { /* null: the client wants to cancel a reassignment */
        row->error_code = KAFKA_ERROR_NO_REASSIGNMENT_IN_PROGRESS;
        return;
    }
    for (int32_t i = 0; i < count && other == self; i++)
        other = asked->replicas[i];
    if (count == 1 && other == self)
        return;
    row->error_code = KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT;
    if (count == 0)
        row->error_message = bytes_text("a partition must have a replica");
    else if (other == self)
        row->error_message =
            response_text(request, "broker %d is in the replica list more than once", self);
    else
        row->error_message =
            response_text(request, "broker %d does not exist; the only broker is %d", other, self);
}

void handle_alter_partition_reassignments(struct request *request)
{
    const struct alter_partition_reassignments_request *body = request->body;
    struct alter_partition_reassignments_response *response = request->response;
    response->error_message = bytes_of(NULL, 0);
    response->error_code = replicas_refusal(request, OPERATION_ALTER);
    if (response->error_code)
        response->error_message = response_error_text(response->error_code);
    response->allow_replication_factor_change = body->allow_replication_factor_change;
    response->responses = response_array(request,
        &alter_partition_reassignments_response_reassignable_topic_response_table,
        body->topics_count);
    if (!response->responses)
        return;
    response->responses_count = body->topics_count;
    for (int32_t t = 0; t < body->topics_count; t++) {
        const struct alter_partition_reassignments_request_reassignable_topic *asked =
            &body->topics[t];
        struct alter_partition_reassignments_response_reassignable_topic_response *rows =
            &response->responses[t];
        struct topic *topic = response_topic(request, asked->name, NULL);
        rows->name = asked->name;
        rows->partitions_count = asked->partitions_count;
        rows->partitions = response_array(request,
            &alter_partition_reassignments_response_reassignable_partition_response_table,
            asked->partitions_count);
        if (!rows->partitions)
            return;
        for (int32_t p = 0; p < asked->partitions_count; p++)
            alter_reassignment(request, topic, &asked->partitions[p], &rows->partitions[p]);
    }
    request_finish(request);
}

/* Fills the rows of a refused request: every requested partition, without replicas. Returns false
 * if the request has failed. */
static bool list_reassignments_refuse(struct request *request)
{
    const struct list_partition_reassignments_request *body = request->body;
    struct list_partition_reassignments_response *response = request->response;
    int32_t count = body->topics_count > 0 ? body->topics_count : 0;
    response->error_message = response_error_text(response->error_code);
    response->topics = response_array(
        request, &list_partition_reassignments_response_ongoing_topic_reassignment_table, count);
    for (int32_t t = 0; response->topics && t < count; t++) {
        const struct list_partition_reassignments_request_topics *asked = &body->topics[t];
        struct list_partition_reassignments_response_ongoing_topic_reassignment *rows =
            &response->topics[response->topics_count++];
        rows->name = asked->name;
        rows->partitions = response_array(request,
            &list_partition_reassignments_response_ongoing_partition_reassignment_table,
            asked->partition_indexes_count);
        if (!rows->partitions)
            return false;
        rows->partitions_count = asked->partition_indexes_count;
        for (int32_t p = 0; p < rows->partitions_count; p++)
            rows->partitions[p].partition_index = asked->partition_indexes[p];
    }
    return response->topics;
}

void handle_list_partition_reassignments(struct request *request)
{
    struct list_partition_reassignments_response *response = request->response;
    response->error_message = bytes_of(NULL, 0);
    response->error_code = replicas_refusal(request, OPERATION_DESCRIBE);
    if (response->error_code && !list_reassignments_refuse(request))
        return;
    request_finish(request);
}

/* ---- AlterReplicaLogDirs ------------------------------------------------------------------- */

static bool alter_log_dirs_topic(struct request *request, int16_t fault,
    const struct alter_replica_log_dirs_request_alter_replica_log_dir_topic *asked,
    struct alter_replica_log_dirs_response_alter_replica_log_dir_topic_result *rows)
{
    struct topic *topic = response_topic(request, asked->name, NULL);
    rows->topic_name = asked->name;
    rows->partitions_count = asked->partitions_count;
    rows->partitions = response_array(request,
        &alter_replica_log_dirs_response_alter_replica_log_dir_partition_result_table,
        asked->partitions_count);
    for (int32_t p = 0; rows->partitions && p < asked->partitions_count; p++) {
        rows->partitions[p].partition_index = asked->partitions[p];
        rows->partitions[p].error_code = fault;
        if (!fault && (!topic || !topic_log(topic, asked->partitions[p])))
            rows->partitions[p].error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return rows->partitions;
}

void handle_alter_replica_log_dirs(struct request *request)
{
    const struct alter_replica_log_dirs_request *body = request->body;
    struct alter_replica_log_dirs_response *response = request->response;
    int32_t count = 0;
    for (int32_t d = 0; d < body->dirs_count; d++)
        count += body->dirs[d].topics_count;
    response->results = response_array(
        request, &alter_replica_log_dirs_response_alter_replica_log_dir_topic_result_table, count);
    if (!response->results)
        return;
    for (int32_t d = 0; d < body->dirs_count; d++) {
        const struct alter_replica_log_dirs_request_alter_replica_log_dir *dir = &body->dirs[d];
        int16_t fault = replicas_refusal(request, OPERATION_ALTER);
        if (!fault && !bytes_equal_text(dir->path, request->broker->config->log_dir))
            fault = KAFKA_ERROR_LOG_DIR_NOT_FOUND;
        for (int32_t t = 0; t < dir->topics_count; t++)
            if (!alter_log_dirs_topic(
                    request, fault, &dir->topics[t], &response->results[response->results_count++]))
                return;
    }
    request_finish(request);
}
