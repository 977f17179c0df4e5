/*
 * job_tasks.c - reads and writes the saved tasks of a processor. If a Millrace broker runs the
 * processor, the saved tasks go through its control socket. On a Kafka cluster they are in the
 * topic NAME.checkpoints.
 */
#include <errno.h>

#include "protocol/base/mem.h"
#include "protocol/text/base64.h"
#include "tools/cli/control.h"
#include "tools/kafka/group_info.h"
#include "tools/kafka/task_offsets.h"
#include "tools/mirror/mirror.h"

enum { TAIL_OFFSETS = 16 }; /* the first search for a saved task reads so many offsets */

static void set_count(struct job_tasks *tasks, size_t count)
{
    tasks->count = count;
    tasks->encoded = mem_zalloc(count, sizeof(*tasks->encoded));
    tasks->saved = mem_zalloc(count, sizeof(*tasks->saved));
}

void job_tasks_done(struct job_tasks *tasks)
{
    for (size_t i = 0; i < tasks->count; i++) {
        saved_task_done(&tasks->saved[i]);
        out_done(&tasks->encoded[i]);
    }
    mem_free(tasks->encoded);
    mem_free(tasks->saved);
    *tasks = (struct job_tasks){ 0 };
}

static int decode_tasks(
    struct mirror *mirror, const struct side *side, const char *name, struct job_tasks *tasks)
{
    for (size_t i = 0; i < tasks->count; i++) {
        struct bytes encoded = bytes_of(tasks->encoded[i].data, tasks->encoded[i].len);
        int r = encoded.len ? saved_task_read(encoded, &tasks->saved[i]) : 0;
        if (r)
            return mirror_refuse(mirror, "task %zu of %s at the %s %s", i, name, side->role,
                r == -EPROTO ? "was written by a newer version" : "is damaged");
    }
    return EXIT_DONE;
}

/* ---- a broker -------------------------------------------------------------------------------- */

int job_tasks_ask(struct side *side, const char *name, json_t **ret)
{
    char *path = control_path("/v1/processors/", name, "/tasks");
    int code = side_control(side, "GET", path, NULL, ret);

    mem_free(path);
    return code;
}

static int read_from_broker(
    struct mirror *mirror, struct side *side, const char *name, struct job_tasks *tasks)
{
    json_t *response;
    int code = job_tasks_ask(side, name, &response);

    if (code)
        return code;
    const json_t *array = json_object_get(response, "tasks");
    tasks->running = json_is_true(json_object_get(response, "loaded"));
    set_count(tasks, json_array_size(array));
    for (size_t i = 0; !code && i < tasks->count; i++) {
        const json_t *item = json_array_get(array, i);
        struct bytes text = bytes_of(json_string_value(item), json_string_length(item));
        struct out *task = &tasks->encoded[i];
        if (text.len && base64_read(text, out_add(task, text.len), &task->len))
            code = mirror_refuse(mirror, "the %s has sent a task that is not base64", side->role);
    }
    json_decref(response);
    return code ? code : decode_tasks(mirror, side, name, tasks);
}

static int write_to_broker(struct side *side, const char *name, const struct job_tasks *tasks)
{
    json_t *array = json_array(), *response;
    char *path = control_path("/v1/processors/", name, "/tasks");

    for (size_t i = 0; i < tasks->count; i++) {
        struct out encoded = { 0 }, text = { 0 };
        if (tasks->encoded[i].len) {
            saved_task_write(&tasks->saved[i], &encoded);
            base64_write(&text, bytes_of(encoded.data, encoded.len));
        }
        (void)json_array_append_new(
            array, text.len ? json_stringn((const char *)text.data, text.len) : json_null());
        out_done(&encoded);
        out_done(&text);
    }
    int code = side_control(side, "POST", path, json_pack("{s:o}", "tasks", array), &response);
    if (!code)
        json_decref(response);
    mem_free(path);
    return code;
}

/* ---- a cluster ------------------------------------------------------------------------------- */

struct search {
    struct out *newest;
    bool found;
};

static bool keep_newest(void *context, const rd_kafka_message_t *message)
{
    struct search *search = context;

    if (bytes_equal_text(bytes_of(message->key, message->key_len), SAVED_TASK_KEY)) {
        search->found = true;
        search->newest->len = 0;
        out_bytes(search->newest, message->payload, message->len);
    }
    return true;
}

/* Read the newest committed record of a partition. Searches from the end, in growing steps. */
static int read_newest(
    struct mirror *mirror, struct side *side, const char *topic, int32_t index, struct out *ret)
{
    struct search search = { ret, false };
    struct scan scan = { topic, index, 0, 0, keep_newest, &search };
    int64_t low;

    int code = offsets_range(&side->admin, topic, index, &low, &scan.to);
    for (int64_t step = TAIL_OFFSETS; !code && !search.found && scan.to > low; step *= 2) {
        scan.from = scan.to - low > step ? scan.to - step : low;
        code = side_scan(mirror, side, &scan);
        scan.to = scan.from;
    }
    return code;
}

/* Replace the saved positions by the offsets that a tool has set for the group. */
static void apply_offsets(struct saved_task *saved, const rd_kafka_topic_partition_list_t *offsets)
{
    for (int i = 0; i < offsets->cnt; i++) {
        const rd_kafka_topic_partition_t *one = &offsets->elems[i];
        if (task_offset_is_marked(one))
            continue;
        for (size_t j = 0; j < saved->checkpoint.input_count; j++)
            if (saved->checkpoint.inputs[j].partition == one->partition &&
                bytes_equal_text(saved->inputs[j], one->topic))
                saved->checkpoint.inputs[j].position = one->offset;
    }
}

static int read_from_cluster(struct mirror *mirror, struct side *side, const char *name,
    bool unless_running, struct job_tasks *tasks)
{
    char *topic = mem_printf("%s" SAVED_TASK_TOPIC_SUFFIX, name);
    struct group_info info;
    int32_t count = 0;

    int code = group_info_load(&side->admin, name, &info);
    tasks->running = !code && group_info_is_active(&info);
    if (!code && !(tasks->running && unless_running))
        code = side_partitions(side, topic, &count);
    set_count(tasks, (size_t)count);
    for (int32_t i = 0; !code && i < count; i++)
        code = read_newest(mirror, side, topic, i, &tasks->encoded[i]);
    if (!code)
        code = decode_tasks(mirror, side, name, tasks);
    for (int32_t i = 0; !code && i < count; i++)
        apply_offsets(&tasks->saved[i], info.committed);
    group_info_done(&info);
    mem_free(topic);
    return code;
}

/* Commit the positions for the group of the processor. This shows its lag, and replaces offsets
 * that a tool has set. */
static int commit_positions(struct mirror *mirror, const char *name, const struct job_tasks *tasks)
{
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);

    for (size_t i = 0; i < tasks->count; i++) {
        const struct saved_task *saved = &tasks->saved[i];
        for (size_t j = 0; j < saved->checkpoint.input_count; j++) {
            char *topic = mem_strndup((const char *)saved->inputs[j].data, saved->inputs[j].len);
            const struct task_checkpoint_input *input = &saved->checkpoint.inputs[j];
            task_offsets_add(list, topic, input->partition, input->position);
            mem_free(topic);
        }
    }
    int code = list->cnt ? groups_commit(mirror, name, list) : EXIT_DONE;
    rd_kafka_topic_partition_list_destroy(list);
    return code;
}

static int write_to_cluster(struct mirror *mirror, const char *name, const struct job_tasks *tasks)
{
    char *topic = mem_printf("%s" SAVED_TASK_TOPIC_SUFFIX, name);
    json_t *configs = json_pack("{s:s}", "cleanup.policy", "compact");
    int code = topics_ensure(mirror, topic, (int32_t)tasks->count, configs);

    for (size_t i = 0; !code && i < tasks->count; i++) {
        struct out encoded = { 0 };
        if (!tasks->encoded[i].len)
            continue;
        saved_task_write(&tasks->saved[i], &encoded);
        code = copy_send(mirror, topic, (int32_t)i, bytes_text(SAVED_TASK_KEY),
            bytes_of(encoded.data, encoded.len));
        out_done(&encoded);
    }
    if (!code)
        code = copy_commit(mirror);
    json_decref(configs);
    mem_free(topic);
    return code ? code : commit_positions(mirror, name, tasks);
}

/* ---- both ------------------------------------------------------------------------------------ */

int job_tasks_read(struct mirror *mirror, struct side *side, const char *name, bool unless_running,
    struct job_tasks *tasks)
{
    return side->socket ? read_from_broker(mirror, side, name, tasks)
                        : read_from_cluster(mirror, side, name, unless_running, tasks);
}

int job_tasks_write(struct mirror *mirror, const char *name, const struct job_tasks *tasks)
{
    return mirror->target.socket ? write_to_broker(&mirror->target, name, tasks)
                                 : write_to_cluster(mirror, name, tasks);
}
