/*
 * handle_metadata.c - Metadata, versions 0 to 13: lists topics with their partitions and leaders.
 *
 * This node is the controller, and the leader and only replica of every partition. Its address is
 * the one that the client's listener advertises.
 *
 * The request names topics by name or, since version 12, by id. Null (version 0: an empty list)
 * means all topics. A topic that is named twice has one row, as in Kafka; otherwise a small request
 * could ask for a huge response.
 *
 * Automatic creation: if both the request and auto.create.topics.enable allow it, unknown topics
 * are created with one write batch. As in Kafka, the response still reports these topics as
 * unknown; the client sees them in its next Metadata response. If the write-ahead log is full, the
 * request waits for space and then starts again.
 *
 * A topic that the client may not describe gets TOPIC_AUTHORIZATION_FAILED, whether it exists or
 * not, and is not in the list of all topics. With automatic creation, an unknown topic that the
 * client may not create gets the same error.
 *
 * Internal topics are not created in this way. If a request that allows automatic creation names
 * __consumer_offsets or __transaction_state, the topic exists for clients from then on, and this
 * response already has it (internal_topics.h).
 */
#include <errno.h>

#include "broker/internal_topics/internal_topics.h"
#include "broker/quotas/quotas.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/topics/create_topics.h"
#include "broker/topics/describe_cluster.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

struct metadata {
    struct metadata_response_topic *rows;
    int32_t row_count;
    int32_t *self; /* the replica list of every partition: the id of this node */
};

static const struct uuid no_id;

static bool metadata_may_describe(const struct request *request, struct bytes name)
{
    return request_may(request, OPERATION_DESCRIBE, ACCESS_TOPIC, name);
}

static struct bytes metadata_id_bytes(const struct uuid *id)
{
    return bytes_of(id->b, sizeof(id->b));
}

/* Sets the operations that the client may perform on a topic, if the request asks for them. */
static void metadata_fill_operations(
    const struct request *request, struct metadata_response_topic *row)
{
    const struct metadata_request *body = request->body;
    if (body->include_topic_authorized_operations)
        row->topic_authorized_operations = request_operations(request, ACCESS_TOPIC, row->name);
}

/* Fills the row of an existing topic. Returns false if the request has failed. */
static bool metadata_fill_row(
    struct request *request, struct metadata_response_topic *row, struct topic *topic)
{
    const struct metadata *metadata = request->state;
    /* Copy the name, since the topic may be deleted before the response is sent. */
    const char *name = response_strdup(request, bytes_text(topic->name));
    if (!name)
        return false;
    row->error_code = 0;
    row->name = bytes_text(name);
    row->topic_id = topic->id;
    row->is_internal = topic_name_is_internal(row->name);
    metadata_fill_operations(request, row);
    row->partitions = response_array(request, &metadata_response_partition_table, topic->log_count);
    if (!row->partitions)
        return false;
    row->partitions_count = topic->log_count;
    for (int32_t i = 0; i < topic->log_count; i++) {
        struct metadata_response_partition *partition = &row->partitions[i];
        partition->partition_index = i;
        partition->leader_id = request->broker->config->node_id;
        partition->leader_epoch = topic->logs[i]->leader_epoch;
        partition->replica_nodes = partition->isr_nodes = metadata->self;
        partition->replica_nodes_count = partition->isr_nodes_count = 1;
    }
    request_depends(request, topic->lsn);
    return true;
}

/* Adds all topics that the client may describe. Returns false if the request has failed. */
static bool metadata_add_all(struct request *request)
{
    struct metadata *metadata = request->state;
    struct storage *storage = request->broker->storage;
    metadata->rows = response_array(
        request, &metadata_response_topic_table, (int32_t)storage_topic_count(storage));
    if (!metadata->rows)
        return false;
    /* The list shows which topics were deleted, so the deletions must be durable first. */
    request_depends(request, storage_deletion_lsn(storage));
    for (struct topic *t = storage_topic_next(storage, NULL); t; t = storage_topic_next(storage, t))
        if (request_may_quietly(request, OPERATION_DESCRIBE, ACCESS_TOPIC, bytes_text(t->name)) &&
            !metadata_fill_row(request, &metadata->rows[metadata->row_count++], t))
            return false;
    return true;
}

/* Adds a row for each requested topic, with the error that the topic is unknown.
 * metadata_fill_known replaces the error if the topic exists. Returns false if the request has
 * failed. */
static bool metadata_add_requested(struct request *request, bool by_id)
{
    const struct metadata_request *body = request->body;
    struct metadata *metadata = request->state;
    struct name_set seen;
    int32_t count = body->topics_count, number;
    metadata->rows = response_array(request, &metadata_response_topic_table, count);
    if (!metadata->rows)
        return false;
    if (name_set_init(&seen, &request->arena, (size_t)count,
            random_u64(request->broker->platform->random), false)) {
        request_fail(request, "the request names too many topics");
        return false;
    }
    for (int32_t i = 0; i < count; i++) {
        const struct metadata_request_topic *asked = &body->topics[i];
        if (by_id && uuid_zero(asked->topic_id))
            continue;
        struct bytes name = asked->name.data ? asked->name : bytes_of("", 0);
        struct bytes key = by_id ? metadata_id_bytes(&asked->topic_id) : name;
        if (!name_set_add(&seen, key, i, &number, NULL))
            continue;
        struct metadata_response_topic *row = &metadata->rows[metadata->row_count++];
        row->name = by_id ? bytes_of(NULL, 0) : name;
        row->topic_id = by_id ? asked->topic_id : no_id;
        row->error_code =
            by_id ? KAFKA_ERROR_UNKNOWN_TOPIC_ID : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return true;
}

/* Returns the error code for a topic that does not exist. The caller has already checked that the
 * client may describe the topic. */
static int16_t metadata_unknown_code(struct bytes name)
{
    return topic_name_fault(name) ? KAFKA_ERROR_INVALID_TOPIC_EXCEPTION
                                  : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
}

static void metadata_finish(struct request *request)
{
    const struct metadata *metadata = request->state;
    struct metadata_response *response = request->response;
    response->topics = metadata->rows;
    response->topics_count = metadata->row_count;
    request_finish(request);
}

/* Fills the rows of the requested topics that exist, and refuses those that the client may not
 * describe. Returns false if the request has failed. */
static bool metadata_fill_known(struct request *request)
{
    struct metadata *metadata = request->state;
    for (int32_t i = 0; i < metadata->row_count; i++) {
        struct metadata_response_topic *row = &metadata->rows[i];
        if (!row->error_code)
            continue;
        struct topic *topic = response_topic(request, row->name, &row->topic_id);
        struct bytes name = topic ? bytes_text(topic->name) : row->name;
        if (name.data && !metadata_may_describe(request, name))
            row->error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
        else if (topic && !metadata_fill_row(request, row, topic))
            return false;
        else if (!topic && name.data)
            metadata_fill_operations(request, row);
    }
    return true;
}

/* Returns whether Metadata may create a missing topic for the client; if not, sets the error. */
static bool metadata_may_create(struct request *request, struct metadata_response_topic *row)
{
    if (row->error_code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED)
        return false;
    if (request_may_on_cluster_quietly(request, OPERATION_CREATE) ||
        request_may(request, OPERATION_CREATE, ACCESS_TOPIC, row->name))
        return true;
    row->error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    row->topic_authorized_operations = INT32_MIN;
    return false;
}

/* Logs the topics that were created automatically. They are the existing topics whose rows still
 * have an "unknown topic" error. */
static void metadata_log_created(struct request *request)
{
    const struct metadata *metadata = request->state;
    for (int32_t i = 0; i < metadata->row_count; i++) {
        const struct metadata_response_topic *row = &metadata->rows[i];
        struct out line = { 0 };
        if (!row->error_code || row->error_code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED ||
            !row->name.data || !storage_topic(request->broker->storage, row->name) ||
            !audit_has_room(request->broker, CLIENT_LOG_CHANGE))
            continue;
        audit_begin(&line, request);
        out_text(&line, "created topics ");
        audit_quote(&line, row->name);
        out_text(&line, " (auto.create.topics.enable)");
        audit_end(request->broker, CLIENT_LOG_CHANGE, &line);
    }
}

/* Creates the requested topics that do not exist; their rows still have an error. Then finishes the
 * request. */
static void metadata_create_missing(struct request *request)
{
    struct metadata *metadata = request->state;
    struct create_topics creation = { .request = request,
        .topics_max = (size_t)metadata->row_count };
    for (int32_t i = 0; i < metadata->row_count; i++) {
        struct metadata_response_topic *row = &metadata->rows[i];
        if (!row->error_code || !row->name.data || !metadata_may_create(request, row))
            continue;
        row->error_code = metadata_unknown_code(row->name);
        bool internal = internal_topics_show(request->broker->internal_topics, row->name) ||
                        topic_name_is_internal(row->name);
        /* The topic may exist now: internal_topics_show may have made it visible, or another
         * request may have created it while this one was parked. */
        struct topic *topic = response_topic(request, row->name, NULL);
        if (topic && !metadata_fill_row(request, row, topic)) {
            commit_drop(creation.commit);
            return;
        }
        if (topic || internal)
            continue;
        struct new_topic new_topic = { .name = row->name,
            .partitions = request->broker->config->num_partitions };
        struct bytes message;
        int16_t code;
        if (!create_topics_add(&creation, &new_topic, &code, &message)) {
            commit_drop(creation.commit);
            return;
        }
        if (code && code != KAFKA_ERROR_POLICY_VIOLATION && code != KAFKA_ERROR_INVALID_REQUEST)
            row->error_code = code;
    }
    int error = 0;
    if (creation.commit) {
        struct commit *commit = creation.commit;
        error = commit_run(commit);
        if (!error) {
            commit_forget(commit); /* do not wait: the response does not show the new topics */
            metadata_log_created(request);
        }
    }
    if (error != -EAGAIN) {
        metadata_finish(request);
        return;
    }
    quotas_restart_mutations(request);
    request_park(request, metadata_create_missing);
}

static void metadata_fill_cluster(struct request *request)
{
    const struct metadata_request *body = request->body;
    struct metadata_response *response = request->response;
    const struct broker_config *config = request->broker->config;
    struct metadata_response_broker *self = response->brokers;
    self->node_id = config->node_id;
    self->host = request_advertised_host(request);
    self->port = request_advertised_port(request);
    if (config->rack)
        self->rack = bytes_text(config->rack);
    response->cluster_id = bytes_text(broker_cluster_id(request->broker));
    response->controller_id = config->node_id;
    if (body->include_cluster_authorized_operations)
        response->cluster_authorized_operations = describe_cluster_operations(request);
}

/* Refuses a request that identifies topics by id in version 10 or 11, which accept only names. Like
 * Kafka, responds with INVALID_REQUEST for every topic and nothing else. Returns false if the
 * request is valid and still needs a response. */
static bool metadata_refuse_ids(struct request *request, bool by_id)
{
    const struct metadata_request *body = request->body;
    struct metadata *metadata = request->state;
    bool bad = by_id;
    for (int32_t i = 0; i < body->topics_count; i++)
        bad |= !body->topics[i].name.data;
    if (!bad || request->version >= 12)
        return false;
    struct metadata_response *response = request->response;
    metadata->rows = response_array(request, &metadata_response_topic_table, body->topics_count);
    if (!metadata->rows)
        return true;
    for (; metadata->row_count < body->topics_count; metadata->row_count++) {
        const struct metadata_request_topic *asked = &body->topics[metadata->row_count];
        struct metadata_response_topic *row = &metadata->rows[metadata->row_count];
        row->name = asked->name.data ? asked->name : bytes_of("", 0);
        row->topic_id = asked->topic_id;
        row->error_code = KAFKA_ERROR_INVALID_REQUEST;
    }
    response->brokers_count = 0;
    response->cluster_id = bytes_of(NULL, 0);
    response->controller_id = -1;
    response->cluster_authorized_operations = INT32_MIN;
    metadata_finish(request);
    return true;
}

void handle_metadata(struct request *request)
{
    const struct metadata_request *body = request->body;
    struct metadata_response *response = request->response;
    struct metadata *metadata = request->state = request_alloc(request, sizeof(*metadata));
    if (!metadata)
        return;
    metadata->self = request_alloc(request, sizeof(*metadata->self));
    if (!metadata->self)
        return;
    *metadata->self = request->broker->config->node_id;
    response->brokers = response_array(request, &metadata_response_broker_table, 1);
    if (!response->brokers)
        return;
    response->brokers_count = 1;
    metadata_fill_cluster(request);
    if (body->topics_count < 0 || (request->version == 0 && body->topics_count == 0)) {
        if (metadata_add_all(request))
            metadata_finish(request);
        return;
    }
    bool by_id = false;
    for (int32_t i = 0; i < body->topics_count; i++)
        by_id |= !uuid_zero(body->topics[i].topic_id);
    if (metadata_refuse_ids(request, by_id) || !metadata_add_requested(request, by_id) ||
        !metadata_fill_known(request))
        return;
    if (!by_id && body->allow_auto_topic_creation && request->broker->config->auto_create_topics) {
        metadata_create_missing(request);
        return;
    }
    for (int32_t i = 0; i < metadata->row_count; i++)
        if (metadata->rows[i].error_code == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION)
            metadata->rows[i].error_code = metadata_unknown_code(metadata->rows[i].name);
    metadata_finish(request);
}
