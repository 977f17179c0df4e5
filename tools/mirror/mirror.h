/*
 * mirror.h - what the files of `millrace mirror` share.
 *
 * The mirror keeps all its state in the two clusters. Each transaction of the target holds copied
 * records together with progress records (copy_map.h). After any error, the mirror closes all
 * clients and starts again from the progress records, as it does after a crash.
 *
 * It works in rounds: check whether the processors have stopped, get the end offsets of the source,
 * and copy in one transaction. If the copy has reached these offsets, translate the offsets of
 * groups and move the stopped processors.
 *
 * Functions that return int return an exit code, and have printed a message unless it is EXIT_DONE.
 */
#ifndef MIRROR_MIRROR_H
#define MIRROR_MIRROR_H

#include "processors/loop/saved_task.h"
#include "tools/cli/interrupt.h"
#include "tools/kafka/offsets.h"
#include "tools/mirror/copy_map.h"

#define MIRROR_PROGRESS_TOPIC "millrace.mirror"

struct mirror_settings {
    struct common common;
    const char *to, *to_config, *to_profile, *socket, *to_socket;
    struct texts to_properties, groups, processors;
    bool all_groups, until_equal;
};

/* The source or the target. */
struct side {
    const char *role; /* "source" or "target" */
    struct common common;
    const char *socket;     /* control socket, if the broker runs the processors; otherwise NULL */
    struct session admin;   /* its end offsets include open transactions */
    struct session scanner; /* for side_scan */
    char *cluster_id;
};

struct mirror_partition {
    struct mirror_topic *topic;
    int32_t index;
    struct copy_map map;      /* of the committed copies */
    struct copy_map pending;  /* of the copies in the open transaction */
    int64_t next;             /* the next offset to read at the source */
    int64_t end;              /* the end offset at the source, from topics_ask_ends */
    int64_t target_next;      /* the offset that the next copy must get */
    int64_t target_delivered; /* the offset that the next delivery report must have */
    bool diverged;            /* the target has records that the source does not have */
    bool renewed;             /* map.generation is not stored yet */
    bool reading;
};

enum topic_role {
    TOPIC_NAMED,
    TOPIC_OF_JOB, /* an input or the dead-letter topic of a processor */
    /* In these two kinds of topics, the tasks delete the records that they no longer need. */
    TOPIC_REPARTITION,
    TOPIC_CHANGELOG,
};

struct mirror_topic {
    char *name;
    enum topic_role role;
    struct mirror_partition *partitions;
    int32_t partition_count;
    rd_kafka_topic_t *read, *written;
};

/* The saved tasks of a processor on one side. A zeroed struct is empty. */
struct job_tasks {
    bool running;
    size_t count;
    struct out *encoded;      /* by number of the task; empty if it has never committed */
    struct saved_task *saved; /* decoded from `encoded`; zeroed if the task has never committed */
};

/* A processor that is to be moved. */
struct mirror_job {
    char *name;
    struct job_tasks tasks; /* at the source, as jobs_look has seen them */
};

struct mirror {
    const struct mirror_settings *settings;
    struct interrupt *interrupt;
    json_t *notes; /* the printed messages, as keys of an object; outlives this struct */
    struct side source, target;
    struct session reader, writer;
    rd_kafka_queue_t *queue; /* the records of all partitions of the source */
    struct mirror_topic *topics;
    size_t topic_count, topic_capacity;
    struct mirror_job *jobs;
    size_t job_count, job_capacity;
    int64_t batch_size; /* all topics of the target accept record batches of this size */
    bool in_transaction;
    rd_kafka_resp_err_t delivery_error;       /* the first error in a delivery report */
    const struct mirror_partition *disturbed; /* where a copy got an unexpected offset */
    bool jobs_moved;
    bool refused;    /* the mirror must end: a restart would fail again */
    uint64_t copied; /* records in committed transactions */
};

#define mirror_foreach(mirror, p)                                                                  \
    for (struct mirror_partition *p = topics_next(mirror, NULL); p; p = topics_next(mirror, p))

/* ---- command.c ------------------------------------------------------------------------------- */

/* Print why the mirror must end. Returns EXIT_FAILED. */
int mirror_refuse(struct mirror *mirror, const char *format, ...) PRINTF_LIKE(2, 3);
/* Print a message on stderr, unless it was printed before. */
void mirror_note(struct mirror *mirror, const char *format, ...) PRINTF_LIKE(2, 3);
/* Print an event on stdout: `json` with --json, otherwise the formatted line. Releases `json`. */
void mirror_report(const struct mirror *mirror, json_t *json, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* ---- side.c: requests to one cluster --------------------------------------------------------- */

int side_open(struct mirror *mirror, struct side *side) MUST_CHECK;
void side_close(struct side *side);
/* Open and connect a client. `presets` has alternating keys and values, and ends with NULL. Takes
 * ownership of `conf`, which comes from session_conf. */
int side_open_client(struct session *session, rd_kafka_type_t type, rd_kafka_conf_t *conf,
    const char *const *presets) MUST_CHECK;
/* Open a consumer of committed records that reports the ends of partitions. */
int side_open_reader(struct side *side, struct session *session, const char *wait_ms) MUST_CHECK;
/* Get the number of partitions of a topic; 0 if it does not exist. */
int side_partitions(struct side *side, const char *topic, int32_t *ret) MUST_CHECK;

struct scan {
    const char *topic;
    int32_t partition;
    int64_t from, to;
    /* Called for each record. Returns false to end the scan. */
    bool (*each)(void *context, const rd_kafka_message_t *message);
    void *context;
};
/* Read the committed records in a range of offsets. Waits for open transactions in it. */
int side_scan(struct mirror *mirror, struct side *side, const struct scan *scan) MUST_CHECK;
/* Send a request to the control socket. Releases `body`. The caller releases *ret. */
int side_control(
    struct side *side, const char *method, const char *path, json_t *body, json_t **ret) MUST_CHECK;

/* ---- topics.c: the topics to copy ------------------------------------------------------------ */

/* Add a topic, unless it is in the list already. Must not be called after topics_prepare. */
void topics_add(struct mirror *mirror, struct bytes name, enum topic_role role);
/* Return a partition of a topic that is copied, or NULL. */
struct mirror_partition *topics_find(const struct mirror *mirror, struct bytes name, int32_t index);
/* Return the partition that follows `after`, or the first one for NULL. Returns NULL at the end. */
struct mirror_partition *topics_next(
    const struct mirror *mirror, const struct mirror_partition *after);
/* Find the partitions of the source, and create those that the target lacks. */
int topics_prepare(struct mirror *mirror) MUST_CHECK;
/* Create a topic at the target, or add partitions, so that it has `partitions`. A new topic gets
 * the settings in `configs`, except those that the target refuses. */
int topics_ensure(
    struct mirror *mirror, const char *name, int32_t partitions, json_t *configs) MUST_CHECK;
/* Add all partitions to a list, in the order of mirror_foreach. */
void topics_list_partitions(const struct mirror *mirror, struct offsets *list);
/* Set `end` of all partitions. Fails if a topic of the source has got more partitions. */
int topics_ask_ends(struct mirror *mirror) MUST_CHECK;
/* Return whether all partitions are copied up to `end`. */
bool topics_at_end(const struct mirror *mirror);
void topics_done(struct mirror *mirror);

/* ---- progress.c: where the copy continues ---------------------------------------------------- */

/* Read the progress records of both sides, and check the partitions of the target against them. */
int progress_load(struct mirror *mirror) MUST_CHECK;
/* Send the progress records of the open transaction. */
int progress_send(struct mirror *mirror) MUST_CHECK;
/* Print that the target partition has records that the source lacks. Returns EXIT_FAILED. */
int progress_refuse(struct mirror *mirror, const struct mirror_partition *partition);

/* ---- copy.c: the transactions ---------------------------------------------------------------- */

/* Open the producer. This fences an earlier mirror, and ends that mirror's open transaction. */
int copy_open_writer(struct mirror *mirror) MUST_CHECK;
int copy_start_reading(struct mirror *mirror) MUST_CHECK;
/* Copy records for a short time, and commit them. With `hurry`, stops at the partitions' `end`. */
int copy_round(struct mirror *mirror, bool hurry) MUST_CHECK;
/* Send a record that is not a copy. Begins a transaction if none is open. */
int copy_send(struct mirror *mirror, const char *topic, int32_t partition, struct bytes key,
    struct bytes value) MUST_CHECK;
/* Commit the open transaction, if there is one, with its progress records. */
int copy_commit(struct mirror *mirror) MUST_CHECK;
void copy_close(struct mirror *mirror);
/* Return whether a record is a watermark message in an internal topic. */
bool copy_is_watermark(const rd_kafka_message_t *message);

/* ---- groups.c -------------------------------------------------------------------------------- */

/* Translate the committed offsets. *ret_equal: no group of the target is behind the source. */
int groups_translate(struct mirror *mirror, bool *ret_equal) MUST_CHECK;
/* Set offsets of a group of the target that has no members. */
int groups_commit(struct mirror *mirror, const char *group,
    const rd_kafka_topic_partition_list_t *offsets) MUST_CHECK;

/* ---- job_tasks.c: saved tasks in a broker or on a cluster ------------------------------------ */

/* Read the saved tasks of the processor `name` into the empty `tasks`. With `unless_running`, the
 * tasks of a running processor may be left out. The caller always calls job_tasks_done. */
int job_tasks_read(struct mirror *mirror, struct side *side, const char *name, bool unless_running,
    struct job_tasks *tasks) MUST_CHECK;
/* Replace the tasks at the target by tasks->saved. */
int job_tasks_write(
    struct mirror *mirror, const char *name, const struct job_tasks *tasks) MUST_CHECK;
void job_tasks_done(struct job_tasks *tasks);
/* Ask a broker for the tasks of a processor, or the processors of a module: see
 * tools/manual/control-api.md. The caller releases *ret. */
int job_tasks_ask(struct side *side, const char *name, json_t **ret) MUST_CHECK;

/* ---- jobs.c: moving processors --------------------------------------------------------------- */

/* Find the processors that --processor names, and add their topics. */
int jobs_open(struct mirror *mirror) MUST_CHECK;
/* Read the tasks at the source. Call it before topics_ask_ends. */
int jobs_look(struct mirror *mirror) MUST_CHECK;
/* Move the processors if none of them has run since jobs_look, and set jobs_moved. All partitions
 * must be copied up to their `end`. */
int jobs_move(struct mirror *mirror) MUST_CHECK;
void jobs_done(struct mirror *mirror);

#endif
