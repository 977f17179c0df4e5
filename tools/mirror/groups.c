/* groups.c - translates the committed offsets of consumer groups. See mirror.h. */
#include "protocol/base/mem.h"
#include "tools/kafka/group_info.h"
#include "tools/kafka/task_offsets.h"
#include "tools/mirror/mirror.h"

bool groups_has_members(rd_kafka_consumer_group_state_t state)
{
    return state != RD_KAFKA_CONSUMER_GROUP_STATE_EMPTY &&
           state != RD_KAFKA_CONSUMER_GROUP_STATE_DEAD;
}

static int check_commit(struct session *session, const char *group, rd_kafka_event_t *event)
{
    size_t count;
    const rd_kafka_group_result_t *result = rd_kafka_AlterConsumerGroupOffsets_result_groups(
        rd_kafka_event_AlterConsumerGroupOffsets_result(event), &count)[0];
    const rd_kafka_error_t *error = rd_kafka_group_result_error(result);
    const rd_kafka_topic_partition_list_t *list = rd_kafka_group_result_partitions(result);

    if (error)
        return session_failed(
            session, group, rd_kafka_error_code(error), rd_kafka_error_string(error));
    for (int i = 0; list && i < list->cnt; i++)
        if (list->elems[i].err)
            return session_failed(session, group, list->elems[i].err, NULL);
    return EXIT_DONE;
}

int groups_commit(
    struct mirror *mirror, const char *group, const rd_kafka_topic_partition_list_t *offsets)
{
    struct session *session = &mirror->target.admin;
    rd_kafka_AdminOptions_t *options =
        session_admin_options(session, RD_KAFKA_ADMIN_OP_ALTERCONSUMERGROUPOFFSETS);
    rd_kafka_AlterConsumerGroupOffsets_t *request =
        rd_kafka_AlterConsumerGroupOffsets_new(group, offsets);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(session->rk);
    rd_kafka_event_t *event;

    rd_kafka_AlterConsumerGroupOffsets(session->rk, &request, 1, options, queue);
    int code = session_await(session, queue, group, &event);
    if (!code) {
        code = check_commit(session, group, event);
        rd_kafka_event_destroy(event);
    }
    rd_kafka_queue_destroy(queue);
    rd_kafka_AlterConsumerGroupOffsets_destroy(request);
    rd_kafka_AdminOptions_destroy(options);
    return code;
}

/* Return the offsets of a group of the source in the copied topics, as offsets of the target. */
static rd_kafka_topic_partition_list_t *translate_offsets(
    const struct mirror *mirror, const rd_kafka_topic_partition_list_t *offsets)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);

    for (int i = 0; offsets && i < offsets->cnt; i++) {
        const rd_kafka_topic_partition_t *one = &offsets->elems[i];
        const struct mirror_partition *partition =
            topics_find(mirror, bytes_text(one->topic), one->partition);
        if (!partition || one->offset < 0 || task_offset_is_marked(one))
            continue;
        const struct copy_map *map = &partition->map;
        rd_kafka_topic_partition_t *added =
            rd_kafka_topic_partition_list_add(list, one->topic, one->partition);
        added->offset = copy_map_translate(
            map, one->offset, map->count ? copy_map_end(map).target : partition->target_next);
        if (one->metadata && one->metadata_size) {
            added->metadata = rd_kafka_mem_malloc(NULL, one->metadata_size);
            added->metadata_size = one->metadata_size;
            memcpy(added->metadata, one->metadata, one->metadata_size);
        }
    }
    return list;
}

/* Commit those of the offsets that the group of the target has not reached. */
static int advance_group(
    struct mirror *mirror, const char *group, rd_kafka_topic_partition_list_t *offsets, bool *equal)
{
    struct group_info info = { 0 };
    int code = group_info_fetch(&info, &mirror->target.admin, group);

    for (int i = offsets->cnt - 1; !code && info.offsets && i >= 0; i--) {
        const rd_kafka_topic_partition_t *one = &offsets->elems[i];
        const rd_kafka_topic_partition_t *present =
            rd_kafka_topic_partition_list_find(info.offsets, one->topic, one->partition);
        if (present && present->offset >= one->offset)
            (void)rd_kafka_topic_partition_list_del_by_idx(offsets, i);
    }
    if (!code && offsets->cnt && groups_has_members(info.state)) {
        mirror_note(mirror, "group %s has members at the target, so its offsets wait", group);
        *equal = false;
    } else if (!code && offsets->cnt) {
        code = groups_commit(mirror, group, offsets);
    }
    group_info_done(&info);
    return code;
}

static int translate_group(struct mirror *mirror, const char *group, bool *equal)
{
    struct group_info info = { 0 };
    int code = group_info_fetch(&info, &mirror->source.admin, group);
    rd_kafka_topic_partition_list_t *offsets = translate_offsets(mirror, info.offsets);

    if (!code && offsets->cnt)
        code = advance_group(mirror, group, offsets, equal);
    else if (!code && !mirror->settings->all_groups)
        mirror_note(mirror, "group %s has no offsets in these topics at the source", group);
    rd_kafka_topic_partition_list_destroy(offsets);
    group_info_done(&info);
    return code;
}

static int translate_listed(struct mirror *mirror, rd_kafka_event_t *event, bool *equal)
{
    const rd_kafka_ListConsumerGroups_result_t *result =
        rd_kafka_event_ListConsumerGroups_result(event);
    size_t count;
    int code = EXIT_DONE;

    const rd_kafka_error_t **errors = rd_kafka_ListConsumerGroups_result_errors(result, &count);
    if (count)
        return session_failed(&mirror->source.admin, "list groups", rd_kafka_error_code(errors[0]),
            rd_kafka_error_string(errors[0]));
    const rd_kafka_ConsumerGroupListing_t **groups =
        rd_kafka_ListConsumerGroups_result_valid(result, &count);
    for (size_t i = 0; !code && i < count; i++) {
        const char *group = rd_kafka_ConsumerGroupListing_group_id(groups[i]);
        bool of_job = false;
        for (size_t j = 0; j < mirror->job_count; j++)
            of_job |= strcmp(mirror->jobs[j].name, group) == 0;
        if (!of_job)
            code = translate_group(mirror, group, equal);
    }
    return code;
}

static int translate_all(struct mirror *mirror, bool *equal)
{
    struct session *session = &mirror->source.admin;
    rd_kafka_AdminOptions_t *options =
        session_admin_options(session, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPS);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(session->rk);
    rd_kafka_event_t *event;

    rd_kafka_ListConsumerGroups(session->rk, options, queue);
    int code = session_await(session, queue, "list groups", &event);
    if (!code) {
        code = translate_listed(mirror, event, equal);
        rd_kafka_event_destroy(event);
    }
    rd_kafka_queue_destroy(queue);
    rd_kafka_AdminOptions_destroy(options);
    return code;
}

int groups_translate(struct mirror *mirror, bool *ret_equal)
{
    const struct texts *groups = &mirror->settings->groups;
    int code = EXIT_DONE;

    *ret_equal = true;
    for (size_t i = 0; !code && i < groups->count; i++)
        code = translate_group(mirror, groups->items[i], ret_equal);
    return mirror->settings->all_groups ? translate_all(mirror, ret_equal) : code;
}
