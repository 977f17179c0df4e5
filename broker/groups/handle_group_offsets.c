/*
 * OffsetCommit and OffsetFetch.
 *
 * OffsetCommit checks the topics, then the member, and commits all valid offsets in one write
 * batch. The response is sent when they are durable. If the write-ahead log is full, the request
 * waits for space (request_park) and is then handled again. A commit stays valid if the client
 * disconnects before the response.
 *
 * Offsets are stored by topic id. So if a topic is deleted and created again, the new topic has no
 * committed offsets.
 *
 * OffsetFetch reads the store, and its response waits until all offsets in it are durable.
 */
#include <errno.h>
#include <string.h>

#include "broker/groups/group_coordinator.h"
#include "broker/groups/handle_groups.h"
#include "broker/persistence/commit.h"
#include "broker/persistence/mutation.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/request.h"
#include "broker/request/response.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/kafka/codec.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

/* ---- OffsetCommit ---- */

/* Find a topic by name, or by id in requests of version 10 and up. */
static const struct topic *offsets_find_topic(
    struct request *request, struct bytes name, const struct uuid *id)
{
    return response_topic(request, request->version >= 10 ? bytes_of(NULL, 0) : name, id);
}

/* The group, the client and the write batch of an OffsetCommit request. */
struct commit_part {
    struct write_batch *writes;
    struct group *group;
    struct group_offset_client client;
};

/* Return the time at which an offset expires, given the retention time that versions 2 to 4 can
 * send. Returns 0 if the request has no retention time (-1). Any other result is at least 1. */
static int64_t expire_time(int64_t now_ms, int64_t retention_ms)
{
    if (retention_ms == -1)
        return 0;
    if (now_ms < 0) /* the clock was never set */
        now_ms = 0;
    if (retention_ms > INT64_MAX - now_ms)
        return INT64_MAX;
    return now_ms + retention_ms > 0 ? now_ms + retention_ms : 1;
}

/* Check whether the client may commit offsets of a topic, and whether the topic exists. */
static int16_t offset_commit_find_topic(struct request *request,
    const struct offset_commit_request_topic *topic, const struct topic **ret_known)
{
    bool by_id = request->version >= 10;
    *ret_known = by_id ? offsets_find_topic(request, topic->name, &topic->topic_id) : NULL;
    if (by_id && !*ret_known)
        return KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    struct bytes name = by_id ? bytes_text((*ret_known)->name) : topic->name;
    if (!request_may(request, OPERATION_READ, ACCESS_TOPIC, name))
        return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    if (!by_id)
        *ret_known = offsets_find_topic(request, topic->name, &topic->topic_id);
    return *ret_known ? KAFKA_ERROR_NONE : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* Fill the response with a row for each partition of the request. If `error` is set, every row gets
 * that error. Otherwise a row gets an error only if its partition does not exist or the client
 * lacks permission. Adds the number of rows without an error to *valid. Returns false if the
 * response exceeds the memory limit. */
static bool offset_commit_fill(struct request *request, int16_t error, int32_t *valid)
{
    const struct offset_commit_request *body = request->body;
    struct offset_commit_response *response = request->response;
    response->topics =
        codec_array(&request->arena, &offset_commit_response_topic_table, body->topics_count);
    response->topics_count = body->topics_count;
    for (int32_t t = 0; response->topics && t < body->topics_count; t++) {
        const struct offset_commit_request_topic *topic = &body->topics[t];
        struct offset_commit_response_topic *to = &response->topics[t];
        const struct topic *known = NULL;
        int16_t fault = error ? error : offset_commit_find_topic(request, topic, &known);
        to->name = topic->name;
        to->topic_id = topic->topic_id;
        to->partitions = codec_array(
            &request->arena, &offset_commit_response_partition_table, topic->partitions_count);
        to->partitions_count = topic->partitions_count;
        if (!to->partitions && topic->partitions_count > 0)
            return false;
        for (int32_t p = 0; p < topic->partitions_count; p++) {
            struct offset_commit_response_partition *row = &to->partitions[p];
            row->partition_index = topic->partitions[p].partition_index;
            row->error_code = fault;
            if (!fault && !topic_log(known, row->partition_index))
                row->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
            *valid += !row->error_code;
        }
    }
    return response->topics || body->topics_count <= 0;
}

/* Check one partition's offset and, if it is valid, add it to the write batch. Returns a Kafka
 * error code. */
static int16_t offset_commit_partition(struct request *request, struct commit_part *part,
    const struct uuid *topic, const struct offset_commit_request_partition *partition)
{
    if (partition->committed_metadata.len >
        (size_t)request->broker->config->offset_metadata_max_bytes)
        return KAFKA_ERROR_OFFSET_METADATA_TOO_LARGE;
    int16_t error = part->client.by_partition
                        ? part->group->operations->check_commit_partition(
                              part->group, &part->client, topic, partition->partition_index)
                        : KAFKA_ERROR_NONE;
    if (error)
        return error;
    const struct offset_commit_request *body = request->body;
    int64_t now_ms = clock_wall_ms(request->broker->platform->clock);
    struct committed_offset offset = {
        .offset = partition->committed_offset,
        .leader_epoch = partition->committed_leader_epoch,
        .commit_ms = now_ms,
        .expire_ms = expire_time(now_ms, body->retention_time_ms),
        .metadata =
            partition->committed_metadata.data ? partition->committed_metadata : bytes_of("", 0),
    };
    committed_offset_put(
        part->writes, bytes_text(part->group->id), topic, partition->partition_index, &offset);
    return KAFKA_ERROR_NONE;
}

/* Add the offsets of all partitions that have no error yet to the write batch. */
static void offset_commit_add(struct request *request, struct commit_part *part)
{
    const struct offset_commit_request *body = request->body;
    struct offset_commit_response *response = request->response;
    for (int32_t t = 0; t < body->topics_count; t++) {
        const struct offset_commit_request_topic *topic = &body->topics[t];
        const struct topic *known = offsets_find_topic(request, topic->name, &topic->topic_id);
        for (int32_t p = 0; known && p < topic->partitions_count; p++) {
            int16_t *error = &response->topics[t].partitions[p].error_code;
            if (!*error)
                *error = offset_commit_partition(request, part, &known->id, &topic->partitions[p]);
        }
    }
}

/* Set `error` for every partition that has no error yet, and send the response. */
static void offset_commit_refuse(struct request *request, int16_t error)
{
    struct offset_commit_response *response = request->response;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            if (!response->topics[t].partitions[p].error_code)
                response->topics[t].partitions[p].error_code = error;
    request_finish(request);
}

static int16_t offset_commit_check(struct request *request, struct commit_part *part)
{
    const struct offset_commit_request *body = request->body;
    struct group_coordinator *coordinator = request->broker->groups;
    part->group = group_coordinator_find(coordinator, body->group_id);
    part->client = (struct group_offset_client){ .member_id = body->member_id,
        .instance_id = body->group_instance_id,
        .epoch = body->generation_id_or_member_epoch,
        .version = request->version };
    if (!part->group) {
        /* A missing group is created only if the client is a simple consumer, which has no
         * generation. */
        if (part->client.epoch >= 0)
            return request->version < 9 ? KAFKA_ERROR_ILLEGAL_GENERATION
                                        : KAFKA_ERROR_GROUP_ID_NOT_FOUND;
        part->group = group_coordinator_find_or_create(coordinator, body->group_id, GROUP_CLASSIC);
        /* The memory limit is reached. Clients do not retry POLICY_VIOLATION. */
        if (!part->group)
            return KAFKA_ERROR_POLICY_VIOLATION;
    }
    return part->group->operations->check_commit(
        part->group, &part->client, clock_monotonic_ns(request->broker->platform->clock));
}

static void offset_commit_run(struct request *request, struct commit *commit)
{
    int status = commit_run_or_park(commit, handle_offset_commit);
    if (status > 0 && MUTANT(COMMIT_BEFORE_DURABLE)) {
        commit_forget(commit);
        request_finish(request);
        return;
    }
    if (status >= 0)
        return;
    /* The offsets do not fit into one write batch (-EMSGSIZE), or the broker stops. Clients try
     * again after COORDINATOR_NOT_AVAILABLE. */
    offset_commit_refuse(request, status == -EMSGSIZE ? KAFKA_ERROR_INVALID_COMMIT_OFFSET_SIZE
                                                      : KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE);
}

void handle_offset_commit(struct request *request)
{
    const struct offset_commit_request *body = request->body;
    struct commit_part part = { 0 };
    int32_t valid = 0;
    int16_t error = request_may(request, OPERATION_READ, ACCESS_GROUP, body->group_id)
                        ? KAFKA_ERROR_NONE
                        : KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    if (!offset_commit_fill(request, error, &valid)) {
        request_fail(request, "OffsetCommit: the response exceeds the memory limit of a request");
        return;
    }
    if (valid == 0) {
        request_finish(request);
        return;
    }
    error = offset_commit_check(request, &part);
    if (error) {
        offset_commit_refuse(request, error);
        return;
    }
    struct commit *commit = commit_create(request);
    part.writes = &commit->writes;
    offset_commit_add(request, &part);
    offset_commit_run(request, commit);
}

/* ---- OffsetFetch ----
 *
 * Versions 1 to 7 ask for one group, later versions for several. Version 10 sends topic ids instead
 * of names. A partition has the same result in all versions, only the structs differ. */

struct fetched_offset {
    int64_t offset;
    int32_t leader_epoch;
    struct bytes metadata;
};

/* Set `ret_told` to the committed offset; its `offset` is -1 if there is none. Returns false if the
 * request has failed. */
static bool offset_fetch_partition(struct request *request, struct bytes group,
    const struct uuid *id, int32_t partition, struct fetched_offset *ret_told)
{
    struct committed_offset offset;
    uint64_t lsn;
    *ret_told =
        (struct fetched_offset){ .offset = -1, .leader_epoch = -1, .metadata = bytes_of("", 0) };
    if (!id)
        return true;
    bool there =
        group_coordinator_get_offset(request->broker->groups, group, id, partition, &offset, &lsn);
    if (!MUTANT(OFFSET_BEFORE_DURABLE))
        /* Delay the response until the committed offset, or its deletion, is durable. */
        request_depends(request, lsn);
    if (!there || (MUTANT(EXPIRED_OFFSET_HIDDEN) && offset.expire_ms && request->version & 1 &&
                      offset.expire_ms <= clock_wall_ms(request->broker->platform->clock)))
        return true;
    uint8_t *copy = request_alloc(request, offset.metadata.len ? offset.metadata.len : 1);
    if (!copy)
        return false;
    if (offset.metadata.len)
        memcpy(copy, offset.metadata.data, offset.metadata.len);
    *ret_told = (struct fetched_offset){ offset.offset, offset.leader_epoch,
        bytes_of(copy, offset.metadata.len) };
    return true;
}

/* A search for all topics and partitions for which a group has offsets. The first pass counts the
 * topics (`counting`), the second one fills `topics`. */
struct collect {
    struct request *request;
    const struct topic *topic; /* last topic visited */
    int32_t topic_count;
    struct offset_fetch_request_topics *topics; /* allocated from the request */
    bool counting, failed;
};

static void collect_add_offset(void *context, const struct uuid *id, int32_t partition,
    const struct committed_offset *offset, uint64_t lsn)
{
    struct collect *collect = context;
    const struct topic *topic = response_topic(collect->request, bytes_of(NULL, 0), id);
    if (!topic || collect->failed)
        return; /* the topic was deleted */
    if (topic != collect->topic && !request_may_quietly(collect->request, OPERATION_DESCRIBE,
                                       ACCESS_TOPIC, bytes_text(topic->name)))
        return;
    if (topic != collect->topic) {
        collect->topic = topic;
        collect->topic_count++;
        if (!collect->counting) {
            struct offset_fetch_request_topics *to = &collect->topics[collect->topic_count - 1];
            /* Copy the name: the topic may be deleted while the response waits. */
            char *name = response_strdup(collect->request, bytes_text(topic->name));
            to->name = name ? bytes_text(name) : (struct bytes){ 0 };
            to->topic_id = topic->id;
            to->partition_indexes = request_alloc(
                collect->request, (size_t)topic->log_count * sizeof(*to->partition_indexes));
            collect->failed = !name || !to->partition_indexes;
        }
    }
    if (collect->counting || collect->failed)
        return;
    struct offset_fetch_request_topics *to = &collect->topics[collect->topic_count - 1];
    if (to->partition_indexes_count < topic->log_count)
        to->partition_indexes[to->partition_indexes_count++] = partition;
}

/* Set `ret_topics` to all topics and partitions for which the group has offsets and which the
 * client may describe. Returns false if the request has failed. */
static bool collect_all(struct request *request, struct bytes group,
    struct offset_fetch_request_topics **ret_topics, int32_t *ret_count)
{
    struct group_coordinator *coordinator = request->broker->groups;
    struct collect collect = { .request = request, .counting = true };
    request_depends(request, store_deleted(request->broker->storage, STORE_OFFSET));
    group_coordinator_each_offset(coordinator, group, collect_add_offset, &collect);
    collect.topics =
        request_alloc(request, (size_t)collect.topic_count * sizeof(*collect.topics) + 1);
    if (!collect.topics)
        return false;
    collect.counting = false;
    collect.topic = NULL;
    collect.topic_count = 0;
    group_coordinator_each_offset(coordinator, group, collect_add_offset, &collect);
    *ret_topics = collect.topics;
    *ret_count = collect.topic_count;
    return !collect.failed;
}

static bool offset_fetch_wants_stable(const struct request *request)
{
    return ((const struct offset_fetch_request *)request->body)->require_stable;
}

/* Set *ret_id to the id of the requested topic. Sets it to NULL if the topic does not exist or the
 * client may not describe it. Returns the Kafka error code for the topic's partitions. */
static int16_t fetch_find_topic(struct request *request,
    const struct offset_fetch_request_topics *topic, const struct uuid **ret_id)
{
    const struct topic *known = offsets_find_topic(request, topic->name, &topic->topic_id);
    *ret_id = NULL;
    if (!known && request->version >= 10)
        return KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    if (!request_may(request, OPERATION_DESCRIBE, ACCESS_TOPIC,
            known ? bytes_text(known->name) : topic->name))
        return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    *ret_id = known ? &known->id : NULL;
    return KAFKA_ERROR_NONE;
}

static bool fetch_topic_v8(struct request *request, struct bytes group,
    const struct offset_fetch_request_topics *topic, struct offset_fetch_response_topics *to)
{
    const struct uuid *id;
    int16_t error = fetch_find_topic(request, topic, &id);
    to->name = topic->name;
    to->topic_id = topic->topic_id;
    to->partitions = response_array(
        request, &offset_fetch_response_partitions_table, topic->partition_indexes_count);
    if (!to->partitions)
        return false;
    to->partitions_count = topic->partition_indexes_count;
    for (int32_t p = 0; p < topic->partition_indexes_count; p++) {
        struct fetched_offset fetched_offset;
        if (!offset_fetch_partition(
                request, group, id, topic->partition_indexes[p], &fetched_offset))
            return false;
        to->partitions[p].partition_index = topic->partition_indexes[p];
        to->partitions[p].committed_offset = fetched_offset.offset;
        to->partitions[p].committed_leader_epoch = fetched_offset.leader_epoch;
        to->partitions[p].metadata = fetched_offset.metadata;
        to->partitions[p].error_code = error;
        if (!offset_fetch_wants_stable(request) || !id ||
            !transaction_coordinator_offset_is_pending(
                request->broker->transactions, group, id, topic->partition_indexes[p]))
            continue;
        to->partitions[p].committed_offset = -1;
        to->partitions[p].committed_leader_epoch = -1;
        to->partitions[p].metadata = bytes_of("", 0);
        to->partitions[p].error_code = KAFKA_ERROR_UNSTABLE_OFFSET_COMMIT;
    }
    return true;
}

static int16_t offset_fetch_check(
    struct request *request, const struct offset_fetch_request_group *from)
{
    if (!request_may(request, OPERATION_DESCRIBE, ACCESS_GROUP, from->group_id))
        return KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    struct group *group = group_coordinator_find(request->broker->groups, from->group_id);
    struct group_offset_client client = {
        .member_id = from->member_id, .epoch = from->member_epoch, .version = request->version
    };
    if (!group || !group->operations->check_fetch)
        return KAFKA_ERROR_NONE;
    request_depends(request, group->lsn);
    return group->operations->check_fetch(group, &client);
}

static bool fetch_group_v8(struct request *request, const struct offset_fetch_request_group *group,
    struct offset_fetch_response_group *to)
{
    struct offset_fetch_request_topics *topics = group->topics;
    int32_t count = group->topics_count;
    to->group_id = group->group_id;
    /* As in Kafka, only consumer groups check the member id and epoch, which requests carry since
     * version 9. */
    to->error_code = offset_fetch_check(request, group);
    if (to->error_code)
        return true;
    if (count < 0 && !collect_all(request, group->group_id, &topics, &count))
        return false;
    to->topics = response_array(request, &offset_fetch_response_topics_table, count);
    if (!to->topics)
        return false;
    to->topics_count = count;
    for (int32_t t = 0; t < count; t++) {
        if (!fetch_topic_v8(request, group->group_id, &topics[t], &to->topics[t]))
            return false;
    }
    return true;
}

static void fetch_v8(struct request *request)
{
    const struct offset_fetch_request *body = request->body;
    struct offset_fetch_response *response = request->response;
    response->groups =
        response_array(request, &offset_fetch_response_group_table, body->groups_count);
    if (!response->groups)
        return;
    response->groups_count = body->groups_count;
    for (int32_t g = 0; g < body->groups_count; g++) {
        if (!fetch_group_v8(request, &body->groups[g], &response->groups[g]))
            return;
    }
    request_finish(request);
}

/* Copy the response for one group into the structs of versions 1 to 7. */
static bool fetch_translate(struct request *request, const struct offset_fetch_response_group *from)
{
    struct offset_fetch_response *response = request->response;
    response->error_code = from->error_code;
    response->topics =
        codec_array(&request->arena, &offset_fetch_response_topic_table, from->topics_count);
    if (!response->topics && from->topics_count > 0)
        return false;
    response->topics_count = from->topics_count;
    for (int32_t t = 0; t < from->topics_count; t++) {
        struct offset_fetch_response_topic *to = &response->topics[t];
        const struct offset_fetch_response_topics *topic = &from->topics[t];
        to->name = topic->name;
        to->partitions = codec_array(
            &request->arena, &offset_fetch_response_partition_table, topic->partitions_count);
        if (!to->partitions && topic->partitions_count > 0)
            return false;
        to->partitions_count = topic->partitions_count;
        for (int32_t p = 0; p < topic->partitions_count; p++) {
            to->partitions[p].partition_index = topic->partitions[p].partition_index;
            to->partitions[p].committed_offset = topic->partitions[p].committed_offset;
            to->partitions[p].committed_leader_epoch = topic->partitions[p].committed_leader_epoch;
            to->partitions[p].metadata = topic->partitions[p].metadata;
            to->partitions[p].error_code = topic->partitions[p].error_code;
        }
    }
    return true;
}

/* Give the error of the group to each requested partition: the response of version 1 has no error
 * code for the group. Returns false if the request has failed. */
static bool fetch_error_v1(struct request *request, const struct offset_fetch_request_group *group,
    struct offset_fetch_response_group *to)
{
    to->topics = response_array(request, &offset_fetch_response_topics_table, group->topics_count);
    if (!to->topics)
        return false;
    to->topics_count = group->topics_count;
    for (int32_t t = 0; t < group->topics_count; t++) {
        const struct offset_fetch_request_topics *topic = &group->topics[t];
        to->topics[t].name = topic->name;
        to->topics[t].partitions = response_array(
            request, &offset_fetch_response_partitions_table, topic->partition_indexes_count);
        if (!to->topics[t].partitions)
            return false;
        to->topics[t].partitions_count = topic->partition_indexes_count;
        for (int32_t p = 0; p < topic->partition_indexes_count; p++) {
            struct offset_fetch_response_partitions *row = &to->topics[t].partitions[p];
            row->partition_index = topic->partition_indexes[p];
            row->committed_offset = -1;
            row->metadata = bytes_of("", 0);
            row->error_code = to->error_code;
        }
    }
    return true;
}

static void fetch_v1(struct request *request)
{
    const struct offset_fetch_request *body = request->body;
    struct offset_fetch_request_group group = {
        .group_id = body->group_id, .member_epoch = -1, .topics_count = body->topics_count
    };
    struct offset_fetch_response_group to = { .group_id = body->group_id };
    if (body->topics_count > 0) {
        group.topics = request_alloc(request, (size_t)body->topics_count * sizeof(*group.topics));
        if (!group.topics)
            return;
        for (int32_t t = 0; t < body->topics_count; t++) {
            group.topics[t].name = body->topics[t].name;
            group.topics[t].partition_indexes = body->topics[t].partition_indexes;
            group.topics[t].partition_indexes_count = body->topics[t].partition_indexes_count;
        }
    }
    if (!fetch_group_v8(request, &group, &to))
        return;
    if (request->version == 1 && to.error_code && !fetch_error_v1(request, &group, &to))
        return;
    if (fetch_translate(request, &to))
        request_finish(request);
    else
        request_fail(request, "OffsetFetch: the response exceeds the memory limit of a request");
}

void handle_offset_fetch(struct request *request)
{
    if (request->version >= 8)
        fetch_v8(request);
    else
        fetch_v1(request);
}
