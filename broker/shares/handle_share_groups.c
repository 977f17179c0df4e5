/*
 * handle_share_groups.c - ShareGroupHeartbeat (version 1) and ShareGroupDescribe (version 1).
 *
 * share_group.h handles the heartbeats. The response to a heartbeat waits until the group's changes
 * are durable (group->lsn). A function that returns false has called request_fail, and its caller
 * must return immediately.
 */
#include <string.h>

#include "broker/groups/group_coordinator.h"
#include "broker/groups/handle_groups.h"
#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/shares/share_config.h"
#include "broker/shares/share_coordinator.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

enum { MEMBER_ID_LEN_MAX = 36 }; /* the length of a UUID as text */

static const char assignor[] = "simple";

/* ---- assigned partitions by topic ----------------------------------------------------------- */

/* Returns the index in member->assigned after the last partition of the same topic as
 * member->assigned[from]. */
static size_t assigned_topic_end(const struct share_member *member, size_t from)
{
    size_t end = from;
    while (end < member->assigned_count &&
           uuid_equal(member->assigned[end].topic_id, member->assigned[from].topic_id))
        end++;
    return end;
}

static int32_t assigned_topic_count(const struct share_member *member)
{
    int32_t count = 0;
    for (size_t i = 0; i < member->assigned_count; i = assigned_topic_end(member, i))
        count++;
    return count;
}

/* Copies the partition numbers of one topic, starting at member->assigned[from], into the request's
 * arena. Returns false if the request has failed. */
static bool assigned_partitions_fill(struct request *request, const struct share_member *member,
    size_t from, int32_t **ret_partitions, int32_t *ret_count)
{
    size_t count = assigned_topic_end(member, from) - from;
    int32_t *partitions = request_alloc(request, count * sizeof(*partitions));
    if (!partitions)
        return false;
    for (size_t i = 0; i < count; i++)
        partitions[i] = member->assigned[from + i].partition;
    *ret_partitions = partitions;
    *ret_count = (int32_t)count;
    return true;
}

/* ---- ShareGroupHeartbeat -------------------------------------------------------------------- */

static bool assignment_fill(struct request *request, const struct share_member *member)
{
    struct share_group_heartbeat_response *response = request->response;
    struct share_group_heartbeat_response_assignment *assignment =
        response_array(request, &share_group_heartbeat_response_assignment_table, 1);
    if (!assignment)
        return false;
    assignment->topic_partitions = response_array(request,
        &share_group_heartbeat_response_topic_partitions_table, assigned_topic_count(member));
    if (!assignment->topic_partitions)
        return false;
    for (size_t i = 0; i < member->assigned_count; i = assigned_topic_end(member, i)) {
        struct share_group_heartbeat_response_topic_partitions *to =
            &assignment->topic_partitions[assignment->topic_partitions_count++];
        to->topic_id = member->assigned[i].topic_id;
        if (!assigned_partitions_fill(request, member, i, &to->partitions, &to->partitions_count))
            return false;
    }
    response->assignment = assignment;
    return true;
}

static void share_heartbeat_refuse(struct request *request, int16_t code, struct bytes message)
{
    struct share_group_heartbeat_response *response = request->response;
    response->error_code = code;
    response->error_message = message.data ? message : response_error_text(code);
    request_finish(request);
}

/* Returns an error message if the request is malformed, or null if it is valid. */
static struct bytes share_heartbeat_error(const struct share_group_heartbeat_request *body)
{
    if (group_text_blank(body->group_id) || !group_id_valid(body->group_id))
        return bytes_text("GroupId can't be empty.");
    if (group_text_blank(body->member_id) || !group_id_valid(body->member_id))
        return bytes_text("MemberId can't be empty.");
    if (body->member_id.len > MEMBER_ID_LEN_MAX)
        return bytes_text("MemberId must be at most 36 characters.");
    if (body->member_epoch < SHARE_EPOCH_LEAVE)
        return bytes_text("MemberEpoch is invalid.");
    if (group_text_blank(body->rack_id))
        return bytes_text("RackId can't be empty.");
    if (body->member_epoch == SHARE_EPOCH_JOIN && body->subscribed_topic_names_count <= 0)
        return bytes_text("SubscribedTopicNames must be set in first request.");
    for (int32_t i = 0; i < body->subscribed_topic_names_count; i++)
        if (body->subscribed_topic_names[i].len > 0 &&
            memchr(body->subscribed_topic_names[i].data, 0, body->subscribed_topic_names[i].len))
            return bytes_text("SubscribedTopicNames holds a NUL.");
    return (struct bytes){ 0 };
}

/* Returns the group of the heartbeat, and creates the group if needed when a member joins. If there
 * is no such share group, refuses the request and returns NULL. */
static struct share_group *share_heartbeat_group(struct request *request)
{
    const struct share_group_heartbeat_request *body = request->body;
    struct group_coordinator *coordinator = request->broker->groups;
    bool joins = body->member_epoch == SHARE_EPOCH_JOIN;
    struct group *base =
        joins ? group_coordinator_find_or_create(coordinator, body->group_id, GROUP_SHARE)
              : group_coordinator_find(coordinator, body->group_id);
    struct share_group *group = share_group_of(base);
    if (!base)
        share_heartbeat_refuse(request,
            joins ? KAFKA_ERROR_GROUP_MAX_SIZE_REACHED : KAFKA_ERROR_GROUP_ID_NOT_FOUND,
            (struct bytes){ 0 });
    else if (!group)
        share_heartbeat_refuse(
            request, KAFKA_ERROR_GROUP_ID_NOT_FOUND, bytes_text("The group is not a share group."));
    return group;
}

/* Returns the time until the member's next heartbeat, in ms: the configured interval, or less if
 * the group's next assignment is due earlier. */
static int32_t share_heartbeat_interval(struct request *request, int64_t wait_ns)
{
    const struct share_group_heartbeat_request *body = request->body;
    int32_t usual = share_config_heartbeat_ms(request->broker, body->group_id);
    int64_t wait_ms = wait_ns / CLOCK_NS_PER_MS + 1;
    return wait_ns > 0 && wait_ms < usual ? (int32_t)wait_ms : usual;
}

void handle_share_group_heartbeat(struct request *request)
{
    const struct share_group_heartbeat_request *body = request->body;
    struct share_group_heartbeat_response *response = request->response;
    struct share_heartbeat_response result;
    int16_t error = group_subscription_access(
        request, body->group_id, body->subscribed_topic_names, body->subscribed_topic_names_count);
    if (error) {
        share_heartbeat_refuse(request, error, (struct bytes){ 0 });
        return;
    }
    struct bytes fault = share_heartbeat_error(body);
    if (fault.data) {
        share_heartbeat_refuse(request, KAFKA_ERROR_INVALID_REQUEST, fault);
        return;
    }
    struct share_group *group = share_heartbeat_group(request);
    if (!group)
        return;
    struct share_heartbeat heartbeat = { .member_id = body->member_id,
        .client_id = request->client_id,
        .rack = body->rack_id,
        .client_host = request_client_host(request),
        .epoch = body->member_epoch,
        .topics = body->subscribed_topic_names,
        .topic_count = body->subscribed_topic_names ? body->subscribed_topic_names_count : -1 };
    int64_t now = clock_monotonic_ns(request->broker->platform->clock);
    share_group_heartbeat(group, &heartbeat, now, &result);
    if (result.error) {
        share_heartbeat_refuse(request, result.error, (struct bytes){ 0 });
        return;
    }
    response->member_id = body->member_id;
    response->member_epoch = result.member ? result.member->epoch : SHARE_EPOCH_LEAVE;
    if (result.member)
        response->heartbeat_interval_ms = share_heartbeat_interval(request, result.wait_ns);
    if (result.member && result.send_assignment && !assignment_fill(request, result.member))
        return;
    request_depends(request, group->base.lsn);
    request_finish(request);
}

/* ---- ShareGroupDescribe --------------------------------------------------------------------- */

static bool member_describe(struct request *request, const struct share_member *member,
    struct share_group_describe_response_member *to)
{
    struct share_group_describe_response_assignment *assignment = &to->assignment;
    const char *host = response_strdup(request, bytes_text(member->client_host));
    const char *client = response_strdup(request, bytes_text(member->client_id));
    const char *id = response_strdup(request, bytes_text(member->id));
    if (!host || !client || !id)
        return false;
    to->client_host = bytes_text(host);
    to->client_id = bytes_text(client);
    to->member_id = bytes_text(id);
    to->member_epoch = member->epoch;
    if (member->rack) {
        const char *rack = response_strdup(request, bytes_text(member->rack));
        if (!rack)
            return false;
        to->rack_id = bytes_text(rack);
    }
    to->subscribed_topic_names =
        request_alloc(request, (member->topic_count + 1) * sizeof(struct bytes));
    assignment->topic_partitions = response_array(request,
        &share_group_describe_response_topic_partitions_table, assigned_topic_count(member));
    if (!to->subscribed_topic_names || !assignment->topic_partitions)
        return false;
    for (size_t i = 0; i < member->topic_count; i++) {
        const char *name = response_strdup(request, bytes_text(member->topics[i]));
        if (!name)
            return false;
        to->subscribed_topic_names[to->subscribed_topic_names_count++] = bytes_text(name);
    }
    for (size_t i = 0; i < member->assigned_count; i = assigned_topic_end(member, i)) {
        struct share_group_describe_response_topic_partitions *row =
            &assignment->topic_partitions[assignment->topic_partitions_count];
        const struct topic *topic =
            storage_topic_by_id(request->broker->storage, &member->assigned[i].topic_id);
        if (!topic)
            continue;
        row->topic_id = topic->id;
        const char *name = response_strdup(request, bytes_text(topic->name));
        if (!name ||
            !assigned_partitions_fill(request, member, i, &row->partitions, &row->partitions_count))
            return false;
        row->topic_name = bytes_text(name);
        assignment->topic_partitions_count++;
    }
    return true;
}

/* Returns whether the client may describe the topics that the members read. Deleted topics do not
 * count. */
static bool members_allowed(const struct request *request, const struct share_group *group)
{
    list_foreach (node, &group->members) {
        const struct share_member *member = list_entry(node, struct share_member, link);
        for (size_t i = 0; i < member->assigned_count; i = assigned_topic_end(member, i)) {
            const struct topic *topic =
                storage_topic_by_id(request->broker->storage, &member->assigned[i].topic_id);
            if (topic &&
                !request_may(request, OPERATION_DESCRIBE, ACCESS_TOPIC, bytes_text(topic->name)))
                return false;
        }
    }
    return true;
}

static bool group_describe(
    struct request *request, struct share_group_describe_response_described_group *to)
{
    const struct share_group_describe_request *body = request->body;
    if (!request_may(request, OPERATION_DESCRIBE, ACCESS_GROUP, to->group_id)) {
        to->error_code = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
        return true;
    }
    struct group *base = group_for_response(request, to->group_id);
    const struct share_group *group = share_group_of(base);
    if (!group_id_valid(to->group_id)) {
        to->error_code = KAFKA_ERROR_INVALID_GROUP_ID;
        return true;
    }
    if (!group) {
        to->error_code = KAFKA_ERROR_GROUP_ID_NOT_FOUND;
        to->error_message = response_text(request, "Group %.*s %s.", (int)to->group_id.len,
            (const char *)to->group_id.data, base ? "is not a share group" : "not found");
        return true;
    }
    if (!members_allowed(request, group)) {
        to->error_code = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
        to->error_message = bytes_text(GROUP_TOPICS_HIDDEN);
        return true;
    }
    if (body->include_authorized_operations)
        to->authorized_operations = request_operations(request, ACCESS_GROUP, to->group_id);
    to->group_state = bytes_text(base->operations->state_name(base));
    to->group_epoch = to->assignment_epoch = group->epoch;
    to->assignor_name = bytes_text(assignor);
    to->members = response_array(
        request, &share_group_describe_response_member_table, (int32_t)group->member_count);
    if (!to->members)
        return false;
    list_foreach (node, &group->members)
        if (!member_describe(request, list_entry(node, struct share_member, link),
                &to->members[to->members_count++]))
            return false;
    return true;
}

void handle_share_group_describe(struct request *request)
{
    const struct share_group_describe_request *body = request->body;
    struct share_group_describe_response *response = request->response;
    response->groups = response_array(
        request, &share_group_describe_response_described_group_table, body->group_ids_count);
    if (!response->groups)
        return;
    for (int32_t i = 0; i < body->group_ids_count; i++) {
        struct share_group_describe_response_described_group *to =
            &response->groups[response->groups_count++];
        to->group_id = body->group_ids[i];
        if (!group_describe(request, to))
            return;
    }
    request_finish(request);
}
