/*
 * handle_share_offsets.c - DescribeShareGroupOffsets (versions 0-1), AlterShareGroupOffsets (0) and
 * DeleteShareGroupOffsets (0): the start offsets of a share group.
 *
 * Alter and delete require a group without members. One write batch holds all changes, and the
 * response waits until that write batch is durable. If the write-ahead log is full, the request
 * waits for space and then starts again.
 */
#include "broker/groups/group_coordinator.h"
#include "broker/groups/handle_groups.h"
#include "broker/groups/partition_set.h"
#include "broker/persistence/commit.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/shares/share_coordinator.h"
#include "protocol/kafka/codec.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

/* Returns the share group with this id, or NULL if there is none. */
static struct share_group *share_group_find(struct request *request, struct bytes id)
{
    struct share_group *group = share_group_of(group_coordinator_find(request->broker->groups, id));
    if (group)
        request_depends(request, group->base.lsn);
    return group;
}

/* Looks up a topic. Sets *ret_topic to NULL if the topic does not exist or the client may not
 * perform the operation on it. Always returns an error code, which the caller uses for each
 * partition that it cannot find. */
static int16_t offsets_topic(
    struct request *request, int32_t operation, struct bytes name, const struct topic **ret_topic)
{
    *ret_topic = NULL;
    if (!request_may(request, operation, ACCESS_TOPIC, name))
        return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    *ret_topic = response_topic(request, name, NULL);
    return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
}

/* ---- DescribeShareGroupOffsets -------------------------------------------------------------- */

/* Fills the row of a partition. `missing` is its error code if the partition does not exist. */
static void offset_describe(struct request *request, struct bytes group, const struct topic *topic,
    int16_t missing, struct describe_share_group_offsets_response_partition *row)
{
    const struct log *log = topic ? topic_log(topic, row->partition_index) : NULL;
    struct share_position position;
    row->start_offset = row->lag = -1;
    if (!log) {
        row->error_code = missing;
        row->error_message = response_error_text(row->error_code);
        return;
    }
    if (!share_coordinator_position(request->broker->shares, group, log, &position))
        return;
    request_depends(request, position.lsn);
    row->start_offset = position.start;
    row->lag = position.lag;
    row->leader_epoch = log->leader_epoch;
}

/* Describes the partitions that the request names. Returns false if the request has failed. */
static bool requested_offsets_describe(struct request *request,
    const struct describe_share_group_offsets_request_group *from,
    struct describe_share_group_offsets_response_group *to)
{
    to->topics = response_array(
        request, &describe_share_group_offsets_response_topic_table, from->topics_count);
    if (!to->topics)
        return false;
    for (int32_t t = 0; t < from->topics_count; t++) {
        struct describe_share_group_offsets_response_topic *rows = &to->topics[to->topics_count++];
        const struct describe_share_group_offsets_request_topic *named = &from->topics[t];
        const struct topic *topic;
        int16_t missing = offsets_topic(request, OPERATION_DESCRIBE, named->topic_name, &topic);
        rows->topic_name = named->topic_name;
        if (topic)
            rows->topic_id = topic->id;
        rows->partitions = response_array(request,
            &describe_share_group_offsets_response_partition_table, named->partitions_count);
        if (!rows->partitions)
            return false;
        for (int32_t p = 0; p < named->partitions_count; p++) {
            struct describe_share_group_offsets_response_partition *row =
                &rows->partitions[rows->partitions_count++];
            row->partition_index = named->partitions[p];
            offset_describe(request, from->group_id, topic, missing, row);
        }
    }
    return true;
}

static void partition_visit(void *context, const struct uuid *topic, int32_t index)
{
    partition_set_add(context, topic, index, 0);
}

/* Adds each subscribed topic to `topics` once. The set holds partitions, so partition 0 represents
 * its topic. */
static void subscribed_topics_collect(
    struct request *request, const struct share_group *group, struct partition_set *topics)
{
    list_foreach (node, &group->members) {
        const struct share_member *member = list_entry(node, struct share_member, link);
        for (size_t i = 0; i < member->topic_count; i++) {
            const struct topic *topic =
                storage_topic(request->broker->storage, bytes_text(member->topics[i]));
            if (topic)
                partition_set_add(topics, &topic->id, 0, 0);
        }
    }
    partition_set_sort(topics);
}

/* Collects the partitions that the group has started to read, and all partitions of the topics to
 * which its members subscribe. */
static void group_partitions_collect(
    struct request *request, const struct share_group *group, struct partition_set *partitions)
{
    struct partition_set topics = { 0 };
    subscribed_topics_collect(request, group, &topics);
    for (size_t i = 0; i < topics.count; i++) {
        const struct uuid *id = &topics.items[i].id.topic_id;
        for (int32_t p = 0; p < storage_topic_by_id(request->broker->storage, id)->log_count; p++)
            partition_set_add(partitions, id, p, 0);
    }
    partition_set_done(&topics);
    share_coordinator_each(
        request->broker->shares, bytes_text(group->base.id), partition_visit, partitions);
    partition_set_sort(partitions);
}

/* Adds a row for each partition to the response. Returns false if the request has failed. */
static bool group_partitions_describe(struct request *request,
    const struct partition_set *partitions, struct describe_share_group_offsets_response_group *to)
{
    to->topics = response_array(
        request, &describe_share_group_offsets_response_topic_table, (int32_t)partitions->count);
    struct describe_share_group_offsets_response_partition *rows = response_array(request,
        &describe_share_group_offsets_response_partition_table, (int32_t)partitions->count);
    if (!to->topics || !rows)
        return false;
    for (size_t i = 0, run; i < partitions->count; i += run) {
        struct describe_share_group_offsets_response_topic *next = &to->topics[to->topics_count];
        const struct topic *topic =
            response_topic(request, bytes_of(NULL, 0), &partitions->items[i].id.topic_id);
        run = partition_set_run(partitions, i);
        if (!topic || !request_may_quietly(
                          request, OPERATION_DESCRIBE, ACCESS_TOPIC, bytes_text(topic->name)))
            continue;
        const char *name = response_strdup(request, bytes_text(topic->name));
        if (!name)
            return false;
        next->topic_name = bytes_text(name);
        next->topic_id = topic->id;
        next->partitions = &rows[i];
        next->partitions_count = (int32_t)run;
        to->topics_count++;
        for (size_t p = i; p < i + run; p++) {
            rows[p].partition_index = partitions->items[p].id.partition;
            offset_describe(
                request, to->group_id, topic, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION, &rows[p]);
        }
    }
    return true;
}

/* Describes all partitions of the group (group_partitions_collect). Returns false if the request
 * has failed. */
static bool all_offsets_describe(struct request *request, const struct share_group *group,
    struct describe_share_group_offsets_response_group *to)
{
    struct partition_set partitions = { 0 };
    group_partitions_collect(request, group, &partitions);
    bool described = group_partitions_describe(request, &partitions, to);
    partition_set_done(&partitions);
    return described;
}

void handle_describe_share_group_offsets(struct request *request)
{
    const struct describe_share_group_offsets_request *body = request->body;
    struct describe_share_group_offsets_response *response = request->response;
    response->groups = response_array(
        request, &describe_share_group_offsets_response_group_table, body->groups_count);
    if (!response->groups)
        return;
    for (int32_t g = 0; g < body->groups_count; g++) {
        const struct describe_share_group_offsets_request_group *from = &body->groups[g];
        struct describe_share_group_offsets_response_group *to =
            &response->groups[response->groups_count++];
        to->group_id = from->group_id;
        if (!request_may(request, OPERATION_DESCRIBE, ACCESS_GROUP, from->group_id)) {
            to->error_code = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
            continue;
        }
        const struct share_group *group = share_group_find(request, from->group_id);
        if (!from->topics && !group)
            continue; /* the group has no offsets; as in Kafka, this is no error */
        if (!(from->topics ? requested_offsets_describe(request, from, to)
                           : all_offsets_describe(request, group, to)))
            return;
    }
    request_finish(request);
}

/* ---- AlterShareGroupOffsets and DeleteShareGroupOffsets -------------------------------------- */

/* Creates the share group if no group of any kind has the id. Returns a Kafka error code. */
static int16_t share_group_ensure(struct request *request, struct bytes id)
{
    struct group_coordinator *coordinator = request->broker->groups;
    if (group_coordinator_find(coordinator, id))
        return KAFKA_ERROR_NONE;
    struct group *base = group_coordinator_find_or_create(coordinator, id, GROUP_SHARE);
    return base ? group_persist(base) : KAFKA_ERROR_GROUP_MAX_SIZE_REACHED;
}

/* Checks that the client may perform the operation on the group, and that the group exists and has
 * no members. If `make` is set, first creates a missing group. Returns false if the request was
 * finished with an error. */
static bool share_offsets_check_group(struct request *request, int32_t operation, struct bytes id,
    bool make, int16_t *response_code, struct bytes *response_message)
{
    *response_code = !request_may(request, operation, ACCESS_GROUP, id)
                         ? KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED
                     : group_id_valid(id) ? KAFKA_ERROR_NONE
                                          : KAFKA_ERROR_INVALID_GROUP_ID;
    if (!*response_code && make)
        *response_code = share_group_ensure(request, id);
    const struct share_group *group = *response_code ? NULL : share_group_find(request, id);
    if (group && group->member_count == 0)
        return true;
    if (!*response_code)
        *response_code = group ? KAFKA_ERROR_NON_EMPTY_GROUP : KAFKA_ERROR_GROUP_ID_NOT_FOUND;
    *response_message = response_error_text(*response_code);
    request_finish(request);
    return false;
}

/* Commits the write batch. Returns true if the commit has started; *ret_lsn is then the LSN at the
 * end of the write batch, and the commit will finish the request. Returns false if the request is
 * already finished or was parked. A parked request later calls `attempt` again. */
static bool share_offsets_commit(struct request *request, struct commit *commit,
    void (*attempt)(struct request *request), int16_t *response_code, int32_t *response_rows,
    uint64_t *ret_lsn)
{
    int status = commit_run_or_park(commit, attempt);
    if (!status)
        return false;
    if (status < 0) {
        *response_code = KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
        *response_rows = 0;
        request_finish(request);
        return false;
    }
    *ret_lsn = commit->writes.end_lsn;
    return true;
}

/* ---- AlterShareGroupOffsets ----------------------------------------------------------------- */

static void alter_offsets_attempt(struct request *request)
{
    const struct alter_share_group_offsets_request *body = request->body;
    struct alter_share_group_offsets_response *response = request->response;
    struct commit *commit = commit_create(request);
    uint64_t lsn;
    for (int32_t t = 0; t < body->topics_count; t++) {
        const struct topic *topic;
        int16_t missing =
            offsets_topic(request, OPERATION_READ, body->topics[t].topic_name, &topic);
        if (topic)
            response->responses[t].topic_id = topic->id;
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++) {
            struct alter_share_group_offsets_response_partition *row =
                &response->responses[t].partitions[p];
            int64_t start = body->topics[t].partitions[p].start_offset;
            row->error_code = KAFKA_ERROR_NONE;
            if (!topic || !topic_log(topic, row->partition_index))
                row->error_code = missing;
            else if (start < -1) /* -1: start again where share.auto.offset.reset says */
                row->error_code = KAFKA_ERROR_INVALID_REQUEST;
            else
                share_coordinator_put_start(
                    &commit->writes, body->group_id, &topic->id, row->partition_index, start);
            if (row->error_code)
                row->error_message = response_error_text(row->error_code);
        }
    }
    if (!share_offsets_commit(request, commit, alter_offsets_attempt, &response->error_code,
            &response->responses_count, &lsn))
        return;
    for (int32_t t = 0; t < body->topics_count; t++)
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++) {
            const struct alter_share_group_offsets_response_partition *row =
                &response->responses[t].partitions[p];
            if (!row->error_code)
                share_coordinator_start_changed(request->broker->shares, body->group_id,
                    &response->responses[t].topic_id, row->partition_index,
                    body->topics[t].partitions[p].start_offset, lsn);
        }
}

void handle_alter_share_group_offsets(struct request *request)
{
    const struct alter_share_group_offsets_request *body = request->body;
    struct alter_share_group_offsets_response *response = request->response;
    if (!share_offsets_check_group(request, OPERATION_READ, body->group_id, true,
            &response->error_code, &response->error_message))
        return;
    response->responses = response_array(
        request, &alter_share_group_offsets_response_topic_table, body->topics_count);
    if (!response->responses)
        return;
    for (int32_t t = 0; t < body->topics_count; t++) {
        struct alter_share_group_offsets_response_topic *rows =
            &response->responses[response->responses_count++];
        rows->topic_name = body->topics[t].topic_name;
        rows->partitions = response_array(request,
            &alter_share_group_offsets_response_partition_table, body->topics[t].partitions_count);
        if (!rows->partitions)
            return;
        for (int32_t p = 0; p < body->topics[t].partitions_count; p++)
            rows->partitions[rows->partitions_count++].partition_index =
                body->topics[t].partitions[p].partition_index;
    }
    alter_offsets_attempt(request);
}

/* ---- DeleteShareGroupOffsets ---------------------------------------------------------------- */

struct topic_deletion {
    struct request *request;
    struct write_batch *writes;
    const struct uuid *topic;
    size_t count;
};

static void partition_delete(void *context, const struct uuid *topic, int32_t index)
{
    struct topic_deletion *deletion = context;
    const struct delete_share_group_offsets_request *body = deletion->request->body;
    if (!uuid_equal(*topic, *deletion->topic))
        return;
    deletion->count++;
    share_coordinator_put_start(deletion->writes, body->group_id, topic, index, -1);
}

static void delete_offsets_attempt(struct request *request)
{
    const struct delete_share_group_offsets_request *body = request->body;
    struct delete_share_group_offsets_response *response = request->response;
    struct share_coordinator *shares = request->broker->shares;
    struct commit *commit = commit_create(request);
    uint64_t lsn;
    for (int32_t t = 0; t < response->responses_count; t++) {
        struct delete_share_group_offsets_response_topic *row = &response->responses[t];
        const struct topic *topic;
        int16_t missing = offsets_topic(request, OPERATION_READ, row->topic_name, &topic);
        struct topic_deletion deletion = { .request = request, .writes = &commit->writes };
        row->error_code = KAFKA_ERROR_NONE;
        if (topic) {
            deletion.topic = &topic->id;
            share_coordinator_each(shares, body->group_id, partition_delete, &deletion);
        }
        if (deletion.count > 0)
            row->topic_id = topic->id;
        if (deletion.count == 0) {
            row->error_code = missing;
            row->error_message = missing == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED
                                     ? response_error_text(missing)
                                     : bytes_text("There is no offset information to delete.");
        }
    }
    if (!share_offsets_commit(request, commit, delete_offsets_attempt, &response->error_code,
            &response->responses_count, &lsn))
        return;
    for (int32_t t = 0; t < response->responses_count; t++)
        if (!response->responses[t].error_code)
            share_coordinator_topic_removed(
                shares, body->group_id, &response->responses[t].topic_id, lsn);
}

void handle_delete_share_group_offsets(struct request *request)
{
    const struct delete_share_group_offsets_request *body = request->body;
    struct delete_share_group_offsets_response *response = request->response;
    if (!share_offsets_check_group(request, OPERATION_DELETE, body->group_id, false,
            &response->error_code, &response->error_message))
        return;
    response->responses = response_array(
        request, &delete_share_group_offsets_response_topic_table, body->topics_count);
    if (!response->responses)
        return;
    for (int32_t t = 0; t < body->topics_count; t++)
        response->responses[response->responses_count++].topic_name = body->topics[t].topic_name;
    delete_offsets_attempt(request);
}
