/*
 * handle_features.c - UpdateFeatures and DescribeQuorum, both in versions 0 to 2, for Kafka's tools
 * and web consoles.
 *
 * Feature levels are fixed. A request to set the current level succeeds. A request for any other
 * level fails with INVALID_UPDATE_VERSION for all its features, as in Kafka.
 *
 * The quorum has one voter, this node. Its log end offset and high watermark are the position of
 * the newest change to a topic in the write-ahead log.
 */
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/connection_state.h"
#include "broker/request/feature_levels.h"
#include "broker/request/response.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

/* ---- UpdateFeatures ------------------------------------------------------------------------ */

enum { UPGRADE = 1, UNSAFE_DOWNGRADE = 3 }; /* values of FeatureUpdate.UpgradeType (KIP-778) */

/* Returns null if the request asks for the feature's current level. Otherwise returns an error
 * message that says why the level cannot be set. */
static struct bytes update_features_error(
    struct request *request, const struct update_features_request_feature_update_key *asked)
{
    const struct feature *feature = feature_find(asked->feature);
    int len = asked->feature.len < 100 ? (int)asked->feature.len : 100;
    if (!feature)
        return response_text(
            request, "unknown feature %.*s", len, (const char *)asked->feature.data);
    if (asked->upgrade_type < UPGRADE || asked->upgrade_type > UNSAFE_DOWNGRADE)
        return response_text(request, "%s: upgrade type %d is not one of 1 to 3", feature->name,
            asked->upgrade_type);
    if (asked->max_version_level == feature->level)
        return bytes_of(NULL, 0);
    if (asked->max_version_level < 0 || asked->max_version_level > feature->max)
        return response_text(request, "%s: level %d is not supported; the levels are %d to %d",
            feature->name, asked->max_version_level, feature->min, feature->max);
    return response_text(request, "%s has the fixed level %d", feature->name, feature->level);
}

void handle_update_features(struct request *request)
{
    const struct update_features_request *body = request->body;
    struct update_features_response *response = request->response;
    response->error_message = bytes_of(NULL, 0);
    if (!request_may_on_cluster(request, OPERATION_ALTER)) {
        response->error_code = KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
        response->error_message = response_error_text(response->error_code);
    }
    for (int32_t i = 0; i < body->feature_updates_count && !response->error_code; i++) {
        struct bytes fault = update_features_error(request, &body->feature_updates[i]);
        if (!fault.data)
            continue;
        response->error_code = KAFKA_ERROR_INVALID_UPDATE_VERSION;
        response->error_message = response_text(request,
            "The update failed for all features since the following feature had an error: %.*s",
            (int)fault.len, (const char *)fault.data);
    }
    if (!response->error_code && request->version <= 1) {
        response->results = response_array(request,
            &update_features_response_updatable_feature_result_table, body->feature_updates_count);
        if (!response->results)
            return;
        response->results_count = body->feature_updates_count;
        for (int32_t i = 0; i < body->feature_updates_count; i++) {
            response->results[i].feature = body->feature_updates[i].feature;
            response->results[i].error_message = bytes_text("NONE");
        }
    }
    request_finish(request);
}

/* ---- DescribeQuorum ------------------------------------------------------------------------ */

static const char metadata_topic[] = "__cluster_metadata";

static int64_t describe_quorum_offset(struct request *request)
{
    struct storage *storage = request->broker->storage;
    uint64_t newest = storage_deletion_lsn(storage);
    for (struct topic *t = storage_topic_next(storage, NULL); t; t = storage_topic_next(storage, t))
        newest = t->lsn > newest ? t->lsn : newest;
    request_depends(request, newest);
    return (int64_t)newest;
}

/* Returns the id of the data directory, which is derived from the cluster id. */
static struct uuid describe_quorum_directory(const struct request *request)
{
    struct uuid id = { { 0 } };
    if (uuid_parse(bytes_text(storage_cluster_id(request->broker->storage)), &id) == 0)
        id.b[15] ^= 1;
    return id;
}

static bool describe_quorum_partition(
    struct request *request, struct describe_quorum_response_partition_data *row)
{
    struct describe_quorum_response_replica_state *self =
        response_array(request, &describe_quorum_response_replica_state_table, 1);
    if (!self)
        return false;
    int64_t now_ms = clock_wall_ms(request->broker->platform->clock);
    row->leader_id = self->replica_id = request->broker->config->node_id;
    row->leader_epoch = (int32_t)storage_epoch(request->broker->storage);
    row->high_watermark = self->log_end_offset = describe_quorum_offset(request);
    self->replica_directory_id = describe_quorum_directory(request);
    self->last_fetch_timestamp = self->last_caught_up_timestamp = now_ms;
    row->current_voters = self;
    row->current_voters_count = 1;
    return true;
}

static bool describe_quorum_node(struct request *request)
{
    struct describe_quorum_response *response = request->response;
    struct describe_quorum_response_node *node =
        response_array(request, &describe_quorum_response_node_table, 1);
    struct describe_quorum_response_listener *listener =
        node ? response_array(request, &describe_quorum_response_listener_table, 1) : NULL;
    if (!listener)
        return false;
    listener->name = bytes_text(request->connection->endpoint->listener_name);
    listener->host = request_advertised_host(request);
    listener->port = (uint16_t)request_advertised_port(request);
    node->node_id = request->broker->config->node_id;
    node->listeners = listener;
    node->listeners_count = 1;
    response->nodes = node;
    response->nodes_count = 1;
    return true;
}

static bool describe_quorum_topic(struct request *request,
    const struct describe_quorum_request_topic_data *asked,
    struct describe_quorum_response_topic_data *rows)
{
    struct describe_quorum_response *response = request->response;
    bool is_metadata = bytes_equal_text(asked->topic_name, metadata_topic);
    rows->topic_name = asked->topic_name;
    rows->partitions_count = asked->partitions_count;
    rows->partitions = response_array(
        request, &describe_quorum_response_partition_data_table, asked->partitions_count);
    for (int32_t p = 0; rows->partitions && p < asked->partitions_count; p++) {
        struct describe_quorum_response_partition_data *row = &rows->partitions[p];
        row->partition_index = asked->partitions[p].partition_index;
        row->error_message = bytes_of("", 0);
        if (!is_metadata || row->partition_index != 0) {
            row->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
            row->error_message = response_error_text(row->error_code);
        } else if (!describe_quorum_partition(request, row) ||
                   (response->nodes_count == 0 && !describe_quorum_node(request))) {
            return false;
        }
    }
    return rows->partitions;
}

void handle_describe_quorum(struct request *request)
{
    const struct describe_quorum_request *body = request->body;
    struct describe_quorum_response *response = request->response;
    response->error_message = bytes_of("", 0);
    if (!request_may_on_cluster(request, OPERATION_DESCRIBE)) {
        response->error_code = KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
        response->error_message = response_error_text(response->error_code);
        request_finish(request);
        return;
    }
    response->topics =
        response_array(request, &describe_quorum_response_topic_data_table, body->topics_count);
    if (!response->topics)
        return;
    response->topics_count = body->topics_count;
    for (int32_t t = 0; t < body->topics_count; t++)
        if (!describe_quorum_topic(request, &body->topics[t], &response->topics[t]))
            return;
    request_finish(request);
}
