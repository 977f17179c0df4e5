/*
 * handle_topics.c - CreateTopics (versions 2 to 7), DeleteTopics (1 to 6) and CreatePartitions (0
 * to 3).
 *
 *   request ──▶ check each topic ──▶ commit one write batch ──▶ response when it is durable
 *
 * An error in one topic does not stop the changes to other topics. If the write-ahead log is full,
 * the request waits for space and then starts again with the checks, since topics may have been
 * created or deleted meanwhile.
 *
 * This node is the only possible replica. A replication factor of -1 means 1. A factor above 1 is
 * an error, unless replication.factor.clamp is set; then it counts as 1. Manual assignments may
 * only name this node.
 *
 * A topic that a request names more than once has one row in the response, with INVALID_REQUEST.
 *
 * The right to create or delete on the cluster covers all topics. A topic that the client may not
 * describe gets TOPIC_AUTHORIZATION_FAILED, whether it exists or not.
 *
 * A function that returns false or NULL because "the request has failed" has called request_fail.
 * Its caller must return immediately.
 */
#include <errno.h>

#include "broker/internal_topics/internal_topics.h"
#include "broker/quotas/quotas.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/shares/share_coordinator.h"
#include "broker/topics/config_view.h"
#include "broker/topics/create_topics.h"
#include "broker/topics/topic_change.h"
#include "processors/engine/processors.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "storage/topic_config.h"

/* The error of one topic. */
struct fault {
    int16_t code;
    struct bytes message;
};

static const struct fault no_fault;

/* Flags of a topic that the request names more than once. */
enum duplicate {
    DUPLICATE_BY_NAME = 1,
    DUPLICATE_BY_ID = 2,
    DUPLICATE_WITHOUT_ROW = 4, /* gets no row: an earlier entry names the same topic */
};

/* State of a CreateTopics, DeleteTopics or CreatePartitions request. */
struct topic_rows {
    struct name_set names; /* from topic names to the indexes of their rows */
    int32_t count;
    /* enum duplicate for each row of the response; in DeleteTopics, for each entry of the
     * request */
    uint8_t *duplicates;
};

/* Creates the state of the request, with room for `count` topics, in request->state. Returns NULL
 * if the request has failed. */
static struct topic_rows *topics_create_rows(struct request *request, int32_t count)
{
    struct topic_rows *rows = request_alloc(request, sizeof(*rows));
    if (!rows)
        return NULL;
    rows->duplicates = request_alloc(request, (size_t)count);
    if (!rows->duplicates)
        return NULL;
    if (name_set_init(&rows->names, &request->arena, (size_t)count,
            random_u64(request->broker->platform->random), false)) {
        request_fail(request, "the request names too many topics");
        return NULL;
    }
    request->state = rows;
    return rows;
}

/* Commits the write batch; the request is finished when the write batch is durable. If `commit` is
 * NULL, finishes the request immediately. Returns 0 on success. Returns -EAGAIN after parking the
 * request; `attempt` will run again. After any other error the caller must set the error in the
 * rows and finish the request. */
static int topics_commit(
    struct request *request, struct commit *commit, void (*attempt)(struct request *request))
{
    if (!commit) {
        request_finish(request);
        return 0;
    }
    int error = commit_run(commit);
    if (error == -EAGAIN) {
        quotas_restart_mutations(request);
        request_park(request, attempt);
    }
    return error;
}

static struct fault topics_commit_fault(int error)
{
    int16_t code = error == -EMSGSIZE ? KAFKA_ERROR_POLICY_VIOLATION : request_error_of(error);
    return (struct fault){ code, error == -EMSGSIZE
                                     ? bytes_text("the request changes too many topics at once")
                                     : response_error_text(code) };
}

static struct fault topics_internal_fault(void)
{
    return (struct fault){ KAFKA_ERROR_INVALID_TOPIC_EXCEPTION,
        bytes_text("the broker keeps this topic itself: it can only be read") };
}

/* Returns no_fault if the client may perform an operation on a topic. */
static struct fault topics_access_fault(
    const struct request *request, int32_t operation, struct bytes name)
{
    if (request_may(request, operation, ACCESS_TOPIC, name))
        return no_fault;
    return (struct fault){ KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED,
        response_error_text(KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED) };
}

static struct fault topics_quota_fault(void)
{
    return (struct fault){ KAFKA_ERROR_THROTTLING_QUOTA_EXCEEDED,
        response_error_text(KAFKA_ERROR_THROTTLING_QUOTA_EXCEEDED) };
}

static struct fault topics_duplicate_fault(void)
{
    return (struct fault){ KAFKA_ERROR_INVALID_REQUEST,
        bytes_text("the request names the topic more than once") };
}

/* ---- CreateTopics -------------------------------------------------------------------------- */

/* Checks a manual assignment of one partition. */
static struct fault create_topics_replicas_fault(
    struct request *request, const int32_t *ids, int32_t count, int32_t partition)
{
    int32_t self = request->broker->config->node_id;
    if (count == 1 && ids[0] == self)
        return no_fault;
    struct bytes message;
    if (count < 1)
        message = response_text(request, "partition %d has no replicas assigned", partition);
    else if (ids[0] != self)
        message =
            response_text(request, "partition %d is assigned to broker %d; the only broker is %d",
                partition, ids[0], self);
    else
        message =
            response_text(request, "partition %d is assigned to %d replicas; the only broker is %d",
                partition, count, self);
    return (struct fault){ KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT, message };
}

static struct fault create_topics_assignments_fault(
    struct request *request, const struct create_topics_request_creatable_topic *topic)
{
    int32_t count = topic->assignments_count;
    if (topic->replication_factor != -1 || topic->num_partitions != -1)
        return (struct fault){ KAFKA_ERROR_INVALID_REQUEST,
            bytes_text("with assignments given, partitions and replication factor must be -1") };
    if (count > CREATE_TOPICS_PARTITIONS_MAX)
        return no_fault; /* create_topics_add will refuse the topic */
    bool *seen = arena_alloc(&request->arena, (size_t)count);
    if (!seen)
        return (struct fault){ KAFKA_ERROR_INVALID_REQUEST, bytes_text("too many assignments") };
    for (int32_t i = 0; i < count; i++) {
        int32_t partition = topic->assignments[i].partition_index;
        if (partition < 0 || partition >= count || seen[partition])
            return (struct fault){ KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT,
                bytes_text("the assignments must be for partitions 0, 1, 2, ..., each once") };
        seen[partition] = true;
        struct fault fault = create_topics_replicas_fault(request, topic->assignments[i].broker_ids,
            topic->assignments[i].broker_ids_count, partition);
        if (fault.code)
            return fault;
    }
    return no_fault;
}

/* Checks the numbers of partitions and replicas. */
static struct fault create_topics_shape_fault(
    struct request *request, const struct create_topics_request_creatable_topic *topic)
{
    if (topic->assignments_count > 0)
        return create_topics_assignments_fault(request, topic);
    if (topic->replication_factor < -1 || topic->replication_factor == 0)
        return (struct fault){ KAFKA_ERROR_INVALID_REPLICATION_FACTOR,
            bytes_text("the replication factor must be larger than 0, or -1 for the default") };
    if (topic->num_partitions < -1 || topic->num_partitions == 0)
        return (struct fault){ KAFKA_ERROR_INVALID_PARTITIONS,
            bytes_text("the number of partitions must be larger than 0, or -1 for the default") };
    if (topic->replication_factor > 1 && !request->broker->config->replication_factor_clamp)
        return (struct fault){ KAFKA_ERROR_INVALID_REPLICATION_FACTOR,
            response_text(request,
                "replication factor %d is larger than the number of brokers, 1 (see "
                "replication.factor.clamp)",
                topic->replication_factor) };
    return no_fault;
}

/* The configuration of a new topic. */
struct values {
    struct topic_config_entry *entries; /* the values that the request sets */
    size_t entry_count;
    struct topic_config effective; /* all values, including defaults */
};

static struct fault create_topics_add_value(struct request *request, struct values *values,
    const struct create_topics_request_creatable_topic_config *given)
{
    char error[256];
    const struct topic_config_key *key = topic_config_key(given->name);
    if (!key)
        return (struct fault){ KAFKA_ERROR_INVALID_CONFIG,
            response_text(request, "unknown topic config '%.*s'",
                (int)(given->name.len < 100 ? given->name.len : 100), given->name.data) };
    if (!given->value.data || memchr(given->value.data, 0, given->value.len))
        return (struct fault){ KAFKA_ERROR_INVALID_CONFIG,
            response_text(request, "%s: the value must not be null", key->name) };
    error[0] = 0;
    if (topic_config_set(&values->effective, given->name, given->value, error, sizeof(error)))
        return (struct fault){ KAFKA_ERROR_INVALID_CONFIG,
            response_text(request, "%s", error[0] ? error : key->name) };
    char *copy = arena_alloc(&request->arena, given->value.len + 1);
    if (!copy)
        return (struct fault){ KAFKA_ERROR_INVALID_CONFIG, bytes_text("the values are too long") };
    memcpy(copy, given->value.data, given->value.len);
    size_t slot = 0; /* if a key is set more than once, the last value counts */
    while (slot < values->entry_count && strcmp(values->entries[slot].name, key->name) != 0)
        slot++;
    if (slot == values->entry_count)
        values->entries[values->entry_count++].name =
            arena_copy(&request->arena, key->name, strlen(key->name) + 1);
    values->entries[slot].value = copy;
    if (!values->entries[slot].name)
        return (struct fault){ KAFKA_ERROR_INVALID_CONFIG, bytes_text("too many values") };
    return no_fault;
}

static struct fault create_topics_collect_values(struct request *request, struct values *values,
    const struct create_topics_request_creatable_topic *topic)
{
    size_t key_count;
    (void)topic_config_keys(&key_count);
    *values = (struct values){ .effective = request->broker->config->topic_defaults };
    values->entries = arena_alloc(&request->arena, key_count * sizeof(*values->entries));
    if (!values->entries)
        return (struct fault){ KAFKA_ERROR_INVALID_CONFIG, bytes_text("too many values") };
    for (int32_t i = 0; i < topic->configs_count; i++) {
        struct fault fault = create_topics_add_value(request, values, &topic->configs[i]);
        if (fault.code)
            return fault;
    }
    char error[256];
    if (topic_config_check(&values->effective, error, sizeof(error)))
        return (struct fault){ KAFKA_ERROR_INVALID_CONFIG, response_text(request, "%s", error) };
    return no_fault;
}

/* Fills the row of a new topic, if the client may describe the topic's configuration. The row gets
 * the number of partitions, the replication factor and, since version 5, the configuration. Returns
 * false if the request has failed. */
static bool create_topics_describe(struct request *request, const struct values *values,
    int32_t partitions, struct create_topics_response_creatable_topic_result *row)
{
    size_t count;
    const struct topic_config_key *keys = topic_config_keys(&count);
    row->topic_config_error_code =
        request_may_quietly(request, OPERATION_DESCRIBE_CONFIGS, ACCESS_TOPIC, row->name)
            ? 0
            : KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    if (row->topic_config_error_code)
        return true;
    row->num_partitions = partitions;
    row->replication_factor = 1;
    if (request->version < 5)
        return true;
    row->configs = response_array(
        request, &create_topics_response_creatable_topic_configs_table, (int32_t)count);
    if (!row->configs)
        return false;
    row->configs_count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        struct create_topics_response_creatable_topic_configs *config = &row->configs[i];
        const char *own = config_view_topic_value(&keys[i], values->entries, values->entry_count);
        struct config_view view = config_view_of_topic(request, &keys[i], &values->effective, own);
        if (!view.value.data)
            return false;
        config->name = bytes_text(keys[i].name);
        config->value = view.value;
        config->config_source = (int8_t)view.origin;
    }
    return true;
}

/* Adds one topic to the write batch and fills its row. Returns false if the request has failed. */
static bool create_topics_one(struct create_topics *creation,
    const struct create_topics_request_creatable_topic *topic,
    struct create_topics_response_creatable_topic_result *row)
{
    struct request *request = creation->request;
    struct values values = { 0 };
    struct fault fault = no_fault;
    if (!request_may_on_cluster_quietly(request, OPERATION_CREATE))
        fault = topics_access_fault(request, OPERATION_CREATE, topic->name);
    if (!fault.code)
        fault = create_topics_shape_fault(request, topic);
    if (!fault.code)
        fault = create_topics_collect_values(request, &values, topic);
    struct new_topic new_topic = { .name = topic->name,
        .partitions = request->broker->config->num_partitions,
        .entries = values.entries,
        .entry_count = values.entry_count };
    if (topic->assignments_count > 0)
        new_topic.partitions = topic->assignments_count;
    else if (topic->num_partitions > 0)
        new_topic.partitions = topic->num_partitions;
    if (!fault.code && !create_topics_add(creation, &new_topic, &fault.code, &fault.message))
        return false;
    row->error_code = fault.code;
    row->error_message = fault.message;
    if (fault.code)
        return true;
    row->topic_id = new_topic.id;
    return create_topics_describe(request, &values, new_topic.partitions, row);
}

/* Resets a row that an earlier attempt may have filled. */
static void create_topics_reset_row(
    struct create_topics_response_creatable_topic_result *row, struct bytes name)
{
    struct_defaults(&create_topics_response_creatable_topic_result_table, row);
    row->name = name;
}

static void create_topics_attempt(struct request *request)
{
    const struct create_topics_request *body = request->body;
    struct create_topics_response *response = request->response;
    struct topic_rows *rows = request->state;
    struct create_topics creation = {
        .request = request, .validate_only = body->validate_only, .topics_max = (size_t)rows->count
    };
    for (int32_t i = 0; i < body->topics_count; i++) {
        int32_t row = name_set_find(&rows->names, body->topics[i].name, NULL);
        if (rows->duplicates[row])
            continue;
        create_topics_reset_row(&response->topics[row], body->topics[i].name);
        if (!create_topics_one(&creation, &body->topics[i], &response->topics[row])) {
            commit_drop(creation.commit);
            return;
        }
    }
    int error = topics_commit(request, creation.commit, create_topics_attempt);
    if (!error || error == -EAGAIN)
        return;
    struct fault fault = topics_commit_fault(error);
    for (int32_t row = 0; row < rows->count; row++) {
        struct bytes name = response->topics[row].name;
        if (response->topics[row].error_code)
            continue;
        create_topics_reset_row(&response->topics[row], name);
        response->topics[row].error_code = fault.code;
        response->topics[row].error_message = fault.message;
    }
    request_finish(request);
}

void handle_create_topics(struct request *request)
{
    const struct create_topics_request *body = request->body;
    struct create_topics_response *response = request->response;
    struct topic_rows *rows = topics_create_rows(request, body->topics_count);
    if (!rows)
        return;
    response->topics = response_array(
        request, &create_topics_response_creatable_topic_result_table, body->topics_count);
    if (!response->topics)
        return;
    for (int32_t i = 0; i < body->topics_count; i++) {
        int32_t row;
        if (name_set_add(&rows->names, body->topics[i].name, rows->count, &row, NULL)) {
            response->topics[rows->count++].name = body->topics[i].name;
            continue;
        }
        rows->duplicates[row] = DUPLICATE_BY_NAME;
        response->topics[row].error_code = topics_duplicate_fault().code;
        response->topics[row].error_message = topics_duplicate_fault().message;
    }
    response->topics_count = rows->count;
    create_topics_attempt(request);
}

/* ---- DeleteTopics -------------------------------------------------------------------------- */

/* A topic to delete, by name or by id. */
struct target {
    struct bytes name; /* null: the topic is named by `id` */
    struct uuid id;
};

static struct target delete_topics_target(const struct request *request, int32_t i)
{
    const struct delete_topics_request *body = request->body;
    if (request->version < 6)
        return (struct target){ .name = body->topic_names[i] };
    return (struct target){ body->topics[i].name, body->topics[i].topic_id };
}

static struct fault delete_topics_target_fault(const struct target *target)
{
    bool named = target->name.data, identified = !uuid_zero(target->id);
    if (named == identified)
        return (struct fault){ KAFKA_ERROR_INVALID_REQUEST,
            named ? bytes_text("name the topic by name or by id, not by both")
                  : bytes_text("the topic has neither a name nor an id") };
    return no_fault;
}

/* Checks the client's right to delete the topic. If a topic that is named by name does not exist,
 * checks the right to describe it instead, because the error would reveal that it is missing. */
static struct fault delete_topics_access_fault(
    const struct request *request, const struct target *target, const struct topic *topic)
{
    if ((!topic && !target->name.data) || request_may_on_cluster_quietly(request, OPERATION_DELETE))
        return no_fault;
    return topics_access_fault(request, topic ? OPERATION_DELETE : OPERATION_DESCRIBE,
        topic ? bytes_text(topic->name) : target->name);
}

static struct fault delete_topics_append(
    struct request *request, struct commit *commit, struct topic *topic)
{
    if (!request->broker->config->delete_topics) {
        int16_t code = request->version < 3 ? KAFKA_ERROR_INVALID_REQUEST
                                            : KAFKA_ERROR_TOPIC_DELETION_DISABLED;
        return (struct fault){ code, bytes_text("delete.topic.enable is false") };
    }
    if (topic->is_virtual)
        return topics_internal_fault();
    if (!quotas_allow_mutation(request, topic->log_count))
        return topics_quota_fault();
    int16_t code = request_error_of(topic_delete(request->broker, &commit->writes, topic));
    return code ? (struct fault){ code, response_error_text(code) } : no_fault;
}

/* Fills the row of a topic that the request names more than once. The row has the name, the id or
 * both, depending on how the request names the topic. */
static void delete_topics_duplicate_row(struct request *request, const struct target *target,
    int32_t i, struct delete_topics_response_deletable_topic_result *row)
{
    const struct topic_rows *rows = request->state;
    struct topic *topic = response_topic(request, target->name, &target->id);
    row->name = target->name;
    row->topic_id = target->id;
    if (topic && (rows->duplicates[i] & DUPLICATE_BY_NAME))
        row->name = bytes_text(topic->name);
    if (topic && (rows->duplicates[i] & DUPLICATE_BY_ID))
        row->topic_id = topic->id;
    row->error_code = topics_duplicate_fault().code;
    row->error_message = topics_duplicate_fault().message;
}

/* Adds the deletion of a topic to the write batch, and fills the row. Sets *ret_any if the topic
 * can be deleted. */
static void delete_topics_one(struct request *request, struct commit *commit,
    const struct target *target, struct delete_topics_response_deletable_topic_result *row,
    bool *ret_any)
{
    struct fault fault = delete_topics_target_fault(target);
    struct topic *topic = fault.code ? NULL : response_topic(request, target->name, &target->id);
    row->name = target->name;
    row->topic_id = target->id;
    if (!fault.code)
        fault = delete_topics_access_fault(request, target, topic);
    if (fault.code == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED) {
        if (topic && !target->name.data &&
            request_may_quietly(request, OPERATION_DESCRIBE, ACCESS_TOPIC, bytes_text(topic->name)))
            row->name = bytes_text(topic->name);
    } else if (topic) {
        row->name = bytes_text(topic->name);
        row->topic_id = topic->id;
        fault = delete_topics_append(request, commit, topic);
        *ret_any |= !fault.code;
    } else if (!fault.code) {
        fault.code = target->name.data ? KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION
                                       : KAFKA_ERROR_UNKNOWN_TOPIC_ID;
        fault.message = response_error_text(fault.code);
    }
    row->error_code = fault.code;
    row->error_message = fault.message;
}

/* Copies the names in the rows, since the name of a topic is freed when the topic is deleted.
 * Returns false if the request has failed. */
static bool delete_topics_copy_names(struct request *request)
{
    struct delete_topics_response *response = request->response;
    for (int32_t i = 0; i < response->responses_count; i++) {
        struct bytes *name = &response->responses[i].name;
        if (!name->data)
            continue;
        name->data = (uint8_t *)response_strdup(request, *name);
        if (!name->data)
            return false;
    }
    return true;
}

/* Marks the topics that the request names more than once, by name, by id or by both. Such a topic
 * is not deleted, and only its first entry gets a row. If the client may not delete a topic, its
 * name and its id count as different topics, so that the response does not reveal that they belong
 * together. */
static void delete_topics_mark_duplicates(struct request *request)
{
    struct topic_rows *rows = request->state;
    for (int32_t i = 0; i < rows->count; i++) {
        struct target target = delete_topics_target(request, i);
        if (delete_topics_target_fault(&target).code)
            continue;
        struct topic *topic = response_topic(request, target.name, &target.id);
        struct bytes key = bytes_of(target.id.b, sizeof(target.id.b));
        if (topic && !delete_topics_access_fault(request, &target, topic).code)
            key = bytes_text(topic->name);
        else if (target.name.data)
            key = target.name;
        const void *copy = arena_copy(&request->arena, key.data, key.len);
        int32_t before = i;
        if (!copy || name_set_add(&rows->names, bytes_of(copy, key.len), i, &before, NULL))
            continue;
        uint8_t way = target.name.data ? DUPLICATE_BY_NAME : DUPLICATE_BY_ID;
        struct target first = delete_topics_target(request, before);
        rows->duplicates[before] |= way | (first.name.data ? DUPLICATE_BY_NAME : DUPLICATE_BY_ID);
        rows->duplicates[i] = DUPLICATE_WITHOUT_ROW;
    }
}

static void delete_topics_attempt(struct request *request)
{
    struct topic_rows *rows = request->state;
    struct delete_topics_response *response = request->response;
    struct commit *commit = commit_create(request);
    bool any = false;
    response->responses_count = 0;
    for (int32_t i = 0; i < rows->count; i++) {
        if (rows->duplicates[i] & DUPLICATE_WITHOUT_ROW)
            continue;
        struct target target = delete_topics_target(request, i);
        struct delete_topics_response_deletable_topic_result *row =
            &response->responses[response->responses_count++];
        if (rows->duplicates[i])
            delete_topics_duplicate_row(request, &target, i, row);
        else
            delete_topics_one(request, commit, &target, row, &any);
    }
    if (!any) {
        commit_drop(commit);
        commit = NULL;
    }
    if (!delete_topics_copy_names(request)) {
        commit_drop(commit);
        return;
    }
    int error = topics_commit(request, commit, delete_topics_attempt);
    if (!error || error == -EAGAIN)
        return;
    struct fault fault = topics_commit_fault(error);
    for (int32_t i = 0; i < response->responses_count; i++) {
        if (response->responses[i].error_code)
            continue;
        response->responses[i].error_code = fault.code;
        response->responses[i].error_message = fault.message;
    }
    request_finish(request);
}

void handle_delete_topics(struct request *request)
{
    const struct delete_topics_request *body = request->body;
    struct delete_topics_response *response = request->response;
    int32_t count = request->version < 6 ? body->topic_names_count : body->topics_count;
    struct topic_rows *rows = topics_create_rows(request, count);
    if (!rows)
        return;
    response->responses =
        response_array(request, &delete_topics_response_deletable_topic_result_table, count);
    if (!response->responses)
        return;
    rows->count = count;
    delete_topics_mark_duplicates(request);
    delete_topics_attempt(request);
}

/* ---- CreatePartitions ---------------------------------------------------------------------- */

static struct fault create_partitions_fault(struct request *request,
    const struct create_partitions_request_topic *asked, const struct topic *topic)
{
    int32_t more = asked->count > topic->log_count ? asked->count - topic->log_count : 0;
    if (topic->is_virtual)
        return topics_internal_fault();
    if (more == 0)
        return (struct fault){ KAFKA_ERROR_INVALID_PARTITIONS,
            response_text(request, "topic '%s' has %d partitions already; %d is not more",
                topic->name, topic->log_count, asked->count) };
    if (asked->assignments_count < 0)
        return no_fault;
    if (asked->assignments_count != more)
        return (struct fault){ KAFKA_ERROR_INVALID_REPLICA_ASSIGNMENT,
            response_text(request, "%d new partitions need as many assignments, not %d", more,
                asked->assignments_count) };
    for (int32_t i = 0; i < more; i++) {
        struct fault fault = create_topics_replicas_fault(request, asked->assignments[i].broker_ids,
            asked->assignments[i].broker_ids_count, topic->log_count + i);
        if (fault.code)
            return fault;
    }
    return no_fault;
}

static struct fault create_partitions_append(struct request *request, struct commit *commit,
    const struct create_partitions_request_topic *asked, int64_t *partitions)
{
    const struct create_partitions_request *body = request->body;
    struct fault fault = topics_access_fault(request, OPERATION_ALTER, asked->name);
    if (fault.code)
        return fault;
    struct topic *topic = response_topic(request, asked->name, NULL);
    if (!topic)
        return (struct fault){ KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION,
            response_error_text(KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION) };
    fault = create_partitions_fault(request, asked, topic);
    if (fault.code)
        return fault;
    int32_t more = asked->count - topic->log_count;
    if (!create_topics_check_limits(request, *partitions, more, &fault.message)) {
        fault.code = KAFKA_ERROR_INVALID_PARTITIONS;
        return fault;
    }
    if (!quotas_allow_mutation(request, more))
        return topics_quota_fault();
    if (body->validate_only)
        return no_fault;
    int16_t code = request_error_of(
        write_batch_add_partitions(&commit->writes, request->broker->storage, topic, asked->count));
    if (code)
        return (struct fault){ code, response_error_text(code) };
    *partitions += more;
    return no_fault;
}

static void create_partitions_attempt(struct request *request)
{
    const struct create_partitions_request *body = request->body;
    struct create_partitions_response *response = request->response;
    struct topic_rows *rows = request->state;
    struct broker *broker = request->broker;
    struct commit *commit = commit_create(request);
    int64_t partitions = 0;
    for (int32_t i = 0; i < body->topics_count; i++) {
        int32_t row = name_set_find(&rows->names, body->topics[i].name, NULL);
        struct fault fault = rows->duplicates[row] ? topics_duplicate_fault()
                                                   : create_partitions_append(request, commit,
                                                         &body->topics[i], &partitions);
        response->results[row].error_code = fault.code;
        response->results[row].error_message = fault.message;
    }
    if (partitions == 0) {
        commit_drop(commit);
        commit = NULL;
    }
    int error = topics_commit(request, commit, create_partitions_attempt);
    if (!error && partitions > 0) /* not request->broker: the request may be freed already */
        processors_topics_changed(broker->processors);
    if (!error || error == -EAGAIN)
        return;
    struct fault fault = topics_commit_fault(error);
    for (int32_t row = 0; row < rows->count; row++) {
        if (response->results[row].error_code)
            continue;
        response->results[row].error_code = fault.code;
        response->results[row].error_message = fault.message;
    }
    request_finish(request);
}

void handle_create_partitions(struct request *request)
{
    const struct create_partitions_request *body = request->body;
    struct create_partitions_response *response = request->response;
    struct topic_rows *rows = topics_create_rows(request, body->topics_count);
    if (!rows)
        return;
    response->results =
        response_array(request, &create_partitions_response_topic_result_table, body->topics_count);
    if (!response->results)
        return;
    for (int32_t i = 0; i < body->topics_count; i++) {
        int32_t row;
        if (name_set_add(&rows->names, body->topics[i].name, rows->count, &row, NULL))
            response->results[rows->count++].name = body->topics[i].name;
        else
            rows->duplicates[row] = DUPLICATE_BY_NAME;
    }
    response->results_count = rows->count;
    create_partitions_attempt(request);
}
