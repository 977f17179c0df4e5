/*
 * handle_describe_log_dirs.c - DescribeLogDirs, versions 1 to 5: returns the data directory and the
 * size of each partition in it; since version 4 also the size and free space of the file system.
 *
 * The system call for the size of a file system may block (network storage, a failing disk), so it
 * runs on the thread pool.
 */
#include <string.h>

#include "broker/request/access.h"
#include "broker/request/api.h"
#include "broker/request/broker.h"
#include "broker/request/response.h"
#include "broker/request/topic_name.h"
#include "protocol/base/mem.h"
#include "protocol/kafka/error.h"
#include "protocol/kafka/messages.h"

enum { FIRST_VERSION_OF_SPACE = 4 };

/* A job on the thread pool that gets the size of the file system. The struct is freed when the job
 * is done, which may be after the request was cancelled. */
struct measure {
    struct work_job job;
    struct request *request; /* NULL: the request was cancelled */
    struct disk *disk;
    char *dir;
    struct disk_space space;
    int status;
};

static void measure_run(struct work_job *job)
{
    struct measure *measure = container_of(job, struct measure, job);
    measure->status = measure->disk->table->space(measure->disk, measure->dir, &measure->space);
}

static void measure_done(struct work_job *job)
{
    struct measure *measure = container_of(job, struct measure, job);
    struct request *request = measure->request;
    if (request) {
        struct describe_log_dirs_response *response = request->response;
        if (!measure->status) {
            response->results->total_bytes = (int64_t)measure->space.total;
            response->results->usable_bytes = (int64_t)measure->space.available;
        }
        request_finish(request);
    }
    mem_free(measure->dir);
    mem_free(measure);
}

static void measure_cancel(struct request *request)
{
    struct measure *measure = request->state;
    measure->request = NULL;
}

static void measure_begin(struct request *request)
{
    struct measure *measure = mem_zalloc(1, sizeof(*measure));
    measure->job.run = measure_run;
    measure->job.done = measure_done;
    measure->request = request;
    measure->disk = request->broker->platform->disk;
    measure->dir = mem_strdup(request->broker->config->log_dir);
    request->state = measure;
    request->cancel = measure_cancel;
    work_submit(request->broker->platform->work, &measure->job);
}

/* ---- partitions ---------------------------------------------------------------------------- */

static void log_dirs_add_partition(
    struct describe_log_dirs_response_topic *rows, const struct log *log)
{
    struct describe_log_dirs_response_partition *row = &rows->partitions[rows->partitions_count++];
    row->partition_index = log->partition;
    row->partition_size = (int64_t)log->size_bytes;
}

/* Adds a topic with room for `count` partitions. Returns NULL if the request has failed. */
static struct describe_log_dirs_response_topic *log_dirs_add_topic(
    struct request *request, struct topic *topic, int32_t count)
{
    struct describe_log_dirs_response *response = request->response;
    struct describe_log_dirs_response_topic *rows =
        &response->results->topics[response->results->topics_count];
    char *name = response_strdup(request, bytes_text(topic->name));
    rows->partitions = response_array(request, &describe_log_dirs_response_partition_table, count);
    if (!name || !rows->partitions)
        return NULL;
    rows->name = bytes_text(name);
    response->results->topics_count++;
    request_depends(request, topic->lsn);
    return rows;
}

/* Adds all topics. Returns false if the request has failed. */
static bool log_dirs_fill_all(struct request *request)
{
    struct storage *storage = request->broker->storage;
    request_depends(request, storage_deletion_lsn(storage));
    for (struct topic *t = storage_topic_next(storage, NULL); t;
         t = storage_topic_next(storage, t)) {
        struct describe_log_dirs_response_topic *rows =
            log_dirs_add_topic(request, t, t->log_count);
        if (!rows)
            return false;
        for (int32_t p = 0; p < t->log_count; p++)
            log_dirs_add_partition(rows, t->logs[p]);
    }
    return true;
}

/* Adds the requested partitions of one topic to the response. Skips duplicates and partitions that
 * do not exist. Returns false if the request has failed. */
static bool log_dirs_fill_topic(struct request *request,
    const struct describe_log_dirs_request_describable_log_dir_topic *asked)
{
    struct topic *topic = response_topic(request, asked->topic, NULL);
    struct describe_log_dirs_response_topic *rows = NULL;
    if (!topic)
        return true;
    bool *seen = request_alloc(request, (size_t)topic->log_count);
    if (!seen)
        return false;
    for (int32_t p = 0; p < asked->partitions_count; p++) {
        struct log *log = topic_log(topic, asked->partitions[p]);
        if (!log || seen[log->partition])
            continue;
        if (!rows)
            rows = log_dirs_add_topic(request, topic, asked->partitions_count);
        if (!rows)
            return false;
        seen[log->partition] = true;
        log_dirs_add_partition(rows, log);
    }
    return true;
}

void handle_describe_log_dirs(struct request *request)
{
    const struct describe_log_dirs_request *body = request->body;
    struct describe_log_dirs_response *response = request->response;
    struct name_set seen;
    int32_t number;
    bool all = body->topics_count < 0;
    int32_t count =
        all ? (int32_t)storage_topic_count(request->broker->storage) : body->topics_count;
    if (!request_may_on_cluster(request, OPERATION_DESCRIBE)) {
        response->error_code = KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
        request_finish(request);
        return;
    }
    response->results = response_array(request, &describe_log_dirs_response_result_table, 1);
    if (!response->results)
        return;
    response->results_count = 1;
    response->results->log_dir = bytes_text(request->broker->config->log_dir);
    response->results->topics =
        response_array(request, &describe_log_dirs_response_topic_table, count);
    if (!response->results->topics || (all && !log_dirs_fill_all(request)))
        return;
    if (!all && name_set_init(&seen, &request->arena, (size_t)count,
                    random_u64(request->broker->platform->random), false)) {
        request_fail(request, "the request names too many topics");
        return;
    }
    for (int32_t t = 0; !all && t < count; t++)
        if (name_set_add(&seen, body->topics[t].topic, t, &number, NULL) &&
            !log_dirs_fill_topic(request, &body->topics[t]))
            return;
    if (request->version >= FIRST_VERSION_OF_SPACE)
        measure_begin(request);
    else
        request_finish(request);
}
