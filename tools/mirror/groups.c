/* groups.c - translates the committed offsets of consumer groups. See mirror.h. */
#include <stdio.h>

#include "tools/kafka/group_info.h"
#include "tools/kafka/task_offsets.h"
#include "tools/mirror/mirror.h"

int groups_commit(
    struct mirror *mirror, const char *group, const rd_kafka_topic_partition_list_t *offsets)
{
    struct failure failure = group_commit_offsets(&mirror->target.admin, group, offsets);

    (void)snprintf(failure.what, sizeof(failure.what), "%s", group);
    return admin_check(&mirror->target.admin, failure);
}

/* Translate the offsets of a source group to target offsets, for the topics that are copied. */
static rd_kafka_topic_partition_list_t *translate_offsets(
    const struct mirror *mirror, const rd_kafka_topic_partition_list_t *offsets)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);

    for (int i = 0; offsets && i < offsets->cnt; i++) {
        const rd_kafka_topic_partition_t *one = &offsets->elems[i];
        const struct mirror_partition *partition =
            topics_find(mirror, bytes_text(one->topic), one->partition);
        if (!partition || task_offset_is_marked(one))
            continue;
        const struct copy_map *map = &partition->map;
        int64_t end = map->count ? copy_map_end(map).target : partition->target_next;
        group_add_offset(list, one, copy_map_translate(map, one->offset, end));
    }
    return list;
}

/* Commit the offsets that are ahead of the group's offsets at the target. If the group has members
 * there, commit nothing and clear *equal. */
static int advance_group(
    struct mirror *mirror, const char *group, rd_kafka_topic_partition_list_t *offsets, bool *equal)
{
    struct group_info info;
    int code = group_info_load(&mirror->target.admin, group, &info);

    for (int i = offsets->cnt - 1; !code && i >= 0; i--) {
        const rd_kafka_topic_partition_t *one = &offsets->elems[i];
        if (group_info_offset(&info, one->topic, one->partition) >= one->offset)
            (void)rd_kafka_topic_partition_list_del_by_idx(offsets, i);
    }
    if (!code && offsets->cnt && group_info_is_active(&info)) {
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
    struct group_info info;
    int code = group_info_load(&mirror->source.admin, group, &info);
    rd_kafka_topic_partition_list_t *offsets = translate_offsets(mirror, info.committed);

    if (!code && offsets->cnt)
        code = advance_group(mirror, group, offsets, equal);
    else if (!code && !mirror->settings->all_groups)
        mirror_note(mirror, "group %s has no offsets in these topics at the source", group);
    rd_kafka_topic_partition_list_destroy(offsets);
    group_info_done(&info);
    return code;
}

static int translate_all(struct mirror *mirror, bool *equal)
{
    struct session *session = &mirror->source.admin;
    struct group_list groups;

    int code = admin_check(session, group_list_fetch(session, &groups));
    if (groups.failure_count > 0)
        code = admin_check(session, groups.failures[0]);
    for (size_t i = 0; !code && i < groups.count; i++) {
        bool of_job = false;
        for (size_t j = 0; j < mirror->job_count; j++)
            of_job |= strcmp(mirror->jobs[j].name, groups.items[i].id) == 0;
        if (!of_job)
            code = translate_group(mirror, groups.items[i].id, equal);
    }
    group_list_done(&groups);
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
