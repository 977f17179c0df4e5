/* group_info.c - see group_info.h. */
#include "tools/kafka/group_info.h"

#include <stdlib.h>

#include "protocol/base/mem.h"

static struct failure failure_of(const rd_kafka_error_t *error, const char *what)
{
    if (!error)
        return (struct failure){ 0 };
    return admin_failure(rd_kafka_error_code(error), rd_kafka_error_string(error), "%s", what);
}

static char *copy_text(const char *text)
{
    return text ? mem_strdup(text) : NULL;
}

bool group_info_is_active(const struct group_info *group)
{
    return group->state != RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY &&
           group->state != RD_KAFKA_CONSUMER_GROUP_STATE_DEAD;
}

void group_info_done(struct group_info *group)
{
    for (size_t i = 0; i < group->member_count; i++) {
        mem_free(group->members[i].id);
        mem_free(group->members[i].client_id);
        mem_free(group->members[i].host);
        offsets_done(&group->members[i].assigned);
    }
    mem_free(group->members);
    mem_free(group->id);
    mem_free(group->assignor);
    mem_free(group->coordinator_host);
    if (group->committed)
        rd_kafka_topic_partition_list_destroy(group->committed);
}

/* ---- ListGroups ----------------------------------------------------------------------------- */

static int by_id(const void *a, const void *b)
{
    return strcmp(((const struct group_info *)a)->id, ((const struct group_info *)b)->id);
}

struct failure group_list_fetch(struct session *session, struct group_list *ret)
{
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPS);
    rd_kafka_event_t *event;

    *ret = (struct group_list){ 0 };
    rd_kafka_ListConsumerGroups(session->rk, call.options, call.queue);
    struct failure failure = admin_await(session, call, "list groups", &event);
    if (failure.error)
        return failure;
    const rd_kafka_ListConsumerGroups_result_t *result =
        rd_kafka_event_ListConsumerGroups_result(event);
    const rd_kafka_ConsumerGroupListing_t **groups =
        rd_kafka_ListConsumerGroups_result_valid(result, &ret->count);
    const rd_kafka_error_t **errors =
        rd_kafka_ListConsumerGroups_result_errors(result, &ret->failure_count);
    ret->items = mem_zalloc(ret->count + 1, sizeof(*ret->items));
    for (size_t i = 0; i < ret->count; i++)
        ret->items[i] = (struct group_info){
            .id = mem_strdup(rd_kafka_ConsumerGroupListing_group_id(groups[i])),
            .state = rd_kafka_ConsumerGroupListing_state(groups[i]),
            .simple = rd_kafka_ConsumerGroupListing_is_simple_consumer_group(groups[i]),
        };
    qsort(ret->items, ret->count, sizeof(*ret->items), by_id);
    ret->failures = mem_zalloc(ret->failure_count + 1, sizeof(*ret->failures));
    for (size_t i = 0; i < ret->failure_count; i++)
        ret->failures[i] = failure_of(errors[i], "list groups");
    rd_kafka_event_destroy(event);
    return failure;
}

void group_list_done(struct group_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        group_info_done(&list->items[i]);
    mem_free(list->items);
    mem_free(list->failures);
}

/* ---- DescribeGroups ------------------------------------------------------------------------- */

static void read_member(const rd_kafka_MemberDescription_t *from, struct member_info *member)
{
    const rd_kafka_MemberAssignment_t *assignment = rd_kafka_MemberDescription_assignment(from);
    const rd_kafka_topic_partition_list_t *list =
        assignment ? rd_kafka_MemberAssignment_partitions(assignment) : NULL;

    member->id = copy_text(rd_kafka_MemberDescription_consumer_id(from));
    member->client_id = copy_text(rd_kafka_MemberDescription_client_id(from));
    member->host = copy_text(rd_kafka_MemberDescription_host(from));
    for (int i = 0; list && i < list->cnt; i++)
        (void)offsets_add(&member->assigned, list->elems[i].topic, list->elems[i].partition);
}

static void read_description(
    const rd_kafka_ConsumerGroupDescription_t *from, struct group_info *group)
{
    rd_kafka_consumer_group_state_t state = rd_kafka_ConsumerGroupDescription_state(from);
    const char *assignor = rd_kafka_ConsumerGroupDescription_partition_assignor(from);
    const rd_kafka_Node_t *node = rd_kafka_ConsumerGroupDescription_coordinator(from);

    /* DescribeGroups reports every non-classic group as DEAD; ListGroups has the real state. */
    if (state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD)
        group->members_hidden = group_info_is_active(group);
    else
        group->state = state;
    group->assignor = assignor && *assignor ? mem_strdup(assignor) : NULL;
    if (node) {
        group->coordinator_host = copy_text(rd_kafka_Node_host(node));
        group->coordinator_id = rd_kafka_Node_id(node);
        group->coordinator_port = rd_kafka_Node_port(node);
    }
    group->member_count = rd_kafka_ConsumerGroupDescription_member_count(from);
    group->members = mem_zalloc(group->member_count + 1, sizeof(*group->members));
    for (size_t i = 0; i < group->member_count; i++)
        read_member(rd_kafka_ConsumerGroupDescription_member(from, i), &group->members[i]);
}

struct failure group_info_describe(struct session *session, struct group_info *groups, size_t count)
{
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS);
    const char **ids = mem_zalloc(count + 1, sizeof(char *));
    rd_kafka_event_t *event;
    size_t found;

    for (size_t i = 0; i < count; i++)
        ids[i] = groups[i].id;
    rd_kafka_DescribeConsumerGroups(session->rk, ids, count, call.options, call.queue);
    mem_free(ids);
    struct failure failure = admin_await(session, call, "describe group", &event);
    if (failure.error)
        return failure;
    const rd_kafka_ConsumerGroupDescription_t **results =
        rd_kafka_DescribeConsumerGroups_result_groups(
            rd_kafka_event_DescribeConsumerGroups_result(event), &found);
    for (size_t i = 0; i < count && i < found; i++) { /* in the order of the request */
        const rd_kafka_error_t *error = rd_kafka_ConsumerGroupDescription_error(results[i]);
        if (!error)
            read_description(results[i], &groups[i]);
        else if (!failure.error)
            failure = failure_of(error, groups[i].id);
    }
    rd_kafka_event_destroy(event);
    return failure;
}

/* ---- OffsetFetch ---------------------------------------------------------------------------- */

/* Add the committed offsets of the partitions `wanted`, or of all if that is NULL. */
static struct failure request_committed(struct session *session, const struct offsets *partitions,
    const rd_kafka_topic_partition_list_t *wanted, struct group_info *group)
{
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS);
    rd_kafka_ListConsumerGroupOffsets_t *request =
        rd_kafka_ListConsumerGroupOffsets_new(group->id, wanted);
    rd_kafka_event_t *event;
    size_t count;

    rd_kafka_ListConsumerGroupOffsets(session->rk, &request, 1, call.options, call.queue);
    rd_kafka_ListConsumerGroupOffsets_destroy(request);
    struct failure failure = admin_await(session, call, "committed offsets", &event);
    if (failure.error)
        return failure;
    const rd_kafka_group_result_t *result = rd_kafka_ListConsumerGroupOffsets_result_groups(
        rd_kafka_event_ListConsumerGroupOffsets_result(event), &count)[0];
    const rd_kafka_topic_partition_list_t *list = rd_kafka_group_result_partitions(result);
    failure = failure_of(rd_kafka_group_result_error(result), group->id);
    for (int i = 0; list && i < list->cnt; i++) {
        const rd_kafka_topic_partition_t *one = &list->elems[i];
        if (one->offset >= 0 && offsets_get(partitions, one->topic, one->partition))
            group_add_offset(group->committed, one, one->offset);
    }
    rd_kafka_event_destroy(event);
    return failure;
}

struct failure group_info_committed(struct session *session, const struct offsets *partitions,
    bool maybe_old, struct group_info *group)
{
    group->committed = rd_kafka_topic_partition_list_new(0);
    struct failure failure = request_committed(session, partitions, NULL, group);
    size_t left = maybe_old && group->committed->cnt == 0 ? partitions->count : 0;

    while (left > 0 && !failure.error) {
        size_t count = left < OFFSETS_REQUEST_MAX ? left : OFFSETS_REQUEST_MAX;
        left -= count;
        rd_kafka_topic_partition_list_t *wanted =
            offsets_as_list(&(struct offsets){ .items = partitions->items + left, .count = count });
        failure = request_committed(session, partitions, wanted, group);
        rd_kafka_topic_partition_list_destroy(wanted);
    }
    if (failure.error) { /* a part of the offsets would give a wrong lag */
        rd_kafka_topic_partition_list_destroy(group->committed);
        group->committed = rd_kafka_topic_partition_list_new(0);
    }
    if (group->committed->cnt > 0)
        rd_kafka_topic_partition_list_sort(group->committed, NULL, NULL);
    return failure;
}

int64_t group_info_offset(const struct group_info *group, const char *topic, int32_t partition)
{
    const rd_kafka_topic_partition_t *found =
        rd_kafka_topic_partition_list_find(group->committed, topic, partition);

    return found ? found->offset : -1;
}

/* ---- one group ------------------------------------------------------------------------------ */

/* Look up the real state of a group that was described as DEAD, with ListGroups. */
static struct failure find_listed_state(struct session *session, struct group_info *group)
{
    struct group_list list;
    struct failure failure = group_list_fetch(session, &list);

    for (size_t i = 0; i < list.count; i++)
        if (strcmp(list.items[i].id, group->id) == 0)
            group->state = list.items[i].state;
    group->members_hidden = group_info_is_active(group);
    group_list_done(&list);
    return failure;
}

struct failure group_info_fetch(struct session *session, const struct offsets *partitions,
    const char *id, struct group_info *ret)
{
    *ret = (struct group_info){ .id = mem_strdup(id), .state = RD_KAFKA_CONSUMER_GROUP_STATE_DEAD };
    struct failure failure = group_info_describe(session, ret, 1);

    if (!failure.error && ret->state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD)
        failure = find_listed_state(session, ret);
    return failure.error ? failure : group_info_committed(session, partitions, true, ret);
}

int group_info_load(struct session *session, const char *id, struct group_info *ret)
{
    const struct rd_kafka_metadata *metadata;
    struct offsets partitions = { 0 };

    *ret = (struct group_info){ 0 };
    int code = session_metadata(session, NULL, &metadata);
    if (code)
        return code;
    offsets_add_metadata(&partitions, metadata, -1);
    rd_kafka_metadata_destroy(metadata);
    code = admin_check(session, group_info_fetch(session, &partitions, id, ret));
    offsets_done(&partitions);
    return code;
}

/* ---- OffsetCommit --------------------------------------------------------------------------- */

void group_add_offset(
    rd_kafka_topic_partition_list_t *list, const rd_kafka_topic_partition_t *from, int64_t offset)
{
    rd_kafka_topic_partition_t *added =
        rd_kafka_topic_partition_list_add(list, from->topic, from->partition);

    added->offset = offset;
    if (from->metadata && from->metadata_size) {
        added->metadata = rd_kafka_mem_malloc(NULL, from->metadata_size);
        added->metadata_size = from->metadata_size;
        memcpy(added->metadata, from->metadata, from->metadata_size);
    }
}

struct failure group_commit_offsets(
    struct session *session, const char *id, const rd_kafka_topic_partition_list_t *offsets)
{
    struct admin_call call = admin_begin(session, RD_KAFKA_ADMIN_OP_ALTERCONSUMERGROUPOFFSETS);
    rd_kafka_AlterConsumerGroupOffsets_t *request =
        rd_kafka_AlterConsumerGroupOffsets_new(id, offsets);
    rd_kafka_event_t *event;
    size_t count;

    rd_kafka_AlterConsumerGroupOffsets(session->rk, &request, 1, call.options, call.queue);
    rd_kafka_AlterConsumerGroupOffsets_destroy(request);
    struct failure failure = admin_await(session, call, "reset", &event);
    if (failure.error)
        return failure;
    const rd_kafka_group_result_t *result = rd_kafka_AlterConsumerGroupOffsets_result_groups(
        rd_kafka_event_AlterConsumerGroupOffsets_result(event), &count)[0];
    const rd_kafka_topic_partition_list_t *list = rd_kafka_group_result_partitions(result);
    const rd_kafka_error_t *error = rd_kafka_group_result_error(result);
    if (error)
        failure = admin_failure(rd_kafka_error_code(error), NULL, "group '%s'", id);
    for (int i = 0; !failure.error && list && i < list->cnt; i++)
        if (list->elems[i].err)
            failure = admin_failure(list->elems[i].err, NULL, "group '%s', %s [%d]", id,
                list->elems[i].topic, (int)list->elems[i].partition);
    rd_kafka_event_destroy(event);
    return failure;
}
