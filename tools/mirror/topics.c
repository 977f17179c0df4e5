/* topics.c - the list of topics to copy, and their creation at the target. See mirror.h. */
#include <stdlib.h>

#include "protocol/base/mem.h"
#include "tools/kafka/topic_admin.h"
#include "tools/mirror/mirror.h"

enum { BATCH_SIZE_MAX = 1000000 };

/* ---- the list -------------------------------------------------------------------------------- */

static struct mirror_topic *find_topic(const struct mirror *mirror, struct bytes name)
{
    for (size_t i = 0; i < mirror->topic_count; i++)
        if (bytes_equal_text(name, mirror->topics[i].name))
            return &mirror->topics[i];
    return NULL;
}

void topics_add(struct mirror *mirror, struct bytes name, enum topic_role role)
{
    struct mirror_topic *topic = find_topic(mirror, name);

    if (topic) {
        topic->role = role > topic->role ? role : topic->role;
        return;
    }
    mem_grow(mirror->topics, &mirror->topic_capacity, mirror->topic_count + 1);
    mirror->topics[mirror->topic_count++] =
        (struct mirror_topic){ .name = mem_strndup((const char *)name.data, name.len),
            .role = role };
}

struct mirror_partition *topics_find(const struct mirror *mirror, struct bytes name, int32_t index)
{
    const struct mirror_topic *topic = find_topic(mirror, name);

    return topic && index >= 0 && index < topic->partition_count ? &topic->partitions[index] : NULL;
}

struct mirror_partition *topics_next(
    const struct mirror *mirror, const struct mirror_partition *after)
{
    if (after && after->index + 1 < after->topic->partition_count)
        return &after->topic->partitions[after->index + 1];
    for (size_t i = after ? (size_t)(after->topic - mirror->topics) + 1 : 0;
         i < mirror->topic_count; i++)
        if (mirror->topics[i].partition_count)
            return mirror->topics[i].partitions;
    return NULL;
}

void topics_list_partitions(const struct mirror *mirror, struct offsets *list)
{
    mirror_foreach (mirror, partition)
        (void)offsets_add(list, partition->topic->name, partition->index);
}

void topics_done(struct mirror *mirror)
{
    mirror_foreach (mirror, partition) {
        copy_map_done(&partition->map);
        copy_map_done(&partition->pending);
    }
    for (size_t i = 0; i < mirror->topic_count; i++) {
        mem_free(mirror->topics[i].partitions);
        mem_free(mirror->topics[i].name);
    }
    mem_free(mirror->topics);
}

/* ---- creating topics ------------------------------------------------------------------------- */

/* Remove the settings that the target refuses from `configs`, and print a note for each. */
static int remove_refused(
    struct mirror *mirror, const char *name, int32_t partitions, json_t *configs)
{
    struct session *session = &mirror->target.admin;
    const char *key;
    json_t *value;
    void *following;

    json_object_foreach_safe(configs, following, key, value)
    {
        json_t *one = json_pack("{s:O}", key, value);
        struct failure failure = topic_admin_create(session, name, partitions, one, true);
        json_decref(one);
        if (failure.of_request)
            return admin_check(session, failure);
        if (failure.error != RD_KAFKA_RESP_ERR_INVALID_CONFIG)
            continue;
        mirror_note(mirror, "%s: the target refuses the setting %s=%s, so it is left out: %s", name,
            key, json_string_value(value), failure.text);
        (void)json_object_del(configs, key);
    }
    return EXIT_DONE;
}

static int create_topic(
    struct mirror *mirror, const char *name, int32_t partitions, json_t *configs)
{
    struct session *session = &mirror->target.admin;
    struct failure failure = topic_admin_create(session, name, partitions, configs, false);

    if (failure.error == RD_KAFKA_RESP_ERR_INVALID_CONFIG) {
        int code = remove_refused(mirror, name, partitions, configs);
        if (code)
            return code;
        failure = topic_admin_create(session, name, partitions, configs, false);
    }
    if (failure.error == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS)
        return EXIT_DONE;
    return admin_check(session, failure);
}

int topics_ensure(struct mirror *mirror, const char *name, int32_t partitions, json_t *configs)
{
    struct session *session = &mirror->target.admin;
    int32_t present = 0;

    int code = side_partitions(&mirror->target, name, &present);
    if (code || present == partitions)
        return code;
    if (present > partitions)
        return mirror_refuse(mirror, "%s has %d partitions at the target, but must have %d", name,
            (int)present, (int)partitions);
    if (present > 0)
        code = admin_check(session, topic_admin_add_partitions(session, name, partitions, false));
    else
        code = create_topic(mirror, name, partitions, configs);
    if (!code)
        code = session_await_partitions(session, name, partitions, &present);
    if (!code && present < partitions)
        code = session_failed(session, name, RD_KAFKA_RESP_ERR__TIMED_OUT, NULL);
    return code;
}

/* ---- settings -------------------------------------------------------------------------------- */

static bool has_append_time(const json_t *configs)
{
    const char *type = json_string_value(json_object_get(configs, "message.timestamp.type"));

    return type && strcmp(type, "LogAppendTime") == 0;
}

/* Change the settings of the source into those for the target. */
static void adapt_configs(struct mirror *mirror, const struct mirror_topic *topic, json_t *configs)
{
    /* With these, the target would refuse old records, or throttle replicas that it lacks. */
    static const char *const left_out[] = { "message.timestamp.before.max.ms",
        "message.timestamp.difference.max.ms", "leader.replication.throttled.replicas",
        "follower.replication.throttled.replicas" };

    for (size_t i = 0; i < ARRAY_COUNT(left_out); i++)
        if (json_object_del(configs, left_out[i]) == 0)
            mirror_note(mirror, "%s: the setting %s is not copied", topic->name, left_out[i]);
    if (has_append_time(configs)) {
        (void)json_object_set_new(configs, "message.timestamp.type", json_string("CreateTime"));
        mirror_note(mirror,
            "%s: LogAppendTime is not copied, so that records keep their timestamps", topic->name);
    }
    if (topic->role == TOPIC_CHANGELOG) /* only the tasks may delete records and tombstones */
        (void)json_object_update_new(configs,
            json_pack("{s:s, s:s, s:s, s:s}", "cleanup.policy", "compact,delete", "retention.ms",
                "-1", "retention.bytes", "-1", "delete.retention.ms", "3153600000000"));
}

/* Check a topic's settings at the target, and lower mirror->batch_size to its max.message.bytes. */
static int check_configs(struct mirror *mirror, const char *name)
{
    json_t *own = json_object(), *all = json_object();
    int code = topic_configs_read(&mirror->target.admin, name, own, all);
    const char *text = json_string_value(json_object_get(all, "max.message.bytes"));
    int64_t limit = text ? strtoll(text, NULL, 10) : 0;

    if (limit > 0 && limit < mirror->batch_size)
        mirror->batch_size = limit;
    if (!code && has_append_time(all))
        code = mirror_refuse(mirror,
            "%s has message.timestamp.type=LogAppendTime at the target, which would replace the "
            "timestamps; set it to CreateTime",
            name);
    json_decref(own);
    json_decref(all);
    return code;
}

static int prepare_target(struct mirror *mirror, const struct mirror_topic *topic)
{
    json_t *configs = json_object();
    int code = topic_configs_read(&mirror->source.admin, topic->name, configs, NULL);

    if (!code) {
        adapt_configs(mirror, topic, configs);
        code = topics_ensure(mirror, topic->name, topic->partition_count, configs);
    }
    json_decref(configs);
    return code ? code : check_configs(mirror, topic->name);
}

/* Return whether a topic's records contain offsets, which mean nothing in another cluster. */
static bool has_offsets(const char *name)
{
    return strcmp(name, MIRROR_PROGRESS_TOPIC) == 0 || strcmp(name, "__consumer_offsets") == 0 ||
           strcmp(name, "__transaction_state") == 0 || strcmp(name, "__share_group_state") == 0;
}

static int find_partitions(struct mirror *mirror, struct mirror_topic *topic)
{
    int32_t count = 0;

    if (has_offsets(topic->name))
        return mirror_refuse(mirror, "%s belongs to its cluster and can't be copied", topic->name);
    int code = side_partitions(&mirror->source, topic->name, &count);
    if (code)
        return code;
    if (!count)
        return mirror_refuse(mirror, "the source has no topic '%s'", topic->name);
    topic->partitions = mem_zalloc((size_t)count, sizeof(*topic->partitions));
    topic->partition_count = count;
    for (int32_t i = 0; i < count; i++)
        topic->partitions[i] = (struct mirror_partition){ .topic = topic, .index = i };
    return EXIT_DONE;
}

int topics_prepare(struct mirror *mirror)
{
    json_t *configs = json_pack("{s:s, s:s, s:s}", "cleanup.policy", "delete", "retention.ms", "-1",
        "retention.bytes", "-1");
    int code = EXIT_DONE;

    mirror->batch_size = BATCH_SIZE_MAX;
    for (size_t i = 0; !code && i < mirror->topic_count; i++)
        code = find_partitions(mirror, &mirror->topics[i]);
    for (size_t i = 0; !code && i < mirror->topic_count; i++)
        code = prepare_target(mirror, &mirror->topics[i]);
    if (!code)
        code = topics_ensure(mirror, MIRROR_PROGRESS_TOPIC, 1, configs);
    json_decref(configs);
    return code;
}

/* ---- the ends of the source ------------------------------------------------------------------ */

static int check_partitions(struct mirror *mirror)
{
    const struct rd_kafka_metadata *metadata;
    int code = session_metadata(&mirror->source.admin, NULL, &metadata);

    if (code)
        return code;
    for (int i = 0; !code && i < metadata->topic_cnt; i++) {
        const struct rd_kafka_metadata_topic *now = &metadata->topics[i];
        const struct mirror_topic *topic = find_topic(mirror, bytes_text(now->topic));
        if (!topic || now->partition_cnt <= topic->partition_count)
            continue;
        command_error(&mirror->source.common.settings, "%s has got more partitions", topic->name);
        code = EXIT_FAILED;
    }
    rd_kafka_metadata_destroy(metadata);
    return code;
}

int topics_ask_ends(struct mirror *mirror)
{
    struct offsets ends = { 0 };
    size_t at = 0;

    topics_list_partitions(mirror, &ends);
    int code = check_partitions(mirror);
    if (!code)
        code = offsets_find(&mirror->source.admin, &ends, RD_KAFKA_OFFSET_END);
    mirror_foreach (mirror, partition) {
        CHECK(at < ends.count);
        partition->end = ends.items[at++].high;
        if (code || partition->end >= copy_map_end(&partition->map).source)
            continue;
        command_error(&mirror->source.common.settings, "%s [%d] of the source has become shorter",
            partition->topic->name, (int)partition->index);
        code = EXIT_FAILED;
    }
    offsets_done(&ends);
    return code;
}

bool topics_at_end(const struct mirror *mirror)
{
    mirror_foreach (mirror, partition)
        if (partition->next < partition->end)
            return false;
    return true;
}
