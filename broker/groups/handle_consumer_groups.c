/*
 * ConsumerGroupHeartbeat and ConsumerGroupDescribe, versions 0 and 1 (KIP-848).
 *
 * A heartbeat is validated and passed to its group (consumer_group.h). The response is sent when
 * the state that it shows is durable. If the request is invalid or the group refuses it, the
 * response has an error code and a message. If the write-ahead log is full, the error is
 * COORDINATOR_NOT_AVAILABLE, and the client tries again.
 */
#include <stdio.h>
#include <string.h>

#include "broker/groups/group_coordinator.h"
#include "broker/groups/handle_groups.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/request.h"
#include "broker/request/response.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

/* ---- ConsumerGroupHeartbeat ---- */

int16_t group_subscription_access(
    const struct request *request, struct bytes group, const struct bytes *topics, int32_t count)
{
    if (!request_may(request, OPERATION_READ, ACCESS_GROUP, group))
        return KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    for (int32_t i = 0; i < count; i++)
        if (!request_may(request, OPERATION_DESCRIBE, ACCESS_TOPIC, topics[i]))
            return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    return KAFKA_ERROR_NONE;
}

static void consumer_heartbeat_refuse(struct request *request, int16_t error, struct bytes why)
{
    struct consumer_group_heartbeat_response *response = request->response;
    response->error_code = error;
    response->error_message = why;
    request_finish(request);
}

static bool has_nul(struct bytes text)
{
    return text.len && memchr(text.data, 0, text.len);
}

/* Return an error message, or NULL if the request is valid. */
static const char *heartbeat_find_fault(const struct request *request)
{
    const struct consumer_group_heartbeat_request *body = request->body;
    const int32_t epoch = body->member_epoch;
    bool joins = epoch == CONSUMER_EPOCH_JOIN;
    if ((request->version >= 1 || epoch > 0 || epoch == CONSUMER_EPOCH_LEAVE) &&
        group_text_blank(body->member_id))
        return "MemberId can't be empty.";
    if (group_text_blank(body->group_id))
        return "GroupId can't be empty.";
    if (group_text_blank(body->instance_id))
        return "InstanceId can't be empty.";
    if (group_text_blank(body->rack_id))
        return "RackId can't be empty.";
    if (joins && body->rebalance_timeout_ms == -1)
        return "RebalanceTimeoutMs must be provided in first request.";
    if (joins && body->topic_partitions_count != 0)
        return "TopicPartitions must be empty when (re-)joining.";
    if (joins && body->subscribed_topic_names_count < 0 && !body->subscribed_topic_regex.data)
        return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when "
               "(re-)joining.";
    if (epoch == CONSUMER_EPOCH_LEAVE_STATIC && !body->instance_id.data)
        return "InstanceId can't be null.";
    if (epoch < CONSUMER_EPOCH_LEAVE_STATIC)
        return "MemberEpoch is invalid.";
    /* Kafka accepts NUL characters and long member ids. Millrace refuses both, because it stores
     * these texts as C strings, and member ids are also part of row keys. */
    if (has_nul(body->group_id) || has_nul(body->member_id) || has_nul(body->instance_id) ||
        has_nul(body->rack_id) || has_nul(body->subscribed_topic_regex))
        return "Ids and SubscribedTopicRegex must not contain NUL characters.";
    if (body->member_id.len > CONSUMER_MEMBER_ID_LEN_MAX)
        return "MemberId is too long.";
    return NULL;
}

static bool assignor_is_allowed(
    const struct consumer_group_heartbeat_request *body, const struct consumer_settings *settings)
{
    for (size_t i = 0; i < settings->assignor_count; i++)
        if (bytes_equal_text(body->server_assignor, settings->assignors[i]))
            return true;
    return !body->server_assignor.data;
}

static void heartbeat_refuse_assignor(struct request *request)
{
    const struct consumer_group_heartbeat_request *body = request->body;
    struct consumer_settings settings;
    struct out names = { 0 };
    group_coordinator_consumer_settings(request->broker->groups, body->group_id, &settings);
    for (size_t i = 0; i < settings.assignor_count; i++)
        out_printf(&names, "%s%s", i ? ", " : "", settings.assignors[i]);
    out_bytes(&names, "", 1);
    struct bytes why =
        response_text(request, "ServerAssignor %.*s is not supported. Supported assignors: %s.",
            (int)(body->server_assignor.len < 80 ? body->server_assignor.len : 80),
            (const char *)body->server_assignor.data, (const char *)names.data);
    out_done(&names);
    consumer_heartbeat_refuse(request, KAFKA_ERROR_UNSUPPORTED_ASSIGNOR, why);
}

static void heartbeat_read_owned(
    const struct consumer_group_heartbeat_request *body, struct partition_set *ret_owned)
{
    for (int32_t t = 0; t < body->topic_partitions_count; t++)
        for (int32_t p = 0; p < body->topic_partitions[t].partitions_count; p++)
            partition_set_add(ret_owned, &body->topic_partitions[t].topic_id,
                body->topic_partitions[t].partitions[p], 0);
    partition_set_sort(ret_owned);
}

static bool heartbeat_response_assignment(
    struct request *request, const struct partition_set *assigned)
{
    struct consumer_group_heartbeat_response *response = request->response;
    int32_t topics = 0;
    for (size_t i = 0; i < assigned->count; i += partition_set_run(assigned, i))
        topics++;
    response->assignment = request_alloc(request, sizeof(*response->assignment));
    if (!response->assignment)
        return false;
    response->assignment->topic_partitions =
        response_array(request, &consumer_group_heartbeat_response_topic_partitions_table, topics);
    if (!response->assignment->topic_partitions)
        return false;
    response->assignment->topic_partitions_count = topics;
    struct consumer_group_heartbeat_response_topic_partitions *to =
        response->assignment->topic_partitions;
    for (size_t i = 0, run; i < assigned->count; i += run, to++) {
        run = partition_set_run(assigned, i);
        to->topic_id = assigned->items[i].id.topic_id;
        to->partitions = request_alloc(request, run * sizeof(*to->partitions));
        if (!to->partitions)
            return false;
        to->partitions_count = (int32_t)run;
        for (size_t p = 0; p < run; p++)
            to->partitions[p] = assigned->items[i + p].id.partition;
    }
    return true;
}

/* Fill the response. Returns false if the request has failed. */
static bool heartbeat_response_fill(
    struct request *request, struct consumer_group *group, const struct consumer_response *from)
{
    struct consumer_group_heartbeat_response *response = request->response;
    response->error_code = from->error;
    if (from->error) {
        response->error_message = from->message[0] ? response_text(request, "%s", from->message)
                                                   : response_error_text(from->error);
        return true;
    }
    request_depends(request, group->base.lsn);
    response->member_epoch = from->epoch;
    response->heartbeat_interval_ms = from->heartbeat_interval_ms;
    if (from->member_id &&
        !group_response_copy_text(request, from->member_id, &response->member_id))
        return false;
    if (!from->member_id)
        response->member_id = ((struct consumer_group_heartbeat_request *)request->body)->member_id;
    return !from->assigned || heartbeat_response_assignment(request, from->assigned);
}

static void heartbeat_apply(struct request *request, struct consumer_group *group, int64_t now)
{
    const struct consumer_group_heartbeat_request *body = request->body;
    struct group_coordinator *coordinator = request->broker->groups;
    struct partition_set owned = { 0 };
    struct consumer_response response;
    heartbeat_read_owned(body, &owned);
    struct consumer_heartbeat beat = {
        .member_id = body->member_id,
        .epoch = body->member_epoch,
        .instance_id = body->instance_id,
        .rack_id = body->rack_id,
        .client_id = request->client_id,
        .client_host = request_client_host(request),
        .rebalance_timeout_ms = body->rebalance_timeout_ms,
        .names = body->subscribed_topic_names_count >= 0 ? body->subscribed_topic_names : NULL,
        .name_count =
            body->subscribed_topic_names_count > 0 ? (size_t)body->subscribed_topic_names_count : 0,
        .regex = body->subscribed_topic_regex,
        .assignor = body->server_assignor,
        .owned = body->topic_partitions_count >= 0 ? &owned : NULL,
    };
    static const struct bytes none[1];
    if (body->subscribed_topic_names_count == 0)
        beat.names = none;
    group_coordinator_set_client(coordinator, request);
    consumer_group_heartbeat(group, &beat, now, &response);
    group_coordinator_set_client(coordinator, NULL);
    partition_set_done(&owned);
    bool filled = heartbeat_response_fill(request, group, &response);
    /* If the group was created only for this heartbeat and the member was refused, remove the
     * group. */
    if (response.error && group->member_count == 0 && group->base.lsn == 0)
        group_coordinator_drop(coordinator, body->group_id);
    else
        group_coordinator_maybe_downgrade(coordinator, &group->base);
    if (filled)
        request_finish(request);
}

void handle_consumer_group_heartbeat(struct request *request)
{
    const struct consumer_group_heartbeat_request *body = request->body;
    struct group_coordinator *coordinator = request->broker->groups;
    const int64_t now = clock_monotonic_ns(request->broker->platform->clock);
    struct consumer_settings settings;
    int16_t error = group_subscription_access(
        request, body->group_id, body->subscribed_topic_names, body->subscribed_topic_names_count);
    if (error) {
        consumer_heartbeat_refuse(request, error, response_error_text(error));
        return;
    }
    const char *fault = heartbeat_find_fault(request);
    if (fault) {
        consumer_heartbeat_refuse(request, KAFKA_ERROR_INVALID_REQUEST, bytes_text(fault));
        return;
    }
    group_coordinator_consumer_settings(coordinator, body->group_id, &settings);
    if (!assignor_is_allowed(body, &settings)) {
        heartbeat_refuse_assignor(request);
        return;
    }
    struct consumer_group *group = group_coordinator_find_consumer_group(
        coordinator, body->group_id, body->member_epoch == CONSUMER_EPOCH_JOIN, now, &error);
    if (group) {
        heartbeat_apply(request, group, now);
        return;
    }
    int len = (int)(body->group_id.len < 80 ? body->group_id.len : 80);
    const char *id = (const char *)body->group_id.data;
    consumer_heartbeat_refuse(request, error,
        error != KAFKA_ERROR_GROUP_ID_NOT_FOUND ? response_error_text(error)
        : group_coordinator_find(coordinator, body->group_id)
            ? response_text(request, "Group %.*s is not a consumer group.", len, id)
            : response_text(request, "Consumer group %.*s not found.", len, id));
}

/* ---- ConsumerGroupDescribe ---- */

/* Fill `to` with the partitions of `set`. Partitions of deleted topics are left out, because the
 * response needs the names of their topics. */
static bool consumer_describe_partitions(struct request *request,
    const struct consumer_group *group, const struct partition_set *set,
    struct consumer_group_describe_response_assignment *to)
{
    const struct topic_view *view = group->callbacks->topics;
    int32_t topics = 0;
    for (size_t i = 0; i < set->count; i += partition_set_run(set, i))
        topics++;
    to->topic_partitions =
        response_array(request, &consumer_group_describe_response_topic_partitions_table, topics);
    if (!to->topic_partitions)
        return false;
    for (size_t i = 0, run; i < set->count; i += run) {
        struct topic_info info;
        run = partition_set_run(set, i);
        if (!view->by_id(view->context, &set->items[i].id.topic_id, &info))
            continue;
        struct consumer_group_describe_response_topic_partitions *row =
            &to->topic_partitions[to->topic_partitions_count++];
        row->topic_id = info.id;
        row->partitions = request_alloc(request, run * sizeof(*row->partitions));
        if (!row->partitions || !group_response_copy_text(request, info.name, &row->topic_name))
            return false;
        row->partitions_count = (int32_t)run;
        for (size_t p = 0; p < run; p++)
            row->partitions[p] = set->items[i + p].id.partition;
    }
    return true;
}

/* Fill `to` with the partitions that the member owns, including those that it must still revoke. */
static bool consumer_describe_owned(struct request *request, const struct consumer_member *member,
    struct consumer_group_describe_response_assignment *to)
{
    struct partition_set owned = { 0 };
    partition_set_copy(&owned, &member->assigned);
    partition_set_union(&owned, &member->revoking);
    bool described = consumer_describe_partitions(request, member->group, &owned, to);
    partition_set_done(&owned);
    return described;
}

static bool consumer_describe_member(struct request *request, const struct consumer_member *member,
    struct consumer_group_describe_response_member *to)
{
    to->member_epoch = member->epoch;
    to->member_type = member->classic ? 0 : 1;
    to->subscribed_topic_names =
        request_alloc(request, member->names.count * sizeof(*to->subscribed_topic_names) + 1);
    if (!to->subscribed_topic_names)
        return false;
    to->subscribed_topic_names_count = (int32_t)member->names.count;
    for (size_t i = 0; i < member->names.count; i++)
        if (!group_response_copy_text(
                request, member->names.names[i], &to->subscribed_topic_names[i]))
            return false;
    return group_response_copy_text(request, member->id, &to->member_id) &&
           group_response_copy_text(request, member->instance_id, &to->instance_id) &&
           group_response_copy_text(request, member->rack_id, &to->rack_id) &&
           group_response_copy_text(request, member->client_id, &to->client_id) &&
           group_response_copy_text(request, member->client_host, &to->client_host) &&
           group_response_copy_text(
               request, member->regex ? member->regex : "", &to->subscribed_topic_regex) &&
           consumer_describe_owned(request, member, &to->assignment) &&
           consumer_describe_partitions(
               request, member->group, &member->target, &to->target_assignment);
}

static bool consumer_describe_group(struct request *request, const struct consumer_group *group,
    struct consumer_group_describe_response_described_group *to)
{
    to->group_state = bytes_text(consumer_group_state_name(group));
    to->group_epoch = group->epoch;
    to->assignment_epoch = group->assignment_epoch;
    to->assignor_name = bytes_text(consumer_group_assignor(group));
    to->members = response_array(
        request, &consumer_group_describe_response_member_table, (int32_t)group->member_count);
    if (!to->members)
        return false;
    to->members_count = (int32_t)group->member_count;
    struct consumer_group_describe_response_member *row = to->members;
    list_foreach (node, &group->members)
        if (!consumer_describe_member(
                request, list_entry(node, struct consumer_member, link), row++))
            return false;
    return true;
}

/* Return whether the client may describe the topics of all partitions in the set. Deleted topics do
 * not count. */
static bool consumer_topics_allowed(const struct request *request,
    const struct consumer_group *group, const struct partition_set *set)
{
    const struct topic_view *view = group->callbacks->topics;
    for (size_t i = 0; i < set->count; i += partition_set_run(set, i)) {
        struct topic_info info;
        if (view->by_id(view->context, &set->items[i].id.topic_id, &info) &&
            !request_may(request, OPERATION_DESCRIBE, ACCESS_TOPIC, bytes_text(info.name)))
            return false;
    }
    return true;
}

/* Return whether the client may describe the topics that the members own or will own. */
static bool consumer_members_allowed(
    const struct request *request, const struct consumer_group *group)
{
    list_foreach (node, &group->members) {
        const struct consumer_member *member = list_entry(node, struct consumer_member, link);
        if (!consumer_topics_allowed(request, group, &member->assigned) ||
            !consumer_topics_allowed(request, group, &member->revoking) ||
            !consumer_topics_allowed(request, group, &member->target))
            return false;
    }
    return true;
}

static bool consumer_group_describe_one(struct request *request, struct bytes id,
    struct consumer_group_describe_response_described_group *to)
{
    const struct consumer_group_describe_request *body = request->body;
    to->group_id = id;
    if (!request_may(request, OPERATION_DESCRIBE, ACCESS_GROUP, id)) {
        to->error_code = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
        return true;
    }
    struct group *base = group_for_response(request, id);
    struct consumer_group *group = base ? consumer_group_of(base) : NULL;
    int len = (int)(id.len < 80 ? id.len : 80);
    if (!group) {
        to->error_code = id.len ? KAFKA_ERROR_GROUP_ID_NOT_FOUND : KAFKA_ERROR_INVALID_GROUP_ID;
        if (id.len)
            to->error_message = response_text(request,
                base ? "Group %.*s is not a consumer group." : "Group %.*s not found.", len,
                (const char *)id.data);
        return true;
    }
    if (!consumer_members_allowed(request, group)) {
        to->error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
        to->error_message = bytes_text(GROUP_TOPICS_HIDDEN);
        return true;
    }
    if (body->include_authorized_operations)
        to->authorized_operations = request_operations(request, ACCESS_GROUP, to->group_id);
    return consumer_describe_group(request, group, to);
}

void handle_consumer_group_describe(struct request *request)
{
    const struct consumer_group_describe_request *body = request->body;
    struct consumer_group_describe_response *response = request->response;
    response->groups = response_array(
        request, &consumer_group_describe_response_described_group_table, body->group_ids_count);
    if (!response->groups)
        return;
    response->groups_count = body->group_ids_count;
    for (int32_t i = 0; i < body->group_ids_count; i++)
        if (!consumer_group_describe_one(request, body->group_ids[i], &response->groups[i]))
            return;
    request_finish(request);
}
