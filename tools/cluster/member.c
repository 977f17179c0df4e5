/* See member.h. */
#include "tools/cluster/member.h"

#include <errno.h>

#include "protocol/base/mem.h"

enum {
    /* The processor fails only after this many invalid layouts in a row. A starting broker may not
     * know a topic yet, and two joined topics do not get new partitions at the same moment. */
    BAD_LAYOUTS_MAX = 3,
    ERROR_TEXT_SIZE = 512,
};

/* ---- workers --------------------------------------------------------------------------------- */

static void start_worker(struct member *member, int32_t index)
{
    if (member->workers[index] || member->failed)
        return;
    struct worker *worker = worker_start(member->processor, index);
    if (!worker)
        job_log(LOG_ERROR, "%s: can't start a thread for task %d", member->processor->name, index);
    member->failed |= !worker;
    (void)pthread_mutex_lock(member->lock);
    member->workers[index] = worker;
    (void)pthread_mutex_unlock(member->lock);
}

static void watch_worker(struct member *member, struct worker *worker, int64_t passed_ms)
{
    const char *callback = worker_hangs(worker, passed_ms);
    if (callback && !member->stuck)
        job_log(LOG_ERROR, "%s: task %d has failed: `%s` makes no progress (record.timeout.ms)",
            member->processor->name, worker->index, callback);
    member->stuck |= callback != NULL;
    member->failed |= callback || worker_figures(worker).state == WORKER_FAILED;
}

/* Wait for the end of a worker that was asked to stop. */
static void join_worker(struct member *member, int32_t index)
{
    struct worker *worker = member->workers[index];
    (void)pthread_mutex_lock(member->lock);
    member->workers[index] = NULL;
    (void)pthread_mutex_unlock(member->lock);
    while (worker && !member->stuck) {
        watch_worker(member, worker, WORKER_POLL_MS);
        if (worker_join(worker, WORKER_POLL_MS))
            return;
    }
}

void member_stop(struct member *member)
{
    for (int32_t i = 0; member->workers && i < member->processor->layout.tasks; i++) {
        if (member->workers[i])
            worker_ask_to_stop(member->workers[i]);
    }
}

/* ---- the group ------------------------------------------------------------------------------- */

static void log_tasks(
    const struct member *member, const char *verb, const rd_kafka_topic_partition_list_t *tasks)
{
    struct out text = { 0 };
    for (int i = 0; i < tasks->cnt; i++)
        out_printf(&text, "%s%d", i ? ", " : "", tasks->elems[i].partition);
    if (text.len)
        job_log(LOG_INFO, "%s: %s the tasks %.*s", member->processor->name, verb, (int)text.len,
            (const char *)text.data);
    out_done(&text);
}

static void rebalance(
    rd_kafka_t *rk, rd_kafka_resp_err_t event, rd_kafka_topic_partition_list_t *tasks, void *opaque)
{
    struct member *member = container_of(opaque, struct member, session);
    bool gets = event == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    int32_t count = member->processor->layout.tasks;
    member->assigned |= gets;
    log_tasks(member,
        gets                           ? "gets"
        : rd_kafka_assignment_lost(rk) ? "has lost"
                                       : "gives up",
        tasks);
    for (int i = 0; i < tasks->cnt; i++) {
        int32_t index = tasks->elems[i].partition;
        if (index < count && gets && member->joined)
            start_worker(member, index);
        else if (index < count && member->workers[index])
            worker_ask_to_stop(member->workers[index]);
    }
    for (int i = 0; !gets && i < tasks->cnt; i++) {
        if (tasks->elems[i].partition < count)
            join_worker(member, tasks->elems[i].partition);
    }
    rd_kafka_topic_partition_list_t *none = rd_kafka_topic_partition_list_new(0);
    rd_kafka_error_t *error =
        gets ? rd_kafka_incremental_assign(rk, none) : rd_kafka_incremental_unassign(rk, none);
    if (error) /* the consumer is being closed */
        rd_kafka_error_destroy(error);
    rd_kafka_topic_partition_list_destroy(none);
}

int member_open(struct member *member, struct job_processor *processor, pthread_mutex_t *lock)
{
    const struct client_setting settings[] = {
        { "group.id", processor->name },
        { "partition.assignment.strategy", "cooperative-sticky" },
        { "enable.auto.commit", "false" },
        { "session.timeout.ms", "6000", true },
        { "heartbeat.interval.ms", "500", true },
        { NULL },
    };
    *member = (struct member){ .processor = processor, .lock = lock };
    rd_kafka_conf_t *conf = session_conf(&member->session, &processor->job->options->common);
    rd_kafka_conf_set_rebalance_cb(conf, rebalance);
    member->session.no_warnings = processor != processor->job->processors;
    member->session.no_fatal_message = true;
    return client_open(&member->session, RD_KAFKA_CONSUMER, conf, settings);
}

int member_join(struct member *member)
{
    const struct job_processor *processor = member->processor;
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    member->workers = mem_zalloc((size_t)processor->layout.tasks, sizeof(struct worker *));
    (void)rd_kafka_topic_partition_list_add(topics, processor->checkpoints, RD_KAFKA_PARTITION_UA);
    rd_kafka_resp_err_t error = rd_kafka_poll_set_consumer(member->session.rk);
    if (!error)
        error = rd_kafka_subscribe(member->session.rk, topics);
    rd_kafka_topic_partition_list_destroy(topics);
    member->joined = !error;
    return error ? session_failed(&member->session, "joining the group", error, NULL) : EXIT_DONE;
}

/* Log when the cluster stops to answer, and when it answers again. */
static void note_connection(struct member *member, bool answers)
{
    struct session *session = &member->session;
    if (!answers && !session->waiting_printed)
        job_log(LOG_WARNING, "%s: waiting for %s: %s", member->processor->name, session->bootstrap,
            *session->connection_error ? session->connection_error : "no answer");
    else if (answers && session->waiting_printed)
        job_log(LOG_INFO, "%s: %s answers again", member->processor->name, session->bootstrap);
    session->waiting_printed = !answers;
}

void member_poll(struct member *member, int64_t passed_ms)
{
    char text[ERROR_TEXT_SIZE];
    const char *name = member->processor->name;
    for (rd_kafka_message_t *event; (event = rd_kafka_consumer_poll(member->session.rk, 0));) {
        bool permanent = client_error_is_permanent(event->err);
        job_log(permanent ? LOG_ERROR : LOG_WARNING, "%s: the group: %s", name,
            rd_kafka_message_errstr(event));
        member->failed |= permanent;
        rd_kafka_message_destroy(event);
    }
    if (!member->failed && rd_kafka_fatal_error(member->session.rk, text, sizeof(text))) {
        job_log(LOG_ERROR, "%s: the group: %s", name, text);
        member->failed = true;
    }
    for (int32_t i = 0; i < member->processor->layout.tasks; i++) {
        if (member->workers[i])
            watch_worker(member, member->workers[i], passed_ms);
    }
}

void member_close(struct member *member)
{
    member->joined = false;
    member_stop(member);
    for (int32_t i = 0; member->workers && i < member->processor->layout.tasks; i++)
        join_worker(member, i);
    if (member->stuck)
        return;
    if (member->workers)
        (void)rd_kafka_consumer_close(member->session.rk); /* on failure, the session times out */
    /* Before 2.3.0, rd_kafka_destroy aborts if the consumer is between joining and its first
     * assignment. */
    member->lingers = member->workers && !member->assigned && rd_kafka_version() < 0x020300ff;
    if (member->lingers)
        return;
    session_close(&member->session);
    mem_free(member->workers);
}

/* ---- topics ---------------------------------------------------------------------------------- */

/* Stop the tasks that run here, change the layout, and start them again. */
static void change_layout(struct member *member, struct layout *layout)
{
    struct job_processor *processor = member->processor;
    bool *ran = mem_zalloc((size_t)layout->tasks, sizeof(*ran));
    job_log(LOG_INFO, "%s: a topic has got more partitions", processor->name);
    member_stop(member);
    for (int32_t i = 0; i < layout->tasks; i++) {
        ran[i] = member->workers[i];
        join_worker(member, i);
    }
    if (!member->stuck) {
        memcpy(processor->layout.inputs, layout->inputs,
            processor->settings.input_count * sizeof(*layout->inputs));
        memcpy(processor->layout.targets, layout->targets,
            processor->target_count * sizeof(*layout->targets));
    }
    for (int32_t i = 0; i < layout->tasks; i++) {
        if (ran[i])
            start_worker(member, i);
    }
    mem_free(ran);
}

void member_check_layout(struct member *member)
{
    char error[JOB_ERROR_SIZE];
    struct layout layout;
    int r = layout_read(member->processor, member->session.rk, &layout, error);
    note_connection(member, r != -EAGAIN);
    if (r == 0 && !layout_equal(member->processor, &layout))
        change_layout(member, &layout);
    if (r == 0)
        layout_done(&layout);
    member->bad_layouts = r == 0 || r == -EAGAIN ? 0 : member->bad_layouts + 1;
    if (member->bad_layouts == BAD_LAYOUTS_MAX) {
        job_log(LOG_ERROR, "%s has failed: %s", member->processor->name, error);
        member->failed = true;
    }
}

/* If `reader` reads the topic of `offsets`, lower each offset to the one that `reader` has
 * committed. Returns false if the committed offsets are unknown. */
static bool lower_to_reader(const struct member *reader, rd_kafka_topic_partition_list_t *offsets)
{
    const struct task_settings *settings = &reader->processor->settings;
    bool reads = false;
    for (size_t i = 0; i < settings->input_count; i++)
        reads |= strcmp(settings->inputs[i], offsets->elems[0].topic) == 0;
    if (!reads)
        return true;
    rd_kafka_topic_partition_list_t *committed = rd_kafka_topic_partition_list_copy(offsets);
    bool known = !rd_kafka_committed(reader->session.rk, committed, WORKER_CALL_MS);
    for (int i = 0; known && i < offsets->cnt; i++) {
        rd_kafka_topic_partition_t *own = &offsets->elems[i];
        const rd_kafka_topic_partition_t *read =
            rd_kafka_topic_partition_list_find(committed, own->topic, own->partition);
        int64_t offset = read->err || read->offset < 0 ? 0 : read->offset;
        own->offset = offset < own->offset ? offset : own->offset;
    }
    rd_kafka_topic_partition_list_destroy(committed);
    return known;
}

void member_trim(struct member *member, const struct member *all)
{
    const struct job_processor *processor = member->processor;
    bool trims = member->workers[0] && !member->session.waiting_printed; /* only task 0's owner */
    for (size_t i = 0; trims && !member->trim_refused && i < processor->settings.output_count;
         i++) {
        if (!settings_output_is_internal(&processor->settings, i))
            continue;
        rd_kafka_topic_partition_list_t *offsets = rd_kafka_topic_partition_list_new(0);
        for (int32_t p = 0; p < processor->layout.targets[i].partitions; p++)
            rd_kafka_topic_partition_list_add(offsets, processor->targets[i], p)->offset =
                INT64_MAX;
        bool known = true;
        for (size_t j = 0; known && j < processor->job->processor_count; j++)
            known = lower_to_reader(&all[j], offsets);
        rd_kafka_resp_err_t error =
            known ? client_trim(member->session.rk, offsets) : RD_KAFKA_RESP_ERR_NO_ERROR;
        member->trim_refused = client_error_is_permanent(error);
        if (member->trim_refused)
            job_log(LOG_WARNING, "can't delete the processed records of %s, so it grows: %s",
                processor->targets[i], rd_kafka_err2str(error));
        rd_kafka_topic_partition_list_destroy(offsets);
    }
}
