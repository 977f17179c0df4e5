/*
 * DeleteGroups (0-2) and OffsetDelete (0).
 *
 * After the checks, one write batch deletes all groups or offsets that the request names. The
 * response is sent when the deletion is durable. If the write-ahead log is full, the request waits
 * for space (request_park) and then starts again with the checks.
 *
 * Only groups without members can be deleted. OffsetDelete is also allowed while a group has
 * members, if they are consumers. It then refuses topics that a member is subscribed to (KIP-496).
 * Both requests also delete the offsets that open transactions would commit.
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
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "broker/transactions/transaction_coordinator.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

/* Return the error code for a deletion whose write batch could not be committed. */
static int16_t deletion_error_code(int status)
{
    return status == -EMSGSIZE ? KAFKA_ERROR_POLICY_VIOLATION
                               : KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
}

/* ---- DeleteGroups ---- */

static int16_t delete_groups_add(struct request *request, struct commit *commit, struct bytes id)
{
    struct group_coordinator *coordinator = request->broker->groups;
    if (!request_may(request, OPERATION_DELETE, ACCESS_GROUP, id))
        return KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    struct group *group = group_for_response(request, id);
    if (!group)
        return KAFKA_ERROR_GROUP_ID_NOT_FOUND;
    if (!group->operations->is_empty(group) && !MUTANT(GROUP_WITH_MEMBERS_DELETED))
        return KAFKA_ERROR_NON_EMPTY_GROUP;
    group_coordinator_delete(coordinator, &commit->writes, group);
    return 0;
}

static void delete_groups_attempt(struct request *request)
{
    struct delete_groups_response *response = request->response;
    struct group_coordinator *coordinator = request->broker->groups;
    struct commit *commit = commit_create(request);
    for (int32_t i = 0; i < response->results_count; i++)
        response->results[i].error_code =
            delete_groups_add(request, commit, response->results[i].group_id);
    int status = commit_run_or_park(commit, delete_groups_attempt);
    if (!status)
        return;
    for (int32_t i = 0; i < response->results_count; i++) {
        struct delete_groups_response_deletable_group_result *row = &response->results[i];
        if (row->error_code)
            continue;
        if (status < 0)
            row->error_code = deletion_error_code(status);
        else
            group_coordinator_drop(coordinator, row->group_id);
    }
    if (status > 0 && MUTANT(DELETION_BEFORE_DURABLE))
        commit_forget(commit);
    if (status < 0 || MUTANT(DELETION_BEFORE_DURABLE))
        request_finish(request);
}

void handle_delete_groups(struct request *request)
{
    const struct delete_groups_request *body = request->body;
    struct delete_groups_response *response = request->response;
    struct name_set seen;
    int32_t number;
    response->results = response_array(
        request, &delete_groups_response_deletable_group_result_table, body->groups_names_count);
    if (!response->results)
        return;
    if (name_set_init(&seen, &request->arena, (size_t)body->groups_names_count,
            random_u64(request->broker->platform->random), false)) {
        request_fail(request, "DeleteGroups: the request has too many groups");
        return;
    }
    for (int32_t i = 0; i < body->groups_names_count; i++)
        if (name_set_add(&seen, body->groups_names[i], i, &number, NULL))
            response->results[response->results_count++].group_id = body->groups_names[i];
    delete_groups_attempt(request);
}

/* ---- OffsetDelete ---- */

/* Add the deletion of one topic's offsets to the write batch, and set the error codes. */
static void offset_delete_topic(struct request *request, struct commit *commit,
    const struct group *group, struct offset_delete_response_topic *rows)
{
    bool allowed = request_may(request, OPERATION_READ, ACCESS_TOPIC, rows->name);
    struct topic *topic = allowed ? response_topic(request, rows->name, NULL) : NULL;
    bool wanted = topic && group_is_subscribed(group, rows->name);
    for (int32_t p = 0; p < rows->partitions_count; p++) {
        struct offset_delete_response_partition *row = &rows->partitions[p];
        if (!allowed) {
            row->error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
        } else if (!topic || !topic_log(topic, row->partition_index)) {
            row->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        } else if (wanted && !MUTANT(SUBSCRIBED_OFFSET_DELETED)) {
            row->error_code = KAFKA_ERROR_GROUP_SUBSCRIBED_TO_TOPIC;
        } else {
            row->error_code = 0;
            group_coordinator_delete_offset(request->broker->groups, &commit->writes,
                bytes_text(group->id), &topic->id, row->partition_index);
            if (!MUTANT(OFFSET_DELETION_KEEPS_PENDING))
                transaction_coordinator_delete_pending_offset(request->broker->transactions,
                    &commit->writes, bytes_text(group->id), &topic->id, row->partition_index);
        }
    }
}

static int16_t offset_delete_check_group(struct request *request, const struct group *group)
{
    const struct offset_delete_request *body = request->body;
    if (!request_may(request, OPERATION_DELETE, ACCESS_GROUP, body->group_id))
        return KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    if (!group_id_valid(body->group_id))
        return KAFKA_ERROR_INVALID_GROUP_ID;
    if (!group || group->operations->kind == GROUP_SHARE)
        return KAFKA_ERROR_GROUP_ID_NOT_FOUND;
    bool consumers = strcmp(group->operations->protocol_type(group), "consumer") == 0;
    return group->operations->is_empty(group) || consumers ? 0 : KAFKA_ERROR_NON_EMPTY_GROUP;
}

/* Refuse the whole request: the response has no topics. */
static void offset_delete_refuse(struct request *request, int16_t code)
{
    struct offset_delete_response *response = request->response;
    response->error_code = code;
    response->topics_count = 0;
    request_finish(request);
}

static void offset_delete_attempt(struct request *request)
{
    const struct offset_delete_request *body = request->body;
    struct offset_delete_response *response = request->response;
    struct group *group = group_for_response(request, body->group_id);
    int16_t fault = offset_delete_check_group(request, group);
    if (fault) {
        offset_delete_refuse(request, fault);
        return;
    }
    struct commit *commit = commit_create(request);
    for (int32_t t = 0; t < response->topics_count; t++)
        offset_delete_topic(request, commit, group, &response->topics[t]);
    int status = commit_run_or_park(commit, offset_delete_attempt);
    if (status < 0)
        offset_delete_refuse(request, deletion_error_code(status));
}

void handle_offset_delete(struct request *request)
{
    const struct offset_delete_request *body = request->body;
    struct offset_delete_response *response = request->response;
    response->topics =
        response_array(request, &offset_delete_response_topic_table, body->topics_count);
    if (!response->topics)
        return;
    response->topics_count = body->topics_count;
    for (int32_t t = 0; t < body->topics_count; t++) {
        struct offset_delete_response_topic *rows = &response->topics[t];
        rows->name = body->topics[t].name;
        rows->partitions_count = body->topics[t].partitions_count;
        rows->partitions = response_array(
            request, &offset_delete_response_partition_table, rows->partitions_count);
        if (!rows->partitions)
            return;
        for (int32_t p = 0; p < rows->partitions_count; p++)
            rows->partitions[p].partition_index = body->topics[t].partitions[p].partition_index;
    }
    offset_delete_attempt(request);
}
