/*
 * job.h - the processors of one file, as they run on a Kafka cluster: their names, settings and
 * topics.
 *
 * The main thread owns the job. The threads of tasks only read it, and the layout of a processor
 * changes only while none of its tasks runs in this process.
 */
#ifndef CLUSTER_JOB_H
#define CLUSTER_JOB_H

#include "processors/loaders/plugin.h"
#include "processors/plugin/selection.h"
#include "processors/task/task.h"
#include "storage/platform/platform.h"
#include "tools/kafka/session.h"

enum { JOB_ERROR_SIZE = 1024, JOB_TASKS_MAX = 1024 };

struct job_options {
    struct common common;
    const char *name, *state_dir, *metrics;
    struct texts configs;
    bool until_end;
};

/* The numbers of partitions of a processor's topics. */
struct layout {
    int32_t tasks;
    int32_t *inputs;             /* in the order of settings.inputs */
    struct task_target *targets; /* in the order of task.targets */
};

struct job_processor {
    struct job *job;
    char *name; /* also the name of its consumer group */
    struct task_settings settings;
    enum codec compression; /* the producer compresses; `settings` has CODEC_NONE */
    char **targets;
    size_t target_count;
    char *checkpoints; /* the topic NAME.checkpoints (saved_task.h) */
    struct layout layout;
};

struct job {
    const struct job_options *options;
    struct plugin plugin;
    struct selection selection; /* owns the names and the settings of `processors` */
    struct job_processor *processors;
    size_t processor_count;
};

/* Load the plugin file that the command line names. Returns an exit code. */
int job_load(struct plugin *plugin, const struct settings *command) MUST_CHECK;
/* Load the plugin, and read the settings. A `script` that is not NULL replaces the content of the
 * file. Returns an exit code. Call job_done in any case. */
int job_open(struct job *job, const struct job_options *options, const char *script) MUST_CHECK;
void job_done(struct job *job);
/* Return whether a topic is an output of a processor. */
bool job_writes(const struct job *job, const char *topic);

/* Return the name of the topic with the index `target` among those that the processor writes. The
 * index `target_count` stands for NAME.checkpoints. */
static inline const char *job_target_name(const struct job_processor *processor, size_t target)
{
    return target < processor->target_count ? processor->targets[target] : processor->checkpoints;
}

/* Write a line to stderr. Any thread can call it. */
void job_log(enum log_level level, const char *format, ...) PRINTF_LIKE(2, 3);
/* Return the monotonic time, and the wall-clock time. */
int64_t job_now_ns(void);
int64_t job_wall_ms(void);

/* ---- clients.c: the clients of librdkafka ---------------------------------------------------- */

/* A list of these ends with a NULL key. */
struct client_setting {
    const char *key, *value;
    bool preset; /* only a default: the user can override it */
};
/* Refuse -X properties that would break exactly-once processing. Returns an exit code. */
int clients_check(const struct common *common) MUST_CHECK;
/* Open a session with these settings. `conf` comes from session_conf. Returns an exit code. */
int client_open(struct session *session, rd_kafka_type_t type, rd_kafka_conf_t *conf,
    const struct client_setting *settings) MUST_CHECK;
/* Return whether an error will recur until the user changes rights, settings or the processor. */
bool client_error_is_permanent(rd_kafka_resp_err_t error);
/* Return whether the same request can succeed later. */
bool client_error_can_pass(rd_kafka_resp_err_t error);
/* Request the metadata of one topic. After success, the caller destroys *ret. */
rd_kafka_resp_err_t client_metadata(rd_kafka_t *rk, const char *topic, int timeout_ms,
    const struct rd_kafka_metadata **ret) MUST_CHECK;
/* Ask for the number of partitions of a topic. */
rd_kafka_resp_err_t client_partitions(
    rd_kafka_t *rk, const char *topic, int timeout_ms, int32_t *ret) MUST_CHECK;
/* Delete the records before the offsets of the list. */
rd_kafka_resp_err_t client_trim(
    rd_kafka_t *rk, const rd_kafka_topic_partition_list_t *before) MUST_CHECK;

/* ---- plan.c ---------------------------------------------------------------------------------- */

/* If the job is a script, choose the tasks of its queries, and open the job again with them.
 * Returns an exit code. */
int job_plan(struct job *job) MUST_CHECK;

/* ---- layout.c -------------------------------------------------------------------------------- */

/* Create the topics that are missing, and set the layout of each processor. Returns an exit
 * code. */
int layout_create(struct job *job, struct session *session) MUST_CHECK;
/* Create a topic NAME.checkpoints for `tasks` tasks, unless it exists. *ret is the number that it
 * has. Returns an exit code. */
int layout_fix_tasks(
    struct session *session, const char *name, int32_t tasks, int32_t *ret) MUST_CHECK;
/* Return whether records were written to a topic. */
bool layout_has_records(struct session *session, const char *name);
/* Read the current layout of a processor from the cluster; layout_create must have run. Returns 0,
 * or -EAGAIN if the cluster does not answer. Returns -ENOENT (a topic is missing) or -EINVAL (the
 * state does not fit the partitions) with a message in `error`. Call layout_done only after
 * success. */
int layout_read(const struct job_processor *processor, rd_kafka_t *rk, struct layout *ret,
    char error[JOB_ERROR_SIZE]) MUST_CHECK;
bool layout_equal(const struct job_processor *processor, const struct layout *other);
void layout_done(struct layout *layout);

#endif
