/*
 * Creates the topics of a job, and finds out how many partitions they have. See job.h.
 *
 * The first start of a processor fixes the number of its tasks: NAME.checkpoints gets a partition
 * for each. Task i reads the input partitions whose number is i modulo the number of tasks. So a
 * key stays with its state if an input's partition count grows to a multiple of the old one.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "processors/plugin/module.h"
#include "processors/plugin/targets.h"
#include "protocol/base/mem.h"
#include "tools/cluster/job.h"
#include "tools/kafka/topic_admin.h"

enum {
    CLUSTER_DEFAULT = -1, /* partitions and replicas */
    SIZE_MAX_DEFAULT = 1048588,
    READ_MS = 1000,
};

/* ---- creating topics ------------------------------------------------------------------------- */

/* The settings of new topics: keys and values in turn. */
static const char *const plain[] = { NULL };
static const char *const compacted[] = { "cleanup.policy", "compact", NULL };
static const char *const checkpoints[] = { "cleanup.policy", "compact", "segment.bytes", "4194304",
    NULL };
static const char *const internal[] = { "cleanup.policy", "delete", "retention.ms", "-1",
    "retention.bytes", "-1", "segment.bytes", TARGETS_INTERNAL_SEGMENT_BYTES, NULL };
/* A task deletes the oldest records of its changelog, which needs the policy `delete`. Compaction
 * must keep tombstones until then (hence 100 years), because an old local snapshot needs them. */
static const char *const changelog[] = { "cleanup.policy", "compact,delete", "retention.ms", "-1",
    "retention.bytes", "-1", "delete.retention.ms", "3153600000000", "segment.bytes",
    TARGETS_INTERNAL_SEGMENT_BYTES, NULL };

static int create_topic(
    struct session *session, const char *name, int32_t partitions, const char *const *configs)
{
    static const char future[] = "message.timestamp.after.max.ms";
    json_t *all = json_object();

    for (; *configs; configs += 2)
        (void)json_object_set_new(all, configs[0], json_string(configs[1]));
    (void)json_object_set_new(all, "message.timestamp.type", json_string("CreateTime"));
    /* Kafka 4 refuses timestamps in the future by default; Kafka before 3.6 lacks this setting. */
    (void)json_object_set_new(all, future, json_string("9223372036854775807"));
    struct failure failure = topic_admin_create(session, name, partitions, all, false);
    if (failure.error == RD_KAFKA_RESP_ERR_INVALID_CONFIG) {
        (void)json_object_del(all, future);
        failure = topic_admin_create(session, name, partitions, all, false);
    }
    json_decref(all);
    if (!failure.error)
        job_log(LOG_INFO, "created the topic %s", name);
    if (failure.error == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS) /* by another process */
        return EXIT_DONE;
    return admin_check(session, failure);
}

/* Get the partition count of a topic. A missing topic is created with `partitions` partitions. */
static int open_topic(struct session *session, const char *name, int32_t partitions,
    const char *const *configs, int32_t *ret)
{
    int code = EXIT_DONE;
    if (client_partitions(session->rk, name, session_timeout_ms(session), ret) ==
        RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        code = create_topic(session, name, partitions, configs);
    return code ? code : session_partitions(session, name, true, ret);
}

int layout_fix_tasks(struct session *session, const char *name, int32_t tasks, int32_t *ret)
{
    return open_topic(session, name, tasks, checkpoints, ret);
}

bool layout_has_records(struct session *session, const char *name)
{
    int32_t count = 0;
    int64_t start = 0, end = 0;
    int timeout_ms = session_timeout_ms(session);
    if (client_partitions(session->rk, name, timeout_ms, &count))
        return false;
    for (int32_t p = 0; end <= 0 && p < count; p++)
        (void)rd_kafka_query_watermark_offsets(session->rk, name, p, &start, &end, timeout_ms);
    return end > 0;
}

/* Create a topic that the processor writes, if it is missing, and read its max.message.bytes. */
static int open_target(struct session *session, struct job_processor *processor, size_t index,
    int32_t partitions, const char *const *configs)
{
    struct task_target *target = &processor->layout.targets[index];
    const char *name = processor->targets[index];
    int code = open_topic(session, name, partitions, configs, &target->partitions);
    if (code)
        return code;
    json_t *own = json_object(), *all = json_object();
    const char *size = topic_configs_read(session, name, own, all)
                           ? NULL
                           : json_string_value(json_object_get(all, "max.message.bytes"));
    target->size_max = size ? strtoull(size, NULL, 10) : SIZE_MAX_DEFAULT;
    if (!size)
        job_log(LOG_WARNING, "assuming that max.message.bytes of %s is %d", name, SIZE_MAX_DEFAULT);
    json_decref(own);
    json_decref(all);
    return EXIT_DONE;
}

/* ---- the layout ------------------------------------------------------------------------------ */

/* Return whether each task reads all partitions of an input. */
static bool is_global(const struct task_settings *settings, size_t input)
{
    return settings->processor->inputs[input]->role == MR_IN_GLOBAL ||
           targets_read_whole(settings, input);
}

static void layout_init(const struct job_processor *processor, struct layout *layout)
{
    layout->inputs = mem_zalloc(processor->settings.input_count, sizeof(*layout->inputs));
    layout->targets = mem_zalloc(processor->target_count, sizeof(*layout->targets));
}

void layout_done(struct layout *layout)
{
    mem_free(layout->inputs);
    mem_free(layout->targets);
}

/* Check that each key reaches the task that has its state. Returns 0 or -EINVAL. */
static int layout_check(
    const struct job_processor *processor, const struct layout *layout, char error[JOB_ERROR_SIZE])
{
    const struct task_settings *settings = &processor->settings;
    int32_t tasks = layout->tasks;
    int32_t planned = module_planned_tasks(settings->processor);
    bool by_key = settings->store_count && !planned; /* a query needs no key in one partition */
    *error = '\0';
    if (targets_check_joined(settings, layout->inputs, tasks, error, JOB_ERROR_SIZE))
        return -EINVAL;
    for (size_t i = 0; i < settings->input_count; i++) {
        int32_t count = layout->inputs[i];
        if (by_key && !is_global(settings, i) && count > tasks && count % tasks)
            (void)snprintf(error, JOB_ERROR_SIZE,
                "%s has %d partitions, but the state is divided among %d tasks; give the topic a "
                "multiple of this number",
                settings->inputs[i], count, tasks);
    }
    for (size_t i = settings->output_count; i + 1 < processor->target_count; i++) {
        if (layout->targets[i].partitions && layout->targets[i].partitions < tasks)
            (void)snprintf(error, JOB_ERROR_SIZE, "%s has %d partitions, but there are %d tasks",
                processor->targets[i], layout->targets[i].partitions, tasks);
    }
    if (planned && planned != tasks)
        (void)snprintf(error, JOB_ERROR_SIZE,
            "its state is that of %d tasks, but this query runs in %d", tasks, planned);
    if (planned && processor->layout.targets[0].partitions % planned &&
        settings->processor->flags & MODULE_KEEPS_PARTITION &&
        processor->layout.targets[0].partitions < layout->inputs[0])
        (void)snprintf(error, JOB_ERROR_SIZE,
            "its %d tasks would mix their records in the %d partitions of %s", planned,
            processor->layout.targets[0].partitions, processor->targets[0]);
    if (tasks > JOB_TASKS_MAX)
        (void)snprintf(error, JOB_ERROR_SIZE, "it would have %d tasks; at most %d are allowed",
            tasks, JOB_TASKS_MAX);
    return *error ? -EINVAL : 0;
}

static int check_at_start(const struct job_processor *processor)
{
    char error[JOB_ERROR_SIZE];
    if (layout_check(processor, &processor->layout, error) == 0)
        return EXIT_DONE;
    command_error(&processor->job->options->common.settings, "%s: %s", processor->name, error);
    return EXIT_USAGE;
}

/* Refuse a new processor whose streams and tables do not fit. For another one, log a warning. */
static int check_tables(const struct job_processor *processor, bool is_new)
{
    char error[JOB_ERROR_SIZE];
    if (targets_check_tables(&processor->settings, processor->layout.inputs,
            processor->layout.tasks, error, sizeof(error)) == 0)
        return EXIT_DONE;
    if (!is_new) {
        job_log(LOG_WARNING, "%s: %s", processor->name, error);
        return EXIT_DONE;
    }
    command_error(&processor->job->options->common.settings, "%s: %s", processor->name, error);
    return EXIT_USAGE;
}

/* Create the processor's internal output topics if `internals` is set, otherwise the rest. */
static int open_outputs(
    struct session *session, struct job_processor *processor, bool internals, int32_t partitions)
{
    int code = EXIT_DONE;
    for (size_t i = 0; !code && i < processor->settings.output_count; i++) {
        const mr_out_decl *output = processor->settings.processor->outputs[i];
        const char *const *configs = output->flags & MR_TOPIC_COMPACT ? compacted : plain;
        if (settings_output_is_internal(&processor->settings, i) == internals)
            code = open_target(session, processor, i,
                output->partitions ? output->partitions : partitions,
                internals ? internal : configs);
    }
    return code;
}

/* Complete the layout of a processor whose inputs exist. */
static int open_processor(struct session *session, struct job_processor *processor)
{
    const struct task_settings *settings = &processor->settings;
    struct layout *layout = &processor->layout;
    int32_t most = 1;
    int code = EXIT_DONE;
    for (size_t i = 0; !code && i < settings->input_count; i++) {
        const char *topic = settings->inputs[i];
        code = session_partitions(
            session, topic, job_writes(processor->job, topic), &layout->inputs[i]);
        most = !is_global(settings, i) && layout->inputs[i] > most ? layout->inputs[i] : most;
    }
    bool is_new = !code && client_partitions(session->rk, processor->checkpoints,
                               session_timeout_ms(session), &layout->tasks);
    if (is_new)
        layout->tasks = module_task_count(settings->processor, most);
    if (!code) /* check before the new topic fixes the number of tasks */
        code = check_at_start(processor);
    if (!code)
        code = check_tables(processor, is_new);
    if (!code)
        code = layout_fix_tasks(session, processor->checkpoints, layout->tasks, &layout->tasks);
    for (size_t i = settings->output_count; !code && i < processor->target_count; i++) {
        bool dead = i + 1 == processor->target_count;
        code = open_target(session, processor, i, dead ? CLUSTER_DEFAULT : layout->tasks,
            dead ? plain : changelog);
    }
    if (!code)
        code = open_outputs(session, processor, true, most);
    return code ? code : check_at_start(processor);
}

/* Return whether a processor reads an internal topic that is not created yet. */
static bool waits_for_writer(const struct job *job, const struct job_processor *reader)
{
    bool waits = false;
    for (size_t i = 0; i < job->processor_count; i++) {
        const struct job_processor *writer = &job->processors[i];
        for (size_t j = 0; !writer->layout.tasks && j < writer->settings.output_count; j++) {
            for (size_t k = 0; k < reader->settings.input_count; k++)
                waits |= reader->settings.internal[k] &&
                         strcmp(reader->settings.inputs[k], writer->targets[j]) == 0;
        }
    }
    return waits;
}

int layout_create(struct job *job, struct session *session)
{
    const struct rd_kafka_metadata *metadata;
    for (size_t i = 0; i < job->processor_count; i++)
        layout_init(&job->processors[i], &job->processors[i].layout);
    int code = session_metadata(session, job->processors[0].checkpoints, &metadata);
    if (!code)
        rd_kafka_metadata_destroy(metadata);
    for (size_t i = 0; !code && i < job->processor_count; i++)
        code = open_outputs(session, &job->processors[i], false, CLUSTER_DEFAULT);
    /* Each round completes at least one processor, because internal topics form no cycle. */
    for (size_t i = 0; !code && i < job->processor_count * job->processor_count; i++) {
        struct job_processor *processor = &job->processors[i % job->processor_count];
        if (!processor->layout.tasks && !waits_for_writer(job, processor))
            code = open_processor(session, processor);
    }
    return code;
}

/* ---- changes --------------------------------------------------------------------------------- */

static int read_partitions(
    rd_kafka_t *rk, const char *topic, int32_t *ret, char error[JOB_ERROR_SIZE])
{
    rd_kafka_resp_err_t status = client_partitions(rk, topic, READ_MS, ret);
    if (status != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        return status ? -EAGAIN : 0;
    (void)snprintf(error, JOB_ERROR_SIZE, "topic '%s' was deleted", topic);
    return -ENOENT;
}

int layout_read(const struct job_processor *processor, rd_kafka_t *rk, struct layout *ret,
    char error[JOB_ERROR_SIZE])
{
    int32_t ignored;
    int r = read_partitions(rk, processor->checkpoints, &ignored, error);
    layout_init(processor, ret);
    ret->tasks = processor->layout.tasks;
    for (size_t i = 0; r == 0 && i < processor->settings.input_count; i++)
        r = read_partitions(rk, processor->settings.inputs[i], &ret->inputs[i], error);
    for (size_t i = 0; r == 0 && i < processor->target_count; i++) {
        ret->targets[i] = processor->layout.targets[i];
        r = read_partitions(rk, processor->targets[i], &ret->targets[i].partitions, error);
    }
    if (r == 0)
        r = layout_check(processor, ret, error);
    if (r)
        layout_done(ret);
    return r;
}

bool layout_equal(const struct job_processor *processor, const struct layout *other)
{
    bool equal = true;
    for (size_t i = 0; i < processor->settings.input_count; i++)
        equal &= processor->layout.inputs[i] == other->inputs[i];
    for (size_t i = 0; i < processor->target_count; i++)
        equal &= processor->layout.targets[i].partitions == other->targets[i].partitions;
    return equal;
}
