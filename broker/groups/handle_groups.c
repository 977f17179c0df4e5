/*
 * JoinGroup, SyncGroup, Heartbeat, LeaveGroup, DescribeGroups, ListGroups and FindCoordinator.
 *
 * Requests of members are passed to their group (group.h). JoinGroup and SyncGroup may have to
 * wait: the group keeps the request as a token, and later answers it through
 * handle_join_group_response or handle_sync_group_response. If the client disconnects before that,
 * the group forgets the token, but keeps the member until its session times out.
 *
 * A response that shows the state of a group waits until that state is durable (group->lsn).
 */
#include "broker/groups/handle_groups.h"
#include "broker/persistence/mutation.h"
#include "broker/request/access.h"

#include <string.h>

#include "broker/groups/group_coordinator.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/internal_rows.h"
#include "broker/request/request.h"
#include "broker/request/response.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/codec.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"
#include "protocol/text/c_locale.h"

static int64_t request_now(const struct request *request)
{
    return clock_monotonic_ns(request->broker->platform->clock);
}

bool group_text_blank(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] > ' ')
            return false;
    return text.data != NULL;
}

bool group_id_valid(struct bytes id)
{
    return id.data && id.len > 0 && !memchr(id.data, 0, id.len);
}

static bool instance_id_valid(struct bytes id)
{
    return !id.data || group_id_valid(id);
}

/* Set `to` to a copy of `from` that is valid as long as the response. A null `from` gives a null
 * copy. Returns false if the request has failed. */
static bool response_copy_bytes(struct request *request, struct bytes from, struct bytes *to)
{
    if (!from.data) {
        *to = from;
        return true;
    }
    uint8_t *copy = request_alloc(request, from.len ? from.len : 1);
    if (!copy)
        return false;
    if (from.len)
        memcpy(copy, from.data, from.len);
    *to = bytes_of(copy, from.len);
    return true;
}

bool group_response_copy_text(struct request *request, const char *from, struct bytes *to)
{
    return response_copy_bytes(request, from ? bytes_text(from) : (struct bytes){ 0 }, to);
}

/* Make the response wait until all deletions of groups and offsets up to now are durable. */
static void request_depends_on_deletions(struct request *request)
{
    request_depends(request, store_deleted(request->broker->storage, STORE_GROUP));
    request_depends(request, store_deleted(request->broker->storage, STORE_OFFSET));
}

struct group *group_for_response(struct request *request, struct bytes id)
{
    struct group *group = group_coordinator_find(request->broker->groups, id);
    if (group)
        request_depends(request, group->lsn);
    else
        request_depends_on_deletions(request);
    return group;
}

static void group_request_cancel(struct request *request)
{
    struct group *group = request->state;
    group->operations->forget_token(group, request);
}

/* ---- JoinGroup ---- */

static bool join_group_fill_members(struct request *request, const struct classic_group *group,
    struct join_group_response *response)
{
    response->members =
        response_array(request, &join_group_response_member_table, (int32_t)group->member_count);
    if (!response->members)
        return false;
    response->members_count = (int32_t)group->member_count;
    struct join_group_response_member *to = response->members;
    list_foreach (node, &group->members) {
        const struct classic_member *member = list_entry(node, struct classic_member, link);
        if (!group_response_copy_text(request, member->id, &to->member_id) ||
            !group_response_copy_text(request, member->instance_id, &to->group_instance_id) ||
            !response_copy_bytes(request, classic_member_metadata(member), &to->metadata))
            return false;
        to++;
    }
    return true;
}

void handle_join_group_response(
    struct request *request, struct group *group, const struct classic_join_response *from)
{
    struct join_group_response *response = request->response;
    request->cancel = NULL;
    response->error_code = from->error;
    response->generation_id = from->generation;
    response->skip_assignment = from->skip_assignment;
    const char *protocol_name = from->protocol_name;
    /* Before version 7 this field cannot be null. */
    if (!protocol_name && request->version < 7)
        protocol_name = "";
    if (!group_response_copy_text(request, from->protocol_type, &response->protocol_type) ||
        !group_response_copy_text(request, protocol_name, &response->protocol_name) ||
        !group_response_copy_text(request, from->leader, &response->leader) ||
        !group_response_copy_text(request, from->member_id, &response->member_id))
        return;
    if (from->members && !join_group_fill_members(request, from->members, response))
        return;
    if (!from->error && !MUTANT(JOIN_BEFORE_DURABLE))
        request_depends(request, group->lsn);
    request_finish(request);
}

static void join_group_refuse(struct request *request, int16_t error)
{
    const struct join_group_request *body = request->body;
    struct join_group_response *response = request->response;
    response->error_code = error;
    if (error != KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED)
        response->member_id = body->member_id;
    response->protocol_name = request->version < 7 ? bytes_of("", 0) : (struct bytes){ 0 };
    request_finish(request);
}

void handle_join_group(struct request *request)
{
    const struct join_group_request *body = request->body;
    if (!request_may(request, OPERATION_READ, ACCESS_GROUP, body->group_id)) {
        join_group_refuse(request, KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED);
        return;
    }
    if (!group_id_valid(body->group_id)) {
        join_group_refuse(request, KAFKA_ERROR_INVALID_GROUP_ID);
        return;
    }
    if (!instance_id_valid(body->group_instance_id)) {
        join_group_refuse(request, KAFKA_ERROR_INVALID_REQUEST);
        return;
    }
    struct group_coordinator *coordinator = request->broker->groups;
    struct group *group = body->member_id.len ? group_coordinator_find(coordinator, body->group_id)
                                              : group_coordinator_find_or_create(
                                                    coordinator, body->group_id, GROUP_CLASSIC);
    if (!group) {
        join_group_refuse(request, body->member_id.len ? KAFKA_ERROR_UNKNOWN_MEMBER_ID
                                                       : KAFKA_ERROR_GROUP_MAX_SIZE_REACHED);
        return;
    }
    struct classic_join_protocol *protocols =
        request_alloc(request, (size_t)body->protocols_count * sizeof(*protocols) + 1);
    if (!protocols)
        return;
    for (int32_t i = 0; i < body->protocols_count; i++)
        protocols[i] =
            (struct classic_join_protocol){ body->protocols[i].name, body->protocols[i].metadata };
    struct classic_join join = {
        .member_id = body->member_id,
        .instance_id = body->group_instance_id,
        .client_id = request->client_id,
        .client_host = request_client_host(request),
        .protocol_type = body->protocol_type,
        .protocols = protocols,
        .protocol_count = (size_t)body->protocols_count,
        .session_timeout_ms = body->session_timeout_ms,
        .rebalance_timeout_ms =
            request->version == 0 ? body->session_timeout_ms : body->rebalance_timeout_ms,
        .require_member_id = request->version >= 4,
        .can_skip_assignment = request->version >= 9,
    };
    if (group->operations->kind == GROUP_CONSUMER && group->operations->is_empty(group)) {
        int16_t error = KAFKA_ERROR_UNKNOWN_MEMBER_ID;
        group = body->member_id.len
                    ? NULL
                    : group_coordinator_convert_to_classic(coordinator, group, &error);
        if (!group) {
            join_group_refuse(request, error);
            return;
        }
    }
    if (!group->operations->join) {
        join_group_refuse(request, KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL);
        return;
    }
    request->state = group;
    request->cancel = group_request_cancel;
    group_coordinator_set_client(coordinator, request);
    group->operations->join(group, &join, request, request_now(request));
    group_coordinator_set_client(coordinator, NULL);
    group_coordinator_maybe_downgrade(coordinator, group);
}

/* ---- SyncGroup ---- */

void handle_sync_group_response(
    struct request *request, struct group *group, const struct classic_sync_response *from)
{
    struct sync_group_response *response = request->response;
    request->cancel = NULL;
    response->error_code = from->error;
    if (!response_copy_bytes(request, from->assignment.data ? from->assignment : bytes_of("", 0),
            &response->assignment) ||
        !group_response_copy_text(request, from->protocol_type, &response->protocol_type) ||
        !group_response_copy_text(request, from->protocol_name, &response->protocol_name))
        return;
    if (!from->error)
        request_depends(request, group->lsn);
    request_finish(request);
}

static void sync_group_refuse(struct request *request, int16_t error)
{
    ((struct sync_group_response *)request->response)->error_code = error;
    request_finish(request);
}

void handle_sync_group(struct request *request)
{
    const struct sync_group_request *body = request->body;
    /* Both fields are required since version 5, so that the leader cannot send assignments of
     * another protocol (KIP-559). */
    if (request->version >= 5 && (!body->protocol_type.data || !body->protocol_name.data)) {
        sync_group_refuse(request, KAFKA_ERROR_INCONSISTENT_GROUP_PROTOCOL);
        return;
    }
    if (!request_may(request, OPERATION_READ, ACCESS_GROUP, body->group_id)) {
        sync_group_refuse(request, KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED);
        return;
    }
    if (!group_id_valid(body->group_id)) {
        sync_group_refuse(request, KAFKA_ERROR_INVALID_GROUP_ID);
        return;
    }
    struct group *group = group_coordinator_find(request->broker->groups, body->group_id);
    if (!group || !group->operations->sync) {
        sync_group_refuse(request, KAFKA_ERROR_UNKNOWN_MEMBER_ID);
        return;
    }
    struct classic_assignment *assignments =
        request_alloc(request, (size_t)body->assignments_count * sizeof(*assignments) + 1);
    if (!assignments)
        return;
    for (int32_t i = 0; i < body->assignments_count; i++)
        assignments[i] = (struct classic_assignment){ body->assignments[i].member_id,
            body->assignments[i].assignment };
    struct classic_sync sync = {
        .member_id = body->member_id,
        .instance_id = body->group_instance_id,
        .generation = body->generation_id,
        .protocol_type = body->protocol_type,
        .protocol_name = body->protocol_name,
        .assignments = assignments,
        .assignment_count = (size_t)body->assignments_count,
    };
    request->state = group;
    request->cancel = group_request_cancel;
    group->operations->sync(group, &sync, request, request_now(request));
}

/* ---- Heartbeat, LeaveGroup ---- */

void handle_heartbeat(struct request *request)
{
    const struct heartbeat_request *body = request->body;
    struct heartbeat_response *response = request->response;
    struct group *group = NULL;
    if (!request_may(request, OPERATION_READ, ACCESS_GROUP, body->group_id))
        response->error_code = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    else if (!group_id_valid(body->group_id))
        response->error_code = KAFKA_ERROR_INVALID_GROUP_ID;
    else if (!(group = group_coordinator_find(request->broker->groups, body->group_id)) ||
             !group->operations->heartbeat)
        response->error_code = KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    else
        response->error_code = group->operations->heartbeat(group, body->member_id,
            body->group_instance_id, body->generation_id, request_now(request));
    request_finish(request);
}

static int16_t leave_group_member(struct request *request, struct bytes group_id,
    struct bytes member_id, struct bytes instance_id)
{
    /* Find the group again for each member: it may have been replaced when the previous member
     * left. */
    struct group *group = group_coordinator_find(request->broker->groups, group_id);
    if (!group || !group->operations->leave)
        return KAFKA_ERROR_UNKNOWN_MEMBER_ID;
    int16_t error = group->operations->leave(group, member_id, instance_id, request_now(request));
    group_coordinator_maybe_downgrade(request->broker->groups, group);
    return error;
}

/* Start the rebalance after the last member of the request has left. */
static void leave_group_done(struct request *request, struct bytes group_id)
{
    struct group *group = group_coordinator_find(request->broker->groups, group_id);
    if (group && group->operations->after_leave)
        group->operations->after_leave(group, request_now(request));
}

void handle_leave_group(struct request *request)
{
    const struct leave_group_request *body = request->body;
    struct leave_group_response *response = request->response;
    bool allowed = request_may(request, OPERATION_READ, ACCESS_GROUP, body->group_id);
    if (!allowed || !group_id_valid(body->group_id)) {
        response->error_code =
            allowed ? KAFKA_ERROR_INVALID_GROUP_ID : KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
        request_finish(request);
        return;
    }
    if (request->version < 3) {
        response->error_code =
            leave_group_member(request, body->group_id, body->member_id, (struct bytes){ 0 });
        leave_group_done(request, body->group_id);
        request_finish(request);
        return;
    }
    response->members =
        response_array(request, &leave_group_response_member_response_table, body->members_count);
    if (!response->members)
        return;
    response->members_count = body->members_count;
    for (int32_t i = 0; i < body->members_count; i++) {
        response->members[i].member_id = body->members[i].member_id;
        response->members[i].group_instance_id = body->members[i].group_instance_id;
        response->members[i].error_code = leave_group_member(request, body->group_id,
            body->members[i].member_id, body->members[i].group_instance_id);
    }
    leave_group_done(request, body->group_id);
    request_finish(request);
}

/* ---- DescribeGroups, ListGroups ---- */

static bool describe_groups_members(struct request *request, const struct classic_group *group,
    struct describe_groups_response_described_group *to)
{
    to->members = response_array(request, &describe_groups_response_described_group_member_table,
        (int32_t)group->member_count);
    if (!to->members)
        return false;
    to->members_count = (int32_t)group->member_count;
    bool stable = group->state == CLASSIC_STABLE;
    struct describe_groups_response_described_group_member *one = to->members;
    list_foreach (node, &group->members) {
        const struct classic_member *member = list_entry(node, struct classic_member, link);
        struct bytes nothing = bytes_of("", 0);
        CHECK(one); /* member_count is the length of the list */
        /* As in Kafka, a group that is rebalancing reports each member's previous assignment. */
        struct bytes assignment = member->assignment.data ? member->assignment : nothing;
        if (!group_response_copy_text(request, member->id, &one->member_id) ||
            !group_response_copy_text(request, member->instance_id, &one->group_instance_id) ||
            !group_response_copy_text(request, member->client_id, &one->client_id) ||
            !group_response_copy_text(request, member->client_host, &one->client_host) ||
            !response_copy_bytes(request, stable ? classic_member_metadata(member) : nothing,
                &one->member_metadata) ||
            !response_copy_bytes(request, assignment, &one->member_assignment))
            return false;
        one++;
    }
    return true;
}

static bool describe_groups_one(
    struct request *request, struct bytes id, struct describe_groups_response_described_group *to)
{
    to->group_id = id;
    if (!request_may(request, OPERATION_DESCRIBE, ACCESS_GROUP, id)) {
        to->error_code = KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
        return true;
    }
    const struct describe_groups_request *body = request->body;
    struct group *base = group_for_response(request, id);
    struct classic_group *group = base ? classic_group_of(base) : NULL;
    if (body->include_authorized_operations && (group || request->version < 6))
        to->authorized_operations = request_operations(request, ACCESS_GROUP, to->group_id);
    if (!group) {
        to->group_state = bytes_text(classic_state_name(CLASSIC_DEAD));
        if (request->version >= 6) {
            to->error_code = KAFKA_ERROR_GROUP_ID_NOT_FOUND;
            to->error_message = bytes_text(
                base ? "The group is not a classic group." : "The group does not exist.");
        }
        return true;
    }
    to->group_state = bytes_text(classic_state_name(group->state));
    const char *protocol =
        group->state == CLASSIC_STABLE && group->protocol_name ? group->protocol_name : "";
    return group_response_copy_text(
               request, group->protocol_type ? group->protocol_type : "", &to->protocol_type) &&
           group_response_copy_text(request, protocol, &to->protocol_data) &&
           describe_groups_members(request, group, to);
}

void handle_describe_groups(struct request *request)
{
    const struct describe_groups_request *body = request->body;
    struct describe_groups_response *response = request->response;
    const int32_t count = body->groups_count;
    response->groups =
        response_array(request, &describe_groups_response_described_group_table, count);
    if (!response->groups)
        return;
    response->groups_count = count;
    for (int32_t i = 0; i < count; i++) {
        if (!describe_groups_one(request, body->groups[i], &response->groups[i]))
            return;
    }
    request_finish(request);
}

/* Return whether the name is in the filter, ignoring case as Kafka does. An empty filter matches
 * all names. */
static bool filter_matches(const struct bytes *filter, int32_t count, const char *name)
{
    for (int32_t i = 0; i < count; i++) {
        if (filter[i].len == strlen(name) &&
            c_strncasecmp((const char *)filter[i].data, name, filter[i].len) == 0)
            return true;
    }
    return count <= 0;
}

static bool list_groups_matches(const struct list_groups_request *body, const struct group *group)
{
    return filter_matches(body->states_filter, body->states_filter_count,
               group->operations->state_name(group)) &&
           filter_matches(
               body->types_filter, body->types_filter_count, group->operations->type_name);
}

/* A ListGroups response that is being built. */
struct listing {
    struct request *request;
    struct list_groups_response_listed_group *rows;
    size_t capacity;
    int32_t count;
    bool all;    /* the client may describe every group */
    bool failed; /* the request has failed, and may already be freed */
};

static bool list_groups_add(void *context, struct group *group)
{
    struct listing *listing = context;
    struct request *request = listing->request;
    if (!list_groups_matches(request->body, group))
        return true;
    if (!listing->all &&
        !request_may_quietly(request, OPERATION_DESCRIBE, ACCESS_GROUP, bytes_text(group->id)))
        return true;
    request_depends(request, group->lsn);
    mem_grow(listing->rows, &listing->capacity, (size_t)listing->count + 1);
    struct list_groups_response_listed_group *to = &listing->rows[listing->count++];
    struct_defaults(&list_groups_response_listed_group_table, to);
    to->group_state = bytes_text(group->operations->state_name(group));
    to->group_type = bytes_text(group->operations->type_name);
    listing->failed = !group_response_copy_text(request, group->id, &to->group_id) ||
                      !group_response_copy_text(
                          request, group->operations->protocol_type(group), &to->protocol_type);
    return !listing->failed;
}

void handle_list_groups(struct request *request)
{
    struct list_groups_response *response = request->response;
    struct listing listing = { .request = request,
        .all = request_may_on_cluster_quietly(request, OPERATION_DESCRIBE) };
    request_depends_on_deletions(request);
    group_coordinator_each(request->broker->groups, list_groups_add, &listing);
    if (!listing.failed) {
        response->groups =
            response_array(request, &list_groups_response_listed_group_table, listing.count);
        listing.failed = !response->groups;
    }
    if (!listing.failed && listing.count > 0) {
        memcpy(response->groups, listing.rows, (size_t)listing.count * sizeof(*listing.rows));
        response->groups_count = listing.count;
    }
    mem_free(listing.rows);
    if (!listing.failed)
        request_finish(request);
}

/* ---- FindCoordinator: this broker coordinates all groups and transactions ---- */

enum { KEY_GROUP = 0, KEY_TRANSACTION = 1, KEY_SHARE = 2 };

/* Check the key type and the client's rights. If the request is valid, also make __consumer_offsets
 * or __transaction_state visible to clients, because Kafka creates these topics at the first
 * FindCoordinator request. */
static int16_t find_coordinator_check(
    const struct request *request, int8_t key_type, struct bytes key)
{
    if (key_type == KEY_GROUP && !request_may(request, OPERATION_DESCRIBE, ACCESS_GROUP, key))
        return KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
    if (key_type == KEY_TRANSACTION &&
        !request_may(request, OPERATION_DESCRIBE, ACCESS_TRANSACTIONAL_ID, key))
        return KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    if (key_type == KEY_SHARE && request->version >= 6 &&
        !request_may_on_cluster(request, OPERATION_CLUSTER_ACTION))
        return KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
    /* The type KEY_SHARE is refused, because only brokers use it. An empty id is accepted here, and
     * refused in the next request of the client, such as JoinGroup. */
    if (key_type != KEY_GROUP && key_type != KEY_TRANSACTION)
        return KAFKA_ERROR_INVALID_REQUEST;
    (void)internal_topic_show(request->broker,
        bytes_text(key_type == KEY_GROUP ? "__consumer_offsets" : "__transaction_state"));
    return KAFKA_ERROR_NONE;
}

/* Return the error message. Without an error, Kafka sends "NONE" up to version 3 and an empty text
 * since version 4. */
static struct bytes find_coordinator_message(int16_t error, int16_t version)
{
    if (error == KAFKA_ERROR_INVALID_REQUEST)
        return bytes_text("This broker coordinates groups and transactions (key types 0 and 1).");
    if (error)
        return response_error_text(error);
    return bytes_text(version < 4 ? "NONE" : "");
}

void handle_find_coordinator(struct request *request)
{
    const struct find_coordinator_request *body = request->body;
    struct find_coordinator_response *response = request->response;
    int32_t node_id = request->broker->config->node_id;
    if (request->version < 4) {
        int16_t error = find_coordinator_check(request, body->key_type, body->key);
        response->error_code = error;
        response->error_message = find_coordinator_message(error, request->version);
        response->node_id = error ? -1 : node_id;
        response->host = error ? bytes_of("", 0) : request_advertised_host(request);
        response->port = error ? -1 : request_advertised_port(request);
        request_finish(request);
        return;
    }
    int32_t count = body->coordinator_keys_count;
    response->coordinators =
        response_array(request, &find_coordinator_response_coordinator_table, count);
    if (!response->coordinators)
        return;
    response->coordinators_count = count;
    for (int32_t i = 0; i < count; i++) {
        struct find_coordinator_response_coordinator *to = &response->coordinators[i];
        int16_t error = find_coordinator_check(request, body->key_type, body->coordinator_keys[i]);
        to->key = body->coordinator_keys[i];
        to->error_code = error;
        to->error_message = find_coordinator_message(error, request->version);
        to->node_id = error ? -1 : node_id;
        to->host = error ? bytes_of("", 0) : request_advertised_host(request);
        to->port = error ? -1 : request_advertised_port(request);
    }
    request_finish(request);
}
